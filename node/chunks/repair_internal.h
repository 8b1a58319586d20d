/* Shared by the files of repair. repair.c describes the states of an item. */
#ifndef SHOAL_REPAIR_INTERNAL_H
#define SHOAL_REPAIR_INTERNAL_H

#include "node/base/shard.h"
#include "node/chunks/internal.h"

#define REPAIR_MAGIC 0x52455041u
#define ITEM_MAGIC 0x4954454du
#define PULL_MAGIC 0x50554c4cu
#define REPAIR_CHECKS 64
#define REPAIR_PULLS 96 /* Most of them wait for a commit; see repair_pull.c. */
#define REPAIR_RANKS (ROUTE_NODES_MAX + 1)
#define REPAIR_QUEUES (2 * REPAIR_RANKS)
#define REPAIR_BACKOFF_MIN_MS 500
#define REPAIR_BACKOFF_MAX_MS 16000
#define REPAIR_AUDIT_TURN_MS 2000 /* after a request; a small or warm store needs no more */
#define REPAIR_REFS 16            /* references of one chunk that are read at once */
#define SHOWN_DIGEST 8            /* bytes of a digest in a log line */
#define FOUND_BY_AUDIT 0          /* the index of an item whose reference may be of any age */

enum item_state { ITEM_WAITING, ITEM_READY, ITEM_CHECKING, ITEM_MISSING, ITEM_PULLING };

/* This node's knowledge of its own copy.
 *
 *   UNCHECKED ──▶ UNVERIFIED ──▶ MISSING ◀──▶ LOST      Each returns to UNCHECKED when the item settles.
 *       └───────────────────────────▲
 */
enum item_presence {
    PRESENCE_UNCHECKED,
    PRESENCE_UNVERIFIED, /* not checked yet, and its group is unverified */
    PRESENCE_MISSING,    /* a check has not found it */
    PRESENCE_LOST        /* nor can any replica supply it; see repair_lost.c */
};

/* The result of the last fetch. */
enum item_supply {
    SUPPLY_UNKNOWN,
    SUPPLY_AVAILABLE,
    SUPPLY_NOWHERE /* all replicas responded, and none has it */
};

/* An event during CHECKING or PULLING, which takes effect when that state ends. */
enum item_pending {
    PENDING_NONE,
    PENDING_RECHECK, /* it got a reference */
    PENDING_FREE     /* its group left, and only the check or the pull still knows the item */
};

struct repair_item {
    uint32_t magic;
    struct repair *repair;
    UT_hash_handle hh;
    TAILQ_ENTRY(repair_item) link; /* READY, MISSING: in that queue */
    TAILQ_ENTRY(repair_item) group_link;
    struct timer timer; /* WAITING */
    struct digest digest;
    uint32_t group;
    uint64_t index; /* of the chunk's oldest tracked reference */

    /* repair_item.c */
    enum item_state state;
    enum item_presence presence;
    enum item_pending pending;
    uint32_t backoff_ms;
    bool acknowledged;  /* it has a confirmed reference or a mark, so its write has succeeded */
    bool distrusted;    /* it may have been stored here before the chunk store was recreated */
    bool counted;       /* in the counts of missing chunks */
    bool untried;       /* an audit has made it, and no pull has begun */
    bool is_stranded;   /* in the last pull, only a node that is out might have supplied it */
    bool can_wait;      /* MISSING: the promotion of the local learner does not depend on it */
    uint64_t queued_ms; /* MISSING: since when it has waited for a pull */

    /* repair_check.c */
    uint32_t graces;                               /* remaining grace periods */
    uint64_t received_at_first, received_at_check; /* see repair_bulk_received */
    bool corrupt;                                  /* the local copy is corrupt, and counts as missing */
    bool trusts_index;                             /* its next check need not look into its file */
    bool occupied; /* the disk holds something else of the chunk, which only a full copy may replace */

