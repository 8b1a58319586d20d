/* Reads and changes the folder's record of confirmations. Without it, a machine only holds more. */
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define ATTEMPTS_MAX 4
#define RECORD_SIZE_MAX (CONFIRMED_HEADER_SIZE + CONFIRMED_KEYS_MAX * sizeof(uint64_t))
#define ANY_STAMP 0

int confirm_load(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct stored_record record = {.path = CONFIRMED_PATH, .size_max = RECORD_SIZE_MAX, .stamp = sync->confirmed_stamp};
    TRY(store_read_record(pass, &record));
    if (record.stamp != sync->confirmed_stamp) {
        key_set_clear(&sync->confirmed);
        confirmed_decode(&record.content, &sync->confirmed);
        sync->confirmed_stamp = record.stamp;
    }
    buf_release(&record.content);
    return CLI_DONE;
}

/* Held paths have no marks, so a partial pass lacks them. */
int confirm_end_holds(struct two_way_pass *pass) {
    if (!entries_find(&pass->up.destination, CONFIRMED_PATH, false)) {
        return CLI_DONE;
    }
    TRY(confirm_load(pass));
    const bool has_released = !pass->merge.options.restores_held && confirmed_release(&pass->merge);
    if (has_released && pass->up.is_partial) {
        pass->hooks.again(pass->hooks.ctx, "");
    }
    return CLI_DONE;
}

/* Adds or drops the keys, if the record still has that stamp. Returns a status of libshoal. */
static int rewrite(struct two_way_pass *pass, struct key_set *keys, bool adds, uint64_t stamp) {
    struct stored_record record = {.path = CONFIRMED_PATH, .size_max = RECORD_SIZE_MAX};
    struct buf content;
    int rc = SHOAL_ERR_PRECONDITION;
    if (store_read_record(pass, &record) != CLI_DONE) {
        return SHOAL_ERR_UNAVAILABLE;
    }
    buf_init(&content, RECORD_SIZE_MAX);
    if (stamp == ANY_STAMP || stamp == record.stamp) {
        confirmed_rewrite(&record.content, keys, adds, &content);
        CHECK(content.error == 0);
        rc = store_replace_record(pass, &record, &content);
    }
    buf_release(&content);
    buf_release(&record.content);
    return rc;
}

int confirm_share(struct two_way_pass *pass, struct key_set *keys) {
    int rc = keys->count > 0 ? SHOAL_ERR_PRECONDITION : 0;
    for (int attempt = 0; attempt < ATTEMPTS_MAX && rc == SHOAL_ERR_PRECONDITION; attempt++) {
        rc = rewrite(pass, keys, true, ANY_STAMP);
    }
    return rc;
}

/* A newer record may confirm deletions that have followed the listing. Each whole pass of each machine tries again. */
void confirm_drop_returned(struct two_way_pass *pass) {
    struct key_set keys = {0};
    confirmed_find_returned(&pass->merge, &pass->up.destination, &keys);
    if (keys.count > 0) {
        (void)rewrite(pass, &keys, false, pass->sync->confirmed_stamp);
    }
    key_set_clear(&keys);
}
