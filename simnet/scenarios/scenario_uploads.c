/* Scenarios about listings, the completion and quota of multipart uploads, and the pins that keep a removed version
 * readable during a get. All use the real client (cli/lib/core). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"
#include "simnet/world/stores.h"

#define NODES 3
#define RESPONSE_MS 60000
#define SWEEP_MS 130000 /* Two scans for ended uploads (node/files/upload_sweep.c). */
#define KEY_STREAM ((uint64_t)10 << 48)

struct fixture_client {
    struct sim_fixture *sim_fixture;
    struct sim_driver *driver;
    bool is_ready;
    struct version version; /* From the last result. */
};

static void set_ready(void *ctx, struct client_op *op) {
    (void)op;
    ((struct fixture_client *)ctx)->is_ready = true;
}

static bool is_ready(const void *ctx) {
    return ((const struct fixture_client *)ctx)->is_ready;
}

static struct fixture_client *connect_to(struct sim_fixture *d, uint32_t node) {
    struct fixture_client *s = fixture_alloc(d, sizeof(*s));
    const struct sim_driver_params p = {
        .hosts = &node, .host_count = 1, .retry_ms = CLIENT_RETRY_MS, .ready = set_ready, .ctx = s};
    s->sim_fixture = d;
    s->driver = sim_driver_new(d->stage.swarm.sim, &p);
    return s;
}

/* Waits until an operation can proceed. Returns false on timeout. */
static bool await_progress(struct fixture_client *s) {
    s->is_ready = false;
    bool ready = fixture_run_until(s->sim_fixture, RESPONSE_MS, is_ready, s);
    script_expect(s->sim_fixture->script, ready, "a request gets no response");
    (void)sim_driver_client(s->driver);
    return ready;
}

static int request(struct fixture_client *s, const struct client_message *m, const struct buf *body) {
    struct client_op *op = client_file_request(sim_driver_client(s->driver), NULL, m, body);
    const struct client_message *result;
    while (op->status == CLIENT_PENDING && await_progress(s)) {
    }
    int rc = client_call_next(op, &result, NULL);
    if (rc == 0 && result->kind == CLIENT_RESULT) {
        memcpy(s->version.bytes, result->u.result.version, sizeof(s->version.bytes));
    }
    client_op_free(op);
    return rc;
}

static void expect_status(struct fixture_client *s, int status, int expected, const char *action) {
    script_expect(s->sim_fixture->script, status == expected, "%s: status %d instead of %d", action, status, expected);
}

static struct client_message message_of(enum client_kind kind, const char *name, const struct version *upload,
                                        uint32_t part) {
    struct client_message m = {.kind = kind, .u.put = {.name = client_text_of(name), .upload.part = part}};
    if (upload) {
        memcpy(m.u.put.upload.id, upload->bytes, sizeof(upload->bytes));
    }
    return m;
}

static int put_content(struct fixture_client *s, struct client_message m, uint64_t content, size_t size) {
    struct buf body;
    buf_init(&body, size + 1);
    if (size > 0) {
        content_fill(content, 0, buf_extend(&body, size), size);
    }
    m.u.put.size = size;
    int rc = request(s, &m, &body);
    buf_release(&body);
    return rc;
}

static struct version begin_upload(struct fixture_client *s, const char *name) {
    const struct client_message m = message_of(CLIENT_UPLOAD_BEGIN, name, NULL, 0);
    expect_status(s, request(s, &m, NULL), 0, "the start of an upload");
    return s->version;
}

static int complete_upload(struct fixture_client *s, struct client_message m, uint32_t parts) {
    struct buf body;
    buf_init(&body, PIECES_BYTES_MAX);
    for (uint32_t i = 1; i <= parts; i++) {
        schema_encode(&piece_schema, &(const struct piece){.part = i, .length = PIECE_TO_END}, &body);
    }
    int rc = request(s, &m, &body);
    buf_release(&body);
    return rc;
}

static void purge(struct fixture_client *s, const char *name) {
    const struct client_message m = {.kind = CLIENT_RM,
                                     .u.put = {.name = client_text_of(name), .removal = CLIENT_RM_NOW}};
    int rc = request(s, &m, NULL);
    expect_status(s, rc == ERR_NOT_FOUND ? 0 : rc, 0, "a removal");
}

