/* The checker of household.c. It computes from the disks what the machines could do without the later ones, and uses
 * neither the placement nor the forecasts. Hosts join in the order of their numbers. */
#include <inttypes.h>
#include <string.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/disk_budget.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/machines.h"
#include "simnet/world/disk_space.h"

#define OVERHEAD_BYTES ((uint64_t)2 << 20) /* the space for one more chunk, and the metadata */
#define UNEVEN_FACTOR 2                    /* A few arcs are neither equally large nor evenly divided. */
#define JOIN_STATE_BYTES ((uint64_t)128 << 10)
#define ANY_VOTE (RAFT_VOTER | RAFT_VOTER_OLD)
#define ANY_REPLICA (ANY_VOTE | RAFT_LEARNER)
#define HOSTS_MAX 16
#define AWAIT_SECONDS 180
#define LAYOUTS_MAX 3
#define ROUNDS_MAX 12
#define ROUND_SECONDS 20

static const struct members *table_of(struct disaster *d) {
    uint32_t host = stage_next(&d->stage, 0);
    while (!swarm_node(&d->stage.swarm, host)->ready) {
        host = stage_next(&d->stage, host);
    }
    return node_members(swarm_node(&d->stage.swarm, host)->node);
}

static bool has_role(struct disaster *d, uint32_t host, enum member_role role) {
    const struct member *row = members_find(table_of(d), swarm_node(&d->stage.swarm, host)->number);
    return swarm_present(&d->stage.swarm, host) && row && row->role == role;
}

static unsigned replicas_of(struct disaster *d) {
    return members_replicas(table_of(d), d->stage.swarm.replicas).count;
}

static uint64_t space_of(struct disaster *d, uint32_t host) {
    const struct sim_host *h = sim_host(d->stage.swarm.sim, host);
    const uint64_t chunks = sim_disk_chunk_bytes(h);
    const uint64_t kept = disk_budget_reserve(sim_disk_size_bytes(h)) + OVERHEAD_BYTES;
    return saturating_sub(sim_disk_free_bytes(h) + chunks, kept);
}

static uint64_t stored_bytes(const struct disaster *d) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < d->file_count; i++) {
        bytes += d->files[i].size;
    }
    return bytes;
}

/* The steady hosts up to `last`, without the host `except`. */
struct steady_hosts {
    unsigned count;
    unsigned copies; /* that they can hold of `factor` times the data, spread over their machines */
};

/* The fewest copies on one machine with which `copies` fit on these numbers of nodes. */
static unsigned copies_per_machine(const unsigned nodes[HOSTS_MAX], unsigned copies) {
    unsigned limit = 0;
    for (unsigned slots = 0; slots < copies; limit++) {
        for (unsigned machine = 0; machine < HOSTS_MAX; machine++) {
            slots += nodes[machine] > limit;
        }
    }
    return limit;
}

static struct steady_hosts steady_hosts(struct disaster *d, uint32_t last, uint32_t except, unsigned factor) {
    const uint64_t bytes = factor * stored_bytes(d);
    const uint32_t machines = d->stage.swarm.machines > 0 ? d->stage.swarm.machines : HOSTS_MAX;
    struct steady_hosts hosts = {0};
    uint64_t space[HOSTS_MAX] = {0}, held = 0;
    unsigned nodes[HOSTS_MAX] = {0};
    CHECK(last <= HOSTS_MAX);
    for (uint32_t host = 1; host <= last; host++) {
        if (host != except && has_role(d, host, MEMBER_STEADY)) {
            hosts.count++;
            nodes[host % machines]++;
            space[host % machines] += MIN(space_of(d, host), bytes);
        }
    }
    const unsigned limit = copies_per_machine(nodes, MIN(hosts.count, replicas_of(d)));
    for (uint32_t machine = 0; machine < machines; machine++) {
        held += MIN(space[machine], limit * bytes);
    }
    hosts.copies = (unsigned)(held / MAX(bytes, 1));
    return hosts;
}

static bool hold_all_copies(struct disaster *d, struct steady_hosts hosts) {
    return hosts.count > 0 && hosts.copies >= MIN(hosts.count, replicas_of(d));
}

