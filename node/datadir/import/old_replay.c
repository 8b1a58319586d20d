/* The part of 8c580d7's state machine that decides which content a name has. A logged command may have been refused
 * when it was applied, so the conditions, the aborted versions and the exactly-once records are all replayed. */
#include "node/datadir/import/old_replay_internal.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/store/repair/pages.h"

#define STAMP_SIZE 8
#define COMMAND_FIELDS_MAX 255

enum old_table { OLD_NAMES, OLD_OUTBOX, OLD_ABORTED, OLD_CLIENTS };
enum old_condition { OLD_IF_ANY, OLD_IF_ABSENT, OLD_IF_MATCH };

enum old_command_kind {
    OLD_NAME_PUT,
    OLD_NAME_REMOVE,
    OLD_REFERENCE_ADD,
    OLD_REFERENCE_DELETE,
    OLD_REFERENCE_CONFIRM,
    OLD_OUTBOX_DONE,
    OLD_VERSION_SETTLE
};

struct old_command {
    enum old_command_kind kind;
    uint64_t client, sequence, acknowledged_below;
    struct old_file file; /* commands other than a put set only the name, or the name and version */
    enum old_condition condition;
    uint8_t match[OLD_VERSION_SIZE];
};

/* A row that the replay has written or deleted. */
struct old_change {
    bool exists;
    uint64_t number;  /* of a name: the time of the put; of a client: acknowledged_below */
    struct slice put; /* of a name: the command, in the replica's log entry */
    UT_hash_handle hh;
    size_t key_size;
    uint8_t key[]; /* the table, then the row's key */
};

static const char *const table_names[] = {"names", "outbox", "aborted", "clients"};

static bool decode_command(struct slice bytes, struct old_command *out) {
    struct cbor_reader reader;
    *out = (struct old_command){0};
    cbor_reader_init(&reader, bytes.bytes, bytes.size);
    (void)cbor_get_array(&reader, COMMAND_FIELDS_MAX);
    out->kind = (enum old_command_kind)cbor_get_uint(&reader, OLD_VERSION_SETTLE);
    out->client = cbor_get_uint(&reader, UINT64_MAX);
    out->sequence = cbor_get_uint(&reader, UINT64_MAX);
    out->acknowledged_below = cbor_get_uint(&reader, UINT64_MAX);
    cbor_require(&reader, out->client == 0 || out->acknowledged_below <= out->sequence);
    if (out->kind >= OLD_REFERENCE_ADD && out->kind <= OLD_REFERENCE_CONFIRM) {
        return reader.error == 0; /* references do not affect names */
    }

    old_get_name(&reader, &out->file.name);
    if (out->kind != OLD_NAME_REMOVE) {
        cbor_get_fixed(&reader, out->file.version, sizeof(out->file.version));
    }
    if (out->kind == OLD_NAME_PUT) {
        out->file.size = cbor_get_uint(&reader, UINT64_MAX);
    }
    if (out->kind == OLD_NAME_PUT || out->kind == OLD_NAME_REMOVE) {
        out->condition = (enum old_condition)cbor_get_uint(&reader, OLD_IF_MATCH);
        cbor_get_fixed(&reader, out->match, sizeof(out->match));
    }
    if (out->kind == OLD_NAME_PUT) {
        old_get_content(&reader, &out->file);
    }
    return cbor_finish(&reader) == 0;
}

/* ---- rows, as changed so far ------------------------------------------------------------------------------------- */

static struct old_change *find_change(const struct old_replay *replay, enum old_table table, struct slice key) {
    uint8_t full[1 + TXN_KEY_MAX] = {(uint8_t)table};
    struct old_change *change;
    CHECK(key.size <= TXN_KEY_MAX);
    memcpy(full + 1, key.bytes, key.size);
    HASH_FIND(hh, replay->changes, full, 1 + key.size, change);
    return change;
}

static struct old_change *change_row(struct old_replay *replay, enum old_table table, const struct old_key *key,
                                     bool exists) {
    struct old_change *change = find_change(replay, table, old_key_slice(key));
    if (!change) {
        change = calloc(1, sizeof(*change) + 1 + key->size);
        CHECK(change);
        change->key[0] = (uint8_t)table;
        memcpy(change->key + 1, key->bytes, key->size);
        change->key_size = 1 + key->size;
        HASH_ADD_KEYPTR(hh, replay->changes, change->key, change->key_size, change);
    }
    change->exists = exists;
    return change;
}

static void file_of_change(const struct old_change *change, struct old_file *out) {
    struct old_command command;
    CHECK(decode_command(change->put, &command)); /* it was decoded when it was applied */
    *out = command.file;
    out->modified_ms = change->number;
}