    /* repair_pull.c and repair_lost.c */
    enum item_supply supply;
    uint32_t failures; /* consecutive pulls in which all replicas responded, and none could supply it */
    uint64_t lost_in;  /* the index of the configuration in which it was last found to be lost */
    bool settled;      /* PULLING: no write of the chunk is in progress */
};
TAILQ_HEAD(item_list, repair_item);

/* A group is RUNNING while it is in the window, and QUEUED again between two windows. */
enum audit_state { AUDIT_NONE, AUDIT_QUEUED, AUDIT_RUNNING };

/* The last reference that an audit has reached. */
struct audit_cursor {
    bool begun;
    struct digest digest;
    struct version version;
};

struct repair_group {
    bool here;
    bool is_exempt;       /* see repair_role.c */
    bool is_paused;       /* for lack of space; see repair_order.c */
    uint8_t rank;         /* the copies on other reachable voters; the lowest rank is repaired first */
    uint64_t needed_in;   /* the index of the last joint configuration that needed a witness's copies */
    bool again;           /* audit once more */
    bool trusts_index;    /* its audit need not look into the files */
    bool unverified;      /* no audit has ended since its state or the chunk store was replaced */
    uint32_t missing;     /* items that count as missing */
    uint32_t lost;        /* lost items */
    bool lost_untracked;  /* it has further lost chunks, for which the table had no space */
    uint64_t reviewed_in; /* the index of the configuration for which its lost items were last retried */
    struct item_list items;

    /* repair_audit.c */
    enum audit_state audit;
    TAILQ_ENTRY(repair_group) link; /* QUEUED, RUNNING */
    uint64_t retry_ms;              /* QUEUED after a failed read, or deferred: when to begin; else 0 */
    bool is_deferred;               /* the next audit must find stranded chunks again, and is not urgent */
    struct audit_cursor added;      /* by earlier windows */
    struct audit_cursor listed;     /* RUNNING: in this window */
    bool has_unlisted;              /* RUNNING: further references follow */
    uint32_t listed_count;          /* its chunks in the window that have not been added */
};
TAILQ_HEAD(group_list, repair_group);

enum window_phase { WINDOW_IDLE, WINDOW_LISTING, WINDOW_SORTING, WINDOW_ADDING, WINDOW_ABANDONED };

/* The window of the running audits. */
struct chunk_audit {
    enum window_phase phase;
    bool is_busy; /* a query or the sort is running, also for an abandoned window */
    uint8_t rank; /* of the last group that entered a window */
    struct group_list groups;
    struct repair_group *group; /* LISTING: the one that is being read, or NULL */
    uint32_t rows, rows_end;    /* LISTING: the references so far, and where the share of `group` ends */
    struct buf window;
    uint32_t next; /* ADDING */
    struct disk_op sort;
    uint64_t awaited_until_ms; /* a change of a group waits for it */
    uint64_t turn_until_ms;    /* it may work beside clients, although it is routine */
};

/* The transfer of one missing chunk. */
struct pull {
    uint32_t magic;
    struct repair *repair;
    struct repair_item *item; /* NULL: idle */
    size_t size;              /* of its bytes, once they are here; else 0 */
    struct fetch *fetch;
    uint64_t began_ms;
    uint64_t config_index; /* when it began */
    struct version after;  /* the last reference that was read */
    struct name name;      /* of that reference */
    bool used;             /* the chunk has a reference */
    /* For a shard: */
    uint8_t k, slot; /* k 0: the whole chunk is stored */
    struct disk_op cut;
    struct digest digest;
    uint8_t *chunk, *shard;
    size_t shard_size; /* 0 until it is cut */
};

enum held_form { HOLDS_NOTHING, HOLDS_COPY, HOLDS_SHARD, HOLDS_UNREADABLE };

/* The result of a check for one chunk. */
struct finding {
    enum held_form holding;
    struct shard_info shard; /* HOLDS_SHARD */
    uint8_t marked_k;        /* 0: the chunk has no mark */
};

