/* The port: opening, closing, what the loop is told, and what there is room for. */
#include <stdio.h>
#include <stdlib.h>

#include "node/uv/address_space_internal.h"
#include "node/uv/birthmark_internal.h"
#include "node/uv/disk_internal.h"

/* How long a start may look at the structure of the chunks' environment, which may be as large as the disk: what it did
 * not come to is found when it is used. The others are looked at as a whole. */
#define LOOK_AT_CHUNKS_MS 200
#define LOOK_AT_RESTED_MS 1000 /* names, after a stop in order: ten million of them would take some seconds */

static enum room_use use_of(enum disk_env env) {
    static const enum room_use uses[DISK_ENVS] = {
        [DISK_LOG] = ROOM_LOGS, [DISK_META] = ROOM_NAMES, [DISK_CHUNKS] = ROOM_CHUNKS};
    CHECK(env < DISK_ENVS);
    return uses[env];
}

uint64_t disk_used_bytes(const struct disk *d) {
    uint64_t used = 0;
    for (size_t env = 0; env < DISK_ENVS; env++) {
        used += atomic_load(&d->writers[env].used_bytes);
    }
    return used;
}

static struct room room_now(const struct disk *d) {
    struct room room = {
        .capacity = d->capacity, .free_bytes = atomic_load(&d->free_bytes), .used_bytes = disk_used_bytes(d)};
    for (size_t env = 0; env < DISK_ENVS; env++) {
        enum room_use use = use_of((enum disk_env)env);
        room.spare[use] = atomic_load(&d->writers[env].spare_bytes);
        room.held[use] = atomic_load(&d->writers[env].used_bytes);
        room.most[use] = d->maps.cut ? room_map_holds(d->maps.bytes[use]) : 0;
    }
    return room;
}

int disk_has_room(const struct disk *d, enum disk_env env, uint64_t size) {
    const struct room room = room_now(d);
    bool lost = disk_lost(d, DISK_LOG) || disk_lost(d, DISK_META) || disk_lost(d, env);
    return !lost && room_for(&room, use_of(env), size);
}

uint64_t disk_allow(struct disk *d, uint64_t allowed_bytes) {
    uint64_t whole = file_system_bytes(d->dir, true), most = room_map_holds(d->maps.bytes[ROOM_CHUNKS]);
    uint64_t capacity = room_capacity(allowed_bytes, whole);
    if (whole > 0) { /* else the directory cannot be looked at */
        d->capacity = capacity < most ? capacity : most;
    }
    return d->capacity;
}

int disk_full(const struct disk *d) {
    const struct room room = room_now(d);
    return room_full(&room);
}

int disk_scarce(const struct disk *d) {
    const struct room room = room_now(d);
    return room_scarce(&room);
}

const struct store_report *disk_report(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return &d->reports[env];
}

uint64_t disk_log_position(const struct disk *d) {
    return atomic_load(&d->log_position);
}

void disk_settle(struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    store_settle(d->stores[env]);
}

uint64_t disk_waits_ms(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    uint64_t now_ms = uv_now(d->loop);
    const struct op_wait *w = &d->waits[env];
    return w->under_way > 0 && now_ms > w->since_ms ? now_ms - w->since_ms : 0;
}

int disk_lost(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return atomic_load(&d->writers[env].lost);
}

void disk_on_failed(struct disk *d, void (*failed)(void *ctx, int status), void *ctx) {
    CHECK(failed);
    CHECK(!d->failed);
    d->on_failed = failed;
    d->on_failed_ctx = ctx;
}

bool uv_disk_cut(const struct disk *d, uint64_t *ret_names, uint64_t *ret_chunks) {
    *ret_names = room_map_holds(d->maps.bytes[ROOM_NAMES]);
    *ret_chunks = room_map_holds(d->maps.bytes[ROOM_CHUNKS]);
    return d->maps.cut;
}

void disk_measure(struct disk *d, struct metrics *out) {
    out->disk_capacity_bytes = d->capacity;
    out->disk_used_bytes = disk_used_bytes(d);
    out->disk_free_bytes = atomic_load(&d->free_bytes);
    for (size_t env = 0; env < DISK_ENVS; env++) {
        struct writer *w = &d->writers[env];
        out->disk_operations_waiting[env] = d->waits[env].under_way;
        uv_mutex_lock(&w->mutex);
        out->disk_commit_duration[env] = w->commits.took;
        out->disk_commit_bytes[env] = w->commits.bytes;
        uv_mutex_unlock(&w->mutex);
    }
}

/* ---- closing ---- */

