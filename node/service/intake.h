/*
 * Limits the memory for the request bodies of all clients, by deciding which may send more. It does no I/O. A source is
 * the body of one request. It sends in turns, and a turn reserves the memory to complete one piece (a chunk).
 *
 *   ─enter─▶ QUIET ──sends data──▶ WAITING ──its piece fits──▶ SENDING
 *              ▲                      ▲                         │  │
 *              │                      └────piece is complete────┘  │
 *              └────────────too slow while others wait─────────────┘
 *   any ──pause──▶ PAUSED (its operation accepts no more) ──▶ WAITING
 *
 * Data is never dropped: a source without a turn gets no credit. The node passes a complete piece on without the
 * client's help, which frees its memory. Only a source that stalls within a piece keeps memory. If such sources fill
 * the budget, a spare budget lets one source at a time continue, preferring the one closest to a full piece. When
 * others are waiting for memory, the source that has been silent for longest becomes overdue and is aborted.
 *
 * Time is counted in ticks of INTAKE_TICK_MS, so that a stall of the node itself does not time out clients.
 */
#ifndef SHOAL_INTAKE_H
#define SHOAL_INTAKE_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INTAKE_SMALL ((size_t)8 * 1024) /* a source that holds no more than this blocks no others */
#define INTAKE_TICK_MS 250
#define INTAKE_TURN_TICKS 2    /* a turn ends after this much silence, if others wait */
#define INTAKE_SLOW_TICKS 8    /* or after this long in total; the source must then queue again */
#define INTAKE_SHORT_TICKS 20  /* silence that aborts a source whose memory others need */
#define INTAKE_IDLE_TICKS 2400 /* silence that aborts any source: ten minutes */

enum intake_state { INTAKE_NONE, INTAKE_QUIET, INTAKE_WAITING, INTAKE_SENDING, INTAKE_PAUSED };

struct intake_source { /* all zero: NONE */
    enum intake_state state;
    size_t held;          /* its buffered bytes */
    size_t reserved;      /* SENDING: bytes reserved to complete its piece */
    uint64_t active_tick; /* tick of its last data, or of the start of its turn */
    uint64_t turn_tick;   /* tick at which its turn started */
    uint64_t number;      /* order of entry */
    TAILQ_ENTRY(intake_source) link;
};
TAILQ_HEAD(intake_list, intake_source);

struct intake {
    size_t capacity, spare, piece;
    size_t held, reserved; /* sums over all sources */
    size_t passed_on;      /* bytes of complete pieces that the node is still storing */
    uint64_t ticks;
    uint32_t count; /* number of sources */
    uint64_t entered;
    bool newest; /* the next turn goes to the newest source */
    /* `waiting` is in arrival order. The others have the source that has been silent for longest first. */
    struct intake_list quiet, waiting, sending, paused;
};

/*
 * `capacity` is the budget in bytes, and `spare` the spare budget. A source can pass data on after at most `piece`
 * bytes.
 */
void intake_init(struct intake *i, size_t capacity, size_t spare, size_t piece);
void intake_enter(struct intake *i, struct intake_source *source);
void intake_leave(struct intake *i, struct intake_source *source); /* safe in state NONE */
/* The source has sent data, and now has `held` bytes buffered. */
void intake_received(struct intake *i, struct intake_source *source, size_t held);
/* The source has sent data that is accounted for elsewhere. Resets its silence. */
void intake_touch(const struct intake *i, struct intake_source *source);
void intake_pause(struct intake *i, struct intake_source *source, bool is_paused);
/*
 * Starts a turn and returns its source, or NULL. Call it until it returns NULL after each of the functions above, and
 * when passed_on has decreased. Turns alternate between the longest waiting and the newest source, so that a long queue
 * of sources that waste their turns does not block all later ones.
 */
struct intake_source *intake_next(struct intake *i);
/* Advances the time by one tick. Call it every INTAKE_TICK_MS. */
void intake_tick(struct intake *i);
/* If others wait, ends the turns that are idle or too slow. Call it after intake_tick(). */
void intake_end_unused_turns(struct intake *i);
/* Returns a source to abort, or NULL. Call it after intake_end_unused_turns() and intake_next(), until it returns NULL.
 */
struct intake_source *intake_overdue(const struct intake *i);

#endif
