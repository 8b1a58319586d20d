/* Nothing irreversible is done on one node's word. What somebody says of a group that would be, if it were wrong, is
 * asked of those who must know: of the voters of the newest configuration in which this replica stands, of the nodes
 * that the placement wants there, and of the voters of whatever configuration these name.
 *
 *   asked ──answers──▶ enough of them say it ──▶ believed, and done
 *     ▲                   │ no
 *     └──a moment later───┤
 *                         └ the time is over ──▶ refused, and said in the log
 *
 * With one member that lies, two nodes that say the same are one honest node at least. So what must be heard is:
 *   that a replica was removed: a majority of the other voters of the last configuration in which it was; or, where
 *     those have left, a majority of a newer one, two at least, whose voters name the very same configuration;
 *   a term far above the own: two of them are in such a term;
 *   that a replica of which no own configuration knows votes here: somebody else's configuration holds it.
 * Where the swarm or the group has fewer others than two, one is all there can be. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

#define INQUIRY_MS 2500     /* less than who asked for it waits */
#define INQUIRY_ASK_MS 1000 /* for one answer */
/* Others hear of a commit within a heartbeat. After that the pauses double: a thousand replicas may ask at once. */
#define INQUIRY_AGAIN_MS 100
#define INQUIRY_NODES_MAX 32
#define INQUIRY_WORDS 2             /* of different nodes */
#define TERM_ALONE_MAX (1ull << 61) /* by one word, where there is no second: as much again is left for elections */

struct inquiry;

struct inquired {
    struct inquiry *inquiry;
    uint32_t node;
    bool asking, answered;
    bool gone;    /* by what it knows the replica was removed */
    bool holds;   /* by what it knows the replica is in the group */
    bool votes;   /* in its own configuration */
    bool vouches; /* for the stranger */
    bool without; /* has no replica that could know */
    uint64_t request;
    uint64_t term, index;
    uint32_t voters; /* of its configuration */
    struct digest config;
};

struct inquiry {
    LIST_ENTRY(inquiry) link;
    struct replica *replica;
    enum inquiry_about about;
    struct raft_config known;     /* the newest in which the replica is; count 0: none */
    uint32_t from;                /* who said it; 0: nobody */
    uint64_t stranger;            /* replica id, on that node */
    struct removal_claim removal; /* what INQUIRY_BELONGS is for */
    uint64_t deadline_ms;
    uint64_t pause_ms; /* before those who may not have heard yet are asked again */
    struct timer timer;
    uint32_t count;
    struct inquired nodes[INQUIRY_NODES_MAX];
};

/* ---- whom to ask ------------------------------------------------------------------------------------------------- */

static bool votes(const struct raft_replica *row) {
    return (row->flags & RAFT_VOTER) != 0;
}

static void add_node(struct inquiry *q, uint32_t node) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].node == node) {
            return;
        }
    }
    if (node != 0 && node != q->replica->groups->self && q->count < INQUIRY_NODES_MAX) {
        q->nodes[q->count++] = (struct inquired){.inquiry = q, .node = node};
    }
}

static void add_voters(struct inquiry *q, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) {
            add_node(q, c->replicas[i].node);
        }
    }
}

static void add_placed(struct inquiry *q) {
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(q->replica->groups, q->replica->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        add_node(q, nodes[i]);
    }
}

/* Where nobody is known to serve the group. */
static void add_members(struct inquiry *q) {
    const struct members *m = q->replica->groups->members;
    bool nobody = q->count == 0;
    for (size_t i = 0; nobody && m && i < members_count(m); i++) {
        add_node(q, members_at(m, i)->node);
    }
}

/* ---- what is enough ---------------------------------------------------------------------------------------------- */

static const struct inquired *find_node(const struct inquiry *q, uint32_t node) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].node == node) {
            return &q->nodes[i];
        }
    }
    return NULL;
}

static uint32_t other_voters(const struct inquiry *q) {
    uint32_t others = 0;
    for (uint32_t i = 0; i < q->known.count; i++) {
        others += votes(&q->known.replicas[i]) && q->known.replicas[i].node != q->replica->groups->self;
    }
    return others;
}

