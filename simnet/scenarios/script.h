/*
 * The result and the assertions of a scenario. After the first failure, every step of the script does nothing and
 * returns 0, false or NULL, so scenarios need no error paths.
 *
 * A scenario that does not reach the situation that it tests proves nothing, so it checks its preconditions with
 * script_require.
 */
#ifndef SHOAL_SCRIPT_H
#define SHOAL_SCRIPT_H

#include "simnet/runner/run.h"

struct script {
    const struct run_options *options;
    uint64_t seed;
    struct run_result *result;
    bool failed;
    uint64_t hash;
    void (*log_line)(void *ctx, uint64_t now_us, const char *line); /* Prints the schedule; may be NULL. */
    void *log_ctx;
    uint64_t (*now_us)(void *ctx); /* Virtual time; NULL while nothing runs. */
    void *now_ctx;
};

/* Fails the script. Only the first failure is recorded. */
void script_fail(struct script *s, enum run_checker checker, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints a line of the schedule. */
void script_log(struct script *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails the script unless `holds`. The message describes the violation. */
void script_expect(struct script *s, bool holds, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Fails the script unless a precondition was reached. The message describes that precondition. */
void script_require(struct script *s, bool reached, const char *format, ...) __attribute__((format(printf, 3, 4)));

#endif
