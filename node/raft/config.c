/* Configurations: validation, quorums and encoding. */
#include <string.h>

#include "crypto/majority.h"
#include "node/base/codec.h"
#include "node/raft/raft_internal.h"

#define CONFIG_ITEMS 2  /* next id, replicas */
#define REPLICA_ITEMS 3 /* id, node, flags */
#define FLAG_KEPT 8     /* encodes `is_kept` beside the bits of enum raft_membership */

static unsigned voter_flags(const struct raft_replica *row) {
    return row->flags & (RAFT_VOTER | RAFT_VOTER_OLD);
}

bool raft_config_joint(const struct raft_config *c) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].flags & RAFT_VOTER_OLD) {
            return true;
        }
    }
    return false;
}

int raft_config_row(const struct raft_config *c, uint64_t id) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].id == id) {
            return (int)i;
        }
    }
    return -1;
}

const struct raft_replica *raft_config_find(const struct raft_config *c, uint64_t id) {
    int row = raft_config_row(c, id);
    return row < 0 ? NULL : &c->replicas[row];
}

const struct raft_replica *raft_config_find_node(const struct raft_config *c, uint32_t node) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].node == node) {
            return &c->replicas[i];
        }
    }
    return NULL;
}

bool raft_config_voter(const struct raft_config *c, uint64_t id) {
    const struct raft_replica *row = raft_config_find(c, id);
    return row && voter_flags(row) != 0;
}

bool raft_config_only_voter(const struct raft_config *c, uint64_t id) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].id != id && voter_flags(&c->replicas[i]) != 0) {
            return false;
        }
    }
    return raft_config_voter(c, id);
}

/* A learner does not vote in the new half, but may still be a voter in the old one. */
static bool flags_sane(unsigned flags) {
    return flags == RAFT_VOTER || flags == RAFT_VOTER_OLD || flags == (RAFT_VOTER | RAFT_VOTER_OLD) ||
           flags == RAFT_LEARNER || flags == (RAFT_LEARNER | RAFT_VOTER_OLD);
}

int raft_config_check(const struct raft_config *c) {
    if (c->count > RAFT_REPLICAS_MAX) {
        return ERR_INVALID;
    }
    bool voter = false;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if (row->id == 0 || row->id >= c->next_id || !flags_sane(row->flags)) {
            return ERR_INVALID;
        }
        if (row->is_kept && !(row->flags & RAFT_LEARNER)) {
            return ERR_INVALID;
        }
        for (uint32_t k = 0; k < i; k++) {
            if (c->replicas[k].id == row->id || c->replicas[k].node == row->node) {
                return ERR_INVALID;
            }
        }
        if (row->flags & RAFT_VOTER) {
            voter = true;
        }
    }
    if (!voter) {
        return ERR_INVALID;
    }
    return 0;
}

struct raft_half raft_config_half(const struct raft_config *c, unsigned flag) {
    struct raft_half half;
    CHECK(flag == RAFT_VOTER || flag == RAFT_VOTER_OLD);
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    half.count = 0;
    for (const struct raft_replica *row = c->replicas; row < c->replicas + c->count; row++) {
        if (row->flags & flag) {
            half.rows[half.count] = row;
            half.nodes[half.count++] = row->node;
        }
    }
    return half;
}

bool raft_config_sole_survivor(const struct raft_config *c, unsigned flag, uint64_t tombstoned) {
    unsigned voters = 0;
    bool found = false;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].flags & flag) {
            voters++;
            if (tombstoned != 0 && c->replicas[i].id == tombstoned) {
                found = true;
            }
        }
    }
    return voters == 2 && found;
}

/* Returns whether `has` holds for a majority of the voters with `flag`. If there are two and one is tombstoned, that
 * one counts as agreeing: it can never vote again, and the other could not form a majority without it. */
static bool half_quorum(const struct raft_config *c, unsigned flag, uint64_t tombstoned,
                        bool (*has)(void *ctx, uint64_t id), void *ctx) {
    bool alone = raft_config_sole_survivor(c, flag, tombstoned);
    unsigned voters = 0;
    unsigned held = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].flags & flag) {
            voters++;
            if ((alone && c->replicas[i].id == tombstoned) || has(ctx, c->replicas[i].id)) {
                held++;
            }
        }
    }
    return is_majority(held, voters);
}

bool raft_config_quorum_without(const struct raft_config *c, uint64_t tombstoned, bool (*has)(void *ctx, uint64_t id),
                                void *ctx) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    if (!half_quorum(c, RAFT_VOTER, tombstoned, has, ctx)) {
        return false;
    }
    return !raft_config_joint(c) || half_quorum(c, RAFT_VOTER_OLD, tombstoned, has, ctx);
}