/* ---- listings ---------------------------------------------------------------------------------------------------- */

#define BUCKET "listed/"
#define KEYS 120
#define ROWS_MAX 5 /* Per key. */
#define LISTINGS 50

struct model_row {
    struct version version;
    bool is_marker;
};

struct model_key {
    char name[NAME_TEXT_MAX + 1];
    struct model_row versions[ROWS_MAX], uploads[ROWS_MAX]; /* In listing order. */
    uint32_t version_count, upload_count;
};

struct model_entry {
    const char *key;
    size_t size;
    const struct model_row *row; /* NULL for a folder. */
    bool is_old;
};

struct listing_model {
    struct model_key keys[KEYS];
    struct model_entry expected[KEYS * ROWS_MAX];
    size_t count;
};

static const char *key_of(const struct model_key *k) {
    return k->name + strlen(BUCKET);
}

/* Row keys truncate a long key: at NAME_OLD_VERSION_KEY bytes for old versions, and at NAME_INDEX_KEY for current ones.
 * The long stems produce keys that differ only near or beyond those limits. */
static void draw_key(struct prng *p, char name[NAME_TEXT_MAX + 1]) {
    static const char *const tokens[] = {"a", "b", "/", "/", "--", "\x01", "\xc3\xa9", "0"};
    static const size_t stems[] = {0, 0, 0, 0, 358, 398, NAME_KEY_MAX - 10};
    size_t size = strlen(BUCKET) + stems[prng_below(p, COUNT_OF(stems))];
    memset(name, 'k', size);
    memcpy(name, BUCKET, strlen(BUCKET));
    for (uint64_t left = prng_range(p, 1, 5); left > 0; left--) {
        size += (size_t)snprintf(name + size, 3, "%s", tokens[prng_below(p, COUNT_OF(tokens))]);
    }
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const struct model_key *)a)->name, ((const struct model_key *)b)->name);
}

static void add_version(struct fixture_client *s, struct model_key *k, bool is_marker) {
    struct client_message m = message_of(is_marker ? CLIENT_RM : CLIENT_PUT, k->name, NULL, 0);
    m.u.put.as_object = true;
    m.u.put.attributes.system = (struct system_part){.summary = (const uint8_t *)"etag", .summary_size = 4};
    expect_status(s, is_marker ? request(s, &m, NULL) : put_content(s, m, 1, 8), 0, "a change of an object");
    memmove(k->versions + 1, k->versions, k->version_count++ * sizeof(k->versions[0]));
    k->versions[0] = (struct model_row){s->version, is_marker};
}

/* Some keys are removed before versioning is enabled. That leaves an undo version, which these listings must omit. */
static void fill_bucket(struct fixture_client *s, struct prng *p, struct listing_model *m) {
    const struct client_message create = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = {BUCKET, strlen(BUCKET) - 1},
                     .change = {.action = BUCKET_CREATE, .record.versioning = VERSIONING_ENABLED}}};
    for (struct model_key *k = m->keys; k < m->keys + KEYS; k++) {
        draw_key(p, k->name);
        const struct client_message removal = message_of(CLIENT_RM, k->name, NULL, 0);
        if (prng_chance(p, PRNG_MILLION / 4)) {
            expect_status(s, put_content(s, message_of(CLIENT_PUT, k->name, NULL, 0), 1, 8), 0, "a put");
            expect_status(s, request(s, &removal, NULL), 0, "a removal");
        }
    }
    qsort(m->keys, KEYS, sizeof(m->keys[0]), by_name);
    expect_status(s, request(s, &create, NULL), 0, "the creation of the bucket");
    for (struct model_key *k = m->keys; k < m->keys + KEYS; k++) {
        bool repeats = k > m->keys && by_name(k, k - 1) == 0;
        for (uint64_t left = repeats ? 0 : prng_below(p, ROWS_MAX + 1); left > 0; left--) {
            add_version(s, k, prng_chance(p, PRNG_MILLION / 4));
        }
        for (uint64_t left = repeats ? 0 : prng_below(p, 3); left > 0; left--) {
            fixture_run_for(s->sim_fixture, 2);
            k->uploads[k->upload_count++].version = begin_upload(s, k->name);
        }
    }
}