bool household_has_other_steady(struct disaster *d, uint32_t host) {
    return steady_hosts(d, d->stage.swarm.count, host, 1).count > 0;
}

static bool has_replica(struct disaster *d, uint32_t host, uint8_t flags) {
    const struct raft_checker *checker = d->stage.swarm.raft_checker;
    for (uint32_t group = 0; group < checker->groups; group++) {
        const struct raft_replica *row =
            raft_config_find_node(checker_config(checker, group), swarm_node(&d->stage.swarm, host)->number);
        if (row && (row->flags & flags)) {
            return true;
        }
    }
    return false;
}

static bool zone_has_space(struct disaster *d, uint32_t full) {
    const unsigned zones = d->stage.swarm.zones;
    uint64_t bytes = 0;
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        if (host != full && host % zones == full % zones && has_role(d, host, MEMBER_STEADY)) {
            bytes += space_of(d, host);
        }
    }
    return bytes >= UNEVEN_FACTOR * stored_bytes(d);
}

/* Whether a full host must keep its replicas although the steady hosts have space (I25): its zone has no other place
 * for them, or it is part-time and they are copies beyond those of the steady hosts. */
static bool keeps_full_host(struct disaster *d, uint8_t flags) {
    const unsigned steady = steady_hosts(d, d->stage.swarm.count, 0, 1).count;
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        const bool is_full = space_of(d, host) <= sim_disk_chunk_bytes(sim_host(d->stage.swarm.sim, host));
        if (!is_full || !has_replica(d, host, flags) || has_role(d, host, MEMBER_WITNESS)) {
            continue;
        }
        if (has_role(d, host, MEMBER_PART_TIME) && steady <= MIN(replicas_of(d), 2)) {
            return true;
        }
        if (d->stage.swarm.zones > 0 && replicas_of(d) > 1 && !zone_has_space(d, host)) {
            return true;
        }
    }
    return false;
}

/* The hosts after it have declined their shares, or should have. */
static uint32_t last_needed_host(struct disaster *d, uint32_t newcomer) {
    uint32_t last = d->stage.swarm.count;
    if (newcomer != 0 && UNEVEN_FACTOR * (space_of(d, newcomer) + OVERHEAD_BYTES) < stored_bytes(d)) {
        last = newcomer - 1;
    }
    while (last > 1 && !has_replica(d, last, ANY_VOTE)) {
        last--;
    }
    return last;
}

bool household_check_refusal(struct disaster *d, uint32_t newcomer) {
    d->stage.checking = RUN_WRITING;
    console_log(d, "at %" PRIu64 " KiB: %s", stored_bytes(d) >> 10, d->response.message);
    if (keeps_full_host(d, ANY_VOTE)) {
        return true;
    }
    for (uint32_t last = last_needed_host(d, newcomer); last <= d->stage.swarm.count; last++) {
        if (hold_all_copies(d, steady_hosts(d, last, 0, UNEVEN_FACTOR))) {
            return stage_fail(&d->stage, "a put fails with %s, but the hosts up to %" PRIu32 " have the space for it",
                              err_name(d->response.status), last);
        }
    }
    return true;
}

bool household_check_failed_drain(struct disaster *d, uint32_t host) {
    const struct steady_hosts rest = steady_hosts(d, d->stage.swarm.count, host, UNEVEN_FACTOR);
    const char *failure = d->response.status == 0 ? "it does not end" : d->response.message;
    console_log(d, "%s", failure);
    d->stage.checking = RUN_HEALTH;
    if (rest.copies >= replicas_of(d)) {
        return stage_fail(&d->stage, "the others have the space for a drain of host %" PRIu32 ", but %s", host,
                          failure);
    }
    return true;
}

/* ---- redundancy -------------------------------------------------------------------------------------------------- */

static int most_voters_in_zone(struct disaster *d, const struct raft_config *config) {
    const unsigned zones = MAX(d->stage.swarm.zones, 1);
    int voters[HOSTS_MAX] = {0}, most = 0;
    CHECK(zones <= HOSTS_MAX);
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const unsigned zone = copies_host(&d->stage.swarm, row->node) % zones;
        voters[zone] += (row->flags & RAFT_VOTER) != 0;
        most = MAX(most, voters[zone]);
    }
    return most;
}