struct check {
    struct disk_op op;
    bool busy;
    uint32_t count;
    uint32_t checked_count; /* fewer when a broken page has ended the transaction */
    struct repair_item *items[REPAIR_CHECKS];
    struct digest digests[REPAIR_CHECKS];
    bool trusts_index[REPAIR_CHECKS];
    struct finding findings[REPAIR_CHECKS];
};

/* A name for `shoal status`. */
struct lost_example {
    const struct repair_item *item; /* NULL: unused */
    char name[NAME_SHOWN_SIZE];
};

/* Readings of the bytes that repair has stored, from which repair_progress.c derives the recent rate. */
struct repair_rate {
    struct rate_reading {
        uint64_t ms, bytes;
    } older, newer;
    uint64_t last_ms;      /* of the last repaired chunk */
    uint64_t stored_bytes; /* since the start; the metrics count the fetched ones, which a shard has more of */
};

/* lost_use.c */
struct lost_use {
    struct timer timer;
    struct lost_walk *walk; /* NULL between two walks */
    bool is_repeating;      /* the timer or a walk is running */
    bool is_undo_only;
};

struct repair {
    uint32_t magic;
    struct chunks *chunks;
    bool started;
    bool distrusted;           /* chunks may have been lost before the start */
    struct repair_item *items; /* by digest */
    uint32_t item_count;       /* without the lost ones */
    uint32_t untried_count, stranded_count;
    uint32_t lost_count;
    bool lost_untracked; /* of any group */
    struct lost_example examples[CHUNKS_LOST_NAMES];
    struct lost_use use;
    uint32_t missing_count; /* items that count as missing, and unverified groups */
    struct timer pause;     /* until the next pull may begin */
    uint64_t pull_ms;       /* the duration of the last pull that stored a chunk */
    struct timer review;    /* of the ranks and the paused groups */
    uint32_t paused_count;
    struct repair_rate rate;
    struct item_list ready;
    struct item_list missing[REPAIR_QUEUES]; /* see repair_order_queue */
    struct repair_group *groups;             /* NULL until the first replica is known */
    uint32_t group_count;
    struct group_list queued;
    struct check check;
    struct pull pulls[REPAIR_PULLS];
    struct chunk_audit audit;
};

/* repair.c */
/* Starts the checks, pulls and audits that have become possible. */
void repair_work(struct repair *r);

/* repair_item.c */
/* Allocates the table on first use, because the number of groups is unknown until they load. */
struct repair_group *repair_group_of(struct repair *r, uint32_t group);
void repair_audit_request(struct repair *r, struct repair_group *g);
void repair_item_enter(struct repair_item *it, enum item_state state);
bool repair_item_held(const struct repair_item *it);
bool repair_item_is_missing(const struct repair_item *it); /* also if it is lost */
/* Removes the item from the queue of its state, or stops its timer. */
void repair_item_detach(struct repair_item *it);
/* An unacknowledged chunk belongs to a running or failed put, so it counts as missing only if it is distrusted. */
void repair_item_recount(struct repair_item *it);
/* Also updates the counts of missing and lost chunks. */
void repair_item_set_presence(struct repair_item *it, enum item_presence presence);
void repair_item_set_untried(struct repair_item *it, bool untried);
void repair_item_set_stranded(struct repair_item *it, bool is_stranded);
void repair_group_set_unverified(struct repair *r, struct repair_group *g, bool unverified);
/* Stops tracking the item. If a check or a pull holds it, that one frees it. */
void repair_item_forget(struct repair_item *it);
void repair_item_ready(struct repair_item *it);
void repair_item_missing(struct repair_item *it);
void repair_item_wait(struct repair_item *it, uint64_t ms);
/* Audits leave part of the table free for references that are applied meanwhile. */
uint32_t repair_audit_items_max(const struct repair *r);
struct repair_item *repair_item_find(struct repair *r, const struct digest *digest);
/* The caller gives it its first state. */
struct repair_item *repair_item_new(struct repair *r, uint32_t group, uint64_t index, const struct digest *digest);
/* Notes another reference to the chunk. */
void repair_item_renew(struct repair_item *it, uint64_t index);
/* Ends a check or a pull after which the chunk is not missing. */
void repair_item_settled(struct repair_item *it);
void repair_item_failed(struct repair_item *it);
/* Stops the group's audit, and forgets all its items but the corrupt ones. */
void repair_group_suspend(struct repair *r, uint32_t group);

