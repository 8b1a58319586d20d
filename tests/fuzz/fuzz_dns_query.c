/* Lines "SERVICE ADDRESS INFO" change the registry, and the bytes after the first empty line are a query. The response
 * must be well formed and fit its transport, and the zone must return all its memory. */
#include <string.h>

#include "cli/gateways/dns/responder.h"
#include "crypto/check.h"

#define LINE_SIZE 1024
#define SERVICES 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const names[SERVICES] = {"web", "Web", "eu.web", "db"};

static void apply_line(struct dns_service *services, char *line) {
    const char *name = strsep(&line, " "), *address = strsep(&line, " ");
    const struct shoal_key key = {.key = address, .value = line ? line : "", .version = line != NULL};
    for (size_t i = 0; i < SERVICES; i++) {
        if (address && strcmp(name, names[i]) == 0) {
            (void)dns_service_apply(&services[i], &(struct shoal_watch_event){.kind = SHOAL_WATCH_KEY, .key = &key});
        }
    }
}

static void check_response(struct dns_responder *responder, const uint8_t *data, size_t size, bool is_tcp) {
    const struct libldns *ldns = &responder->ldns;
    struct dns_query query;
    struct buf out;
    buf_init(&out, DNS_TCP_MAX);
    const bool deserves_response = dns_query_parse(ldns, data, size, &query) >= 0;
    CHECK(dns_respond(responder, data, size, is_tcp, &out) == deserves_response);
    if (!deserves_response) {
        return;
    }
    CHECK(memcmp(out.bytes, data, sizeof(query.id)) == 0);
    CHECK(is_tcp || out.size <= LDNS_MIN_BUFLEN || (out.size <= query.udp_size && out.size <= DNS_UDP_MAX));

    size_t at = LDNS_HEADER_SIZE;
    for (ldns_pkt_section section = LDNS_SECTION_QUESTION; section <= LDNS_SECTION_ADDITIONAL; section++) {
        for (unsigned left = get_u16(out.bytes + 4 + sizeof(uint16_t) * section); left > 0; left--) {
            ldns_rr *rr;
            CHECK(ldns->wire2rr(&rr, out.bytes, out.size, &at, section) == LDNS_STATUS_OK);
            ldns->rr_free(rr);
        }
    }
    CHECK(at == out.size);
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct dns_responder responder;
    struct dns_zone zone = {.bytes_max = 32768, .has_all_services = true};
    struct dns_service services[SERVICES];
    if (responder.domain.size == 0) {
        CHECK(libldns_load(&responder.ldns) && dns_name_append(&responder.domain, "shoal"));
    }
    responder.zone = &zone;
    memset(responder.random, 0, sizeof(responder.random));
    for (size_t i = 0; i < SERVICES; i++) {
        const struct shoal_watch_event listed = {.kind = SHOAL_WATCH_PROGRESS, .listed = true};
        CHECK(dns_service_init(&services[i], &zone, names[i]));
        CHECK(dns_service_apply(&services[i], &listed) == 0);
    }

    const uint8_t *end = data + size, *newline;
    while (data < end && (newline = memchr(data, '\n', (size_t)(end - data)))) {
        char line[LINE_SIZE];
        (void)snprintf(line, sizeof(line), "%.*s", (int)(newline - data), (const char *)data);
        data = newline + 1;
        if (!line[0]) {
            break;
        }
        apply_line(services, line);
    }
    check_response(&responder, data, (size_t)(end - data), false);
    check_response(&responder, data, (size_t)(end - data), true);

    for (size_t i = 0; i < SERVICES; i++) {
        dns_service_release(&services[i]);
    }
    CHECK(zone.bytes == 0 && zone.passing_count == 0 && zone.unloaded_count == 0);
    return 0;
}