static void expect_rows(struct listing_model *m, const struct model_key *k, const struct client_list_params *p) {
    static const struct version none;
    const char *key = key_of(k), *prefix = p->prefix.bytes + strlen(BUCKET);
    const struct model_row *rows = p->scope == LISTING_UPLOADS ? k->uploads : k->versions;
    uint32_t count = p->scope == LISTING_UPLOADS ? k->upload_count : k->version_count;
    count = p->scope == LISTING_FILES ? count > 0 && !rows[0].is_marker : count;
    if (count == 0 || strncmp(key, prefix, strlen(prefix)) != 0) {
        return;
    }
    const char *found = p->delimiter.size > 0 ? strstr(key + strlen(prefix), p->delimiter.bytes) : NULL;
    const size_t size = found ? (size_t)(found - key) + p->delimiter.size : strlen(key);
    const int order = name_key_order(key, size, p->after.bytes, p->after.size);
    const struct model_entry *last = m->count > 0 ? &m->expected[m->count - 1] : NULL;
    if (found && order > 0 && !(last && last->size == size && memcmp(last->key, key, size) == 0)) {
        m->expected[m->count++] = (struct model_entry){.key = key, .size = size};
    }
    bool passed = order > 0;
    for (uint32_t i = 0; i < count && !found; i++) {
        if (passed) {
            m->expected[m->count++] = (struct model_entry){key, size, &rows[i], p->scope == LISTING_VERSIONS && i > 0};
        }
        passed |= order == 0 && memcmp(p->after_version, &none, sizeof(none)) != 0 &&
                  memcmp(p->after_version, &rows[i].version, sizeof(none)) == 0;
    }
}

static bool is_expected(const struct client_listed *l, const struct model_entry *e, enum listing_scope scope) {
    const struct system_part *system = &l->entry.attributes.system;
    if (l->entry.name.size != strlen(BUCKET) + e->size ||
        memcmp(l->entry.name.bytes + strlen(BUCKET), e->key, e->size) != 0 || l->is_folder != !e->row) {
        return false;
    }
    return !e->row || (memcmp(l->entry.version, &e->row->version, VERSION_SIZE) == 0 && l->is_old == e->is_old &&
                       e->row->is_marker == ((system->flags & SYSTEM_MARKER) != 0) &&
                       (scope == LISTING_UPLOADS || e->row->is_marker ||
                        (system->summary_size == 4 && memcmp(system->summary, "etag", 4) == 0)));
}

static void compare_listing(struct fixture_client *s, struct listing_model *m, const struct client_list_params *p) {
    struct client_op *op = client_list(sim_driver_client(s->driver), NULL, p);
    struct client_listed listed;
    size_t seen = 0;
    int rc;
    m->count = 0;
    for (const struct model_key *k = m->keys; k < m->keys + KEYS; k++) {
        expect_rows(m, k, p);
    }
    while ((rc = client_list_next(op, &listed)) == 0 || (rc == CLIENT_PENDING && await_progress(s))) {
        script_expect(s->sim_fixture->script,
                      rc != 0 || (seen < m->count && is_expected(&listed, &m->expected[seen], p->scope)),
                      "entry %zu of a listing of scope %d differs from the model", seen, (int)p->scope);
        script_expect(s->sim_fixture->script, rc != 0 || (listed.content != NULL) == (p->contents && !listed.is_folder),
                      "entry %zu of a listing lacks its content, or has one that was not requested", seen);
        seen += rc == 0;
    }
    script_expect(s->sim_fixture->script, rc == CLIENT_DONE && seen == m->count,
                  "a listing of scope %d ends with %d after %zu of %zu entries", (int)p->scope, rc, seen, m->count);
    client_op_free(op);
}

