/* Reports a directory's summary to its user's command, and to the swarm. A watcher reports its problems in a thread of
 * its own, so that they delay no pass. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/bucket/keys.h"
#include "cli/status/sync_machines.h"
#include "cli/term/connect.h"
#include "cli/term/interrupt.h"
#include "cli/term/shell_text.h"
#include "cli/sync/twoway/user_command_internal.h"
#include "cli/sync/twoway/status_internal.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/poller.h"
#include "node/system/system.h"

#define PUBLISH_TIMEOUT_MS 2000
#define PUBLISH_EVERY_MS 60000 /* unless the problems have changed */
#define PAUSE_MS 500           /* between two rounds */
#define RERUN_MS 10000         /* doubled for each failure: the desktop may not be ready at a login */
#define RERUNS_MAX 5
#define NEVER UINT64_MAX
#define MESSAGE_SIZE (4 * SYNC_TEXT_SIZE + SHELL_TEXT_SIZE)

/* A problem needs attention once it has lasted this long. The retries of a failed file begin after 1, 3 and 7 s. */
static const uint64_t delays_ms[SYNC_PROBLEM_KINDS] = {
    [SYNC_ERROR] = 10000, [SYNC_FAILURE] = 10000, [SYNC_SPACE] = 4000, [SYNC_HOLD] = 1000};

struct concern {
    uint64_t kinds; /* a bit for each */
    uint64_t paths;
};

struct attention {
    struct two_way *sync;
    const char *command;
    int interrupt_fd;
    pthread_t thread;
    struct sys_waker waker;
    atomic_bool must_stop, has_failed;
    /* Only the thread uses the rest. */
    struct status_news news;
    uint64_t since_ms[SYNC_PROBLEM_KINDS]; /* 0: there is no such problem */
    struct concern reported, published;
    uint64_t retry_ms; /* of a failed put */
    uint64_t rerun_ms; /* of a failed command, or 0 */
    unsigned reruns;
};

static bool is_same(struct concern a, struct concern b) {
    return a.kinds == b.kinds && a.paths == b.paths;
}

/* ---- the swarm --------------------------------------------------------------------------------------------------- */

/* The name of the space would reveal that of an encrypted folder. */
static bool find_space(const struct two_way *sync, const struct status_news *news, char out[SHOAL_SPACE_NAME_MAX + 1]) {
    const char *folder = sync->params.folder->root;
    return news->id != 0 && !news->summary.is_offline && !bucket_keys_may_have(folder) && sync_space_name(folder, out);
}

static int put_summary(struct shoal *shoal, const char *space, struct status_news *news) {
    char key[HEX_SIZE(sizeof(news->id))];
    TRY(store_check_rights(shoal, space, &news->summary.login));
    char *value = sync_summary_encode(&news->summary, false);
    (void)snprintf(key, sizeof(key), "%016" PRIx64, news->id);
    struct shoal_op *op = shoal_kv_put(shoal, space, key, value, strlen(value), NULL);
    free(value);
    TRY(shoal_finish(shoal_op_set_timeout(op, PUBLISH_TIMEOUT_MS)));
    if (news->is_first) {
        sync_machines_drop_oldest(shoal, space, PUBLISH_TIMEOUT_MS);
    }
    return 0;
}

/* The pass has a connection already, so this costs little traffic. A login that may only read stores none. */
void attention_publish(const struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    char space[SHOAL_SPACE_NAME_MAX + 1];
    struct shoal *shoal = pass->up.target_side.shoal;
    struct status_news news;
    if (!sync->status || !shoal || !status_get(sync, &news) || !find_space(sync, &news, space)) {
        return;
    }
    const bool is_success = news.summary.last_success_ms == news.summary.last_sync_ms;
    if (sys_boot_ms() >= sync->publish_after_ms || (is_success && !sync->has_published_success)) {
        sync->publish_after_ms = sys_boot_ms() + PUBLISH_EVERY_MS;
        sync->has_published_success = is_success;
        (void)put_summary(shoal, space, &news);
    }
}

