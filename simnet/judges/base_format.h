/* Which log entries release 361ed56 can decode. The table is frozen, and shares no code with the node's codecs. */
#ifndef SHOAL_BASE_FORMAT_H
#define SHOAL_BASE_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STAMP_BYTES 16 /* The times that precede the command of an entry. */

/* False if the entry is a command of a kind, or with more items, than that release has. */
bool base_format_entry(const uint8_t *bytes, size_t size);
/* The same for release 0.2.0, but only by the kind of the command. */
bool version_7_entry(const uint8_t *bytes, size_t size);
/* The same for protocol versions 8 to 12. */
bool version_8_entry(const uint8_t *bytes, size_t size);
bool version_9_entry(const uint8_t *bytes, size_t size);
bool version_10_entry(const uint8_t *bytes, size_t size);
bool version_11_entry(const uint8_t *bytes, size_t size);
bool version_12_entry(const uint8_t *bytes, size_t size);
/* Checks the times that precede the command, which are the same in all versions up to 10. */
bool version_10_stamp(const uint8_t *bytes, size_t size);
bool version_11_stamp(const uint8_t *bytes, size_t size);

#endif
