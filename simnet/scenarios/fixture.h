/*
 * The scenario fixture: a swarm of whole nodes, with functions to send requests, inject faults and inspect the nodes.
 * Once the script has failed, these functions do nothing and return 0, NULL or false, so scenarios need no error paths.
 */
#ifndef SHOAL_FIXTURE_H
#define SHOAL_FIXTURE_H

#include "simnet/runner/stage.h"
#include "simnet/scenarios/script.h"

#define FIXTURE_CALLS_MAX 512

struct fixture_options {
    uint32_t nodes;
    uint32_t founders; /* Nodes that form the swarm; 0 for all. The rest may join later. */
    unsigned bits;     /* The swarm has 2^bits arcs. */
    uint32_t replicas; /* 0 means 3. */
    uint64_t settle_ms, scrub_ms, compare_ms, out_after_ms, join_after_ms; /* 0 for the default. */
    uint64_t part_time, witnesses; /* Bit n: host n joins with that role. Host 1 is steady. */
    uint32_t machines;             /* See struct swarm_options. */
    const char *layout;            /* Instead: the machine of each host, as a letter from 'a' to 'g'. */
    uint32_t hidden;               /* This node accepts no inbound connections. */
    uint64_t behind_nat;           /* Bit n: node n is behind its own NAT router. */
    uint32_t small_disks;          /* This many nodes, from node 1 on, have a disk of 32 MiB. */
    uint64_t disk_bytes;           /* The size of the other disks; 0 for the default. */
    bool lmdb;                     /* The state and the chunks are in real LMDB files. */
    bool detours;                  /* Callbacks and relays may replace a path that is cut. */
    bool near;                     /* All hosts are on one LAN. */
    bool named;                    /* A DNS name resolves to all hosts. */
    bool read_lease;               /* Leaders may serve reads under their lease. */
    bool small_logs;               /* See struct swarm_options. */
    uint32_t intake_bytes;         /* 0 for the default. */
    uint32_t list_chunks;          /* Chunks per chunk list; 0 for the default. */
    uint32_t stripe_chunks;        /* Chunks per stripe of a long read; 0 for the default. */
    uint32_t repair_items;         /* Chunks that repair tracks; 0 for the default. */
    uint32_t keys_bytes;           /* See struct swarm_options; 0 for the default. */
    uint32_t protocol_cap;         /* Initial protocol limit of all nodes; 0 for none. */
    bool unformed;                 /* All hosts stay down and empty. */
    bool unique;                   /* No file contains the same chunk twice. */
};

struct fixture_call { /* A request that runs while the script continues. */
    struct sim_fixture *sim_fixture;
    struct user_request request;
    uint32_t node, name;
    size_t op;
    bool done;
    uint64_t done_us;
    struct user_result result;
};

struct sim_fixture {
    struct script *script;
    struct stage stage;
    struct fixture_call *calls[FIXTURE_CALLS_MAX];
    uint32_t call_count;
    bool unique;
    unsigned random_bytes;                /* For later puts; see content_sparse(). 0: incompressible. */
    struct user_result *first, *response; /* Scratch buffers for the stage. */
    struct fixture_memory *memory;        /* Allocations of fixture_alloc. */
};

/* Forms the swarm, and waits until every arc is healthy. */
struct sim_fixture *sim_fixture_new(struct script *s, const struct fixture_options *options);
/* Heals all faults, starts every member, and runs the final checks of a healthy, idle swarm. Frees the fixture. */
void fixture_end(struct sim_fixture *d);
/* Frees the fixture without the final checks. */
void fixture_abandon(struct sim_fixture *d);

/* Returns zeroed memory that lives until fixture_end, for the contexts of callbacks that may fire late. */
void *fixture_alloc(struct sim_fixture *d, size_t size);

/* Starts the seeded runs' file workload, on its own names. It runs until fixture_stop_workload or fixture_end. */
void fixture_start_workload(struct sim_fixture *d);
void fixture_stop_workload(struct sim_fixture *d);

