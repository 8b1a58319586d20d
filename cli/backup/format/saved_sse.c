/* Decrypts the saved content of objects with SSE-S3; see saved_sse.h. */
#include "cli/backup/format/saved_sse.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "node/base/sse_decoder.h"
#include "node/text/master_key_file.h"

struct sse_reading {
    const char *name;
    struct sse_object object;
    struct sse_decoder decoder;
    content_sink *sink;
    void *ctx;
};

static bool decode_record(const struct saved_version *version, struct sse_object *out) {
    const struct shoal_system *system = &version->system;
    return sse_object_decode((struct s3_record_bytes){system->summary, system->summary_size},
                             (struct s3_record_bytes){system->details, system->details_size}, out);
}

bool saved_sse_is_ciphertext(const struct saved_version *version) {
    return version->size > 0 && s3_record_is_encrypted(version->system.summary, version->system.summary_size);
}

uint64_t saved_sse_plain_size(const struct saved_version *version) {
    struct sse_object object;
    if (!saved_sse_is_ciphertext(version) || !decode_record(version, &object)) {
        return version->size;
    }
    return object.layout.size;
}

static int refuse(const struct sse_reading *reading, const char *cause) {
    cli_error("cannot restore %s, an object with server-side encryption: %s", reading->name, cause);
    return CLI_FAILED;
}

static int open_cipher(struct sse_reading *reading, const struct saved_version *version) {
    const struct s3_encryption *encryption = &reading->object.encryption;
    char error[MASTER_KEY_ERROR_SIZE];
    uint8_t key[S3_KEY_SIZE];
    if (!decode_record(version, &reading->object)) {
        return refuse(reading, "its S3 record is corrupt, or from a later release");
    }
    if (encryption->master[0] == '\0') {
        return refuse(reading, "only S3 can read SSE-C; restore it into a swarm under its own name");
    }
    if (!master_keys_are_set()) {
        return refuse(reading, "set " S3_KEYS_FILE_VARIABLE " to the gateways' key file");
    }
    if (master_key_unwrap(encryption, reading->object.layout, key, error) != 0) {
        return refuse(reading, error);
    }

    const int rc = sse_cipher_new(key, encryption, &reading->decoder.cipher);
    explicit_bzero(key, sizeof(key));
    if (rc != 0) {
        return refuse(reading, rc == ERR_NOMEM ? err_text(rc) : SSE_NO_LIBCRYPTO);
    }
    return CLI_DONE;
}

int saved_sse_check_key(const char *name, const struct saved_version *version) {
    struct sse_reading reading = {.name = name};
    TRY(open_cipher(&reading, version));
    sse_cipher_free(reading.decoder.cipher);
    return CLI_DONE;
}

static int take_ciphertext(void *ctx, uint64_t stored_offset, const uint8_t *bytes, size_t size) {
    struct sse_reading *reading = ctx;
    struct sse_decoder *decoder = &reading->decoder;
    (void)stored_offset;
    decoder->input = bytes;
    decoder->input_size = size;
    while (decoder->input_size > 0 && decoder->left > 0) {
        const uint64_t offset = reading->object.layout.size - decoder->left;
        const uint8_t *plain;
        size_t plain_size;
        const char *cause = sse_decoder_next(decoder, &plain, &plain_size);
        if (cause) {
            return refuse(reading, cause);
        }
        if (plain_size > 0) {
            TRY(reading->sink(reading->ctx, offset, plain, plain_size));
        }
    }
    return CLI_DONE;
}

int saved_sse_read(const struct archive *archive, const char *name, const struct saved_version *version,
                   content_sink *sink, void *ctx) {
    struct sse_reading reading = {.name = name, .sink = sink, .ctx = ctx};
    TRY(open_cipher(&reading, version));
    uint64_t offset = 0, length = reading.object.layout.size;
    reading.decoder.segment = malloc(sse_decoder_buffer_size(length));
    CHECK(reading.decoder.segment);
    if (length > 0) {
        sse_decoder_seek(&reading.decoder, reading.object.layout, &offset, &length);
    }
    int rc = version_read(archive, name, version, take_ciphertext, &reading, &(bool){false});
    if (rc == CLI_DONE && reading.decoder.left > 0) {
        rc = refuse(&reading, SSE_TRUNCATED);
    }
    sse_cipher_free(reading.decoder.cipher);
    free(reading.decoder.segment);
    return rc;
}