/* A prefix and `after` may end within a character. */
static void check_random_listing(struct fixture_client *s, struct prng *p, struct listing_model *m) {
    static const char *const delimiters[] = {"", "", "/", "/", "--", "a", "\xc3", "k0"};
    static const uint32_t page_sizes[] = {0, 0, 3, 10, 40};
    const struct model_key *k = &m->keys[prng_below(p, KEYS)];
    const char *delimiter = delimiters[prng_below(p, COUNT_OF(delimiters))];
    const size_t size = strlen(key_of(k));
    char prefix[NAME_TEXT_MAX + 1];
    const size_t cut = prng_chance(p, PRNG_MILLION / 2) ? size : 1 + prng_below(p, 6);
    (void)snprintf(prefix, sizeof(prefix), BUCKET "%.*s", (int)(cut < size ? size - cut : 0), key_of(k));
    struct client_list_params params = {.scope = (enum listing_scope)prng_below(p, LISTING_PARTS),
                                        .prefix = client_text_of(prefix),
                                        .delimiter = {delimiter, strlen(delimiter)},
                                        .after = {key_of(k), 0},
                                        .page_size = page_sizes[prng_below(p, 5)]};
    const uint32_t count = params.scope == LISTING_UPLOADS ? k->upload_count : k->version_count;
    if (prng_chance(p, PRNG_MILLION / 2)) {
        params.after.size = size - prng_below(p, 2);
    }
    if (params.after.size == size && params.scope != LISTING_FILES && count > 0 && prng_chance(p, PRNG_MILLION / 2)) {
        const struct model_row *rows = params.scope == LISTING_UPLOADS ? k->uploads : k->versions;
        memcpy(params.after_version, &rows[prng_below(p, count)].version, VERSION_SIZE);
    }
    compare_listing(s, m, &params);
    if (params.scope == LISTING_FILES) {
        params.contents = true;
        compare_listing(s, m, &params);
    }
}

void scenario_listing_model(struct script *script) {
    struct sim_fixture *d = sim_fixture_new(script, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1);
        struct listing_model *m = fixture_alloc(d, sizeof(*m));
        struct prng p;
        prng_init(&p, script->seed, PRNG_SCENARIO, KEY_STREAM);
        fill_bucket(s, &p, m);
        for (int i = 0; i < LISTINGS && !script->failed; i++) {
            check_random_listing(s, &p, m);
        }
        for (const struct model_key *k = m->keys; k < m->keys + KEYS; k++) {
            purge(s, k->name);
        }
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}

/* ---- the end of an upload ---------------------------------------------------------------------------------------- */

#define TARGET "uploads/target"
#define MANY_PARTS 300 /* More parts than a single command can release. */
#define CHUNKED_SIZE ((size_t)40000)

static void expect_name_rows(struct sim_fixture *d, size_t expected, const char *when) {
    size_t rows = fixture_rows(d, 1, DISK_META, TABLE_NAMES);
    script_expect(d->script, rows == expected, "%s, NAMES has %zu rows instead of %zu", when, rows, expected);
}

static void complete_many(struct fixture_client *s) {
    const struct version id = begin_upload(s, TARGET);
    struct client_message m = message_of(CLIENT_COMPOSE_PIECES, TARGET, &id, 0);
    for (uint32_t i = 1; i <= MANY_PARTS; i++) {
        expect_status(s, put_content(s, message_of(CLIENT_PUT, TARGET, &id, i), i, i % 50 ? 10 : CHUNKED_SIZE), 0,
                      "a part");
    }
    const struct client_message other = message_of(CLIENT_COMPOSE_PIECES, TARGET "2", &id, 0);
    expect_status(s, complete_upload(s, other, 1), ERR_NOT_FOUND, "a completion under another name");
    expect_status(s, complete_upload(s, m, MANY_PARTS + 1), ERR_NOT_FOUND, "a completion with a missing part");
    m.u.put.condition = CLIENT_MATCH;
    m.u.put.match[0] = 1;
    expect_status(s, complete_upload(s, m, MANY_PARTS), ERR_PRECONDITION, "a completion whose condition fails");
    m.u.put.condition = CLIENT_ABSENT;
    expect_status(s, complete_upload(s, m, MANY_PARTS), 0, "a completion");
    const struct version first = s->version;
    fixture_run_for(s->sim_fixture, SWEEP_MS);
    expect_name_rows(s->sim_fixture, 2, "after the sweep of a completed upload");
    expect_status(s, complete_upload(s, m, MANY_PARTS), 0, "a repeated completion");
    script_expect(s->sim_fixture->script, memcmp(&first, &s->version, sizeof(first)) == 0,
                  "a repetition has another result");
    m.u.put.condition = CLIENT_ANY;
    expect_status(s, complete_upload(s, m, 2), ERR_NOT_FOUND, "a second completion with other parts");
    purge(s, TARGET);
}

