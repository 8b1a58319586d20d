/*
 * A swarm of simulated nodes, one per host, and the operations on their data directories. The first host founds the
 * swarm, and the others join with tickets. A host is identified by its number in the world, which may differ from its
 * node's member number.
 */
#ifndef SHOAL_SWARM_H
#define SHOAL_SWARM_H

#include "node/runtime/bootstrap.h"
#include "node/runtime/node.h"
#include "node/runtime/parts.h"
#include "node/recovery/state_repair.h"
#include "simnet/world/prng.h"
#include "simnet/world/sim.h"

#define SWARM_MESSAGE_SIZE 256
#define SWARM_POLICIES_MAX 8
#define SWARM_DOOMED_MAX 24
#define SWARM_DOOMED_IN_SEED 4
#define SWARM_DOOMED_NAME_SIZE 32

struct forger;
struct forger_script;
struct raft_checker;

struct swarm_node {
    struct swarm *swarm;
    struct sim_host *host;
    struct log log;            /* For the current start. */
    struct node *node;         /* NULL while down, bootstrapping or refusing to start. */
    struct sim_ports ports;    /* For the current start. */
    struct founding *founding; /* The bootstrap, during the first start of host 1. */
    bool alone;                /* The next start rescues the node as the only member. */
    struct rescue *rescue;     /* That rescue, while it runs. */
    bool rescuing;             /* The rescue has read the directory, and now writes it. */
    bool repairs;              /* Starts run `shoal rescue --repair --yes` instead, until that has ended. */
    struct state_repair *repair;
    struct { /* Optional. Receives the files that those runs name. */
        void (*lost)(void *ctx, enum file_loss kind, const struct name *name);
        void *ctx;
    } repair_output;
    char exit_message[2 * PHRASE_SIZE]; /* Of its last failure. */
    struct identity identity;
    struct forger *forger;               /* Runs in place of the node, or NULL. */
    const struct forger_script *forges;  /* If set, the next start runs a forger. */
    enum parts_key key;                  /* State of the key file in the host's directory. */
    struct ticket ticket;                /* host_count is 0 if it has none. */
    struct event down;                   /* Ends the process after a fatal error. */
    uint64_t steps;                      /* Raft steps already charged as CPU time. */
    uint32_t number;                     /* Member number, or 0 if not yet admitted. */
    bool ready;                          /* The node has become ready since its start. */
    int exit_status;                     /* The error with which the node last failed, or 0. */
    bool excused;                        /* A fault was injected that may make it exit. */
    bool unfit;                          /* Its directory is incomplete or mixed, so it must refuse to start. */
    bool has_bare_chunks;                /* The disk of its chunks is not mounted. */
    uint32_t refused;                    /* Starts refused since it became unfit. */
    bool left;                           /* No longer a member: it exits at every start, and is not audited. */
    bool belongs;                        /* It has been started with this identity, and may be restarted. */
    bool leaving;                        /* A drain was requested, or may have been. */
    uint32_t wipe_count;                 /* Number of times that the host got a new identity. */
    uint32_t clone_of;                   /* The host of which this is a clone, or 0. */
    bool exited_as_clone;                /* It has exited because a clone has its identity. */
    uint32_t protocol_cap;               /* Newest protocol version of its program from the next start; 0 for no cap. */
    uint32_t protocol_required;          /* Highest version that its directory has begun to require. */
    bool removed;                        /* Some node's member table has listed it as gone. */
    bool wants_ticket;                   /* It has logged that it needs an operator's consent to rejoin. */
    bool advises_emptying;               /* It waits to join, and has logged that the nodes may have to be emptied. */
    bool advises_rescue;                 /* Likewise for a rescue of the remaining members. */
    const char *advertise;               /* Its --advertise option, or NULL. */
    const struct enrol_config *enrol;    /* Its --peers, --expect and swarm secret, or NULL. */
    uint32_t router;                     /* The host's NAT router when no fault applies, or 0. */
    bool is_forwarded;                   /* Likewise, whether that router forwards its port. */
    bool newcomer;                       /* It joins under faults, so it may exit if the join fails. */
    enum member_role role;               /* Its --role option. */
    const char *machine, *zone;          /* Its --host and --zone options; NULL to assign them in turn. */
    struct repair_watch *repair_watches; /* By group, while its space is scarce (repair_space.c). */
    uint64_t witness_us;                 /* When it last was a witness, or 0. */
    uint64_t out_us;                     /* When some node's table last showed it as out, or 0. */
};

