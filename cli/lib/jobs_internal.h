/* Conversions between the jobs of shoal_jobs.h and those of the core (cli/jobs/scheduler). */
#ifndef SHOAL_LIB_JOBS_INTERNAL_H
#define SHOAL_LIB_JOBS_INTERNAL_H

#include "cli/lib/internal.h"
#include "cli/lib/shoal_jobs.h"
#include "node/wire/job_record.h"

/* Allocations that are freed together. The error is sticky. */
struct lib_arena {
    struct lib_arena_block *blocks;
    int error;
};
void lib_arena_release(struct lib_arena *arena); /* leaves it empty and usable */
const char *lib_arena_text(struct lib_arena *arena, const char *text);
shoal_strings lib_arena_strings(struct lib_arena *arena, struct space_bytes list);
/* Unless `item` is NULL, it replaces the placeholders. The result has no items and no pins, and points into `spec` and
 * the arena. */
void lib_job_spec(struct lib_arena *arena, const struct jobs_spec *spec, const char *item, struct shoal_job_spec *out);

/* The reverse: a list of the core, in the arena. */
struct space_bytes lib_arena_list(struct lib_arena *arena, shoal_strings strings);

static inline const char *lib_pool_name(const char *pool) {
    return pool ? pool : "default";
}

#endif
