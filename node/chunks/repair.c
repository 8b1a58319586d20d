/* Chunks this node should hold and lacks. The references in its own tables are the inventory: whatever a replica here
 * references is looked for on the disk and, when missing, pulled from whoever has it.
 *
 * An item is one chunk that is not known to be here:
 *
 *   referenced ──▶ WAITING ──grace──▶ READY ──▶ CHECKING ──here──▶ gone
 *   audit ────────────────────────────▶ ▲          │ missing
 *                     ▲                            ▼
 *                     │ failed: backoff         MISSING ──▶ PULLING ──stored, or referenced no more──▶ gone
 *                     └────────────────────────────────────────┘
 *
 * A check looks behind a barrier: an empty write queued when it begins. Every deletion that was queued before, because
 * of an older removal, has been done by then, so that "here" means here to stay. A reference that arrives while the
 * disk is being looked at or the chunk is on its way starts the item over.
 *
 * An audit walks all references of a group, once after its state came from elsewhere than its log: at the start, after
 * a snapshot, and when there were more items than are remembered. What is referenced later is seen as it is applied. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/chunks/internal.h"

#define REPAIR_MAGIC 0x52455041u
#define ITEM_MAGIC 0x4954454du
#define PULL_MAGIC 0x50554c4cu
#define AUDIT_MAGIC 0x41554449u
#define REPAIR_CHECKS 64
#define REPAIR_PULLS 8
#define REPAIR_REFS 16 /* of one chunk, looked at to see whether anybody was promised it */
#define REPAIR_AUDITS 8
#define REPAIR_BACKOFF_MIN_MS 500
#define REPAIR_BACKOFF_MAX_MS 16000
#define REPAIR_AUDIT_RETRY_MS 1000
#define REPAIR_GRACES 16                     /* for a chunk that may be on its way, at most */
#define REPAIR_FLOWING (CHUNK_PLAIN_MAX / 4) /* bytes that arrive within a grace where a queue of chunks moves */
#define SHOWN_DIGEST 8                       /* bytes, for people */
#define FOUND_BY_AUDIT 0                     /* the index of an item whose reference may be of any age */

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
    uint64_t received_at_first, received_at_look; /* see bulk_received */
    enum item_state state;
    bool missing;    /* known to be */
    bool unverified; /* not looked for yet, of a group that is */
    bool promised;   /* a reference to it is confirmed: somebody was told that it is stored */
    bool distrusted; /* it may have been here: the store of chunks was made anew */
    bool nowhere;    /* everybody was asked, and nobody has it */
    bool counted;    /* as lacking */
    bool bad;        /* what is here does not match: as good as missing */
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
};

struct check {
    struct disk_op op;
    bool busy;
    uint32_t count;
    uint32_t looked; /* fewer when a broken page has ended the transaction */
    struct repair_item *items[REPAIR_CHECKS];
    struct digest digests[REPAIR_CHECKS];
    bool here[REPAIR_CHECKS];
};

