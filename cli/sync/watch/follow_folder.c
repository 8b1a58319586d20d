/* Marks the changes of a stored folder, by polling its changed names. */
#include <poll.h>

#include "cli/sync/watch/internal.h"
#include "cli/sync/twoway/status.h"
#include "cli/term/connect.h"
#include "cli/term/interrupt.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define POLL_MS 500
#define IDLE_WAIT_MS 10000
#define REQUEST_TIMEOUT_MS 30000

struct folder_follower {
    struct mirror *mirror;
    const char *folder;
    struct shoal *shoal;
    struct shoal_changed_page page;
    int status; /* of the last request */
};

/* One lock covers the page, so that both names of a move usually enter the same pass. */
static int take_page(struct folder_follower *f, struct shoal_op *op) {
    const struct shoal_changed_page *page;
    const struct shoal_changed *changed;
    int rc;
    TRY(shoal_changed_result(op, &page));
    struct dirty_paths *dirty = mirror_lock(f->mirror);
    while ((rc = shoal_changed_next(op, &changed)) == 0) {
        if (changed->kind == SHOAL_CHANGED_VERSION) {
            dirty_add_version(dirty, &changed->version);
        } else {
            dirty_add(dirty, changed->kind == SHOAL_CHANGED_FOLDER ? MARK_TREE : MARK_ENTRY, changed->path);
        }
    }
    mirror_unlock(f->mirror);
    if (rc != SHOAL_DONE) {
        return rc;
    }
    f->page = *page;
    return 0;
}

/* Returns false if the wait was given up. */
static bool await_page(const struct folder_follower *f, struct shoal_op *op) {
    const struct shoal_changed_page *page;
    while (shoal_changed_result(shoal_op_set_wait(op, POLL_MS), &page) == SHOAL_PENDING) {
        if (!mirror_may_rest(f->mirror)) {
            return false;
        }
    }
    return true;
}

static void read_changes(struct folder_follower *f) {
    const char *folder = f->folder;
    const uint64_t sent_ms = sys_boot_ms();
    const bool waits = f->status == 0 && mirror_may_rest(f->mirror);
    struct shoal_op *op = shoal_changed_wait(f->shoal, folder, &f->page.cursor, waits ? IDLE_WAIT_MS : 0);
    (void)shoal_op_set_timeout(op, REQUEST_TIMEOUT_MS);
    f->page.more = false;
    if (waits && !await_page(f, op)) {
        shoal_op_free(op);
        return;
    }
    const int rc = take_page(f, op);
    if (rc == 0 && !f->page.more) {
        mirror_confirm_folder(f->mirror, sent_ms);
    }
    if (rc == 0 && f->status != 0) {
        cli_log("sync: watching %s again", folder);
        mirror_lock(f->mirror)->retry_ms = 0;
        mirror_unlock(f->mirror);
    } else if (rc != f->status && !f->mirror->is_halted && !interrupt_came(f->mirror->stop_fd)) {
        cli_error("sync: cannot watch %s: %s", folder, shoal_op_error(op));
    }
    f->status = rc;
    shoal_op_free(op);
}

int follow_folder(struct mirror *mirror, const struct tree *folder) {
    const struct cli_connect_params params = {.no_thread = true, .lazy = true};
    struct folder_follower f = {.mirror = mirror, .folder = folder->root};
    struct pollfd stop = {.fd = mirror->stop_fd, .events = POLLIN};
    int exit_code = cli_connect(folder->swarm, &params, mirror->stop_fd, &f.shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    read_changes(&f);
    if (!shoal_status_is_transient(f.status) && !interrupt_came(mirror->stop_fd)) {
        exit_code = cli_exit_of(f.status);
    }
    while (exit_code == CLI_DONE && !mirror->is_halted && poll(&stop, 1, f.page.more ? 0 : POLL_MS) <= 0) {
        read_changes(&f);
        if (mirror->two_way && f.status == SHOAL_ERR_AUTH) {
            exit_code = cli_exit_of(f.status); /* Its supervisor restarts it, with a new login if there is one. */
        }
    }
    const bool is_refused = f.status == SHOAL_ERR_AUTH || f.status == SHOAL_ERR_DENIED;
    if (mirror->two_way && exit_code != CLI_DONE && is_refused) {
        status_note_stop(mirror->two_way, SYNC_LOGIN, exit_code);
    }
    shoal_close(f.shoal);
    return exit_code;
}
