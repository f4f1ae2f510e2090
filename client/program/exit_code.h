/* exit_code.h - the exit codes of the command line. */
#ifndef CLIENT_PROGRAM_EXIT_CODE_H
#define CLIENT_PROGRAM_EXIT_CODE_H

/* Codes 0 to 7 and 10 have the same values as the client library's enum ca_code. */
enum exit_code {
    EXIT_OK = 0,
    EXIT_REFUSED = 1,
    EXIT_USAGE = 2,
    EXIT_NOT_FOUND = 3,
    EXIT_TIMEOUT = 4,
    EXIT_OPEN = 5,
    EXIT_NO_LEADER = 6,
    EXIT_TRUNCATED = 7,
    EXIT_SYSTEM = 8,
    EXIT_COMMAND = 9, /* the command that `follow` runs failed too often */
    EXIT_CONFLICT = 10,
    EXIT_DAMAGED = 113, /* `verify` or `salvage` found corrupt files or missing changes */
};

#endif
