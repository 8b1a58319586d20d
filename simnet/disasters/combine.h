/* `shoal rescue --from`. It runs in a world of its own, which has one host for each copy and one for the target. */
#ifndef SHOAL_SIM_COMBINE_H
#define SHOAL_SIM_COMBINE_H

#include "node/recovery/combine.h"
#include "simnet/swarm/swarm.h"

struct combine_request {
    struct sim_copy *const *copies;
    uint32_t count;
    uint64_t seed;
    uint64_t cut_events; /* Unless 0, the power fails after so many events, then after twice as many, and so on. */
    void (*lost)(void *ctx, enum file_loss kind, const struct name *name); /* Optional. */
    void *ctx;
};

struct combine_result {
    int status;
    uint32_t cuts;
    uint32_t unreadable_files, corrupt_arcs;
};

/* The dry run. */
struct combine_result combine_preview(const struct combine_request *params);
/* Returns a copy whose state has the names of `copy` with its whole journal applied, as `shoal reclaim` reads them. */
struct sim_copy *combine_replay(struct sim_copy *copy);
/* Wipes all hosts, which must be down, and gives host 1 the combined directory. */
struct combine_result combine_into(struct swarm *w, const struct combine_request *params);

#endif
