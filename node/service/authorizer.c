#include "node/service/authorizer_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/swarm/client_records.h"

#define TICK_MS 100
#define POLL_MS 500
#define REREADS_MAX 128
#define MONITOR_KEPT_MS ((uint64_t)3600 * 1000)
#define MONITOR_READ_MS 1000 /* a known monitor waits no longer for the root group */

/* Limits for one client, over all its connections to this node. */
#define CLIENT_REQUESTS_MAX 1024
#define CLIENT_WATCHES_MAX 16384
#define CLIENT_BODY_BYTES_MAX (SERVICE_BODY_BYTES_MAX / 2)
#define CLIENT_UNSENT_BYTES_MAX (SERVICE_UNSENT_BYTES_MAX / 2)

#define NO_QUORUM "this node cannot confirm the client's access: no quorum of the root group responded; retry"
#define CHANGED "the rights of this client have changed; retry"
#define REVOKED "this client was revoked, has expired or has logged out; log in with a new ticket"

/* A call to the root group, which cannot be cancelled. */
struct record_read {
    struct authorizer *authorizer;
    struct authorization *authorization; /* NULL: none waits for it */
    uint8_t key[ACCESS_KEY_SIZE];        /* zeros for a poll */
    bool logged_in;
    uint64_t sent_ms;
    LIST_ENTRY(record_read) link;
};

static struct record_read *read_new(struct authorizer *z, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct record_read *r = calloc(1, sizeof(*r));
    CHECK(r);
    r->authorizer = z;
    memcpy(r->key, key, sizeof(r->key));
    LIST_INSERT_HEAD(&z->reads, r, link);
    return r;
}

static void read_send(struct record_read *r, uint64_t timeout_ms, roster_records_cb *done) {
    const struct service_params *node = r->authorizer->node;
    r->sent_ms = clock_now_ms(node->clock);
    roster_find_client(node->roster, r->key, timeout_ms, done, r);
}

static void read_free(struct record_read *r) {
    LIST_REMOVE(r, link);
    free(r);
}

static const struct access_record *record_of(const struct record_read *r, const struct client_records *page) {
    return page->count == 1 && memcmp(page->records[0].key, r->key, sizeof(r->key)) == 0 ? page->records : NULL;
}

/* ---- connected clients ------------------------------------------------------------------------------------------ */

static struct authorized_client *client_find(const struct authorizer *z, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct authorized_client *c;
    HASH_FIND(hh, z->clients, key, ACCESS_KEY_SIZE, c);
    return c;
}

static struct authorized_client *monitor_find(const struct authorizer *z, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct authorized_client *c = client_find(z, key);
    return c && access_is_monitor(&c->principal.rights) ? c : NULL;
}

static void client_free(struct authorizer *z, struct authorized_client *c) {
    CHECK(c->count == 0 && LIST_EMPTY(&c->principal.connections));
    if (c->status == 0) {
        HASH_DEL(z->clients, c);
    }
    free(c);
}

/* The client leaves the table at once, and is freed with its last authorization. */
static void client_disconnect(struct authorizer *z, struct authorized_client *c, int status, const char *why) {
    struct authorization *a;
    CHECK(c->status == 0 && status != 0);
    if (c->count == 0) {
        client_free(z, c);
        return;
    }
    c->status = status;
    HASH_DEL(z->clients, c);
    log_event(z->node->log, LOG_CLIENT, NULL, "disconnected client %s: %s", c->name,
              status == ERR_AUTH          ? "it was revoked, has expired or has logged out"
              : strcmp(why, CHANGED) == 0 ? "its rights have changed"
                                          : "the root group is unreachable, so its access cannot be confirmed");
    LIST_FOREACH(a, &c->authorizations, link) {
        a->decided(a, status, why);
    }
}

static void client_confirm(struct authorized_client *c, uint64_t revision, uint64_t sent_ms) {
    if (sent_ms >= c->confirmed_ms) {
        c->revision = revision;
        c->confirmed_ms = sent_ms;
        c->outdated = false;
    }
}

void authorizer_enforce(struct authorizer *z, struct authorized_client *c) {
    if (access_is_monitor(&c->principal.rights)) {
        return;
    }
    if (c->status == 0 && clock_now_ms(z->node->clock) >= c->confirmed_ms + AUTHORIZER_LEASE_MS) {
        client_disconnect(z, c, ERR_UNAVAILABLE, NO_QUORUM);
    }
}

/* A revoked key may log in again with another ticket, and through another node. */
static bool is_same_record(const struct authorized_client *c, const struct access_record *record) {
    const struct access_rights *a = &c->principal.rights, *b = &record->grant.rights;
    return strcmp(c->name, record->grant.name) == 0 && a->access == b->access &&
           strcmp(a->prefixes, b->prefixes) == 0 && c->expires_ms == access_expires_ms(record);
}