struct repair {
    uint32_t magic;
    struct chunks *chunks;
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

static void work(struct repair *r);

/* ---- groups ----------------------------------------------------------------------------------------------------- */

/* Their number is known only once the groups begin to load. */
static struct repair_group *group_of(struct repair *r, uint32_t group) {
    if (!r->groups) {
        r->group_count = groups_count(r->chunks->params.groups);
        r->groups = calloc(r->group_count, sizeof(r->groups[0]));
        CHECK(r->groups);
        for (uint32_t i = 0; i < r->group_count; i++) {
            TAILQ_INIT(&r->groups[i].items);
        }
    }
    CHECK(group != GROUPS_ROOT && group < r->group_count);
    return &r->groups[group];
}

static void audit_request(struct repair *r, struct repair_group *g) {
    if (g->audit == AUDIT_RUNNING) {
        g->again = true;
    } else if (g->audit == AUDIT_NONE) {
        g->audit = AUDIT_QUEUED;
        TAILQ_INSERT_TAIL(&r->queued, g, link);
    }
}

/* ---- items ------------------------------------------------------------------------------------------------------ */

static bool held(const struct repair_item *it) {
    return it->state == ITEM_CHECKING || it->state == ITEM_PULLING;
}

/* Out of the line or the timer that its state puts it in. */
static void item_detach(struct repair_item *it) {
    struct repair *r = it->repair;
    if (it->state == ITEM_WAITING) {
        timer_stop(r->chunks->params.timers, &it->timer);
    } else if (it->state == ITEM_READY) {
        TAILQ_REMOVE(&r->ready, it, link);
    } else if (it->state == ITEM_MISSING) {
        TAILQ_REMOVE(&r->missing, it, link);
    }
}

/* What nobody was promised is of a put that is under way, or did not come to its end; unless it may have been here. */
static void item_recount(struct repair_item *it) {
    struct repair *r = it->repair;
    bool counts = (it->missing || it->unverified) && (it->promised || (it->distrusted && !it->nowhere)) && !it->gone;
    if (counts != it->counted) {
        struct repair_group *g = group_of(r, it->group);
        CHECK(counts || (g->lacking > 0 && r->lacking_count > 0));
        g->lacking += counts ? 1u : (uint32_t)-1;
        r->lacking_count += counts ? 1u : (uint32_t)-1;
        it->counted = counts;
    }
}

static void item_set_missing(struct repair_item *it, bool missing) {
    it->missing = missing;
    it->unverified = it->unverified && missing;
    item_recount(it);
}

static void group_set_unverified(struct repair *r, struct repair_group *g, bool unverified) {
    if (g->unverified != unverified) {
        r->lacking_count += unverified ? 1u : (uint32_t)-1;
        g->unverified = unverified;
    }
}

/* No longer known; who holds it frees it. */
static void item_forget(struct repair_item *it) {
    struct repair *r = it->repair;
    CHECK(it->magic == ITEM_MAGIC && !it->gone && r->item_count > 0);
    item_detach(it);
    item_set_missing(it, false);
    HASH_DEL(r->items, it);
    TAILQ_REMOVE(&r->groups[it->group].items, it, group_link);
    r->item_count--;
    it->gone = true;
    if (!held(it)) {
        it->magic = 0;
        free(it);
    }
}

static void item_ready(struct repair_item *it) {
    it->state = ITEM_READY;
    TAILQ_INSERT_TAIL(&it->repair->ready, it, link);
}

static void item_missing(struct repair_item *it) {
    it->unverified = false;
    item_set_missing(it, true);
    it->state = ITEM_MISSING;
    TAILQ_INSERT_TAIL(&it->repair->missing, it, link);
}

static void item_wait(struct repair_item *it, uint64_t ms) {
    const struct chunks *c = it->repair->chunks;
    it->state = ITEM_WAITING;
    timer_start(c->params.timers, &it->timer, clock_now_ms(c->params.clock) + ms);
}

static void item_fire(struct timer *t) {
    struct repair_item *it = CONTAINER(t, struct repair_item, timer);
    CHECK(it->magic == ITEM_MAGIC && it->state == ITEM_WAITING);
    item_ready(it);
    work(it->repair);
}

/* Audits leave room for what is applied meanwhile. */
static uint32_t audit_items_max(const struct repair *r) {
    return r->chunks->params.tuning.repair_items / 2;
}

static struct repair_item *item_find(struct repair *r, const struct digest *digest) {
    struct repair_item *it;
    HASH_FIND(hh, r->items, digest, sizeof(*digest), it);
    return it;
}

/* The caller gives it its first state. */
static struct repair_item *item_new(struct repair *r, uint32_t group, uint64_t index, const struct digest *digest) {
    struct repair_item *it = calloc(1, sizeof(*it));
    CHECK(it && r->item_count < r->chunks->params.tuning.repair_items);
    it->magic = ITEM_MAGIC;
    it->repair = r;
    it->digest = *digest;
    it->group = group;
    it->index = index;
    it->backoff_ms = REPAIR_BACKOFF_MIN_MS;
    it->timer.fire = item_fire;
    HASH_ADD(hh, r->items, digest, sizeof(it->digest), it);
    TAILQ_INSERT_TAIL(&group_of(r, group)->items, it, group_link);
    r->item_count++;
    return it;
}

/* One more reason to have the chunk. */
static void item_renew(struct repair_item *it, uint64_t index) {
    it->index = index < it->index ? index : it->index;
    it->again = it->again || held(it);
}

/* The look or the pull is over and nothing is missing. */
static void item_settled(struct repair_item *it) {
    if (it->again) {
        it->again = false;
        item_set_missing(it, false);
        item_ready(it);
    } else {
        it->state = ITEM_WAITING; /* held by nobody */
        item_forget(it);
    }
}

static void item_failed(struct repair_item *it) {
    it->repair->chunks->params.metrics->chunk_repair_retries++;
    item_wait(it, it->backoff_ms);
    if (it->backoff_ms < REPAIR_BACKOFF_MAX_MS) {
        it->backoff_ms *= 2;
    }
    it->again = false; /* it will be looked at anyhow */
}

/* ---- looking on the disk ---------------------------------------------------------------------------------------- */

static struct check *check_of(struct disk_op *op) {
    return CONTAINER(op, struct check, op);
}

/* A chunk behind a broken page of the store counts as missing. To write it ends the node, and the next start mends the
 * store. */
static int check_run(struct txn *t, struct disk_op *op) {
    struct check *c = check_of(op);
    int rc = 0;
    for (c->looked = 0; c->looked < c->count && (rc == 0 || rc == ERR_NOT_FOUND); c->looked++) {
        rc = chunk_has(t, &c->digests[c->looked]);
        c->here[c->looked] = rc == 0;
    }
    return rc == ERR_NOT_FOUND || rc == ERR_CORRUPT ? 0 : rc;
}

/* Bytes that have come over the bulk lanes. */
static uint64_t bulk_received(const struct repair *r) {
    return r->chunks->params.metrics->peer_received_bytes[LANE_BULK];
}

/* On a narrow link a reference arrives long before its chunk, and a pull would only lengthen the queue. The chunk may
 * still come while bytes flow, and fewer have arrived since the reference than a queue holds. */
static bool may_be_on_its_way(const struct repair_item *it) {
    uint64_t received = bulk_received(it->repair);
    return it->graces > 0 && !it->bad && !it->missing && received - it->received_at_look >= REPAIR_FLOWING &&
           received - it->received_at_first < PEERS_BULK_UNSENT_MAX;
}

static void item_grace(struct repair_item *it) {
    it->graces--;
    it->received_at_look = bulk_received(it->repair);
    item_wait(it, it->repair->chunks->params.tuning.grace_ms);
}

static void check_done(struct disk_op *op, int status) {
    struct check *c = check_of(op);
    struct repair *r = CONTAINER(c, struct repair, check);
    CHECK(r->magic == REPAIR_MAGIC && c->busy);
    if (r->chunks->stopped) {
        return;
    }
    c->busy = false;
    for (uint32_t i = 0; i < c->count; i++) {
        struct repair_item *it = c->items[i];
        CHECK(it->magic == ITEM_MAGIC && it->state == ITEM_CHECKING);
        if (it->gone) {
            free(it);
        } else if (status) {
            item_failed(it);
        } else if (i >= c->looked) {
            item_ready(it);
        } else if (c->here[i] && !it->bad) {
            item_settled(it);
        } else if (may_be_on_its_way(it)) {
            item_grace(it);
        } else {
            item_missing(it);
        }
    }
    c->count = 0;
    work(r);
}

static int barrier_run(struct txn *t, struct disk_op *op) {
    (void)t;
    (void)op;
    return 0;
}

static void barrier_done(struct disk_op *op, int status) {
    struct check *c = check_of(op);
    struct repair *r = CONTAINER(c, struct repair, check);
    CHECK((status == 0 || r->chunks->stopped) && c->busy);
    if (!r->chunks->stopped) {
        c->op = (struct disk_op){.run = check_run, .done = check_done};
        disk_read(r->chunks->params.disk, DISK_CHUNKS, &c->op);
    }
}

static void check_begin(struct repair *r) {
    struct check *c = &r->check;
    CHECK(!c->busy && c->count == 0);
    while (c->count < REPAIR_CHECKS && !TAILQ_EMPTY(&r->ready)) {
        struct repair_item *it = TAILQ_FIRST(&r->ready);
        item_detach(it);
        it->state = ITEM_CHECKING;
        c->items[c->count] = it;
        c->digests[c->count] = it->digest;
        c->count++;
    }
    c->busy = true;
    c->op = (struct disk_op){.run = barrier_run, .done = barrier_done};
    disk_write(r->chunks->params.disk, DISK_CHUNKS, &c->op);
}

/* ---- pulling ---------------------------------------------------------------------------------------------------- */

static struct repair_item *pull_item(struct pull *p) {
    CHECK(p->magic == PULL_MAGIC);
    CHECK(p->item && p->item->magic == ITEM_MAGIC && p->item->state == ITEM_PULLING);
    return p->item;
}

static void say_mended(const struct repair_item *it, bool is_fetched) {
    const struct chunks *c = it->repair->chunks;
    char hex[HEX_SIZE(SHOWN_DIGEST)];
    hex_encode(it->digest.bytes, SHOWN_DIGEST, hex);
    if (is_fetched) {
        damage_mended(c->params.damage, DAMAGE_CHUNK, "repaired chunk %s... of arc %" PRIu32 " from another node", hex,
                      it->group - 1);
    } else {
        damage_mended(c->params.damage, DAMAGE_CHUNK,
                      "the corrupt chunk %s... of arc %" PRIu32 " is no longer needed here", hex, it->group - 1);
    }
}

/* ERR_NOT_FOUND: nobody references it any more. */
static void pull_over(struct pull *p, int status) {
    struct repair_item *it = pull_item(p);
    p->item = NULL;
    pace_refund(groups_pace(p->repair->chunks->params.groups), PACE_CHUNKS, CHUNK_STORED_MAX - p->size);
    if (it->gone) {
        free(it);
    } else if (status == 0 || status == ERR_NOT_FOUND) {
        if (status == 0) {
            p->repair->chunks->params.metrics->chunks_repaired++;
            p->repair->chunks->params.metrics->chunks_repaired_bytes += p->size;
        }
        if (it->bad) {
            say_mended(it, status == 0);
        }
        it->bad = false;
        item_settled(it);
    } else {
        item_failed(it);
    }
    work(p->repair);
}

static void pull_stored(void *ctx, int status, bool before) {
    (void)before;
    pull_over(ctx, status);
}

static void pull_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    it->nowhere = status == ERR_NOT_FOUND;
    item_recount(it);
    if (status || it->gone) {
        free(stored);
        pull_over(p, status == ERR_NOT_FOUND || !status ? ERR_UNAVAILABLE : status);
    } else {
        p->size = size;
        store_chunk(p->repair->chunks, it->group, &it->digest, NULL, blob_take(stored, size), false, pull_stored, p);
    }
}

