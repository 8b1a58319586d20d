/* Reads one data directory of the old format: its swarm, its members, and the state and log of each replica. */
#include "node/datadir/import/old_node_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/repair/pages.h"
#include "node/system/system.h"

#define GROUP_KEY_SIZE 4
#define MEMBER_KEY_SIZE 5 /* 'm' and the node number */
#define MEMBER_FIELDS 8
#define MEMBER_KEY_BYTES 32
#define MEMBER_STATE_GONE 4
#define MEMBER_COUNT_MAX 65536
#define CONFIG_BYTES_MAX 4096
#define BITS_MAX 20
#define CHECKPOINT_SIZE 24
#define SEGMENT_SHARE 64 /* a journal segment is this fraction of the node's capacity, within the following limits */
#define SEGMENT_BYTES_MIN ((uint64_t)256 << 10)
#define SEGMENT_BYTES_MAX ((uint64_t)8 << 20)
#define APPLIED_FIELDS 6
#define HARD_FIELDS 8
#define SWARM_FIELDS 5

static struct old_replica *find_replica(const struct old_node *node, uint32_t group) {
    struct old_replica *replica;
    HASH_FIND(hh, node->replicas, &group, sizeof(group), replica);
    return replica;
}

static struct old_replica *replica_of_key(struct old_node *node, struct slice key) {
    if (key.size != GROUP_KEY_SIZE) {
        return NULL;
    }
    struct old_replica *replica = find_replica(node, get_u32(key.bytes));
    if (!replica) {
        replica = calloc(1, sizeof(*replica));
        CHECK(replica);
        replica->group = get_u32(key.bytes);
        replica->node = node;
        HASH_ADD(hh, node->replicas, group, sizeof(replica->group), replica);
    }
    return replica;
}

static bool key_is(struct slice key, const char *text) {
    return old_slices_equal(key, (struct slice){(const uint8_t *)text, strlen(text)});
}

/* ---- rows -------------------------------------------------------------------------------------------------------- */

/* The last two fields of a row: the configuration's index, and the configuration, which may be empty. */
static void get_config(struct cbor_reader *reader, struct old_config *out) {
    struct slice bytes = {0};
    (void)cbor_get_uint(reader, UINT64_MAX);
    bytes.bytes = cbor_get_bytes(reader, CONFIG_BYTES_MAX, &bytes.size);
    out->count = 0;
    if (!reader->error && bytes.size > 0) {
        cbor_require(reader, old_config_decode(bytes, out) == 0);
    }
}

static int applied_row_found(void *ctx, const struct pages_row *row) {
    struct old_node *node = ctx;
    struct old_replica *replica = replica_of_key(node, row->key);
    struct cbor_reader reader;
    if (!replica) {
        node->state_corrupt = true;
        return 0;
    }

    cbor_reader_init(&reader, row->stored.bytes, row->stored.size);
    cbor_expect_array(&reader, APPLIED_FIELDS);
    replica->state_id = cbor_get_uint(&reader, UINT64_MAX);
    replica->applied_index = cbor_get_uint(&reader, INT64_MAX);
    replica->applied_term = cbor_get_uint(&reader, UINT64_MAX);
    replica->stamp_ms = cbor_get_uint(&reader, UINT64_MAX);
    get_config(&reader, &replica->config);
    if (cbor_finish(&reader) != 0) {
        replica->state_id = replica->applied_index = replica->applied_term = 0;
        node->state_corrupt = true;
    }
    return 0;
}

static bool read_hard_row(struct old_replica *replica, struct cbor_reader *reader) {
    struct old_config config;
    cbor_expect_array(reader, HARD_FIELDS);
    replica->id = cbor_get_uint(reader, UINT64_MAX);
    for (int skipped = 0; skipped < 3; skipped++) {
        (void)cbor_get_uint(reader, UINT64_MAX); /* tombstone, term and vote */
    }
    replica->base_index = cbor_get_uint(reader, UINT64_MAX);
    replica->base_term = cbor_get_uint(reader, UINT64_MAX);
    get_config(reader, &config);
    return cbor_finish(reader) == 0;
}

static bool read_swarm_row(struct old_node *node, struct cbor_reader *reader) {
    cbor_expect_array(reader, SWARM_FIELDS);
    cbor_require(reader, cbor_get_uint(reader, UINT64_MAX) == 1); /* the format of this row */
    cbor_get_fixed(reader, node->swarm, sizeof(node->swarm));
    node->bits = (unsigned)cbor_get_uint(reader, BITS_MAX);
    (void)cbor_get_uint(reader, UINT64_MAX); /* the number of replicas */
    uint32_t number = (uint32_t)cbor_get_uint(reader, UINT32_MAX);
    if (cbor_finish(reader) != 0) {
        number = 0;
    }
    node->number = number;
    return node->number != 0;
}

