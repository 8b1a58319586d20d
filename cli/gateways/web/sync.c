/* The route of the machines that share folders with sync --two-way. */
#include "cli/gateways/web/space_walk.h"
#include "cli/status/sync_machines.h"

#define FOLDERS_MAX 64

static void machines_arrived(struct web_request *r) {
    struct web_walk *walk = r->state;
    const struct shoal_key *key;
    int rc;
    while ((rc = shoal_key_next(r->op, &key)) == 0 && walk->counts[0]++ < SYNC_MACHINES_MAX) {
        sync_machine_put_json(&r->json, walk->current->space.name, key, walk->ctx);
    }
    walk->more |= rc == 0;
    const bool is_removed = rc == SHOAL_ERR_NOT_FOUND;
    if (is_removed || web_has_result(r, rc)) {
        web_walk_continue(r);
    }
}

static bool visit_folder(struct web_request *r, const struct web_walked_space *walked) {
    web_follow(r, shoal_kv_list(r->shoal, walked->space.name, "", NULL), machines_arrived);
    return true;
}

static void walk_folders(struct web_request *r) {
    static const char *const prefixes[] = {"", NULL};
    static const struct web_walk_kind kind = {.member = "machines",
                                              .prefixes = prefixes,
                                              .takes = sync_is_space,
                                              .limit = FOLDERS_MAX,
                                              .skips_empty = true,
                                              .visit = visit_folder};
    web_walk(r, &kind);
}

static void logins_arrived(struct web_request *r) {
    if (web_has_result(r, sync_logins_read(r->op, r->state))) {
        walk_folders(r);
    }
}

void web_route_sync(struct web_request *r) {
    (void)web_new_state(r, sizeof(struct sync_logins));
    if (r->s3 || r->user->access != SHOAL_ACCESS_ADMIN) {
        walk_folders(r);
        return;
    }
    web_follow(r, shoal_client_list(r->shoal), logins_arrived);
}
