/* CreateMultipartUpload and AbortMultipartUpload, and the steps that the other multipart operations share. */
#include "cli/gateways/s3/objects/multipart.h"

#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/minmax.h"

bool s3_upload_id_of_request(struct s3_request *r, struct shoal_version *out) {
    const char *id = s3_query(r, "uploadId");
    if (!id || strcmp(id, "null") == 0 || !s3_version_id_parse(id, out)) {
        s3_fail(r, S3_NoSuchUpload);
        return false;
    }
    s3_log_field(r, S3_LOG_UPLOAD, http_lowercase(&r->arena, id, strlen(id)));
    return true;
}

struct s3_object *s3_take_upload(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        s3_fail(r, S3_NoSuchUpload);
        return NULL;
    }
    if (rc != 0) {
        s3_fail_op(r, op, rc);
        return NULL;
    }
    return s3_decode_or_fail(r, file);
}

bool s3_part_number_of_request(struct s3_request *r, uint32_t *ret_number) {
    const char *text = s3_query(r, "partNumber");
    uint64_t number = 0;
    if (!text || !http_parse_number(text, &number) || number < 1 || number > S3_PARTS_MAX) {
        s3_failf(r, S3_InvalidArgument, "partNumber must be an integer from 1 to %d.", S3_PARTS_MAX);
        return false;
    }
    *ret_number = (uint32_t)number;
    return true;
}

bool s3_read_limit(struct s3_request *r, const char *name, const char *text, uint32_t limit, uint32_t *ret_number) {
    uint64_t number = *ret_number;
    if (text && text[0] && !http_parse_number(text, &number)) {
        s3_failf(r, S3_InvalidArgument, "%s must be an integer that is not negative.", name);
        return false;
    }
    *ret_number = (uint32_t)MIN(number, limit);
    return true;
}

static void upload_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_target *t = r->state;
    const struct s3_object *upload = s3_take_upload(r, op, status);
    if (!upload) {
        return;
    }
    if (!s3_cipher_unlock(r, upload, false, &t->cipher)) {
        return;
    }
    t->object = (struct s3_object){.summary.checksum.algorithm = upload->summary.checksum.algorithm,
                                   .summary.encrypted = upload->summary.encrypted,
                                   .encryption = upload->encryption};
    t->next(r);
}

void s3_target_from_upload(struct s3_request *r, s3_step *next) {
    struct s3_target *t = r->state;
    t->next = next;
    if (!s3_part_number_of_request(r, &t->options.part)) {
        return;
    }
    if (s3_upload_id_of_request(r, &t->options.upload)) {
        s3_await(r, shoal_upload_stat(r->shoal, r->name, &t->options.upload, 0), upload_read);
    }
}

/* ---- checksums -------------------------------------------------------------------------------------------------- */

bool s3_algorithm_of_request(struct s3_request *r, enum s3_algorithm *ret_algorithm) {
    const char *name = s3_header(r, "x-amz-checksum-algorithm");
    if (name) {
        *ret_algorithm = s3_checksum_named(name);
    } else {
        *ret_algorithm = S3_NO_CHECKSUM;
    }
    if (name && *ret_algorithm == S3_NO_CHECKSUM) {
        s3_failf(r, S3_InvalidRequest, "The checksum algorithm %.32s is not supported; use " S3_ALGORITHM_NAMES ".",
                 name);
        return false;
    }
    return true;
}

