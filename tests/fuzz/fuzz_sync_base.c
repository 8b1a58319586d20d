/* Any bytes as the records of a sync's base, and as a name in conflict. What decodes must survive another encoding. */
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"
#include "crypto/identity.h"
#include "crypto/minmax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void copy_row(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct agreed_row again;
    (void)key;
    rows_put(ctx, path, row);
    CHECK(rows_get(ctx, rows_key(path), path.path, &again));
    CHECK(again.size == row->size && again.mode == row->mode && digest_equal(&again.digest, &row->digest));
}

static void replay(const uint8_t *data, size_t size) {
    struct sync_base base, copy, decoded;
    struct buf records;
    base_init(&base);
    base_init(&copy);
    base_init(&decoded);
    buf_init(&records, SIZE_MAX);
    (void)base_replay(&base, data, size);
    rows_each(&base, BASE_AGREED, copy_row, &copy);
    rows_each(&base, BASE_INTENT, copy_row, &copy);
    base_encode(&base, &records);
    CHECK(base_replay(&decoded, records.bytes, records.size));
    CHECK(base_count(&decoded, BASE_AGREED) == base_count(&base, BASE_AGREED));
    buf_release(&records);
    base_release(&decoded);
    base_release(&copy);
    base_release(&base);
}

static void name_conflict(const uint8_t *data, size_t size) {
    const struct conflict_naming naming = {.host = "laptop", .size_max = NAME_MAX};
    char name[NAME_MAX + 1] = "", tagged[NAME_MAX + 1];
    memcpy(name, data, MIN(size, NAME_MAX));
    conflict_name(name, &naming, tagged);
    CHECK(conflict_is_name(tagged));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    CHECK(crypto_init() == 0);
    if (size > 0) {
        replay(data, size);
        name_conflict(data, size);
    }
    return 0;
}
