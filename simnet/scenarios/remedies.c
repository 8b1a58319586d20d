#include "simnet/scenarios/remedies.h"

#include <string.h>

#include "cli/lib/core/admin.h"
#include "crypto/minmax.h"
#include "simnet/world/driver.h"

#define STATUS_MS 30000

static bool has_finished(const void *ctx) {
    return ((const struct client_op *)ctx)->status != CLIENT_PENDING;
}

enum remedy_kind fixture_remedy(struct sim_fixture *d, const char *reason) {
    return fixture_remedy_at(d, 1, reason);
}

/* Returns NULL after a failure. The result lives until the caller frees *ret_driver. */
static const struct client_status *read_status(struct sim_fixture *d, uint32_t host, struct sim_driver **ret_driver) {
    *ret_driver =
        sim_driver_new(d->stage.swarm.sim, &(const struct sim_driver_params){.hosts = &host, .host_count = 1});
    const struct client_op *op = client_status(sim_driver_client(*ret_driver), NULL, true);
    CHECK(op);
    const bool responded = fixture_run_until(d, STATUS_MS, has_finished, op) && op->status == 0;
    script_expect(d->script, responded, "the status fails");
    return responded ? client_status_result(op) : NULL;
}

static struct remedy advice_at(struct sim_fixture *d, uint32_t host, const char *reason) {
    struct remedy remedy = {.kind = REMEDY_NONE};
    struct sim_driver *driver;
    const struct client_status *status = read_status(d, host, &driver);
    for (uint32_t i = 0; status && i < status->verdict->count; i++) {
        const struct verdict_reason *found = &status->verdict->reasons[i];
        script_log(d->script, "%s: %s; %s", found->name, found->problem, found->remedy);
        if (strcmp(found->name, reason) == 0) {
            remedy = found->advice;
        }
    }
    sim_driver_free(driver);
    remedy.text = NULL;
    return remedy;
}

enum remedy_kind fixture_remedy_at(struct sim_fixture *d, uint32_t host, const char *reason) {
    return advice_at(d, host, reason).kind;
}

struct remedy fixture_advice(struct sim_fixture *d, const char *reason) {
    return advice_at(d, 1, reason);
}

struct fact fixture_fact(struct sim_fixture *d, enum fact_kind kind, uint32_t node) {
    return fixture_fact_at(d, 1, kind, node);
}

struct fact fixture_fact_at(struct sim_fixture *d, uint32_t host, enum fact_kind kind, uint32_t node) {
    struct fact fact = {0};
    struct sim_driver *driver;
    const struct client_status *status = read_status(d, host, &driver);
    if (status && facts_find(&status->facts, kind, node)) {
        fact = *facts_find(&status->facts, kind, node);
    }
    sim_driver_free(driver);
    return fact;
}

uint64_t fixture_next_out_ms(struct sim_fixture *d) {
    uint64_t out_ms = CLIENT_NEVER;
    struct sim_driver *driver;
    const struct client_status *status = read_status(d, 1, &driver);
    for (size_t i = 0; status && i < status->member_count; i++) {
        if (!status->members[i].alive) {
            out_ms = MIN(out_ms, status->members[i].out_ms);
        }
    }
    sim_driver_free(driver);
    return out_ms;
}
