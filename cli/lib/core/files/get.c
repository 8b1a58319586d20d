/* A download. After a failover it requests the rest of the same version, and the digest covers both parts.
 *
 * For a whole file the node hashes nothing. It announces each chunk with its digest, and the chunk waits here until it
 * is verified. The file's digest then follows from those of the chunks. After a mismatch the download continues like a
 * range, which the node verifies: the node then finds an intact copy, and reports each corrupt one that it reads. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/chunk_queue_internal.h"
#include "cli/lib/core/files/content.h"
#include "cli/lib/core/files/stored_internal.h"
#include "crypto/aligned.h"
#include "node/wire/file_layout.h"
#include "crypto/minmax.h"

#define GET_WINDOW MULTIPLEX_CHUNKS_WINDOW
#define BATCH_WAIT_MS 50      /* on a slow link, a chunk waits at most this long for the rest of its batch */
#define LIMITED_WINDOW_MS 100 /* of content at the bandwidth limit; the node sends that much at full speed */
#define LIMITED_WINDOW_MIN ((uint64_t)64 * 1024)

struct client_get {
    struct client_op op;
    struct client_op *call;
    struct client_message request; /* its offset and length are those of the bytes that are still to arrive */
    char name[CLIENT_NAME_MAX];
    uint64_t window;
    uint64_t reads_at_ms; /* by the bandwidth limit */
    bool resumes, raw, hashes_once, trusts_checksums;
    uint64_t resumed_size; /* the bytes that client_get_have must supply */
    bool has_head;
    bool is_inline; /* the whole file comes in one DATA, which the node has not verified */
    struct client_message head;
    struct buf head_frame; /* the copy into which `head` points */
    uint64_t hashed;
    const struct client_hasher *hasher;
    void *hasher_state;
    struct file_digester *digester; /* in place of the hasher */
    /* In place of both, for a composed file. All three are NULL if the digest cannot be checked. */
    struct file_layout *layout;
    struct client_op *layout_call; /* while it exists, the caller gets neither the head nor data */
    const struct client_worker *worker;
    struct chunk_queue *chunks;        /* NULL until the node announces one */
    uint64_t batch_due_ms;             /* 0: no chunk waits for others */
    const struct client_message *next; /* DATA or END, taken from the call; it follows the queued chunks */
};

/* ---- verification ----------------------------------------------------------------------------------------------- */

/* A caller with a small window has no memory for batches of chunks. */
static bool may_hold_batches(uint64_t window) {
    return window >= MULTIPLEX_CHUNKS_WINDOW;
}

static int request_layout(struct client_get *g) {
    struct client_message request = {.kind = CLIENT_LAYOUT,
                                     .u.get = {.name = g->request.u.get.name, .offset = g->layout->known}};
    memcpy(request.u.get.version, g->head.u.head.version, sizeof(request.u.get.version));
    g->layout_call =
        client_call(g->op.client, &g->op, &(const struct client_call_params){.request = &request, .verb = "get"});
    return g->layout_call ? 0 : ERR_NOMEM;
}

static void fail_as_corrupt(struct client_get *g) {
    client_op_fail(&g->op, ERR_CORRUPT,
                   "get %.*s: the received data is corrupt (its digest differs) and was discarded; retry, if "
                   "necessary through another node",
                   (int)g->request.u.get.name.size, g->name);
}

/* Adds a response to the layout of a composed file, and requests the next part until the layout is complete. */
static void take_layout(struct client_get *g) {
    const struct client_message *message;
    int rc = client_call_next(g->layout_call, &message, NULL);
    if (rc == CLIENT_PENDING) {
        return;
    }
    if (rc < 0 && rc != ERR_NOT_FOUND) {
        client_op_fail_as(&g->op, g->layout_call);
        return;
    }
    if (rc == 0) {
        rc = file_layout_add_path(g->layout, message->u.data.bytes, message->u.data.size);
    }

    client_op_free(g->layout_call);
    g->layout_call = NULL;
    if (rc == 0 && g->layout->known < g->layout->size) {
        rc = request_layout(g);
    }
    if (rc == ERR_CORRUPT) {
        fail_as_corrupt(g);
    } else if (rc == ERR_NOMEM) {
        client_op_fail_as(&g->op, NULL);
    } else if (rc != 0) {
        /* The layout is unavailable for a version that has just been removed but is still being sent, and
         * above the limit of chunks. The download continues with only the check of each chunk. */
        file_layout_free(g->layout);
        g->layout = NULL;
    }
}

