/* Formats sizes, times and names for output. Characters that cannot be seen are escaped. */
#include "cli/term/format.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "node/base/utf8.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/base/phrase.h"

void format_size(uint64_t bytes, char out[FORMAT_SIZE_MAX]) {
    char text[PHRASE_SIZE] = "";
    phrase_size(text, bytes);
    int size = snprintf(out, FORMAT_SIZE_MAX, "%s", text);
    CHECK(size > 0 && size < FORMAT_SIZE_MAX);
}

void format_date(int64_t seconds_since_1970, char out[FORMAT_TIME_MAX]) {
    struct tm tm;
    time_t seconds = (time_t)seconds_since_1970;
    snprintf(out, FORMAT_TIME_MAX, "-");
    if (!gmtime_r(&seconds, &tm)) {
        return;
    }
    if (tm.tm_year > 9999 - 1900 || tm.tm_year < -1900) {
        return;
    }
    CHECK(strftime(out, FORMAT_TIME_MAX, "%Y-%m-%dT%H:%M:%SZ", &tm) > 0);
}

void format_time(uint64_t ms_since_1970, char out[FORMAT_TIME_MAX]) {
    format_date((int64_t)(ms_since_1970 / 1000), out);
}

/* ---- characters that cannot be seen ------------------------------------------------------------------------------ */

/* Ranges of controls, the soft hyphen, zero-width spaces, direction marks and tags (Unicode Standard Annex 9 and
 * Technical Report 36), and the private-use characters that stand for raw bytes in names (name_escape.h). */
static const uint32_t hidden[][2] = {{0, 0x1f},        {0x7f, 0x9f},     {0xad, 0xad},      {0x61c, 0x61c},
                                     {0x180e, 0x180e}, {0x200b, 0x200f}, {0x2028, 0x202e},  {0x2060, 0x206f},
                                     {0xef00, 0xefff}, {0xfeff, 0xfeff}, {0xe0000, 0xe007f}};

void format_duration(uint64_t ms, char out[FORMAT_DURATION_MAX]) {
    static const struct {
        uint64_t ms;
        char unit;
    } units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}, {1000, 's'}};
    int at = 0;
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        uint64_t count = ms / units[i].ms;
        ms %= units[i].ms;
        if (count > 0 || (at == 0 && units[i].unit == 's')) {
            at += snprintf(out + at, FORMAT_DURATION_MAX - (size_t)at, "%" PRIu64 "%c", count, units[i].unit);
        }
    }
}

void format_rough_duration(uint64_t ms, char out[FORMAT_DURATION_MAX]) {
    static const char digits[] = "0123456789";
    format_duration(ms, out);
    char *end = out + strspn(out, digits) + 1;
    if (*end != '\0') {
        end[strspn(end, digits) + 1] = '\0';
    }
}

size_t format_hidden(const char *text, size_t size) {
    uint32_t point;
    const size_t length = utf8_decode(text, size, &point);
    if (length == 0) {
        return 0;
    }
    for (size_t i = 0; i < COUNT_OF(hidden); i++) {
        if (point >= hidden[i][0] && point <= hidden[i][1]) {
            return length;
        }
    }
    return 0;
}

/* Writes a JSON escape, as a surrogate pair for a character beyond 16 bits (RFC 8259 §7). */
static void put_escape(FILE *out, const char *text, size_t size) {
    uint32_t point = 0;
    CHECK(utf8_decode(text, size, &point) == size);
    if (point > 0xffff) {
        fprintf(out, "\\u%04x\\u%04x", 0xd800 + ((point - 0x10000) >> 10), 0xdc00 + ((point - 0x10000) & 0x3ff));
    } else {
        fprintf(out, "\\u%04x", point);
    }
}

/* `out` may be a buffer for `destination`. */
static void put_name(FILE *out, FILE *destination, const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        size_t length = format_hidden(text + i, size - i);
        bool is_control = (unsigned char)text[i] < ' ' && text[i] != '\t';
        if (length > 0 && (is_control || isatty(fileno(destination)) == 1)) {
            put_escape(out, text + i, length);
            i += length - 1;
        } else {
            putc(text[i], out);
        }
    }
}

void format_name(FILE *out, const char *text, size_t size) {
    put_name(out, out, text, size);
}

void format_planned(const char *verb, const char *name) {
    struct cli_line line;
    FILE *out = cli_line_begin(&line, stdout);
    fprintf(out, "%s ", verb);
    put_name(out, stdout, name, strlen(name));
    putc('\n', out);
    const bool precedes_progress = line.writer && isatty(STDOUT_FILENO) == 1;
    cli_line_end(&line, precedes_progress ? LOG_NOW : LOG_SOON);
}

void format_json(FILE *out, const char *text, size_t size) {
    CHECK(text || size == 0);
    putc('"', out);
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)text[i];
        size_t length = format_hidden(text + i, size - i);
        if (length > 0) {
            put_escape(out, text + i, length);
            i += length - 1;
        } else if (c == '"' || c == '\\') {
            fprintf(out, "\\%c", c);
        } else {
            putc(c, out);
        }
    }
    putc('"', out);
}
