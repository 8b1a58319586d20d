/* A duty: what the leader of a group does for it of its own accord, in the background. What there is to do stands in
 * rows of the group's state, so a new leader finds it there. Every command is idempotent, so that leader may repeat
 * what another began. A duty gives the commands; here is when, how many at once, and what follows a failure.
 *
 *   due ──▶ page of rows ──▶ items ──their commands, one after the other──▶ next page ... ──▶ last page
 *
 * What failed does not hold up the rest: the rows are walked through again after a pause. */
#ifndef SHOAL_DUTY_H
#define SHOAL_DUTY_H

#include <bsd/sys/queue.h>

#include "node/groups/groups.h"

struct duty;
struct duty_page;

/* Something to be done: the first member of a struct on the heap, which is freed here. */
struct duty_item {
    TAILQ_ENTRY(duty_item) link;
    const struct duty_page *page;
    uint32_t waiting; /* answers to its commands */
    bool failed;
};
TAILQ_HEAD(duty_items, duty_item);

/* Where the walk through the rows of a group is. */
struct duty_page {
    uint32_t group;
    struct page_reader rows;
    struct duty_items items;
    /* Of the row read last, as far as is needed to go on from there. The position is 0 when a walk begins. */
    uint64_t position;
    struct digest digest;
    struct version version;
    struct name name;
    struct txn_intent txn;
    bool decided;
};

struct duty_params {
    struct groups *groups;
    uint32_t pages_max;    /* of different groups, at once */
    uint32_t commands_max; /* unanswered, of all groups together */
    uint64_t pause_ms;     /* between pages of a group */
    uint64_t retry_ms;     /* from a walk in which something failed to the next */
    uint64_t every_ms;     /* from when a group is due to its walk, and on to the next; 0: one walk, at once, */
    uint64_t delay_ms;     /* or after this */
    /* Called before each walk; false skips that walk. NULL: none is skipped. */
    bool (*wanted)(void *ctx, uint32_t group);
    /* The query for a page of rows; its from_start is set already. NULL: the rows are in memory, and a page ends with
     * the first of them that something is to be done about. */
    void (*ask)(void *ctx, const struct duty_page *p, struct query *out);
    /* Reads one row and notes where it was. If there is something to do, that is put at the end of the items, or goes
     * with one of them. ERR_NOT_FOUND: there was none left. */
    int (*row)(void *ctx, struct duty_page *p);
    /* The next command of an item. False: none, or none before it has been answered. *group: the item's own; another
     * one's, if the command goes there. NULL if `row` adds no items. */
    bool (*next)(void *ctx, struct duty_item *i, struct command *out, uint32_t *group);
    /* A command was carried out. May be NULL. */
    void (*answered)(void *ctx, struct duty_item *i, const struct command_result *result);
    /* The item is about to be freed: so is what hangs on it. May be NULL. */
    void (*over)(struct duty_item *i);
    void *ctx;
};

int duty_new(const struct duty_params *params, struct duty **ret_duty); /* ERR_NOMEM */
void duty_free(struct duty *d);                                         /* before the groups; NULL is fine */
/* From inside `next`, which then gives no command: the item waits for an answer that is not a command's, and that
 * counts as one. */
void duty_wait(struct duty_item *i);
void duty_answer(struct duty_item *i); /* it has come */
/* There may be something to do for the group. Nothing happens if it is not led here, nor from inside this call. */
void duty_due(struct duty *d, uint32_t group);
/* The next walk of the group, if it has one, begins without its pause. GROUPS_ROOT: of every group. */
void duty_hurry(struct duty *d, uint32_t group);
bool duty_busy(const struct duty *d); /* some command is not answered yet */

#endif