/* No file depends on a member, so an invalid row is ignored. A later row of a member follows its earlier ones. */
static void read_member_row(struct old_node *node, struct cbor_reader *reader) {
    struct old_member member = {0};
    uint8_t key[MEMBER_KEY_BYTES];
    size_t size = 0;
    cbor_expect_array(reader, MEMBER_FIELDS);
    member.node = (uint32_t)cbor_get_uint(reader, UINT32_MAX);
    cbor_get_fixed(reader, key, sizeof(key)); /* the signing key */
    cbor_get_fixed(reader, key, sizeof(key)); /* the encryption key */
    member.removed = cbor_get_uint(reader, UINT64_MAX) == MEMBER_STATE_GONE;
    member.capacity = cbor_get_uint(reader, UINT64_MAX);
    member.epoch = cbor_get_uint(reader, UINT64_MAX);
    const char *address = cbor_get_text(reader, sizeof(member.address) - 1, &size);
    if (reader->error || node->member_count == MEMBER_COUNT_MAX) {
        return;
    }

    snprintf(member.address, sizeof(member.address), "%.*s", (int)size, address);
    node->members = reallocarray(node->members, node->member_count + 1, sizeof(member));
    CHECK(node->members);
    node->members[node->member_count++] = member;
}

static void log_row_found(void *ctx, enum old_log_table table, struct slice key, struct slice value) {
    struct old_node *node = ctx;
    struct cbor_reader reader;
    cbor_reader_init(&reader, value.bytes, value.size);
    if (table == OLD_TABLE_HARD) {
        struct old_replica *replica = replica_of_key(node, key);
        if (!replica) {
            node->log_corrupt = true;
            return;
        }
        if (!read_hard_row(replica, &reader)) {
            node->log_corrupt = true;
        }
    } else if (key_is(key, "swarm")) {
        if (!read_swarm_row(node, &reader)) {
            node->log_corrupt = true;
        }
    } else if (key.size == MEMBER_KEY_SIZE && key.bytes[0] == 'm') {
        read_member_row(node, &reader);
    }
}

static int stored_log_row_found(void *ctx, const struct pages_row *row) {
    log_row_found(ctx, key_is(row->table, "hard") ? OLD_TABLE_HARD : OLD_TABLE_LOCAL, row->key, row->stored);
    return 0;
}

static int checkpoint_found(void *ctx, const struct pages_row *row) {
    const uint8_t *p = row->stored.bytes;
    if (!key_is(row->key, "wal") || row->stored.size != CHECKPOINT_SIZE) {
        return ERR_CORRUPT;
    }
    *(struct old_checkpoint *)ctx = (struct old_checkpoint){get_u64(p), get_u64(p + 8), get_u64(p + 16)};
    return 0;
}

/* ---- entries ----------------------------------------------------------------------------------------------------- */

static struct old_log_entry *find_entry(const struct old_replica *replica, uint64_t index) {
    struct old_log_entry *found;
    HASH_FIND(hh, replica->entries, &index, sizeof(index), found);
    return found;
}

const struct old_entry *old_replica_entry(const struct old_replica *replica, uint64_t index) {
    const struct old_log_entry *found = find_entry(replica, index);
    return found ? &found->entry : NULL;
}

static void drop_entries(struct old_replica *replica, uint64_t from_index) {
    struct old_log_entry *logged = replica->entries;
    HASH_CLEAR(hh, replica->entries);
    while (logged) {
        struct old_log_entry *next = logged->hh.next;
        if (logged->entry.index < from_index) {
            HASH_ADD(hh, replica->entries, entry.index, sizeof(logged->entry.index), logged);
        } else {
            free(logged);
        }
        logged = next;
    }
}

static void log_truncated(void *ctx, uint32_t group, uint64_t id, uint64_t index) {
    struct old_replica *replica = find_replica(ctx, group);
    if (replica && replica->id == id) {
        drop_entries(replica, index);
    }
}

/* The journal rewrites old entries at its end, so they arrive in any order and may arrive twice. */
static void entry_found(void *ctx, uint32_t group, uint64_t id, const struct old_entry *entry) {
    struct old_replica *replica = find_replica(ctx, group);
    if (!replica || replica->id != id) {
        return;
    }
    if (entry->index <= replica->base_index || entry->index < replica->applied_index) {
        return;
    }
    struct old_log_entry *logged = malloc(sizeof(*logged) + entry->data.size);
    struct old_log_entry *replaced;
    CHECK(logged);
    logged->entry = *entry;
    memcpy(logged->bytes, entry->data.bytes, entry->data.size);
    logged->entry.data.bytes = logged->bytes;
    HASH_REPLACE(hh, replica->entries, entry.index, sizeof(logged->entry.index), logged, replaced);
    free(replaced);
}

/* ---- replicas ---------------------------------------------------------------------------------------------------- */

/* False after a crash between installing a snapshot and restarting the log: the entries are from before it. */
static bool log_leads_to_state(const struct old_replica *replica) {
    const struct old_entry *applied = old_replica_entry(replica, replica->applied_index);
    if (replica->applied_index == replica->base_index) {
        return replica->applied_term == replica->base_term;
    }
    return applied && applied->term == replica->applied_term;
}

