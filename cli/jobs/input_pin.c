/* Computes the digests by which a signed job pins its input files and directories. */
#include "cli/jobs/input_pin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/tree/safe_path.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/base/job_copy.h"

/* The library verifies a file against its listed digest, unless it is composed or has SSE. Those are hashed here. */
static bool needs_hashing(const struct shoal_file *file) {
    return file->composed || file->has_sse;
}

int input_fetch(struct shoal *shoal, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]) {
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
        if (fd >= 0) {
            write_error = file_write(fd, bytes, size, false);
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
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot write a local copy of %s: %s", name, strerror(write_error));
    } else if (rc != SHOAL_DONE) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    } else {
        rc = hash_status;
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s: %s", name, shoal_status_text(rc));
    }
    shoal_op_free(op);
    return rc;
}

int input_pin(struct shoal *shoal, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]) {
    *out = file->digest;
    if (needs_hashing(file)) {
        return input_fetch(shoal, name, file->version, -1, out, error);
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

/* ---- directories ------------------------------------------------------------------------------------------------- */

bool input_is_directory(const char *name) {
    return name[0] != '\0' && name[strlen(name) - 1] == '/';
}

static int compare_names(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The order of a listing depends on the kind of bucket, so this sorts it. */
static int list_files(struct shoal *shoal, const char *directory, char ***ret_names, size_t *ret_count,
                      char error[INPUT_ERROR_SIZE]) {
    const size_t key_size = strlen(strchr(directory, '/') + 1);
    struct shoal_op *op = shoal_list(shoal, directory, NULL);
    const struct shoal_file *file;
    char **names = NULL;
    size_t count = 0;
    int rc;

    while ((rc = shoal_file_next(op, &file)) == 0) {
        if (strlen(file->key) <= key_size || input_is_directory(file->key)) {
            continue;
        }

        /* Grow the array whenever the count is one below a power of two, so that no capacity has to be kept. */
        if ((count & (count + 1)) == 0) {
            names = (char **)reallocarray((void *)names, 2 * count + 2, sizeof(*names));
        }
        CHECK(names);
        const int size = asprintf(&names[count], "%s%s", directory, file->key + key_size);
        CHECK(size >= 0);
        count++;
    }

    if (rc < 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    } else if (names) {
        qsort((void *)names, count, sizeof(*names), compare_names);
    } else {
        (void)snprintf(error, INPUT_ERROR_SIZE, "the directory %s has no files in the swarm", directory);
    }

    shoal_op_free(op);
    *ret_names = names;
    *ret_count = count;
    if (rc < 0) {
        return rc;
    }
    return names ? 0 : SHOAL_ERR_NOT_FOUND;
}

int input_walk(struct shoal *shoal, const char *directory, input_visitor *visit, void *ctx, struct shoal_digest *out,
               char error[INPUT_ERROR_SIZE]) {
    struct shoal_hasher *hasher = shoal_hasher_new();
    char **names;
    size_t count;
    int rc = list_files(shoal, directory, &names, &count, error);

    for (size_t i = 0; i < count; i++) {
        const char *path = names[i] + strlen(directory);
        struct shoal_digest digest = {0};
        if (rc == 0) {
            rc = visit(ctx, names[i], path, &digest, error);
        }
        shoal_hasher_add(hasher, path, strlen(path) + 1);
        shoal_hasher_add(hasher, &digest, sizeof(digest));
        free(names[i]);
    }

    free((void *)names);
    CHECK(hasher);
    CHECK(shoal_hasher_finish(hasher, out) == 0);
    return rc;
}

static int pin_member(void *shoal, const char *name, const char *path, struct shoal_digest *out,
                      char error[INPUT_ERROR_SIZE]) {
    struct shoal_op *stat = shoal_stat(shoal, name, NULL);
    struct shoal_job_pin pin = {0};
    const int rc = input_pin_stat(shoal, name, stat, &pin, error);
    (void)path;
    *out = pin.digest;
    shoal_op_free(stat);
    return rc;
}

int input_pin_directory(struct shoal *shoal, const char *directory, struct shoal_digest *out,
                        char error[INPUT_ERROR_SIZE]) {
    return input_walk(shoal, directory, pin_member, shoal, out, error);
}

struct input_copies input_copies_of(const char *files, const char *input, const struct shoal_job_pin *pin) {
    char digest[HEX_SIZE(sizeof(pin->digest.bytes))];
    struct input_copies copies;
    hex_encode(pin->digest.bytes, sizeof(pin->digest.bytes), digest);
    (void)snprintf(copies.name, sizeof(copies.name), "%sfrom/%s/%s", files, digest, input);
    (void)snprintf(copies.name_0_4, sizeof(copies.name_0_4), "%sin/%s%s", files, digest,
                   input_is_directory(input) ? "/" : "");
    return copies;
}

bool input_is_allowed(const char *name, char error[INPUT_ERROR_SIZE]) {
    if (job_copy_of(name, strlen(name)).kind == JOB_COPY_NONE) {
        return true;
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "a job's copy of a file cannot be an input; use the original of %s", name);
    return false;
}
