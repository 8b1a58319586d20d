/* Startup: loads and checks the disk, and then joins a swarm or starts serving. bootstrap.c creates a new swarm.
 *
 *   boot_load -> load_done, once for each environment -> state_surveyed, if it is corrupt -> load_finish, and then:
 *     a member:       boot_member -> generation_advance -> directory_complete
 *     an empty disk:  boot_empty -> join or enrol -> boot_admitted -> generation_first -> directory_complete
 *   directory_complete -> roster_begin -> boot_start -> groups_started -> boot_check_ready */
#include <stdio.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/remedy.h"
#include "node/groups/storage/stopped.h"
#include "node/runtime/enrol_internal.h"
#include "node/store/repair/store_report.h"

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

/* node/peers accepts no connection before it knows a swarm, so until then the enrolment takes them. */
static void accept_peer(void *ctx, struct net_conn *conn) {
    struct node *n = ctx;
    if (n->enrol && (n->state == NODE_LOADING || n->state == NODE_ENROLLING)) {
        enrol_links_accept(enrol_links_of(n->enrol), conn);
    } else {
        peers_accepted(n->peers, conn);
    }
}

static void accept_client(void *ctx, struct net_conn *conn) {
    struct node *n = ctx;
    local_server_accepted(n->local_server, conn);
}

/* If no interface has an address, use the one in the member table, or loopback. The periodic check updates it later. */
static void find_address(struct node *n, const char *bound, const struct member *self) {
    const bool is_verified = self && members_count(roster_members(n->roster)) > 1;
    if (own_address_start(&n->address, n->peers, is_verified ? self->addr : NULL, n->own.addr)) {
        return;
    }
    if (self) {
        memcpy(n->own.addr, self->addr, sizeof(n->own.addr));
    } else {
        (void)snprintf(n->own.addr, sizeof(n->own.addr), "127.0.0.1%s", strrchr(bound, ':'));
    }
}

static int listen_for_peers(struct node *n, const struct member *self) {
    char bound[MEMBER_ADDR_SIZE];
    if (n->listening) {
        return 0;
    }
    n->listening = true;
    int rc = net_listen(n->params.net, NET_PEER, n->listen, accept_peer, n, bound, sizeof(bound));
    if (rc != 0) {
        report_failed(&n->report, rc, "cannot listen on %s: %s; choose another address with --listen", n->listen,
                      listen_reason(rc));
        return rc;
    }

    if (n->watched) {
        find_address(n, bound, self);
    } else {
        own_address_start_named(&n->address, n->peers);
    }
    return 0;
}

/* The socket exists only once the node serves, because a client takes a node that closes its new connections for
 * release 0.1.0. */
static int listen_for_clients(struct node *n) {
    CHECK(n->local_server);
    const int rc = net_listen(n->params.net, NET_LOCAL, n->local, accept_client, n, NULL, 0);
    if (rc != 0) {
        report_failed(&n->report, rc,
                      "cannot listen on %s: %s; move any other file of that name away, and start the node again",
                      n->local, err_text(rc));
    }
    return rc;
}

