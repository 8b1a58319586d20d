/* Runs the passes of a mirror. Other threads follow the source and serve the metrics, so a long pass delays neither. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cli/gateways/http/metrics_server.h"
#include "cli/sync/watch/internal.h"
#include "cli/sync/twoway/status.h"
#include "cli/bucket/keys.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/poller.h"
#include "node/system/system.h"

#define GATHER_MS 200 /* The pause between passes lets related changes share one. */
#define SAVE_MS 5000
#define RESCAN_DEFAULT_MS 3600000

/* ---- the shared state ---- */

struct dirty_paths *mirror_lock(struct mirror *mirror) {
    CHECK(pthread_mutex_lock(&mirror->mutex) == 0);
    return &mirror->dirty;
}

/* How long the main thread needs no step. The caller holds the lock. */
static int idle_ms(const struct mirror *mirror) {
    if (mirror->exit_code != CLI_DONE) {
        return 0;
    }
    const uint64_t due_ms = MIN(dirty_idle_until_ms(&mirror->dirty), mirror->pacing.quiet_until_ms);
    return (int)MIN(saturating_sub(due_ms, sys_boot_ms()), SAVE_MS);
}

void mirror_unlock(struct mirror *mirror) {
    if (mirror->sleeper && idle_ms(mirror) == 0) {
        sys_waker_wake(mirror->sleeper);
        mirror->sleeper = NULL;
    }
    CHECK(pthread_mutex_unlock(&mirror->mutex) == 0);
}

void mirror_mark(struct mirror *mirror, enum mark_kind kind, const char *path) {
    dirty_add(mirror_lock(mirror), kind, path);
    mirror_unlock(mirror);
}

static void confirm(struct mirror *mirror, uint64_t *own_ms, uint64_t time_ms) {
    struct dirty_paths *dirty = mirror_lock(mirror);
    *own_ms = time_ms;
    dirty_confirm(dirty,
                  mirror->two_way ? MAX(dirty->current_ms, MIN(mirror->dirty.local_ms, mirror->folder_ms)) : time_ms);
    mirror_unlock(mirror);
}

void mirror_confirm(struct mirror *mirror, uint64_t time_ms) {
    confirm(mirror, &mirror->dirty.local_ms, time_ms);
}

void mirror_confirm_folder(struct mirror *mirror, uint64_t time_ms) {
    confirm(mirror, &mirror->folder_ms, time_ms);
}

/* A deletion needs recent confirmations, and so does the lag in the metrics. */
bool mirror_may_rest(struct mirror *mirror) {
    if (!mirror->two_way || mirror->metrics) {
        return false;
    }
    const bool has_leftovers = dirty_has_leftovers(mirror_lock(mirror));
    mirror_unlock(mirror);
    return !has_leftovers;
}

/* ---- passes ---- */

static void path_listed(void *ctx, const struct transfer *t, struct tree_entry *entry) {
    struct mirror *mirror = ctx;
    busy_files_defer(mirror, t, entry);
    if (mirror->two_way && !entry->key && !entry->is_directory) {
        entry->hints.is_deferred |= dirty_is_being_written(mirror_lock(mirror), entry->path);
        mirror_unlock(mirror);
    }
    if (!mirror->source->swarm && !mirror->two_way && entry->parent && entry->is_mount &&
        entry->state == ENTRY_PRESENT) {
        mirror_disks_add(mirror, entry->path);
    }
    if (entry->key && !entry->is_directory) {
        dirty_listed(mirror_lock(mirror), entry->key, &entry->version);
        mirror_unlock(mirror);
    }
}

static void path_failed(void *mirror, const char *path) {
    dirty_failed(mirror_lock(mirror), path);
    mirror_unlock(mirror);
}

static void path_changed(void *mirror, const char *path) {
    mirror_mark(mirror, MARK_TREE, path);
}

static void path_postponed(void *mirror, const char *path) {
    dirty_postponed(mirror_lock(mirror), path);
    mirror_unlock(mirror);
}

static bool was_unlinked(void *ctx, const char *path) {
    struct mirror *mirror = ctx;
    (void)mirror_lock(mirror);
    const bool is_found = key_set_has(&mirror->unlinked, base_path_key(path));
    mirror_unlock(mirror);
    return is_found;
}

