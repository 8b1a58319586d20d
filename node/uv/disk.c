/* The disk port: opening and closing, delivery of results to the loop, and free space accounting. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/store/repair/originals.h"
#include "node/system/disk.h"
#include "node/system/process.h"
#include "node/system/storage.h"
#include "node/system/system.h"
#include "node/system/threads.h"
#include "node/uv/address_space_internal.h"
#include "node/uv/disk_internal.h"
#include "node/uv/fingerprint_internal.h"

/* Time limit of the page check of the chunk store, which may fill the disk. Corruption beyond it is found during use.
 */
#define CHECK_CHUNKS_MS 200
/* Limits of the page check of the state, if the rest is checked in the background. */
#define CHECK_STATE_MS 1000
#define CHECK_STATE_READS 2048
#define CHECK_RETRY_MS 20
/* A start waits so long for the state to be read. Beside clients that takes twice as long, and slows them down. */
#define WARM_STATE_MS 4000
#define DRAINED_FILE_SHARE 256 /* of the capacity, for one chunk file without holes */
#define DRAINED_FILE_LEAST (32u << 20)
#define IDLE_FILES_MAX 128           /* chunk files that stay open */
#define IDLE_FILES_SHARE 64          /* of the descriptors; node/datadir/descriptors.c reserves them */
#define GROWTH_MAX 16                /* the factor by which a file system can grow while its stores are open */
#define FILE_LIMIT_LEAST (16u << 20) /* two files of the journal, or four transactions of chunks */

static enum disk_use use_of(enum disk_env env) {
    static const enum disk_use uses[DISK_ENVS] = {
        [DISK_LOG] = DISK_USE_LOGS, [DISK_META] = DISK_USE_NAMES, [DISK_CHUNKS] = DISK_USE_CHUNKS};
    CHECK(env < DISK_ENVS);
    return uses[env];
}

static const char *const store_names[DISK_ENVS] = {[DISK_LOG] = "log", [DISK_META] = "meta", [DISK_CHUNKS] = "chunks"};

static bool store_path(const char *dir, enum disk_env env, char out[PATH_SIZE]) {
    return (size_t)snprintf(out, PATH_SIZE, "%s/%s", dir, store_names[env]) < PATH_SIZE;
}

uint64_t uv_disk_total_bytes(const char *dir) {
    char chunks[PATH_SIZE];
    if (store_path(dir, DISK_CHUNKS, chunks)) {
        uint64_t bytes = file_system_space(chunks).total_bytes;
        if (bytes > 0) {
            return bytes;
        }
    }
    return file_system_space(dir).total_bytes;
}

const char *uv_disk_network_file_system(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return sys_network_file_system(d->writers[env].dir);
}

/* The bytes that a store may hold because of the address space and the file size limit; 0: neither limits it. */
static uint64_t most_bytes(const struct disk *d, enum disk_env env) {
    const uint64_t mapped = disk_budget_map_holds(d->maps.bytes[use_of(env)]);
    if (env != DISK_CHUNKS) {
        return MIN(mapped, disk_budget_file_holds(d->writers[env].file_limit));
    }
    const uint64_t in_files = store_span_limit_bytes(d->stores[env]);
    return d->maps.cut ? MIN(mapped, in_files) : in_files;
}

/* Valid only for the use of `env`, because each store may have a file system of its own. */
static struct disk_usage usage_of(const struct disk *d, enum disk_env env) {
    const struct writer *w = &d->writers[env];
    enum disk_use use = use_of(env);
    struct disk_usage usage = {
        .capacity = d->capacity, .free_bytes = writer_free_bytes(w), .used_bytes = disk_used_bytes(d)};
    usage.spare[use] = atomic_load(&w->spare_bytes);
    usage.held[use] = atomic_load(&w->used_bytes);
    usage.most[use] = most_bytes(d, env);
    return usage;
}

int disk_has_space(const struct disk *d, enum disk_env env, uint64_t size) {
    const struct disk_usage usage = usage_of(d, env);
    bool lost = disk_lost(d, DISK_LOG) || disk_lost(d, DISK_META) || disk_lost(d, env);
    return !lost && free_space_allows(&usage, use_of(env), size);
}

unsigned disk_level(const struct disk *d, uint64_t size) {
    if (disk_lost(d, DISK_LOG) || disk_lost(d, DISK_META)) {
        return DISK_LEVEL_NO_ENTRIES;
    }
    const struct disk_usage logs = usage_of(d, DISK_LOG), names = usage_of(d, DISK_META);
    return free_space_level(&logs, &names, size);
}