/* The entries of a join may begin a journal file, and add pages to the state. */
static bool takes_chunk(const struct swarm_node *n, bool is_before_join) {
    const uint64_t join_bytes = disk_budget_segment(sim_disk_size_bytes(n->host)) + JOIN_STATE_BYTES;
    const uint64_t needed_bytes = CHUNK_STORED_MAX + (is_before_join ? join_bytes : 0);
    return n->ready && !disk_full(n->ports.disk) && disk_space(n->ports.disk).usable_bytes >= needed_bytes;
}

static struct redundancy redundancy_of(struct disaster *d, const struct raft_config *config, bool is_before_join) {
    int voters = 0, working = 0, copies = 0;
    unsigned zones = 0; /* One bit each. A full voter keeps its copies, so it counts here. */
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const uint32_t host = copies_host(&d->stage.swarm, row->node);
        if (!(row->flags & RAFT_VOTER)) {
            continue;
        }
        voters++;
        zones |= 1u << host % MAX(d->stage.swarm.zones, 1);
        if (host != 0 && takes_chunk(swarm_node(&d->stage.swarm, host), is_before_join)) {
            working++;
            copies += !has_role(d, host, MEMBER_WITNESS);
        }
    }
    const int spare = MAX(working - voters / 2 - 1, 0);
    const int most_in_zone = most_voters_in_zone(d, config);
    return (struct redundancy){.spare = spare,
                               .has_second_copy = copies > 1,
                               .survives_zone = most_in_zone <= spare,
                               .has_second_zone = (zones & (zones - 1)) != 0,
                               .survives_machine =
                                   spare > 0 && (int)machines_most_voters(&d->stage.swarm, config) <= spare,
                               .voters = (unsigned)voters};
}

struct redundancy household_redundancy(struct disaster *d, bool is_before_join) {
    const struct raft_checker *checker = d->stage.swarm.raft_checker;
    struct redundancy least = {.spare = RAFT_REPLICAS_MAX,
                               .has_second_copy = true,
                               .survives_machine = true,
                               .survives_zone = true,
                               .has_second_zone = true,
                               .voters = RAFT_REPLICAS_MAX};
    for (uint32_t group = 0; group < checker->groups; group++) {
        const struct redundancy own = redundancy_of(d, checker_config(checker, group), is_before_join);
        least.spare = MIN(least.spare, own.spare);
        least.has_second_copy &= own.has_second_copy;
        least.survives_machine &= own.survives_machine;
        least.survives_zone &= own.survives_zone;
        least.has_second_zone &= own.has_second_zone;
        least.voters = MIN(least.voters, own.voters);
    }
    return least;
}

struct redundancy household_possible(struct disaster *d) {
    const struct steady_hosts hosts = steady_hosts(d, d->stage.swarm.count, 0, UNEVEN_FACTOR);
    const int copies = (int)MIN(hosts.copies, replicas_of(d));
    if (!hold_all_copies(d, hosts) || keeps_full_host(d, ANY_VOTE)) {
        return (struct redundancy){0};
    }
    return (struct redundancy){.spare = (copies - 1) / 2, .has_second_copy = copies > 1};
}

static bool reaches(struct redundancy now, struct redundancy wanted) {
    if (now.survives_zone < wanted.survives_zone || now.has_second_zone < wanted.has_second_zone) {
        return false;
    }
    return now.spare >= wanted.spare && now.has_second_copy >= wanted.has_second_copy &&
           now.survives_machine >= wanted.survives_machine && now.voters >= wanted.voters;
}

bool household_await(struct disaster *d, struct redundancy wanted) {
    d->stage.checking = RUN_TOLERANCE;
    for (int second = 0; second < AWAIT_SECONDS; second++) {
        if (reaches(household_redundancy(d, false), wanted)) {
            return true;
        }
        if (!console_wait(d, 1)) {
            return false;
        }
    }
    return stage_fail(&d->stage, "the swarm could have %u voters, %d to spare%s%s%s%s", wanted.voters, wanted.spare,
                      wanted.has_second_copy ? ", two copies" : "",
                      wanted.survives_machine ? ", a machine to spare" : "",
                      wanted.has_second_zone ? ", two zones" : "", wanted.survives_zone ? ", a zone to spare" : "");
}

