/* The node: creates and owns its modules, and routes events between them and the ports. */
#include "node/runtime/node.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/groups/storage/full_stores.h"
#include "node/runtime/enrol_internal.h"
#include "node/store/disk_budget.h"
#include "node/swarm/rescue/loss_watch.h"
#include "node/swarm/rescue/rivals.h"

void node_tuning_default(struct node_tuning *out) {
    *out = (struct node_tuning){
        .groups =
            {.timing = {.heartbeat_ms = 150, .election_min_ms = 500, .election_max_ms = 1000, .vote_embargo_ms = 150},
             .compact_entries = 256,
             .compact_bytes = 64 * 1024,
             .log_bytes_max = 4 * 1024 * 1024,
             .logs_bytes_max = 64 * 1024 * 1024,
             .moves_max = 256,
             .snapshots_max = 6,
             .piece_bytes = MACHINE_PIECE_MAX,
             .apply_max = 512,
             .compare_ms = 24 * 3600 * 1000},
        .chunks = {.sweep_every_ms = 600 * 1000,
                   .sweep_keys_bytes = 4 * 1024 * 1024,
                   .grace_ms = 2000,
                   .repair_items = 16384,
                   .scrub_period_ms = (uint64_t)30 * 24 * 3600 * 1000,
                   .page_rows = CHUNKS_PAGE_MAX,
                   .hash_lanes = 4,
                   .code_min_bytes = 128 * 1024,
                   .stripe_chunks = 16},
        .files = {.settle_ms = 3600 * 1000,
                  .settle_every_ms = 60 * 1000,
                  .old_versions_every_ms = 60 * 1000,
                  .convert_every_ms = 60 * 1000,
                  .due_keys_bytes = 4 * 1024 * 1024,
                  .put_window = 16,
                  .list_chunks = COMMAND_CHUNKS_MAX,
                  .gets_chunks = 24,
                  .ref_dels = 64},
        .spaces = {.page_rows = 500},
        .members = {.out_after_ms = 10 * 60 * 1000,
                    .part_time_out_ms = 7 * 24 * 3600 * 1000,
                    .join_after_ms = 3600 * 1000,
                    .look_every_ms = 1000,
                    .protocol_oldest = PROTOCOL_OLDEST,
                    .protocol_newest = PROTOCOL_NEWEST,
                    .finalize_after_ms = 10 * 1000},
        .service = {.intake_bytes = 16 * 1024 * 1024, .share_after_bytes = 32 * 1024 * 1024, .shared_slots = 32},
        .detour_ms = PEERS_DETOUR_MS,
        .unused_ms = PEERS_UNUSED_MS};
}

void node_tuning_buffer(struct node_tuning *tuning, uint32_t chunks) {
    tuning->service.shared_slots = MAX(tuning->service.shared_slots, 2 * chunks);

    /* The other buffers may all wait for one link, which refuses requests beyond its limit. */
    chunks = MIN(chunks, PEERS_BULK_UNSENT_MAX / CHUNK_PLAIN_MAX);
    tuning->files.put_window = MAX(tuning->files.put_window, chunks);
    tuning->files.gets_chunks = MAX(tuning->files.gets_chunks, chunks);
    tuning->service.intake_bytes = MAX(tuning->service.intake_bytes, chunks * CHUNK_PLAIN_MAX);
}

#define LEASE_PERCENT 80 /* of vote_embargo_ms, the time for which a follower refuses to vote */

void node_tuning_lease(struct node_tuning *tuning) {
    tuning->groups.timing.lease_ms = tuning->groups.timing.vote_embargo_ms * LEASE_PERCENT / 100;
}

/* ---- the ports' events ------------------------------------------------------------------------------------------ */

static void on_wake(void *ctx) {
    struct node *n = ctx;
    if (n->state != NODE_STOPPED) {
        timers_run(&n->timers, clock_now_ms(n->params.clock));
        clock_wake_at(n->params.clock, timers_next(&n->timers));
    }
}