bool disk_takes_keys(const struct disk *d, uint64_t size) {
    const struct disk_usage logs = usage_of(d, DISK_LOG), names = usage_of(d, DISK_META);
    return disk_level(d, 0) <= DISK_LEVEL_NO_DATA && free_space_takes_keys(&logs, &names, size);
}

uint64_t disk_set_limit(struct disk *d, uint64_t allowed_bytes) {
    const struct writer *w = &d->writers[DISK_CHUNKS];
    uint64_t whole = atomic_load(&w->total_bytes), most = disk_budget_map_holds(d->maps.bytes[DISK_USE_CHUNKS]);
    uint64_t capacity = disk_budget_capacity(allowed_bytes, whole);
    most = MAX(most, w->capacity); /* most_bytes() covers maps that were cut */
    if (d->maps.bytes[DISK_USE_CHUNKS] == DISK_BUDGET_MAP_MAX) {
        most = capacity; /* a restart would map no more */
    }
    if (whole > 0) { /* otherwise the directory could not be examined */
        d->outgrown = capacity > most && !d->is_map_bound;
        d->capacity = MIN(capacity, most);
    }
    return d->capacity;
}

void disk_allow_heads(struct disk *d) {
    store_allow_heads(d->stores[DISK_META]);
}

void disk_allow_chunk_files(struct disk *d) {
    store_span_allow(d->stores[DISK_CHUNKS], SPAN_FEW_FILES);
}

void disk_allow_chunk_index(struct disk *d) {
    if (!d->is_map_bound) {
        store_span_allow(d->stores[DISK_CHUNKS], SPAN_INDEXED);
    }
}

void disk_allow_chunk_summaries(struct disk *d) {
    if (!d->is_map_bound) {
        store_span_allow(d->stores[DISK_CHUNKS], SPAN_SUMMARIZED);
    }
}

/* On a shared file system the chunks stop first. On a separate one, a store that is full stops their references. */
static bool is_full_apart(const struct disk *d, enum disk_env env) {
    const struct disk_usage usage = usage_of(d, env);
    return d->writers[env].device != d->writers[DISK_CHUNKS].device && !free_space_allows(&usage, use_of(env), 0);
}

int disk_waits_for_space(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return atomic_load(&d->writers[env].paused);
}

int disk_full(const struct disk *d) {
    const struct disk_usage usage = usage_of(d, DISK_CHUNKS);
    return free_space_exhausted(&usage) || is_full_apart(d, DISK_META) || is_full_apart(d, DISK_LOG) ||
           disk_waits_for_space(d, DISK_META) || disk_waits_for_space(d, DISK_LOG);
}

static void add_metadata_space(const struct disk *d, enum disk_env env, struct disk_space *space) {
    const struct writer *w = &d->writers[env];
    const uint64_t free_bytes = writer_free_bytes(w);
    const uint64_t above_reserve = free_bytes - MIN(disk_budget_reserve(d->capacity), free_bytes);
    if (w->device == d->writers[DISK_CHUNKS].device) {
        return;
    }
    if (space->metadata_size_bytes == 0 || above_reserve < space->metadata_free_bytes) {
        space->metadata_size_bytes = atomic_load(&w->total_bytes);
        space->metadata_free_bytes = above_reserve;
    }
}

struct disk_space disk_space(const struct disk *d) {
    const struct disk_usage usage = usage_of(d, DISK_CHUNKS);
    struct disk_space space = {.file_system_bytes = free_space_in_file_system(&usage),
                               .file_system = d->file_system,
                               .kernel = d->kernel,
                               .outgrown = d->outgrown};
    if (!disk_full(d) && disk_has_space(d, DISK_CHUNKS, 0) && disk_level(d, 0) == DISK_LEVEL_NORMAL) {
        space.usable_bytes = free_space_usable(&usage);
    }
    add_metadata_space(d, DISK_META, &space);
    add_metadata_space(d, DISK_LOG, &space);
    return space;
}

int disk_space_low(const struct disk *d) {
    const struct disk_usage usage = usage_of(d, DISK_CHUNKS);
    return free_space_low(&usage);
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
    d->settled[env] = true;
    store_settle(d->stores[env]);
}

bool uv_disk_lacks_rows(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return d->reports[env].incomplete && !d->settled[env];
}

