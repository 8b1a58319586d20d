/* The functions on strings and memory that the C runtime lacks. */
#include <stdlib.h>
#include <string.h>

#include "node/system/windows/libc/files_internal.h"

void explicit_bzero(void *bytes, size_t size) {
    SecureZeroMemory(bytes, size);
}

void *reallocarray(void *block, size_t count, size_t size) {
    if (size > 0 && count > SIZE_MAX / size) {
        errno = ENOMEM;
        return NULL;
    }
    return realloc(block, count * size);
}

void *memmem(const void *bytes, size_t size, const void *part, size_t part_size) {
    for (size_t at = 0; at + part_size <= size; at++) {
        if (memcmp((const char *)bytes + at, part, part_size) == 0) {
            return (char *)bytes + at;
        }
    }
    return NULL;
}

void *memrchr(const void *bytes, int byte, size_t size) {
    while (size-- > 0) {
        if (((const char *)bytes)[size] == (char)byte) {
            return (char *)bytes + size;
        }
    }
    return NULL;
}

char *stpcpy(char *out, const char *text) {
    const size_t size = strlen(text);
    memcpy(out, text, size + 1);
    return out + size;
}

char *strcasestr(const char *text, const char *part) {
    const size_t size = strlen(part);
    for (; strncasecmp(text, part, size) != 0; text++) {
        if (*text == '\0') {
            return NULL;
        }
    }
    return (char *)text;
}

char *strchrnul(const char *text, int character) {
    return (char *)text + strcspn(text, (const char[]){(char)character, '\0'});
}

char *strndup(const char *text, size_t size) {
    size = strnlen(text, size);
    char *copy = calloc(1, size + 1);
    if (copy) {
        memcpy(copy, text, size);
    }
    return copy;
}

char *strsep(char **rest, const char *separators) {
    char *word = *rest;
    if (!word) {
        return NULL;
    }
    *rest = strpbrk(word, separators);
    if (*rest) {
        *(*rest)++ = '\0';
    }
    return word;
}
