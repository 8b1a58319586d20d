/* Writes and reads the parts of large values. sweeper.c removes them. */
#include <inttypes.h>
#include <string.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/gateways/etcd/parts_internal.h"

#define PART_SIZE ETCD_INLINE_SIZE_MAX /* Four of them fit in a transaction, with their keys. */
#define PARTS_AT_ONCE 4
#define WRITER_TTL_MS 60000

struct etcd_span etcd_parts_span(struct http_arena *arena, const char *parts) {
    return etcd_span_under(arena, http_arena_printf(arena, ETCD_PART_PREFIX "%s/", parts));
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

struct parts_upload {
    struct etcd_task *task;
    struct etcd_writer *writer;
    const char *key, *parts;
    ProtobufCBinaryData value;
    size_t sent_size;
    struct etcd_commit commit;
    etcd_step *next;
    void *ctx;
};

struct shoal_step etcd_writer_condition(const struct etcd_writer *writer) {
    CHECK(writer->key);
    return (struct shoal_step){.kind = SHOAL_IF_VERSION, .relation = SHOAL_GREATER, .key = writer->key};
}

static void parts_stored(void *ctx);

static void store_parts(struct parts_upload *upload) {
    struct http_arena *arena = &upload->task->arena;
    struct shoal_step steps[2 + PARTS_AT_ONCE] = {etcd_writer_condition(upload->writer)};
    size_t count = 1;
    if (upload->sent_size == 0) {
        steps[count++] = (struct shoal_step){.kind = SHOAL_STEP_PUT,
                                             .key = http_arena_printf(arena, ETCD_VALUE_PREFIX "%s", upload->parts),
                                             .value = upload->key,
                                             .value_size = strlen(upload->key)};
    }
    for (int i = 0; i < PARTS_AT_ONCE && upload->sent_size < upload->value.len; i++) {
        const size_t size = MIN(upload->value.len - upload->sent_size, PART_SIZE);
        const char *key =
            http_arena_printf(arena, ETCD_PART_PREFIX "%s/%02zx", upload->parts, upload->sent_size / PART_SIZE);
        steps[count++] = (struct shoal_step){
            .kind = SHOAL_STEP_PUT, .key = key, .value = upload->value.data + upload->sent_size, .value_size = size};
        upload->sent_size += size;
    }
    etcd_commit(upload->task, steps, count, &upload->commit, parts_stored, upload);
}

static void parts_stored(void *ctx) {
    struct parts_upload *upload = ctx;
    if (!upload->commit.succeeded) {
        etcd_task_fail(upload->task, ETCD_TIMEOUT);
    } else if (upload->sent_size < upload->value.len) {
        store_parts(upload);
    } else {
        etcd_sweeper_note_upload(upload->task->gateway->sweeper, upload->value.len);
        upload->next(upload->ctx);
    }
}

static void writer_registered(void *ctx) {
    struct parts_upload *upload = ctx;
    upload->task->lease = upload->commit.revision;
    store_parts(upload);
}

void etcd_upload(struct etcd_task *task, struct etcd_writer *writer, const char *key, ProtobufCBinaryData value,
                 const char **ret_parts, etcd_step *next, void *ctx) {
    CHECK(value.len > 0 && value.len <= ETCD_REQUEST_MAX && writer->value_count < UINT16_MAX);
    const bool is_first = !writer->key;
    if (is_first) {
        uint64_t id;
        CHECK(uv_random(NULL, NULL, &id, sizeof(id), 0, NULL) == 0);
        writer->key = http_arena_printf(&task->arena, ETCD_WRITER_PREFIX "%016" PRIx64, id);
    }
    writer->value_count++;
    *ret_parts =
        http_arena_printf(&task->arena, "%s%04x", writer->key + strlen(ETCD_WRITER_PREFIX), writer->value_count);

    struct parts_upload *upload = ETCD_NEW(task, struct parts_upload);
    *upload = (struct parts_upload){
        .task = task, .writer = writer, .key = key, .parts = *ret_parts, .value = value, .next = next, .ctx = ctx};
    if (!is_first) {
        store_parts(upload);
        return;
    }
    const struct shoal_step steps[] = {{.kind = SHOAL_STEP_GRANT, .number = WRITER_TTL_MS},
                                       {.kind = SHOAL_STEP_PUT, .key = writer->key, .number = SHOAL_LEASE_NEW}};
    etcd_commit(task, steps, 2, &upload->commit, writer_registered, upload);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* The parts go directly into the value. */
struct parts_load {
    struct etcd_task *task;
    struct etcd_row *const *rows; /* The first one is being read. */
    size_t count, filled_size;
    etcd_step *next;
    void *ctx;
};

static void load_next(struct parts_load *load);

static void parts_ready(void *ctx) {
    struct parts_load *load = ctx;
    ProtobufCBinaryData value = load->rows[0]->kv.value;
    const struct shoal_key *part;
    int rc;
    while ((rc = shoal_key_next(load->task->op, &part)) == 0 && part->value_size <= value.len - load->filled_size) {
        memcpy(value.data + load->filled_size, part->value, part->value_size);
        load->filled_size += part->value_size;
    }
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == SHOAL_ERR_STALE || rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_NOT_FOUND) {
        etcd_task_fail(load->task, ETCD_OVERTAKEN);
    } else if (rc < 0) {
        etcd_task_fail_op(load->task, rc);
    } else if (rc != SHOAL_DONE || load->filled_size != value.len) {
        etcd_task_fail(load->task, ETCD_PARTS_MISSING);
    } else {
        etcd_task_drop_op(load->task);
        load->rows[0]->parts = NULL;
        load_next(load);
    }
}

static void load_next(struct parts_load *load) {
    struct etcd_task *task = load->task;
    const struct etcd_gateway *gateway = task->gateway;
    while (load->count > 0 && !load->rows[0]->parts) {
        load->rows++;
        load->count--;
    }
    if (load->count == 0) {
        load->next(load->ctx);
        return;
    }

    struct etcd_row *row = load->rows[0];
    if (!etcd_task_hold(task, row->kv.value.len)) {
        return;
    }
    row->kv.value.data = http_arena_alloc(&task->arena, row->kv.value.len);
    load->filled_size = 0;
    const struct etcd_span span = etcd_parts_span(&task->arena, row->parts);
    const struct shoal_read_options options = {
        .size = sizeof(options), .end = span.end, .revision = row->revision, .stale = row->is_stale};
    etcd_task_follow(task, shoal_kv_list(gateway->shoal, gateway->space, span.key, &options), parts_ready, load);
}

void etcd_load(struct etcd_task *task, struct etcd_row *const *rows, size_t count, etcd_step *next, void *ctx) {
    struct parts_load *load = ETCD_NEW(task, struct parts_load);
    *load = (struct parts_load){.task = task, .rows = rows, .count = count, .next = next, .ctx = ctx};
    load_next(load);
}
