/*
 * The durability rule for a replicated chunk. The group that its digest maps to stores a full copy on every replica.
 * The chunk is durable when its reference is committed, and a majority of the configuration of that commit has it on
 * disk (I6). A joint configuration needs a majority of both halves. Any copy that matches the digest is valid.
 */
#ifndef SHOAL_COPIES_H
#define SHOAL_COPIES_H

#include "node/chunks/internal.h"

enum copy_state { COPY_IDLE, COPY_REQUESTED, COPY_STORED, COPY_REFUSED };

struct copies {
    struct raft_config config; /* in which the reference was committed; count 0: not committed yet */
    uint64_t began_ms;         /* of the write */
    bool is_sent_once;         /* the writer sends the bytes to one replica, from which the others fetch them */
    uint32_t count;
    struct copy {
        struct copies *copies;
        uint32_t node;
        enum copy_state state;
        uint64_t request; /* REQUESTED from another node: its id */
        bool given;       /* is sent the bytes, and not only a claim */
        bool tried;       /* an earlier attempt sent the bytes, and may have stored them whatever its result */
        bool forwarded;   /* its last request named a source */
        bool has_failed;  /* a request has failed, so it neither has a source nor is one */
        bool before;      /* it had the chunk before this write sent it */
        bool is_direct;   /* it has no source, because that was too slow for this chunk or an earlier one */
        uint64_t requested_ms;
        struct chunk_source *load; /* REQUESTED with the bytes of a chunk that is sent once: lists it */
        TAILQ_ENTRY(copy) load_link;
    } all[RAFT_REPLICAS_MAX];
};

/* Adds the nodes that need a copy: those of the route until the reference is committed, and then the voters. */
void copies_plan(struct copies *c, const struct route *route);
/* Adds the learners that restore a lost copy, which would otherwise read the chunk back from another node's disk.
 * They count for no quorum. */
void copies_add_restoring(const struct chunks *chunks, struct copies *c, uint32_t group);
/* The copy from which this one should get the bytes, so that they cross a slow link once. NULL: from the writer. */
const struct copy *copies_source(const struct chunks *chunks, const struct copy *copy);
/* A witness needs a copy only if too many other voters are unreachable, are full or keep failing. */
bool copies_is_needed(const struct chunks *chunks, const struct copy *copy);
bool copies_refused(const struct copies *c); /* by a voter with a full disk */
bool copies_durable(struct copies *c);
bool copies_possible(struct copies *c);     /* it is durable, or may become so */
bool copies_before(const struct copies *c); /* some node already had the chunk */
/* ERR_CORRUPT if the bytes do not match the digest, or have no valid chunk header. */
int copies_verify(const struct digest *digest, const uint8_t *stored, size_t size);
/* The same for bytes whose digest, `actual`, is known. */
int copies_verify_hashed(const struct digest *digest, const struct digest *actual, const uint8_t *stored, size_t size);
/* Sets the configuration in which the reference was committed. After the first, every copy must be confirmed again. */
void copies_set_config(struct copies *c, const struct raft_config *config);
/* Whether the nodes that now serve the group are no majority of that configuration. */
bool copies_outdated(const struct copies *c, const struct route *route);

/* ---- sources.c ---- */

/* Orders planned copies, of which none was requested yet, so that the best source comes first. */
void sources_order(struct chunks *chunks, struct copies *c);
void sources_note_sent(struct chunks *chunks, struct copy *copy);
void sources_note_response(struct chunks *chunks, struct copy *copy, int status);
/* Whether `copy` has waited for its source for much longer than a request of its own would take. The time before
 * `since_ms` does not count. */
bool sources_is_overdue(struct chunks *chunks, const struct copy *source, const struct copy *copy, uint64_t since_ms);
/* Other nodes are preferred as sources for a while. */
void sources_avoid(struct chunks *chunks, uint32_t node);
/* The node has failed to fetch a chunk, and so gets the next ones from the writer. */
void sources_bypass(struct chunks *chunks, uint32_t node);

#endif
