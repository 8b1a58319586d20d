/* Reads text as editors and shells save it: UTF-8, or UTF-16 or UTF-32 with a byte order mark. Nothing is guessed.
 *
 * The functions return 0 or an errno: EFBIG above the size limit, EILSEQ for content that is not text, ENOMEM, or the
 * error of open(2) or read(2). `out` has no text after a failure. Text may be secret, so memory is wiped when freed. */
#ifndef SHOAL_CLI_TEXT_H
#define SHOAL_CLI_TEXT_H

#include <stddef.h>

#define TEXT_CAUSE_SIZE 128
#define TEXT_PADDED_PATH "no such file, and its path begins or ends with a blank or a line end; remove that"

enum text_form {
    /* LF replaces CRLF and CR. Byte order marks at the start of lines and a final Ctrl-Z are dropped. */
    TEXT_LINES,
    /* Only the encoding changes, and the first byte order mark is dropped. */
    TEXT_EXACT,
    /* These two are the same, but keep bytes that are not UTF-8, as in local names. Only the last accepts NUL. */
    TEXT_RAW_LINES,
    TEXT_RAW
};

struct text {
    char *bytes; /* owned and terminated */
    size_t size;
    char cause[TEXT_CAUSE_SIZE]; /* of EILSEQ, and TEXT_PADDED_PATH; or empty */
};

int text_decode(const void *bytes, size_t size, enum text_form form, struct text *out);
/* Reads `fd` to its end. The limit applies before decoding. */
int text_read(int fd, size_t size_max, enum text_form form, struct text *out);
/* Reads the file at `path` as TEXT_LINES. */
int text_load(const char *path, size_t size_max, struct text *out);
void text_release(struct text *t);
/* As strerror(3), but with the cause and the remedy if they are known. Call it before text_release. */
const char *text_strerror(const struct text *t, int error);

/* Returns the text after any blanks, which include no-break and zero-width spaces. */
char *text_skip_blanks(char *text);
/* The same, and cuts off the blanks at the end. */
char *text_trim(char *text);
/* Removes the blank lines and the line ends around the other lines, which stay as they are. */
void text_trim_lines(struct text *t);

#endif
