/* Whether this node still withholds its host (host_check.c), and the facts with which it reports that. */
#include "node/swarm/internal.h"

static bool table_has_hosts(const struct roster *r) {
    for (size_t i = 0; i < members_count(r->members); i++) {
        if (members_at(r->members, i)->host[0] != '\0') {
            return true;
        }
    }
    return false;
}

bool host_check_passed(const struct roster *r) {
    bool alone = members_count(r->members) <= 1 && r->table_corrupt == 0;
    return r->host_check.fits || alone || table_has_hosts(r);
}

bool host_check_pending(const struct roster *r) {
    return groups_has_feature(r->params.groups, FEATURE_HOSTS) && !host_check_passed(r);
}

void host_check_add_facts(const struct roster *r, struct facts *out) {
    if (!host_check_pending(r)) {
        return;
    }
    struct fact host = {.kind = FACT_UNPUBLISHED_HOST, .node = r->swarm.self};
    fact_set_text(&host, r->params.host ? r->params.host : "");
    facts_add(out, &host);
    if (r->host_check.short_node != 0) {
        facts_add(
            out, &(struct fact){.kind = FACT_HOST_TOO_SMALL, .node = r->swarm.self, .other = r->host_check.short_node});
    }
}