/* A majority of the last configuration in which it was, its own vote not counted: who was removed does not know it. */
static bool said_by_known(const struct inquiry *q) {
    uint32_t others = other_voters(q), all = 0, say = 0;
    for (uint32_t i = 0; i < q->known.count; i++) {
        const struct raft_replica *row = &q->known.replicas[i];
        const struct inquired *n = votes(row) ? find_node(q, row->node) : NULL;
        all += votes(row);
        say += n && n->gone;
    }
    uint32_t majority = all / 2 + 1;
    return say > 0 && say >= (majority < others ? majority : others);
}

static uint32_t words_needed(const struct inquiry *q) {
    uint32_t others = q->known.count > 0 ? other_voters(q) : groups_other_members(q->replica->groups);
    others = others > 0 ? others : 1;
    return others < INQUIRY_WORDS ? others : INQUIRY_WORDS;
}

/* A majority of some newer configuration, which all of them name alike. Whoever votes alone would have to know of it:
 * then its own log has a committed one without it. */
static bool said_by_newer(const struct inquiry *q) {
    uint32_t members = groups_other_members(q->replica->groups);
    const struct raft_config *own = raft_config_committed(q->replica->raft);
    if (q->known.count > 0 && other_voters(q) == 0 && !inquiry_proves_removal(own, q->replica->id)) {
        return false;
    }
    for (uint32_t i = 0; i < q->count; i++) {
        const struct inquired *n = &q->nodes[i];
        uint32_t say = 0, majority = n->voters / 2 + 1;
        for (uint32_t k = 0; n->gone && n->votes && k < q->count; k++) {
            const struct inquired *m = &q->nodes[k];
            say += m->gone && m->votes && m->index == n->index && digest_equal(&m->config, &n->config);
        }
        if (say >= majority && say >= (members < INQUIRY_WORDS ? members : INQUIRY_WORDS) && say > 0) {
            return true;
        }
    }
    return false;
}

static bool said_to_hold(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].holds) {
            return true;
        }
    }
    return false;
}

static bool said_anything(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        if (q->nodes[i].voters > 0) {
            return true;
        }
    }
    return false;
}

/* A group of one voter, and nobody else has anything of it: its word is all there is. */
static bool alone_there(const struct inquiry *q, const struct inquired *n) {
    bool alone = n->votes && n->voters == 1;
    for (uint32_t i = 0; alone && i < q->count; i++) {
        alone = &q->nodes[i] == n || q->nodes[i].without;
    }
    return alone;
}

static bool vouched_for(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        const struct inquired *n = &q->nodes[i];
        if (n->vouches && (n->node != q->from || (replica_is_blank(q->replica) && alone_there(q, n)))) {
            return true;
        }
    }
    return false;
}

/* A replica that has nothing yet was let go by whoever had all there is; or the single copy has moved on, to where the
 * placement wants it. */
static bool said_by_all_there_is(const struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        const struct inquired *n = &q->nodes[i];
        bool moved = other_voters(q) > 0 && groups_places(q->replica->groups, q->replica->group, n->node);
        if (n->gone && alone_there(q, n) && (replica_is_blank(q->replica) || moved)) {
            return true;
        }
    }
    return false;
}

