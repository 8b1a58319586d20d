/*
 * The scenario fixture: a swarm of whole nodes, with functions to send requests, inject faults and inspect the nodes.
 * Once the script has failed, these functions do nothing and return 0, NULL or false, so scenarios need no error paths.
 */
#ifndef SHOAL_DRILL_H
#define SHOAL_DRILL_H

#include "simnet/runner/stage.h"
#include "simnet/scenarios/script.h"

#define DRILL_CALLS_MAX 512

struct drill_options {
    uint32_t nodes;
    uint32_t founders; /* Nodes that form the swarm; 0 for all. The rest may join later. */
    unsigned bits;     /* The swarm has 2^bits arcs. */
    uint32_t replicas; /* 0 means 3. */
    uint64_t settle_ms, scrub_ms, out_after_ms, join_after_ms; /* 0 for the default. */
    uint32_t machines;                                         /* See struct swarm_options. */
    uint32_t hidden;                                           /* This node accepts no inbound connections. */
    uint64_t behind_nat;                                       /* Bit n: node n is behind its own NAT router. */
    bool detours;          /* Callbacks and relays may replace a path that is cut. */
    bool near;             /* All hosts are on one LAN. */
    bool named;            /* A DNS name resolves to all hosts. */
    bool read_lease;       /* Leaders may serve reads under their lease. */
    uint32_t intake_bytes; /* 0 for the default. */
    uint32_t list_chunks;  /* Chunks per chunk list; 0 for the default. */
    uint32_t repair_items; /* Chunks that repair tracks; 0 for the default. */
    uint32_t protocol_cap; /* Initial protocol limit of all nodes; 0 for none. */
    bool unique;           /* No file contains the same chunk twice. */
};

struct drill_call { /* A request that runs while the script continues. */
    struct drill *drill;
    struct user_request request;
    uint32_t node, name;
    size_t op;
    bool done;
    uint64_t done_us;
    struct user_result result;
};

struct drill {
    struct script *script;
    struct stage stage;
    struct drill_call *calls[DRILL_CALLS_MAX];
    uint32_t call_count;
    bool unique;
    unsigned random_bytes;              /* For later puts; see content_sparse(). 0: incompressible. */
    struct user_result *first, *answer; /* Scratch buffers for the stage. */
    struct drill_memory *memory;        /* Allocations of drill_alloc. */
};

/* Forms the swarm, and waits until every arc is healthy. */
struct drill *drill_new(struct script *s, const struct drill_options *options);
/* Heals all faults, starts every member, and runs the final checks of a healthy, idle swarm. Frees the drill. */
void drill_end(struct drill *d);

/* Returns zeroed memory that lives until drill_end, for the contexts of callbacks that may fire late. */
void *drill_alloc(struct drill *d, size_t size);

/* Starts the seeded runs' file workload, on its own names. It runs until drill_rest or drill_end. */
void drill_work(struct drill *d);
void drill_rest(struct drill *d);

void drill_pass(struct drill *d, uint64_t ms);
/* Runs until `holds`, which is tested after every event. Returns false on timeout. */
bool drill_until(struct drill *d, uint64_t ms, bool (*holds)(const void *ctx), const void *ctx);

/* ---- client requests --------------------------------------------------------------------------------------------- */

/* Starts a request. `size` is the content size of a put. */
struct drill_call *drill_ask(struct drill *d, uint32_t node, enum user_kind kind, const char *name, uint64_t size,
                             enum client_condition condition);
/* Starts a put of the same content as `before`. */
struct drill_call *drill_ask_same(struct drill *d, uint32_t node, const struct drill_call *before, const char *name);
/* Waits at most `ms` for the response. Returns false on timeout, or if `call` is NULL. */
bool drill_heard(struct drill *d, const struct drill_call *call, uint64_t ms);
/*
 * The functions below send a request, wait for the response and return its status. A missing response fails the script.
 */
int drill_put(struct drill *d, uint32_t node, const char *name, uint64_t size);
int drill_get(struct drill *d, uint32_t node, const char *name);
/* Removes a file and keeps it as an old version. Removals through drill_ask keep nothing. */
int drill_keep(struct drill *d, uint32_t node, const char *name);
int drill_restore(struct drill *d, uint32_t node, const struct drill_call *put); /* Restores that put's version. */
int drill_bucket(struct drill *d, uint32_t node, const char *name, const struct bucket_settings *settings);
int drill_storage(struct drill *d, uint32_t node, const char *bucket, const struct storage_policy *policy);
int drill_set(struct drill *d, uint32_t node, uint32_t member, const struct member_settings *settings);
int drill_replicas(struct drill *d, uint32_t node, uint32_t replicas);
int drill_member(struct drill *d, uint32_t node, enum client_action action, uint32_t member, bool force);

