/* metrics_text.h - writes metrics as OpenMetrics or in the text format 0.0.4 of Prometheus.
 *
 * The metrics themselves are defined in metrics.def. */
#ifndef GATEWAY_HANDLERS_METRICS_TEXT_H
#define GATEWAY_HANDLERS_METRICS_TEXT_H

#include "gateway/http/http_reply.h"

enum metric_type { GAUGE, COUNTER, HISTOGRAM, UNTYPED };

struct metric {
    const char *name; /* excludes the prefix changeagent_ and a counter's suffix _total */
    enum metric_type type;
    const char *help;
};

struct metrics_text {
    struct http_reply *reply;
    bool is_open_metrics;
};

enum { METRIC_LABELS_MAX = 4 };

/* The labels of a sample. Label values are borrowed, and may contain any character. */
struct metric_labels {
    struct {
        const char *name;
        struct span value;
    } at[METRIC_LABELS_MAX];
    uint32_t count;
};

/* Returns a copy of `labels` with one label appended. */
struct metric_labels metric_labels_with(struct metric_labels labels, const char *name,
                                        struct span value);

/* Writes the TYPE and HELP lines of a metric. Add all samples of this metric before beginning the
 * next metric. */
void metrics_text_begin(const struct metrics_text *text, const struct metric *metric);

/* Adds a sample, unless `value` is NAN. `suffix` is appended to the name, as in "_bucket". */
void metrics_text_add(const struct metrics_text *text, const struct metric *metric,
                      const char *suffix, const struct metric_labels *labels, double value);

/* Ends the text, and sets the content type of the reply. */
void metrics_text_end(const struct metrics_text *text);

#endif
