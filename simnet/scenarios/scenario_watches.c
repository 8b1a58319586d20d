/* Scenarios about watches. asking.c checks that there is no gap between a watch's responses. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/service.h"
#include "simnet/scenarios/asking.h"
#include "simnet/scenarios/scenarios.h"

#define SPACE "drill/watched"
#define PROGRESS_MS 6000 /* An idle watch reports its revision within this time. */
#define CUT_OFF_MS 10000 /* An isolated node's watch reports that within this time. */
#define FILLS 20         /* Transactions of SPACE_STEPS_MAX keys each, for several pages. */

/* Four nodes, so that one of them has no replica. */
struct watching {
    struct drill *d;
    uint32_t leader, follower, outsider;
};

static struct watching begin(struct script *s) {
    struct watching w = {.d = ask_drill(s, 4)};
    uint32_t group = ask_group_of(w.d, SPACE);
    w.leader = drill_leader(w.d, group);
    for (uint32_t node = 1; node <= 4; node++) {
        w.outsider = drill_info(w.d, node, group).here ? w.outsider : node;
    }
    w.follower = drill_other(w.d, w.leader, w.outsider);
    script_arose(s, w.outsider != 0, "a node has no replica");
    return w;
}

static uint64_t put(const struct watching *w, const char *key, const char *value) {
    return ask_put(w->d, w->leader, SPACE, key, value);
}

void scenario_watch_filtered(struct script *s) {
    const struct watching w = begin(s);
    (void)put(&w, "a", "0");
    for (uint32_t node = 1; node <= 4; node++) {
        const struct question *some = ask_watch(w.d, node, SPACE, "a", 0);
        const struct question *none = ask_watch(w.d, node, SPACE, "z", 0);
        question_tells(some, "reset a=0 ");
        uint64_t middle = put(&w, "a", "1");
        (void)put(&w, "a", "2");
        (void)put(&w, "b", "1");
        drill_pass(w.d, 500);
        uint64_t last = put(&w, "a", "0");
        drill_pass(w.d, PROGRESS_MS);
        script_expect(s, none->answer.revision == last && none->answer.age_ms < 1000, "a watch reports no progress");
        question_tells(none, "reset ");
        question_tells(some, "reset a=0 a=1 a=2 a=0 ");
        question_tells(ask_watch(w.d, 1 + node % 4, SPACE, "a", middle), "a=2 a=0 ");
    }
    drill_end(w.d);
}

void scenario_watch_recreated(struct script *s) {
    const struct watching w = begin(s);
    uint64_t old = put(&w, "a", "1");
    const struct question *near = ask_watch(w.d, w.follower, SPACE, "", 0);
    const struct question *far = ask_watch(w.d, w.outsider, SPACE, "", 0);
    question_tells(near, "reset a=1 ");
    question_tells(far, "reset a=1 ");
    ask_removal(w.d, w.leader, SPACE);
    question_tells(near, "reset ");
    question_tells(far, "reset ");
    question_tells(ask_watch(w.d, w.follower, SPACE, "", old), "reset ");
    uint64_t last = put(&w, "b", "1");
    question_tells(near, "reset b=1 ");
    question_tells(far, "reset b=1 ");
    question_tells(ask_watch(w.d, w.follower, SPACE, "", old), "reset b=1 ");
    question_tells(ask_watch(w.d, w.follower, SPACE, "", last + 1), "reset b=1 ");
    drill_pause_one(w.d, w.outsider, 2000); /* It misses the moment at which the space is absent. */
    ask_removal(w.d, w.leader, SPACE);
    (void)put(&w, "c", "1");
    question_tells(far, "reset c=1 ");
    drill_end(w.d);
}

/*
 * The node is isolated a little later in each round. In one of them it already knows that it must reset the watch, but
 * has not yet received the keys.
 */
void scenario_watch_reset_cut(struct script *s) {
    const struct watching w = begin(s);
    uint64_t ahead = put(&w, "a", "1") + 1000;
    drill_far(w.d, w.outsider, true);
    for (uint64_t ms = 100; ms < 700; ms += 200) {
        const struct question *q = ask_watch(w.d, w.outsider, SPACE, "", ahead);
        drill_pass(w.d, ms);
        drill_isolate(w.d, w.outsider, true);
        drill_pass(w.d, CUT_OFF_MS);
        drill_isolate(w.d, w.outsider, false);
        question_tells(q, "reset a=1 ");
    }
    drill_far(w.d, w.outsider, false);
    drill_end(w.d);
}

