/* A sorted map in bounded memory: recent changes in a hash table, over layers of sorted runs; see catalog.h. */
#include "cli/backup/format/catalog.h"

#include <stdlib.h>
#include <string.h>

#define HASH_BLOOM 20 /* most lookups miss, and a filter of 2^20 bits spares them the cache misses of a chain */
#include <uthash.h>

#include "crypto/check.h"

#define CHANGES_BYTES_MAX ((size_t)8 * 1024 * 1024)

struct catalog_change {
    char *key, *value; /* NULL: removed */
    UT_hash_handle hh;
};

struct catalog_layer {
    struct sorted_run run;
    struct run_reader lookup;
};

struct cursor_source {
    const struct sorted_run *run;
    struct run_reader reader;
    const struct catalog_entry *entry; /* NULL at the end */
    bool is_taken;                     /* it has the key that was returned last */
};

struct catalog_cursor {
    struct catalog *catalog;
    char *prefix;
    size_t count;
    struct cursor_source sources[]; /* the runs, and then the changes */
};

static char *copy_text(const char *text) {
    if (!text || !text[0]) {
        return NULL;
    }
    char *copy = strdup(text);
    CHECK(copy);
    return copy;
}

void catalog_init(struct catalog *c, const struct archive *archive) {
    *c = (struct catalog){.files.archive = archive, .lock = PTHREAD_MUTEX_INITIALIZER};
}

static struct sorted_run *add_run(struct catalog *c) {
    struct catalog_layer *layers = reallocarray(c->layers, c->count + 1, sizeof(*layers));
    CHECK(layers);
    c->layers = layers;
    layers[c->count] = (struct catalog_layer){0};
    return &layers[c->count++].run;
}

bool catalog_open(struct catalog *c, json_t *runs, char fault[BLOCK_FAULT_SIZE]) {
    CHECK(c->count == 0 && !c->changes);
    c->stored = json_incref(runs);
    for (size_t i = 0; i < json_array_size(runs); i++) {
        if (!run_open(&c->files, json_array_get(runs, i), add_run(c), &c->stored_bytes, fault)) {
            return false;
        }
    }
    return true;
}

/* ---- changes ---------------------------------------------------------------------------------------------------- */

static struct catalog_change *find_change(const struct catalog *c, const char *key) {
    struct catalog_change *change = NULL;
    HASH_FIND_STR(c->changes, key, change);
    return change;
}

static size_t change_bytes(const char *key, const char *value) {
    return sizeof(struct catalog_change) + strlen(key) + (value ? strlen(value) : 0);
}

static void remove_change(struct catalog *c, struct catalog_change *change) {
    CHECK(c->changes);
    c->changes_bytes -= change_bytes(change->key, change->value);
    HASH_DEL(c->changes, change);
    free(change->key);
    free(change->value);
    free(change);
}

static int compare_keys(const void *a, const void *b) {
    return strcmp(((const struct catalog_entry *)a)->key, ((const struct catalog_entry *)b)->key);
}

/* Fills c->sorted, and returns the number of changes. */
static size_t sort_changes(struct catalog *c) {
    const size_t count = HASH_COUNT(c->changes);
    if (!c->sorted) {
        c->sorted = calloc(count + 1, sizeof(*c->sorted));
        struct catalog_entry *next = c->sorted;
        CHECK(next);
        for (const struct catalog_change *change = c->changes; change; change = change->hh.next) {
            *next++ = (struct catalog_entry){change->key, change->value ? change->value : ""};
        }
        qsort(c->sorted, count, sizeof(*next), compare_keys);
    }
    return count;
}

/* Moves changes from memory to a temporary run. The keys that sort after the newest temporary run are appended to it,
 * so that nearly sorted input makes one run, and the other keys stay in memory. If those would still take more than
 * half of CHANGES_BYTES_MAX, all changes go to a new run instead. */
static void spill(struct catalog *c) {
    const size_t count = sort_changes(c);
    struct sorted_run *run = c->count > json_array_size(c->stored) ? &c->layers[c->count - 1].run : NULL;
    size_t first = 0, left_bytes = 0;
    for (; run && first < count && strcmp(c->sorted[first].key, run->last) <= 0; first++) {
        left_bytes += change_bytes(c->sorted[first].key, c->sorted[first].value);
    }
    if (!run || left_bytes > CHANGES_BYTES_MAX / 2) {
        run = add_run(c);
        first = 0;
    }

    struct run_writer writer = {.files = &c->files, .run = run};
    for (size_t i = first; i < count; i++) {
        run_writer_add(&writer, &c->sorted[i]);
        remove_change(c, find_change(c, c->sorted[i].key));
    }
    (void)run_writer_finish(&writer);
    free(c->sorted);
    c->sorted = NULL;
}

void catalog_set(struct catalog *c, char *key, char *value) {
    struct catalog_change *change = calloc(1, sizeof(*change));
    pthread_mutex_lock(&c->lock);
    CHECK(change && c->cursors == 0);
    struct catalog_change *earlier = find_change(c, key);
    if (earlier) {
        remove_change(c, earlier);
    }
    free(c->sorted);
    c->sorted = NULL;
    c->is_counted = false;

    change->key = key;
    change->value = value;
    HASH_ADD_KEYPTR(hh, c->changes, key, strlen(key), change);
    c->changes_bytes += change_bytes(key, value);
    if (c->changes_bytes >= CHANGES_BYTES_MAX) {
        spill(c);
    }
    pthread_mutex_unlock(&c->lock);
}