/* Stores a change of the problems. Returns when it is due next. */
static uint64_t publish(struct attention *a, uint64_t now_ms) {
    const struct cli_connect_params params = {.no_thread = true, .lazy = true, .quiet = true};
    char space[SHOAL_SPACE_NAME_MAX + 1];
    struct shoal *shoal;
    if (is_same(a->reported, a->published) || !find_space(a->sync, &a->news, space)) {
        return NEVER;
    }
    if (now_ms < a->retry_ms) {
        return a->retry_ms;
    }
    if (cli_connect(a->sync->params.folder->swarm, &params, a->interrupt_fd, &shoal) == CLI_DONE) {
        const int rc = put_summary(shoal, space, &a->news);
        shoal_close(shoal);
        if (shoal_status_is_transient(rc)) {
            a->retry_ms = now_ms + PUBLISH_EVERY_MS;
            return a->retry_ms;
        }
    }
    a->published = a->reported;
    return NEVER;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

/* A supervisor restarts a refused watcher again and again, so the file of its lock keeps the last report. */
static void load_reported(struct attention *a) {
    uint8_t bytes[2 * sizeof(uint64_t)];
    if (a->sync->watcher_lock >= 0 && pread(a->sync->watcher_lock, bytes, sizeof(bytes), 0) == sizeof(bytes)) {
        a->reported = (struct concern){get_u64(bytes), get_u64(bytes + sizeof(uint64_t))};
    }
}

static void save_reported(const struct attention *a) {
    uint8_t bytes[2 * sizeof(uint64_t)];
    put_u64(bytes, a->reported.kinds);
    put_u64(bytes + sizeof(uint64_t), a->reported.paths);
    if (a->sync->watcher_lock >= 0 && pwrite(a->sync->watcher_lock, bytes, sizeof(bytes), 0) < 0) {
        cli_warning("cannot record the notification, so a restart repeats it: %s", strerror(errno));
    }
}

static void write_message(const struct sync_summary *summary, const char *directory, char out[MESSAGE_SIZE]) {
    char problems[SYNC_TEXT_SIZE];
    sync_summary_describe(summary, problems);
    if (problems[0] == '\0') {
        (void)snprintf(out, MESSAGE_SIZE, "%s needs no attention any more.", summary->directory);
        return;
    }
    (void)snprintf(out, MESSAGE_SIZE, "%s needs attention: %s. For details, run: shoal sync --status %s",
                   summary->directory, problems, SHELL_WORD(directory));
}

/* The directory may be missing, so its file goes by the path that the user has typed. */
void attention_report_refusal(const char *directory, const char *command) {
    char file[PATH_MAX], real[PATH_MAX], message[MESSAGE_SIZE];
    home_find_watcher_file(directory, ".refused", file);
    if (!command || command[0] == '\0' || access(file, F_OK) == 0) {
        return;
    }
    (void)snprintf(message, sizeof(message), "%s needs attention: its sync cannot start. To see why, run: %s",
                   sys_base_name(directory), SHELL_COMMAND(&(const struct cli_args){0}, "sync --two-way", directory));
    const struct user_notice notice = {realpath(directory, real) ? real : directory, sync_problem_name(SYNC_ERROR),
                                       message};
    if (user_command_run(command, &notice, -1) && sys_make_parents(file, S_IRWXU)) {
        sys_close(openat(AT_FDCWD, file, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
    }
}

/* The end of that problem is news too. */
static void take_refusal(struct attention *a) {
    char file[PATH_MAX];
    home_find_watcher_file(a->sync->params.directory->root, ".refused", file);
    if (unlinkat(AT_FDCWD, file, 0) == 0) {
        a->reported.kinds |= (uint64_t)1 << SYNC_ERROR;
    }
}

/* No text of it comes from the folder, so no other member can put a word into a careless command. */
static void run_command(struct attention *a) {
    const char *root = a->sync->params.directory->root;
    struct sync_summary *summary = &a->news.summary;
    char real[PATH_MAX], kinds[SYNC_TEXT_SIZE] = "", message[MESSAGE_SIZE];
    const char *directory = realpath(root, real) ? real : root;
    size_t size = 0;
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        if (a->reported.kinds >> kind & 1) {
            size +=
                (size_t)snprintf(kinds + size, sizeof(kinds) - size, size > 0 ? " %s" : "%s", sync_problem_name(kind));
        } else {
            sync_problems_clear(&summary->problems[kind]);
        }
    }
    write_message(summary, directory, message);
    a->rerun_ms = 0;
    if (user_command_run(a->command, &(const struct user_notice){directory, kinds, message}, a->interrupt_fd)) {
        save_reported(a);
    } else if (a->reruns < RERUNS_MAX) {
        a->rerun_ms = sys_boot_ms() + ((uint64_t)RERUN_MS << a->reruns++);
    }
}

/* Files also fail when the network goes away. Returns when a recent problem will have lasted long enough. */
static uint64_t find_concern(struct attention *a, uint64_t now_ms, struct concern *out) {
    const struct sync_summary *summary = &a->news.summary;
    uint64_t due_ms = NEVER;
    *out = (struct concern){.paths = a->news.paths};
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        const bool is_reported = a->reported.kinds >> kind & 1;
        const bool is_excused = summary->is_offline && !is_reported && (kind == SYNC_FAILURE || kind == SYNC_ERROR);
        if (summary->problems[kind].count == 0 || is_excused) {
            a->since_ms[kind] = 0;
            continue;
        }
        a->since_ms[kind] = a->since_ms[kind] ? a->since_ms[kind] : now_ms;
        const uint64_t ripe_ms = a->since_ms[kind] + delays_ms[kind];
        if (is_reported || a->has_failed || now_ms >= ripe_ms) {
            out->kinds |= (uint64_t)1 << kind;
        } else {
            due_ms = MIN(due_ms, ripe_ms);
        }
    }
    if (!a->news.knows_paths) {
        out->paths = a->reported.paths;
    }
    return due_ms;
}

/* The end of one problem is no good news while another is about to be reported. Returns when it is due next. */
static uint64_t report(struct attention *a, uint64_t now_ms) {
    struct concern concern;
    const uint64_t due_ms = find_concern(a, now_ms, &concern);
    const bool is_news = !is_same(concern, a->reported) && (concern.kinds != 0 || due_ms == NEVER);
    if (is_news) {
        a->reported = concern;
        a->reruns = 0;
    }
    if (a->command && (is_news || (a->rerun_ms != 0 && now_ms >= a->rerun_ms))) {
        run_command(a);
    }
    return a->rerun_ms != 0 ? MIN(due_ms, a->rerun_ms) : due_ms;
}

/* ---- the thread -------------------------------------------------------------------------------------------------- */

static uint64_t run_round(struct attention *a) {
    if (!status_get(a->sync, &a->news)) {
        return NEVER;
    }
    const uint64_t report_ms = report(a, sys_boot_ms());
    (void)status_get(a->sync, &a->news);
    const uint64_t publish_ms = publish(a, sys_boot_ms());
    return MIN(report_ms, publish_ms);
}

static void *attention_main(void *ctx) {
    struct attention *a = ctx;
    while (!a->must_stop) {
        const uint64_t due_ms = run_round(a);
        const int wait_ms = due_ms == NEVER ? -1 : (int)MIN(saturating_sub(due_ms, sys_boot_ms()), PUBLISH_EVERY_MS);
        (void)poll(&(struct pollfd){.fd = a->waker.fd, .events = POLLIN}, 1, wait_ms);
        (void)poll(&(struct pollfd){.fd = a->interrupt_fd, .events = POLLIN}, 1, a->must_stop ? 0 : PAUSE_MS);
        sys_waker_clear(&a->waker);
    }
    if (a->has_failed) {
        (void)run_round(a);
    }
    return NULL;
}

struct attention *attention_start(struct two_way *sync, const char *command, int interrupt_fd) {
    if (!sync) {
        return NULL;
    }
    struct attention *a = calloc(1, sizeof(*a));
    CHECK(a);
    a->sync = sync;
    a->command = command && command[0] != '\0' ? command : NULL;
    a->interrupt_fd = interrupt_fd;
    load_reported(a);
    take_refusal(a);
    if (!sys_waker_open(&a->waker) || cli_thread_start(&a->thread, attention_main, a) != 0) {
        cli_warning("cannot start a thread, so this watcher reports no problems");
        sys_waker_close(&a->waker);
        free(a);
        return NULL;
    }
    status_set_waker(sync, &a->waker);
    return a;
}

void attention_stop(struct attention *a, int exit_code) {
    if (!a) {
        return;
    }
    status_set_waker(a->sync, NULL);
    a->has_failed = exit_code != CLI_DONE;
    a->must_stop = true;
    sys_waker_wake(&a->waker);
    CHECK(pthread_join(a->thread, NULL) == 0);
    sys_waker_close(&a->waker);
    free(a);
}
