/* The commands on file names: put, remove, check and restore, and the settling of versions whose put may have
 * failed. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/files/upload_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/jumps.h"

#define ABORTED_LOOKS 2

/* Reads the ABORTED row of a version that is not under its name. */
static int version_get(struct apply_context *a, const struct name *n, const struct version *v, struct row_key *ret_key,
                       struct version_value *out) {
    struct slice value;
    row_key_version(name_position(n), v, ret_key);
    int rc = apply_get_row(a, TABLE_ABORTED, ret_key, &value);
    return rc == 0 && version_value_decode(value, out) != 0 ? ERR_CORRUPT : rc;
}

static int version_record(struct apply_context *a, const struct row_key *key, const struct version_value *v) {
    version_value_encode(v, &a->row);
    return apply_put_row(a, TABLE_ABORTED, key);
}

static int is_old_version(struct apply_context *a, const struct name *n, const struct version *v, bool *ret_old) {
    struct row_key key;
    int rc = machine_undo_find(a->t, n, v, &key);
    rc = rc == ERR_NOT_FOUND ? machine_retained_find(a->t, n, v, &key) : rc;
    *ret_old = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Sets *ret_closed if the version may no longer be put (I7): it was aborted, or was stored earlier. Its references may
 * then be released already, or belong to an old version. If the version is marked as being written, clears that
 * mark. */
int machine_version_close(struct apply_context *a, const struct name *n, const struct version *v, bool *ret_closed) {
    struct row_key key;
    struct slice value;
    struct version_value known;
    int rc = version_get(a, n, v, &key, &known);
    if (rc == 0 && known.kept) {
        *ret_closed = false;
        return apply_del_row(a, TABLE_ABORTED, &key);
    }
    if (rc == ERR_NOT_FOUND) {
        rc = apply_get_row(a, TABLE_OUTBOX, &key, &value);
    }
    *ret_closed = rc == 0;
    return rc == ERR_NOT_FOUND ? is_old_version(a, n, v, ret_closed) : rc;
}

/* The system part of a new version. */
static struct system_part system_of(const struct apply_context *a, const struct command *c,
                                    const struct bucket_record *record) {
    struct system_part system = c->u.put.attributes.system;
    system.flags = record->versioning == VERSIONING_ENABLED ? SYSTEM_VERSIONED : 0;
    system.revision = 0;
    if (system.lock.retention == RETENTION_NONE && record->default_retention != RETENTION_NONE) {
        system.lock.retention = record->default_retention;
        system.lock.until_ms = a->wall_ms + bucket_retention_ms(record);
    }
    return system;
}

/* While versioning is suspended, a new version or marker is the `null` version, and replaces a retained one. */
static int find_replaced_null(struct apply_context *a, const struct name *n, const struct bucket_partition *s,
                              struct retained *out) {
    *out = (struct retained){0};
    int rc = s->value.record.versioning == VERSIONING_SUSPENDED ? retained_get(a, n, &VERSION_NULL, out) : 0;
    out->exists = out->exists && retained_refusal(out, s, false) == 0;
    return rc;
}

static int write_name(struct apply_context *a, const struct command *c, const struct system_part *system,
                      const struct row_key *key) {
    const struct name *n = &c->u.put.name;
    struct name_row row = {
        .key_size = n->key_size,
        .version = c->u.put.version,
        .size = c->u.put.size,
        .modified_ms = a->wall_ms,
        .digest = c->u.put.digest,
        .is_inline = c->u.put.is_inline,
        .bytes = c->u.put.bytes,
        .chunk_count = c->u.put.chunk_count,
        .chunks = c->u.put.chunks,
        .attributes = c->u.put.attributes,
    };
    row.attributes.system = *system;
    memcpy(row.key, n->key, n->key_size);
    name_row_encode(&row, &a->row);
    return apply_put_row(a, TABLE_NAMES, key);
}

/* After such a long pause the version may have been aborted, and the record of that may have expired. */
bool machine_version_is_late(const struct apply_context *a, uint64_t since_ms) {
    return since_ms > 0 && a->wall_ms > since_ms && a->wall_ms - since_ms > VERSION_LATE_MS;
}

/* Deletes expired rows among the next few in ABORTED. Commands that settle or store a version call this, so old rows
 * disappear without a full scan, and at the same entry on every replica. */
static int forget_aborted(struct apply_context *a, const struct row_key *from) {
    struct row_key at = *from;
    for (int i = 0; i < ABORTED_LOOKS; i++) {
        struct slice key, value;
        struct version_value v;
        int rc = txn_next(a->t, TABLE_ABORTED, row_key_slice(&at), &key, &value);
        rc = rc == 0 && !machine_arc_holds(a->arc, get_u64(key.bytes)) ? ERR_NOT_FOUND : rc;
        if (rc == 0 && key.size == RETAINED_KEY_SIZE) {
            row_key_set(&at, key);
            memset(at.bytes + sizeof(uint64_t), UINT8_MAX, at.size - sizeof(uint64_t));
            continue; /* Skip this position's index of retained versions. */
        }
        if (rc == 0 && mark_is_key(key)) {
            row_key_set(&at, key);
            continue;
        }
        rc = rc == 0 && version_value_decode(value, &v) != 0 ? ERR_CORRUPT : rc;
        if (rc != 0) {
            return rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc) ? 0 : rc;
        }
        row_key_set(&at, key);
        rc = a->stamp_ms > v.stamp_ms && a->stamp_ms - v.stamp_ms > VERSION_ABORTED_MS
                 ? apply_del_row(a, TABLE_ABORTED, &at)
                 : 0;
        if (rc != 0) {
            return rc;
        }
    }
    return 0;
}