static void on_arm(void *ctx, uint64_t at_ms) {
    struct node *n = ctx;
    if (n->state != NODE_STOPPED) {
        clock_wake_at(n->params.clock, at_ms);
    }
}

static const char *remedy_of(int disk_status) {
    switch (disk_status) {
    case ERR_NO_FILES:
        return "raise the open file limit (fs.file-max)";
    case ERR_NOMEM:
        return "give the node more memory";
    case ERR_CORRUPT:
        return "check the disk (readable data is kept)";
    default:
        return "repair the disk";
    }
}

static void on_disk_failed(void *ctx, int status) {
    struct node *n = ctx;
    if (status == ERR_NO_SPACE) {
        const struct full_stores full = full_stores_of(n->params.disk);
        report_failed(&n->report, status,
                      "disk full under %s: a commit has failed and cannot be repeated; no acknowledged data is lost. "
                      "Free some space there and restart the node",
                      full.names[0] != '\0' ? full.names : "the data directory");
        return;
    }
    report_failed(&n->report, status,
                  "the disk failed (%s), so the node stops acknowledging writes; %s and restart the node",
                  err_text(status), remedy_of(status));
}

/* ---- events of the peers ---------------------------------------------------------------------------------------- */

static void on_ping(void *ctx, uint32_t from, const struct peer_ping *ping) {
    struct node *n = ctx;
    roster_ping(n->roster, from, ping);
}

static void on_raft(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct node *n = ctx;
    groups_raft(n->groups, from, frame, size);
}

static void on_routes(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct node *n = ctx;
    groups_routes(n->groups, from, frame, size);
}

static void on_led(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct node *n = ctx;
    groups_receive_led(n->groups, from, frame, size);
}

static void on_peer_missing_chunks(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    struct node *n = ctx;
    groups_receive_missing(n->groups, from, frame, size);
}

static void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    struct node *n = ctx;
    if (n->state != NODE_RUNNING) {
        peers_reply(call, ERR_BUSY, NULL, 0);
        return;
    }
    if (op == OP_TELEMETRY) {
        service_serve_telemetry(service_node(n->service), call, body, size);
        return;
    }
    if (op == OP_POLICY_CHANGED || op == OP_CODED_BUCKET) {
        files_serve_notice(n->files, call, op);
        return;
    }
    if (op == OP_RESCUE_WALK) {
        files_serve_rescue(n->files, call, body, size);
        return;
    }
    if (op == OP_DEPART) {
        handover_serve_departure(n, call);
        return;
    }
    if (roster_request(n->roster, call, op, body, size)) {
        return;
    }
    if (chunks_request(n->chunks, call, op, body, size)) {
        return;
    }
    groups_request(n->groups, call, op, body, size);
}

static void on_peer_opened(void *ctx, uint32_t node) {
    struct node *n = ctx;
    groups_peer_opened(n->groups, node);
}

static void on_peer_lost(void *ctx, uint32_t node) {
    struct node *n = ctx;
    groups_peer_lost(n->groups, node);
}

static void on_peer_alive(void *ctx, uint32_t node) {
    struct node *n = ctx;
    monitor_reachable(&n->monitor, node, clock_now_ms(n->params.clock));
    groups_peer_alive(n->groups, node);
}

static void on_peer_suspected(void *ctx, uint32_t node, uint64_t contact_ms) {
    struct node *n = ctx;
    periodic_check_unreachable(n, node, contact_ms, !peers_only_timed_out(n->peers, node));
    groups_peer_suspected(n->groups, node, contact_ms);
}

static void on_incarnation_confirmed(void *ctx, uint32_t node) {
    struct node *n = ctx;
    roster_confirmed(n->roster, node);
}

static void on_incarnation_refused(void *ctx, uint32_t node, const struct peer_incarnation *why) {
    struct node *n = ctx;
    roster_refused(n->roster, node, why);
}

