/*
 * Spaces: named, ordered key-value maps whose changes are totally ordered. This file defines their requests and
 * responses. The same encoding is used between client and node, between nodes, and in the group's log.
 */
#ifndef SHOAL_SPACE_H
#define SHOAL_SPACE_H

#include "crypto/digest.h"
#include "node/base/schema.h"

#define SPACE_NAME_MAX 96
#define SPACE_KEY_MAX 384
#define SPACE_VALUE_MAX 32768
#define SPACE_STEPS_MAX 128                    /* steps in a transaction */
#define SPACE_TXN_MAX (128 * 1024)             /* bytes of a transaction or a response */
#define SPACE_REMOVE_MAX 4096                  /* keys that one transaction removes */
#define SPACE_REMOVE_BYTES (512 * 1024)        /* bytes of those keys, and of the keys of one lease */
#define SPACE_ROWS_MAX 8192                    /* rows in a response; more than one revision can change */
#define SPACE_READ_BYTES_MAX (64 * 1024)       /* bytes that a transaction may read; they are stored for retries */
#define SPACE_HISTORY_CHANGES 10000            /* default limit on the changes in the history */
#define SPACE_HISTORY_MS (10 * 60 * 1000)      /* default limit on their age */
#define SPACE_HISTORY_BYTES (16 * 1024 * 1024) /* default limit on their size */
#define SPACE_WAIT_MS_MAX 5000                 /* that a read of changes waits for a new revision */
#define SPACE_BYTES_MAX (64 * 1024 * 1024)     /* default size limit of a space */
#define SPACE_ENTRY_BYTES 64                   /* overhead charged per key, beyond its key and value bytes */
#define LEASE_LEAST_MS 2000
#define LEASE_MOST_MS (24 * 3600 * 1000)
#define LEASE_LATE_MS 1000
#define LEASE_KEYS_MAX 4096
#define SPACE_LEASES_MAX 10000
#define LEASES_MAX 256 /* leases ended or renewed in one batch */
#define LEASE_NEW UINT64_MAX
#define SEQUENTIAL_SUFFIX_SIZE 16 /* length of the suffix that SPACE_PUT_SEQUENTIAL appends to a key */

/* A large transaction has higher limits, and may use SPACE_IF_UNCHANGED. It is never a
 * part of a cross-group transaction. Older replicas apply the limits above, so those never change. */
#define SPACE_LARGE_STEPS_MAX 512
#define SPACE_LARGE_TXN_MAX (240 * 1024) /* bytes, with the ends of its ranges; it fits in an entry of the log */
#define SPACE_LARGE_REMOVE_MAX 100000    /* this and the next apply only if a SPACE_REMOVE has it as its `number` */
#define SPACE_LARGE_REMOVE_BYTES (64 * 1024 * 1024) /* that the space shrinks by; values move into the history */
#define SPACE_LARGE_LEASES_MAX 100000
#define LEASE_LARGE_MOST_MS UINT64_C(9000000000000)

struct space_text { /* not terminated */
    const char *bytes;
    size_t size;
};
struct space_bytes {
    const uint8_t *bytes;
    size_t size;
};

/* Selects `key` alone, all keys with the prefix `key`, or the keys from `key` up to but excluding `last`. */
enum space_span { SPACE_ONE, SPACE_PREFIX, SPACE_UNTIL, SPACE_SPANS };
struct space_keys {
    uint8_t span; /* enum space_span */
    struct space_text key, last;
};
bool space_keys_valid(const struct space_keys *k);
bool space_keys_contain(const struct space_keys *k, struct space_text key);
bool space_keys_overlap(const struct space_keys *a, const struct space_keys *b); /* whether they overlap */

/* ---- limits ---- */

/* These numbers are part of stored responses, so add new ones at the end. */
enum space_limit {
    SPACE_LIMIT_KEY,
    SPACE_LIMIT_VALUE,
    SPACE_LIMIT_STEPS,
    SPACE_LIMIT_TXN_BYTES,
    SPACE_LIMIT_REMOVED_KEYS,
    SPACE_LIMIT_REMOVED_BYTES,
    SPACE_LIMIT_LEASE_KEYS,
    SPACE_LIMIT_LEASE_BYTES,
    SPACE_LIMIT_LEASES,
    SPACE_LIMIT_BYTES,
    SPACE_LIMIT_LARGE_TXN_BYTES,
    SPACE_LIMIT_LARGE_REMOVED_BYTES,
    SPACE_LIMITS
};
/* A limit that a request has exceeded. */
struct space_excess {
    uint8_t limit; /* enum space_limit */
    uint64_t asked, most;
};
#define SPACE_REASON_SIZE 192
/* A response with ERR_FULL or ERR_TOO_LARGE has this as its only row. */
void space_excess_encode(const struct space_excess *e, struct buf *out);
/* Describes the limit and the requested size. Returns `out`, or NULL if the rows name no limit. */
const char *space_excess_reason(struct rows_reader rows, char out[SPACE_REASON_SIZE]);

