/* Admits remote clients by their records in the root group, and disconnects those whose access has ended.
 *
 *   authorizer_request ─▶ login_applied (with a ticket) ─▶ requested_record_read ─▶ decide
 *                                                            └─no quorum─▶ local_record_read (admits only monitors)
 *
 * Access is a lease of AUTHORIZER_LEASE_MS. tick polls the revision of the records: an unchanged one renews the lease,
 * and a new one has the record read again. A client whose lease ends is disconnected, unless it is a monitor. */
#include "node/service/authorizer_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/swarm/join/client_records.h"
#include "node/swarm/rescue/rivals.h"

#define TICK_MS 100
#define POLL_MS 500
#define REREADS_MAX 128
#define MONITOR_KEPT_MS ((uint64_t)3600 * 1000)
#define MONITOR_READ_MS 1000 /* a known monitor waits no longer for the root group */

/* Limits for one client, over all its connections to this node. */
#define CLIENT_REQUESTS_MAX 1024
#define CLIENT_WATCHES_MAX 16384
#define CLIENT_PINS_MAX 4096
#define CLIENT_BODY_BYTES_MAX (SERVICE_BODY_BYTES_MAX / 2)
#define CLIENT_UNSENT_BYTES_MAX (SERVICE_UNSENT_BYTES_MAX / 2)

#define NO_QUORUM                                                                                                \
    "this node cannot confirm the client's access: no quorum of the root group responded; retry, or run 'shoal " \
    "status' on a node's machine"
#define TWO_HISTORIES                                                                                            \
    "this node cannot confirm the client's access: the swarm has two histories; run 'shoal status' on a node's " \
    "machine"
#define CHANGED "the rights of this client have changed; retry"
#define REVOKED                                                                                                        \
    "this client was revoked, has expired or has logged out; log in with a new ticket, and restart the programs that " \
    "use this login"

/* A call to the root group, which cannot be cancelled. */
struct record_read {
    struct authorizer *authorizer;
    struct authorization *authorization; /* NULL: none waits for it */
    uint8_t key[ACCESS_KEY_SIZE];        /* zeros for a poll */
    bool logged_in;
    uint64_t sent_ms;
    LIST_ENTRY(record_read) link;
};

static struct record_read *read_new(struct authorizer *authorizer, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct record_read *r = calloc(1, sizeof(*r));
    CHECK(r);
    r->authorizer = authorizer;
    memcpy(r->key, key, sizeof(r->key));
    LIST_INSERT_HEAD(&authorizer->reads, r, link);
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
    if (page->count != 1 || memcmp(page->records[0].key, r->key, sizeof(r->key)) != 0) {
        return NULL;
    }
    return page->records;
}

/* ---- connected clients ------------------------------------------------------------------------------------------ */

static struct authorized_client *client_find(const struct authorizer *authorizer, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct authorized_client *client;
    HASH_FIND(hh, authorizer->clients, key, ACCESS_KEY_SIZE, client);
    return client;
}

bool authorizer_knows(const struct authorizer *authorizer, const uint8_t key[ACCESS_KEY_SIZE]) {
    return client_find(authorizer, key) != NULL;
}

static struct authorized_client *monitor_find(const struct authorizer *authorizer, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct authorized_client *client = client_find(authorizer, key);
    if (!client || !access_is_monitor(&client->principal.rights)) {
        return NULL;
    }
    return client;
}

static void client_free(struct authorizer *authorizer, struct authorized_client *client) {
    CHECK(client->count == 0 && LIST_EMPTY(&client->principal.connections));
    if (client->status == 0) {
        HASH_DEL(authorizer->clients, client);
    }
    free(client);
}

static const char *logged_reason(int status, const char *why) {
    if (status == ERR_AUTH) {
        return "it was revoked, has expired or has logged out";
    }
    if (strcmp(why, CHANGED) == 0) {
        return "its rights have changed";
    }
    if (strcmp(why, TWO_HISTORIES) == 0) {
        return "the swarm's other history may have revoked it";
    }
    return "the root group is unreachable, so its access cannot be confirmed";
}

