/* The state machine of a group: commands applied to a transaction. Pure over struct txn: the same bytes in the same
 * order give the same tables on every replica, byte for byte. Time is the leader's stamp in the entry.
 *
 * Tables of an arc have keys that begin with the ring position (8 bytes, big-endian), so an arc is a contiguous range:
 *
 *   NAMES    position of (bucket, shard), bucket length (1), bucket, key -> name_row
 *            (a key over NAME_INDEX_KEY bytes is cut there and followed by its digest; ties are ordered by whole key)
 *   REFS     chunk digest (32), version (16)                             -> size, pending, stamp, name [, coded index]
 *   OUTBOX   position of the name, version                               -> name, chunks whose ref_del is to be driven
 *   ABORTED  position of the name, version                               -> stamp, or until when it is being written
 *            chunk digest, 'm'; first position of the arc                -> the chunk's mark; the counts of marks
 *   PAST     as NAMES, 0, when it ended (counted down), version          -> name_row
 *   BUCKETS  position of (bucket, shard), bucket length (1), bucket      -> settings, counts
 *   SPACES   digest of a space, ...                                      -> see space_internal.h
 *   LEASES   digest of a space, lease [, key]                            -> how long it lasts; keys that go with it
 *   FENCES   as NAMES                                                    -> the highest token of a lock, and which lock
 *   TXNS     position, what it is, transaction, part                     -> commands that wait for decisions; decisions
 *   CLIENTS  first position of the arc, client [, seq]                   -> ack_below, stamp | first answer
 *
 * Table ROOT belongs to the root group as a whole, its exactly-once rows included. */
#ifndef SHOAL_MACHINE_H
#define SHOAL_MACHINE_H

#include "node/machine/command.h"
#include "node/store/txn.h"

#define NAME_INDEX_KEY 400

struct machine_arc {
    bool root;            /* the root group: table ROOT, no arc */
    uint64_t first, last; /* positions, inclusive; unused for the root */
};

struct machine_place {
    uint64_t index, term;  /* of the entry in the group's log: the index rises with every command */
    uint64_t config_index; /* of the configuration in force there */
};

enum machine_effect_kind {
    EFFECT_REF_ADDED,      /* digest, version: this replica must hold the chunk */
    EFFECT_CHUNK_DROPPED,  /* digest: no reference is left */
    EFFECT_CHUNK_MARKED,   /* digest: this replica may replace its copy with a shard */
    EFFECT_CHUNK_UNMARKED, /* digest: this replica needs a whole copy again */
    EFFECT_OUTBOX,         /* version: the leader has removals to drive */
    EFFECT_ROOT,           /* the member table or the settings changed */
    EFFECT_SPACE,          /* digest: something changed in this space */
    EFFECT_LEASE, /* digest: of a space. version: a lease (8), and for how long (8): 0, it has ended; EFFECT_DOUBTED */
    EFFECT_TXN    /* a transaction over several groups waits for something */
};
#define EFFECT_DOUBTED (UINT64_C(1) << 63)
struct machine_effect {
    enum machine_effect_kind kind;
    uint64_t index; /* of its entry */
    struct digest digest;
    struct version version;
};
/* What one transaction may gather: the caller commits before the next command could pass it. One command gives at most
 * MACHINE_EFFECTS_COMMAND_MAX. */
#define MACHINE_EFFECTS_MAX (1u << 20)
#define MACHINE_EFFECTS_COMMAND_MAX (2 * COMMAND_CHUNKS_MAX)
struct machine_effects {
    struct machine_effect *items;
    size_t count, capacity;
    bool alone; /* the caller's: nobody else has the state; see machine_apply */
};
void machine_effects_release(struct machine_effects *e);

/* When a command happens, as its leader says in the entry (node/groups/stamps.c). Whatever lasts, or is to be forgotten
 * some day, goes by the stamp; the wall clock, which may jump, is for people to read. */
struct machine_time {
    uint64_t stamp_ms; /* the group's own time: never goes backwards, and means nothing outside of the group */
    uint64_t wall_ms;  /* since 1970 */
};

