/* A space: a named, ordered map of keys, whose changes have one order. What is asked of one, and what it answers; the
 * same bytes from a program to its node, from there to the space's group, and in that group's log. */
#ifndef SHOAL_SPACE_H
#define SHOAL_SPACE_H

#include "crypto/digest.h"
#include "node/base/schema.h"

#define SPACE_NAME_MAX 96
#define SPACE_KEY_MAX 384
#define SPACE_VALUE_MAX 32768
#define SPACE_STEPS_MAX 128                    /* of a transaction, */
#define SPACE_TXN_MAX (128 * 1024)             /* and their bytes; and those of an answer */
#define SPACE_REMOVE_MAX 4096                  /* keys that one transaction removes */
#define SPACE_REMOVE_BYTES (512 * 1024)        /* and their bytes; likewise of those that go with one lease */
#define SPACE_ROWS_MAX 8192                    /* of one answer: more than one revision changes */
#define SPACE_ANSWER_MAX (64 * 1024)           /* bytes that a transaction reads: they are kept for a repeat */
#define SPACE_HISTORY_CHANGES 10000            /* that are remembered, */
#define SPACE_HISTORY_MS (10 * 60 * 1000)      /* each for so long, */
#define SPACE_HISTORY_BYTES (16 * 1024 * 1024) /* and so many of them */
#define SPACE_BYTES_MAX (64 * 1024 * 1024)     /* unless its settings say otherwise */
#define SPACE_ENTRY_BYTES 64                   /* what a key costs beside its own bytes and those of its value */
#define LEASE_LEAST_MS 2000
#define LEASE_MOST_MS (24 * 3600 * 1000)
#define LEASE_LATE_MS 1000
#define LEASE_KEYS_MAX 4096
#define SPACE_LEASES_MAX 10000
#define LEASES_MAX 256 /* that are ended, or kept alive, at once */
#define LEASE_NEW UINT64_MAX
#define LINE_UP_SIZE 16 /* that is added to a key */

struct space_text { /* not terminated */
    const char *bytes;
    size_t size;
};
struct space_bytes {
    const uint8_t *bytes;
    size_t size;
};

/* Which keys: `key` alone; all that begin with it; or those from it on and before `last`. */
enum space_span { SPACE_ONE, SPACE_PREFIX, SPACE_UNTIL, SPACE_SPANS };
struct space_keys {
    uint8_t span; /* enum space_span */
    struct space_text key, last;
};
bool space_keys_valid(const struct space_keys *k);
bool space_keys_hold(const struct space_keys *k, struct space_text key);
bool space_keys_meet(const struct space_keys *a, const struct space_keys *b); /* some key is in both */

/* ---- limits ---- */

/* Their numbers lie in kept answers: new ones come at the end. */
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
    SPACE_LIMITS
};
/* More was asked for than a limit allows. */
struct space_excess {
    uint8_t limit; /* enum space_limit */
    uint64_t asked, most;
};
#define SPACE_REASON_SIZE 192
/* An answer that is FULL or TOO_LARGE has this as its only row. */
void space_excess_encode(const struct space_excess *e, struct buf *out);
/* The limit and the size that was asked for, in words. Returns `out`, or NULL if the rows name no limit. */
const char *space_excess_reason(struct rows_reader rows, char out[SPACE_REASON_SIZE]);

/* ---- transactions ---- */

/* The steps IF are compared with what is there; when all hold, the steps THEN are done, else the steps ELSE. All of
 * them see what was there before the transaction, and no key is changed by two. */
enum space_when { SPACE_IF, SPACE_THEN, SPACE_ELSE, SPACE_WHENS };

enum space_compared { /* kinds of a step IF. Of a key that is not there, all numbers are 0, and no value is equal */
                      SPACE_IF_VALUE,
                      SPACE_IF_CREATED, /* revision at which the key came to be */
                      SPACE_IF_CHANGED, /* revision of its last change */
                      SPACE_IF_VERSION, /* how often it was changed since it came to be, from 1 on */
                      SPACE_IF_LEASE,   /* that it goes with */
                      SPACE_IF_KINDS
};
enum space_relation { SPACE_EQUAL, SPACE_UNEQUAL, SPACE_LESS, SPACE_MORE, SPACE_RELATIONS };