/* The client leaves the table at once, and is freed with its last authorization. */
static void client_disconnect(struct authorizer *authorizer, struct authorized_client *client, int status,
                              const char *why) {
    struct authorization *a;
    CHECK(client->status == 0 && status != 0);
    if (client->count == 0) {
        client_free(authorizer, client);
        return;
    }
    client->status = status;
    HASH_DEL(authorizer->clients, client);
    log_event(authorizer->node->log, LOG_CLIENT, NULL, "disconnected client %s: %s", client->name,
              logged_reason(status, why));
    LIST_FOREACH(a, &client->authorizations, link) {
        a->decided(a, status, why);
    }
}

/* Renews the lease from the time at which the read was sent, because the record may have changed since. Responses can
 * arrive out of order, so an older one is ignored. */
static void client_confirm(struct authorized_client *client, uint64_t revision, uint64_t sent_ms) {
    if (sent_ms >= client->confirmed_ms) {
        client->revision = revision;
        client->confirmed_ms = sent_ms;
        client->outdated = false;
    }
}

void authorizer_enforce(struct authorizer *authorizer, struct authorized_client *client) {
    if (client->status != 0 || access_is_monitor(&client->principal.rights)) {
        return;
    }
    if (roster_is_suspended(authorizer->node->roster)) {
        client_disconnect(authorizer, client, ERR_UNAVAILABLE, TWO_HISTORIES);
    } else if (clock_now_ms(authorizer->node->clock) >= client->confirmed_ms + AUTHORIZER_LEASE_MS) {
        client_disconnect(authorizer, client, ERR_UNAVAILABLE, NO_QUORUM);
    }
}

/* Compares the whole grant, because a revoked key may have logged in again elsewhere, with another ticket. */
static bool is_same_record(const struct authorized_client *client, const struct access_record *record) {
    const struct access_rights *a = &client->principal.rights, *b = &record->grant.rights;
    return strcmp(client->name, record->grant.name) == 0 && a->access == b->access &&
           strcmp(a->prefixes, b->prefixes) == 0 && client->expires_ms == access_expires_ms(record);
}

/* Disconnects a client whose record has changed, or is gone (NULL). If it is still the same login, the error is a
 * transient one, so that the client connects again and gets its new rights. */
static void disconnect_outdated(struct authorizer *authorizer, struct authorized_client *client,
                                const struct access_record *record) {
    const bool same_login =
        record && record->created_ms == client->created_ms && strcmp(client->name, record->grant.name) == 0;
    if (same_login) {
        client_disconnect(authorizer, client, ERR_UNAVAILABLE, CHANGED);
    } else {
        client_disconnect(authorizer, client, ERR_AUTH, REVOKED);
    }
}

static void note_connection(struct authorizer *authorizer, struct authorized_client *client, uint64_t wall_ms) {
    if (client->count > 0 && wall_ms >= client->connected_ms + ACCESS_NOTE_MS) {
        client->connected_ms = wall_ms;
        roster_note_connection(authorizer->node->roster, client->principal.id);
    }
}

static void reread_outdated(struct authorizer *authorizer);

static void client_reread(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    struct authorizer *authorizer = r->authorizer;
    struct authorized_client *client = client_find(authorizer, r->key);
    CHECK(authorizer->rereads > 0);
    authorizer->rereads--;
    if (client) {
        client->rereading = false;
    }
    if (status) {
        read_free(r);
        return;
    }

    if (client) {
        const struct access_record *record = record_of(r, page);
        if (record && is_same_record(client, record)) {
            client_confirm(client, page->revision, r->sent_ms);
        } else {
            disconnect_outdated(authorizer, client, record);
        }
    }
    read_free(r);
    reread_outdated(authorizer);
}

static void reread_outdated(struct authorizer *authorizer) {
    for (struct authorized_client *client = authorizer->clients; client && authorizer->rereads < REREADS_MAX;
         client = client->hh.next) {
        if (client->outdated && !client->rereading) {
            client->rereading = true;
            authorizer->rereads++;
            struct record_read *r = read_new(authorizer, client->principal.id);
            read_send(r, AUTHORIZER_LEASE_MS, client_reread);
        }
    }
}

