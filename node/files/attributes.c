/* Deep copies of file attributes. */
#include <stdlib.h>

#include "node/files/internal.h"

static const uint8_t *append(uint8_t **at, const uint8_t *bytes, size_t size) {
    if (size == 0) {
        return NULL;
    }
    const uint8_t *copy = memcpy(*at, bytes, size);
    *at += size;
    return copy;
}

int attributes_keep(struct kept_attributes *k, const struct attributes *from) {
    struct attributes copy = *from;
    size_t size = copy.user_size + copy.system.summary_size + copy.system.details_size;
    uint8_t *bytes = NULL;
    if (size > 0) {
        bytes = malloc(size);
        if (!bytes) {
            return ERR_NOMEM;
        }
        uint8_t *at = bytes;
        copy.user = append(&at, copy.user, copy.user_size);
        copy.system.summary = append(&at, copy.system.summary, copy.system.summary_size);
        copy.system.details = append(&at, copy.system.details, copy.system.details_size);
    }
    free(k->bytes);
    *k = (struct kept_attributes){.are = copy, .bytes = bytes};
    return 0;
}

void attributes_release(struct kept_attributes *k) {
    free(k->bytes);
    *k = (struct kept_attributes){0};
}
