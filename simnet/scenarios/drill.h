/* Whole swarms for scenarios. As everything of a script, each step does nothing once something is wrong. */
#ifndef SHOAL_DRILL_H
#define SHOAL_DRILL_H

#include "simnet/runner/stage.h"
#include "simnet/scenarios/script.h"

#define DRILL_CALLS_MAX 512

struct drill_options {
    uint32_t nodes;
    uint32_t founders;                                         /* 0: all */
    unsigned bits;                                             /* arcs = 2^bits */
    uint32_t replicas;                                         /* 0: 3 */
    uint64_t settle_ms, scrub_ms, out_after_ms, join_after_ms; /* 0: as usual */
    uint32_t machines;                                         /* as in struct swarm_options */
    uint32_t hidden;                                           /* nobody can connect to this node */
    uint64_t behind_nat;                                       /* bit n: node n is behind a NAT router of its own */
    bool detours;                                              /* callbacks and relays replace a path that is cut */
    bool near;                                                 /* all are on one local network */
    bool named;                                                /* a domain names them */
    bool read_lease;                                           /* leaders may answer reads by their lease */
    uint32_t intake_bytes;                                     /* 0: as usual */
    uint32_t list_chunks;                                      /* in one list; 0: as usual */
    uint32_t protocol_cap;                                     /* of all nodes at first; 0: no cap */
    bool unique;                                               /* no content repeats itself */
};

struct drill_call { /* one request, asked while the script goes on */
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
    unsigned random_bytes;              /* of later puts, as in content_sparse(); 0: they are incompressible */
    struct user_result *first, *answer; /* space */
    struct drill_memory *memory;        /* of drill_alloc */
};

/* The founders have come together, and every arc is healthy. */
struct drill *drill_new(struct script *s, const struct drill_options *options);
/* Everything is healed, every host that belongs is up; then all that must hold of a swarm that is whole and quiet has
 * to hold. Frees. */
void drill_end(struct drill *d);

/* Zeroed memory that lasts until the end, for what may be called back after the script has gone on. */
void *drill_alloc(struct drill *d, size_t size);

/* Users at work on names of their own, as in runs from seeds, until drill_rest or the end. */
void drill_work(struct drill *d);
void drill_rest(struct drill *d);

void drill_pass(struct drill *d, uint64_t ms);
/* Until it holds, which is asked after every event; false when it does not within the time. */
bool drill_until(struct drill *d, uint64_t ms, bool (*holds)(const void *ctx), const void *ctx);

/* ---- users ------------------------------------------------------------------------------------------------------- */

/* Begins; NULL when something is wrong. Size: of a put. */
struct drill_call *drill_ask(struct drill *d, uint32_t node, enum user_kind kind, const char *name, uint64_t size,
                             enum client_condition condition);
/* A put of the same content under another name. */
struct drill_call *drill_ask_same(struct drill *d, uint32_t node, const struct drill_call *before, const char *name);
/* Waits for the answer, at most this long; false: there is none yet. call NULL: false. */
bool drill_heard(struct drill *d, const struct drill_call *call, uint64_t ms);
/* Both; must be answered. The status of the answer; 0 when something is wrong. */
int drill_put(struct drill *d, uint32_t node, const char *name, uint64_t size);
int drill_get(struct drill *d, uint32_t node, const char *name);
/* A removal after which it is kept for as long as its bucket says; others leave nothing. */
int drill_keep(struct drill *d, uint32_t node, const char *name);
int drill_restore(struct drill *d, uint32_t node, const struct drill_call *put); /* what it has stored */
int drill_bucket(struct drill *d, uint32_t node, const char *name, const struct bucket_settings *settings);
int drill_storage(struct drill *d, uint32_t node, const char *bucket, const struct storage_policy *policy);
int drill_set(struct drill *d, uint32_t node, uint32_t member, const struct member_settings *settings);
int drill_replicas(struct drill *d, uint32_t node, uint32_t replicas);
int drill_member(struct drill *d, uint32_t node, enum client_action action, uint32_t member, bool force);

