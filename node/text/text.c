/* Reads text files as people save them: in UTF-8 or with a byte order mark, and with any line ends. */
#include "node/text/text.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/base/utf8.h"
#include "node/system/system.h"

#define BOM "\xef\xbb\xbf"
#define BOM_SIZE (sizeof(BOM) - 1)
#define CTRL_Z '\x1a'
#define GROWTH_MAX 2         /* bytes of UTF-8 for one byte of UTF-16 or UTF-32 */
#define NARROW_CRLF "\u0a0d" /* The bytes CR LF give this unassigned character in UTF-16LE. */

void text_release(struct text *t) {
    if (t->bytes) {
        explicit_bzero(t->bytes, t->size);
    }
    free(t->bytes);
    *t = (struct text){0};
}

const char *text_strerror(const struct text *t, int error) {
    return t->cause[0] != '\0' ? t->cause : strerror(error);
}

static void shorten(struct text *t, size_t size) {
    explicit_bzero(t->bytes + size, t->size - size);
    t->size = size;
}

/* ---- encodings --------------------------------------------------------------------------------------------------- */

/* The mark of UTF-32LE starts with that of UTF-16LE, so it comes first. A mark is one code unit. */
static const struct wide_encoding {
    char name[sizeof("UTF-32LE")], mark[4], line_feed[4];
    size_t unit_size;
} wide_encodings[] = {{"UTF-32LE", {'\xff', '\xfe', 0, 0}, {'\n', 0, 0, 0}, 4},
                      {"UTF-32BE", {0, 0, '\xfe', '\xff'}, {0, 0, 0, '\n'}, 4},
                      {"UTF-16LE", {'\xff', '\xfe'}, {'\n', 0}, 2},
                      {"UTF-16BE", {'\xfe', '\xff'}, {0, '\n'}, 2}};

static const struct wide_encoding *find_marked_encoding(const char *bytes, size_t size) {
    for (const struct wide_encoding *e = wide_encodings; e < wide_encodings + COUNT_OF(wide_encodings); e++) {
        if (size >= e->unit_size && memcmp(bytes, e->mark, e->unit_size) == 0) {
            return e;
        }
    }
    return NULL;
}

/* After EILSEQ, `out` has the text before the mistake. */
static int convert(const struct wide_encoding *encoding, const char *bytes, size_t size, struct text *out) {
    iconv_t converter = iconv_open("UTF-8", encoding->name);
    if ((intptr_t)converter == -1) {
        return errno;
    }

    union {
        const char *given;
        char *next; /* iconv does not write to its input */
    } from = {.given = bytes};
    size_t unread = size, unused = GROWTH_MAX * size;
    char *to = out->bytes;
    const bool is_valid = iconv(converter, &from.next, &unread, &to, &unused) != (size_t)-1;
    iconv_close(converter);
    out->size = (size_t)(to - out->bytes);

    /* An 8-bit line that "echo >>" has appended may be valid UTF-16, but its line end is wrong. */
    const char *narrow_end = strstr(out->bytes, NARROW_CRLF);
    if (narrow_end) {
        shorten(out, (size_t)(narrow_end - out->bytes));
        return EILSEQ;
    }
    const char *last_unit = bytes + size - encoding->unit_size;
    const bool has_narrow_end =
        bytes[size - 1] == '\n' && memcmp(last_unit, encoding->line_feed, encoding->unit_size) != 0;
    return is_valid && !has_narrow_end ? 0 : EILSEQ;
}

/* Returns the offset of the first byte that the form does not allow, or the size. */
static size_t find_mistake(const struct text *t, enum text_form form) {
    if (form == TEXT_RAW) {
        return t->size;
    }
    const size_t end = strlen(t->bytes);
    if (form == TEXT_RAW_LINES) {
        return end;
    }
    size_t at = 0;
    for (size_t step = 1; at < end && step > 0; at += step) {
        step = utf8_size(t->bytes + at, end - at);
    }
    return at;
}

/* ---- lines ------------------------------------------------------------------------------------------------------- */

/* A file that was converted twice has CR CR LF, and one that was joined from several has several marks. In "[\r]",
 * with which gitignore files for macOS match the name "Icon\r", the CR ends no line. */
static void unify_lines(struct text *t) {
    char *to = t->bytes;
    for (const char *from = t->bytes; *from != '\0';) {
        size_t returns = strspn(from, "\r");
        if (returns > 0) {
            if (from[returns] != '\n') {
                memset(to, '\n', returns);
                to += returns;
            }
            from += returns;
        } else if ((to == t->bytes || to[-1] == '\n') && strncmp(from, BOM, BOM_SIZE) == 0) {
            from += BOM_SIZE;
        } else {
            const bool is_quoted_return = *from == '[' && from[1] == '\r' && from[2] == ']';
            const size_t size = is_quoted_return ? 3 : 1;
            memmove(to, from, size);
            to += size;
            from += size;
        }
    }

    if (to > t->bytes && to[-1] == CTRL_Z) {
        to--;
    }
    shorten(t, (size_t)(to - t->bytes));
}

