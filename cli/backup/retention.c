/* Decides which snapshots stay; see retention.h. */
#include "cli/backup/retention.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"

#define DAY_MS INT64_C(86400000)
#define DAILY_MS (30 * DAY_MS)
#define CLOCK_JUMP_MS (183 * DAY_MS)

/* A content or a name that some snapshot has lost. No others are tracked, so memory follows the losses. */
struct retention_loss {
    struct digest digest;
    bool is_wanted; /* a recent snapshot lacks it */
    bool is_held;   /* an intact version that stays has it */
};

struct retention_pass {
    const struct retention_input *input;
    struct buf losses; /* of struct retention_loss */
    size_t sorted;     /* so many of them, which are also distinct */
    bool has_wanted;
    bool may_remove; /* some snapshot */
    /* Of the snapshot that is being read: */
    bool is_recent, is_corrupt, has_last_copy;
};

/* ---- the table of losses ---- */

static int compare_losses(const void *a, const void *b) {
    return memcmp(a, b, DIGEST_SIZE);
}

static struct retention_loss *find_loss(const struct retention_pass *r, const struct digest *digest) {
    if (r->sorted == 0) {
        return NULL;
    }
    return bsearch(digest, r->losses.bytes, r->sorted, sizeof(struct retention_loss), compare_losses);
}

/* find_loss sees a new entry only after sort_losses. */
static void add_loss(struct retention_pass *r, const struct digest *digest, bool is_wanted) {
    struct retention_loss *loss = find_loss(r, digest);
    r->has_wanted |= is_wanted;
    if (loss) {
        loss->is_wanted |= is_wanted;
        return;
    }
    buf_append(&r->losses, &(const struct retention_loss){*digest, is_wanted, false}, sizeof(*loss));
    CHECK(!r->losses.error);
}

static void sort_losses(struct retention_pass *r) {
    struct retention_loss *losses = (void *)r->losses.bytes;
    const size_t count = r->losses.size / sizeof(*losses);
    if (count == r->sorted) {
        return;
    }
    qsort(losses, count, sizeof(*losses), compare_losses);
    r->sorted = 1;
    for (size_t i = 1; i < count; i++) {
        if (compare_losses(&losses[i], &losses[r->sorted - 1]) == 0) {
            losses[r->sorted - 1].is_wanted |= losses[i].is_wanted;
        } else {
            losses[r->sorted++] = losses[i];
        }
    }
    r->losses.size = r->sorted * sizeof(*losses);
}

static void mark_held(struct retention_pass *r, const struct digest *digest) {
    struct retention_loss *loss = find_loss(r, digest);
    if (loss) {
        loss->is_held = true;
    }
}

static bool is_missed(const struct retention_pass *r, const struct digest *digest) {
    const struct retention_loss *loss = find_loss(r, digest);
    return loss && loss->is_wanted && !loss->is_held;
}

/* ---- days ---- */

static bool is_first_of_day(const struct retention_date *dates, size_t index) {
    if (dates[index].is_unknown) {
        return true;
    }
    for (size_t i = index; i-- > 0;) {
        if (!dates[i].is_unknown && !dates[i].has_gaps) {
            return dates[i].began_ms / DAY_MS != dates[index].began_ms / DAY_MS;
        }
    }
    return true;
}

static uint64_t distance_ms(uint64_t a_ms, uint64_t b_ms) {
    return MAX(a_ms, b_ms) - MIN(a_ms, b_ms);
}

/* It is negative if the clock was set back, so a wrong time and its correction cancel out. */
static int64_t interval_ms(uint64_t from_ms, uint64_t to_ms, bool is_recent) {
    if (distance_ms(from_ms, to_ms) > CLOCK_JUMP_MS) {
        return 0;
    }
    int64_t counted_ms = (int64_t)distance_ms(from_ms, to_ms);
    if (is_recent) {
        counted_ms = MIN(counted_ms, DAY_MS);
    }
    return to_ms >= from_ms ? counted_ms : -counted_ms;
}