enum space_done {               /* kinds of the other steps */
                  SPACE_PUT,    /* number: the lease that the key goes with from here on; 0: none, LEASE_NEW: the one
                                   granted here */
                  SPACE_ADD,    /* to a decimal number, which is 0 when the key is not there; not below `least` or above
                                   `most` */
                  SPACE_REMOVE, /* `keys` */
                  SPACE_GET,    /* `keys`, at most `number` of them; 0: as many as fit */
                  SPACE_LINE_UP, /* as PUT; behind the key comes the revision, in hexadecimal: so such keys are in their
                                    order */
                  SPACE_GRANT,   /* a lease of `number` ms, which is known by this revision */
                  SPACE_RELEASE, /* the lease `number`, with all keys that go with it */

                  SPACE_DONE_KINDS
};

struct space_step {
    uint8_t when, kind;
    uint8_t relation;       /* IF: what is there, to `value` or `number` */
    struct space_keys keys; /* one alone, but for REMOVE and GET */
    struct space_bytes value;
    uint64_t number;
    int64_t add, least, most;
};

struct space_keys space_step_keys(const struct space_step *s); /* that it may change, if it changes some */
/* Why they are no transaction, in words; NULL: they are one. */
const char *space_steps_refusal(const struct space_step *steps, uint32_t count);
/* The same for a person: a limit is named with the size that was asked for. The words may lie in `out`. */
const char *space_steps_reason(const struct space_step *steps, uint32_t count, char out[SPACE_REASON_SIZE]);
void space_steps_encode(const struct space_step *steps, uint32_t count, struct buf *out);
/* What the steps point to lies in the input. ERR_PROTOCOL also when they are no transaction. */
int space_steps_decode(struct space_bytes encoded, struct space_step out[SPACE_STEPS_MAX], uint32_t *ret_count);

/* ---- answers ---- */

struct space_row {
    uint32_t step; /* that it answers, from 0; of a page, 0 */
    struct space_text key;
    struct space_bytes value;
    uint64_t created, changed;
    uint64_t version; /* 0: the key was removed by this change */
    uint64_t lease;   /* 0: none */
};

struct space_answer {
    int status;           /* 0; PRECONDITION: a number would pass its bound, or is none; FULL; TOO_LARGE; STALE: what is
                             asked for is not remembered any more; NOT_FOUND: there is no such space; EXPIRED: nor such a lease;
 INVALID: the space has not reached that revision */
    uint64_t incarnation; /* of the space: another one was removed, and has nothing to do with it */
    uint64_t since;       /* of a watch: the `revision` of its answer before; 0 with `held`: a listing begins */
    uint64_t revision;    /* of its last change; of a page, as of which it is */
    bool held;            /* the steps IF did; of a watch: this is what there is, and not what was changed */
    uint32_t changes;     /* keys that were changed */
    bool more;            /* other rows follow these */
    /* Only from a node to its asker. Of a watch: how long ago the leader last confirmed that it had told everything. Of
     * a stale read: how long ago the node last heard from the leader. */
    uint64_t age_ms;
};
#define SPACE_AGE_UNKNOWN UINT64_MAX
/* rows: encoded by space_row_encode, one behind the other. */
void space_row_encode(const struct space_row *row, struct buf *out);
void space_answer_encode(const struct space_answer *a, struct space_bytes rows, uint32_t count, struct buf *out);
int space_answer_decode(struct space_bytes answer, struct space_answer *out, struct rows_reader *ret_rows);
extern const struct schema space_answer_schema, space_step_schema, space_row_schema, space_keys_schema;

/* ---- what there is to say of a space as a whole ---- */

struct space_state {
    uint64_t incarnation;         /* revision at which it came to be */
    uint64_t revision;            /* of its last change */
    uint64_t trimmed;             /* changes up to this revision are forgotten */
    uint64_t keys, bytes;         /* bytes with SPACE_ENTRY_BYTES a key */
    uint64_t changes, past_bytes; /* that are remembered */
    uint64_t bytes_max;
    uint64_t leases;
    uint64_t late_ends; /* of leases, by more than LEASE_LATE_MS; it follows the fields of the schema */
};
extern const struct schema space_state_schema;

/* ---- fences ---- */

/* What a writer says of the lock that he has: its space, and his token. Token 0: he says nothing, and may write where
 * no lock guards the name; FENCE_NONE: none does any more. */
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

/* ---- leases, wherever they are ---- */

struct lease_name {
    struct digest space;
    uint64_t lease;
};
/* A list of at most LEASES_MAX. */
void leases_encode(const struct lease_name *leases, uint32_t count, struct buf *out);
int leases_decode(struct space_bytes encoded, struct lease_name out[LEASES_MAX], uint32_t *ret_count);

/* What a space is known by, and where it lies on the ring. */
void space_id_of(struct space_text name, struct digest *out);

#endif
