/* Undo versions: keeps replaced and removed versions in PAST, and deletes them when they expire. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/old_versions_internal.h"

#define UNDO_BYTES_MAX                                                                             \
    (1u << 20) /* A command stops expiring versions once it has processed this many bytes of rows. \
                */

static int first_of(struct apply_context *a, const struct name *n, struct row_key *ret_name, struct slice *ret_key) {
    struct row_key from;
    row_key_old_version_name(n, ret_name);
    row_key_undo(n, &from);
    int rc = txn_seek(a->t, TABLE_OLD_VERSIONS, row_key_slice(&from), ret_key, NULL);
    return rc == 0 && !slice_starts(*ret_key, row_key_slice(ret_name)) ? ERR_NOT_FOUND : rc;
}

static int next_of(struct apply_context *a, const struct row_key *name, struct slice at, struct slice *ret_key) {
    int rc = txn_next(a->t, TABLE_OLD_VERSIONS, at, ret_key, NULL);
    return rc == 0 && !slice_starts(*ret_key, row_key_slice(name)) ? ERR_NOT_FOUND : rc;
}

int machine_old_versions_holds(struct apply_context *a, const struct name *n, const struct bucket_partition *s,
                               bool *ret_holds) {
    const struct expiry_rules j = {.settings = s->value.settings, .now_ms = a->stamp_ms};
    struct row_key name;
    struct slice key = {0};
    int rc = first_of(a, n, &name, &key);
    *ret_holds = rc == 0 && !old_version_is_expired(&j, 0, old_version_key_ended(key));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Reads a row that is about to be deleted, and subtracts it from the counts. */
static int read_last(struct apply_context *a, const struct row_key *key, struct bucket_partition *s,
                     struct slice *ret_value, struct name_head *ret_head) {
    int rc = apply_get_row(a, TABLE_OLD_VERSIONS, key, ret_value);
    if (rc == 0 && name_head_decode(*ret_value, ret_head) != 0) {
        rc = ERR_CORRUPT;
    }
    machine_count_subtract(&s->value.count.old_versions, 1);
    machine_count_subtract(&s->value.count.old_bytes, ret_head->size);
    return rc;
}

int machine_old_versions_forget(struct apply_context *a, const struct name *n, const struct row_key *key,
                                struct bucket_partition *s) {
    struct slice value;
    struct name_head head = {0};
    int rc = read_last(a, key, s, &value, &head);
    if (apply_tolerates_corruption(a, rc)) {
        s->unsure = true;
        rc = 0;
    } else if (rc == 0 && !head.is_inline) {
        rc = machine_outbox_add(a, n, &head.version, head.chunks);
    }
    return rc == 0 ? apply_del_row(a, TABLE_OLD_VERSIONS, key) : rc;
}

/* Options for deleting the expired undo versions of a name. */
struct pruning {
    bool all;                      /* Also delete those that have not expired. */
    bool looks;                    /* Only read them. A command must find corrupt rows before its first write. */
    bool one_more;                 /* Count one more version, which is about to be added. */
    const struct row_key *instead; /* Do not count this row, which is about to be taken out; may be NULL. */
};

/* The loop is short, because a name never has many more than BUCKET_VERSIONS_MAX undo versions. */
static int prune(struct apply_context *a, const struct name *n, const struct pruning *p, struct bucket_partition *s) {
    const struct expiry_rules j = {.settings = s->value.settings, .now_ms = a->stamp_ms};
    struct row_key name, at;
    struct slice key = {0}, value;
    uint32_t nth = p->one_more ? 1 : 0;
    int rc = first_of(a, n, &name, &key);
    while (rc == 0) {
        bool counts = !p->instead || !slice_equal(key, row_key_slice(p->instead));
        row_key_set(&at, key);
        if (counts && (p->all || old_version_is_expired(&j, nth, old_version_key_ended(key)))) {
            rc = p->looks ? apply_get_row(a, TABLE_OLD_VERSIONS, &at, &value)
                          : machine_old_versions_forget(a, n, &at, s);
            rc = p->looks && apply_tolerates_corruption(a, rc) ? 0 : rc;
        }
        nth += counts;
        rc = rc ? rc : next_of(a, &name, row_key_slice(&at), &key);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_old_versions_check(struct apply_context *a, const struct name *n, struct bucket_partition *s) {
    return prune(a, n, &(const struct pruning){.all = true, .looks = true}, s);
}

int machine_old_versions_clear(struct apply_context *a, const struct name *n, struct bucket_partition *s) {
    return prune(a, n, &(const struct pruning){.all = true}, s);
}

int machine_old_versions_take(struct apply_context *a, const struct name *n, const struct row_key *key,
                              struct bucket_partition *s, struct buf *ret_row) {
    struct slice value;
    struct name_head head = {0};
    int rc = prune(a, n, &(const struct pruning){.looks = true, .one_more = true, .instead = key}, s);
    rc = rc ? rc : read_last(a, key, s, &value, &head);
    if (rc != 0) {
        return rc;
    }
    buf_append(ret_row, value.bytes, value.size);
    return ret_row->error ? ret_row->error : apply_del_row(a, TABLE_OLD_VERSIONS, key);
}

/* The end time is the stamp, raised if necessary to sort after the name's newest undo version. */
static int ends_at(struct apply_context *a, const struct name *n, uint64_t *ret_ended) {
    struct row_key name;
    struct slice key = {0};
    int rc = first_of(a, n, &name, &key);
    uint64_t last = rc == 0 ? old_version_key_ended(key) : 0;
    *ret_ended = a->stamp_ms > last ? a->stamp_ms : last + 1;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_old_versions_add(struct apply_context *a, const struct name *n, struct slice row,
                             const struct name_head *head, struct bucket_partition *s) {
    struct row_key key;
    uint64_t ended = 0;
    if (s->value.settings.versions == 0) {
        return head->is_inline ? 0 : machine_outbox_add(a, n, &head->version, head->chunks);
    }
    int rc = prune(a, n, &(const struct pruning){.looks = true, .one_more = true}, s);
    rc = rc ? rc : ends_at(a, n, &ended);
    if (rc != 0) {
        return rc;
    }
    s->value.count.old_versions++;
    s->value.count.old_bytes += head->size;
    row_key_old_version(n, ended, &head->version, &key);
    buf_append(&a->row, row.bytes, row.size);
    rc = apply_put_row(a, TABLE_OLD_VERSIONS, &key);
    return rc == 0 ? prune(a, n, &(const struct pruning){0}, s) : rc;
}

/* ---- commands ---- */

/* A corrupt row stays until a command changes its name, because the full name cannot be recovered from it. */
static int expire(struct apply_context *a, const struct old_versions_walk *w, size_t *bytes) {
    struct bucket_partition s;
    struct name n;
    struct slice value;
    int rc = apply_get_row(a, TABLE_OLD_VERSIONS, &w->key, &value);
    rc = rc ? rc : old_version_name_of(row_key_slice(&w->key), value, &n);
    if (rc != 0) {
        return apply_tolerates_corruption(a, rc) ? 0 : rc;
    }
    *bytes += value.size;
    rc = machine_partition_get(a, n.bucket, n.bucket_size, name_partition(&n), &s);
    rc = rc ? rc : machine_old_versions_forget(a, &n, &w->key, &s);
    return rc ? rc : machine_partition_put(a, &s);
}

static int old_versions_expire(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct old_versions_walk w = {.t = a->t,
                                  .arc = a->arc,
                                  .now_ms = a->stamp_ms,
                                  .no_room = c->u.old_versions.no_room,
                                  .lenient = a->effects->alone};
    struct row_key last;
    size_t bytes = 0;
    uint32_t seen = 0, gone = 0;
    CHECK(c->kind == COMMAND_OLD_VERSIONS_EXPIRE);
    CHECK(r->status == 0);
    row_key_behind_old_versions(&c->u.old_versions.last, &last);
    int rc = old_versions_walk_from(&w, &c->u.old_versions.first);
    while (rc == 0 && seen < 2 * OLD_VERSIONS_SCAN_MAX && gone < MACHINE_EFFECTS_COMMAND_MAX &&
           bytes < UNDO_BYTES_MAX && slice_compare(row_key_slice(&w.key), row_key_slice(&last)) < 0) {
        rc = w.over ? expire(a, &w, &bytes) : 0;
        gone += w.over;
        seen++;
        rc = rc ? rc : old_versions_walk_next(&w);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- encoding and command row ---- */

static const struct field expire_fields[] = {F_OWN(struct command, u.old_versions.first, field_name),
                                             F_OWN(struct command, u.old_versions.last, field_name),
                                             F_BOOL(struct command, u.old_versions.no_room)};

static bool expire_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.old_versions.first)) &&
           machine_arc_holds(arc, name_position(&c->u.old_versions.last));
}

const struct command_row command_old_versions_expire = {COMMAND_FIELDS(expire_fields), .belongs = expire_belongs,
                                                        .apply = old_versions_expire,
                                                        .traits = COMMAND_KEEPS_PRECEDENTS};
