/* Decides when an undo version expires, and iterates over an arc's old versions; see old_versions_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"
#include "node/machine/files/old_versions_internal.h"

const struct bucket_settings undo_settings_if_corrupt = {.versions = BUCKET_VERSIONS_MAX};

bool undo_is_configured(const struct bucket_settings *s) {
    const struct bucket_settings usual = BUCKET_SETTINGS_DEFAULT;
    return s->versions != usual.versions || s->lasts_ms != usual.lasts_ms;
}

bool old_version_is_expired(const struct expiry_rules *j, uint32_t nth, uint64_t ended_ms) {
    const struct bucket_settings *s = &j->settings;
    bool late = s->lasts_ms > 0 && j->now_ms > ended_ms && j->now_ms - ended_ms >= s->lasts_ms;
    return late || nth >= s->versions || (j->no_room && !undo_is_configured(s));
}

static size_t partition_prefix_size(struct slice key) {
    return sizeof(uint64_t) + 1 + (key.size > sizeof(uint64_t) ? key.bytes[sizeof(uint64_t)] : 0);
}

int old_version_name_of(struct slice key, struct slice value, struct name *out) {
    struct name_head head;
    size_t size = partition_prefix_size(key);
    *out = (struct name){0};
    if (key.size <= size + OLD_VERSIONS_TAIL || name_head_decode(value, &head) != 0) {
        return ERR_CORRUPT;
    }
    const char *bucket = (const char *)key.bytes + sizeof(uint64_t) + 1;
    bool good = name_set_bucket(out, bucket, size - sizeof(uint64_t) - 1) == 0 &&
                name_set_key(out, head.key, head.key_size) == 0;
    return good ? 0 : ERR_CORRUPT;
}

static int read_settings(struct old_versions_walk *w, struct slice partition) {
    struct slice value;
    struct bucket_value bucket = {.settings = BUCKET_SETTINGS_DEFAULT};
    if (slice_equal(partition, row_key_slice(&w->partition))) {
        return 0;
    }
    int rc = txn_get(w->t, TABLE_BUCKETS, partition, &value);
    if (rc == 0 && bucket_value_decode(value, &bucket) != 0) {
        rc = ERR_CORRUPT;
    }
    bool doubt = w->lenient && (rc == ERR_DAMAGED || rc == ERR_CORRUPT);
    row_key_set(&w->partition, partition);
    w->settings = doubt ? undo_settings_if_corrupt : bucket.settings;
    return rc == ERR_NOT_FOUND || doubt ? 0 : rc;
}

/* Retained rows never expire. The walk skips to the name's undo versions, or stops at one retained row if there are
 * none, so that it can count every name. */
static int skip_retained(struct old_versions_walk *w, struct slice *key) {
    struct row_key undo;
    struct slice found = {0};
    size_t name_size = key->size - OLD_VERSIONS_TAIL;
    row_key_set(&undo, (struct slice){key->bytes, name_size + sizeof(uint64_t)});
    put_u64(undo.bytes + name_size, OLD_VERSIONS_RETAINED);
    int rc = txn_seek(w->t, TABLE_OLD_VERSIONS, row_key_slice(&undo), &found, NULL);
    if (rc == 0 && slice_starts(found, (struct slice){undo.bytes, name_size})) {
        *key = found;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Moves the walk to `key`, which a search with result `rc` found. Returns ERR_NOT_FOUND beyond the arc. */
static int stand_at(struct old_versions_walk *w, int rc, struct slice key) {
    rc = rc == 0 && old_version_key_is_retained(key) ? skip_retained(w, &key) : rc;
    if (rc != 0) {
        return rc;
    }
    size_t partition = partition_prefix_size(key);
    if (key.size <= partition + OLD_VERSIONS_TAIL) {
        return ERR_CORRUPT;
    }
    if (!machine_arc_holds(w->arc, get_u64(key.bytes))) {
        return ERR_NOT_FOUND;
    }
    const struct slice name = {key.bytes, key.size - OLD_VERSIONS_TAIL};
    bool same = w->key.size == key.size && slice_starts(row_key_slice(&w->key), name);
    w->nth = same ? w->nth + 1 : 0;
    row_key_set(&w->key, key);
    rc = read_settings(w, (struct slice){w->key.bytes, partition});
    const struct expiry_rules j = {.settings = w->settings, .now_ms = w->now_ms, .no_room = w->no_room};
    w->over = !old_version_key_is_retained(row_key_slice(&w->key)) &&
              old_version_is_expired(&j, w->nth, old_version_key_ended(row_key_slice(&w->key)));
    return rc;
}

static int seek(struct old_versions_walk *w, const struct row_key *from) {
    struct slice key = {0};
    int rc = txn_seek(w->t, TABLE_OLD_VERSIONS, row_key_slice(from), &key, NULL);
    return stand_at(w, rc, key);
}

int old_versions_walk_first(struct old_versions_walk *w) {
    struct row_key first, last;
    machine_range(w->arc, &first, &last);
    return seek(w, &first);
}

int old_versions_walk_from(struct old_versions_walk *w, const struct name *n) {
    struct row_key from;
    row_key_old_version_name(n, &from);
    return seek(w, &from);
}

int old_versions_walk_behind(struct old_versions_walk *w, const struct name *n) {
    struct row_key from;
    row_key_behind_old_versions(n, &from);
    return seek(w, &from);
}

int old_versions_walk_next(struct old_versions_walk *w) {
    struct slice key = {0};
    if (old_version_key_is_retained(row_key_slice(&w->key))) {
        struct row_key behind = w->key;
        memset(behind.bytes + behind.size - OLD_VERSIONS_TAIL, UINT8_MAX, OLD_VERSIONS_TAIL);
        return seek(w, &behind);
    }
    int rc = txn_next(w->t, TABLE_OLD_VERSIONS, row_key_slice(&w->key), &key, NULL);
    return stand_at(w, rc, key);
}
