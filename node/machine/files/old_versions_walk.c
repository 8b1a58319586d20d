/* Decides when an undo version expires, and iterates over an arc's old versions; see old_versions_internal.h. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"
#include "node/machine/files/old_versions_internal.h"

const struct bucket_settings undo_settings_if_corrupt = {.versions = BUCKET_VERSIONS_MAX};

static bool has_history_time(const struct expiry_rules *rules, struct undo_version version) {
    return version.is_history && bucket_is_automatic(&rules->settings);
}

/* History has no count, because thinning limits it. */
bool old_version_is_expired(const struct expiry_rules *rules, struct undo_version version) {
    const struct bucket_settings *settings = &rules->settings;
    const uint64_t age_ms = saturating_sub(rules->now_ms, version.ended_ms);
    if (has_history_time(rules, version)) {
        return age_ms >= saturating_sub(HISTORY_MS, rules->shortened_ms);
    }
    const bool late = settings->lasts_ms > 0 && age_ms >= settings->lasts_ms;
    return late || version.nth >= settings->versions || (rules->no_room && bucket_is_automatic(settings));
}

uint64_t old_version_expires_ms(const struct expiry_rules *rules, struct undo_version version) {
    const uint64_t lasts_ms = rules->settings.lasts_ms;
    if (has_history_time(rules, version)) {
        return version.ended_ms + saturating_sub(HISTORY_MS, rules->shortened_ms);
    }
    if (lasts_ms == 0 || lasts_ms > UINT64_MAX - version.ended_ms) {
        return 0;
    }
    return version.ended_ms + lasts_ms;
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
    if (name_set_bucket(out, bucket, size - sizeof(uint64_t) - 1) != 0) {
        return ERR_CORRUPT;
    }
    if (name_set_key(out, head.key, head.key_size) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int read_settings(struct old_versions_walk *walk, struct slice partition) {
    struct bucket_value bucket = {.settings = BUCKET_SETTINGS_DEFAULT};
    if (slice_equal(partition, row_key_slice(&walk->partition))) {
        return 0;
    }
    const int rc = bucket_value_get(walk->txn, partition, &bucket);
    row_key_set(&walk->partition, partition);
    if (walk->lenient && (rc == ERR_DAMAGED || rc == ERR_CORRUPT)) {
        walk->rules.settings = undo_settings_if_corrupt;
        return 0;
    }
    walk->rules.settings = bucket.settings;
    return ignore_not_found(rc);
}

/* Retained rows never expire. The walk skips to the name's undo versions, or stops at one retained row if there are
 * none, so that it can count every name. */
static int skip_retained(struct old_versions_walk *walk, struct slice *key) {
    struct row_key undo;
    struct slice found = {0};
    size_t name_size = key->size - OLD_VERSIONS_TAIL;
    row_key_set(&undo, (struct slice){key->bytes, name_size + sizeof(uint64_t)});
    put_u64(undo.bytes + name_size, OLD_VERSIONS_RETAINED);
    int rc = txn_seek(walk->txn, TABLE_OLD_VERSIONS, row_key_slice(&undo), &found, NULL);
    if (rc == 0 && slice_starts(found, (struct slice){undo.bytes, name_size})) {
        *key = found;
    }
    return ignore_not_found(rc);
}

int old_version_read_flag(struct txn *txn, const struct row_key *key, bool *ret_is_history) {
    struct name_head head;
    struct slice value;
    const int rc = name_head_get(txn, TABLE_OLD_VERSIONS, row_key_slice(key), &value, &head);
    *ret_is_history = rc == 0 && head.is_history;
    return rc;
}

static int read_head(struct old_versions_walk *walk) {
    txn_prefer_heads(walk->txn, true);
    const int rc = old_version_read_flag(walk->txn, &walk->key, &walk->version.is_history);
    txn_prefer_heads(walk->txn, false);
    txn_forget(walk->txn);
    if (walk->lenient && (rc == ERR_DAMAGED || rc == ERR_CORRUPT)) {
        return 0;
    }
    return rc;
}

/* Moves the walk to `key`. Returns ERR_NOT_FOUND beyond the arc. */
static int move_to(struct old_versions_walk *walk, struct slice key) {
    if (old_version_key_is_retained(key)) {
        TRY(skip_retained(walk, &key));
    }
    size_t partition = partition_prefix_size(key);
    if (key.size <= partition + OLD_VERSIONS_TAIL) {
        return ERR_CORRUPT;
    }
    if (!machine_arc_holds(walk->arc, get_u64(key.bytes))) {
        return ERR_NOT_FOUND;
    }

    const struct slice name = {key.bytes, key.size - OLD_VERSIONS_TAIL};
    bool same = walk->key.size == key.size && slice_starts(row_key_slice(&walk->key), name);
    const uint32_t nth = walk->version.nth + (walk->version.is_history ? 0 : 1);
    walk->continues_name = same;
    walk->version = (struct undo_version){.nth = same ? nth : 0, .ended_ms = old_version_key_ended(key)};
    row_key_set(&walk->key, key);

    TRY(read_settings(walk, (struct slice){walk->key.bytes, partition}));
    const bool is_undo = !old_version_key_is_retained(row_key_slice(&walk->key));
    if (is_undo && bucket_is_automatic(&walk->rules.settings)) {
        TRY(read_head(walk));
    }
    walk->over = is_undo && old_version_is_expired(&walk->rules, walk->version);
    return 0;
}

static int seek(struct old_versions_walk *walk, const struct row_key *from) {
    struct slice key = {0};
    TRY(txn_seek(walk->txn, TABLE_OLD_VERSIONS, row_key_slice(from), &key, NULL));
    return move_to(walk, key);
}

int old_versions_walk_first(struct old_versions_walk *walk) {
    struct row_key first, last;
    machine_range(walk->arc, &first, &last);
    return seek(walk, &first);
}

int old_versions_walk_from(struct old_versions_walk *walk, const struct name *name) {
    struct row_key from;
    row_key_old_version_name(name, &from);
    return seek(walk, &from);
}

int old_versions_walk_behind(struct old_versions_walk *walk, const struct name *name) {
    struct row_key from;
    row_key_behind_old_versions(name, &from);
    return seek(walk, &from);
}

int old_versions_walk_next(struct old_versions_walk *walk) {
    struct slice key = {0};
    if (old_version_key_is_retained(row_key_slice(&walk->key))) {
        struct row_key behind = walk->key;
        memset(behind.bytes + behind.size - OLD_VERSIONS_TAIL, UINT8_MAX, OLD_VERSIONS_TAIL);
        return seek(walk, &behind);
    }
    TRY(txn_next(walk->txn, TABLE_OLD_VERSIONS, row_key_slice(&walk->key), &key, NULL));
    return move_to(walk, key);
}