void scenario_upload_swept(struct script *script) {
    struct sim_fixture *d =
        sim_fixture_new(script, &(const struct fixture_options){.nodes = 1, .replicas = 1, .bits = 1});
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1);
        complete_many(s);
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}

static void expect_rest(struct sim_fixture *d) {
    fixture_run_for(d, 2 * (uint64_t)SWEEP_MS);
    const uint64_t before = sim_disk_work(fixture_host(d, 1), DISK_META).read_bytes;
    fixture_run_for(d, SWEEP_MS);
    const uint64_t read_bytes = sim_disk_work(fixture_host(d, 1), DISK_META).read_bytes - before;
    script_expect(d->script, read_bytes == 0, "an idle node reads %" PRIu64 " bytes", read_bytes);
}

/* An entry that only keeps the time causes a walk too. It follows the pause, before the deadline. */
static void await_end_of_result(struct sim_fixture *d, size_t rows) {
    fixture_pause(d, UPLOAD_RESULT_MS - 6 * (uint64_t)SWEEP_MS);
    fixture_run_for(d, 2 * (uint64_t)SWEEP_MS);
    expect_name_rows(d, rows + 1, "before the deadline of a result");
    fixture_run_for(d, 2 * (uint64_t)SWEEP_MS);
    expect_name_rows(d, rows, "after the deadline of a result");
}

/* One upload stays open, and the other completes. The bucket is coded, so its leader also sends notices. */
void scenario_idle_upload(struct script *script) {
    const struct fixture_options options = {
        .nodes = 1, .replicas = 1, .scrub_ms = UPLOAD_IDLE_MS, .compare_ms = UPLOAD_IDLE_MS};
    const struct storage_policy coded = {.changed_ms = 1, .storage_class = STORAGE_CODED};
    struct sim_fixture *d = sim_fixture_new(script, &options);
    script_require(script, fixture_storage(d, 1, "uploads", &coded) == 0, "the bucket is coded");
    fixture_run_for(d, SWEEP_MS);
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1);
        const struct version open = begin_upload(s, TARGET), id = begin_upload(s, TARGET);
        const struct client_message abort = message_of(CLIENT_UPLOAD_ABORT, TARGET, &open, 0);
        expect_status(s, put_content(s, message_of(CLIENT_PUT, TARGET, &id, 1), 1, 10), 0, "a part");
        expect_status(s, complete_upload(s, message_of(CLIENT_COMPOSE_PIECES, TARGET, &id, 0), 1), 0, "a completion");
        expect_rest(d);
        await_end_of_result(d, 3); /* The file, and the two rows of the open upload. */
        expect_status(s, request(s, &abort, NULL), 0, "an abort");
        purge(s, TARGET);
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}

/* The bucket has space for one file and three parts. */
void scenario_upload_quota(struct script *script) {
    const struct bucket_settings quota = {.changed_ms = 1, .names_max = 1, .bytes_max = 3 * CHUNKED_SIZE};
    struct sim_fixture *d = sim_fixture_new(script, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    script_require(script, fixture_bucket(d, 1, TARGET, &quota) == 0, "the bucket has a quota");
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1);
        struct version id = begin_upload(s, TARGET);
        const struct client_message abort = message_of(CLIENT_UPLOAD_ABORT, TARGET, &id, 0);
        for (int round = 0; round < 2; round++) {
            for (uint32_t part = 1; part <= 4; part++) {
                expect_status(s, put_content(s, message_of(CLIENT_PUT, TARGET, &id, part), part, CHUNKED_SIZE),
                              part <= 3 ? 0 : ERR_FULL, "a part");
            }
            expect_status(s, put_content(s, message_of(CLIENT_PUT, TARGET, &id, 2), 9, CHUNKED_SIZE), 0,
                          "a part that replaces one");
            if (round == 0) {
                expect_status(s, request(s, &abort, NULL), 0, "an abort");
                id = begin_upload(s, TARGET);
            }
        }
        expect_status(s, complete_upload(s, message_of(CLIENT_COMPOSE_PIECES, TARGET, &id, 0), 3), 0,
                      "a completion in a full bucket");
        purge(s, TARGET);
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}

