/* CopyObject and UploadPartCopy. The target refers to the chunks of the source, unless its encryption differs. The
 * gateway reads the content only to encrypt it, or to compute a digest that the source does not have.
 *
 *   load_source_bucket -> find_source -> source_found -> copy_whole or copy_part, which choose one of three methods:
 *     the digests are known:        compose_target -> target_composed -> respond
 *     a digest is missing:          read_source -> streams_advanced (hashes) -> compose_target, as above
 *     the stored bytes change:      read_source -> streams_advanced (hashes and writes) -> respond
 *
 * If the source's version disappears or the write has to restart, find_source starts over, within ATTEMPTS_MAX. */
#include <inttypes.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/object_writer.h"
#include "cli/gateways/s3/routes.h"

#define ATTEMPTS_MAX 8
#define VERSION_PARAMETER "?versionId="

struct s3_copy {
    struct s3_target target;
    struct s3_address from;
    bool replaces_metadata, replaces_tags;
    struct s3_object requested; /* the target, as the request describes it */
    struct s3_cipher *requested_cipher;
    unsigned attempts;

    struct s3_object *source;
    struct s3_cipher *source_cipher;
    struct http_range range;

    bool rewrites, is_read;
    struct s3_reader reader;
    struct s3_writer writer;
    struct s3_hash md5, checksum;
};

static s3_object_step source_found;

static bool is_part(const struct s3_copy *c) {
    return c->target.options.part > 0;
}

static void respond(struct s3_request *r, struct shoal_op *op) {
    const struct s3_copy *c = r->state;
    const struct s3_object *target = &c->target.object;
    s3_target_stored(r, op);
    s3_add_version_header(r, "x-amz-copy-source-version-id", c->from.bucket, &c->source->version,
                          c->source->is_versioned);
    struct s3_xml *x = s3_begin_xml(r, is_part(c) ? "CopyPartResult" : "CopyObjectResult");
    s3_xml_date(x, "LastModified", target->modified_ms);
    s3_xml_etag(x, &target->summary);
    if (!is_part(c) || c->requested.summary.checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_checksum(r, x, &target->summary);
    }
    if (!is_part(c) && target->summary.checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_text(x, "ChecksumType", s3_checksum_type(&target->summary));
    }
    s3_send_xml(r, 200);
}

static void drop_streams(struct s3_request *r, struct s3_copy *c) {
    s3_drop(r, c->reader.op);
    s3_drop(r, c->writer.op);
    c->reader.op = c->writer.op = NULL;
}

static void find_source(struct s3_request *r) {
    struct s3_copy *c = r->state;
    drop_streams(r, c);
    if (c->attempts++ == ATTEMPTS_MAX) {
        s3_failf(r, S3_SlowDown, "The source is replaced faster than it can be copied; retry.");
    } else {
        s3_find_object(r, &c->from, source_found);
    }
}

/* ---- copying by reference --------------------------------------------------------------------------------------- */

static s3_step compose_target;

static void upload_confirmed(struct s3_request *r, struct shoal_op *op, int status) {
    if (s3_take_upload(r, op, status)) {
        find_source(r);
    }
}

static void target_composed(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_copy *c = r->state;
    if (status == 0) {
        respond(r, op);
    } else if (status == SHOAL_ERR_NOT_FOUND && is_part(c)) {
        /* Either the source or the upload is gone. A retry helps only if the upload still exists. */
        s3_await(r, shoal_upload_stat(r->shoal, r->name, &c->target.options.upload, 0), upload_confirmed);
    } else if (status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_STALE) {
        find_source(r);
    } else {
        s3_target_failed(r, op, status, compose_target);
    }
}

static void compose_target(struct s3_request *r) {
    struct s3_copy *c = r->state;
    const struct shoal_piece piece = {.name = c->from.name,
                                      .version = c->source->version,
                                      .offset = c->range.offset,
                                      .length = c->source_cipher ? SHOAL_TO_END : c->range.length};
    if (s3_target_encode(r, &c->target)) {
        s3_await(r, shoal_compose_pieces(r->shoal, r->name, &piece, 1, &c->target.options), target_composed);
    }
}

/* ---- reading the content ---------------------------------------------------------------------------------------- */

static void writer_failed(struct s3_request *r, struct s3_copy *c, int status) {
    struct shoal_op *op = c->writer.op;
    if (status == SHOAL_REWIND) {
        find_source(r);
        return;
    }
    c->writer.op = NULL;
    drop_streams(r, c);
    s3_target_failed(r, op, status, find_source);
}

