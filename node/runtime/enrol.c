/*
 * An empty node with a swarm secret. It sends a request to each listed peer in turn, round after round, until it gets a
 * ticket or may found the swarm. ENROLMENT.md gives the rules and their reasons.
 *
 *   any node:        SEEK ────────────────────────────a member responds──▶ record the swarm ──▶ join
 *   the first peer:  PROPOSE ──all agree──▶ COMMIT ──all have recorded───▶ record itself ─────▶ found
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "dht/ring.h"
#include "node/base/container.h"
#include "node/runtime/bootstrap.h"
#include "node/runtime/enrol_internal.h"

#define ENROL_PAUSE_MS 1000 /* between rounds */
#define ENROL_REPLICAS 3

static const struct slice AGREEMENT_KEY = {.bytes = (const uint8_t *)"founder", .size = 7};

struct enrol {
    struct node *node;
    struct enrol_config config; /* with sorted peers, and without the secret */
    struct digest plan;
    struct enrol_links links;
    struct {
        bool exists;
        uint8_t with[32]; /* the id of a founder, or of the swarm that this node has begun to join */
        struct disk_op op;
        void (*recorded)(struct enrol *e); /* NULL unless a write is pending */
        struct enrol_link *requester;
    } agreement;
    struct {
        enum enrol_step step;
        uint32_t peer; /* the index of the current one */
        bool unanimous;
        struct timer next;
    } round;
    struct digest logged[ENROL_PEERS_MAX]; /* of the last reason that was logged for each peer */
    struct report join_report;
    struct founding *founding;
};

static bool is_own(const struct enrol *e, uint32_t peer) {
    return !e->node->watched && strcmp(e->config.peers[peer], e->node->own.addr) == 0;
}

/* ---- the agreement ----------------------------------------------------------------------------------------------- */

/* A corrupt row counts as an agreement with an unknown node, so that this node cannot agree to a second founder. */
int enrol_load(struct txn *txn, struct enrol *e) {
    struct slice value;
    int rc = txn_get(txn, TABLE_LOCAL, AGREEMENT_KEY, &value);
    e->agreement.exists = rc != ERR_NOT_FOUND;
    if (rc == 0 && value.size == sizeof(e->agreement.with)) {
        memcpy(e->agreement.with, value.bytes, value.size);
    }
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    return rc;
}

static bool has_agreed_with(const struct enrol *e, const uint8_t id[32]) {
    return e->agreement.exists && memcmp(e->agreement.with, id, sizeof(e->agreement.with)) == 0;
}

static bool may_agree_with(const struct enrol *e, const uint8_t founder[32]) {
    return !e->agreement.exists || has_agreed_with(e, founder);
}

static int agreement_run(struct txn *txn, struct disk_op *op) {
    const struct enrol *e = CONTAINER(op, struct enrol, agreement.op);
    return txn_put(txn, TABLE_LOCAL, AGREEMENT_KEY, (struct slice){e->agreement.with, sizeof(e->agreement.with)});
}

static void agreement_durable(struct disk_op *op, int status) {
    struct enrol *e = CONTAINER(op, struct enrol, agreement.op);
    void (*recorded)(struct enrol * e) = e->agreement.recorded;
    CHECK(status == 0);
    e->agreement.recorded = NULL;
    if (e->node->state != NODE_STOPPED) {
        recorded(e);
    }
}

static void agreement_record(struct enrol *e, const uint8_t with[32], void (*recorded)(struct enrol *e)) {
    CHECK(!e->agreement.recorded);
    e->agreement.exists = true;
    memcpy(e->agreement.with, with, sizeof(e->agreement.with));
    e->agreement.recorded = recorded;
    e->agreement.op = (struct disk_op){.run = agreement_run, .done = agreement_durable};
    disk_write(e->node->params.disk, DISK_LOG, &e->agreement.op);
}

/* ---- serving the other nodes ------------------------------------------------------------------------------------- */