int disk_remove_originals(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS && !d->read_only[env]);
    return originals_remove(d->writers[env].dir);
}

uint64_t disk_stalled_ms(const struct disk *d, enum disk_env env) {
    return disk_waits_for_space(d, env) ? 0 : disk_waits_stalled_ms(&d->waits[env], uv_now(d->loop));
}

uint64_t disk_partly_stalled_ms(const struct disk *d, enum disk_env env) {
    return disk_waits_for_space(d, env) ? 0 : disk_waits_partly_stalled_ms(&d->waits[env], uv_now(d->loop));
}

int disk_lost(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return atomic_load(&d->writers[env].lost);
}

int disk_checking(const struct disk *d) {
    return store_checking(d->stores[DISK_META]);
}

void disk_on_failed(struct disk *d, void (*failed)(void *ctx, int status), void *ctx) {
    CHECK(failed);
    CHECK(!d->failed);
    d->on_failed = failed;
    d->on_failed_ctx = ctx;
}

void uv_disk_watch_files(struct disk *d, const struct uv_disk_watcher *watcher) {
    CHECK(watcher->deleted && watcher->closes);
    d->watcher = *watcher;
}

bool uv_disk_address_space_limited(const struct disk *d, uint64_t *ret_names, uint64_t *ret_chunks) {
    *ret_names = disk_budget_map_holds(d->maps.bytes[DISK_USE_NAMES]);
    *ret_chunks = d->is_map_bound ? disk_budget_map_holds(d->maps.bytes[DISK_USE_CHUNKS]) : d->capacity;
    return d->maps.cut && MIN(*ret_names, *ret_chunks) < d->capacity;
}

void disk_measure(struct disk *d, struct metrics *out) {
    out->disk_capacity_bytes = d->capacity;
    out->disk_used_bytes = disk_used_bytes(d);
    out->disk_free_bytes = writer_free_bytes(&d->writers[DISK_CHUNKS]);
    for (size_t env = 0; env < DISK_ENVS; env++) {
        struct writer *w = &d->writers[env];
        out->disk_operations_waiting[env] = d->waits[env].all.under_way;
        uv_mutex_lock(&w->mutex);
        out->disk_commit_duration[env] = w->commits.took;
        out->disk_commit_bytes[env] = w->commits.bytes;
        uv_mutex_unlock(&w->mutex);
    }
}

/* ---- closing ---- */

static void stop_threads(struct disk *d) {
    for (size_t i = 0; i < d->writers_started; i++) {
        writer_expedite(&d->writers[i], true);
    }
    pool_stop(d);
    atomic_store(&d->warmer.stops, true);
    if (d->checker_started) {
        CHECK(uv_thread_join(&d->checker) == 0);
    }
    for (size_t i = 0; i < d->writers_started; i++) {
        CHECK(uv_thread_join(&d->writers[i].thread) == 0);
    }
    for (size_t i = 0; i < d->pool_started; i++) {
        CHECK(uv_thread_join(&d->pool[i]) == 0);
    }
    d->stopped = true;
}

static void disk_free(struct disk *d) {
    CHECK(d->stopped);
    for (size_t env = 0; env < DISK_ENVS; env++) {
        uv_cond_destroy(&d->writers[env].wake);
        uv_mutex_destroy(&d->writers[env].mutex);
        uv_mutex_destroy(&d->writers[env].free_mutex);
    }
    uv_cond_destroy(&d->pool_wake);
    uv_mutex_destroy(&d->pool_mutex);
    uv_mutex_destroy(&d->finished_mutex);
    free(d);
}

static void on_handle_closed(uv_handle_t *handle) {
    struct disk *d = handle->data;
    if (--d->open_handles == 0) {
        disk_free(d);
    }
}

static void offer_file(void *writer, int fd, const char *path) {
    const struct writer *w = writer;
    const struct uv_disk_watcher *watcher = &w->disk->watcher;
    const size_t prefix = strlen(w->dir);
    CHECK(strncmp(path, w->dir, prefix) == 0 && path[prefix] == '/');
    watcher->closes(watcher->ctx, w->env, path + prefix + 1, fd, store_file_is_deleted(fd, path));
}

