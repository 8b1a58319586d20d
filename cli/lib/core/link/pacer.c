/* The window for the content of a mount's writes; see pacer_internal.h. */
#include "cli/lib/core/link/pacer_internal.h"

#include "crypto/check.h"
#include "crypto/minmax.h"

#define QUEUE_MS 50 /* or half a round trip, so that the window of a distant link grows quickly */
#define WINDOW_MIN ((uint64_t)8 * 1024)
#define WINDOW_INITIAL (2 * WINDOW_MIN)
#define WINDOW_FRAMES 8
#define FRAME_OVERHEAD 64 /* with its PING */

void client_pacer_init(struct client_pacer *pacer) {
    *pacer = (struct client_pacer){.window = WINDOW_INITIAL, .least_ms = UINT64_MAX};
}

size_t client_pacer_allowance(const struct client_pacer *pacer) {
    if (pacer->in_flight >= pacer->window || pacer->sent - pacer->acknowledged == PACER_FRAMES_MAX) {
        return 0;
    }
    return (size_t)(pacer->window / WINDOW_FRAMES);
}

size_t client_pacer_batch(const struct client_pacer *pacer, size_t waiting) {
    if (pacer->in_flight == 0) {
        return waiting;
    }
    return (size_t)MIN(waiting, pacer->window / WINDOW_FRAMES + FRAME_OVERHEAD);
}

uint64_t client_pacer_sent(struct client_pacer *pacer, size_t size, uint64_t now_ms) {
    CHECK(pacer->sent - pacer->acknowledged < PACER_FRAMES_MAX);
    pacer->in_flight += (uint32_t)size;
    pacer->frames[pacer->sent % PACER_FRAMES_MAX] =
        (struct paced_frame){.sent_ms = now_ms, .size = (uint32_t)size, .in_flight = pacer->in_flight};
    return ++pacer->sent;
}

/* The link has carried `bytes` within `trip_ms`. The window moves to the bytes that it carries in the target time. */
static void adapt_window(struct client_pacer *pacer, uint64_t bytes, uint64_t trip_ms) {
    /* The smallest window fills no queue, so a delay that remains belongs to a new route. */
    if (trip_ms < pacer->least_ms || (pacer->window == WINDOW_MIN && MAX(bytes, pacer->in_flight) < 2 * WINDOW_MIN)) {
        pacer->least_ms = trip_ms;
    }
    const uint64_t target_ms = pacer->least_ms + MAX(pacer->least_ms / 2, QUEUE_MS);
    const uint64_t window = bytes * target_ms / MAX(trip_ms, target_ms / 2);
    if (window > pacer->window) {
        pacer->window = window;
    } else if (trip_ms > target_ms) {
        pacer->window -= (pacer->window - window) / WINDOW_FRAMES; /* One late PONG proves little. */
        pacer->window = MAX(pacer->window, WINDOW_MIN);
    }
}

void client_pacer_acknowledge(struct client_pacer *pacer, uint64_t id, uint64_t now_ms) {
    for (; pacer->acknowledged < MIN(id, pacer->sent); pacer->acknowledged++) {
        const struct paced_frame *frame = &pacer->frames[pacer->acknowledged % PACER_FRAMES_MAX];
        adapt_window(pacer, frame->in_flight, now_ms - frame->sent_ms);
        pacer->in_flight -= frame->size;
    }
}
