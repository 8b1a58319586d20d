#include "simnet/judges/base_format.h"

#define DATE_OFFSET 8
#define DATE_MEASURED 0x40 /* Version 11 added this flag to the first byte of the date. */
#define DATE_MAY_THIN 0x20 /* Version 12 added this one. */
#define CBOR_ARRAY 0x80
#define CBOR_SHORT_MAX 23 /* The largest number that fits in the first byte (RFC 8949 §3). */
#define CBOR_UINT8 0x18
#define VERSION_8_KINDS 42
#define VERSION_9_KINDS 45
#define VERSION_10_KINDS 49
#define VERSION_11_KINDS 51
#define VERSION_12_KINDS 56
#define NAME_PUT 0
#define VERSION_10_PUT_ITEMS 19
#define FS 46
#define VERSION_10_FS_ITEMS 21
#define VERSION_11_FS_ITEMS 24
#define ARC_RESCUE 53
#define VERSION_12_RESCUE_ITEMS 5
#define FEED 45
#define VERSION_12_FEED_ITEMS 10
#define SPACE_TXN 21
#define SPACE_SET 24
#define NAME_RESTORE 17 /* Version 10 added an item to this kind. */

/* The maximum array length of each command kind. */
static const uint8_t items_max[] = {16, 10, 8, 6, 6, 7, 7, 8, 9, 8, 5,  8,  5,  6,  7,  10,
                                    8,  8,  7, 9, 7, 6, 7, 7, 7, 8, 13, 13, 13, 13, 13, 5};

/* Returns false if no release would decode the entry as a command. */
static bool read_head(const uint8_t *bytes, size_t size, size_t *ret_kind, size_t *ret_items) {
    const uint8_t *command = bytes + STAMP_BYTES;
    if (size >= STAMP_BYTES + 4 && command[0] == CBOR_ARRAY + CBOR_UINT8 && command[2] == CBOR_UINT8) {
        *ret_kind = command[3];
        *ret_items = command[1];
        return true;
    }
    if (size < STAMP_BYTES + 3 || command[0] < CBOR_ARRAY || command[0] > CBOR_ARRAY + CBOR_SHORT_MAX ||
        command[1] > CBOR_UINT8) {
        return false;
    }
    *ret_kind = command[1] == CBOR_UINT8 ? command[2] : command[1];
    *ret_items = command[0] - CBOR_ARRAY;
    return true;
}

bool base_format_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) || (kind < sizeof(items_max) && items <= items_max[kind]);
}

/* Version 7 added one kind, ROOT_UPGRADE. */
bool version_7_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) || kind <= sizeof(items_max);
}

bool version_8_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) || kind < VERSION_8_KINDS;
}

bool version_9_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) ||
           (kind < VERSION_9_KINDS && (kind != NAME_RESTORE || items <= items_max[kind]));
}

bool version_10_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) ||
           (kind < VERSION_10_KINDS && (kind != NAME_PUT || items <= VERSION_10_PUT_ITEMS) &&
            (kind != FS || items <= VERSION_10_FS_ITEMS) && (kind != SPACE_SET || items <= items_max[kind]));
}

bool version_11_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) ||
           (kind < VERSION_11_KINDS && (kind != FS || items <= VERSION_11_FS_ITEMS) &&
            (kind != SPACE_TXN || items <= items_max[kind]));
}

bool version_12_entry(const uint8_t *bytes, size_t size) {
    size_t kind = 0, items = 0;
    return !read_head(bytes, size, &kind, &items) ||
           (kind < VERSION_12_KINDS && (kind != ARC_RESCUE || items <= VERSION_12_RESCUE_ITEMS) &&
            (kind != FEED || items <= VERSION_12_FEED_ITEMS));
}

bool version_10_stamp(const uint8_t *bytes, size_t size) {
    return size < STAMP_BYTES || !(bytes[DATE_OFFSET] & DATE_MEASURED);
}

bool version_11_stamp(const uint8_t *bytes, size_t size) {
    return size < STAMP_BYTES || !(bytes[DATE_OFFSET] & DATE_MAY_THIN);
}
