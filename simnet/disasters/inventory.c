/* The files of a run, and the checker of their fate. It reads the disks, and trusts no node's opinion of them. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/content.h"

#define INLINE_SIZE 200
#define CHUNKED_SIZE 140000 /* One chunk that is large enough to be coded. */
#define INLINE_EVERY 3
#define LARGE_EVERY 13 /* Such a file has two to four chunks. */
#define MORE_CHUNKS_MAX 3
#define BACKGROUND_PUTS 3
#define BACKGROUND_FILES_MAX 90

static struct user_request put_of(const struct inventory_file *file) {
    struct user_request put = {
        .kind = USER_PUT, .content = file->content, .size = file->size, .timeout_us = STAGE_CALL_US};
    memcpy(put.name, file->name, sizeof(put.name));
    return put;
}

static struct user_request add_file(struct disaster *d) {
    CHECK(d->file_count < INVENTORY_MAX);
    const uint32_t index = d->file_count++;
    struct inventory_file *file = &d->files[index];
    *file = (struct inventory_file){.content = prng_u64(&d->prng),
                                    .size = index % INLINE_EVERY == 0 ? INLINE_SIZE : CHUNKED_SIZE,
                                    .has_name = true,
                                    .has_content = true};
    if (index % LARGE_EVERY == LARGE_EVERY - 1) {
        file->size += (1 + file->content % MORE_CHUNKS_MAX) * CHUNK_PLAIN_MAX;
    }
    if (d->file_bytes_max > 0) {
        file->size = MIN(file->size, d->file_bytes_max);
    }
    snprintf(file->name, sizeof(file->name), "%s/file %" PRIu32, index % 2 == 0 ? INVENTORY_PLAIN : INVENTORY_CODED,
             index);
    return put_of(file);
}

bool inventory_store(struct disaster *d, uint32_t count) {
    for (; count > 0; count--) {
        if (!console_require(d, add_file(d))) {
            return false;
        }
    }
    return true;
}

bool inventory_try_store(struct disaster *d) {
    if (!console_request(d, add_file(d))) {
        return false;
    }
    struct inventory_file *file = &d->files[d->file_count - 1];
    file->is_unacknowledged = d->response.status != 0;
    file->has_name = !file->is_unacknowledged;
    return true;
}

bool inventory_put_again(struct disaster *d, struct inventory_file *file) {
    if (!console_request(d, put_of(file))) {
        return false;
    }
    if (d->response.status == 0) {
        file->has_name = file->has_content = true;
        file->is_reported = false;
    }
    return true;
}

bool inventory_remove_last(struct disaster *d) {
    struct inventory_file *file = &d->files[d->file_count - 1];
    struct user_request removal = {.kind = USER_REMOVE, .now = true};
    memcpy(removal.name, file->name, sizeof(removal.name));
    file->is_unwanted = true;
    return console_require(d, removal);
}

bool inventory_list(struct disaster *d, bool present[INVENTORY_MAX]) {
    memset(present, 0, INVENTORY_MAX * sizeof(present[0]));
    for (uint32_t i = 0; i < d->file_count; i++) {
        struct user_request request = {.kind = USER_STAT};
        memcpy(request.name, d->files[i].name, sizeof(request.name));
        if (console_host(d) == 0 || !console_request(d, request)) {
            return false;
        }
        present[i] = d->response.status == 0;
        if (!present[i] && d->response.status != ERR_NOT_FOUND) {
            return false;
        }
    }
    return true;
}

static void put_ended(void *ctx, const struct user_result *result) {
    struct inventory_file *file = ctx;
    file->is_unacknowledged = result->status != 0;
    if (result->status == 0 && !file->spans_loss) {
        file->has_name = file->has_content = true;
    }
}

void inventory_begin_puts(struct disaster *d) {
    for (int i = 0; i < BACKGROUND_PUTS && d->has_writers && d->file_count < BACKGROUND_FILES_MAX; i++) {
        const uint32_t host = console_host(d);
        if (host == 0) {
            return;
        }
        const struct user_request put = add_file(d);
        struct inventory_file *file = &d->files[d->file_count - 1];
        file->has_name = false;
        file->is_unacknowledged = true;
        user_call(sim_host(d->stage.swarm.sim, host), &put, put_ended, file);
    }
}

static bool has_whole_chunks(const struct inventory_file *file) {
    return file->size > INLINE_MAX && strncmp(file->name, INVENTORY_PLAIN, strlen(INVENTORY_PLAIN)) == 0;
}