static void print_counts(const struct tree_counts *counts, bool is_whole, bool has_succeeded) {
    char time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX], ignored[sizeof(",  ignored") + 3 * sizeof(counts->ignored)] = "";
    if (!is_whole && has_succeeded && counts->copied == 0 && counts->removed == 0) {
        return;
    }
    format_time(sys_wall_ms(), time);
    format_size(counts->bytes, size);
    if (counts->ignored > 0) {
        (void)snprintf(ignored, sizeof(ignored), ", %" PRIu64 " ignored", counts->ignored);
    }
    cli_print_line(stdout, "%s %s: %" PRIu64 " copied (%s), %" PRIu64 " removed%s%s", time,
                   is_whole ? "whole tree" : "changes", counts->copied, size, counts->removed, ignored,
                   has_succeeded ? "" : "; incomplete, will retry");
}

/* Scripts wait for the line of a whole pass, so it follows the bulk of that pass. */
static void print_pass(struct mirror *mirror, const struct tree_pass *pass, bool has_succeeded) {
    struct tree_counts *sum = &mirror->unprinted;
    sum->copied += pass->counts.copied;
    sum->bytes += pass->counts.bytes;
    sum->removed += pass->counts.removed;
    sum->ignored = MAX(sum->ignored, pass->counts.ignored);
    mirror->owes_whole |= !pass->paths;
    const bool has_rest = mirror->outlook.is_busy || mirror->outlook.rename_wait_ms > 0;
    if (mirror->owes_whole && has_rest && has_succeeded) {
        return;
    }
    print_counts(sum, mirror->owes_whole, has_succeeded);
    *sum = (struct tree_counts){0};
    mirror->owes_whole = false;
}

static bool may_decrypt(const struct mirror *mirror) {
    const struct tree *source = mirror->source;
    return source->swarm && mirror->target->swarm && !source->swarm->ciphertext && bucket_keys_may_have(source->root);
}

static bool may_encrypt(const struct mirror *mirror) {
    const struct tree *target = mirror->target;
    return target->swarm && !target->swarm->ciphertext && bucket_keys_may_have(target->root);
}

/* A copy in plain text is allowed or refused once, at the start; see tree_pair_folders. */
static bool keys_are_unchanged(const struct mirror *mirror) {
    if (!mirror->had_source_key && may_decrypt(mirror)) {
        cli_error("sync: %s has become encrypted; start this command again", mirror->source->root);
        return false;
    }
    if (mirror->had_target_key && !may_encrypt(mirror)) {
        cli_error("sync: the key for %s is gone, so its files could become plain text; start this command again",
                  mirror->target->root);
        return false;
    }
    return true;
}

static int sync_pass(struct mirror *mirror, struct tree_pass *pass) {
    if (!keys_are_unchanged(mirror)) {
        mirror->exit_code = CLI_FAILED;
        return CLI_FAILED;
    }
    if (mirror->two_way) {
        const int exit_code = two_way_run_pass(mirror->two_way, pass, &mirror->outlook);
        mirror->has_succeeded |= exit_code == CLI_DONE;
        return exit_code;
    }
    const bool has_disk = mirror_disks_are_present(mirror, true);
    const bool was_removed = atomic_exchange(&mirror->lost_root, false);
    pair_check_root(&mirror->pair, was_removed || !has_disk);
    if (!has_disk) {
        return CLI_FAILED;
    }
    const bool faces_deletions = !pass->postponed || hold_is_active(&mirror->pair.past);
    if (faces_deletions && !mirror->options->plan.allow_empty && !mirror_disks_are_present(mirror, false)) {
        pass->postponed = path_failed;
    }
    const int exit_code = tree_sync(mirror->options, mirror->source, mirror->target, pass);
    mirror_disks_add_root(mirror);
    if (exit_code == CLI_DONE && !mirror->has_succeeded &&
        pass->counts.copied + pass->counts.unchanged + pass->counts.skipped + pass->counts.ignored == 0) {
        cli_warning("%s has no files to copy yet", mirror->source->root);
    }
    mirror->has_succeeded |= exit_code == CLI_DONE;
    return exit_code;
}