static bool was_found(struct old_replay *replay, int rc) {
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        replay->corrupt = true;
    }
    return rc == 0;
}

static bool row_exists(struct old_replay *replay, enum old_table table, const struct old_key *key, struct buf *buffer) {
    const struct old_change *change = find_change(replay, table, old_key_slice(key));
    const char *file = replay->replica->node->meta_file;
    if (change) {
        return change->exists;
    }
    const int rc = old_table_get(file, table_names[table], old_key_slice(key), buffer);
    return was_found(replay, rc);
}

static bool current_file(struct old_replay *replay, const struct old_key *key, struct buf *buffer,
                         struct old_file *out) {
    const struct old_change *change = find_change(replay, OLD_NAMES, old_key_slice(key));
    if (!change) {
        const int rc = old_file_get(replay->replica->node->meta_file, old_key_slice(key), buffer, out);
        return was_found(replay, rc);
    }
    if (change->exists) {
        file_of_change(change, out);
    }
    return change->exists;
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static uint64_t acknowledged_below(struct old_replay *replay, const struct old_key *client, struct buf *buffer) {
    const struct old_change *change = find_change(replay, OLD_CLIENTS, old_key_slice(client));
    struct cbor_reader reader;
    if (change) {
        return change->number;
    }
    if (!row_exists(replay, OLD_CLIENTS, client, buffer)) {
        return 0;
    }
    cbor_reader_init(&reader, buffer->bytes, buffer->size);
    cbor_expect_array(&reader, 2);
    uint64_t below = cbor_get_uint(&reader, UINT64_MAX);
    if (reader.error != 0) {
        replay->corrupt = true;
    }
    return below;
}

/* Records the command's sequence number. Returns false for a retry, which must not be applied again. */
static bool record_sequence(struct old_replay *replay, const struct old_command *command, struct buf *buffer) {
    struct old_key client = {0};
    old_key_append_u64(&client, replay->first);
    old_key_append_u64(&client, command->client);
    struct old_key response = client;
    old_key_append_u64(&response, command->sequence);
    uint64_t below = acknowledged_below(replay, &client, buffer);
    if (command->sequence < below) {
        return false;
    }
    if (row_exists(replay, OLD_CLIENTS, &response, buffer)) {
        return false;
    }

    change_row(replay, OLD_CLIENTS, &response, true);
    struct old_change *change = change_row(replay, OLD_CLIENTS, &client, true);
    change->number = MAX(command->acknowledged_below, below);
    return true;
}

/* The key of a version in tables "outbox" and "aborted". */
static void version_key(const struct old_key *name, const uint8_t *version, struct old_key *out) {
    out->size = 0;
    old_key_append(out, name->bytes, OLD_POSITION_SIZE);
    old_key_append(out, version, OLD_VERSION_SIZE);
}

static bool has_version(const struct old_file *file, const uint8_t *version) {
    return file && memcmp(file->version, version, OLD_VERSION_SIZE) == 0;
}

/* `current` is NULL if the name does not exist. */
static bool takes_effect(struct old_replay *replay, const struct old_command *command, const struct old_key *version,
                         const struct old_file *current, struct buf *buffer) {
    if (command->kind != OLD_NAME_PUT && !current) {
        return false;
    }
    if (command->kind == OLD_NAME_PUT && has_version(current, command->file.version)) {
        return false;
    }

    if (command->kind == OLD_NAME_PUT && !command->file.is_inline) {
        if (row_exists(replay, OLD_ABORTED, version, buffer)) {
            return false;
        }
        if (row_exists(replay, OLD_OUTBOX, version, buffer)) {
            return false;
        }
    }
    if (command->condition == OLD_IF_ABSENT) {
        return !current;
    }
    return command->condition == OLD_IF_ANY || has_version(current, command->match);
}

static void apply_command(struct old_replay *replay, struct slice bytes, uint64_t stamp_ms, struct buf *buffer) {
    struct old_command command;
    struct old_key name, version;
    struct old_file file;
    if (!decode_command(bytes, &command)) {
        return; /* every replica refused it */
    }
    old_name_key(&command.file.name, &name);
    bool has_name = command.file.name.key[0] != '\0';
    bool in_arc = get_u64(name.bytes) >= replay->first && get_u64(name.bytes) <= replay->last;
    if (has_name && !in_arc) {
        return;
    }

    bool is_retry = false;
    if (command.client != 0) {
        is_retry = !record_sequence(replay, &command, buffer);
    }
    if (is_retry || !has_name) {
        return;
    }
    version_key(&name, command.file.version, &version);
    if (command.kind == OLD_OUTBOX_DONE) {
        change_row(replay, OLD_OUTBOX, &version, false);
        return;
    }

    const struct old_file *current = NULL;
    if (current_file(replay, &name, buffer, &file)) {
        current = &file;
    }
    if (command.kind == OLD_VERSION_SETTLE) {
        if (!has_version(current, command.file.version)) {
            change_row(replay, OLD_ABORTED, &version, true);
        }
    } else if (takes_effect(replay, &command, &version, current, buffer)) {
        if (current && !current->is_inline) {
            version_key(&name, current->version, &version);
            change_row(replay, OLD_OUTBOX, &version, true);
        }
        struct old_change *change = change_row(replay, OLD_NAMES, &name, command.kind == OLD_NAME_PUT);
        change->put = bytes;
        change->number = stamp_ms;
    }
}

void old_replay_init(struct old_replay *replay, const struct old_replica *replica) {
    uint64_t stamp_ms = replica->stamp_ms;
    struct buf buffer;
    CHECK(replica->group > 0);

    *replay = (struct old_replay){.replica = replica};
    ring_arc_range(replica->group - 1, replica->node->bits, &replay->first, &replay->last);
    buf_init(&buffer, TXN_VALUE_MAX);
    for (uint64_t index = replica->applied_index + 1; index <= replica->last_index; index++) {
        const struct old_entry *entry = old_replica_entry(replica, index);
        CHECK(entry);
        if (entry->kind == OLD_ENTRY_COMMAND && entry->data.size >= STAMP_SIZE) {
            if (get_u64(entry->data.bytes) > stamp_ms) {
                stamp_ms = get_u64(entry->data.bytes);
            }
            apply_command(replay, (struct slice){entry->data.bytes + STAMP_SIZE, entry->data.size - STAMP_SIZE},
                          stamp_ms, &buffer);
        }
    }
    buf_release(&buffer);
}

void old_replay_release(struct old_replay *replay) {
    struct old_change *change = replay->changes;
    HASH_CLEAR(hh, replay->changes);
    while (change) {
        struct old_change *next = change->hh.next;
        free(change);
        change = next;
    }
    *replay = (struct old_replay){0};
}

/* ---- the result -------------------------------------------------------------------------------------------------- */

struct name_scan {
    const struct old_replay *replay;
    old_replay_file_cb *found;
    void *ctx;
    struct buf buffer;
    int stopped; /* the callback's result */
    bool corrupt;
};

static int name_row_found(void *ctx, const struct pages_row *row) {
    struct name_scan *scan = ctx;
    struct old_file file;
    if (find_change(scan->replay, OLD_NAMES, row->key)) {
        return 0;
    }
    if (old_file_load(scan->replay->replica->node->meta_file, row->key, row->stored, &scan->buffer, &file) != 0) {
        scan->corrupt = true;
        return 0;
    }
    scan->stopped = scan->found(scan->ctx, &file, true);
    return scan->stopped;
}

int old_replay_each_file(const struct old_replay *replay, old_replay_file_cb *found, void *ctx) {
    uint8_t first[OLD_POSITION_SIZE], last[OLD_POSITION_SIZE];
    const struct pages_range range = {table_names[OLD_NAMES], {first, sizeof(first)}, {last, sizeof(last)}};
    struct name_scan scan = {.replay = replay, .found = found, .ctx = ctx};
    put_u64(first, replay->first);
    put_u64(last, replay->last);
    buf_init(&scan.buffer, TXN_VALUE_MAX);
    int rc = pages_scan(replay->replica->node->meta_file, &range, name_row_found, &scan);
    buf_release(&scan.buffer);
    for (const struct old_change *change = replay->changes; change && !scan.stopped; change = change->hh.next) {
        struct old_file file;
        if (change->key[0] == OLD_NAMES && change->exists) {
            file_of_change(change, &file);
            scan.stopped = found(ctx, &file, false);
        }
    }

    if (scan.stopped) {
        return scan.stopped;
    }
    if (rc != 0 || scan.corrupt) {
        return ERR_CORRUPT;
    }
    return 0;
}

bool old_replay_has(const struct old_replay *replay, struct slice name_key) {
    const struct old_change *change = find_change(replay, OLD_NAMES, name_key);
    struct buf buffer;
    if (change) {
        return change->exists;
    }
    buf_init(&buffer, TXN_VALUE_MAX);
    int rc = old_table_get(replay->replica->node->meta_file, table_names[OLD_NAMES], name_key, &buffer);
    buf_release(&buffer);
    return rc == 0;
}