/* ERR_NOT_FOUND: nobody references it. Otherwise the own references say whether anybody was promised it, and not who
 * asks for it: others look for it for the same reason as this node. */
static int pull_references(struct repair_item *it, const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ref_row row;
    bool used = false, promised = false;
    int rc = page_open(bytes, size, &page);
    while (!rc && (rc = page_ref_next(&page, &row)) == 0) {
        if (digest_equal(&row.digest, &it->digest)) {
            used = true;
            promised = promised || !row.pending;
        }
    }
    if (used && rc == ERR_NOT_FOUND) {
        it->promised = it->promised || promised;
        item_recount(it);
        return 0;
    }
    return rc;
}

static void pull_used(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    (void)config;
    int rc = status ? status : pull_references(it, result, size);
    if (!rc && !store_chunk_room(p->repair->chunks, CHUNK_STORED_MAX)) {
        rc = ERR_NO_SPACE;
    }
    if (rc || it->gone) {
        pull_over(p, rc);
    } else {
        (void)fetch_begin(p->repair->chunks, &it->digest, true, pull_fetched, p);
    }
}

/* Whether it is still referenced comes first, so that nothing is asked for for ever. */
static void pull_begin(struct pull *p, struct repair_item *it) {
    struct query q = {.kind = QUERY_REFS,
                      .limit = chunks_page_rows(p->repair->chunks, REPAIR_REFS),
                      .after_digest = it->digest}; /* no version is all zeros */
    const struct chunks *c = p->repair->chunks;
    CHECK(!p->item && it->state == ITEM_MISSING);
    pace_spend(groups_pace(c->params.groups), clock_now_ms(c->params.clock), PACE_CHUNKS, CHUNK_STORED_MAX);
    p->size = 0;
    item_detach(it);
    it->state = ITEM_PULLING;
    p->item = it;
    groups_query_local(p->repair->chunks->params.groups, it->group, &q, pull_used, p);
}

