/* Decides when a changed local file may replace its copy. Pure; times in milliseconds are monotonic.
 *
 * A file that keeps changing is copied at growing intervals. An open file that has shrunk is probably being written
 * anew, so its complete copy stays until it is closed (I23). A file whose writers are unknown counts as open while
 * it is clearly smaller than its copy, and there is no sign of its end. */
#ifndef SHOAL_MIRROR_PACING_H
#define SHOAL_MIRROR_PACING_H

#include "cli/sync/watch/dirty_internal.h"
#include "cli/tree/disk/live_files.h"

#define PACING_DELAY_MAX_MS 600000
#define PACING_IDLE_MINUTES 10
#define PACING_IDLE_MS ((uint64_t)PACING_IDLE_MINUTES * 60000)

struct pacing { /* It starts as all zeros. */
    struct paced_file *files;
    uint64_t quiet_until_ms; /* No file is due before then. Each change of a row resets it. */
};

struct file_sample {
    uint64_t size;
    int64_t mtime_ns;
};

void pacing_release(struct pacing *p);

/* For the follower of the source. */
void pacing_written(struct pacing *p, const char *path, struct file_sample sample, uint64_t now_ms);
void pacing_closed(struct pacing *p, const char *path);
void pacing_replaced(struct pacing *p, const char *path); /* or removed */
/* A file of this size has moved here, or one has moved away, as a rotated log does. The old content was then retired on
 * purpose, so a smaller successor need not wait. */
void pacing_moved(struct pacing *p, const char *path, uint64_t size, uint64_t now_ms);

/* For a pass that has found a file that differs from its copy. */
struct paced_change {
    const char *path;
    uint64_t size;
    struct file_sample copy;
    enum file_writer writer; /* matters only if pacing_has_shrunk */
    uint64_t since_ms;       /* the change is no older */
    bool seems_complete;     /* with WRITER_UNKNOWN: its close was seen, or it is unchanged for PACING_IDLE_MS */
};
enum pacing_verdict { PACING_COPY, PACING_WAIT, PACING_BEGIN_WAIT_FOR_CLOSE };

bool pacing_has_shrunk(const struct pacing *p, const struct paced_change *change);
enum pacing_verdict pacing_judge(struct pacing *p, const struct paced_change *change, uint64_t now_ms);
bool pacing_awaits_close(const struct pacing *p, const char *path); /* after a verdict to wait */
void pacing_copied(struct pacing *p, const char *path, uint64_t size, uint64_t now_ms);

/* Between passes: marks the files whose wait is over. */
void pacing_mark_due(struct pacing *p, struct dirty_paths *dirty, uint64_t now_ms);
void pacing_hurry(struct pacing *p); /* ends the waits of the files that are closed */
/* After a successful pass: those files no longer count towards the lag, unless they wait again. */
void pacing_settle(struct pacing *p);
uint64_t pacing_lag_ms(const struct pacing *p, uint64_t now_ms);

#endif
