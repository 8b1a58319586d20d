/*
 * Inspects and modifies a stopped node through its disk. It shows what the node knows of its swarm, sets the addresses
 * of other members, and lets the node continue alone when they are lost. No other code changes a stopped node.
 */
#ifndef SHOAL_RESCUE_H
#define SHOAL_RESCUE_H

#include "dht/members.h"
#include "node/peers/peers.h"
#include "node/port/disk.h"

struct overlay;
struct rescue;

struct rescue_params {
    struct disk *disk; /* for exclusive use */
    struct random *random;
    /*
     * Called on the loop, once for rescue_new() and for each later step that uses the disk. Errors: ERR_NOT_FOUND (the
     * disk holds no node), ERR_DAMAGED, ERR_CORRUPT, ERR_VERSION, or a disk failure.
     */
    void (*done)(void *ctx, int status);
    void *ctx;
};

/* Starts reading the node's state. */
int rescue_new(const struct rescue_params *params, struct rescue **ret_rescue); /* ERR_NOMEM */
/* Suppresses further callbacks. Free the rescue after the disk is closed. */
void rescue_stop(struct rescue *r);
void rescue_free(struct rescue *r); /* NULL is fine */

/* ---- inspection, after the first `done` -------------------------------------------------------------------------- */

struct rescue_swarm {
    uint8_t id[SWARM_ID_SIZE];
    uint32_t self, arcs, replicas;
    uint32_t protocol; /* the active version, as far as the directory shows it */
};
void rescue_swarm(const struct rescue *r, struct rescue_swarm *out);
const struct members *rescue_members(const struct rescue *r);
/* The member's stored addresses, or NULL if only that of the member table is known. */
const struct address_list *rescue_addresses(const struct rescue *r, uint32_t node);
/* Whether the member is a voter in this node's configuration of the root group. */
bool rescue_votes(const struct rescue *r, uint32_t node);

/* ---- changing addresses ------------------------------------------------------------------------------------------ */

/*
 * Makes `addr` the first address to dial for the member, from the next start on. For a node that is not in the member
 * table, it is stored as a seed. ERR_NOT_FOUND: the member is gone, or is this node.
 */
int rescue_set_address(struct rescue *r, uint32_t node, const char *addr);
void rescue_write(struct rescue *r); /* stores the changes of rescue_set_address() */

/* ---- entries that only the journal has --------------------------------------------------------------------------- */

/*
 * After a crash, the state lacks the last entries of the arcs' logs, although they may have been acknowledged. This
 * applies them in memory, as a start after rescue_alone() would. Fails without calling `done` with ERR_NOMEM.
 */
int rescue_replay(struct rescue *r);
/* The result, to be laid over DISK_META (node/store/overlay.h). */
struct overlay *rescue_replayed(const struct rescue *r);
/* Applies the same entries to the disk. Only rescue_alone() commits them, so that must have succeeded. */
void rescue_store_replay(struct rescue *r);

/* ---- continuing alone -------------------------------------------------------------------------------------------- */

/* The consequences of continuing without the other members. */
struct rescue_loss {
    uint32_t others;       /* members that are abandoned */
    uint32_t arcs;         /* arcs that are lost, because this node has no replica */
    uint32_t stateless;    /* groups with a log but no state, which only other nodes could restore */
    uint32_t installing;   /* those of them whose state the node's next start would complete */
    uint64_t newest_ms;    /* time of the newest entry, in ms since the Unix epoch; 0: none */
    uint64_t root_last;    /* last log index of the root group; 0: it is lost */
    uint64_t arc_lasts[2]; /* the lowest and the highest last log index of the local arcs */
};
void rescue_loss(const struct rescue *r, struct rescue_loss *out);
/* Gives up each log that does not continue its group's older state, and keeps that state. Returns their number. */
uint32_t rescue_take_older_states(struct rescue *r);
bool rescue_has_arc(const struct rescue *r, uint32_t arc);
/*
 * Makes this node a swarm of its own from its next start on. Each group with a local replica continues from the end of
 * its log, and all others start empty. The other members are removed. The swarm gets a new id, so that they cannot take
 * part if they return.
 *
 * Fails without calling `done` with ERR_REFUSED if this node has left its swarm or is its only member, and with
 * ERR_DAMAGED if there are stateless groups.
 */
int rescue_alone(struct rescue *r, uint64_t now_ms);

#endif