static void confirm_unchanged(struct authorizer *authorizer, const struct client_records *page, uint64_t sent_ms) {
    for (struct authorized_client *client = authorizer->clients; client; client = client->hh.next) {
        if (client->revision == page->revision) {
            client_confirm(client, page->revision, sent_ms);
        } else {
            client->outdated = true;
        }
    }
}

static void revision_read(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    struct authorizer *authorizer = r->authorizer;
    if (status == 0) {
        confirm_unchanged(authorizer, page, r->sent_ms);
    }
    read_free(r);
    reread_outdated(authorizer);
}

/* A poll does not wait for the previous one, which may be on its way to a leader that has failed. */
static void tick(struct timer *t) {
    static const uint8_t no_key[ACCESS_KEY_SIZE];
    struct authorizer *authorizer = CONTAINER(t, struct authorizer, timer);
    uint64_t now_ms = clock_now_ms(authorizer->node->clock);
    uint64_t wall_ms = roster_wall_ms(authorizer->node->roster);
    for (struct authorized_client *client = authorizer->clients, *next; client; client = next) {
        next = client->hh.next;
        if (client->count > 0) {
            client->used_ms = now_ms;
        }
        note_connection(authorizer, client, wall_ms);
        if (client->expires_ms != 0 && wall_ms >= client->expires_ms) {
            client_disconnect(authorizer, client, ERR_AUTH, REVOKED);
        } else if (client->count == 0 && now_ms >= client->used_ms + MONITOR_KEPT_MS) {
            client_free(authorizer, client);
        } else {
            authorizer_enforce(authorizer, client);
        }
    }

    if (authorizer->clients && now_ms >= authorizer->polled_ms + POLL_MS) {
        authorizer->polled_ms = now_ms;
        struct record_read *r = read_new(authorizer, no_key);
        read_send(r, AUTHORIZER_LEASE_MS, revision_read);
    }
    if (authorizer->clients) {
        timer_start(authorizer->node->timers, &authorizer->timer, now_ms + TICK_MS);
    }
}

/* ---- new connections -------------------------------------------------------------------------------------------- */

static struct authorized_client *client_new(struct authorizer *authorizer, const struct access_record *record) {
    struct authorized_client *client = calloc(1, sizeof(*client));
    CHECK(client);
    client->principal = (struct principal){.remote = true,
                                           .rights = record->grant.rights,
                                           .usage.limit = {[RESOURCE_REQUESTS] = CLIENT_REQUESTS_MAX,
                                                           [RESOURCE_WATCHES] = CLIENT_WATCHES_MAX,
                                                           [RESOURCE_PINS] = CLIENT_PINS_MAX,
                                                           [RESOURCE_BODY_BYTES] = CLIENT_BODY_BYTES_MAX,
                                                           [RESOURCE_UNSENT_BYTES] = CLIENT_UNSENT_BYTES_MAX}};
    memcpy(client->principal.id, record->key, sizeof(client->principal.id));
    memcpy(client->name, record->grant.name, sizeof(client->name));
    client->expires_ms = access_expires_ms(record);
    client->created_ms = record->created_ms;
    client->connected_ms = record->connected_ms;

