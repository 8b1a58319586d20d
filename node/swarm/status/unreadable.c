/* Checks the listed files a page at a time, and deletes the row of each file whose lost version is no longer current,
 * or whose chunk is back. A node without such rows reads the table once, at its start. */
#include "node/swarm/status/unreadable.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "node/machine/salvage.h"
#include "node/swarm/internal.h"

#define PREFIX "unreadable/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define KEY_SIZE (PREFIX_SIZE + VERSION_SIZE)
#define PAGE_ROWS 32
#define NAMES_REPORTED 5
#define PAUSE_MS 2000 /* after a page in which no file was resolved */
#define QUERY_TIMEOUT_MS 5000

static const struct slice PREFIX_KEY = {.bytes = (const uint8_t *)PREFIX, .size = PREFIX_SIZE};

struct unreadable_file {
    struct unreadable *owner;
    uint8_t key[KEY_SIZE];
    struct name name;
    bool has_chunk;
    struct digest chunk;
    bool is_resolved;
};

struct unreadable {
    struct roster *roster;
    struct disk_op op;
    struct timer timer;
    uint64_t count, unlisted; /* all rows, and those without a chunk */
    uint32_t name_count;
    struct fact names[NAMES_REPORTED];
    /* The pending disk operation owns this part. */
    struct unreadable_scan {
        bool is_counted;
        uint64_t count, unlisted;
        uint32_t name_count, page_count;
        struct fact names[NAMES_REPORTED];
        struct unreadable_file page[PAGE_ROWS];
    } * scan;
    uint32_t pending, resolved; /* queries of the page */
};

/* ---- rows -------------------------------------------------------------------------------------------------------- */

int unreadable_put(struct txn *txn, const struct name *name, const struct version *version,
                   const struct digest *missing) {
    uint8_t key[KEY_SIZE];
    char text[NAME_TEXT_MAX + 1 + DIGEST_SIZE];
    size_t size = name_text(name, text);
    if (!digest_equal(missing, &(const struct digest){0})) {
        text[size] = '\0';
        memcpy(text + size + 1, missing->bytes, DIGEST_SIZE);
        size += 1 + DIGEST_SIZE;
    }
    memcpy(key, PREFIX_KEY.bytes, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, version->bytes, VERSION_SIZE);
    return txn_put(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, (struct slice){(const uint8_t *)text, size});
}

static bool decode_value(struct slice value, struct unreadable_file *file) {
    const size_t name_size = strnlen((const char *)value.bytes, value.size);
    file->has_chunk = value.size == name_size + 1 + DIGEST_SIZE;
    if (file->has_chunk) {
        memcpy(file->chunk.bytes, value.bytes + name_size + 1, DIGEST_SIZE);
    }
    return name_parse((const char *)value.bytes, name_size, &file->name) == 0;
}

/* Reads the next intact row after file->key, or the first one. False: there is none. */
static bool next_row(struct txn *txn, bool is_first, struct unreadable_file *file) {
    struct slice key = {0}, value = {0};
    const struct slice file_key = {file->key, KEY_SIZE};
    for (struct slice after = is_first ? PREFIX_KEY : file_key;; after = file_key) {
        int rc = txn_next(txn, TABLE_LOCAL, after, &key, &value);
        if (rc != 0 && rc != ERR_DAMAGED) {
            return false;
        }
        if (key.size != KEY_SIZE || memcmp(key.bytes, PREFIX, PREFIX_SIZE) != 0) {
            return false;
        }
        memcpy(file->key, key.bytes, KEY_SIZE);
        if (rc == 0 && decode_value(value, file)) {
            return true;
        }
    }
}

static struct salvage_label label_of(const struct unreadable_file *file) {
    struct salvage_label label = {.name = file->name};
    memcpy(label.version.bytes, file->key + PREFIX_SIZE, VERSION_SIZE);
    return label;
}

/* No command takes the number of an inode, and `shoal lost` finds its path. */
static void show_file(const struct unreadable_file *file, struct fact *out) {
    const struct salvage_label label = label_of(file);
    char text[NAME_TEXT_MAX + 1], shown[NAME_SHOWN_SIZE];
    struct query query;
    if (file->has_chunk && salvage_label_query(&label, &query)) {
        (void)snprintf(shown, sizeof(shown), "a file in %s/", file->name.bucket);
    } else {
        name_show(text, name_text(&file->name, text), shown);
    }
    fact_set_text(out, shown);
}

/* Only the first scan walks all rows, to count them. */
static void scan_names(struct txn *txn, struct unreadable_scan *scan) {
    struct unreadable_file file;
    scan->name_count = 0;
    for (bool is_first = true; !scan->is_counted || scan->name_count < NAMES_REPORTED; is_first = false) {
        if (!next_row(txn, is_first, &file)) {
            break;
        }
        if (!scan->is_counted) {
            scan->count++;
            scan->unlisted += !file.has_chunk;
        }
        if (scan->name_count < NAMES_REPORTED) {
            show_file(&file, &scan->names[scan->name_count++]);
        }
    }
    scan->is_counted = true;
}