static bool completes_upload(const struct command *c) {
    return !version_is_zero(&c->u.put.completes.upload);
}

static struct bucket_file file_of(const struct command *c) {
    struct bucket_file file = bucket_file_of(&c->u.put.attributes.system, c->u.put.size);
    file.needs_key = c->u.put.needs_key;
    return file;
}

/* ---- the rules of a put ---- */

/* A put, and the state that it has found. */
struct name_put {
    struct apply_context *context;
    const struct command *command;
    struct bucket_partition partition;
    struct row_key key;
    struct current now;
};

static int check_version(const struct name_put *put, int *ret_status) {
    const struct command *c = put->command;
    bool closed = false;
    if (!c->u.put.is_inline) { /* An inline version has no references, so it cannot have been aborted. */
        TRY(machine_version_close(put->context, &c->u.put.name, &c->u.put.version, &closed));
    }
    if (closed || machine_version_is_late(put->context, c->u.put.since_ms)) {
        *ret_status = ERR_ABORTED;
    }
    return 0;
}

static int check_record(const struct name_put *put, int *ret_status) {
    const struct command *c = put->command;
    const struct bucket_record *record = &put->partition.value.record;
    if (c->u.put.as_object && record->created_ms == 0) {
        *ret_status = ERR_NO_BUCKET;
    } else if (object_lock_is_set(&c->u.put.attributes.system.lock) && !record->object_lock) {
        *ret_status = ERR_INVALID;
    }
    return 0;
}

static int check_condition(const struct name_put *put, int *ret_status) {
    *ret_status = current_refusal(&put->now, put->command->u.put.condition, &put->command->u.put.match);
    return 0;
}

static int check_fence(const struct name_put *put, int *ret_status) {
    return machine_fence_check(put->context, &put->command->u.put.name, &put->command->u.put.fence, ret_status);
}

static bool has_no_fences(const struct name_put *put) {
    bool has = true;
    return machine_has_rows(put->context->t, put->context->arc, TABLE_FENCES, &has) == 0 && !has;
}

/* The parts of an upload may have any content, because a restore repairs chunks through them. */
static int check_kind(const struct name_put *put, int *ret_status) {
    const struct bucket_kind *kind = &put->partition.value.kind;
    if (name_is_upload(&put->command->u.put.name)) {
        return 0;
    }
    const struct bucket_file file = file_of(put->command);
    const struct bucket_file replaced = bucket_file_of(&put->now.head.attributes.system, put->now.head.size);
    *ret_status = bucket_kind_put_refusal(kind, &file);
    if (*ret_status == 0) {
        *ret_status = bucket_kind_replace_refusal(kind, replaced.form, file.form);
    }
    return 0;
}

static bool may_replace_any(const struct name_put *put) {
    return bucket_kind_replace_refusal(&put->partition.value.kind, FORM_SSE, file_of(put->command).form) == 0;
}

