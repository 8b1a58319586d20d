/* A group's replicated state machine. It is a pure function over struct txn: the same commands in the same order
 * produce byte-identical tables on every replica. Its only source of time is the leader's stamp in each entry.
 *
 * Every key in an arc's tables begins with the ring position (8 bytes, big-endian), so an arc is a contiguous range.
 * README.md has the full layouts.
 *
 *   NAMES    position of the bucket partition, bucket length (1), bucket, key  -> name_row
 *            (a key over NAME_INDEX_KEY bytes is cut there, and followed by its digest)
 *   REFS     chunk digest (32), version (16)                  -> size, pending, stamp, name [, coded index]
 *   OUTBOX   position of the name, version                    -> name, chunks that still need a REF_DEL
 *   ABORTED  position of the name, version                    -> stamp of the abort, or the writer's deadline
 *            chunk digest, 'm'; first position of the arc     -> the chunk's mark; the counts of marks
 *   PAST     as NAMES, 0, end time (descending), version      -> name_row
 *   BUCKETS  position of the partition, bucket length, bucket -> settings, counts
 *            first position of the arc, tag, ...              -> the feeds of buckets
 *   SPACES   digest of a space, ...                           -> see space_internal.h
 *   LEASES   digest of a space, lease [, key]                 -> the lease's duration; an attached key
 *   FENCES   as NAMES                                         -> a lock, and its highest token
 *   TXNS     position, tag, transaction, part                 -> intents and decisions
 *   FS       as BUCKETS, tag, ...                             -> see fs/README.md
 *   CLIENTS  first position of the arc, client [, seq]        -> ack_below and stamp; a stored result
 *
 * The whole table ROOT belongs to the root group, and includes that group's exactly-once rows. */
#ifndef SHOAL_MACHINE_H
#define SHOAL_MACHINE_H

#include "node/machine/command.h"
#include "node/store/txn.h"

#define NAME_INDEX_KEY 400

struct machine_arc {
    bool root;            /* The root group, which has table ROOT instead of an arc. */
    uint64_t first, last; /* Inclusive range of positions; unused for the root. */
};

struct machine_place {
    uint64_t index, term;  /* Of the log entry. The index rises with every command. */
    uint64_t config_index; /* Index of the configuration in force at that entry. */
    bool may_thin;         /* Entries from before protocol 12 thin no versions. */
};

enum machine_effect_kind {
    EFFECT_REF_ADDED,      /* digest, version: this replica must hold the chunk */
    EFFECT_CHUNK_DROPPED,  /* digest: no reference is left */
    EFFECT_CHUNK_MARKED,   /* digest: this replica may replace its copy with a shard */
    EFFECT_CHUNK_UNMARKED, /* digest: this replica needs a whole copy again */
    EFFECT_OUTBOX,         /* version: the leader has references to drop */
    EFFECT_ROOT,           /* the member table or the settings changed */
    EFFECT_SPACE,          /* digest: this space changed */
    /* Digest: a space. `version` holds a lease id (8) and its duration (8), which is 0 if the lease has ended and may
     * include EFFECT_DOUBTED. */
    EFFECT_LEASE,
    /* `digest` begins with the position of a tree. `version` holds an inode or FS_ALL_INODES (8), and the holder of
     * read leases that has made the change, or 0 (8). */
    EFFECT_INODE_CHANGED,
    EFFECT_INODE_CREATED,
    EFFECT_INODE_READ, /* likewise, without a holder. Each COMMAND_FS that has run has at least one. */
    EFFECT_TXN,        /* an intent or a decision was stored */
    EFFECT_LOSS,       /* the arc's pending losses have changed */
    EFFECT_EXPIRY,     /* name: `version` begins with the stamp (8) at which one of its old versions may expire */
    /* Digest, version: the reference has changed its class or its version. With a version of zeros, the chunk has lost
     * a reference and still has others. */
    EFFECT_REF_CHANGED
};
#define EFFECT_DOUBTED (UINT64_C(1) << 63)
struct machine_effect {
    enum machine_effect_kind kind;
    uint64_t index; /* Index of the log entry that caused it. */
    struct digest digest;
    struct version version;
    const char *name; /* As from name_text; NULL means any name. It lives until machine_effects_release. */
};
/* Limit on the effects of one transaction. The caller must commit before another command could exceed it; one command
 * adds at most MACHINE_EFFECTS_COMMAND_MAX. */
