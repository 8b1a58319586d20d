/* cp -r and mv -r: executes a plan whose source and destination are both stored folders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/name_args.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"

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
    struct name parsed;
    int size = snprintf(to, sizeof(to), "%s%s", t->to, e->name + strlen(t->from));
    if (strchr(to, '/')[1] == '\0') {
        return CLI_DONE; /* a bucket has no metadata */
    }
    if (name_parse(to, (size_t)size, &parsed) != 0) {
        return transfer_error(t, "", e->name, "its new name would be too long: a key has at most 1024 bytes");
    }
    int rc = transfer_request(
        &w->local,
        &(const struct client_message){.kind = CLIENT_COPY,
                                       .u.copy = {.from = client_text_of(e->name),
                                                  .to = client_text_of(to),
                                                  .moves = t->options->plan.direction == PLAN_MOVE && !e->is_directory,
                                                  .condition = c->if_absent ? CLIENT_ABSENT : CLIENT_ANY}});
    if (rc == 0) {
        transfer_done(t, job);
    }
    bool is_settled = rc == 0 || rc == ERR_NOT_FOUND || (rc == ERR_PRECONDITION && e->is_directory);
    return is_settled ? CLI_DONE : local_complain(&w->local, rc);
}

static int vacate_folder(void *ctx, struct pool_worker *w, void *job) {
    (void)ctx;
    int rc = transfer_remove_name(&w->local, ((struct plan_action *)job)->entry);
    return rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_PRECONDITION ? CLI_DONE : local_complain(&w->local, rc);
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
        exit_code = names_complain_of_empty_folder(o->command, from);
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