static void run_pass(struct mirror *mirror, const struct mark_batch *batch, int interrupt_fd) {
    struct tree_pass pass = {.paths = batch->paths,
                             .path_count = batch->count,
                             .interrupt_fd = interrupt_fd,
                             .repeats = true,
                             .is_complete = mirror->dirty.is_complete,
                             .listed = path_listed,
                             .copied = busy_files_copied,
                             .check_source = mirror->source->swarm ? mirror_source_check : NULL,
                             .failed = path_failed,
                             .again = path_changed,
                             .was_unlinked = was_unlinked,
                             .postponed = batch->may_delete ? NULL : path_postponed,
                             .ctx = mirror};
    const int exit_code = sync_pass(mirror, &pass);
    const bool is_whole = batch->paths == NULL;
    if (exit_code == CLI_USAGE && !mirror->has_succeeded) {
        mirror->exit_code = exit_code;
    } else if (mirror->exit_code == CLI_DONE && !mirror->is_halted && !interrupt_came(interrupt_fd)) {
        print_pass(mirror, &pass, exit_code == CLI_DONE);
    }

    dirty_note_background(mirror_lock(mirror), mirror->outlook.is_busy);
    dirty_end(&mirror->dirty, exit_code == CLI_DONE, sys_boot_ms());
    dirty_extend_quiet(&mirror->dirty, mirror->outlook.rename_wait_ms);
    mirror->dirty.resume_ms = MAX(mirror->dirty.resume_ms, sys_boot_ms() + mirror->outlook.pause_ms);
    const bool holds = hold_is_active(&mirror->pair.past) || mirror->pair.held > 0;
    mirror->dirty.retries_for_deletions = mirror->two_way || (holds && pass.counts.failed == 0);
    if (exit_code == CLI_DONE) {
        pacing_settle(&mirror->pacing);
    }
    mirror->copied += pass.counts.copied;
    mirror->bytes += pass.counts.bytes;
    mirror->removed += pass.counts.removed;
    mirror->whole_passes += is_whole;
    mirror->failed_passes += exit_code != CLI_DONE;
    mirror_unlock(mirror);
    if (is_whole) {
        sys_heap_trim();
    }
}

static bool is_ignored(void *sync, const char *path) {
    return two_way_ignores(sync, path);
}

static void rest(struct mirror *mirror, bool has_leftovers) {
    const char *changed = two_way_rest(mirror->two_way, has_leftovers);
    if (changed) {
        mirror_mark(mirror, MARK_ENTRY, changed);
    }
}

void mirror_step(struct mirror *mirror, int interrupt_fd) {
    struct mark_batch batch;
    if (mirror->is_halted) {
        return;
    }
    struct dirty_paths *dirty = mirror_lock(mirror);
    const bool has_leftovers = dirty_has_leftovers(dirty);
    if (!has_leftovers) {
        hold_expire_arrivals(&mirror->pair.past, sys_boot_ms());
    }
    if (dirty_idle_until_ms(dirty) != 0) {
        key_set_clear(&mirror->unlinked);
    }
    pacing_mark_due(&mirror->pacing, dirty, sys_boot_ms());
    if (mirror->two_way && has_leftovers) {
        dirty_drop(dirty, is_ignored, mirror->two_way); /* A deletion waits until no other mark comes. */
    }
    const bool is_due = dirty_begin(dirty, sys_boot_ms(), &batch);
    mirror_unlock(mirror);
    if (is_due) {
        run_pass(mirror, &batch, interrupt_fd);
    } else if (mirror->two_way) {
        rest(mirror, has_leftovers);
    }
    /* A bookmark that has revealed a rollback is stored only with its halt. */
    if (!mirror->two_way && sys_boot_ms() >= mirror->saved_ms + SAVE_MS && !mirror->pair.evidence.is_rolled_back) {
        mirror->saved_ms = sys_boot_ms();
        (void)pair_save(&mirror->pair);
    }
}

int mirror_open(struct mirror *mirror, const struct mirror_options *options, struct tree_options *tree,
                const struct tree *source, const struct tree *target) {
    *mirror = (struct mirror){
        .options = tree, .source = source, .target = target, .stop_fd = -1, .mutex = PTHREAD_MUTEX_INITIALIZER};
    mirror->had_source_key = may_decrypt(mirror);
    mirror->had_target_key = may_encrypt(mirror);
    dirty_init(&mirror->dirty, options->rescan_ms ? options->rescan_ms : RESCAN_DEFAULT_MS, sys_boot_ms());
    if (options->two_way) {
        mirror->dirty.skips_listed = true;
        return two_way_open(
            &(const struct two_way_params){tree, source, target, true, options->no_hold, false, options->is_recalled},
            &mirror->two_way);
    }
    pair_open(&mirror->pair, (struct pair_mode){.is_mirror = true, .no_hold = options->no_hold}, tree, source, target);
    return source->swarm ? mirror_source_load(mirror, options) : CLI_DONE;
}

void mirror_close(struct mirror *mirror) {
    if (mirror->two_way) {
        two_way_close(mirror->two_way);
    } else {
        pair_close(&mirror->pair);
    }
    key_set_clear(&mirror->unlinked);
    closed_files_release(&mirror->closed);
    pacing_release(&mirror->pacing);
    dirty_release(&mirror->dirty);
    mirror_disks_release(mirror);
}

/* ---- threads ---- */

