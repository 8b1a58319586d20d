/* Shared by the files of a rescue in place; see RESCUE.md. */
#ifndef SHOAL_SWARM_RESCUE_INTERNAL_H
#define SHOAL_SWARM_RESCUE_INTERNAL_H

#include "node/groups/recovery/heir.h"
#include "node/swarm/internal.h"

#define RESCUE_REQUEST_MS 5000

/* rescue_choice.c: pure */
enum group_fate {
    FATE_ELECTS,    /* Some survivor can win an election. */
    FATE_UNDECIDED, /* The survivors are changing. */
    FATE_STRANDED
};
struct group_survey {
    uint32_t group;
    enum group_fate fate;
    const struct survivor *newest; /* among those with a state; NULL if there is none */
    const struct survivor *survivors;
    uint32_t count;
};
struct group_survey rescue_survey(uint32_t group, const struct survivor *survivors, uint32_t count);
/* The order for a stranded group, without its ballot, era and command. */
struct rescue_order rescue_order_for(const struct group_survey *survey);

/* rescue_roll_call.c */
struct roll_call_result {
    int status; /* ERR_IN_USE: `node` is a lost member that runs. Any other error: `node` has not reported. */
    uint32_t node;
    uint32_t ahead; /* a member with a newer table than this node's, or 0 */
    uint32_t era;   /* the highest of any group */
};
struct roll_call_params {
    struct rescue_query query; /* Only the epoch and the lost members are set. */
    uint32_t groups;           /* It covers the groups below this one. */
    bool gives_orders;
    void (*surveyed)(void *ctx, const struct group_survey *survey, uint64_t ballot);
    void (*done)(void *ctx, const struct roll_call_result *result); /* called once, later, unless the node stops */
    void *ctx;
};
void roll_call_take(struct roster *r, const struct roll_call_params *params);
bool rescue_is_lost(const struct rescue_query *query, uint32_t node);
void rescue_send(struct roster *r, uint32_t node, enum peer_op op, const struct schema *schema, const void *request,
                 peers_reply_cb *cb, void *ctx);

/* rescue_serve.c */
void rescue_serve_roll_call(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size);
void rescue_serve_order(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size);

/* rescue_lead.c */
void rescue_lead_table(struct roster *r); /* at the start, and for a new table */

#endif