static void on_peer_restarted(void *ctx, uint32_t node, const struct incarnation *incarnation) {
    struct node *n = ctx;
    (void)node;
    (void)incarnation;
    roster_peer_restarted(n->roster);
}

static void on_histories_changed(void *ctx, uint32_t new_rival) {
    struct node *n = ctx;
    roster_histories_changed(n->roster, new_rival);
}

static void on_outsider_met(void *ctx) {
    struct node *n = ctx;
    roster_outsider_met(n->roster);
}

static void on_peer_located(void *ctx, uint32_t node) {
    struct node *n = ctx;
    (void)node;
    roster_addresses_changed(n->roster);
}

static void on_replica_retired(void *ctx, uint32_t group, uint64_t replica) {
    const struct node *n = ctx;
    log_event(n->params.log, LOG_REPLICA, LOG_FIELDS({"group", group}),
              "group %u: replica %llu voted here, but its state is lost; its id is retired, and a new replica will be "
              "built from other nodes",
              (unsigned)group, (unsigned long long)replica);
}

static void on_removal_notice(void *ctx, uint32_t from, uint64_t epoch, const struct member *row) {
    struct node *n = ctx;
    roster_removal_notice(n->roster, from, epoch, row);
}

static struct stance on_rival_met(void *ctx, uint32_t node) {
    struct node *n = ctx;
    return roster_rival_met(n->roster, node);
}

static void on_rival_responded(void *ctx, uint32_t node, struct stance stance) {
    struct node *n = ctx;
    roster_take_stance(n->roster, node, stance);
}

static bool on_other_knock(void *ctx, struct net_conn *conn, const uint8_t *first) {
    struct node *n = ctx;

    /* The knock is not a member's, so it may be a remote client's or an enrolling node's. */
    if (n->remote_server && remote_server_take(n->remote_server, conn, first)) {
        return true;
    }
    if (!n->enrol) {
        return false;
    }
    return enrol_links_take(enrol_links_of(n->enrol), conn, first);
}

static int on_prove_table(void *ctx, const uint8_t *body, size_t size, struct buf *out) {
    struct node *n = ctx;
    return roster_prove_table(n->roster, body, size, out);
}

static void on_table_proof(void *ctx, const struct table_proof *proof) {
    struct node *n = ctx;
    roster_table_proof(n->roster, proof);
}

/* Fills the next ping. Returns false while the disk is stuck, so that no ping is sent and the node appears
 * unreachable. */
static bool on_make_ping(void *ctx, struct peer_ping *out) {
    struct node *n = ctx;
    uint64_t now = clock_now_ms(n->params.clock);
    uint64_t previous_epoch = n->ping.epoch;
    roster_describe(n->roster, &n->ping);
    const bool is_health_stale =
        n->looked_ms == 0 || now - n->looked_ms >= NODE_HEALTH_MS || n->ping.epoch != previous_epoch;
    if (is_health_stale) {
        groups_health(n->groups, &n->ping.led, &n->ping.healthy, &n->ping.under);
        groups_update_required_peers(n->groups);
        if (n->chunks_unverified && n->state == NODE_RUNNING && !chunks_are_missing(n->chunks, GROUPS_ROOT)) {
            generation_stamp_chunks(n);
        }
        n->looked_ms = now;
    }
    *out = n->ping;
    return !groups_disk_stuck(n->groups);
}

/* ---- events of the groups, the chunks and the roster ------------------------------------------------------------- */

static void on_applied(void *ctx, uint32_t group, const struct machine_effect *effects, size_t count) {
    struct node *n = ctx;
    chunks_applied(n->chunks, group, effects, count);
    txns_applied(n->txns, group, effects, count);
    files_applied(n->files, group, effects, count);
    spaces_applied(n->spaces, group, effects, count);
    fs_applied(n->fs, group, effects, count);
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_LOSS) {
            loss_watch_refresh(n->roster, group);
        }
    }
}

