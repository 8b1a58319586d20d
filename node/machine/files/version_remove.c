/* Permanently removes one version or delete marker. If a retained version is then the newest, it becomes current. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/jumps.h"

struct version_removal {
    struct bucket_partition partition;
    struct row_key key; /* The name's key in NAMES. */
    struct current now;
    bool is_current;
    struct retained target;    /* The version to remove, unless it is current. */
    struct retained successor; /* The version that becomes current, if it exists. */
    uint64_t lock_date_ms;     /* Of the current version; see machine_lock_date. */
};

static int find_successor(struct apply_context *a, const struct name *n, struct version_removal *x) {
    struct retained *next = &x->successor;
    if (!x->is_current && (x->now.exists || !x->target.exists)) {
        return 0;
    }
    int rc = retained_next(a, n, NULL, next);
    if (rc == 0 && !x->is_current && version_equal(&next->version, &x->target.version)) {
        rc = retained_next(a, n, next, next);
    }
    next->exists = next->exists && !(next->flags & SYSTEM_MARKER);
    return rc;
}

static int plan(struct apply_context *a, const struct name *n, const struct version *v, struct version_removal *x) {
    *x = (struct version_removal){0};
    int rc = machine_partition_of(a, n, &x->partition);
    if (rc != 0) {
        return rc;
    }
    rc = current_get(a, n, &x->key, &x->now);
    if (rc != 0) {
        return rc;
    }
    x->is_current = x->now.exists && !x->now.corrupt && name_head_is(&x->now.head, v);
    rc = x->is_current
             ? machine_lock_date(a, &x->now.head.attributes.system.lock, x->now.head.modified_ms, &x->lock_date_ms)
             : retained_get(a, n, v, &x->target);
    return rc ? rc : find_successor(a, n, x);
}

static int refusal(const struct command *c, const struct version_removal *x) {
    bool bypass = c->u.rm.bypass_governance;
    if (c->u.rm.as_object && x->partition.value.record.created_ms == 0) {
        return ERR_NO_BUCKET;
    }
    if (!x->is_current && !x->target.exists) {
        return x->now.corrupt ? ERR_DAMAGED : ERR_NOT_FOUND;
    }
    int status = x->successor.corrupt ? ERR_DAMAGED : current_refusal(&x->now, c->u.rm.condition, &c->u.rm.match);
    if (status != 0 || !x->is_current) {
        return status ? status : retained_refusal(&x->target, &x->partition, bypass);
    }
    return object_lock_protects(&x->now.head.attributes.system.lock, x->lock_date_ms, bypass) ? ERR_LOCKED : 0;
}

static int promote(struct apply_context *a, const struct command *c, struct version_removal *x) {
    const struct name *n = &c->u.rm.name;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    int rc = retained_take(a, n, &x->successor, &x->partition, &row);
    rc = rc ? rc : current_set(a, c, n, &row, 0, &x->partition, &(struct command_result){0});
    buf_release(&row);
    return rc;
}

/* Without versioning, the version can be undone like any other removal. */
static int remove_current(struct apply_context *a, const struct command *c, struct version_removal *x) {
    const struct name *n = &c->u.rm.name;
    bool keeps = c->u.rm.removal == REMOVAL_KEEPS && !current_is_retained(&x->now, &x->partition);
    int rc = keeps ? current_retire(a, n, &x->now, &x->partition) : current_discard(a, n, &x->now, &x->partition);
    return rc ? rc : apply_del_row(a, TABLE_NAMES, &x->key);
}

static int remove_undo(struct apply_context *a, const struct command *c, struct version_removal *x,
                       struct command_result *r) {
    const struct name *n = &c->u.rm.name;
    struct row_key key;
    int rc = machine_undo_find(a->t, n, &c->u.rm.version, &key);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return rc;
    }
    r->status = rc ? rc : current_refusal(&x->now, c->u.rm.condition, &c->u.rm.match);
    if (r->status != 0 || a->prepares) {
        return 0;
    }
    r->version = c->u.rm.version;
    rc = machine_old_versions_forget(a, n, &key, &x->partition);
    return rc ? rc : machine_partition_put(a, &x->partition);
}

