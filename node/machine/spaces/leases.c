/* The LEASES command, with which a group's leader records its verdict on leases, and the queries about leases. The
 * command carries the leader's term, so a delayed one has no effect under another leader.
 *
 *   granted ──a new leader does not know the last renewal──▶ doubted ──renewed──▶ trusted
 *      └────────────────────not renewed, or released──────────────▶ ended, and its keys are deleted
 *
 * A doubted lease expires one duration after it was doubted, regardless of later changes of leader
 * (node/spaces/leases.c). */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

/* Builds a row key after all of the lease's keys. They are UTF-8, so none begins with 0xff. */
static void behind_keys(const struct lease_name *l, struct row_key *out) {
    lease_key_of(&l->space, l->lease, out);
    out->bytes[out->size++] = UINT8_MAX;
}

/* ---- queries ---- */

int machine_leases(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page) {
    struct row_key at, last;
    struct slice row, value;
    machine_range(arc, &at, &last);
    if (!q->from_start) {
        behind_keys(&q->after_lease, &at);
    }
    int rc = txn_seek(t, TABLE_LEASES, row_key_slice(&at), &row, &value);
    while (rc == 0 && machine_arc_holds(arc, get_u64(row.bytes)) && page_has_space(page)) {
        struct lease_name name;
        if (row.size != sizeof(name.space) + sizeof(name.lease)) {
            return ERR_CORRUPT;
        }
        memcpy(name.space.bytes, row.bytes, sizeof(name.space.bytes));
        name.lease = get_u64(row.bytes + sizeof(name.space));
        page_put_lease(page, &name, value);
        behind_keys(&name, &at);
        rc = txn_seek(t, TABLE_LEASES, row_key_slice(&at), &row, &value);
    }
    return rc;
}

int machine_leases_left(struct txn *t, const struct query *q, struct buf *out) {
    struct lease_name requested[LEASES_MAX], left[LEASES_MAX];
    uint32_t count = 0, found = 0;
    int rc = leases_decode(q->leases, requested, &count);
    CHECK(rc == 0);
    for (uint32_t i = 0; i < count && (rc == 0 || rc == ERR_NOT_FOUND); i++) {
        struct row_key key;
        lease_key_of(&requested[i].space, requested[i].lease, &key);
        rc = txn_get(t, TABLE_LEASES, row_key_slice(&key), NULL);
        if (rc == 0) {
            left[found++] = requested[i];
        }
    }
    leases_encode(left, found, out);
    return rc == 0 || rc == ERR_NOT_FOUND ? out->error : rc;
}

/* Builds a row key after all rows of the lease to which `row` belongs. */
static void behind_lease(struct slice row, struct row_key *out) {
    const size_t whole = sizeof(struct digest) + sizeof(uint64_t);
    row_key_set(out, (struct slice){row.bytes, row.size < whole ? row.size : whole});
    out->bytes[out->size++] = row.size < whole ? 0 : UINT8_MAX;
}

static int restamp(struct txn *t, struct slice row, struct slice value, uint64_t stamp_ms) {
    struct lease_value v;
    struct row_key key;
    struct buf b;
    if (row.size != sizeof(struct digest) + sizeof(uint64_t) ||
        schema_decode(&lease_value_schema, value.bytes, value.size, &v) != 0) {
        return ERR_CORRUPT;
    }
    if (v.doubted_ms == 0) {
        return 0;
    }
    v.doubted_ms = stamp_ms;
    row_key_set(&key, row);
    buf_init(&b, MACHINE_ROW_MAX);
    schema_encode(&lease_value_schema, &v, &b);
    int rc = b.error ? b.error : txn_put(t, TABLE_LEASES, row_key_slice(&key), (struct slice){b.bytes, b.size});
    buf_release(&b);
    return rc;
}