/* Closes the stores at once. The handles' close callbacks free `d` later. */
static void shut_down(struct disk *d) {
    stop_threads(d);
    for (size_t i = 0; i < DISK_VIEWS_MAX; i++) {
        if (d->views[i].open) {
            store_abort(d->views[i].lane->view);
        }
    }
    for (size_t env = 0; env < DISK_ENVS; env++) {
        if (d->watcher.closes) {
            store_visit_files(d->stores[env], offer_file, &d->writers[env]);
        }
        store_close(d->stores[env]);
    }
    d->open_handles = 2;
    uv_close((uv_handle_t *)&d->turn, on_handle_closed);
    uv_close((uv_handle_t *)&d->async, on_handle_closed);
}

static void close_when_idle(struct disk *d) {
    if (d->closing && !d->stopped && (d->unfinished == 0 || d->failed)) {
        shut_down(d);
        d->on_closed(d->on_closed_ctx);
    }
}

void uv_disk_close(struct disk *d, void (*closed)(void *ctx), void *ctx) {
    CHECK(!d->closing);
    CHECK(closed);
    d->closing = true;
    d->on_closed = closed;
    d->on_closed_ctx = ctx;
    for (size_t env = 0; env < DISK_ENVS; env++) {
        writer_expedite(&d->writers[env], false);
    }
    /* Defer the close, because the caller may be a `done` callback that queues more operations. */
    CHECK(uv_async_send(&d->async) == 0);
}

/* Delivers the operations that finished before a failure, then the failure, and nothing after it. */
static void on_async(uv_async_t *async) {
    struct disk *d = async->data;
    struct disk_op *op;
    uv_mutex_lock(&d->finished_mutex);
    struct op_queue reported = d->reported;
    struct op_queue finished = d->finished;
    int failure = d->failure;
    d->reported.first = NULL;
    d->finished.first = NULL;
    uv_mutex_unlock(&d->finished_mutex);
    while (!d->failed && (op = ops_pop(&reported)) != NULL) {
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
    if (d->watcher.deleted && !d->closing && atomic_load(&d->has_deleted_file)) {
        d->watcher.deleted(d->watcher.ctx);
        d->watcher.deleted = NULL;
    }
    close_when_idle(d);
}

/* ---- opening ---- */

/* Sizes the maps for a capacity, and returns the address space that it needs. */
static uint64_t plan_maps(struct disk *d, uint64_t capacity) {
    disk_budget_maps(capacity, UINT64_MAX, &d->maps);
    return d->maps.wanted_bytes;
}

/* LMDB cannot resize a map while it has readers. The maps therefore cover the capacity `grown` if that is cheap. */
static int share_address_space(struct disk *d, uint64_t grown) {
    for (; grown > d->capacity; grown /= 2) {
        if (address_space_is_ample(plan_maps(d, grown))) {
            return 0;
        }
    }
    uint64_t given = address_space(plan_maps(d, d->capacity));
    disk_budget_maps(d->capacity, given, &d->maps);
    if (d->maps.cut && given < DISK_BUDGET_MAPS_MIN) {
        return ERR_NOMEM;
    }
    return 0;
}

/* The directory of a store may be a mount point or a symbolic link, and does not exist in a new node. */
static int locate_stores(struct disk *d) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        struct writer *w = &d->writers[env];
        struct stat st;
        if (!store_path(d->dir, env, w->dir)) {
            return ERR_INVALID;
        }
        const char *existing = w->dir;
        if (stat(w->dir, &st) != 0) {
            existing = d->dir;
        }
        const struct sys_storage storage = sys_storage_of(AT_FDCWD, existing);
        w->device = storage.file_system;
        if (env == DISK_CHUNKS) {
            d->file_system = file_system_fingerprint(storage.has_quota ? storage.file_system : storage.pools[0]);
        }
        w->file_limit = INT64_MAX;
        if (!d->read_only[env]) {
            w->file_limit = file_system_file_limit(existing); /* The probe writes. */
        }
        if (w->file_limit < FILE_LIMIT_LEAST) {
            d->opening = env;
            (void)snprintf(d->reports[env].text, sizeof(d->reports[env].text),
                           "the file size limit is below %u MiB; raise it with ulimit -f", FILE_LIMIT_LEAST >> 20);
            return ERR_NO_SPACE;
        }
    }
    return 0;
}

/* Without holes, a store gets no index (CHUNK_FILES.md), so its first file needs the whole share of addresses. */
static bool is_map_bound(const struct disk *d) {
    const char *chunks = d->writers[DISK_CHUNKS].dir;
    if (!d->maps.cut || d->read_only[DISK_CHUNKS] || !sys_has_holes()) {
        return false;
    }
    return file_system_probe_holes(access(chunks, F_OK) == 0 ? chunks : d->dir) == ERR_REFUSED;
}