/* The node is ready once the member table has its row. A sole member, such as a founder, must also lead every arc. */
void boot_check_ready(void *node) {
    struct node *n = node;
    if (n->ready || n->state != NODE_RUNNING || !roster_has_us(n->roster)) {
        return;
    }
    const bool is_sole_member = members_count(roster_members(n->roster)) == 1;
    /* groups_count includes the root group, while groups_leading counts only arcs. */
    if (is_sole_member && groups_leading(n->groups) + 1 < groups_count(n->groups)) {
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

static int create_servers(struct node *n) {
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
    TRY(service_new(&params, &n->service));
    TRY(local_server_new(n->service, n->params.clock, n->params.clients_max, &n->local_server));

    const struct remote_params remote = {.service = n->service,
                                         .random = n->params.random,
                                         .identity = &n->identity,
                                         .aesgcm = n->params.aesgcm,
                                         .conns_max = n->params.remote_max};
    return remote_server_new(&remote, &n->remote_server);
}

static void groups_started(void *ctx, int status) {
    struct node *n = ctx;
    if (status != 0) {
        report_error(&n->report, status, "cannot load the groups");
        return;
    }
    journal_loss_start(n);
    rescue_start_done(n);
    int rc = create_servers(n);
    if (rc != 0) {
        report_error(&n->report, rc, "cannot serve clients");
        return;
    }
    if (listen_for_clients(n) != 0) {
        return;
    }

    files_watch_storing(n->files, service_stored, n->service);
    service_load_bandwidth(service_node(n->service));
    n->state = NODE_RUNNING;
    chunks_start(n->chunks);
    roster_run(n->roster);
    chunks_review_role(n->chunks);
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

/* A differing --replicas stops the start only if the swarm's count was never changed. After a change it only causes a
 * warning, because an option that was right when it was written into a unit file must not keep the node down. */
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

static bool can_hold_upgrade(struct node *n) {
    const struct members_tuning *tuning = &n->params.tuning.members;
    if (!tuning->hold_upgrade || node_protocol_required(n) >= tuning->protocol_oldest) {
        return true;
    }
    report_failed(
        &n->report, ERR_REFUSED,
        "--upgrade hold works only from the previous release, and this directory is older; make a backup with "
        "its old program, and then start this one without the option, which cannot be undone");
    return false;
}

void boot_start(void *node) {
    struct node *n = node;
    ticket_release(&n->ticket); /* wipe it: it may still admit other nodes, and is no longer needed */
    if (!option_matches(n, "arcs", n->params.arcs, 1u << n->swarm.settings.bits, "the number cannot be changed")) {
        return;
    }
    if (!replicas_match(n) || !can_hold_upgrade(n)) {
        return;
    }

    int rc = roster_start(n->roster, &n->swarm, &n->own);
    if (rc != 0) {
        report_error(&n->report, rc, "cannot place the groups");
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
    groups_start(n->groups, n->swarm.settings.bits, n->swarm.self, groups_started, n);
}

/* ---- loading the disk -------------------------------------------------------------------------------------------- */

/* Reads the log first, and then the rows of the other environments. */
struct boot_load {
    struct disk_op op;
    struct node *node;
    struct swarm_row row;
    bool found;
    bool lost; /* the log may have lost the swarm row, so use the copy in another environment */
    enum disk_env env;
    struct part_row parts[DISK_ENVS];
};

/*
 * The directory is now complete. The `joined` callback finalizes the key file before the node votes or acknowledges
 * anything.
 */
static void directory_complete(struct node *n) {
    if (n->params.begin == NODE_JOIN && n->params.joined) {
        int rc = n->params.joined(n->params.ctx);
        if (rc != 0) {
            report_error(&n->report, rc, "cannot rename the key file to 'identity'");
            return;
        }
    }
    roster_begin(n->roster);
}

void boot_admitted(void *node, const struct swarm_row *swarm) {
    struct node *n = node;
    const struct member *self = members_find(roster_members(n->roster), swarm->self);
    if (n->watched && self) {
        (void)own_address_start(&n->address, n->peers, self->addr,
                                n->own.addr); /* The join may have chosen another one. */
    }
    n->swarm = *swarm;
    generation_first(n, directory_complete);
}

static void warn_if_unreplicated(struct node *n, const struct swarm_row *row) {
    const struct members *members = roster_members(n->roster);
    if (members_count(members) > 1 && members_replicas(members, row->settings.replicas).count > 1) {
        return;
    }
    log_event(n->params.log, LOG_DISK, NULL,
              "no other node has a copy of these chunks: if the original chunks/ still exists, stop this node and put "
              "it back before you store more files; otherwise restore the files that 'shoal lost' lists from a backup");
}

/* Returns whether the key and the stores belong together, and reports the failure otherwise. A key can match the stores
 * and still not belong to the member whose number they record, so it is also compared with the member table. */
static bool check_parts(struct node *n, const struct boot_load *load) {
    char why[PARTS_WHY_MAX];
    const struct member *self = members_find(roster_members(n->roster), load->row.self);
    const struct member *chunk_owner = members_find_id(roster_members(n->roster), load->parts[DISK_CHUNKS].id);
    enum parts_fit fit = parts_belong(load->parts, n->identity.public_key, chunk_owner, why);
    if (fit != PARTS_MISFIT && self && memcmp(self->id, n->identity.public_key, sizeof(self->id)) != 0) {
        (void)snprintf(why, sizeof(why),
                       "the file 'identity' is not the key of member %u, which this directory belongs to; restore the "
                       "original key file",
                       (unsigned)load->row.self);
        fit = PARTS_MISFIT;
    }
    if (fit == PARTS_MISFIT) {
        report_failed(&n->report, ERR_REFUSED, "%s", why);
        return false;
    }

    if (fit == PARTS_FIT_CHUNKLESS) {
        const char *cause = "was missing and has been recreated";
        if (load->parts[DISK_CHUNKS].found) {
            cause = "is from another copy of this directory";
        }
        log_event(n->params.log, LOG_DISK, NULL,
                  "chunks/ %s; this node fetches its chunks from other nodes, and its arcs count as under-replicated "
                  "until then",
                  cause);
        warn_if_unreplicated(n, &load->row);
        chunks_distrust(n->chunks);
        n->chunks_unverified = true;
    }
    return true;
}

/* Joins or enrols, if params.begin allows it. An empty disk alone starts nothing. */
static void boot_empty(struct node *n) {
    if (n->params.begin == NODE_START) {
        report_failed(&n->report, ERR_NOT_FOUND,
                      "the data directory holds no node; found a swarm with 'shoal init', or join one with --join");
        return;
    }
    if (listen_for_peers(n, NULL) != 0) {
        return;
    }
    if (n->params.join) {
        join_begin(n, &n->report);
    } else {
        enrol_begin(n->enrol);
    }
}

/* `self` is this node's row of the member table, or NULL if the table lacks it. */
static void boot_member(struct node *n, const struct boot_load *load, const struct member *self) {
    if (n->params.join && memcmp(n->ticket.swarm, load->row.settings.swarm, SWARM_ID_SIZE) != 0) {
        report_failed(&n->report, ERR_EXISTS,
                      "this directory and the ticket belong to different swarms. To join, rename the directory, "
                      "which keeps its data, and repeat the command; or give a new directory with -d. To continue the "
                      "directory's own swarm, omit the ticket");
        return;
    }
    if (!check_parts(n, load)) {
        return;
    }
    if (listen_for_peers(n, self) != 0) {
        return;
    }

    store_damage_count(n);
    n->swarm = load->row;
    if (n->params.join) {
        roster_offer_ticket(n->roster, &n->ticket);
    }
    generation_advance(n, &load->parts[DISK_LOG], directory_complete);
}

/*
 * If corruption has destroyed an environment's part row, take it from `reference` instead of treating the environment
 * as foreign. The remaining rows are this node's, and the missing ones are fetched (node/swarm/rescue/incarnations.c).
 */
static void vouch_for_corrupt(struct boot_load *load, enum disk_env env, enum disk_env reference) {
    const struct store_report *report = disk_report(load->node->params.disk, env);
    const struct part_row *other = &load->parts[reference];
    bool lossy =
        report->copied || report->emptied || report->range_count > 0 || report->more || report->last_record > 0;
    if (!load->parts[env].found && other->found && lossy) {
        load->parts[env] = *other;
        load->parts[env].turn = 0;
    }
}

static void load_finish(struct boot_load *load) {
    struct node *n = load->node;
    const struct store_report *log = disk_report(n->params.disk, DISK_LOG);
    if ((n->repaired.tables & 1u << TABLE_LOCAL) && load->parts[DISK_LOG].found) {
        load->parts[DISK_META] = load->parts[DISK_LOG]; /* its row, or the last commit, may have been lost */
    }
    vouch_for_corrupt(load, DISK_META, DISK_LOG);
    vouch_for_corrupt(load, DISK_LOG, DISK_META);
    if (log->last_record > 0) {
        parts_without_log(load->parts);
    }

    roster_loaded(n->roster);
    const struct member *self = NULL;
    if (load->found) {
        self = members_find(roster_members(n->roster), load->row.self);
    }
    if (self && self->state == MEMBER_GONE) {
        report_left(&n->report);
    } else if (!load->found && log->last_record > 0) {
        report_failed(&n->report, ERR_DAMAGED, "%s; this node's membership record is lost too; %s", log->text,
                      remedy_template(REMEDY_JOIN_AND_REMOVE));
    } else if (load->found) {
        boot_member(n, load, self);
    } else {
        boot_empty(n);
    }
    free(load);
}

static void state_surveyed(void *ctx, int status, const struct groups_row *rows, uint32_t count) {
    struct boot_load *load = ctx;
    struct node *n = load->node;
    if (status != 0) {
        report_error(&n->report, status, "cannot load the groups");
    } else if (n->state != NODE_STOPPED && store_damage_allows_start(n, rows, count)) {
        load_finish(load);
        return;
    }
    free(load);
}

static void survey_state(struct boot_load *load) {
    const int rc = groups_survey(load->node->params.disk, load->row.settings.bits, state_surveyed, load);
    if (rc != 0) {
        state_surveyed(load, rc, NULL, 0);
    }
}

static int load_state(struct txn *txn, struct boot_load *load) {
    TRY(repair_row_get(txn, &load->node->repaired));
    return roster_load_spare(txn, load->node->roster);
}

/* An absent or corrupt row is no error, and leaves load->found false. */
static int load_swarm_row(struct txn *txn, struct boot_load *load) {
    int rc = swarm_row_get(txn, &load->row);
    if (rc == ERR_DAMAGED) {
        load->lost = true;
        return 0;
    }
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    if (load->row.settings.protocol > load->node->params.tuning.members.protocol_newest) {
        return ERR_VERSION;
    }
    load->found = true;
    return 0;
}

static int load_log(struct txn *txn, struct boot_load *load) {
    if (load->node->enrol) {
        TRY(enrol_load(txn, load->node->enrol));
    }
    if (!load->found && !load->lost) {
        return 0;
    }
    TRY(journal_loss_get(txn, &load->node->journal_loss));
    TRY(rescue_row_get(txn, &load->node->rescued));
    if (load->node->rescued.found) {
        roster_trust_table(load->node->roster);
    }
    return roster_load(txn, load->node->roster);
}

static int load_run(struct txn *txn, struct disk_op *op) {
    struct boot_load *load = (struct boot_load *)op;
    TRY(part_row_get(txn, &load->parts[load->env]));
    if (!load->found && (load->env == DISK_LOG || load->lost)) {
        TRY(load_swarm_row(txn, load));
    }
    if (load->env == DISK_LOG) {
        return load_log(txn, load);
    }
    if (load->env == DISK_META) {
        return load_state(txn, load);
    }
    return 0;
}

static void report_load_failure(const struct boot_load *load, int status) {
    struct node *n = load->node;
    if (status == ERR_VERSION && load->row.settings.protocol != 0) {
        report_failed(&n->report, status,
                      "this directory is intact, but its swarm was upgraded to protocol version %" PRIu32
                      " and this program supports only up to %" PRIu32 "; install the swarm's release",
                      load->row.settings.protocol, n->params.tuning.members.protocol_newest);
        return;
    }
    report_failed(&n->report, status, "cannot read %s/: %s; %s", parts_env_name(load->env), err_text(status),
                  report_next_step(status));
}

static void load_done(struct disk_op *op, int status) {
    struct boot_load *load = (struct boot_load *)op;
    struct node *n = load->node;
    if (status != 0) {
        report_load_failure(load, status);
        free(load);
        return;
    }
    if (n->state == NODE_STOPPED) {
        free(load);
        return;
    }

    load->env++;
    if (load->env < DISK_ENVS) {
        load->op = (struct disk_op){.run = load_run, .done = load_done};
        disk_read(n->params.disk, load->env, &load->op);
    } else if (load->found && store_damage_needs_survey(n)) {
        survey_state(load);
    } else {
        load_finish(load);
    }
}

void boot_load(struct node *n) {
    struct boot_load *load = calloc(1, sizeof(*load));
    CHECK(load);
    _Static_assert(DISK_LOG == 0, "the log is read first");
    load->op.run = load_run;
    load->op.done = load_done;
    load->node = n;
    load->lost = disk_report(n->params.disk, DISK_LOG)->last_record > 0;
    n->state = NODE_LOADING;
    disk_read(n->params.disk, DISK_LOG, &load->op);
}