    HASH_ADD(hh, authorizer->clients, principal.id, ACCESS_KEY_SIZE, client);
    if (authorizer->timer.slot == 0) {
        timer_start(authorizer->node->timers, &authorizer->timer, clock_now_ms(authorizer->node->clock) + TICK_MS);
    }
    return client;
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

static void admit_as(struct record_read *r, struct authorized_client *client) {
    client->count++;
    client->used_ms = clock_now_ms(r->authorizer->node->clock);
    r->authorization->client = client;
    LIST_INSERT_HEAD(&client->authorizations, r->authorization, link);
}

static void admit(struct record_read *r, const struct access_record *record, uint64_t revision) {
    struct authorizer *authorizer = r->authorizer;
    struct authorized_client *client = client_find(authorizer, r->key);
    if (client && !is_same_record(client, record)) {
        disconnect_outdated(authorizer, client, record);
        client = NULL;
    }
    if (!client) {
        client = client_new(authorizer, record);
    }
    client_confirm(client, revision, r->sent_ms);
    admit_as(r, client);
    note_connection(authorizer, client, roster_wall_ms(authorizer->node->roster));
}

bool authorizer_has_expired(const struct service_params *node, const struct access_record *record) {
    const uint64_t expires_ms = access_expires_ms(record);
    return expires_ms != 0 && roster_wall_ms(node->roster) >= expires_ms;
}

static void decide(struct record_read *r, const struct access_record *record, uint64_t revision) {
    if (!record || authorizer_has_expired(r->authorizer->node, record)) {
        request_finish(r, ERR_AUTH, REVOKED);
        return;
    }
    if (roster_is_suspended(r->authorizer->node->roster) && !access_is_monitor(&record->grant.rights)) {
        request_finish(r, ERR_UNAVAILABLE, TWO_HISTORIES);
        return;
    }
    if (r->authorization) {
        admit(r, record, revision);
    }
    request_finish(r, 0, "");
}

/* Admits a monitor without a quorum, by the local replica or the cached client, whichever is newer. The replica may
 * lag, so a missing record does not prove a revocation, and gives ERR_UNAVAILABLE. */
static void local_record_read(void *ctx, int status, const struct client_records *page) {
    struct record_read *r = ctx;
    const struct access_record *record = NULL;
    if (status == 0) {
        record = record_of(r, page);
    }

    struct authorized_client *known = monitor_find(r->authorizer, r->key);
    const bool memory_decides = known && (status != 0 || page->revision <= known->revision);
    if (memory_decides && r->authorization) {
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
    if (status) {
        roster_find_client_locally(node->roster, r->key, local_record_read, r);
        return;
    }
    const struct access_record *record = record_of(r, page);
    if (record && r->logged_in) {
        char ticket[HEX_SIZE(TICKET_ID_SIZE)];
        hex_encode(record->ticket, TICKET_ID_SIZE, ticket);
        log_event(node->log, LOG_AUDIT, NULL, "client %s: log in with ticket %s from %s", record->grant.name, ticket,
                  record->grant.created_by);
    }
    decide(r, record, page->revision);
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

static void login_applied(void *ctx, int status) {
    struct record_read *r = ctx;
    const char *why = login_refusal(status);
    if (status == 0) {
        r->logged_in = true;
        read_send(r, AUTHORIZER_LEASE_MS, requested_record_read);
    } else if (why) {
        request_finish(r, status, why);
    } else {
        request_finish(r, ERR_UNAVAILABLE, NO_QUORUM);
    }
}

void authorizer_request(struct authorizer *authorizer, const struct access_hello *hello,
                        struct authorization *authorization) {
    CHECK(authorization->decided && !authorization->read && !authorization->client);
    authorization->read = read_new(authorizer, hello->key);
    authorization->read->authorization = authorization;
    authorizer->requests++;
    if (hello->logs_in) {
        roster_log_in(authorizer->node->roster, hello, login_applied, authorization->read);
    } else {
        read_send(authorization->read, monitor_find(authorizer, hello->key) ? MONITOR_READ_MS : AUTHORIZER_LEASE_MS,
                  requested_record_read);
    }
}

void authorizer_cancel(struct authorizer *authorizer, struct authorization *authorization) {
    struct authorized_client *client = authorization->client;
    if (authorization->read) {
        authorization->read->authorization = NULL;
    }
    if (!client) {
        return;
    }

    LIST_REMOVE(authorization, link);
    CHECK(client->count > 0);
    client->count--;
    if (client->count == 0 && (client->status != 0 || !access_is_monitor(&client->principal.rights))) {
        client_free(authorizer, client);
    }
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

void authorizer_init(struct authorizer *authorizer, const struct service_params *node) {
    *authorizer = (struct authorizer){.node = node, .timer.fire = tick};
}

void authorizer_release(struct authorizer *authorizer) {
    for (struct authorized_client *client = authorizer->clients, *next; client; client = next) {
        next = client->hh.next;
        client_free(authorizer, client);
    }
    while (!LIST_EMPTY(&authorizer->reads)) {
        read_free(LIST_FIRST(&authorizer->reads));
    }
    timer_stop(authorizer->node->timers, &authorizer->timer);
}
