/* See item_tag.h. */
#include "node/base/item_tag.h"

#include <string.h>

#include "crypto/digest.h"

#define START "\x82\x6ashoal-item\x70" /* an array of two; a text of 10 bytes; the head of one of 16 */
#define START_SIZE (sizeof(START) - 1)
#define DIGEST_BYTES 8

_Static_assert(START_SIZE + 2 * DIGEST_BYTES == ITEM_TAG_SIZE, "the digits follow the start");

struct item_tag item_tag_of(const char *item) {
    char hex[HEX_SIZE(DIGEST_BYTES)];
    struct digest digest;
    struct item_tag tag;
    digest_of(item, strlen(item), &digest);
    hex_encode(digest.bytes, DIGEST_BYTES, hex);
    memcpy(tag.bytes, START, START_SIZE);
    memcpy(tag.bytes + START_SIZE, hex, ITEM_TAG_SIZE - START_SIZE);
    return tag;
}

bool item_tag_is_of_other(const struct item_tag *own, const uint8_t *user, size_t size) {
    if (size < ITEM_TAG_SIZE || memcmp(user, START, START_SIZE) != 0) {
        return false;
    }
    return memcmp(user, own->bytes, ITEM_TAG_SIZE) != 0;
}
