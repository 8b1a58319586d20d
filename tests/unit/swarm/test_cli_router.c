/* The decisions of --advertise router, against a scripted router. */
#include <stdio.h>
#include <string.h>

#include "cli/router/port_lease.h"
#include "node/base/time_units.h"
#include "tests/unit/test.h"

#define PORT 7440
#define HOST 0xcb007107u /* 203.0.113.7 */

struct home {
    struct port_lease lease;
    uint64_t now_ms;
    enum router_status status[ROUTER_PROTOCOLS]; /* of a request that the fields below allow */
    uint32_t host;
    uint16_t taken_below; /* the outer ports below this one */
    bool is_only_permanent;
    char trace[2048];
};

static void home_init(struct home *h, enum router_status nat_pmp, enum router_status pcp, enum router_status upnp) {
    *h = (struct home){.status = {nat_pmp, pcp, upnp}, .host = HOST};
    port_lease_init(&h->lease, PORT);
}

static struct router_report respond(const struct home *h, const struct port_request *request) {
    if (h->status[request->protocol] != ROUTER_MAPPED) {
        return router_failure(h->status[request->protocol]);
    }
    if (request->outer_port < h->taken_below) {
        return router_failure(ROUTER_PORT_TAKEN);
    }
    if (h->is_only_permanent && request->lifetime_s != 0) {
        return router_failure(ROUTER_ONLY_PERMANENT);
    }
    return router_success(request->protocol, h->host, request->outer_port);
}

/* Returns the requests of one round, the address after it, and the pause. */
static const char *run_round(struct home *h) {
    static const char *const names[] = {"nat-pmp", "pcp", "upnp"};
    char address[NET_ADDRESS_SIZE];
    uint64_t pause_ms = 0;
    FILE *trace = fmemopen(h->trace, sizeof(h->trace), "w");
    while (pause_ms == 0) {
        const struct port_request request = port_lease_request(&h->lease, h->now_ms);
        const struct router_report response = respond(h, &request);
        fprintf(trace, "%s %u%s, ", names[request.protocol], request.outer_port,
                request.lifetime_s == 0 ? " permanent" : "");
        pause_ms = port_lease_step(&h->lease, &request, &response, h->now_ms);
    }
    router_report_address(&h->lease.report, address);
    fprintf(trace, "'%s' for %u s", address, (unsigned)(pause_ms / MS_PER_SECOND));
    assert_int_equal(fclose(trace), 0);
    h->now_ms += pause_ms;
    return h->trace;
}

TEST(the_first_protocol_that_works_stays_in_use) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_REFUSED, ROUTER_MAPPED);
    assert_string_equal(run_round(&h), "nat-pmp 7440, pcp 7440, upnp 7440, '203.0.113.7:7440' for 15 s");
    h.status[ROUTER_NAT_PMP] = ROUTER_MAPPED;
    assert_string_equal(run_round(&h), "upnp 7440, '203.0.113.7:7440' for 15 s");
}

TEST(a_new_outer_address_is_reported_in_the_next_round) {
    struct home h;
    home_init(&h, ROUTER_MAPPED, ROUTER_SILENT, ROUTER_SILENT);
    run_round(&h);
    h.host++;
    assert_string_equal(run_round(&h), "nat-pmp 7440, '203.0.113.8:7440' for 15 s");
}

TEST(a_mapping_is_renewed_after_half_its_lifetime) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_SILENT, ROUTER_MAPPED);
    while (h.now_ms < 2 * PORT_LEASE_S * MS_PER_SECOND) {
        const bool is_due = h.now_ms % (PORT_LEASE_S * MS_PER_SECOND / 2) == 0;
        assert_int_equal(port_lease_request(&h.lease, h.now_ms).renews, is_due);
        run_round(&h);
    }
}

TEST(a_failed_renewal_is_repeated) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_SILENT, ROUTER_MAPPED);
    run_round(&h);
    h.now_ms = PORT_LEASE_S * MS_PER_SECOND / 2;
    h.status[ROUTER_UPNP] = ROUTER_SILENT;
    run_round(&h);
    assert_true(port_lease_request(&h.lease, h.now_ms).renews);
}

TEST(another_port_replaces_a_taken_one_and_is_kept) {
    struct home h;
    home_init(&h, ROUTER_MAPPED, ROUTER_SILENT, ROUTER_SILENT);
    h.taken_below = 9000;
    assert_string_equal(run_round(&h), "nat-pmp 7440, nat-pmp 8440, nat-pmp 9440, '203.0.113.7:9440' for 15 s");
    h.taken_below = 0;
    assert_string_equal(run_round(&h), "nat-pmp 9440, '203.0.113.7:9440' for 15 s");
}

