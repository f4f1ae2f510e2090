/* service.h - the main function that all processes of a node share.
 *
 * It reads the options, opens log, ZeroMQ context and event loop, calls `open`, reports to the
 * supervisor that the process is ready, runs the loop, and calls `close`. What the process does is
 * in its struct service. */
#ifndef COMMON_SERVICE_H
#define COMMON_SERVICE_H

#include "common/loop.h"
#include "common/options.h"

enum service_exit {
    EXIT_DONE = 0,
    EXIT_CONFIG = 100,     /* the configuration is wrong: never restarted */
    EXIT_RETRY = 111,      /* restarted */
    EXIT_STORAGE = 112,    /* a disk operation failed: restarted */
    EXIT_CORRUPTION = 113, /* data is damaged: never restarted */
    EXIT_NOSPACE = 114,    /* the disk is full: restarted as often as it takes */
};

/* The options and resources that every process has; the first member of its struct. */
struct service_base {
    const char *data, *run_dir; /* data directory; directory of the ipc sockets */
    const char *name;           /* of the node */
    const char *log_level;
    const char *join;           /* client endpoint of a node of the cluster to join; NULL: none */
    const char *role;           /* to join as: voter or replica; NULL: not configured */
    const char *credentials;    /* file with keys and certificate (credentials.h); NULL: none */
    const char *address;        /* of this server, for others; NULL: to be found */
    struct option_list servers; /* addresses of servers, as endpoint.h reads them */
    const char *srv;            /* name whose DNS records list servers; NULL: none */
    const char *kubernetes;     /* label of the pods that run servers; NULL: none */
    const char *expect;   /* names of those who found the cluster; NULL: the servers in the list */
    bool rejoin;          /* a removed server joins again when it is restarted */
    bool check_addresses; /* `check` refuses addresses that this machine does not have */
    uint64_t ready_fd;    /* pipe to the supervisor; 0: there is none */
    uint64_t parent_fd;   /* pipe that closes when the supervisor ends; 0: there is none */
    void *context;        /* of ZeroMQ */
    struct loop loop;
    uint64_t life; /* random number that identifies this run of the process */
};

struct service {
    const char *name;             /* also of its section in the configuration file */
    const char *about;            /* for --help */
    size_t size;                  /* of the struct of the process */
    const struct option *options; /* with offsets in that struct */
    bool is_client;               /* of section node, --help has log_level only */
    /* For --check-config: checks the options as `open` does, but opens nothing. stderr gets the
     * option and advice. NULL: the table of options is enough. */
    enum err (*check)(void *self);
    enum err (*open)(void *self);
    void (*close)(void *self); /* also after `open` failed */
    void (*stop)(void *self);  /* asked to end; calls loop_stop when done. NULL: ends at once */
};

/* Every main calls it first: whoever started the program may have closed stdin, stdout or stderr,
 * or may have ignored signals that it needs. */
void service_fix_inherited(void);

/* Runs the process to its end, and returns its exit code. */
int service_main(const struct service *service, int argc, char **argv);

/* Reports a value to the supervisor, which writes it to run/pids.json: "api", "tcp://…". */
void service_announce(struct service_base *base, const char *key, const char *value);

/* Reports how the node is to the supervisor, for `systemctl status`: its role, and what it waits
 * for, which may be empty. */
void service_report(struct service_base *base, const char *role, const char *waits_for);

/* True if the options say where to find a cluster that this node can join. */
bool service_has_servers(const struct service_base *base);

bool service_is_replica(const struct service_base *base);

/* The exit code for an error that ends a process. */
int service_exit_code(enum err err);

/* Writes RUN_DIR/NAME, the path of an ipc socket.
 * ERR_CONFIG: it is longer than the 107 bytes that a socket can have. */
MUST_USE enum err service_path(const struct service_base *base, const char *name, char text[128]);

/* Makes the process die with its supervisor, if it has one, even if that is killed (P2). */
enum err service_bind_to_parent(int parent_fd, int ready_fd);

#endif
