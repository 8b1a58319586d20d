/* The authorizer against a root group with one client record, whose responses the test delivers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "crypto/errors.h"
#include "node/service/authorizer_internal.h"
#include "node/swarm/client_records.h"

struct clock {
    uint64_t now_ms;
};

struct roster {
    struct access_record record;
    uint64_t revision;
    roster_records_cb *done; /* of the one read in progress */
    void *ctx;
};

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters, readability-non-const-parameter) */
// clang-format off
uint64_t clock_now_ms(const struct clock *c) { return c->now_ms; }
uint64_t roster_wall_ms(struct roster *r) { return 1; }
void roster_log_in(struct roster *r, const struct access_hello *hello, roster_status_cb *done, void *ctx) { fail(); }
void log_event(struct log *l, enum log_kind kind, const struct log_field *fields, const char *format, ...) {}
// clang-format on

void roster_find_client(struct roster *r, const uint8_t key[ACCESS_KEY_SIZE], uint64_t timeout_ms,
                        roster_records_cb *done, void *ctx) {
    assert_null(r->done);
    r->done = done;
    r->ctx = ctx;
}

static void decided(struct authorization *a, int status, const char *why) {
}
/* NOLINTEND(misc-unused-parameters, readability-non-const-parameter) */

static void respond(struct roster *r) {
    for (roster_records_cb *done; (done = r->done) != NULL;) {
        r->done = NULL;
        done(r->ctx, 0, &(const struct client_records){.revision = r->revision, .records = &r->record, .count = 1});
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

static void another_clients_revocation_changes_nothing(void **state) {
    (void)state;
    const struct access_record same = {.key = {1}, .grant = {.name = "app", .rights.access = ACCESS_WRITE}};
    assert_int_equal(status_after(same), 0);
}

static void a_revoked_key_that_logs_in_again_loses_its_old_rights(void **state) {
    (void)state;
    const struct access_record reader = {.key = {1}, .grant = {.name = "app", .rights.access = ACCESS_READ}};
    assert_int_equal(status_after(reader), ERR_AUTH);
}

static void a_revoked_key_that_logs_in_again_loses_its_old_name(void **state) {
    (void)state;
    const struct access_record renamed = {.key = {1}, .grant = {.name = "other", .rights.access = ACCESS_WRITE}};
    assert_int_equal(status_after(renamed), ERR_AUTH);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_clients_revocation_changes_nothing),
        cmocka_unit_test(a_revoked_key_that_logs_in_again_loses_its_old_rights),
        cmocka_unit_test(a_revoked_key_that_logs_in_again_loses_its_old_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