static bool relies_on_node(const struct client_get *g) {
    if (client_call_trusts_checksums(g->call)) {
        return true;
    }
    return g->hashes_once && !may_hold_batches(g->window);
}

/* Chooses how to verify the file's digest: by its layout, as one inline DATA, with the caller's hasher, or with a
 * digester. It chooses none for a range, which the digest does not describe, or if the caller relies on the node. */
static int begin_digest(struct client_get *g) {
    uint64_t size = g->head.u.head.size;
    bool is_whole =
        (g->request.u.get.offset == 0 || g->resumes) && g->request.u.get.offset + g->request.u.get.length == size;
    const bool node_verifies = size > INLINE_MAX && relies_on_node(g);
    if (!is_whole || node_verifies) {
        return 0;
    }
    if (g->head.u.head.composed && size == 0) {
        return 0;
    }

    if (g->head.u.head.composed) {
        struct digest digest;
        memcpy(digest.bytes, g->head.u.head.digest, sizeof(digest.bytes));
        g->layout = file_layout_new(size, &digest);
        if (!g->layout) {
            return ERR_NOMEM;
        }
        return request_layout(g);
    }

    g->is_inline = client_call_accepts_chunks(g->call) && size > 0 && size <= INLINE_MAX;
    if (g->is_inline) {
        return 0;
    }
    const bool uses_hasher = g->hasher && may_hold_batches(g->window) && !client_call_accepts_chunks(g->call);
    if (uses_hasher) {
        g->hasher_state = g->hasher->begin(size);
    }
    if (g->hasher_state) {
        return 0;
    }

    g->digester = aligned_new(_Alignof(struct file_digester), sizeof(*g->digester));
    if (!g->digester) {
        return ERR_NOMEM;
    }
    file_digester_init(g->digester, size);
    return 0;
}

static void add_to_digest(struct client_get *g, const uint8_t *bytes, size_t size) {
    g->hashed += size;
    if (g->hasher_state) {
        g->hasher->add(g->hasher_state, bytes, size);
    } else if (g->digester) {
        file_digester_add(g->digester, bytes, size);
    } else if (g->layout) {
        file_layout_add_content(g->layout, bytes, size);
    }
}

static void add_chunk_to_digest(struct client_get *g, const struct chunk_ref *ref, const uint8_t *content) {
    CHECK(!g->hasher_state);
    g->hashed += ref->size;
    if (g->digester) {
        file_digester_add_chunk(g->digester, ref, content);
    } else if (g->layout) {
        file_layout_add_chunk(g->layout, ref, content);
    }
}

static int finish_digest(struct client_get *g) {
    struct digest expected, actual;
    memcpy(expected.bytes, g->head.u.head.digest, sizeof(expected.bytes));
    if (g->hasher_state) {
        void *state = g->hasher_state;
        g->hasher_state = NULL;
        TRY(g->hasher->finish(state, &actual));
        return digest_equal(&actual, &expected) ? 0 : ERR_CORRUPT;
    }
    if (g->digester && !file_digester_matches(g->digester, &expected)) {
        return ERR_CORRUPT;
    }
    if (g->layout && !file_layout_matches(g->layout)) {
        return ERR_CORRUPT;
    }
    return 0;
}