/* ---- transactions ---- */

/*
 * If all IF steps hold, the THEN steps run, and otherwise the ELSE steps. Every step sees the state before the
 * transaction, and no two steps of a branch may change the same key.
 */
enum space_when { SPACE_IF, SPACE_THEN, SPACE_ELSE, SPACE_WHENS };

enum space_compared { /* kinds of IF steps; for an absent key, all numbers are 0 and no value is equal */
                      SPACE_IF_VALUE,
                      SPACE_IF_CREATED, /* the revision that created the key */
                      SPACE_IF_CHANGED, /* the revision of its last change */
                      SPACE_IF_VERSION, /* the number of writes since its creation, starting at 1 */
                      SPACE_IF_LEASE,   /* the lease that it is attached to */
                      /* none of `keys` has changed after the revision `number`; it also fails if that revision has
                       * left the history, or is too many changes old */
                      SPACE_IF_UNCHANGED,
                      SPACE_IF_KINDS
};
enum space_relation { SPACE_EQUAL, SPACE_UNEQUAL, SPACE_LESS, SPACE_MORE, SPACE_RELATIONS };

enum space_action {            /* kinds of THEN and ELSE steps */
                    SPACE_PUT, /* `number`: the lease to attach the key to; 0: none; LEASE_NEW: the one granted here */
                    SPACE_ADD, /* adds `add` to a decimal value, 0 if absent; the result must be from `least` to `most`
                                */
                    SPACE_REMOVE, /* removes `keys` */
                    SPACE_GET,    /* reads at most `number` of `keys`; 0: as many as fit */
                    /* like PUT, but appends the revision in hex to the key, so that keys sort by arrival */
                    SPACE_PUT_SEQUENTIAL,
                    SPACE_GRANT,   /* grants a lease of `number` ms, whose id is this revision */
                    SPACE_RELEASE, /* ends the lease `number` and removes its keys */

                    SPACE_ACTIONS
};

struct space_step {
    uint8_t when, kind;
    uint8_t relation;       /* IF: relation of the stored state to `value` or `number` */
    struct space_keys keys; /* a single key, except for REMOVE, GET and IF_UNCHANGED */
    struct space_bytes value;
    uint64_t number;
    int64_t add, least, most;
};

struct space_keys space_step_keys(const struct space_step *s); /* the keys that a writing step may change */
/* Returns the reason why the steps are not a valid transaction, or NULL if they are. */
const char *space_steps_refusal(const struct space_step *steps, uint32_t count);
/* The same for a user's error message, with the limit and the requested size. The result may point into `out`. */
const char *space_steps_reason(const struct space_step *steps, uint32_t count, bool large, char out[SPACE_REASON_SIZE]);
void space_steps_encode(const struct space_step *steps, uint32_t count, struct buf *out);
/* The steps point into the input. Returns ERR_PROTOCOL if they are malformed or not a valid transaction. */
int space_steps_decode(struct space_bytes encoded, struct space_step out[SPACE_STEPS_MAX], uint32_t *ret_count);
/* The same with the limits of a large transaction, so it accepts the steps of any other too. */
int space_large_steps_decode(struct space_bytes encoded, struct space_step out[SPACE_LARGE_STEPS_MAX],
                             uint32_t *ret_count);

/* ---- reads ---- */

/* The options of a read. */
struct space_options {
    uint32_t value_size_max; /* values are cut to this size; 0: they are whole */
    bool wide;               /* keys: the page may fill a message */
    bool counts;             /* keys: they are counted, and not returned */
    bool previous;           /* changes: a row with SPACE_ROW_PREVIOUS precedes a change, if it fits */
    uint32_t wait_ms;        /* changes: the leader holds the response until there is a later revision */
};
extern const struct schema space_options_schema;

/* ---- responses ---- */

#define SPACE_ROW_PREVIOUS 1 /* as the `step` of a row in a page: it has the state that the next row replaces */
struct space_row {
    uint32_t step; /* index of the step that produced it; in a page, 0 or SPACE_ROW_PREVIOUS */
    struct space_text key;
    struct space_bytes value;
    uint64_t created, changed;
    uint64_t version; /* 0: the key was removed by this change */
    uint64_t lease;   /* 0: none */
};