struct opening {
    struct disk *disk;
    enum disk_env env;
    bool refuses_loss;
    uv_thread_t thread;
    int status;
};

static uint64_t free_above_reserve(const void *disk) {
    const struct disk *d = disk;
    const uint64_t free_bytes = file_system_space(d->writers[DISK_CHUNKS].dir).free_bytes;
    const uint64_t reserve = disk_budget_reserve(d->capacity);
    return free_bytes - MIN(reserve, free_bytes);
}

static void set_chunk_options(const struct disk *d, struct store_options *options) {
    const long descriptors = sysconf(_SC_OPEN_MAX);
    options->bulk = true;
    options->timeout_ms = CHECK_CHUNKS_MS;
    options->free_bytes = free_above_reserve;
    options->owner = d;
    options->file_bytes = MIN(options->map_size, DISK_BUDGET_CHUNK_FILE);
    options->idle_files_max = (unsigned)MIN(descriptors / IDLE_FILES_SHARE, IDLE_FILES_MAX);
    if (d->is_map_bound) {
        options->idle_files_max = 0;
    } else {
        options->address_bytes = d->maps.chunks_share_bytes;
    }
    if (!sys_has_holes()) { /* A file returns its space only when all its chunks have found room elsewhere. */
        const uint64_t drainable_bytes = MAX(d->capacity / DRAINED_FILE_SHARE, DRAINED_FILE_LEAST);
        options->file_bytes = MIN(options->file_bytes, drainable_bytes);
    }
}

static void open_store(void *arg) {
    static int (*const openers[DISK_ENVS])(const struct store_options *, struct store_report *, struct store **) = {
        [DISK_LOG] = store_open_log, [DISK_META] = store_open_lmdb, [DISK_CHUNKS] = store_open_span};
    struct opening *o = arg;
    struct disk *d = o->disk;
    struct writer *w = &d->writers[o->env];
    struct store_options options = {.path = w->dir,
                                    .map_size = d->maps.bytes[use_of(o->env)],
                                    .file_limit = w->file_limit,
                                    .read_only = d->read_only[o->env],
                                    .refuses_loss = o->refuses_loss,
                                    .segment_bytes = disk_budget_segment(d->capacity),
                                    .space_wait = {writer_pause, w}};
    if (d->waits_for_space) {
        options.headroom_bytes = disk_budget_headroom(d->capacity, use_of(o->env));
    }
    if (o->env == DISK_CHUNKS) {
        set_chunk_options(d, &options);
    }
    if (o->env == DISK_META && d->checks_in_background) {
        options.timeout_ms = CHECK_STATE_MS;
        options.reads_max = CHECK_STATE_READS;
        options.warmer = &d->warmer;
        d->warmer.until_ms = sys_monotonic_ms() + WARM_STATE_MS;
    }
    o->status = openers[o->env](&options, &d->reports[o->env], &d->stores[o->env]);
}

static void reopen_log_if_replicated(struct opening *log, const struct uv_disk_options *options) {
    struct disk *d = log->disk;
    struct txn *state;
    if (!d->stores[DISK_META] || store_begin(d->stores[DISK_META], false, &state) != 0) {
        return;
    }
    log->refuses_loss = options->is_only_copy(state);
    store_abort(state);
    if (!log->refuses_loss) {
        d->reports[DISK_LOG] = (struct store_report){.text = ""};
        open_store(log);
    }
}

