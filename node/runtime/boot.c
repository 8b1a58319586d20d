/* Startup: loads and checks the disk, and then joins a swarm or starts serving. bootstrap.c creates a new swarm. */
#include <stdio.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/runtime/enrol_internal.h"
#include "node/store/store_report.h"

/* ---- serving ---------------------------------------------------------------------------------------------------- */

/* The cause of a listen error, worded for the operator. */
static const char *listen_reason(int rc) {
    switch (rc) {
    case ERR_INVALID:
        return "not an address of this machine";
    case ERR_REFUSED:
        return "permission denied";
    default:
        return err_text(rc);
    }
}

/* node/peers accepts no connection before it knows a swarm. */
static void accept_peer(void *ctx, struct net_conn *c) {
    struct node *n = ctx;
    if (n->enrol && (n->state == NODE_LOADING || n->state == NODE_ENROLLING)) {
        enrol_links_accept(enrol_links_of(n->enrol), c);
    } else {
        peers_accepted(n->peers, c);
    }
}

/* Until the node serves, the connection gets no owner and is closed. */
static void accept_client(void *ctx, struct net_conn *c) {
    struct node *n = ctx;
    if (n->local_server) {
        local_server_accepted(n->local_server, c);
    }
}

/* If no interface has an address, use the one in the member table, or loopback. The periodic check updates it later. */
static void find_address(struct node *n, const char *bound, const struct member *self) {
    if (net_address(n->params.net, false, n->own.addr, sizeof(n->own.addr)) == 0) {
        return;
    }
    if (self) {
        memcpy(n->own.addr, self->addr, sizeof(n->own.addr));
    } else {
        (void)snprintf(n->own.addr, sizeof(n->own.addr), "127.0.0.1%s", strrchr(bound, ':'));
    }
}

static int open_listeners(struct node *n, const struct member *self) {
    char bound[MEMBER_ADDR_SIZE];
    if (n->listening) {
        return 0;
    }
    n->listening = true;
    int rc = net_listen(n->params.net, NET_PEER, n->listen, accept_peer, n, bound, sizeof(bound));
    if (rc) {
        report_failed(&n->report, rc, "cannot listen on %s: %s; choose another address with --listen", n->listen,
                      listen_reason(rc));
        return rc;
    }
    if (n->watched) {
        find_address(n, bound, self);
    }
    rc = net_listen(n->params.net, NET_LOCAL, n->local, accept_client, n, NULL, 0);
    if (rc) {
        report_failed(&n->report, rc, "cannot listen on %s: %s", n->local, err_text(rc));
    }
    return rc;
}

/* The node is ready once the member table has its row. A sole member, such as a founder, must also lead every arc. */
void boot_check_ready(void *node) {
    struct node *n = node;
    if (n->ready || n->state != NODE_RUNNING || !roster_has_us(n->roster)) {
        return;
    }
    if (members_count(roster_members(n->roster)) == 1 && groups_leading(n->groups) + 1 < groups_count(n->groups)) {
        return;
    }
    n->ready = true;
    struct node_ready info = {.node = n->swarm.self,
                              .addr = n->own.addr,
                              .arcs = groups_count(n->groups) - 1,
                              .replicas =
                                  members_replicas(roster_members(n->roster), n->swarm.settings.replicas).count};
    memcpy(info.swarm, n->swarm.settings.swarm, sizeof(info.swarm));
    log_event(n->params.log, LOG_NODE, LOG_FIELDS({"node", info.node}), "node %u is serving at %s", (unsigned)info.node,
              info.addr);
    n->params.ready(n->params.ctx, &info);
}

