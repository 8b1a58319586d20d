#include "cli/gateways/dns/message.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

#define FLAG_RESPONSE 0x8000
#define FLAG_OPCODE 0x7800
#define FLAG_AUTHORITATIVE 0x0400
#define FLAG_TRUNCATED 0x0200
#define FLAG_RECURSION_DESIRED 0x0100
#define FLAG_CHECKING_DISABLED 0x0010
#define FLAG_DNSSEC_OK 0x8000 /* in the TTL of the OPT record */
#define RCODE_BITS 4
#define COUNTS_AT 4
#define POINTER 0xc000
#define RECORD_HEAD_SIZE 12 /* with a pointer as the owner */
#define OPT_SIZE 11
#define REASON_SIZE 6 /* without its text */
#define OPTION_EXTENDED_ERROR 15

/* ---- queries ----------------------------------------------------------------------------------------------------- */

static int take_record(const struct libldns *ldns, const ldns_rr *rr, ldns_pkt_section section, struct dns_query *q) {
    const ldns_rdf *owner = ldns->rr_owner(rr);
    const size_t owner_size = ldns->rdf_size(owner);
    if (section == LDNS_SECTION_QUESTION) {
        if (q->has_question || owner_size > sizeof(q->name)) {
            return LDNS_RCODE_FORMERR;
        }
        memcpy(q->name, ldns->rdf_data(owner), owner_size);
        q->name_size = owner_size;
        q->type = (uint16_t)ldns->rr_get_type(rr);
        q->class = (uint16_t)ldns->rr_get_class(rr);
        q->has_question = true;
        return LDNS_RCODE_NOERROR;
    }
    if (ldns->rr_get_type(rr) != LDNS_RR_TYPE_OPT) {
        return LDNS_RCODE_NOERROR;
    }
    if (q->has_edns || section != LDNS_SECTION_ADDITIONAL || owner_size != 1) {
        return LDNS_RCODE_FORMERR;
    }

    const uint8_t version = (uint8_t)(ldns->rr_ttl(rr) >> 16);
    q->has_edns = true;
    q->wants_dnssec = (ldns->rr_ttl(rr) & FLAG_DNSSEC_OK) != 0;
    q->udp_size = (uint16_t)ldns->rr_get_class(rr);
    return version == 0 ? LDNS_RCODE_NOERROR : DNS_RCODE_BADVERS;
}

/* ldns_wire2pkt would accept several OPT records. */
static int read_records(const struct libldns *ldns, const uint8_t *message, size_t size, struct dns_query *q) {
    size_t at = LDNS_HEADER_SIZE;
    for (ldns_pkt_section section = LDNS_SECTION_QUESTION; section <= LDNS_SECTION_ADDITIONAL; section++) {
        for (unsigned left = get_u16(message + COUNTS_AT + sizeof(uint16_t) * section); left > 0; left--) {
            ldns_rr *rr;
            if (ldns->wire2rr(&rr, message, size, &at, section) != LDNS_STATUS_OK) {
                return LDNS_RCODE_FORMERR;
            }
            const int rcode = take_record(ldns, rr, section, q);
            ldns->rr_free(rr);
            if (rcode != LDNS_RCODE_NOERROR) {
                return rcode;
            }
        }
    }
    return q->has_question && at == size ? LDNS_RCODE_NOERROR : LDNS_RCODE_FORMERR;
}

int dns_query_parse(const struct libldns *ldns, const uint8_t *message, size_t size, struct dns_query *out) {
    if (size < LDNS_HEADER_SIZE) {
        return -1;
    }
    *out = (struct dns_query){.id = get_u16(message), .flags = get_u16(message + 2)};
    if (out->flags & FLAG_RESPONSE) { /* Two servers would otherwise respond to each other forever. */
        return -1;
    }
    const int rcode = read_records(ldns, message, size, out);
    return out->flags & FLAG_OPCODE ? LDNS_RCODE_NOTIMPL : rcode;
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static void append_u16(struct buf *out, size_t value) {
    uint8_t bytes[2];
    put_u16(bytes, (uint16_t)value);
    buf_append(out, bytes, sizeof(bytes));
}

void dns_response_begin(struct dns_response *r, const struct dns_query *query, bool is_tcp, uint32_t ttl_s,
                        struct buf *out) {
    const size_t offered = MAX(query->udp_size, LDNS_MIN_BUFLEN);
    const size_t size_max = is_tcp ? DNS_TCP_MAX : MIN(offered, DNS_UDP_MAX);
    const size_t reserved = query->has_edns ? OPT_SIZE + REASON_SIZE : 0;
    *r = (struct dns_response){.query = query, .out = out, .size_max = size_max - reserved, .ttl_s = ttl_s};
    buf_clear(out);
    (void)buf_extend(out, LDNS_HEADER_SIZE);
    if (query->has_question) {
        buf_append(out, query->name, query->name_size);
        append_u16(out, query->type);
        append_u16(out, query->class);
        r->counts[LDNS_SECTION_QUESTION] = 1;
    }
}

bool dns_response_add(struct dns_response *r, const struct dns_record *record) {
    struct buf *out = r->out;
    CHECK(record->suffix_at < DNS_QUESTION_AT + r->query->name_size);
    if (out->size + record->labels_size + RECORD_HEAD_SIZE + record->data_size > r->size_max) {
        r->is_truncated |= record->section != LDNS_SECTION_ADDITIONAL;
        return false;
    }
    buf_append(out, record->labels, record->labels_size);
    append_u16(out, POINTER | record->suffix_at);
    append_u16(out, record->type);
    append_u16(out, LDNS_RR_CLASS_IN);
    append_u16(out, r->ttl_s >> 16);
    append_u16(out, r->ttl_s);
    append_u16(out, record->data_size);
    buf_append(out, record->data, record->data_size);
    r->counts[record->section]++;
    return true;
}

static void append_opt(struct dns_response *r, int rcode) {
    struct buf *out = r->out;
    const size_t text_size = r->reason ? strlen(r->reason->text) : 0;
    buf_append(out, "", 1);
    append_u16(out, LDNS_RR_TYPE_OPT);
    append_u16(out, DNS_QUERY_MAX);
    append_u16(out, (size_t)rcode >> RCODE_BITS << 8);
    append_u16(out, r->query->wants_dnssec ? FLAG_DNSSEC_OK : 0);
    append_u16(out, r->reason ? REASON_SIZE + text_size : 0);
    if (r->reason) {
        append_u16(out, OPTION_EXTENDED_ERROR);
        append_u16(out, sizeof(r->reason->code) + text_size);
        append_u16(out, r->reason->code);
        buf_append(out, r->reason->text, text_size);
    }
    r->counts[LDNS_SECTION_ADDITIONAL]++;
}

void dns_response_end(struct dns_response *r, int rcode) {
    if (r->query->has_edns) {
        append_opt(r, rcode);
    }
    if (r->out->error) {
        return;
    }
    uint16_t flags = r->query->flags & (FLAG_OPCODE | FLAG_RECURSION_DESIRED | FLAG_CHECKING_DISABLED);
    flags |= FLAG_RESPONSE | rcode % (1 << RCODE_BITS);
    flags |= r->is_authoritative ? FLAG_AUTHORITATIVE : 0;
    flags |= r->is_truncated ? FLAG_TRUNCATED : 0;
    put_u16(r->out->bytes, r->query->id);
    put_u16(r->out->bytes + 2, flags);
    for (size_t section = 0; section <= LDNS_SECTION_ADDITIONAL; section++) {
        put_u16(r->out->bytes + COUNTS_AT + sizeof(uint16_t) * section, r->counts[section]);
    }
}
