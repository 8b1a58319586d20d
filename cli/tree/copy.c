/* cp -r and mv -r: executes a plan whose source and destination are both stored folders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/name_args.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct tree_copying {
    struct transfer transfer;
    bool if_absent;
};

/* A file moves in one transaction. A folder is copied, and vacated once everything has moved. */
static int copy_entry(void *ctx, struct pool_worker *w, void *job) {
    struct tree_copying *c = ctx;
    struct transfer *t = &c->transfer;
    const struct tree_entry *e = ((struct plan_action *)job)->entry;
    char to[2 * REMOTE_NAME_SIZE];
    int size = snprintf(to, sizeof(to), "%s%s", t->to, e->name + strlen(t->from));
    if (strchr(to, '/')[1] == '\0') {
        return CLI_DONE; /* a bucket has no metadata */
    }
    if (shoal_check_name(to, (size_t)size, NULL) != 0) {
        return transfer_error(t, "", e->name, "its new name would be too long: a key has at most 1024 bytes");
    }
    bool moves = t->options->plan.direction == PLAN_MOVE && !e->is_directory;
    int rc = shoal_finish((moves ? shoal_move : shoal_copy)(
        w->shoal, e->name, to, SHOAL_OPTIONS(shoal_change_options, .if_absent = c->if_absent)));
    if (rc == 0) {
        transfer_done(t, job);
    }
    bool is_settled = rc == 0 || rc == ERR_NOT_FOUND || (rc == ERR_PRECONDITION && e->is_directory);
    return is_settled ? CLI_DONE : cli_report_last(rc);
}

static int vacate_folder(void *ctx, struct pool_worker *w, void *job) {
    bool removed;
    return transfer_remove_name(&((struct tree_copying *)ctx)->transfer, w->shoal, ((struct plan_action *)job)->entry,
                                &removed);
}

int tree_copy(struct tree_options *o, const char *from, const char *to, bool if_absent) {
    struct tree_copying *c = calloc(1, sizeof(*c));
    CHECK(c);
    struct transfer *t = &c->transfer;
    transfer_init(t, o, from, to);
    c->if_absent = if_absent;
    entries_finish(&t->destination); /* the node checks --if-absent for each name */
    int exit_code = remote_index_read(o, from, &t->source);
    if (exit_code == CLI_DONE && remote_index_is_empty(&t->source)) {
        exit_code = names_report_empty_folder(o->command, from);
    }
    if (exit_code == CLI_DONE && transfer_plan(t)) {
        transfer_run(t, 1 << ACTION_DIRECTORY | 1 << ACTION_TRANSFER, copy_entry, c);
        if (transfer_may_delete(t)) {
            transfer_run(t, 1 << ACTION_VACATE, vacate_folder, c);
        }
    }
    exit_code = exit_code == CLI_DONE ? transfer_finish(t) : exit_code;
    transfer_release(t);
    free(c);
    return exit_code;
}
