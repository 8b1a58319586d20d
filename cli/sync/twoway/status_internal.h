/* The status of a directory, as the passes keep it. All of this does nothing in a dry run, and never fails a sync. */
#ifndef SHOAL_TWOWAY_STATUS_INTERNAL_H
#define SHOAL_TWOWAY_STATUS_INTERNAL_H

#include "cli/sync/twoway/internal.h"
#include "cli/sync/twoway/status.h"

struct sys_waker;

/* status.c. The callers with a pass hold the mutex of the sync. */
void status_open(struct two_way *sync);
void status_close(struct two_way *sync);
void status_note_progress(struct two_way_pass *pass); /* before each batch */
void status_note_problems(struct two_way_pass *pass); /* before their causes are printed and cleared */
void status_end_pass(struct two_way_pass *pass, int exit_code);

static inline const char *status_describe_hold(bool is_local) {
    return is_local ? "it is missing in the folder" : "it is missing here, or has moved to an ignored path";
}

struct status_news {
    struct sync_summary summary;
    uint64_t paths; /* changes with the set of conflicts and notices */
    bool knows_paths;
    bool is_first; /* no earlier run has left a status */
    uint64_t id;   /* of the directory; 0: it has no home yet */
};
/* Returns false until a pass has ended. Each later change wakes the waker, which may be NULL. */
bool status_get(struct two_way *sync, struct status_news *out);
void status_set_waker(struct two_way *sync, const struct sys_waker *waker);
bool status_read(const char *directory, struct sync_summary *out); /* from its file */

/* notices.c. The first records that one machine has edited `path` and another has renamed it to `new_path`, and prints
 * a warning. The next home_save stores the notice. It needs attention while the directory has both files. */
missed_edit_visitor notice_rename; /* takes the sync */
typedef void notice_visitor(void *ctx, const char *path, const char *new_path);
void notice_each(struct two_way *sync, notice_visitor *visit, void *ctx); /* between home_enter and home_leave */
/* The notices about ignore rules. Each prints its warning once. They last for a day, or while a rule has a mistake. */
void notice_upgrade(struct two_way *sync);
bool notice_is_upgraded(const struct two_way *sync); /* Release 0.9.0 has not run since that call. */
void notice_rules(struct two_way *sync, const char *path, const char *text);
covered_visitor notice_covered;                                              /* takes the sync */
void notice_kept(struct two_way *sync, const char *path);                    /* only a warning */
uint64_t notice_list_rules(struct two_way *sync, struct sync_problems *out); /* returns their hash */

/* report.c */
const char *report_cause(const struct two_way_pass *pass, const struct merge_item *item); /* or NULL */
bool report_is_conflict(const struct merge_item *item);

/* attention.c: stores the summary in the swarm, unless an earlier pass has just done so. */
void attention_publish(const struct two_way_pass *pass);

/* recall.c: stores the folder and the swarm in the home, unless it has them. */
bool recall_save(const struct two_way *sync);

#endif
