/* Writes a zip file as a stream, without compression. It loads libarchive on first use, so that no other command does.
 */
#ifndef SHOAL_WEB_ZIP_WRITER_H
#define SHOAL_WEB_ZIP_WRITER_H

#include <stdbool.h>

#include "node/base/buf.h"

/* The functions append to `out`, which must outlive the writer. Returns NULL if the library or the locale is missing.
 */
struct zip_writer *zip_writer_open(struct buf *out);
void zip_writer_close(struct zip_writer *z); /* NULL is fine */

/* These return false after an error. `path` is UTF-8, and one that ends with a slash is a folder. */
bool zip_writer_begin(struct zip_writer *z, const char *path, uint64_t size, uint64_t modified_ms);
bool zip_writer_add(struct zip_writer *z, const void *bytes, size_t size);
/* Writes the central directory. */
bool zip_writer_finish(struct zip_writer *z);

#endif