#define MACHINE_EFFECTS_MAX (1u << 20)
#define MACHINE_EFFECTS_COMMAND_MAX (2 * COMMAND_CHUNKS_MAX)

/* The basis of a command's result. */
enum machine_verdict {
    VERDICT_PARTICULAR, /* The result holds for this command. */
    VERDICT_GENERAL,    /* It has succeeded, and so would any number of others of its likeness. */
    VERDICT_REPEAT,     /* Another attempt has overtaken it, or its client has given it up. */
    VERDICT_CORRUPT     /* It has met a corrupt row on the last replica. */
};

struct machine_effects {
    struct machine_effect *items;
    size_t count, capacity;
    struct effect_name *names;    /* The memory of the items' names. */
    bool alone;                   /* Input: no other replica has an intact state; see machine_apply. */
    bool generalizes;             /* Input: the next command may get VERDICT_GENERAL, which takes more reads. */
    enum machine_verdict verdict; /* Of the last command. */
    struct buf notes;             /* See change_notes.h. The caller sets the limit; an error here fails no command. */
};
void machine_effects_release(struct machine_effects *effects);

/* The time of a command, which its leader wrote into the entry (node/groups/requests/stamps.c). Lifetimes and expiry
 * use the stamp. The wall time may jump, and serves for dates and object locks. */
struct machine_time {
    uint64_t stamp_ms; /* The group's own time. It never decreases, and has no meaning outside the group. */
    uint64_t wall_ms;  /* Since 1970. */
};

/* Applies one command, and appends its encoded command_result to `result`. A command that is malformed or belongs to
 * another arc gets the result ERR_INVALID on every replica.
 *
 * The function itself returns only storage errors, after which the caller must abort the transaction and stop.
 * ERR_DAMAGED, or ERR_CORRUPT for a row, means that a needed row is corrupt. The command may then be partly applied,
 * and may be applied again. If effects->alone is set, corruption is not an error: a command that fully replaces the
 * corrupt row succeeds, and any other gets the result ERR_DAMAGED. */
int machine_apply(struct txn *txn, const struct machine_arc *arc, struct machine_time at, struct machine_place in,
                  const uint8_t *command, size_t size, struct buf *result, struct machine_effects *effects);
/* Restarts the time of all doubted leases, so that none expires early. Call it before a command whose leader had to
 * estimate the time since the previous one. Errors are as for machine_apply; with `alone`, corrupt rows are skipped. */
int machine_restamp(struct txn *txn, const struct machine_arc *arc, uint64_t stamp_ms, bool alone);

/* Puts of one likeness differ only in ways that the rules of a put either ignore or declare (name_put.c). It has no
 * padding. */
struct machine_likeness {
    char bucket[NAME_BUCKET_MAX + 1];
    uint8_t partition;
    struct bucket_file file;
};
/* Returns whether the command has a likeness. If so, appends the result that it has if it succeeds. */
bool machine_expected_result(const struct machine_arc *arc, struct machine_time at, const uint8_t *command, size_t size,
                             struct machine_likeness *ret_likeness, struct buf *result);

/* Runs a query, and appends the response to `out`. Returns ERR_INVALID if the query is malformed or outside the arc, or
 * a storage error. Outcomes such as ERR_NOT_FOUND are inside the response, as its status. */
int machine_query(struct txn *txn, const struct machine_arc *arc, const uint8_t *query, size_t size, struct buf *out);
/* Like machine_query, for a replica whose last applied entry has the time `applied`. Only QUERY_VERSION_TIMES needs
 * that, to convert the group's time to the wall clock. A query of a file system appends to `inodes`, unless that is
 * NULL, the number (8) of each inode whose rows it has read. */
