#include "node/base/placeholder.h"

#include <string.h>

/* The size of the placeholder with which the text starts, or 0. */
static size_t size_at(const char *text, bool is_template) {
    static const char *const all[] = {"{}", "{.}", "{/}", "{//}", "{/.}"};
    for (size_t i = 0; i < (is_template ? sizeof(all) / sizeof(all[0]) : 1); i++) {
        if (strncmp(text, all[i], strlen(all[i])) == 0) {
            return strlen(all[i]);
        }
    }
    return 0;
}

/* The same for one in further braces, without those. */
static size_t quoted_size_at(const char *text, bool is_template) {
    const size_t size = is_template && text[0] == '{' ? size_at(text + 1, true) : 0;
    return size > 0 && text[size + 1] == '}' ? size : 0;
}

const char *placeholder_find(const char *pattern, bool is_template, size_t *ret_size) {
    for (const char *at = pattern; (at = strchr(at, '{')) != NULL; at += 1 + quoted_size_at(at, is_template)) {
        const size_t size = size_at(at, is_template);
        if (size > 0 && ret_size) {
            *ret_size = size;
        }
        if (size > 0) {
            return at;
        }
    }
    return NULL;
}

/* As dirname(1). */
static void append_directory(const char *item, struct buf *out) {
    size_t size = strlen(item);
    while (size > 1 && item[size - 1] == '/') {
        size--;
    }
    while (size > 0 && item[size - 1] != '/') {
        size--;
    }
    while (size > 1 && item[size - 1] == '/') {
        size--;
    }
    buf_append(out, size > 0 ? item : ".", size > 0 ? size : 1);
}

static void append_part(const char *placeholder, size_t size, const char *item, struct buf *out) {
    const char *slash = strrchr(item, '/'), *last = slash ? slash + 1 : item, *dot = strrchr(last, '.');
    const char *start = placeholder[1] == '/' ? last : item;
    if (strncmp(placeholder, "{//}", size) == 0) {
        append_directory(item, out);
    } else {
        buf_append(out, start, dot && placeholder[size - 2] == '.' ? (size_t)(dot - start) : strlen(start));
    }
}

void placeholder_expand(const char *pattern, const char *item, bool is_template, struct buf *out) {
    for (const char *at; item && (at = strchr(pattern, '{')) != NULL;) {
        const size_t size = size_at(at, is_template), quoted_size = quoted_size_at(at, is_template);
        buf_append(out, pattern, (size_t)(at - pattern));
        if (size > 0) {
            append_part(at, size, item, out);
            pattern = at + size;
        } else if (quoted_size > 0) {
            buf_append(out, at + 1, quoted_size);
            pattern = at + quoted_size + 2;
        } else {
            buf_append(out, at, 1);
            pattern = at + 1;
        }
    }
    buf_append(out, pattern, strlen(pattern) + 1);
}
