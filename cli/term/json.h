/* A streaming JSON writer (RFC 8259). It places the commas and brackets, and allocates nothing. Write errors stay in
 * the stream. Jansson parses JSON, but builds whole documents in memory and refuses text that is not UTF-8.
 *
 *     struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
 *     while (...) {
 *         JSON_PUT_OBJECT(&list, NULL, json_text("name", name), json_if(verbose, json_uint("size", size)));
 *     }
 *     json_end(&list);
 *
 * A key is NULL for an element of an array, and for the outermost value. */
#ifndef SHOAL_JSON_H
#define SHOAL_JSON_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* ---- members ---------------------------------------------------------------------------------------------------- */

struct json_member {
    const char *key;
    void (*write)(FILE *out, const struct json_member *m); /* NULL: the member is omitted */
    union {
        const void *bytes;
        uint64_t number;
        double real;
    };
    size_t size; /* of `bytes`, or the decimals of `real` */
    bool negative, quoted;
};

struct json_member json_text(const char *key, const char *text); /* NULL gives null */
struct json_member json_sized_text(const char *key, const char *text, size_t size);
/* An array that ends at NULL or after `count_max` texts. `texts` may be NULL. */
struct json_member json_texts(const char *key, const char *const *texts, size_t count_max);
struct json_member json_hex(const char *key, const void *bytes, size_t size);
struct json_member json_time(const char *key, uint64_t ms_since_1970); /* as format_time */
struct json_member json_bool(const char *key, bool value);
struct json_member json_uint(const char *key, uint64_t number);
struct json_member json_int(const char *key, int64_t number);
/* Beyond 2^53 these write a string, because many readers would round the number (RFC 7493 §2.2). */
struct json_member json_big_uint(const char *key, uint64_t number);
struct json_member json_big_int(const char *key, int64_t number);
struct json_member json_fixed(const char *key, double number, size_t decimals);
struct json_member json_decimal(const char *key, double number); /* up to 6 digits, without trailing zeros */
/* Unless the condition holds, the member is omitted, or its value is null. */
struct json_member json_if(bool condition, struct json_member m);
struct json_member json_or_null(bool condition, struct json_member m);

/* ---- the writer ------------------------------------------------------------------------------------------------- */

#define JSON_DEPTH_MAX 8
#define JSON_ONE_PER_LINE "\n " /* a gap */

/* A newline follows the outermost object or array. */
struct json_writer {
    FILE *out;
    bool embedded; /* The output is part of another text, so no newline follows. */
    char deferred; /* the outermost bracket, until it is written */
    unsigned depth;
    struct json_level {
        char closer;
        const char *gap; /* white space after each comma, or NULL */
        size_t count;
    } levels[JSON_DEPTH_MAX];
};

/* A writer for a single value. */
#define JSON_TO(stream) (&(struct json_writer){.out = (stream)})
/* These write nothing until the first member or the end, so a command that fails before that prints nothing. */
struct json_writer json_begin_object(FILE *out);
struct json_writer json_begin_array(FILE *out, const char *gap);
/* Closes everything that is open. */
void json_end(struct json_writer *w);

void json_open_object(struct json_writer *w, const char *key);
void json_open_array(struct json_writer *w, const char *key);
/* These apply to the innermost open object or array. */
void json_close(struct json_writer *w);
void json_set_gap(struct json_writer *w, const char *gap);
size_t json_count(const struct json_writer *w);
/* Starts a member, and returns the stream to which the caller writes its value. */
FILE *json_start_value(struct json_writer *w, const char *key);

void json_put(struct json_writer *w, const struct json_member *members, size_t count);
void json_put_object(struct json_writer *w, const char *key, const struct json_member *members, size_t count);

#define JSON_MEMBERS(...)                      \
    (const struct json_member[]){__VA_ARGS__}, \
        sizeof((const struct json_member[]){__VA_ARGS__}) / sizeof(struct json_member)
#define JSON_PUT(w, ...) json_put((w), JSON_MEMBERS(__VA_ARGS__))
#define JSON_PUT_OBJECT(w, key, ...) json_put_object((w), (key), JSON_MEMBERS(__VA_ARGS__))
/* Prints one object as a line. */
#define JSON_LINE(stream, ...) JSON_PUT_OBJECT(JSON_TO(stream), NULL, __VA_ARGS__)

#endif