static void confirm_agreement(struct enrol *e) {
    enrol_respond(e->agreement.requester, ENROL_AGREED, "");
}

/* Returns NULL if this empty node agrees that the sender founds the swarm. */
static const char *objection(const struct enrol *e, const struct enrol_request *request) {
    if (e->node->state != NODE_ENROLLING || e->agreement.recorded) {
        return "it is starting";
    }
    if (memcmp(request->plan, e->plan.bytes, sizeof(request->plan)) != 0) {
        return "it is empty too, and has a different --peers or --expect";
    }
    if (strcmp(request->to, e->node->own.addr) != 0) {
        return "the node there has another entry of --peers as its address, or none";
    }
    if (request->step == ENROL_SEEK || is_own(e, 0)) {
        return "it is empty too";
    }
    if (!may_agree_with(e, request->id)) {
        return "it has agreed to an earlier swarm, so no second one is founded. If all members of that swarm are lost, "
               "stop all nodes and empty their directories";
    }
    return NULL;
}

void enrol_serve(struct enrol_link *link) {
    struct enrol *e = CONTAINER(link->links, struct enrol, links);
    const char *why = objection(e, &link->request);
    if (link->request.step == ENROL_IDENTIFY) {
        enrol_respond(link, ENROL_WAIT, "");
    } else if (e->node->state == NODE_RUNNING && e->config.expect == 1 && e->config.peer_count == 1) {
        /* If it lost its volume, it would found a second swarm without asking any other member (I11). */
        enrol_respond(link, ENROL_WAIT, "its --peers lists only itself; restart it with the list of all nodes");
    } else if (e->node->state == NODE_RUNNING) {
        enrol_admit(link);
    } else if (why) {
        enrol_respond(link, ENROL_WAIT, why);
    } else if (link->request.step == ENROL_COMMIT) {
        e->agreement.requester = link;
        agreement_record(e, link->request.id, confirm_agreement);
    } else {
        enrol_respond(link, ENROL_AGREED, "");
    }
}

/* ---- rounds ------------------------------------------------------------------------------------------------------ */

static bool is_listed(const struct enrol *e) {
    for (uint32_t i = 0; i < e->config.peer_count; i++) {
        if (is_own(e, i)) {
            return true;
        }
    }
    return false;
}

static bool may_found(const struct enrol *e) {
    return e->config.expect == e->config.peer_count && is_own(e, 0) && may_agree_with(e, e->node->identity.public_key);
}

static void round_continue(struct enrol *e, uint64_t after_ms) {
    timer_start(&e->node->timers, &e->round.next, clock_now_ms(e->node->params.clock) + after_ms);
}

static void round_begin(struct enrol *e, enum enrol_step step, uint64_t after_ms) {
    e->round.step = step;
    e->round.peer = 0;
    e->round.unanimous = true;
    round_continue(e, after_ms);
}

static void peer_agreed(struct enrol *e) {
    e->round.peer++;
    round_continue(e, 0);
}

/* Continues with the next peer. The rounds repeat without end, so a peer's reason is logged only when it changes. */
static void peer_failed(struct enrol *e, const char *why) {
    struct digest reason;
    digest_of(why, strlen(why), &reason);
    if (!digest_equal(&reason, &e->logged[e->round.peer])) {
        e->logged[e->round.peer] = reason;
        log_event(e->node->params.log, LOG_NODE, NULL, "waiting for %s: %s", e->config.peers[e->round.peer], why);
    }
    e->round.unanimous = false;
    e->round.peer++;
    round_continue(e, 0);
}

/* ---- joining ----------------------------------------------------------------------------------------------------- */

static void join_failed(void *ctx, int status, const char *message) {
    struct enrol *e = ctx;
    const bool is_permanent =
        status == ERR_REFUSED || status == ERR_EXISTS || status == ERR_VERSION || status == ERR_FULL;
    if (is_permanent) {
        report_failed(&e->node->report, status, "%s", message); /* another ticket would not help */
    } else {
        e->node->state = NODE_ENROLLING;
        peer_failed(e, message);
    }
}