/* ---- audits ----------------------------------------------------------------------------------------------------- */

static int audit_read_page(struct chunk_audit *a, const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ref_row row;
    uint32_t rows = 0;
    int rc = page_open(bytes, size, &page);
    while (!rc && rows < CHUNKS_PAGE_MAX && (rc = page_ref_next(&page, &row)) == 0) {
        rows++;
        /* The versions of one chunk are neighbours, though not always on one page. */
        if (!a->begun || !digest_equal(&row.digest, &a->after_digest) || (a->count == 0 && !row.pending)) {
            a->promised[a->count] = false;
            a->page[a->count++] = row.digest;
        }
        if (!row.pending) {
            a->promised[a->count - 1] = true;
        }
        a->begun = true;
        a->after_digest = row.digest;
        a->after_version = row.version;
    }
    rc = rc == ERR_NOT_FOUND ? 0 : rc;
    a->more = !rc && rows > 0 && page.more;
    return rc;
}

static void audit_page(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct chunk_audit *a = ctx;
    const struct chunks *c = a->repair->chunks;
    (void)config;
    CHECK(a->magic == AUDIT_MAGIC && a->reading && a->count == 0);
    a->reading = false;
    if (a->group && (status || audit_read_page(a, result, size))) {
        /* From the first reference on again: what this page held is not known. */
        a->begun = false;
        a->more = true;
        a->count = 0;
        timer_start(c->params.timers, &a->timer, clock_now_ms(c->params.clock) + REPAIR_AUDIT_RETRY_MS);
        return;
    }
    work(a->repair);
}

