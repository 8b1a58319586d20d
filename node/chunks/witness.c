/* Releases the chunks that a witness took in place of another voter. WITNESS.md gives the rules and their reasons.
 *
 * A pass scans the chunk store, which is usually empty. The chunks of one page are released together, each like this:
 *
 *   read its references from the leader ──▶ commit REF_CLASS ──▶ a claim to every other voter ──▶ delete
 *        ▲            │ a coded one
 *        └─ commit REF_CLASS
 *
 * After any failure the chunk stays, and the next pass tries again. */
#include <stdlib.h>
#include <string.h>

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/internal.h"
#include "node/groups/placement/absence.h"
#include "node/groups/placement/slots.h"

#define RELEASE_MAGIC 0x52454c53u
#define WITNESS_PAGE 16
#define WITNESS_OTHERS_MIN 2   /* fewer voters are no majority without the witness */
#define WITNESS_REST_FACTOR 10 /* a pass that released nothing is followed by a rest of this multiple of its length */
#define WITNESS_REST_MIN_MS 2000
#define WITNESS_REST_MAX_MS 30000

struct chunk_release {
    uint32_t magic; /* 0 unless it is running */
    struct witness *witness;
    struct digest digest;
    uint32_t group;
    uint64_t applied;       /* by the local replica, when the release began */
    struct version version; /* of the last reference that was read */
    uint32_t claims;        /* without a response */
    bool keeps;             /* the chunk must stay */
};

struct witness {
    struct chunks *chunks;
    struct timer rest;
    struct disk_op scan;
    bool is_passing;
    uint64_t began_ms, found, released; /* of the pass */
    struct digest last;                 /* the last chunk that it found */
    struct digest page[WITNESS_PAGE];
    uint32_t count;
    struct chunk_release releases[WITNESS_PAGE];
    uint32_t running;
};

static void scan_page(struct witness *w);

/* ---- one chunk ---- */

static struct chunk_release *release_of(void *ctx) {
    struct chunk_release *x = ctx;
    CHECK(x->magic == RELEASE_MAGIC && x->witness->running > 0);
    return x;
}

static void release_end(struct chunk_release *x) {
    struct witness *w = x->witness;
    x->magic = 0;
    if (--w->running == 0 && !w->chunks->stopped) {
        scan_page(w);
    }
}

/* Ends the release if its last step failed, or the chunk must stay. Returns whether it continues. */
static bool continue_or_end(struct chunk_release *x, int status) {
    if (status || x->keeps || x->witness->chunks->stopped) {
        release_end(x);
        return false;
    }
    return true;
}

static void copy_confirmed(void *ctx, int status, const uint8_t *body, size_t size) {
    struct chunk_release *x = release_of(ctx);
    (void)body;
    (void)size;
    CHECK(x->claims > 0);
    if (status) {
        x->keeps = true;
    }
    if (--x->claims > 0 || !continue_or_end(x, 0)) {
        return;
    }
    if (drops_add(x->witness->chunks, &x->digest)) {
        x->witness->released++;
    }
    release_end(x);
}

/* A voter that is out may keep its vote for ever, so a release does not wait for it. */
static bool must_confirm(const struct chunks *c, uint32_t node) {
    return node != groups_self(c->params.groups) && groups_member_state(c->params.groups, node) != MEMBER_OUT;
}

static bool is_other_voter(const struct chunks *c, const struct raft_replica *row) {
    return (row->flags & RAFT_VOTER) && must_confirm(c, row->node);
}

/* Whether the other voters are all reachable, and a quorum by themselves. */
static bool others_suffice(const struct chunks *c, const struct raft_config *config) {
    uint32_t voters = 0, others = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        voters += (row->flags & RAFT_VOTER) != 0;
        if (!is_other_voter(c, row)) {
            continue;
        }
        if (!peers_reaches(c->params.peers, row->node)) {
            return false;
        }
        others++;
    }
    return others >= WITNESS_OTHERS_MIN && is_majority(others, voters) && !raft_config_joint(config);
}

static bool stands_in_for_host(const struct chunks *c, uint32_t group, const struct raft_config *config) {
    struct absence_view view;
    const struct groups *g = c->params.groups;
    return groups_absence_view(g, group, config, &view) && absence_bars_release(&view, groups_self(g));
}

