/* Reports the clients' use of the chunk disk and of the link to the pace of background work (node/base/pace.h). */
#include "crypto/minmax.h"
#include "node/chunks/internal.h"
#include "node/groups/placement/background.h"

void yield_note_client(struct chunks *c, size_t bytes) {
    pace_note_clients(groups_pace(c->params.groups), clock_now_ms(c->params.clock), PACE_OF_CHUNKS, bytes);
}

static bool has_client_transfers(const struct chunks *c) {
    const bool writes = !TAILQ_EMPTY(&c->incoming) || !TAILQ_EMPTY(&c->writes) || !TAILQ_EMPTY(&c->shard_writes);
    return writes || c->client_reads > 0;
}

bool yield_has_clients(const struct chunks *c) {
    const uint64_t *used_until_ms = groups_pace(c->params.groups)->used_until_ms;
    const uint64_t until_ms = MAX(used_until_ms[PACE_OF_LOGS], used_until_ms[PACE_OF_CHUNKS]);
    return has_client_transfers(c) || clock_now_ms(c->params.clock) < until_ms;
}

uint64_t yield_wait_ms(struct chunks *c, enum pace_work work, enum pace_purpose purpose, uint64_t lasts_ms) {
    if (has_client_transfers(c)) {
        yield_note_client(c, 0);
    }
    const uint64_t share_ms = background_wait_ms(c->params.groups, work, purpose, lasts_ms);
    if (share_ms > 0 || work == PACE_SUPPLY) {
        return share_ms;
    }
    return pace_limit_wait_ms(groups_pace(c->params.groups), clock_now_ms(c->params.clock));
}