/* Deletes the resolved rows of the page, and reads the next page. After a partial page, the scan starts over. */
static int scan_run(struct txn *txn, struct disk_op *op) {
    struct unreadable_scan *scan = CONTAINER(op, struct unreadable, op)->scan;
    struct unreadable_file file = scan->page[PAGE_ROWS - 1];
    bool is_first = scan->page_count < PAGE_ROWS;
    for (uint32_t i = 0; i < scan->page_count; i++) {
        if (!scan->page[i].is_resolved) {
            continue;
        }
        int rc = txn_del(txn, TABLE_LOCAL, (struct slice){scan->page[i].key, KEY_SIZE});
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            return rc;
        }
        if (scan->count > 0) {
            scan->count--;
        }
        if (scan->unlisted > 0 && !scan->page[i].has_chunk) {
            scan->unlisted--;
        }
    }

    scan->page_count = 0;
    while (scan->page_count < PAGE_ROWS && next_row(txn, is_first, &file)) {
        is_first = false;
        file.is_resolved = false;
        scan->page[scan->page_count++] = file;
    }
    scan_names(txn, scan);
    return 0;
}

/* ---- checking ---------------------------------------------------------------------------------------------------- */

static void schedule(struct unreadable *u) {
    const struct roster_params *params = &u->roster->params;
    if (u->pending == 0 && u->roster->state != ROSTER_STOPPED) {
        timer_start(params->timers, &u->timer, clock_now_ms(params->clock) + (u->resolved > 0 ? 0 : PAUSE_MS));
    }
}

static void file_checked(struct unreadable_file *file) {
    struct unreadable *u = file->owner;
    CHECK(u->pending > 0);
    if (file->has_chunk && !chunks_may_lack(u->roster->params.chunks, &file->chunk)) {
        file->is_resolved = true;
    }
    if (file->is_resolved) {
        u->resolved++;
    }
    u->pending--;
    schedule(u);
}

static void block_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct unreadable_file *file = ctx;
    const struct salvage_label label = label_of(file);
    (void)config;
    file->is_resolved = salvage_label_is_gone(&label, status, result, size);
    file_checked(file);
}

static void name_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct unreadable_file *file = ctx;
    struct chunk_ref *space = malloc(COMMAND_CHUNKS_MAX * sizeof(*space));
    struct name_row row;
    (void)config;
    int rc = ERR_UNAVAILABLE;
    if (status == 0 && space) {
        rc = machine_name_response(result, size, space, &row);
    }
    file->is_resolved =
        rc == ERR_NOT_FOUND || (rc == 0 && memcmp(row.version.bytes, file->key + PREFIX_SIZE, VERSION_SIZE) != 0);
    free(space);
    file_checked(file);
}

static void page_loaded(struct disk_op *op, int status) {
    struct unreadable *u = CONTAINER(op, struct unreadable, op);
    struct groups *groups = u->roster->params.groups;
    struct unreadable_scan *scan = u->scan;
    if (u->roster->state == ROSTER_STOPPED) {
        return;
    }

    u->name_count = status == 0 ? scan->name_count : 0;
    u->count = u->name_count > 0 ? scan->count : 0;
    u->unlisted = u->name_count > 0 ? scan->unlisted : 0;
    memcpy(u->names, scan->names, sizeof(u->names));
    if (u->count == 0) {
        free(u->scan);
        u->scan = NULL;
        return;
    }

    u->resolved = 0;
    u->pending = scan->page_count;
    for (uint32_t i = 0; i < scan->page_count; i++) {
        const struct salvage_label label = label_of(&scan->page[i]);
        struct query query;
        const bool is_block = salvage_label_query(&label, &query);
        if (!is_block) {
            query = (struct query){.kind = QUERY_NAME, .name = label.name};
        }
        scan->page[i].owner = u;
        groups_query(groups, groups_of(groups, name_position(&query.name)), &query, QUERY_TIMEOUT_MS,
                     is_block ? block_read : name_read, &scan->page[i]);
    }
    schedule(u);
}

static void load_page(struct timer *timer) {
    struct unreadable *u = CONTAINER(timer, struct unreadable, timer);
    if (!u->scan) {
        u->scan = calloc(1, sizeof(*u->scan));
    }
    if (!u->scan) {
        schedule(u);
        return;
    }

    u->op = (struct disk_op){.run = scan_run, .done = page_loaded};
    if (u->resolved > 0) {
        disk_write(u->roster->params.disk, DISK_META, &u->op);
    } else {
        disk_read(u->roster->params.disk, DISK_META, &u->op);
    }
}

void unreadable_start(struct roster *r) {
    struct unreadable *u = calloc(1, sizeof(*u));
    CHECK(u && !r->unreadable);
    *u = (struct unreadable){.roster = r, .timer.fire = load_page};
    r->unreadable = u;
    load_page(&u->timer);
}

void unreadable_free(struct unreadable *u) {
    if (u) {
        free(u->scan);
        free(u);
    }
}

uint64_t unreadable_count_unlisted(const struct roster *r) {
    return r->unreadable ? r->unreadable->unlisted : 0;
}

void unreadable_add_facts(const struct roster *r, struct facts *out) {
    const struct unreadable *u = r->unreadable;
    if (!u || u->count == 0) {
        return;
    }
    facts_add(out, &(struct fact){.kind = FACT_UNREADABLE_FILES, .node = r->swarm.self, .value = u->count});
    for (uint32_t i = 0; i < u->name_count; i++) {
        struct fact fact = u->names[i];
        fact.kind = FACT_UNREADABLE_FILE;
        fact.node = r->swarm.self;
        facts_add(out, &fact);
    }
}
