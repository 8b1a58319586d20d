/* Chooses the replica that gets a chunk from the writer and passes it on, and notices when that choice was bad.
 *
 * The source is the near replica with the fewest unacknowledged chunks. All sources thus have queues of about the same
 * length, and their response times are comparable. If the writer's own link is the limit, they are equally long. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/chunks/copies_internal.h"
#include "node/chunks/inspect.h"
#include "node/peers/distance.h"

#define AVOIDED_MS 30000
#define BYPASSED_MS 10000
#define SAMPLE_LASTS_MS 30000
#define SAMPLE_DECAY 4 /* A quicker response shortens the estimate by at most this part. */
/* A wait is too long beyond this multiple of the time for comparison, plus one of the margins. */
#define SLOW_FACTOR 3
#define STORE_MARGIN_MS 200
#define FETCH_MARGIN_MS 1000
#define SILENCE_MARGIN_MS 2000

struct chunk_source {
    uint32_t node;
    TAILQ_HEAD(, copy) sent; /* oldest first */
    uint32_t sent_count;
    uint64_t stored_ms; /* of its last acknowledgement; 0: none */
    uint64_t took_ms;   /* from a request to its acknowledgement */
    uint64_t avoided_until_ms, bypassed_until_ms;
    UT_hash_handle hh;
};

static struct chunk_source *source_for(struct chunks *chunks, uint32_t node) {
    struct chunk_source *s;
    HASH_FIND(hh, chunks->sources, &node, sizeof(node), s);
    if (!s) {
        s = calloc(1, sizeof(*s));
        CHECK(s); /* one per member */
        s->node = node;
        TAILQ_INIT(&s->sent);
        HASH_ADD(hh, chunks->sources, node, sizeof(s->node), s);
    }
    return s;
}

void sources_release(struct chunks *c) {
    struct chunk_source *s, *after;
    HASH_ITER(hh, c->sources, s, after) {
        HASH_DEL(c->sources, s);
        free(s);
    }
}

uint32_t chunks_busy_source(const struct chunks *c) {
    for (const struct chunk_source *s = c->sources; s; s = s->hh.next) {
        if (s->sent_count > 0) {
            return s->node;
        }
    }
    return 0;
}

/* ---- the choice ---- */

enum source_rank { RANK_NEAR, RANK_AVOIDED, RANK_FAR, RANK_UNFIT };

static bool is_fit(const struct chunks_params *p, uint32_t node) {
    return node != groups_self(p->groups) && groups_member_role(p->groups, node) == MEMBER_STEADY &&
           peers_reaches(p->peers, node);
}

/* A path of unknown length may lead through a relay. */
static uint32_t distance_ms(const struct chunks_params *p, uint32_t node) {
    const uint32_t ms = peers_round_trip_ms(p->peers, node);
    return ms != 0 && is_fit(p, node) ? ms : UINT32_MAX;
}

static enum source_rank rank_of(const struct chunks *c, const struct chunk_source *s, uint32_t shortest_ms) {
    const struct chunks_params *p = &c->params;
    if (!is_fit(p, s->node)) {
        return RANK_UNFIT;
    }
    if (distance_is_far(distance_ms(p, s->node), shortest_ms)) {
        return RANK_FAR;
    }
    const bool is_avoided = clock_now_ms(p->clock) < s->avoided_until_ms || slow_disk_at(c, s->node);
    return is_avoided ? RANK_AVOIDED : RANK_NEAR;
}

static bool is_better(const struct chunks *c, const struct chunk_source *a, const struct chunk_source *b,
                      uint32_t shortest_ms) {
    const enum source_rank of_a = rank_of(c, a, shortest_ms), of_b = rank_of(c, b, shortest_ms);
    if (of_a != of_b) {
        return of_a < of_b;
    }
    return a->sent_count < b->sent_count;
}

