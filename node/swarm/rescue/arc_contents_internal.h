/* Finds the buckets and spaces in the arcs that a rescue would continue. It reads any replica, without a quorum. */
#ifndef SHOAL_SWARM_ARC_CONTENTS_H
#define SHOAL_SWARM_ARC_CONTENTS_H

#include "node/groups/groups.h"
#include "node/groups/requests/fan_out.h"

#define CONTENTS_NAMES_MAX 200 /* of each kind */

enum arc_outlook { ARC_INTACT, ARC_STALE, ARC_EMPTY };

struct content_names {
    uint32_t count;
    bool has_more;
    char names[CONTENTS_NAMES_MAX][SPACE_NAME_MAX + 1]; /* the first in alphabetical order */
};

struct arc_contents {
    struct groups *groups;
    const uint8_t *outlooks;                                 /* an enum arc_outlook for each group */
    void (*done)(struct arc_contents *contents, int status); /* After an error, the lists are incomplete. */
    /* These begin as zeros. A bucket is in the list of its worst arc. */
    struct content_names emptied_buckets, stale_buckets, stale_spaces;
    struct staleness staleness;
    struct fan_out fan;
};

void arc_contents_find(struct arc_contents *contents); /* `done` may precede the return. */

#endif
