#include "client/changeagent.h"

#include "tests/kit/test.h"

#include <stdio.h>

/* Encodes a change with `count` tags, of which `distinct` differ. */
static enum ca_code encode_tags(uint32_t count, uint32_t distinct)
{
    const char *endpoint = "ipc:///nonexistent", *tags[257];
    char names[257][12];
    struct ca *ca;
    void *body;
    size_t size;
    for (uint32_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "t%u", i % distinct);
        tags[i] = names[i];
    }
    const struct ca_change change = {.tags = tags, .tag_count = count};
    CHECK(ca_open(&endpoint, 1, NULL, &ca) == CA_OK);
    enum ca_code code = ca_body_encode(ca, &change, 1, &body, &size);
    ca_body_free(body);
    ca_close(ca);
    return code;
}

TEST(a_repeated_tag_counts_once_as_it_does_at_the_node)
{
    CHECK(encode_tags(65, 64) == CA_OK);
    CHECK(encode_tags(256, 64) == CA_OK);
    CHECK(encode_tags(65, 65) == CA_USAGE);
    CHECK(encode_tags(257, 64) == CA_USAGE);
}

TEST_MAIN()