bool inventory_rewrite_files(struct disaster *d) {
    for (const struct inventory_file *file = d->files; file < d->files + d->file_count; file++) {
        struct user_request removal = {.kind = USER_REMOVE, .now = true};
        memcpy(removal.name, file->name, sizeof(removal.name));
        if (has_whole_chunks(file) && (!console_require(d, removal) || !console_require(d, put_of(file)))) {
            return false;
        }
    }
    return true;
}

bool inventory_copy_files(struct disaster *d) {
    const uint32_t count = d->file_count;
    for (struct inventory_file *original = d->files; original < d->files + count; original++) {
        struct user_request request = {.kind = USER_COPY};
        if (!has_whole_chunks(original)) {
            continue;
        }
        CHECK(d->file_count < INVENTORY_MAX);
        struct inventory_file *copy = &d->files[d->file_count++];
        *copy = *original;
        snprintf(copy->name, sizeof(copy->name), INVENTORY_PLAIN "/copy %" PRIu32, d->file_count);
        memcpy(request.name, original->name, sizeof(request.name));
        memcpy(request.after, copy->name, sizeof(request.after));
        copy->is_copy = true;
        original->is_unwanted = true;
        if (!console_require(d, request)) {
            return false;
        }
    }
    return true;
}

bool inventory_remove_copies(struct disaster *d) {
    for (struct inventory_file *file = d->files; file < d->files + d->file_count; file++) {
        struct user_request removal = {.kind = USER_REMOVE, .now = true};
        if (!file->is_copy) {
            continue;
        }
        memcpy(removal.name, file->name, sizeof(removal.name));
        file->is_unwanted = true;
        if (!console_require(d, removal)) {
            return false;
        }
    }
    return true;
}

static void removal_ended(void *ctx, const struct user_result *result) {
    (void)ctx;
    (void)result;
}

void inventory_remove_originals(struct disaster *d) {
    for (const struct inventory_file *file = d->files; file < d->files + d->file_count; file++) {
        struct user_request request = {.kind = USER_REMOVE, .now = true, .timeout_us = STAGE_CALL_US};
        memcpy(request.name, file->name, sizeof(request.name));
        if (file->is_unwanted && !file->is_copy) {
            user_call(sim_host(d->stage.swarm.sim, console_host(d)), &request, removal_ended, NULL);
        }
    }
}

struct digest inventory_chunk(const struct inventory_file *file, uint64_t offset) {
    const size_t size = MIN(file->size - offset, CHUNK_PLAIN_MAX);
    struct digest digest;
    uint8_t *stored = malloc(CHUNK_HEADER_SIZE + size);
    CHECK(stored);
    chunk_header_encode(stored, 0, size);
    content_fill(file->content, offset, stored + CHUNK_HEADER_SIZE, size);
    digest_of(stored, CHUNK_HEADER_SIZE + size, &digest);
    free(stored);
    return digest;
}

void inventory_report(struct disaster *d, const char *name) {
    for (uint32_t i = 0; i < d->file_count; i++) {
        d->files[i].is_reported |= strcmp(d->files[i].name, name) == 0;
    }
}

/* ---- the disks ----------------------------------------------------------------------------------------------------
 */

/* Keys are unique across the buckets. */
static void note_name(const struct disaster *d, const struct name_row *row, uint64_t *stored_ms) {
    for (uint32_t i = 0; i < d->file_count; i++) {
        const char *key = strchr(d->files[i].name, '/') + 1;
        if (strlen(key) == row->key_size && memcmp(key, row->key, row->key_size) == 0) {
            stored_ms[i] = MAX(row->modified_ms, 1);
        }
    }
}

void inventory_read_names(const struct disaster *d, struct store *state, uint64_t stored_ms[INVENTORY_MAX]) {
    struct chunk_ref *chunks = calloc(COMMAND_CHUNKS_MAX, sizeof(*chunks));
    struct slice key, value;
    struct txn *txn;
    CHECK(chunks && store_begin(state, false, &txn) == 0);
    int rc = txn_seek(txn, TABLE_NAMES, (struct slice){0}, &key, &value);
    while (rc == 0 || rc == ERR_DAMAGED) {
        struct name_row row;
        uint8_t last[TXN_KEY_MAX];
        if (rc == 0 && name_row_decode(value.bytes, value.size, chunks, &row) == 0) {
            note_name(d, &row, stored_ms);
        }
        memcpy(last, key.bytes, key.size);
        rc = txn_next(txn, TABLE_NAMES, (struct slice){last, key.size}, &key, &value);
    }
    store_abort(txn);
    free(chunks);
}

