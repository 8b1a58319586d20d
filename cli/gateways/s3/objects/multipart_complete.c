/* CompleteMultipartUpload. The stored parts are compared with the client's list, and exactly those versions are joined,
 * so a part that is uploaded again meanwhile cannot slip in. The response is sent only after the commit.
 *
 *   begin_attempt -> upload_arrived -> parts_arrived -> describe_and_commit -> commit -> upload_completed -> respond
 *
 * A request leaves this path in four cases:
 *   - The upload is gone. The client may be retrying, so check_if_completed looks for the upload's object.
 *   - A part does not match. upload_rechecked reports InvalidPart, unless the upload is gone by then.
 *   - A part or the upload changed before the commit. begin_attempt starts over, for at most ATTEMPTS_MAX attempts.
 *   - The commit's precondition failed. s3_target_failed responds, or checks the conditions again and repeats commit.
 *
 * A bool function that takes the request has sent an error response if it returns false, except take_own_object. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/body/payload.h"
#include "cli/gateways/s3/routes.h"

#define ATTEMPTS_MAX 4

struct s3_chosen_part {
    const struct s3_element *element;
    uint8_t md5[S3_MD5_SIZE];
    bool has_md5; /* its ETag is well-formed */
    struct s3_checksum checksum;
};

struct s3_completion {
    struct s3_target target;
    struct shoal_version upload;
    const char *claimed; /* the checksum of the object in a header, or NULL */
    enum s3_algorithm claimed_algorithm;
    size_t count, matched;
    /* One element for each part of the client's list: */
    struct s3_chosen_part *chosen;
    struct s3_part *parts;
    struct shoal_piece *pieces;
    unsigned attempts;
};

static void respond(struct s3_request *r, struct shoal_op *op) {
    const struct s3_target *t = r->state;
    const struct s3_summary *summary = &t->object.summary;
    s3_target_stored(r, op);
    struct s3_xml *x = s3_begin_xml(r, "CompleteMultipartUploadResult");
    s3_xml_text(x, "Location", s3_location(r, r->key));
    s3_xml_text(x, "Bucket", r->bucket);
    s3_xml_text(x, "Key", r->key);
    s3_xml_etag(x, summary);
    s3_xml_checksum(r, x, summary);
    if (summary->checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_text(x, "ChecksumType", s3_checksum_type(summary));
    }
    s3_send_xml(r, 200);
}

/* The ETag of a multipart object is based on the MD5 of its parts' MD5s, so no content has to be read. */
static void compute_etag(const struct s3_completion *c, uint8_t out[S3_MD5_SIZE]) {
    struct s3_hash hash;
    s3_hash_init(&hash, S3_MD5);
    for (size_t i = 0; i < c->count; i++) {
        s3_hash_add(&hash, c->chosen[i].md5, S3_MD5_SIZE);
    }
    s3_hash_finish(&hash, out);
}

/* Sets t->cipher. Joining the parts of an SSE-C upload needs no key; only its checksums do. Many clients omit the key
 * if the upload has no checksum, so such a request continues without a cipher. */
static bool unlock_if_needed(struct s3_request *r, struct s3_target *t) {
    t->cipher = NULL;
    if (s3_has_customer_key(r) || s3_has_master_key(&t->object) ||
        t->object.summary.checksum.algorithm != S3_NO_CHECKSUM) {
        return s3_cipher_unlock(r, &t->object, false, &t->cipher);
    }
    return true;
}

/* ---- a repeated request ----------------------------------------------------------------------------------------- */

/* Decodes the file into the target, and returns whether this upload and these parts have produced it. */
static bool take_own_object(struct s3_request *r, struct s3_completion *c, const struct shoal_file *file) {
    struct s3_object *object = &c->target.object;
    uint8_t md5[S3_MD5_SIZE];
    if (s3_object_decode(&r->arena, file, object) != 0) {
        return false;
    }
    compute_etag(c, md5);
    return memcmp(&object->upload, &c->upload, sizeof(c->upload)) == 0 &&
           memcmp(object->summary.md5, md5, sizeof(md5)) == 0;
}

/* A client that has missed the response retries. That succeeds as long as the upload's object is the current one. */
static void current_object_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_completion *c = r->state;
    struct s3_object *object = &c->target.object;
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, rc);
    } else if (rc != 0 || !take_own_object(r, c, file)) {
        s3_fail(r, S3_NoSuchUpload);
    } else if (unlock_if_needed(r, &c->target)) {
        s3_cipher_mask_checksum(c->target.cipher, &object->summary);
        c->target.is_repeated = true;
        respond(r, op);
    }
}

static void check_if_completed(struct s3_request *r) {
    s3_await(r, shoal_head(r->shoal, r->name, NULL), current_object_read);
}

