/* Applying one command: what the files of this folder share while it runs. Private to this folder.
 *
 * Every handler decides first and writes afterwards, so that a refused command leaves nothing behind. Their returned
 * errors are of the storage only; what the command deserves is r->status. */
#ifndef SHOAL_MACHINE_APPLY_H
#define SHOAL_MACHINE_APPLY_H

#include "node/machine/rows_internal.h"

struct applying {
    struct txn *t;
    const struct machine_arc *arc;
    uint64_t stamp_ms, wall_ms; /* struct machine_time */
    uint64_t index, term;       /* of the entry */
    uint64_t config_index;      /* struct machine_place */
    uint64_t revision;          /* that it gives to spaces; see space_revision_load */
    uint32_t changes;           /* of keys, in all spaces */
    /* Of a command that is part of a transaction over several groups: */
    bool joint;    /* what does not hold refuses it; */
    bool prepares; /* nothing is to be written yet; */
    bool decided;  /* it was prepared, and nothing can refuse it any more */
    struct machine_effects *effects;
    struct buf row;             /* a value on its way to the table */
    struct client_value client; /* of a command that is to be answered once: as it was before it */
};

/* Reads a row; ERR_NOT_FOUND is an answer here, not an error of the storage. */
int applying_get(struct applying *a, enum txn_table table, const struct row_key *key, struct slice *ret_value);
/* A row that was read is damaged, and nobody else has it: so the command goes on without what it held. */
bool applying_alone(const struct applying *a, int status);
/* Writes what lies in a->row, then clears it. */
int applying_put_row(struct applying *a, enum txn_table table, const struct row_key *key);
/* Deletes a row that may be absent. */
int applying_del(struct applying *a, enum txn_table table, const struct row_key *key);
int applying_effect(struct applying *a, enum machine_effect_kind kind, const struct digest *d, const struct version *v);

typedef int machine_handler(struct applying *a, const struct command *c, struct command_result *r);

/* root.c: when a member was admitted that has not come up yet; written then, and gone with that state. */
int machine_joined_put(struct applying *a, uint32_t node);
int machine_joined_get(struct applying *a, uint32_t node, uint64_t *ret_stamp_ms);

/* root_settings.c: of members that are not gone, another one has the name. */
int machine_name_taken(struct applying *a, const char *name, uint32_t except, bool *ret_taken);
/* What a member says of itself, `row`, gets the settings that the table has. Those that it has not are taken from the
 * row: it is the member's first. */
int machine_settings_keep(struct applying *a, const struct member *now, struct member *row);

/* tickets.c: all that the member made. */
int machine_tickets_revoke(struct applying *a, uint32_t by);
int machine_tickets_revoke_of_client(struct applying *a, const uint8_t creator[ACCESS_KEY_SIZE]);
int machine_tickets_clear(struct applying *a); /* whoever made them */

/* fence.c: whether a writer with this token may write under the name: ERR_STALE, a later one was here; ERR_IN_USE: it
 * is guarded by another lock. And that he did. */
int machine_fence_check(struct applying *a, const struct name *n, const struct fence *f, int *ret_status);
int machine_fence_see(struct applying *a, const struct name *n, const struct fence *f);
int fence_row_check(struct slice value);

/* joint.c: the commands TXN_PREPARE, TXN_DECIDE and TXN_RESOLVE, which have others in them. */
int machine_joint(struct applying *a, const struct command *c, struct command_result *r);

/* claims.c: r->status is ERR_BUSY when a transaction over several groups holds what is claimed; its answer says which.
 */
struct claims;
int machine_has_txns(struct txn *t, const struct machine_arc *arc, bool *ret_has); /* any in the arc */
int machine_claim(struct applying *a, const struct claims *mine, struct command_result *r);
/* The same of a lease and all keys that go with it, without the answer. */
int machine_claim_lease(struct applying *a, const struct digest *space, uint64_t lease, bool *ret_held);

/* outbox.c: the chunks of a version that is no longer under its name. */
int machine_outbox_add(struct applying *a, const struct name *n, const struct version *v, struct slice chunks);

/* pins.c */
int machine_pins_clear(struct applying *a, uint64_t position, const struct version *v);

/* bucket.c: what there is in the shard that a name is in, or a shard by its number. It is counted as it changes; when
 * nothing was counted yet, from all that is there. */
struct shard_bucket {
    struct row_key key;
    struct bucket_value value;
    bool unsure; /* something went of which nobody knows how much it was */
};
int machine_shard_get(struct applying *a, const char *bucket, size_t size, unsigned shard, struct shard_bucket *out);
int machine_shard_of(struct applying *a, const struct name *n, struct shard_bucket *out);
int machine_shard_put(struct applying *a, struct shard_bucket *s);
/* To and from a count that a damaged row may have left too low. */
void machine_count_less(uint64_t *count, uint64_t by);

/* past.c: versions that are kept for undo. `row` is what lies under the name, and `head` points into it. */
int machine_past_add(struct applying *a, const struct name *n, struct slice row, const struct name_head *head,
                     struct shard_bucket *s);
/* Whether one is kept whose time is not over. */
int machine_past_holds(struct applying *a, const struct name *n, const struct shard_bucket *s, bool *ret_holds);
/* It is kept no more, and its chunks are to be released; or somebody takes them with the row. */
int machine_past_forget(struct applying *a, const struct name *n, const struct row_key *key, struct shard_bucket *s);
int machine_past_take(struct applying *a, const struct name *n, const struct row_key *key, struct shard_bucket *s,
                      struct buf *ret_row);
/* All of the name; to be looked at before anything is changed, for one of them may be damaged. */
int machine_past_look(struct applying *a, const struct name *n, struct shard_bucket *s);
int machine_past_clear(struct applying *a, const struct name *n, struct shard_bucket *s);

/* version_remove.c: NAME_RM with a version. */
int machine_remove_version(struct applying *a, const struct command *c, struct command_result *r);

/* clients.c: exactly once, after Lee et al., "Implementing Linearizability at Large Scale and Low Latency" (RIFL),
 * SOSP 2015, §3. *ret_known: the command was seen before and its answer is in `result`. */
int machine_client_recall(struct applying *a, const struct command *c, struct buf *result, bool *ret_known);
int machine_client_record(struct applying *a, const struct command *c, struct slice answer);

/* root.c: ERR_NOT_FOUND before ROOT_INIT. */
int machine_root_get(struct applying *a, struct root_value *out);
int machine_root_put(struct applying *a, const struct root_value *v);
int machine_member_get(struct applying *a, uint32_t node, struct member *out);
/* Writes the row in a new epoch, and the settings with it. */
int machine_member_put(struct applying *a, struct root_value *root, struct member *row);
/* All rows of members, until `goes_on` says no. The table is bounded, and what needs this is rare: a walk costs less
 * than indexes that could disagree. */
int machine_members_walk(struct applying *a, bool (*goes_on)(void *ctx, const struct member *row), void *ctx);
/* tickets.c */
int machine_ticket_get(struct applying *a, const uint8_t id[TICKET_ID_SIZE], struct ticket_value *out);
int machine_ticket_put(struct applying *a, const uint8_t id[TICKET_ID_SIZE], const struct ticket_value *v);

#endif
