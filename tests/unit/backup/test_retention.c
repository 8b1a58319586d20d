/* Which snapshots stay, in seeded backups. The oracle holds names and contents as sets of bits. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/backup/retention.h"
#include "tests/unit/draws.h"
#include "tests/unit/test.h"

#define SEEDS 1800
#define SNAPSHOTS 9
#define VERSIONS 4
#define NAMES 5
#define CONTENTS 8
#define HOUR_MS INT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define START_MS (20000 * DAY_MS)
#define KEEP 7
#define HISTORY_MAX 64
#define REQUIRE(b, condition)                                        \
    do {                                                             \
        if (!(condition)) {                                          \
            fail_msg("seed %" PRIu64 ": %s", (b)->seed, #condition); \
        }                                                            \
    } while (0)

enum condition { GOOD, LOST, CORRUPT, MARKER };

struct model_version {
    unsigned name, content;
    bool is_current;
    enum condition condition;
};

struct model_snapshot {
    struct model_version versions[VERSIONS];
    uint64_t stamp;
    bool has_gaps, is_unreadable;
    bool fails_at_first; /* only while the losses are read */
    unsigned checks;     /* readings with RETENTION_CHECK_KEPT */
};

struct model_backup {
    uint64_t seed;
    struct retention_input input;
    struct model_snapshot snapshots[SNAPSHOTS];
    struct retention_date dates[SNAPSHOTS];
    bool is_in_doubt, has_flaky_read;
    const struct model_version *visited;
};

static bool read_model(void *ctx, size_t index, enum retention_purpose purpose, retention_visitor *visit, void *arg,
                       struct retention_snapshot *out) {
    struct model_backup *b = ctx;
    struct model_snapshot *s = &b->snapshots[index];
    if (s->is_unreadable || (s->fails_at_first && purpose == RETENTION_FIND_LOSSES)) {
        return false;
    }
    s->checks += purpose == RETENTION_CHECK_KEPT;
    for (const struct model_version *v = s->versions; v < s->versions + VERSIONS; v++) {
        const char name[] = {(char)('a' + v->name), '\0'};
        b->visited = v;
        (void)visit(arg, &(const struct retention_version){.name = name,
                                                           .content = {{(uint8_t)v->content}},
                                                           .is_current = v->is_current,
                                                           .is_marker = v->condition == MARKER,
                                                           .is_lost = v->condition == LOST});
    }
    *out = (struct retention_snapshot){.loss_stamp = s->stamp, .has_gaps = s->has_gaps};
    return true;
}

static bool verify_model(void *ctx, const struct retention_version *version) {
    const struct model_backup *b = ctx;
    (void)version;
    REQUIRE(b, b->input.count > b->input.keep);
    return b->visited->condition != CORRUPT;
}

/* The clock mostly advances, and sometimes is wrong by days or years. */
static void draw_dates(struct model_backup *b, uint64_t *stream) {
    static const int64_t steps_hours[] = {0, 1, 1, 5, 24, 24, 24, 170, 300, 719, 720, 4000, 9000, -3, -200, -9000};
    int64_t now_ms = START_MS;
    for (size_t i = 0; i < b->input.count; i++) {
        const struct model_snapshot *s = &b->snapshots[i];
        now_ms += steps_hours[draw_below(stream, COUNT_OF(steps_hours))] * HOUR_MS;
        b->dates[i] = (struct retention_date){.began_ms = (uint64_t)now_ms, .has_gaps = s->has_gaps};
        if (s->is_unreadable && draw_one_in(stream, 2)) {
            b->dates[i] = (struct retention_date){.is_unknown = true};
        }
    }
    b->input.dates = b->dates;
    b->input.is_disk_full = draw_one_in(stream, 3);
}