/* The highest term that as many as needed have reached; 0: too few answered. */
static uint64_t term_reached(const struct inquiry *q) {
    uint32_t needed = words_needed(q);
    uint64_t best = 0;
    for (uint32_t i = 0; i < q->count; i++) {
        uint32_t say = 0;
        for (uint32_t k = 0; k < q->count; k++) {
            say += q->nodes[k].answered && q->nodes[k].term >= q->nodes[i].term;
        }
        if (q->nodes[i].answered && say >= needed && q->nodes[i].term > best) {
            best = q->nodes[i].term;
        }
    }
    return needed < INQUIRY_WORDS && best > TERM_ALONE_MAX ? TERM_ALONE_MAX : best;
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

bool inquiry_proves_removal(const struct raft_config *c, uint64_t id) {
    return c->count > 0 && id < c->next_id && !raft_config_find(c, id);
}

/* Answers that are still to come find nobody. */
static void drop(struct inquiry *q) {
    struct groups *g = q->replica->groups;
    LIST_REMOVE(q, link);
    q->replica->asking = false;
    timer_stop(g->params.timers, &q->timer);
    for (uint32_t i = 0; i < q->count && !g->stopped; i++) {
        if (q->nodes[i].asking) {
            peers_cancel(g->params.peers, q->nodes[i].request);
        }
    }
    if (!g->stopped && q->removal.call) {
        peers_reply(q->removal.call, ERR_MOVED, NULL, 0);
    }
    free(q);
}

/* It is over before whoever began it hears of that: the replica may go, too. */
static void conclude(struct inquiry *q, enum inquiry_verdict verdict) {
    struct replica *r = q->replica;
    struct removal_claim removal = q->removal;
    q->removal.call = NULL;
    drop(q);
    removal.judged(r, &removal, verdict);
}

const struct hearsay *inquiry_heard(const struct replica *r) {
    const struct hearsay *h;
    LIST_FOREACH(h, &r->groups->hearsays, link) {
        if (h->replica == r) {
            return h;
        }
    }
    return NULL;
}

static struct hearsay *hearsay_of(struct replica *r) {
    struct hearsay *h = (struct hearsay *)(uintptr_t)inquiry_heard(r);
    if (!h) {
        h = calloc(1, sizeof(*h));
        CHECK(h);
        h->replica = r;
        LIST_INSERT_HEAD(&r->groups->hearsays, h, link);
    }
    return h;
}

void inquiry_forget(struct replica *r) {
    struct hearsay *h = (struct hearsay *)(uintptr_t)inquiry_heard(r);
    struct inquiry *q;
    LIST_FOREACH(q, &r->groups->inquiries, link) {
        if (q->replica == r) {
            drop(q);
            break;
        }
    }
    if (h) {
        LIST_REMOVE(h, link);
        free(h);
    }
}

static bool decided(struct inquiry *q) {
    struct replica *r = q->replica;
    switch (q->about) {
    case INQUIRY_BELONGS:
        if (said_by_known(q) || said_by_newer(q) || said_by_all_there_is(q)) {
            conclude(q, INQUIRY_REMOVED);
            return true;
        }
        return false;
    case INQUIRY_STRANGER:
        if (vouched_for(q)) {
            hearsay_of(r)->voter = q->stranger;
            hearsay_of(r)->voter_node = q->from;
            drop(q);
            return true;
        }
        return false;
    case INQUIRY_TERM:
        break;
    }
    uint64_t reached = term_reached(q);
    struct hearsay *h = hearsay_of(r);
    h->term_reached = reached > h->term_reached ? reached : h->term_reached;
    return false;
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

static void ask_all(struct inquiry *q);

static void note_config(struct inquiry *q, struct inquired *n, const struct raft_config *c) {
    const struct raft_replica *own = raft_config_find_node(c, n->node);
    const struct raft_replica *here = raft_config_find(c, q->replica->id);
    const struct raft_replica *stranger = q->stranger ? raft_config_find(c, q->stranger) : NULL;
    struct buf b;
    buf_init(&b, PEER_BODY_MAX);
    raft_config_encode(c, &b);
    digest_of(b.bytes, b.size, &n->config);
    buf_release(&b);
    n->index = c->index;
    n->voters = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        n->voters += votes(&c->replicas[i]);
    }
    n->votes = own && votes(own);
    n->holds = here && here->node == q->replica->groups->self;
    n->gone = c->index > q->known.index && q->replica->id < c->next_id && !n->holds;
    n->vouches = stranger && stranger->node == q->from;
}

static void inquiry_answer(void *ctx, int status, const uint8_t *body, size_t size) {
    struct inquired *n = ctx;
    struct inquiry *q = n->inquiry;
    struct replica_answer answer;
    CHECK(n->asking); /* else it was cancelled */
    n->asking = false;
    n->without = status == ERR_MOVED;
    bool told = status == 0 && replica_answer_decode(body, size, &answer) == 0;
    if (told) {
        n->answered = true;
        n->term = answer.term;
        note_config(q, n, &answer.config);
    }
    if (!decided(q) && told && q->about != INQUIRY_TERM) {
        add_voters(q, &answer.config);
        ask_all(q);
    }
}

static void ask_node(struct inquired *n) {
    const struct replica *r = n->inquiry->replica;
    struct replica_request req = {.group = r->group, .replica = r->id, .index = n->inquiry->known.index};
    n->asking = true;
    n->request = ask_send(r->groups, n->node, OP_REPLICA_ASK, &req, INQUIRY_ASK_MS, inquiry_answer, n);
}

/* Those that have not answered, and can be reached. */
static void ask_all(struct inquiry *q) {
    for (uint32_t i = 0; i < q->count; i++) {
        struct inquired *n = &q->nodes[i];
        if (!n->asking && !n->answered && peers_can_tell(q->replica->groups->params.peers, n->node)) {
            ask_node(n);
        }
    }
}

/* Most who are not known yet are newcomers, and somebody says so in time. */
static void say_unknown(const struct inquiry *q) {
    char name[GROUP_NAME_SIZE];
    if (q->about == INQUIRY_STRANGER) {
        log_event(q->replica->groups->params.log, LOG_CLAIM, LOG_FIELDS({"node", q->from}),
                  "node %" PRIu32 " claims to be replica %" PRIu64 " of %s, but no other node confirms it; refused",
                  q->from, q->stranger, groups_name(q->replica->group, name));
    }
}

/* Whoever has not heard of a removal yet may have by now. */
static void inquiry_fire(struct timer *t) {
    struct inquiry *q = CONTAINER(t, struct inquiry, timer);
    struct groups *g = q->replica->groups;
    uint64_t now = clock_now_ms(g->params.clock);
    bool again = q->about == INQUIRY_BELONGS && now < q->deadline_ms;
    if (!again && q->about == INQUIRY_BELONGS) {
        bool unknown = !said_to_hold(q) && (q->from || said_anything(q));
        conclude(q, unknown ? INQUIRY_UNKNOWN : INQUIRY_STAYS);
    } else if (!again) {
        say_unknown(q);
        drop(q);
    } else {
        for (uint32_t i = 0; i < q->count; i++) {
            q->nodes[i].answered = q->nodes[i].answered && q->nodes[i].gone;
        }
        ask_all(q);
        q->pause_ms *= 2;
        timer_start(g->params.timers, &q->timer, now + q->pause_ms);
    }
}

/* The newest configuration in which the replica stands, of those that its log still knows; one that is not committed
 * only where there is no other: a leader that was removed may have appended it since. */
static const struct raft_config *last_known(const struct replica *r) {
    const struct raft_config *base;
    uint64_t index, term;
    raft_base(r->raft, &index, &term, &base);
    const struct raft_config *known[] = {raft_config_committed(r->raft), base, raft_config(r->raft)};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (raft_config_find(known[i], r->id)) {
            return known[i];
        }
    }
    return NULL;
}

