/* A set of hashed paths. Its file has a digest of the rest, the time of saving, and the keys. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/mirror/state_internal.h"
#include "crypto/check.h"
#include "node/base/codec.h"
#include "node/system/system.h"

#define FIRST_CAPACITY 64
#define HEAD_SIZE (DIGEST_SIZE + sizeof(uint64_t))
#define FILE_SIZE_MAX INT32_MAX

uint64_t file_set_key(const char *path) {
    struct digest digest;
    digest_of(path, strlen(path), &digest);
    return get_u64(digest.bytes);
}

void file_set_add(struct file_set *set, uint64_t key) {
    if (set->count == set->capacity) {
        set->capacity = 2 * set->capacity + FIRST_CAPACITY;
        set->keys = reallocarray(set->keys, set->capacity, sizeof(*set->keys));
        CHECK(set->keys);
    }
    set->keys[set->count++] = key;
    set->is_sorted = false;
}

static int compare_keys(const void *left, const void *right) {
    const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

bool file_set_has(struct file_set *set, uint64_t key) {
    if (set->count == 0) {
        return false;
    }
    if (!set->is_sorted) {
        qsort(set->keys, set->count, sizeof(key), compare_keys);
        set->is_sorted = true;
    }
    return bsearch(&key, set->keys, set->count, sizeof(key), compare_keys) != NULL;
}

bool file_set_subtract(struct file_set *set, struct file_set *keys) {
    const size_t before = set->count;
    set->count = 0;
    for (size_t i = 0; i < before; i++) {
        if (!file_set_has(keys, set->keys[i])) {
            set->keys[set->count++] = set->keys[i];
        }
    }
    return set->count < before;
}

void file_set_clear(struct file_set *set) {
    free(set->keys);
    *set = (struct file_set){0};
}

static void decode(const uint8_t *bytes, size_t size, struct file_set *out) {
    struct digest digest;
    CHECK(size >= HEAD_SIZE);
    digest_of(bytes + DIGEST_SIZE, size - DIGEST_SIZE, &digest);
    if (memcmp(digest.bytes, bytes, DIGEST_SIZE) != 0) {
        return;
    }
    out->saved_ms = get_u64(bytes + DIGEST_SIZE);
    for (size_t at = HEAD_SIZE; at + sizeof(uint64_t) <= size; at += sizeof(uint64_t)) {
        file_set_add(out, get_u64(bytes + at));
    }
}

bool file_set_load(struct file_set *set, const char *file) {
    struct stat st;
    CHECK(set->count == 0);
    if (state_is_absent(file)) {
        return false;
    }
    if (stat(file, &st) != 0 || st.st_size < (off_t)HEAD_SIZE || st.st_size > FILE_SIZE_MAX) {
        return true;
    }
    uint8_t *bytes = malloc((size_t)st.st_size);
    CHECK(bytes);
    if (sys_read_file(AT_FDCWD, file, 0, bytes, (size_t)st.st_size) == st.st_size) {
        decode(bytes, (size_t)st.st_size, set);
    }
    free(bytes);
    return true;
}

bool file_set_save(struct file_set *set, const char *file) {
    const size_t size = HEAD_SIZE + set->count * sizeof(uint64_t);
    struct digest digest;
    uint8_t *bytes = malloc(size);
    CHECK(bytes);
    set->saved_ms = sys_wall_ms();
    put_u64(bytes + DIGEST_SIZE, set->saved_ms);
    for (size_t i = 0; i < set->count; i++) {
        put_u64(bytes + HEAD_SIZE + i * sizeof(uint64_t), set->keys[i]);
    }
    digest_of(bytes + DIGEST_SIZE, size - DIGEST_SIZE, &digest);
    memcpy(bytes, digest.bytes, DIGEST_SIZE);
    const bool is_saved = state_write(file, bytes, size);
    free(bytes);
    return is_saved;
}