static void on_started(void *ctx, int status) {
    struct node *n = ctx;
    if (status) {
        report_failed(&n->report, status, "cannot load the groups: %s", err_text(status));
        return;
    }
    rescue_start_done(n);
    const struct service_params params = {.clock = n->params.clock,
                                          .timers = &n->timers,
                                          .disk = n->params.disk,
                                          .net = n->params.net,
                                          .tuning = n->params.tuning.service,
                                          .metrics = &n->metrics,
                                          .log = n->params.log,
                                          .measure = measure,
                                          .ctx = n,
                                          .chunks = n->chunks,
                                          .files = n->files,
                                          .fs = n->fs,
                                          .spaces = n->spaces,
                                          .txns = n->txns,
                                          .groups = n->groups,
                                          .roster = n->roster,
                                          .peers = n->peers,
                                          .identity = &n->identity,
                                          .started_ms = clock_wall_ms(n->params.clock)};
    int rc = service_new(&params, &n->service);
    rc = rc ? rc : local_server_new(n->service, n->params.clock, n->params.clients_max, &n->local_server);
    const struct remote_params remote = {.service = n->service,
                                         .random = n->params.random,
                                         .identity = &n->identity,
                                         .aesgcm = n->params.aesgcm,
                                         .conns_max = n->params.remote_max};
    rc = rc ? rc : remote_server_new(&remote, &n->remote_server);
    if (rc) {
        report_failed(&n->report, rc, "cannot serve clients: %s", err_text(rc));
        return;
    }
    files_watch_storing(n->files, service_stored, n->service);
    service_load_bandwidth(service_node(n->service));
    n->state = NODE_RUNNING;
    chunks_start(n->chunks);
    roster_run(n->roster);
    periodic_check_start(n);
    boot_check_ready(n);
}

static bool option_matches(struct node *n, const char *name, uint32_t given, uint32_t actual, const char *why) {
    if (given == 0 || given == actual) {
        return true;
    }
    report_failed(&n->report, ERR_REFUSED,
                  "--%s %" PRIu32 " does not match the swarm, which was founded with --%s %" PRIu32
                  "; %s, so start the node without this option",
                  name, given, name, actual, why);
    return false;
}

/* An option that was right when it was written into a unit file must not keep the node down after a change. */
static bool replicas_match(struct node *n) {
    struct replica_setting setting = members_replicas(roster_members(n->roster), n->swarm.settings.replicas);
    if (setting.epoch == 0) {
        return option_matches(n, "replicas", n->params.replicas, setting.count,
                              "only 'shoal set swarm replicas=N' changes the number");
    }
    if (n->params.replicas != 0 && n->params.replicas != setting.count) {
        log_event_as(n->params.log, LOG_NODE, LOG_WARNING, NULL,
                     "ignoring --replicas %" PRIu32 ": the swarm's replica count was changed to %" PRIu32,
                     n->params.replicas, setting.count);
    }
    return true;
}

void boot_start(void *node) {
    struct node *n = node;
    ticket_release(&n->ticket); /* wipe it: it may still admit other nodes, and is no longer needed */
    if (!option_matches(n, "arcs", n->params.arcs, 1u << n->swarm.settings.bits, "the number cannot be changed") ||
        !replicas_match(n)) {
        return;
    }
    int rc = roster_start(n->roster, &n->swarm, &n->own);
    if (rc) {
        report_failed(&n->report, rc, "cannot place the groups: %s", err_text(rc));
        return;
    }
    if (n->enrol) {
        enrol_add_seeds(n->enrol);
    }
    for (size_t i = 0; i < PEERS_ADDRS && n->seeds[i][0] != '\0'; i++) {
        peers_add_seed(n->peers, n->seeds[i]);
    }
    n->state = NODE_STARTING;
    rescue_start_begin(n);
    groups_start(n->groups, n->swarm.settings.bits, n->swarm.self, on_started, n);
}

/* ---- loading the disk -------------------------------------------------------------------------------------------- */

/* Reads the log first, and then the rows of the other environments. */
struct boot_load {
    struct disk_op op;
    struct node *node;
    struct swarm_row row;
    bool found;
    bool lost; /* the log may have lost the swarm row, so use the copy in another environment */
    bool state_empty;
    enum disk_env env;
    struct part_row parts[DISK_ENVS];
};

/*
 * The directory is now complete. The `joined` callback finalizes the key file before the node votes or acknowledges
 * anything.
 */
