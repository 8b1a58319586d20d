/* The requests that only backups and restores need: fences and the era. */
#include "cli/lib/core/backup.h"

#include <string.h>

#include "cli/lib/core/link/pager_internal.h"
#include "node/wire/name.h"

struct client_fences {
    struct client_op op;
    struct client_pager pager;
    uint8_t last[FENCE_ID_MAX];
};

static void fences_step(struct client_op *op) {
    client_pager_step(&((struct client_fences *)op)->pager);
}

struct client_op *client_fences(struct client *client, struct client_op *parent) {
    static const struct client_op_type type = {.step = fences_step};
    struct client_fences *f = client_op_new(client, parent, &type, sizeof(*f));
    if (!f) {
        return NULL;
    }
    f->pager = (struct client_pager){
        .owner = &f->op, .verb = "list fences", .request = {.kind = CLIENT_FENCES, .u.fence.id.bytes = f->last}};
    return &f->op;
}

int client_fences_next(struct client_op *op, struct fence_entry *out) {
    struct client_fences *f = (struct client_fences *)op;
    size_t *last_size = &f->pager.request.u.fence.id.size;
    int rc = client_pager_next(&f->pager, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    }
    if (rc != 0) {
        return rc;
    }
    if (name_key_order((const char *)out->id.bytes, out->id.size, (const char *)f->last, *last_size) <= 0) {
        client_op_fail_protocol(op); /* the listing could be endless */
        return op->status;
    }

    memcpy(f->last, out->id.bytes, out->id.size);
    *last_size = out->id.size;
    return 0;
}

struct client_op *client_fence_load(struct client *client, struct client_op *parent, const struct fence_entry *fence) {
    const struct client_message request = {.kind = CLIENT_FENCE_LOAD, .u.fence = *fence};
    return client_call(client, parent,
                       &(const struct client_call_params){
                           .request = &request, .verb = "load a fence", .effect = CLIENT_EFFECT_IDEMPOTENT});
}

struct client_op *client_era(struct client *client, struct client_op *parent, uint32_t at_least) {
    const struct client_message request = {.kind = CLIENT_ERA, .u.era.number = at_least};
    struct client_call_params params = {.request = &request, .verb = "read the era", .effect = CLIENT_EFFECT_NONE};
    if (at_least > 0) {
        params.verb = "raise the era";
        params.effect = CLIENT_EFFECT_IDEMPOTENT;
    }
    return client_call(client, parent, &params);
}
