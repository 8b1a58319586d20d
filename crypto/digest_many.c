/* Hashes a batch of inputs: groups them by size, feeds each group to a kernel's lanes, and chooses the kernel. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest_kernel_internal.h"
#include "crypto/minmax.h"

/* The parameter block's first word: digest length, no key, fanout 1, depth 1 (RFC 7693 §2.5). */
#define PARAMETERS (0x01010000 | DIGEST_SIZE)
/* Inputs are sorted by size within windows of this many. */
#define WINDOW_MAX 32
#define SAMPLE_SIZE (5 * DIGEST_BLOCK_SIZE)

static size_t input_size(const struct digest_input *in) {
    return in->head_size + in->size;
}

static void digest_alone(const struct digest_input *in, struct digest *out) {
    struct digest_state s;
    digest_begin(&s);
    digest_add(&s, in->head, in->head_size);
    digest_add(&s, in->bytes, in->size);
    digest_end(&s, out);
}

/*
 * Points a lane at the input's blocks from byte `done` on, and returns how many are contiguous there. The block with
 * the head and the last block are assembled in `spare`.
 */
static size_t lane_feed(struct digest_lanes *l, size_t lane, const struct digest_input *in, size_t done,
                        uint8_t spare[DIGEST_BLOCK_SIZE]) {
    size_t left = input_size(in) - done;
    size_t size = MIN(left, DIGEST_BLOCK_SIZE);
    size_t head_size = 0, at = 0;
    if (done == 0) {
        head_size = in->head_size;
    } else {
        at = done - in->head_size;
    }

    l->offset[lane] = done + size;
    l->last[lane] = left == size ? UINT64_MAX : 0;
    if (left > size && head_size == 0) {
        l->blocks[lane] = (const uint8_t *)in->bytes + at;
        return (left - 1) / DIGEST_BLOCK_SIZE;
    }

    memset(spare, 0, DIGEST_BLOCK_SIZE);
    if (head_size > 0) {
        memcpy(spare, in->head, head_size);
    }
    if (size > head_size) {
        memcpy(spare + head_size, (const uint8_t *)in->bytes + at, size - head_size);
    }
    l->blocks[lane] = spare;
    return 1;
}

static void lane_digest(const struct digest_lanes *l, size_t lane, struct digest *out) {
    for (size_t i = 0; i < DIGEST_SIZE; i++) {
        out->bytes[i] = (uint8_t)(l->state[i / 8][lane] >> 8 * (i % 8));
    }
}

void digest_in_lanes(const struct digest_kernel *k, const struct digest_input *inputs, size_t count,
                     struct digest *out) {
    CHECK(k->compress && k->lanes <= DIGEST_LANES_MAX);
    CHECK(count > 0 && count <= k->lanes);
    struct digest_lanes l = {0};
    uint8_t spare[DIGEST_LANES_MAX][DIGEST_BLOCK_SIZE];
    bool active[DIGEST_LANES_MAX] = {false};
    for (size_t lane = 0; lane < count; lane++) {
        active[lane] = true;
        for (size_t i = 0; i < DIGEST_STATE_WORDS; i++) {
            l.state[i][lane] = digest_iv[i];
        }
        l.state[0][lane] ^= PARAMETERS;
    }

    for (size_t done = 0, remaining = count; remaining > 0;) {
        size_t blocks = SIZE_MAX, busy = 0;
        for (size_t lane = 0; lane < count; lane++) {
            if (active[lane]) {
                size_t ready = lane_feed(&l, lane, &inputs[lane], done, spare[lane]);
                blocks = MIN(ready, blocks);
                busy = lane;
            }
        }
        /* An idle lane needs memory that it may read. Its result is ignored. */
        for (size_t lane = 0; lane < k->lanes; lane++) {
            if (!active[lane]) {
                l.blocks[lane] = l.blocks[busy];
            }
        }

        k->compress(&l, blocks);
        done += blocks * DIGEST_BLOCK_SIZE;
        for (size_t lane = 0; lane < count; lane++) {
            if (active[lane] && l.last[lane] != 0) {
                lane_digest(&l, lane, &out[lane]);
                active[lane] = false;
                remaining--;
            }
        }
    }
}

/* Hashes the first of the inputs in `order`, the largest, together with as many of the next as is profitable. Returns
 * how many it hashed. */
