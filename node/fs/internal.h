/* The state of the module, and of one request. */
#ifndef SHOAL_NODE_FS_INTERNAL_H
#define SHOAL_NODE_FS_INTERNAL_H

#include <bsd/sys/queue.h>

#include "node/fs/fs.h"
#include "node/groups/leader_task.h"
#include "node/wire/fs_patches.h"
#include "crypto/errors.h"

struct fs {
    struct files_params params;
    struct files *files;
    struct spaces *spaces;
    struct leader_task *reaper;
    TAILQ_HEAD(, fs_call) calls;
    TAILQ_HEAD(, fs_call) waiting; /* reads that wait for a slot */
    uint32_t reading;
    LIST_HEAD(, stripe_lookup) lookups;
    uint32_t lookup_count;

    struct {
        uint64_t bytes, read_ms;
        uint64_t stored_bytes[2]; /* in this period and the one before, which pings may not show yet */
    } space;

    /* Read leases, in all groups. */
    struct led_trees *led;
    uint32_t holders, lease_words;
    size_t held_bytes;
};

/* The node reads a limited number of blocks at once.
 *
 *   NONE ──▶ AWAITED ──▶ HELD ──▶ NONE
 *               └──▶ freed by fs_forget */
enum fs_slot {
    FS_SLOT_NONE,
    FS_SLOT_AWAITED, /* the call is in `waiting` */
    FS_SLOT_HELD     /* it counts in `reading` */
};

struct fs_call {
    struct fs *fs;
    TAILQ_ENTRY(fs_call) link, wait_link;
    struct fs_call_params params; /* `name` and `request` point to the copies below */
    struct name name;
    struct fs_request request; /* without its names and data */
    struct timer timer;
    int status; /* that the timer reports */
    uint32_t attempts;
    size_t proposed_bytes; /* the data of a change */
    struct leftover leftover;
    char caller[FS_CALLER_MAX + 1]; /* of a FS_POLL */

    /* FS_READ and FS_STORE */
    enum fs_slot slot;
    struct buf given;      /* the patches of a FS_STORE, which count as bytes that the node is storing */
    struct buf patches;    /* of the block's row */
    struct fs_block block; /* without them */
    struct fs_inode inode;
    struct fetch *fetch;
    struct fs_extent stored;

    struct rows_reader extents; /* of a FS_DISCARD, which lie in `patches`; the present one is `stored` */
};

static inline enum query_kind fs_query_kind(const struct fs_request *request) {
    return request->holder != 0 || fs_has_scope(request) ? QUERY_FS_LEASED : QUERY_FS;
}

/* call.c: both report the result, and free the call. The second does so from the loop. */
void fs_call_end(struct fs_call *call, int status, const struct fs_response *response);
void fs_call_fail_soon(struct fs_call *call, int status);
void fs_call_free(struct fs_call *call);
void fs_reply(struct peers_call *call, const struct fs_response *response); /* to the node that has sent a poll */

/* blocks.c */
void fs_blocks_begin(struct fs_call *call, struct space_bytes patches);
/* Decodes the result of a FS_BLOCK_ROW. After a refusal, `ret_block` is unchanged. */
int fs_decode_block_row(const uint8_t *result, size_t size, struct fs_response *ret_response,
                        struct fs_block *ret_block);

/* discard.c */
void fs_discard_begin(struct fs_call *call, struct space_bytes extents); /* at least one */

/* space.c */
uint64_t fs_space_bytes(struct fs *fs); /* that the nodes surely accept */
void fs_space_take(struct fs *fs, uint64_t bytes);

/* stripes.c */
void fs_stripes_advance(const struct fs_call *call); /* inside the callback of its successful fetch */
void fs_stripes_release(struct fs *fs);

/* polls.c */
struct lease_name fs_registration(const struct fs *fs, uint32_t group, uint64_t holder);
void fs_poll_begin(struct fs_call *call);

/* recalls.c */
void fs_recalls_reset(struct fs *fs, uint32_t group); /* when its leadership begins or ends */
void fs_recalls_release(struct fs *fs);

/* reaper.c */
int fs_reaper_new(struct fs *fs);

#endif