/* The second watch starts during the isolation, at an earlier revision than the node will next read for the first. */
void scenario_watch_cut_off(struct script *s) {
    const struct watching w = begin(s);
    uint64_t old = put(&w, "a", "1");
    const struct client_message resume = {
        .kind = CLIENT_WATCH,
        .u.space = {.name = ask_text(SPACE), .keys.span = SPACE_PREFIX, .revision = old, .incarnation = old}};
    (void)put(&w, "a", "2");
    const struct question *first = ask_watch(w.d, w.outsider, SPACE, "", old);
    question_tells(first, "a=2 ");
    drill_isolate(w.d, w.outsider, true);
    const struct question *second = ask_message(w.d, w.outsider, &resume);
    (void)put(&w, "a", "3");
    drill_pass(w.d, CUT_OFF_MS);
    script_expect(s, first->status == ERR_UNAVAILABLE, "a watch does not report that its node is isolated");
    script_expect(s, first->answer.age_ms > 3000 && first->answer.age_ms < CUT_OFF_MS + 1000,
                  "a watch reports the wrong age while its node is isolated");
    drill_isolate(w.d, w.outsider, false);
    question_tells(first, "a=2 a=3 ");
    question_tells(second, "a=2 a=3 ");
    drill_end(w.d);
}

void scenario_watch_late_replica(struct script *s) {
    const struct watching w = begin(s);
    question_tells(ask_watch(w.d, w.follower, SPACE, "", put(&w, "a", "1")), "");
    drill_isolate(w.d, w.follower, true);
    const struct question *q = ask_watch(w.d, w.follower, SPACE, "", put(&w, "a", "2"));
    drill_pass(w.d, CUT_OFF_MS);
    script_expect(s, q->status == ERR_UNAVAILABLE, "a watch does not report that its node is isolated");
    (void)put(&w, "a", "3");
    drill_isolate(w.d, w.follower, false);
    question_tells(q, "a=3 ");
    drill_end(w.d);
}

static bool has_answer(const void *ctx) {
    return ((const struct question *)ctx)->answers > 0;
}

/* The changes and the keys fill several pages. The space is recreated in the middle of a listing. */
void scenario_watch_pages(struct script *s) {
    const struct watching w = begin(s);
    char keys[SPACE_STEPS_MAX][24];
    struct space_step steps[SPACE_STEPS_MAX];
    uint64_t first = put(&w, "a", "1");
    for (int fill = 0; fill < FILLS; fill++) {
        for (int i = 0; i < SPACE_STEPS_MAX; i++) {
            (void)snprintf(keys[i], sizeof(keys[i]), "%d/%d", fill, i);
            steps[i] = step_put(keys[i], "1", 0);
        }
        (void)question_done(ask_steps(w.d, w.leader, SPACE, 0, steps, SPACE_STEPS_MAX));
    }
    const struct question *changes = ask_watch(w.d, w.outsider, SPACE, "", first);
    drill_pass(w.d, 2000);
    script_expect(s, changes->rows == FILLS * SPACE_STEPS_MAX, "a watch delivers only part of a revision");
    const struct question *q = ask_watch(w.d, w.outsider, SPACE, "", 0);
    script_arose(s, drill_until(w.d, ASK_ANSWER_MS, has_answer, q) && q->answer.more, "a listing has several pages");
    drill_pause_one(w.d, w.outsider, 2000);
    ask_removal(w.d, w.leader, SPACE);
    (void)put(&w, "b", "1");
    question_tells(q, "reset b=1 ");
    script_expect(s, q->resets == 2, "a later page of a listing looks like the first");
    drill_end(w.d);
}

void scenario_watch_crowd(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    uint64_t lease = ask_lease(d, 1, SPACE, 60000);
    const struct question *last = NULL;
    for (int i = 1; i <= SERVICE_REQUESTS_MAX; i++) {
        last = ask_watch(d, 1, SPACE, "other", lease);
        if (i % 64 == 0) {
            drill_pass(d, 10);
        }
    }
    script_expect(s, question_status(ask_renewal(d, 1, SPACE, lease)) == 0, "watches leave no slot for a renewal");
    script_expect(s, strstr(last->text, "watches, and the limit is") != NULL, "the last watch returns: %s", last->text);
    drill_end(d);
}
