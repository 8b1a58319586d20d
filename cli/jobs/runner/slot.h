/* The memory that an agent shares with one runner. It is a System V segment, which needs no disk space, can be found
 * again by its number, and vanishes with its last user. These entries of the workspace belong to it:
 *
 *     slot       a symbolic link to the number; it exists while the runner may have an attempt or an uncommitted result
 *     orders     a FIFO that wakes the runner; it has a reader while the runner lives
 *     stop       a FIFO that wakes it for a stop, and interrupts its downloads
 *     reports    a FIFO that wakes the agent; it has a reader while an agent attends to the runner
 *
 * The FIFOs carry no data. All state is in the memory, so an agent that dies at any point loses none. */
#ifndef SHOAL_JOB_SLOT_H
#define SHOAL_JOB_SLOT_H

#include <stdatomic.h>

#include "cli/jobs/runner/workspace.h"

#define SLOT_LINK "slot"
#define SLOT_ORDERS "orders"
#define SLOT_STOP "stop"
#define SLOT_REPORTS "reports"

#define SLOT_FORMAT 1 /* of the members before `site`, which agents of later releases use too */
#define SLOT_RESULT_SIZE 256
#define SLOT_CHECKPOINT_MAX ((size_t)128 * 1024)
#define SLOT_SITE_TEXT_SIZE ((size_t)16 * 1024)
#define SLOT_ATTEMPT_TEXT_SIZE ((size_t)4 << 20) /* only the pages in use take memory */

struct slot_end {
    union {
        struct shoal_attempt_result result; /* without its message */
        char reserved[SLOT_RESULT_SIZE];
    };
    char message[JOB_MESSAGE_SIZE];
    bool out_of_memory;
    bool is_fault; /* the machine has failed to start it, as it would any other attempt */
};

struct slot {
    uint64_t format;
    char name[WORKSPACE_NAME_SIZE];
    /* The agent writes these. An attempt is open while `assigned` differs from `ended`; both count attempts. */
    _Atomic uint64_t assigned;
    _Atomic uint64_t deadline_at_ms; /* of the agent's lease */
    _Atomic uint64_t grace_ms;
    _Atomic int stop_reason;   /* 0, or an enum shoal_stop_reason */
    _Atomic bool retires;      /* the runner is to remove its workspace and exit */
    _Atomic uint64_t prepared; /* the count of the attempt whose checkpoint is here, or is being written */
    uint64_t checkpoint_size;
    uint8_t checkpoint[SLOT_CHECKPOINT_MAX];
    /* The runner writes these. */
    _Atomic uint64_t ended;
    _Atomic bool ready;            /* the instance of a service is */
    _Atomic bool reusable;         /* it can take another task of the same list */
    char health[JOB_MESSAGE_SIZE]; /* why that instance fails its check, or ""; the last byte stays 0 */
    struct slot_end end;

    /* These pass only from an agent to a runner that it has started itself. */
    struct site site;
    _Alignas(void *) char site_text[SLOT_SITE_TEXT_SIZE];
    bool replaces; /* the runner only cleans up after a dead one */
    struct shoal_attempt attempt;
    _Alignas(void *) char attempt_text[SLOT_ATTEMPT_TEXT_SIZE];
};

/* Returns NULL with errno. */
struct slot *slot_new(const char *name, int *ret_number);
/* Returns NULL unless the segment is the slot with this name, in a known format. */
struct slot *slot_attach(int number, const char *name);
void slot_detach(struct slot *slot);
/* Writes to a FIFO of the workspace. Returns false if that has no reader. */
bool slot_wake(const struct workspace *workspace, const char *fifo);
/* Empties a FIFO. Returns false if it has no writer. */
bool slot_drain(int fifo_fd);

/* The agent's functions copy everything that the struct points to, and return false if that does not fit. The runner's
 * correct the pointers for its own mapping. */
bool slot_put_site(struct slot *slot, const struct site *site);
const struct site *slot_get_site(struct slot *slot);
bool slot_put_attempt(struct slot *slot, const struct shoal_attempt *attempt);
const struct shoal_attempt *slot_get_attempt(struct slot *slot);

#endif