int machine_query_at(struct txn *txn, const struct machine_arc *arc, struct machine_time applied, const uint8_t *query,
                     size_t size, struct buf *inodes, struct buf *out);
/* Writes the name of the file in whose row the transaction has last found corruption, or else "". */
void machine_show_corrupt_name(const struct txn *txn, char out[NAME_SHOWN_SIZE]);
/* Returns ERR_BUSY if a prepared transaction writes data that the query reads. That transaction may already have
 * committed, so the current data would not be a linearizable response. */
int machine_query_waits(struct txn *txn, const struct machine_arc *arc, const uint8_t *query, size_t size);
/* Decodes the [status, row?] of QUERY_NAME. Returns the status, and fills `out` if that is 0. */
int machine_name_response(const uint8_t *bytes, size_t size, struct chunk_ref *space, struct name_row *out);
/* Decodes the [status] of QUERY_REF and QUERY_USED. Returns that status, or ERR_PROTOCOL. */
int machine_status_response(const uint8_t *bytes, size_t size);

/* ---- snapshots: an arc's rows, in pieces ------------------------------------------------------------------------- */

#define MACHINE_PIECE_MAX (512 * 1024)

struct machine_cursor {
    enum txn_table table;
    uint8_t key[TXN_KEY_MAX];
    size_t key_size; /* Size of the last key exported; 0 at the start of a table. */
    bool started, done;
};
void machine_cursor_init(struct machine_cursor *cursor);
/* Appends about max_bytes of rows to `out`, and sets cursor->done after the last one. */
int machine_export(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor, size_t max_bytes,
                   struct buf *out);
/* Moves the cursor past the row at which machine_export returned ERR_DAMAGED. */
int machine_export_skip(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor);
/* Writes a piece from a peer to the STAGE rows of `group`. Returns ERR_PROTOCOL for a row that is malformed or outside
 * the arc; the caller must then discard the stage. */
int machine_stage(struct txn *txn, uint32_t group, const struct machine_arc *arc, const uint8_t *piece, size_t size);
int machine_stage_clear(struct txn *txn, uint32_t group);
/* Replaces the arc's state with the staged rows, and clears the stage, in this one transaction. */
int machine_install(struct txn *txn, uint32_t group, const struct machine_arc *arc);
int machine_wipe(struct txn *txn, const struct machine_arc *arc);

/* The remaining work of an operation on a whole state. The numbers are stored. */
enum machine_job {
    MACHINE_DONE,
    MACHINE_DISCARD, /* Delete the staged rows. */
    MACHINE_WIPE,    /* Delete the arc's rows, and then the staged ones. */
    MACHINE_MOVE,    /* Move the staged rows into the arc. */
    MACHINE_REPLACE  /* Delete the arc's rows, and then move the staged ones. */
};
/* Does about `budget` bytes of the job, and updates *job. An unfinished job is stored with the staged rows, so that it
 * can be resumed. Returns ERR_DAMAGED or ERR_CORRUPT for a corrupt staged row. */
int machine_job_step(struct txn *txn, uint32_t group, const struct machine_arc *arc, size_t budget,
                     enum machine_job *job);
/* Reads the stored job. Staged rows without one give MACHINE_DISCARD, and a corrupt job gives MACHINE_WIPE. */
int machine_job_get(struct txn *txn, uint32_t group, enum machine_job *ret_job);
/* Computes machine_digest incrementally: adds about max_bytes of rows after the cursor to `sum`, which starts as zeros.
 * The digest is complete when cursor->done is set. */
int machine_digest_some(struct txn *txn, const struct machine_arc *arc, struct machine_cursor *cursor, size_t max_bytes,
                        struct digest *sum);
/* Computes the digest of all rows of the arc, in the order of tables and keys. */
int machine_digest(struct txn *txn, const struct machine_arc *arc, struct digest *out);

#endif