int machine_remove_version(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.rm.name;
    struct version_removal x;
    int rc = plan(a, n, &c->u.rm.version, &x);
    if (rc != 0) {
        return rc;
    }
    r->status = bucket_kind_refusal(&x.partition.value.kind, BUCKET_OP_FLAT_NAMES);
    if (r->status != 0) {
        return 0;
    }
    if (!x.is_current && !x.target.exists && !c->u.rm.as_object) {
        return remove_undo(a, c, &x, r);
    }
    r->status = refusal(c, &x);
    if (r->status == 0) {
        r->status = feed_refusal(a, &x.partition);
    }
    bool changes_current = x.is_current || x.successor.exists;
    if (r->status == 0 && changes_current) {
        rc = machine_fence_check(a, n, &c->u.rm.fence, &r->status);
    }
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    r->version = x.is_current ? x.now.head.version : x.target.version;
    r->modified_ms = x.is_current ? x.now.head.modified_ms : x.target.modified_ms;
    r->flags = x.is_current ? x.now.head.attributes.system.flags : x.target.flags;
    if (a->prepares) {
        return 0;
    }
    CHECK(x.is_current || x.target.exists);
    rc = x.is_current ? remove_current(a, c, &x) : retained_drop(a, n, &x.target, &x.partition);
    rc = rc == 0 && x.successor.exists ? promote(a, c, &x) : rc;
    rc = rc == 0 && changes_current ? machine_fence_see(a, n, &c->u.rm.fence) : rc;
    rc = rc ? rc : feed_add_removal(a, n, FEED_REMOVED, &r->version, r->flags & SYSTEM_VERSIONED, &x.partition);
    return rc ? rc : machine_partition_put(a, &x.partition);
}

/* OLD_VERSION_DROP has no claims of its own, but removing a marker can change the current version. */
static int drop_retained(struct apply_context *a, const struct command *drop, struct command_result *r) {
    const struct name *n = &drop->u.version.name;
    const struct version *v = &drop->u.version.version;
    const struct command c = {
        .kind = COMMAND_NAME_RM, .counts_return = drop->counts_return, .u.rm = {.name = *n, .version = *v}};
    struct row_key key;
    struct claims mine;
    int rc = machine_retained_find(a->t, n, v, &key);
    if (rc == ERR_NOT_FOUND) {
        r->status = rc;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    claims_name(n, true, &mine);
    rc = machine_claim(a, &mine, r);
    return rc || r->status ? rc : machine_remove_version(a, &c, r);
}

static int old_version_drop(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.version.name;
    struct bucket_partition s;
    struct row_key key;
    CHECK(c->kind == COMMAND_OLD_VERSION_DROP);
    int rc = machine_undo_find(a->t, n, &c->u.version.version, &key);
    if (rc == ERR_NOT_FOUND) {
        rc = machine_flat_check(a->t, n, &r->status);
        return rc || r->status ? rc : drop_retained(a, c, r);
    }
    rc = rc ? rc : machine_partition_get(a, n->bucket, n->bucket_size, name_partition(n), &s);
    rc = rc ? rc : machine_old_versions_forget(a, n, &key, &s);
    return rc ? rc : machine_partition_put(a, &s);
}

static bool drop_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.version.name));
}

static const struct field drop_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                           F_FIXED(struct command, u.version.version)};
static const struct command_optional drop_later_fields[] = {{F_BOOL(struct command, counts_return), NULL},
                                                            COMMAND_LATER_END};

const struct command_row command_old_version_drop = {COMMAND_FIELDS(drop_fields), .later = drop_later_fields,
                                                     .valid = command_has_version, .belongs = drop_belongs,
                                                     .apply = old_version_drop};
