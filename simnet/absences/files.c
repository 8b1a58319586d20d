/* Stores the files of a history. They are the same for every seed, and each arc gets an equal part of them. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/base/chunk_header.h"
#include "simnet/absences/internal.h"
#include "simnet/world/content.h"

#define INLINE_BYTES 200
#define BUCKET "photos/" /* It has a partition in every arc. */
#define NAME_ATTEMPTS_MAX 1000

bool absence_code_bucket(struct absence_run *run) {
    struct user_request code = {.kind = USER_STORAGE, .name = BUCKET, .storage.storage_class = STORAGE_CODED};
    if (!stage_request(&run->stage, 1, &code, &run->response)) {
        return false;
    }
    return run->response.status == 0 ||
           stage_fail(&run->stage, "the bucket cannot be coded: %s", run->response.message);
}

static void choose_name(struct absence_run *run, uint32_t batch, struct absence_file *file) {
    uint32_t attempt = 0;
    do {
        CHECK(attempt < NAME_ATTEMPTS_MAX);
        snprintf(file->name, sizeof(file->name), BUCKET "%s-%" PRIu32 ".%" PRIu32, file->is_inline ? "inline" : "chunk",
                 batch, attempt++);
    } while (stage_group_of(&run->stage, file->name) != file->group);
}

/* Tries one content after another, and keeps the first for each arc. */
static void choose_contents(uint32_t batch, uint64_t size_bytes, uint64_t contents[ABSENCE_ARCS],
                            struct digest chunks[ABSENCE_ARCS]) {
    uint8_t *stored = malloc(CHUNK_HEADER_SIZE + size_bytes);
    uint64_t content = (uint64_t)batch << 16;
    CHECK(stored && size_bytes > INLINE_MAX && size_bytes <= CHUNK_PLAIN_MAX);
    chunk_header_encode(stored, 0, size_bytes);
    memset(contents, 0, ABSENCE_ARCS * sizeof(contents[0]));
    for (uint32_t found = 0; found < ABSENCE_ARCS;) {
        struct digest digest;
        content_fill(++content, 0, stored + CHUNK_HEADER_SIZE, size_bytes);
        digest_of(stored, CHUNK_HEADER_SIZE + size_bytes, &digest);
        const uint32_t arc = ring_arc(ring_position(&digest), ABSENCE_ARC_BITS);
        if (contents[arc] == 0) {
            contents[arc] = content;
            chunks[arc] = digest;
            found++;
        }
    }
    free(stored);
}

static bool store_file(struct absence_run *run, uint32_t disk, uint32_t batch, struct absence_file file,
                       struct user_request put) {
    file.is_new = batch > 0;
    choose_name(run, batch, &file);
    memcpy(put.name, file.name, sizeof(put.name));
    if (!stage_request(&run->stage, disk, &put, &run->response)) {
        return false;
    }
    if (run->response.status != 0) {
        absence_log(run, "the put of %s fails with %s: %s", file.name, err_name(run->response.status),
                    run->response.message);
        run->lacks_new_files = true;
        return file.is_new || stage_fail(&run->stage, "a put fails before any absence: %s", run->response.message);
    }
    CHECK(run->file_count < ABSENCE_FILES_MAX);
    run->files[run->file_count++] = file;
    return true;
}

bool absence_store_files(struct absence_run *run, uint32_t disk, uint32_t batch, uint64_t size_bytes) {
    uint64_t contents[ABSENCE_ARCS];
    struct digest chunks[ABSENCE_ARCS];
    choose_contents(batch, size_bytes, contents, chunks);
    run->stage.checking = RUN_WRITING;
    for (uint32_t arc = 0; arc < ABSENCE_ARCS; arc++) {
        struct user_request put = {.kind = USER_PUT, .content = contents[arc], .size = INLINE_BYTES};
        if (!store_file(run, disk, batch, (struct absence_file){.group = 1 + arc, .is_inline = true}, put)) {
            return false;
        }
        put.size = size_bytes;
        if (!store_file(run, disk, batch, (struct absence_file){.group = 1 + arc, .chunk = chunks[arc]}, put)) {
            return false;
        }
    }
    return true;
}