static int check_feed(const struct name_put *put, int *ret_status) {
    *ret_status = feed_refusal(put->context, &put->partition);
    return 0;
}

static bool has_no_feed(const struct name_put *put) {
    return !put->partition.feed.started;
}

/* For a rule that tests only fields which put_likeness requires to be blank. */
static bool always(const struct name_put *put) {
    (void)put;
    return true;
}

static const struct put_rule {
    int (*check)(const struct name_put *put, int *ret_status); /* Leaves the status 0 unless it refuses. */
    /* Whether it accepts any number of puts of the likeness of one that it has accepted. NULL means no. */
    bool (*is_general)(const struct name_put *put);
} put_rules[] = {
    {check_version, always},      {check_record, always},        {check_condition, always},
    {check_fence, has_no_fences}, {check_kind, may_replace_any}, {check_feed, has_no_feed},
};
#define PUT_RULES (sizeof(put_rules) / sizeof(put_rules[0]))

static int check_rules(const struct name_put *put, int *ret_status) {
    for (size_t i = 0; i < PUT_RULES && *ret_status == 0; i++) {
        TRY(put_rules[i].check(put, ret_status));
    }
    return 0;
}

static bool rules_are_general(const struct name_put *put) {
    for (size_t i = 0; i < PUT_RULES; i++) {
        if (!put_rules[i].is_general || !put_rules[i].is_general(put)) {
            return false;
        }
    }
    return true;
}

/* Only an unconditional put of an inline file has a likeness. */
static bool put_likeness(const struct command *c, struct machine_likeness *ret_likeness, struct version *ret_version) {
    const struct name *n = &c->u.put.name;
    if (!c->u.put.is_inline || c->u.put.since_ms != 0 || c->u.put.condition != CONDITION_ANY ||
        c->u.put.fence.token != 0 || c->u.put.as_object || object_lock_is_set(&c->u.put.attributes.system.lock) ||
        name_is_upload(n) || completes_upload(c)) {
        return false;
    }
    *ret_likeness = (struct machine_likeness){.partition = (uint8_t)name_partition(n), .file = file_of(c)};
    memcpy(ret_likeness->bucket, n->bucket, n->bucket_size);
    *ret_version = c->u.put.version;
    return true;
}

/* ---- storing ---- */

/* The record or a part of an upload has no old versions, and its lock has no effect. */
static int put_upload_row(struct apply_context *a, const struct command *c, const struct row_key *key,
                          struct bucket_partition *s) {
    struct system_part system = c->u.put.attributes.system;
    system.flags = 0;
    system.revision = 0;
    int rc = machine_upload_add(a, c, s);
    rc = rc ? rc : write_name(a, c, &system, key);
    return rc ? rc : machine_partition_put(a, s);
}

static int store_version(struct name_put *put, const struct system_part *system, struct command_result *r) {
    struct apply_context *a = put->context;
    const struct command *c = put->command;
    const struct name *n = &c->u.put.name;
    struct bucket_partition *s = &put->partition;
    struct retained null;
    struct row_key key;
    TRY(find_replaced_null(a, n, s, &null));
    TRY(current_replace(a, n, &put->now, s));
    if (null.exists) {
        TRY(retained_drop(a, n, &null, s));
    }
    TRY(write_name(a, c, system, &put->key));
    s->value.count.names++;
    s->value.count.bytes += c->u.put.size;
    if (completes_upload(c)) {
        TRY(machine_upload_complete(a, c, r, s));
    }
    TRY(machine_partition_put(a, s));
    TRY(feed_add_current(a, n, completes_upload(c) ? FEED_COMPLETED : FEED_STORED, s));
    TRY(machine_fence_see(a, n, &c->u.put.fence));
    if (c->u.put.is_inline) {
        return 0;
    }
    row_key_version(name_position(n), &c->u.put.version, &key);
    return forget_aborted(a, &key);
}