/* repair_order.c */
/* Updates the group's rank, and moves its items to the queue of that rank. */
void repair_order_rank(struct repair *r, struct repair_group *g);
struct item_list *repair_order_queue(const struct repair_item *it); /* of a MISSING item */
void repair_order_add(struct repair_item *it);
/* The group's leader waits for the chunks that were referenced up to `index`. */
void repair_order_hasten(struct repair_group *g, uint64_t index);
/* Returns the queued group with the lowest rank, or NULL. */
struct repair_group *repair_order_next_audit(const struct repair *r);
/* Whether a new window should wait for further groups, because the pulls have enough work. */
bool repair_order_gathers(const struct repair *r, const struct repair_group *first);
/* Whether a group in the window delays one with fewer copies. */
bool repair_order_is_inverted(const struct repair *r);
/* Returns the item to pull next beside `pulling` others, or NULL. Pauses the groups that are out of space. */
struct repair_item *repair_order_next(struct repair *r, uint32_t pulling);
/* Keeps the reviews running while any work waits. */
void repair_order_watch(struct repair *r);
void repair_order_fire(struct timer *t);

/* repair_progress.c */
void repair_progress_count(struct repair *r, size_t fetched_size, size_t stored_size); /* of one chunk */
uint64_t repair_progress_rate(const struct repair *r); /* recent bytes per second; 0: unknown */

/* repair_check.c */
/* Returns the bytes received on the bulk lanes. */
uint64_t repair_bulk_received(const struct repair *r);
void repair_item_grace(struct repair_item *it);
void repair_check_begin(struct repair *r);

/* repair_pull.c */
void repair_log_repaired(const struct repair_item *it, bool is_fetched);
/* Starts as many pulls as the pace of background work allows. */
void repair_pull_some(struct repair *r);

/* repair_lost.c */
/* Returns the index of the committed configuration, as the local replica knows it. */
uint64_t repair_config_index(const struct repair *r, uint32_t group);
/* Whether the failed pulls suffice. `reported`: another replica has declared the chunk lost. */
bool repair_lost_is_certain(const struct repair_item *it, bool reported);
/* Ends a pull that began in this configuration. It may free the item. */
void repair_lost_declare(struct repair_item *it, uint64_t config_index, const struct name *name);
/* Advances the next retry of a lost item, and ignores any other. */
void repair_lost_retry(struct repair_item *it, uint64_t after_ms);
/* Discards the evidence that the chunk is lost, because a replica may have it again. */
void repair_lost_revoke(struct repair_item *it);
/* Retries the group's lost chunks, once for each configuration. */
void repair_lost_review(struct repair *r, uint32_t group);
/* Whether further chunks may soon be declared lost. */
bool repair_lost_is_checking(const struct repair *r);
/* Looks for untracked lost chunks once the table has space for them. */
void repair_lost_refill(struct repair *r);

/* lost_use.c */
void lost_use_doubt(struct repair *r); /* Call for each new verdict. */
void lost_use_fire(struct timer *timer);

/* repair_role.c */
void repair_review_role(struct repair *r, uint32_t group);
/* chunks_complete for an exempt replica. */
bool repair_exempt_complete(struct repair *r, uint32_t group, uint64_t index);

/* repair_audit.c */
void repair_audit_init(struct repair *r);
/* Continues and starts audits. */
void repair_audit_work(struct repair *r);
/* Gives up the window, and queues its groups again. */
void repair_audit_abandon(struct repair *r);
/* Ends all auditing of a replica that needs no chunks any more. */
void repair_audit_withdraw(struct repair *r, uint32_t group);

#endif