int machine_restamp(struct txn *t, const struct machine_arc *arc, uint64_t stamp_ms, bool alone) {
    struct row_key at, last;
    struct slice row, value;
    machine_range(arc, &at, &last);
    int rc = arc->root ? ERR_NOT_FOUND : txn_seek(t, TABLE_LEASES, row_key_slice(&at), &row, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && machine_arc_holds(arc, get_u64(row.bytes))) {
        behind_lease(row, &at);
        rc = rc ? rc : restamp(t, row, value, stamp_ms);
        if (rc != 0 && !(alone && (rc == ERR_DAMAGED || rc == ERR_CORRUPT))) {
            return rc;
        }
        rc = txn_seek(t, TABLE_LEASES, row_key_slice(&at), &row, &value);
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc; /* Here, a corrupt row is beyond the arc. */
}

/* ---- the command ---- */

static int doubt(struct apply_context *a, const struct lease_name *l, struct lease_value *v, bool doubted) {
    if ((v->doubted_ms != 0) == doubted) {
        return 0; /* Keep the stamp of the first doubt. */
    }
    v->doubted_ms = doubted ? a->stamp_ms : 0;
    int rc = lease_put(a, &l->space, l->lease, v);
    return rc ? rc : lease_add_effect(a, &l->space, l->lease, v);
}

static int leases(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct lease_name all[LEASES_MAX];
    uint32_t count = 0;
    uint64_t removed_bytes = 0;
    int rc = leases_decode(c->u.leases.leases, all, &count);
    CHECK(rc == 0); /* leases_valid has validated it. */
    if (c->u.leases.term != a->term) {
        r->status = ERR_STALE;
        return 0;
    }
    /* Stop before deleting too many keys at once. The next command ends the remaining leases. */
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct lease_value v = {0};
        rc = lease_get(a, &all[i].space, all[i].lease, &v);
        removed_bytes += v.bytes;
        if (a->changes > 0 && (a->changes + v.keys > SPACE_REMOVE_MAX || removed_bytes > SPACE_REMOVE_BYTES)) {
            break;
        }
        bool late = c->u.leases.verdict == LEASES_ENDED_LATE;
        bool ends = late || c->u.leases.verdict == LEASES_ENDED, held = false;
        if (rc == 0 && ends) {
            rc = machine_claim_lease(a, &all[i].space, all[i].lease, &held);
        }
        if (rc == 0 && held) {
            r->status = ERR_BUSY; /* The leader retries this lease; the others still end now. */
            continue;
        }
        if (rc == ERR_NOT_FOUND) {
            rc = ends ? lease_add_effect(a, &all[i].space, all[i].lease, NULL) : 0;
        } else if (rc == 0) {
            rc = ends ? machine_lease_expire(a, &all[i].space, all[i].lease, late)
                      : doubt(a, &all[i], &v, c->u.leases.verdict == LEASES_DOUBTED);
        }
    }
    return rc;
}

static const struct field leases_fields[] = {
    F_RANGE(struct command, u.leases.verdict, 0, LEASES_VERDICTS - 1), F_UINT(struct command, u.leases.term),
    F_BYTES(struct command, u.leases.leases.bytes, u.leases.leases.size, MACHINE_ROW_MAX)};

static bool leases_valid(const struct command *c) {
    return fields_are_leases(c->u.leases.leases);
}

bool machine_leases_belong(const struct machine_arc *arc, struct space_bytes leases) {
    struct lease_name all[LEASES_MAX];
    uint32_t count = 0;
    int rc = leases_decode(leases, all, &count);
    CHECK(rc == 0);
    for (uint32_t i = 0; i < count; i++) {
        if (!machine_arc_holds(arc, ring_position(&all[i].space))) {
            return false;
        }
    }
    return true;
}

static bool leases_belong(const struct machine_arc *arc, const struct command *c) {
    return machine_leases_belong(arc, c->u.leases.leases);
}

const struct command_row command_leases = {COMMAND_FIELDS(leases_fields), .valid = leases_valid,
                                           .belongs = leases_belong, .apply = leases,
                                           .traits = COMMAND_KEEPS_PRECEDENTS | COMMAND_OF_TXN};
