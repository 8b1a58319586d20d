/*
 * The fault schedule of a run. Each seed draws a profile: the kinds of faults that it prefers, their interval and their
 * duration. No fault destroys the last good copy of any data (copies.h), except that of a doomed file (doomed.h). Every
 * other loss of acknowledged data is therefore a bug in the node.
 *
 * Faults are numbered from 1 in order of time. Each draws its parameters from its own stream, keyed by the seed and its
 * number. When some are skipped, the others therefore keep their time, kind and duration. Only choices that depend on
 * the swarm's state, such as which host leads or is up, may differ. The faults_*.c files implement the faults.
 */
#ifndef SHOAL_PLAN_H
#define SHOAL_PLAN_H

#include "simnet/swarm/operator.h"
#include "simnet/swarm/swarm.h"
#include "simnet/world/select.h"

#define PLAN_KNOWN_MAX 32
#define PLAN_ACTIVE_MAX 6
#define PLAN_TEXT_SIZE 160

/* X(id, suffix of its begin_ function, name, relative weight in the seeds that use this kind) */
#define PLAN_FAULTS(X)                                                                                            \
    X(HALVES, halves, "partition", 4)                                                                             \
    X(ISOLATE, isolate, "isolate", 4)                                                                             \
    X(ONE_WAY, one_way, "one-way", 4)                                                                             \
    X(DEAF, deaf, "deaf", 3) /* a host receives nothing */                                                        \
    X(MUTE, mute, "mute", 3) /* a host cannot send */                                                             \
    X(BRIDGE, bridge, "bridge", 2)                                                                                \
    X(CLOG, clog, "clog", 3)                                                                                      \
    X(LOSSY, lossy, "lossy", 4)                                                                                   \
    X(KILL, kill, "kill", 5)                                                                                      \
    X(POWER, power, "power", 5)                                                                                   \
    X(BLACKOUT, blackout, "blackout", 1)                                                                          \
    X(AMBUSH, ambush, "ambush", 4) /* a power cut at the moment a put is acknowledged */                          \
    X(PAUSE, pause, "pause", 3)                                                                                   \
    X(SLEEP, sleep, "sleep", 3) /* a machine is suspended */                                                      \
    X(RING, ring, "ring", 2)    /* each host reaches only its two neighbours */                                   \
    X(FLAP, flap, "flap", 3)    /* a link repeatedly fails and recovers */                                        \
    X(RESETS, resets, "resets", 3)                                                                                \
    X(FAR, far, "far", 2) /* a host's links have a high latency */                                                \
    X(KILL_ALL, kill_all, "kill-all", 1)                                                                          \
    X(ROLLING, rolling, "rolling", 2) /* all nodes restart in turn */                                             \
    X(STUMBLE, stumble, "stumble", 2) /* a node is repeatedly killed as it starts */                              \
    X(SLOW_DISK, slow_disk, "slow-disk", 4)                                                                       \
    X(HUNG_DISK, hung_disk, "hung-disk", 2)                                                                       \
    X(COMMIT, commit, "commit", 1)                                                                                \
    X(FULL_DISK, full_disk, "full-disk", 3)                                                                       \
    X(ROT, rot, "rot", 2)                                                                                         \
    X(MISREAD, misread, "misread", 2)                                                                             \
    X(ROT_ROW, rot_row, "rot-row", 3) /* bit rot in a group's state */                                            \
    X(WALL, wall, "wall", 1)                                                                                      \
    X(RATE, rate, "rate", 1)                                                                                      \
    X(JOIN, join, "join", 3)                                                                                      \
    X(DRAIN, drain, "drain", 2)                                                                                   \
    X(OLD_COPY, old_copy, "old-copy", 3) /* a disk is rolled back */                                              \
    X(CLONE, clone, "clone", 3)          /* a clone starts beside the original */                                 \
    X(RECORDS, records, "records", 3)    /* journal records fail their checksums */                               \
    X(LOST_DISK, lost_disk, "lost-disk", 3)                                                                       \
    X(PARTS, parts, "parts", 3)                      /* parts of a directory are missing or older */              \
    X(FORGE, forge, "forge", 3)                      /* a member sends forged messages */                         \
    X(READDRESS, readdress, "readdress", 3)          /* hosts change their addresses */                           \
    X(FORGET, forget, "forget", 3)                   /* connections silently drop all traffic */                  \
    X(STARVE, starve, "starve", 3)                   /* CPU starvation */                                         \
    X(TURNOVER, turnover, "turnover", 1)             /* members are replaced while one is down */                 \
    X(PAGE, page, "page", 2)                         /* a page of the chunk store's B-tree is corrupt */          \
    X(REPLICAS, replicas, "replicas", 5)             /* the replica count is changed */                           \
    X(NAT, nat, "nat", 3)                            /* a host moves behind a NAT router */                       \
    X(DESTROY, destroy, "destroy", 4)                /* a chunk of a doomed file becomes unrecoverable */         \
    X(CLOCK_BOOT, clock_boot, "clock-boot", 3)       /* all nodes boot with the same wrong clock */               \
    X(ROLE, role, "role", 12)                        /* a member gets another role */                             \
    X(OFF_SITE, off_site, "off-site", 4)             /* a host is at another site */                              \
    X(FORWARDER, forwarder, "forwarder", 4)          /* a host that is to pass on a chunk dies or becomes slow */ \
    X(STOP, stop, "stop", 5)                         /* a node gets SIGTERM */                                    \
    X(RANGE_HOLDER, range_holder, "range-holder", 9) /* a host that is to supply a range is corrupt or dies */    \
    X(SHRINK, shrink, "shrink", 3)                   /* a node restarts on a smaller file system */               \
    X(SLOW_SYNCS, slow_syncs, "slow-syncs", 4)       /* each commit takes up to seconds */                        \
    X(COLD_STATE, cold_state, "cold-state", 3)       /* the state leaves the page cache, also at later starts */  \
    X(PAUSED_DISKS, paused_disks, "paused-disks", 3) /* a shared storage pauses all disks together, repeatedly */