static void draw_backup(struct model_backup *b, uint64_t seed) {
    static const enum condition conditions[] = {LOST, LOST, LOST, CORRUPT, MARKER, MARKER};
    uint64_t stream = seed;
    *b = (struct model_backup){.seed = seed, .input = {.read = read_model, .is_intact = verify_model, .ctx = b}};
    struct retention_evidence *e = &b->input.evidence;
    bool *const doubts[] = {&e->is_loss_unknown, &e->is_rolled_back, &e->has_gaps, &e->lacks_bucket};
    b->input.count = 1 + draw_below(&stream, SNAPSHOTS);
    b->input.keep = 1 + draw_below(&stream, 3);
    e->loss_stamp = draw_one_in(&stream, 3) ? 3 : 0;
    b->is_in_doubt = draw_one_in(&stream, 12);
    *doubts[draw_below(&stream, COUNT_OF(doubts))] = b->is_in_doubt;
    b->has_flaky_read = draw_one_in(&stream, 8);

    const uint64_t rarity = draw_one_in(&stream, 4) ? 60 : 14;
    for (struct model_snapshot *s = b->snapshots; s < b->snapshots + b->input.count; s++) {
        s->stamp = draw_below(&stream, 4);
        s->has_gaps = draw_one_in(&stream, 10);
        s->is_unreadable = draw_one_in(&stream, 20);
        s->fails_at_first = b->has_flaky_read && draw_one_in(&stream, 2);
        for (struct model_version *v = s->versions; v < s->versions + VERSIONS; v++) {
            const uint64_t choice = draw_below(&stream, rarity);
            v->name = draw_below(&stream, NAMES);
            v->content = draw_below(&stream, CONTENTS);
            v->is_current = !draw_one_in(&stream, 3);
            v->condition = choice < COUNT_OF(conditions) ? conditions[choice] : GOOD;
        }
    }
    if (draw_one_in(&stream, 2)) {
        draw_dates(b, &stream);
    }
}

/* ---- the oracle ---- */

/* Returns a bit for each snapshot that began a day, less than 30 days ago. */
static unsigned daily_bits(const struct model_backup *b) {
    unsigned young = 0, first = 0;
    int64_t sum_ms = 0, newest_ms = -1, later_ms = -1, day = -1;
    for (size_t i = b->input.count; b->input.dates && i-- > 0;) {
        const int64_t began_ms = (int64_t)b->dates[i].began_ms, step_ms = later_ms < 0 ? 0 : later_ms - began_ms;
        if (!b->dates[i].is_unknown) {
            const bool is_confirmed = b->input.count - i > b->input.keep || llabs(step_ms) < DAY_MS;
            const int64_t day_ms = step_ms < 0 ? -DAY_MS : DAY_MS;
            if (llabs(step_ms) <= 183 * DAY_MS) {
                sum_ms += is_confirmed ? step_ms : day_ms;
            }
            newest_ms = newest_ms < 0 ? began_ms : newest_ms;
            later_ms = began_ms;
        }
        young |= (unsigned)(sum_ms < 30 * DAY_MS || llabs(newest_ms - later_ms) < 30 * DAY_MS) << i;
    }
    for (size_t i = 0; i < b->input.count; i++) {
        const struct retention_date *date = &b->dates[i];
        first |= (unsigned)(date->is_unknown || (int64_t)date->began_ms / DAY_MS != day) << i;
        day = date->is_unknown || date->has_gaps ? day : (int64_t)date->began_ms / DAY_MS;
    }
    return young & first;
}

static bool is_verified(const struct model_backup *b) {
    const unsigned older = b->input.count > b->input.keep ? (1u << (b->input.count - b->input.keep)) - 1 : 0;
    return (b->input.is_disk_full ? older : older & ~daily_bits(b)) != 0;
}

/* The names and contents of the versions in this condition. A lost old version does not stand for its name. */
static unsigned bits_of(const struct model_snapshot *s, enum condition condition) {
    unsigned bits = 0;
    for (const struct model_version *v = s->versions; !s->is_unreadable && v < s->versions + VERSIONS; v++) {
        if (v->condition == condition) {
            bits |= 1u << (NAMES + v->content) | (unsigned)(condition != LOST || v->is_current) << v->name;
        }
    }
    return bits;
}

/* Without a verification, a corrupt version passes for a good one. */
static unsigned usable_bits(const struct model_backup *b, const struct model_snapshot *s) {
    return bits_of(s, GOOD) | (is_verified(b) ? 0 : bits_of(s, CORRUPT));
}

