/* Domain names in their wire format (RFC 1035 §3.1), in lower case and without the root's empty label. */
#ifndef SHOAL_DNS_NAME_H
#define SHOAL_DNS_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DNS_LABEL_MAX 63
#define DNS_NAME_MAX 254
#define DNS_DOMAIN_MAX 100 /* of the gateway, which leaves most of a name to the service and the tag */

struct dns_name {
    uint8_t size;
    uint8_t bytes[DNS_NAME_MAX];
};

/* Appends the labels that the dots of `text` separate. Returns false, and leaves an unusable name, if a label is empty
 * or a limit is exceeded. */
bool dns_name_append(struct dns_name *name, const char *text);
/* Accepts letters, digits, '-' and '_', and a final dot. The last label must not be a number (RFC 1123 §2.1). */
bool dns_name_parse_host(const char *text, struct dns_name *out);
/* Takes `size` bytes of labels in any case. */
void dns_name_set(struct dns_name *name, const uint8_t *labels, size_t size);
/* Removes these labels from the end of the name. Returns false if it ends otherwise. */
bool dns_name_strip(struct dns_name *name, const void *labels, size_t size);

#endif