static struct inquiry *begin(struct replica *r, enum inquiry_about about, uint32_t from) {
    struct groups *g = r->groups;
    const struct raft_config *known = last_known(r);
    struct inquiry *q = r->asking ? NULL : calloc(1, sizeof(*q));
    if (!q) {
        return NULL;
    }
    q->replica = r;
    q->about = about;
    q->from = from;
    q->timer.fire = inquiry_fire;
    q->deadline_ms = clock_now_ms(g->params.clock) + INQUIRY_MS;
    if (known) {
        q->known = *known;
    } else if (raft_config(r->raft)->count > 0) { /* fed, and let go before it heard that it was taken in */
        q->known = *raft_config(r->raft);
        q->known.index = 0; /* whatever gave out its id and does not hold it is newer */
    }
    r->asking = true;
    LIST_INSERT_HEAD(&g->inquiries, q, link);
    add_voters(q, &q->known);
    add_voters(q, raft_config(r->raft));
    add_node(q, from);
    add_placed(q);
    add_members(q);
    return q;
}

void inquiry_belongs(struct replica *r, const struct raft_config *known, const struct removal_claim *removal) {
    struct groups *g = r->groups;
    struct inquiry *q = begin(r, INQUIRY_BELONGS, removal->from);
    if (!q) {
        if (removal->call) {
            peers_reply(removal->call, ERR_BUSY, NULL, 0);
        }
        return;
    }
    q->removal = *removal;
    if (known) {
        q->known = *known;
        add_voters(q, known);
    }
    ask_all(q);
    q->pause_ms = INQUIRY_AGAIN_MS;
    timer_start(g->params.timers, &q->timer, clock_now_ms(g->params.clock) + q->pause_ms);
}

static void begin_once(struct replica *r, enum inquiry_about about, uint32_t from, uint64_t stranger) {
    struct groups *g = r->groups;
    struct inquiry *q = begin(r, about, from);
    if (q) {
        q->stranger = stranger;
        ask_all(q);
        timer_start(g->params.timers, &q->timer, clock_now_ms(g->params.clock) + INQUIRY_ASK_MS);
    }
}

void inquiry_stranger(struct replica *r, uint32_t node, uint64_t id) {
    begin_once(r, INQUIRY_STRANGER, node, id);
}

void inquiry_term(struct replica *r, uint32_t from) {
    begin_once(r, INQUIRY_TERM, from, 0);
}
