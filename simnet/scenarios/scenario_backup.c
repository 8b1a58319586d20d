/* Scenarios for the requests of `shoal backup` and `shoal restore`. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define GUARDED 6
#define RESTORED_ERA 9 /* Above the member numbers, from which a rescue takes its era. */
#define ERA_START(era) ((uint64_t)(era) << 40)

struct exchange {
    struct talk *talk;
    bool closed;
    int status;
    uint32_t era, row_count;
    struct fence_entry rows[GUARDED];
    uint8_t ids[GUARDED][FENCE_ID_MAX];
};

static void exchange_received(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    struct exchange *x = ctx;
    x->status = m->kind == CLIENT_RESULT ? m->u.result.status : 0;
    x->era = m->kind == CLIENT_ERA_REPLY ? m->u.era.number : 0;
    while (m->kind == CLIENT_FENCES_REPLY && x->row_count < GUARDED && rows_next(rows, &x->rows[x->row_count]) == 0) {
        struct space_bytes *id = &x->rows[x->row_count].id;
        id->bytes = memcpy(x->ids[x->row_count++], id->bytes, id->size);
    }
    talk_close(x->talk);
}

static void exchange_closed(void *ctx, int status) {
    (void)status;
    ((struct exchange *)ctx)->closed = true;
}

static bool is_closed(const void *ctx) {
    return ((const struct exchange *)ctx)->closed;
}

static const struct exchange *send_request(struct sim_fixture *d, uint32_t node, const struct client_message *m) {
    struct exchange *x = fixture_alloc(d, sizeof(*x));
    *x = (struct exchange){.status = ERR_CLOSED};
    if (!d->script->failed) {
        x->talk =
            talk_open(fixture_host(d, node),
                      &(const struct talk_events){.received = exchange_received, .closed = exchange_closed, .ctx = x});
        talk_send(x->talk, m);
        script_expect(d->script, fixture_run_until(d, SPACE_TEST_TIMEOUT_MS, is_closed, x), "%s gets no response",
                      client_kind_name(m->kind));
    }
    return x;
}

static int guard(struct sim_fixture *d, uint32_t index, uint64_t token) {
    char name[NAME_KEY_MAX]; /* The later names are longer than a row's key. */
    (void)snprintf(name, sizeof(name), "guarded/%0*" PRIu32, (int)(1 + index * 150), index);
    const struct client_message m = {.kind = CLIENT_GUARD,
                                     .u.put = {.name = client_text_of(name), .fence.token = token}};
    return send_request(d, 1, &m)->status;
}

static uint32_t raise_era(struct sim_fixture *d, uint32_t at_least) {
    return send_request(d, 3, &(const struct client_message){.kind = CLIENT_ERA, .u.era.number = at_least})->era;
}

static uint32_t list_fences(struct sim_fixture *d, struct fence_entry out[GUARDED]) {
    struct client_message m = {.kind = CLIENT_FENCES};
    uint32_t count = 0;
    for (const struct exchange *x; count < GUARDED && (x = send_request(d, 2, &m))->row_count > 0;) {
        for (uint32_t i = 0; i < x->row_count && count < GUARDED; i++) {
            out[count++] = x->rows[i];
        }
        m.u.fence = out[count - 1];
    }
    script_expect(d->script, send_request(d, 2, &m)->row_count == 0, "the listing has too many fences");
    return count;
}

static void reload_fences(struct sim_fixture *d) {
    struct fence_entry saved[GUARDED];
    for (uint32_t i = 0; i < GUARDED; i++) {
        script_require(d->script, guard(d, i, 50) == 0, "a name is guarded");
    }
    uint32_t count = list_fences(d, saved);
    script_expect(d->script, count == GUARDED, "the listing has %" PRIu32 " fences", count);
    for (uint32_t i = 0; i < GUARDED; i++) {
        script_require(d->script, guard(d, i, FENCE_NONE) == 0, "a fence is removed");
    }
    for (uint32_t i = 0; i < count; i++) {
        struct client_message m = {.kind = CLIENT_FENCE_LOAD, .u.fence = saved[i]};
        script_expect(d->script, send_request(d, 3, &m)->status == 0, "a fence is not loaded");
        m.u.fence.fence.token--;
        script_expect(d->script, send_request(d, 3, &m)->status == ERR_STALE,
                      "a restore does not keep a fence's token");
    }
    for (uint32_t i = 0; i < GUARDED; i++) {
        script_expect(d->script, guard(d, i, 49) == ERR_STALE, "a restored fence accepts an old token");
    }
}

void scenario_restored(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    reload_fences(d);
    script_expect(s, raise_era(d, 0) == 0 && raise_era(d, RESTORED_ERA) == RESTORED_ERA, "the era does not rise");
    script_expect(s, raise_era(d, 2) == RESTORED_ERA, "the era falls");
    script_expect(s, space_put_wait(d, 2, "tokens", "a", "kept") > ERA_START(RESTORED_ERA),
                  "a revision is in an old era");
    fixture_run_for(d, 1000);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    uint64_t last = space_put_wait(d, 1, "tokens", "b", "lost");
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    checker_discard_missed(d->stage.swarm.raft_checker, 2);
    fixture_start_alone(d, 2);
    script_expect(s, fixture_ready(d, 2, SPACE_TEST_TIMEOUT_MS), "the last node does not start alone");
    script_expect(s, space_put_wait(d, 2, "tokens", "c", "new") > last,
                  "revisions fall when a restored swarm is rescued");
    for (uint32_t node = 1; node <= 3 && !s->failed; node += 2) {
        swarm_wipe_host(&d->stage.swarm, node);
        fixture_join(d, node, 2);
        script_expect(s, fixture_ready(d, node, SPACE_TEST_TIMEOUT_MS), "a node cannot join the rescued swarm");
    }
    fixture_end(d);
}

void scenario_backup_behind(struct script *s) {
    const struct client_message list = {.kind = CLIENT_SPACES_CURRENT, .u.spaces.from_start = true};
    struct sim_fixture *d = space_fixture_new(s, 3);
    fixture_isolate(d, 2, true);
    (void)space_put_wait(d, 1, "new", "a", "1");
    const struct space_exchange *q = space_send_message(d, 2, &list);
    fixture_run_for(d, 1000);
    fixture_isolate(d, 2, false);
    script_expect(s, space_exchange_status(q) == 0 && q->state.keys == 1, "the listing misses an acknowledged space");
    fixture_end(d);
}