static void boot_whole(struct node *n) {
    int rc = n->params.begin == NODE_JOIN && n->params.joined ? n->params.joined(n->params.ctx) : 0;
    if (rc) {
        report_failed(&n->report, rc, "cannot rename the key file to 'identity': %s", err_text(rc));
        return;
    }
    roster_begin(n->roster);
}

void boot_admitted(void *node, const struct swarm_row *swarm) {
    struct node *n = node;
    n->swarm = *swarm;
    generation_first(n, boot_whole);
}

/*
 * Checks that the parts belong together. Only the member table can show that a key which matches the stores is not that
 * of the member whose number they record.
 */
static bool boot_fits(struct node *n, const struct boot_load *l) {
    char why[PARTS_WHY_MAX];
    const struct member *self = members_find(roster_members(n->roster), l->row.self);
    enum parts_fit fit = parts_belong(l->parts, n->identity.public_key, why);
    if (fit != PARTS_MISFIT && self && memcmp(self->id, n->identity.public_key, sizeof(self->id)) != 0) {
        (void)snprintf(why, sizeof(why),
                       "the file 'identity' is not the key of member %u, which this directory belongs to; restore the "
                       "original key file",
                       (unsigned)l->row.self);
        fit = PARTS_MISFIT;
    }
    if (fit == PARTS_MISFIT) {
        report_failed(&n->report, ERR_REFUSED, "%s", why);
        return false;
    }
    if (fit == PARTS_FIT_CHUNKLESS) {
        log_event(n->params.log, LOG_DISK, NULL,
                  "chunks/ %s; this node fetches its chunks from other nodes, and its arcs count as under-replicated "
                  "until then",
                  l->parts[DISK_CHUNKS].found ? "is from another copy of this directory"
                                              : "was missing and has been recreated");
        chunks_distrust(n->chunks);
        n->chunks_unverified = true;
    }
    return true;
}

/*
 * Chooses between joining and starting, from the disk's content and params.begin. An empty disk alone starts nothing.
 */
static void boot_decided(struct node *n, const struct boot_load *l) {
    const struct swarm_row *row = l->found ? &l->row : NULL;
    const struct member *self = row ? members_find(roster_members(n->roster), row->self) : NULL;
    if (!row && n->params.begin == NODE_START) {
        report_failed(&n->report, ERR_NOT_FOUND,
                      "the data directory holds no node; found a swarm with 'shoal init', or join one with --join");
    } else if (row && n->params.join && memcmp(n->ticket.swarm, row->settings.swarm, SWARM_ID_SIZE) != 0) {
        report_failed(&n->report, ERR_EXISTS,
                      "this directory and the ticket belong to different swarms; start without the ticket, or join "
                      "with an empty directory");
    } else if ((row && !boot_fits(n, l)) || open_listeners(n, self)) {
        return;
    } else if (!row && n->params.join) {
        join_begin(n, &n->report);
    } else if (!row) {
        enrol_begin(n->enrol, boot_load);
    } else {
        n->swarm = *row;
        if (n->params.join) {
            roster_offer_ticket(n->roster, &n->ticket);
        }
        generation_advance(n, &l->parts[DISK_LOG], boot_whole);
    }
}

/*
 * If corruption has destroyed an environment's part row, take it from `reference` instead of treating the environment
 * as foreign. The remaining rows are this node's, and the missing ones are fetched (node/swarm/incarnations.c).
 */
static void vouch_for_corrupt(struct boot_load *l, enum disk_env env, enum disk_env reference) {
    const struct store_report *r = disk_report(l->node->params.disk, env);
    const struct part_row *other = &l->parts[reference];
    bool lossy = r->copied || r->emptied || r->range_count > 0 || r->more || r->last_record > 0;
    if (!l->parts[env].found && other->found && lossy) {
        l->parts[env] = *other;
        l->parts[env].turn = 0;
    }
}

/* No other node could rebuild a state that is lost entirely, and a start would make the original unfit to restore. */
static bool state_irreplaceable(const struct boot_load *l) {
    const struct members *table = roster_members(l->node->roster);
    size_t remaining = 0;
    for (size_t i = 0; i < members_count(table); i++) {
        remaining += members_at(table, i)->state != MEMBER_GONE;
    }
    return l->state_empty && l->found &&
           (remaining == 1 || members_replicas(table, l->row.settings.replicas).count == 1);
}

