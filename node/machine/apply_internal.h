/* The context in which one command is applied, and the helpers that the command handlers share.
 *
 * Every handler validates first and writes afterwards, so a refused command changes nothing. A handler returns only
 * storage errors; the command's own outcome goes into result->status. */
#ifndef SHOAL_MACHINE_APPLY_H
#define SHOAL_MACHINE_APPLY_H

#include "node/machine/rows/rows_internal.h"

/* A command runs by itself, or embedded in one phase of a cross-group transaction, where a failed comparison refuses
 * it. Only participant.c leaves APPLY_STANDALONE, for the length of one handler. */
enum apply_phase {
    APPLY_STANDALONE,
    APPLY_PREPARE, /* Validate, but write nothing. */
    APPLY_DECIDE,  /* Validate and write. The outcome decides the transaction. */
    APPLY_COMMIT   /* The command was prepared, and must not be refused now. */
};

struct apply_context {
    struct txn *txn;
    const struct machine_arc *arc;
    uint64_t stamp_ms, wall_ms; /* See struct machine_time. */
    uint64_t index, term;       /* Of the log entry. */
    uint64_t config_index;      /* See struct machine_place. */
    bool may_thin;              /* See struct machine_place. */
    uint64_t revision;          /* The revision that the command gives to spaces; see space_revision_load. */
    uint32_t changes;           /* Number of keys changed so far, in all spaces. */
    enum apply_phase phase;
    struct machine_effects *effects;
    struct buf row;             /* Scratch buffer for the next row value. */
    struct client_value client; /* For an exactly-once command: its client's row before the command. */
};

/* Reads a row. ERR_NOT_FOUND is a normal result here, not a storage error. */
int apply_get_row(struct apply_context *context, enum txn_table table, const struct row_key *key,
                  struct slice *ret_value);
/* Returns whether `status` means a corrupt row of which no other replica has a copy. The command then continues without
 * that row's content, and has VERDICT_CORRUPT. */
bool apply_tolerates_corruption(const struct apply_context *context, int status);
/* Returns 0 for such a status, and any other status unchanged. */
int apply_ignore_corruption(const struct apply_context *context, int status);
/* Writes context->row as the row's value, and clears the buffer. */
int apply_put_row(struct apply_context *context, enum txn_table table, const struct row_key *key);
/* Deletes a row that may be absent. */
int apply_del_row(struct apply_context *context, enum txn_table table, const struct row_key *key);
int apply_add_effect(struct apply_context *context, enum machine_effect_kind kind, const struct digest *digest,
                     const struct version *version);
int apply_name_effect(struct apply_context *context, const struct name *name); /* Sets the name of the last effect. */
/* Notes a change in the partition of `name`. Every change of a current version needs a note (change_notes.h). */
void apply_note(struct apply_context *context, const struct name *name, struct changed_row row);
void apply_note_name(struct apply_context *context, const struct name *name);

typedef int machine_handler(struct apply_context *context, const struct command *command,
                            struct command_result *result);

/* root.c: the admission stamp of a joining member. The row is deleted when the member leaves that state. */
int machine_joined_put(struct apply_context *context, uint32_t node);
int machine_joined_get(struct apply_context *context, uint32_t node, uint64_t *ret_stamp_ms);

/* root_settings.c: checks whether a member other than `except`, and not gone, has the name. */
int machine_name_taken(struct apply_context *context, const char *name, uint32_t except, bool *ret_taken);
/* Copies the settings of the stored row `now` into `row`, which the member itself sent. On the member's first report,
 * the name and the space allowance come from `row` if they are not set yet. */
int machine_settings_keep(struct apply_context *context, const struct member *now, struct member *row);

/* root_place.c: sets the seed and the bound in the row of a member that comes up for the first time. */
int machine_place_assign(struct apply_context *context, const struct root_value *root, struct member *row);

