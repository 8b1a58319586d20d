/* The bulk of a watcher's pass continues in a thread, so that later edits do not wait for it. */
#include "cli/sync/twoway/status_internal.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"
#include "node/system/system.h"

#define LIGHT_BYTES ((uint64_t)8 << 20) /* The last thread takes no more, so that it is soon free for a document. */
#define LIGHT_FILES 256
#define RETRY_MIN_MS 2000
#define LIGHT_RETRY_MAX_MS 8000
#define HEAVY_RETRY_MAX_MS 600000

#define EACH_SLOT(slot, sync)                                          \
    for (struct two_way_pass *const *slot = (sync)->background.passes; \
         slot < (sync)->background.passes + BACKGROUND_PASSES_MAX; slot++)

static bool is_bulk(const struct merge_item *item) {
    return item->state == ITEM_NEW;
}

static void add_sizes(struct key_set *sizes, const struct merge_item *item) {
    for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
        if (item->entry[side]) {
            key_set_add(sizes, item->entry[side]->size);
        }
    }
}

static void add_all(struct key_set *to, const struct key_set *from) {
    for (size_t i = 0; i < from->count; i++) {
        key_set_add(to, from->keys[i]);
    }
}

/* ---- its state --------------------------------------------------------------------------------------------------- */

bool background_has_claimed(const struct two_way *sync, uint64_t key) {
    EACH_SLOT(slot, sync) {
        if (*slot && key_set_has(&(*slot)->claimed, key)) {
            return true;
        }
    }
    return false;
}

bool background_is_busy(const struct two_way *sync) {
    EACH_SLOT(slot, sync) {
        if (*slot) {
            return true;
        }
    }
    return false;
}

void background_list_sizes(const struct two_way_pass *pass, struct key_set *out) {
    const struct two_way *sync = pass->sync;
    EACH_ITEM(item, pass) {
        if (is_bulk(item)) {
            add_sizes(out, item);
        }
    }
    add_all(out, &sync->background.queued_sizes);
    EACH_SLOT(slot, sync) {
        if (*slot) {
            add_all(out, &(*slot)->claimed_sizes);
        }
    }
}

static void forget_failures(struct failed_files *failed) {
    key_set_clear(&failed->all);
    key_set_clear(&failed->unfitting);
}

void background_release(struct background *background) {
    entries_release(&background->queue);
    key_set_clear(&background->queued_sizes);
    forget_failures(&background->light);
    forget_failures(&background->heavy);
}

/* ---- the queue --------------------------------------------------------------------------------------------------- */

void background_queue(struct two_way *sync, const struct merge_item *item) {
    (void)entries_add(&sync->background.queue, item_entry(item)->path, false);
    if (is_bulk(item)) {
        add_sizes(&sync->background.queued_sizes, item);
    }
}

static void release_queue(const struct two_way_pass *pass) {
    struct tree_entries *queue = &pass->sync->background.queue;
    for (size_t i = 0; i < queue->count; i++) {
        pass->hooks.again(pass->hooks.ctx, queue->all[i]->path);
    }
    entries_release(queue);
}

/* ---- failures ---------------------------------------------------------------------------------------------------- */

static struct failed_files *failures_like(struct background *background, const struct merge_item *item) {
    return merge_larger_size(item) < LIGHT_BYTES ? &background->light : &background->heavy;
}

/* A file that has failed is not read again until it changes, or the backoff has passed. */
static void note_failure(struct background *background, const struct merge_item *item) {
    struct failed_files *failed = failures_like(background, item);
    if (failed->all.count == 0) {
        const uint64_t max_ms = failed == &background->light ? LIGHT_RETRY_MAX_MS : HEAVY_RETRY_MAX_MS;
        failed->backoff_ms = backoff_next_ms(failed->backoff_ms, RETRY_MIN_MS, max_ms);
        failed->retry_ms = sys_boot_ms() + failed->backoff_ms;
    }
    key_set_add(&failed->all, item_fingerprint(item));
    if (item->lacks_space) {
        key_set_add(&failed->unfitting, item_fingerprint(item));
    }
}

static void end_backoff(struct failed_files *failed) {
    if (failed->all.count == 0) {
        failed->backoff_ms = 0;
    }
}

static void expire_failures(struct failed_files *failed) {
    if (sys_boot_ms() >= failed->retry_ms) {
        forget_failures(failed);
    }
}

/* This precedes the deletions, because a file that is still to be tried delays all of its size. */
void background_delay_failed(const struct two_way_pass *pass) {
    struct background *background = &pass->sync->background;
    expire_failures(&background->light);
    expire_failures(&background->heavy);
    EACH_ITEM(item, pass) {
        struct failed_files *failed = failures_like(background, item);
        if (is_bulk(item) && key_set_has(&failed->unfitting, item_fingerprint(item))) {
            item_lacks_space(item, 0); /* Its own pass has reported it. */
        } else if (is_bulk(item) && key_set_has(&failed->all, item_fingerprint(item))) {
            item->state = ITEM_FAILED;
        }
    }
}

/* ---- threads ----------------------------------------------------------------------------------------------------- */