void fixture_run_for(struct sim_fixture *d, uint64_t ms);
/* Runs until every member reports that all arcs are healthy. */
void fixture_wait_healthy(struct sim_fixture *d);
/* Runs until `holds`, which is tested after every event. Returns false on timeout. */
bool fixture_run_until(struct sim_fixture *d, uint64_t ms, bool (*holds)(const void *ctx), const void *ctx);

/* ---- client requests --------------------------------------------------------------------------------------------- */

/* Starts a request. `size` is the content size of a put. */
struct fixture_call *fixture_send(struct sim_fixture *d, uint32_t node, enum user_kind kind, const char *name,
                                  uint64_t size, enum client_condition condition);
/* Starts a put of the same content as `before`. */
struct fixture_call *fixture_send_same(struct sim_fixture *d, uint32_t node, const struct fixture_call *before,
                                       const char *name);
/* Waits at most `ms` for the response. Returns false on timeout, or if `call` is NULL. */
bool fixture_wait_response(struct sim_fixture *d, const struct fixture_call *call, uint64_t ms);
/*
 * The functions below send a request, wait for the response and return its status. A missing response fails the script.
 */
int fixture_put(struct sim_fixture *d, uint32_t node, const char *name, uint64_t size);
int fixture_get(struct sim_fixture *d, uint32_t node, const char *name);
/* Removes a file and keeps it as an old version. Removals through fixture_send keep nothing. */
int fixture_remove_kept(struct sim_fixture *d, uint32_t node, const char *name);
int fixture_restore(struct sim_fixture *d, uint32_t node,
                    const struct fixture_call *put); /* Restores that put's version. */
int fixture_bucket(struct sim_fixture *d, uint32_t node, const char *name, const struct bucket_settings *settings);
int fixture_storage(struct sim_fixture *d, uint32_t node, const char *bucket, const struct storage_policy *policy);
int fixture_set(struct sim_fixture *d, uint32_t node, uint32_t member, const struct member_settings *settings);
int fixture_replicas(struct sim_fixture *d, uint32_t node, uint32_t replicas);
int fixture_member(struct sim_fixture *d, uint32_t node, enum client_action action, uint32_t member, bool force);

/* A request that is not recorded in the linearizability history, which cannot model moves and copies. */
struct fixture_untracked {
    bool received;
    struct user_result result;
};
void fixture_untracked(struct sim_fixture *d, uint32_t node, const struct user_request *request,
                       struct fixture_untracked *a); /* Does not wait. */
void fixture_wait_untracked(struct sim_fixture *d, const struct fixture_untracked *a);

/* Sends any request that has one response, which must be a success. Texts in the returned copy are not valid. */
struct client_message fixture_exchange(struct sim_fixture *d, uint32_t node, const struct client_message *request);

/* ---- faults and operator actions --------------------------------------------------------------------------------- */

struct sim_host *fixture_host(struct sim_fixture *d, uint32_t node);
void fixture_crash(struct sim_fixture *d, uint32_t node, enum sim_crash how); /* Ignored if the host is down. */
void fixture_start(struct sim_fixture *d, uint32_t node);                     /* Ignored if the host is up. */
void fixture_start_alone(struct sim_fixture *d, uint32_t node); /* Starts it as the only member, permanently. */
void fixture_stop(struct sim_fixture *d, uint32_t node);        /* Stops it gracefully, as a supervisor does. */
void fixture_block(struct sim_fixture *d, uint32_t from, uint32_t to, bool blocked);
void fixture_cut(struct sim_fixture *d, uint32_t a, uint32_t b, bool cut); /* In both directions. */
/* Has `liar` report a configuration that the group never had. Requires that `to` accepts it. */
void fixture_forge_route(struct sim_fixture *d, uint32_t liar, uint32_t to, uint32_t group);
void fixture_isolate(struct sim_fixture *d, uint32_t node, bool cut);
/* Moves the host to the unused address "node<place>". */
void fixture_readdress(struct sim_fixture *d, uint32_t node, uint32_t place);
void fixture_add_latency(struct sim_fixture *d, uint32_t node,
                         bool far);                     /* Adds 200 ms to its inbound links, or removes them. */
