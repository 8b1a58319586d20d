/* A swarm of simulated nodes: one node program per host. The first host founds the swarm, the others join with a
 * ticket asked of it. */
#ifndef SHOAL_SWARM_H
#define SHOAL_SWARM_H

#include "node/runtime/found.h"
#include "node/runtime/node.h"
#include "node/runtime/parts.h"
#include "node/runtime/rescue.h"
#include "simnet/world/prng.h"
#include "simnet/world/sim.h"

#define SWARM_MESSAGE_SIZE 256
#define SWARM_POLICIES_MAX 8
#define SWARM_DOOMED_MAX 4
#define SWARM_DOOMED_NAME_SIZE 32

struct forger;
struct forger_script;
struct witness;

struct swarm_node {
    struct swarm *swarm;
    struct sim_host *host;
    struct log log;            /* of the current start */
    struct node *node;         /* NULL while the host is down, or founds, or must not start what it holds */
    struct sim_ports ports;    /* of the current start */
    struct founding *founding; /* the first start of the first host: it founds the swarm, and starts a node then */
    bool alone;                /* its next start goes on without all others, */
    struct rescue *rescue;     /* which is prepared then: */
    bool rescuing;             /* it has been read, and is written */
    struct identity identity;
    struct forger *forger;              /* or this stands in for it */
    const struct forger_script *forges; /* it does at the next start; NULL: the node itself starts */
    enum parts_key key;                 /* under which name it lies in the host's directory */
    struct ticket ticket;               /* host_count 0: none */
    struct event down;                  /* the process ends after a fatal error */
    uint64_t steps;                     /* of its replicas, that have had their time of the processor */
    uint32_t number;                    /* as which it was admitted; 0: not yet known */
    bool ready;                         /* since its start */
    bool excused;                       /* a fault was made that may end it */
    bool unfit;                         /* its directory is not whole, or not of one piece: it must not be started */
    uint32_t refused;                   /* so many starts came to nothing since it is unfit */
    bool left;             /* it is a member no more: it ends whenever its host starts again, and nobody audits it */
    bool belongs;          /* it has been started once: it may be started again */
    bool leaving;          /* it was asked to drain, or may have been */
    uint32_t lives;        /* identities it had */
    uint32_t twin;         /* the host whose identity it has, too; 0: it has its own */
    bool ousted;           /* it ended because another runs with its identity */
    uint32_t protocol_cap; /* the newest protocol version of its program, from its next start; 0: no cap */
    uint32_t protocol_required; /* the highest version that its directory has begun to require */
    bool removed;               /* some node has seen it gone in the member table */
    bool wants_ticket;          /* it has logged that it needs an operator's consent to rejoin */
    const char *advertise;      /* its option --advertise; NULL: none is given */
    uint32_t router;            /* that its host is behind while no fault says otherwise; 0: none */
    bool newcomer;              /* it joins while things break: it may end when it does not get through */
};

struct swarm_damage {
    uint32_t host;
    struct digest digest;
};

struct swarm_policy { /* see storage.h */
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
    struct swarm_node *nodes; /* index number - 1 */
    uint32_t count;
    unsigned bits, replicas, zones;
    uint32_t machines; /* see machines.h */
    uint8_t id[32];    /* of the swarm, once it is founded */
    uint64_t seed, capacity, settle_ms, scrub_ms, compare_ms, out_after_ms, join_after_ms;
    uint32_t intake_bytes, list_chunks, code_min_bytes;
    struct swarm_policy policies[SWARM_POLICIES_MAX];
    uint32_t policy_count;
    bool odd, read_lease, no_detours;
    bool founded;
    bool coded;            /* users may set buckets to be coded or compressed */
    bool mixed;            /* restarts upgrade and roll back nodes, as the seed draws */
    uint32_t old_protocol; /* of the old program in a mixed run */
    struct prng programs;
    struct witness *witness;
    struct metrics ended;         /* of all nodes that ended */
    struct swarm_damage *damages; /* copies of chunks that rotted */
    size_t damage_count, damage_capacity;
    struct doomed_file doomed[SWARM_DOOMED_MAX];
    uint32_t doomed_count;
    bool misreads;                    /* a disk has given wrong bytes */
    bool low_on_disk;                 /* a disk had little room left */
    char failure[SWARM_MESSAGE_SIZE]; /* what went wrong first; "": nothing */
};

