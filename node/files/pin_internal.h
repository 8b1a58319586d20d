/* Pins keep the chunks of a version while this node reads it (node/machine/files/pins.c). All readers of a version
 * share one pin, which is renewed while it has any. */
#ifndef SHOAL_PIN_INTERNAL_H
#define SHOAL_PIN_INTERNAL_H

#include "node/files/internal.h"

enum pin_state {
    PIN_UNSURE,    /* there is no pin, or the request failed and is retried */
    PIN_REQUESTED, /* for at most a second */
    PIN_HELD,
    PIN_TOO_LATE /* the version was removed first */
};

struct pin_holder {
    struct pin *pin; /* NULL: none */
    LIST_ENTRY(pin_holder) link;
    void (*changed)(struct pin_holder *holder); /* must not acquire or release a pin */
};

void pin_acquire(struct files *f, const struct name *name, const struct version *version, struct pin_holder *holder);
void pin_release(struct pin_holder *holder); /* also without a pin */
enum pin_state pin_state(const struct pin_holder *holder);

#endif