/* Returns true at the end of the source, and false if the copy waits or has failed. */
static bool pass_content(struct s3_request *r, struct s3_copy *c) {
    int rc = 0;
    while ((rc = s3_reader_peek(&c->reader)) == 0) {
        size_t taken = c->reader.size;
        int written = 0;
        if (c->rewrites) {
            written = s3_writer_write(&c->writer, c->reader.bytes, c->reader.size, &taken);
        }
        s3_hash_add(&c->md5, c->reader.bytes, taken);
        if (c->checksum.algorithm != S3_NO_CHECKSUM) {
            s3_hash_add(&c->checksum, c->reader.bytes, taken);
        }
        s3_reader_consume(&c->reader, taken);
        if (written != 0) {
            if (written != SHOAL_PENDING) {
                writer_failed(r, c, written);
            }
            return false;
        }
    }
    if (rc == SHOAL_ERR_NOT_FOUND) {
        find_source(r);
    } else if (rc < 0) {
        s3_reader_fail(r, &c->reader, rc);
    }
    return rc == SHOAL_DONE;
}

static bool take_digests(struct s3_request *r, struct s3_copy *c) {
    struct s3_checksum checksum = {.algorithm = c->checksum.algorithm};
    uint8_t md5[S3_MD5_SIZE];
    s3_hash_finish(&c->md5, md5);
    if (checksum.algorithm != S3_NO_CHECKSUM) {
        s3_hash_finish(&c->checksum, checksum.bytes);
    }
    s3_target_set_content(&c->target, c->range.length, md5, &checksum);
    s3_drop(r, c->reader.op);
    c->reader.op = NULL;
    c->is_read = true;
    return s3_target_encode(r, &c->target);
}

static void streams_advanced(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_copy *c = r->state;
    (void)op;
    (void)status;
    if (!c->is_read) {
        if (!pass_content(r, c)) {
            return;
        }
        if (!take_digests(r, c)) {
            return;
        }
    }
    if (!c->rewrites) {
        compose_target(r);
        return;
    }
    int rc = s3_writer_finish(&c->writer, &c->target.options.system);
    if (rc == 0) {
        respond(r, c->writer.op);
    } else if (rc != SHOAL_PENDING) {
        writer_failed(r, c, rc);
    }
}

static void read_source(struct s3_request *r, struct s3_copy *c, enum s3_algorithm algorithm) {
    if (c->range.length > S3_UPLOAD_SIZE_MAX) {
        s3_failf(r, S3_InvalidRequest, "This copy can have at most 5 GiB; copy ranges with UploadPartCopy.");
        return;
    }

    c->rewrites = c->target.cipher || c->source_cipher;
    c->is_read = false;
    s3_hash_init(&c->md5, S3_MD5);
    if (algorithm == S3_NO_CHECKSUM) {
        algorithm = s3_target_default_checksum(&c->target);
    }
    s3_hash_init(&c->checksum, algorithm);
    if (!s3_target_encode_provisional(r, &c->target)) {
        return;
    }

    if (c->rewrites) {
        c->target.options.rewindable = true;
        s3_writer_start(&c->writer, r, &c->target.options, c->target.cipher, c->range.length);
        s3_follow(r, c->writer.op, streams_advanced);
    }
    s3_reader_start(&c->reader, r, c->from.name, c->source, c->source_cipher, c->range);
    s3_follow(r, c->reader.op, streams_advanced);
}

/* ---- choosing the method ---------------------------------------------------------------------------------------- */

/* The target has the same stored bytes as the source, so it takes the description of those bytes. */
static void inherit_content(struct s3_copy *c) {
    struct s3_object *target = &c->target.object;
    target->summary = c->source->summary;
    memcpy(target->summary.owner, c->requested.summary.owner, sizeof(target->summary.owner));
    target->encryption = c->source->encryption;
    target->part_table = c->source->part_table;
    target->part_table_size = c->source->part_table_size;
    c->target.cipher = c->source_cipher;
}

