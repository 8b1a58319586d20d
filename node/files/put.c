/* Stores a file: cuts it into chunks, writes a window of them at a time, commits the name, and reports the result. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/put_internal.h"

#define PUT_MAGIC 0x50555421u
#define PUT_SLOW_MS 2000   /* a chunk that takes longer was queued, so the window shrinks */
#define PUT_WINDOW_LEAST 2 /* one is sent while the other is synced */
#define PUT_WINDOW_FIRST 8 /* until the links are known to be fast */
#define PUT_REFERENCES 32  /* unanswered commands for chunks that are stored already */

static void chunk_free(struct files_put *p, struct put_chunk *c) {
    TAILQ_REMOVE(&p->chunks, c, link);
    free(c->held);
    free(c);
}

static void put_free(struct files_put *p) {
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
        chunk_free(p, TAILQ_FIRST(&p->chunks));
    }
    p->magic = 0;
    free(p);
}

static void put_unref(struct files_put *p) {
    CHECK(p->magic == PUT_MAGIC && p->refs > 0);
    if (--p->refs == 0 && p->state == PUT_OVER && p->reported) {
        put_free(p);
    }
}

static void put_progress(struct files_put *p) {
    p->writer.progress_ms = clock_now_ms(p->files->params.clock);
}

void files_will_store(struct files *f, size_t size) {
    f->storing += size;
}

void files_stored(struct files *f, size_t size) {
    CHECK(size <= f->storing);
    f->storing -= size;
    if (size > 0 && f->spent && !f->stopped) {
        f->spent(f->spent_ctx);
    }
}

