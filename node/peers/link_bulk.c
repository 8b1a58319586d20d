/* The cipher of a member's bulk link, in functions that the net port may run on other threads (node/port/net.h). They
 * share no state with the rest of the node, and the bytes on the wire do not depend on where they run. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/peers/internal.h"

/* ---- sending ---- */

struct blob_filler {
    struct net_filler filler;
    struct session_records *records;
    struct blob *blob;
};

static void filler_encrypt(struct net_filler *filler, uint8_t *out) {
    const struct blob_filler *f = CONTAINER(filler, struct blob_filler, filler);
    session_records_encrypt(f->records, f->blob->bytes, out);
}

static void filler_free(struct net_filler *filler) {
    struct blob_filler *f = CONTAINER(filler, struct blob_filler, filler);
    session_records_free(f->records);
    blob_unref(f->blob);
    free(f);
}

int link_seal_blob(struct link *l, struct blob *blob) {
    struct blob_filler *f = malloc(sizeof(*f));
    if (!f) {
        return ERR_NOMEM;
    }
    const int rc = session_records_new(l->session, blob->size, &f->records);
    if (rc != 0) {
        free(f);
        return rc;
    }
    f->filler = (struct net_filler){.fill = filler_encrypt, .release = filler_free};
    f->blob = blob_ref(blob);

    const size_t size = session_records_size(f->records);
    l->peers->params.metrics->peer_sent_bytes[l->lane] += size;
    l->queued_bytes += size;
    return net_send_later(l->conn, &f->filler, size);
}

/* ---- receiving ---- */

struct decoded_frame {
    STAILQ_ENTRY(decoded_frame) link;
    struct blob *blob;
};

struct link_decoder {
    struct session *session; /* the receiving half of the link's */
    struct frame_reader reader;
    STAILQ_HEAD(, decoded_frame) frames;
    int status; /* of the bytes after those frames */
};

int link_decoder_new(struct link *l) {
    CHECK(!l->decoder);
    struct link_decoder *d = calloc(1, sizeof(*d));
    if (!d) {
        return ERR_NOMEM;
    }
    const int rc = session_detach_receiver(l->session, &d->session);
    if (rc != 0) {
        free(d);
        return rc;
    }
    d->reader = l->frames; /* It may hold the beginning of a frame. */
    frame_reader_init(&l->frames, d->reader.limit);
    STAILQ_INIT(&d->frames);
    l->decoder = d;
    return 0;
}

static int queue_frame(void *decoder, const uint8_t *bytes, size_t size) {
    struct link_decoder *d = decoder;
    struct decoded_frame *frame = malloc(sizeof(*frame));
    if (!frame) {
        return ERR_NOMEM;
    }
    frame->blob = frame_reader_keep(&d->reader, bytes, size);
    if (!frame->blob) {
        free(frame);
        return ERR_NOMEM;
    }
    STAILQ_INSERT_TAIL(&d->frames, frame, link);
    return 0;
}

static int read_plaintext(void *decoder, const uint8_t *bytes, size_t size) {
    struct link_decoder *d = decoder;
    return frame_read(&d->reader, bytes, size, queue_frame, d);
}

static uint8_t *place_plaintext(void *decoder, size_t size) {
    const struct link_decoder *d = decoder;
    return frame_reader_place(&d->reader, size);
}

bool link_decode(void *link, const uint8_t *bytes, size_t size) {
    struct link_decoder *d = ((const struct link *)link)->decoder;
    const struct session_callbacks cb = {.plain = read_plaintext, .place = place_plaintext, .ctx = d};
    d->status = session_receive(d->session, bytes, size, &cb);
    return d->status != 0 || !STAILQ_EMPTY(&d->frames);
}

static void drop_first_frame(struct link_decoder *d) {
    struct decoded_frame *frame = STAILQ_FIRST(&d->frames);
    STAILQ_REMOVE_HEAD(&d->frames, link);
    blob_unref(frame->blob);
    free(frame);
}

int link_decoder_deliver(struct link *l, frame_sink *sink) {
    struct link_decoder *d = l->decoder;
    while (!STAILQ_EMPTY(&d->frames)) {
        const struct blob *frame = STAILQ_FIRST(&d->frames)->blob;
        TRY(sink(l, frame->bytes, frame->size));
        drop_first_frame(d);
    }
    return d->status;
}

/* A small part is copied, because limits on memory count only the bytes that are kept. */
struct blob *link_keep(struct link *l, const uint8_t *bytes, size_t size) {
    if (!l || !l->decoder) {
        return frame_reader_keep(l ? &l->frames : NULL, bytes, size);
    }
    struct blob *frame = STAILQ_FIRST(&l->decoder->frames)->blob;
    if (size < frame->size - frame->size / 8) {
        return frame_reader_keep(NULL, bytes, size);
    }
    const size_t at = (size_t)(bytes - frame->bytes);
    CHECK(frame->refs == 1 && at < frame->size && size <= frame->size - at);
    frame->bytes += at;
    frame->size = size;
    return blob_ref(frame);
}

void link_decoder_clear(struct link_decoder *d) {
    while (!STAILQ_EMPTY(&d->frames)) {
        drop_first_frame(d);
    }
}

void link_decoder_free(struct link_decoder *d) {
    if (!d) {
        return;
    }
    link_decoder_clear(d);
    frame_reader_release(&d->reader);
    session_free(d->session);
    free(d);
}
