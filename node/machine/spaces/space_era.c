/* Keeps revisions rising across a rescue or a restore (I15). A rescue continues from one node's log, which may lack
 * entries whose revisions clients have seen. Each rescue therefore starts a new era, which forms the high bits of all
 * later revisions. Fencing tokens then still rise, and every space gets a new incarnation. A restore from a backup
 * starts an era above that of the old swarm. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/spaces/space_internal.h"

#define ERA_SHIFT 40 /* A group needs decades to reach 2^40 entries. */
#define ERA_MAX (MEMBERS_MAX + 1)

int space_era_decode(struct slice value, uint64_t *ret_era) {
    struct cbor_reader r;
    cbor_reader_init(&r, value.bytes, value.size);
    *ret_era = cbor_get_uint(&r, ERA_MAX);
    return cbor_finish(&r);
}

int space_revision_load(struct apply_context *a) {
    struct row_key key, last;
    struct slice value;
    uint64_t era = 0;
    machine_range(a->arc, &key, &last);
    int rc = apply_get_row(a, TABLE_SPACES, &key, &value);
    if (rc == 0 && space_era_decode(value, &era) != 0) {
        return ERR_CORRUPT;
    }
    a->revision = (era << ERA_SHIFT) + a->index;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int space_era_get(struct txn *t, const struct machine_arc *arc, uint64_t *ret_era) {
    struct row_key key, last;
    struct slice value;
    *ret_era = 0;
    machine_range(arc, &key, &last);
    int rc = txn_get(t, TABLE_SPACES, row_key_slice(&key), &value);
    if (rc == 0 && space_era_decode(value, ret_era) != 0) {
        return ERR_CORRUPT;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* A corrupt head is left unchanged: no other copy exists, and its space stays unreadable. */
static int reincarnate(struct apply_context *a, const struct digest *id) {
    struct space_head head;
    struct row_key key;
    int rc = space_head_get(a->t, id, &head);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND || apply_tolerates_corruption(a, rc) ? 0 : rc;
    }
    head.state.incarnation = head.state.revision = a->revision;
    schema_encode(&space_head_schema, &head, &a->row);
    space_key_of(id, SPACE_TAG_HEAD, &key);
    return apply_put_row(a, TABLE_SPACES, &key);
}

/* A repeat after an interrupted startup assigns new incarnations again. */
static int space_era(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key at, last;
    struct slice row;
    struct digest id;
    (void)r;
    machine_range(a->arc, &at, &last);
    cbor_put_uint(&a->row, c->u.era);
    int rc = apply_put_row(a, TABLE_SPACES, &at);
    rc = rc ? rc : space_revision_load(a);
    rc = rc ? rc : txn_next(a->t, TABLE_SPACES, row_key_slice(&at), &row, NULL);
    while (rc == 0 && row.size > sizeof(id.bytes) && machine_arc_holds(a->arc, get_u64(row.bytes))) {
        memcpy(id.bytes, row.bytes, sizeof(id.bytes));
        space_key_of(&id, SPACE_TAG_END, &at);
        rc = reincarnate(a, &id);
        rc = rc ? rc : txn_seek(a->t, TABLE_SPACES, row_key_slice(&at), &row, NULL);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int era_raise(struct apply_context *a, const struct command *c, struct command_result *r) {
    int rc = space_revision_load(a);
    return rc == 0 && c->u.era > (a->revision - a->index) >> ERA_SHIFT ? space_era(a, c, r) : rc;
}

static const struct field era_fields[] = {F_UINT(struct command, u.era)};

static bool era_valid(const struct command *c) {
    return c->u.era <= ERA_MAX;
}

static bool era_belongs(const struct machine_arc *arc, const struct command *c) {
    (void)c;
    return !arc->root;
}

const struct command_row command_space_era = {COMMAND_FIELDS(era_fields), .valid = era_valid, .belongs = era_belongs,
                                              .apply = space_era, .traits = COMMAND_OFFLINE};
const struct command_row command_era_raise = {COMMAND_FIELDS(era_fields), .valid = era_valid, .belongs = era_belongs,
                                              .apply = era_raise};