bool raft_config_quorum(const struct raft_config *c, bool (*has)(void *ctx, uint64_t id), void *ctx) {
    return raft_config_quorum_without(c, 0, has, ctx);
}

void raft_config_encode(const struct raft_config *c, struct buf *out) {
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    cbor_put_array(out, CONFIG_ITEMS);
    cbor_put_uint(out, c->next_id);
    cbor_put_array(out, c->count);
    for (uint32_t i = 0; i < c->count; i++) {
        cbor_put_array(out, REPLICA_ITEMS);
        cbor_put_uint(out, c->replicas[i].id);
        cbor_put_uint(out, c->replicas[i].node);
        cbor_put_uint(out, c->replicas[i].flags | (c->replicas[i].is_kept ? FLAG_KEPT : 0));
    }
}

int raft_config_decode(const uint8_t *bytes, size_t size, uint64_t index, struct raft_config *out) {
    struct raft_config c = {.index = index};
    struct cbor_reader reader;
    cbor_reader_init(&reader, bytes, size);
    cbor_expect_array(&reader, CONFIG_ITEMS);
    c.next_id = cbor_get_uint(&reader, UINT64_MAX);
    c.count = (uint32_t)cbor_get_array(&reader, RAFT_REPLICAS_MAX);
    CHECK(c.count <= RAFT_REPLICAS_MAX);
    for (uint32_t i = 0; i < c.count && reader.error == 0; i++) {
        cbor_expect_array(&reader, REPLICA_ITEMS);
        c.replicas[i].id = cbor_get_uint(&reader, UINT64_MAX);
        c.replicas[i].node = (uint32_t)cbor_get_uint(&reader, UINT32_MAX);
        const uint64_t flags = cbor_get_uint(&reader, UINT8_MAX);
        c.replicas[i].flags = (uint8_t)(flags & ~(uint64_t)FLAG_KEPT);
        c.replicas[i].is_kept = flags & FLAG_KEPT;
    }
    TRY(cbor_finish(&reader));
    if (c.count > 0) {
        TRY(raft_config_check(&c));
    }
    *out = c;
    return 0;
}

int raft_config_from_entry(const struct raft_entry *entry, struct raft_config *out) {
    CHECK(entry->kind == RAFT_ENTRY_CONFIG);
    struct raft_config c;
    TRY(raft_config_decode(entry->data, entry->size, entry->index, &c));
    if (c.count == 0) {
        return ERR_INVALID;
    }
    *out = c;
    return 0;
}

/* The replicas of `a` that carry flag_a are exactly those of `b` that carry flag_b. */
static bool same_voters(const struct raft_config *a, unsigned flag_a, const struct raft_config *b, unsigned flag_b) {
    unsigned in_a = 0;
    unsigned in_b = 0;
    for (uint32_t i = 0; i < b->count; i++) {
        if (b->replicas[i].flags & flag_b) {
            in_b++;
        }
    }
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->replicas[i].flags & flag_a) {
            const struct raft_replica *other = raft_config_find(b, a->replicas[i].id);
            if (!other || !(other->flags & flag_b)) {
                return false;
            }
            in_a++;
        }
    }
    return in_a == in_b;
}

int raft_config_check_change(const struct raft_config *from, const struct raft_config *to) {
    CHECK(!raft_config_joint(from));
    if (raft_config_check(to) != 0 || to->next_id < from->next_id) {
        return ERR_INVALID;
    }
    for (uint32_t i = 0; i < to->count; i++) {
        const struct raft_replica *row = &to->replicas[i];
        const struct raft_replica *before = raft_config_find(from, row->id);
        bool changes_node = before && before->node != row->node;
        bool reuses_id = !before && row->id < from->next_id;
        if (changes_node || reuses_id) {
            return ERR_INVALID;
        }
    }
    unsigned old_half = raft_config_joint(to) ? RAFT_VOTER_OLD : RAFT_VOTER;
    if (!same_voters(from, RAFT_VOTER, to, old_half)) {
        return ERR_INVALID;
    }
    return 0;
}

void raft_config_leave(const struct raft_config *joint, struct raft_config *out) {
    CHECK(raft_config_joint(joint));
    struct raft_config c = {.next_id = joint->next_id};
    for (uint32_t i = 0; i < joint->count; i++) {
        struct raft_replica row = joint->replicas[i];
        row.flags &= (uint8_t)~RAFT_VOTER_OLD;
        if (row.flags != 0) {
            c.replicas[c.count++] = row;
        }
    }
    CHECK(raft_config_check(&c) == 0);
    *out = c;
}
