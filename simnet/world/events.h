/* The event queue of a simulated world: an intrusive binary heap ordered by (time, order of scheduling). */
#ifndef SHOAL_EVENTS_H
#define SHOAL_EVENTS_H

#include <stddef.h>
#include <stdint.h>

#define EVENTS_MAX (1u << 22)

struct event {
    void (*fire)(struct event *e);
    uint32_t host; /* The event waits while this host is paused. 0 for the world's own events. */
    size_t slot;   /* 1-based position in the heap, or 0 if not scheduled. */
};

struct event_entry {
    uint64_t at_us;
    uint64_t order;
    struct event *event;
};

struct events {
    struct event_entry *heap;
    size_t count, capacity;
    uint64_t next_order;
};

void events_init(struct events *q);
void events_release(struct events *q);
/* Schedules or reschedules the event. Aborts the process when memory runs out. */
void events_add(struct events *q, struct event *e, uint64_t at_us);
void events_cancel(struct events *q, struct event *e);               /* The event need not be scheduled. */
uint64_t events_time(const struct events *q, const struct event *e); /* The event must be scheduled. */
/* Returns the time of the first event, or UINT64_MAX if the queue is empty. */
uint64_t events_next_time(const struct events *q);
/* Removes and returns the first event, or NULL if the queue is empty. */
struct event *events_pop(struct events *q, uint64_t *ret_at_us);

#endif