struct swarm_corruption {
    uint32_t host;
    struct digest digest;
};

struct swarm_policy { /* See storage.h. */
    char bucket[NAME_BUCKET_MAX + 1];
    bool known, coded;
};

struct doomed_file { /* see doomed.h */
    char name[SWARM_DOOMED_NAME_SIZE];
    struct digest chunk;
    bool destroyed; /* a fault has left too little of the chunk; a copy in transit may still restore it */
    bool lost;      /* the final check has found that nothing can restore it */
};

struct swarm {
    struct sim *sim;
    struct swarm_node *nodes; /* Indexed by host number - 1. */
    uint32_t count;
    unsigned bits, replicas, zones;
    uint32_t machines; /* See machines.h. */
    uint8_t id[32];    /* The swarm's id, once it is founded. */
    uint64_t seed, capacity, settle_ms, scrub_ms, compare_ms, out_after_ms, join_after_ms, look_every_ms;
    uint32_t intake_bytes, list_chunks, stripe_chunks, repair_items, keys_bytes, code_min_bytes;
    struct swarm_policy policies[SWARM_POLICIES_MAX];
    uint32_t policy_count;
    bool seeded_tuning, read_lease, no_detours, small_logs;
    bool founded;
    bool is_never_out;       /* The nodes run with --out-after 0. */
    bool roles;              /* The operator may change the roles of members. */
    bool coded;              /* Clients may set buckets to be coded or compressed. */
    bool mixed;              /* Restarts randomly upgrade and roll back nodes. */
    bool wants_large_put;    /* A fault waits for one. The next put of the file workload clears this. */
    uint32_t least_required; /* Lowest version that any node has required; spares a search after each event. */
    uint32_t next_checked;   /* Index of the node with which the next periodic check begins. */
    struct prng programs;
    struct raft_checker *raft_checker;
    struct metrics ended;                 /* Sum over all nodes that have exited. */
    struct swarm_corruption *corruptions; /* Chunk copies that a fault has corrupted. */
    size_t corruption_tally, corruption_capacity;
    struct doomed_file doomed[SWARM_DOOMED_MAX];
    uint32_t doomed_count;
    bool misreads;                    /* A disk has had misdirected reads. */
    bool forged;                      /* A member has sent forged messages. */
    bool has_rivals;                  /* Nodes that were given up still run, with member tables of their own. */
    bool low_on_disk;                 /* A disk has been nearly full. */
    uint64_t crowded_us;              /* When a running node last had under a sixth of its space left, or 0. */
    char failure[SWARM_MESSAGE_SIZE]; /* The first violation, or empty. */
};

/* A time or size that is 0 keeps the value of the tuning. */
struct swarm_options {
    uint64_t seed;
    uint32_t nodes;
    unsigned bits, replicas;
    uint64_t capacity;
    uint64_t settle_ms;     /* Age at which unconfirmed references are settled. */
    uint64_t scrub_ms;      /* Scrub period. */
    uint64_t compare_ms;    /* Interval at which replicas are compared. */
    uint64_t join_after_ms; /* A member that never came up is removed after this time. */
    uint64_t out_after_ms;  /* An unreachable member is marked out after this time. */
    uint32_t intake_bytes;  /* Buffer space for uploads, beyond which they take turns. */
    uint32_t list_chunks;   /* Entries in one chunk list. */
    uint32_t stripe_chunks; /* Chunks in one stripe of a long read. */
    uint32_t repair_items;  /* Chunks that repair tracks. */
    uint32_t keys_bytes;    /* Memory in which each background task notes the rows to visit. */
    unsigned zones;         /* Hosts are assigned to this many zones in turn; 0 for none. */
    uint32_t machines;      /* Hosts are assigned to this many machines in turn; 0 for none. */
    uint32_t hidden;        /* This host accepts no inbound connections; 0 for none. */
    uint64_t behind_nat;    /* Bit n: host n is behind its own NAT router. */
    bool no_detours;        /* A broken path between two nodes that have addresses stays broken. */
    bool near;              /* All hosts are on one LAN. */
    bool named;             /* A DNS name resolves to all hosts. */
    bool read_lease;        /* Leaders may serve reads under their lease. */
    uint32_t protocol_cap;  /* Initial protocol limit of all hosts; 0 for none. */
    bool small_logs;        /* Short retained logs and small snapshot pieces, so that little data behaves like much. */
    bool seeded_tuning;     /* Draw the settings from the seed; see tuning.h. */
    void (*trace)(void *ctx, uint64_t now_us, const char *line);
    void *trace_ctx;
};