static int name_put(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.put.name;
    struct name_put put = {.context = a, .command = c};
    CHECK(c->kind == COMMAND_NAME_PUT);
    TRY(machine_partition_of(a, n, &put.partition));
    TRY(current_get(a, n, &put.key, &put.now));
    if (!name_is_upload(n)) { /* Multipart uploads are flat in any bucket. */
        r->status = bucket_kind_refusal(&put.partition.value.kind, BUCKET_OP_FLAT_NAMES);
    }
    if (r->status != 0) {
        return 0;
    }
    current_report(&put.now, r);
    bool repeats = current_is(&put.now, &c->u.put.version);
    if (!repeats && (name_is_upload(n) || completes_upload(c))) {
        TRY(machine_upload_check(a, c, r, &repeats));
    }
    if (repeats) {
        a->effects->verdict = VERDICT_REPEAT;
        return 0;
    }
    if (!a->decided) {
        TRY(check_rules(&put, &r->status));
    }
    if (r->status != 0) {
        return 0;
    }
    r->version = c->u.put.version;
    r->modified_ms = a->wall_ms;
    if (name_is_upload(n)) {
        return put_upload_row(a, c, &put.key, &put.partition);
    }
    const struct system_part system = system_of(a, c, &put.partition.value.record);
    r->flags = c->u.put.as_object ? system.flags : 0;
    if (a->prepares) {
        return 0;
    }
    TRY(store_version(&put, &system, r));
    if (a->effects->generalizes && a->effects->verdict == VERDICT_PARTICULAR && rules_are_general(&put)) {
        a->effects->verdict = VERDICT_GENERAL;
    }
    return 0;
}

/* ---- removing, restoring and settling ---- */

