/* What all clients together have sent of their streams, and this node keeps until it can pass it on: who may send more.
 * Pure. It counts what is here, and what is on its way because somebody was given a turn.
 *
 *   ─enter─▶ QUIET ──it has sent something──▶ WAITING ──there is room for its piece──▶ SENDING
 *              ▲                                ▲                                      │  │
 *              │                                └────────its piece is complete─────────┘  │
 *              └────────────────it sends nothing while others wait────────────────────────┘
 *   any ─rest─▶ RESTING: the node takes no more of it for other reasons ──▶ WAITING
 *
 * Nothing that was sent is ever dropped: whoever has no turn is not read. A turn lasts for one piece, which the node
 * passes on by itself, so its room comes back. Only sources that fall silent in the middle of a piece keep theirs.
 * Whoever lacks the least can go on all the same, out of what is spared for that; and when others wait for room, the
 * one that has been silent for longest is overdue.
 *
 * Time is counted in looks, one every INTAKE_LOOK_MS: while the node itself is held up, nobody becomes silent. */
#ifndef SHOAL_INTAKE_H
#define SHOAL_INTAKE_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INTAKE_SMALL ((size_t)8 * 1024) /* is read of somebody who has no turn, to see whether he needs one */
#define INTAKE_SLACK 64                 /* bytes of a piece that are no content */
#define INTAKE_LOOK_MS 250
#define INTAKE_TURN_LOOKS 2     /* in which somebody who has a turn has to send something, if others wait */
#define INTAKE_SLOW_LOOKS 8     /* and has to have sent all of its piece: or it gets another turn, after the others */
#define INTAKE_SHORT_LOOKS 20   /* the same for keeping what he has sent, */
#define INTAKE_STILL_LOOKS 2400 /* and when nobody waits: ten minutes */

enum intake_state { INTAKE_NONE, INTAKE_QUIET, INTAKE_WAITING, INTAKE_SENDING, INTAKE_RESTING };

struct intake_source { /* all zero: NONE */
    enum intake_state state;
    size_t held;     /* bytes of it that are here */
    size_t promised; /* SENDING: what its piece still lacks */
    uint64_t look;   /* when it was heard last, or got its turn, */
    uint64_t turn;   /* and when it got that */
    uint64_t number; /* rises with every source that enters */
    TAILQ_ENTRY(intake_source) link;
};
TAILQ_HEAD(intake_list, intake_source);

struct intake {
    size_t room, spare, piece;
    size_t held, promised; /* of all sources */
    size_t passed_on;      /* bytes that were theirs, and that the node has not done with */
    uint64_t looks;
    uint32_t count; /* sources */
    uint64_t entered;
    bool newest; /* has the next turn */
    /* WAITING: whoever came first is first; the others: whoever was silent for longest. */
    struct intake_list quiet, waiting, sending, resting;
};

/* piece: the most that a source has to send until some of it can be passed on. */
void intake_init(struct intake *i, size_t room, size_t spare, size_t piece);
void intake_enter(struct intake *i, struct intake_source *s);
void intake_leave(struct intake *i, struct intake_source *s); /* fine when it is NONE */
/* It has sent something, and this much of it is here. */
void intake_heard(struct intake *i, struct intake_source *s, size_t held);
/* It has sent something that is counted elsewhere, so it is not silent. */
void intake_touch(const struct intake *i, struct intake_source *s);
void intake_rest(struct intake *i, struct intake_source *s, bool rests);
/* How many bytes of it may be read in one go; 0: none. */
size_t intake_most(const struct intake_source *s);
/* To be called after each of these, and when passed_on fell, until it is NULL: whose turn begins. Turns go to whoever
 * has waited for longest and to whoever came last, alternately, so that a long line of sources that make no use of
 * theirs does not hold up all who come after them. */
struct intake_source *intake_next(struct intake *i);
/* Every INTAKE_LOOK_MS, */
void intake_look(struct intake *i);
/* and after that until it is NULL: whose turn ends because he does not use it, and others wait. */
struct intake_source *intake_unused(struct intake *i);
/* To be called after that, and after intake_next, until it is NULL: a source that is to give up. */
struct intake_source *intake_overdue(const struct intake *i);

#endif