static void verify(struct client_get *g) {
    const int rc = finish_digest(g);
    if (rc == ERR_CORRUPT) {
        fail_as_corrupt(g);
    } else if (rc != 0) {
        client_op_fail_as(&g->op, NULL);
    } else {
        client_op_finish(&g->op);
    }
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

static struct client_op *begin_call(struct client_get *g, const struct client_message *request, bool accepts_chunks) {
    return client_call(g->op.client, &g->op,
                       &(const struct client_call_params){.request = request,
                                                          .verb = "get",
                                                          .resumes = true,
                                                          .accepts_chunks = accepts_chunks,
                                                          .trusts_checksums = g->trusts_checksums,
                                                          .window = g->window});
}

static int keep_head(struct client_get *g, const struct client_message *head) {
    struct buf *frame = &g->head_frame;
    client_encode(head, frame);
    TRY(frame->error);
    TRY(client_decode(frame->bytes + FRAME_PREFIX_SIZE, frame->size - FRAME_PREFIX_SIZE, &g->head, NULL));
    return begin_digest(g);
}

static void take_head(struct client_get *g, const struct client_message *message) {
    const struct client_content content =
        client_content_of(g->op.client, message->u.head.size, &message->u.head.attributes.system);
    if (content.has_sse && message->u.head.size > 0 && !g->raw) {
        client_op_fail(&g->op, ERR_DENIED, "get %.*s: %s", (int)g->request.u.get.name.size, g->name,
                       client_content_refusal(content));
        return;
    }

    if (g->request.u.get.offset > message->u.head.size && g->request.u.get.as_object) {
        g->request.u.get.offset = message->u.head.size;
    }
    if (g->request.u.get.offset > message->u.head.size) {
        client_op_fail_protocol(&g->op);
        return;
    }

    /* From here on the request describes the rest of this version, for a failover. */
    g->resumed_size = g->resumes ? g->request.u.get.offset : 0;
    uint64_t rest = message->u.head.size - g->request.u.get.offset;
    g->request.u.get.length = MIN(g->request.u.get.length, rest);
    memcpy(g->request.u.get.version, message->u.head.version, sizeof(message->u.head.version));
    /* A replaced version leaves the object view, but can still be read to its end. */
    g->request.u.get.as_object = (message->u.head.attributes.system.flags & SYSTEM_MARKER) != 0;
    if (keep_head(g, message) != 0) {
        client_op_fail_as(&g->op, NULL);
        return;
    }
    g->has_head = true;
}

static bool is_readable(const struct client_get *g) {
    return g->has_head && !g->layout_call;
}

static bool has_chunks(const struct client_get *g) {
    return g->chunks && !chunk_queue_is_empty(g->chunks);
}

/* Fails the download with the call's error, but only after the caller has got the content that arrived before it. */
static void fail_as_call(struct client_get *g) {
    if (has_chunks(g) || g->next) {
        return;
    }
    if (g->call->status == ERR_NOT_FOUND && g->has_head) {
        client_op_fail(&g->op, ERR_STALE, "get %.*s: the file was replaced or removed during the download; retry",
                       (int)g->request.u.get.name.size, g->name);
    } else {
        client_op_fail_as(&g->op, g->call);
    }
}

/* After the first HEAD only client_get_read takes responses, because that frees the bytes that the caller is using. */
static void get_step(struct client_op *op) {
    struct client_get *g = (struct client_get *)op;
    const struct client_message *message;

    if (g->call->status < 0) {
        fail_as_call(g);
    } else if (client_call_needs_restart(g->call)) {
        if (g->chunks) {
            chunk_queue_drop_incomplete(g->chunks);
        }
        client_call_restart(g->call, &g->request);
    } else if (!g->has_head) {
        if (client_call_next(g->call, &message, NULL) == 0) {
            take_head(g, message);
        }
    }
    if (g->layout_call && op->status == CLIENT_PENDING) {
        take_layout(g);
    }
    if (is_readable(g)) {
        client_op_notify(op);
    }
}

int stored_get_head(struct client_op *op, const struct client_message **ret_head) {
    const struct client_get *g = (const struct client_get *)op;
    *ret_head = &g->head;
    return is_readable(g) ? 0 : op->status;
}

int stored_get_have(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct client_get *g = (struct client_get *)op;
    if (!is_readable(g) || op->status != CLIENT_PENDING) {
        return op->status == 0 ? ERR_INVALID : op->status;
    }
    if (!g->resumes || g->hashed > g->resumed_size || size > g->resumed_size - g->hashed) {
        return ERR_INVALID;
    }
    add_to_digest(g, bytes, size);
    return 0;
}

static uint64_t missing_of_chunk(const struct client_get *g) {
    if (!g->chunks) {
        return 0;
    }
    return chunk_queue_missing(g->chunks);
}

static bool is_expected(const struct client_get *g, const struct client_message *message) {
    const uint64_t missing = missing_of_chunk(g);
    const uint64_t left = g->request.u.get.length;

    switch (message->kind) {
    case CLIENT_HEAD:
        return memcmp(message->u.head.version, g->head.u.head.version, sizeof(message->u.head.version)) == 0;
    case CLIENT_CHUNK:
        return client_call_accepts_chunks(g->call) && may_hold_batches(g->window) && !g->is_inline && missing == 0 &&
               message->u.chunk.size <= left;
    case CLIENT_DATA:
        if (g->is_inline) {
            return message->u.data.size == left;
        }
        return message->u.data.size <= (missing > 0 ? missing : left);
    default:
        return left == 0;
    }
}

static void content_arrived(struct client_get *g, uint64_t size) {
    CHECK(size <= g->request.u.get.length);
    g->request.u.get.offset += size;
    g->request.u.get.length -= size;
}

static int begin_chunk(struct client_get *g, const struct client_message *message) {
    struct chunk_ref ref = {.size = message->u.chunk.size};
    memcpy(ref.digest.bytes, message->u.chunk.digest, sizeof(ref.digest.bytes));
    if (!g->chunks) {
        g->chunks = chunk_queue_new(g->op.client, g->worker);
    }
    if (!g->chunks) {
        return ERR_NOMEM;
    }
    chunk_queue_begin(g->chunks, &ref);
    return 0;
}

/* Adds DATA to the announced chunk, or keeps it in `next` if there is none. A chunk advances the request's offset only
 * when it is complete, because a failover drops an incomplete one. Returns 0 or ERR_NOMEM. */
static int take_response(struct client_get *g, const struct client_message *message) {
    if (message->kind == CLIENT_CHUNK) {
        return begin_chunk(g, message);
    }

    if (message->kind == CLIENT_END) {
        g->next = message;
    } else if (message->kind == CLIENT_DATA && message->u.data.size > 0 && missing_of_chunk(g) > 0) {
        const int completed = chunk_queue_add(g->chunks, client_call_detach_response(g->call));
        if (completed < 0) {
            return completed;
        }
        content_arrived(g, (uint64_t)completed);
    } else if (message->kind == CLIENT_DATA && message->u.data.size > 0) {
        content_arrived(g, message->u.data.size);
        g->next = message;
    }
    return 0;
}

static void take_responses(struct client_get *g) {
    const struct client_message *message;
    while (g->op.status == CLIENT_PENDING && !g->next) {
        if (g->chunks && chunk_queue_is_full(g->chunks)) {
            return;
        }
        if (client_call_next(g->call, &message, NULL) != 0) {
            return;
        }
        if (!is_expected(g, message)) {
            client_op_fail_protocol(&g->op);
        } else if (take_response(g, message) != 0) {
            client_op_fail_as(&g->op, NULL);
        }
    }
}

/* ---- delivery --------------------------------------------------------------------------------------------------- */

static bool waits_for_batch(struct client_get *g) {
    const uint64_t now_ms = client_now_ms(g->op.client);
    const bool more_may_come = !g->next && g->call->status >= 0;
    if (!g->batch_due_ms) {
        g->batch_due_ms = now_ms + BATCH_WAIT_MS;
    }
    if (!more_may_come || chunk_queue_is_ready(g->chunks) || now_ms >= g->batch_due_ms) {
        g->batch_due_ms = 0;
        client_op_schedule_at(&g->op, CLIENT_NEVER);
        return false;
    }
    client_op_schedule_at(&g->op, g->batch_due_ms);
    return true;
}

/* Discards everything that the caller has not got, and requests these bytes instead. */
static void request_verified(struct client_get *g, uint64_t start, uint64_t end) {
    chunk_queue_free(g->chunks);
    g->chunks = NULL;
    g->next = NULL;
    g->trusts_checksums = false;
    g->request.u.get.offset = start;
    g->request.u.get.length = end - start;
    struct client_op *call = begin_call(g, &g->request, false);
    if (!call) {
        client_op_fail_as(&g->op, NULL);
        return;
    }
    client_op_free(g->call);
    g->call = call;
}

static void let_node_verify(struct client_get *g) {
    request_verified(g, g->hashed, g->head.u.head.size);
}

static void drop_digest(struct client_get *g) {
    if (g->hasher_state) {
        (void)g->hasher->finish(g->hasher_state, NULL);
    }
    aligned_free(g->digester);
    file_layout_free(g->layout);
    g->hasher_state = NULL;
    g->digester = NULL;
    g->layout = NULL;
}

/* A node checks a part of a chunk only by its checksums, so the range grows to whole chunks. */
uint64_t stored_get_repeat(struct client_op *op, uint64_t offset) {
    struct client_get *g = (struct client_get *)op;
    const uint64_t start = offset / CHUNK_PLAIN_MAX * CHUNK_PLAIN_MAX;
    const uint64_t end = g->request.u.get.offset + g->request.u.get.length;
    const uint64_t padding = (CHUNK_PLAIN_MAX - end % CHUNK_PLAIN_MAX) % CHUNK_PLAIN_MAX;
    CHECK(is_readable(g) && op->status == CLIENT_PENDING && offset < end);
    drop_digest(g);
    request_verified(g, start, end + MIN(padding, g->head.u.head.size - end));
    return start;
}

static bool deliver_chunk(struct client_get *g, const uint8_t **ret_bytes, size_t *ret_size) {
    struct chunk_ref ref;
    const uint8_t *content = chunk_queue_take(g->chunks, &ref);
    if (!content) {
        let_node_verify(g);
        return false;
    }
    add_chunk_to_digest(g, &ref, content);
    *ret_bytes = content;
    *ret_size = ref.size;
    return true;
}

static bool inline_matches(const struct client_get *g, const struct client_message *data) {
    struct digest actual;
    file_digest_inline(data->u.data.bytes, data->u.data.size, &actual);
    return memcmp(actual.bytes, g->head.u.head.digest, sizeof(actual.bytes)) == 0;
}

static bool deliver_data(struct client_get *g, const struct client_message *message, const uint8_t **ret_bytes,
                         size_t *ret_size) {
    if (g->is_inline && !inline_matches(g, message)) {
        if (client_call_accepts_chunks(g->call)) {
            let_node_verify(g);
        } else {
            fail_as_corrupt(g);
        }
        return false;
    }
    add_to_digest(g, message->u.data.bytes, message->u.data.size);
    *ret_bytes = message->u.data.bytes;
    *ret_size = message->u.data.size;
    return true;
}

/* Returns whether there are bytes for the caller. */
static bool deliver(struct client_get *g, const uint8_t **ret_bytes, size_t *ret_size) {
    const struct client_message *message = g->next;
    if (has_chunks(g)) {
        if (waits_for_batch(g)) {
            return false;
        }
        return deliver_chunk(g, ret_bytes, ret_size);
    }

    g->next = NULL;
    if (message && message->kind == CLIENT_DATA) {
        return deliver_data(g, message, ret_bytes, ret_size);
    }
    if (message) {
        verify(g);
    } else if (g->call->status < 0) {
        fail_as_call(g);
    }
    return false;
}

int stored_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct client_get *g = (struct client_get *)op;
    if (g->chunks) {
        chunk_queue_release_taken(g->chunks);
    }
    if (is_readable(g) && g->hashed < g->resumed_size) {
        client_op_fail(op, ERR_INVALID, "get: the bytes before the offset must be supplied before the rest is read");
    }
    if (op->status == CLIENT_PENDING && client_now_ms(op->client) < g->reads_at_ms) {
        client_op_schedule_at(op, g->reads_at_ms);
        return CLIENT_PENDING;
    }

    if (is_readable(g)) {
        take_responses(g);
    }
    if (op->status != CLIENT_PENDING || !is_readable(g)) {
        return client_op_stream_status(op);
    }

    if (!deliver(g, ret_bytes, ret_size)) {
        return client_op_stream_status(op);
    }
    g->reads_at_ms = client_charge(op->client, *ret_size);
    return 0;
}