/* The last batch leaves its paths to the end of the thread, whose collection needs a further pass. */
void background_end_batch(struct two_way_pass *pass) {
    struct key_set claimed = {0};
    if (!pass->is_background || !background_has_bulk(pass)) {
        return;
    }
    key_set_clear(&pass->claimed_sizes);
    EACH_ITEM(item, pass) {
        if (!key_set_has(&pass->claimed, item->key)) {
            continue;
        }
        if (item->state == ITEM_DONE) {
            pass->hooks.again(pass->hooks.ctx, item_entry(item)->path);
        } else {
            key_set_add(&claimed, item->key);
            add_sizes(&pass->claimed_sizes, item);
        }
    }
    key_set_clear(&pass->claimed);
    pass->claimed = claimed;
    release_queue(pass);
}

static void return_paths(struct two_way_pass *pass) {
    struct background *background = &pass->sync->background;
    EACH_ITEM(item, pass) {
        if (!key_set_has(&pass->claimed, item->key)) {
            continue;
        }
        if (item->state != ITEM_DONE && !step_deletes(item->step) && pass_has_own_base(pass)) {
            note_failure(background, item);
        }
        pass->hooks.again(pass->hooks.ctx, item_entry(item)->path);
    }
    end_backoff(&background->light);
    end_backoff(&background->heavy);
    release_queue(pass);
}

static void *background_main(void *ctx) {
    struct two_way_pass *pass = ctx;
    struct two_way *sync = pass->sync;
    CHECK(pthread_mutex_lock(&sync->mutex) == 0);
    const int exit_code = pass_run_bulk(pass); /* The next pass finds what is left. */
    pass_tidy(pass);
    if (exit_code == CLI_DONE) {
        report_problems(pass);
    }
    status_end_pass(pass, exit_code);
    pass_note_copies(pass);
    return_paths(pass);
    home_leave(sync);
    pass->is_entered = false;
    pass->has_ended = true;
    CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
    return NULL;
}

void background_collect(struct two_way *sync, struct tree_counts *counts) {
    for (size_t i = 0; i < BACKGROUND_PASSES_MAX; i++) {
        struct two_way_pass *pass = sync->background.passes[i];
        if (pass && pass->has_ended) {
            CHECK(pthread_join(pass->thread, NULL) == 0);
            counts->copied += pass->counts.stored + pass->counts.fetched;
            counts->bytes += pass->counts.size;
            pass_free(pass);
            sync->background.passes[i] = NULL;
        }
    }
}

void background_wait(struct two_way *sync) {
    for (size_t i = 0; i < BACKGROUND_PASSES_MAX; i++) {
        struct two_way_pass *pass = sync->background.passes[i];
        if (pass) {
            CHECK(pthread_join(pass->thread, NULL) == 0);
            CHECK(pthread_mutex_lock(&sync->mutex) == 0);
            pass_free(pass);
            sync->background.passes[i] = NULL;
            CHECK(pthread_mutex_unlock(&sync->mutex) == 0);
        }
    }
}

/* ---- a new pass -------------------------------------------------------------------------------------------------- */

bool background_has_bulk(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        if (is_bulk(item)) {
            return true;
        }
    }
    return false;
}

static bool is_light(const struct two_way_pass *pass) {
    uint64_t files = 0, bytes = 0;
    EACH_ITEM(item, pass) {
        if (is_bulk(item)) {
            files++;
            bytes += MIN(merge_larger_size(item), LIGHT_BYTES + 1);
        }
    }
    return files <= LIGHT_FILES && bytes <= LIGHT_BYTES;
}

/* The thread takes the bulk, and the files that wait for it. Its listing will be old, so it deletes nothing. */
static void claim_paths(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const bool is_directory = item_entry(item)->is_directory;
        const bool continues = is_bulk(item) || (item_is_waiting(item) && !step_deletes(item->step));
        if (continues && !is_directory) {
            key_set_add(&pass->claimed, item->key);
        }
        if (is_bulk(item)) {
            add_sizes(&pass->claimed_sizes, item);
        }
        const bool has_failed_directory = is_directory && (item->state == ITEM_FAILED || item->state == ITEM_STALE);
        if (!continues && item->state != ITEM_DONE && !has_failed_directory) {
            item->state = ITEM_DEFERRED;
        }
    }
}

static struct two_way_pass **find_free_slot(const struct two_way_pass *pass) {
    struct two_way_pass **passes = pass->sync->background.passes;
    for (size_t i = is_light(pass) ? BACKGROUND_PASSES_MAX : BACKGROUND_PASSES_MAX - 1; i-- > 0;) {
        if (!passes[i]) {
            return &passes[i];
        }
    }
    return NULL;
}

/* The thread waits for the mutex. Without any thread, no batch would release the queue. */
bool background_start(struct two_way_pass *pass) {
    struct two_way_pass **slot = find_free_slot(pass);
    if (slot && cli_thread_start(&pass->thread, background_main, pass) == 0) {
        claim_paths(pass);
        pass_shrink(pass);
        pass->is_background = true;
        pass->counts = (struct two_way_counts){0};
        *slot = pass;
        return true;
    }
    EACH_ITEM(item, pass) {
        if (is_bulk(item)) {
            background_queue(pass->sync, item);
        }
    }
    if (!background_is_busy(pass->sync)) {
        release_queue(pass);
    }
    return false;
}