/* Replaces the text, which ends before its mistake, by the cause. */
static int refuse(struct text *t, const char *cause) {
    size_t line = 1;
    unify_lines(t);
    for (const char *at = t->bytes; (at = strchr(at, '\n')) != NULL; at++) {
        line++;
    }
    text_release(t);
    (void)snprintf(t->cause, sizeof(t->cause), "line %zu %s", line, cause);
    return EILSEQ;
}

int text_decode(const void *bytes, size_t size, enum text_form form, struct text *out) {
    const struct wide_encoding *encoding = find_marked_encoding(bytes, size);
    *out = (struct text){.bytes = calloc(1, (encoding ? GROWTH_MAX * size : size) + 1)};
    if (!out->bytes) {
        return ENOMEM;
    }
    int error = 0;
    if (encoding) {
        error = convert(encoding, bytes, size, out);
    } else if (size > 0) {
        memcpy(out->bytes, bytes, size);
        out->size = size;
    }
    if (error == EILSEQ) {
        return refuse(out, "is not in the encoding of the byte order mark; retype it, and save the file as UTF-8");
    }
    if (error != 0) {
        text_release(out);
        return error;
    }

    const size_t mistake = find_mistake(out, form);
    if (mistake < out->size) {
        const bool is_zero = out->bytes[mistake] == '\0';
        shorten(out, mistake);
        return refuse(
            out, is_zero ? "has a zero byte, as in UTF-16 from PowerShell's '>>'; retype it, and save the file as UTF-8"
                         : "is not UTF-8; save the file as UTF-8");
    }

    if (form == TEXT_LINES || form == TEXT_RAW_LINES) {
        unify_lines(out);
    } else if (strncmp(out->bytes, BOM, BOM_SIZE) == 0) {
        memmove(out->bytes, out->bytes + BOM_SIZE, out->size - BOM_SIZE);
        shorten(out, out->size - BOM_SIZE);
    }
    return 0;
}

/* Returns the size of the blank at the start of the text, or 0. */
static size_t blank_size(const char *text) {
    static const char blanks[][4] = {" ", "\t", "\f", "\v", {CTRL_Z}, "\xc2\xa0", "\xe2\x80\x8b", BOM};
    for (size_t i = 0; i < COUNT_OF(blanks); i++) {
        if (text[0] == blanks[i][0] && strncmp(text, blanks[i], strlen(blanks[i])) == 0) {
            return strlen(blanks[i]);
        }
    }
    return 0;
}

char *text_skip_blanks(char *text) {
    for (size_t size = blank_size(text); size > 0; size = blank_size(text)) {
        text += size;
    }
    return text;
}

char *text_trim(char *text) {
    char *start = text_skip_blanks(text);
    char *end = start;
    for (char *at = start; *at != '\0'; at = text_skip_blanks(end)) {
        end = at + 1;
    }
    *end = '\0';
    return start;
}

void text_trim_lines(struct text *t) {
    char *start = NULL, *end = NULL;
    for (char *line = t->bytes, *line_end; line < t->bytes + t->size; line = line_end + 1) {
        line_end = strchrnul(line, '\n');
        if (text_skip_blanks(line) < line_end) {
            if (!start) {
                start = line;
            }
            end = line_end;
        }
    }

    if (!start) {
        shorten(t, 0);
        return;
    }
    memmove(t->bytes, start, (size_t)(end - start));
    shorten(t, (size_t)(end - start));
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* The buffer never moves, so it leaves no copy of a secret. Pages that are not read into take no memory. */
int text_read(int fd, size_t size_max, enum text_form form, struct text *out) {
    struct text raw = {.bytes = malloc(size_max + 1)};
    *out = (struct text){0};
    if (!raw.bytes) {
        return ENOMEM;
    }

    const ssize_t size = sys_read_all(fd, raw.bytes, size_max + 1);
    raw.size = size >= 0 ? (size_t)size : size_max + 1; /* A failed read may have filled any part. */
    int error;
    if (size < 0) {
        error = errno;
    } else if (raw.size > size_max) {
        error = EFBIG;
    } else {
        error = text_decode(raw.bytes, raw.size, form, out);
    }
    text_release(&raw);
    return error;
}

/* An environment file with CRLF, or with a blank after the value, leaves that in the variable. */
static bool is_padded(const char *path) {
    const size_t size = strlen(path);
    return size > 0 && (strchr(" \t\r\n", path[size - 1]) || blank_size(path) > 0);
}

int text_load(const char *path, size_t size_max, struct text *out) {
    *out = (struct text){0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0 && errno == ENOENT && is_padded(path)) {
        (void)snprintf(out->cause, sizeof(out->cause), TEXT_PADDED_PATH);
        return ENOENT;
    }
    if (fd < 0) {
        return errno;
    }
    int error = text_read(fd, size_max, TEXT_LINES, out);
    close(fd);
    return error;
}