/* ---- the advice -------------------------------------------------------------------------------------------------- */

static bool needs_hardware(enum remedy_kind kind) {
    return kind == REMEDY_ADD_NODES || kind == REMEDY_ADD_STEADY_NODE || kind == REMEDY_ADD_CAPACITY ||
           kind == REMEDY_ENLARGE_NODE || kind == REMEDY_REMOVE_FILES || kind == REMEDY_REMOVE_FILES_UNDER;
}

/* A full witness cannot stand in for a server, and is truly reported as long as it has a replica. */
static bool lacks_hardware(struct disaster *d) {
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        if (has_role(d, host, MEMBER_WITNESS) && space_of(d, host) == 0 && has_replica(d, host, ANY_REPLICA)) {
            return true;
        }
    }
    return keeps_full_host(d, ANY_REPLICA) ||
           steady_hosts(d, d->stage.swarm.count, 0, UNEVEN_FACTOR).copies < replicas_of(d);
}

/* Whether the verdict is ok, or states truly that these machines do not suffice. */
static bool is_final(struct disaster *d, const struct swarm_verdict *verdict) {
    bool asks_for_hardware = false;
    for (uint32_t i = 0; i < verdict->count && verdict->reasons[i].state != VERDICT_OK; i++) {
        const enum remedy_kind kind = verdict->reasons[i].advice.kind;
        const bool is_consequence = kind == REMEDY_NONE || kind == REMEDY_AWAIT_SHARDS;
        if (!needs_hardware(kind) && !is_consequence) {
            return false;
        }
        asks_for_hardware |= needs_hardware(kind);
    }
    return verdict->state == VERDICT_OK || (asks_for_hardware && lacks_hardware(d));
}

static const struct remedy *find_layout(const struct swarm_verdict *verdict) {
    for (uint32_t i = 0; i < verdict->count; i++) {
        if (strcmp(verdict->reasons[i].name, "layout") == 0) {
            return &verdict->reasons[i].advice;
        }
    }
    return NULL;
}

/* No advised command may be refused. */
static bool change_layout(struct disaster *d, const struct remedy *advice) {
    const enum member_role role = advice->kind == REMEDY_SET_WITNESS ? MEMBER_WITNESS : MEMBER_STEADY;
    const struct user_request set_role = {.kind = USER_MEMBER,
                                          .action = CLIENT_SET,
                                          .member = advice->nodes.first[0],
                                          .settings = {.which = SETTING_ROLE, .role = role}};
    const struct user_request set_count = {.kind = USER_REPLICAS, .replicas = (uint32_t)advice->number};
    if (advice->nodes.count > 0 && !console_require(d, set_role)) {
        return false;
    }
    return advice->number == 0 || console_require(d, set_count);
}

bool household_follow_advice(struct disaster *d) {
    struct swarm_verdict verdict;
    unsigned layouts = 0;
    d->stage.checking = RUN_HEALTH;
    for (int round = 0; round < ROUNDS_MAX; round++) {
        if (!stage_verdict(&d->stage, console_host(d), &verdict)) {
            return false;
        }
        for (uint32_t i = 0; i < verdict.count; i++) {
            const struct verdict_reason *reason = &verdict.reasons[i];
            console_log(d, "%s: %s; %s", verdict_name(reason->state), reason->problem, reason->remedy);
        }
        const struct remedy *layout = find_layout(&verdict);
        if (layout && ++layouts > LAYOUTS_MAX) {
            return stage_fail(&d->stage, "the advice leads from one layout to the next");
        }
        if (layout && !change_layout(d, layout)) {
            return false;
        }
        if (!layout && is_final(d, &verdict)) {
            return true;
        }
        if (!console_wait(d, ROUND_SECONDS)) {
            return false;
        }
    }
    return stage_fail(&d->stage, "the advice does not help: %s; %s", verdict.reasons[0].problem,
                      verdict.reasons[0].remedy);
}
