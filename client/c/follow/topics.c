/* topics.c - the names of all topics are in one piece of memory. */
#include "client/c/follow/topics.h"

#include "protocol/log/filter.h"

#include <stdlib.h>

enum { TAG_MAX = 256 };

static size_t length_of(const char *tag)
{
    return tag != NULL ? strlen(tag) : 0;
}

/* Adds up how much memory the tags need. */
static bool measure(const char *const *tags, uint32_t count, size_t *size)
{
    for (uint32_t i = 0; i < count && count <= FOLLOW_TOPICS_MAX; i++) {
        if (length_of(tags[i]) == 0 || length_of(tags[i]) > TAG_MAX)
            return false;
        *size += length_of(tags[i]) + 2;
    }
    return count <= FOLLOW_TOPICS_MAX;
}

/* Copies a tag as a topic. */
static struct span add_tag(char **at, const char *tag)
{
    size_t size = strlen(tag) + 2;
    char *topic = *at;
    topic[0] = 't';
    memcpy(topic + 1, tag, size - 1);
    *at += size;
    return SPAN(topic, size);
}

static void add_texts(char **at, const char *const *tags, uint32_t count, struct texts *texts)
{
    for (uint32_t i = 0; i < count; i++) {
        struct span topic = add_tag(at, tags[i]);
        texts->at[texts->count++] = SPAN(topic.data + 1, topic.size - 2);
    }
}

enum ca_code topics_open(struct topics *topics, const struct ca_follow_options *options)
{
    size_t size = 1;
    struct span prefix;
    if (!measure(options->tags, options->tag_count, &size) ||
        !measure(options->all_tags, options->all_count, &size) ||
        !measure(options->no_tags, options->no_count, &size))
        return CA_USAGE;
    char *at = topics->text = malloc(size);
    if (topics->text == NULL)
        return CA_NOMEM;
    topics->by_pages = options->all_count > 0 || options->no_count > 0;
    for (uint32_t i = 0; i < options->tag_count; i++) {
        topics->at[i] = add_tag(&at, options->tags[i]);
        topics->by_pages |= filter_is_prefix(SPAN_TEXT(options->tags[i]), &prefix);
    }
    add_texts(&at, options->all_tags, options->all_count, &topics->all_tags);
    add_texts(&at, options->no_tags, options->no_count, &topics->no_tags);
    if (options->tag_count == 0)
        topics->at[0] = SPAN("a", 1);
    topics->tags = options->tag_count;
    topics->count = topics->by_pages ? 0 : topics->tags > 0 ? topics->tags : 1;
    return CA_OK;
}

void topics_close(struct topics *topics)
{
    free(topics->text);
    *topics = (struct topics){0};
}

uint32_t topics_slot(const struct topics *topics, struct span topic)
{
    uint32_t slot = 0;
    while (slot < topics->count && !span_equal(topics->at[slot], topic))
        slot++;
    return slot;
}

struct span topics_tag(const struct topics *topics, uint32_t slot)
{
    return SPAN(topics->at[slot].data + 1, topics->at[slot].size - 2);
}
