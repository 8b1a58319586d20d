/* The state of a put, which the files put*.c and tree_put.c share. */
#ifndef SHOAL_FILES_PUT_H
#define SHOAL_FILES_PUT_H

#include "node/files/walk_internal.h"
#include "node/base/file_digest.h"

#define PUT_MAGIC 0x50555421u

/* A chunk, tracked until it and all chunks before it are durable. */
struct put_chunk {
    struct chunk_ref ref;
    TAILQ_ENTRY(put_chunk) link;
    uint64_t cut_ms;
    uint8_t *held; /* its stored bytes, until the policy is known */
    size_t held_size;
    bool is_extra;  /* a list or a rewritten chunk: not part of the sequence */
    bool is_stored; /* from put_chunks(): durable once all of those are referenced */
    bool durable;
};

/* Stored chunks of one group that get their references with one command. */
struct put_batch {
    struct files_put *put; /* NULL: unused */
    struct chunk_ref *chunks;
    uint32_t count;
};

/*
 * The states of a put. Any failure leads to OVER.
 *
 *   FILLING ──end──▶ DRAINING ──chunks durable──▶ CLOSING ──lists durable──▶ CHECKING_QUOTA ──▶ NAMING ──▶ OVER
 */
enum put_state { PUT_FILLING, PUT_DRAINING, PUT_CLOSING, PUT_CHECKING_QUOTA, PUT_NAMING, PUT_OVER };

/* In state OVER: the next lookup that a retry needs, to report the result of an earlier attempt. */
enum put_lookup { LOOKUP_NOTHING, LOOKUP_OUTCOME, LOOKUP_SIZE };

enum put_policy { POLICY_UNKNOWN, POLICY_REQUESTED, POLICY_KNOWN };

/* The check of the file that a put would replace. UNCHECKED ──▶ READING ──▶ CHECKED */
enum put_target { TARGET_CHECKED, TARGET_UNCHECKED, TARGET_READING };

struct files_put {
    uint32_t magic;
    struct files *files;
    TAILQ_ENTRY(files_put) link;
    struct files_put_params params;
    struct name name;
    struct kept_attributes attributes;
    char text[NAME_TEXT_MAX + 1];
    size_t text_size;
    struct version version;
    enum put_state state;
    bool abandoned, reported;
    enum put_lookup lookup;
    uint32_t refs; /* pending callbacks; freed at 0 once the result is reported */
    struct leftover leftover;
    struct slow_version slow;
    struct timer timer; /* checks progress; in state OVER, reports the result */
    struct files_result result;

    /* put_modes.c */
    bool replaces;   /* put_replace() set its condition, not the client */
    bool moves;      /* it removes `source` in the same transaction */
    bool composes;   /* its content comes from stored files */
    bool copies;     /* from one such file, with its attributes */
    bool imports;    /* some of those files are in another bucket */
    bool stays_flat; /* it cannot continue in a bucket with the layout fs */
    struct move_source source;
    enum quota_use quota_use;
    uint64_t freed; /* bytes of the bucket's quota that its commit frees */
    struct upload_completion completes;

    /* put_move.c */
    void (*moved)(struct files_put *p, int status, bool raced, const struct command_result *result);
    uint32_t put_part; /* the index of its command in the transaction */

    /* put_content.c */
    struct buf fill; /* the chunk being gathered, header included */
    size_t last;     /* bytes of an inline file, counted in files->storing */
    uint64_t size;
    uint64_t before; /* bytes that were already stored (deduplicated) */
    bool cut;        /* it has chunks, and is not inline */
    TAILQ_HEAD(, put_chunk) chunks;
    struct sequence_writer sequence;
    struct digest digest; /* of the content */
    struct chunk_writer writer;
    uint32_t window; /* maximum chunks in flight */
    uint32_t active; /* chunks that are not durable yet */
    size_t storing;  /* their size in bytes */

    /* put_stored.c */
    struct walk stored;          /* existing chunks that still need a reference */
    uint32_t referencing;        /* unanswered commands for those */
    struct put_batch *batches;   /* PUT_REFERENCES of them; NULL until the first is needed */
    struct sequence unconfirmed; /* stored chunks that may be shards, but need full copies */

