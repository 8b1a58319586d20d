/* The read leases of the trees in one group, as its leader knows them; see LEASES.md. */
#ifndef SHOAL_NODE_FS_LEADER_H
#define SHOAL_NODE_FS_LEADER_H

#include "crypto/check.h"
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "node/fs/holder_internal.h"

#define RECENT_CHANGES 512

/* A group for which this node has served a tree. */
struct led_trees {
    uint32_t group;
    UT_hash_handle hh;
    struct fs *fs;
    struct timer timer;
    bool knows_holders;              /* the registrations have been read in this leadership */
    bool is_reading, is_read_stale;  /* the second: the leadership has changed since that read began */
    uint64_t applied;                /* the effects up to this entry have been handled */
    uint64_t recent[RECENT_CHANGES]; /* by inode number: no later entry has changed it */
    LIST_HEAD(, fs_holder) holders;
    TAILQ_HEAD(held_list, held_request) held; /* in the order of the log */
};

/* held.c */
bool held_admits(const struct led_trees *led, uint64_t tree);
void held_add(struct led_trees *led, const struct groups_response *response); /* or sends it at once */
void held_note_effects(struct led_trees *led, const struct machine_effect *effects, size_t count);
void held_release(struct led_trees *led);              /* sends the responses that need wait no longer */
void held_clear(struct led_trees *led, bool responds); /* with ERR_TIMEOUT */

#endif
