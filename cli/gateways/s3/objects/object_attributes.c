/* GetObjectAttributes. */
#include <string.h>

#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/part_table.h"
#include "cli/gateways/s3/routes.h"

#define PAGE_MAX 1000

enum s3_attribute { WANT_ETAG, WANT_CHECKSUM, WANT_PARTS, WANT_CLASS, WANT_SIZE, ATTRIBUTE_COUNT };

struct s3_attribute_query {
    struct s3_address address;
    bool wanted[ATTRIBUTE_COUNT];
    uint32_t after, page_size;
};

static bool parse_attributes(struct s3_request *r, struct s3_attribute_query *q) {
    static const char *const names[ATTRIBUTE_COUNT] = {"ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"};
    const char *at = s3_header(r, "x-amz-object-attributes");
    bool is_valid = at && *at;
    const enum s3_error error = is_valid ? S3_InvalidArgument : S3_InvalidRequest;
    while (is_valid && *at) {
        size_t size = strcspn(at, ", "), i = 0;
        while (i < ATTRIBUTE_COUNT && (strlen(names[i]) != size || strncmp(at, names[i], size) != 0)) {
            i++;
        }
        is_valid = i < ATTRIBUTE_COUNT;
        if (is_valid) {
            q->wanted[i] = true;
        }
        at += size + strspn(at + size, ", ");
    }
    if (!is_valid) {
        s3_failf(r, error,
                 "x-amz-object-attributes must list some of ETag, Checksum, ObjectParts, StorageClass and ObjectSize.");
    }
    return is_valid;
}

static void write_part(struct s3_request *r, struct s3_xml *xml, const struct s3_part_cursor *parts,
                       enum s3_algorithm algorithm) {
    struct s3_summary summary = {.checksum.algorithm = algorithm};
    s3_xml_open(xml, "Part");
    s3_xml_number(xml, "PartNumber", parts->index);
    s3_xml_number(xml, "Size", parts->part.size);
    if (parts->part.checksum) {
        memcpy(summary.checksum.bytes, parts->part.checksum, s3_algorithm_info(algorithm)->size);
        s3_xml_checksum(r, xml, &summary);
    }
    s3_xml_close(xml);
}

static void write_parts(struct s3_request *r, struct s3_xml *xml, const struct s3_object *object) {
    const struct s3_attribute_query *q = r->state;
    struct s3_part_cursor parts;
    s3_xml_open(xml, "ObjectParts");
    s3_xml_number(xml, "PartsCount", object->summary.part_count);
    if (object->part_table) {
        s3_part_cursor_init(&parts, object);
        while (parts.index < q->after + q->page_size && s3_part_cursor_next(&parts)) {
            if (parts.index > q->after) {
                write_part(r, xml, &parts, object->summary.checksum.algorithm);
            }
        }
        s3_xml_number(xml, "PartNumberMarker", q->after);
        s3_xml_number(xml, "NextPartNumberMarker", parts.index);
        s3_xml_number(xml, "MaxParts", q->page_size);
        s3_xml_bool(xml, "IsTruncated", parts.index < object->summary.part_count);
    }
    s3_xml_close(xml);
}

static void send_attributes(struct s3_request *r, struct s3_object *object) {
    const struct s3_attribute_query *q = r->state;
    struct s3_cipher *cipher = NULL;
    char etag[S3_ETAG_SIZE];
    if (!s3_allows_object(r, &q->address, q->address.has_version ? S3_GET_OBJECT_VERSION : S3_GET_OBJECT, object)) {
        s3_fail(r, S3_AccessDenied);
        return;
    }
    if (!s3_cipher_unlock(r, object, false, &cipher)) {
        return;
    }
    s3_cipher_mask_checksum(cipher, &object->summary);

    s3_add_date_header(r, object);
    s3_add_version_header(r, "x-amz-version-id", r->settings, &object->version, object->is_versioned);
    struct s3_xml *x = s3_begin_xml(r, "GetObjectAttributesResponse");
    if (q->wanted[WANT_ETAG]) {
        s3_etag_text(&object->summary, etag);
        s3_xml_text(x, "ETag", http_arena_copy(&r->arena, etag + 1, strlen(etag) - 2)); /* only here without quotes */
    }
    if (q->wanted[WANT_CHECKSUM] && object->summary.checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_open(x, "Checksum");
        s3_xml_checksum(r, x, &object->summary);
        s3_xml_text(x, "ChecksumType", s3_checksum_type(&object->summary));
        s3_xml_close(x);
    }
    if (q->wanted[WANT_PARTS] && (object->part_table || object->summary.part_count > 1)) {
        write_parts(r, x, object);
    }
    if (q->wanted[WANT_CLASS]) {
        s3_xml_text(x, "StorageClass", "STANDARD");
    }
    if (q->wanted[WANT_SIZE]) {
        s3_xml_number(x, "ObjectSize", object->summary.size);
    }
    s3_send_xml(r, 200);
}

void s3_get_object_attributes(struct s3_request *r) {
    struct s3_attribute_query *q = r->state = s3_alloc(r, sizeof(*q));
    q->page_size = PAGE_MAX;
    if (!parse_attributes(r, q)) {
        return;
    }
    if (!s3_read_limit(r, "x-amz-max-parts", s3_header(r, "x-amz-max-parts"), PAGE_MAX, &q->page_size)) {
        return;
    }
    if (!s3_read_limit(r, "x-amz-part-number-marker", s3_header(r, "x-amz-part-number-marker"), S3_PARTS_MAX,
                       &q->after)) {
        return;
    }
    if (!s3_address_of_request(r, S3_GET_OBJECT_ATTRIBUTES, S3_GET_OBJECT_VERSION_ATTRIBUTES, &q->address)) {
        return;
    }
    s3_find_object(r, &q->address, send_attributes);
}