void sources_order(struct chunks *chunks, struct copies *c) {
    const struct chunks_params *p = &chunks->params;
    const struct chunk_source *sorted[RAFT_REPLICAS_MAX];
    const uint32_t count = c->count;
    uint32_t shortest_ms = UINT32_MAX;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t ms = distance_ms(p, c->all[i].node);
        shortest_ms = MIN(shortest_ms, ms);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct chunk_source *s = source_for(chunks, c->all[i].node);
        uint32_t at = i;
        for (; at > 0 && is_better(chunks, s, sorted[at - 1], shortest_ms); at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = s;
    }
    for (uint32_t i = 0; i < count; i++) {
        CHECK(c->all[i].state == COPY_IDLE && !c->all[i].given);
        c->all[i].node = sorted[i]->node;
        c->all[i].is_direct = clock_now_ms(p->clock) < sorted[i]->bypassed_until_ms;
        if (rank_of(chunks, sorted[0], shortest_ms) == RANK_AVOIDED &&
            rank_of(chunks, sorted[i], shortest_ms) == RANK_FAR) {
            c->all[i].is_direct = true; /* Neither may be the source of the other. */
        }
    }
}

void sources_avoid(struct chunks *chunks, uint32_t node) {
    source_for(chunks, node)->avoided_until_ms = clock_now_ms(chunks->params.clock) + AVOIDED_MS;
}

void sources_bypass(struct chunks *chunks, uint32_t node) {
    source_for(chunks, node)->bypassed_until_ms = clock_now_ms(chunks->params.clock) + BYPASSED_MS;
}

/* ---- response times ---- */

static bool has_sample(const struct chunk_source *s, uint64_t now_ms) {
    return s->stored_ms != 0 && now_ms < s->stored_ms + SAMPLE_LASTS_MS;
}

void sources_note_sent(struct chunks *chunks, struct copy *copy) {
    CHECK(!copy->load && copy->state == COPY_REQUESTED);
    copy->load = source_for(chunks, copy->node);
    TAILQ_INSERT_TAIL(&copy->load->sent, copy, load_link);
    copy->load->sent_count++;
}

void sources_note_response(struct chunks *chunks, struct copy *copy, int status) {
    const uint64_t now_ms = clock_now_ms(chunks->params.clock);
    struct chunk_source *s = copy->load;
    if (!s) {
        return;
    }
    CHECK(s->sent_count > 0);
    TAILQ_REMOVE(&s->sent, copy, load_link);
    s->sent_count--;
    copy->load = NULL;
    if (status != 0) {
        sources_avoid(chunks, s->node);
        return;
    }
    const uint64_t least_ms = has_sample(s, now_ms) ? s->took_ms - s->took_ms / SAMPLE_DECAY : 0;
    s->took_ms = MAX(now_ms - copy->requested_ms, least_ms);
    s->stored_ms = now_ms;
}

static uint64_t expected_ms(const struct chunk_source *s, uint64_t now_ms) {
    const struct copy *oldest = TAILQ_FIRST(&s->sent);
    const uint64_t waiting_ms = oldest ? now_ms - oldest->requested_ms : 0;
    return has_sample(s, now_ms) ? MAX(s->took_ms, waiting_ms) : waiting_ms;
}

bool sources_is_overdue(struct chunks *chunks, const struct copy *source, const struct copy *copy, uint64_t since_ms) {
    const uint64_t now_ms = clock_now_ms(chunks->params.clock);
    const struct chunk_source *from = source_for(chunks, source->node), *to = source_for(chunks, copy->node);
    const uint64_t direct_ms = expected_ms(to, now_ms);
    if (copy->forwarded) {
        return now_ms >
               MAX(since_ms, copy->requested_ms) + SLOW_FACTOR * MAX(direct_ms, from->took_ms) + FETCH_MARGIN_MS;
    }
    if (source->state != COPY_REQUESTED) {
        return false;
    }
    since_ms = MAX(since_ms, source->requested_ms);
    if (has_sample(to, now_ms)) {
        return now_ms > since_ms + SLOW_FACTOR * direct_ms + STORE_MARGIN_MS;
    }
    /* Without a comparison, only a source that acknowledges nothing at all is slow. */
    return now_ms > MAX(since_ms, from->stored_ms) + SLOW_FACTOR * direct_ms + SILENCE_MARGIN_MS;
}
