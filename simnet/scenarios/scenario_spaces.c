/* Scenarios about one space: its revisions, its limits, and the locks and fences that are made of it. */
#include <string.h>

#include "crypto/errors.h"
#include "simnet/scenarios/asking.h"
#include "simnet/scenarios/scenarios.h"

#define SPACE "drill/keys"
#define WAITERS 4
#define DAY_MS ((int64_t)24 * 3600 * 1000)

void scenario_space_recreated(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    uint64_t old = ask_put(d, 1, SPACE, "a", "1");
    ask_removal(d, 1, SPACE);
    (void)ask_put(d, 1, SPACE, "a", "2");
    const struct question *q = ask_keys(d, 1, SPACE, 0);
    question_tells(q, "a=2 ");
    script_expect(s, q->created > old && q->answer.incarnation > old, "a recreated space reuses revisions");
    script_expect(s, question_status(ask_keys(d, 1, SPACE, old)) == ERR_STALE,
                  "a recreated space serves a revision of the old one");
    drill_end(d);
}

/* The space holds far more than its new limit, even after the first removals. They must succeed anyway. */
void scenario_space_full(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    const struct client_message set = {.kind = CLIENT_SPACE_SET, .u.space = {.name = ask_text(SPACE), .bytes_max = 70}};
    const struct space_step fill[] = {step_put("a", "1", 0), step_put("b", "1", 0), step_put("c", "1", 0)};
    (void)question_done(ask_steps(d, 1, SPACE, 0, fill, 3));
    (void)ask_lease(d, 1, SPACE, 2000);
    (void)question_done(ask_message(d, 1, &set));
    const struct question *q = ask_step(d, 1, SPACE, step_put("d", "1", 0));
    script_expect(s, question_status(q) == ERR_FULL, "a full space accepts a write");
    script_expect(s, strstr(q->text, "335 bytes, and the limit is 70") != NULL, "a full space returns the message: %s",
                  q->text);
    (void)question_done(ask_step(d, 1, SPACE, step_of(SPACE_REMOVE, "a", 0)));
    drill_pass(d, 3000);
    question_tells(ask_keys(d, 1, SPACE, 0), "b=1 c=1 ");
    (void)question_done(ask_step(d, 1, SPACE, step_of(SPACE_REMOVE, "", 0)));
    (void)ask_put(d, 1, SPACE, "d", "1");
    drill_end(d);
}

/*
 * The last change trimmed from the history is a removal. A watch from just before it would miss it, so it must reset.
 */
void scenario_space_trimmed(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    (void)ask_put(d, 1, SPACE, "a", "1");
    uint64_t removed = question_done(ask_step(d, 1, SPACE, step_of(SPACE_REMOVE, "a", 0)));
    drill_pause(d, SPACE_HISTORY_MS + 1000);
    (void)ask_put(d, 1, SPACE, "b", "1");
    question_tells(ask_watch(d, 1, SPACE, "", removed - 1), "reset b=1 ");
    question_tells(ask_watch(d, 1, SPACE, "", removed), "b=1 ");
    question_tells(ask_keys(d, 1, SPACE, removed), "");
    script_expect(s, question_status(ask_keys(d, 1, SPACE, removed - 1)) == ERR_STALE,
                  "a trimmed revision can be read");
    drill_end(d);
}

void scenario_space_once(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    const struct space_step add = step_add("n", 1);
    uint32_t leader = drill_leader(d, ask_group_of(d, SPACE)), other = drill_other(d, leader, 0);
    question_tells(ask_steps(d, leader, SPACE, 7, &add, 1), "n=1 ");
    drill_crash(d, leader, SIM_CRASH_POWER);
    question_tells(ask_steps(d, other, SPACE, 9, &add, 1), "n=2 ");
    question_tells(ask_steps(d, other, SPACE, 7, &add, 1), "n=1 ");
    question_tells(ask_keys(d, other, SPACE, 0), "n=2 ");
    drill_end(d);
}

/* The transaction's condition is that both keys are absent. */
void scenario_space_compared(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    struct space_step steps[] = {{.kind = SPACE_IF_CREATED, .keys.key = {"a", 1}},
                                 {.kind = SPACE_IF_CREATED, .keys.key = {"b", 1}},
                                 step_add("b", 1),
                                 step_add("c", 1)};
    steps[3].when = SPACE_ELSE;
    question_tells(ask_steps(d, 1, SPACE, 0, steps, 4), "b=1 ");
    question_tells(ask_steps(d, 1, SPACE, 0, steps, 4), "c=1 ");
    drill_end(d);
}