/* tickets.c: these delete the tickets that a member or a remote client created. */
int machine_tickets_revoke(struct apply_context *context, uint32_t by);
int machine_tickets_revoke_of_client(struct apply_context *context, const uint8_t creator[ACCESS_KEY_SIZE]);
int machine_tickets_clear(struct apply_context *context); /* Deletes all tickets. */

/* fence.c: machine_fence_check sets *ret_status to 0 if a writer with this token may change the name. Otherwise it is
 * ERR_STALE (the name has seen a higher token), ERR_IN_USE (another lock guards it) or ERR_REFUSED (the name is fenced
 * and the writer has no token). machine_fence_see records the token after the write. */
int machine_fence_check(struct apply_context *context, const struct name *name, const struct fence *fence,
                        int *ret_status);
int machine_fence_see(struct apply_context *context, const struct name *name, const struct fence *fence);
int fence_row_check(struct slice value);

/* participant.c: applies TXN_PREPARE, TXN_DECIDE and TXN_RESOLVE, which run an embedded command. */
int machine_two_phase(struct apply_context *context, const struct command *command, struct command_result *result);

/* claims.c: machine_claim sets result->status to ERR_BUSY if a prepared cross-group transaction conflicts with the
 * claims. result->response then holds that transaction's intent. */
struct claims;
/* Whether the arc has any row in the table. */
int machine_has_rows(struct txn *txn, const struct machine_arc *arc, enum txn_table table, bool *ret_has);
int machine_claim(struct apply_context *context, const struct claims *mine, struct command_result *result);
/* Checks whether a prepared transaction conflicts with ending a lease and deleting its keys. */
int machine_claim_lease(struct apply_context *context, const struct digest *space, uint64_t lease, bool *ret_held);

/* version_settle.c: the checks before a version with chunks is stored (I7). */
int machine_version_close(struct apply_context *context, const struct name *name, const struct version *version,
                          bool *ret_closed);
bool machine_version_is_late(const struct apply_context *context, uint64_t since_ms);
/* Deletes expired rows among the next few in ABORTED. */
int machine_aborted_forget(struct apply_context *context, const struct row_key *from);

/* arc_rescue.c: whether a rescue may have lost references that were added at this wall time. */
int machine_put_is_void(const struct apply_context *context, uint64_t since_ms, bool *ret_void);

/* outbox.c: queues the release of the chunks of a version that is no longer stored. */
int machine_outbox_add(struct apply_context *context, const struct name *name, const struct version *version,
                       struct slice chunks);

/* pins.c */
int machine_pins_clear(struct apply_context *context, uint64_t position, const struct version *version);

/* bucket.c: the settings and counts of one bucket partition, selected by number or by a name in it. Commands update the
 * counts incrementally. A partition without a row is counted from its files. */
struct bucket_partition {
    struct row_key key;
    struct bucket_value value;
    bool unsure;            /* A row of unknown size was removed, so machine_partition_put must recount. */
    struct feed_state feed; /* Only machine_partition_of sets it, and only `started` and `count`. */
    unsigned feed_kinds;    /* Likewise: the kinds of change that the feed records for the name. */
};
int machine_partition_get(struct apply_context *context, const char *bucket, size_t size, unsigned partition,
                          struct bucket_partition *out);
int machine_partition_of(struct apply_context *context, const struct name *name, struct bucket_partition *out);
int machine_partition_put(struct apply_context *context, struct bucket_partition *partition);
int machine_partition_recount(struct apply_context *context, struct bucket_partition *partition); /* Only reads. */
/* Subtracts without going below 0, because corruption may have left the count too low. */
void machine_count_subtract(uint64_t *count, uint64_t by);

/* kind.c: reads only the kind. A corrupt row of the bucket counts as one without encryption, so that it does not make
 * the files unreadable (I18). */
int machine_kind_get(struct txn *txn, const char *bucket, size_t size, unsigned partition, struct bucket_kind *out);
/* Sets *ret_status to 0 if the name's bucket keeps its files in NAMES, or else to the refusal. */
int machine_flat_check(struct txn *txn, const struct name *name, int *ret_status);
int machine_layout_get(struct txn *txn, const struct row_key *partition, struct bucket_kind *kind);

