/* Rules of the member table for nodes behind NAT; see nat_internal.h. */
#include "node/swarm/join/nat_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"

uint32_t nat_dependants(const struct roster *r, struct member_domain about) {
    uint32_t behind_nat = 0;
    bool serves = false;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (members_in_domain(r->members, about, row->node)) {
            serves = serves || (!member_behind_nat(row) && peers_alive(r->params.peers, row->node));
        } else if (member_behind_nat(row)) {
            if (row->state != MEMBER_GONE) {
                behind_nat++;
            }
        } else if (row->state == MEMBER_UP && peers_alive(r->params.peers, row->node)) {
            return 0;
        }
    }
    return serves && behind_nat > 1 ? behind_nat : 0;
}

/* ---- the relays that members can dial ---- */

static bool has_path(const struct roster *r, uint32_t node, enum peers_path path, struct peers_connection *out) {
    return peers_connection_to(r->params.peers, node, out) && out->open && out->heard && out->path == path;
}

static uint32_t find_used_relay(const struct roster *r) {
    struct peers_connection connection;
    for (size_t i = 0; i < members_count(r->members); i++) {
        if (has_path(r, members_at(r->members, i)->node, PATH_RELAYED, &connection)) {
            return connection.relay;
        }
    }
    return 0;
}

void nat_add_facts(const struct roster *r, struct facts *out) {
    const uint32_t used = find_used_relay(r);
    if (used == 0) {
        return;
    }
    facts_add(out, &(const struct fact){.kind = FACT_RELAY, .node = r->swarm.self, .value = used});

    unsigned count = 1;
    for (size_t i = 0; i < members_count(r->members) && count < NAT_RELAYS_MAX; i++) {
        const struct member *row = members_at(r->members, i);
        struct peers_connection connection;
        if (row->node != used && !member_behind_nat(row) && has_path(r, row->node, PATH_DIRECT, &connection)) {
            facts_add(out, &(const struct fact){.kind = FACT_RELAY, .node = r->swarm.self, .value = row->node});
            count++;
        }
    }
}

static bool is_report(const struct roster *r, const struct fact *fact, struct member_domain except) {
    return fact->kind == FACT_RELAY && fact->value <= MEMBERS_MAX && !members_in_domain(r->members, except, fact->node);
}

static uint32_t count_reports(const struct roster *r, const struct facts *facts, struct member_domain except,
                              uint64_t relay) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].value == relay && is_report(r, &facts->items[i], except)) {
            count++;
        }
    }
    return count;
}

/* The facts of one member are adjacent. A common relay is among those of the last one. */
struct nat_relays nat_common_relays(const struct roster *r, const struct facts *facts, struct member_domain except) {
    struct nat_relays relays = {0};
    uint32_t last = 0;
    for (uint32_t i = 0; i < facts->count; i++) {
        if (facts->items[i].node != last && is_report(r, &facts->items[i], except)) {
            last = facts->items[i].node;
            relays.dependants++;
        }
    }

    for (uint32_t i = 0; i < facts->count && relays.count < NAT_RELAYS_MAX; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->node != last || !is_report(r, fact, except)) {
            continue;
        }
        if (count_reports(r, facts, except, fact->value) == relays.dependants) {
            relays.nodes[relays.count++] = (uint32_t)fact->value;
        }
    }
    return relays;
}

/* Returns whether some member outside the domain has reported only relays inside it. */
static bool has_sole_relays(const struct roster *r, const struct facts *facts, struct member_domain about) {
    uint32_t reporter = 0;
    bool has_other = true;
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (!is_report(r, fact, about)) {
            continue;
        }
        if (fact->node != reporter) {
            if (!has_other) {
                return true;
            }
            reporter = fact->node;
            has_other = false;
        }
        has_other |= !members_in_domain(r->members, about, (uint32_t)fact->value);
    }
    return !has_other;
}

/* ---- the members that cannot be dialled ---- */

/* Whether `from`, or any member if that is 0, has reported that it cannot dial `to`. */
static bool is_undialled(const struct facts *facts, uint32_t from, uint64_t to) {
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (fact->kind == FACT_UNDIALLED && fact->other == to && (from == 0 || fact->node == from)) {
            return true;
        }
    }
    return false;
}

static bool is_valid_report(const struct roster *r, const struct fact *fact, struct member_domain except) {
    if (fact->kind != FACT_UNDIALLED || fact->node > MEMBERS_MAX || fact->other > MEMBERS_MAX) {
        return false;
    }
    return !members_in_domain(r->members, except, fact->node) &&
           !members_in_domain(r->members, except, (uint32_t)fact->other);
}

static bool is_listed_behind_nat(const struct roster *r, uint32_t node) {
    const struct member *row = members_find(r->members, node);
    return row && member_behind_nat(row);
}

struct nat_relays nat_open_relays(const struct roster *r, const struct facts *facts, struct member_domain except) {
    bool needs_relay[MEMBERS_MAX + 1] = {0}, is_useless[MEMBERS_MAX + 1] = {0};
    struct nat_relays relays = {0};
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (is_valid_report(r, fact, except) &&
            (is_listed_behind_nat(r, fact->node) || is_undialled(facts, (uint32_t)fact->other, fact->node))) {
            needs_relay[fact->node] = needs_relay[fact->other] = true;
        }
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        const struct fact *fact = &facts->items[i];
        if (is_valid_report(r, fact, except) && needs_relay[fact->node]) {
            is_useless[fact->other] = true;
        }
    }

    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->node > MEMBERS_MAX || members_in_domain(r->members, except, row->node)) {
            continue;
        }
        relays.dependants += needs_relay[row->node];
        const bool is_open = !member_behind_nat(row) && !is_useless[row->node];
        if (is_open && relays.count < NAT_RELAYS_MAX && peers_alive(r->params.peers, row->node)) {
            relays.nodes[relays.count++] = row->node;
        }
    }
    return relays;
}