static int has_old_versions(struct apply_context *a, const struct name *n, bool *ret_has) {
    struct row_key key;
    int rc = machine_retained_next(a->t, n, NULL, &key);
    rc = rc == ERR_NOT_FOUND ? machine_undo_find(a->t, n, &(const struct version){0}, &key) : rc;
    *ret_has = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static bool adds_marker(const struct command *c, const struct current *now, const struct bucket_partition *s) {
    return c->u.rm.removal != REMOVAL_NOW &&
           (s->value.record.versioning != VERSIONING_OFF || current_is_retained(now, s));
}

static int refuse_purge(struct apply_context *a, const struct command *c, const struct current *now,
                        const struct bucket_partition *s, int *ret_status) {
    bool bypass = c->u.rm.bypass_governance;
    const struct object_lock *lock = &now->head.attributes.system.lock;
    uint64_t date_ms;
    TRY(machine_lock_date(a, lock, now->head.modified_ms, &date_ms));
    if (object_lock_protects(lock, date_ms, bypass)) {
        *ret_status = ERR_LOCKED;
        return 0;
    }
    return retained_check_all(a, &c->u.rm.name, s, bypass, ret_status);
}

static int refuse_rm(struct apply_context *a, const struct command *c, const struct current *now,
                     const struct bucket_partition *s, int *ret_status) {
    bool purges = c->u.rm.removal == REMOVAL_NOW;
    bool found = now->exists || (c->u.rm.as_object && adds_marker(c, now, s));
    int rc = !found && purges ? has_old_versions(a, &c->u.rm.name, &found) : 0;
    if (c->u.rm.as_object && s->value.record.created_ms == 0) {
        *ret_status = ERR_NO_BUCKET;
    } else {
        *ret_status = found ? current_refusal(now, c->u.rm.condition, &c->u.rm.match) : ERR_NOT_FOUND;
    }
    rc = rc || *ret_status ? rc : machine_fence_check(a, &c->u.rm.name, &c->u.rm.fence, ret_status);
    return rc || *ret_status || !purges ? rc : refuse_purge(a, c, now, s, ret_status);
}

static int purge(struct apply_context *a, const struct name *n, const struct current *now, struct bucket_partition *s) {
    const uint64_t retained = s->value.count.retained;
    int rc = machine_old_versions_check(a, n, s);
    rc = rc ? rc : current_discard(a, n, now, s);
    rc = rc ? rc : retained_drop_all(a, n, s);
    if (rc == 0 && (now->exists || s->value.count.retained != retained)) { /* Feeds ignore undo versions. */
        rc = feed_add_removal(a, n, FEED_REMOVED, &now->head.version, false, s);
    }
    return rc ? rc : machine_old_versions_clear(a, n, s);
}

static int remove_current(struct apply_context *a, const struct command *c, const struct current *now,
                          struct bucket_partition *s, struct command_result *r) {
    const struct name *n = &c->u.rm.name;
    struct retained null;
    struct version marker;
    bool marks = adds_marker(c, now, s);
    bool all = c->u.rm.removal == REMOVAL_LOW_SPACE && !undo_is_configured(&s->value.settings);
    int rc = find_replaced_null(a, n, s, &null);
    if (rc == 0) {
        rc = all || c->u.rm.removal == REMOVAL_MOVED ? current_drop(a, n, now, all, s) : current_retire(a, n, now, s);
    }
    rc = rc == 0 && null.exists ? retained_drop(a, n, &null, s) : rc;
    rc = rc == 0 && marks ? retained_add_marker(a, n, s, &marker) : rc;
    if (rc == 0) {
        rc = feed_add_removal(a, n, marks ? FEED_MARKED : FEED_REMOVED, marks ? &marker : &now->head.version,
                              s->value.record.versioning == VERSIONING_ENABLED, s);
    }
    if (rc == 0 && marks && c->u.rm.as_object) {
        r->version = marker;
        r->modified_ms = a->wall_ms;
        r->flags = SYSTEM_MARKER | (s->value.record.versioning == VERSIONING_ENABLED ? SYSTEM_VERSIONED : 0);
    }
    return rc;
}

static int name_rm(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    struct current now;
    struct bucket_partition s;
    const struct name *n = &c->u.rm.name;
    CHECK(c->kind == COMMAND_NAME_RM);
    if (!version_is_zero(&c->u.rm.version)) {
        return machine_remove_version(a, c, r);
    }
    TRY(machine_partition_of(a, n, &s));
    TRY(current_get(a, n, &key, &now));
    r->status = bucket_kind_refusal(&s.value.kind, BUCKET_OP_FLAT_NAMES);
    if (r->status != 0) {
        return 0;
    }
    current_report(&now, r);
    int rc = refuse_rm(a, c, &now, &s, &r->status);
    r->status = r->status ? r->status : feed_refusal(a, &s);
    if (rc != 0 || r->status != 0 || a->prepares) {
        return rc;
    }
    rc = c->u.rm.removal == REMOVAL_NOW ? purge(a, n, &now, &s) : remove_current(a, c, &now, &s, r);
    rc = rc ? rc : apply_del_row(a, TABLE_NAMES, &key);
    rc = rc ? rc : machine_fence_see(a, n, &c->u.rm.fence);
    return rc ? rc : machine_partition_put(a, &s);
}

static int name_check(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    struct current now;
    int rc = current_get(a, &c->u.rm.name, &key, &now);
    rc = rc ? rc : machine_flat_check(a->t, &c->u.rm.name, &r->status);
    if (rc == 0 && r->status == 0) {
        current_report(&now, r);
        r->status = current_refusal(&now, c->u.rm.condition, &c->u.rm.match);
    }
    return rc;
}

/* The old version is taken out before the current one replaces it, because the number of undo versions is limited. It
 * counts as a new version for versioning, so a name never has two `null` versions. */
static int restore_undo(struct apply_context *a, const struct command *c, const struct row_key *old_versions,
                        struct bucket_partition *s, struct command_result *r) {
    const struct name *n = &c->u.version.name;
    struct row_key key;
    struct current now;
    struct retained null;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    int rc = find_replaced_null(a, n, s, &null);
    rc = rc ? rc : machine_old_versions_take(a, n, old_versions, s, &row);
    rc = rc ? rc : current_get(a, n, &key, &now);
    rc = rc ? rc : current_retire(a, n, &now, s);
    rc = rc == 0 && null.exists ? retained_drop(a, n, &null, s) : rc;
    rc = rc ? rc
            : current_set(a, c, n, &row, s->value.record.versioning == VERSIONING_ENABLED ? SYSTEM_VERSIONED : 0, s, r);
    buf_release(&row);
    return rc;
}

/* Only the order of the versions changes. */
static int restore_retained(struct apply_context *a, const struct command *c, const struct retained *old,
                            struct bucket_partition *s, struct command_result *r) {
    const struct name *n = &c->u.version.name;
    struct row_key key;
    struct current now;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    int rc = retained_take(a, n, old, s, &row);
    rc = rc ? rc : current_get(a, n, &key, &now);
    rc = rc ? rc : current_retain(a, n, &now, s);
    rc = rc ? rc : current_set(a, c, n, &row, 0, s, r);
    buf_release(&row);
    return rc;
}

/* For a version of zeros, the newest one that is not a marker. */
static int find_restorable(struct apply_context *a, const struct name *n, const struct version *v,
                           struct retained *out) {
    bool newest = version_is_zero(v);
    int rc = newest ? retained_next(a, n, NULL, out) : retained_get(a, n, v, out);
    for (uint32_t i = 0; rc == 0 && newest && (out->flags & SYSTEM_MARKER) && i < OLD_VERSIONS_SCAN_MAX; i++) {
        rc = retained_next(a, n, out, out);
    }
    out->exists = out->exists && !(out->flags & SYSTEM_MARKER);
    return rc;
}

/* While versioning is suspended, the last version to end may be of either kind. */
static bool ended_later(const struct row_key *undo, const struct retained *other) {
    return !other->exists ||
           old_version_key_ended(row_key_slice(undo)) > old_version_key_ended(row_key_slice(&other->key));
}

static int name_restore(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.version.name;
    struct row_key key, old_versions;
    struct current now;
    struct retained retained = {0};
    struct bucket_partition s;
    CHECK(c->kind == COMMAND_NAME_RESTORE);
    int rc = current_get(a, n, &key, &now);
    current_report(&now, r);
    rc = rc ? rc : machine_flat_check(a->t, n, &r->status);
    if (rc != 0 || r->status != 0 || current_is(&now, &c->u.version.version)) {
        return rc;
    }
    if (now.exists && c->u.version.if_gone) {
        r->status = ERR_PRECONDITION;
        return 0;
    }
    rc = find_restorable(a, n, &c->u.version.version, &retained);
    rc = rc ? rc : machine_undo_find(a->t, n, &c->u.version.version, &old_versions);
    bool undoes = rc == 0 && ended_later(&old_versions, &retained);
    if (rc == ERR_NOT_FOUND && !retained.exists) {
        r->status = rc;
        return 0;
    }
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    rc = rc ? rc : machine_fence_check(a, n, &(const struct fence){0}, &r->status);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    TRY(machine_partition_of(a, n, &s));
    r->status = feed_refusal(a, &s);
    if (r->status != 0) {
        return 0;
    }
    rc = undoes ? restore_undo(a, c, &old_versions, &s, r) : restore_retained(a, c, &retained, &s, r);
    rc = rc ? rc : feed_add_current(a, n, FEED_STORED, &s);
    return rc ? rc : machine_partition_put(a, &s);
}

/* Sets *ret_used if the version's references are still needed: by a running put, or by the outbox, which finds list
 * chunks through them. *ret_key is the version's key in ABORTED, and *ret_known is set if it is already aborted. */
static int version_in_use(struct apply_context *a, const struct command *c, struct row_key *ret_key, bool *ret_known,
                          bool *ret_used) {
    struct version_value known = {0};
    struct slice value;
    int rc = version_get(a, &c->u.version.name, &c->u.version.version, ret_key, &known);
    *ret_known = rc == 0 && !known.kept;
    *ret_used = rc == 0 && known.kept && known.stamp_ms > a->stamp_ms;
    if (rc == ERR_NOT_FOUND) {
        rc = apply_get_row(a, TABLE_OUTBOX, ret_key, &value);
        *ret_used = rc == 0;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int version_settle(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    struct current now;
    bool known = false, used = false;
    CHECK(c->kind == COMMAND_VERSION_SETTLE);
    int rc = fs_is_name_of_blocks(&c->u.version.name)
                 ? fs_holds_reference(a->t, &c->u.version.name, &c->u.version.version, &r->live)
                 : 0;
    rc = rc || r->live ? rc : current_get(a, &c->u.version.name, &key, &now);
    if (rc != 0 || r->live) {
        return rc;
    }
    current_report(&now, r);
    r->live = current_is(&now, &c->u.version.version);
    r->status = now.corrupt ? ERR_DAMAGED : 0; /* The corrupt row may be this version. */
    if (r->live || now.corrupt) {
        return 0;
    }
    rc = is_old_version(a, &c->u.version.name, &c->u.version.version, &r->live);
    if (rc != 0 || r->live) {
        return rc;
    }
    rc = version_in_use(a, c, &key, &known, &used);
    r->status = used ? ERR_IN_USE : 0;
    if (rc != 0 || known || used) {
        return rc;
    }
    rc = version_record(a, &key, &(const struct version_value){.stamp_ms = a->stamp_ms});
    return rc ? rc : forget_aborted(a, &key);
}

static int version_keep(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.version.name;
    uint64_t lasts_ms = c->u.version.lasts_ms;
    const struct version_value kept = {.kept = true, .stamp_ms = a->stamp_ms + lasts_ms};
    struct row_key key;
    struct current now;
    bool closed = false;
    CHECK(c->kind == COMMAND_VERSION_KEEP);
    r->modified_ms = a->wall_ms;
    int rc = current_get(a, n, &key, &now);
    if (rc != 0 || current_is(&now, &c->u.version.version)) {
        return rc;
    }
    rc = machine_version_close(a, n, &c->u.version.version, &closed);
    if (rc == 0 && lasts_ms > 0 && !closed) {
        row_key_version(name_position(n), &c->u.version.version, &key);
        rc = version_record(a, &key, &kept);
    }
    r->status = closed ? ERR_ABORTED : 0;
    return rc;
}

/* ---- encodings and command rows ---- */

static void put_name_put(const struct command *c, struct buf *out) {
    const struct content content = {
        .is_inline = c->u.put.is_inline,
        .bytes = c->u.put.bytes,
        .chunk_count = c->u.put.chunk_count,
        .chunks = c->u.put.chunks,
    };
    fields_put_name(out, &c->u.put.name);
    fields_put_version(out, &c->u.put.version);
    cbor_put_uint(out, c->u.put.size);
    fields_put_digest(out, &c->u.put.digest);
    cbor_put_uint(out, c->u.put.condition);
    fields_put_version(out, &c->u.put.match);
    fields_put_content(out, &content, c->u.put.size);
}

static void get_name_put(struct cbor_reader *r, struct chunk_ref *space, struct command *out) {
    struct content content;
    fields_get_any_name(r, &out->u.put.name);
    fields_get_version(r, &out->u.put.version);
    cbor_require(r, !version_is_zero(&out->u.put.version));
    out->u.put.size = cbor_get_uint(r, UINT64_MAX);
    fields_get_digest(r, &out->u.put.digest);
    out->u.put.condition = (enum name_condition)cbor_get_uint(r, CONDITION_MATCH);
    fields_get_version(r, &out->u.put.match);
    fields_get_content(r, out->u.put.size, space, &content);
    out->u.put.is_inline = content.is_inline;
    out->u.put.bytes = content.bytes;
    out->u.put.chunk_count = content.chunk_count;
    out->u.put.chunks = content.chunks;
    const struct name *n = &out->u.put.name;
    cbor_require(r, n->part <= UPLOAD_PARTS_MAX);
    cbor_require(r, !name_is_upload(n) || n->part > 0 ||
                        (out->u.put.size == 0 && memcmp(n->upload, &out->u.put.version, sizeof(n->upload)) == 0));
}

static bool has_fence(const struct command *c) {
    return c->u.put.fence.token > 0;
}

static const struct field completion_fields[] = {F_FIXED(struct upload_completion, upload),
                                                 F_FIXED(struct upload_completion, pieces)};
static const struct schema completion_schema = {SCHEMA(struct upload_completion, completion_fields)};

static bool put_valid(const struct command *c) {
    return !completes_upload(c) || !name_is_upload(&c->u.put.name);
}

static bool has_removal_fence(const struct command *c) {
    return c->u.rm.fence.token > 0;
}

static const struct field object_removal_fields[] = {F_BOOL(struct command, u.rm.as_object),
                                                     F_FIXED(struct command, u.rm.version.bytes),
                                                     F_BOOL(struct command, u.rm.bypass_governance)};
static const struct schema object_removal_schema = {SCHEMA(struct command, object_removal_fields)};

static const struct field settle_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                             F_FIXED(struct command, u.version.version)};
static const struct field keep_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                           F_FIXED(struct command, u.version.version),
                                           F_UINT(struct command, u.version.lasts_ms)};

static bool keep_valid(const struct command *c) {
    return command_has_version(c) && c->u.version.lasts_ms <= VERSION_KEEP_MAX_MS;
}

/* Accepts a version of zeros, which selects the newest. */
static const struct field restore_fields[] = {F_OWN(struct command, u.version.name, field_name),
                                              F_FIXED(struct command, u.version.version),
                                              F_BOOL(struct command, u.version.if_gone)};

static const struct field rm_fields[] = {F_OWN(struct command, u.rm.name, field_name),
                                         F_RANGE(struct command, u.rm.condition, 0, CONDITION_MATCH),
                                         F_FIXED(struct command, u.rm.match)};

static bool rm_valid(const struct command *c) {
    return c->u.rm.condition != CONDITION_ABSENT;
}

static bool put_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.put.name));
}