    /* put_policy.c */
    enum put_policy policy;  /* whether the writer has the bucket's storage policy */
    struct tree_put *tree;   /* it has continued in a bucket with the layout fs; the state is then OVER */
    uint32_t policy_lookups; /* pending ones, for which the chunks wait */
    bool is_in_fs;           /* as those have found */

    /* put_target.c */
    enum put_target target;
    void (*target_checked)(struct files_put *p);
    bool awaits_kind; /* a success waits for a pending read of the bucket, so that the next put knows its quota */
};

/* ---- put.c ---- */
void put_chunk_free(struct files_put *p, struct put_chunk *chunk);
void put_unref(struct files_put *p);
/* Moves to the next state, or to OVER. */
void put_enter(struct files_put *p, enum put_state state);
void put_progress(struct files_put *p);
/* Reports the result in a later loop iteration, never from inside a call by the put's owner. */
void put_over(struct files_put *p);
void put_release_references(struct files_put *p);
bool put_stores_one_chunk(const struct files_put *p);

/* ---- put_policy.c ---- */
/* Passes the content so far to tree_put.c. No chunk has been written, so all of it is still here. */
void put_continue_in_tree(struct files_put *p);
/* Whether the writer has the storage policy. If not, the put requests it, and continues when it arrives. */
bool put_has_policy(struct files_put *p);

/* ---- put_content.c ---- */
/* Takes ownership of `stored`. The writer's callbacks identify the chunk by the address of its `ref`. */
struct put_chunk *put_write_chunk(struct files_put *p, uint8_t *stored, size_t size);
void put_cut_chunk(struct files_put *p);
/* Continues after some chunks have become durable. */
void put_continue(struct files_put *p);
void put_content_init(struct files_put *p);

/* ---- put_stored.c ---- */
void put_reference_stored(struct files_put *p);

/* ---- put_name.c ---- */
void put_quota_checked(void *ctx, const char *full);
/* Takes the next steps after the end of the content, as far as the chunks are durable. */
void put_advance(struct files_put *p);

/* ---- put_move.c ---- */
/* `result` belongs to the refused command, or else to the put's. `raced`: the source has changed since it was read. */
typedef void put_moved_cb(struct files_put *p, int status, bool raced, const struct command_result *result);
/* Commits the put's command together with the removal of its source. Returns 0, or ERR_NOMEM without calling `done`. */
int put_commit_move(struct files_put *p, const struct command *put, put_moved_cb *done);

/* ---- put_early.c ---- */
void put_check_early(struct files_put *p);

/* ---- put_target.c ---- */
/* Fails the put if it would replace an SSE object. In any case it then calls `checked`, which must call put_unref. */
void put_check_target(struct files_put *p, void (*checked)(struct files_put *p));
/* Sends the command of an unchecked put. Its leader checks the bucket and the replaced file. */
void put_send_guarded(struct files_put *p, struct command *command, groups_command_cb *done);
void put_refuse_replacing(struct files_put *p);

/* ---- put_retry.c ---- */
void put_look_up(struct files_put *p);

/* ---- tree_put.c ---- */
/* When it is over, it sets the put's result and starts the put's timer. */
struct tree_put *tree_put_new(struct files_put *p);
void tree_put_free(struct tree_put *t); /* Accepts NULL. */
void tree_put_data(struct tree_put *t, const uint8_t *bytes, size_t size);
void tree_put_end(struct tree_put *t);
void tree_put_fail(struct tree_put *t, int status, const char *remedy);
/* Fails a put in either layout. put_fail has no effect on one that continues in a tree. */
void put_abort(struct files_put *p, int status, const char *remedy);
bool tree_put_is_over(const struct tree_put *t);
bool tree_put_wants(const struct tree_put *t);
size_t tree_put_held(const struct tree_put *t);

/* ---- put_refusals.c ---- */
/* The operation that the bucket must allow before any of the content is stored or logged. */
enum bucket_operation put_operation(const struct files_put *p);
/* Whether its client has sealed the file for the bucket, which may have been replaced since. */
bool put_needs_key(const struct files_put *p);
/* Whether the status may be that of the removal with which an earlier attempt used up the key. */
bool put_was_withdrawn(const struct files_put *p, int status);
/* The error text for ERR_DENIED from the bucket's kind. */
const char *put_plain_text_remedy(const struct files_put *p);
/* Returns the error text, or NULL for the status's default. */
const char *put_remedy(const struct files_put *p, int status);

#endif
