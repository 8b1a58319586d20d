/*
 * Fills every field of a struct from its schema, so that a new message is pinned, fuzzed and corrupted in tests without
 * code of its own.
 */
#ifndef SHOAL_SCHEMA_FILL_H
#define SHOAL_SCHEMA_FILL_H

#include <string.h>

#include "crypto/check.h"
#include "node/base/schema.h"

#define SCHEMA_FILL_TEXT 40 /* maximum bytes of a borrowed text */
#define SCHEMA_FILL_TRIES 8

static inline void schema_fill_number(void *member, size_t size, uint64_t v) {
    const union {
        uint64_t u64;
        uint32_t u32;
        uint16_t u16;
        uint8_t u8;
    } cut = {.u64 = v};
    memcpy(member, &cut, size); /* the tests that compare bytes assume a little-endian machine */
}

static inline void schema_fill(const struct schema *s, void *value, bool most);

static inline void schema_try(const struct schema *s, void *value, bool most, unsigned from) {
    static const char text[SCHEMA_FILL_TEXT + 1] = "abcdefghijklmnopqrstuvwxyz0123456789ABCD";
    for (unsigned i = 0; i < s->count; i++) {
        const struct field *f = &s->fields[i];
        uint8_t *member = (uint8_t *)value + f->at, *count = (uint8_t *)value + f->count_at;
        uint64_t range = f->max - f->min, v = f->min + (range == UINT64_MAX ? from + i : (from + i) % (range + 1));
        size_t lent = most && f->max > SCHEMA_FILL_TEXT ? SCHEMA_FILL_TEXT : 1 + i;
        switch (f->type) {
        case FIELD_UINT:
            schema_fill_number(member, f->size, most ? f->max : v);
            break;
        case FIELD_INT:
            *(int64_t *)member = most ? INT64_MIN : -7;
            break;
        case FIELD_BOOL:
            *(bool *)member = most;
            break;
        case FIELD_FIXED:
            memset(member, most ? 0xff : (int)(1 + i), f->size);
            break;
        case FIELD_BYTES:
        case FIELD_TEXT:
            memcpy(member, &(const char *const){text}, sizeof(const char *));
            schema_fill_number(count, f->count_size, lent);
            break;
        case FIELD_STRING:
            memset(member, 0, f->size);
            memset(member, 's', most ? f->size - 1u : 1 + i);
            break;
        case FIELD_NUMBERS:
            for (uint32_t k = 0; k < f->size / sizeof(uint32_t); k++) {
                schema_fill_number(member + k * sizeof(uint32_t), sizeof(uint32_t), most ? UINT32_MAX - k : 1 + k);
            }
            schema_fill_number(count, f->count_size, most ? f->size / sizeof(uint32_t) : 3);
            break;
        case FIELD_PART:
        case FIELD_STRUCT:
            schema_fill(f->schema, member, most);
            break;
        case FIELD_OWN:
            memset(member, 0, f->size);
        }
    }
}

/* With `most`, uses the largest numbers and the longest texts. Otherwise each field gets a different value. */
static inline void schema_fill(const struct schema *s, void *value, bool most) {
    unsigned from = 3;
    do {
        CHECK(from < 3 + SCHEMA_FILL_TRIES);
        schema_try(s, value, most, from++);
    } while (s->valid && !s->valid(value));
}

#endif
