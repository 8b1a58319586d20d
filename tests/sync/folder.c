/* The functions of libshoal that a sync calls, on one plain bucket without old versions. A request takes effect when it
 * is made. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/lib/shoal_storage.h"
#include "cli/bucket/keys.h"
#include "cli/term/connect.h"
#include "cli/term/name_args.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/copy/folder.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/chunk_header.h"
#include "node/base/time_units.h"
#include "tests/sync/model.h"

#define RECORD_MAX 64
#define VERSIONS_MAX 65536
#define CONTENT_BYTES_MAX (64 << 20) /* of one seed */

struct object {
    char name[MODEL_PATH_SIZE];
    uint64_t version, stored_ms, size, mtime_ns;
    uint32_t mode, record_size;
    uint8_t *bytes; /* in `contents` */
    uint8_t record[RECORD_MAX];
    struct digest digest;
};

struct bucket {
    struct object objects[MODEL_FILES_MAX];
    size_t count;
    uint64_t bookmark; /* the last one that it has issued */
};

struct shoal_op {
    int status;
    struct object *objects;
    size_t count, taken;
    size_t end, had;      /* of a get; the bytes that its caller has passed to it */
    bool has_wrong_start; /* those differ from the file */
    size_t breaks_at;
    struct shoal_chunk chunk;
    struct shoal_change_options put_options;
    struct shoal_file file;
    struct shoal_loss loss;
    struct shoal_loss_page loss_page;
    struct shoal_bookmark_check bookmark;
    struct shoal_changed_page changes;
};

bool folder_is_full, folder_is_unreachable, folder_breaks_next_get;
uint64_t folder_bytes_read, folder_resumed_gets;
enum file_kind folder_files;
static const uint8_t *versions[VERSIONS_MAX];
static uint8_t contents[CONTENT_BYTES_MAX];
static size_t contents_size;
static struct bucket now, snapshot;
static uint64_t last_number, loss_ms;         /* of versions and bookmarks; of the pending loss, or 0 */
static uint64_t forgotten_from, forgotten_to; /* the bookmarks that a rollback has undone */
static uint64_t accepted_ms, era, connections;
static uint8_t swarm;

/* ---- the bucket -------------------------------------------------------------------------------------------------- */

static struct object *find(const char *name) {
    for (struct object *o = now.objects; o < now.objects + now.count; o++) {
        if (strcmp(o->name, name) == 0) {
            return o;
        }
    }
    return NULL;
}

static void drop(struct object *o) {
    *o = now.objects[--now.count];
}

static struct object *store(struct object o) {
    struct object *place = find(o.name);
    CHECK(now.count < MODEL_FILES_MAX);
    place = place ? place : &now.objects[now.count++];
    o.version = ++last_number;
    CHECK(o.version < VERSIONS_MAX);
    versions[o.version] = o.bytes;
    o.stored_ms = model_now_ns / NS_PER_MS;
    digest_bytes(o.bytes, o.size, &o.digest);
    *place = o;
    return place;
}

static struct shoal_attributes attributes_of(const struct object *o) {
    return (struct shoal_attributes){
        .mode = o->mode, .mtime_ns = o->mtime_ns, .user = o->record, .user_size = o->record_size};
}

static struct object object_of(const char *name, const struct shoal_attributes *attributes, size_t size) {
    struct object o = {.size = size, .mode = attributes->mode, .mtime_ns = attributes->mtime_ns};
    CHECK(contents_size + size <= sizeof(contents));
    CHECK(attributes->user_size <= RECORD_MAX && strlen(name) < sizeof(o.name));
    o.bytes = contents + contents_size;
    contents_size += size;
    memcpy(o.name, name, strlen(name));
    o.record_size = (uint32_t)attributes->user_size;
    if (o.record_size > 0) {
        memcpy(o.record, attributes->user, o.record_size);
    }
    return o;
}

