/* Reads an ignore file, for the commands and for libshoal. A file with a line that cannot be used is refused as a
 * whole, because that line may be the one that keeps a path private (I28). */
#ifndef SHOAL_IGNORE_TEXT_H
#define SHOAL_IGNORE_TEXT_H

#include "cli/tree/list/filter_file.h"
#include "node/text/text.h"

#define IGNORE_TEXT_MAX 65536
#define IGNORE_IS_LINK "it is a symbolic link; replace it with a file"

/* Both return NULL, or the cause and the remedy, which may point into `out`. Release `out` in any case. */
const char *ignore_text_decode(const void *bytes, size_t size, struct text *out);
const char *ignore_text_read(int directory, const char *path, struct text *out);
/* Adds the rules of the text, which it cuts up, to an empty filter. The error has a line and a cause. */
bool ignore_text_compile(char *text, struct filter *out, struct filter_file_error *ret_error);

#endif
