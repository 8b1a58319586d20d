/* Short ranges, which no digest covers if another node supplies them. Each task stores a file, reads ranges of it, and
 * compares every byte. Many ranges contain one spot, so that a byte which a fault has corrupted is read again. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/lib/core/files/files.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/content.h"
#include "simnet/world/misreads.h"

#define READERS 3
#define READS_MAX 400 /* Of one file. */
#define SMALL_FILE_MAX 300000
#define LARGE_FILE_MAX (CHUNK_PLAIN_MAX + SMALL_FILE_MAX)
#define USUAL_RANGE_MAX 4096

enum reader_step { STEP_PUT, STEP_READ, STEP_REMOVE };

struct range_reader {
    struct task task;
    enum reader_step step;
    uint32_t round, reads_left;
    char name[64];
    struct buf file;
    uint64_t spot;
    uint64_t at, end;         /* The rest of the current range. */
    uint64_t sealed_misreads; /* Their number when its get began. */
};

struct range_readers {
    struct task_group group;
    struct range_reader all[READERS];
};

static uint64_t count_sealed_misreads(const struct range_reader *r) {
    return sim_sealed_misreads(r->task.group->pool->swarm->sim);
}

/* The seed codes and compresses the bucket of uploaders.c, whose keys must lie in folders. The other one has copies. */
static struct client_op *put_file(struct range_reader *r, struct client *c) {
    struct prng *p = &r->task.prng;
    const char *bucket = prng_chance(p, PRNG_MILLION / 4) ? "uploaders" : "ranges";
    const bool is_large = prng_chance(p, PRNG_MILLION / 8);
    const uint64_t size =
        is_large ? prng_range(p, CHUNK_PLAIN_MAX + 1, LARGE_FILE_MAX) : prng_range(p, INLINE_MAX + 1, SMALL_FILE_MAX);
    (void)snprintf(r->name, sizeof(r->name), "%s/ranges--%" PRIu32 "-%" PRIu32, bucket, r->task.number, ++r->round);
    buf_clear(&r->file);
    content_fill(prng_below(p, CONTENT_REPEATS), 0, buf_extend(&r->file, (size_t)size), (size_t)size);
    r->spot = is_large ? CHUNK_PLAIN_MAX : prng_below(p, size);
    r->reads_left = (uint32_t)prng_range(p, 1, READS_MAX);

    const struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(r->name), .size = size}};
    return client_file_request(c, NULL, &m, &r->file);
}

static struct client_op *get_range(struct range_reader *r, struct client *c) {
    struct prng *p = &r->task.prng;
    const uint64_t most = prng_chance(p, PRNG_MILLION / 16) ? r->file.size / 3 : USUAL_RANGE_MAX;
    const uint64_t length = prng_range(p, 1, most);
    const uint64_t spot = prng_chance(p, PRNG_MILLION / 2) ? r->spot : prng_below(p, r->file.size);
    const uint64_t before = prng_below(p, length);
    r->at = spot - MIN(spot, before);
    r->end = MIN(r->at + length, r->file.size);
    r->sealed_misreads = count_sealed_misreads(r);

    const struct client_message m = {.kind = CLIENT_GET,
                                     .u.get = {.name = client_text_of(r->name), .offset = r->at, .length = length}};
    const struct client_get_params params = {.request = &m, .trusts_checksums = prng_chance(p, PRNG_MILLION / 2)};
    return client_get(c, NULL, &params);
}

static struct client_op *reader_start(struct task *t, struct client *c) {
    struct range_reader *r = (struct range_reader *)t;
    if (r->step == STEP_PUT) {
        return put_file(r, c);
    }
    if (r->step == STEP_READ) {
        return get_range(r, c);
    }
    const struct client_message m = {.kind = CLIENT_RM,
                                     .u.put = {.name = client_text_of(r->name), .removal = CLIENT_RM_NOW}};
    return client_file_request(c, NULL, &m, NULL);
}

/* A range relies on checksums (I8), so nothing can reveal wrong bytes that a disk has returned with a valid one. */
static bool may_be_delivered(const struct range_reader *r, const uint8_t *bytes, size_t size) {
    if (size > r->end - r->at) {
        return false;
    }
    return memcmp(bytes, r->file.bytes + r->at, size) == 0 || count_sealed_misreads(r) != r->sealed_misreads;
}

static void reader_progress(struct task *t) {
    struct range_reader *r = (struct range_reader *)t;
    const uint8_t *bytes;
    size_t size;
    while (r->step == STEP_READ && client_get_read(t->op, &bytes, &size) == 0) {
        if (!may_be_delivered(r, bytes, size)) {
            task_group_fail(t->group, "a range of %s has wrong bytes after offset %" PRIu64, r->name, r->at);
            return;
        }
        r->at += size;
    }
}

/* A put that has failed may still take effect, so its name is not used again. */
static void reader_ended(struct task *t, int status) {
    struct range_reader *r = (struct range_reader *)t;
    const bool is_withdrawn = status == ERR_ABORTED && strstr(client_op_error(t->op), "its cause was lost");
    const bool is_gone = status == ERR_NOT_FOUND && r->step == STEP_REMOVE;
    if (status != 0 && !is_withdrawn && !is_gone) {
        task_expect_fault(t, status);
    }
    if (r->step == STEP_PUT) {
        r->step = status == 0 ? STEP_READ : STEP_REMOVE;
        return;
    }
    if (r->step == STEP_REMOVE) {
        r->step = STEP_PUT;
        return;
    }

    if (status == 0 && r->at != r->end) {
        task_group_fail(t->group, "a range of %s ends at offset %" PRIu64 ", not %" PRIu64, r->name, r->at, r->end);
    }
    t->group->completed += status == 0;
    if (--r->reads_left == 0) {
        r->step = STEP_REMOVE;
    }
}

static void readers_init(struct task_group *g) {
    static const struct task_type reader = {
        .start = reader_start, .progress = reader_progress, .ended = reader_ended, .pause_us = 300 * SIM_MS};
    for (uint32_t i = 0; i < READERS; i++) {
        struct range_reader *r = &((struct range_readers *)g)->all[i];
        buf_init(&r->file, LARGE_FILE_MAX);
        task_add(g, &r->task, &reader);
    }
}

static void readers_release(struct task_group *g) {
    for (uint32_t i = 0; i < READERS; i++) {
        buf_release(&((struct range_readers *)g)->all[i].file);
    }
}

const struct task_group_type range_readers_type = {.name = "ranges",
                                                   .size = sizeof(struct range_readers),
                                                   .chance = 500000,
                                                   .init = readers_init,
                                                   .release = readers_release};
