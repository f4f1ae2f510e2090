#include "cmd/changeagent/publish/rollout_causes.h"

#include "client/program/print_text.h"

#include <stdlib.h>

enum { CAUSES_MAX = 3 };

struct cause {
    const struct ca_consumer_info *first;
    const char *text;
    size_t count;
};

static int compare_texts(const char *left, const char *right)
{
    for (;; left++, right++) {
        left += strspn(left, "0123456789");
        right += strspn(right, "0123456789");
        if (*left != *right || *left == '\0')
            return (unsigned char)*left - (unsigned char)*right;
    }
}

static int by_text(const void *left, const void *right)
{
    const struct cause *one = left, *other = right;
    int order = compare_texts(one->text, other->text);
    return order != 0 ? order : strcmp(one->first->name, other->first->name);
}

static int by_count(const void *left, const void *right)
{
    const struct cause *one = left, *other = right;
    return one->count == other->count ? by_text(left, right) : one->count < other->count ? -1 : 1;
}

/* Merges equal causes, sorts the resulting groups by ascending frequency, and returns the number of
 * groups. */
static size_t group(struct cause *causes, size_t count)
{
    size_t last = 0;
    qsort(causes, count, sizeof *causes, by_text);
    for (size_t i = 1; i < count; i++) {
        if (compare_texts(causes[last].text, causes[i].text) == 0)
            causes[last].count++;
        else
            causes[++last] = causes[i];
    }
    qsort(causes, last + 1, sizeof *causes, by_count);
    return last + 1;
}

static void print_cause(const struct cause *cause, FILE *file)
{
    SCOPED(bytes) text = {0};
    print_escaped_append(&text, SPAN_TEXT(cause->text));
    fprintf(file, "cause at %s", cause->first->name);
    if (cause->count > 1)
        fprintf(file, " and %zu more", cause->count - 1);
    fprintf(file, ": %.*s\n", (int)text.size, (const char *)text.data);
}

void rollout_causes_print(const struct consumer_states *states, FILE *file)
{
    SCOPED(bytes) list = {0};
    const struct ca_consumer_info *info;
    for (size_t slot = 0; (info = consumer_states_counted(states, slot)) != NULL; slot++) {
        const struct cause cause = {info, consumer_states_cause(states, info), 1};
        if (cause.text != NULL)
            bytes_append(&list, &cause, sizeof cause);
    }
    if (list.size == 0)
        return;
    struct cause *causes = (void *)list.data;
    size_t count = group(causes, list.size / sizeof *causes);
    size_t hidden = sub_or_zero(count, CAUSES_MAX);
    if (hidden > 0)
        fprintf(file, "%zu less frequent %s not shown\n", hidden,
                hidden == 1 ? "cause is" : "causes are");
    for (size_t i = hidden; i < count; i++)
        print_cause(&causes[i], file);
}
