#include "node/base/utf8.h"

#include <utf8proc.h>

#include "crypto/minmax.h"

#define CHARACTER_SIZE_MAX 4
#define ASCII_END 0x80

size_t utf8_decode(const void *text, size_t size, uint32_t *ret_point) {
    utf8proc_int32_t point;
    const utf8proc_ssize_t taken = utf8proc_iterate(text, (utf8proc_ssize_t)MIN(size, CHARACTER_SIZE_MAX), &point);
    if (taken <= 0) {
        return 0;
    }
    *ret_point = (uint32_t)point;
    return (size_t)taken;
}

/* Most names are ASCII, and every request has one, so those bytes bypass the call. */
size_t utf8_size(const void *text, size_t size) {
    uint32_t point;
    if (size > 0 && *(const uint8_t *)text < ASCII_END) {
        return 1;
    }
    return utf8_decode(text, size, &point);
}

bool utf8_is_valid(const void *text, size_t size) {
    for (size_t at = 0, step; at < size; at += step) {
        step = utf8_size((const uint8_t *)text + at, size - at);
        if (step == 0) {
            return false;
        }
    }
    return true;
}