/* ---- pins -------------------------------------------------------------------------------------------------------- */

#define PINNED "pins/file"
#define PINNED_SIZE ((size_t)20 * 1024 * 1024) /* More than the node and the client read ahead. */
#define PIN_MS 60000

/* Returns the status of the get: CLIENT_PENDING if it stops at `end`. */
static int read_until(struct fixture_client *s, struct client_op *op, struct content_reader *r, uint64_t end) {
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    (void)sim_driver_client(s->driver);
    while (r->got < end &&
           ((rc = client_get_read(op, &bytes, &size)) == 0 || (rc == CLIENT_PENDING && await_progress(s)))) {
        if (rc == 0) {
            content_reader_add(r, bytes, size);
        }
    }
    return rc == 0 ? CLIENT_PENDING : rc;
}

static struct client_op *get_removed(struct fixture_client *s, uint64_t content, struct content_reader *r) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(PINNED), .length = CLIENT_SIZE_UNKNOWN}};
    expect_status(s, put_content(s, message_of(CLIENT_PUT, PINNED, NULL, 0), content, PINNED_SIZE), 0, "a put");
    struct client_op *op =
        client_get(sim_driver_client(s->driver), NULL, &(const struct client_get_params){.request = &get});
    content_reader_init(r, PINNED_SIZE);
    expect_status(s, read_until(s, op, r, 1), CLIENT_PENDING, "the start of a get");
    purge(s, PINNED);
    return op;
}

static void expect_outbox(struct sim_fixture *d, uint32_t node, size_t expected, const char *when) {
    size_t rows = fixture_rows(d, node, DISK_META, TABLE_OUTBOX);
    script_expect(d->script, rows == expected, "%s, the outbox has %zu rows instead of %zu", when, rows, expected);
}

void scenario_get_pinned(struct script *script) {
    struct sim_fixture *d = sim_fixture_new(script, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    const uint32_t leader = fixture_leader(d, fixture_group(d, PINNED)), reader = fixture_other(d, leader, 0);
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, reader);
        struct content_reader r;
        struct client_op *op = get_removed(s, 1, &r);
        fixture_crash(d, leader, SIM_CRASH_PROCESS);
        for (int i = 0; i < 5; i++) {
            fixture_run_for(d, PIN_MS / 3);
            expect_status(s, read_until(s, op, &r, r.got + 1), CLIENT_PENDING, "a slow get");
            fixture_start(d, leader);
        }
        expect_outbox(d, leader, 1, "while a get outlasts its first pin");
        expect_status(s, read_until(s, op, &r, UINT64_MAX), CLIENT_DONE, "a get of a version that was removed");
        script_expect(script, content_reader_finish(&r) == content_identity(1, PINNED_SIZE) && !r.torn,
                      "a get of a version that was removed returns other bytes");
        client_op_free(op);
        fixture_run_for(d, PIN_MS / 6);
        expect_outbox(d, leader, 0, "after the get");

        (void)get_removed(s, 2, &r);
        fixture_crash(d, reader, SIM_CRASH_PROCESS);
        sim_driver_free(s->driver);
        fixture_run_for(d, PIN_MS / 2);
        expect_outbox(d, leader, 1, "while the pin of a failed node lasts");
        fixture_run_for(d, PIN_MS);
        expect_outbox(d, leader, 0, "after the pin has expired");
    }
    fixture_end(d);
}

#define SHORT_SIZE ((size_t)4 * CHUNK_PLAIN_MAX)
#define SHORT_GETS 7 /* Together they have more chunks than the node has slots. */
#define SMALL_WINDOW 65536
#define QUIET_MS 5000

struct paused_get {
    struct client_op *op;
    struct content_reader reader;
    uint64_t content, size;
};

/* Reads the first bytes of a file that has this content. */
static void begin_get(struct fixture_client *s, uint64_t content, uint64_t size, uint64_t window,
                      struct paused_get *out) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(PINNED), .length = CLIENT_SIZE_UNKNOWN}};
    const struct client_get_params params = {.request = &get, .window = window, .trusts_checksums = true};
    *out = (struct paused_get){.content = content, .size = size};
    out->op = client_get(sim_driver_client(s->driver), NULL, &params);
    content_reader_init(&out->reader, size);
    expect_status(s, read_until(s, out->op, &out->reader, 1), CLIENT_PENDING, "the start of a get");
}