static size_t first_recent(const struct model_backup *b) {
    size_t first = b->input.count;
    for (uint64_t sound = 0; first > 0 && sound < b->input.keep;) {
        const struct model_snapshot *s = &b->snapshots[--first];
        sound += !s->is_unreadable && !s->has_gaps && (!is_verified(b) || bits_of(s, CORRUPT) == 0);
    }
    return first;
}

/* It follows from all newer snapshots, whether they stay or not: each lost item keeps its newest good copy. */
static enum retention_reason reason_without_days(const struct model_backup *b, size_t index) {
    const struct model_snapshot *s = &b->snapshots[index];
    const uint64_t stamp = b->input.evidence.loss_stamp;
    const size_t recent = first_recent(b);
    unsigned lost = 0, newer = 0;
    for (size_t i = index + 1; i < b->input.count; i++) {
        lost |= i >= recent ? bits_of(&b->snapshots[i], LOST) : 0;
        newer |= usable_bits(b, &b->snapshots[i]);
    }
    if (b->is_in_doubt) {
        return RETENTION_IN_DOUBT;
    }
    if (s->is_unreadable) {
        return index >= recent || lost != 0 || stamp != 0 ? RETENTION_UNREADABLE : RETENTION_EXPIRED;
    }
    if (index >= recent) {
        return RETENTION_RECENT;
    }
    if (usable_bits(b, s) & lost & ~newer) {
        return RETENTION_LAST_COPY;
    }
    return stamp != 0 && stamp != s->stamp ? RETENTION_BEFORE_LOSS : RETENTION_EXPIRED;
}

/* Returns whether a daily snapshot yields. A snapshot that `verdicts` keeps after a failed read is on the safe side. */
static bool expect_reasons(const struct model_backup *b, const struct retention_verdict *verdicts,
                           enum retention_reason *out) {
    size_t oldest_daily = SNAPSHOTS, obstacles = 0;
    for (size_t i = 0; i < b->input.count; i++) {
        const bool is_extra = b->has_flaky_read && verdicts[i].reason == RETENTION_LAST_COPY;
        out[i] = is_extra ? RETENTION_LAST_COPY : reason_without_days(b, i);
        if (out[i] == RETENTION_EXPIRED && (daily_bits(b) >> i & 1)) {
            out[i] = b->snapshots[i].is_unreadable ? RETENTION_UNREADABLE : RETENTION_DAILY;
            if (oldest_daily == SNAPSHOTS) {
                oldest_daily = i;
                continue;
            }
        }
        obstacles += out[i] == RETENTION_EXPIRED || out[i] == RETENTION_UNREADABLE;
    }
    const bool yields = b->input.is_disk_full && oldest_daily < SNAPSHOTS && obstacles == 0;
    if (yields) {
        out[oldest_daily] = RETENTION_EXPIRED;
    }
    return yields;
}

static void check_verdict(const struct model_backup *b, size_t index, const struct retention_verdict *verdict) {
    const struct model_snapshot *s = &b->snapshots[index];
    const uint64_t stamp = b->input.evidence.loss_stamp;
    const bool is_checked = !b->is_in_doubt && !s->is_unreadable && verdict->reason != RETENTION_EXPIRED;
    const bool is_read = is_checked && is_verified(b) && verdict->reason != RETENTION_DAILY;
    const bool is_found_corrupt = is_read && bits_of(s, CORRUPT) != 0;
    REQUIRE(b, s->checks == is_checked);
    REQUIRE(b, verdict->is_corrupt == (is_found_corrupt || verdict->reason == RETENTION_UNREADABLE));
    REQUIRE(b, verdict->precedes_loss == (is_checked && stamp != 0 && stamp != s->stamp));
}

