/* Recognizes a long read that the local disk limits, and cuts the file ahead of it into stripes (STRIPES.md). */
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/chunks/internal.h"

#define STRIPES_AHEAD 6       /* for all readers of this node together */
#define SLOW_DISK_MIB_US 4000 /* A disk of more than 260 MB/s needs no help. */
#define SERIES_REQUESTS 4     /* So many adjacent requests suggest that more will follow. */
#define IDLE_MS 2000

static uint64_t stripe_bytes(const struct chunks *c) {
    return (uint64_t)c->params.tuning.stripe_chunks * CHUNK_PLAIN_MAX;
}

/* ---- the local disk ---- */

uint64_t long_reads_count_wait(struct chunks *c, const struct disk_op *op) {
    struct stripes *s = &c->stripes;
    if (op->waited_us == 0) {
        return 0;
    }
    const uint64_t now_us = clock_exact_us(c->params.clock);
    const uint64_t own_us = MIN(op->waited_us, now_us - s->disk_busy_until_us + 1);
    s->disk_busy_us += own_us;
    s->disk_busy_until_us = now_us;
    return own_us;
}

static void begin_sample(const struct chunks *c, struct long_read *r) {
    r->sample =
        (struct disk_sample){.began_ms = clock_now_ms(c->params.clock), .busy_before_us = c->stripes.disk_busy_us};
}

/* The disk is the limit if it is slow, and some read has waited for it during most of the time. */
static void sample_disk(const struct chunks *c, struct long_read *r, struct fetch_cost cost) {
    r->sample.disk_us += cost.disk_us;
    r->sample.disk_bytes += cost.disk_bytes;
    r->sample.chunks++;
    if (2 * r->sample.chunks < c->params.tuning.stripe_chunks) {
        return;
    }

    CHECK(r->sample.disk_bytes > 0);
    const uint64_t elapsed_us = (clock_now_ms(c->params.clock) - r->sample.began_ms) * US_PER_MS;
    const uint64_t busy_us = c->stripes.disk_busy_us - r->sample.busy_before_us;
    const uint64_t mib_us = r->sample.disk_us * CHUNK_PLAIN_MAX / r->sample.disk_bytes;
    const bool is_limit = mib_us >= SLOW_DISK_MIB_US && 2 * busy_us >= elapsed_us;
    const struct disk_speed speed = {mib_us, r->sample.disk_us / r->sample.chunks};
    r->disk = is_limit ? speed : (struct disk_speed){0};
    begin_sample(c, r);
}

void long_reads_measure_again(struct chunks *c, uint64_t file) {
    for (struct long_read *r = c->stripes.reads; r < c->stripes.reads + LONG_READS_MAX; r++) {
        if (r->file == file) {
            r->disk = (struct disk_speed){0};
            begin_sample(c, r);
        }
    }
}

/* ---- the table of reads ---- */

static bool is_current(const struct chunks *c, const struct long_read *r) {
    return clock_now_ms(c->params.clock) < r->until_ms;
}

static bool is_ahead(const struct chunks *c, const struct long_read *r) {
    return is_current(c, r) && r->announced_end > r->fetched_end;
}

/* The parallel requests of one client lie near each other, and arrive in any order. */
static struct long_read *find_read(struct chunks *c, const struct read_progress *p) {
    for (struct long_read *r = c->stripes.reads; r < c->stripes.reads + LONG_READS_MAX; r++) {
        const uint64_t distance = MAX(r->fetched_end, p->fetched_end) - MIN(r->fetched_end, p->fetched_end);
        if (r->file == p->file && is_current(c, r) && distance <= STRIPES_AHEAD * stripe_bytes(c)) {
            return r;
        }
    }
    return NULL;
}

/* Takes the slot that has been idle longest. Returns NULL if all reads have stripes under way. */
static struct long_read *add_read(struct chunks *c, const struct read_progress *p) {
    struct long_read *oldest = NULL;
    for (struct long_read *r = c->stripes.reads; r < c->stripes.reads + LONG_READS_MAX; r++) {
        if (!is_ahead(c, r) && (!oldest || r->until_ms < oldest->until_ms)) {
            oldest = r;
        }
    }
    if (oldest) {
        *oldest = (struct long_read){.file = p->file, .start = p->chunk_start};
        begin_sample(c, oldest);
    }
    return oldest;
}

/* ---- the next stripe ---- */

static uint64_t share_bytes(const struct chunks *c, const struct long_read *own) {
    uint32_t readers = 1;
    for (const struct long_read *r = c->stripes.reads; r < c->stripes.reads + LONG_READS_MAX; r++) {
        readers += r != own && is_ahead(c, r);
    }
    return STRIPES_AHEAD * stripe_bytes(c) / readers;
}

/* Whether several requests have read at least three quarters of a long region, as those of a mount or an SDK do. */
static bool is_series(const struct chunks *c, const struct long_read *r, const struct read_progress *p) {
    if (r->read_bytes < 2 * stripe_bytes(c) || r->read_bytes / SERIES_REQUESTS < p->range_end - p->range_start) {
        return false;
    }
    return r->read_bytes / 3 >= (r->fetched_end - r->start) / 4;
}

/* The lead grows with the bytes read, which bounds the waste if the reader stops. */
static bool cut_stripe(const struct chunks *c, const struct long_read *r, const struct read_progress *p,
                       struct stripe *out) {
    uint64_t end = MIN(p->range_end, p->known_end);
    uint64_t lead = 2 * r->read_bytes;
    if (is_series(c, r, p)) {
        end = p->known_end;
        lead = r->read_bytes / 2;
    }
    lead = MIN(lead, share_bytes(c, r));

    const uint64_t size = MAX(MIN(lead / 2, stripe_bytes(c)), CHUNK_PLAIN_MAX);
    const uint64_t start = MAX(r->announced_end, r->fetched_end);
    if (start >= end || start + size > r->fetched_end + lead) {
        return false;
    }
    *out = (struct stripe){
        .file = r->file, .start = start, .end = MIN(start + size, end), .sources = r->sources, .disk = r->disk};
    return true;
}

bool long_read_advance(struct chunks *c, const struct fetch *x, const struct read_progress *progress,
                       struct stripe *out) {
    const struct fetch_cost cost = fetch_cost(x);
    if (progress->range_end - progress->range_start < STRIPE_RANGE_MIN) {
        return false;
    }
    struct long_read *r = find_read(c, progress);
    if (!r && cost.disk_us > 0 && progress->fetched_end < progress->known_end) {
        r = add_read(c, progress);
    }
    if (!r) {
        return false;
    }

    r->start = MIN(r->start, progress->chunk_start);
    r->fetched_end = MAX(r->fetched_end, progress->fetched_end);
    r->read_bytes += MIN(progress->chunk_end, progress->range_end) - MAX(progress->chunk_start, progress->range_start);
    r->sources = r->sources == 0 ? cost.sources : MIN(r->sources, cost.sources);
    if (cost.disk_us > 0) {
        sample_disk(c, r, cost);
    }

    /* A reader that has become too slow to need another stripe in time loses its slot, and is measured again. */
    const bool is_due = r->disk.mib_us > 0 && cut_stripe(c, r, progress, out);
    if (is_due || !is_ahead(c, r)) {
        r->until_ms = clock_now_ms(c->params.clock) + IDLE_MS;
    }
    if (is_due) {
        r->announced_end = out->end;
        r->sources = 0;
    }
    return is_due;
}
