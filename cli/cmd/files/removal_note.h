/* The versions that one `rm -r` has removed, so that `undo -r` restores exactly those. The swarm knows only when each
 * version ended, by the clock of its arc's leader, and that cannot separate two removals reliably.
 *
 * A note is a file of 8-byte keys in the state directory, and holds no names. Its id is its time in hexadecimal.
 * Readers ignore an unknown suffix, so another layout needs a new one. */
#ifndef SHOAL_CLI_REMOVAL_NOTE_H
#define SHOAL_CLI_REMOVAL_NOTE_H

#include "cli/term/connect.h"
#include "cli/tree/plan/key_set.h"

#define REMOVAL_ID_SIZE 17

enum removal_kind {
    REMOVAL_MADE,  /* by rm -r */
    REMOVAL_SPARED /* the versions that an undo -r has left removed */
};

struct removal_note { /* It starts as zeros, except for `kind`. */
    enum removal_kind kind;
    char id[REMOVAL_ID_SIZE]; /* "" unless the note has all keys that were added */
    bool has_begun;
    int fd;
};

uint64_t removal_key(const struct shoal_file *file);
/* Writes the key at once, so that an interrupted command has its note too. The first key creates the note, and deletes
 * the oldest ones. */
void removal_note_add(struct removal_note *note, uint64_t key);
void removal_note_close(struct removal_note *note);

/* Returns false if there is no such note of an rm -r. */
bool removal_note_read(const char *id, struct key_set *out);
/* Finds the newest note that has this key. */
bool removal_note_find(uint64_t key, struct removal_note *out);
void removal_note_delete(const char *id);

#endif