void fixture_pause(struct sim_fixture *d, uint64_t ms); /* Pauses all hosts, and waits. */
void fixture_pause_one(struct sim_fixture *d, uint32_t node, uint64_t ms);
void fixture_hang(struct sim_fixture *d, uint32_t node, uint64_t ms);
void fixture_hang_one(struct sim_fixture *d, uint32_t node, enum disk_env env, uint64_t ms);
void fixture_slow(struct sim_fixture *d, enum disk_env env, uint32_t factor); /* On all hosts. */
uint32_t fixture_count_votes(struct sim_fixture *d, uint32_t node);           /* The arcs in which it is a voter. */
/* Copies the host's stores. Free the copy with sim_copy_free. */
struct sim_copy *fixture_copy(struct sim_fixture *d, uint32_t node);
/* Cuts the node's power, and waits until node 1 sees it out and the groups have had the time to replace it. */
void fixture_go_out(struct sim_fixture *d, uint32_t node);
/* Changes a stopped node's directory fingerprint, as a move to another disk does. */
void fixture_move(struct sim_fixture *d, uint32_t node);
/* Starts a host that has not joined from the copy, as a clone of node `of`. */
void fixture_clone(struct sim_fixture *d, uint32_t host, uint32_t of, const struct sim_copy *copy);
/* Returns whether the node has exited because a clone runs with its identity. */
bool fixture_exited_as_clone(struct sim_fixture *d, uint32_t node);
/* Rolls the environments in the bit mask `envs` of a stopped node back to the copy. */
void fixture_roll_back(struct sim_fixture *d, uint32_t node, const struct sim_copy *copy, unsigned envs);
/*
 * fixture_lose_records kills the node and corrupts `count` journal records, sparing the newest `behind`. It can reach
 * only records written since fixture_keep_records.
 */
void fixture_keep_records(struct sim_fixture *d, uint32_t node);
void fixture_lose_records(struct sim_fixture *d, uint32_t node, uint32_t behind, uint32_t count);
/* Kills the node, and falsifies its stored endorsements of the host `subject`. Its proofs of the member table then fail
 * at nodes that do not know that member. */
void fixture_spoil_proof(struct sim_fixture *d, uint32_t node, uint32_t subject);
/* Gives the host a ticket from `inviter` that is valid for `lasts_ms`, or an hour if 0. */
void fixture_invite(struct sim_fixture *d, uint32_t node, uint32_t inviter, uint64_t lasts_ms);
/* Invites the host and starts it. */
void fixture_join(struct sim_fixture *d, uint32_t node, uint32_t inviter);
bool fixture_ready(struct sim_fixture *d, uint32_t node, uint64_t ms); /* Waits at most `ms`. */
/* Sets the host's wall clock to this offset from the correct time. */
void fixture_set_clock(struct sim_fixture *d, uint32_t node, int64_t off_ms);

/* ---- inspection -------------------------------------------------------------------------------------------------- */

uint32_t fixture_group(struct sim_fixture *d, const char *name);
/* Waits until the group has a leader, and returns its host. */
uint32_t fixture_leader(struct sim_fixture *d, uint32_t group);
/* Waits at most `ms` for a leader other than `old`. Returns its host, or 0. */
uint32_t fixture_other_leader(struct sim_fixture *d, uint32_t group, uint32_t old, uint64_t ms);
/* Returns the first founder that is neither `a` nor `b`. */
uint32_t fixture_other(struct sim_fixture *d, uint32_t a, uint32_t b);
/* Returns zeros if the node is down or has no replica of the group. */
struct groups_info fixture_info(struct sim_fixture *d, uint32_t node, uint32_t group);
/* Returns the group's highest term on any node. */
uint64_t fixture_term(struct sim_fixture *d, uint32_t group);
/* Counts the rows of a table on a node's disk. */
size_t fixture_rows(struct sim_fixture *d, uint32_t node, enum disk_env env, enum txn_table table);

#endif
