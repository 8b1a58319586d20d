/* Removes the member whose address an empty node has taken over. The removal has all the checks of `shoal remove`. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/swarm/internal.h"

struct vacating {
    struct waiter waiter;
    struct roster *roster;
    char addr[MEMBER_ADDR_SIZE];
    uint8_t successor[32];
    uint32_t node; /* the member that is being removed */
    roster_changed_cb *done;
    void *ctx;
};

static void vacating_free(struct waiter *waiter) {
    LIST_REMOVE(waiter, link);
    free(waiter);
}

static void finish(struct vacating *v, int status, const char *message) {
    v->done(v->ctx, status, message);
    vacating_free(&v->waiter);
}

static void removal_done(void *ctx, int status, const char *message) {
    struct vacating *v = ctx;
    char line[CLIENT_MESSAGE_MAX] = "";
    if (status != 0) {
        (void)snprintf(line, sizeof(line), "it cannot replace node %" PRIu32 " yet (%s)", v->node, message);
    } else {
        log_event(v->roster->params.log, LOG_MEMBER, LOG_FIELDS({"node", v->node}),
                  "node %" PRIu32 " was removed, because a node with an empty directory has its address %s", v->node,
                  v->addr);
    }
    finish(v, status, line);
}

/* The successor itself is in the table if it has lost the response to an earlier join. */
static uint32_t predecessor(const struct vacating *v, const struct members *table) {
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        if (row->state != MEMBER_GONE && strcmp(row->addr, v->addr) == 0 &&
            memcmp(row->id, v->successor, sizeof(row->id)) != 0) {
            return row->node;
        }
    }
    return 0;
}

static void table_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct vacating *v = ctx;
    struct members *table = NULL;
    (void)config;
    if (status == 0) {
        status = table_take_root(result, size, &table);
    }
    if (status == 0 && v->roster->state != ROSTER_RUNNING) {
        status = ERR_ABORTED;
    }
    if (status != 0) {
        finish(v, status,
               "its swarm has no quorum; start the other members, or see 'shoal help rescue' if they are lost");
        goto done;
    }

    v->node = predecessor(v, table);
    if (v->node == 0) {
        finish(v, 0, "");
        goto done;
    }
    const struct client_message m = {.kind = CLIENT_MEMBER, .u.member = {.action = CLIENT_DISMISS, .node = v->node}};
    roster_change(v->roster, &m, removal_done, v);
done:
    members_free(table);
}

void roster_vacate(struct roster *r, const char addr[MEMBER_ADDR_SIZE], const uint8_t successor[32],
                   roster_changed_cb *done, void *ctx) {
    struct vacating *v = calloc(1, sizeof(*v));
    CHECK(v);
    *v = (struct vacating){.waiter.free = vacating_free, .roster = r, .done = done, .ctx = ctx};
    memcpy(v->addr, addr, sizeof(v->addr));
    memcpy(v->successor, successor, sizeof(v->successor));
    LIST_INSERT_HEAD(&r->waiters, &v->waiter, link);
    table_query_root(r, table_read, v);
}