bool catalog_apply(struct catalog *c, const char *line) {
    const char *tab = strchr(line, '\t');
    if (!tab || tab == line || strchr(tab, '\n')) {
        return false;
    }
    char *key = strndup(line, (size_t)(tab - line));
    CHECK(key);
    catalog_set(c, key, copy_text(tab + 1));
    return true;
}

void catalog_clear(struct catalog *c) {
    CHECK(c->cursors == 0);
    while (c->changes) {
        remove_change(c, c->changes);
    }
    for (size_t i = 0; i < c->count; i++) {
        run_reader_release(&c->layers[i].lookup);
        run_release(&c->layers[i].run);
    }
    free(c->layers);
    free(c->sorted);
    json_decref(c->stored);
    run_files_release(&c->files);
    catalog_init(c, c->files.archive);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* Returns the newest value, which may be a removal. The caller holds the lock. */
static const char *find_value(struct catalog *c, const char *key) {
    const struct catalog_change *change = find_change(c, key);
    if (change) {
        return change->value;
    }
    for (size_t i = c->count; i-- > 0;) {
        struct catalog_layer *layer = &c->layers[i];
        if (!run_may_have(&layer->run, key)) {
            continue;
        }
        const struct catalog_entry *entry = run_seek(&c->files, &layer->run, &layer->lookup, key);
        if (entry && strcmp(entry->key, key) == 0) {
            return entry->value;
        }
    }
    return NULL;
}

char *catalog_get(struct catalog *c, const char *key) {
    pthread_mutex_lock(&c->lock);
    char *copy = copy_text(find_value(c, key));
    pthread_mutex_unlock(&c->lock);
    return copy;
}

struct catalog_cursor *catalog_scan(struct catalog *c, const char *prefix) {
    static const struct sorted_run no_run = {0};
    struct catalog_cursor *cursor = calloc(1, sizeof(*cursor) + (c->count + 1) * sizeof(cursor->sources[0]));
    CHECK(cursor);
    cursor->catalog = c;
    cursor->prefix = strdup(prefix);
    cursor->count = c->count + 1;
    CHECK(cursor->prefix);
    pthread_mutex_lock(&c->lock);
    c->cursors++;
    cursor->sources[c->count].reader.count = sort_changes(c);
    cursor->sources[c->count].reader.entries = c->sorted;
    pthread_mutex_unlock(&c->lock);

    for (size_t i = 0; i < cursor->count; i++) {
        struct cursor_source *source = &cursor->sources[i];
        source->run = i < c->count ? &c->layers[i].run : &no_run;
        source->entry = run_seek(&c->files, source->run, &source->reader, prefix);
        /* A seek can end past the last entry of a page. next_change() must then advance to the next page. */
        source->is_taken = !source->entry;
    }
    return cursor;
}

/* Returns the newest entry of the next key, which may be a removal. */
static const struct catalog_entry *next_change(struct catalog_cursor *cursor) {
    const struct catalog_entry *lowest = NULL;
    for (struct cursor_source *source = cursor->sources; source < cursor->sources + cursor->count; source++) {
        if (source->is_taken) {
            source->entry = run_next(&cursor->catalog->files, source->run, &source->reader);
        }
        /* Later sources are newer, so they win a tie. */
        if (source->entry && (!lowest || strcmp(source->entry->key, lowest->key) <= 0)) {
            lowest = source->entry;
        }
    }
    for (struct cursor_source *source = cursor->sources; source < cursor->sources + cursor->count; source++) {
        source->is_taken = source->entry && lowest && strcmp(source->entry->key, lowest->key) == 0;
    }
    if (!lowest || strncmp(lowest->key, cursor->prefix, strlen(cursor->prefix)) != 0) {
        return NULL;
    }
    return lowest;
}

const struct catalog_entry *catalog_next(struct catalog_cursor *cursor) {
    const struct catalog_entry *entry = next_change(cursor);
    while (entry && entry->value[0] == '\0') {
        entry = next_change(cursor);
    }
    return entry;
}

void catalog_cursor_free(struct catalog_cursor *cursor) {
    pthread_mutex_lock(&cursor->catalog->lock);
    cursor->catalog->cursors--;
    pthread_mutex_unlock(&cursor->catalog->lock);
    for (size_t i = 0; i < cursor->count; i++) {
        run_reader_release(&cursor->sources[i].reader);
    }
    free(cursor->prefix);
    free(cursor);
}

void catalog_move(struct catalog *to, struct catalog *from) {
    struct catalog_cursor *cursor = catalog_scan(from, "");
    for (const struct catalog_entry *entry; (entry = next_change(cursor));) {
        catalog_set(to, copy_text(entry->key), copy_text(entry->value));
    }
    catalog_cursor_free(cursor);
    catalog_clear(from);
}
