/* A streaming JSON writer. Each member is a value that carries the function which writes it. */
#include "cli/term/json.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "crypto/check.h"

#define EXACT_MAX (UINT64_C(1) << 53)

/* ---- members ---------------------------------------------------------------------------------------------------- */

static void write_word(FILE *out, const struct json_member *m) {
    fputs(m->bytes, out);
}

static void write_text(FILE *out, const struct json_member *m) {
    format_json(out, m->bytes, m->size);
}

static void write_texts(FILE *out, const struct json_member *m) {
    const char *const *texts = m->bytes;
    putc('[', out);
    for (size_t i = 0; texts && i < m->size && texts[i]; i++) {
        fputs(i > 0 ? "," : "", out);
        format_json(out, texts[i], strlen(texts[i]));
    }
    putc(']', out);
}

static void write_hex(FILE *out, const struct json_member *m) {
    static const char digits[] = "0123456789abcdef";
    const uint8_t *bytes = m->bytes;
    putc('"', out);
    for (size_t i = 0; i < m->size; i++) {
        putc(digits[bytes[i] >> 4], out);
        putc(digits[bytes[i] & 0xf], out);
    }
    putc('"', out);
}

static void write_time(FILE *out, const struct json_member *m) {
    char text[FORMAT_TIME_MAX];
    format_time(m->number, text);
    fprintf(out, "\"%s\"", text);
}

static void write_integer(FILE *out, const struct json_member *m) {
    fprintf(out, m->quoted ? "\"%s%" PRIu64 "\"" : "%s%" PRIu64, m->negative ? "-" : "", m->number);
}

static void write_fixed(FILE *out, const struct json_member *m) {
    fprintf(out, "%.*f", (int)m->size, m->real);
}

static void write_decimal(FILE *out, const struct json_member *m) {
    fprintf(out, "%g", m->real);
}

struct json_member json_sized_text(const char *key, const char *text, size_t size) {
    return (struct json_member){.key = key, .write = write_text, .bytes = text, .size = size};
}

struct json_member json_text(const char *key, const char *text) {
    return json_or_null(text != NULL, json_sized_text(key, text, text ? strlen(text) : 0));
}

struct json_member json_texts(const char *key, const char *const *texts, size_t count_max) {
    return (struct json_member){.key = key, .write = write_texts, .bytes = texts, .size = count_max};
}

struct json_member json_hex(const char *key, const void *bytes, size_t size) {
    return (struct json_member){.key = key, .write = write_hex, .bytes = bytes, .size = size};
}

struct json_member json_time(const char *key, uint64_t ms_since_1970) {
    return (struct json_member){.key = key, .write = write_time, .number = ms_since_1970};
}

struct json_member json_bool(const char *key, bool value) {
    return (struct json_member){.key = key, .write = write_word, .bytes = value ? "true" : "false"};
}

struct json_member json_uint(const char *key, uint64_t number) {
    return (struct json_member){.key = key, .write = write_integer, .number = number};
}

struct json_member json_int(const char *key, int64_t number) {
    struct json_member m = json_uint(key, number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
    m.negative = number < 0;
    return m;
}

static struct json_member quote_if_big(struct json_member m) {
    m.quoted = m.number > EXACT_MAX;
    return m;
}

struct json_member json_big_uint(const char *key, uint64_t number) {
    return quote_if_big(json_uint(key, number));
}

struct json_member json_big_int(const char *key, int64_t number) {
    return quote_if_big(json_int(key, number));
}

struct json_member json_fixed(const char *key, double number, size_t decimals) {
    return (struct json_member){.key = key, .write = write_fixed, .real = number, .size = decimals};
}

struct json_member json_decimal(const char *key, double number) {
    return (struct json_member){.key = key, .write = write_decimal, .real = number};
}

struct json_member json_if(bool condition, struct json_member m) {
    return condition ? m : (struct json_member){0};
}

struct json_member json_or_null(bool condition, struct json_member m) {
    return condition ? m : (struct json_member){.key = m.key, .write = write_word, .bytes = "null"};
}

/* ---- the writer ------------------------------------------------------------------------------------------------- */

struct json_writer json_begin_object(FILE *out) {
    return (struct json_writer){.out = out, .deferred = '{', .depth = 1, .levels[1].closer = '}'};
}

struct json_writer json_begin_array(FILE *out, const char *gap) {
    return (struct json_writer){.out = out, .deferred = '[', .depth = 1, .levels[1] = {.closer = ']', .gap = gap}};
}

static void write_deferred(struct json_writer *w) {
    if (w->deferred) {
        putc(w->deferred, w->out);
        w->deferred = '\0';
    }
}

FILE *json_start_value(struct json_writer *w, const char *key) {
    struct json_level *level = &w->levels[w->depth];
    write_deferred(w);
    if (level->count > 0) {
        putc(',', w->out);
        fputs(level->gap ? level->gap : "", w->out);
    }
    level->count++;
    if (key) {
        format_json(w->out, key, strlen(key));
        putc(':', w->out);
    }
    return w->out;
}

static void open_level(struct json_writer *w, const char *key, char opener, char closer) {
    CHECK(w->depth + 1 < JSON_DEPTH_MAX);
    putc(opener, json_start_value(w, key));
    w->levels[++w->depth] = (struct json_level){.closer = closer};
}

void json_open_object(struct json_writer *w, const char *key) {
    open_level(w, key, '{', '}');
}

void json_open_array(struct json_writer *w, const char *key) {
    open_level(w, key, '[', ']');
}

/* A handler of the dashboard may continue after an error has ended its response. */
void json_close(struct json_writer *w) {
    if (w->depth == 0) {
        return;
    }
    write_deferred(w);
    putc(w->levels[w->depth].closer, w->out);
    w->depth--;
    if (w->depth == 0 && !w->embedded) {
        putc('\n', w->out);
    }
}

void json_end(struct json_writer *w) {
    while (w->depth > 0) {
        json_close(w);
    }
}

void json_set_gap(struct json_writer *w, const char *gap) {
    w->levels[w->depth].gap = gap;
}

size_t json_count(const struct json_writer *w) {
    return w->levels[w->depth].count;
}

void json_put(struct json_writer *w, const struct json_member *members, size_t count) {
    for (const struct json_member *m = members; m < members + count; m++) {
        if (m->write) {
            m->write(json_start_value(w, m->key), m);
        }
    }
}

void json_put_object(struct json_writer *w, const char *key, const struct json_member *members, size_t count) {
    json_open_object(w, key);
    json_put(w, members, count);
    json_close(w);
}
