/* ListParts and ListMultipartUploads. Entries are written as they arrive, and the paging elements follow them. */
#include <string.h>

#include "cli/gateways/s3/auth/acl.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/errors.h"

#define PAGE_MAX 1000

static void write_upload_fields(struct s3_request *r, struct s3_xml *xml, const struct s3_summary *upload) {
    const char *owner = s3_user_name(r, s3_object_owner(r->settings, upload->owner));
    s3_xml_user(xml, "Initiator", owner);
    s3_xml_user(xml, "Owner", owner);
    s3_xml_text(xml, "StorageClass", "STANDARD");
    if (upload->checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_text(xml, "ChecksumAlgorithm", s3_algorithm_info(upload->checksum.algorithm)->name);
        s3_xml_text(xml, "ChecksumType", s3_checksum_type(upload));
    }
}

/* ---- ListParts -------------------------------------------------------------------------------------------------- */

struct s3_part_listing {
    struct shoal_version upload;
    struct s3_cipher *cipher;
    struct s3_xml *xml;
    uint32_t last, page_size, count;
};

static int write_part(struct s3_request *r, struct s3_part_listing *l, const struct shoal_file *file) {
    struct s3_summary part;
    TRY(s3_summary_decode(file, &part));
    s3_cipher_mask_checksum(l->cipher, &part);
    s3_xml_open(l->xml, "Part");
    s3_xml_number(l->xml, "PartNumber", file->part);
    s3_xml_date(l->xml, "LastModified", file->modified_ms);
    s3_xml_etag(l->xml, &part);
    s3_xml_number(l->xml, "Size", part.size);
    if (l->cipher || !part.encrypted) {
        s3_xml_checksum(r, l->xml, &part);
    }
    s3_xml_close(l->xml);
    l->last = file->part;
    l->count++;
    return 0;
}

static void parts_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_part_listing *l = r->state;
    const struct shoal_file *file = NULL;
    int rc = status;
    while (rc == 0) {
        rc = shoal_file_next(op, &file);
        if (rc != 0 || l->count >= l->page_size) {
            break;
        }
        rc = write_part(r, l, file);
    }
    if (rc == SHOAL_ERR_NOT_FOUND) {
        s3_fail(r, S3_NoSuchUpload);
    } else if (rc < 0) {
        s3_fail_op(r, op, rc);
    } else if (rc != SHOAL_PENDING) {
        s3_xml_number(l->xml, "NextPartNumberMarker", l->last);
        s3_xml_bool(l->xml, "IsTruncated", rc == 0 && l->page_size > 0);
        s3_send_xml(r, 200);
    }
}

static void upload_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_part_listing *l = r->state;
    const struct s3_object *upload = s3_take_upload(r, op, status);
    if (!upload) {
        return;
    }
    bool has_key = s3_has_customer_key(r) || s3_has_master_key(upload);
    if (has_key && !s3_cipher_unlock(r, upload, false, &l->cipher)) {
        return;
    }

    l->xml = s3_begin_xml(r, "ListPartsResult");
    s3_xml_text(l->xml, "Bucket", r->bucket);
    s3_xml_text(l->xml, "Key", r->key);
    s3_xml_text(l->xml, "UploadId", s3_query(r, "uploadId"));
    write_upload_fields(r, l->xml, &upload->summary);
    s3_xml_number(l->xml, "PartNumberMarker", l->last);
    s3_xml_number(l->xml, "MaxParts", l->page_size);
    s3_follow(r, shoal_upload_parts(r->shoal, r->name, &l->upload, l->last), parts_arrived);
}

void s3_list_parts(struct s3_request *r) {
    struct s3_part_listing *l = r->state = s3_alloc(r, sizeof(*l));
    l->page_size = PAGE_MAX;
    if (!s3_read_limit(r, "max-parts", s3_query(r, "max-parts"), PAGE_MAX, &l->page_size)) {
        return;
    }
    if (!s3_read_limit(r, "part-number-marker", s3_query(r, "part-number-marker"), S3_PARTS_MAX, &l->last)) {
        return;
    }
    if (!s3_upload_id_of_request(r, &l->upload)) {
        return;
    }
    s3_await(r, shoal_upload_stat(r->shoal, r->name, &l->upload, 0), upload_read);
}

/* ---- ListMultipartUploads --------------------------------------------------------------------------------------- */

