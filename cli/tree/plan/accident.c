/* The memory of a loss that arrives in parts. */
#include "cli/tree/plan/accident.h"

#include "crypto/minmax.h"

#define PART_MS 60000  /* A held loss in parts has ended after a pause of this length. */
#define SUDDEN_MS 2000 /* A loss that was found at once may be only the first part. */

void accident_note_size(struct loss_memory *memory, uint64_t files, uint64_t now_ms) {
    if (files >= memory->peak || now_ms - memory->peak_ms >= ACCIDENT_MEMORY_MS) {
        memory->peak = files;
        memory->peak_ms = now_ms;
        memory->lost = 0;
    }
}

/* An `rm -r` goes on after its hold has begun. It would otherwise take half of the rest, again and again. */
static bool continues_held_loss(const struct loss_memory *memory, struct loss_part part) {
    return memory->held_until_ms > 0 && part.lost > 0 && part.left + ACCIDENT_FILES_MIN <= memory->held_left;
}

bool accident_judge(struct loss_memory *memory, struct loss_part part, accident_test *is_large, const void *ctx,
                    uint64_t now_ms) {
    const uint64_t files = part.lost + part.left;
    accident_note_size(memory, files, now_ms);
    /* Temporary files come and go, and a tree also shrinks without a loss. So both numbers must be large. */
    const uint64_t lost_earlier = MIN(memory->lost, memory->peak - files);
    memory->lost += part.lost;
    if (continues_held_loss(memory, part)) {
        memory->held_until_ms = now_ms + PART_MS;
    } else if (is_large(ctx, lost_earlier)) {
        memory->held_left = part.left;
        memory->held_until_ms = MAX(memory->held_until_ms, now_ms + (is_large(ctx, 0) ? SUDDEN_MS : PART_MS));
    } else {
        return false;
    }
    memory->peak = 0;
    return true;
}

void accident_note_pause(struct loss_memory *memory, uint64_t now_ms) {
    if (now_ms >= memory->held_until_ms) {
        memory->held_until_ms = 0;
    }
}
