/* What the users of a two-way sync learn of it, and what its directory remembers. A function that returns an int prints
 * its errors, and returns an exit code. */
#ifndef SHOAL_TWO_WAY_STATUS_H
#define SHOAL_TWO_WAY_STATUS_H

#include "cli/status/sync_summary.h"
#include "cli/sync/twoway/two_way.h"

/* status_show.c: prints the status of a sync that was opened for a dry run. */
int status_show(struct two_way *sync);

/* Records why a watcher must end: SYNC_LOGIN or SYNC_ERROR, with the last error of this thread. */
void status_note_stop(struct two_way *sync, enum sync_problem kind, int exit_code);

struct recalled_folder {
    char folder[SHOAL_NAME_MAX + 1];
    char login[NAME_MAX + 1], data[CLI_DIR_MAX]; /* at most one is not empty */
    bool has_patterns;                           /* among the options of the last run */
};
bool recall_read(const char *directory, struct recalled_folder *out); /* recall.c */

/* attention.c: a watcher's thread, which runs its user's command and stores the summary in the swarm. `sync` and
 * `command` may be NULL. After a failure, attention_stop first lets the command report it. */
struct attention;
struct attention *attention_start(struct two_way *sync, const char *command, int interrupt_fd);
void attention_stop(struct attention *attention, int exit_code);
/* Lets the command report that a watcher cannot start, once until one has started. */
void attention_report_refusal(const char *directory, const char *command);

#endif
