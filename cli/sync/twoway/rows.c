/* Both kinds of row have one layout. An agreed row has its identity in place of the stamp of the target.
 *
 *   flags (1 byte) | mode (2) | digest (32) | size, 2 stamps, 2 times, stamp of the target (8 each) | path | 0 | mark
 *
 * Only a marked row has the last byte. */
#include <string.h>

#include "cli/sync/twoway/rows_internal.h"
#include "crypto/check.h"
#include "node/base/codec.h"

enum row_flag { IS_DIRECTORY = 1, IS_LINK = 2, IS_HELD = 4, DELETES = 8, TARGETS_STORED = 16 };

#define NUMBERS 6
#define MODE_AT 1
#define DIGEST_AT 3
#define NUMBERS_AT (DIGEST_AT + DIGEST_SIZE)
#define PATH_AT (NUMBERS_AT + NUMBERS * sizeof(uint64_t))
#define PATH_SIZE 4096

struct decoded_row {
    struct row_path path;
    struct intent_row intent;
};

uint64_t rows_key(struct row_path path) {
    return base_path_key(path.path) ^ path.is_directory;
}

static bool decode(const uint8_t *bytes, size_t size, struct decoded_row *out) {
    if (!bytes || size == 0 || bytes[size - 1] > ROW_COPIED) {
        return false;
    }
    const enum row_mark mark = bytes[size - 1];
    const size_t end = size - (mark != ROW_UNMARKED);
    if (end <= PATH_AT + 1 || end > PATH_AT + PATH_SIZE) {
        return false;
    }
    if (memchr(bytes + PATH_AT, '\0', end - PATH_AT) != bytes + end - 1) {
        return false;
    }
    uint64_t numbers[NUMBERS];
    for (size_t i = 0; i < NUMBERS; i++) {
        numbers[i] = get_u64(bytes + NUMBERS_AT + i * sizeof(uint64_t));
    }
    out->path = (struct row_path){(const char *)bytes + PATH_AT, bytes[0] & IS_DIRECTORY};
    out->intent = (struct intent_row){.target = bytes[0] & TARGETS_STORED ? SIDE_STORED : SIDE_LOCAL,
                                      .deletes = bytes[0] & DELETES,
                                      .stamp = numbers[5],
                                      .result = {.is_link = bytes[0] & IS_LINK,
                                                 .is_held = bytes[0] & IS_HELD,
                                                 .mark = mark,
                                                 .mode = get_u16(bytes + MODE_AT),
                                                 .size = numbers[0],
                                                 .stamp = {numbers[1], numbers[2]},
                                                 .time_ns = {numbers[3], numbers[4]}}};
    memcpy(out->intent.result.digest.bytes, bytes + DIGEST_AT, DIGEST_SIZE);
    return true;
}

static void put(struct sync_base *base, enum base_kind kind, struct row_path path, const struct intent_row *intent) {
    const struct agreed_row *row = &intent->result;
    const uint64_t numbers[NUMBERS] = {row->size,       row->stamp[0],   row->stamp[1],
                                       row->time_ns[0], row->time_ns[1], intent->stamp};
    const size_t path_size = strlen(path.path) + 1;
    uint8_t bytes[PATH_AT + PATH_SIZE + 1];
    CHECK(path_size > 1 && path_size <= PATH_SIZE);
    bytes[0] = (uint8_t)(path.is_directory * IS_DIRECTORY | row->is_link * IS_LINK | row->is_held * IS_HELD |
                         intent->deletes * DELETES | (intent->target == SIDE_STORED) * TARGETS_STORED);
    put_u16(bytes + MODE_AT, row->mode);
    memcpy(bytes + DIGEST_AT, row->digest.bytes, DIGEST_SIZE);
    for (size_t i = 0; i < NUMBERS; i++) {
        put_u64(bytes + NUMBERS_AT + i * sizeof(uint64_t), numbers[i]);
    }
    memcpy(bytes + PATH_AT, path.path, path_size);
    bytes[PATH_AT + path_size] = row->mark;
    base_put(base, kind, rows_key(path), bytes, PATH_AT + path_size + (row->mark != ROW_UNMARKED));
}

static bool find(const struct sync_base *base, enum base_kind kind, uint64_t key, struct decoded_row *out) {
    size_t size = 0;
    const uint8_t *bytes = base_value(base, kind, key, &size);
    return decode(bytes, size, out);
}

bool rows_get(const struct sync_base *base, uint64_t key, const char *path, struct agreed_row *out) {
    struct decoded_row found;
    if (!find(base, BASE_AGREED, key, &found) || strcmp(found.path.path, path) != 0) {
        return false;
    }
    *out = found.intent.result;
    out->identity = found.intent.stamp;
    return true;
}

bool rows_get_intent(const struct sync_base *base, uint64_t key, const char *path, struct intent_row *out) {
    struct decoded_row found;
    if (!find(base, BASE_INTENT, key, &found) || strcmp(found.path.path, path) != 0) {
        return false;
    }
    *out = found.intent;
    return true;
}

const char *rows_path_of_intent(const struct sync_base *base, uint64_t key) {
    struct decoded_row found;
    return find(base, BASE_INTENT, key, &found) ? found.path.path : NULL;
}

void rows_put(struct sync_base *base, struct row_path path, const struct agreed_row *row) {
    put(base, BASE_AGREED, path, &(const struct intent_row){.stamp = row->identity, .result = *row});
}

void rows_put_intent(struct sync_base *base, struct row_path path, const struct intent_row *intent) {
    put(base, BASE_INTENT, path, intent);
}

/* In a copy, the stamp may be that of a file that was not copied whole. */
void rows_mark(struct sync_base *base, uint64_t key, enum row_mark mark) {
    for (enum base_kind kind = BASE_AGREED; kind <= BASE_INTENT; kind++) {
        struct decoded_row found;
        if (!find(base, kind, key, &found) || rows_key(found.path) != key || found.intent.result.mark > mark) {
            continue;
        }
        found.intent.result.mark = mark;
        if (mark == ROW_COPIED) {
            found.intent.result.stamp[SIDE_LOCAL] = 0;
        }
        put(base, kind, found.path, &found.intent);
    }
}

bool rows_decode(const uint8_t *bytes, size_t size, struct row_path *ret_path, struct agreed_row *ret_row) {
    struct decoded_row found;
    if (!decode(bytes, size, &found)) {
        return false;
    }
    *ret_path = found.path;
    *ret_row = found.intent.result;
    return true;
}

struct rows_visit {
    rows_visitor *visit;
    void *ctx;
};

static void visit_value(void *ctx, uint64_t key, const uint8_t *bytes, size_t size) {
    const struct rows_visit *v = ctx;
    struct decoded_row found;
    if (decode(bytes, size, &found)) {
        v->visit(v->ctx, key, found.path, &found.intent.result);
    }
}

void rows_each(struct sync_base *base, enum base_kind kind, rows_visitor *visit, void *ctx) {
    base_each(base, kind, visit_value, &(struct rows_visit){visit, ctx});
}
