/* What redundancy means. The group that a chunk's digest falls to keeps it, as a whole copy on every replica. It is
 * durable when its reference is committed and a majority of the configuration it was committed in (of both halves, when
 * joint) has the bytes on disk (I6). Any copy that matches the digest is the chunk again. */
#ifndef SHOAL_COPIES_H
#define SHOAL_COPIES_H

#include "node/chunks/internal.h"

enum copy_state { COPY_IDLE, COPY_ASKED, COPY_STORED, COPY_REFUSED };

struct copies {
    struct raft_config config; /* in force where the reference was committed; count 0: it is not yet */
    uint32_t count;
    struct copy {
        struct copies *copies;
        uint32_t node;
        enum copy_state state;
        bool given;  /* gets the bytes: whoever has them need not */
        bool tried;  /* got them, and may have stored them, whatever came of it */
        bool before; /* had them before anybody sent them */
    } all[RAFT_REPLICAS_MAX];
};

/* Adds the nodes that should have one: whom the route says, until the reference is committed. */
void copies_plan(struct copies *c, const struct route *route);
bool copies_durable(struct copies *c);
bool copies_possible(struct copies *c);     /* it is durable, or may become so */
bool copies_before(const struct copies *c); /* somebody of those who have it had it before */
/* ERR_CORRUPT when the bytes are not what the digest says, or no chunk. */
int copies_verify(const struct digest *digest, const uint8_t *stored, size_t size);
/* The same for bytes whose digest, `actual`, is known. */
int copies_verify_hashed(const struct digest *digest, const struct digest *actual, const uint8_t *stored, size_t size);
/* Sets the configuration in which the reference was committed. After the first, every copy must be confirmed again. */
void copies_set_config(struct copies *c, const struct raft_config *config);
/* Whether the nodes that now serve the group are no majority of that configuration. */
bool copies_outdated(const struct copies *c, const struct route *route);

#endif
