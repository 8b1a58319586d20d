/* ldns, which is loaded only by 'shoal dns', so that the other commands run without it. */
#ifndef SHOAL_DNS_LIBLDNS_H
#define SHOAL_DNS_LIBLDNS_H

#include <stdbool.h> /* ldns would otherwise define its own bool */

#include <ldns/ldns.h>

#define LIBLDNS_FUNCTIONS(X) \
    X(wire2rr) X(rr_free) X(rr_owner) X(rr_get_type) X(rr_get_class) X(rr_ttl) X(rdf_data) X(rdf_size)

struct libldns {
#define LIBLDNS_DECLARE(name) __typeof__(ldns_##name) *name;
    LIBLDNS_FUNCTIONS(LIBLDNS_DECLARE)
#undef LIBLDNS_DECLARE
};

/* Prints the error and returns false if the library is missing. */
bool libldns_load(struct libldns *out);

#endif
