/* Received frames. Each has its own memory, because it waits in the queue of its request until the caller takes it. */
#ifndef SHOAL_CLIENT_FRAMES_INTERNAL_H
#define SHOAL_CLIENT_FRAMES_INTERNAL_H

#include "cli/lib/core/link/internal.h"

struct client_frame {
    STAILQ_ENTRY(client_frame) link;
    struct client_message message; /* these two point into `bytes` */
    struct rows_reader rows;
    struct client_memory *memory; /* not NULL: the content of its DATA is in this `slot` instead */
    uint32_t slot;
    size_t size;
    uint8_t bytes[];
};

/* Cuts a byte stream into frames. All zeros at first. */
struct frame_assembler {
    uint8_t prefix[FRAME_PREFIX_SIZE];
    size_t filled;              /* of the prefix, or of the frame once that exists */
    struct client_frame *frame; /* incomplete */
};

/* Consumes input up to the end of the next frame, and advances `bytes` and `size`. Sets *ret_frame to the decoded
 * frame, which the caller then owns, or to NULL. Returns 0, ERR_PROTOCOL or ERR_NOMEM. */
int frame_assembler_add(struct frame_assembler *a, struct client *client, const uint8_t **bytes, size_t *size,
                        struct client_frame **ret_frame);
/* As client_conn_buffer. */
uint8_t *frame_assembler_buffer(struct frame_assembler *a, size_t *ret_size);
/* A frame with space for `size` bytes, or NULL if memory runs out. */
struct client_frame *client_frame_new(struct client *client, size_t size);
void client_frame_free(struct client *client, struct client_frame *frame); /* NULL is fine */
/* The credit that the node has used for the frame. */
size_t client_frame_credit(const struct client_frame *frame);
/* Frees most of the frames that are kept for reuse, after a download. */
void client_frames_trim(struct client *client);

#endif
