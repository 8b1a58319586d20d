/* The rows of a base, and the records that store them: kind (1 byte), key (8), size (2) and value. */
#include "cli/tree/plan/base.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"

#define BASE_FOLDER_PATH "shoal/mirrors/"
#define RECORD_HEAD 11
#define DROPPED UINT16_MAX /* in place of a size */
#define CHAINS_MIN 16

/* The keys are hashes. The links of uthash would add a third to the memory of a row. */
struct base_row {
    struct base_row *next;
    uint64_t key;
    uint16_t size;
    bool is_kept;
    uint8_t value[];
};

/* The body may drop or replace the row that it gets. */
#define EACH_ROW(row, table) \
    for (struct base_row *row = row_after(table, NULL), *next; row && (next = row_after(table, row), true); row = next)

static struct base_row *row_after(const struct base_table *table, const struct base_row *row) {
    struct base_row *next = row ? row->next : NULL;
    for (size_t i = row ? (size_t)(row->key % table->size) + 1 : 0; !next && i < table->size; i++) {
        next = table->chains[i];
    }
    return next;
}

static void link_row(struct base_table *table, struct base_row *row) {
    row->next = table->chains[row->key % table->size];
    table->chains[row->key % table->size] = row;
    table->count++;
}

static void grow(struct base_table *table) {
    struct base_table grown = {.size = MAX(2 * table->size, CHAINS_MIN)};
    grown.chains = (struct base_row **)calloc(grown.size, sizeof(struct base_row *));
    CHECK(grown.chains);
    EACH_ROW(row, table) {
        link_row(&grown, row);
    }
    free((void *)table->chains);
    *table = grown;
}

/* Returns the pointer to the row, or the final one of its chain. */
static struct base_row **find_link(const struct base_table *table, uint64_t key) {
    struct base_row **link = &table->chains[key % table->size];
    while (*link && (*link)->key != key) {
        link = &(*link)->next;
    }
    return link;
}

void base_init(struct sync_base *base) {
    *base = (struct sync_base){0};
    buf_init(&base->changes, SIZE_MAX);
}

void base_release(struct sync_base *base) {
    for (int kind = 0; kind < BASE_KINDS; kind++) {
        EACH_ROW(row, &base->tables[kind]) {
            free(row);
        }
        free((void *)base->tables[kind].chains);
        base->tables[kind] = (struct base_table){0};
    }
    if (base->index) {
        base->index->free(base->index);
        base->index = NULL;
    }
    buf_release(&base->changes);
}

uint64_t base_path_key(const char *path) {
    struct digest digest;
    digest_of(path, strlen(path), &digest);
    return get_u64(digest.bytes);
}

bool base_path_is_base(const char *path) {
    const char *folder = strstr(path, BASE_FOLDER_PATH);
    if (!folder) {
        return false;
    }
    const char *name = folder + strlen(BASE_FOLDER_PATH);
    const size_t digits = strspn(name, "0123456789abcdef");
    return digits == 2 * (size_t)DIGEST_SIZE && starts_with(name + digits, BASE_SUFFIX);
}

static struct base_row *find(const struct sync_base *base, enum base_kind kind, uint64_t key) {
    return base->tables[kind].size > 0 ? *find_link(&base->tables[kind], key) : NULL;
}

bool base_has(const struct sync_base *base, enum base_kind kind, uint64_t key) {
    return find(base, kind, key) != NULL;
}

bool base_get(const struct sync_base *base, enum base_kind kind, uint64_t key, void *out, size_t size) {
    const struct base_row *row = find(base, kind, key);
    if (!row || row->size != size) {
        return false;
    }
    memcpy(out, row->value, size);
    return true;
}

const char *base_text(const struct sync_base *base, enum base_kind kind, uint64_t key) {
    const struct base_row *row = find(base, kind, key);
    return row && row->size > 0 && row->value[row->size - 1] == '\0' ? (const char *)row->value : NULL;
}

const uint8_t *base_value(const struct sync_base *base, enum base_kind kind, uint64_t key, size_t *ret_size) {
    const struct base_row *row = find(base, kind, key);
    if (!row) {
        return NULL;
    }
    *ret_size = row->size;
    return row->value;
}

void base_each(struct sync_base *base, enum base_kind kind, base_visitor *visit, void *ctx) {
    EACH_ROW(row, &base->tables[kind]) {
        visit(ctx, row->key, row->value, row->size);
    }
}

size_t base_count(const struct sync_base *base, enum base_kind kind) {
    return base->tables[kind].count;
}