static void find_log_end(struct old_replica *replica) {
    const struct old_entry *entry;
    while ((entry = old_replica_entry(replica, replica->last_index + 1))) {
        if (entry->kind == OLD_ENTRY_CONFIG && old_config_decode(entry->data, &replica->config) != 0) {
            break;
        }
        replica->last_index = entry->index;
        replica->last_term = entry->term;
    }
    for (const struct old_log_entry *logged = replica->entries; logged; logged = logged->hh.next) {
        if (logged->entry.index > replica->last_index) {
            replica->log_intact = false; /* The log has a gap. */
        }
    }
}

/* The log and the state become durable at different times. A state whose replica id differs from the log's is left
 * from a removed replica, unless corruption explains the difference. */
static void resolve_replica(const struct old_node *node, struct old_replica *replica) {
    bool has_state = replica->applied_index > 0;
    bool consistent = has_state && replica->id == replica->state_id;
    bool lost_hard_row = has_state && replica->id == 0 && node->log_corrupt;
    bool lost_applied_row = replica->state_id == 0 && replica->id != 0 && replica->base_index > 0;
    replica->usable = consistent || lost_hard_row || lost_applied_row;
    replica->log_intact = consistent && !node->log_corrupt && replica->applied_index >= replica->base_index;
    replica->last_index = replica->applied_index;
    replica->last_term = replica->applied_term;
    if (consistent && log_leads_to_state(replica)) {
        find_log_end(replica);
    }
}

const struct old_replica *old_node_replica(const struct old_node *node, uint32_t group) {
    if (node->number == 0) {
        return NULL;
    }
    const struct old_replica *replica = find_replica(node, group);
    if (!replica || !replica->usable) {
        return NULL;
    }
    return replica;
}

/* ---- the directory ----------------------------------------------------------------------------------------------- */

static bool join_path(const char *dir, const char *name, char out[PATH_MAX]) {
    return (size_t)snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static bool scan_table(const char *file, const char *table, pages_row_cb *row, void *ctx) {
    return pages_scan(file, &(const struct pages_range){.table = table}, row, ctx) == 0;
}

/* The size at which the node allocated its segment files. */
static uint64_t segment_bytes(const struct old_node *node) {
    uint64_t bytes = SEGMENT_BYTES_MAX;
    for (size_t i = 0; i < node->member_count; i++) {
        if (node->members[i].node == node->number) {
            bytes = node->members[i].capacity / SEGMENT_SHARE;
        }
    }
    if (bytes < SEGMENT_BYTES_MIN) {
        return SEGMENT_BYTES_MIN;
    }
    if (bytes > SEGMENT_BYTES_MAX) {
        return SEGMENT_BYTES_MAX;
    }
    return bytes;
}

static void read_log(struct old_node *node, const char *dir, const char *file) {
    const struct old_journal_visitor visitor = {log_row_found, log_truncated, entry_found, node};
    struct old_checkpoint checkpoint = {0};
    uint64_t filled_bytes;
    const bool has_checkpoint = scan_table(file, "log", checkpoint_found, &checkpoint);
    const bool has_local = scan_table(file, "local", stored_log_row_found, node);
    const bool has_hard = scan_table(file, "hard", stored_log_row_found, node);
    const bool has_journal = old_journal_read(dir, &checkpoint, &visitor, &filled_bytes);
    if (!has_checkpoint || !has_local || !has_hard || !has_journal) {
        node->log_corrupt = true;
    }

    /* A file that is full but smaller than it was allocated has been truncated, and may have lost records. */
    if (filled_bytes > 0 && filled_bytes < segment_bytes(node)) {
        node->log_corrupt = true;
    }
}

/* A shared lock needs no write access, and works on a read-only mount. A copy may lack the lock file. */
static int lock_directory(struct old_node *node, const char *file) {
    node->lock_fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (node->lock_fd < 0) {
        return 0;
    }
    if (flock(node->lock_fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return ERR_IN_USE;
    }
    return 0;
}

int old_node_open(struct old_node *node, const char *path) {
    char lock_file[PATH_MAX], log_dir[PATH_MAX], log_file[PATH_MAX];
    *node = (struct old_node){.path = path, .lock_fd = -1};
    if (!join_path(path, "chunks/data.mdb", node->chunks_file) || !join_path(path, "meta/data.mdb", node->meta_file) ||
        !join_path(path, "log/data.mdb", log_file) || !join_path(path, "log", log_dir) ||
        !join_path(path, "lock", lock_file)) {
        return ERR_TOO_LARGE;
    }

    TRY(lock_directory(node, lock_file));
    bool intact = scan_table(node->meta_file, "applied", applied_row_found, node);
    if (!intact) {
        node->state_corrupt = true;
    }
    read_log(node, log_dir, log_file);
    for (struct old_replica *replica = node->replicas; replica; replica = replica->hh.next) {
        resolve_replica(node, replica);
    }
    return 0;
}

void old_node_close(struct old_node *node) {
    struct old_replica *replica = node->replicas;
    HASH_CLEAR(hh, node->replicas);
    while (replica) {
        struct old_replica *next = replica->hh.next;
        drop_entries(replica, 0);
        free(replica);
        replica = next;
    }
    free(node->members);
    sys_close(node->lock_fd);
}