static void join_swarm(struct enrol *e) {
    e->join_report = (struct report){.failed = join_failed, .ctx = e};
    join_begin(e->node, &e->join_report);
}

static void take_ticket(struct enrol *e, const char *text) {
    struct node *n = e->node;
    if (has_agreed_with(e, n->identity.public_key)) {
        report_failed(&n->report, ERR_REFUSED,
                      "this directory holds an interrupted founding, but %s belongs to a swarm; empty the directory to "
                      "join that swarm",
                      e->config.peers[e->round.peer]);
        return;
    }
    if (e->agreement.recorded) {
        peer_failed(e, "its ticket cannot be used");
        return;
    }
    if (ticket_decode(text, strlen(text), &n->ticket) != 0) {
        peer_failed(e, "its ticket cannot be used");
        return;
    }
    agreement_record(e, n->ticket.swarm, join_swarm);
}

/* ---- founding ---------------------------------------------------------------------------------------------------- */

static void swarm_founded(void *ctx, int status, const uint8_t swarm[FOUND_SWARM_SIZE]) {
    struct enrol *e = ctx;
    (void)swarm;
    if (status != 0) {
        report_error(&e->node->report, status, "cannot found the swarm");
        return;
    }
    log_event(e->node->params.log, LOG_NODE, NULL, "founded a swarm, with the agreement of all listed nodes");
    boot_load(e->node);
}