static void get_release(struct client_op *op) {
    struct client_get *g = (struct client_get *)op;
    drop_digest(g);
    chunk_queue_free(g->chunks);
    buf_release(&g->head_frame);
}

static bool is_for_whole_file(const struct client_message *request) {
    return request->u.get.offset == 0 && request->u.get.length == CLIENT_SIZE_UNKNOWN;
}

static uint64_t limit_window(const struct client *client, uint64_t window) {
    const uint64_t most = LIMITED_WINDOW_MIN + client->throttle.rate / (1000 / LIMITED_WINDOW_MS);
    if (client->throttle.rate == 0) {
        return window;
    }
    return MIN(most, window);
}

struct client_op *stored_get(struct client *client, struct client_op *parent, const struct client_get_params *params) {
    static const struct client_op_type type = {.step = get_step, .release = get_release};
    CHECK(params->request->kind == CLIENT_GET);
    struct client_get *g = client_op_new(client, parent, &type, sizeof(*g));
    if (!g) {
        return NULL;
    }

    buf_init(&g->head_frame, SIZE_MAX);
    g->resumes = params->resumes;
    g->raw = params->raw;
    g->hashes_once = params->hashes_once && !params->resumes;
    g->trusts_checksums = params->trusts_checksums && !params->resumes;
    g->hasher = params->hasher;
    g->worker = params->worker;
    g->window = limit_window(client, params->window ? params->window : GET_WINDOW);
    g->reads_at_ms = client_charge(client, 0);
    g->call = begin_call(g, params->request, is_for_whole_file(params->request));
    if (!g->call || g->call->status < 0) {
        client_op_fail_as(&g->op, g->call);
        return &g->op;
    }

    g->request = *params->request; /* the call has checked the size of the name */
    g->request.u.get.name.bytes = memcpy(g->name, g->request.u.get.name.bytes, g->request.u.get.name.size);
    return &g->op;
}
