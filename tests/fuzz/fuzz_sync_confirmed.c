/* Any bytes as the record of confirmations. A rewrite adds or drops its keys, and no others. */
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"

#define NEW_KEY 7

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_rewrite(const struct buf *record, const struct confirmations *old, bool adds) {
    struct confirmations change = {.left = 1}, rewritten;
    struct buf result;
    buf_init(&result, SIZE_MAX);
    key_set_add(&change.keys, NEW_KEY);
    confirmed_rewrite(record, &change, adds, &result);
    confirmed_decode(&result, &rewritten);
    CHECK(key_set_has(&rewritten.keys, NEW_KEY) == adds);
    CHECK(rewritten.left == (adds ? change.left : old->left));
    CHECK(rewritten.keys.count <= old->keys.count + adds);
    for (size_t i = 0; i < old->keys.count; i++) {
        CHECK(old->keys.keys[i] == NEW_KEY || key_set_has(&rewritten.keys, old->keys.keys[i]));
    }
    key_set_clear(&rewritten.keys);
    key_set_clear(&change.keys);
    buf_release(&result);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct confirmations old;
    struct buf record;
    buf_init(&record, CONFIRMED_KEYS_MAX);
    buf_append(&record, data, size);
    confirmed_decode(&record, &old);
    check_rewrite(&record, &old, true);
    check_rewrite(&record, &old, false);
    key_set_clear(&old.keys);
    buf_release(&record);
    return 0;
}