static void config_committed(void *ctx, int status, const struct raft_config *config,
                             const struct command_result *result) {
    struct chunk_release *x = release_of(ctx);
    struct chunks *c = x->witness->chunks;
    (void)result;
    if (!continue_or_end(x, status)) {
        return;
    }
    if (!others_suffice(c, config) || stands_in_for_host(c, x->group, config)) {
        release_end(x);
        return;
    }

    struct chunk_put_request claim = {.group = x->group, .digest = x->digest, .applied = x->applied};
    memcpy(claim.version, x->version.bytes, sizeof(claim.version));
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (is_other_voter(c, row)) {
            x->claims++;
            (void)chunk_put_send(c, row->node, claim, NULL, copy_confirmed, x);
        }
    }
}

/* Makes the last reference that was read need full copies, unless it already does. */
static void require_copies(struct chunk_release *x, groups_command_cb *committed) {
    struct chunk_ref chunk = {.digest = x->digest};
    const struct command command = {.kind = COMMAND_REF_CLASS,
                                    .u.refs = {.version = x->version, .chunk_count = 1, .chunks = &chunk}};
    groups_command(x->witness->chunks->params.groups, x->group, &command, CHUNKS_ATTEMPT_MS, committed, x);
}

static void read_references(struct chunk_release *x);

static void class_committed(void *ctx, int status, const struct raft_config *config,
                            const struct command_result *result) {
    struct chunk_release *x = release_of(ctx);
    (void)config;
    (void)result;
    if (continue_or_end(x, status)) {
        read_references(x);
    }
}

enum references_stop { STOP_AT_LAST, STOP_AT_CODED, STOP_AT_PAGE_END };