enum plan_kind {
#define PLAN_FAULT_ENUM(id, function, name, weight) PLAN_##id,
    PLAN_FAULTS(PLAN_FAULT_ENUM)
#undef PLAN_FAULT_ENUM
        PLAN_KINDS
};

struct plan;

struct plan_fault { /* A slot for one active fault. */
    struct plan *plan;
    uint32_t number;
    struct prng prng; /* This fault's own stream. */
    struct event undo, strike;
    void (*step)(struct plan_fault *f); /* Called when `strike` fires. */
    uint32_t turn;                      /* Steps taken so far. */
    uint32_t other;                     /* A second host, or for PARTS the index of the case. */
    enum plan_kind kind;
    bool active;  /* The slot is in use until `undo` fires, even if skipped. */
    bool skipped; /* The selection omits this fault, so it has no effect. */
    uint32_t host;
    uint64_t until_us;         /* End time for the printed schedule, or 0 if it has none. */
    char text[PLAN_TEXT_SIZE]; /* Description for the schedule. */
    /* The effects that last while the fault is active. */
    bool *blocked; /* Indexed by plan_link. */
    bool linked;   /* LOSSY, FAR: `link` applies. */
    struct sim_link link;
    bool everywhere;    /* LOSSY, SLOW_DISK, AMBUSH, FULL_DISK, STARVE: all hosts. */
    unsigned slow_envs; /* SLOW_DISK, AMBUSH: bit mask of environments. */
    uint32_t slow_factor;
    uint64_t slow_hosts, sync_us;            /* SLOW_SYNCS: bit n % 64 selects host n. */
    uint32_t slowness;                       /* STARVE: CPU slowdown, or 0. */
    bool waiting;                            /* AMBUSH: waits for an acknowledgement. */
    uint32_t stopping_boots;                 /* STOP: the host's number of starts while its node is stopping, or 0. */
    uint32_t misread;                        /* MISREAD: millionths of the reads. */
    int64_t clock_off_ms;                    /* CLOCK_BOOT: the error of all wall clocks. */
    struct sim_copy *held, *older;           /* PARTS: the complete directory and an older copy, or NULL. */
    struct sim_copy *copy;                   /* OLD_COPY: the copy to roll back to. */
    unsigned copied_envs;                    /* The environments to roll back. */
    uint32_t copied_identities;              /* The host's `wipe_count` at the time of the copy. */
    uint32_t copied_boots;                   /* Its number of starts at that time. */
    uint32_t copied_numbers[PLAN_KNOWN_MAX]; /* Each host's member number at that time. */
};

struct plan_host {
    struct plan *plan;
    uint32_t number;
    int64_t stepped_ms; /* Sum of the steps of its wall clock. */
    struct event restart;
};

struct plan {
    struct swarm *swarm;
    const struct selection *select; /* The faults that happen, or NULL for all. */
    uint32_t drawn;                 /* Number of the last fault that was due. */
    struct prng coming;             /* The next fault's stream. */
    struct event next, watch;
    uint32_t weights[PLAN_KINDS];
    uint32_t clock_boot_number; /* The fault with this number is a CLOCK_BOOT; 0 for none. */
    bool hunting;
    uint64_t pace_us, lasting_us; /* Mean interval and mean duration of faults. */
    uint64_t clogged_until_us;    /* A clog can outlast the slot of its fault. */
    uint32_t founders;            /* Later hosts join during the faults, or at the end. */
    uint32_t places;              /* New addresses assigned so far. */
    struct sim_operator sim_operator;
    struct plan_fault faults[PLAN_ACTIVE_MAX];
    struct plan_host *hosts;
    /* Returns a host that leads the group of one of the workload's names, or 0. Half of the faults target it. */
    uint32_t (*aim)(void *ctx, uint64_t random);
    void *aim_ctx;
    /* Optional. Receives each line of the schedule, such as "#7 isolate: node 3, until 12.500". */
    void (*log_line)(void *ctx, uint64_t now_us, const char *line);
    void *log_ctx;
    struct sim_link *links; /* The links' original settings. */
    uint32_t counts[PLAN_KINDS];
};

void plan_init(struct plan *p, struct swarm *w);
void plan_release(struct plan *p);
/* Adds a kind of fault to the seed's profile, for a workload that needs it. */
void plan_prefer(struct plan *p, enum plan_kind kind);
/* Leaves out the faults that change the members, or the contents of a disk. */
void plan_keep_disks_and_members(struct plan *p);
/* No fault begins until the next plan_start. The active faults end in their own time. */
void plan_pause(struct plan *p);
bool plan_is_quiet(const struct plan *p); /* No fault is active, and every member is ready. */
/*
 * Replaces the seed's profile with one that isolates leader after leader, each for a little longer than an election
 * takes. This suits runs with many requests on few names. Call it before plan_start.
 */
void plan_hunt(struct plan *p);
void plan_start(struct plan *p);
/* Notifies the active faults that a put was just acknowledged, and must therefore be durable. */
void plan_acknowledged(void *plan, uint64_t size);
/* Ends all faults, starts every member, and makes the remaining hosts join. */
void plan_heal(struct plan *p);

#endif
