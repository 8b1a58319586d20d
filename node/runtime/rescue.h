/* A node that does not run, looked at and helped through its disk: what it knows of its swarm, where it is to look for
 * the others, and how it goes on when they are lost. Nothing but this changes what a node knows while it is stopped. */
#ifndef SHOAL_RESCUE_H
#define SHOAL_RESCUE_H

#include "dht/members.h"
#include "node/peers/peers.h"
#include "node/port/disk.h"

struct rescue;

struct rescue_params {
    struct disk *disk; /* nobody else uses it meanwhile */
    struct random *random;
    /* On the loop, once for rescue_new, and once for each rescue_write and rescue_alone. ERR_NOT_FOUND: the disk holds
     * no node; ERR_DAMAGED, ERR_CORRUPT, ERR_VERSION; or the disk failed. */
    void (*done)(void *ctx, int status);
    void *ctx;
};

/* Reads what is there. */
int rescue_new(const struct rescue_params *params, struct rescue **ret_rescue); /* ERR_NOMEM */
/* Nobody waits for it any more. Free it after the disk is closed. */
void rescue_stop(struct rescue *r);
void rescue_free(struct rescue *r); /* NULL is fine */

/* ---- once it is read --------------------------------------------------------------------------------------------- */

struct rescue_swarm {
    uint8_t id[SWARM_ID_SIZE];
    uint32_t self, arcs, replicas;
};
void rescue_swarm(const struct rescue *r, struct rescue_swarm *out);
const struct members *rescue_members(const struct rescue *r);
/* NULL: no more is known than what the member table says. */
const struct whereabouts *rescue_place(const struct rescue *r, uint32_t node);
/* Has the member a vote in the root group, as far as is known here? */
bool rescue_votes(const struct rescue *r, uint32_t node);

/* ---- changed ----------------------------------------------------------------------------------------------------- */

/* From the next start on the member is looked for there first. ERR_NOT_FOUND: it is no other member, or one that is
 * gone. */
int rescue_seek(struct rescue *r, uint32_t node, const char *addr);
void rescue_write(struct rescue *r); /* all of these */

/* ---- alone ------------------------------------------------------------------------------------------------------- */

/* What it means to go on without all others. */
struct rescue_loss {
    uint32_t others; /* members that are given up */
    uint32_t arcs;   /* of which this node has no copy: they are lost */
    uint32_t
        stateless; /* groups whose log is here without the state that it belongs to: only others could give it back */
    uint64_t newest_ms;    /* when the newest entry that is here was written, since 1970; 0: nothing was */
    uint64_t root_last;    /* the log of the root group ends with this entry; 0: it is lost */
    uint64_t arc_lasts[2]; /* those of the arcs that are here with one from the first of these to the second */
};
void rescue_loss(const struct rescue *r, struct rescue_loss *out);
bool rescue_has_arc(const struct rescue *r, uint32_t arc);
/* From the next start on this node is a swarm of its own, with what it has: every group that has a replica here goes on
 * from the end of its log, every other one begins empty. All other members are gone. The swarm has another id, so that
 * none of them can speak in it, should it come back. `done` is not called with ERR_REFUSED: this node has left its
 * swarm, or is alone in it; nor with ERR_DAMAGED: there are stateless groups. */
int rescue_alone(struct rescue *r);

#endif
