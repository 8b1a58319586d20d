/* The member table: who belongs to the swarm. It is changed only by committed entries of the root group; every node
 * keeps a copy, brought up to date by deltas. Its number is the epoch.
 *
 *   joining ──▶ up ◀──▶ draining ──▶ gone   draining: its data go to others; this may be called off
 *      │        ▲ ▼ ╲                 ▲ ▲ ▲   gone is final: the id is never admitted again
 *      │        out  ╲────────────────┘ │ │   up to gone: removed by its owner's word
 *      │         └──────────────────────┘ │   out: dead for longer than the grace period; may come back, or is removed
 *      └──────────────────────────────────┘   an admission that was given up
 */
#ifndef SHOAL_MEMBERS_H
#define SHOAL_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MEMBERS_MAX 16384
#define MEMBER_ADDR_SIZE 128    /* "host:port" with its terminator, */
#define MEMBER_ADDR_NONE "none" /* or this: nobody can dial it, so it dials all others */
#define MEMBER_ZONE_SIZE 64     /* text with its terminator; "" is a zone like any other */
#define MEMBER_HOST_SIZE 64     /* text with its terminator */
#define MEMBER_REPLICAS_MAX 7

enum member_state { MEMBER_JOINING, MEMBER_UP, MEMBER_DRAINING, MEMBER_OUT, MEMBER_GONE };

#define MEMBER_NAME_SIZE 64 /* text with its terminator; of members that are not gone no two have the same */
#define MEMBER_ALLOWED_MIN ((uint64_t)16 << 20) /* with less no node can work */
#define MEMBER_AWAY_MAX_MS ((uint64_t)24 * 3600 * 1000)

/* A change of the swarm's replica count. It is stored in the row of the member that proposed it, and the change with
 * the highest epoch holds for the whole table. Both fields are 0 if there is no change. */
struct replica_setting {
    uint32_t count;
    uint64_t epoch;
};

/* Where it is, what it offers and that it came up a member says itself. Its name, its zone and what it is allowed are
 * settings: they are its own to say only at its first start, and the swarm's to change from then on. */
struct member {
    uint32_t node;  /* number in this swarm, from 1, never reused */
    uint8_t id[32]; /* Ed25519 public key */
    uint8_t dh[32]; /* X25519 of it; two members never share one */
    enum member_state state;
    uint64_t capacity; /* bytes it offers */
    uint64_t changed;  /* epoch of the last change of this row */
    char addr[MEMBER_ADDR_SIZE];
    char zone[MEMBER_ZONE_SIZE];
    char name[MEMBER_NAME_SIZE]; /* "": it has not said its settings yet */
    uint64_t allowed;            /* bytes that it may offer; 0: all that it has */
    /* It is in maintenance, and not missed: for so long, and until then by the stamps of the root group. 0: it is not.
     */
    uint64_t away_for_ms, away_until_ms;
    char host[MEMBER_HOST_SIZE]; /* the machine, as the member reports it; "": unknown, and shared with no other row */
    struct replica_setting replicas;
};

/* What is to be changed of a member's settings. */
enum { SETTING_NAME = 1, SETTING_ZONE = 2, SETTING_ALLOWED = 4, SETTING_AWAY = 8, SETTINGS_ALL = 15 };
struct member_settings {
    uint8_t which; /* a bit each; the others are ignored */
    char name[MEMBER_NAME_SIZE];
    char zone[MEMBER_ZONE_SIZE];
    uint64_t allowed;
    uint64_t away_for_ms; /* from when it is decided on; 0: the maintenance is over */
};

struct members; /* opaque; rows ordered by node number */

int members_new(struct members **ret_members);
void members_free(struct members *m);
uint64_t members_epoch(const struct members *m);
size_t members_count(const struct members *m);
const struct member *members_at(const struct members *m, size_t i);
const struct member *members_find(const struct members *m, uint32_t node);           /* NULL when unknown */
const struct member *members_find_id(const struct members *m, const uint8_t id[32]); /* any state */
const struct member *members_find_dh(const struct members *m, const uint8_t dh[32]); /* any state */
/* Adds or replaces one row and sets the epoch. A delta since epoch E is every row with changed > E; its rows are
 * applied in any order, all with the sender's epoch, so an epoch equal to the current one is accepted. A delta skips
 * states in between: a row may go to any state that allowed steps lead to. Pointers to rows stay valid until
 * members_free; what they show changes.
 * ERR_INVALID: absurd fields, changed > epoch, another id or dh for a known node, an id or dh that another row holds
 * (also a gone one), an unreachable state. ERR_STALE: an older epoch, or a row changed earlier than the one held.
 * ERR_TOO_LARGE: past MEMBERS_MAX. Nothing is changed on failure. A row equal to the one held is always accepted. */
int members_apply(struct members *m, const struct member *row, uint64_t epoch);
/* The latest change of the replica count. If there is none, the count is `founded` and the epoch is 0. */
struct replica_setting members_replicas(const struct members *m, uint32_t founded);
/* One step of the diagram above, or staying (another field changes). Whoever proposes a change asks this. */
bool member_transition_allowed(enum member_state from, enum member_state to);
bool member_serves(const struct member *row); /* placed on: UP only */
bool members_share_host(const struct member *a, const struct member *b);
const char *member_state_name(enum member_state s);
/* A word of plain characters without '=', not "", and no number: it stands where a member's number can. */
bool member_name_valid(const char name[MEMBER_NAME_SIZE]);
/* All that is not the row's place in the table: number, keys and epoch. */
bool member_says_same(const struct member *a, const struct member *b);
/* Field checks of a row that comes from outside: terminated printable texts (no space in the address), state in
 * range, node != 0, keys not all zero. 0 or ERR_INVALID. */
int member_check(const struct member *row);
bool member_behind_nat(const struct member *row); /* its address is MEMBER_ADDR_NONE */

#endif
