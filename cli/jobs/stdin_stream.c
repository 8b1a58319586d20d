/* Standard input as a series of signed files. An empty segment marks its end. */
#include "cli/jobs/stdin_stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

static void segment_name(const struct stdin_stream *in, char out[SHOAL_NAME_MAX + 1]) {
    (void)snprintf(out, SHOAL_NAME_MAX + 1, "%sstdin/%" PRIu64, in->files, in->segment);
}

static const char *signed_prefix(const struct stdin_stream *in, char out[SHOAL_NAME_MAX + 1]) {
    (void)snprintf(out, SHOAL_NAME_MAX + 1, "%s%s", in->files, in->nonce);
    return out;
}

struct shoal_op *stdin_stream_send(struct stdin_stream *in, struct shoal *shoal, const struct shoal_job_secret *secret,
                                   const uint8_t *bytes, size_t size) {
    char name[SHOAL_NAME_MAX + 1], prefix[SHOAL_NAME_MAX + 1];
    struct shoal_op *op = NULL;
    CHECK(size <= STDIN_SEGMENT_MAX);
    struct shoal_job_signature *file = malloc(sizeof(*file) + size);
    if (!file) {
        return NULL;
    }

    const int rc = shoal_job_sign_input(secret, signed_prefix(in, prefix), in->segment, bytes, size, file);
    if (rc == 0) {
        if (size > 0) {
            memcpy(file + 1, bytes, size);
        }
        segment_name(in, name);
        op = shoal_put_bytes(shoal, name, file, sizeof(*file) + size, NULL);
        in->segment++;
        in->size_bytes += size;
    }
    free(file);
    return op;
}

struct shoal_op *stdin_stream_get(const struct stdin_stream *in, struct shoal *shoal) {
    char name[SHOAL_NAME_MAX + 1];
    segment_name(in, name);
    return shoal_get(shoal, name, NULL);
}

bool stdin_stream_accept(struct stdin_stream *in, const struct shoal_job_key *key, const uint8_t *file, size_t size) {
    struct shoal_job_signature signature;
    char prefix[SHOAL_NAME_MAX + 1];
    if (size < sizeof(signature)) {
        return false;
    }

    memcpy(&signature, file, sizeof(signature));
    size -= sizeof(signature);
    if (!shoal_job_verify_input(key, signed_prefix(in, prefix), in->segment, file + sizeof(signature), size,
                                &signature)) {
        return false;
    }
    in->segment++;
    in->size_bytes += size;
    return true;
}