static void audit_read(struct chunk_audit *a) {
    struct query q = {.kind = QUERY_REFS,
                      .limit = chunks_page_rows(a->repair->chunks, CHUNKS_PAGE_MAX),
                      .from_start = !a->begun,
                      .after_digest = a->after_digest,
                      .after_version = a->after_version};
    CHECK(a->group && !a->reading && a->next == a->count);
    a->reading = true;
    a->next = a->count = 0;
    groups_query_local(a->repair->chunks->params.groups, a->group, &q, audit_page, a);
}

static void audit_fire(struct timer *t) {
    struct chunk_audit *a = CONTAINER(t, struct chunk_audit, timer);
    CHECK(a->magic == AUDIT_MAGIC && a->group && !a->reading);
    audit_read(a);
}

static void audit_begin(struct chunk_audit *a, struct repair_group *g) {
    struct repair *r = a->repair;
    CHECK(g->audit == AUDIT_QUEUED && !a->reading && a->timer.slot == 0);
    TAILQ_REMOVE(&r->queued, g, link);
    g->audit = AUDIT_RUNNING;
    a->group = (uint32_t)(g - r->groups);
    a->begun = false;
    a->next = a->count = 0;
    audit_read(a);
}

static void audit_over(struct chunk_audit *a) {
    struct repair *r = a->repair;
    struct repair_group *g = group_of(r, a->group);
    CHECK(g->audit == AUDIT_RUNNING);
    a->group = 0;
    g->audit = AUDIT_NONE;
    if (g->again) {
        g->again = false;
        audit_request(r, g);
    } else {
        group_set_unverified(r, g, false); /* its items are, that have yet to be looked for */
    }
}

