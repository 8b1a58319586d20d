/* Changes the attributes, the system part or the lock of a current or retained version. Its id and date stay. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/jumps.h"

struct updated_row {
    enum txn_table table;
    struct row_key key;
    struct name_head head;
};

static int find_row(struct apply_context *a, const struct name *n, const struct version *v, struct updated_row *out) {
    struct current now;
    struct slice value;
    int rc = current_get(a, n, &out->key, &now);
    if (rc != 0 || now.corrupt) {
        return rc ? rc : ERR_DAMAGED;
    }
    if (now.exists && (version_is_zero(v) || name_head_is(&now.head, v))) {
        out->table = TABLE_NAMES;
        out->head = now.head;
        return 0;
    }
    out->table = TABLE_OLD_VERSIONS;
    rc = machine_retained_find(a->t, n, v, &out->key);
    if (rc != 0) {
        return rc;
    }
    rc = apply_get_row(a, TABLE_OLD_VERSIONS, &out->key, &value);
    if (rc != 0) {
        return rc;
    }
    if (name_head_decode(value, &out->head) != 0) {
        return ERR_CORRUPT;
    }
    return out->head.attributes.system.flags & SYSTEM_MARKER ? ERR_NOT_FOUND : 0;
}

static int refusal(uint64_t date_ms, const struct attributes_update *u, const struct system_part *has,
                   const struct bucket_record *record) {
    if (u->if_revision && has->revision != u->to.system.revision) {
        return ERR_PRECONDITION;
    }
    if ((u->parts & (UPDATE_RETENTION | UPDATE_LEGAL_HOLD)) && !record->object_lock) {
        return ERR_INVALID;
    }
    bool allowed = object_lock_allows(&has->lock, &u->to.system.lock, date_ms, u->bypass_governance);
    return (u->parts & UPDATE_RETENTION) && !allowed ? ERR_LOCKED : 0;
}

static void merge(const struct attributes_update *u, struct attributes *attributes) {
    struct system_part system = attributes->system;
    const struct system_part *to = &u->to.system;
    if (u->parts & UPDATE_SYSTEM) {
        system.summary = to->summary;
        system.summary_size = to->summary_size;
        system.details = to->details;
        system.details_size = to->details_size;
    }
    if (u->parts & UPDATE_RETENTION) {
        system.lock.retention = to->lock.retention;
        system.lock.until_ms = to->lock.until_ms;
    }
    if (u->parts & UPDATE_LEGAL_HOLD) {
        system.lock.legal_hold = to->lock.legal_hold;
    }
    if (u->parts & UPDATE_ATTRIBUTES) {
        *attributes = u->to;
    }
    system.revision++;
    attributes->system = system;
}

static int name_update(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct name *n = &c->u.update.name;
    struct bucket_partition s;
    struct updated_row row;
    CHECK(c->kind == COMMAND_NAME_UPDATE);
    TRY(machine_partition_of(a, n, &s));
    r->status = bucket_kind_refusal(&s.value.kind, BUCKET_OP_FLAT_NAMES);
    if (c->u.update.as_object && s.value.record.created_ms == 0) {
        r->status = ERR_NO_BUCKET;
    }
    if (r->status != 0) {
        return 0;
    }
    const int rc = find_row(a, n, &c->u.update.version, &row);
    if (rc == ERR_NOT_FOUND) {
        r->status = rc;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    uint64_t date_ms;
    TRY(machine_lock_date(a, &row.head.attributes.system.lock, row.head.modified_ms, &date_ms));
    r->version = row.head.version;
    r->modified_ms = row.head.modified_ms;
    r->flags = row.head.attributes.system.flags;
    r->status = refusal(date_ms, &c->u.update.change, &row.head.attributes.system, &s.value.record);
    if (r->status == 0 && (c->u.update.change.parts & (UPDATE_ATTRIBUTES | UPDATE_SYSTEM))) {
        r->status = bucket_kind_refusal(&s.value.kind, BUCKET_OP_UPDATE);
        if (r->status == 0) {
            TRY(machine_fence_check(a, n, &(const struct fence){0}, &r->status));
        }
    }
    if (r->status != 0 || a->prepares) {
        return 0;
    }
    merge(&c->u.update.change, &row.head.attributes);
    name_head_encode(&row.head, &a->row);
    return apply_put_row(a, row.table, &row.key);
}

/* ---- the command's row ---- */

static const struct field update_fields[] = {
    F_OWN(struct command, u.update.name, field_name), F_FIXED(struct command, u.update.version),
    F_BOOL(struct command, u.update.as_object), F_STRUCT(struct command, u.update.change, attributes_update_schema)};

static bool update_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.update.name));
}

/* A lock can be changed on a full disk, because lifting one may be the only way to free space. */
static bool update_adds_bytes(const struct command *c) {
    return (c->u.update.change.parts & (UPDATE_ATTRIBUTES | UPDATE_SYSTEM)) != 0;
}

static void claim_update(const struct command *c, struct claims *out) {
    claims_name(&c->u.update.name, true, out);
}

const struct command_row command_name_update = {COMMAND_FIELDS(update_fields), .belongs = update_belongs,
                                                .apply = name_update, .adds_bytes = update_adds_bytes,
                                                .claims = claim_update};
