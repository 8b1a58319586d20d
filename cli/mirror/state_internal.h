/* The files in which a pair of a source and a target is remembered between runs, and the sets that they hold. */
#ifndef SHOAL_MIRROR_STATE_H
#define SHOAL_MIRROR_STATE_H

#include <limits.h>

#include "cli/tree/tree.h"

#define ID_TEXT_SIZE HEX_SIZE(DIGEST_SIZE) /* in the file, a newline replaces the final zero */
#define STATE_LAST_SWARM ".last-swarm"     /* The suffix for the id of a single sync's source. A mirror's has none. */
#define STATE_HOLD ".hold"
#define STATE_BOOKMARK "bookmark" /* a kind for state_find_swarm_file */

/* Writes the path of the pair's file with this suffix, or "" if there is no state directory. */
void state_find_file(const struct tree *source, const struct tree *target, const char *suffix, char out[PATH_MAX]);
/* The same for a file that holds for one swarm, because mirrors of different swarms may share all else. */
void state_find_swarm_file(const struct tree *source, const struct tree *target, const struct shoal_digest *swarm,
                           const char *kind, char out[PATH_MAX]);
bool state_is_absent(const char *file);
/* Replaces the file durably. Returns false with errno set. */
bool state_write(const char *file, const void *bytes, size_t size);
bool state_read_id(const char *file, struct shoal_digest *out);
bool state_write_id(const char *file, const struct shoal_digest *id);
/* Whether the pair's file with this suffix has the id of another swarm. */
bool state_has_other_id(const struct tree *source, const struct tree *target, const char *suffix,
                        const struct shoal_digest *id);

/* A set of files, in 8 bytes each. It starts as all zeros. */
struct file_set {
    uint64_t *keys;
    size_t count, capacity;
    bool is_sorted;
    uint64_t saved_ms; /* since 1970 */
};

uint64_t file_set_key(const char *path);
void file_set_add(struct file_set *set, uint64_t key);
bool file_set_has(struct file_set *set, uint64_t key);
/* Returns whether the set had any of these keys. */
bool file_set_subtract(struct file_set *set, struct file_set *keys);
void file_set_clear(struct file_set *set);
/* Returns whether the file exists. If it is unreadable or corrupt, the set stays empty. */
bool file_set_load(struct file_set *set, const char *file);
bool file_set_save(struct file_set *set, const char *file); /* as state_write */

#endif