static bool rm_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.rm.name));
}

static bool version_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.version.name));
}

static void claim_put(const struct command *c, struct claims *out) {
    claims_name(&c->u.put.name, true, out);
}

static bool rm_keeps_bytes(const struct command *c) {
    return c->u.rm.removal != REMOVAL_NOW && version_is_zero(&c->u.rm.version);
}

static void claim_rm(const struct command *c, struct claims *out) {
    claims_name(&c->u.rm.name, c->kind != COMMAND_NAME_CHECK, out);
}

static void claim_version(const struct command *c, struct claims *out) {
    claims_name(&c->u.version.name, true, out);
}

static const struct command_optional put_later_fields[] = {
    {F_STRUCT(struct command, u.put.attributes, attributes_schema), NULL},
    {F_UINT(struct command, u.put.since_ms), NULL},
    {F_STRUCT(struct command, u.put.fence, fence_schema), has_fence},
    {F_BOOL(struct command, u.put.as_object), NULL},
    {F_STRUCT(struct command, u.put.attributes.system, system_schema), NULL},
    {F_STRUCT(struct command, u.put.completes, completion_schema), completes_upload},
    {F_BOOL(struct command, u.put.needs_key), NULL},
    COMMAND_LATER_END};

const struct command_row command_name_put = {
    .items = FIELDS_NAME + 5 + FIELDS_CONTENT,
    .put = put_name_put,
    .get = get_name_put,
    .later = put_later_fields,
    .valid = put_valid,
    .belongs = put_belongs,
    .apply = name_put,
    .traits = COMMAND_ADDS_BYTES | COMMAND_DEFERRABLE,
    .likeness = put_likeness,
    .claims = claim_put,
};
static const struct command_optional removal_later_fields[] = {
    {F_RANGE(struct command, u.rm.removal, 0, REMOVAL_MOVED), NULL},
    {F_STRUCT(struct command, u.rm.fence, fence_schema), has_removal_fence},
    {{.name = "object", .type = FIELD_STRUCT, .schema = &object_removal_schema}, NULL},
    {F_BOOL(struct command, counts_return), NULL},
    COMMAND_LATER_END};