static size_t digest_group(const struct digest_kernel *k, const struct digest_input *inputs, const size_t *order,
                           size_t count, struct digest *out) {
    while (k->compress && k->narrower->compress && count <= k->narrower->lanes && k->narrower->lanes < k->lanes) {
        k = k->narrower;
    }
    count = MIN(count, k->lanes);
    struct digest_input group[DIGEST_LANES_MAX];
    size_t others = 0, largest = input_size(&inputs[order[0]]);
    for (size_t i = 0; i < count; i++) {
        group[i] = inputs[order[i]];
        if (i > 0) {
            others += input_size(&group[i]);
        }
    }

    /* A kernel runs until its largest input is done. In that time, libsodium hashes up to twice as many bytes. */
    if (!k->compress || others < DIGEST_BLOCK_SIZE || others < largest - largest / 4) {
        digest_alone(&inputs[order[0]], &out[order[0]]);
        return 1;
    }
    struct digest digests[DIGEST_LANES_MAX];
    digest_in_lanes(k, group, count, digests);
    for (size_t i = 0; i < count; i++) {
        out[order[i]] = digests[i];
    }
    return count;
}

static void digest_window(const struct digest_kernel *k, const struct digest_input *inputs, size_t count,
                          struct digest *out) {
    size_t order[WINDOW_MAX];
    CHECK(count <= WINDOW_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct digest_input *in = &inputs[i];
        CHECK((in->bytes || in->size == 0) && (in->head || in->head_size == 0));
        CHECK(in->head_size <= DIGEST_HEAD_MAX);
        size_t at = i;
        for (; at > 0 && input_size(&inputs[order[at - 1]]) < input_size(in); at--) {
            order[at] = order[at - 1];
        }
        order[at] = i;
    }
    for (size_t done = 0; done < count;) {
        done += digest_group(k, inputs, order + done, count - done, out);
    }
}

void digest_many_with(const struct digest_kernel *k, const struct digest_input *inputs, size_t count,
                      struct digest *out) {
    CHECK((inputs && out) || count == 0);
    for (size_t at = 0; at < count; at += WINDOW_MAX) {
        digest_window(k, inputs + at, MIN(count - at, WINDOW_MAX), out + at);
    }
}

/* A wrong digest would name stored data for ever, so a kernel is tested on the processor that runs it. Each lane gets
 * different bytes, a different alignment and a different length. This takes a few microseconds. */
static bool agrees_with_libsodium(const struct digest_kernel *k) {
    uint8_t sample[SAMPLE_SIZE];
    struct digest_input inputs[DIGEST_LANES_MAX];
    struct digest found[DIGEST_LANES_MAX], expected;
    for (size_t i = 0; i < sizeof(sample); i++) {
        sample[i] = (uint8_t)(i * i / 7 + i);
    }
    for (size_t lane = 0; lane < k->lanes; lane++) {
        inputs[lane] = (struct digest_input){.bytes = sample + lane, .size = sizeof(sample) - 37 * lane};
    }
    digest_in_lanes(k, inputs, k->lanes, found);
    for (size_t lane = 0; lane < k->lanes; lane++) {
        digest_alone(&inputs[lane], &expected);
        if (!digest_equal(&found[lane], &expected)) {
            return false;
        }
    }
    return true;
}

const struct digest_kernel *digest_kernel_choose(const struct digest_kernel *widest) {
    /* A kernel passes small groups to the narrower ones, so it is usable only if they are. */
    const struct digest_kernel *chosen = widest;
    for (const struct digest_kernel *k = widest; k->compress; k = k->narrower) {
        if (!k->supported() || !agrees_with_libsodium(k)) {
            chosen = k->narrower;
        }
    }
    return chosen;
}

/* The choice depends only on the processor. Each thread keeps its own copy, which needs no lock. */
static const struct digest_kernel *chosen_kernel(void) {
    static _Thread_local const struct digest_kernel *chosen;
    if (!chosen) {
        chosen = digest_kernel_choose(DIGEST_KERNEL_WIDEST);
    }
    return chosen;
}

void digest_many(const struct digest_input *inputs, size_t count, struct digest *out) {
    const struct digest_kernel *kernel = &digest_kernel_libsodium;
    if (count > 1) {
        kernel = chosen_kernel();
    }
    digest_many_with(kernel, inputs, count, out);
}

const char *digest_kernel_name(void) {
    return chosen_kernel()->name;
}

size_t digest_kernel_lanes(void) {
    return chosen_kernel()->lanes;
}
