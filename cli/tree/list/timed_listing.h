/* Lists stored names as they were at a past time, from the current and the kept versions. */
#ifndef SHOAL_CLI_TIMED_LISTING_H
#define SHOAL_CLI_TIMED_LISTING_H

#include "cli/term/connect.h"
#include "cli/term/options.h"

#define LISTING_NOW UINT64_MAX

struct listing_params {
    struct shoal *shoal; /* NULL: the listing opens a handle */
    const char *prefix;
    struct shoal_list_options options;
    bool (*each)(void *ctx, const struct shoal_file *f); /* false ends the listing */
    void (*each_later)(void *ctx, const char *name); /* optional: a file with a later version, and none of that time */
    void *ctx;
    /* Unless this is NULL, a listing of the present continues behind corrupt metadata. It then prints an error and sets
     * this, and the caller must fail in the end. */
    bool *ret_has_gaps;
};

/* Reads the value of --at as milliseconds since 1970. A time in whole seconds includes all of that second, so that the
 * times that ls prints can be used. */
cli_reader listing_read_time;
cli_reader listing_read_start; /* the same for the start of a period, which is the start of that second */
/* Lists the names as of `at_ms` or LISTING_NOW. A version of the past has `ended_ms` unless it is still current.
 * Prints errors and warnings, and returns an exit code.
 * *ret_is_incomplete, unless NULL, tells whether the bucket's retention may have dropped a version of that time. */
int timed_list(const struct cli_args *args, const struct listing_params *params, uint64_t at_ms,
               bool *ret_is_incomplete);
/* Finds the version that one file had at `at_ms`. Prints errors and warnings, and returns an exit code: CLI_NOT_FOUND
 * if no such version is kept. `ret_is_current` may be NULL. */
int timed_find(const struct cli_args *args, struct shoal *shoal, const char *name, uint64_t at_ms,
               struct shoal_version *ret_version, bool *ret_is_current);

#endif