TEST(the_search_for_a_port_ends_and_avoids_the_reserved_ones) {
    static const uint16_t ports[] = {1, 443, PORT, 64536, UINT16_MAX};
    const struct router_report taken = router_failure(ROUTER_PORT_TAKEN);
    for (size_t i = 0; i < COUNT_OF(ports); i++) {
        struct port_lease lease;
        unsigned count = 0;
        port_lease_init(&lease, ports[i]);
        for (uint64_t pause_ms = 0; pause_ms == 0; count++) {
            const struct port_request request = port_lease_request(&lease, 0);
            assert_true(request.outer_port >= 1024);
            pause_ms = port_lease_step(&lease, &request, &taken, 0);
        }
        assert_int_equal(count, ROUTER_PROTOCOLS * PORT_LEASE_PORTS_MAX);
        assert_int_equal(lease.report.status, ROUTER_PORT_TAKEN);
    }
}

TEST(a_permanent_mapping_is_the_last_resort) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_SILENT, ROUTER_MAPPED);
    h.is_only_permanent = true;
    assert_string_equal(run_round(&h),
                        "nat-pmp 7440, pcp 7440, upnp 7440, upnp 7440 permanent, '203.0.113.7:7440' for 15 s");
    h.is_only_permanent = false;
    assert_string_equal(run_round(&h), "upnp 7440, '203.0.113.7:7440' for 15 s");
}

TEST(a_router_that_refuses_both_lifetimes_ends_the_round) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_SILENT, ROUTER_ONLY_PERMANENT);
    assert_string_equal(run_round(&h), "nat-pmp 7440, pcp 7440, upnp 7440, upnp 7440 permanent, '' for 2 s");
}

TEST(the_address_outlasts_a_restart_of_the_router_but_not_its_loss) {
    struct home h;
    home_init(&h, ROUTER_SILENT, ROUTER_MAPPED, ROUTER_SILENT);
    run_round(&h);
    h.status[ROUTER_PCP] = ROUTER_SILENT;
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 2 s");
    h.status[ROUTER_PCP] = ROUTER_MAPPED;
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 15 s");

    h.status[ROUTER_PCP] = ROUTER_SILENT;
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 2 s");
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 4 s");
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 8 s");
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 16 s");
    assert_string_equal(run_round(&h), "pcp 7440, '203.0.113.7:7440' for 30 s");
    assert_string_equal(run_round(&h), "pcp 7440, '' for 30 s");
    h.status[ROUTER_UPNP] = ROUTER_MAPPED;
    assert_string_equal(run_round(&h), "nat-pmp 7440, pcp 7440, upnp 7440, '203.0.113.7:7440' for 15 s");
}

TEST(a_carriers_nat_explains_a_failure_best) {
    struct home h;
    home_init(&h, ROUTER_NO_PUBLIC_ADDRESS, ROUTER_REFUSED, ROUTER_SILENT);
    run_round(&h);
    assert_int_equal(h.lease.report.status, ROUTER_NO_PUBLIC_ADDRESS);
}

TEST(an_impossible_report_is_invalid) {
    const struct router_report reports[] = {
        {.status = ROUTER_MAPPED + 1},
        {.status = ROUTER_MAPPED, .protocol = ROUTER_PROTOCOLS, .host = HOST, .port = PORT},
        {.status = ROUTER_MAPPED, .host = HOST, .port = 0},
        {.status = ROUTER_MAPPED, .host = HOST, .port = UINT16_MAX + 1},
        {.status = ROUTER_MAPPED, .host = 0, .port = PORT},
        {.status = ROUTER_MAPPED, .host = 0x64400002, .port = PORT}, /* a carrier's NAT */
        {.status = ROUTER_MAPPED, .host = 0x7f000001, .port = PORT}, /* loopback */
        {.status = ROUTER_MAPPED, .host = 0xc0000002, .port = PORT}, /* DS-Lite */
        {.status = ROUTER_MAPPED, .host = 0xc0a80001, .port = PORT}, /* another router */
        {.status = ROUTER_MAPPED, .host = 0xffffffff, .port = PORT},
    };
    for (size_t i = 0; i < COUNT_OF(reports); i++) {
        struct port_lease lease;
        port_lease_init(&lease, PORT);
        const struct port_request request = port_lease_request(&lease, 0);
        assert_false(router_report_is_valid(&reports[i]));
        assert_int_equal(port_lease_step(&lease, &request, &reports[i], 0), 0);
        assert_int_equal(lease.report.status, ROUTER_SILENT);
    }
}
