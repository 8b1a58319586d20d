/* The programs that `shoal setup` runs: system tools as root, and shoal itself as the service's user. */
#ifndef SHOAL_SETUP_RUN_H
#define SHOAL_SETUP_RUN_H

#include <stdbool.h>
#include <sys/types.h>

#define SETUP_ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})

struct setup_user {
    uid_t uid;
    gid_t gid;
};

/* Runs argv as `user` (NULL: as root) and waits for it. Standard output is discarded. Returns whether it exited with
 * status 0. The program prints its own errors unless `quiet` is set. */
bool setup_run(const char *const *argv, const struct setup_user *user, bool quiet);
/* Runs a tool as root with its standard output sent to standard error. */
void setup_run_show(const char *const *argv);
/* Runs the node in argv with `input` on a pipe to its standard input, and stops it once it is ready. Passes on its
 * errors but not its log. Returns whether it became ready. The node also stops if this process dies. */
bool setup_run_until_ready(const char *const *argv, const struct setup_user *user, const char *input);

#endif