/* Its group left. */
static void audit_cancel(struct chunk_audit *a) {
    a->group = 0;
    a->next = a->count = 0;
    timer_stop(a->repair->chunks->params.timers, &a->timer);
}

static void audit_add(struct repair *r, uint32_t group, const struct digest *digest, bool promised) {
    struct repair_item *it = item_find(r, digest);
    if (sweep_spare(r->chunks, digest)) {
        sweep_soon(r->chunks); /* its last reference may have gone since the page was read */
    }
    if (it) {
        item_renew(it, FOUND_BY_AUDIT);
    } else {
        it = item_new(r, group, FOUND_BY_AUDIT, digest);
        item_ready(it);
    }
    it->promised = it->promised || promised;
    it->distrusted = it->distrusted || r->distrusted;
    it->unverified = it->unverified || (!it->missing && group_of(r, group)->unverified);
    item_recount(it);
}

static void audit_work(struct chunk_audit *a) {
    struct repair *r = a->repair;
    if (!a->group || a->reading || a->timer.slot != 0) {
        return;
    }
    while (a->next < a->count && r->item_count < audit_items_max(r)) {
        audit_add(r, a->group, &a->page[a->next], a->promised[a->next]);
        a->next++;
    }
    if (a->next < a->count) {
        return; /* goes on when items have gone */
    }
    if (a->more) {
        audit_read(a);
    } else {
        audit_over(a);
    }
}

/* ---- what there is to do ---------------------------------------------------------------------------------------- */

/* As many as the node's pace allows. */
static void pull_some(struct repair *r) {
    const struct chunks *c = r->chunks;
    uint64_t now = clock_now_ms(c->params.clock);
    for (uint32_t i = 0; i < REPAIR_PULLS && !TAILQ_EMPTY(&r->missing); i++) {
        if (r->pulls[i].item) {
            continue;
        }
        uint64_t wait_ms = pace_wait_ms(groups_pace(c->params.groups), now, PACE_CHUNKS);
        if (wait_ms > 0) {
            timer_start(c->params.timers, &r->pause, now + wait_ms);
            return;
        }
        pull_begin(&r->pulls[i], TAILQ_FIRST(&r->missing));
    }
}

static void work(struct repair *r) {
    CHECK(r->magic == REPAIR_MAGIC);
    if (!r->started || r->chunks->stopped) {
        return;
    }
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        struct chunk_audit *a = &r->audits[i];
        audit_work(a);
        if (!a->group && !a->reading && !TAILQ_EMPTY(&r->queued)) {
            audit_begin(a, TAILQ_FIRST(&r->queued));
        }
    }
    if (!r->check.busy && !TAILQ_EMPTY(&r->ready)) {
        check_begin(r);
    }
    pull_some(r);
}

static void pause_fire(struct timer *t) {
    work(CONTAINER(t, struct repair, pause));
}

/* ---- from outside ----------------------------------------------------------------------------------------------- */

/* Writers send chunks only to voters, so a learner that waited for one would only delay its promotion. */
static bool receives_writes(const struct chunks *c, uint32_t group) {
    const struct route *route = groups_route(c->params.groups, group);
    bool votes = route->count == 0;
    for (uint8_t i = 0; i < route->count; i++) {
        votes = votes || route->nodes[i] == groups_self(c->params.groups);
    }
    return votes;
}