struct s3_upload_listing {
    struct s3_xml *xml;
    bool encodes_keys;
    uint32_t page_size, count;
    const char *last_key;
    char last_id[S3_VERSION_ID_SIZE];
    const char *folders[PAGE_MAX];
    size_t folder_count;
};

static void write_key(struct s3_request *r, const char *element, const char *key) {
    const struct s3_upload_listing *l = r->state;
    if (key && l->encodes_keys) {
        key = http_url_encode(&r->arena, key, true);
    }
    s3_xml_text(l->xml, element, key);
}

static int write_upload(struct s3_request *r, struct s3_upload_listing *l, const struct shoal_file *file) {
    struct s3_summary upload;
    if (s3_is_hidden(r, file->key)) {
        return 0;
    }
    l->count++;
    l->last_key = http_arena_copy(&r->arena, file->key, strlen(file->key));
    l->last_id[0] = '\0';
    if (file->is_folder) {
        l->folders[l->folder_count++] = l->last_key;
        return 0;
    }

    TRY(s3_summary_decode(file, &upload));
    s3_version_id_text(&file->version, true, l->last_id);
    s3_xml_open(l->xml, "Upload");
    write_key(r, "Key", file->key);
    s3_xml_text(l->xml, "UploadId", l->last_id);
    write_upload_fields(r, l->xml, &upload);
    s3_xml_date(l->xml, "Initiated", file->modified_ms);
    s3_xml_close(l->xml);
    return 0;
}

static void uploads_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_upload_listing *l = r->state;
    const struct shoal_file *file = NULL;
    int rc = status;
    while (rc == 0) {
        rc = shoal_file_next(op, &file);
        if (rc != 0 || l->count >= l->page_size) {
            break;
        }
        rc = write_upload(r, l, file);
    }
    if (rc < 0) {
        s3_fail_op(r, op, rc);
    } else if (rc != SHOAL_PENDING) {
        for (size_t i = 0; i < l->folder_count; i++) {
            s3_xml_open(l->xml, "CommonPrefixes");
            write_key(r, "Prefix", l->folders[i]);
            s3_xml_close(l->xml);
        }
        write_key(r, "NextKeyMarker", l->last_key ? l->last_key : "");
        s3_xml_text(l->xml, "NextUploadIdMarker", l->last_id);
        s3_xml_bool(l->xml, "IsTruncated", rc == 0 && l->page_size > 0);
        s3_send_xml(r, 200);
    }
}

void s3_list_multipart_uploads(struct s3_request *r) {
    struct s3_upload_listing *l = r->state = s3_alloc(r, sizeof(*l));
    const char *prefix = s3_query_text(r, "prefix"), *encoding = s3_query(r, "encoding-type");
    const char *key_marker = s3_query_text(r, "key-marker"), *id_marker = s3_query_text(r, "upload-id-marker");
    struct shoal_list_options o = {.size = sizeof(o), .uploads = true, .delimiter = s3_query(r, "delimiter")};
    l->page_size = PAGE_MAX;
    l->encodes_keys = encoding != NULL;
    if (encoding && strcmp(encoding, "url") != 0) {
        s3_failf(r, S3_InvalidArgument, "encoding-type must be url.");
        return;
    }
    if (key_marker[0] && id_marker[0] && !s3_version_id_parse(id_marker, &o.after_version)) {
        s3_failf(r, S3_InvalidArgument, "upload-id-marker is not the id of an upload.");
        return;
    }
    if (!s3_read_limit(r, "max-uploads", s3_query(r, "max-uploads"), PAGE_MAX, &l->page_size)) {
        return;
    }

    l->xml = s3_begin_xml(r, "ListMultipartUploadsResult");
    s3_xml_text(l->xml, "Bucket", r->bucket);
    write_key(r, "KeyMarker", key_marker);
    s3_xml_text(l->xml, "UploadIdMarker", id_marker);
    write_key(r, "Prefix", s3_query(r, "prefix"));
    write_key(r, "Delimiter", o.delimiter);
    s3_xml_number(l->xml, "MaxUploads", l->page_size);
    s3_xml_text(l->xml, "EncodingType", encoding);

    o.after = key_marker[0] ? key_marker : NULL;
    o.page_size = l->page_size + 1;
    s3_follow(r, shoal_list(r->shoal, s3_printf(r, "%s/%s", r->bucket, prefix), &o), uploads_arrived);
}