/* ---- committing ------------------------------------------------------------------------------------------------- */

static s3_step begin_attempt, commit;

static void upload_completed(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_completion *c = r->state;
    if (status == 0) {
        respond(r, op);
    } else if (status != SHOAL_ERR_NOT_FOUND && status != SHOAL_ERR_STALE) {
        s3_target_failed(r, op, status, commit);
    } else if (++c->attempts < ATTEMPTS_MAX) {
        begin_attempt(r);
    } else {
        s3_failf(r, S3_OperationAborted, "Parts are still being uploaded; retry.");
    }
}

static void commit(struct s3_request *r) {
    struct s3_completion *c = r->state;
    s3_await(r, shoal_upload_complete(r->shoal, r->name, &c->upload, c->pieces, c->count, &c->target.options),
             upload_completed);
}

/* ---- the checksum of the object --------------------------------------------------------------------------------- */

static bool parts_have_default_checksum(const struct s3_completion *c) {
    size_t i = 0;
    while (i < c->count && c->chosen[i].checksum.algorithm == S3_CRC64NVME) {
        i++;
    }
    return i == c->count && !c->target.object.summary.encrypted;
}

/* The request may repeat the algorithm and the type that the upload was created with, but it cannot change them. */
static bool check_upload_algorithm(struct s3_request *r, const struct s3_completion *c,
                                   const struct s3_summary *summary) {
    const char *type = s3_header(r, "x-amz-checksum-type");
    const bool algorithm_differs = c->claimed && c->claimed_algorithm != summary->checksum.algorithm;
    const bool type_differs = type && strcasecmp(type, s3_checksum_type(summary)) != 0;
    if (algorithm_differs || type_differs) {
        s3_failf(r, S3_BadDigest, "The upload was created with a %s checksum of the type %s.",
                 s3_algorithm_info(summary->checksum.algorithm)->name, s3_checksum_type(summary));
        return false;
    }
    return true;
}

static bool adopt_claimed_algorithm(struct s3_request *r, const struct s3_completion *c, struct s3_summary *summary) {
    summary->checksum.algorithm = c->claimed_algorithm;
    if (!s3_checksum_type_of_request(r, summary)) {
        return false;
    }

    /* If no header gives the type, the value shows it: only a composite checksum ends in "-" and the part count. */
    const bool allows_both_types = c->claimed_algorithm == S3_CRC32 || c->claimed_algorithm == S3_CRC32C;
    if (allows_both_types && !s3_header(r, "x-amz-checksum-type")) {
        summary->composite = strchr(c->claimed, '-') != NULL;
    }
    return true;
}

/* An upload that was created without an algorithm takes the one of the request, or else the default of its parts. */
static bool choose_checksum(struct s3_request *r, const struct s3_completion *c, struct s3_summary *summary) {
    if (summary->checksum.algorithm != S3_NO_CHECKSUM) {
        return check_upload_algorithm(r, c, summary);
    }
    if (c->claimed) {
        return adopt_claimed_algorithm(r, c, summary);
    }
    if (parts_have_default_checksum(c)) {
        summary->checksum.algorithm = S3_CRC64NVME;
    }
    return true;
}

/* Computes the object's checksum from those of its parts. A composite checksum is a hash of the parts' checksums. A
 * full-object checksum is the CRC of the whole content, which follows from the CRCs and the sizes of the parts. */
static bool combine_checksums(struct s3_request *r, struct s3_completion *c, struct s3_summary *summary) {
    const struct s3_algorithm_info *info = s3_algorithm_info(summary->checksum.algorithm);
    struct s3_hash hash;
    s3_hash_init(&hash, summary->checksum.algorithm);
    memset(summary->checksum.bytes, 0, sizeof(summary->checksum.bytes));
    for (size_t i = 0; i < c->count; i++) {
        const struct s3_checksum *part = &c->chosen[i].checksum;
        if (part->algorithm != summary->checksum.algorithm) {
            s3_failf(r, S3_InvalidRequest, "Part %" PRIu32 " was uploaded without a %s checksum.", c->parts[i].number,
                     info->name);
            return false;
        }
        if (summary->composite) {
            s3_hash_add(&hash, part->bytes, info->size);
        } else {
            s3_crc_combine(part->algorithm, summary->checksum.bytes, part->bytes, c->parts[i].size);
        }
        c->parts[i].checksum = summary->encrypted ? NULL : part->bytes;
    }
    if (summary->composite) {
        s3_hash_finish(&hash, summary->checksum.bytes);
    }
    return true;
}

/* A client may send a composite checksum without its suffix, which is "-" and the part count. */
static bool checksum_matches(const char *claimed, const char *actual) {
    if (strcmp(claimed, actual) == 0) {
        return true;
    }
    const size_t size_without_suffix = strcspn(actual, "-");
    return strlen(claimed) == size_without_suffix && strncmp(claimed, actual, size_without_suffix) == 0;
}