void repair_referenced(struct chunks *c, uint32_t group, uint64_t index, const struct digest *digest) {
    struct repair *r = c->repair;
    struct repair_group *g = group_of(r, group);
    struct repair_item *it = item_find(r, digest);
    CHECK(index > 0);
    sweep_spare(c, digest);
    if (it) {
        item_renew(it, index);
    } else if (r->item_count < c->params.tuning.repair_items) {
        it = item_new(r, group, index, digest);
        it->graces = receives_writes(c, group) ? REPAIR_GRACES : 1;
        it->received_at_first = bulk_received(r);
        item_grace(it);
    } else {
        audit_request(r, g);
    }
}

/* NULL: not this node's business, or too much else to do; whoever looks at it next says so again. */
static struct repair_item *suspect(struct chunks *c, const struct digest *digest) {
    struct repair *r = c->repair;
    uint32_t group = chunks_group_of(c, digest);
    struct repair_item *it = item_find(r, digest);
    if (c->stopped || !group_of(r, group)->here || (!it && r->item_count >= audit_items_max(r))) {
        return NULL;
    }
    if (it) {
        item_renew(it, FOUND_BY_AUDIT);
    } else {
        it = item_new(r, group, FOUND_BY_AUDIT, digest);
        item_ready(it);
    }
    return it;
}

static void say_bad(const struct repair_item *it) {
    const struct chunks *c = it->repair->chunks;
    char hex[HEX_SIZE(SHOWN_DIGEST)];
    hex_encode(it->digest.bytes, SHOWN_DIGEST, hex);
    damage_found(c->params.damage, DAMAGE_CHUNK,
                 "chunk %s... of arc %" PRIu32 " is corrupt; fetching an intact copy from another node", hex,
                 it->group - 1);
}

bool repair_bad(struct chunks *c, const struct digest *digest) {
    struct repair_item *it = suspect(c, digest);
    if (!it) {
        return c->stopped || !group_of(c->repair, chunks_group_of(c, digest))->here;
    }
    if (!it->bad) {
        it->bad = true;
        it->promised = true; /* it was here */
        item_recount(it);
        say_bad(it);
        work(c->repair);
    }
    return true;
}

bool repair_is_bad(const struct chunks *c, const struct digest *digest) {
    const struct repair_item *it = item_find(c->repair, digest);
    return it && it->bad;
}

void repair_looked(struct chunks *c, const struct digest *digest, int status, bool promised) {
    struct repair_item *it = status == ERR_NOT_FOUND ? suspect(c, digest) : NULL;
    if (status == ERR_CORRUPT) {
        repair_bad(c, digest);
    }
    if (it) {
        it->promised = it->promised || promised;
        item_recount(it);
        work(c->repair);
    }
}

void repair_audit(struct chunks *c) {
    struct repair *r = c->repair;
    for (uint32_t i = 0; i < r->group_count; i++) {
        if (r->groups[i].here) {
            audit_request(r, &r->groups[i]);
        }
    }
    work(r);
}

void chunks_installed(struct chunks *c, uint32_t group) {
    struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return;
    }
    struct repair_group *g = group_of(r, group);
    g->here = true;
    group_set_unverified(r, g, r->started || r->distrusted);
    audit_request(r, g);
    work(r);
}

void chunks_removed(struct chunks *c, uint32_t group) {
    struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return;
    }
    struct repair_group *g = group_of(r, group);
    g->here = false;
    g->again = false;
    group_set_unverified(r, g, false);
    while (!TAILQ_EMPTY(&g->items)) {
        if (TAILQ_FIRST(&g->items)->bad) {
            say_mended(TAILQ_FIRST(&g->items), false);
        }
        item_forget(TAILQ_FIRST(&g->items));
    }
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        if (r->audits[i].group == group) {
            audit_cancel(&r->audits[i]);
        }
    }
    if (g->audit == AUDIT_QUEUED) {
        TAILQ_REMOVE(&r->queued, g, link);
    }
    g->audit = AUDIT_NONE;
    sweep_soon(c);
    work(r);
}

