/* Fences and the era, for backup and restore. */
#include "cli/lib/core/backup.h"

#include <string.h>

#include "cli/lib/internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"

struct lib_fences {
    struct shoal_op op;
    struct shoal_fence fence;
};
static const struct lib_family fences_family = {.size = sizeof(struct lib_fences)};

struct shoal_op *shoal_fence_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &fences_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_fences(s->core, NULL));
}

static int take_fence(struct shoal_op *op, void *ret_fence) {
    struct lib_fences *l = (struct lib_fences *)op;
    struct fence_entry row;
    TRY(client_fences_next(op->core, &row));
    TRY(lib_scratch_reset(op, row.id.size + 1));
    const char *id = lib_scratch_text(op, row.id.bytes, row.id.size);
    l->fence = (struct shoal_fence){.id = (const uint8_t *)id, .id_size = row.id.size, .token = row.fence.token};
    memcpy(l->fence.lock.bytes, row.fence.lock.bytes, sizeof(l->fence.lock.bytes));
    *(const struct shoal_fence **)ret_fence = &l->fence;
    return 0;
}

int shoal_fence_next(struct shoal_op *op, const struct shoal_fence **ret_fence) {
    return lib_wait(op, &fences_family, take_fence, ret_fence);
}

struct shoal_op *shoal_fence_load(struct shoal *s, const struct shoal_fence *fence) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!fence || !fence->id || fence->id_size > FENCE_ID_MAX) {
        return lib_refuse(op, ERR_INVALID, "load a fence: its id is invalid");
    }
    struct fence_entry entry = {.id = {fence->id, fence->id_size}, .fence.token = fence->token};
    memcpy(entry.fence.lock.bytes, fence->lock.bytes, sizeof(fence->lock.bytes));
    return lib_started(op, client_fence_load(s->core, NULL, &entry));
}

struct lib_era {
    struct shoal_op op;
    bool known;
    uint32_t era;
    struct shoal_digest swarm;
};
static const struct lib_family era_family = {.size = sizeof(struct lib_era)};

struct shoal_op *shoal_era(struct shoal *s, uint32_t at_least) {
    struct shoal_op *op = lib_begin(s, &era_family);
    if (!op) {
        return NULL;
    }
    if (at_least > MEMBERS_MAX) {
        return lib_refuse(op, ERR_TOO_LARGE, "raise the era: the highest era is %d", MEMBERS_MAX);
    }
    return lib_started(op, client_era(s->core, NULL, at_least));
}

static int take_era(struct shoal_op *op, void *unused) {
    struct lib_era *e = (struct lib_era *)op;
    const struct client_message *message;
    (void)unused;
    if (e->known) {
        return 0;
    }
    TRY(client_call_next(op->core, &message, NULL));
    e->known = true;
    e->era = message->u.era.number;
    memcpy(e->swarm.bytes, message->u.era.swarm, sizeof(e->swarm.bytes));
    return 0;
}

int shoal_era_result(struct shoal_op *op, uint32_t *ret_era, struct shoal_digest *ret_swarm) {
    TRY(lib_wait(op, &era_family, take_era, NULL));
    *ret_era = ((const struct lib_era *)op)->era;
    *ret_swarm = ((const struct lib_era *)op)->swarm;
    return 0;
}
