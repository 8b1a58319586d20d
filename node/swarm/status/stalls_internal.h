/* Finds the members that run but do none of their due work (I26). README.md has the rules. */
#ifndef SHOAL_STALLS_INTERNAL_H
#define SHOAL_STALLS_INTERNAL_H

#include "node/base/stall_cause.h"
#include "node/swarm/internal.h"

/* ---- work_record.c: one member's recent work, as this node has seen it (pure) ---- */

struct work_sample {
    bool is_present;       /* it sends pings, or reports that it waits for its disk */
    bool waits_for_space;  /* its log or state cannot be written, so it sends no pings */
    bool has_kept_session; /* its last absence was only a delay */
    uint64_t incarnation;  /* 0: unknown */
    enum disk_state disk;
};

/* A spell is a time of presence without a restart or a broken session. A time is the last at which its event held. */
struct work_record {
    struct work_sample last;
    uint64_t present_ms, worked_ms, stalled_ms;
    uint64_t spell_began_ms;
    uint32_t short_spells; /* in a row, including the present one */
    bool has_restarted;    /* during those spells */
    struct link_finding {  /* of the last poll */
        bool has_responded;
        uint32_t weight;    /* of the reports about its links */
        uint32_t peer;      /* the other end of a broken link that is this member's fault; 0: none */
        uint64_t broken_ms; /* the age of that fault */
    } link;
};

struct stall {
    enum stall_cause cause;
    uint64_t lasted_ms;
};

void work_record_note(struct work_record *w, struct work_sample sample, uint64_t now_ms);
struct stall work_record_stall(const struct work_record *w, uint64_t now_ms);
bool work_record_is_steady(const struct work_record *w, uint64_t now_ms);

/* ---- stalls.c: the records of all members ---- */

struct stalls {
    struct work_record *records; /* indexed by node */
    uint32_t count;
    bool is_polling;
    uint64_t polled_ms; /* 0: never */
};

void stalls_look(struct roster *r, bool was_paused); /* periodically */
struct stall stalls_of(const struct roster *r, uint32_t node);
/* Whether the member evidently runs, even if it is unreachable. */
bool stalls_is_running(const struct roster *r, uint32_t node);
/* Whether most members work, and they can hold this one's replicas in as many hosts and zones (I14, I25). */
bool stalls_may_replace(const struct roster *r, const struct member *row);
bool stalls_has_recovered(const struct roster *r, uint32_t node);
void stalls_add_own_facts(const struct roster *r, struct facts *out);
/* Takes the result of a poll, and replaces its BROKEN_LINK facts with a STALLED fact for each such member. */
void stalls_take_facts(struct roster *r, struct facts *facts);

/* ---- upkeep.c ---- */

struct stalls *upkeep_stalls(struct upkeep *u);
/* The time until the stalled member at `index` of the table is marked out, or CLIENT_NEVER. */
uint64_t upkeep_stalled_out_ms(const struct upkeep *u, size_t index);

#endif
