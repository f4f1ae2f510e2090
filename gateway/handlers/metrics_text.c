#include "gateway/handlers/metrics_text.h"

#include "common/text.h"

#include <assert.h>
#include <math.h>

struct metric_labels metric_labels_with(struct metric_labels labels, const char *name,
                                        struct span value)
{
    assert(labels.count < METRIC_LABELS_MAX);
    labels.at[labels.count].name = name;
    labels.at[labels.count++].value = value;
    return labels;
}

void metrics_text_begin(const struct metrics_text *text, const struct metric *metric)
{
    static const char *const types[][2] = {{"gauge", "gauge"},
                                           {"counter", "counter"},
                                           {"histogram", "histogram"},
                                           {"untyped", "unknown"}};
    /* In the Prometheus text format, the TYPE and HELP lines of a counter include _total. */
    const char *end = metric->type == COUNTER && !text->is_open_metrics ? "_total" : "";
    http_reply_add(text->reply, "# TYPE changeagent_%s%s %s\n# HELP changeagent_%s%s %s\n",
                   metric->name, end, types[metric->type][text->is_open_metrics], metric->name, end,
                   metric->help);
}

static void add_escaped(struct bytes *out, struct span value)
{
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte == '\\' || byte == '"' || byte == '\n')
            bytes_append(out, "\\", 1);
        bytes_append(out, byte == '\n' ? (const uint8_t *)"n" : &byte, 1);
    }
}

void metrics_text_add(const struct metrics_text *text, const struct metric *metric,
                      const char *suffix, const struct metric_labels *labels, double value)
{
    if (isnan(value))
        return;
    http_reply_add(text->reply, "changeagent_%s%s", metric->name,
                   metric->type == COUNTER ? "_total" : suffix);
    for (uint32_t i = 0; i < labels->count; i++) {
        http_reply_add(text->reply, "%c%s=\"", i == 0 ? '{' : ',', labels->at[i].name);
        add_escaped(&text->reply->body, labels->at[i].value);
        http_reply_add(text->reply, "\"%s", i + 1 == labels->count ? "}" : "");
    }
    http_reply_add(text->reply, value == floor(value) ? " %.0f\n" : " %.15g\n", value);
}

void metrics_text_end(const struct metrics_text *text)
{
    const char *type = text->is_open_metrics
                           ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                           : "text/plain; version=0.0.4; charset=utf-8";
    if (text->is_open_metrics)
        http_reply_add(text->reply, "# EOF\n");
    span_to_string(text->reply->type, sizeof text->reply->type, SPAN_TEXT(type));
}
