#include "cli/gateways/dns/name.h"

#include <stdio.h>
#include <string.h>

#include "crypto/check.h"

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

/* Only ASCII letters have a case (RFC 4343 §3). The length of a label is below 'A'. */
static void copy_folded(uint8_t *to, const uint8_t *from, size_t size) {
    for (size_t i = 0; i < size; i++) {
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? from[i] - 'A' + 'a' : from[i];
    }
}

bool dns_name_append(struct dns_name *name, const char *text) {
    for (;;) {
        const size_t size = strcspn(text, ".");
        if (size == 0 || size > DNS_LABEL_MAX || name->size + 1 + size > DNS_NAME_MAX) {
            return false;
        }
        name->bytes[name->size] = (uint8_t)size;
        copy_folded(name->bytes + name->size + 1, (const uint8_t *)text, size);
        name->size += 1 + size;
        if (text[size] == '\0') {
            return true;
        }
        text += size + 1;
    }
}

bool dns_name_parse_host(const char *text, struct dns_name *out) {
    char bare[DNS_NAME_MAX + 1];
    const size_t size = strlen(text);
    if (size == 0 || size > DNS_NAME_MAX || strspn(text, HOST_CHARACTERS) < size) {
        return false;
    }
    (void)snprintf(bare, sizeof(bare), "%.*s", (int)size - (text[size - 1] == '.'), text);

    const char *dot = strrchr(bare, '.');
    const char *last = dot ? dot + 1 : bare;
    if (last[strspn(last, "0123456789")] == '\0') {
        return false;
    }
    out->size = 0;
    return dns_name_append(out, bare);
}

void dns_name_set(struct dns_name *name, const uint8_t *labels, size_t size) {
    CHECK(size <= DNS_NAME_MAX);
    copy_folded(name->bytes, labels, size);
    name->size = (uint8_t)size;
}

bool dns_name_strip(struct dns_name *name, const void *labels, size_t size) {
    size_t at = 0;
    while (name->size - at > size) {
        at += 1 + name->bytes[at];
    }
    if (name->size - at != size || memcmp(name->bytes + at, labels, size) != 0) {
        return false;
    }
    name->size = (uint8_t)at;
    return true;
}
