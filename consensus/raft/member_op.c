#include "consensus/raft/member_op.h"

#include "common/keys.h"
#include "common/text.h"
#include "common/utf8.h"

#include <stdio.h>
#include <stdlib.h>

static bool is_word_byte(uint8_t byte)
{
    return byte > ' ' && byte != 0x7f;
}

/* Takes the next word from `*rest`; empty: there is none. */
static struct span next_word(struct span *rest)
{
    while (rest->size > 0 && *rest->data == ' ')
        *rest = SPAN(rest->data + 1, rest->size - 1);
    size_t size = 0;
    while (size < rest->size && is_word_byte(rest->data[size]))
        size++;
    struct span word = SPAN(rest->data, size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return word;
}

static enum err refuse(char why[MEMBER_OP_WHY_MAX], struct span word, const char *text)
{
    int size = (int)utf8_valid_start(SPAN(word.data, min_u64(word.size, 100))).size;
    snprintf(why, MEMBER_OP_WHY_MAX, "'%.*s': %s", size, (const char *)word.data, text);
    return ERR_BAD_REQUEST;
}

static bool copy_text(struct span value, char *to, size_t capacity)
{
    return value.size > 0 && span_to_string(to, capacity, value);
}

/* tcp://HOST:PORT, with a port to connect to. */
static bool copy_endpoint(struct span value, char to[MEMBERS_ENDPOINT_MAX])
{
    if (!copy_text(value, to, MEMBERS_ENDPOINT_MAX) || strncmp(to, "tcp://", 6) != 0)
        return false;
    const char *colon = strrchr(to, ':');
    struct span digits = SPAN_TEXT(colon + 1);
    uint64_t port;
    return digits.size <= 5 && parse_u64(digits, &port) && colon > to + 6 && port > 0 &&
           port < 65536;
}

static enum err parse_pair(struct span word, struct member_op *op, char why[MEMBER_OP_WHY_MAX])
{
    const uint8_t *equals = memchr(word.data, '=', word.size);
    if (equals == NULL)
        return refuse(why, word, "name=value is expected");
    struct span name = SPAN(word.data, (size_t)(equals - word.data));
    struct span value = SPAN(equals + 1, word.size - name.size - 1);
    if (span_is(name, "peer"))
        return copy_endpoint(value, op->endpoint)
                   ? ERR_NONE
                   : refuse(why, word, "an endpoint must have the form tcp://HOST:PORT");
    if (span_is(name, "api"))
        return copy_endpoint(value, op->api)
                   ? ERR_NONE
                   : refuse(why, word, "an endpoint must have the form tcp://HOST:PORT");
    if (span_is(name, "name"))
        return copy_text(value, op->name, sizeof op->name)
                   ? ERR_NONE
                   : refuse(why, word, "a name must have 1 to 63 bytes");
    if (span_is(name, "key")) {
        op->has_key = true;
        return keys_parse(value, op->key) == ERR_NONE
                   ? ERR_NONE
                   : refuse(why, word, "a public key must have 40 characters (Z85)");
    }
    if (span_is(name, "node"))
        return node_id_parse(value, &op->node) == ERR_NONE && op->node != 0
                   ? ERR_NONE
                   : refuse(why, word, "not a node id");
    if (!span_is(name, "role"))
        return refuse(why, word, "there is no such name");
    op->has_role = true;
    op->role = span_is(value, "replica") ? MEMBER_REPLICA : MEMBER_VOTER;
    return span_is(value, "replica") || span_is(value, "voter")
               ? ERR_NONE
               : refuse(why, word, "the role must be voter or replica");
}

static enum err check(const struct member_op *op, struct span text, char why[MEMBER_OP_WHY_MAX])
{
    bool named = op->has_key || op->node != 0;
    bool changes = op->endpoint[0] || op->api[0] || op->name[0] || op->has_role;
    if (op->kind == MEMBER_OP_ADD && (!op->has_key || !op->endpoint[0]))
        return refuse(why, text, "add needs peer= and key=");
    if ((op->kind == MEMBER_OP_REMOVE || op->kind == MEMBER_OP_SET) && !named)
        return refuse(why, text, "node= or key= is needed to identify the member");
    if (op->kind == MEMBER_OP_SET && !changes)
        return refuse(why, text, "no value to set was given");
    if (op->kind == MEMBER_OP_REMOVE && changes)
        return refuse(why, text, "remove takes node= or key= only");
    if (op->kind == MEMBER_OP_CANCEL && (named || changes))
        return refuse(why, text, "cancel stands alone");
    return ERR_NONE;
}

enum err member_op_parse(struct span text, struct member_op *op, char why[MEMBER_OP_WHY_MAX])
{
    static const struct {
        const char *verb;
        enum member_op_kind kind;
    } verbs[] = {{"add", MEMBER_OP_ADD},
                 {"remove", MEMBER_OP_REMOVE},
                 {"set", MEMBER_OP_SET},
                 {"promote", MEMBER_OP_SET},
                 {"cancel", MEMBER_OP_CANCEL}};
    struct span rest = text, word = next_word(&rest);
    size_t at = 0;
    *op = (struct member_op){.role = MEMBER_VOTER};
    while (at < COUNT_OF(verbs) && !span_is(word, verbs[at].verb))
        at++;
    if (at == COUNT_OF(verbs))
        return refuse(why, word, "add, remove, set, promote or cancel is expected");
    op->kind = verbs[at].kind;
    op->has_role = span_is(word, "promote");
    while ((word = next_word(&rest)).size > 0)
        TRY(parse_pair(word, op, why));
    return rest.size == 0 ? check(op, text, why)
                          : refuse(why, rest, "the value contains an invalid byte");
}
