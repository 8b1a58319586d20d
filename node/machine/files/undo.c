/* Undo versions: keeps replaced and removed versions in PAST, and deletes them when they expire. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/thinning.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/old_versions_internal.h"
#include "crypto/minmax.h"

/* A command stops expiring versions once it has processed this many bytes of rows. */
#define UNDO_BYTES_MAX (1u << 20)

static int first_undo(struct apply_context *context, const struct name *name, struct row_key *ret_name,
                      struct slice *ret_key) {
    struct row_key from;
    row_key_old_version_name(name, ret_name);
    row_key_undo(name, &from);
    TRY(txn_seek(context->txn, TABLE_OLD_VERSIONS, row_key_slice(&from), ret_key, NULL));
    if (!slice_starts(*ret_key, row_key_slice(ret_name))) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int next_undo(struct apply_context *context, const struct row_key *name, struct slice at,
                     struct slice *ret_key) {
    TRY(txn_next(context->txn, TABLE_OLD_VERSIONS, at, ret_key, NULL));
    if (!slice_starts(*ret_key, row_key_slice(name))) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

int machine_old_versions_holds(struct apply_context *context, const struct name *file,
                               const struct bucket_partition *partition, bool *ret_holds) {
    const struct expiry_rules rules = {.settings = partition->value.settings, .now_ms = context->stamp_ms};
    struct row_key name;
    struct slice key = {0};
    int rc = first_undo(context, file, &name, &key);
    *ret_holds =
        rc == 0 && !old_version_is_expired(&rules, (struct undo_version){.ended_ms = old_version_key_ended(key)});
    return ignore_not_found(rc);
}

/* Reads a row that is about to be deleted, and subtracts it from the counts. */
static int read_and_uncount(struct apply_context *context, const struct row_key *key,
                            struct bucket_partition *partition, struct slice *ret_value, struct name_head *ret_head) {
    const int rc = name_head_get(context->txn, TABLE_OLD_VERSIONS, row_key_slice(key), ret_value, ret_head);
    machine_count_subtract(&partition->value.count.old_versions, 1);
    machine_count_subtract(&partition->value.count.old_bytes, ret_head->size);
    return rc;
}

int machine_old_versions_forget(struct apply_context *context, const struct name *name, const struct row_key *key,
                                struct bucket_partition *partition) {
    struct slice value;
    struct name_head head = {0};
    int rc = read_and_uncount(context, key, partition, &value, &head);
    TRY(apply_ignore_corruption(context, rc));
    /* A corrupt row is deleted too, but its size is unknown, so the partition's counts may now be wrong. */
    if (rc != 0) {
        partition->unsure = true;
    } else if (!head.is_inline) {
        TRY(machine_outbox_add(context, name, &head.version, head.chunks));
    }
    return apply_del_row(context, TABLE_OLD_VERSIONS, key);
}

/* A corrupt row that no replica can repair is no history, so it goes with the next version of its name. */
static int read_history_flag(struct apply_context *context, const struct row_key *key, bool *ret_is_history) {
    return apply_ignore_corruption(context, old_version_read_flag(context->txn, key, ret_is_history));
}

/* Options for deleting the expired undo versions of a name. */
struct pruning {
    bool all;                      /* Also delete those that have not expired. */
    bool ends_at_history;          /* A program's write then costs the same, however much history the name has. */
    bool reads_only;               /* Only read them. A command must find corrupt rows before its first write. */
    bool one_more;                 /* Count one more version, which is about to be added. */
    const struct row_key *instead; /* Do not count this row, which is about to be taken out; may be NULL. */
};

/* Counts the row in *nth. Returns ERR_NOT_FOUND if the pruning ends here. */
static int prune_row(struct apply_context *context, const struct name *file, const struct pruning *options,
                     const struct row_key *key, uint32_t *nth, struct bucket_partition *partition) {
    const struct expiry_rules rules = {.settings = partition->value.settings, .now_ms = context->stamp_ms};
    const bool is_automatic = bucket_is_automatic(&rules.settings);
    struct undo_version version = {.nth = *nth, .ended_ms = old_version_key_ended(row_key_slice(key))};
    if (is_automatic || options->all || old_version_is_expired(&rules, version)) {
        TRY(read_history_flag(context, key, &version.is_history));
    }
    if (!is_automatic || !version.is_history) {
        ++*nth;
    } else if (options->ends_at_history) {
        return ERR_NOT_FOUND;
    }
    if (options->reads_only || !(options->all || old_version_is_expired(&rules, version))) {
        return 0;
    }
    return machine_old_versions_forget(context, file, key, partition);
}

/* The loop is short, because a name never has many more than BUCKET_VERSIONS_MAX undo versions. */
static int prune(struct apply_context *context, const struct name *file, const struct pruning *options,
                 struct bucket_partition *partition) {
    struct row_key name, at;
    struct slice key = {0};
    uint32_t nth = options->one_more ? 1 : 0;
    int rc = first_undo(context, file, &name, &key);
    while (rc == 0) {
        const bool counts = !options->instead || !slice_equal(key, row_key_slice(options->instead));
        row_key_set(&at, key);
        if (counts) {
            rc = prune_row(context, file, options, &at, &nth, partition);
        }
        if (rc == 0) {
            rc = next_undo(context, &name, row_key_slice(&at), &key);
        }
    }
    return ignore_not_found(rc);
}

int machine_old_versions_check(struct apply_context *context, const struct name *name, enum undo_clearing clearing,
                               struct bucket_partition *partition) {
    const struct pruning options = {
        .all = true, .ends_at_history = clearing == CLEAR_UNTIL_HISTORY, .reads_only = true};
    return prune(context, name, &options, partition);
}

int machine_old_versions_clear(struct apply_context *context, const struct name *name, enum undo_clearing clearing,
                               struct bucket_partition *partition) {
    const struct pruning options = {.all = true, .ends_at_history = clearing == CLEAR_UNTIL_HISTORY};
    return prune(context, name, &options, partition);
}

int machine_old_versions_take(struct apply_context *context, const struct name *name, const struct row_key *key,
                              struct bucket_partition *partition, struct buf *ret_row) {
    struct slice value;
    struct name_head head = {0};
    TRY(prune(context, name, &(const struct pruning){.reads_only = true, .one_more = true, .instead = key}, partition));
    TRY(read_and_uncount(context, key, partition, &value, &head));
    buf_append(ret_row, value.bytes, value.size);
    TRY(ret_row->error);
    return apply_del_row(context, TABLE_OLD_VERSIONS, key);
}

/* The end time is the stamp, raised if necessary to sort after the name's newest undo version. */
static int next_end_time(struct apply_context *context, const struct name *file, uint64_t *ret_ended) {
    struct row_key name;
    struct slice key = {0};
    int rc = first_undo(context, file, &name, &key);
    uint64_t last = 0;
    if (rc == 0) {
        last = old_version_key_ended(key);
    }
    *ret_ended = MAX(context->stamp_ms, last + 1);
    return ignore_not_found(rc);
}

/* A version that goes instead of the oldest one. The next older version takes over its end time, because a reader of a
 * past time would take a gap for a removal of the file. */
struct thinning {
    bool is_due;
    struct row_key removed, extended;
};

/* The undo versions among which thinning chooses, newest first. */
struct thinned_versions {
    uint32_t count;
    uint64_t ended_ms[BUCKET_VERSIONS_MAX];
    struct version versions[BUCKET_VERSIONS_MAX];
};

/* Lists those that stay beside a new one, unless their count is the reason. */
static int list_staying(struct apply_context *context, const struct name *file, const struct bucket_settings *settings,
                        struct thinned_versions *out) {
    const struct expiry_rules rules = {.settings = *settings, .now_ms = context->stamp_ms};
    const bool is_automatic = bucket_is_automatic(settings);
    struct row_key name, at;
    struct slice key = {0};
    out->count = 0;
    int rc = first_undo(context, file, &name, &key);
    while (rc == 0 && out->count < BUCKET_VERSIONS_MAX) {
        struct undo_version version = {.ended_ms = old_version_key_ended(key)};
        row_key_set(&at, key);
        if (is_automatic) {
            TRY(read_history_flag(context, &at, &version.is_history));
        }
        if ((version.is_history || !is_automatic) && !old_version_is_expired(&rules, version)) {
            out->ended_ms[out->count] = version.ended_ms;
            memcpy(out->versions[out->count].bytes, at.bytes + at.size - VERSION_SIZE, VERSION_SIZE);
            out->count++;
        }
        rc = next_undo(context, &name, row_key_slice(&at), &key);
    }
    return ignore_not_found(rc);
}

static bool is_thinned(const struct apply_context *context, const struct bucket_settings *settings,
                       bool keeps_history) {
    if (bucket_is_automatic(settings)) {
        return keeps_history;
    }
    return context->may_thin && thinning_applies(settings->versions, settings->lasts_ms);
}

/* Only reads, because a command must find corrupt rows before its first write. */
static int plan_thinning(struct apply_context *context, const struct name *file, const struct bucket_settings *settings,
                         struct thinning *out) {
    struct thinned_versions staying;
    struct slice value;
    TRY(list_staying(context, file, settings, &staying));
    if (staying.count < BUCKET_VERSIONS_MAX) {
        return 0;
    }

    const uint32_t nth = thinning_choose(staying.ended_ms);
    out->is_due = true;
    row_key_old_version(file, staying.ended_ms[nth], &staying.versions[nth], &out->removed);
    row_key_old_version(file, staying.ended_ms[nth + 1], &staying.versions[nth + 1], &out->extended);
    TRY(apply_ignore_corruption(context, apply_get_row(context, TABLE_OLD_VERSIONS, &out->removed, &value)));
    return apply_ignore_corruption(context, apply_get_row(context, TABLE_OLD_VERSIONS, &out->extended, &value));
}

static int thin(struct apply_context *context, const struct name *name, const struct thinning *thinning,
                struct bucket_partition *partition) {
    struct name_head head;
    struct slice value;
    struct row_key key;
    const int rc = name_head_get(context->txn, TABLE_OLD_VERSIONS, row_key_slice(&thinning->extended), &value, &head);
    TRY(apply_ignore_corruption(context, rc));
    if (rc != 0) { /* A corrupt version goes in place of the intact one. */
        return machine_old_versions_forget(context, name, &thinning->extended, partition);
    }

    row_key_old_version(name, old_version_key_ended(row_key_slice(&thinning->removed)), &head.version, &key);
    buf_append(&context->row, value.bytes, value.size);
    TRY(apply_put_row(context, TABLE_OLD_VERSIONS, &key));
    TRY(apply_del_row(context, TABLE_OLD_VERSIONS, &thinning->extended));
    return machine_old_versions_forget(context, name, &thinning->removed, partition);
}

int machine_old_versions_announce(struct apply_context *context, uint64_t expires_ms) {
    struct version stamp = {0};
    put_u64(stamp.bytes, expires_ms);
    return apply_add_effect(context, EFFECT_EXPIRY, NULL, &stamp);
}

static void encode_history(const struct name_head *head, struct buf *out) {
    struct name_head flagged = *head;
    flagged.is_history = true;
    name_head_encode(&flagged, out);
}

int machine_old_versions_add(struct apply_context *context, const struct name *name, struct slice row,
                             const struct name_head *head, bool keeps_history, struct bucket_partition *partition) {
    const struct expiry_rules rules = {.settings = partition->value.settings};
    const struct pruning check = {.ends_at_history = !keeps_history, .reads_only = true, .one_more = true};
    struct undo_version added = {.is_history = keeps_history};
    struct thinning thinning = {0};
    struct row_key key;
    /* The bucket keeps no undo versions, so the chunks are released at once. */
    if (partition->value.settings.versions == 0) {
        if (head->is_inline) {
            return 0;
        }
        return machine_outbox_add(context, name, &head->version, head->chunks);
    }
    TRY(prune(context, name, &check, partition));
    if (is_thinned(context, &rules.settings, keeps_history)) {
        TRY(plan_thinning(context, name, &rules.settings, &thinning));
    }
    TRY(next_end_time(context, name, &added.ended_ms));
    partition->value.count.old_versions++;
    partition->value.count.old_bytes += head->size;
    row_key_old_version(name, added.ended_ms, &head->version, &key);
    if (keeps_history) {
        encode_history(head, &context->row);
    } else {
        buf_append(&context->row, row.bytes, row.size);
    }
    TRY(apply_put_row(context, TABLE_OLD_VERSIONS, &key));
    if (thinning.is_due) {
        TRY(thin(context, name, &thinning, partition));
    }
    TRY(prune(context, name, &(const struct pruning){.ends_at_history = !keeps_history}, partition));

    const uint64_t expires_ms = old_version_expires_ms(&rules, added);
    if (expires_ms != 0) {
        TRY(machine_old_versions_announce(context, expires_ms));
        return apply_name_effect(context, name);
    }
    return 0;
}

/* ---- the deletion of a bucket ---- */

static int first_of_partition(struct apply_context *context, const struct bucket_partition *partition,
                              struct row_key *out) {
    struct slice key = {0};
    TRY(txn_seek(context->txn, TABLE_OLD_VERSIONS, row_key_slice(&partition->key), &key, NULL));
    if (!slice_starts(key, row_key_slice(&partition->key))) {
        return ERR_NOT_FOUND;
    }
    row_key_set(out, key);
    return 0;
}

int machine_old_versions_exist(struct apply_context *context, const struct bucket_partition *partition,
                               bool *ret_exist) {
    struct row_key key;
    const int rc = first_of_partition(context, partition, &key);
    *ret_exist = rc == 0;
    return ignore_not_found(rc);
}

static int erase_row(struct apply_context *context, const struct row_key *key, struct bucket_partition *partition,
                     size_t *bytes) {
    struct name name;
    struct slice value;
    int rc = apply_get_row(context, TABLE_OLD_VERSIONS, key, &value);
    if (rc == 0) {
        *bytes += value.size;
        rc = old_version_name_of(row_key_slice(key), value, &name);
    }
    if (rc == 0) {
        return machine_old_versions_forget(context, &name, key, partition);
    }
    TRY(apply_ignore_corruption(context, rc));
    partition->unsure = true;
    return apply_del_row(context, TABLE_OLD_VERSIONS, key);
}

int machine_old_versions_erase(struct apply_context *context, struct bucket_partition *partition, bool *ret_more) {
    size_t bytes = 0;
    *ret_more = false;
    for (uint32_t erased = 0; erased < MACHINE_EFFECTS_COMMAND_MAX && bytes < UNDO_BYTES_MAX; erased++) {
        struct row_key key;
        const int rc = first_of_partition(context, partition, &key);
        if (rc != 0 || old_version_key_is_retained(row_key_slice(&key))) {
            return ignore_not_found(rc);
        }
        TRY(erase_row(context, &key, partition, &bytes));
    }
    *ret_more = true;
    return 0;
}

/* ---- commands ---- */

/* A corrupt row stays until a command changes its name, because the full name cannot be recovered from it. */
static int expire(struct apply_context *context, const struct old_versions_walk *walk, size_t *bytes) {
    struct bucket_partition partition;
    struct name name;
    struct slice value;
    int rc = apply_get_row(context, TABLE_OLD_VERSIONS, &walk->key, &value);
    if (rc != 0) {
        return apply_ignore_corruption(context, rc);
    }
    rc = old_version_name_of(row_key_slice(&walk->key), value, &name);
    if (rc != 0) {
        return apply_ignore_corruption(context, rc);
    }

    *bytes += value.size;
    TRY(machine_partition_get(context, name.bucket, name.bucket_size, name_partition(&name), &partition));
    TRY(machine_old_versions_forget(context, &name, &walk->key, &partition));
    return machine_partition_put(context, &partition);
}

static int old_versions_expire(struct apply_context *context, const struct command *command,
                               struct command_result *result) {
    const struct expiry_rules rules = {.now_ms = context->stamp_ms,
                                       .no_room = command->u.old_versions.no_room,
                                       .shortened_ms = command->u.old_versions.shortened_ms};
    struct old_versions_walk walk = {
        .txn = context->txn, .arc = context->arc, .rules = rules, .lenient = context->effects->alone};
    struct row_key last;
    size_t bytes = 0;
    uint32_t seen = 0, expired = 0;
    CHECK(command->kind == COMMAND_OLD_VERSIONS_EXPIRE);
    CHECK(result->status == 0);

    row_key_behind_old_versions(&command->u.old_versions.last, &last);
    int rc = old_versions_walk_from(&walk, &command->u.old_versions.first);
    while (rc == 0 && slice_compare(row_key_slice(&walk.key), row_key_slice(&last)) < 0) {
        if (seen >= 2 * OLD_VERSIONS_SCAN_MAX || expired >= MACHINE_EFFECTS_COMMAND_MAX || bytes >= UNDO_BYTES_MAX) {
            break;
        }
        if (walk.over) {
            rc = expire(context, &walk, &bytes);
            if (rc != 0) {
                break;
            }
            expired++;
        }
        seen++;
        rc = old_versions_walk_next(&walk);
    }
    return ignore_not_found(rc);
}

/* ---- encoding and command row ---- */

static const struct field expire_fields[] = {F_OWN(struct command, u.old_versions.first, field_name),
                                             F_OWN(struct command, u.old_versions.last, field_name),
                                             F_BOOL(struct command, u.old_versions.no_room)};
static const struct command_optional expire_later_fields[] = {
    {F_UINT(struct command, u.old_versions.shortened_ms), NULL}, COMMAND_LATER_END};

static bool expire_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.old_versions.first)) &&
           machine_arc_holds(arc, name_position(&command->u.old_versions.last));
}

const struct command_row command_old_versions_expire = {COMMAND_FIELDS(expire_fields), .later = expire_later_fields,
                                                        .belongs = expire_belongs, .apply = old_versions_expire,
                                                        .traits = COMMAND_KEEPS_PRECEDENTS};
