/* A put whose body has digests in place of the chunks that the swarm has (node/wire/offer.h). The node reads each such
 * chunk and passes it to an ordinary put, which therefore has the same durability, policies and layouts. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/files/put_internal.h"
#include "node/wire/offer.h"

struct offered_put {
    struct files *files;
    TAILQ_ENTRY(offered_put) link;
    struct files_put_params params;
    const struct access_rights *rights;
    struct files_put *put;
    struct buf body;           /* the part that waits behind a digest; the client's credit bounds it */
    size_t used;               /* of `body` */
    size_t content_left;       /* of the current record */
    struct files_offer *offer; /* for the current record */
    bool ended, abandoned;
    struct leftover leftover;
};

static void offered_free(struct offered_put *o) {
    leftover_end(&o->leftover);
    TAILQ_REMOVE(&o->files->offered_puts, o, link);
    buf_release(&o->body);
    free(o);
}

static void cancel_offer(struct offered_put *o) {
    if (o->offer) {
        files_offer_cancel(o->offer);
        o->offer = NULL;
    }
}

static void advance(struct offered_put *o);

static void chunk_found(void *ctx, const uint8_t *content, size_t size) {
    struct offered_put *o = ctx;
    o->offer = NULL;
    if (!content) {
        /* The client retries after this error, and then offers the chunk again. */
        put_abort(o->put, ERR_UNAVAILABLE, "a chunk that the client did not send is no longer available; retry");
        return;
    }
    /* The put cuts the same stored chunk only if its buffer is empty. Otherwise the next chunk begins with the buffered
     * bytes, which the client has chosen, and must not count as stored. */
    o->put->writer.next_is_stored = files_put_held(o->put) == 0;
    files_put_data(o->put, content, size);
    o->put->writer.next_is_stored = false;
    advance(o);
    o->params.more(o->params.ctx);
}

/* Consumes a record's head or some of its content. Returns the number of bytes consumed, or 0 if it must wait. */
static size_t take_next(struct offered_put *o, const uint8_t *bytes, size_t size) {
    if (o->content_left > 0) {
        size = MIN(size, o->content_left);
        o->content_left -= size;
        files_put_data(o->put, bytes, size);
        return size;
    }
    if (bytes[0] == OFFER_CONTENT) {
        o->content_left = CHUNK_PLAIN_MAX;
        return 1;
    }

    if (bytes[0] != OFFER_DIGEST || (o->ended && size < OFFER_DIGEST_RECORD_SIZE)) {
        put_abort(o->put, ERR_INVALID, "the upload has a malformed record");
        return size;
    }
    if (size < OFFER_DIGEST_RECORD_SIZE) {
        return 0;
    }
    if (!files_put_wants(o->put)) {
        return 0;
    }

    struct files_offer_params p = {.rights = o->rights, .done = chunk_found, .ctx = o};
    memcpy(p.digest.bytes, bytes + 1, sizeof(p.digest.bytes));
    o->offer = files_offer(o->files, &p);
    return OFFER_DIGEST_RECORD_SIZE;
}

static void advance(struct offered_put *o) {
    while (!o->offer && o->used < o->body.size) {
        const size_t taken = take_next(o, o->body.bytes + o->used, o->body.size - o->used);
        if (taken == 0) {
            break;
        }
        o->used += taken;
    }

    /* The rest moves to the front only once it is the smaller part, which keeps the copying linear. */
    if (o->used >= o->body.size - o->used) {
        buf_drop_front(&o->body, o->used);
        o->used = 0;
    }

    if (o->body.size > 0 || o->offer) {
        return;
    }
    buf_release(&o->body);
    if (o->ended) {
        o->ended = false;
        files_put_end(o->put);
    }
}

/* The chunks that have arrived become durable first, so that a retry need not send them. */
static void abandon_when_idle(struct offered_put *o) {
    if (o->put->active == 0 || o->put->state != PUT_FILLING) {
        files_put_abandon(o->put);
        offered_free(o);
    }
}

static void put_wants_more(void *ctx) {
    struct offered_put *o = ctx;
    if (o->abandoned) {
        abandon_when_idle(o);
    } else {
        advance(o);
        o->params.more(o->params.ctx);
    }
}

static void put_ended(void *ctx, const struct files_result *result) {
    struct offered_put *o = ctx;
    cancel_offer(o);
    if (!o->abandoned) {
        o->params.done(o->params.ctx, result);
    }
    offered_free(o);
}

struct offered_put *offered_put_begin(struct files *f, const struct files_put_params *params,
                                      const struct access_rights *rights) {
    struct offered_put *o = calloc(1, sizeof(*o));
    struct files_put_params inner = *params;
    CHECK(o && params->more);
    *o = (struct offered_put){.files = f, .params = *params, .rights = rights};
    buf_init(&o->body, SIZE_MAX);
    TAILQ_INSERT_TAIL(&f->offered_puts, o, link);

    inner.version_tag = offer_version_tag(rights);
    inner.more = put_wants_more;
    inner.done = put_ended;
    inner.ctx = o;
    o->put = files_put_begin(f, &inner);
    return o;
}

void offered_put_data(struct offered_put *o, const uint8_t *bytes, size_t size) {
    buf_append(&o->body, bytes, size);
    CHECK(!o->body.error);
    advance(o);
}

/* Less than one digest record may be buffered, because an incomplete digest cannot proceed without more input. */
bool offered_put_wants(const struct offered_put *o) {
    return !o->offer && o->body.size - o->used < OFFER_DIGEST_RECORD_SIZE && files_put_wants(o->put);
}

size_t offered_put_held(const struct offered_put *o) {
    return o->body.size - o->used + files_put_held(o->put);
}

void offered_put_end(struct offered_put *o, const struct system_part *system) {
    if (!system_is_blank(system)) {
        files_put_set_system(o->put, system);
    }
    o->ended = true;
    advance(o);
}

void offered_put_abandon(struct offered_put *o) {
    o->abandoned = true;
    leftover_begin(&o->leftover, groups_leftover_bytes(o->files->params.groups), files_put_held(o->put));
    cancel_offer(o);
    buf_release(&o->body);
    chunk_writer_flush(&o->put->writer);
    abandon_when_idle(o);
}

void offered_puts_release(struct files *f) {
    while (!TAILQ_EMPTY(&f->offered_puts)) {
        offered_free(TAILQ_FIRST(&f->offered_puts));
    }
}
