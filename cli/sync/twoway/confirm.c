/* Reads and changes the folder's record of confirmations. Without it, a machine only holds more. */
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/system/system.h"

#define ATTEMPTS_MAX 4
#define RECORD_SIZE_MAX (CONFIRMED_HEADER_SIZE + CONFIRMED_KEYS_MAX * sizeof(uint64_t))
#define ANY_STAMP 0
#define DELETING_MS 3600000 /* A wrong clock only changes when the keys of a killed run can go. */

int confirm_load(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct stored_record record = {.path = CONFIRMED_PATH, .size_max = RECORD_SIZE_MAX, .stamp = sync->confirmed_stamp};
    TRY(store_read_record(pass, &record));
    if (record.stamp != sync->confirmed_stamp) {
        key_set_clear(&sync->confirmed.keys);
        confirmed_decode(&record.content, &sync->confirmed);
        sync->confirmed_stamp = record.stamp;
    }
    if (home_ignores_confirmation(sync, record.stamp)) {
        key_set_clear(&sync->confirmed.keys);
    }
    if (sync->confirmed.deleter == sync->identity || sys_wall_ms() >= record.stored_ms + DELETING_MS) {
        sync->confirmed.deleter = 0; /* That run was killed. */
    }
    buf_release(&record.content);
    return CLI_DONE;
}

/* Held paths have no marks, so a partial pass lacks them. */
void confirm_begin(struct two_way_pass *pass) {
    pass->confirmed_stamp = pass->sync->confirmed_stamp;
    if (!entries_find(&pass->up.destination, CONFIRMED_PATH, false) || confirm_load(pass) != CLI_DONE) {
        return;
    }
    if (pass->up.is_partial && confirmed_covers_holds(&pass->merge)) {
        pass_repeat_whole(pass);
    }
    if (!pass->merge.options.restores_held) {
        confirmed_release(&pass->merge);
    }
}

/* Adds or drops the keys, if the record still has that stamp. Returns a status of libshoal. */
static int rewrite(struct two_way_pass *pass, struct confirmations *change, bool adds, uint64_t stamp) {
    struct stored_record record = {.path = CONFIRMED_PATH, .size_max = RECORD_SIZE_MAX};
    struct buf content;
    int rc = SHOAL_ERR_PRECONDITION;
    if (store_read_record(pass, &record) != CLI_DONE) {
        return SHOAL_ERR_UNAVAILABLE;
    }
    buf_init(&content, RECORD_SIZE_MAX);
    if (stamp == ANY_STAMP || stamp == record.stamp) {
        confirmed_rewrite(&record.content, change, adds, &content);
        CHECK(content.error == 0);
        rc = store_replace_record(pass, &record, &content);
    }
    buf_release(&content);
    buf_release(&record.content);
    return rc;
}

static int share(struct two_way_pass *pass, struct confirmations *given) {
    int rc = given->keys.count > 0 ? SHOAL_ERR_PRECONDITION : 0;
    for (int attempt = 0; attempt < ATTEMPTS_MAX && rc == SHOAL_ERR_PRECONDITION; attempt++) {
        rc = rewrite(pass, given, true, ANY_STAMP);
    }
    return rc;
}

bool confirm_share_or_owe(struct two_way_pass *pass, struct confirmations *given) {
    uint8_t left[sizeof(given->left)];
    const bool is_shared = share(pass, given) == 0;
    put_u64(left, given->left);
    for (size_t i = 0; !is_shared && i < given->keys.count; i++) {
        base_put(&pass->sync->base, BASE_OWED, given->keys.keys[i], left, sizeof(left));
    }
    return is_shared;
}

/* The file has returned, or was never deleted. Its key would cover a later loss. */
static void forgive_present(void *base, uint64_t key, struct row_path path, const struct agreed_row *row) {
    (void)path;
    base_drop(base, BASE_OWED, confirmed_key(key, row));
}

static void collect_owed(void *ctx, uint64_t key, const uint8_t *left, size_t size) {
    struct confirmations *owed = ctx;
    key_set_add(&owed->keys, key);
    owed->left = MAX(owed->left, size == sizeof(owed->left) ? get_u64(left) : 0);
}

void confirm_retry(struct two_way_pass *pass) {
    struct sync_base *base = &pass->sync->base;
    struct confirmations owed = {0};
    if (base_count(base, BASE_OWED) == 0 || pass->sync->params.options->dry_run) {
        return;
    }
    rows_each(base, BASE_AGREED, forgive_present, base);
    base_each(base, BASE_OWED, collect_owed, &owed);
    const int rc = share(pass, &owed);
    key_set_clear(&owed.keys);
    if (rc == 0 || rc == SHOAL_ERR_DENIED) {
        base_sweep(base, BASE_OWED);
    } else if (pass->hooks.failed) {
        pass->hooks.failed(pass->hooks.ctx, CONFIRMED_PATH);
        return;
    }
    if (rc != 0) {
        cli_warning("the confirmation is not stored, so other machines may hold these deletions: %s%s",
                    shoal_status_text(rc), rc == SHOAL_ERR_DENIED ? "" : "; each sync tries again");
    }
}

/* A login that may only read cannot drop keys. It ignores this version of the record instead. */
static void drop_keys(struct two_way_pass *pass, struct confirmations *returned) {
    struct two_way *sync = pass->sync;
    if (rewrite(pass, returned, false, sync->confirmed_stamp) == SHOAL_ERR_DENIED && pass_has_own_base(pass)) {
        (void)home_ignore_confirmation(sync, sync->confirmed_stamp);
    }
}

/* A file has returned only if it was listed after its deletion had ended. So the record must be older than the
 * listing. If this fails, each whole pass of each machine tries again. */
void confirm_drop_returned(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    struct confirmations returned = {0};
    if (sync->confirmed.deleter == 0) {
        confirmed_find_returned(&pass->merge, &pass->up.destination, &returned.keys);
    }
    if (returned.keys.count > 0 && pass->confirmed_stamp != sync->confirmed_stamp) {
        pass_repeat_whole(pass);
    } else if (returned.keys.count > 0) {
        drop_keys(pass, &returned);
    }
    key_set_clear(&returned.keys);
}
