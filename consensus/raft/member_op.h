/* member_op.h - parses one operation on the membership. Pure.
 *
 *   add peer=tcp://host:port key=Z85 [node=ID] [api=tcp://…] [name=…] [role=voter|replica]
 *   remove node=ID | key=Z85
 *   set node=ID | key=Z85 [peer=…] [api=…] [name=…] [role=voter|replica]
 *   promote node=ID | key=Z85           the same as set … role=voter
 *   cancel                              stops all pending changes
 *
 * Whether the operation is possible is decided in confchange.h. */
#ifndef CONSENSUS_RAFT_MEMBER_OP_H
#define CONSENSUS_RAFT_MEMBER_OP_H

#include "protocol/log/members.h"

enum member_op_kind { MEMBER_OP_ADD, MEMBER_OP_REMOVE, MEMBER_OP_SET, MEMBER_OP_CANCEL };

enum { MEMBER_OP_MAX = 16, MEMBER_OP_WHY_MAX = 480 };

struct member_op {
    enum member_op_kind kind;
    bool has_key, has_role;
    uint8_t key[MEMBERS_KEY_SIZE];
    uint64_t node;         /* 0: not given */
    uint64_t incarnation;  /* for add: reported by the server itself; 0: not yet */
    enum member_role role; /* VOTER or REPLICA */
    bool is_at_endpoint;   /* the leader has reached the server with this key there */
    char endpoint[MEMBERS_ENDPOINT_MAX], api[MEMBERS_ENDPOINT_MAX], name[MEMBERS_NAME_MAX];
};

/* ERR_BAD_REQUEST: the text is not an operation; `why` explains it. */
MUST_USE enum err member_op_parse(struct span text, struct member_op *op,
                                  char why[MEMBER_OP_WHY_MAX]);

#endif
