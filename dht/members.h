/*
 * The member table: the nodes that belong to the swarm. Only committed entries of the root group change it. Every node
 * keeps a copy, which it updates with deltas. The table's version number is its epoch.
 *
 *   joining ──▶ up ◀──▶ draining        every state ──▶ gone
 *               ▲
 *               └─────▶ out
 *
 *   joining   admitted, but has not come up yet; gone if it never does
 *   draining  its data moves to other nodes, and then it is gone; the drain can be cancelled
 *   out       unreachable for longer than the grace period; it may return, or be removed
 *   gone      drained, or removed by an operator; this is final, and the id is never admitted again
 */
#ifndef SHOAL_MEMBERS_H
#define SHOAL_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MEMBERS_MAX 16384
#define MEMBER_ADDR_SIZE 128    /* "host:port" with its terminator */
#define MEMBER_ADDR_NONE "none" /* the address of a node behind NAT, which dials all others itself */
#define MEMBER_ZONE_SIZE 64     /* text with its terminator; "" is a zone like any other */
#define MEMBER_HOST_SIZE 64     /* text with its terminator */
#define MEMBER_REPLICAS_MAX 7

enum member_state { MEMBER_JOINING, MEMBER_UP, MEMBER_DRAINING, MEMBER_OUT, MEMBER_GONE };

/* The part that a member takes in its groups. dht/README.md gives the placement of each role. */
enum member_role {
    MEMBER_STEADY,    /* always on */
    MEMBER_PART_TIME, /* often away, so no quorum depends on it */
    MEMBER_WITNESS    /* votes, but keeps a chunk only while another voter lacks it */
};
#define MEMBER_ROLES (MEMBER_WITNESS + 1)

#define MEMBER_NAME_SIZE 64                     /* text with its terminator; unique among members that are not gone */
#define MEMBER_ALLOWED_MIN ((uint64_t)16 << 20) /* the least space with which a node can work */
#define MEMBER_AWAY_MAX_MS ((uint64_t)24 * 3600 * 1000)

/* A change of the swarm's replica count. It is stored in the row of the member that proposed it, and the change with
 * the highest epoch holds for the whole table. Both fields are 0 if there is no change. */
struct replica_setting {
    uint32_t count;
    uint64_t epoch;
};

/* The swarm's rescues in place (node/swarm/RESCUE.md). They are stored like a replica_setting, and the highest eras
 * hold for the whole table. `epoch` goes with the highest `begun`. */
struct rescue_setting {
    uint32_t begun, ended; /* the eras of the last rescue that has begun, and of the last that has ended */
    uint64_t epoch;        /* the operator has given up the members that were gone at this epoch */
};
#define RESCUE_ERA_MAX MEMBERS_MAX

/* The part of the data that a member can take, as it reports itself (node/swarm/SPACE.md). */
struct member_fit {
    uint64_t space;  /* the bytes of its capacity that it can really get; 0: all */
    bool is_limited; /* it stores at most `arcs_max` arcs */
    uint32_t arcs_max;
    bool keeps_metadata; /* a witness that has voted, and stays a learner beside a sole voter */
    /* The strengths (domains.h) that the weakest arc had when the member joined. Placement keeps them (I22). */
    uint8_t host_strength, zone_strength;
    uint64_t swarm_bytes; /* that the swarm could hold then. Keeping the zones apart costs no part of them. */
};
bool member_fit_equal(struct member_fit a, struct member_fit b);

/*
 * One row of the table. A member reports its own address and capacity, and that it is up. Its name, zone, role and
 * `allowed` are settings: the member supplies them only at its first start, and later changes go through the swarm.
 */
struct member {
    uint32_t node;  /* number in this swarm, from 1, never reused */
    uint8_t id[32]; /* Ed25519 public key */
    uint8_t dh[32]; /* the X25519 key derived from `id`; unique among members */
    enum member_state state;
    uint64_t capacity; /* bytes that it offers */
    uint64_t changed;  /* epoch of the last change of this row */
    char addr[MEMBER_ADDR_SIZE];
    char zone[MEMBER_ZONE_SIZE];
    char name[MEMBER_NAME_SIZE]; /* "": it has not reported its settings yet */
    uint64_t allowed;            /* limit on its capacity in bytes; 0: none */
    /* Maintenance, during which it is not marked out: the duration, and the end by the root group's time. 0: none. */
    uint64_t away_for_ms, away_until_ms;
    char host[MEMBER_HOST_SIZE]; /* the machine, as the member reports it; "": unknown, and shared with no other row */
    struct replica_setting replicas;
    bool tight_bounds; /* selects the tighter bounds of placement for the whole table; see members_tight_bounds */
    enum member_role role;
    struct rescue_setting rescue;
    uint64_t seed;     /* of a place that it took over from another member; 0: its own. See member_seed. */
    bool strict_bound; /* if it is small, placement gives it no more than its share */
    struct member_fit fit;
};