static void stop_threads(struct disk *d) {
    for (size_t i = 0; i < d->writers_started; i++) {
        writer_hurry(&d->writers[i], true);
    }
    pool_stop(d);
    for (size_t i = 0; i < d->writers_started; i++) {
        CHECK(uv_thread_join(&d->writers[i].thread) == 0);
    }
    for (size_t i = 0; i < d->pool_started; i++) {
        CHECK(uv_thread_join(&d->pool[i]) == 0);
    }
    d->stopped = true;
}

static void disk_free(struct disk *d) {
    for (size_t i = 0; i < DISK_VIEWS_MAX; i++) {
        if (d->views[i].open) {
            store_abort(d->views[i].lane->view);
        }
    }
    for (size_t env = 0; env < DISK_ENVS; env++) {
        store_close(d->stores[env]);
        uv_cond_destroy(&d->writers[env].wake);
        uv_mutex_destroy(&d->writers[env].mutex);
    }
    uv_cond_destroy(&d->pool_wake);
    uv_mutex_destroy(&d->pool_mutex);
    uv_mutex_destroy(&d->finished_mutex);
    uv_mutex_destroy(&d->free_mutex);
    free(d);
}

static void on_async_closed(uv_handle_t *handle) {
    struct disk *d = handle->data;
    void (*closed)(void *ctx) = d->on_closed;
    void *ctx = d->on_closed_ctx;
    CHECK(d->stopped);
    disk_free(d);
    if (closed) {
        closed(ctx);
    }
}

static void close_when_idle(struct disk *d) {
    if (d->closing && !d->stopped && (d->unfinished == 0 || d->failed)) {
        stop_threads(d);
        uv_close((uv_handle_t *)&d->async, on_async_closed);
    }
}

void uv_disk_close(struct disk *d, void (*closed)(void *ctx), void *ctx) {
    CHECK(!d->closing);
    CHECK(closed);
    d->closing = true;
    d->on_closed = closed;
    d->on_closed_ctx = ctx;
    for (size_t env = 0; env < DISK_ENVS; env++) {
        writer_hurry(&d->writers[env], false);
    }
    /* Not here: the caller may be a `done` that goes on to queue more. */
    CHECK(uv_async_send(&d->async) == 0);
}

/* Delivers what finished before the failure, then the failure, then nothing. */
static void on_async(uv_async_t *async) {
    struct disk *d = async->data;
    struct disk_op *op;
    uv_mutex_lock(&d->finished_mutex);
    struct op_queue told = d->told;
    struct op_queue finished = d->finished;
    int failure = d->failure;
    d->told.first = NULL;
    d->finished.first = NULL;
    uv_mutex_unlock(&d->finished_mutex);
    while (!d->failed && (op = ops_pop(&told)) != NULL) {
        if (op->kind == OP_LAZY) {
            op->ran(op);
        } else {
            op_ends(op);
        }
    }
    while (!d->failed && (op = ops_pop(&finished)) != NULL) {
        op_ends(op);
    }
    if (failure != 0 && !d->failed) {
        d->failed = true;
        if (d->on_failed) {
            d->on_failed(d->on_failed_ctx, failure);
        }
    }
    close_when_idle(d);
}

/* ---- opening ---- */

static int share_address_space(struct disk *d) {
    room_maps(d->capacity, UINT64_MAX, &d->maps);
    uint64_t wanted = 0;
    for (size_t use = 0; use < ROOM_USES; use++) {
        wanted += d->maps.bytes[use];
    }
    uint64_t given = address_space(wanted);
    room_maps(d->capacity, given, &d->maps);
    return d->maps.cut && given < ROOM_MAPS_LEAST ? ERR_NOMEM : 0;
}

struct opening {
    struct disk *disk;
    enum disk_env env;
    uv_thread_t thread;
    int status;
};

static void open_store(void *arg) {
    static const char *const names[DISK_ENVS] = {[DISK_LOG] = "log", [DISK_META] = "meta", [DISK_CHUNKS] = "chunks"};
    struct opening *o = arg;
    struct disk *d = o->disk;
    char path[PATH_SIZE];
    int length = snprintf(path, sizeof(path), "%s/%s", d->dir, names[o->env]);
    if (length < 0 || (size_t)length >= sizeof(path)) {
        o->status = ERR_INVALID;
        return;
    }
    const struct store_options options = {.path = path,
                                          .map_size = d->maps.bytes[use_of(o->env)],
                                          .patience_ms = o->env == DISK_CHUNKS ? LOOK_AT_CHUNKS_MS : 0,
                                          .rested_ms = o->env == DISK_META ? LOOK_AT_RESTED_MS : 0,
                                          .bulk = o->env == DISK_CHUNKS,
                                          .segment_bytes = room_segment(d->capacity)};
    o->status = o->env == DISK_LOG ? store_open_log(&options, &d->reports[o->env], &d->stores[o->env])
                                   : store_open_lmdb(&options, &d->reports[o->env], &d->stores[o->env]);
}

