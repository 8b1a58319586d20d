/* Keeps the summary of a directory, in memory and in its home. A watcher's pass sees only some paths, so a table has
 * the problem of each path until a later pass has judged that path again. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "cli/term/interrupt.h"
#include "cli/term/last_error.h"
#include "cli/sync/twoway/status_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/poller.h"
#include "node/system/system.h"

#define HOME_STATUS "status"
#define PADDED_SIZE 4096
#define READ_ATTEMPTS 3
#define TROUBLES_MAX 1000000
#define NO_PROBLEM SYNC_PROBLEM_KINDS

struct trouble {
    UT_hash_handle hh;
    uint64_t key;
    enum sync_problem kind;
    uint64_t incoming_bytes;
    bool is_incoming, is_over;
    char *detail;
    char path[];
};

struct sync_status {
    pthread_mutex_t mutex; /* guards the rest; no thread holds it while it waits for the swarm or a command */
    struct trouble *troubles;
    struct progress_amount arriving; /* in all running passes */
    unsigned running;
    bool
        has_all_troubles; /* a whole pass has been judged; until then, the summary keeps the problems of the last run */
    bool has_news, has_stopped, is_remembered;
    const struct sys_waker *waker;
    struct status_news news;
};

static struct sync_status *lock(const struct two_way *sync) {
    CHECK(pthread_mutex_lock(&sync->status->mutex) == 0);
    return sync->status;
}

