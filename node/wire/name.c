/* Names of files: parsing, validation, display, order, and their position on the ring. */
#include "node/wire/name.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "node/base/utf8.h"
#include "node/base/codec.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"

#define BUCKET_DEFAULT "default"

static bool key_valid(const char *key, size_t size) {
    return size > 0 && cbor_is_text((const uint8_t *)key, size);
}

static bool is_alnum(char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

static bool bucket_valid(const char *bucket, size_t size) {
    if (size == 0 || !is_alnum(bucket[0])) {
        return false;
    }
    for (size_t i = 1; i < size; i++) {
        if (!is_alnum(bucket[i]) && bucket[i] != '.' && bucket[i] != '-') {
            return false;
        }
    }
    return true;
}

static int part_set(char *out, size_t max, size_t *ret_size, const char *text, size_t size) {
    if (size > max) {
        return ERR_TOO_LARGE;
    }
    if (size > 0) {
        memcpy(out, text, size);
    }
    out[size] = 0;
    *ret_size = size;
    return 0;
}

int name_set_bucket(struct name *n, const char *bucket, size_t size) {
    if (!bucket_valid(bucket, size)) {
        return ERR_INVALID;
    }
    return part_set(n->bucket, NAME_BUCKET_MAX, &n->bucket_size, bucket, size);
}

static void locate(struct name *n) {
    struct digest digest;
    digest_of(n->key, n->key_size, &digest);
    n->partition = (unsigned)(ring_position(&digest) % NAME_PARTITIONS);
    n->position = name_partition_position(n->bucket, n->bucket_size, n->partition);
}

/* The bucket must be set first, because the ring position depends on both. */
int name_set_key(struct name *n, const char *key, size_t size) {
    if (!key_valid(key, size)) {
        return ERR_INVALID;
    }
    TRY(part_set(n->key, NAME_KEY_MAX, &n->key_size, key, size));
    locate(n);
    return 0;
}

int name_parse_prefix(const char *text, size_t size, struct name *out) {
    struct name n = {.bucket = BUCKET_DEFAULT, .bucket_size = sizeof(BUCKET_DEFAULT) - 1};
    CHECK(text || size == 0);
    const char *slash = NULL;
    if (size > 0) {
        slash = memchr(text, '/', size);
    }

    const char *key = text;
    size_t key_size = size;
    if (slash) {
        TRY(name_set_bucket(&n, text, (size_t)(slash - text)));
        key = slash + 1;
        key_size -= (size_t)(key - text);
    }
    if (key_size > 0 && memchr(key, '\0', key_size)) {
        return ERR_INVALID;
    }

    TRY(part_set(n.key, NAME_KEY_MAX, &n.key_size, key, key_size));
    *out = n;
    return 0;
}

int name_parse(const char *text, size_t size, struct name *out) {
    struct name n;
    TRY(name_parse_prefix(text, size, &n));
    if (!key_valid(n.key, n.key_size)) {
        return ERR_INVALID;
    }
    locate(&n);
    *out = n;
    return 0;
}

static const uint8_t no_upload[UPLOAD_ID_SIZE];

int name_set_upload(struct name *n, const uint8_t id[UPLOAD_ID_SIZE], uint32_t part) {
    if (memcmp(id, no_upload, sizeof(no_upload)) == 0) {
        return ERR_INVALID;
    }
    if (part > UPLOAD_PARTS_MAX && part != UPLOAD_STATE_PART) {
        return ERR_INVALID;
    }
    memcpy(n->upload, id, sizeof(n->upload));
    n->part = part;
    return 0;
}

bool name_is_upload(const struct name *n) {
    return memcmp(n->upload, no_upload, sizeof(no_upload)) != 0;
}

struct name name_without_upload(const struct name *n) {
    struct name target = *n;
    memset(target.upload, 0, sizeof(target.upload));
    target.part = 0;
    return target;
}

size_t name_control_size(const char *text, size_t size) {
    uint32_t point = ' ';
    if (size == 0) {
        return 0;
    }
    size_t length = utf8_decode(text, size, &point);
    const bool is_control = point < 0x20 || (point >= 0x7f && point < 0xa0); /* C0, DEL or C1 */
    return is_control ? length : 0;
}

bool name_has_controls(const struct name *n) {
    for (size_t at = 0; at < n->key_size; at++) {
        if (name_control_size(n->key + at, n->key_size - at) > 0) {
            return true;
        }
    }
    return false;
}

void name_show(const char *text, size_t size, char out[NAME_SHOWN_SIZE]) {
    size_t at = 0, used = 0;
    while (at < size) {
        char escaped[sizeof("\\u0000")] = "?";
        uint32_t point = 0;
        const size_t length = utf8_decode(text + at, size - at, &point);
        const char *form = escaped;
        size_t shown = strlen(escaped);
        if (name_control_size(text + at, size - at) > 0) {
            shown = (size_t)snprintf(escaped, sizeof(escaped), "\\u%04x", (uint8_t)point);
        } else if (length > 0) {
            form = text + at;
            shown = length;
        }
        if (used + shown > NAME_SHOWN_SIZE - sizeof("...")) {
            break;
        }
        memcpy(out + used, form, shown);
        used += shown;
        at += MAX(length, 1);
    }
    (void)snprintf(out + used, NAME_SHOWN_SIZE - used, "%s", at < size ? "..." : "");
}

size_t name_text_in(const struct name *n, const char *key, size_t key_size, char *out) {
    CHECK(n->bucket_size > 0 && n->bucket_size <= NAME_BUCKET_MAX);
    CHECK(key_size <= NAME_KEY_MAX);
    size_t at = 0;
    bool bare = strcmp(n->bucket, BUCKET_DEFAULT) == 0 && !memchr(key, '/', key_size);
    if (!bare) {
        memcpy(out, n->bucket, n->bucket_size);
        out[n->bucket_size] = '/';
        at = n->bucket_size + 1;
    }
    memcpy(out + at, key, key_size);
    out[at + key_size] = 0;
    return at + key_size;
}

size_t name_text(const struct name *n, char out[NAME_TEXT_MAX + 1]) {
    return name_text_in(n, n->key, n->key_size, out);
}

int name_key_order(const char *a, size_t a_size, const char *b, size_t b_size) {
    size_t common = MIN(a_size, b_size);
    int order = 0;
    if (common > 0) {
        order = memcmp(a, b, common);
    }
    if (order != 0) {
        return order;
    }
    return (a_size > b_size) - (a_size < b_size);
}

int name_old_version_order(const char *a, size_t a_size, const char *b, size_t b_size) {
    if (a_size < NAME_OLD_VERSION_KEY || b_size < NAME_OLD_VERSION_KEY || memcmp(a, b, NAME_OLD_VERSION_KEY) != 0) {
        return name_key_order(a, a_size, b, b_size);
    }
    struct digest x, y;
    digest_of(a, a_size, &x);
    digest_of(b, b_size, &y);
    return memcmp(x.bytes, y.bytes, sizeof(x.bytes));
}

unsigned name_partition(const struct name *n) {
    CHECK(n->key_size > 0);
    return n->partition;
}

uint64_t name_partition_position(const char *bucket, size_t bucket_size, unsigned partition) {
    CHECK(bucket_size <= NAME_BUCKET_MAX);
    CHECK(partition < NAME_PARTITIONS);
    uint8_t number = (uint8_t)partition;
    const struct digest_part parts[] = {{bucket, bucket_size}, {&number, sizeof(number)}};
    struct digest digest;
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    return ring_position(&digest);
}

uint64_t name_position(const struct name *n) {
    CHECK(n->key_size > 0);
    return n->position;
}