/* Opens the stores in parallel, so that a start waits only for the slowest check. */
static int open_stores(struct disk *d, const struct uv_disk_options *options) {
    struct opening openings[DISK_ENVS];
    size_t begun = 0;
    if (d->capacity == 0) {
        return ERR_IO; /* the directory could not be examined */
    }
    for (; begun < DISK_ENVS; begun++) {
        openings[begun] =
            (struct opening){.disk = d, .env = (enum disk_env)begun, .refuses_loss = options->is_only_copy != NULL};
        if (uv_thread_create(&openings[begun].thread, open_store, &openings[begun]) != 0) {
            break;
        }
    }
    int rc = begun < DISK_ENVS ? ERR_NOMEM : 0;
    for (size_t i = begun; i-- > 0;) {
        CHECK(uv_thread_join(&openings[i].thread) == 0);
        /* The log is joined last. */
        if (i == DISK_LOG && options->is_only_copy && openings[i].status == ERR_DAMAGED) {
            reopen_log_if_replicated(&openings[i], options);
        }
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
    store_settle(d->stores[DISK_CHUNKS]); /* missing chunks are detected and fetched without the report */
    return 0;
}

static void checker_main(void *disk) {
    struct disk *d = disk;
    sys_thread_set_name("shoal-checker");
    d->warmer.until_ms = 0;
    while (disk_checking(d) && !atomic_load(&d->warmer.stops)) {
        int rc = store_check_slice(d->stores[DISK_META]);
        if (rc == ERR_CORRUPT) {
            disk_fail(d, rc);
            return;
        }
        if (rc != 0) {
            uv_sleep(CHECK_RETRY_MS);
        }
    }
    if (!d->maps.cut) { /* otherwise the pool may have all the readers that fit */
        store_span_warm(d->stores[DISK_CHUNKS], &d->warmer);
    }
}

static int start_threads(struct disk *d, const struct uv_disk_options *options) {
    for (; d->writers_started < DISK_ENVS; d->writers_started++) {
        struct writer *w = &d->writers[d->writers_started];
        if (uv_thread_create(&w->thread, writer_main, w) != 0) {
            return ERR_NOMEM;
        }
    }
    TRY(pool_start_threads(d, options));
    if (!disk_checking(d)) {
        return 0;
    }
    if (uv_thread_create(&d->checker, checker_main, d) != 0) {
        return ERR_NOMEM;
    }
    d->checker_started = true;
    return 0;
}

/* Initializing a mutex or condition variable cannot fail on the supported systems. */
static void init_shared(struct disk *d) {
    d->reported.by_ran = true;
    CHECK(uv_mutex_init(&d->finished_mutex) == 0);
    CHECK(uv_mutex_init(&d->pool_mutex) == 0);
    CHECK(uv_cond_init(&d->pool_wake) == 0);
    for (size_t env = 0; env < DISK_ENVS; env++) {
        struct writer *w = &d->writers[env];
        w->disk = d;
        w->env = (enum disk_env)env;
        w->run.by_ran = true;
        w->capacity = d->capacity;
        w->txn_bytes_max = disk_budget_txn(d->capacity, use_of(w->env));
        CHECK(uv_mutex_init(&w->mutex) == 0);
        CHECK(uv_mutex_init(&w->free_mutex) == 0);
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

void disk_fingerprint(const struct disk *d, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    char log[sizeof(d->dir) + 8];
    (void)snprintf(log, sizeof(log), "%s/log", d->dir);
    directory_fingerprint(log, out);
}

/* After an error, the caller runs shut_down(). */
static int start_up(struct disk *d, const struct uv_disk_options *options, uint64_t total_bytes) {
    int rc = locate_stores(d);
    d->kernel = kernel_fingerprint();
    if (rc != 0) {
        return rc;
    }
    uint64_t grown = 0;
    if (options->may_grow && total_bytes < UINT64_MAX / 8 / GROWTH_MAX) {
        grown = disk_budget_capacity(options->capacity, total_bytes * GROWTH_MAX);
    }
    TRY(share_address_space(d, grown));
    const uint64_t map_bytes_max = sys_map_bytes_max(); /* It does not limit the chunks, which have many files. */
    d->maps.bytes[DISK_USE_NAMES] = MIN(d->maps.bytes[DISK_USE_NAMES], map_bytes_max);
    d->is_map_bound = is_map_bound(d);
    TRY(open_stores(d, options));
    return start_threads(d, options);
}

int uv_disk_open(uv_loop_t *loop, const struct uv_disk_options *options, struct disk **ret_disk) {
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
    memcpy(d->read_only, options->read_only, sizeof(d->read_only));
    d->waits_for_space = options->waits_for_space;
    d->checks_in_background = options->checks_in_background;
    d->async.data = d;
    CHECK(uv_idle_init(loop, &d->turn) == 0);
    d->turn.data = d;
    uint64_t whole = uv_disk_total_bytes(d->dir);
    d->capacity = disk_budget_capacity(options->capacity, whole);
    init_shared(d);
    (void)signal(SIGXFSZ, SIG_IGN);
    int rc = start_up(d, options, whole);
    if (rc != 0) {
        if (options->ret_failed) {
            *options->ret_failed = d->opening;
        }
        if (options->reason) {
            (void)snprintf(options->reason, options->reason_size, "%s", d->reports[d->opening].text);
        }
        shut_down(d);
        return rc;
    }
    *ret_disk = d;
    return 0;
}