static bool on_admits(void *ctx, uint32_t group, uint64_t tree) {
    const struct node *n = ctx;
    return fs_admits(n->fs, group, tree);
}

static void on_respond(void *ctx, const struct groups_response *response) {
    struct node *n = ctx;
    fs_respond(n->fs, response);
}

static void on_respond_for_space(void *ctx, const struct groups_response *response) {
    struct node *n = ctx;
    spaces_respond(n->spaces, response);
}

static int on_renewed(void *ctx, uint32_t group, struct space_bytes leases) {
    struct node *n = ctx;
    return spaces_renewed(n->spaces, group, leases);
}

static void on_installed(void *ctx, uint32_t group, uint64_t index) {
    struct node *n = ctx;
    (void)index; /* the references that the audit finds count as older than any index */
    chunks_installed(n->chunks, group);
}

static void on_removed(void *ctx, uint32_t group) {
    struct node *n = ctx;
    chunks_removed(n->chunks, group);
    spaces_removed(n->spaces, group);
    files_leader(n->files, group, false);
    fs_leader(n->fs, group, false);
}

static void on_history_fell(void *ctx) {
    struct node *n = ctx;
    files_history_fell(n->files);
    fs_history_fell(n->fs);
}

static void on_leader(void *ctx, uint32_t group, bool leading) {
    struct node *n = ctx;
    monitor_leader(&n->monitor, leading);
    txns_leader(n->txns, group, leading);
    files_leader(n->files, group, leading);
    spaces_leader(n->spaces, group, leading);
    fs_leader(n->fs, group, leading);
    if (leading) {
        loss_watch_refresh(n->roster, group);
    }
    boot_check_ready(n);
}

static void on_must_decode(void *ctx, uint32_t group) {
    struct node *n = ctx;
    files_must_decode(n->files, group);
}

static bool on_accepts_replica(void *ctx, uint32_t leader) {
    const struct node *n = ctx;
    return roster_accepts_replica(n->roster, leader);
}

static bool on_is_swapping(void *ctx, uint32_t group) {
    struct node *n = ctx;
    return chunks_are_swapping(n->chunks, group);
}

static bool on_complete(void *ctx, uint32_t group, uint64_t index) {
    struct node *n = ctx;
    return chunks_complete(n->chunks, group, index);
}

static bool on_missing_chunks(void *ctx, uint32_t group) {
    struct node *n = ctx;
    return chunks_are_missing(n->chunks, group);
}

static bool on_has_lost(void *ctx, uint32_t group) {
    const struct node *n = ctx;
    return chunks_has_lost(n->chunks, group);
}

static bool on_busy(void *ctx) {
    const struct node *n = ctx;
    return files_busy(n->files);
}

static void on_root_changed(void *ctx) {
    struct node *n = ctx;
    roster_root_changed(n->roster);
}

static void on_table_changed(void *ctx) {
    struct node *n = ctx;
    boot_check_ready(n);
    periodic_check_members(n);
    handover_check_members(n);
    chunks_review_role(n->chunks);
    if (n->remote_server) {
        remote_server_members_changed(n->remote_server);
    }
}

static void on_protocol_required(void *ctx, uint32_t protocol) {
    struct node *n = ctx;
    n->swarm.settings.protocol = protocol_to_field(protocol);
}

static void on_settled(void *ctx, const struct member *own) {
    const struct node *n = ctx;
    if (n->params.settled) {
        n->params.settled(n->params.ctx, own);
    }
}

static void on_judged(void *ctx) {
    const struct node *n = ctx;
    const struct health_summary health = roster_health(n->roster);
    if (n->ready && n->params.judged) {
        n->params.judged(n->params.ctx, &health);
    }
}

static void on_change_committed(void *ctx, const struct member_settings *applied) {
    const struct node *n = ctx;
    n->params.change_committed(n->params.ctx, applied);
}

