/* The lifetime of a put: its start, its progress checks, its failure and the report of its result. */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/base/remedy.h"
#include "node/files/put_internal.h"
#include "node/groups/recovery/heir.h"

void put_chunk_free(struct files_put *p, struct put_chunk *chunk) {
    TAILQ_REMOVE(&p->chunks, chunk, link);
    free(chunk->held);
    free(chunk);
}

static void put_free(struct files_put *p) {
    leftover_end(&p->leftover);
    TAILQ_REMOVE(&p->files->puts, p, link);
    timer_stop(p->files->params.timers, &p->timer);
    buf_release(&p->fill);
    attributes_release(&p->attributes);
    sequence_writer_release(&p->sequence);
    walk_release(&p->stored);
    sequence_release(&p->unconfirmed);
    free(p->batches);
    tree_put_free(p->tree);
    while (!TAILQ_EMPTY(&p->chunks)) {
        put_chunk_free(p, TAILQ_FIRST(&p->chunks));
    }
    p->magic = 0;
    free(p);
}

void put_unref(struct files_put *p) {
    CHECK(p->magic == PUT_MAGIC && p->refs > 0);
    if (--p->refs == 0 && p->state == PUT_OVER && p->reported) {
        put_free(p);
    }
}

void put_enter(struct files_put *p, enum put_state state) {
    CHECK(p->state != PUT_OVER);
    CHECK(state == p->state + 1 || state == PUT_OVER);
    p->state = state;
}

void put_progress(struct files_put *p) {
    p->writer.progress_ms = clock_now_ms(p->files->params.clock);
}

void put_over(struct files_put *p) {
    size_t last = p->last;
    put_enter(p, PUT_OVER);
    p->writer.over = true;
    p->last = 0;
    buf_release(&p->fill);
    files_stored(p->files, last);
    timer_start(p->files->params.timers, &p->timer, clock_now_ms(p->files->params.clock));
}

static void release_reference(struct files_put *p, const struct digest *digest) {
    const struct files_params *f = &p->files->params;
    struct chunk_ref chunk = {.digest = *digest};
    struct command c = {.kind = COMMAND_REF_DEL, .u.refs = {.version = p->version, .chunk_count = 1, .chunks = &chunk}};
    groups_command(f->groups, chunks_group_of(f->chunks, digest), &c, FILES_CLEANUP_MS, groups_ignore_result, NULL);
}

/*
 * Whether to keep the chunks of an interrupted put for a retry. Not if disk space is low, or while it is referencing
 * existing chunks, for which a retry sends no bytes anyway.
 */
static bool may_be_retried(const struct files_put *p, int status) {
    return (status == ERR_CLOSED || status == ERR_UNAVAILABLE) && p->stored.level_count == 0 &&
           !groups_free_space_low(p->files->params.groups);
}

/*
 * Releases only the chunks that are not durable. The others stay until settlement, so that a retry need not send them.
 */
static void release_unfinished(struct files_put *p) {
    struct put_chunk *c;
    TAILQ_FOREACH(c, &p->chunks, link) {
        if (c->ref.size > 0 && !c->durable) {
            release_reference(p, &c->ref.digest);
        }
    }
}

/*
 * Releases the references of a version that will certainly never commit. This is best effort: settlement releases any
 * that remain, including those of chunks that are already in a stored list.
 */
void put_release_references(struct files_put *p) {
    struct put_chunk *c;
    slow_version_end(p->files, &p->slow);
    for (uint32_t level = 0; level < p->sequence.level_count; level++) {
        for (uint32_t i = 0; i < p->sequence.levels[level].count; i++) {
            release_reference(p, &p->sequence.levels[level].chunks[i].digest);
        }
    }
    TAILQ_FOREACH(c, &p->chunks, link) {
        if (c->ref.size > 0) { /* its digest is known */
            release_reference(p, &c->ref.digest);
        }
    }
}

/* The client may retry with the same key after one of these. */
static bool is_transient(int status) {
    return status == ERR_UNAVAILABLE || status == ERR_UNSURE || status == ERR_BUSY || status == ERR_CLOSED ||
           status == ERR_TIMEOUT;
}