static void update_index(const struct sync_base *base, enum base_kind kind, const struct base_row *row, int change) {
    if (base->index) {
        base->index->count(base->index, kind, row->value, row->size, change);
    }
}

void base_set_index(struct sync_base *base, struct base_index *index) {
    CHECK(!base->index);
    base->index = index;
    for (int kind = 0; kind < BASE_KINDS; kind++) {
        EACH_ROW(row, &base->tables[kind]) {
            update_index(base, (enum base_kind)kind, row, 1);
        }
    }
}

static void apply(struct sync_base *base, enum base_kind kind, uint64_t key, const void *value, size_t size) {
    struct base_table *table = &base->tables[kind];
    struct base_row *row = find(base, kind, key);
    if (row) {
        update_index(base, kind, row, -1);
        *find_link(table, key) = row->next;
        table->count--;
        free(row);
    }
    if (size == DROPPED) {
        return;
    }
    row = calloc(1, MAX(sizeof(*row), offsetof(struct base_row, value) + size));
    CHECK(row);
    row->key = key;
    row->size = (uint16_t)size;
    memcpy(row->value, value, size);
    if (table->count == table->size) {
        grow(table);
    }
    link_row(table, row);
    update_index(base, kind, row, 1);
}

static void encode(struct buf *out, enum base_kind kind, uint64_t key, const void *value, size_t size) {
    uint8_t head[RECORD_HEAD] = {(uint8_t)kind};
    put_u64(head + 1, key);
    put_u16(head + 1 + sizeof(key), (uint16_t)size);
    buf_append(out, head, sizeof(head));
    buf_append(out, value, size == DROPPED ? 0 : size);
    CHECK(!out->error);
}

void base_put(struct sync_base *base, enum base_kind kind, uint64_t key, const void *value, size_t size) {
    const struct base_row *row = find(base, kind, key);
    CHECK(value && size < DROPPED);
    if (!row || row->size != size || memcmp(row->value, value, size) != 0) {
        encode(&base->changes, kind, key, value, size);
        apply(base, kind, key, value, size);
    }
}

void base_drop(struct sync_base *base, enum base_kind kind, uint64_t key) {
    if (base_has(base, kind, key)) {
        encode(&base->changes, kind, key, "", DROPPED);
        apply(base, kind, key, "", DROPPED);
    }
}

void base_keep(struct sync_base *base, enum base_kind kind, uint64_t key) {
    struct base_row *row = find(base, kind, key);
    if (row) {
        row->is_kept = true;
    }
}

void base_sweep(struct sync_base *base, enum base_kind kind) {
    EACH_ROW(row, &base->tables[kind]) {
        if (row->is_kept) {
            row->is_kept = false;
        } else {
            base_drop(base, kind, row->key);
        }
    }
}

uint64_t base_age_ms(struct sync_base *base, enum base_kind kind, uint64_t key, uint64_t now_ms) {
    uint8_t since[sizeof(now_ms)];
    if (!base_get(base, kind, key, since, sizeof(since)) || get_u64(since) > now_ms) {
        put_u64(since, now_ms);
        base_put(base, kind, key, since, sizeof(since));
    }
    base_keep(base, kind, key);
    return now_ms - get_u64(since);
}

void base_doubt(struct sync_base *base) {
    base_release(base);
    base->is_corrupt = true;
    base_put(base, BASE_COMPARED, 1, "", 0);
    base_put(base, BASE_HOLDS_ALL, 0, "", 0);
    base_put(base, BASE_MIRRORED_SWARM, 0, "", 0);
}

void base_encode(const struct sync_base *base, struct buf *out) {
    for (int kind = 0; kind < BASE_KINDS; kind++) {
        EACH_ROW(row, &base->tables[kind]) {
            encode(out, (enum base_kind)kind, row->key, row->value, row->size);
        }
    }
}

bool base_replay(struct sync_base *base, const uint8_t *records, size_t size) {
    size_t at = 0;
    while (size - at >= RECORD_HEAD && records[at] < BASE_KINDS) {
        const uint8_t *head = records + at;
        const size_t value_size = get_u16(head + 1 + sizeof(uint64_t));
        const size_t record_size = RECORD_HEAD + (value_size == DROPPED ? 0 : value_size);
        if (record_size > size - at) {
            return false;
        }
        apply(base, (enum base_kind)head[0], get_u64(head + 1), head + RECORD_HEAD, value_size);
        at += record_size;
    }
    return at == size;
}
