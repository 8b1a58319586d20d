/* Computes the digests by which a signed job pins its input files and directories. */
#include "cli/jobs/input_pin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/tree/disk/safe_path.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/base/job_copy.h"
#include "node/base/name_escape.h"
#include "node/system/libc.h"

/* The library verifies a file against its listed digest, unless it is composed or has SSE. Those are hashed here. */
static bool needs_hashing(const struct shoal_file *file) {
    return file->composed || file->has_sse;
}

int input_read(struct shoal *shoal, const char *name, struct shoal_version version, tree_sink *sink, void *ctx,
               struct shoal_digest *out, char error[INPUT_ERROR_SIZE]) {
    const struct shoal_file *file = NULL;
    const uint8_t *bytes;
    size_t size;
    struct shoal_op *op = shoal_get(shoal, name, SHOAL_OPTIONS(shoal_get_options, .version = version));
    int rc = shoal_file_info(op, &file);
    int write_error = 0;
    const bool hashes = rc == 0 && needs_hashing(file);
    struct shoal_hasher *hasher = NULL;

    if (hashes) {
        hasher = shoal_hasher_new();
    }
    if (rc == 0) {
        *out = file->digest;
    }

    while (rc == 0 && write_error == 0) {
        rc = shoal_read(op, &bytes, &size);
        if (rc != 0) {
            break;
        }
        shoal_hasher_add(hasher, bytes, size);
        if (sink) {
            write_error = sink(ctx, bytes, size);
        }
    }

    int hash_status = 0;
    if (hasher) {
        hash_status = shoal_hasher_finish(hasher, out);
    } else if (hashes) {
        hash_status = SHOAL_ERR_NOMEM;
    }
    if (write_error != 0) {
        rc = SHOAL_ERR_IO;
    } else if (rc != SHOAL_DONE) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    } else {
        rc = hash_status;
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s: %s", name, shoal_status_text(rc));
    }
    shoal_op_free(op);
    return rc;
}

struct input_file {
    int fd, error;
};

static int write_bytes(void *ctx, const uint8_t *bytes, size_t size) {
    struct input_file *file = ctx;
    file->error = file_write(file->fd, bytes, size, false);
    return file->error;
}

int input_fetch(struct shoal *shoal, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]) {
    struct input_file file = {.fd = fd};
    const int rc = input_read(shoal, name, version, write_bytes, &file, out, error);
    if (file.error != 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot write a local copy of %s: %s", name, strerror(file.error));
    }
    return rc;
}

int input_pin(struct shoal *shoal, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]) {
    *out = file->digest;
    if (needs_hashing(file)) {
        return input_read(shoal, name, file->version, NULL, NULL, out, error);
    }
    return 0;
}

int input_pin_stat(struct shoal *shoal, const char *name, struct shoal_op *stat, struct shoal_job_pin *out,
                   char error[INPUT_ERROR_SIZE]) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(stat, &file);
    if (rc == 0) {
        out->version = file->version;
        return input_pin(shoal, name, file, &out->digest, error);
    }

    if (rc == SHOAL_ERR_NOT_FOUND) {
        (void)snprintf(error, INPUT_ERROR_SIZE,
                       "the input %s is not in the swarm; store it with 'shoal put', or end a directory with a slash",
                       name);
    } else {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(stat));
    }
    return rc;
}

bool input_escaped_name(const char *name, char out[SHOAL_NAME_MAX + 1]) {
    return !name_is_plain(name) && name_escape(name, out, SHOAL_NAME_MAX + 1);
}

bool input_follows(const struct shoal_job_spec *spec, size_t index) {
    static const struct shoal_job_pin unpinned;
    if (spec->kind != SHOAL_PERIODIC) {
        return false;
    }
    return !spec->pins || memcmp(&spec->pins[index], &unpinned, sizeof(unpinned)) == 0;
}

/* ---- directories ------------------------------------------------------------------------------------------------- */

bool input_is_directory(const char *name) {
    return name[0] != '\0' && name[strlen(name) - 1] == '/';
}

static int compare_members(const void *a, const void *b) {
    return strcmp(((const struct input_member *)a)->name, ((const struct input_member *)b)->name);
}

static void add_member(struct input_listing *l, const char *directory, const struct shoal_input_file *file) {
    /* Grow the array whenever the count is one below a power of two, so that no capacity has to be kept. */
    if ((l->count & (l->count + 1)) == 0) {
        l->members = reallocarray(l->members, 2 * l->count + 2, sizeof(*l->members));
    }
    CHECK(l->members);
    struct input_member *member = &l->members[l->count++];
    *member = (struct input_member){.mode = file->mode & (S_IFMT | ACCESSPERMS),
                                    .size = file->size,
                                    .mtime_ns = file->mtime_ns,
                                    .version = file->version};
    CHECK(asprintf(&member->name, "%s%s", directory, file->path) >= 0);
    member->path = member->name + strlen(directory);
}