static void finish_get(struct script *script, struct fixture_client *s, struct paused_get *get) {
    expect_status(s, read_until(s, get->op, &get->reader, UINT64_MAX), CLIENT_DONE, "the rest of a get");
    const uint64_t identity = content_reader_finish(&get->reader);
    script_expect(script, identity == content_identity(get->content, get->size) && !get->reader.torn,
                  "a get returns other bytes");
    client_op_free(get->op);
}

void scenario_get_unpinned(struct script *script) {
    struct sim_fixture *d = sim_fixture_new(script, &(const struct fixture_options){.nodes = 1, .replicas = 1});
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1);
        struct paused_get gets[SHORT_GETS];
        expect_status(s, put_content(s, message_of(CLIENT_PUT, PINNED, NULL, 0), 1, SHORT_SIZE), 0, "a put");
        fixture_run_for(d, QUIET_MS);
        const size_t rows = fixture_rows(d, 1, DISK_META, TABLE_ABORTED);
        begin_get(s, 1, SHORT_SIZE, 0, &gets[0]);
        finish_get(script, s, &gets[0]);
        fixture_run_for(d, 500);
        script_expect(script, fixture_rows(d, 1, DISK_META, TABLE_ABORTED) == rows, "a prompt get has committed a pin");

        for (uint64_t i = 0; i < SHORT_GETS; i++) {
            expect_status(s, put_content(s, message_of(CLIENT_PUT, PINNED, NULL, 0), 2 + i, SHORT_SIZE), 0, "a put");
            begin_get(s, 2 + i, SHORT_SIZE, SMALL_WINDOW, &gets[i]);
            purge(s, PINNED);
            fixture_run_for(d, QUIET_MS);
        }
        script_require(script, fixture_rows(d, 1, DISK_META, TABLE_OUTBOX) < SHORT_GETS, "a removal precedes a pin");
        for (int i = SHORT_GETS - 1; i >= 0; i--) {
            finish_get(script, s, &gets[i]);
        }
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}

/* ---- shared memory ----------------------------------------------------------------------------------------------- */

#define SHARING_GETS 10 /* Together their windows exceed the slots. */

/* Returns the bytes that a whole get receives in shared memory. */
static uint64_t get_shared_bytes(struct sim_fixture *d, struct fixture_client *s) {
    struct metrics before = {0}, after = {0};
    struct paused_get get;
    swarm_metrics(&d->stage.swarm, &before);
    begin_get(s, 1, PINNED_SIZE, 0, &get);
    finish_get(d->script, s, &get);
    swarm_metrics(&d->stage.swarm, &after);
    return after.client_shared_bytes - before.client_shared_bytes;
}

void scenario_get_shared(struct script *script) {
    struct sim_fixture *d = sim_fixture_new(script, &(const struct fixture_options){.nodes = 1, .replicas = 1});
    if (!script->failed) {
        struct fixture_client *s = connect_to(d, 1), *other = connect_to(d, 1);
        struct paused_get gets[SHARING_GETS];
        expect_status(s, put_content(s, message_of(CLIENT_PUT, PINNED, NULL, 0), 1, PINNED_SIZE), 0, "a put");
        for (int i = 0; i < SHARING_GETS; i++) {
            begin_get(s, 1, PINNED_SIZE, 0, &gets[i]);
        }
        fixture_run_for(d, QUIET_MS);
        script_expect(script, get_shared_bytes(d, other) == 0, "the node exceeds its limit of shared memory");

        client_op_free(gets[0].op);
        for (int i = 3; i < SHARING_GETS; i++) {
            client_op_free(gets[i].op);
        }
        (void)sim_driver_client(s->driver);
        fixture_run_for(d, QUIET_MS);
        script_expect(script, get_shared_bytes(d, other) == PINNED_SIZE, "the slots of cancelled gets stay in use");
        finish_get(script, s, &gets[1]);

        sim_driver_disconnect(s->driver);
        fixture_run_for(d, QUIET_MS);
        finish_get(script, s, &gets[2]);
        purge(s, PINNED);
        sim_driver_free(other->driver);
        sim_driver_free(s->driver);
    }
    fixture_end(d);
}
