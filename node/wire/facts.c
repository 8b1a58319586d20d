/* Facts: the bounded list of findings that a status response carries. */
#include "node/wire/facts.h"

#include <stdlib.h>
#include <string.h>

#define FACTS_CAPACITY_MIN 16

static const struct field fact_fields[] = {F_UINT(struct fact, kind), F_UINT(struct fact, node),
                                           F_UINT(struct fact, value), F_UINT(struct fact, other),
                                           F_STRING(struct fact, text)};
const struct schema fact_schema = {SCHEMA(struct fact, fact_fields)};

void facts_add(struct facts *list, const struct fact *fact) {
    if (list->count == list->capacity) {
        uint32_t capacity = list->capacity ? 2 * list->capacity : FACTS_CAPACITY_MIN;
        struct fact *items = NULL;
        if (capacity <= FACTS_MAX) {
            items = realloc(list->items, capacity * sizeof(*items));
        }
        if (!items) {
            list->dropped++;
            return;
        }
        list->items = items;
        list->capacity = capacity;
    }
    list->items[list->count++] = *fact;
}

void facts_note_omissions(struct facts *list, uint32_t rows) {
    if (list->dropped == 0 && rows == 0) {
        return;
    }
    /* A full list gives up its last fact for the note. */
    const bool is_full = list->dropped > 0 || list->count == FACTS_MAX;
    if (list->count > 0 && is_full) {
        list->count--;
        list->dropped++;
    }
    facts_add(list, &(const struct fact){.kind = FACT_OMITTED, .value = rows, .other = list->dropped});
}

void facts_remove(struct facts *list, enum fact_kind kind) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].kind != kind) {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
}

void facts_release(struct facts *list) {
    free(list->items);
    *list = (struct facts){0};
}

const struct fact *facts_find(const struct facts *list, enum fact_kind kind, uint32_t node) {
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].kind == kind && (node == 0 || list->items[i].node == node)) {
            return &list->items[i];
        }
    }
    return NULL;
}

struct fact facts_sum(const struct facts *list, enum fact_kind kind) {
    struct fact sum = {.kind = kind};
    for (uint32_t i = 0; i < list->count; i++) {
        const struct fact *fact = &list->items[i];
        if (fact->kind == kind) {
            sum.value += fact->value;
            sum.other += fact->other;
        }
    }
    return sum;
}

void fact_set_text(struct fact *fact, const char *text) {
    static const char ellipsis[] = "...";
    size_t size = strlen(text);
    memset(fact->text, 0, sizeof(fact->text));
    if (size >= sizeof(fact->text)) {
        size = sizeof(fact->text) - sizeof(ellipsis);
        /* Do not cut within a UTF-8 character. */
        while (size > 0 && ((uint8_t)text[size] & 0xc0) == 0x80) {
            size--;
        }
        memcpy(fact->text + size, ellipsis, sizeof(ellipsis));
    }
    memcpy(fact->text, text, size);
}