void scenario_space_pages(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    const struct space_step fill[] = {step_put("a", "1", 0), step_put("b", "1", 0), step_put("c", "1", 0),
                                      step_put("d", "1", 0)};
    const struct space_step change[] = {step_put("bb", "2", 0), step_put("c", "2", 0), step_of(SPACE_REMOVE, "d", 0)};
    struct client_message page = {.kind = CLIENT_KEYS,
                                  .u.space = {.name = ask_text(SPACE), .keys.span = SPACE_PREFIX, .limit = 2}};
    (void)question_done(ask_steps(d, 1, SPACE, 0, fill, 4));
    const struct question *first = ask_message(d, 1, &page);
    question_tells(first, "a=1 b=1 ");
    uint64_t last = question_done(ask_steps(d, 1, SPACE, 0, change, 3));
    page.u.space.revision = first->answer.revision;
    page.u.space.after = ask_text("b");
    question_tells(ask_message(d, 1, &page), "c=1 d=1 ");
    script_expect(s, question_status(ask_keys(d, 1, SPACE, last + 1)) == ERR_INVALID, "a future revision is read");
    drill_end(d);
}

/* Each node is isolated in turn, including the leader. */
void scenario_space_stale(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    const struct client_message m = {.kind = CLIENT_KEYS,
                                     .u.space = {.name = ask_text(SPACE), .keys.span = SPACE_PREFIX, .stale = true}};
    (void)ask_put(d, 1, SPACE, "a", "1");
    for (uint32_t node = 1; node <= 3; node++) {
        drill_pass(d, 10000);
        const struct question *fresh = ask_message(d, node, &m);
        question_tells(fresh, "a=1 ");
        drill_isolate(d, node, true);
        drill_pass(d, 5000);
        const struct question *old = ask_message(d, node, &m);
        question_tells(old, "a=1 ");
        script_expect(s, fresh->answer.age_ms < 2000 && old->answer.age_ms > 4900, "a stale read has the wrong age");
        drill_isolate(d, node, false);
    }
    drill_end(d);
}

/*
 * Waiters join the lock's queue through different nodes. The lock is used twice, and its space is removed in between.
 */
void scenario_lock_fair(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    uint64_t token = 0, leases[WAITERS];
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < WAITERS; i++) {
            const char who[] = {(char)('0' + i), '\0'};
            struct space_step steps[] = {step_put("line/", who, LEASE_NEW), step_of(SPACE_GRANT, "", 60000)};
            steps[0].kind = SPACE_LINE_UP;
            leases[i] = question_done(ask_steps(d, 1 + i % 3, SPACE, 0, steps, 2));
        }
        for (uint32_t i = 0; i < WAITERS; i++) {
            const struct question *holder = ask_step(d, 1, SPACE, step_of(SPACE_GET, "line/", 1));
            (void)question_done(holder);
            script_expect(s, holder->values[0] == i, "a waiter gets the lock out of turn");
            script_expect(s, holder->created > token, "the token of a lock does not rise");
            token = holder->created;
            (void)question_done(ask_step(d, 2, SPACE, step_of(SPACE_RELEASE, "", leases[i])));
        }
        ask_removal(d, 3, SPACE);
    }
    drill_end(d);
}

static void expect_fenced(struct drill *d, enum client_kind kind, uint8_t lock, uint64_t token, int expected) {
    const struct client_message m = {
        .kind = kind, .u.put = {.name = client_text_of("fenced/file"), .fence = {.lock = {{lock}}, .token = token}}};
    const struct question *q = ask_message(d, 1, &m);
    if (q->talk && kind == CLIENT_PUT) {
        talk_say(q->talk, &(const struct client_message){.kind = CLIENT_END});
    }
    int status = question_status(q);
    script_expect(d->script, status == expected, "%s with token %u returns %s instead of %s", client_kind_name(kind),
                  (unsigned)token, err_name(status), err_name(expected));
}

void scenario_lock_fenced(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    expect_fenced(d, CLIENT_PUT, 1, 10, 0);
    expect_fenced(d, CLIENT_GUARD, 1, 11, 0);
    expect_fenced(d, CLIENT_PUT, 1, 10, ERR_STALE); /* Before the new holder has written anything. */
    expect_fenced(d, CLIENT_RM, 1, 10, ERR_STALE);
    expect_fenced(d, CLIENT_PUT, 2, 99, ERR_IN_USE);
    expect_fenced(d, CLIENT_PUT, 1, 11, 0);
    expect_fenced(d, CLIENT_RM, 1, 12, 0);
    drill_crash(d, 1, SIM_CRASH_POWER);
    drill_set_clock(d, 1, 40 * DAY_MS);
    drill_start(d, 1);
    (void)drill_ready(d, 1, ASK_ANSWER_MS);
    expect_fenced(d, CLIENT_PUT, 1, 11, ERR_STALE);
    expect_fenced(d, CLIENT_PUT, 0, 0, ERR_REFUSED);
    expect_fenced(d, CLIENT_PUT, 0, FENCE_NONE, 0);
    expect_fenced(d, CLIENT_RM, 0, 0, 0);
    drill_end(d);
}
