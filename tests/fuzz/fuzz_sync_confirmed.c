/* Any bytes as the record of confirmations. A rewrite adds or drops its keys, and no others. */
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"

#define NEW_KEY 7

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_rewrite(const struct buf *record, struct key_set *old, bool adds) {
    struct key_set keys = {0}, rewritten = {0};
    struct buf result;
    buf_init(&result, SIZE_MAX);
    key_set_add(&keys, NEW_KEY);
    confirmed_rewrite(record, &keys, adds, &result);
    confirmed_decode(&result, &rewritten);
    CHECK(key_set_has(&rewritten, NEW_KEY) == adds);
    CHECK(rewritten.count <= old->count + adds);
    for (size_t i = 0; i < old->count; i++) {
        CHECK(old->keys[i] == NEW_KEY || key_set_has(&rewritten, old->keys[i]));
    }
    key_set_clear(&rewritten);
    key_set_clear(&keys);
    buf_release(&result);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct key_set old = {0};
    struct buf record;
    buf_init(&record, CONFIRMED_KEYS_MAX);
    buf_append(&record, data, size);
    confirmed_decode(&record, &old);
    check_rewrite(&record, &old, true);
    check_rewrite(&record, &old, false);
    key_set_clear(&old);
    buf_release(&record);
    return 0;
}
