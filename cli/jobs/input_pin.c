#include "cli/jobs/input_pin.h"

#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/tree/safe_path.h"
#include "node/base/s3_record.h"

int input_fetch(struct shoal *s, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]) {
    const struct shoal_file *file = NULL;
    const uint8_t *bytes;
    size_t size;
    struct shoal_op *op = shoal_get(s, name, SHOAL_OPTIONS(shoal_get_options, .version = version));
    int rc = shoal_file_info(op, &file), write_error = 0;
    /* The library compares the bytes of any other file with the digest in its description. */
    const bool composed = rc == 0 && file->composed;
    struct shoal_hasher *hasher = composed ? shoal_hasher_new() : NULL;
    if (rc == 0) {
        *out = file->digest;
    }
    while (rc == 0 && write_error == 0 && (rc = shoal_read(op, &bytes, &size)) == 0) {
        shoal_hasher_add(hasher, bytes, size);
        write_error = fd >= 0 ? file_write(fd, bytes, size, false) : 0;
    }
    const int hashed = !composed ? 0 : hasher ? shoal_hasher_finish(hasher, out) : SHOAL_ERR_NOMEM;
    if (write_error != 0) {
        rc = SHOAL_ERR_IO;
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot write a local copy of %s: %s", name, strerror(write_error));
    } else if (rc != SHOAL_DONE) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    } else {
        rc = hashed;
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s: %s", name, shoal_status_text(rc));
    }
    shoal_op_free(op);
    return rc;
}

int input_pin(struct shoal *s, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]) {
    *out = file->digest;
    /* The fetch of an SSE-S3 object fails here, and not later on each agent. */
    const bool has_master_key = s3_record_has_master_key(file->system.details, file->system.details_size);
    if (!has_master_key && s3_record_is_encrypted(file->system.summary, file->system.summary_size)) {
        cli_error(S3_RECORD_CIPHERTEXT_WARNING, name);
    }
    return file->composed || has_master_key ? input_fetch(s, name, file->version, -1, out, error) : 0;
}
