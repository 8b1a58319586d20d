/* Reads queries and writes responses (RFC 1035 §4.1), with EDNS (RFC 6891). */
#ifndef SHOAL_DNS_MESSAGE_H
#define SHOAL_DNS_MESSAGE_H

#include "cli/gateways/dns/libldns.h"
#include "cli/gateways/dns/name.h"
#include "node/base/buf.h"

#define DNS_QUERY_MAX 4096
#define DNS_UDP_MAX 8192 /* of a response; HAProxy accepts this much, and does not retry over TCP */
#define DNS_TCP_MAX 65535
#define DNS_RCODE_BADVERS 16
#define DNS_RCODES 17

struct dns_query {
    uint16_t id, flags;
    bool has_question;
    uint8_t name[DNS_NAME_MAX + 1]; /* as it was sent, with the root */
    size_t name_size;
    uint16_t type, class;
    bool has_edns, wants_dnssec;
    uint16_t udp_size;
};

/* An extended error (RFC 8914), which 'dig' prints. */
struct dns_reason {
    uint16_t code;
    const char *text; /* must be empty if the response has records */
};

struct dns_response {
    const struct dns_query *query;
    struct buf *out;
    size_t size_max; /* without the OPT record */
    uint32_t ttl_s;
    uint16_t counts[LDNS_SECTION_ADDITIONAL + 1];
    bool is_authoritative, is_truncated;
    const struct dns_reason *reason; /* or NULL */
};

/* The owner of a record is `labels`, followed by the end of the question's name from the offset `suffix_at`. */
struct dns_record {
    ldns_pkt_section section;
    const uint8_t *labels;
    size_t labels_size, suffix_at;
    uint16_t type;
    const uint8_t *data;
    size_t data_size;
};
#define DNS_QUESTION_AT LDNS_HEADER_SIZE

/* Returns LDNS_RCODE_NOERROR, the code with which to reject the query, or -1 if the message deserves no response. */
int dns_query_parse(const struct libldns *ldns, const uint8_t *message, size_t size, struct dns_query *out);

/* Clears `out`, whose limit must be at least DNS_TCP_MAX, and copies the question. */
void dns_response_begin(struct dns_response *r, const struct dns_query *query, bool is_tcp, uint32_t ttl_s,
                        struct buf *out);
/* Add the sections in order. Returns false if the record does not fit, which truncates the response unless the record
 * is additional (RFC 2181 §9). */
bool dns_response_add(struct dns_response *r, const struct dns_record *record);
void dns_response_end(struct dns_response *r, int rcode);

#endif