/* An unreadable snapshot has the time of the next one. */
static bool is_young(const struct retention_input *input, size_t index) {
    const struct retention_date *dates = input->dates;
    while (index + 1 < input->count && dates[index].is_unknown) {
        index++;
    }
    int64_t sum_ms = 0;
    size_t from = index;
    for (size_t to = index + 1; to < input->count; to++) {
        if (!dates[to].is_unknown) {
            sum_ms += interval_ms(dates[from].began_ms, dates[to].began_ms, from + input->keep >= input->count);
            from = to;
        }
    }
    return sum_ms < DAILY_MS || distance_ms(dates[index].began_ms, dates[from].began_ms) < DAILY_MS;
}

static bool is_daily(const struct retention_input *input, size_t index) {
    return input->dates && is_first_of_day(input->dates, index) && is_young(input, index);
}

bool retention_may_remove(const struct retention_input *input, size_t index) {
    return index + input->keep < input->count && (input->is_disk_full || !is_daily(input, index));
}

/* ---- versions ---- */

static struct digest name_of(const struct retention_version *version) {
    struct digest name;
    digest_of(version->name, strlen(version->name), &name);
    return name;
}

static bool has_content(const struct retention_version *version) {
    return !version->is_lost && !version->is_marker;
}

static bool is_intact(const struct retention_pass *r, const struct retention_version *version) {
    return !r->may_remove || !r->input->is_intact || r->input->is_intact(r->input->ctx, version);
}

static bool note_loss(void *arg, const struct retention_version *version) {
    if (version->is_lost) {
        const struct digest name = name_of(version);
        add_loss(arg, &version->content, false);
        add_loss(arg, &name, false);
    }
    return false;
}

static bool find_last_copy(void *arg, const struct retention_version *version) {
    struct retention_pass *r = arg;
    if (r->has_last_copy || !has_content(version)) {
        return false;
    }
    const struct digest name = name_of(version);
    if (!is_missed(r, &name) && !is_missed(r, &version->content)) {
        return false;
    }
    r->has_last_copy = is_intact(r, version);
    return r->has_last_copy;
}

static bool check_kept(void *arg, const struct retention_version *version) {
    struct retention_pass *r = arg;
    const struct digest name = name_of(version);
    if (!is_intact(r, version)) {
        r->is_corrupt = true;
    } else if (has_content(version)) {
        mark_held(r, &version->content);
        mark_held(r, &name);
    } else if (version->is_lost && r->is_recent) {
        add_loss(r, &version->content, true);
        add_loss(r, &name, version->is_current);
    }
    return false;
}

/* ---- snapshots ---- */

static bool read_snapshot(struct retention_pass *r, size_t index, enum retention_purpose purpose,
                          struct retention_snapshot *out) {
    static retention_visitor *const visitors[] = {[RETENTION_FIND_LOSSES] = note_loss,
                                                  [RETENTION_FIND_COPY] = find_last_copy,
                                                  [RETENTION_CHECK_KEPT] = check_kept};
    r->is_corrupt = r->has_last_copy = false;
    const bool is_read = r->input->read(r->input->ctx, index, purpose, visitors[purpose], r, out);
    sort_losses(r);
    return is_read;
}

static bool precedes_loss(const struct retention_pass *r, const struct retention_snapshot *snapshot) {
    const uint64_t stamp = r->input->evidence.loss_stamp;
    return stamp != 0 && snapshot->loss_stamp != stamp;
}

static enum retention_reason reason_for_older(struct retention_pass *r, size_t index) {
    struct retention_snapshot snapshot;
    if (!r->has_wanted && r->input->evidence.loss_stamp == 0) {
        return RETENTION_EXPIRED;
    }
    if (!read_snapshot(r, index, RETENTION_FIND_COPY, &snapshot)) {
        return RETENTION_UNREADABLE;
    }
    if (r->has_last_copy) {
        return RETENTION_LAST_COPY;
    }
    return precedes_loss(r, &snapshot) ? RETENTION_BEFORE_LOSS : RETENTION_EXPIRED;
}

