/* A leader task is background work that a group's leader runs. Its work is normally recorded in rows of the group's
 * state, so a new leader finds it there. All its commands must be idempotent, because a new leader may repeat them. The
 * task's callbacks supply the commands; this module schedules them, limits their concurrency and retries.
 *
 *   due ──▶ read a page of rows ──▶ items ──▶ each item's commands ──▶ next page ... ──▶ last page
 *
 * One pass over a group's rows is a walk. A failed item does not delay the others; the walk is repeated after a
 * pause.
 *
 * A periodic task with many rows keeps a deadline for each group, in the group's time, and skips its walks until then
 * (I19). Each scan, which is a walk over all rows, computes it anew, and applied entries advance it. It is kept only in
 * memory: a new leader scans regardless, as does one whose last scan has failed or is a week old.
 *
 * A task whose rows grow with the data also notes the key of each row that will need work. Until the deadline, a walk
 * visits only the keys that are due. If the keys take too much memory, the later ones are dropped, and the earliest of
 * those becomes the deadline. So every row that needs work has a key or is covered by the deadline. A key only causes a
 * read: the row decides about the work, as it does in a scan. */
#ifndef SHOAL_LEADER_TASK_H
#define SHOAL_LEADER_TASK_H

#include <bsd/sys/queue.h>

#include "node/groups/groups.h"

#define LEADER_TASK_NEVER UINT64_MAX /* The deadline of a group without work. */
#define LEADER_TASK_VISITS_MAX 64    /* Keys that one page visits. */

/* The keys that a task notes. Such a task notes the row of a failed item again, because that failure causes no scan. */
enum leader_task_keys { LEADER_TASK_NO_KEYS, LEADER_TASK_REFS, LEADER_TASK_NAMES };

struct leader_task;
struct leader_task_page;

/* One unit of work. It must be the first member of a heap-allocated struct, which this module frees. */
struct leader_task_item {
    TAILQ_ENTRY(leader_task_item) link;
    const struct leader_task_page *page;
    uint32_t waiting; /* Number of outstanding responses. */
    bool failed;
};
TAILQ_HEAD(leader_task_items, leader_task_item);

/* The position of a walk in a group's rows. */
struct leader_task_page {
    uint32_t group;
    struct page_reader rows;
    struct leader_task_items items;
    /* The key of the last row read, in the fields that the task needs to resume. `position` is 0 when a walk begins. */
    uint64_t position;
    struct digest digest;
    struct version version;
    struct name name;
    struct txn_intent txn;
    bool decided;
    bool is_visit;        /* The key is that of the only row to read, and the rows of a page are in no order. */
    uint64_t deadline_ms; /* The group's, when the query is built. Rows that are due later need not be read. */
    bool is_urgent;       /* Set by `row`: the next walk follows after retry_ms. */
};

struct leader_task_params {
    struct groups *groups;
    uint32_t pages_max;    /* Number of groups whose pages are processed at once. */
    uint32_t commands_max; /* Limit on outstanding commands, over all groups. */
    uint64_t pause_ms;     /* Pause between the pages of a group. */
    uint64_t retry_ms;     /* Pause after a walk in which something failed. */
    uint64_t every_ms;     /* Delay before the first walk, and between walks; 0 walks only when the group is due. */
    uint64_t delay_ms;     /* Delay between a group becoming due and its walk, in addition to every_ms. */
    enum leader_task_keys keys;
    size_t keys_bytes_max; /* Over all groups. */
    /* Called before each walk; returning false skips that walk. May be NULL. */
    bool (*wanted)(void *ctx, uint32_t group);
    /* Returns whether a wanted walk can find work, given the deadline or the time of a key. It must then also hold for
     * all earlier times. NULL means that the task keeps no deadlines. */
    bool (*is_due)(void *ctx, uint32_t group, uint64_t deadline_ms);
    /* Builds the query for the next page; from_start and is_single are already set. NULL means that the rows are in
     * memory, and a page then ends at the first row that yields an item. */
    void (*build_query)(void *ctx, const struct leader_task_page *p, struct query *out);
    /* Reads one row and records its key in `p`. If the row needs work, appends an item to p->items or extends an
     * existing item. Returns ERR_NOT_FOUND if no row is left. */
    int (*row)(void *ctx, struct leader_task_page *p);
    /* Builds an item's next command. Returns false if there is none, or none until a response arrives. *group is preset
     * to the item's group, and may be changed to send the command elsewhere. May be NULL if `row` adds no items. */
    bool (*next)(void *ctx, struct leader_task_item *i, struct command *out, uint32_t *group);
    /* Called when the items of a page are done. It may move the key in `p` back and return true; the walk then
     * continues there, even after its last page. May be NULL. */
    bool (*rewind)(void *ctx, struct leader_task_page *p, bool is_last);
    /* Polled before each page but the first, while this node leads. Returns whether the page must wait. May be NULL. */
    bool (*is_held)(void *ctx, uint32_t group);
    /* Called when a command succeeds. May be NULL. */
    void (*on_result)(void *ctx, struct leader_task_item *i, const struct command_result *result);
    /* Releases an item's resources before the item is freed. May be NULL. */
    void (*over)(struct leader_task_item *i);
    void *ctx;
};

int leader_task_new(const struct leader_task_params *params,
                    struct leader_task **ret_task); /* Returns 0 or ERR_NOMEM. */
void leader_task_free(struct leader_task *task);    /* Call before groups_free. Accepts NULL. */
/* Makes the item wait for an event other than a command's response; the wait counts against commands_max. Call it from
 * `next`, which then returns no command. */
void leader_task_wait(struct leader_task_item *item);
void leader_task_resume(struct leader_task_item *item); /* Ends that wait. */
/* Schedules a walk, because the group may have work. Does nothing if another node leads the group. No callback runs
 * from inside this call. */
void leader_task_due(struct leader_task *task, uint32_t group);
/* Moves the group's deadline to `stamp_ms`, if that is earlier. With 0, the next periodic walk is a scan. */
void leader_task_advance(struct leader_task *task, uint32_t group, uint64_t stamp_ms);
/* The same for a row of a query for expired versions, uploads or orphans. With LEADER_TASK_NAMES, notes its key. */
void leader_task_note_row(struct leader_task *task, uint32_t group, const struct old_version_row *row);
/* Makes a later walk visit one reference or name, once `stamp_ms` is due. A version of zeros stands for the chunk's
 * first reference. `name` is as from name_text. */
void leader_task_note_ref(struct leader_task *task, uint32_t group, const struct digest *digest,
                          const struct version *version, uint64_t stamp_ms);
void leader_task_note_name(struct leader_task *task, uint32_t group, const char *name, uint64_t stamp_ms);
/* Starts the group's scheduled walk, if any, after only delay_ms, whatever its deadline. GROUPS_ROOT means all groups.
 */
void leader_task_expedite(struct leader_task *task, uint32_t group);
bool leader_task_busy(const struct leader_task *task); /* Whether any response is outstanding. */

#endif
