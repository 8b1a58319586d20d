/* The authorizer against a root group with one client record, whose responses the test delivers. */
#include <string.h>

#include "crypto/errors.h"
#include "node/service/authorizer_internal.h"
#include "node/swarm/join/client_records.h"
#include "node/swarm/rescue/rivals.h"
#include "tests/unit/test.h"

struct clock {
    uint64_t now_ms;
};

struct roster {
    struct access_record record;
    uint64_t revision;
    bool no_quorum, has_replica;
    roster_records_cb *done; /* of the one read in progress */
    void *ctx;
};

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters, readability-non-const-parameter) */
// clang-format off
uint64_t clock_now_ms(const struct clock *c) { return c->now_ms; }
bool roster_is_suspended(const struct roster *r) { return false; }
uint64_t roster_wall_ms(struct roster *r) { return 1; }
void roster_log_in(struct roster *r, const struct access_hello *hello, roster_status_cb *done, void *ctx) { fail(); }
void roster_note_connection(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE]) {}
void log_event(struct log *l, enum log_kind kind, const struct log_field *fields, const char *format, ...) {}
// clang-format on

void roster_find_client(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], uint64_t timeout_ms,
                        roster_records_cb *done, void *ctx) {
    assert_null(r->done);
    r->done = done;
    r->ctx = ctx;
}

void roster_find_client_locally(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], roster_records_cb *done,
                                void *ctx) {
    const struct client_records page = {.revision = r->revision, .records = &r->record, .count = 1};
    done(ctx, 0, r->has_replica ? &page : &(const struct client_records){0});
}

static void decided(struct authorization *a, int status, const char *why) {
}
/* NOLINTEND(misc-unused-parameters, readability-non-const-parameter) */

static void respond(struct roster *r) {
    for (roster_records_cb *done; (done = r->done) != NULL;) {
        r->done = NULL;
        done(r->ctx, r->no_quorum ? ERR_TIMEOUT : 0,
             &(const struct client_records){.revision = r->revision, .records = &r->record, .count = 1});
    }
}

/* Admits a writer, lets a revocation happen, and returns the writer's status once the node has read `later`. */
static int status_after(struct access_record later) {
    struct clock clock = {1000};
    struct roster roster = {.record = {.key = {1}, .grant = {.name = "app", .rights.access = ACCESS_WRITE}}};
    struct timers timers;
    const struct service_params node = {.clock = &clock, .timers = &timers, .roster = &roster};
    struct authorization a = {.decided = decided};
    struct authorizer z;
    timers_init(&timers, NULL, NULL);
    authorizer_init(&z, &node);
    authorizer_request(&z, &(const struct access_hello){.key = {1}}, &a);
    respond(&roster);
    assert_non_null(a.client);

    roster.record = later;
    roster.revision++;
    clock.now_ms += 1000;
    timers_run(&timers, clock.now_ms);
    respond(&roster);
    int status = a.client->status;
    authorizer_cancel(&z, &a);
    authorizer_release(&z);
    timers_release(&timers);
    return status;
}

TEST(another_clients_revocation_changes_nothing) {
    const struct access_record same = {.key = {1}, .grant = {.name = "app", .rights.access = ACCESS_WRITE}};
    assert_int_equal(status_after(same), 0);
}

TEST(a_revoked_key_that_logs_in_again_loses_its_old_rights) {
    const struct access_record reader = {
        .key = {1}, .grant = {.name = "app", .rights.access = ACCESS_READ}, .created_ms = 1};
    assert_int_equal(status_after(reader), ERR_AUTH);
}

TEST(a_client_with_new_rights_is_disconnected_and_may_retry) {
    const struct access_record reader = {.key = {1}, .grant = {.name = "app", .rights.access = ACCESS_READ}};
    assert_int_equal(status_after(reader), ERR_UNAVAILABLE);
}

TEST(a_revoked_key_that_logs_in_again_loses_its_old_name) {
    const struct access_record renamed = {.key = {1}, .grant = {.name = "other", .rights.access = ACCESS_WRITE}};
    assert_int_equal(status_after(renamed), ERR_AUTH);
}

enum history { HAS_REPLICA = 1, WAS_CONNECTED = 2, WAS_REVOKED = 4 };

static bool admits_in_an_outage(const char *prefixes, unsigned history) {
    struct clock clock = {1000};
    struct roster roster = {.record.key = {1}, .has_replica = history & HAS_REPLICA};
    struct timers timers;
    const struct service_params node = {.clock = &clock, .timers = &timers, .roster = &roster};
    struct authorization before = {.decided = decided}, a = before;
    struct authorizer z;
    memcpy(roster.record.grant.rights.prefixes, prefixes, strlen(prefixes));
    timers_init(&timers, NULL, NULL);
    authorizer_init(&z, &node);
    if (history & WAS_CONNECTED) {
        authorizer_request(&z, &(const struct access_hello){.key = {1}}, &before);
        respond(&roster);
        authorizer_cancel(&z, &before);
    }
    if (history & WAS_REVOKED) {
        roster.record.key[0] = 2;
        roster.revision++;
    }
    timers_run(&timers, clock.now_ms += 1000);
    respond(&roster);

    roster.no_quorum = true;
    authorizer_request(&z, &(const struct access_hello){.key = {1}}, &a);
    respond(&roster);
    timers_run(&timers, clock.now_ms += (uint64_t)2 * AUTHORIZER_LEASE_MS);
    respond(&roster);
    const bool admitted = a.client && a.client->status == 0;
    authorizer_cancel(&z, &a);
    authorizer_release(&z);
    timers_release(&timers);
    return admitted;
}

TEST(an_outage_admits_only_monitors_that_the_node_knows) {
    for (unsigned history = 0; history < 2 * WAS_REVOKED; history++) {
        assert_int_equal(admits_in_an_outage(ACCESS_MONITOR_PREFIXES, history), history > 0 && history < WAS_REVOKED);
        assert_false(admits_in_an_outage("", history));
    }
}