static void follow(struct mirror *mirror, const struct tree *tree) {
    const int exit_code = tree->swarm ? follow_folder(mirror, tree) : follow_directory(mirror, tree);
    if (exit_code != CLI_DONE && mirror->two_way) {
        status_note_stop(mirror->two_way, SYNC_ERROR, exit_code);
    }
    if (exit_code != CLI_DONE) {
        (void)mirror_lock(mirror);
        mirror->exit_code = exit_code;
        mirror_unlock(mirror);
    }
}

static void *follow_source(void *ctx) {
    struct mirror *mirror = ctx;
    follow(mirror, mirror->source);
    return NULL;
}

static void *follow_target(void *ctx) {
    struct mirror *mirror = ctx;
    if (mirror->two_way) {
        follow(mirror, mirror->target);
    }
    return NULL;
}

static int set_sleeper(struct mirror *mirror, const struct sys_waker *sleeper) {
    (void)mirror_lock(mirror);
    const int timeout_ms = idle_ms(mirror);
    mirror->sleeper = sleeper;
    mirror_unlock(mirror);
    return timeout_ms;
}

/* Returns false after an interrupt. A mark ends a sleep at once, so a shorter pause follows it. */
static bool await_step(struct mirror *mirror, int interrupt_fd, const struct sys_waker *work) {
    struct pollfd fds[] = {{.fd = interrupt_fd, .events = POLLIN}, {.fd = work->fd, .events = POLLIN}};
    const int sleep_ms = set_sleeper(mirror, work);
    (void)poll(fds, COUNT_OF(fds), sleep_ms);
    (void)set_sleeper(mirror, NULL);
    sys_waker_clear(work);
    return poll(fds, 1, sleep_ms > 0 ? GATHER_MS / 2 : GATHER_MS) <= 0;
}

static void run_threads(struct mirror *mirror, int interrupt_fd, const struct sys_waker *stop,
                        const struct sys_waker *work) {
    void *(*const mains[])(void *) = {follow_source, follow_target, mirror_metrics_main};
    pthread_t threads[COUNT_OF(mains)];
    size_t count = 0;
    for (; count < COUNT_OF(mains); count++) {
        const int error = cli_thread_start(&threads[count], mains[count], mirror);
        if (error != 0) {
            cli_error("sync: cannot start a thread: %s", strerror(error));
            mirror->exit_code = CLI_FAILED;
            break;
        }
    }
    while (await_step(mirror, interrupt_fd, work) && mirror->exit_code == CLI_DONE) {
        mirror_step(mirror, interrupt_fd);
    }
    sys_waker_wake(stop);
    if (mirror->two_way) {
        two_way_stop(mirror->two_way);
    }
    while (count > 0) {
        CHECK(pthread_join(threads[--count], NULL) == 0);
    }
}

static int run_until_stopped(struct mirror *mirror, const struct mirror_options *options) {
    struct interrupt interrupt;
    struct sys_waker stop, work;
    if (!sys_waker_open(&stop) || !sys_waker_open(&work)) {
        cli_error("sync: cannot create a descriptor: %s", strerror(errno));
        sys_waker_close(&stop);
        return CLI_FAILED;
    }
    mirror->stop_fd = stop.fd;
    interrupt_open(&interrupt);
    if (!options->metrics_listen || mirror_metrics_open(mirror, options->metrics_listen)) {
        struct attention *attention = attention_start(mirror->two_way, options->notify, interrupt.fd);
        run_threads(mirror, interrupt.fd, &stop, &work);
        attention_stop(attention, mirror->exit_code);
        if (mirror->two_way && mirror->exit_code == CLI_DONE) {
            interrupt_take(&interrupt);
            mirror_store_saves(mirror, interrupt.fd);
        }
    } else {
        mirror->exit_code = CLI_FAILED;
    }
    metrics_server_close(mirror->metrics);
    sys_waker_close(&stop);
    sys_waker_close(&work);
    interrupt_take(&interrupt);
    interrupt_close(&interrupt);
    return mirror->exit_code;
}

int mirror_run(const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
               const struct tree *target) {
    struct mirror mirror;
    if (!source->swarm && options->has_source_id) {
        cli_error("sync: --source-id requires a stored source, but %s is a local directory", source->root);
        return CLI_USAGE;
    }
    cli_logs_open();
    int exit_code = mirror_open(&mirror, options, tree, source, target);
    if (exit_code == CLI_DONE) {
        exit_code = run_until_stopped(&mirror, options);
    } else {
        attention_report_refusal(source->root, options->notify);
    }
    mirror_close(&mirror);
    return exit_code;
}
