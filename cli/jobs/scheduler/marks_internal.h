/* An agent's memory of the jobs that it has accepted, with which it recognizes replays. The driver stores it as a log
 * of records, in which a later record replaces an earlier one of the same name. */
#ifndef SHOAL_JOBS_MARKS_INTERNAL_H
#define SHOAL_JOBS_MARKS_INTERNAL_H

#include "node/wire/job_record.h"
#include "cli/jobs/scheduler/table.h"

struct jobs_mark {
    char name[JOBS_NAME_SIZE];     /* a digest of the swarm, the pool and the name of the job */
    uint64_t generation, revision; /* the newest specification, and the revision that stored it */
    bool closed;                   /* that generation has finished or was stopped */
    uint64_t serial;               /* 1 if the only task of a batch has started here; for a periodic job, see runs.c */
    uint64_t expires_ms;           /* when all generations have expired; 0: never */
};

struct jobs_marks {
    struct jobs_table table;
    struct buf unsaved; /* its error is ERR_NOMEM if a change was lost */
    size_t logged;      /* records in the driver's log */
    bool replaces;      /* the log must be rewritten */
};

/* ERR_CORRUPT, ERR_NOMEM. The marks must be released in any case. */
int jobs_marks_init(struct jobs_marks *marks, struct space_bytes log);
void jobs_marks_release(struct jobs_marks *marks);
void jobs_mark_name(const struct jobs_spec *spec, char out[JOBS_NAME_SIZE]);
/* The second mark of a periodic job. */
void jobs_request_mark_name(const struct jobs_spec *spec, char out[JOBS_NAME_SIZE]);
/* Finds or creates a mark. Returns NULL, and sets the error of `unsaved`, if memory runs out. */
struct jobs_mark *jobs_marks_add(struct jobs_marks *marks, const char *name);
/* Records a verified specification. Returns NULL, or the reason why it is a replay. */
const char *jobs_marks_admit(struct jobs_marks *marks, const struct jobs_spec *spec, uint64_t revision);
void jobs_marks_changed(struct jobs_marks *marks, const struct jobs_mark *mark);
/* Moves the unsaved records into `out`. Returns true if they replace the log, which then has no expired marks. */
bool jobs_marks_take(struct jobs_marks *marks, uint64_t wall_ms, struct buf *out);

#endif