TEST(exactly_the_needed_snapshots_stay) {
    const uint64_t seeds = draws_seed_count(SEEDS);
    unsigned reasons[RETENTION_UNREADABLE + 1] = {0}, yields = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct retention_verdict verdicts[SNAPSHOTS];
        enum retention_reason expected[SNAPSHOTS];
        struct model_backup b;
        draw_backup(&b, seed);
        const bool may_sweep = retention_decide(&b.input, verdicts);
        bool knows_all_blocks = true;
        yields += expect_reasons(&b, verdicts, expected);
        for (size_t i = 0; i < b.input.count; i++) {
            REQUIRE(&b, verdicts[i].reason == expected[i]);
            check_verdict(&b, i, &verdicts[i]);
            knows_all_blocks &= verdicts[i].reason == RETENTION_EXPIRED || b.snapshots[i].checks > 0;
            reasons[verdicts[i].reason]++;
        }
        REQUIRE(&b, may_sweep == knows_all_blocks);
    }
    for (size_t i = 0; seeds >= SEEDS && i < COUNT_OF(reasons); i++) {
        assert_true(reasons[i] >= 20);
    }
    assert_true(seeds < SEEDS || yields >= 5);
}

/* ---- schedules: each run prunes what the earlier ones have left ---- */

struct history {
    struct retention_date dates[HISTORY_MAX];
    int64_t true_ms[HISTORY_MAX];
    size_t count;
};

static bool read_empty(void *ctx, size_t index, enum retention_purpose purpose, retention_visitor *visit, void *arg,
                       struct retention_snapshot *out) {
    (void)ctx;
    (void)index;
    (void)purpose;
    (void)visit;
    (void)arg;
    *out = (struct retention_snapshot){0};
    return true;
}

static void back_up(struct history *h, int64_t true_ms, int64_t clock_error_ms) {
    struct retention_verdict verdicts[HISTORY_MAX];
    assert_true(h->count < HISTORY_MAX);
    h->dates[h->count] = (struct retention_date){.began_ms = (uint64_t)(true_ms + clock_error_ms)};
    h->true_ms[h->count++] = true_ms;
    const struct retention_input input = {.count = h->count, .keep = KEEP, .dates = h->dates, .read = read_empty};
    assert_true(retention_decide(&input, verdicts));
    h->count = 0;
    for (size_t i = 0; i < input.count; i++) {
        if (verdicts[i].reason != RETENTION_EXPIRED) {
            h->dates[h->count] = h->dates[i];
            h->true_ms[h->count++] = h->true_ms[i];
        }
    }
}

static bool has_snapshot(const struct history *h, int64_t true_ms) {
    for (size_t i = 0; i < h->count; i++) {
        if (h->true_ms[i] == true_ms) {
            return true;
        }
    }
    return false;
}

static void back_up_nightly(struct history *h, int64_t first_day, int64_t last_day) {
    for (int64_t day = first_day; day <= last_day; day++) {
        back_up(h, START_MS + day * DAY_MS, 0);
    }
}

TEST(hourly_backups_leave_the_first_of_each_day) {
    struct history h = {0};
    for (int64_t hour = 0; hour < 50 * INT64_C(24); hour++) {
        back_up(&h, START_MS + hour * HOUR_MS, 0);
    }
    assert_int_equal(h.count, 30 + KEEP);
    for (int64_t day = 20; day < 50; day++) {
        assert_true(has_snapshot(&h, START_MS + day * DAY_MS));
    }
}

TEST(a_wrong_clock_takes_one_day_at_most_and_leaves_nothing_for_ever) {
    static const struct {
        int64_t error_days, runs;
    } faults[] = {{20, KEEP - 1}, {100, KEEP - 1}, {365, 20}, {30000, 20}, {-20, 20}, {-365, 20}, {-20000, 20}};
    for (size_t i = 0; i < COUNT_OF(faults); i++) {
        struct history h = {0};
        back_up_nightly(&h, 0, 39);
        for (int64_t run = 1; run <= faults[i].runs; run++) {
            back_up(&h, START_MS + 39 * DAY_MS + run, faults[i].error_days * DAY_MS);
        }
        for (int64_t day = 11; day <= 39; day++) {
            assert_true(has_snapshot(&h, START_MS + day * DAY_MS));
        }
        back_up_nightly(&h, 40, 49);
        for (int64_t day = 21; day <= 49; day++) {
            assert_true(has_snapshot(&h, START_MS + day * DAY_MS));
        }
        back_up_nightly(&h, 50, 200);
        assert_int_equal(h.count, 30);
    }
}