/* Returns false for a directory. */
static bool describe(const struct object *o, struct model_file *out) {
    const struct shoal_attributes attributes = attributes_of(o);
    struct file_metadata metadata = {0};
    metadata_decode(&attributes, &metadata);
    *out = (struct model_file){.content = model_content(o->bytes, o->size),
                               .size = o->size,
                               .mtime_ns = o->mtime_ns,
                               .mode = o->mode & ALLPERMS,
                               .owner = metadata.uid,
                               .is_durable = true};
    metadata_release(&metadata);
    (void)snprintf(out->path, sizeof(out->path), "%s", o->name + strlen(MODEL_FOLDER));
    return o->name[strlen(o->name) - 1] != '/';
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static int begin(void) {
    return model_call(CALL_OF_FOLDER) && !folder_is_unreachable ? 0 : SHOAL_ERR_UNAVAILABLE;
}

static struct shoal_op *respond(int status, const struct object *objects, size_t count) {
    struct shoal_op *op = calloc(1, sizeof(*op) + count * sizeof(*objects));
    CHECK(op);
    *op = (struct shoal_op){.status = status, .objects = (struct object *)(op + 1), .count = status ? 0 : count};
    if (op->count > 0) {
        memcpy(op->objects, objects, count * sizeof(*objects));
    }
    return op;
}

static bool has_version(const struct object *o, const struct shoal_version *version) {
    const uint64_t number = version ? get_u64(version->bytes) : 0;
    return number == 0 || (o && o->version == number);
}

static const struct shoal_file *file_of(struct shoal_op *op, const struct object *o) {
    op->file = (struct shoal_file){
        .name = o->name, .size = o->size, .modified_ms = o->stored_ms, .attributes = attributes_of(o)};
    op->file.composed = folder_files == FILES_COMPOSED || folder_files == FILES_UNVERIFIABLE;
    op->file.is_sealed = folder_files == FILES_ENCRYPTED;
    put_u64(op->file.version.bytes, o->version);
    memcpy(op->file.digest.bytes, o->digest.bytes, sizeof(o->digest.bytes));
    return &op->file;
}

REPLACE(struct shoal_op *, shoal_list, struct shoal *s, const char *prefix, const struct shoal_list_options *options) {
    struct shoal_op *op = respond(begin(), now.objects, MODEL_FILES_MAX);
    op->count = 0;
    folder_breaks_next_get = false;
    for (size_t i = 0; op->status == 0 && i < now.count; i++) {
        if (strncmp(now.objects[i].name, prefix, strlen(prefix)) == 0) {
            op->objects[op->count++] = now.objects[i];
        }
    }
    return op;
}

/* A listing may fail after any name. */
REPLACE(int, shoal_file_next, struct shoal_op *op, const struct shoal_file **ret_file) {
    op->status = op->status ? op->status : begin();
    if (op->status || op->taken == op->count) {
        return op->status ? op->status : SHOAL_DONE;
    }
    *ret_file = file_of(op, &op->objects[op->taken++]);
    return 0;
}

REPLACE(struct shoal_op *, shoal_stat, struct shoal *s, const char *name, const struct shoal_version *version) {
    const int status = begin();
    const struct object *o = find(name);
    return respond(status ? status : o && has_version(o, version) ? 0 : SHOAL_ERR_NOT_FOUND, o, 1);
}

REPLACE(struct shoal_op *, shoal_get, struct shoal *s, const char *name, const struct shoal_get_options *options) {
    const bool breaks = folder_breaks_next_get;
    folder_breaks_next_get = false;
    struct shoal_op *op = __wrap_shoal_stat(s, name, &options->version);
    if (op->status == 0) {
        op->taken = options->offset;
        op->end = options->length > 0 ? options->offset + options->length : op->objects->size;
        op->had = options->resume ? 0 : options->offset;
        CHECK(op->taken <= op->end && op->end <= op->objects->size);
        folder_resumed_gets += options->offset > 0;
        op->breaks_at = breaks ? (op->taken + op->end) / 2 : SIZE_MAX;
    }
    return op;
}

REPLACE(int, shoal_get_have, struct shoal_op *op, const void *bytes, size_t size) {
    CHECK(op->had + size <= op->taken);
    op->has_wrong_start |= memcmp(bytes, op->objects->bytes + op->had, size) != 0 && !op->file.composed;
    op->had += size;
    return 0;
}

REPLACE(struct shoal_op *, shoal_chunk_list, struct shoal *s, const char *name, const struct shoal_version *version,
        uint64_t offset) {
    CHECK(folder_files != FILES_ENCRYPTED);
    struct shoal_op *op = __wrap_shoal_stat(s, name, version);
    op->status = folder_files == FILES_UNVERIFIABLE ? SHOAL_ERR_NOT_FOUND : op->status;
    op->taken = offset;
    return op;
}

REPLACE(int, shoal_chunk_next, struct shoal_op *op, const struct shoal_chunk **ret_chunk) {
    uint8_t stored[CHUNK_HEADER_SIZE + MODEL_CHUNK_SIZE];
    struct digest digest;
    if (op->status || op->taken == op->objects->size) {
        return op->status ? op->status : SHOAL_DONE;
    }
    const size_t full_size = MIN((op->objects->size + 1) / 2, MODEL_CHUNK_SIZE);
    op->chunk = (struct shoal_chunk){.offset = op->taken, .size = MIN(op->objects->size - op->taken, full_size)};
    chunk_header_encode(stored, 0, op->chunk.size);
    memcpy(stored + CHUNK_HEADER_SIZE, op->objects->bytes + op->taken, op->chunk.size);
    digest_of(stored, CHUNK_HEADER_SIZE + op->chunk.size, &digest);
    memcpy(op->chunk.digest.bytes, digest.bytes, sizeof(digest.bytes));
    op->taken += op->chunk.size;
    *ret_chunk = &op->chunk;
    return 0;
}

REPLACE(int, shoal_file_info, struct shoal_op *op, const struct shoal_file **ret_file) {
    *ret_file = op->status ? NULL : file_of(op, op->objects);
    return op->status;
}

REPLACE(int, shoal_read, struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    op->status = op->status ? op->status : begin();
    TRY(op->status);
    CHECK(op->had == op->taken);
    if (op->taken == op->end) {
        return op->has_wrong_start ? SHOAL_ERR_CORRUPT : SHOAL_DONE;
    }
    if (op->taken == op->breaks_at) {
        return op->status = SHOAL_ERR_UNAVAILABLE;
    }
    *ret_bytes = op->objects->bytes + op->taken;
    *ret_size = 1 + model_draw(MIN(op->end, op->breaks_at) - op->taken);
    op->had = op->taken += *ret_size;
    folder_bytes_read += strstr(op->objects->name, TWO_WAY_HOME) ? 0 : *ret_size; /* of the files of users */
    return 0;
}

static struct shoal_op *put(struct object o, const struct shoal_change_options *options) {
    const int status = begin();
    const struct object *old = find(o.name);
    struct model_file before, after;
    if (status || folder_is_full) {
        return respond(status ? status : SHOAL_ERR_NO_SPACE, NULL, 0);
    }
    if ((options->if_absent && old) || !has_version(old, &options->if_version)) {
        return respond(SHOAL_ERR_PRECONDITION, NULL, 0);
    }
    if (describe(&o, &after)) {
        if (old && describe(old, &before)) {
            oracle_destroy(&folder_side, &before, &after);
        }
        oracle_write(&folder_side, &after);
    }
    const struct object *stored = store(o);
    return respond(model_loses_reply() ? SHOAL_ERR_UNAVAILABLE : 0, stored, 1);
}

REPLACE(struct shoal_op *, shoal_put_bytes, struct shoal *s, const char *name, const void *bytes, size_t size,
        const struct shoal_change_options *options) {
    struct object o = object_of(name, &options->attributes, size);
    memcpy(o.bytes, bytes, size);
    return put(o, options);
}

REPLACE(struct shoal_op *, shoal_put, struct shoal *s, const char *name, const struct shoal_change_options *options) {
    const struct object o = object_of(name, &options->attributes, MODEL_SIZE_MAX);
    struct shoal_op *op = respond(0, &o, 1);
    op->objects->size = 0;
    op->put_options = *options;
    return op;
}

REPLACE(int, shoal_write, struct shoal_op *op, const void *bytes, size_t size, size_t *ret_taken) {
    CHECK(op->objects->size + size <= MODEL_SIZE_MAX);
    memcpy(op->objects->bytes + op->objects->size, bytes, size);
    op->objects->size += size;
    return 0;
}

REPLACE(int, shoal_write_end, struct shoal_op *op) {
    struct shoal_op *result = put(*op->objects, &op->put_options);
    op->status = result->status;
    op->objects->version = last_number;
    free(result);
    return 0;
}

REPLACE(struct shoal_op *, shoal_remove, struct shoal *s, const char *name,
        const struct shoal_change_options *options) {
    const int status = begin();
    struct object *o = find(name);
    struct model_file file;
    if (status || !o || !has_version(o, &options->if_version)) {
        return respond(status ? status : o ? SHOAL_ERR_PRECONDITION : SHOAL_ERR_NOT_FOUND, NULL, 0);
    }
    if (describe(o, &file)) {
        oracle_destroy(&folder_side, &file, NULL);
    }
    drop(o);
    return respond(model_loses_reply() ? SHOAL_ERR_UNAVAILABLE : 0, NULL, 0);
}

/* ---- the record of loss ------------------------------------------------------------------------------------------ */

REPLACE(struct shoal_op *, shoal_losses, struct shoal *s, const char *bucket, int last_kind,
        const struct shoal_loss_cursor *cursor) {
    struct shoal_op *op = respond(begin(), NULL, 0);
    op->loss = (struct shoal_loss){.cause = SHOAL_LOSS_BY_ROLLBACK, .time_ms = loss_ms};
    return op;
}

REPLACE(struct shoal_op *, shoal_losses_accepted, struct shoal *s, const char *bucket) {
    struct shoal_op *op = respond(begin(), NULL, 0);
    op->loss = (struct shoal_loss){.cause = SHOAL_LOSS_BY_ROLLBACK, .time_ms = accepted_ms};
    return op;
}

REPLACE(int, shoal_loss_next, struct shoal_op *op, const struct shoal_loss **ret_loss) {
    *ret_loss = &op->loss;
    return op->loss.time_ms != 0 && op->taken++ == 0 ? 0 : SHOAL_DONE;
}

REPLACE(struct shoal_op *, shoal_bookmark, struct shoal *s, const char *bucket,
        const struct shoal_bookmark_token *token, int action) {
    struct shoal_op *op = respond(begin(), NULL, 0);
    const uint64_t number = get_u64(token->bytes);
    op->bookmark.is_rolled_back = number > forgotten_from && number <= forgotten_to;
    if (op->status == 0) {
        loss_ms = op->bookmark.is_rolled_back ? model_now_ns / NS_PER_MS : loss_ms;
        now.bookmark = ++last_number;
        put_u64(op->bookmark.token.bytes, now.bookmark);
        op->status = model_loses_reply() ? SHOAL_ERR_UNAVAILABLE : 0;
    }
    if (op->status != 0) {
        oracle_bookmark_failed();
    }
    return op;
}

REPLACE(int, shoal_swarm_id, struct shoal *s, struct shoal_digest *out) {
    const int status = begin();
    memset(out, swarm, sizeof(*out));
    return status;
}

REPLACE(struct shoal_op *, shoal_changed_since, struct shoal *s, const char *folder,
        const struct shoal_cursor *cursor) {
    struct shoal_op *op = respond(begin(), NULL, 0);
    op->changes.is_replaced = get_u64(cursor->bytes) != 0 && get_u64(cursor->bytes) != era;
    put_u64(op->changes.cursor.bytes, era);
    return op;
}

REPLACE(int, shoal_finish, struct shoal_op *op) {
    const int status = op->status;
    free(op);
    return status;
}

REPLACE(int, cli_connect, const struct cli_args *args, const struct cli_connect_params *params, int interrupt_fd,
        struct shoal **ret_handle) {
    *ret_handle = begin() == 0 ? (struct shoal *)&now : NULL;
    return *ret_handle ? CLI_DONE : cli_exit_of(SHOAL_ERR_UNAVAILABLE);
}

/* clang-format off */
REPLACE(int, shoal_losses_result, struct shoal_op *op, const struct shoal_loss_page **ret) { *ret = &op->loss_page; return op->status; }
REPLACE(int, shoal_bookmark_result, struct shoal_op *op, const struct shoal_bookmark_check **ret) { *ret = &op->bookmark; return op->status; }
REPLACE(int, shoal_changed_result, struct shoal_op *op, const struct shoal_changed_page **ret) { *ret = &op->changes; return op->status; }
REPLACE(struct shoal_op *, shoal_bucket_list, struct shoal *s, const char *name) { return respond(SHOAL_ERR_DENIED, NULL, 0); }
REPLACE(int, shoal_bucket_next, struct shoal_op *op, const struct shoal_bucket **ret) { return op->status; }
REPLACE(bool, shoal_has_master_keys, struct shoal *s) { return true; }
REPLACE(uint64_t, shoal_connections, struct shoal *s) { return connections; }
REPLACE(struct shoal_op *, shoal_connect, struct shoal *s) { return respond(begin(), NULL, 0); }
REPLACE(struct shoal_op *, shoal_kv_list, struct shoal *s, const char *space, const char *prefix, const struct shoal_read_options *o) { return respond(begin(), NULL, 0); }
REPLACE(int, shoal_key_next, struct shoal_op *op, const struct shoal_key **ret) { return SHOAL_DONE; }
REPLACE(struct shoal_op *, shoal_kv_put, struct shoal *s, const char *space, const char *key, const void *value, size_t size, const struct shoal_write_options *o) { return respond(begin(), NULL, 0); }
REPLACE(struct shoal_op *, shoal_health_check, struct shoal *s) { return NULL; }
REPLACE(struct shoal_op *, shoal_op_set_timeout, struct shoal_op *op, uint64_t ms) { return op; }
REPLACE(void, shoal_op_free, struct shoal_op *op) { free(op); }
REPLACE(const char *, shoal_op_warning, const struct shoal_op *op) { return NULL; }
REPLACE(const char *, shoal_op_error, const struct shoal_op *op) { return "the modelled request has failed"; }
REPLACE(const char *, shoal_error, void) { return "the modelled request has failed"; }
REPLACE(bool, shoal_is_remote, const struct shoal *s) { return false; }
REPLACE(int, shoal_set_interrupt, struct shoal *s, int fd) { return 0; }
REPLACE(void, shoal_protect_sse, struct shoal *s, bool protects) {}
REPLACE(void, shoal_keep_history, struct shoal *s, bool keeps) {}
REPLACE(uint64_t, shoal_skip_corrupt, struct shoal *s, bool skips) { return 0; }
REPLACE(void, shoal_close, struct shoal *s) {}
REPLACE(void, cli_disconnect, const struct cli_args *args, struct shoal *s) {}
REPLACE(bool, bucket_keys_may_have, const char *name) { return false; }
REPLACE(int, names_report_empty_folder, const struct cli_args *args, const char *folder) { return CLI_NOT_FOUND; }
REPLACE(int, folder_find_layout, const struct tree *folder, bool *ret_is_fs) { *ret_is_fs = false; return CLI_DONE; }
/* clang-format on */

/* ---- users ------------------------------------------------------------------------------------------------------- */

static const char *name_of(const char *path, char out[MODEL_PATH_SIZE]) {
    CHECK(snprintf(out, MODEL_PATH_SIZE, MODEL_FOLDER "%s", path) < MODEL_PATH_SIZE);
    return out;
}

/* Users keep the folder like a file system, in which a file and a directory cannot share a name. */
static void clear_way(const char *name) {
    for (size_t i = now.count; i-- > 0;) {
        const char *other = now.objects[i].name;
        const bool is_below = strncmp(other, name, strlen(name)) == 0 && other[strlen(name)] == '/';
        if (is_below || (strncmp(other, name, strlen(other)) == 0 && name[strlen(other)] == '/')) {
            drop(&now.objects[i]);
        }
    }
}

static void list(struct model_listing *out) {
    out->count = 0;
    for (size_t i = 0; i < now.count; i++) {
        out->count += describe(&now.objects[i], &out->files[out->count]);
    }
}

static void save(const struct model_file *file, bool in_place) {
    const struct file_metadata metadata = {.mode = S_IFREG | file->mode,
                                           .mtime_ns = file->mtime_ns,
                                           .flags = file->owner == MODEL_NO_OWNER ? 0 : METADATA_OWNER,
                                           .uid = file->owner,
                                           .gid = file->owner};
    char name[MODEL_PATH_SIZE];
    struct shoal_attributes attributes;
    struct buf space;
    buf_init(&space, SHOAL_ATTRIBUTES_MAX);
    CHECK(metadata_encode(&metadata, &(const struct shoal_attributes){0}, &space, &attributes) == 0);
    struct object o = object_of(name_of(file->path, name), &attributes, file->size);
    buf_release(&space);
    if (file->text) {
        memcpy(o.bytes, file->text, o.size);
    } else {
        model_fill(file->content, o.bytes, o.size);
    }
    clear_way(name);
    (void)store(o);
}

static void remove_path(const char *path) {
    char name[MODEL_PATH_SIZE];
    drop(find(name_of(path, name)));
}

static void rename_path(const char *from, const char *to) {
    char name[MODEL_PATH_SIZE];
    struct object o = *find(name_of(from, name));
    remove_path(from);
    clear_way(name_of(to, o.name));
    (void)store(o);
}

static void change_mode(const char *path, uint32_t mode) {
    char name[MODEL_PATH_SIZE];
    struct object *o = find(name_of(path, name));
    if (o) {
        o->mode = (o->mode & ~(uint32_t)ALLPERMS) | mode;
        (void)store(*o);
    }
}

const struct model_side folder_side = {list, save, remove_path, rename_path, change_mode};

void folder_reset(void) {
    now.count = snapshot.count = contents_size = 0;
    now.bookmark = last_number = loss_ms = forgotten_from = forgotten_to = 0;
    accepted_ms = 0;
    era = 1;
    swarm = 7;
    folder_is_full = folder_is_unreachable = folder_breaks_next_get = false;
    folder_files = model_seed % 7 < FILE_KINDS ? (enum file_kind)(model_seed % 7) : FILES_PLAIN;
}

const uint8_t *folder_bytes_of(uint64_t version) {
    CHECK(version <= last_number);
    return versions[version];
}

void folder_take_snapshot(void) {
    snapshot = now;
}

void folder_roll_back(bool is_recorded) {
    forgotten_from = snapshot.bookmark;
    forgotten_to = is_recorded ? 0 : last_number;
    loss_ms = is_recorded ? model_now_ns / NS_PER_MS : 0;
    now = snapshot;
    connections++;
}

void folder_begin_era(void) {
    era++;
    loss_ms = 0;
}

void folder_change_swarm(void) {
    swarm++;
    loss_ms = 0;
}

void folder_reconnect(void) {
    connections++;
}

void folder_accept_loss(bool forgets_rollback) {
    accepted_ms = loss_ms != 0 ? loss_ms : accepted_ms;
    loss_ms = 0;
    forgotten_to = forgets_rollback ? 0 : forgotten_to;
}

bool folder_has_loss(void) {
    return loss_ms != 0;
}