static void load_finish(struct boot_load *l) {
    struct node *n = l->node;
    const struct store_report *log = disk_report(n->params.disk, DISK_LOG);
    if (!state_irreplaceable(l)) {
        vouch_for_corrupt(l, DISK_META, DISK_LOG);
    }
    vouch_for_corrupt(l, DISK_LOG, DISK_META);
    if (log->last_record > 0) {
        parts_without_log(l->parts);
    }
    roster_loaded(n->roster);
    const struct member *self = l->found ? members_find(roster_members(n->roster), l->row.self) : NULL;
    if (self && self->state == MEMBER_GONE) {
        report_left(&n->report);
    } else if (!l->found && log->last_record > 0) {
        report_failed(&n->report, ERR_DAMAGED,
                      "%s; this node's membership record is lost too. Join again with an empty directory and a new "
                      "ticket, then run 'shoal remove' on the old member",
                      log->text);
    } else {
        boot_decided(n, l);
    }
    free(l);
}

static int load_state(struct txn *t, struct boot_load *l) {
    struct slice key, value;
    l->state_empty = true;
    for (enum txn_table table = 0; table < TABLE_COUNT && l->state_empty; table++) {
        l->state_empty = txn_seek(t, table, (struct slice){0}, &key, &value) == ERR_NOT_FOUND;
    }
    return roster_load_spare(t, l->node->roster);
}

static int load_run(struct txn *t, struct disk_op *op) {
    struct boot_load *l = (struct boot_load *)op;
    int rc = part_row_get(t, &l->parts[l->env]);
    if (!rc && !l->found && (l->env == DISK_LOG || l->lost)) {
        rc = swarm_row_get(t, &l->row);
        rc = rc == 0 && l->row.settings.protocol > l->node->params.tuning.members.protocol_newest ? ERR_VERSION : rc;
        l->found = rc == 0;
        l->lost = l->lost || rc == ERR_DAMAGED;
        rc = rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
    }
    if (!rc && l->env == DISK_LOG && l->node->enrol) {
        rc = enrol_load(t, l->node->enrol);
    }
    if (!rc && l->env == DISK_META) {
        return load_state(t, l);
    }
    if (rc || l->env != DISK_LOG || (!l->found && !l->lost)) {
        return rc;
    }
    rc = rescue_row_get(t, &l->node->rescued);
    if (l->node->rescued.found) {
        roster_trust_table(l->node->roster);
    }
    return rc ? rc : roster_load(t, l->node->roster);
}

static void load_done(struct disk_op *op, int status) {
    struct boot_load *l = (struct boot_load *)op;
    struct node *n = l->node;
    if (n->state == NODE_STOPPED || status) {
        if (status == ERR_VERSION && l->row.settings.protocol != 0) {
            report_failed(&n->report, status,
                          "this directory is intact, but its swarm was upgraded to protocol version %" PRIu32
                          " and this program supports only up to %" PRIu32 "; install the swarm's release",
                          l->row.settings.protocol, n->params.tuning.members.protocol_newest);
        } else if (status) {
            report_failed(&n->report, status, "cannot read %s/: %s", parts_env_name(l->env), err_text(status));
        }
        free(l);
    } else if (++l->env < DISK_ENVS) {
        l->op = (struct disk_op){.run = load_run, .done = load_done};
        disk_read(n->params.disk, l->env, &l->op);
    } else {
        load_finish(l);
    }
}

void boot_load(struct node *n) {
    struct boot_load *l = calloc(1, sizeof(*l));
    CHECK(l);
    _Static_assert(DISK_LOG == 0, "the log is read first");
    l->op.run = load_run;
    l->op.done = load_done;
    l->node = n;
    l->lost = disk_report(n->params.disk, DISK_LOG)->last_record > 0;
    n->state = NODE_LOADING;
    disk_read(n->params.disk, DISK_LOG, &l->op);
}