bool chunks_hopeless(const struct chunks *c, const struct digest *digest) {
    const struct repair_item *it;
    HASH_FIND(hh, c->repair->items, digest, sizeof(*digest), it);
    return it && it->missing && it->backoff_ms >= REPAIR_BACKOFF_MAX_MS;
}

bool chunks_complete(const struct chunks *c, uint32_t group, uint64_t index) {
    const struct repair *r = c->repair;
    const struct repair_item *it;
    if (group == GROUPS_ROOT) {
        return true;
    }
    if (group >= r->group_count || !r->groups[group].here || r->groups[group].audit != AUDIT_NONE) {
        return false;
    }
    TAILQ_FOREACH(it, &r->groups[group].items, group_link) {
        if (it->index <= index) {
            return false;
        }
    }
    return true;
}

uint32_t chunks_lost(const struct chunks *c) {
    uint32_t count = 0;
    for (const struct repair_item *it = c->repair->items; it; it = it->hh.next) {
        count += it->counted && it->nowhere;
    }
    return count;
}

void chunks_measure(struct chunks *c) {
    const struct repair *r = c->repair;
    uint64_t lacking = 0;
    for (uint32_t group = 0; group < r->group_count; group++) {
        lacking += r->groups[group].lacking;
    }
    c->params.metrics->chunk_repairs_waiting = lacking;
}

bool chunks_lacking(const struct chunks *c, uint32_t group) {
    const struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return r->lacking_count > 0;
    }
    return group < r->group_count && (r->groups[group].lacking > 0 || r->groups[group].unverified);
}

int repair_new(struct chunks *c) {
    struct repair *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->magic = REPAIR_MAGIC;
    r->chunks = c;
    TAILQ_INIT(&r->ready);
    TAILQ_INIT(&r->missing);
    TAILQ_INIT(&r->queued);
    for (uint32_t i = 0; i < REPAIR_PULLS; i++) {
        r->pulls[i] = (struct pull){.magic = PULL_MAGIC, .repair = r};
    }
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        r->audits[i].magic = AUDIT_MAGIC;
        r->audits[i].repair = r;
        r->audits[i].timer.fire = audit_fire;
    }
    r->pause.fire = pause_fire;
    c->repair = r;
    return 0;
}

/* Items whose group left are known only to who holds them. */
static void free_held(struct repair_item *it) {
    if (it && it->gone) {
        free(it);
    }
}

void repair_free(struct chunks *c) {
    struct repair *r = c->repair;
    if (!r) {
        return;
    }
    for (uint32_t i = 0; i < r->check.count; i++) {
        free_held(r->check.items[i]);
    }
    for (uint32_t i = 0; i < REPAIR_PULLS; i++) {
        free_held(r->pulls[i].item);
    }
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        timer_stop(c->params.timers, &r->audits[i].timer);
    }
    timer_stop(c->params.timers, &r->pause);
    while (r->items) {
        struct repair_item *it = r->items;
        it->state = held(it) ? ITEM_WAITING : it->state; /* nothing comes back for it any more */
        item_forget(it);
    }
    free(r->groups);
    r->magic = 0;
    free(r);
    c->repair = NULL;
}

void chunks_distrust(struct chunks *c) {
    CHECK(!c->repair->started);
    c->repair->distrusted = true;
}

void repair_start(struct chunks *c) {
    CHECK(!c->repair->started);
    c->repair->started = true;
    work(c->repair);
}

void repair_stop(struct chunks *c) {
    struct repair_item *it;
    for (it = c->repair->items; it; it = it->hh.next) {
        if (it->state == ITEM_WAITING) {
            timer_stop(c->params.timers, &it->timer);
        }
    }
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        timer_stop(c->params.timers, &c->repair->audits[i].timer);
    }
    timer_stop(c->params.timers, &c->repair->pause);
}