static void copy_whole(struct s3_request *r, struct s3_copy *c) {
    const struct s3_object *source = c->source;
    struct s3_object *target = &c->target.object;
    enum s3_algorithm algorithm = target->summary.checksum.algorithm;
    if (!c->replaces_metadata) {
        s3_inherit_metadata(r, target, source);
    }
    if (!c->replaces_tags) {
        target->tags = source->tags;
        target->tag_count = source->tag_count;
        if (!s3_target_is_allowed(r, target)) {
            return;
        }
    }
    const bool follows_minio = c->from.bucket->key_policy && !r->session_policy;
    const bool checks_tags = !c->replaces_tags && target->tag_count > 0 && !follows_minio;
    if (checks_tags && !s3_allows_object(r, &c->from, S3_GET_OBJECT_TAGGING, source)) {
        s3_failf(r, S3_AccessDenied, "Copying the tags needs the right to read them; set x-amz-tagging-directive.");
        return;
    }
    if (algorithm == S3_NO_CHECKSUM) {
        algorithm = source->summary.checksum.algorithm;
    }

    bool keeps_encryption = s3_copy_keeps_key(r) && s3_has_master_key(target) == s3_has_master_key(source);
    if (keeps_encryption && algorithm == source->summary.checksum.algorithm) {
        inherit_content(c);
        compose_target(r);
    } else {
        read_source(r, c, algorithm);
    }
}

static bool select_range(struct s3_request *r, struct s3_copy *c) {
    const char *text = s3_header(r, "x-amz-copy-source-range");
    struct http_range_spec spec;
    if (!text) {
        return true;
    }
    if (!http_parse_range(text, &spec) || spec.is_suffix || spec.last == UINT64_MAX) {
        s3_failf(r, S3_InvalidArgument, "x-amz-copy-source-range must have the form bytes=FIRST-LAST.");
        return false;
    }
    if (spec.last >= c->source->summary.size) {
        s3_failf(r, S3_InvalidArgument, "The range lies outside the source, which has %" PRIu64 " bytes.",
                 c->source->summary.size);
        return false;
    }
    return http_resolve_range(&spec, c->source->summary.size, &c->range);
}

/* The ETag of a part is the MD5 of its content. That is known only if the part is a whole source that was not itself
 * uploaded in parts. Any other content has to be read. */
static void copy_part(struct s3_request *r, struct s3_copy *c) {
    const struct s3_summary *source = &c->source->summary;
    enum s3_algorithm algorithm = c->target.object.summary.checksum.algorithm;
    if (!select_range(r, c)) {
        return;
    }
    const bool has_md5 = c->range.length == source->size && source->part_count == 0;
    const bool has_checksum = algorithm == S3_NO_CHECKSUM || algorithm == source->checksum.algorithm;
    const bool is_plain = !c->source_cipher && !c->target.cipher;
    if (has_md5 && has_checksum && is_plain) {
        s3_target_set_content(&c->target, source->size, source->md5, &source->checksum);
        compose_target(r);
    } else {
        read_source(r, c, algorithm);
    }
}

