/* The table of recently written files, and their delays. */
#include <stdlib.h>
#include <string.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "cli/sync/watch/pacing_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define NEVER UINT64_MAX
#define FILES_MAX 16384 /* Further files get a row only to wait for their close. */
#define COPIES_MAX 8    /* Both delays have reached their limit by then. */
#define CLOSED_DELAY_MS 1000
#define CLOSED_BYTES_PER_MS 100 /* A closed file waits no longer than its transfer would take at this rate. */
#define CLOSE_POLL_MS 30000     /* A close through another hard link causes no event. */
#define FORGET_MS (2 * (uint64_t)PACING_DELAY_MAX_MS)
#define SWEEP_MS 10000    /* by which a row may be forgotten late, so that an idle mirror rarely reads the table */
#define ROTATION_MS 60000 /* for the successor of a moved file to appear */

struct paced_file {
    UT_hash_handle hh;
    bool is_open; /* it was written, and has not been closed since */
    bool has_shrunk, is_rotated;
    bool was_copied_open;
    struct file_sample first; /* since it is open */
    uint64_t last_size;
    unsigned copies;
    uint64_t copied_ms, forget_ms;
    uint64_t close_by_ms;      /* NEVER unless it waits for its close */
    uint64_t due_ms, since_ms; /* the end of its wait and its oldest waiting change, or NEVER */
    char path[];
};

/* ---- the table ---- */

static struct paced_file *find(const struct pacing *p, const char *path) {
    struct paced_file *file;
    HASH_FIND_STR(p->files, path, file);
    return file;
}

static struct paced_file *find_to_change(struct pacing *p, const char *path) {
    p->quiet_until_ms = 0;
    return find(p, path);
}

static struct paced_file *add(struct pacing *p, const char *path) {
    const size_t size = strlen(path);
    struct paced_file *file = calloc(1, sizeof(*file) + size + 1);
    CHECK(file);
    file->close_by_ms = file->due_ms = file->since_ms = NEVER;
    memcpy(file->path, path, size + 1);
    HASH_ADD_KEYPTR(hh, p->files, file->path, size, file);
    return file;
}

/* Keeps a row for the path until that time. Returns NULL if the table is full. */
static struct paced_file *keep(struct pacing *p, const char *path, uint64_t forget_ms) {
    struct paced_file *file = find_to_change(p, path);
    if (!file && HASH_COUNT(p->files) < FILES_MAX) {
        file = add(p, path);
    }
    if (file) {
        file->forget_ms = forget_ms;
    }
    return file;
}

void pacing_release(struct pacing *p) {
    struct paced_file *file = p->files;
    HASH_CLEAR(hh, p->files);
    while (file) {
        struct paced_file *next = file->hh.next;
        free(file);
        file = next;
    }
}

/* ---- events ---- */

void pacing_written(struct pacing *p, const char *path, struct file_sample sample, uint64_t now_ms) {
    struct paced_file *file = keep(p, path, now_ms + FORGET_MS);
    if (!file) {
        return;
    }
    if (!file->is_open) {
        file->first = sample;
    } else if (sample.size < file->last_size) {
        file->has_shrunk = true;
    }
    file->is_rotated &= sample.size >= file->last_size;
    file->is_open = true;
    file->last_size = sample.size;
}

void pacing_closed(struct pacing *p, const char *path) {
    struct paced_file *file = find_to_change(p, path);
    if (!file) {
        return;
    }
    if (file->was_copied_open) {
        file->copies = 0; /* That copy is incomplete, so the next one must not wait. */
    }
    file->is_open = file->has_shrunk = file->was_copied_open = false;
    file->close_by_ms = NEVER;
    if (file->due_ms != NEVER) {
        file->due_ms = 0;
    }
    if (file->copies == 0 && !file->is_rotated) {
        file->forget_ms = 0;
    }
}

/* A file that was moved here must be copied before its old name is deleted (I17). */
void pacing_replaced(struct pacing *p, const char *path) {
    struct paced_file *file = find(p, path);
    if (file) {
        file->copies = 0;
        pacing_closed(p, path);
    }
}

void pacing_moved(struct pacing *p, const char *path, uint64_t size, uint64_t now_ms) {
    pacing_replaced(p, path);
    struct paced_file *file = keep(p, path, now_ms + ROTATION_MS);
    if (file) {
        file->is_rotated = true;
        file->last_size = size;
    }
}

/* ---- passes ---- */

/* The file may have outgrown its copy again. Its first size proves nothing if the copy was made later. */
bool pacing_has_shrunk(const struct pacing *p, const struct paced_change *change) {
    const struct paced_file *file = find(p, change->path);
    const bool is_smaller = change->size < change->copy.size;
    if (!file) {
        return is_smaller;
    }
    const bool was_smaller =
        file->is_open && file->first.size < change->copy.size && file->first.mtime_ns > change->copy.mtime_ns;
    return !file->is_rotated && (is_smaller || was_smaller || file->has_shrunk);
}