/* Advances x->version through the page. ERR_IN_USE: the chunk has a mark, which is for the leader to remove. */
static int skip_references(struct chunk_release *x, const uint8_t *result, size_t size, enum references_stop *out) {
    struct page_reader page;
    struct ref_row row;
    *out = STOP_AT_LAST;
    int rc = page_open(result, size, &page);
    while (rc == 0 && (rc = page_ref_next(&page, &row)) == 0) {
        if (!digest_equal(&row.digest, &x->digest)) {
            *out = STOP_AT_LAST;
            return 0;
        }
        if (row.k != 0) {
            return ERR_IN_USE;
        }
        x->version = row.version;
        if (row.coded) {
            *out = STOP_AT_CODED;
            return 0;
        }
        *out = page.more ? STOP_AT_PAGE_END : STOP_AT_LAST;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void references_read(void *ctx, int status, const struct raft_config *none, const uint8_t *result, size_t size) {
    struct chunk_release *x = release_of(ctx);
    enum references_stop stop = STOP_AT_LAST;
    (void)none;
    if (status == 0) {
        status = skip_references(x, result, size, &stop);
    }
    if (!continue_or_end(x, status)) {
        return;
    }
    if (version_is_zero(&x->version)) {
        release_end(x); /* A chunk without a reference is deleted as on any replica. */
    } else if (stop == STOP_AT_CODED) {
        require_copies(x, class_committed);
    } else if (stop == STOP_AT_PAGE_END) {
        read_references(x);
    } else {
        require_copies(x, config_committed);
    }
}

static void read_references(struct chunk_release *x) {
    const struct chunks *c = x->witness->chunks;
    const struct query q = {.kind = QUERY_REFS,
                            .limit = chunks_page_rows(c, WITNESS_PAGE),
                            .u.refs = {.after_digest = x->digest, .after_version = x->version}};
    groups_query(c->params.groups, x->group, &q, CHUNKS_ATTEMPT_MS, references_read, x);
}

static bool keeps_seat(const struct chunks *c, uint32_t group) {
    struct absence_view view;
    const struct groups *g = c->params.groups;
    if (groups_places(g, group, groups_self(g))) {
        return true;
    }
    return groups_absence_view(g, group, NULL, &view) && absence_keeps_votes(&view);
}

/* The local view only saves attempts that would fail. The leader's configuration decides. */
static bool may_succeed(const struct chunks *c, uint32_t group, const struct raft_config *config) {
    const struct route *route = groups_route(c->params.groups, group);
    if (config->index >= route->config && (!others_suffice(c, config) || stands_in_for_host(c, group, config))) {
        return false;
    }
    for (uint32_t i = 0; i < route->count; i++) {
        if (must_confirm(c, route->nodes[i]) && !peers_reaches(c->params.peers, route->nodes[i])) {
            return false;
        }
    }
    return !groups_others_miss_chunks(c->params.groups, group);
}

static void release_begin(struct witness *w, const struct digest *digest) {
    struct chunks *c = w->chunks;
    const uint32_t group = chunks_group_of(c, digest);
    struct groups_info info;
    groups_info(c->params.groups, group, &info);
    if (!info.recovered || !repair_is_exempt(c, group)) {
        return;
    }
    if (!keeps_seat(c, group)) {
        return; /* A voter that is leaving keeps its copies until its successor has them. */
    }
    if (!may_succeed(c, group, &info.config)) {
        return;
    }
    CHECK(w->running < WITNESS_PAGE);
    struct chunk_release *x = &w->releases[w->running++];
    *x = (struct chunk_release){
        .magic = RELEASE_MAGIC, .witness = w, .digest = *digest, .group = group, .applied = info.applied};
    read_references(x);
}

/* ---- the pass ---- */

static void rest_for(struct witness *w, uint64_t ms) {
    const struct chunks_params *p = &w->chunks->params;
    timer_start(p->timers, &w->rest, clock_now_ms(p->clock) + MAX(ms, WITNESS_REST_MIN_MS));
}

static void pass_end(struct witness *w) {
    const struct chunks_params *p = &w->chunks->params;
    const uint64_t futile_ms = w->released == 0 ? clock_now_ms(p->clock) - w->began_ms : 0;
    p->metrics->witness_chunks = w->found - w->released;
    w->is_passing = false;
    rest_for(w, MIN(futile_ms * WITNESS_REST_FACTOR, WITNESS_REST_MAX_MS));
}

static int scan_run(struct txn *t, struct disk_op *op) {
    struct witness *w = CONTAINER(op, struct witness, scan);
    const struct digest *after = w->found > 0 ? &w->last : NULL;
    for (w->count = 0; w->count < WITNESS_PAGE; w->count++) {
        const int rc = chunk_next(t, after, &w->page[w->count]);
        if (rc) {
            return rc == ERR_NOT_FOUND ? 0 : rc;
        }
        after = &w->page[w->count];
    }
    return 0;
}

static void page_scanned(struct disk_op *op, int status) {
    struct witness *w = CONTAINER(op, struct witness, scan);
    if (w->chunks->stopped) {
        return;
    }
    if (status || w->count == 0) {
        pass_end(w);
        return;
    }
    w->found += w->count;
    w->last = w->page[w->count - 1];
    for (uint32_t i = 0; i < w->count; i++) {
        release_begin(w, &w->page[i]);
    }
    if (w->running == 0) {
        scan_page(w);
    }
}

static void scan_page(struct witness *w) {
    CHECK(w->is_passing && w->running == 0);
    w->scan = (struct disk_op){.run = scan_run, .done = page_scanned};
    disk_read(w->chunks->params.disk, DISK_CHUNKS, &w->scan);
}

static void rest_fire(struct timer *t) {
    struct witness *w = CONTAINER(t, struct witness, rest);
    const struct chunks_params *p = &w->chunks->params;
    if (!groups_is_witness(p->groups, groups_self(p->groups))) {
        p->metrics->witness_chunks = 0;
        return;
    }
    CHECK(!w->is_passing);
    w->is_passing = true;
    chunks_review_role(w->chunks); /* A move that needed this node's copies may have ended. */
    w->began_ms = clock_now_ms(p->clock);
    w->found = w->released = 0;
    scan_page(w);
}

/* ---- interface ---- */

void witness_keep(struct chunks *c, const struct digest *digest) {
    struct witness *w = c->witness;
    for (struct chunk_release *x = w->releases; w->running > 0 && x < w->releases + WITNESS_PAGE; x++) {
        if (!digest || digest_equal(&x->digest, digest)) {
            x->keeps = true;
        }
    }
}

void witness_wake(struct chunks *c) {
    struct witness *w = c->witness;
    if (!w->is_passing && w->rest.slot == 0) {
        rest_for(w, 0);
    }
}

int witness_new(struct chunks *c) {
    c->witness = calloc(1, sizeof(*c->witness));
    if (!c->witness) {
        return ERR_NOMEM;
    }
    c->witness->chunks = c;
    c->witness->rest.fire = rest_fire;
    return 0;
}

void witness_stop(struct chunks *c) {
    timer_stop(c->params.timers, &c->witness->rest);
}

void witness_free(struct chunks *c) {
    if (c->witness) {
        witness_stop(c);
        free(c->witness);
        c->witness = NULL;
    }
}
