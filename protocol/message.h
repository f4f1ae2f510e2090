/* message.h - structs, encoder and decoder of all messages, generated from messages.def.
 *
 * The spans of a decoded message point to the frame it was read from. Only kind and size of a field
 * are checked here, not its meaning. */
#ifndef PROTOCOL_MESSAGE_H
#define PROTOCOL_MESSAGE_H

#include "common/bytes.h"
#include "common/err.h"
#include "protocol/message_limits.h"

enum { PROTOCOL_VERSION = 1 };

enum message_type {
    MESSAGE_NONE,
#define REQUEST(NAME, name, number, from, to, sentence) MESSAGE_##NAME = number,
#include "protocol/messages.def"
    MESSAGE_TYPE_MAX = 256
};

/* The C type of each kind of field. */
#define MESSAGE_FIELD_U64     uint64_t
#define MESSAGE_FIELD_FLAG    bool
#define MESSAGE_FIELD_TEXT    struct span
#define MESSAGE_FIELD_BIN     struct span
#define MESSAGE_FIELD_RECORDS struct span
#define MESSAGE_FIELD_TEXTS   struct texts
#define MESSAGE_FIELD_RAW     struct span

#define REQUEST(NAME, name, number, from, to, sentence) struct message_##name {
#define FIELD(kind, message, field, max, sentence)      MESSAGE_FIELD_##kind field;
#define END(name) \
    }             \
    ;
#include "protocol/messages.def"

/* The start of every message between servers, which is checked before anything else (Z9). */
struct peer_head {
    uint8_t cluster[CLUSTER_ID_SIZE]; /* zeros: the sender does not belong to a cluster yet */
    uint64_t history;                 /* of its log; 0: the first history, or no log yet */
    uint64_t from, from_incarnation;  /* node id and incarnation of the sender */
    uint64_t to, to_incarnation;      /* of the receiver; 0: not known yet (MEET, MET) */
    uint64_t term;                    /* current term of the sender */
};

struct message {
    enum message_type type;
    uint64_t request;      /* `req` of a client message; the reply has the same */
    struct peer_head peer; /* of a message between servers */
    union {
#define REQUEST(NAME, name, number, from, to, sentence) struct message_##name name;
#include "protocol/messages.def"
    };
};

enum message_process {
    PROCESS_ANY,
    PROCESS_CLIENT,
    PROCESS_API,
    PROCESS_CONSENSUS,
    PROCESS_STORAGE,
    PROCESS_DISCOVERY,
    PROCESS_VALIDATOR,
    PROCESS_PEER,
    PROCESS_COUNT
};

enum field_kind {
    FIELD_U64,
    FIELD_FLAG,
    FIELD_TEXT,
    FIELD_BIN,
    FIELD_RECORDS,
    FIELD_TEXTS,
    FIELD_RAW
};

struct message_field {
    const char *name; /* NULL ends the list */
    size_t name_size;
    enum field_kind kind;
    size_t offset, max;
    const char *sentence;
};

struct message_info {
    const char *name; /* as in the table, lower case; NULL: no such type */
    size_t name_size;
    bool is_request;
    enum message_process from, to;
    const struct message_field *fields;
    const char *sentence;
};

/* The description of a type. Never NULL; an unknown type has no name. */
const struct message_info *message_info(unsigned type);
const char *message_process_name(enum message_process process);

/* Appends a message to a process or server, as a msgpack array. If the type is one between servers,
 * the peer head comes first. A span above its limit fails an assertion. */
void message_encode(const struct message *message, struct bytes *out);

/* Reads such a message.
 * ERR_BAD_MESSAGE: not a message, or a field is of a wrong kind or too large.
 * ERR_VERSION: the server has another protocol version.
 * ERR_UNKNOWN_VERB: the type is not known. */
MUST_USE enum err message_decode(struct span frame, struct message *out);

/* The same for messages to and from clients, as a msgpack map. Unknown keys are skipped.
 * ERR_BAD_REQUEST: the field named in `*field` (may be NULL) is wrong. With this error and
 * ERR_UNKNOWN_VERB, `out->request` is set if it could be read. */
void message_encode_map(const struct message *message, struct bytes *out);
MUST_USE enum err message_decode_map(struct span frame, struct message *out, const char **field);

enum { MESSAGE_UNKNOWN_MAX = 8 };

/* What the sender of a map should be told about it. */
struct message_notes {
    const char *field;                        /* with ERR_BAD_REQUEST: the one that is wrong */
    const struct message_field *expected;     /* its definition; NULL: it belongs in the body */
    struct span unknown[MESSAGE_UNKNOWN_MAX]; /* the first keys that were skipped */
    uint32_t unknown_count;
    bool has_map_body; /* the `body` of a put is a map as it was sent; see canonical_body.h */
};

/* As message_decode_map. The names in the notes are borrowed from the frame. */
MUST_USE enum err message_decode_request(struct span frame, struct message *out,
                                         struct message_notes *notes);

/* As message_encode_map. Adds the key `ignored` with an array of `count` texts, which are given as
 * msgpack, unless `count` is 0. */
void message_encode_reply(const struct message *message, struct span ignored, uint32_t count,
                          struct bytes *out);

/* Only the fields, as a map inside another message. */
void message_encode_fields(const struct message *message, struct bytes *out);

/* Returns the field `stale` of a failure or of the reply to a read, or NULL for other messages. */
bool *message_stale_field(struct message *reply);

/* Returns true if the request also asks for the newest change of some keys. */
static inline bool message_head_searches(const struct message_head *head)
{
    return head->all_keys || head->prefix.size > 0 || head->key.size > 0;
}

#endif