struct space_response {
    /*
     * 0, or PRECONDITION (ADD: not a number, or out of bounds), FULL, TOO_LARGE, STALE (the revision is no longer in
     * the history), NOT_FOUND (no such space), EXPIRED (no such lease), INVALID (the space has not reached the
     * revision).
     */
    int status;
    uint64_t incarnation; /* distinguishes the space from removed ones of the same name */
    uint64_t since;       /* watch: `revision` of the previous response; 0 with `held` starts a listing */
    uint64_t revision;    /* of the space's last change; for a page, the revision that it shows */
    bool held;            /* the IF steps held; watch: the rows list current keys instead of changes */
    uint32_t changes;     /* number of keys changed */
    bool more;            /* more rows follow */
    /*
     * Sent only from a node to its client. For a watch: the time since the leader last confirmed that it had sent all
     * changes. For a stale read: an upper bound for the age of the replica's state.
     */
    uint64_t age_ms;
    bool has_summary; /* selects space_page_schema */
    struct space_summary {
        uint64_t latest, trimmed; /* `revision` and `trimmed` of the space's state */
        /* Keys: those that this page has counted. Changes: unless it is 0, the `position` of the next piece of a
         * revision that exceeds a page. Such a revision first fails a read with STALE and as `trimmed`, so that a
         * client that cannot read pieces lists the keys again. */
        uint64_t count;
        struct space_text cursor;   /* keys, with `more`: the next page begins after it; this one may have no rows */
        uint64_t lasts_ms, left_ms; /* of a lease */
    } summary;
};
#define SPACE_AGE_UNKNOWN UINT64_MAX
/* space_response_encode() takes `count` rows as the concatenated output of space_row_encode(). */
void space_row_encode(const struct space_row *row, struct buf *out);
void space_response_encode(const struct space_response *a, struct space_bytes rows, uint32_t count, struct buf *out);
int space_response_decode(struct space_bytes response, struct space_response *out, struct rows_reader *ret_rows);
/* Describes the status of a failed response for a user. The result may point into `out`. */
const char *space_response_reason(const struct space_response *a, char out[SPACE_REASON_SIZE]);
extern const struct schema space_response_schema, space_page_schema, space_step_schema, space_row_schema,
    space_keys_schema;

/* ---- the state of a space ---- */

/* The limits of a history. 0 selects the default, and UINT64_MAX is no limit. */
struct space_history {
    uint64_t ms, changes, bytes;
};
extern const struct schema space_history_schema;
struct space_history space_history_in_effect(const struct space_history *settings);

/* A change of a space's settings, or its removal. */
struct space_set {
    struct space_text name;
    uint64_t bytes_max;
    bool removes; /* the space must be empty */
    /* A setting of 0 stays as it is, and the history is trimmed to the new limits. A removal
     * trims the history in order, so the space is consistent if a write interrupts it. */
    bool trims;
    struct space_history history; /* only with `trims` */
};

struct space_state {
    uint64_t incarnation;         /* the revision that created it */
    uint64_t revision;            /* of its last change */
    uint64_t trimmed;             /* changes up to this revision have left the history */
    uint64_t keys, bytes;         /* `bytes` includes SPACE_ENTRY_BYTES per key */
    uint64_t changes, past_bytes; /* number and size of the changes in the history */
    uint64_t bytes_max;
    uint64_t leases;
    /* The remaining members are not in space_state_schema. */
    uint64_t late_ends;           /* leases that ended over LEASE_LATE_MS late */
    struct space_history history; /* a default is stored as 0 */
    uint64_t compacted;           /* `trimmed` was raised to this revision; rows up to it may remain to be deleted */
};
extern const struct schema space_state_schema;

/* ---- fences ---- */

/*
 * A writer's fencing token, and the id of its lock's space. A writer with token 0 has no lock, and may write only
 * unguarded names. FENCE_NONE removes the guard.
 */
#define FENCE_NONE UINT64_MAX
struct fence {
    struct digest lock;
    uint64_t token;
};
extern const struct schema fence_schema;

/* A stored fence. Its id is the key of its row, because the row does not hold all of a long name. The id begins with
 * the name's ring position, and is the same in every swarm. */
#define FENCE_ID_MIN 8
#define FENCE_ID_MAX 504
struct fence_entry {
    struct space_bytes id;
    struct fence fence;
};
extern const struct schema fence_entry_schema;

/* ---- leases of any space ---- */

struct lease_name {
    struct digest space;
    uint64_t lease;
};
/* A list of at most LEASES_MAX. */
void leases_encode(const struct lease_name *leases, uint32_t count, struct buf *out);
int leases_decode(struct space_bytes encoded, struct lease_name out[LEASES_MAX], uint32_t *ret_count);

/* Computes a space's id, which also determines its ring position. */
void space_id_of(struct space_text name, struct digest *out);

#endif