void put_fail(struct files_put *p, int status, const char *remedy) {
    if (p->state == PUT_OVER) {
        return;
    }
    if (p->state != PUT_NAMING) { /* otherwise the version may still commit */
        if (may_be_retried(p, status)) {
            release_unfinished(p);
        } else {
            put_release_references(p);
        }
        if (p->params.key.retry && !is_transient(status)) {
            p->lookup = LOOKUP_OUTCOME;
        }
    }

    if (status == ERR_NO_BUCKET && !p->params.as_object) {
        remedy = FILES_LOST_TREE; /* No other bucket needs a record. */
    }
    if (status == ERR_DENIED && !remedy && p->params.plain_only && !p->params.as_object) {
        remedy = put_plain_text_remedy(p);
    }
    if (remedy) {
        files_fail(&p->result, status, p->params.verb, p->text, p->text_size, remedy);
    } else {
        files_fail_at(p->files, &p->name, &p->result, status, p->params.verb, p->text, p->text_size);
    }
    put_over(p);
}

void put_abort(struct files_put *p, int status, const char *remedy) {
    if (p->tree) {
        tree_put_fail(p->tree, status, remedy);
    } else {
        put_fail(p, status, remedy);
    }
}

void put_refuse(struct files_put *p, const struct files_result *why) {
    if (p->state != PUT_OVER) {
        put_fail(p, why->status, NULL);
        p->result = *why;
    }
}

bool put_stores_one_chunk(const struct files_put *p) {
    return !version_is_zero(&p->params.chunk_version);
}

static void keep_attributes(struct files_put *p, const struct attributes *attributes) {
    if (attributes_keep(&p->attributes, attributes) != 0) {
        put_fail(p, ERR_NOMEM, NULL);
    }
}

void files_put_set_system(struct files_put *p, const struct system_part *system) {
    struct attributes attributes = p->attributes.are;
    attributes.system = *system;
    attributes.system.lock = p->attributes.are.system.lock;
    keep_attributes(p, &attributes);
}

/* A lock belongs to one version, so a copy does not inherit it. */
void put_describe(struct files_put *p, const struct attributes *attributes) {
    keep_attributes(p, attributes);
    p->attributes.are.system.lock = (struct object_lock){0};
}

bool put_is_over(const struct files_put *p) {
    return p->state == PUT_OVER;
}

static void put_report(struct files_put *p) {
    CHECK(!p->reported);
    if (p->lookup != LOOKUP_NOTHING && !p->abandoned) {
        put_look_up(p);
        return;
    }
    if (p->awaits_kind && p->result.status == 0 && !p->abandoned) {
        return;
    }
    p->reported = true;
    leftover_begin(&p->leftover, groups_leftover_bytes(p->files->params.groups), MIN(p->size, INLINE_MAX));
    if (!p->abandoned) {
        p->refs++;
        p->params.done(p->params.ctx, &p->result);
        put_unref(p);
    } else if (p->refs == 0) {
        put_free(p);
    }
}

static void keepalive_committed(void *ctx, int status, const struct raft_config *config,
                                const struct command_result *result) {
    struct files_put *p = ctx;
    (void)config;
    if (status == ERR_ABORTED) {
        put_fail(p, status, NULL); /* settlement has aborted the version */
    } else if (p->slow.era != groups_rescue(p->files->params.groups).begun) {
        put_fail(p, ERR_ABORTED, "a rescue of the swarm has interrupted the put; retry");
    } else if (status == 0) {
        p->writer.since_ms = result->wall_ms;
    }
    put_unref(p);
}

static void send_keepalive(struct files_put *p) {
    if (p->cut && p->state < PUT_NAMING && slow_version_due(p->files, &p->slow)) {
        p->refs++;
        slow_version_keepalive(p->files, &p->slow, keepalive_committed, p);
    }
}

static void put_time_out(struct files_put *p) {
    if (!chunk_writer_was_refused(&p->writer)) {
        put_fail(p, ERR_UNAVAILABLE, NULL);
        return;
    }
    char text[PHRASE_SIZE];
    put_fail(p, ERR_NO_SPACE,
             remedy_refusal(text,
                            "disk full: one node that stores this data has no space left, and another does not respond",
                            (struct remedy){.kind = REMEDY_START_OR_PURGE}));
}

static uint64_t stall_limit_ms(const struct files_put *p) {
    const uint64_t requests = p->moves && p->state == PUT_NAMING ? FILES_MOVE_REQUESTS : 1;
    return FILES_TIMEOUT_MS + requests * files_slowness_ms(p->files);
}

static void put_fire(struct timer *t) {
    struct files_put *p = CONTAINER(t, struct files_put, timer);
    struct files *f = p->files;
    uint64_t now = clock_now_ms(f->params.clock);
    CHECK(p->magic == PUT_MAGIC);
    if (p->tree && !tree_put_is_over(p->tree)) {
        return;
    }
    if (p->state == PUT_OVER) {
        put_report(p);
        return;
    }

    send_keepalive(p);
    bool waits_for_user = p->state == PUT_FILLING && p->active < p->window;
    if (waits_for_user && p->active == 0) {
        /* Time spent waiting for the client's bytes must not count as a stall of the swarm. */
        put_progress(p);
    }
    if (now > p->writer.progress_ms + stall_limit_ms(p) + FILES_WATCH_MS) {
        put_time_out(p);
        return;
    }

    if (files_put_wants(p) && p->params.more) {
        p->params.more(p->params.ctx);
    }
    timer_start(f->params.timers, &p->timer, now + FILES_WATCH_MS);
}

