/* Opens libshoal for a command, and reports the library's errors. */
#ifndef SHOAL_CLI_CONNECT_H
#define SHOAL_CLI_CONNECT_H

#include "cli/lib/shoal_encryption.h"
#include "cli/term/command.h"

struct cli_connect_params {
    const char *const *failover_dirs; /* other local nodes, tried after the one that the options select */
    size_t failover_count;
    uint64_t retry_ms; /* this and the next are as in shoal_open_options */
    bool no_thread;
    bool any_node;         /* unless the user has chosen a node, use all of the system's, as gateways and mounts do */
    bool outlasts_restart; /* once connected, wait for a local node that is down */
    bool lazy;             /* do not connect yet: the command handles an unreachable node itself */
    bool quiet;            /* do not print the error */
};

/* The option row that limits the bandwidth of each handle from cli_connect. */
struct cli_value;
int cli_read_bandwidth(const struct cli_value *v);
#define CLI_BANDWIDTH_OPTION \
    "bwlimit", 0, "RATE", "Transfer at most RATE bytes per second, such as 2MiB.", .read = cli_read_bandwidth

/* The option row that opens each handle with `stale`. The command must close them with cli_disconnect. */
int cli_read_stale(const struct cli_value *v);
#define CLI_STALE_OPTION                                                                                   \
    "stale", 0, NULL, "Read any reachable replica if there is no quorum, and print the age of its state.", \
        .read = cli_read_stale

/* Opens a handle to the swarm that the command's options select, and connects. `params` may be NULL. While
 * `interrupt_fd` is readable, waiting calls return SHOAL_ERR_ABORTED; -1 is none. Returns CLI_DONE, or prints the error
 * and returns its exit code; *ret_handle is NULL then. */
int cli_connect(const struct cli_args *args, const struct cli_connect_params *params, int interrupt_fd,
                struct shoal **ret_handle);

/* As cli_connect with `lazy`, but with the nodes and the swarm of `model`. */
int cli_connect_like(const struct cli_args *args, struct shoal *model, struct shoal **ret_handle);

/* Closes the handle, and records the age of its stale reads. Only the main thread may call it. */
void cli_disconnect(const struct cli_args *args, struct shoal *s);

/* As cli_connect, for a command that follows long work: once connected, it outlasts a restart of its local node. */
int cli_connect_lasting(const struct cli_args *args, struct shoal **ret_handle);

/* As cli_connect with `no_thread` and `any_node`, for a server: it waits for as long as no node is reachable, and
 * ignores SIGHUP from now on. A data directory that does not exist fails at once. A signal to stop gives CLI_DONE and a
 * NULL handle. */
int cli_await_swarm(const struct cli_args *args, struct shoal **ret_handle);

/* Prints the error that a call with `op` has returned, and returns its exit code. A status that is no error prints
 * nothing and gives CLI_DONE. */
int cli_report(const struct shoal_op *op, int status);
/* The same for the result of shoal_finish. */
int cli_report_last(int status);
/* Waits for the operation, reports it and frees it. */
int cli_finish(struct shoal_op *op);
/* As cli_report, but SHOAL_ERR_NOT_FOUND is no error. It frees the operation. */
int cli_end_lookup(struct shoal_op *op, int status);

#endif
