/* Shared by the files of repair. repair.c describes the states of an item. */
#ifndef SHOAL_REPAIR_INTERNAL_H
#define SHOAL_REPAIR_INTERNAL_H

#include "node/base/shard.h"
#include "node/chunks/internal.h"

#define REPAIR_MAGIC 0x52455041u
#define ITEM_MAGIC 0x4954454du
#define PULL_MAGIC 0x50554c4cu
#define AUDIT_MAGIC 0x41554449u
#define REPAIR_CHECKS 64
#define REPAIR_PULLS 8
#define REPAIR_AUDITS 8
#define REPAIR_BACKOFF_MAX_MS 16000
#define SHOWN_DIGEST 8   /* bytes, for people */
#define FOUND_BY_AUDIT 0 /* the index of an item whose reference may be of any age */

enum item_state { ITEM_WAITING, ITEM_READY, ITEM_CHECKING, ITEM_MISSING, ITEM_PULLING };

struct repair_item {
    uint32_t magic;
    struct repair *repair;
    UT_hash_handle hh;
    TAILQ_ENTRY(repair_item) link; /* READY, MISSING: in line */
    TAILQ_ENTRY(repair_item) group_link;
    struct timer timer; /* WAITING */
    struct digest digest;
    uint32_t group;
    uint64_t index; /* of the oldest reference it stands for */
    uint32_t backoff_ms;
    uint32_t graces;                              /* that are left */
    uint64_t received_at_first, received_at_look; /* see repair_bulk_received */
    enum item_state state;
    bool missing;    /* known to be */
    bool unverified; /* not looked for yet, of a group that is */
    bool promised;   /* a reference to it is confirmed: somebody was told that it is stored */
    bool distrusted; /* it may have been here: the store of chunks was made anew */
    bool nowhere;    /* everybody was asked, and nobody has it */
    bool counted;    /* as lacking */
    bool bad;        /* what is here does not match: as good as missing */
    bool occupied;   /* the disk holds something else of the chunk, which only a full copy may replace */
    bool again;      /* referenced while CHECKING or PULLING */
    bool gone;       /* its group left while CHECKING or PULLING */
};
TAILQ_HEAD(item_list, repair_item);

enum audit_state { AUDIT_NONE, AUDIT_QUEUED, AUDIT_RUNNING };

struct repair_group {
    bool here;
    bool again;       /* audit once more */
    bool unverified;  /* what it should hold has not been gone through since its state or its chunks came to be here */
    uint32_t lacking; /* items that count */
    enum audit_state audit;
    TAILQ_ENTRY(repair_group) link; /* QUEUED */
    struct item_list items;
};

/* One audit under way. */
struct chunk_audit {
    uint32_t magic;
    struct repair *repair;
    struct timer timer;
    uint32_t group; /* 0: none */
    bool reading;   /* also after the group left, until the answer is in */
    bool begun, more;
    struct digest after_digest;
    struct version after_version;
    struct digest page[CHUNKS_PAGE_MAX];
    bool promised[CHUNKS_PAGE_MAX];
    uint32_t next, count;
};

/* One chunk on its way. */
struct pull {
    uint32_t magic;
    struct repair *repair;
    struct repair_item *item; /* NULL: idle */
    size_t size;              /* of its bytes, once they are here */
    struct fetch *fetch;
    /* For a shard: */
    uint8_t k, slot; /* k 0: the whole chunk is stored */
    struct disk_op cut;
    struct digest digest;
    uint8_t *chunk, *shard;
    size_t shard_size;
};

enum held_form { HOLDS_NOTHING, HOLDS_COPY, HOLDS_SHARD, HOLDS_UNREADABLE };

/* What a check has found out about one chunk. */
struct finding {
    enum held_form holding;
    struct shard_info shard; /* HOLDS_SHARD */
    uint8_t marked_k;        /* 0: the chunk has no mark */
};

struct check {
    struct disk_op op;
    bool busy;
    uint32_t count;
    uint32_t looked; /* fewer when a broken page has ended the transaction */
    struct repair_item *items[REPAIR_CHECKS];
    struct digest digests[REPAIR_CHECKS];
    struct finding findings[REPAIR_CHECKS];
};

struct repair {
    uint32_t magic;
    struct chunks *chunks;
    void (*work)(struct repair *r); /* starts the checks, pulls and audits that have become possible */
    bool started;
    bool distrusted;           /* the chunks that were here at the start */
    struct repair_item *items; /* by digest */
    uint32_t item_count;
    uint32_t lacking_count; /* items that count, and groups that are unverified */
    struct timer pause;     /* until the next pull may begin */
    struct item_list ready, missing;
    struct repair_group *groups; /* NULL until the first replica is known */
    uint32_t group_count;
    TAILQ_HEAD(, repair_group) queued;
    struct check check;
    struct pull pulls[REPAIR_PULLS];
    struct chunk_audit audits[REPAIR_AUDITS];
};

/* repair_item.c */
/* Their number is known only once the groups begin to load. */
struct repair_group *repair_group_of(struct repair *r, uint32_t group);
void repair_audit_request(struct repair *r, struct repair_group *g);
bool repair_item_held(const struct repair_item *it);
/* Out of the line or the timer that its state puts it in. */
void repair_item_detach(struct repair_item *it);
/* What nobody was promised is of a put that is under way, or did not come to its end; unless it may have been here. */
void repair_item_recount(struct repair_item *it);
void repair_group_set_unverified(struct repair *r, struct repair_group *g, bool unverified);
/* No longer known; who holds it frees it. */
void repair_item_forget(struct repair_item *it);
void repair_item_ready(struct repair_item *it);
void repair_item_missing(struct repair_item *it);
void repair_item_wait(struct repair_item *it, uint64_t ms);
/* Audits leave room for what is applied meanwhile. */
uint32_t repair_audit_items_max(const struct repair *r);
struct repair_item *repair_item_find(struct repair *r, const struct digest *digest);
/* The caller gives it its first state. */
struct repair_item *repair_item_new(struct repair *r, uint32_t group, uint64_t index, const struct digest *digest);
/* One more reason to have the chunk. */
void repair_item_renew(struct repair_item *it, uint64_t index);
/* The look or the pull is over and nothing is missing. */
void repair_item_settled(struct repair_item *it);
void repair_item_failed(struct repair_item *it);

/* repair_check.c */
/* Bytes that have come over the bulk lanes. */
uint64_t repair_bulk_received(const struct repair *r);
void repair_item_grace(struct repair_item *it);
void repair_check_begin(struct repair *r);

/* repair_pull.c */
void repair_log_repaired(const struct repair_item *it, bool is_fetched);
/* As many as the node's pace allows. */
void repair_pull_some(struct repair *r);

/* repair_audit.c */
void repair_audit_fire(struct timer *t);
void repair_audit_begin(struct chunk_audit *a, struct repair_group *g);
/* Its group left. */
void repair_audit_cancel(struct chunk_audit *a);
void repair_audit_work(struct chunk_audit *a);

#endif
