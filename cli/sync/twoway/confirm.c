/* Reads and extends the folder's record of confirmations. Without it, a machine only holds more. */
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define ATTEMPTS_MAX 4
#define RECORD_SIZE_MAX (CONFIRMED_HEADER_SIZE + CONFIRMED_KEYS_MAX * sizeof(uint64_t))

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

int confirm_end_holds(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    if (pass->up.is_partial || sync->params.restores_held || !confirmed_is_awaited(&sync->base)) {
        return CLI_DONE;
    }
    TRY(confirm_load(pass));
    confirmed_release(&sync->base, &sync->confirmed);
    return CLI_DONE;
}

/* Returns a status of libshoal. */
static int try_to_share(struct two_way_pass *pass, const struct key_set *keys) {
    struct stored_record record = {.path = CONFIRMED_PATH, .size_max = RECORD_SIZE_MAX};
    struct buf extended;
    if (store_read_record(pass, &record) != CLI_DONE) {
        return SHOAL_ERR_UNAVAILABLE;
    }
    buf_init(&extended, RECORD_SIZE_MAX);
    confirmed_extend(&record.content, keys, &extended);
    CHECK(extended.error == 0);
    const int rc = store_replace_record(pass, &record, &extended);
    buf_release(&extended);
    buf_release(&record.content);
    return rc;
}

int confirm_share(struct two_way_pass *pass, const struct key_set *keys) {
    int rc = keys->count > 0 ? SHOAL_ERR_PRECONDITION : 0;
    for (int attempt = 0; attempt < ATTEMPTS_MAX && rc == SHOAL_ERR_PRECONDITION; attempt++) {
        rc = try_to_share(pass, keys);
    }
    return rc;
}