/* Returns whether the snapshot counts towards `keep`. */
static bool judge(struct retention_pass *r, size_t index, struct retention_verdict *out) {
    struct retention_snapshot snapshot;
    *out = (struct retention_verdict){.reason = RETENTION_RECENT};
    if (!r->is_recent) {
        out->reason = reason_for_older(r, index);
    }
    if (out->reason == RETENTION_EXPIRED) {
        return false;
    }
    if (out->reason == RETENTION_UNREADABLE || !read_snapshot(r, index, RETENTION_CHECK_KEPT, &snapshot)) {
        *out = (struct retention_verdict){.reason = RETENTION_UNREADABLE, .is_corrupt = true};
        return false;
    }
    out->is_corrupt = r->is_corrupt;
    out->precedes_loss = precedes_loss(r, &snapshot);
    return !r->is_corrupt && !snapshot.has_gaps;
}

static bool ignore_version(void *arg, const struct retention_version *version) {
    (void)arg;
    (void)version;
    return false;
}

/* No snapshot goes for its sake, so it needs no verification. Returns whether it is readable. */
static bool keep_daily(const struct retention_input *input, size_t index, struct retention_verdict *out) {
    if (!input->read(input->ctx, index, RETENTION_CHECK_KEPT, ignore_version, NULL, &(struct retention_snapshot){0})) {
        *out = (struct retention_verdict){.reason = RETENTION_UNREADABLE, .is_corrupt = true};
        return false;
    }
    out->reason = RETENTION_DAILY;
    return true;
}

/* Applies rules 5 and 7 to the snapshots that the others let go. Takes and returns the result of retention_decide. */
static bool judge_days(const struct retention_input *input, bool may_sweep, struct retention_verdict *verdicts) {
    size_t oldest = 0;
    bool must_yield = input->is_disk_full;
    while (oldest < input->count && verdicts[oldest].reason != RETENTION_EXPIRED) {
        oldest++;
    }
    for (size_t i = input->count; i-- > oldest;) {
        if (verdicts[i].reason != RETENTION_EXPIRED) {
            continue;
        }
        const bool yields = i == oldest && must_yield && may_sweep;
        if (yields || !is_daily(input, i)) {
            must_yield = false;
        } else {
            may_sweep &= keep_daily(input, i, &verdicts[i]);
        }
    }
    return may_sweep;
}

bool retention_is_in_doubt(const struct retention_evidence *evidence) {
    return evidence->is_loss_unknown || evidence->is_rolled_back || evidence->has_gaps || evidence->lacks_bucket;
}

bool retention_decide(const struct retention_input *input, struct retention_verdict *out) {
    struct retention_pass r = {.input = input};
    uint64_t counted = 0;
    bool may_sweep = true;
    CHECK(input->keep > 0);
    if (retention_is_in_doubt(&input->evidence)) {
        for (size_t i = 0; i < input->count; i++) {
            out[i] = (struct retention_verdict){.reason = RETENTION_IN_DOUBT};
        }
        return false;
    }

    for (size_t i = 0; i < input->count && !r.may_remove; i++) {
        r.may_remove = retention_may_remove(input, i);
    }
    buf_init(&r.losses, SIZE_MAX);
    for (size_t i = 0; input->count > input->keep && i < input->count; i++) {
        (void)read_snapshot(&r, i, RETENTION_FIND_LOSSES, &(struct retention_snapshot){0});
    }
    for (size_t i = input->count; i-- > 0;) {
        r.is_recent = counted < input->keep;
        if (judge(&r, i, &out[i])) {
            counted++;
        }
        CHECK(!r.is_recent || out[i].reason != RETENTION_EXPIRED);
        may_sweep &= out[i].reason != RETENTION_UNREADABLE; /* Its blocks are unknown. */
    }
    buf_release(&r.losses);
    return judge_days(input, may_sweep, out);
}