static bool set_checksum(struct s3_request *r, struct s3_completion *c) {
    struct s3_summary *summary = &c->target.object.summary;
    if (!choose_checksum(r, c, summary)) {
        return false;
    }
    if (summary->checksum.algorithm == S3_NO_CHECKSUM) {
        return true;
    }
    /* If the algorithm was chosen only now, upload_arrived has not demanded the key that a checksum needs. */
    if (!c->target.cipher && !unlock_if_needed(r, &c->target)) {
        return false;
    }
    if (!combine_checksums(r, c, summary)) {
        return false;
    }

    const char *actual = s3_checksum_text(&r->arena, summary);
    if (c->claimed && !checksum_matches(c->claimed, actual)) {
        s3_failf(r, S3_BadDigest, "The %s checksum of the parts is not the one in the request.",
                 s3_algorithm_info(summary->checksum.algorithm)->name);
        return false;
    }
    return true;
}

/* ---- the parts -------------------------------------------------------------------------------------------------- */

static bool set_size(struct s3_request *r, struct s3_completion *c) {
    const char *claimed = s3_header(r, "x-amz-mp-object-size");
    uint64_t size = 0, claimed_size = 0;
    for (size_t i = 0; i < c->count; i++) {
        if (i + 1 < c->count && c->parts[i].size < S3_PART_SIZE_MIN) {
            s3_failf(r, S3_EntityTooSmall, "Part %" PRIu32 " has %" PRIu64 " bytes; all parts but the last need 5 MiB.",
                     c->parts[i].number, c->parts[i].size);
            return false;
        }
        size += c->parts[i].size;
    }
    if (claimed && (!http_parse_number(claimed, &claimed_size) || claimed_size != size)) {
        s3_failf(r, S3_InvalidRequest, "The parts have %" PRIu64 " bytes, which is not x-amz-mp-object-size.", size);
        return false;
    }
    c->target.object.summary.size = size;
    return true;
}

static void describe_and_commit(struct s3_request *r, struct s3_completion *c) {
    struct s3_object *object = &c->target.object;
    object->upload = c->upload;
    object->summary.part_count = (uint32_t)c->count;
    compute_etag(c, object->summary.md5);
    if (!set_size(r, c)) {
        return;
    }
    if (!set_checksum(r, c)) {
        return;
    }

    const bool table_fits = s3_part_table_encode(&r->arena, c->parts, c->count, object);
    if (!table_fits && object->summary.encrypted) {
        s3_failf(r, S3_InvalidRequest, "An encrypted upload can change its part size at most 500 times.");
    } else if (s3_target_encode(r, &c->target)) {
        s3_target_check_conditions(r, commit);
    }
}

static bool has_listed_checksums(const struct s3_element *element, const struct s3_checksum *stored) {
    char text[HTTP_BASE64_SIZE(S3_HASH_MAX)];
    for (enum s3_algorithm algorithm = S3_CRC32; algorithm < S3_ALGORITHMS; algorithm++) {
        const struct s3_algorithm_info *info = s3_algorithm_info(algorithm);
        const char *listed = s3_xml_child_text(element, info->element);
        if (!listed || !listed[0]) {
            continue;
        }
        http_base64(stored->bytes, info->size, text);
        if (stored->algorithm != algorithm || strcmp(listed, text) != 0) {
            return false;
        }
    }
    return true;
}

/* Returns whether the stored part is the next one of the client's list. If so, records its version for the commit and
 * advances c->matched. */
static bool match_part(struct s3_completion *c, const struct shoal_file *file) {
    struct s3_chosen_part *chosen = &c->chosen[c->matched];
    struct s3_summary stored;
    if (file->part != c->parts[c->matched].number) {
        return false;
    }
    if (s3_summary_decode(file, &stored) != 0) {
        return false;
    }
    if (!chosen->has_md5 || memcmp(stored.md5, chosen->md5, sizeof(stored.md5)) != 0) {
        return false;
    }
    if (!s3_cipher_accepts_part(c->target.cipher, &stored)) {
        return false;
    }
    s3_cipher_mask_checksum(c->target.cipher, &stored);
    const bool is_checksum_readable = c->target.cipher || !stored.encrypted;
    if (is_checksum_readable && !has_listed_checksums(chosen->element, &stored.checksum)) {
        return false;
    }

    chosen->checksum = stored.checksum;
    c->parts[c->matched].size = stored.size;
    c->pieces[c->matched++] =
        (struct shoal_piece){.part = file->part, .version = file->version, .length = SHOAL_TO_END};
    return true;
}