/* Reports the result in a later loop iteration, never from inside a call by the put's owner. */
static void put_over(struct files_put *p) {
    size_t last = p->last;
    CHECK(p->state != PUT_OVER);
    p->state = PUT_OVER;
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
    groups_command(f->groups, chunks_group_of(f->chunks, digest), &c, FILES_CLEANUP_MS, files_ignore_result, NULL);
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
static void leave(struct files_put *p) {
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
static void release_references(struct files_put *p) {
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
    if (p->state != PUT_NAMING && may_be_retried(p, status)) {
        leave(p);
    } else if (p->state != PUT_NAMING) {
        release_references(p);
    }
    if (p->state != PUT_NAMING && p->params.key.retry && !is_transient(status)) {
        p->lookup = LOOKUP_OUTCOME;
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

/* ---- another layout ---------------------------------------------------------------------------------------------- */

static bool stores_one_chunk(const struct files_put *p) {
    return memcmp(&p->params.chunk_version, &(const struct version){0}, sizeof(struct version)) != 0;
}

/* Blocks and the rows of uploads are stored in the same way in both layouts. */
static bool depends_on_layout(const struct files_put *p) {
    return !stores_one_chunk(p) && !name_is_upload(&p->name);
}

static void store_whole(struct files *f, const struct files_put_params *params, const uint8_t *bytes, size_t size) {
    struct files_put *p = files_put_begin(f, params);
    files_put_data(p, bytes, size);
    files_put_end(p);
}

/* Passes the content so far to tree_put.c. No chunk has been written, so all of it is still here. */
static void continue_in_tree(struct files_put *p) {
    const size_t storing = p->storing;
    p->tree = tree_put_new(p, (struct put_calls){.store = store_whole, .unref = put_unref});
    while (!TAILQ_EMPTY(&p->chunks)) {
        struct put_chunk *c = TAILQ_FIRST(&p->chunks);
        CHECK(c->held && p->refs > 1);
        tree_put_data(p->tree, c->held + CHUNK_HEADER_SIZE, c->held_size - CHUNK_HEADER_SIZE);
        chunk_free(p, c);
        p->refs--;
    }
    if (p->fill.size > 0) {
        tree_put_data(p->tree, p->fill.bytes + CHUNK_HEADER_SIZE, p->fill.size - CHUNK_HEADER_SIZE);
    }
    if (p->state != PUT_FILLING) {
        tree_put_end(p->tree);
    }
    p->active = 0;
    p->storing = 0;
    put_over(p);
    files_stored(p->files, storing);
}

/* ---- the name ---------------------------------------------------------------------------------------------------- */

static void put_responded(struct files_put *p, int status, bool raced, const struct command_result *r) {
    CHECK(p->state == PUT_NAMING || p->state == PUT_OVER);
    if (p->state == PUT_OVER) {
        put_unref(p);
        return;
    }
    if (status == ERR_LAYOUT && !p->stays_flat && !p->cut) {
        continue_in_tree(p);
    } else if (status == ERR_LAYOUT && !p->stays_flat) {
        release_references(p);
        put_fail(p, ERR_UNAVAILABLE, "the node found the bucket's layout only after the upload; retry");
    } else if (put_was_withdrawn(p, status)) {
        release_references(p);
        put_fail(p, ERR_ABORTED,
                 "the put was refused, and its cause was lost with a connection; nothing was stored, so retry");
    } else if (status) {
        /* If the client has the result from another node, the group may have dropped it: this version may be live. */
        bool forgotten = status == ERR_STALE && p->params.key.key != 0;
        if (r->status && status != ERR_UNAVAILABLE && !forgotten) {
            release_references(p); /* a final refusal: the version will never commit */
        }
        put_fail(p, raced ? ERR_STALE : status, raced ? PUT_RACED : put_remedy(p, r->status));
        p->result.version = r->version;
    } else {
        if (memcmp(&r->version, &p->version, sizeof(p->version)) != 0) {
            release_references(p); /* another attempt with the same key was applied instead */
            p->lookup = LOOKUP_SIZE;
        }
        p->result = (struct files_result){.version = r->version,
                                          .size = p->size,
                                          .before = p->before,
                                          .modified_ms = r->modified_ms,
                                          .flags = r->flags};
        put_over(p);
    }
    put_unref(p);
}

static void put_named(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct files_put *p = ctx;
    (void)config;
    put_responded(p, status, status == ERR_PRECONDITION && p->replaces, r);
}

static void put_moved(void *ctx, int status, uint32_t which, const struct command_result *results) {
    bool raced = which == 0 && (status == ERR_PRECONDITION || status == ERR_NOT_FOUND);
    put_responded(ctx, status, raced, &results[status ? which : 1]);
}

static void put_name(struct files_put *p) {
    struct command c = {.kind = COMMAND_NAME_PUT};
    CHECK(p->state == PUT_CHECKING_QUOTA && TAILQ_EMPTY(&p->chunks)); /* Every chunk is durable before the name. */
    c.u.put.name = p->name;
    c.u.put.version = p->version;
    c.u.put.size = p->size;
    c.u.put.digest = p->digest;
    c.u.put.condition = p->params.condition;
    c.u.put.match = p->params.match;
    c.u.put.attributes = p->attributes.are;
    c.u.put.is_inline = !p->cut;
    c.u.put.fence = p->params.fence;
    c.u.put.as_object = p->params.as_object;
    c.u.put.completes = p->completes;
    c.u.put.needs_key = put_needs_key(p);
    if (p->cut) {
        c.u.put.since_ms = p->writer.since_ms;
        c.u.put.chunks = sequence_row(&p->sequence)->chunks;
        c.u.put.chunk_count = sequence_row(&p->sequence)->count;
    } else {
        c.u.put.bytes = p->fill.size ? p->fill.bytes + CHUNK_HEADER_SIZE : NULL;
    }
    if (p->moves && txns_commit(p->files->params.txns, (const struct command[]){p->from, c}, 2, put_moved, p) != 0) {
        put_fail(p, ERR_NOMEM, NULL);
        return;
    }
    p->state = PUT_NAMING;
    p->refs++;
    if (!p->moves) {
        policy_command(p->files, &p->name, put_operation(p), &c, &p->params.key, put_named, p);
    }
}

static void put_quota_checked(void *ctx, const char *full) {
    struct files_put *p = ctx;
    if (full && p->state < PUT_NAMING) {
        put_fail(p, ERR_FULL, full);
    }
    if (p->state == PUT_CHECKING_QUOTA) {
        put_progress(p);
        put_name(p);
    }
    put_unref(p);
}

static void check_quota(struct files_put *p) {
    const uint64_t added = p->size > p->freed ? p->size - p->freed : 0;
    if ((p->in_place && added == 0) || quota_allows(p->files, &p->name, added, p->in_place)) {
        put_name(p);
        return;
    }
    p->refs++;
    quota_fetch(p->files, &p->name, added, p->in_place, put_quota_checked, p);
}

static void move_checked(void *ctx, int status) {
    struct files_put *p = ctx;
    if (status != 0) {
        put_fail(p, status, NULL);
    } else if (p->state == PUT_CHECKING_QUOTA) {
        check_quota(p);
    }
    put_unref(p);
}

/* A move is a transaction, so it does not pass the check of policy_command. */
static void check_bucket(struct files_put *p) {
    p->state = PUT_CHECKING_QUOTA;
    if (p->moves && !files_knows_allowed(p->files, &p->name, put_operation(p))) {
        p->refs++;
        files_check_allowed(p->files, &p->name, put_operation(p), move_checked, p);
    } else {
        check_quota(p);
    }
}

/* Called when all data chunks are durable. Computes the digest and writes the last chunk lists. */
static void put_close(struct files_put *p) {
    p->state = PUT_CLOSING;
    if (!p->cut) {
        file_digest_inline(p->fill.size ? p->fill.bytes + CHUNK_HEADER_SIZE : NULL, (size_t)p->size, &p->digest);
        return;
    }
    int rc = sequence_end(&p->sequence, &p->digest);
    if (rc) {
        put_fail(p, rc, NULL);
    }
}

static void put_advance(struct files_put *p) {
    if (p->state == PUT_DRAINING && p->active == 0 && stores_one_chunk(p)) {
        CHECK(p->sequence.levels[0].count == 1);
        p->result = (struct files_result){.size = p->size,
                                          .before = p->before,
                                          .modified_ms = p->writer.since_ms,
                                          .chunk = p->sequence.levels[0].chunks[0].digest};
        put_over(p);
    }
    if (p->state == PUT_DRAINING && p->active == 0) {
        put_close(p);
    }
    if (p->state == PUT_CLOSING && p->active == 0) {
        check_bucket(p);
    }
}

/* ---- the content ------------------------------------------------------------------------------------------------- */

static void reference_stored(struct files_put *p);

/* A failure to read the policy does not fail the put. It stores whole copies, which convert.c can code later. */
static void policy_found(void *ctx, int status, const struct storage_policy *policy, bool is_fs) {
    struct files_put *p = ctx;
    struct put_chunk *c;
    (void)status;
    CHECK(p->policy == POLICY_REQUESTED);
    p->writer.policy = *policy;
    p->policy = POLICY_KNOWN;
    if (is_fs && depends_on_layout(p) && p->stays_flat) {
        put_fail(p, ERR_LAYOUT, NULL);
    } else if (is_fs && depends_on_layout(p) && p->state <= PUT_DRAINING) {
        continue_in_tree(p);
    }
    TAILQ_FOREACH(c, &p->chunks, link) {
        if (c->held) {
            chunk_write(&p->writer, &c->ref, c->held, c->held_size);
            c->held = NULL;
        }
    }
    reference_stored(p);
    put_unref(p);
}

static void plain_checked(void *ctx, int status) {
    struct files_put *p = ctx;
    struct storage_policy policy = {0};
    if (status != 0) {
        put_fail(p, status, NULL);
    }
    if (status != 0 || policy_known(p->files, &p->name, &policy)) {
        policy_found(p, status, &policy, policy_is_of_fs(p->files, &p->name));
    } else {
        policy_fetch(p->files, &p->name, policy_found, p);
    }
}

static bool has_policy(struct files_put *p) {
    if (p->policy == POLICY_UNKNOWN && !files_knows_allowed(p->files, &p->name, put_operation(p))) {
        p->policy = POLICY_REQUESTED;
        p->refs++;
        files_check_allowed(p->files, &p->name, put_operation(p), plain_checked, p);
    } else if (p->policy == POLICY_UNKNOWN && policy_known(p->files, &p->name, &p->writer.policy) &&
               !(policy_is_of_fs(p->files, &p->name) && depends_on_layout(p))) {
        p->policy = POLICY_KNOWN;
    } else if (p->policy == POLICY_UNKNOWN) {
        p->policy = POLICY_REQUESTED;
        p->refs++;
        policy_fetch(p->files, &p->name, policy_found, p);
    }
    return p->policy == POLICY_KNOWN;
}

/* Takes ownership of `stored`. The writer's callbacks identify the chunk by the address of its `ref`. */
static struct put_chunk *write_chunk(struct files_put *p, uint8_t *stored, size_t size) {
    struct put_chunk *c = calloc(1, sizeof(*c));
    CHECK(c);
    CHECK(p->state != PUT_CHECKING_QUOTA && p->state != PUT_NAMING);
    TAILQ_INSERT_TAIL(&p->chunks, c, link);
    c->cut_ms = clock_now_ms(p->files->params.clock);
    p->active++;
    p->refs++;
    p->storing += size;
    p->files->storing += size;
    put_progress(p);
    if (has_policy(p)) {
        chunk_write(&p->writer, &c->ref, stored, size);
    } else {
        c->held = stored;
        c->held_size = size;
    }
    return c;
}

static void cut_chunk(struct files_put *p) {
    uint8_t *stored;
    size_t size;
    buf_detach(&p->fill, &stored, &size);
    chunk_header_encode(stored, 0, size - CHUNK_HEADER_SIZE);
    p->cut = true;
    (void)write_chunk(p, stored, size);
}

static void write_list(struct sequence_writer *w, const struct digest *digest, uint8_t *stored, size_t size) {
    struct files_put *p = CONTAINER(w, struct files_put, sequence);
    (void)digest;
    write_chunk(p, stored, size)->is_extra = true;
}

/* Moves the leading durable chunks into the sequence, in order. */
static int gather_chunks(struct files_put *p) {
    struct put_chunk *c, *after;
    int rc = 0;
    for (c = TAILQ_FIRST(&p->chunks); c && rc == 0 && (c->durable || c->is_extra); c = after) {
        if (c->durable) {
            rc = c->is_extra ? 0 : sequence_add(&p->sequence, &c->ref);
        }
        after = TAILQ_NEXT(c, link);
        if (c->durable) {
            chunk_free(p, c);
        }
    }
    return rc;
}

void files_put_data(struct files_put *p, const uint8_t *bytes, size_t size) {
    CHECK(p->magic == PUT_MAGIC);
    if (p->tree) {
        tree_put_data(p->tree, bytes, size);
    }
    while (size > 0 && p->state == PUT_FILLING) {
        if (p->fill.size == 0) {
            put_begin_fill(p);
        }
        size_t free_space = CHUNK_STORED_MAX - p->fill.size;
        size_t take = size < free_space ? size : free_space;
        buf_append(&p->fill, bytes, take);
        if (p->fill.error) {
            put_fail(p, p->fill.error, NULL);
            return;
        }
        bytes += take;
        size -= take;
        p->size += take;
        if (p->fill.size == CHUNK_STORED_MAX) {
            p->writer.streams = true;
            cut_chunk(p);
        }
    }
}

bool files_put_wants(const struct files_put *p) {
    if (p->tree) {
        return tree_put_wants(p->tree);
    }
    return p->state == PUT_FILLING && p->active < p->window && p->stored.level_count == 0;
}

size_t files_put_held(const struct files_put *p) {
    return p->tree ? tree_put_held(p->tree) : p->fill.size;
}

size_t put_keeps(const struct files_put *p) {
    return p->fill.size + p->storing;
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

void files_put_end(struct files_put *p) {
    CHECK(p->magic == PUT_MAGIC);
    if (p->tree) {
        tree_put_end(p->tree);
    }
    if (p->state != PUT_FILLING) {
        return;
    }
    CHECK(p->unconfirmed.count == 0);
    chunk_writer_flush(&p->writer);
    if (p->fill.size > 0 && (p->cut || p->size > INLINE_MAX || stores_one_chunk(p))) {
        cut_chunk(p);
    }
    if (p->state == PUT_FILLING) {
        p->state = PUT_DRAINING;
        p->last = p->fill.size;
        p->files->storing += p->last;
        put_progress(p);
        put_advance(p);
    }
}

/* Continues after some chunks have become durable. */
static void go_on(struct files_put *p) {
    put_progress(p);
    int rc = gather_chunks(p);
    if (rc) {
        put_fail(p, rc, NULL);
    }
    if (p->state == PUT_FILLING && p->params.more) {
        p->params.more(p->params.ctx);
    }
    put_advance(p);
}

static void chunk_failed(struct chunk_writer *w, int status) {
    put_fail(CONTAINER(w, struct files_put, writer), status, NULL);
}

/* Additive increase, multiplicative decrease. A longer queue is no faster, and delays other clients. */
static void adapt_window(struct files_put *p, uint64_t took_ms) {
    uint32_t most = p->files->params.tuning.put_window;
    uint32_t window = took_ms > PUT_SLOW_MS ? p->window / 2 : p->window + 1;
    window = window > PUT_WINDOW_LEAST ? window : PUT_WINDOW_LEAST;
    p->window = window < most ? window : most;
}

static void chunk_ended(struct chunk_writer *w, struct chunk_ref *ref, size_t size, bool durable) {
    struct files_put *p = CONTAINER(w, struct files_put, writer);
    CHECK(p->magic == PUT_MAGIC && p->active > 0 && p->storing >= size);
    p->storing -= size;
    files_stored(p->files, size);
    if (durable) {
        struct put_chunk *c = CONTAINER(ref, struct put_chunk, ref);
        CHECK(!c->durable);
        c->durable = true;
        p->before += w->before && !w->always_sends && !c->is_extra ? ref->size : 0;
        p->active--;
        adapt_window(p, clock_now_ms(p->files->params.clock) - c->cut_ms);
        go_on(p);
    }
    put_unref(p);
}

/* ---- content that is stored already ------------------------------------------------------------------------------ */

static void batch_over(struct put_batch *b) {
    struct files_put *p = b->put;
    struct put_chunk *c;
    CHECK(p && p->referencing > 0);
    b->put = NULL;
    p->referencing--;
    reference_stored(p);
    if (p->state == PUT_FILLING && p->stored.level_count == 0) {
        TAILQ_FOREACH(c, &p->chunks, link) {
            c->durable = c->durable || c->is_stored;
        }
        go_on(p);
    }
    put_unref(p);
}

static void batch_confirmed(void *ctx, bool confirmed) {
    struct put_batch *b = ctx;
    struct sequence *unconfirmed = &b->put->unconfirmed;
    for (uint32_t i = 0; i < b->count && !confirmed; i++) {
        if (chunk_refs_grow(&unconfirmed->chunks, unconfirmed->count) != 0) {
            put_fail(b->put, ERR_NOMEM, NULL);
            break;
        }
        unconfirmed->chunks[unconfirmed->count++] = b->chunks[i];
    }
    batch_over(b);
}

/* Leaves in the batch the chunks that may be shards although the bucket needs full copies. A chunk from the same bucket
 * is as safe as the bucket's other files, so a rename works even while the bucket waits for space to decode. */
static void keep_doubtful(struct put_batch *b) {
    const struct files_put *p = b->put;
    const bool needs_copies = p->imports && p->writer.policy.storage_class != STORAGE_CODED;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < b->count && needs_copies; i++) {
        if (chunks_codes_size(p->files->params.chunks, b->chunks[i].size)) {
            b->chunks[kept++] = b->chunks[i];
        }
    }
    b->count = kept;
}

static void stored_referenced(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct put_batch *b = ctx;
    struct files_put *p = b->put;
    if (status) {
        put_fail(p, status, NULL);
    } else if (p->writer.since_ms == 0) {
        p->writer.since_ms = r->modified_ms;
    }
    keep_doubtful(b);
    if (p->state == PUT_FILLING && b->count > 0) {
        chunks_confirm_copies(p->files->params.chunks, config, b->chunks, b->count, batch_confirmed, b);
    } else {
        batch_over(b);
    }
}

static struct put_batch *batch_begin(struct files_put *p, const struct walk_batch *chunks) {
    p->batches = p->batches ? p->batches : calloc(PUT_REFERENCES, sizeof(*p->batches));
    CHECK(p->batches && p->referencing < PUT_REFERENCES);
    struct put_batch *b = p->batches;
    while (b->put) {
        b++;
    }
    *b = (struct put_batch){.put = p, .chunks = chunks->chunks, .count = chunks->count};
    p->referencing++;
    p->refs++;
    return b;
}

static void reference_stored(struct files_put *p) {
    struct walk_batch batch;
    while (p->state == PUT_FILLING && has_policy(p) && p->referencing < PUT_REFERENCES &&
           walk_next(&p->stored, p->referencing > 0, &batch) == WALK_BATCH) {
        struct command c = p->writer.reference;
        c.u.refs.coded = p->writer.policy.storage_class == STORAGE_CODED; /* so that coded chunks stay coded */
        c.u.refs.chunks = batch.chunks;
        c.u.refs.chunk_count = batch.count;
        groups_command(p->files->params.groups, batch.group, &c, FILES_TIMEOUT_MS, stored_referenced,
                       batch_begin(p, &batch));
    }
}

void put_chunks(struct files_put *p, struct chunk_ref *chunks, uint32_t count) {
    CHECK(files_put_wants(p) && count > 0);
    if (p->fill.size > 0) {
        cut_chunk(p);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct put_chunk *c = calloc(1, sizeof(*c));
        CHECK(c);
        *c = (struct put_chunk){.ref = chunks[i], .is_stored = true};
        TAILQ_INSERT_TAIL(&p->chunks, c, link);
        p->size += chunks[i].size;
    }
    p->cut = true;
    /* their lists may exist too, so check first: a full disk accepts no bytes */
    p->writer.begun = p->writer.before = true;
    walk_begin(&p->stored, chunks, count);
    reference_stored(p);
}

const struct chunk_ref *put_unconfirmed(const struct files_put *p) {
    return p->unconfirmed.count > 0 ? &p->unconfirmed.chunks[p->unconfirmed.count - 1] : NULL;
}

void put_rewrite(struct files_put *p, uint8_t *stored, size_t size) {
    CHECK(p->state == PUT_FILLING && p->unconfirmed.count > 0);
    if (--p->unconfirmed.count == 0) {
        sequence_release(&p->unconfirmed);
    }
    p->writer.before = true; /* A replica that has decoded the chunk needs no bytes. */
    write_chunk(p, stored, size)->is_extra = true;
}

/* A lock belongs to one version, so a copy does not inherit it. */
void put_describe(struct files_put *p, const struct attributes *attributes) {
    keep_attributes(p, attributes);
    p->attributes.are.system.lock = (struct object_lock){0};
}

bool put_is_over(const struct files_put *p) {
    return p->state == PUT_OVER;
}

/* ---- the result of an earlier attempt ---------------------------------------------------------------------------- */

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
    if (status == 0 && sequence_of_response(result, size, &chunks, &row) == 0) {
        p->result.size = row.size;
    }
    sequence_release(&chunks);
    lookup_done(p, LOOKUP_NOTHING);
}

static void outcome_found(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct files_put *p = ctx;
    (void)config;
    if (status == 0) {
        p->result = (struct files_result){
            .version = r->version, .size = p->size, .modified_ms = r->modified_ms, .flags = r->flags};
    } else if (status != r->status) {
        files_fail_at(p->files, &p->name, &p->result, ERR_UNAVAILABLE, p->params.verb, p->text, p->text_size);
    }
    lookup_done(p, status == 0 ? LOOKUP_SIZE : LOOKUP_NOTHING);
}

/* A retry may fail because of the attempt before it, which filled the bucket, for example. So it sends, with the same
 * key, a removal whose condition cannot hold. The group returns the result of the earlier attempt, or else records the
 * refusal, so that the earlier attempt can no longer be applied. */
static void look_up(struct files_put *p) {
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

/* ---- start, progress checks and completion ----------------------------------------------------------------------- */

static void put_report(struct files_put *p) {
    CHECK(!p->reported);
    if (p->lookup != LOOKUP_NOTHING && !p->abandoned) {
        look_up(p);
        return;
    }
    p->reported = true;
    if (!p->abandoned) {
        p->refs++;
        p->params.done(p->params.ctx, &p->result);
        put_unref(p);
    } else if (p->refs == 0) {
        put_free(p);
    }
}

static void kept(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct files_put *p = ctx;
    (void)config;
    if (status == ERR_ABORTED) {
        put_fail(p, status, NULL); /* settlement has aborted the version */
    } else if (status == 0) {
        p->writer.since_ms = result->modified_ms;
    }
    put_unref(p);
}

static void keep_on(struct files_put *p) {
    if (p->cut && p->state < PUT_NAMING && slow_version_due(p->files, &p->slow)) {
        p->refs++;
        slow_version_keepalive(p->files, &p->slow, kept, p);
    }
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
    keep_on(p);
    bool waits_for_user = p->state == PUT_FILLING && p->active < p->window;
    if (waits_for_user && p->active == 0) {
        put_progress(p);
    }
    if (now > p->writer.progress_ms + FILES_TIMEOUT_MS + FILES_WATCH_MS) {
        put_fail(p, ERR_UNAVAILABLE, NULL);
        return;
    }
    if (files_put_wants(p) && p->params.more) {
        p->params.more(p->params.ctx);
    }
    timer_start(f->params.timers, &p->timer, now + FILES_WATCH_MS);
}

static void put_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size);

/* Fails a large put early if its condition is already false, to save the upload. The name_put makes the final check. */
static void check_condition(struct files_put *p) {
    struct groups *g = p->files->params.groups;
    struct query q = {
        .kind = p->params.as_object ? QUERY_OBJECT : QUERY_NAME, .name = p->name, .plain_only = p->params.plain_only};
    if ((p->params.condition == CONDITION_ANY && !p->params.as_object) || p->params.size_hint <= INLINE_MAX) {
        return;
    }
    p->refs++;
    groups_query(g, groups_of(g, name_position(&p->name)), &q, FILES_TIMEOUT_MS, put_checked, p);
}

static void put_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct files_put *p = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = status ? status : sequence_of_response(result, size, &chunks, &row);
    rc = rc == 0 && (row.attributes.system.flags & SYSTEM_MARKER) ? ERR_NOT_FOUND : rc;
    bool absent = rc == ERR_NOT_FOUND;
    bool lost = p->params.condition == CONDITION_ABSENT
                    ? rc == 0
                    : absent || (rc == 0 && memcmp(&row.version, &p->params.match, sizeof(row.version)) != 0);
    if (((lost && p->params.condition != CONDITION_ANY) || rc == ERR_NO_BUCKET) && p->state != PUT_NAMING) {
        put_fail(p, rc == ERR_NO_BUCKET ? rc : ERR_PRECONDITION, NULL);
    }
    sequence_release(&chunks);
    put_unref(p);
}

/* Fails a large put early if its size is known and exceeds the quota. */
static void check_space(struct files_put *p) {
    uint64_t size = p->params.size_hint;
    if (size > INLINE_MAX && size != UINT64_MAX && !quota_allows(p->files, &p->name, size, false)) {
        p->refs++;
        quota_fetch(p->files, &p->name, size, false, put_quota_checked, p);
    }
}

static void upload_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct files_put *p = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    if (status == 0 && sequence_of_response(result, size, &chunks, &row) == ERR_NOT_FOUND && p->state != PUT_NAMING) {
        put_fail(p, ERR_NOT_FOUND, FILES_NO_UPLOAD);
    }
    sequence_release(&chunks);
    put_unref(p);
}

/* Fails a large part early if its upload has ended. */
static void check_upload(struct files_put *p) {
    struct groups *g = p->files->params.groups;
    struct query q = {.kind = QUERY_NAME, .name = p->name};
    if (p->params.size_hint > INLINE_MAX) {
        q.name.part = 0;
        p->refs++;
        groups_query(g, groups_of(g, name_position(&p->name)), &q, FILES_TIMEOUT_MS, upload_checked, p);
    }
}

/* The id of an upload begins with its time, so that the uploads of a key are listed in the order of their starts. */
static bool name_upload_row(struct files_put *p) {
    const struct files_put_params *params = &p->params;
    if (params->begins_upload) {
        put_u64(p->version.bytes,
                clock_wall_ms(p->files->params.clock) << 16 | (get_u64(p->version.bytes) & UINT16_MAX));
        return name_set_upload(&p->name, p->version.bytes, 0) == 0;
    }
    return !upload_ref_is_set(&params->upload) ||
           (params->upload.part > 0 && params->condition == CONDITION_ANY && params->fence.token == 0 &&
            name_set_upload(&p->name, params->upload.id, params->upload.part) == 0);
}

struct files_put *files_put_begin(struct files *f, const struct files_put_params *params) {
    struct files_put *p = calloc(1, sizeof(*p));
    CHECK(p);
    p->magic = PUT_MAGIC;
    p->files = f;
    p->params = *params;
    p->timer.fire = put_fire;
    p->window = f->params.tuning.put_window < PUT_WINDOW_FIRST ? f->params.tuning.put_window : PUT_WINDOW_FIRST;
    buf_init(&p->fill, CHUNK_STORED_MAX);
    put_u64(p->version.bytes, random_u64(f->params.random));
    put_u64(p->version.bytes + sizeof(uint64_t), random_u64(f->params.random));
    if (params->version_tag != 0) {
        put_u32(p->version.bytes, params->version_tag);
    }
    p->version = stores_one_chunk(p) ? params->chunk_version : p->version;
    p->writer = (struct chunk_writer){.chunks = f->params.chunks,
                                      .always_sends = params->hides_deduplication,
                                      .failed = chunk_failed,
                                      .ended = chunk_ended};
    put_progress(p);
    p->slow = (struct slow_version){.name = &p->name, .version = &p->version, .keepalive_ms = p->writer.progress_ms};
    p->sequence = (struct sequence_writer){.list_max = f->params.tuning.list_chunks, .list = write_list};
    p->stored = (struct walk){.files = &f->params};
    TAILQ_INIT(&p->chunks);
    TAILQ_INSERT_TAIL(&f->puts, p, link);
    timer_start(f->params.timers, &p->timer, p->writer.progress_ms + FILES_WATCH_MS);
    if (files_name(f, params->name, params->name_size, &p->name, &p->result, params->verb)) {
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
        (p->name.part > 0 ? check_upload : check_condition)(p);
        check_space(p);
    }
    if (params->size_hint > INLINE_MAX && params->size_hint != UINT64_MAX) {
        (void)has_policy(p); /* while the first chunk arrives */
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