static uint64_t delay_ms(const struct paced_file *file, uint64_t size) {
    CHECK(file->copies > 0 && file->copies <= COPIES_MAX);
    if (file->is_open) {
        return MIN((uint64_t)DIRTY_WRITING_MS << (file->copies - 1), PACING_DELAY_MAX_MS);
    }
    const uint64_t limit_ms = MIN(size / CLOSED_BYTES_PER_MS, PACING_DELAY_MAX_MS);
    return MIN((uint64_t)CLOSED_DELAY_MS << (2 * (file->copies - 1)), limit_ms);
}

static enum pacing_verdict wait_until(struct paced_file *file, uint64_t due_ms, uint64_t since_ms, uint64_t now_ms) {
    if (due_ms <= now_ms) {
        file->due_ms = NEVER;
        return PACING_COPY;
    }
    file->due_ms = due_ms;
    file->since_ms = MIN(file->since_ms, since_ms);
    return PACING_WAIT;
}

static enum pacing_verdict wait_for_close(struct paced_file *file, uint64_t since_ms, uint64_t now_ms) {
    const bool begins = file->close_by_ms == NEVER;
    if (begins) {
        file->close_by_ms = now_ms + LIVE_CLOSE_WAIT_MS;
    }
    const enum pacing_verdict verdict =
        wait_until(file, MIN(now_ms + CLOSE_POLL_MS, file->close_by_ms), since_ms, now_ms);
    return begins ? PACING_BEGIN_WAIT_FOR_CLOSE : verdict;
}

static bool may_be_open(const struct paced_file *file, const struct paced_change *change) {
    if (change->writer != WRITER_UNKNOWN) {
        return change->writer == WRITER_PRESENT;
    }
    if (file && file->is_open) {
        return true;
    }
    return !change->seems_complete && live_seems_begun_anew(change->size, change->copy.size);
}

enum pacing_verdict pacing_judge(struct pacing *p, const struct paced_change *change, uint64_t now_ms) {
    struct paced_file *file = find_to_change(p, change->path);
    if (may_be_open(file, change) && pacing_has_shrunk(p, change)) {
        if (!file) {
            file = add(p, change->path);
        }
        file->has_shrunk = true;
        return wait_for_close(file, change->since_ms, now_ms);
    }
    if (!file) {
        return PACING_COPY;
    }
    const uint64_t due_ms = file->copies == 0 ? 0 : file->copied_ms + delay_ms(file, change->size);
    return wait_until(file, due_ms, change->since_ms, now_ms);
}

bool pacing_awaits_close(const struct pacing *p, const char *path) {
    const struct paced_file *file = find(p, path);
    return file && file->close_by_ms != NEVER;
}

void pacing_copied(struct pacing *p, const char *path, uint64_t size, uint64_t now_ms) {
    const bool is_cheap = size / CLOSED_BYTES_PER_MS < CLOSED_DELAY_MS;
    if (is_cheap && !find(p, path)) {
        return;
    }
    struct paced_file *file = keep(p, path, now_ms + FORGET_MS);
    if (!file) {
        return;
    }
    if (file->close_by_ms != NEVER) { /* Otherwise it has shrunk after it was read. */
        file->has_shrunk = false;
    }
    file->close_by_ms = NEVER;
    file->is_rotated = false;
    file->was_copied_open = file->is_open;
    file->copies = MIN(file->copies + 1, COPIES_MAX);
    file->copied_ms = now_ms;
}

void pacing_mark_due(struct pacing *p, struct dirty_paths *dirty, uint64_t now_ms) {
    struct paced_file *file, *next;
    if (now_ms < p->quiet_until_ms) {
        return;
    }
    p->quiet_until_ms = now_ms + SWEEP_MS;
    HASH_ITER(hh, p->files, file, next) {
        if (file->due_ms <= now_ms) {
            file->due_ms = NEVER;
            dirty_add(dirty, MARK_ENTRY, file->path);
        } else if (file->since_ms == NEVER && file->forget_ms <= now_ms) {
            CHECK(file->due_ms == NEVER);
            HASH_DEL(p->files, file);
            free(file);
        } else {
            p->quiet_until_ms = MIN(p->quiet_until_ms, file->due_ms);
        }
    }
}

void pacing_hurry(struct pacing *p) {
    for (struct paced_file *file = p->files; file; file = file->hh.next) {
        if (!file->is_open && file->close_by_ms == NEVER) {
            pacing_replaced(p, file->path);
        }
    }
}

void pacing_settle(struct pacing *p) {
    for (struct paced_file *file = p->files; file; file = file->hh.next) {
        if (file->due_ms == NEVER) {
            file->since_ms = NEVER;
        }
    }
}

uint64_t pacing_lag_ms(const struct pacing *p, uint64_t now_ms) {
    uint64_t oldest_ms = now_ms;
    for (const struct paced_file *file = p->files; file; file = file->hh.next) {
        oldest_ms = MIN(oldest_ms, file->since_ms);
    }
    return now_ms - oldest_ms;
}
