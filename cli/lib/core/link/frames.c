/* Allocates the frames of responses, and assembles them from received bytes. */
#include "cli/lib/core/link/frames_internal.h"

#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/link/connection_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define DIRECT_MIN ((size_t)16 * 1024)
/* Frames with a whole chunk are reused, because the allocator would map and unmap their pages every time. */
#define CHUNK_FRAME_SIZE ((size_t)CLIENT_DATA_MAX + 16)
#define IDLE_SPARE_FRAMES 4

static bool holds_chunk(size_t size) {
    return size >= CLIENT_DATA_MAX && size <= CHUNK_FRAME_SIZE;
}

struct client_frame *client_frame_new(struct client *client, size_t size) {
    bool is_chunk = holds_chunk(size);
    struct client_frame *frame;
    if (!is_chunk) {
        frame = malloc(sizeof(*frame) + size);
    } else if (client->spare_count > 0) {
        frame = client->spare[--client->spare_count];
    } else {
        frame = malloc(sizeof(*frame) + CHUNK_FRAME_SIZE);
    }
    if (!frame) {
        return NULL;
    }

    frame->size = size;
    frame->memory = NULL;
    frame->rows = (struct rows_reader){0};
    return frame;
}

void client_frame_free(struct client *client, struct client_frame *frame) {
    if (!frame) {
        return;
    }
    if (frame->memory) {
        client_memory_free_slot(frame->memory, frame->slot);
    }
    if (holds_chunk(frame->size) && client->spare_count < CLIENT_SPARE_FRAMES) {
        client->spare[client->spare_count++] = frame;
    } else {
        free(frame);
    }
}

size_t client_frame_credit(const struct client_frame *frame) {
    const size_t shared_size = frame->memory ? frame->message.u.data.size : 0;
    return FRAME_PREFIX_SIZE + frame->size + shared_size;
}

void client_frames_trim(struct client *client) {
    while (client->spare_count > IDLE_SPARE_FRAMES) {
        free(client->spare[--client->spare_count]);
    }
}

/* Returns whether `target` is full. */
static bool fill(struct frame_assembler *a, uint8_t *target, size_t target_size, const uint8_t **bytes, size_t *size) {
    CHECK(a->filled <= target_size);
    const size_t take = MIN(*size, target_size - a->filled);

    /* The driver may have read straight into the frame; see frame_assembler_buffer. */
    if (*bytes != target + a->filled) {
        memcpy(target + a->filled, *bytes, take);
    }
    *bytes += take;
    *size -= take;
    a->filled += take;
    return a->filled == target_size;
}

int frame_assembler_add(struct frame_assembler *a, struct client *client, const uint8_t **bytes, size_t *size,
                        struct client_frame **ret_frame) {
    *ret_frame = NULL;
    if (!a->frame) {
        if (!fill(a, a->prefix, sizeof(a->prefix), bytes, size)) {
            return 0;
        }
        size_t frame_size = get_u32(a->prefix);
        if (frame_size == 0 || frame_size > FRAME_MAX) {
            return ERR_PROTOCOL;
        }
        a->filled = 0;
        a->frame = client_frame_new(client, frame_size);
        if (!a->frame) {
            return ERR_NOMEM;
        }
    }

    struct client_frame *frame = a->frame;
    if (!fill(a, frame->bytes, frame->size, bytes, size)) {
        return 0;
    }
    if (client_decode(frame->bytes, frame->size, &frame->message, &frame->rows) != 0) {
        return ERR_PROTOCOL;
    }
    *a = (struct frame_assembler){0};
    *ret_frame = frame;
    return 0;
}

uint8_t *frame_assembler_buffer(struct frame_assembler *a, size_t *ret_size) {
    if (!a->frame || a->frame->size - a->filled < DIRECT_MIN) {
        return NULL;
    }
    *ret_size = a->frame->size - a->filled;
    return a->frame->bytes + a->filled;
}