/* A concurrent completion ends the upload, and its parts may vanish from the listing one by one. A mismatch is
 * therefore the client's error only if the upload still exists. */
static void upload_rechecked(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_completion *c = r->state;
    if (status == SHOAL_ERR_NOT_FOUND) {
        check_if_completed(r);
    } else if (status < 0) {
        s3_fail_op(r, op, status);
    } else {
        s3_failf(r, S3_InvalidPart, "Part %" PRIu32 " is missing, or has another ETag or checksum.",
                 c->parts[c->matched].number);
    }
}

/* Runs whenever the listing has progressed. Both lists ascend by part number, so one pass compares them. */
static void parts_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_completion *c = r->state;
    const struct shoal_file *file = NULL;
    int rc = status;
    while (c->matched < c->count && (rc = shoal_file_next(op, &file)) == 0) {
        const bool is_omitted_by_client = file->part < c->parts[c->matched].number;
        if (is_omitted_by_client) {
            continue;
        }
        if (!match_part(c, file)) {
            break;
        }
    }
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc < 0 && rc != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, rc);
        return;
    }
    s3_drop(r, op);
    if (c->matched == c->count) {
        describe_and_commit(r, c);
    } else {
        s3_await(r, shoal_upload_stat(r->shoal, r->name, &c->upload, 0), upload_rechecked);
    }
}

static void upload_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_completion *c = r->state;
    if (status == SHOAL_ERR_NOT_FOUND) {
        check_if_completed(r);
        return;
    }
    const struct s3_object *upload = s3_take_upload(r, op, status);
    if (!upload) {
        return;
    }
    c->target.object = *upload;
    c->matched = 0;
    if (unlock_if_needed(r, &c->target)) {
        s3_follow(r, shoal_upload_parts(r->shoal, r->name, &c->upload, c->parts[0].number - 1), parts_arrived);
    }
}

static void begin_attempt(struct s3_request *r) {
    const struct s3_completion *c = r->state;
    s3_await(r, shoal_upload_stat(r->shoal, r->name, &c->upload, 0), upload_arrived);
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

static bool parse_part(struct s3_request *r, struct s3_completion *c, const struct s3_element *element) {
    const char *text = s3_xml_child_text(element, "PartNumber"), *etag = s3_xml_child_text(element, "ETag");
    struct s3_chosen_part *chosen = &c->chosen[c->count];
    uint64_t number = 0;
    if (!text || !etag || !http_parse_number(text[0] == '-' ? text + 1 : text, &number)) {
        s3_failf(r, S3_MalformedXML, "A Part needs a PartNumber and an ETag.");
    } else if (text[0] == '-' || number < 1 || number > S3_PARTS_MAX) {
        s3_failf(r, S3_InvalidArgument, "A part number must be from 1 to %d.", S3_PARTS_MAX);
    } else if (c->count > 0 && number <= c->parts[c->count - 1].number) {
        s3_fail(r, S3_InvalidPartOrder);
    } else {
        etag += strspn(etag, "\" \t\r\n");
        chosen->element = element;
        chosen->has_md5 = strcspn(etag, "\" \t\r\n") == 2 * sizeof(chosen->md5) &&
                          http_parse_hex(etag, sizeof(chosen->md5), chosen->md5);
        c->parts[c->count++].number = (uint32_t)number;
    }
    return !s3_is_over(r);
}

static bool parse_parts(struct s3_request *r, struct s3_completion *c) {
    const struct s3_element *root = s3_read_xml(r, "CompleteMultipartUpload"), *first = s3_xml_child(root, "Part");
    size_t count = 0;
    for (const struct s3_element *e = first; e; e = s3_xml_next(e)) {
        count++;
    }
    if (count == 0 || count > S3_PARTS_MAX) {
        s3_failf(r, S3_MalformedXML, "CompleteMultipartUpload needs 1 to %d Part elements.", S3_PARTS_MAX);
        return false;
    }

    c->chosen = s3_alloc(r, count * sizeof(*c->chosen));
    c->parts = s3_alloc(r, count * sizeof(*c->parts));
    c->pieces = s3_alloc(r, count * sizeof(*c->pieces));
    for (const struct s3_element *e = first; e; e = s3_xml_next(e)) {
        if (!parse_part(r, c, e)) {
            return false;
        }
    }
    return true;
}

void s3_complete_multipart_upload(struct s3_request *r) {
    struct s3_completion *c = r->state = s3_alloc(r, sizeof(*c));
    if (!s3_upload_id_of_request(r, &c->upload)) {
        return;
    }
    if (!parse_parts(r, c)) {
        return;
    }
    if (s3_rejected(r, s3_parse_object_checksum(r, &c->claimed_algorithm, &c->claimed))) {
        return;
    }
    begin_attempt(r);
}