bool inventory_can_rebuild(struct disaster *d, const struct inventory_file *file, struct store *const *others,
                           uint32_t count) {
    bool is_rebuilt = true;
    uint8_t *chunk = malloc(CHUNK_STORED_MAX);
    size_t size;
    CHECK(chunk);
    for (uint64_t offset = 0; is_rebuilt && offset < file->size; offset += CHUNK_PLAIN_MAX) {
        const struct digest digest = inventory_chunk(file, offset);
        is_rebuilt = holdings_rebuild_with(&d->stage.swarm, others, count, &digest, chunk, &size);
    }
    free(chunk);
    return is_rebuilt;
}

void inventory_assess(struct disaster *d) {
    struct swarm *w = &d->stage.swarm;
    uint32_t whole = 0;
    uint64_t stored_ms[INVENTORY_MAX] = {0};
    for (uint32_t host = stage_next(&d->stage, 0); host != 0; host = stage_next(&d->stage, host)) {
        inventory_read_names(d, sim_host_store(sim_host(w->sim, host), DISK_META), stored_ms);
    }
    for (uint32_t i = 0; i < d->file_count; i++) {
        struct inventory_file *file = &d->files[i];
        file->has_name = stored_ms[i] != 0;
        file->spans_loss = true;
        file->has_content = file->size <= INLINE_MAX ? file->has_name : inventory_can_rebuild(d, file, NULL, 0);
        whole += file->has_name && file->has_content;
    }
    old_disks_assess(d);
    d->stage.result->lost_files = d->file_count - whole;
    console_log(d, "the disks can rebuild %" PRIu32 " of %" PRIu32 " files", whole, d->file_count);
}

static bool has_intact_majority(struct swarm *w, uint32_t group, const struct raft_config *config, uint8_t flag) {
    uint32_t voters = 0, intact = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        const uint32_t host = copies_host(w, config->replicas[i].node);
        if (config->replicas[i].flags & flag) {
            voters++;
            intact += host != 0 && checker_state_good(w->raft_checker, host, group);
        }
    }
    return voters == 0 || 2 * intact > voters;
}

static bool has_intact_quorum(struct swarm *w, uint32_t group, const struct raft_config *config) {
    return has_intact_majority(w, group, config, RAFT_VOTER) && has_intact_majority(w, group, config, RAFT_VOTER_OLD);
}

/* A configuration takes effect before it is committed, so those of the running replicas count too. */
static bool can_continue(struct swarm *w, uint32_t group) {
    const struct raft_config *committed = checker_config(w->raft_checker, group);
    for (uint32_t i = 0; i < w->count; i++) {
        struct groups_info info = {0};
        if (w->nodes[i].ready) {
            groups_info(node_groups(w->nodes[i].node), group, &info);
        }
        if (info.config.index > committed->index && !has_intact_quorum(w, group, &info.config)) {
            return false;
        }
    }
    return has_intact_quorum(w, group, committed);
}

bool inventory_needs_rescue(struct disaster *d) {
    struct swarm *w = &d->stage.swarm;
    for (uint32_t group = 0; group < w->raft_checker->groups; group++) {
        if (!can_continue(w, group)) {
            return true;
        }
    }
    return d->has_forked || d->has_lost_refs;
}

/* ---- the judgement ------------------------------------------------------------------------------------------------
 */

/* Returns the rule that the loss of this file violates, or NULL. */
static const char *judge_loss(const struct disaster *d, const struct inventory_file *file) {
    if (file->is_unwanted && !file->is_reported && d->response.status == ERR_NOT_FOUND) {
        return NULL;
    }
    if (file->has_name && file->has_content && !d->has_forked) {
        return "had survived on the disks, and is lost";
    }
    if (d->response.status != ERR_NOT_FOUND) {
        return "is unreadable under the verdict ok";
    }
    if (file->is_reported) {
        return NULL;
    }
    if (file->has_name) {
        return "has vanished, and no report has named it";
    }
    return d->has_consented || file->is_unacknowledged ? NULL : "has vanished without the operator's consent";
}

static bool check_file(struct disaster *d, const struct inventory_file *file) {
    struct user_request get = {.kind = USER_GET};
    const char *violation = NULL;
    memcpy(get.name, file->name, sizeof(get.name));
    if (!console_request(d, get)) {
        return false;
    }
    if (d->response.status != 0) {
        violation = judge_loss(d, file);
    } else if (d->response.content != content_identity(file->content, file->size)) {
        violation = "has the wrong content";
    }
    if (violation) {
        return stage_fail(&d->stage, "%s %s (%s)", file->name, violation, err_name(d->response.status));
    }
    return true;
}

bool inventory_check(struct disaster *d) {
    d->stage.checking = RUN_READING;
    for (uint32_t i = 0; i < d->file_count; i++) {
        if (!check_file(d, &d->files[i])) {
            return false;
        }
    }
    return true;
}