void swarm_init(struct swarm *w, const struct swarm_options *options);
void swarm_release(struct swarm *w);
/* Sums the metrics over all nodes and all of their starts. */
void swarm_metrics(const struct swarm *w, struct metrics *out);
struct swarm_node *swarm_node(struct swarm *w, uint32_t number); /* Numbered from 1. */
/* Fails the run because of a violation that no fault explains. Only the first is recorded. */
void swarm_fail(struct swarm *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Records that a fault has corrupted this host's copy of a chunk. */
void swarm_note_corrupt(struct swarm *w, uint32_t host, const struct digest *d);
bool swarm_is_corrupt(const struct swarm *w, uint32_t host, const struct digest *d);
/* Returns whether the host has begun to join, and has not left. */
bool swarm_present(struct swarm *w, uint32_t number);
/* If the node has failed or left and is about to exit, ends its process now. */
void swarm_end_now(struct swarm *w, uint32_t number);
/* Wipes a host that is down, and gives it a new identity. The old identity stays a member until it is removed. */
void swarm_wipe_host(struct swarm *w, uint32_t number);
/* Rolls the environments in the bit mask `envs` back to the copy. The host must be down. */
void swarm_roll_back(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs);
/* Empties the log or the state store of a host that is down. The node must recover by itself. */
void swarm_empty_store(struct swarm *w, uint32_t number, enum disk_env env);
/* Corrupts journal records, as sim_journal_lose does. The host must be down. */
bool swarm_lose_records(struct swarm *w, uint32_t number, uint32_t behind, uint32_t count);
/*
 * Makes a vacant host a clone of host `of`, with the copy and its identity. One of the two may then exit, and is not
 * restarted.
 */
void swarm_clone(struct swarm *w, uint32_t number, uint32_t of, const struct sim_copy *copy);
/*
 * Resolves a clone after one of the pair has exited. If that was the original, it restarts from the clone's directory.
 * The clone's host becomes vacant.
 */
void swarm_resolve_clone(struct swarm *w, uint32_t number);
bool swarm_has_clones(const struct swarm *w);
/*
 * Deletes the environments in the bit mask `envs`, and optionally the key, from a host that is down. Without its log,
 * its state or its key, the node must refuse to start.
 */
void swarm_remove_parts(struct swarm *w, uint32_t number, unsigned envs, bool key);
/* Leaves only the mount point of the chunks, so that the node must refuse to start. */
void swarm_unmount_chunks(struct swarm *w, uint32_t number);
/* Replaces some environments with those of an older copy, so that the node must refuse to start. */
void swarm_mix(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs);
/* Undoes one of the three functions above, from a copy taken when the host went down. */
void swarm_restore_parts(struct swarm *w, uint32_t number, const struct sim_copy *copy);
/* Makes the next start of a host that is down rescue it as the only member. */
void swarm_go_alone(struct swarm *w, uint32_t number);
/* offline_repair.c: runs in place of a node whose `repairs` is set. */
void swarm_run_repair(struct swarm_node *n);
/* Runs the periodic checks: each node's own invariants, equal member tables, and the replicas' state of one group. */
void swarm_check(struct swarm *w);

#endif
