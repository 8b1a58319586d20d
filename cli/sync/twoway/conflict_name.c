/* The names of the files that have lost their own in a conflict. They are valid on every system. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "crypto/minmax.h"

#define MARK ".conflict-"
#define DIGITS 8
#define EXTENSION_MAX 16
#define TAG_SIZE (sizeof(MARK) + CONFLICT_HOST_MAX + DIGITS + 16)

struct name_parts {
    size_t stem_size;
    const char *extension; /* with its dot, or "" */
    unsigned number;       /* of its tag, from 1; 0: it has none */
};

/* Returns 1 for HOST-DIGEST8, NUMBER for HOST-DIGEST8-NUMBER, and otherwise 0. */
static unsigned number_of_tag(const char *text, size_t size) {
    for (const char *dash = memchr(text, '-', size); dash;
         dash = memchr(dash + 1, '-', size - (size_t)(dash + 1 - text))) {
        const char *rest = dash + 1 + strspn(dash + 1, "0123456789abcdef");
        const char *end = rest[0] == '-' ? rest + 1 + strspn(rest + 1, "0123456789") : rest;
        if (dash > text && rest == dash + 1 + DIGITS && end == text + size) {
            return end == rest ? 1 : (unsigned)strtoul(rest + 1, NULL, 10);
        }
    }
    return 0;
}

static struct name_parts split(const char *name) {
    for (const char *mark = strstr(name, MARK); mark; mark = strstr(mark + 1, MARK)) {
        const char *text = mark + strlen(MARK), *extension = text + strcspn(text, ".");
        const unsigned number = number_of_tag(text, (size_t)(extension - text));
        if (strlen(extension) <= EXTENSION_MAX && number > 0) {
            return (struct name_parts){(size_t)(mark - name), extension, number};
        }
    }
    const char *dot = strrchr(name, '.');
    if (!dot || dot == name || strlen(dot) > EXTENSION_MAX) {
        return (struct name_parts){strlen(name), "", 0};
    }
    return (struct name_parts){(size_t)(dot - name), dot, 0};
}

bool conflict_is_name(const char *name) {
    return split(name).number > 0;
}

size_t conflict_stem_size(const char *name) {
    return split(name).stem_size;
}

void conflict_strip_tag(const char *path, char out[PATH_MAX]) {
    const char *name = sys_base_name(path);
    const struct name_parts parts = split(name);
    (void)snprintf(out, PATH_MAX, "%.*s%s", (int)((size_t)(name - path) + parts.stem_size), path, parts.extension);
}

bool conflict_is_name_for(const char *name, const char *original, const struct digest *digest) {
    const struct name_parts a = split(name), b = split(original);
    char digits[1 + HEX_SIZE(DIGITS / 2)] = "-";
    hex_encode(digest->bytes, DIGITS / 2, digits + 1);
    const bool has_same_stem = a.stem_size == b.stem_size && memcmp(name, original, a.stem_size) == 0;
    return a.number > b.number && has_same_stem && strcmp(a.extension, b.extension) == 0 &&
           strstr(name + a.stem_size, digits);
}

static void format_tag(const struct conflict_naming *naming, unsigned number, char out[TAG_SIZE]) {
    char host[CONFLICT_HOST_MAX + 1] = "host", digits[HEX_SIZE(DIGITS / 2)];
    const size_t host_size = MIN(strcspn(naming->host, "."), CONFLICT_HOST_MAX);
    for (size_t i = 0; i < host_size; i++) {
        const unsigned char c = (unsigned char)naming->host[i];
        host[i] = (char)(c < 0x80 && isalnum(c) ? c : '-');
        host[i + 1] = '\0';
    }
    hex_encode(naming->digest.bytes, DIGITS / 2, digits);
    const size_t size = (size_t)snprintf(out, TAG_SIZE, MARK "%s-%s", host, digits);
    if (number > 1) {
        (void)snprintf(out + size, TAG_SIZE - size, "-%u", number);
    }
}

void conflict_name(const char *name, const struct conflict_naming *naming, char out[NAME_MAX + 1]) {
    const struct name_parts parts = split(name);
    char tag[TAG_SIZE];
    format_tag(naming, parts.number + naming->attempt + 1, tag);
    const size_t fixed_size = strlen(tag) + strlen(parts.extension);
    size_t stem_size = MIN(parts.stem_size, saturating_sub(MIN(naming->size_max, NAME_MAX), fixed_size));
    while (stem_size > 0 && stem_size < parts.stem_size && (name[stem_size] & 0xc0) == 0x80) {
        stem_size--; /* to the start of a character */
    }
    memcpy(out, name, stem_size);
    (void)snprintf(out + stem_size, NAME_MAX + 1 - stem_size, "%s%s", tag, parts.extension);
}