/* A client whose rights have changed connects again by itself. `record` is NULL if there is none. */
static void client_replace(struct authorizer *z, struct authorized_client *c, const struct access_record *record) {
    const bool same_login = record && record->created_ms == c->created_ms && strcmp(c->name, record->grant.name) == 0;
    client_disconnect(z, c, same_login ? ERR_UNAVAILABLE : ERR_AUTH, same_login ? CHANGED : REVOKED);
}

static void note_connection(struct authorizer *z, struct authorized_client *c, uint64_t wall_ms) {
    if (c->count > 0 && wall_ms >= c->connected_ms + ACCESS_NOTE_MS) {
        c->connected_ms = wall_ms;
        roster_note_connection(z->node->roster, c->principal.id);
    }
}

static void reread_outdated(struct authorizer *z);

static void client_reread(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    struct authorizer *z = r->authorizer;
    struct authorized_client *c = client_find(z, r->key);
    CHECK(z->rereads > 0);
    z->rereads--;
    if (c) {
        c->rereading = false;
    }
    if (c && status == 0 && record_of(r, page) && is_same_record(c, page->records)) {
        client_confirm(c, page->revision, r->sent_ms);
    } else if (c && status == 0) {
        client_replace(z, c, record_of(r, page));
    }
    read_free(r);
    if (status == 0) {
        reread_outdated(z);
    }
}

static void reread_outdated(struct authorizer *z) {
    for (struct authorized_client *c = z->clients; c && z->rereads < REREADS_MAX; c = c->hh.next) {
        if (c->outdated && !c->rereading) {
            c->rereading = true;
            z->rereads++;
            read_send(read_new(z, c->principal.id), AUTHORIZER_LEASE_MS, client_reread);
        }
    }
}

static void revision_read(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    struct authorizer *z = r->authorizer;
    for (struct authorized_client *c = z->clients; c && status == 0; c = c->hh.next) {
        if (c->revision == page->revision) {
            client_confirm(c, page->revision, r->sent_ms);
        } else {
            c->outdated = true;
        }
    }
    read_free(r);
    reread_outdated(z);
}

/* A poll does not wait for the previous one, which may be on its way to a leader that has failed. */
static void tick(struct timer *t) {
    static const uint8_t no_key[ACCESS_KEY_SIZE];
    struct authorizer *z = CONTAINER(t, struct authorizer, timer);
    uint64_t now_ms = clock_now_ms(z->node->clock), wall_ms = roster_wall_ms(z->node->roster);
    for (struct authorized_client *c = z->clients, *next; c; c = next) {
        next = c->hh.next;
        c->used_ms = c->count > 0 ? now_ms : c->used_ms;
        note_connection(z, c, wall_ms);
        if (c->expires_ms != 0 && wall_ms >= c->expires_ms) {
            client_disconnect(z, c, ERR_AUTH, REVOKED);
        } else if (c->count == 0 && now_ms >= c->used_ms + MONITOR_KEPT_MS) {
            client_free(z, c);
        } else {
            authorizer_enforce(z, c);
        }
    }
    if (z->clients && now_ms >= z->polled_ms + POLL_MS) {
        z->polled_ms = now_ms;
        read_send(read_new(z, no_key), AUTHORIZER_LEASE_MS, revision_read);
    }
    if (z->clients) {
        timer_start(z->node->timers, &z->timer, now_ms + TICK_MS);
    }
}

/* ---- new connections -------------------------------------------------------------------------------------------- */

static struct authorized_client *client_new(struct authorizer *z, const struct access_record *record) {
    struct authorized_client *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->principal = (struct principal){.remote = true,
                                      .rights = record->grant.rights,
                                      .usage.limit = {[RESOURCE_REQUESTS] = CLIENT_REQUESTS_MAX,
                                                      [RESOURCE_WATCHES] = CLIENT_WATCHES_MAX,
                                                      [RESOURCE_BODY_BYTES] = CLIENT_BODY_BYTES_MAX,
                                                      [RESOURCE_UNSENT_BYTES] = CLIENT_UNSENT_BYTES_MAX}};
    memcpy(c->principal.id, record->key, sizeof(c->principal.id));
    memcpy(c->name, record->grant.name, sizeof(c->name));
    c->expires_ms = access_expires_ms(record);
    c->created_ms = record->created_ms;
    c->connected_ms = record->connected_ms;
    HASH_ADD(hh, z->clients, principal.id, ACCESS_KEY_SIZE, c);
    if (z->timer.slot == 0) {
        timer_start(z->node->timers, &z->timer, clock_now_ms(z->node->clock) + TICK_MS);
    }
    return c;
}

static void request_finish(struct record_read *r, int status, const char *why) {
    struct authorization *a = r->authorization;
    CHECK(r->authorizer->requests > 0);
    r->authorizer->requests--;
    read_free(r);
    if (a) {
        a->read = NULL;
        a->decided(a, status, why);
    }
}

static void admit_as(struct record_read *r, struct authorized_client *c) {
    c->count++;
    c->used_ms = clock_now_ms(r->authorizer->node->clock);
    r->authorization->client = c;
    LIST_INSERT_HEAD(&c->authorizations, r->authorization, link);
}

