/* Scheduling of senders when the buffer space does not suffice for all. */
#include "node/service/intake.h"
#include "tests/unit/test.h"

#define PIECE ((size_t)1000000)
#define CAPACITY (10 * PIECE)
#define SPARE (2 * PIECE)
#define MANY 200
#define READ ((size_t)200000)

/* A client with a fixed amount to send. Each piece is passed on at once, and released one round later. */
struct sender {
    struct intake_source source;
    size_t left, held, stops_at; /* it stalls when `left` falls to stops_at */
    bool gave_up;
};

struct fixture {
    struct intake intake;
    struct sender senders[MANY];
    size_t count, most;
};

static void begin(struct fixture *f, size_t count, size_t size, size_t stops_at) {
    intake_init(&f->intake, CAPACITY, SPARE, PIECE);
    f->count = count;
    f->most = 0;
    for (size_t i = 0; i < count; i++) {
        f->senders[i] = (struct sender){.left = size, .stops_at = stops_at};
        intake_enter(&f->intake, &f->senders[i].source);
    }
}

static void serve(struct fixture *f) {
    while (intake_next(&f->intake)) {
    }
    size_t sum = f->intake.held + f->intake.passed_on;
    f->most = sum > f->most ? sum : f->most;
}

/* A source without a turn sends a little, to show that it needs one. */
static size_t credit_of(const struct intake_source *source) {
    if (source->state == INTAKE_QUIET) {
        return INTAKE_SMALL;
    }
    return source->reserved;
}

/* Performs one read, if the sender is being read and has data. */
static void send_some(struct fixture *f, struct sender *s) {
    size_t size = credit_of(&s->source), can = s->left - s->stops_at;
    size = size < READ ? size : READ;
    size = size < can ? size : can;
    if (s->source.state == INTAKE_NONE || size == 0) {
        return;
    }
    s->left -= size;
    s->held += size;
    if (s->held >= PIECE || s->left == 0) {
        size_t passed = s->held < PIECE ? s->held : PIECE;
        f->intake.passed_on += passed;
        s->held -= passed;
    }
    if (s->left == 0) {
        intake_leave(&f->intake, &s->source);
    } else {
        intake_received(&f->intake, &s->source, s->held);
    }
    serve(f);
}

static void one_round(struct fixture *f) {
    for (size_t i = 0; i < f->count; i++) {
        send_some(f, &f->senders[i]);
    }
    f->intake.passed_on = 0;
    serve(f);
}

static void look_only(struct fixture *f) {
    intake_tick(&f->intake);
    intake_end_unused_turns(&f->intake);
    serve(f);
}

static void look(struct fixture *f) {
    struct intake_source *s;
    look_only(f);
    while ((s = intake_overdue(&f->intake)) != NULL) {
        ((struct sender *)s)->gave_up = true;
        intake_leave(&f->intake, s);
        serve(f);
    }
}

static size_t finished(const struct fixture *f) {
    size_t count = 0;
    for (size_t i = 0; i < f->count; i++) {
        count += f->senders[i].left == 0;
    }
    return count;
}

TEST(a_lone_sender_keeps_being_read) {
    static struct fixture f;
    (void)state;
    begin(&f, 1, 10 * PIECE, 0);
    for (int i = 0; i < 60; i++) {
        one_round(&f);
        assert_true(f.senders[0].left == 0 || f.senders[0].source.state == INTAKE_SENDING);
    }
    assert_int_equal(finished(&f), 1);
    assert_int_equal(f.intake.held + f.intake.reserved + f.intake.count, 0);
}

TEST(all_finish_however_many_and_none_is_given_up) {
    static struct fixture f;
    (void)state;
    begin(&f, MANY, 10 * PIECE, 0);
    for (int i = 0; i < 20000 && finished(&f) < MANY; i++) {
        one_round(&f);
        if (i % 10 == 0) {
            look(&f);
        }
    }
    assert_int_equal(finished(&f), MANY);
    assert_true(f.most <= CAPACITY + SPARE);
    assert_int_equal(f.intake.held + f.intake.reserved + f.intake.count, 0);
}

/* By the time the first sender finishes, every sender has made progress. */
TEST(no_sender_is_starved) {
    static struct fixture f;
    (void)state;
    begin(&f, MANY, 20 * PIECE, 0);
    while (finished(&f) == 0) {
        one_round(&f);
    }
    for (size_t i = 0; i < MANY; i++) {
        assert_true(f.senders[i].left < 20 * PIECE);
    }
}

TEST(an_idle_sender_is_evicted_only_when_others_wait) {
    static struct fixture f;
    (void)state;
    begin(&f, 8, 2 * PIECE, PIECE / 2);
    for (int i = 0; i < 3 * INTAKE_SHORT_TICKS; i++) {
        one_round(&f);
        look(&f);
    }
    assert_int_equal(f.intake.count, 8);
    for (int i = 0; i < INTAKE_IDLE_TICKS; i++) {
        look(&f);
    }
    assert_int_equal(f.intake.count, 0);
}

TEST(a_late_sender_gets_through_an_idle_crowd) {
    static struct fixture f;
    int looks = 0;
    (void)state;
    begin(&f, MANY, 2 * PIECE, PIECE / 2);
    struct sender *last = &f.senders[MANY - 1];
    intake_leave(&f.intake, &last->source);
    for (int i = 0; i < INTAKE_SHORT_TICKS; i++) {
        one_round(&f);
        look(&f);
    }
    intake_enter(&f.intake, &last->source);
    last->stops_at = 0;
    for (; last->left > 0 && !last->gave_up && looks < 1000; looks++) {
        for (int i = 0; i < 20; i++) {
            one_round(&f);
        }
        look(&f);
    }
    assert_int_equal(last->left, 0);
    assert_true(looks <= 2 * INTAKE_SHORT_TICKS);
    assert_true(f.most <= CAPACITY + SPARE + PIECE + MANY * INTAKE_SMALL);
}

/* All senders have stalled in the middle of a piece, and there is no buffer space for any of them to finish it. */
TEST(active_senders_do_not_evict_each_other) {
    static struct fixture f;
    (void)state;
    begin(&f, 30, 3 * PIECE, 3 * PIECE - PIECE / 2);
    for (int i = 0; i < 100; i++) {
        one_round(&f);
        look_only(&f);
    }
    assert_true(f.intake.held > CAPACITY);
    for (size_t i = 0; i < f.count; i++) {
        f.senders[i].stops_at = 0;
    }
    for (int i = 0; i < 2000 && finished(&f) < f.count; i++) {
        one_round(&f);
        look(&f);
    }
    assert_int_equal(finished(&f), f.count);
}

/* The node is slow, so the senders that wait for it must not be dropped. */
TEST(no_sender_is_evicted_for_a_delay_of_the_node) {
    static struct fixture f;
    (void)state;
    begin(&f, MANY, 3 * PIECE, 0);
    f.intake.passed_on = 2 * CAPACITY;
    for (int i = 0; i < 10 * INTAKE_SHORT_TICKS; i++) {
        for (size_t k = 0; k < f.count; k++) {
            send_some(&f, &f.senders[k]);
        }
        look(&f);
    }
    assert_int_equal(f.intake.count, MANY);
    intake_pause(&f.intake, &f.senders[0].source, true);
    assert_int_equal(credit_of(&f.senders[0].source), 0);
    for (int i = 0; i < 2 * INTAKE_IDLE_TICKS; i++) {
        look(&f);
    }
    assert_int_equal(f.intake.count, MANY);
}