struct swarm_options {
    uint64_t seed;
    uint32_t nodes;
    unsigned bits, replicas;
    uint64_t capacity;
    uint64_t settle_ms;     /* age at which unconfirmed references are settled; 0: as the tuning says */
    uint64_t scrub_ms;      /* period of scrubs; 0: as the tuning says */
    uint64_t compare_ms;    /* period in which replicas are compared; 0: as the tuning says */
    uint64_t join_after_ms; /* after which a member that never came up is gone; 0: as the tuning says */
    uint64_t out_after_ms;  /* silence after which a member is out; 0: as the tuning says */
    uint32_t intake_bytes;  /* of streams of users, before they take turns; 0: as the tuning says */
    uint32_t list_chunks;   /* in one list of the chunks of a file; 0: as the tuning says */
    unsigned zones;         /* hosts stand in so many, in turn; 0: nobody knows where */
    uint32_t machines;      /* hosts share so many machines, in turn; 0: nodes do not know their machines */
    uint32_t hidden;        /* nobody can connect to this host; 0: to all */
    uint64_t behind_nat;    /* bit n: host n is behind a NAT router of its own */
    bool no_detours;        /* a broken path between two nodes that have addresses stays broken */
    bool near;              /* all hosts are on one local network */
    bool named;             /* a domain names them */
    bool read_lease;        /* leaders may answer reads by their lease */
    uint32_t protocol_cap;  /* of all hosts at first; 0: no cap */
    bool odd;               /* the tuning is drawn from the seed: tuning.h */
    void (*trace)(void *ctx, uint64_t now_us, const char *line);
    void *trace_ctx;
};

void swarm_init(struct swarm *w, const struct swarm_options *options);
void swarm_release(struct swarm *w);
/* The sum over all nodes, and all their starts. */
void swarm_metrics(const struct swarm *w, struct metrics *out);
struct swarm_node *swarm_node(struct swarm *w, uint32_t number); /* 1..count */
/* Something happened that no fault explains. */
void swarm_fail(struct swarm *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* This host's copy of a chunk is not what it was. */
void swarm_damaged(struct swarm *w, uint32_t host, const struct digest *d);
bool swarm_is_damaged(const struct swarm *w, uint32_t host, const struct digest *d);
/* The host has begun to join, and has not left. */
bool swarm_present(struct swarm *w, uint32_t number);
/* Whoever has failed or left, and is about to go down, is down. */
void swarm_end_now(struct swarm *w, uint32_t number);
/* The host, which must be down, loses its disk and with it its identity; what it was stays a member until somebody
 * dismisses it. */
void swarm_reborn(struct swarm *w, uint32_t number);
/* The host, which must be down, has an earlier copy of its disks again, in some environments (a bit each). */
void swarm_put_back(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs);
/* The log or the state of the host, which must be down, has lost its contents. The node must heal by itself. */
void swarm_empty_store(struct swarm *w, uint32_t number, enum disk_env env);
/* So many records of the host's journal are lost, as with sim_journal_lose. The host must be down. */
bool swarm_lose_records(struct swarm *w, uint32_t number, uint32_t behind, uint32_t count, bool entries);
/* The host, which was never started, has a copy of another one's disks, and its identity: a twin of it. One of the two
 * may end for that, and is not started again then. */
void swarm_twin(struct swarm *w, uint32_t number, uint32_t of, const struct sim_copy *copy);
/* One of the two has given way. When that is the original, the copy's directory takes the place of its own, and it
 * starts with it. The twin's host is nobody's then. */
void swarm_untwin(struct swarm *w, uint32_t number);
bool swarm_has_twins(const struct swarm *w);
/* The host, which must be down, finds less in its directory than it left there: some environments (a bit each) are
 * gone, and its key perhaps. Without its log, its state or its key it must not be started. */
void swarm_take_away(struct swarm *w, uint32_t number, unsigned envs, bool key);
/* Environments of a copy take the place of what is there, and do not belong to it. */
void swarm_mix(struct swarm *w, uint32_t number, const struct sim_copy *copy, unsigned envs);
/* All is as it was when the copy was made, at the last end of the host. */
void swarm_give_back(struct swarm *w, uint32_t number, const struct sim_copy *copy);
/* The host, which must be down, is told to go on without all others: it does from its next start on. */
void swarm_go_alone(struct swarm *w, uint32_t number);
/* Every node's own checks, their copies of the member table against each other, and one more look at the groups'. */
void swarm_check(struct swarm *w);

#endif
