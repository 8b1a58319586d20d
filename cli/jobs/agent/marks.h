/* The file in which an agent remembers the jobs that it has seen, so that it refuses their replay after a restart. The
 * library defines the content. */
#ifndef SHOAL_JOB_MARKS_H
#define SHOAL_JOB_MARKS_H

#include "cli/lib/shoal_jobs.h"
#include "node/base/buf.h"

struct marks {
    int directory; /* not owned */
    char name[SHOAL_JOB_NAME_MAX + 16];
    struct buf content;
    size_t durable_size; /* of the content that is known to be on disk; SIZE_MAX if the file must be replaced */
};

/* The first two return 0 or an errno. Call marks_release in any case. */
int marks_load(struct marks *m, int directory, const char *pool);
/* Makes all changes durable. After a failure, the next call writes the whole file again. */
int marks_sync(struct marks *m);
void marks_change(struct marks *m, const void *bytes, size_t size, bool replace);
void marks_release(struct marks *m);

#endif
