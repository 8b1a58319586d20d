/* Gives the request bodies their turns within the node's memory budget (intake.h). */
#include "node/service/intake.h"

#include "crypto/check.h"
#include "crypto/minmax.h"

void intake_init(struct intake *i, size_t capacity, size_t spare, size_t piece) {
    CHECK(piece > 0 && spare >= piece);
    *i = (struct intake){.capacity = capacity, .spare = spare, .piece = piece};
    TAILQ_INIT(&i->quiet);
    TAILQ_INIT(&i->waiting);
    TAILQ_INIT(&i->sending);
    TAILQ_INIT(&i->paused);
}

static struct intake_list *list_of(struct intake *i, enum intake_state state) {
    switch (state) {
    case INTAKE_QUIET:
        return &i->quiet;
    case INTAKE_WAITING:
        return &i->waiting;
    case INTAKE_SENDING:
        return &i->sending;
    case INTAKE_PAUSED:
        return &i->paused;
    case INTAKE_NONE:
        break;
    }
    return NULL;
}

/* The bytes that the source still needs to complete a piece. */
static size_t shortfall(const struct intake *i, const struct intake_source *source) {
    return i->piece - MIN(source->held, i->piece);
}

/* Moves the source to the end of the list for state `to`, even if it is already in that state. */
static void move(struct intake *i, struct intake_source *source, enum intake_state to) {
    CHECK(i);
    struct intake_list *from = list_of(i, source->state);
    struct intake_list *list = list_of(i, to);
    if (from) {
        TAILQ_REMOVE(from, source, link);
    }
    if (list) {
        TAILQ_INSERT_TAIL(list, source, link);
    }

    CHECK(i->reserved >= source->reserved);
    i->reserved -= source->reserved;
    source->reserved = 0;
    if (to == INTAKE_SENDING) {
        source->reserved = shortfall(i, source);
    }
    i->reserved += source->reserved;
    source->state = to;
}

void intake_enter(struct intake *i, struct intake_source *source) {
    CHECK(source->state == INTAKE_NONE);
    *source = (struct intake_source){.active_tick = i->ticks, .number = ++i->entered};
    i->count++;
    move(i, source, INTAKE_QUIET);
}

void intake_leave(struct intake *i, struct intake_source *source) {
    if (source->state != INTAKE_NONE) {
        CHECK(i->held >= source->held && i->count > 0);
        move(i, source, INTAKE_NONE);
        i->held -= source->held;
        i->count--;
        source->held = 0;
    }
}

void intake_received(struct intake *i, struct intake_source *source, size_t held) {
    CHECK(source->state != INTAKE_NONE && i->held >= source->held);
    bool keeps_turn = source->state == INTAKE_SENDING && held >= source->held && held < i->piece;
    i->held = i->held - source->held + held;
    source->held = held;
    source->active_tick = i->ticks;
    if (source->state != INTAKE_PAUSED) {
        move(i, source, keeps_turn ? INTAKE_SENDING : INTAKE_WAITING);
    }
}

void intake_touch(const struct intake *i, struct intake_source *source) {
    source->active_tick = i->ticks;
}

void intake_pause(struct intake *i, struct intake_source *source, bool is_paused) {
    if (source->state != INTAKE_NONE && is_paused != (source->state == INTAKE_PAUSED)) {
        move(i, source, is_paused ? INTAKE_PAUSED : INTAKE_WAITING);
    }
}

/* ---- turns ------------------------------------------------------------------------------------------------------- */

static bool fits(const struct intake *i, const struct intake_source *source, size_t capacity) {
    return i->held + i->reserved + i->passed_on + shortfall(i, source) <= capacity;
}

static struct intake_source *entered_last(const struct intake *i) {
    struct intake_source *s, *last = TAILQ_FIRST(&i->waiting);
    TAILQ_FOREACH(s, &i->waiting, link) {
        if (s->number > last->number) {
            last = s;
        }
    }
    return last;
}

static struct intake_source *nearest_to_its_piece(const struct intake *i) {
    struct intake_source *s, *nearest = TAILQ_FIRST(&i->waiting);
    TAILQ_FOREACH(s, &i->waiting, link) {
        if (s->held > nearest->held) {
            nearest = s;
        }
    }
    return nearest;
}

/* Whether waiting would free no memory: nothing is being stored, and no silent source holds much. */
static bool is_waiting_futile(const struct intake *i) {
    const struct intake_source *s;
    TAILQ_FOREACH(s, &i->quiet, link) {
        if (s->held > INTAKE_SMALL) {
            return false;
        }
    }
    return i->passed_on == 0;
}

/* Chooses a source for the spare budget, which allows one turn at a time. Exceeds even that if waiting cannot help. */
static struct intake_source *choose_for_spare(const struct intake *i, struct intake_source *source) {
    size_t capacity = i->capacity + i->spare;
    if (!TAILQ_EMPTY(&i->sending)) {
        return NULL;
    }
    if (!fits(i, source, capacity)) {
        source = nearest_to_its_piece(i);
    }
    if (!fits(i, source, capacity) && !is_waiting_futile(i)) {
        return NULL;
    }
    return source;
}

struct intake_source *intake_next(struct intake *i) {
    struct intake_source *s = TAILQ_FIRST(&i->waiting);
    /* Turns alternate between the longest waiting source and the newest, so a new upload need not wait for them all. */
    if (i->newest) {
        s = entered_last(i);
    }
    if (s && !fits(i, s, i->capacity)) {
        s = choose_for_spare(i, s);
    }
    if (s) {
        i->newest = !i->newest;
        s->active_tick = s->turn_tick = i->ticks;
        move(i, s, INTAKE_SENDING);
    }
    return s;
}

void intake_tick(struct intake *i) {
    i->ticks++;
}

void intake_end_unused_turns(struct intake *i) {
    if (TAILQ_EMPTY(&i->waiting)) {
        return;
    }
    for (struct intake_source *s = TAILQ_FIRST(&i->sending), *next; s; s = next) {
        next = TAILQ_NEXT(s, link);
        if (i->ticks - s->active_tick >= INTAKE_TURN_TICKS || i->ticks - s->turn_tick >= INTAKE_SLOW_TICKS) {
            move(i, s, INTAKE_QUIET);
        }
    }
}

/* Whether sources wait because others hold memory without progress, and not because the node is slow. */
static bool is_blocked_by_stalls(const struct intake *i) {
    size_t capacity = i->capacity;
    if (TAILQ_EMPTY(&i->sending)) {
        capacity += i->spare;
    }
    return !TAILQ_EMPTY(&i->waiting) && i->passed_on + i->reserved + i->piece <= capacity;
}

struct intake_source *intake_overdue(const struct intake *i) {
    struct intake_source *s, *longest = TAILQ_FIRST(&i->sending);
    bool crowded = is_blocked_by_stalls(i);
    if (!longest || i->ticks - longest->active_tick < INTAKE_IDLE_TICKS) {
        longest = NULL;
    }
    TAILQ_FOREACH(s, &i->quiet, link) {
        bool blocks_others = crowded && s->held > INTAKE_SMALL;
        bool overdue = i->ticks - s->active_tick >= (blocks_others ? INTAKE_SHORT_TICKS : INTAKE_IDLE_TICKS);
        if (overdue && (!longest || s->active_tick < longest->active_tick)) {
            longest = s;
        }
    }
    return longest;
}