/* A change of a member's settings. */
enum {
    SETTING_NAME = 1,
    SETTING_ZONE = 2,
    SETTING_ALLOWED = 4,
    SETTING_AWAY = 8,
    SETTING_ROLE = 16,
    SETTINGS_ALL = 31
};
struct member_settings {
    uint8_t which; /* SETTING_ bits; the other fields are ignored */
    char name[MEMBER_NAME_SIZE];
    char zone[MEMBER_ZONE_SIZE];
    uint64_t allowed;
    uint64_t away_for_ms; /* counted from the commit; 0 ends the maintenance */
    enum member_role role;
};

struct members; /* opaque; rows ordered by node number */

int members_new(struct members **ret_members);
void members_free(struct members *m);
uint64_t members_epoch(const struct members *m);
size_t members_count(const struct members *m);
bool members_any_is_out(const struct members *m);
const struct member *members_at(const struct members *m, size_t i);
const struct member *members_find(const struct members *m, uint32_t node);           /* NULL when unknown */
const struct member *members_find_id(const struct members *m, const uint8_t id[32]); /* any state */
const struct member *members_find_dh(const struct members *m, const uint8_t dh[32]); /* any state */
/*
 * Adds or replaces one row and sets the epoch. Pointers to rows stay valid until members_free, but their contents
 * change.
 *
 * A delta since epoch E consists of all rows with changed > E. Its rows are applied in any order, all with the sender's
 * epoch, so an epoch equal to the current one is accepted. A delta skips intermediate states, so a row may enter any
 * state that a sequence of allowed transitions reaches. A row equal to the stored one is always accepted.
 *
 * On failure nothing changes:
 *
 * - ERR_INVALID: an invalid field, changed > epoch, a different id or dh for a known node, an id or dh that another row
 *   has (even a gone one), or an unreachable state.
 * - ERR_STALE: an older epoch, or a row older than the stored one.
 * - ERR_TOO_LARGE: more than MEMBERS_MAX rows.
 */
int members_apply(struct members *m, const struct member *row, uint64_t epoch);
/* The latest change of the replica count. If there is none, the count is `founded` and the epoch is 0. */
struct replica_setting members_replicas(const struct members *m, uint32_t founded);
struct rescue_setting members_rescue(const struct members *m);
void rescue_setting_merge(struct rescue_setting *into, struct rescue_setting other);
bool members_tight_bounds(const struct members *m); /* some row has `tight_bounds`, even one that is gone */
/*
 * Returns true for one transition of the diagram above, or for keeping any state but GONE. Check it before proposing.
 */
bool member_transition_allowed(enum member_state from, enum member_state to);
bool member_serves(const struct member *row);     /* placement uses only members that are UP */
bool member_keeps_data(const struct member *row); /* it serves, and is no witness */
uint64_t member_space(const struct member *row);  /* the bytes by which placement weighs it */
/* The number from which placement derives the arcs that the member prefers. */
uint64_t member_seed(const struct member *row);
bool members_share_host(const struct member *a, const struct member *b);
/* A failure domain: the member `node` alone, or with all others of its host or its zone. With node 0 it is empty. */
enum domain_kind { DOMAIN_NODE, DOMAIN_HOST, DOMAIN_ZONE, DOMAIN_KINDS };
struct member_domain {
    uint32_t node;
    enum domain_kind kind;
};
bool members_in_domain(const struct members *m /* or NULL */, struct member_domain domain, uint32_t node);
const char *member_state_name(enum member_state s);
const char *member_role_name(enum member_role role);                 /* "steady", "part-time" or "witness" */
int member_role_parse(const char *name, enum member_role *ret_role); /* 0 or ERR_INVALID */
/*
 * A name is printable ASCII without spaces or '='. It is neither empty nor a number, so it can stand for a node's
 * number.
 */
bool member_name_valid(const char name[MEMBER_NAME_SIZE]);
/* Compares two rows, ignoring the node number, the keys and the epoch of the change. */
bool member_fields_equal(const struct member *a, const struct member *b);
/*
 * Validates a row from a peer or the disk: terminated printable texts (no space in the address), a known state, node !=
 * 0, and keys that are not all zero. Returns 0 or ERR_INVALID.
 */
int member_check(const struct member *row);
bool member_behind_nat(const struct member *row); /* its address is MEMBER_ADDR_NONE */

#endif
