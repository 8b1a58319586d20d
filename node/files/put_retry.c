/* Finds the result of an earlier attempt with the same idempotency key. */
#include "node/files/put_internal.h"

static void lookup_done(struct files_put *p, enum put_lookup next) {
    p->lookup = next;
    timer_start(p->files->params.timers, &p->timer, clock_now_ms(p->files->params.clock));
    put_unref(p);
}

/* If the version is already gone, the size of this attempt stands in for it. */
static void size_found(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct files_put *p = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    if (sequence_of_response(status, result, size, &chunks, &row) == 0) {
        p->result.size = row.size;
    }
    sequence_release(&chunks);
    lookup_done(p, LOOKUP_NOTHING);
}

static void outcome_found(void *ctx, int status, const struct raft_config *config,
                          const struct command_result *result) {
    struct files_put *p = ctx;
    (void)config;
    if (status == 0) {
        p->result = (struct files_result){
            .version = result->version, .size = p->size, .modified_ms = result->modified_ms, .flags = result->flags};
    } else if (status != result->status) {
        files_fail_at(p->files, &p->name, &p->result, ERR_UNAVAILABLE, p->params.verb, p->text, p->text_size);
    }
    lookup_done(p, status == 0 ? LOOKUP_SIZE : LOOKUP_NOTHING);
}

/* A retry may fail because of the attempt before it, which filled the bucket, for example. So it sends, with the same
 * key, a removal whose condition cannot hold. The group returns the result of the earlier attempt, or else records the
 * refusal, so that the earlier attempt can no longer be applied. */
void put_look_up(struct files_put *p) {
    struct groups *g = p->files->params.groups;
    uint32_t group = groups_of(g, name_position(&p->name));
    p->refs++;
    if (p->lookup == LOOKUP_SIZE) {
        const struct query q = files_query_of(&p->name, &p->result.version);
        groups_query(g, group, &q, FILES_TIMEOUT_MS, size_found, p);
        return;
    }
    struct command c = {
        .kind = COMMAND_NAME_RM,
        .u.rm = {.name = name_without_upload(&p->name), .condition = CONDITION_MATCH, .match = p->version}};
    groups_command_once(g, group, &c, &p->params.key, FILES_TIMEOUT_MS, outcome_found, p);
}

void files_put_lacks_content(struct files_put *p) {
    put_abort(p, ERR_ABORTED, "the content cannot be read again for another node; retry");
}