static void found_swarm(struct enrol *e) {
    struct node *n = e->node;
    unsigned bits = RING_BITS_DEFAULT;
    if (n->params.arcs != 0) {
        bits = (unsigned)__builtin_ctz(n->params.arcs);
    }
    const struct bootstrap_params params = {.disk = n->params.disk,
                                            .handles_disk_failure = true,
                                            .random = n->params.random,
                                            .identity = &n->identity,
                                            .bits = bits,
                                            .replicas = n->params.replicas ? n->params.replicas : ENROL_REPLICAS,
                                            .done = swarm_founded,
                                            .ctx = e};
    n->state = NODE_LOADING;
    int rc = bootstrap_new(&params, &e->founding);
    if (rc != 0) {
        swarm_founded(e, rc, NULL);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void peer_responded(void *ctx, int status, const struct enrol_response *response) {
    struct enrol *e = ctx;
    if (status == ERR_AUTH) {
        peer_failed(e, "it has a different swarm secret or none, or is starting");
    } else if (status != 0) {
        peer_failed(e, "it is unreachable, or its name does not resolve");
    } else if (response->outcome == ENROL_TICKET) {
        take_ticket(e, response->text);
    } else if (response->outcome == ENROL_AGREED) {
        peer_agreed(e);
    } else {
        peer_failed(e, response->text);
    }
}

static void send_request(struct enrol *e) {
    const struct node *n = e->node;
    struct enrol_request request = {.step = e->round.step};
    memcpy(request.id, n->identity.public_key, sizeof(request.id));
    memcpy(request.to, e->config.peers[e->round.peer], sizeof(request.to));
    memcpy(request.plan, e->plan.bytes, sizeof(request.plan));
    if (is_listed(e)) {
        memcpy(request.from, n->own.addr, sizeof(request.from));
    }
    int rc = enrol_call(&e->links, &request, peer_responded, e);
    if (rc != 0) {
        peer_responded(e, rc, NULL);
    }
}

/* Contacts the next peer of the round. After the last one, decides the next round, or founds the swarm. */
static void round_fire(struct timer *timer) {
    struct enrol *e = CONTAINER(timer, struct enrol, round.next);
    if (e->round.peer < e->config.peer_count && is_own(e, e->round.peer)) {
        peer_agreed(e);
    } else if (e->round.peer < e->config.peer_count) {
        send_request(e);
    } else if (!may_found(e)) {
        round_begin(e, ENROL_SEEK, ENROL_PAUSE_MS);
    } else if (!e->round.unanimous) {
        round_begin(e, ENROL_PROPOSE, ENROL_PAUSE_MS);
    } else if (e->round.step != ENROL_COMMIT) {
        round_begin(e, ENROL_COMMIT, 0);
    } else {
        agreement_record(e, e->node->identity.public_key, found_swarm);
    }
}

/* Returns NULL if this node can take part in a founding. */
static const char *why_only_joins(const struct enrol *e) {
    if (!is_listed(e)) {
        return "no entry of --peers matches its --name, host name or --advertise";
    }
    if (e->config.expect != e->config.peer_count) {
        return "--expect is missing, or is not the number of --peers";
    }
    if (!is_own(e, 0) || may_found(e)) {
        return NULL;
    }
    return "it has begun to join one before";
}

static void log_intent(const struct enrol *e) {
    struct log *log = e->node->params.log;
    const char *only_joins = why_only_joins(e);
    if (only_joins) {
        log_event(log, LOG_NODE, NULL, "this node is empty, and can only join an existing swarm: %s", only_joins);
    } else {
        log_event(log, LOG_NODE, NULL,
                  "this node is empty: it joins the swarm of its peers, or %s founds one when all %" PRIu32
                  " nodes are running and empty",
                  e->config.peers[0], e->config.expect);
    }
}

void enrol_begin(struct enrol *e) {
    e->node->state = NODE_ENROLLING;
    log_intent(e);
    round_begin(e, may_found(e) ? ENROL_PROPOSE : ENROL_SEEK, 0);
}

/* ---- lifecycle --------------------------------------------------------------------------------------------------- */

void enrol_add_seeds(const struct enrol *e) {
    for (uint32_t i = 0; i < e->config.peer_count && i < PEERS_ADDRS; i++) {
        if (!is_own(e, i)) {
            peers_add_seed(e->node->peers, e->config.peers[i]);
        }
    }
}

struct enrol_links *enrol_links_of(struct enrol *e) {
    return &e->links;
}

static int compare_addresses(const void *a, const void *b) {
    return strcmp(a, b);
}

static void digest_plan(const struct enrol_config *config, struct digest *out) {
    uint8_t expect[4];
    struct digest_part parts[1 + ENROL_PEERS_MAX] = {{expect, sizeof(expect)}};
    put_u32(expect, config->expect);
    for (uint32_t i = 0; i < config->peer_count; i++) {
        parts[1 + i] = (struct digest_part){config->peers[i], strlen(config->peers[i])};
    }
    digest_of_parts(parts, 1 + config->peer_count, out);
}

int enrol_new(struct node *n, const struct enrol_config *config, struct enrol **ret_enrol) {
    CHECK(config->peer_count > 0 && config->peer_count <= ENROL_PEERS_MAX);
    struct enrol *e = calloc(1, sizeof(*e));
    if (!e) {
        return ERR_NOMEM;
    }

    e->node = n;
    e->round.next.fire = round_fire;
    e->config = *config;
    explicit_bzero(e->config.secret, sizeof(e->config.secret));
    qsort(e->config.peers, e->config.peer_count, sizeof(e->config.peers[0]), compare_addresses);
    digest_plan(&e->config, &e->plan);
    int rc = enrol_links_init(&e->links, n, config->secret);
    if (rc != 0) {
        enrol_free(e);
        return rc;
    }
    *ret_enrol = e;
    return 0;
}

void enrol_stop(struct enrol *e) {
    if (e && e->founding) {
        bootstrap_stop(e->founding);
    }
}

void enrol_free(struct enrol *e) {
    if (e) {
        enrol_links_release(&e->links);
        bootstrap_free(e->founding);
        free(e);
    }
}