static void source_found(struct s3_request *r, struct s3_object *object) {
    struct s3_copy *c = r->state;
    c->source = object;
    c->range = (struct http_range){0, object->summary.size};
    c->target.object = c->requested;
    c->target.cipher = c->requested_cipher;
    if (!s3_cipher_unlock(r, object, true, &c->source_cipher)) {
        return;
    }
    if (s3_check_read_conditions(r, c->from.bucket, object, true) != S3_PROCEED) {
        return;
    }
    s3_cipher_mask_checksum(c->source_cipher, &object->summary);
    if (is_part(c)) {
        copy_part(r, c);
    } else {
        copy_whole(r, c);
    }
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* Returns whether the copy is still allowed, because a policy can have a condition on the name of the source. */
static bool use_stored_key(struct s3_request *r, struct s3_address *from) {
    from->key = s3_bucket_stored_key(from->bucket, from->key);
    from->name = s3_printf(r, "%s/%s", from->bucket->name, from->key);
    s3_replace_header(r, "x-amz-copy-source", http_url_encode(&r->arena, from->name, true));
    return s3_allows(r, r->settings, S3_PUT_OBJECT, r->key, NULL);
}

static void source_bucket_loaded(struct s3_request *r) {
    struct s3_address *from = &((struct s3_copy *)r->state)->from;
    const struct s3_bucket *bucket = from->bucket;
    const char *owner = s3_header(r, "x-amz-source-expected-bucket-owner");
    if (!bucket) {
        s3_failf(r, S3_NoSuchBucket, "The bucket of the source does not exist.");
    } else if (owner && strcmp(owner, s3_user_name(r, bucket->record.owner)) != 0) {
        s3_failf(r, S3_AccessDenied, "The bucket of the source has another owner.");
    } else if (from->key[0] == '/' && !use_stored_key(r, from)) {
        s3_fail(r, S3_AccessDenied);
    } else {
        find_source(r);
    }
}

static void load_source_bucket(struct s3_request *r) {
    struct s3_copy *c = r->state;
    const char *bucket = http_arena_copy(&r->arena, c->from.name, (size_t)(c->from.key - c->from.name - 1));
    c->requested = c->target.object;
    c->requested_cipher = c->target.cipher;
    s3_load_bucket(r, bucket, &c->from.bucket, source_bucket_loaded);
}

/* Unlike in a path, a plus sign stands for a space. */
static bool parse_source(struct s3_request *r, struct s3_address *out) {
    const char *text = s3_header(r, "x-amz-copy-source"), *version = strstr(text, VERSION_PARAMETER);
    size_t name_size = strlen(text);
    if (version) {
        name_size = (size_t)(version - text);
        version += strlen(VERSION_PARAMETER);
    }
    const char *name = http_url_decode(&r->arena, text, name_size, true);
    if (name && name[0] == '/') {
        name++;
    }

    const char *slash = NULL;
    if (name) {
        slash = strchr(name, '/');
    }
    if (!slash || slash == name || !slash[1] || !utf8_is_valid(name, strlen(name))) {
        s3_failf(r, S3_InvalidArgument, "x-amz-copy-source must be a URL-encoded BUCKET/KEY.");
        return false;
    }
    if (strlen(slash + 1) > SHOAL_FILE_KEY_MAX) {
        s3_fail(r, S3_KeyTooLongError);
        return false;
    }
    *out = (struct s3_address){.name = name, .key = slash + 1, .is_source = true};
    return s3_address_set_version(r, out, version, S3_GET_OBJECT, S3_GET_OBJECT_VERSION);
}

static bool parse_directive(struct s3_request *r, const char *header, bool *ret_replaces) {
    const char *directive = s3_header(r, header);
    *ret_replaces = directive && strcmp(directive, "REPLACE") == 0;
    if (directive && !*ret_replaces && strcmp(directive, "COPY") != 0) {
        s3_failf(r, S3_InvalidArgument, "%s must be COPY or REPLACE.", header);
        return false;
    }
    return true;
}

static bool requests_change(const struct s3_request *r, const struct s3_copy *c) {
    const bool changes_attributes = c->replaces_metadata || c->replaces_tags || s3_header(r, S3_REDIRECT_HEADER);
    const bool changes_key = !s3_copy_keeps_key(r) || s3_header(r, "x-amz-server-side-encryption");
    const bool changes_storage = s3_header(r, "x-amz-storage-class") || s3_header(r, "x-amz-checksum-algorithm");
    return changes_attributes || changes_key || changes_storage;
}

/* The bucket's default encryption is a change too. */
static bool changes_nothing(const struct s3_request *r, const struct s3_copy *c) {
    return !requests_change(r, c) && !s3_has_master_key(&c->target.object);
}

void s3_copy_object(struct s3_request *r) {
    struct s3_copy *c = r->state = s3_alloc(r, sizeof(*c));
    if (!parse_source(r, &c->from)) {
        return;
    }
    if (!parse_directive(r, "x-amz-metadata-directive", &c->replaces_metadata)) {
        return;
    }
    if (!parse_directive(r, "x-amz-tagging-directive", &c->replaces_tags)) {
        return;
    }
    if (!s3_target_from_request(r, &c->target)) {
        return;
    }
    if (!s3_algorithm_of_request(r, &c->target.object.summary.checksum.algorithm)) {
        return;
    }

    const bool keeps_name = strcmp(c->from.name, r->name) == 0;
    const bool restores_version = c->from.has_version && !requests_change(r, c);
    c->target.edits_in_place = keeps_name && !restores_version;
    if (keeps_name && !c->from.has_version && changes_nothing(r, c)) {
        s3_failf(r, S3_InvalidRequest,
                 "A copy of an object onto itself must change something; set x-amz-metadata-directive to REPLACE.");
    } else {
        s3_target_check_conditions(r, load_source_bucket);
    }
}

void s3_upload_part_copy(struct s3_request *r) {
    struct s3_copy *c = r->state = s3_alloc(r, sizeof(*c));
    if (parse_source(r, &c->from)) {
        s3_target_from_upload(r, load_source_bucket);
    }
}