/* Only CRCs can be combined into the checksum of the whole, and S3 has no composite CRC64NVME. */
bool s3_checksum_type_of_request(struct s3_request *r, struct s3_summary *summary) {
    const char *type = s3_header(r, "x-amz-checksum-type");
    enum s3_algorithm algorithm = summary->checksum.algorithm;
    bool is_crc = algorithm == S3_CRC32 || algorithm == S3_CRC32C || algorithm == S3_CRC64NVME;
    if (!type) {
        summary->composite = algorithm && algorithm != S3_CRC64NVME;
        return true;
    }
    summary->composite = strcasecmp(type, "COMPOSITE") == 0;
    bool suits_algorithm = summary->composite ? algorithm != S3_CRC64NVME : is_crc;
    if (strcasecmp(type, s3_checksum_type(summary)) != 0) {
        s3_failf(r, S3_InvalidRequest, "x-amz-checksum-type must be COMPOSITE or FULL_OBJECT.");
    } else if (algorithm == S3_NO_CHECKSUM) {
        s3_failf(r, S3_InvalidRequest, "x-amz-checksum-type needs a checksum algorithm.");
    } else if (!suits_algorithm) {
        s3_failf(r, S3_InvalidRequest, "The checksum type %s cannot be used with %s.", s3_checksum_type(summary),
                 s3_algorithm_info(algorithm)->name);
    }
    return !s3_is_over(r);
}

/* ---- operations ------------------------------------------------------------------------------------------------- */

static void upload_begun(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_object *o = &((const struct s3_target *)r->state)->object;
    const struct s3_summary *summary = &o->summary;
    const struct shoal_file *file = NULL;
    char *id = s3_alloc(r, S3_VERSION_ID_SIZE);
    int rc = s3_file_result(op, status, &file);
    if (rc != 0) {
        s3_fail_op(r, op, rc);
        return;
    }

    s3_add_encryption_headers(r, o);
    if (summary->checksum.algorithm != S3_NO_CHECKSUM) {
        s3_add_header(r, "x-amz-checksum-algorithm", s3_algorithm_info(summary->checksum.algorithm)->name);
        s3_add_header(r, "x-amz-checksum-type", s3_checksum_type(summary));
    }

    s3_version_id_text(&file->version, true, id);
    s3_log_field(r, S3_LOG_UPLOAD, id);
    struct s3_xml *x = s3_begin_xml(r, "InitiateMultipartUploadResult");
    s3_xml_text(x, "Bucket", r->bucket);
    s3_xml_text(x, "Key", r->key);
    s3_xml_text(x, "UploadId", id);
    s3_send_xml(r, 200);
}

void s3_create_multipart_upload(struct s3_request *r) {
    struct s3_target *t = r->state = s3_alloc(r, sizeof(*t));
    struct s3_summary *summary = &t->object.summary;
    if (!s3_target_from_request(r, t)) {
        return;
    }
    if (!s3_algorithm_of_request(r, &summary->checksum.algorithm)) {
        return;
    }
    if (!s3_checksum_type_of_request(r, summary)) {
        return;
    }
    if (!s3_target_encode_provisional(r, t)) {
        return;
    }
    s3_await(r, shoal_upload_begin(r->shoal, r->name, &t->options), upload_begun);
}

/* Clients such as tus abort an upload before they remove its object, whether or not it was completed. */
static void current_object_read(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_version *id = r->state;
    const struct shoal_file *file = NULL;
    struct s3_object object;
    const int rc = s3_file_result(op, status, &file);
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, rc);
        return;
    }
    const bool has_object = rc == 0 && s3_object_decode(&r->arena, file, &object) == 0;
    if (has_object && memcmp(&object.upload, id, sizeof(*id)) == 0) {
        s3_send(r, 204);
    } else {
        s3_fail(r, S3_NoSuchUpload);
    }
}

static void upload_aborted(struct s3_request *r, struct shoal_op *op, int status) {
    if (status == SHOAL_ERR_NOT_FOUND) {
        s3_await(r, shoal_head(r->shoal, r->name, NULL), current_object_read);
    } else if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_send(r, 204);
    }
}

void s3_abort_multipart_upload(struct s3_request *r) {
    struct shoal_version *id = r->state = s3_alloc(r, sizeof(*id));
    if (s3_upload_id_of_request(r, id)) {
        s3_await(r, shoal_upload_abort(r->shoal, r->name, id), upload_aborted);
    }
}