static void admit(struct record_read *r, const struct access_record *record, uint64_t revision) {
    struct authorizer *z = r->authorizer;
    struct authorized_client *c = client_find(z, r->key);
    if (c && !is_same_record(c, record)) {
        client_replace(z, c, record);
        c = NULL;
    }
    c = c ? c : client_new(z, record);
    client_confirm(c, revision, r->sent_ms);
    admit_as(r, c);
    note_connection(z, c, roster_wall_ms(z->node->roster));
}

static void decide(struct record_read *r, const struct access_record *record, uint64_t revision) {
    const uint64_t expires_ms = record ? access_expires_ms(record) : 0;
    if (!record || (expires_ms != 0 && roster_wall_ms(r->authorizer->node->roster) >= expires_ms)) {
        request_finish(r, ERR_AUTH, REVOKED);
        return;
    }
    if (r->authorization) {
        admit(r, record, revision);
    }
    request_finish(r, 0, "");
}

/* The replica decides unless the node's memory is as recent. A missing record may be newer than the replica, so it does
 * not prove a revocation. */
static void local_record_read(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    const struct access_record *record = status == 0 ? record_of(r, page) : NULL;
    struct authorized_client *known = monitor_find(r->authorizer, r->key);
    if (known && r->authorization && (status != 0 || page->revision <= known->revision)) {
        admit_as(r, known);
        request_finish(r, 0, "");
    } else if (record && access_is_monitor(&record->grant.rights)) {
        decide(r, record, page->revision);
    } else {
        request_finish(r, ERR_UNAVAILABLE, NO_QUORUM);
    }
}

static void requested_record_read(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    const struct service_params *node = r->authorizer->node;
    const struct access_record *record = status == 0 ? record_of(r, page) : NULL;
    if (record && r->logged_in) {
        char ticket[HEX_SIZE(TICKET_ID_SIZE)];
        hex_encode(record->ticket, TICKET_ID_SIZE, ticket);
        log_event(node->log, LOG_AUDIT, NULL, "client %s: log in with ticket %s from %s", record->grant.name, ticket,
                  record->grant.created_by);
    }
    if (status != 0) {
        roster_find_client_locally(node->roster, r->key, local_record_read, r);
    } else {
        decide(r, record, page->revision);
    }
}

static const char *login_refusal(int status) {
    switch (status) {
    case ERR_AUTH:
        return "the ticket was revoked, has expired, or is not for a client; create one with 'shoal invite --client'";
    case ERR_EXPIRED:
        return "the ticket has expired; create a new one with 'shoal invite --client'";
    case ERR_USED_UP:
        return "the ticket was already used; create a new one with 'shoal invite --client'";
    case ERR_INVALID:
        return "invalid client name: use 1 to 48 characters from [A-Za-z0-9._@-]";
    case ERR_EXISTS:
        return "this key is already registered with another ticket; log in with a new key";
    case ERR_FULL:
        return "the swarm has 10000 clients, which is the limit; revoke some with 'shoal client revoke'";
    default:
        return NULL;
    }
}

static void logged_in(void *ctx, int status) {
    struct record_read *r = ctx;
    const char *why = login_refusal(status);
    if (status == 0) {
        r->logged_in = true;
        read_send(r, AUTHORIZER_LEASE_MS, requested_record_read);
    } else {
        request_finish(r, why ? status : ERR_UNAVAILABLE, why ? why : NO_QUORUM);
    }
}

void authorizer_request(struct authorizer *z, const struct access_hello *hello, struct authorization *a) {
    CHECK(a->decided && !a->read && !a->client);
    a->read = read_new(z, hello->key);
    a->read->authorization = a;
    z->requests++;
    if (hello->logs_in) {
        roster_log_in(z->node->roster, hello, logged_in, a->read);
    } else {
        read_send(a->read, monitor_find(z, hello->key) ? MONITOR_READ_MS : AUTHORIZER_LEASE_MS, requested_record_read);
    }
}

void authorizer_cancel(struct authorizer *z, struct authorization *a) {
    struct authorized_client *c = a->client;
    if (a->read) {
        a->read->authorization = NULL;
    }
    if (!c) {
        return;
    }
    LIST_REMOVE(a, link);
    CHECK(c->count > 0);
    if (--c->count == 0 && (c->status != 0 || !access_is_monitor(&c->principal.rights))) {
        client_free(z, c);
    }
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

void authorizer_init(struct authorizer *z, const struct service_params *node) {
    *z = (struct authorizer){.node = node, .timer.fire = tick};
}

void authorizer_release(struct authorizer *z) {
    for (struct authorized_client *c = z->clients, *next; c; c = next) {
        next = c->hh.next;
        client_free(z, c);
    }
    while (!LIST_EMPTY(&z->reads)) {
        read_free(LIST_FIRST(&z->reads));
    }
    timer_stop(z->node->timers, &z->timer);
}