/* A request that is not recorded in the linearizability history, which cannot model moves and copies. */
struct drill_aside {
    bool heard;
    struct user_result result;
};
void drill_aside(struct drill *d, uint32_t node, const struct user_request *request,
                 struct drill_aside *a); /* Does not wait. */
void drill_await(struct drill *d, const struct drill_aside *a);

/* ---- faults and operator actions --------------------------------------------------------------------------------- */

struct sim_host *drill_host(struct drill *d, uint32_t node);
void drill_crash(struct drill *d, uint32_t node, enum sim_crash how); /* Ignored if the host is down. */
void drill_start(struct drill *d, uint32_t node);                     /* Ignored if the host is up. */
void drill_start_alone(struct drill *d, uint32_t node);               /* Starts it as the only member, permanently. */
void drill_stop(struct drill *d, uint32_t node);                      /* Stops it gracefully, as a supervisor does. */
void drill_block(struct drill *d, uint32_t from, uint32_t to, bool blocked);
void drill_cut(struct drill *d, uint32_t a, uint32_t b, bool cut); /* In both directions. */
void drill_isolate(struct drill *d, uint32_t node, bool cut);
/* Moves the host to the unused address "node<place>". */
void drill_readdress(struct drill *d, uint32_t node, uint32_t place);
void drill_far(struct drill *d, uint32_t node, bool far); /* Adds 200 ms to its inbound links, or removes them. */
void drill_pause(struct drill *d, uint64_t ms);           /* Pauses all hosts, and waits. */
void drill_pause_one(struct drill *d, uint32_t node, uint64_t ms);
void drill_hang(struct drill *d, uint32_t node, uint64_t ms);
void drill_hang_one(struct drill *d, uint32_t node, enum disk_env env, uint64_t ms);
void drill_slow(struct drill *d, enum disk_env env, uint32_t factor); /* On all hosts. */
/* Copies the host's stores. Free the copy with sim_copy_free. */
struct sim_copy *drill_copy(struct drill *d, uint32_t node);
/* Changes a stopped node's directory fingerprint, as a move to another disk does. */
void drill_move(struct drill *d, uint32_t node);
/* Starts a host that has not joined from the copy, as a clone of node `of`. */
void drill_twin(struct drill *d, uint32_t host, uint32_t of, const struct sim_copy *copy);
/* Returns whether the node has exited because a clone runs with its identity. */
bool drill_ousted(struct drill *d, uint32_t node);
/* Rolls the environments in the bit mask `envs` of a stopped node back to the copy. */
void drill_put_back(struct drill *d, uint32_t node, const struct sim_copy *copy, unsigned envs);
/*
 * drill_lose_records kills the node and corrupts `count` journal records, sparing the newest `behind`. It can reach
 * only records written since drill_keep_records.
 */
void drill_keep_records(struct drill *d, uint32_t node);
void drill_lose_records(struct drill *d, uint32_t node, uint32_t behind, uint32_t count);
/* Gives the host a ticket from `inviter` that is valid for `lasts_ms`, or an hour if 0. */
void drill_invite(struct drill *d, uint32_t node, uint32_t inviter, uint64_t lasts_ms);
/* Invites the host and starts it. */
void drill_join(struct drill *d, uint32_t node, uint32_t inviter);
bool drill_ready(struct drill *d, uint32_t node, uint64_t ms); /* Waits at most `ms`. */
/* Sets the host's wall clock to this offset from the correct time. */
void drill_set_clock(struct drill *d, uint32_t node, int64_t off_ms);

/* ---- inspection -------------------------------------------------------------------------------------------------- */

uint32_t drill_group(struct drill *d, const char *name);
/* Waits until the group has a leader, and returns its host. */
uint32_t drill_leader(struct drill *d, uint32_t group);
/* Waits at most `ms` for a leader other than `old`. Returns its host, or 0. */
uint32_t drill_other_leader(struct drill *d, uint32_t group, uint32_t old, uint64_t ms);
/* Returns the first founder that is neither `a` nor `b`. */
uint32_t drill_other(struct drill *d, uint32_t a, uint32_t b);
/* Returns zeros if the node is down or has no replica of the group. */
struct groups_info drill_info(struct drill *d, uint32_t node, uint32_t group);
/* Returns the group's highest term on any node. */
uint64_t drill_term(struct drill *d, uint32_t group);
/* Counts the rows of a table on a node's disk. */
size_t drill_rows(struct drill *d, uint32_t node, enum disk_env env, enum txn_table table);

#endif