/* undo.c: keeps a version for undo. `row` is its value in NAMES, and `head` points into it. */
int machine_old_versions_add(struct apply_context *context, const struct name *name, struct slice row,
                             const struct name_head *head, bool keeps_history, struct bucket_partition *partition);
/* Emits EFFECT_EXPIRY, for any name. Every command that can make a version expire earlier must call this. */
int machine_old_versions_announce(struct apply_context *context, uint64_t expires_ms);
/* Checks whether the name has an undo version that has not expired, counting only the first hour of history. */
int machine_old_versions_holds(struct apply_context *context, const struct name *file,
                               const struct bucket_partition *partition, bool *ret_holds);
/* These delete an undo version. The first releases its chunks; the second passes the row and its chunks to the
 * caller. */
int machine_old_versions_forget(struct apply_context *context, const struct name *name, const struct row_key *key,
                                struct bucket_partition *partition);
int machine_old_versions_take(struct apply_context *context, const struct name *name, const struct row_key *key,
                              struct bucket_partition *partition, struct buf *ret_row);
/* machine_old_versions_clear deletes the undo versions of a name. Call machine_old_versions_check before the command's
 * first write, to find corrupt rows in time. */
enum undo_clearing { CLEAR_ALL, CLEAR_UNTIL_HISTORY };
int machine_old_versions_check(struct apply_context *context, const struct name *name, enum undo_clearing clearing,
                               struct bucket_partition *partition);
int machine_old_versions_clear(struct apply_context *context, const struct name *name, enum undo_clearing clearing,
                               struct bucket_partition *partition);
/* Whether the partition has any old version. */
int machine_old_versions_exist(struct apply_context *context, const struct bucket_partition *partition,
                               bool *ret_exist);
/* Deletes some undo versions of a partition that has no retained ones. */
int machine_old_versions_erase(struct apply_context *context, struct bucket_partition *partition, bool *ret_more);

/* version_remove.c: NAME_RM with a version. */
int machine_remove_version(struct apply_context *context, const struct command *command, struct command_result *result);

/* clients.c: exactly-once execution, after Lee et al., "Implementing Linearizability at Large Scale and Low Latency"
 * (RIFL), SOSP 2015, §3. If *ret_known is set, the command is a repeat, and its result was appended to `result`. */
int machine_client_recall(struct apply_context *context, const struct command *command, struct buf *result,
                          bool *ret_known);
int machine_client_record(struct apply_context *context, const struct command *command, struct slice response);

/* root.c: machine_root_get returns ERR_NOT_FOUND before ROOT_INIT. */
int machine_root_get(struct apply_context *context, struct root_value *out);
/* Begins a command that needs a founded swarm. Reads the root row and sets result->epoch, or refuses the command with
 * ERR_NOT_FOUND in result->status. */
int machine_root_begin(struct apply_context *context, struct root_value *out, struct command_result *result);
int machine_root_put(struct apply_context *context, const struct root_value *root);
int machine_member_get(struct apply_context *context, uint32_t node, struct member *out);
/* Raises the epoch, and writes both the member's row and `root`. */
int machine_member_put(struct apply_context *context, struct root_value *root, struct member *row);
/* Visits the members until `goes_on` returns false. The table is bounded and searches are rare, so a scan is preferable
 * to indexes that could become inconsistent. */
int machine_members_walk(struct apply_context *context, bool (*goes_on)(void *ctx, const struct member *row),
                         void *ctx);
/* tickets.c */
int machine_ticket_get(struct apply_context *context, const uint8_t id[TICKET_ID_SIZE], struct ticket_value *out);
int machine_ticket_put(struct apply_context *context, const uint8_t id[TICKET_ID_SIZE],
                       const struct ticket_value *ticket);

#endif