static void on_failed(void *ctx, int status, const char *reason) {
    struct node *n = ctx;
    report_error(&n->report, status, reason);
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

static int copy_text(char *out, size_t capacity, const char *text) {
    if (!text) {
        text = "";
    }
    size_t size = strlen(text);
    if (size >= capacity) {
        return ERR_TOO_LARGE;
    }
    memcpy(out, text, size + 1);
    return 0;
}

static int copy_params(struct node *n, const struct node_params *params) {
    n->params = *params;
    n->report = (struct report){.failed = params->failed, .left = params->left, .ctx = params->ctx};
    n->identity = *params->identity;
    n->own = (struct member){.node = 1 /* placeholder; the root group assigns it */,
                             .state = MEMBER_UP,
                             .capacity = params->capacity,
                             .allowed = params->allowed};
    n->watched = !params->advertise;
    memcpy(n->own.id, n->identity.public_key, sizeof(n->own.id));
    memcpy(n->own.dh, n->identity.dh_public, sizeof(n->own.dh));
    n->own.role = params->role;
    if (params->join) {
        n->ticket = *params->join;
    } else if (params->begin == NODE_JOIN && !params->enrol) {
        return ERR_INVALID;
    }

    TRY(copy_text(n->listen, sizeof(n->listen), params->listen));
    TRY(copy_text(n->own.addr, sizeof(n->own.addr), params->advertise));
    TRY(copy_text(n->own.zone, sizeof(n->own.zone), params->zone));
    TRY(copy_text(n->host, sizeof(n->host), params->host));
    bool named = params->name && params->name[0] != '\0';
    TRY(copy_text(n->own.name, sizeof(n->own.name), named ? params->name : "node"));
    for (uint32_t i = 0; i < params->seed_count; i++) {
        if (i >= PEERS_ADDRS) {
            return ERR_INVALID;
        }
        TRY(copy_text(n->seeds[i], sizeof(n->seeds[i]), params->seeds[i]));
    }
    return copy_text(n->local, sizeof(n->local), params->local);
}

/* Limits the Raft logs to their share of the node's capacity, so that they cannot fill a small node. */
static void fit_logs(struct groups_tuning *tuning, uint64_t capacity) {
    uint32_t logs = (uint32_t)disk_budget_logs(capacity);
    tuning->logs_bytes_max = MIN(tuning->logs_bytes_max, logs);
    tuning->log_bytes_max = MIN(tuning->log_bytes_max, logs);
}

static int make_peers(struct node *n) {
    const struct node_params *params = &n->params;
    struct peers_params peers = {.net = params->net,
                                 .clock = params->clock,
                                 .random = params->random,
                                 .timers = &n->timers,
                                 .metrics = &n->metrics,
                                 .log = params->log,
                                 .identity = &n->identity,
                                 .aesgcm = params->aesgcm,
                                 .unauthenticated_max = params->unauthenticated_max,
                                 .unused_ms = params->tuning.unused_ms,
                                 .detour_ms = params->tuning.detour_ms,
                                 .protocol_oldest = params->tuning.members.protocol_oldest,
                                 .protocol_newest = params->tuning.members.protocol_newest,
                                 .events = {.ping = on_ping,
                                            .raft = on_raft,
                                            .routes = on_routes,
                                            .led = on_led,
                                            .on_missing_chunks = on_peer_missing_chunks,
                                            .request = on_request,
                                            .opened = on_peer_opened,
                                            .lost = on_peer_lost,
                                            .alive = on_peer_alive,
                                            .suspected = on_peer_suspected,
                                            .noted = on_incarnation_confirmed,
                                            .doubted = on_incarnation_refused,
                                            .restarted = on_peer_restarted,
                                            .histories_changed = on_histories_changed,
                                            .outsider_met = on_outsider_met,
                                            .located = on_peer_located,
                                            .removal_notice = on_removal_notice,
                                            .rival_met = on_rival_met,
                                            .rival_responded = on_rival_responded,
                                            .other_knock = on_other_knock,
                                            .prove_table = on_prove_table,
                                            .table_proof = on_table_proof,
                                            .make_ping = on_make_ping,
                                            .ctx = n}};
    return peers_new(&peers, &n->peers);
}

static int make_roster(struct node *n) {
    const struct node_params *params = &n->params;
    struct roster_params roster = {.clock = params->clock,
                                   .address = &n->address,
                                   .random = params->random,
                                   .timers = &n->timers,
                                   .disk = params->disk,
                                   .identity = &n->identity,
                                   .peers = n->peers,
                                   .groups = n->groups,
                                   .chunks = n->chunks,
                                   .log = params->log,
                                   .corruption = &n->corruption,
                                   .report = &n->report,
                                   .tuning = params->tuning.members,
                                   .host = n->host,
                                   .seeds = (const char(*)[MEMBER_ADDR_SIZE])n->seeds,
                                   .admitted = boot_admitted,
                                   .requires = on_protocol_required,
                                   .begun = boot_start,
                                   .changed = on_table_changed,
                                   .settled = on_settled,
                                   .judged = on_judged,
                                   .change = params->change,
                                   .change_committed = on_change_committed,
                                   .ctx = n};
    return roster_new(&roster, &n->roster);
}

static int make_parts(struct node *n) {
    const struct node_params *params = &n->params;
    TRY(make_peers(n));

    struct groups_params groups = {.clock = params->clock,
                                   .random = params->random,
                                   .timers = &n->timers,
                                   .disk = params->disk,
                                   .peers = n->peers,
                                   .log = params->log,
                                   .corruption = &n->corruption,
                                   .metrics = &n->metrics,
                                   .tuning = params->tuning.groups,
                                   .hooks = {.applied = on_applied,
                                             .installed = on_installed,
                                             .removed = on_removed,
                                             .leader = on_leader,
                                             .history_fell = on_history_fell,
                                             .must_decode = on_must_decode,
                                             .complete = on_complete,
                                             .missing_chunks = on_missing_chunks,
                                             .has_lost = on_has_lost,
                                             .is_swapping = on_is_swapping,
                                             .accepts_replica = on_accepts_replica,
                                             .renewed = on_renewed,
                                             .respond = on_respond,
                                             .respond_for_space = on_respond_for_space,
                                             .admits = on_admits,
                                             .root_changed = on_root_changed,
                                             .failed = on_failed,
                                             .retired = on_replica_retired,
                                             .ctx = n}};
    fit_logs(&groups.tuning, params->capacity);
    TRY(groups_new(&groups, &n->groups));
    n->ping.incarnation = groups_client(n->groups);

    struct chunks_params chunks = {.clock = params->clock,
                                   .random = params->random,
                                   .timers = &n->timers,
                                   .disk = params->disk,
                                   .peers = n->peers,
                                   .groups = n->groups,
                                   .log = params->log,
                                   .corruption = &n->corruption,
                                   .metrics = &n->metrics,
                                   .tuning = params->tuning.chunks,
                                   .hooks = {.busy = on_busy, .judge = files_verify_row, .ctx = n}};
    TRY(chunks_new(&chunks, &n->chunks));

    const struct txns_params txns = {.clock = params->clock,
                                     .random = params->random,
                                     .timers = &n->timers,
                                     .groups = n->groups,
                                     .metrics = &n->metrics};
    TRY(txns_new(&txns, &n->txns));

    struct files_params files = {.clock = params->clock,
                                 .disk = params->disk,
                                 .log = params->log,
                                 .random = params->random,
                                 .timers = &n->timers,
                                 .peers = n->peers,
                                 .groups = n->groups,
                                 .chunks = n->chunks,
                                 .txns = n->txns,
                                 .metrics = &n->metrics,
                                 .tuning = params->tuning.files};
    TRY(files_new(&files, &n->files));

    struct spaces_params spaces = {.tuning = params->tuning.spaces,
                                   .clock = params->clock,
                                   .timers = &n->timers,
                                   .groups = n->groups,
                                   .txns = n->txns};
    TRY(spaces_new(&spaces, &n->spaces));

    TRY(fs_new(&files, n->files, n->spaces, &n->fs));
    TRY(make_roster(n));
    if (params->enrol) {
        TRY(enrol_new(n, params->enrol, &n->enrol));
    }
    return 0;
}

static void listen_to_ports(struct node *n) {
    clock_on_wake(n->params.clock, on_wake, n);
    disk_on_failed(n->params.disk, on_disk_failed, n);
}

int node_new(const struct node_params *params, struct node **ret_node) {
    struct node *n = calloc(1, sizeof(*n));
    if (!n) {
        return ERR_NOMEM;
    }

    timers_init(&n->timers, on_arm, n);
    corruption_init(&n->corruption, params->log);
    int rc = copy_params(n, params);
    periodic_check_init(n);
    if (rc == 0) {
        rc = make_parts(n);
    }
    if (rc != 0) {
        node_free(n);
        return rc;
    }

    listen_to_ports(n);
    periodic_check_while_booting(n);
    boot_load(n);
    *ret_node = n;
    return 0;
}

void node_stop(struct node *n) {
    n->state = NODE_STOPPED;
    n->report.ended = true;
    enrol_stop(n->enrol);
    roster_stop(n->roster);
    files_stop(n->files);
    spaces_stop(n->spaces);
    txns_stop(n->txns);
    chunks_stop(n->chunks);
    groups_stop(n->groups);
    peers_stop(n->peers);
    if (n->local_server) {
        local_server_stop(n->local_server);
    }
    if (n->remote_server) {
        remote_server_stop(n->remote_server);
    }
    clock_wake_at(n->params.clock, UINT64_MAX);
}

void node_free(struct node *n) {
    if (!n) {
        return;
    }

    /* Stop all timers first. Modules stop timers while they are freed, and the heap must not refer to freed ones. */
    while (n->timers.count > 0) {
        timer_stop(&n->timers, n->timers.heap[0]);
    }

    local_server_free(n->local_server);
    remote_server_free(n->remote_server);
    service_free(n->service);
    roster_free(n->roster);
    fs_free(n->fs);
    files_free(n->files);
    spaces_free(n->spaces);
    txns_free(n->txns);
    chunks_free(n->chunks);
    groups_free(n->groups);
    peers_free(n->peers);
    enrol_free(n->enrol);
    identity_release(&n->identity);
    ticket_release(&n->ticket);
    timers_release(&n->timers);
    monitor_release(&n->monitor);
    free(n);
}

struct groups *node_groups(const struct node *n) {
    return n->groups;
}

const struct chunks *node_chunks(const struct node *n) {
    return n->chunks;
}

const struct files *node_files(const struct node *n) {
    return n->files;
}

const struct members *node_members(const struct node *n) {
    return roster_members(n->roster);
}

const struct node_versions *node_versions(const struct node *n) {
    return roster_versions(n->roster);
}

uint32_t node_protocol_required(const struct node *n) {
    return protocol_from_field(n->swarm.settings.protocol);
}

struct peers *node_peers(struct node *n) {
    return n->peers;
}

struct corruption_tally node_corruption(const struct node *n) {
    return corruption_total(&n->corruption);
}

const struct metrics *node_metrics(struct node *n) {
    measure(n);
    return &n->metrics;
}

uint32_t node_self(const struct node *n) {
    return n->swarm.self;
}

void node_invariant(const struct node *n) {
    if (n->state == NODE_RUNNING) {
        groups_invariant(n->groups);
        peers_invariant(n->peers);
    }
}