/* The order of a listing depends on the kind of bucket, so this sorts it. */
int input_list(struct shoal *shoal, const char *directory, struct input_listing *out, char error[INPUT_ERROR_SIZE]) {
    const size_t key_size = strlen(strchr(directory, '/') + 1);
    struct shoal_op *op = shoal_list(shoal, directory, NULL);
    const struct shoal_file *file;
    bool has_files = false;
    int rc;

    *out = (struct input_listing){0};
    while ((rc = shoal_file_next(op, &file)) == 0) {
        if (strlen(file->key) > key_size) {
            const struct shoal_input_file current = {.path = file->key + key_size,
                                                     .mode = file->attributes.mode,
                                                     .size = file->size,
                                                     .mtime_ns = file->attributes.mtime_ns};
            add_member(out, directory, &current);
            has_files |= !input_is_directory(file->key);
        }
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    shoal_op_free(op);
    if (rc < 0) {
        return rc;
    }
    if (!has_files) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "the directory %s has no files in the swarm", directory);
        return SHOAL_ERR_NOT_FOUND;
    }
    qsort(out->members, out->count, sizeof(*out->members), compare_members);
    return 0;
}

int input_list_for_run(struct shoal *shoal, const struct shoal_attempt *attempt, const char *name,
                       struct input_listing *out, char error[INPUT_ERROR_SIZE]) {
    struct shoal_op *op = shoal_attempt_input(shoal, attempt, name);
    const struct shoal_input_file *file;
    int rc;

    *out = (struct input_listing){0};
    while ((rc = shoal_input_file_next(op, &file)) == 0) {
        add_member(out, name, file);
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    shoal_op_free(op);
    if (rc < 0) {
        return rc;
    }
    CHECK(out->members);
    qsort(out->members, out->count, sizeof(*out->members), compare_members);
    return 0;
}

void input_listing_release(struct input_listing *l) {
    for (size_t i = 0; i < l->count; i++) {
        free(l->members[i].name);
    }
    free(l->members);
}

int input_listing_stat(struct input_listing *l, struct shoal *shoal, char error[INPUT_ERROR_SIZE]) {
    for (size_t i = 0; i < l->count; i++) {
        struct input_member *member = &l->members[i];
        struct shoal_job_pin pin = {0};
        if (input_is_directory(member->name)) {
            continue;
        }
        struct shoal_op *stat = shoal_stat(shoal, member->name, NULL);
        const int rc = input_pin_stat(shoal, member->name, stat, &pin, error);
        shoal_op_free(stat);
        TRY(rc);
        member->digest = pin.digest;
    }
    return 0;
}

struct shoal_job_pin input_listing_pin(const struct input_listing *l) {
    struct shoal_hasher *contents = shoal_hasher_new(), *modes = shoal_hasher_new();
    struct shoal_digest of_modes;
    struct shoal_job_pin pin;
    CHECK(contents && modes);
    for (size_t i = 0; i < l->count; i++) {
        const struct input_member *member = &l->members[i];
        uint8_t mode[sizeof(uint32_t)];
        put_u32(mode, member->mode);
        shoal_hasher_add(modes, member->path, strlen(member->path) + 1);
        shoal_hasher_add(modes, mode, sizeof(mode));
        if (!input_is_directory(member->name)) {
            shoal_hasher_add(contents, member->path, strlen(member->path) + 1);
            shoal_hasher_add(contents, &member->digest, sizeof(member->digest));
        }
    }
    CHECK(shoal_hasher_finish(contents, &pin.digest) == 0);
    CHECK(shoal_hasher_finish(modes, &of_modes) == 0);
    memcpy(pin.version.bytes, of_modes.bytes, sizeof(pin.version.bytes));
    return pin;
}

struct input_copies input_copies_of(const char *files, const char *input, const struct shoal_job_pin *pin) {
    char digest[HEX_SIZE(sizeof(pin->digest.bytes))];
    struct input_copies copies;
    hex_encode(pin->digest.bytes, sizeof(pin->digest.bytes), digest);
    (void)snprintf(copies.short_name, sizeof(copies.short_name), "%sin/%s%s", files, digest,
                   input_is_directory(input) ? "/" : "");
    if (input_is_directory(input)) { /* two that differ only in modes must not share a copy */
        struct digest whole;
        digest_of(pin, sizeof(*pin), &whole);
        hex_encode(whole.bytes, sizeof(whole.bytes), digest);
    }
    (void)snprintf(copies.name, sizeof(copies.name), "%sfrom/%s/%s", files, digest, input);
    return copies;
}

bool input_is_allowed(const char *name, char error[INPUT_ERROR_SIZE]) {
    if (job_copy_of(name, strlen(name)).kind == JOB_COPY_NONE) {
        return true;
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "a job's copy of a file cannot be an input; use the original of %s", name);
    return false;
}