static void unlock(struct sync_status *status) {
    CHECK(pthread_mutex_unlock(&status->mutex) == 0);
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static int open_file(const char *directory, int flags) {
    char path[2 * PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/" TWO_WAY_HOME "/" HOME_STATUS, directory);
    return openat(AT_FDCWD, path, flags | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
}

/* A read beside a write may see a part of each. */
bool status_read(const char *directory, struct sync_summary *out) {
    const int fd = open_file(directory, O_RDONLY);
    char *bytes = malloc(SYNC_SUMMARY_SIZE_MAX);
    bool is_read = false;
    CHECK(bytes);
    for (unsigned i = 0; i < READ_ATTEMPTS && fd >= 0 && !is_read; i++) {
        const ssize_t size = pread(fd, bytes, SYNC_SUMMARY_SIZE_MAX, 0);
        is_read = size > 0 && sync_summary_decode(bytes, (size_t)size, out);
    }
    free(bytes);
    sys_close(fd);
    return is_read;
}

/* The file is padded and overwritten in place, so that it can report a full disk. The next pass repairs a lost one. */
static void announce(const struct two_way *sync) {
    const struct sync_status *status = sync->status;
    const int fd = open_file(sync->params.directory->root, O_WRONLY | O_CREAT);
    if (fd >= 0) {
        char *text = sync_summary_encode(&status->news.summary, true);
        const size_t size = strlen(text), padded = MAX(size, PADDED_SIZE);
        text = realloc(text, padded);
        CHECK(text);
        memset(text + size, ' ', padded - size);
        (void)sys_write_all(fd, text, padded);
        free(text);
    }
    sys_close(fd);
    if (status->waker) {
        sys_waker_wake(status->waker);
    }
}

void status_open(struct two_way *sync) {
    const char *root = sync->params.directory->root;
    char real[PATH_MAX];
    if (sync->params.options->dry_run) {
        return;
    }
    sync->status = calloc(1, sizeof(*sync->status));
    CHECK(sync->status && pthread_mutex_init(&sync->status->mutex, NULL) == 0);
    struct sync_summary *summary = &sync->status->news.summary;
    sync->status->news.is_first = !status_read(root, summary);
    sync_copy_text(sync->host, summary->machine);
    sync_copy_text(sys_base_name(realpath(root, real) ? real : root), summary->directory);
}

static void drop_trouble(struct sync_status *status, struct trouble *trouble) {
    HASH_DEL(status->troubles, trouble);
    free(trouble->detail);
    free(trouble);
}

void status_close(struct two_way *sync) {
    struct sync_status *status = sync->status;
    if (!status) {
        return;
    }
    CHECK(status->running == 0 && !status->waker);
    while (status->troubles) {
        drop_trouble(status, status->troubles);
    }
    CHECK(pthread_mutex_destroy(&status->mutex) == 0);
    free(status);
}

bool status_get(struct two_way *sync, struct status_news *out) {
    struct sync_status *status = lock(sync);
    const bool has_news = status->has_news;
    *out = status->news;
    unlock(status);
    return has_news;
}

void status_set_waker(struct two_way *sync, const struct sys_waker *waker) {
    struct sync_status *status = lock(sync);
    status->waker = waker;
    unlock(status);
}

/* ---- the problems of paths --------------------------------------------------------------------------------------- */

static bool is_settled(const struct merge_item *item) {
    const bool has_no_step = item->state == ITEM_OPEN && item->step == STEP_NONE;
    return has_no_step || item->state == ITEM_DONE || item->state == ITEM_LEFT_OUT;
}

static bool is_incoming(const struct two_way_pass *pass, const struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    struct agreed_row row;
    if (!stored || stored->is_directory || is_settled(item)) {
        return false;
    }
    const bool has_row = rows_get(&pass->sync->base, item->key, stored->path, &row);
    return !has_row || row.stamp[SIDE_STORED] != item->stamp[SIDE_STORED];
}

/* Returns false if this pass cannot judge the path, which then keeps its problem. */
static bool judge(const struct two_way_pass *pass, const struct merge_item *item, enum sync_problem *ret_kind,
                  const char **ret_detail) {
    const bool is_open = item->state == ITEM_OPEN;
    *ret_detail = NULL;
    const bool has_failed = item->state == ITEM_FAILED || item->state == ITEM_FORBIDDEN || item->state == ITEM_BUSY;
    if (has_failed || item->is_shut_out) {
        *ret_kind = item->lacks_space ? SYNC_SPACE : SYNC_FAILURE;
        *ret_detail = report_cause(pass, item);
        return true;
    }
    if (item->state == ITEM_DEFERRED && item->entry[SIDE_LOCAL] && item->entry[SIDE_LOCAL]->hints.awaits_close) {
        *ret_kind = SYNC_FAILURE;
        *ret_detail = "it has shrunk, and may be half saved, so its copy stays; close the program that writes it";
        return true;
    }
    if (is_open && item->step == STEP_HOLD) {
        *ret_kind = item->has_content ? NO_PROBLEM : SYNC_HOLD;
        *ret_detail = status_describe_hold(item->entry[SIDE_LOCAL] != NULL);
        return true;
    }
    if (is_open && item->step == STEP_WAIT && pass->merge.refused_losses > 0) {
        *ret_kind = SYNC_FAILURE;
        *ret_detail = "--max-delete forbids its deletion";
        return true;
    }
    *ret_kind = report_is_conflict(item) ? SYNC_CONFLICT : NO_PROBLEM;
    return is_settled(item);
}

static struct trouble *add_trouble(struct sync_status *status, const struct merge_item *item) {
    const char *path = item_entry(item)->path;
    struct trouble *trouble = calloc(1, sizeof(*trouble) + strlen(path) + 1);
    CHECK(trouble);
    trouble->key = item->key;
    memcpy(trouble->path, path, strlen(path) + 1);
    HASH_ADD(hh, status->troubles, key, sizeof(trouble->key), trouble);
    return trouble;
}

static void note_item(struct sync_status *status, const struct two_way_pass *pass, const struct merge_item *item) {
    struct trouble *trouble;
    enum sync_problem kind;
    const char *detail;
    const bool is_judged = judge(pass, item, &kind, &detail);
    HASH_FIND(hh, status->troubles, &item->key, sizeof(item->key), trouble);
    if (trouble) {
        trouble->is_over = is_judged && kind == NO_PROBLEM;
    }
    if (!is_judged || kind == NO_PROBLEM || (!trouble && HASH_COUNT(status->troubles) == TROUBLES_MAX)) {
        return;
    }
    if (!trouble) {
        trouble = add_trouble(status, item);
    }
    if (detail || trouble->kind != kind) { /* A large file that waits for its retry has no cause. */
        free(trouble->detail);
        trouble->detail = strdup(detail ? detail : "");
        CHECK(trouble->detail);
    }
    trouble->kind = kind;
    trouble->is_incoming = is_incoming(pass, item);
    trouble->incoming_bytes = trouble->is_incoming ? item->entry[SIDE_STORED]->size : 0;
}

/* A path within the scope that has no item is gone. The listings of a pass in the background are old, so it judges only
 * its own paths. */
void status_note_problems(struct two_way_pass *pass) {
    struct trouble *trouble, *next;
    if (!pass->sync->status) {
        return;
    }
    struct sync_status *status = lock(pass->sync);
    HASH_ITER(hh, status->troubles, trouble, next) {
        trouble->is_over = !pass->is_background && scope_includes(&pass->scope, trouble->path);
    }
    EACH_ITEM(item, pass) {
        if (!pass->is_background || key_set_has(&pass->claimed, item->key)) {
            note_item(status, pass, item);
        }
    }
    HASH_ITER(hh, status->troubles, trouble, next) {
        if (trouble->is_over) {
            drop_trouble(status, trouble);
        }
    }
    status->has_all_troubles |= scope_is_whole(&pass->scope);
    unlock(status);
}

/* ---- the summary ------------------------------------------------------------------------------------------------- */

static void count_incoming(struct sync_status *status) {
    struct sync_summary *summary = &status->news.summary;
    summary->incoming_files = status->arriving.files;
    summary->incoming_bytes = status->arriving.bytes;
    for (const struct trouble *trouble = status->troubles; trouble; trouble = trouble->hh.next) {
        summary->incoming_files += trouble->is_incoming;
        summary->incoming_bytes += trouble->incoming_bytes;
    }
}

static void count_pass(struct sync_status *status, struct two_way_pass *pass, bool is_running,
                       struct progress_amount arriving) {
    status->running = status->running - pass->is_running + is_running;
    status->arriving.files += arriving.files - pass->arriving.files;
    status->arriving.bytes += arriving.bytes - pass->arriving.bytes;
    pass->is_running = is_running;
    pass->arriving = arriving;
}

void status_note_progress(struct two_way_pass *pass) {
    if (!pass->sync->status) {
        return;
    }
    struct sync_status *status = lock(pass->sync);
    struct progress_amount arriving = {0};
    EACH_ITEM(item, pass) {
        const struct trouble *trouble;
        HASH_FIND(hh, status->troubles, &item->key, sizeof(item->key), trouble);
        if (item->state == ITEM_NEW && !trouble && is_incoming(pass, item)) {
            arriving.files++;
            arriving.bytes += item->entry[SIDE_STORED]->size;
        }
    }
    count_pass(status, pass, true, arriving);
    const uint64_t files_before = status->news.summary.incoming_files;
    count_incoming(status);
    if (status->news.summary.incoming_files != files_before) {
        announce(pass->sync);
    }
    unlock(status);
    if (!status->is_remembered) {
        status->is_remembered = recall_save(pass->sync);
    }
}

static void count_notice(void *ctx, const char *path, const char *new_path) {
    struct status_news *news = ctx;
    sync_problems_add(&news->summary.problems[SYNC_RENAME], path, new_path);
    news->paths ^= base_path_key(path);
}

static void count_problems(struct two_way *sync) {
    struct sync_status *status = sync->status;
    struct sync_problems *problems = status->news.summary.problems;
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        sync_problems_clear(&problems[kind]);
    }
    status->news.paths = 0;
    status->news.knows_paths = true;
    for (const struct trouble *trouble = status->troubles; trouble; trouble = trouble->hh.next) {
        sync_problems_add(&problems[trouble->kind], trouble->path, trouble->detail ? trouble->detail : "");
        status->news.paths ^= trouble->kind == SYNC_CONFLICT ? trouble->key : 0;
    }
    notice_each(sync, count_notice, &status->news);
    status->news.paths ^= notice_list_rules(sync, &problems[SYNC_RULES]);
}

static bool has_left_nothing(const struct two_way_pass *pass) {
    const struct sync_status *status = pass->sync->status;
    const struct sync_problems *problems = status->news.summary.problems;
    EACH_ITEM(item, pass) {
        if (!is_settled(item) || item->must_repeat) {
            return false;
        }
    }
    return status->running == 0 &&
           problems[SYNC_HOLD].count + problems[SYNC_SPACE].count + problems[SYNC_FAILURE].count == 0;
}

/* A laptop is often offline, so that is no problem. The swarm's refusal explains any other error. */
static void note_error(struct sync_status *status, enum sync_problem kind, int exit_code) {
    struct sync_summary *summary = &status->news.summary;
    summary->is_offline = exit_code == CLI_UNAVAILABLE || exit_code == CLI_UNSURE;
    status->has_news = true;
    if (summary->is_offline || (kind == SYNC_ERROR && summary->problems[SYNC_LOGIN].count > 0)) {
        return;
    }
    sync_problems_clear(&summary->problems[SYNC_LOGIN]);
    sync_problems_clear(&summary->problems[SYNC_ERROR]);
    sync_problems_add(&summary->problems[kind], "", cli_last_error());
}

static void note_comparison(const struct two_way_pass *pass) {
    struct sync_status *status = pass->sync->status;
    struct sync_summary *summary = &status->news.summary;
    count_problems(pass->sync);
    count_incoming(status);
    summary->is_offline = false;
    summary->last_sync_ms = sys_wall_ms();
    if (has_left_nothing(pass)) {
        summary->last_success_ms = summary->last_sync_ms;
    }
    status->has_news = true;
}

void status_end_pass(struct two_way_pass *pass, int exit_code) {
    if (!pass->sync->status) {
        return;
    }
    struct sync_status *status = lock(pass->sync);
    count_pass(status, pass, false, (struct progress_amount){0});
    status->news.id = pass->sync->identity;
    const bool is_mistyped = exit_code == CLI_USAGE && !pass->sync->params.watches;
    if (status->has_stopped || is_mistyped || interrupt_came(pass->hooks.interrupt_fd)) {
        unlock(status);
        return;
    }
    if (exit_code != CLI_DONE && !pass->is_background) { /* Otherwise the next pass finds the error again. */
        note_error(status, SYNC_ERROR, exit_code);
    } else if (exit_code == CLI_DONE && status->has_all_troubles) {
        note_comparison(pass);
    }
    announce(pass->sync);
    unlock(status);
}

void status_note_stop(struct two_way *sync, enum sync_problem kind, int exit_code) {
    struct sync_status *status = lock(sync);
    if (!status->has_stopped) {
        status->has_stopped = true;
        note_error(status, kind, exit_code);
        announce(sync);
    }
    unlock(status);
}