/* A request that the histories of names know nothing of, as they know nothing of names that move. */
struct drill_aside {
    bool heard;
    struct user_result result;
};
void drill_aside(struct drill *d, uint32_t node, const struct user_request *request,
                 struct drill_aside *a); /* begins */
void drill_await(struct drill *d, const struct drill_aside *a);

/* ---- what is done to it ------------------------------------------------------------------------------------------ */

struct sim_host *drill_host(struct drill *d, uint32_t node);
void drill_crash(struct drill *d, uint32_t node, enum sim_crash how); /* if it is up */
void drill_start(struct drill *d, uint32_t node);                     /* if it is down */
void drill_start_alone(struct drill *d, uint32_t node);               /* the same, without all others, for good */
void drill_stop(struct drill *d, uint32_t node); /* as its machine's supervisor does, if it is up */
void drill_block(struct drill *d, uint32_t from, uint32_t to, bool blocked);
void drill_cut(struct drill *d, uint32_t a, uint32_t b, bool cut); /* both ways */
void drill_isolate(struct drill *d, uint32_t node, bool cut);
/* It is at "node<place>" from here on, where nobody else may be. */
void drill_readdress(struct drill *d, uint32_t node, uint32_t place);
void drill_far(struct drill *d, uint32_t node, bool far); /* what is said to it arrives 200 ms later, or as before */
void drill_pause(struct drill *d, uint64_t ms);           /* every node, as virtual machines are */
void drill_pause_one(struct drill *d, uint32_t node, uint64_t ms);
void drill_hang(struct drill *d, uint32_t node, uint64_t ms);
void drill_hang_one(struct drill *d, uint32_t node, enum disk_env env, uint64_t ms); /* the others work */
void drill_slow(struct drill *d, enum disk_env env, uint32_t factor);                /* of everybody */
/* What is on its disks; NULL when something is wrong. sim_copy_free. */
struct sim_copy *drill_copy(struct drill *d, uint32_t node);
/* If it is down: its directory is another one with the same content. */
void drill_move(struct drill *d, uint32_t node);
/* The host, which is none of the founders and has not joined, starts with the copy, as another node's twin. */
void drill_twin(struct drill *d, uint32_t host, uint32_t of, const struct sim_copy *copy);
/* It ended because another runs with its identity. */
bool drill_ousted(struct drill *d, uint32_t node);
/* If it is down: has that on its disks again, in some environments (a bit each). */
void drill_put_back(struct drill *d, uint32_t node, const struct sim_copy *copy, unsigned envs);
/* If it is up: it is killed, and so many records of its journal, `behind` the newest, are lost. Records are kept for
 * that from drill_keep_records on. */
void drill_keep_records(struct drill *d, uint32_t node);
void drill_lose_records(struct drill *d, uint32_t node, uint32_t behind, uint32_t count);
/* The host is invited by another, for so long (0: an hour), */
void drill_invite(struct drill *d, uint32_t node, uint32_t inviter, uint64_t lasts_ms);
/* and joins. */
void drill_join(struct drill *d, uint32_t node, uint32_t inviter);
bool drill_ready(struct drill *d, uint32_t node, uint64_t ms); /* within the time */
/* Its wall clock is set; it is off by this in all. */
void drill_set_clock(struct drill *d, uint32_t node, int64_t off_ms);

/* ---- what is seen ------------------------------------------------------------------------------------------------ */

uint32_t drill_group(struct drill *d, const char *name);
/* Who leads the group; waits for it. 0 when something is wrong. */
uint32_t drill_leader(struct drill *d, uint32_t group);
/* Somebody else than `old` leads the group, within the time; 0: nobody does. */
uint32_t drill_other_leader(struct drill *d, uint32_t group, uint32_t old, uint64_t ms);
/* Any host but these. */
uint32_t drill_other(struct drill *d, uint32_t a, uint32_t b);
/* All zero when the node is down or does not hold the group. */
struct groups_info drill_info(struct drill *d, uint32_t node, uint32_t group);
/* The highest term of the group that anybody is in. */
uint64_t drill_term(struct drill *d, uint32_t group);
/* How many rows a table of a node's disk has. */
size_t drill_rows(struct drill *d, uint32_t node, enum disk_env env, enum txn_table table);

#endif