/* Applies one command; its answer (command_result) is appended to
 * result. A command that cannot be decoded, or does not belong to this arc, gets ERR_INVALID as its *answer* on every
 * replica alike. Returned errors are of the storage only: the caller must abort the transaction and stop. ERR_DAMAGED,
 * and ERR_CORRUPT of a row: one that was needed is not what was written; the command may have been applied in part, and
 * may be applied again. Where nobody else has the state (effects->alone), these are answers: a command that says all
 * there is to say of the damaged row takes its place, any other is answered ERR_DAMAGED. */
int machine_apply(struct txn *t, const struct machine_arc *arc, struct machine_time at, struct machine_place in,
                  const uint8_t *command, size_t size, struct buf *result, struct machine_effects *effects);
/* Before a command whose leader does not know for sure how long it was since the one before, for want of any clock that
 * ran meanwhile: leases that are doubted have their whole time again, for none ends early. Errors as of
 * machine_apply; alone: those that are damaged are left out. */
int machine_restamp(struct txn *t, const struct machine_arc *arc, uint64_t stamp_ms, bool alone);
/* Whether the answer that machine_apply will give does not depend on the state: then it is appended to result. For the
 * first attempt of a command only: a repeat is answered like the first time. */
bool machine_known_answer(const struct machine_arc *arc, struct machine_time at, const uint8_t *command, size_t size,
                          struct buf *result);
/* Answers a query into out; ERR_INVALID for one that cannot be decoded or is outside the arc; storage errors. Absence
 * and the like are inside the answer: every answer begins with a status (QUERY_NAME, QUERY_REF: [status, row?]). */
int machine_query(struct txn *t, const struct machine_arc *arc, const uint8_t *query, size_t size, struct buf *out);
/* The same for a replica whose last applied entry has the time `applied`. Only QUERY_PAST_TIMES needs that, to convert
 * the group's time to the wall clock. */
int machine_query_at(struct txn *t, const struct machine_arc *arc, struct machine_time applied, const uint8_t *query,
                     size_t size, struct buf *out);
/* Whether something in the arc refuses commands, or makes them wait, that nothing else would: a transaction over
 * several groups, or a lock that guards a name. Then no answer is known before it is applied. Errors of the storage. */
int machine_has_holds(struct txn *t, const struct machine_arc *arc, bool *ret_has);
/* Whether one is about to change what the query asks for: ERR_BUSY. It may be decided already, so what is there now
 * would be no linearizable answer. */
int machine_query_waits(struct txn *t, const struct machine_arc *arc, const uint8_t *query, size_t size);
/* Reads the [status, row?] of QUERY_NAME: the status, and the row when 0. */
int machine_name_answer(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out);
/* Reads the [status] of QUERY_REF and QUERY_USED: that status, or ERR_PROTOCOL. */
int machine_status_answer(const uint8_t *bytes, size_t size);

/* ---- snapshots: the arc's ranges as pieces --------------------------------------------------------------------- */

#define MACHINE_PIECE_MAX (512 * 1024)

struct machine_cursor {
    enum txn_table table;
    uint8_t key[TXN_KEY_MAX];
    size_t key_size; /* last key exported; 0: start of the table's range */
    bool started, done;
};
void machine_cursor_init(struct machine_cursor *c);
/* Appends the next rows to out until about max_bytes; c->done after the last one. */
int machine_export(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c, size_t max_bytes,
                   struct buf *out);
/* Moves the cursor past the row at which machine_export returned ERR_DAMAGED. */
int machine_export_skip(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c);
/* Puts a piece from a peer into the STAGE table of `group`; rows outside the arc or malformed: ERR_PROTOCOL, nothing
 * written is ever installed. */
int machine_stage(struct txn *t, uint32_t group, const struct machine_arc *arc, const uint8_t *piece, size_t size);
int machine_stage_clear(struct txn *t, uint32_t group);
/* The staged rows become the arc's state, in this one transaction; the stage is empty afterwards. */
int machine_install(struct txn *t, uint32_t group, const struct machine_arc *arc);
int machine_wipe(struct txn *t, const struct machine_arc *arc);
/* The same in parts: the rows behind the cursor, about max_bytes of them, go into the sum, which begins as zeros. All
 * of them, when c->done. */
int machine_digest_some(struct txn *t, const struct machine_arc *arc, struct machine_cursor *c, size_t max_bytes,
                        struct digest *sum);
/* Digest of every row of the arc, all tables, in order. */
int machine_digest(struct txn *t, const struct machine_arc *arc, struct digest *out);

#endif