/* Points the name at the row of the upload or part, if the put writes one. Returns false if that is invalid. */
static bool name_upload_row(struct files_put *p) {
    const struct files_put_params *params = &p->params;
    if (params->begins_upload) {
        /* The id of an upload begins with its time, so that the uploads of a key are listed in the order of their
         * starts. */
        const uint64_t random_bits = get_u64(p->version.bytes) & UINT16_MAX;
        put_u64(p->version.bytes, clock_wall_ms(p->files->params.clock) << 16 | random_bits);
        return name_set_upload(&p->name, p->version.bytes, 0) == 0;
    }
    if (!upload_ref_is_set(&params->upload)) {
        return true;
    }
    if (params->upload.part == 0 || params->condition != CONDITION_ANY || params->fence.token != 0) {
        return false;
    }
    return name_set_upload(&p->name, params->upload.id, params->upload.part) == 0;
}

struct files_put *files_put_begin(struct files *f, const struct files_put_params *params) {
    struct files_put *p = calloc(1, sizeof(*p));
    CHECK(p);
    p->magic = PUT_MAGIC;
    p->files = f;
    p->params = *params;
    p->target = params->protects_sse ? TARGET_UNCHECKED : TARGET_CHECKED;
    p->timer.fire = put_fire;

    put_u64(p->version.bytes, random_u64(f->params.random));
    put_u64(p->version.bytes + sizeof(uint64_t), random_u64(f->params.random));
    if (params->version_tag != 0) {
        put_u32(p->version.bytes, params->version_tag);
    }
    if (put_stores_one_chunk(p)) {
        p->version = params->chunk_version;
    }

    put_content_init(p);
    put_progress(p);
    p->slow = (struct slow_version){.name = &p->name, .version = &p->version, .keepalive_ms = p->writer.progress_ms};
    p->slow.era = groups_rescue(f->params.groups).begun;
    p->stored = (struct walk){.files = &f->params};
    TAILQ_INIT(&p->chunks);
    TAILQ_INSERT_TAIL(&f->puts, p, link);
    timer_start(f->params.timers, &p->timer, p->writer.progress_ms + FILES_WATCH_MS);

    if (files_name(params->name, params->name_size, &p->name, &p->result, params->verb)) {
        put_over(p);
        return p;
    }
    p->text_size = name_text(&p->name, p->text);
    if (!name_upload_row(p)) {
        put_fail(p, ERR_INVALID, "a part needs a number from 1 to 10000, and takes no condition or fence");
        return p;
    }
    if (attributes_keep(&p->attributes, &params->attributes) != 0) {
        put_fail(p, ERR_NOMEM, NULL);
        return p;
    }

    p->writer.reference = (struct command){.kind = COMMAND_REF_ADD, .u.refs = {.version = p->version, .name = p->name}};
    if (!params->key.retry) { /* the earlier attempt may be what breaks the condition or fills the bucket */
        put_check_early(p);
    }
    if (params->size_hint > INLINE_MAX && params->size_hint != UINT64_MAX) {
        (void)put_has_policy(p); /* while the first chunk arrives */
    }
    return p;
}

void files_put_abandon(struct files_put *p) {
    CHECK(p->magic == PUT_MAGIC);
    p->abandoned = true;
    p->params.more = NULL;
    put_abort(p, ERR_CLOSED, NULL);
}

enum files_step files_step(const struct files *f) {
    static const enum files_step steps[PUT_OVER + 1] = {[PUT_FILLING] = FILES_FILLING,
                                                        [PUT_DRAINING] = FILES_DRAINING,
                                                        [PUT_CLOSING] = FILES_CLOSING,
                                                        [PUT_CHECKING_QUOTA] = FILES_CLOSING,
                                                        [PUT_NAMING] = FILES_NAMING};
    if (leader_task_busy(f->outbox)) {
        return FILES_RELEASING;
    }
    if (!TAILQ_EMPTY(&f->puts)) {
        return steps[TAILQ_FIRST(&f->puts)->state];
    }
    return TAILQ_EMPTY(&f->single_commands) ? FILES_IDLE : FILES_NAMING;
}

void put_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->puts)) {
        put_free(TAILQ_FIRST(&f->puts));
    }
}
