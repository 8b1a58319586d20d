/* Limits the rate of failed logins, with a leaky bucket for each name. */
#include "cli/gateways/web/attempts.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/base/buf.h"
#include "crypto/minmax.h"

#define COUNTERS 4096 /* names that collide share one */

struct web_attempts {
    uint64_t cleared_at_ms[WEB_ATTEMPT_KINDS][COUNTERS]; /* when all failures so far stop counting */
};

struct web_attempts *web_attempts_new(void) {
    struct web_attempts *all = calloc(1, sizeof(*all));
    CHECK(all);
    return all;
}

void web_attempts_free(struct web_attempts *all) {
    free(all);
}

static uint64_t *counter_of(struct web_attempts *all, enum web_attempt_kind kind, const char *name) {
    struct digest digest;
    digest_of(name, strlen(name), &digest);
    return &all->cleared_at_ms[kind][get_u32(digest.bytes) % COUNTERS];
}

uint64_t web_attempt_begin(struct web_attempts *all, enum web_attempt_kind kind, const char *name, uint64_t now_ms) {
    uint64_t *cleared_at_ms = counter_of(all, kind, name);
    const uint64_t next_ms = MAX(*cleared_at_ms, now_ms) + WEB_ATTEMPT_MS;
    const uint64_t limit_ms = now_ms + WEB_ATTEMPTS_BURST * WEB_ATTEMPT_MS;
    if (next_ms > limit_ms) {
        return next_ms - limit_ms;
    }
    *cleared_at_ms = next_ms;
    return 0;
}

void web_attempt_forgive(struct web_attempts *all, enum web_attempt_kind kind, const char *name) {
    uint64_t *cleared_at_ms = counter_of(all, kind, name);
    *cleared_at_ms -= MIN(*cleared_at_ms, WEB_ATTEMPT_MS);
}
