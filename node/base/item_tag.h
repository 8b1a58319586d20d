/* The user metadata of a task's output that identifies its item. It outlasts the job and its claims, so a resumed list
 * can tell the outputs of other items from those of its own earlier attempts. */
#ifndef SHOAL_ITEM_TAG_H
#define SHOAL_ITEM_TAG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ITEM_TAG_SIZE 29

/* The CBOR array of the key "shoal-item" and 16 hexadecimal digits of the item's digest. */
struct item_tag {
    uint8_t bytes[ITEM_TAG_SIZE];
};

struct item_tag item_tag_of(const char *item);
/* Takes the `user` part of a file's attributes. A file without a tag has no other item. */
bool item_tag_is_of_other(const struct item_tag *own, const uint8_t *user, size_t size);

#endif