bool nat_lacks_open_relay(const struct roster *r, const struct facts *facts, struct member_domain except) {
    const struct nat_relays open = nat_open_relays(r, facts, except);
    return open.count == 0 && open.dependants > 0;
}

/* A member that the others can dial needs no relay, so distance or overload alone causes no doubt. */
bool nat_assume_closed(const struct roster *r, uint64_t age_max_ms, struct facts *facts) {
    bool has_assumed = false;
    for (uint32_t i = 0; i < facts->count; i++) {
        struct fact *fact = &facts->items[i];
        if (fact->kind != FACT_UNCHECKED || fact->value <= age_max_ms) {
            continue;
        }
        if (is_listed_behind_nat(r, fact->node) || is_undialled(facts, 0, fact->node)) {
            fact->kind = FACT_UNDIALLED;
            has_assumed = true;
        }
    }
    return has_assumed;
}

/* Every response has a FACT_USABLE. */
uint32_t nat_find_silent(const struct roster *r, const struct facts *facts, struct member_domain except) {
    uint32_t silent = 0;
    bool has_closed = false;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->state == MEMBER_GONE || members_in_domain(r->members, except, row->node)) {
            continue;
        }
        has_closed |= member_behind_nat(row) || is_undialled(facts, 0, row->node);
        if (!facts_find(facts, FACT_USABLE, row->node) && peers_reaches(r->params.peers, row->node)) {
            silent = row->node;
        }
    }
    return has_closed && facts->dropped == 0 ? silent : 0;
}

uint32_t nat_reported_dependants(const struct roster *r, const struct facts *facts, struct member_domain about) {
    const struct nat_relays relays = nat_common_relays(r, facts, about), open = nat_open_relays(r, facts, about);
    if (open.count == 0 && open.dependants > 0) {
        return open.dependants;
    }
    if (has_sole_relays(r, facts, about)) {
        return MAX(relays.dependants, 2); /* The other end of its session may not have reported. */
    }
    for (unsigned i = 0; i < relays.count; i++) {
        if (!members_in_domain(r->members, about, relays.nodes[i])) {
            return 0;
        }
    }
    return relays.count > 0 ? relays.dependants : 0;
}

/* ---- closed ports ---- */

/* Returns the address at which the member waits in vain for some connections, or "". A firewall looks like NAT, and a
 * node that has detected either still announces its address. A relayed session shows that both ends are closed. */
static const char *closed_address(const struct roster *r, const struct facts *facts, const struct member *row) {
    struct peers_connection connection;
    if (is_undialled(facts, 0, row->node)) {
        return row->addr;
    }
    if (row->node == r->swarm.self) {
        return member_behind_nat(row) || find_used_relay(r) != 0 ? r->own.addr : "";
    }
    if (row->state == MEMBER_GONE || !peers_connection_to(r->params.peers, row->node, &connection)) {
        return "";
    }
    if (member_behind_nat(row)) {
        return connection.is->announced.addr;
    }
    return connection.open && connection.path != PATH_DIRECT ? row->addr : "";
}

/* "TCP port 7440 on nodes 2 and 3", "TCP ports 7441 and 7442 on nodes 2 and 3". Returns false if there is none. */
static bool name_closed_ports(const struct roster *r, const struct facts *facts, char text[PHRASE_SIZE]) {
    struct node_list nodes = {0}, ports = {0};
    bool is_one_port = true;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const char *colon = strrchr(closed_address(r, facts, row), ':');
        if (!colon) {
            continue;
        }
        const uint16_t port = (uint16_t)strtoul(colon + 1, NULL, 10);
        node_list_append(&nodes, row->node);
        node_list_append(&ports, port);
        is_one_port &= port == ports.first[0];
    }
    if (nodes.count == 0) {
        return false;
    }

    ports.count = is_one_port ? 1 : ports.count;
    phrase_numbers(text, "TCP port", ports);
    phrase_add(text, " on ");
    phrase_nodes(text, nodes);
    return true;
}

void nat_add_closed_ports(const struct roster *r, struct facts *facts) {
    struct fact fact = {.kind = FACT_CLOSED_PORTS, .node = r->swarm.self};
    char ports[PHRASE_SIZE] = "";
    if (name_closed_ports(r, facts, ports)) {
        fact_set_text(&fact, ports);
        facts_add(facts, &fact);
    }
}

void nat_advise(const struct roster *r, const struct facts *facts, char text[PHRASE_SIZE]) {
    char ports[PHRASE_SIZE] = "";
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        if (row->state == MEMBER_UP && !member_behind_nat(row) && !peers_alive(r->params.peers, row->node)) {
            remedy_print(text, (struct remedy){.kind = REMEDY_START_FIRST, .nodes = {1, {row->node}}});
            return;
        }
    }
    const bool are_known = name_closed_ports(r, facts, ports);
    remedy_print(text, (struct remedy){.kind = REMEDY_OPEN_PORTS, .text = are_known ? ports : REMEDY_SOME_PORT});
}
