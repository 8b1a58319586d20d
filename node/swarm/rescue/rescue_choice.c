/* Decides from the reports of all members whether a group is stranded, and which survivor inherits it. */
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/swarm/rescue/rescue_internal.h"

/* Raft §5.4.1 */
static bool has_newer_log(const struct survivor *a, const struct survivor *b) {
    if (a->last_term != b->last_term) {
        return a->last_term > b->last_term;
    }
    return a->last > b->last;
}

static bool is_listed(const struct survivor *s) {
    return raft_config_find(&s->config, s->id) != NULL;
}

static bool is_better_heir(const struct survivor *a, const struct survivor *b) {
    if (rescue_era_of(&a->config) != rescue_era_of(&b->config)) {
        return rescue_era_of(&a->config) > rescue_era_of(&b->config);
    }
    if (a->last_term != b->last_term || a->last != b->last) {
        return has_newer_log(a, b);
    }
    if (is_listed(a) != is_listed(b)) {
        return is_listed(a);
    }
    return a->node < b->node;
}

static const struct survivor *find_replica(const struct group_survey *survey, const struct raft_replica *row) {
    for (const struct survivor *s = survey->survivors; s < survey->survivors + survey->count; s++) {
        if (s->node == row->node && s->id == row->id) {
            return s;
        }
    }
    return NULL;
}

struct candidacy {
    const struct group_survey *survey;
    const struct survivor *candidate;
};

static bool would_vote(void *ctx, uint64_t id) {
    const struct candidacy *c = ctx;
    const struct survivor *voter = find_replica(c->survey, raft_config_find(&c->candidate->config, id));
    return voter && !has_newer_log(voter, c->candidate);
}

static bool some_voter_has_state(const struct group_survey *survey, const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        const struct survivor *s = find_replica(survey, &config->replicas[i]);
        if (s && s->has_state && config->replicas[i].flags != RAFT_LEARNER) {
            return true;
        }
    }
    return false;
}

/* A learner never campaigns, and a leader is of no use if no voter can serve. */
static bool can_win(const struct group_survey *survey, const struct survivor *s) {
    const struct raft_replica *own = raft_config_find(&s->config, s->id);
    if (!some_voter_has_state(survey, &s->config) || (own && own->flags == RAFT_LEARNER)) {
        return false;
    }
    return raft_config_quorum(&s->config, would_vote, &(struct candidacy){survey, s});
}

struct group_survey rescue_survey(uint32_t group, const struct survivor *survivors, uint32_t count) {
    struct group_survey survey = {.group = group, .fate = FATE_STRANDED, .survivors = survivors, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        const struct survivor *s = &survivors[i];
        if (s->has_state && (!survey.newest || is_better_heir(s, survey.newest))) {
            survey.newest = s;
        }
        if (can_win(&survey, s)) {
            survey.fate = FATE_ELECTS;
        } else if (s->is_changing && survey.fate == FATE_STRANDED) {
            survey.fate = FATE_UNDECIDED;
        }
    }
    return survey;
}

/* A survivor without a state is left out, because it may have committed entries that the heir lacks. */
struct rescue_order rescue_order_for(const struct group_survey *survey) {
    const struct survivor *heir = survey->newest;
    struct rescue_order order = {.group = survey->group};
    CHECK(survey->fate == FATE_STRANDED);
    for (uint32_t i = 0; i < survey->count; i++) {
        order.term = MAX(order.term, survey->survivors[i].term);
    }
    if (!heir) {
        return order;
    }
    order.id = heir->id;
    order.last_term = heir->last_term;
    order.last = heir->last;
    if (!is_listed(heir)) {
        return order; /* The others would refuse the messages of a removed replica. */
    }
    for (uint32_t i = 0; i < heir->config.count; i++) {
        const struct survivor *s = find_replica(survey, &heir->config.replicas[i]);
        if (s && s != heir && s->has_state) {
            order.learners[order.learner_count++] = s->node;
        }
    }
    return order;
}