/* All at once: each reads all that it has to look at, and a start waits for the slowest. */
static int open_stores(struct disk *d) {
    struct opening openings[DISK_ENVS];
    size_t begun = 0;
    if (d->capacity == 0) {
        return ERR_IO; /* the directory cannot be looked at */
    }
    for (; begun < DISK_ENVS; begun++) {
        openings[begun] = (struct opening){.disk = d, .env = (enum disk_env)begun};
        if (uv_thread_create(&openings[begun].thread, open_store, &openings[begun]) != 0) {
            break;
        }
    }
    int rc = begun < DISK_ENVS ? ERR_NOMEM : 0;
    for (size_t i = begun; i-- > 0;) {
        CHECK(uv_thread_join(&openings[i].thread) == 0);
        if (openings[i].status != 0) {
            d->opening = openings[i].env;
            rc = openings[i].status;
        }
    }
    if (rc != 0) {
        return rc;
    }
    for (size_t env = 0; env < DISK_ENVS; env++) {
        writer_refresh(&d->writers[env]);
    }
    atomic_store(&d->log_position, store_position(d->stores[DISK_LOG]));
    store_settle(d->stores[DISK_CHUNKS]); /* what is missing of them is fetched because it is missing */
    return 0;
}

static int start_threads(struct disk *d, unsigned pool_threads) {
    for (; d->writers_started < DISK_ENVS; d->writers_started++) {
        struct writer *w = &d->writers[d->writers_started];
        if (uv_thread_create(&w->thread, writer_main, w) != 0) {
            return ERR_NOMEM;
        }
    }
    for (; d->pool_started < pool_threads; d->pool_started++) {
        if (uv_thread_create(&d->pool[d->pool_started], pool_main, d) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

/* Mutexes and conditions cannot fail to be made on the systems this runs on, so this either works or aborts. */
static void init_shared(struct disk *d) {
    d->told.by_ran = true;
    CHECK(uv_mutex_init(&d->free_mutex) == 0);
    CHECK(uv_mutex_init(&d->finished_mutex) == 0);
    CHECK(uv_mutex_init(&d->pool_mutex) == 0);
    CHECK(uv_cond_init(&d->pool_wake) == 0);
    for (size_t env = 0; env < DISK_ENVS; env++) {
        struct writer *w = &d->writers[env];
        w->disk = d;
        w->env = (enum disk_env)env;
        w->run.by_ran = true;
        w->capacity = d->capacity;
        w->txn_bytes_max = room_txn(d->capacity, use_of(w->env));
        CHECK(uv_mutex_init(&w->mutex) == 0);
        CHECK(uv_cond_init(&w->wake) == 0);
        d->lanes[env].has_store = true;
        d->lanes[env].env = (enum disk_env)env;
    }
    for (size_t i = 0; i < DISK_VIEWS_MAX; i++) {
        d->views[i].disk = d;
        d->views[i].lane = &d->lanes[LANE_VIEWS + i];
        d->views[i].lane->has_store = true;
    }
}

void disk_birthmark(const struct disk *d, uint8_t out[DISK_BIRTHMARK_SIZE]) {
    char log[sizeof(d->dir) + 8];
    (void)snprintf(log, sizeof(log), "%s/log", d->dir);
    birthmark_of(log, out);
}

int uv_disk_open(uv_loop_t *loop, const struct uv_disk_options *options, struct disk **ret_disk) {
    unsigned pool_threads = options->pool_threads ? options->pool_threads : UV_DISK_POOL_THREADS;
    CHECK(pool_threads <= UV_DISK_POOL_THREADS_MAX);
    struct disk *d = calloc(1, sizeof(*d));
    if (!d) {
        return ERR_NOMEM;
    }
    int length = snprintf(d->dir, sizeof(d->dir), "%s", options->dir);
    if (length < 0 || (size_t)length >= sizeof(d->dir) || uv_async_init(loop, &d->async, on_async) != 0) {
        free(d);
        return ERR_INVALID;
    }
    d->loop = loop;
    d->pool_threads = pool_threads;
    d->async.data = d;
    uint64_t whole = file_system_bytes(d->dir, true);
    d->capacity = room_capacity(options->capacity, whole);
    init_shared(d);
    int rc = share_address_space(d);
    rc = rc ? rc : open_stores(d);
    rc = rc ? rc : start_threads(d, pool_threads);
    if (rc != 0 && options->reason) {
        (void)snprintf(options->reason, options->reason_size, "%s", d->reports[d->opening].text);
    }
    if (rc != 0) {
        /* The loop must run once more before the handle, and with it d, can go. */
        stop_threads(d);
        uv_close((uv_handle_t *)&d->async, on_async_closed);
        return rc;
    }
    *ret_disk = d;
    return 0;
}
