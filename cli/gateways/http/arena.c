/* An arena is a list of blocks. Only the first one has free space. */
#include "cli/gateways/http/arena.h"

#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

#define BLOCK_SIZE 8192
#define SHORT_TEXT_SIZE 256

struct http_arena_block {
    struct http_arena_block *next;
    alignas(max_align_t) char bytes[];
};

void http_arena_release(struct http_arena *a) {
    while (a->blocks) {
        struct http_arena_block *next = a->blocks->next;
        free(a->blocks);
        a->blocks = next;
    }
    *a = (struct http_arena){0};
}

/* A large allocation gets a block of its own behind the first one, whose free space stays in use. */
static void *take(struct http_arena *a, size_t size) {
    size = (size + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);
    if (!a->blocks || size > a->capacity - a->used) {
        size_t capacity = size > BLOCK_SIZE / 4 ? size : BLOCK_SIZE;
        struct http_arena_block *block = malloc(sizeof(*block) + capacity);
        CHECK(block);
        if (a->blocks && capacity == size) {
            block->next = a->blocks->next;
            a->blocks->next = block;
            return block->bytes;
        }
        block->next = a->blocks;
        *a = (struct http_arena){.blocks = block, .capacity = capacity};
    }
    a->used += size;
    return a->blocks->bytes + a->used - size;
}

void *http_arena_alloc(struct http_arena *a, size_t size) {
    return memset(take(a, size), 0, size);
}

char *http_arena_copy(struct http_arena *a, const void *bytes, size_t size) {
    char *copy = take(a, size + 1);
    if (size > 0) {
        memcpy(copy, bytes, size);
    }
    copy[size] = '\0';
    return copy;
}

char *http_arena_vprintf(struct http_arena *a, const char *format, va_list list) {
    char text[SHORT_TEXT_SIZE];
    va_list again;
    va_copy(again, list);
    int size = vsnprintf(text, sizeof(text), format, list);
    CHECK(size >= 0);
    char *out = take(a, (size_t)size + 1);
    if ((size_t)size < sizeof(text)) {
        memcpy(out, text, (size_t)size + 1);
    } else {
        (void)vsnprintf(out, (size_t)size + 1, format, again);
    }
    va_end(again);
    return out;
}

char *http_arena_printf(struct http_arena *a, const char *format, ...) {
    va_list list;
    va_start(list, format);
    char *text = http_arena_vprintf(a, format, list);
    va_end(list);
    return text;
}
