/* Maps any local path to a valid name and back. A control or non-UTF-8 byte B becomes the character U+EF00 + B. */
#include "node/base/name_escape.h"

#include <stdint.h>
#include <string.h>

#include "node/base/utf8.h"
#include "node/base/codec.h"

#define CHARACTER_MAX 4 /* bytes */

void name_escape_byte(uint8_t byte, uint8_t out[NAME_ESCAPE_SIZE]) {
    out[0] = 0xee;
    out[1] = (uint8_t)(0xbc | byte >> 6);
    out[2] = (uint8_t)(0x80 | (byte & 0x3f));
}

uint8_t name_escaped_byte(const uint8_t *text) {
    if (text[0] != 0xee || (text[1] & 0xfc) != 0xbc || (text[2] & 0xc0) != 0x80) {
        return 0;
    }
    uint8_t byte = (uint8_t)((text[1] & 0x03) << 6 | (text[2] & 0x3f));
    if (byte >= ' ' && byte < 0x7f) {
        return 0;
    }
    return byte;
}

/* Returns the size of the first character if it can be stored as it is, or else 0. */
static size_t plain_size(const uint8_t *text) {
    if (text[0] < 0x80) {
        const bool is_control = text[0] < ' ' || text[0] == 0x7f;
        return is_control ? 0 : 1;
    }
    bool is_c1_control = text[0] == 0xc2 && text[1] < 0xa0;
    if (is_c1_control || name_escaped_byte(text) != 0) {
        return 0;
    }
    return utf8_size(text, strnlen((const char *)text, CHARACTER_MAX));
}

bool name_escape(const char *path, char *out, size_t out_size) {
    size_t used = 0;
    for (const uint8_t *at = (const uint8_t *)path; *at != '\0';) {
        uint8_t escape[NAME_ESCAPE_SIZE];
        const uint8_t *stored = at;
        size_t size = plain_size(at);
        if (size > 0) {
            at += size;
        } else {
            name_escape_byte(*at, escape);
            stored = escape;
            size = NAME_ESCAPE_SIZE;
            at++;
        }
        if (used + size >= out_size) {
            return false;
        }
        memcpy(out + used, stored, size);
        used += size;
    }

    if (used >= out_size) {
        return false;
    }
    out[used] = '\0';
    return true;
}

bool name_escape_unless_text(const char *path, char *out, size_t out_size) {
    const size_t size = strlen(path);
    if (!cbor_is_text((const uint8_t *)path, size)) {
        return name_escape(path, out, out_size);
    }
    if (size >= out_size) {
        return false;
    }
    memcpy(out, path, size + 1);
    return true;
}

void name_unescape(char *name) {
    uint8_t *out = (uint8_t *)name;
    for (const uint8_t *at = out; *at != '\0';) {
        uint8_t byte = name_escaped_byte(at);
        if (byte != 0) {
            *out++ = byte;
            at += NAME_ESCAPE_SIZE;
        } else {
            *out++ = *at++;
        }
    }
    *out = '\0';
}

bool name_has_escapes(const char *name) {
    for (; *name != '\0'; name++) {
        if (name_escaped_byte((const uint8_t *)name) != 0) {
            return true;
        }
    }
    return false;
}

bool name_is_plain(const char *name) {
    for (size_t size; *name != '\0'; name += size) {
        if (name_escaped_byte((const uint8_t *)name) != 0) {
            size = NAME_ESCAPE_SIZE;
        } else {
            size = plain_size((const uint8_t *)name);
        }
        if (size == 0) {
            return false;
        }
    }
    return true;
}