static const struct command_optional restore_later_fields[] = {{F_BOOL(struct command, counts_return), NULL},
                                                               COMMAND_LATER_END};

const struct command_row command_name_rm = {
    COMMAND_FIELDS(rm_fields), .later = removal_later_fields, .valid = rm_valid, .belongs = rm_belongs,
    .apply = name_rm,          .keeps_bytes = rm_keeps_bytes, .claims = claim_rm};
const struct command_row command_name_check = {COMMAND_FIELDS(rm_fields), .belongs = rm_belongs, .apply = name_check,
                                               .claims = claim_rm};
const struct command_row command_name_restore = {COMMAND_FIELDS(restore_fields), .later = restore_later_fields,
                                                 .belongs = version_belongs,     .apply = name_restore,
                                                 .traits = COMMAND_KEEPS_BYTES,  .claims = claim_version};
const struct command_row command_version_settle = {COMMAND_FIELDS(settle_fields), .valid = command_has_version,
                                                   .belongs = version_belongs,    .apply = version_settle,
                                                   .claims = claim_version,       .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_version_keep = {COMMAND_FIELDS(keep_fields), .valid = keep_valid,
                                                 .belongs = version_belongs, .apply = version_keep,
                                                 .traits = COMMAND_KEEPS_PRECEDENTS};
