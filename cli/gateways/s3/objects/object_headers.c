/* Converts the metadata of an object from and to headers. */
#include "cli/gateways/s3/objects/object_headers.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "node/base/utf8.h"
#include "cli/gateways/http/media_type.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "crypto/count_of.h"
#include "node/base/codec.h"
#include "node/base/file_record.h"

#define META_PREFIX "x-amz-meta-"
#define META_PREFIX_SIZE (sizeof(META_PREFIX) - 1)
#define HEADERS_MAX 8192 /* bytes in the values of the content headers */
#define ARRAY_HEAD_MAX 3 /* bytes that CBOR needs for the length of the metadata array */
#define ELEMENT_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define TOKEN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~"

struct s3_content_header {
    const char *name, *response_name, *override;
    bool is_for_caches;
};

static const struct s3_content_header content_headers[] = {
    {"content-type", "Content-Type", "response-content-type", false},
    {"content-encoding", "Content-Encoding", "response-content-encoding", false},
    {"content-language", "Content-Language", "response-content-language", false},
    {"content-disposition", "Content-Disposition", "response-content-disposition", false},
    {"cache-control", "Cache-Control", "response-cache-control", true},
    {"expires", "Expires", "response-expires", true},
    {S3_REDIRECT_HEADER, S3_REDIRECT_HEADER, NULL, false},
};
#define CONTENT_HEADER_COUNT COUNT_OF(content_headers)

static bool is_metadata(const char *header) {
    return strncmp(header, META_PREFIX, META_PREFIX_SIZE) == 0;
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* Appends a pair to the items of the array that `shoal stat` shows. Returns false if it is not text or does not fit. */
static bool append_user_pair(struct buf *items, const char *key, const char *value) {
    size_t size = items->size;
    if (!utf8_is_valid(key, strlen(key)) || !utf8_is_valid(value, strlen(value))) {
        return false;
    }
    cbor_put_text(items, key, strlen(key));
    cbor_put_text(items, value, strlen(value));
    if (items->error || items->size > SHOAL_ATTRIBUTES_MAX - ARRAY_HEAD_MAX) {
        items->size = size;
        return false;
    }
    return true;
}

static bool set_user_pairs(struct s3_request *r, struct s3_object *object, const struct buf *items, size_t count) {
    struct buf array;
    buf_init(&array, SHOAL_ATTRIBUTES_MAX);
    cbor_put_array(&array, 2 * (uint64_t)count);
    buf_append(&array, items->bytes, items->size);
    bool ok = !array.error;
    if (ok) {
        object->attributes.user = (const uint8_t *)http_arena_copy(&r->arena, array.bytes, array.size);
        object->attributes.user_size = array.size;
    } else {
        s3_fail(r, S3_InternalError);
    }
    buf_release(&array);
    return ok;
}

/* Stores the x-amz-meta- headers as the file's user metadata. S3 also allows pairs that are not UTF-8 or do not fit
 * there once encoded; those are appended to `headers` instead. */
static bool read_user_metadata(struct s3_request *r, struct s3_object *object, struct http_pair *headers) {
    size_t total = 0, count = 0;
    struct buf items;
    buf_init(&items, SIZE_MAX);
    for (size_t i = 0; i < r->header_count && total <= S3_METADATA_MAX; i++) {
        const struct http_pair *h = &r->headers[i];
        if (!is_metadata(h->name)) {
            continue;
        }
        total += strlen(h->name) - META_PREFIX_SIZE + strlen(h->value);
        if (append_user_pair(&items, h->name + META_PREFIX_SIZE, h->value)) {
            count++;
        } else {
            headers[object->header_count++] = *h;
        }
    }
    if (total > S3_METADATA_MAX) {
        s3_failf(r, S3_MetadataTooLarge, "The user metadata exceeds %d bytes.", S3_METADATA_MAX);
    }
    bool ok = total <= S3_METADATA_MAX;
    if (ok && count > 0) {
        ok = set_user_pairs(r, object, &items, count);
    }
    buf_release(&items);
    return ok;
}

bool s3_metadata_from_request(struct s3_request *r, struct s3_object *object) {
    struct http_pair *headers = s3_alloc(r, (r->header_count + 1) * sizeof(*headers));
    size_t total = 0;
    object->headers = headers;
    object->header_count = 0;
    object->attributes = (struct shoal_attributes){0};
    for (size_t i = 0; i < CONTENT_HEADER_COUNT; i++) {
        const char *value = s3_header(r, content_headers[i].name);
        if (value && value[0]) {
            headers[object->header_count++] = (struct http_pair){content_headers[i].name, value};
            total += strlen(value);
        }
    }
    if (total > HEADERS_MAX) {
        s3_failf(r, S3_MetadataTooLarge, "The content headers exceed %d bytes.", HEADERS_MAX);
        return false;
    }
    return read_user_metadata(r, object, headers);
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

/* Reads the next pair of the user metadata, which `reader` has been opened on. Returns false at the end. */
static bool next_user_pair(struct s3_request *r, const struct s3_object *object, struct cbor_reader *reader,
                           uint64_t *left, struct http_pair *out) {
    size_t key_size = 0, value_size = 0;
    if (*left == 0) {
        return false;
    }
    --*left;
    const char *key = cbor_get_text(reader, object->attributes.user_size, &key_size);
    const char *value = cbor_get_text(reader, object->attributes.user_size, &value_size);
    if (!reader->error) {
        *out =
            (struct http_pair){s3_printf(r, "%.*s", (int)key_size, key), s3_printf(r, "%.*s", (int)value_size, value)};
    }
    return !reader->error;
}

/* Returns the number of pairs. */
static uint64_t open_user_pairs(const struct s3_object *object, struct cbor_reader *out) {
    const size_t size = object->attributes.user_size;
    cbor_reader_init(out, object->attributes.user, size);
    if (size == 0) {
        return 0;
    }
    return cbor_get_array(out, size) / 2;
}

/* Any other file has a part count of 1 without an upload id. */
static bool is_from_s3(const struct s3_object *object) {
    static const struct shoal_version no_upload;
    return object->summary.part_count != 1 || memcmp(&object->upload, &no_upload, sizeof(no_upload)) != 0;
}

/* Returns a content header of a file that was not stored through S3, or NULL. The commands and the library can set one
 * only as user metadata, as in `put --meta content-type=text/html`. */
static const char *header_from_user_metadata(struct s3_request *r, const struct s3_object *object, const char *name) {
    struct cbor_reader reader;
    struct http_pair pair;
    if (is_from_s3(object)) {
        return NULL;
    }
    for (uint64_t left = open_user_pairs(object, &reader); next_user_pair(r, object, &reader, &left, &pair);) {
        if (strcasecmp(pair.name, name) == 0 && pair.value[0] != '\0') {
            return pair.value;
        }
    }
    return NULL;
}

static const char *response_value(struct s3_request *r, const struct s3_object *object,
                                  const struct s3_content_header *header) {
    const char *value = NULL;
    if (header->override) {
        value = s3_query(r, header->override);
    }
    for (size_t i = 0; !value && i < object->header_count; i++) {
        if (strcmp(object->headers[i].name, header->name) == 0) {
            value = object->headers[i].value;
        }
    }
    if (!value && header->override) {
        value = header_from_user_metadata(r, object, header->name);
    }
    if (!value && strcmp(header->name, "content-type") == 0 && (!is_from_s3(object) || r->settings->is_fs)) {
        value = http_media_type(r->key); /* Neither `sync` nor a mount can store one. */
    }
    if (!value && strcmp(header->name, "content-type") == 0) {
        bool is_folder = object->summary.size == 0 && r->key[strlen(r->key) - 1] == '/';
        return is_folder ? "application/x-directory" : "binary/octet-stream";
    }
    return value;
}

/* The commands and POST forms allow keys that cannot be the name of a header. Returns false for those. */
static bool add_user_pair(struct s3_request *r, const char *name, const char *value) {
    bool is_token = name[strspn(name, TOKEN_CHARACTERS)] == '\0';
    if (is_token) {
        s3_add_header(r, name, value);
    }
    return is_token;
}

static void add_user_metadata(struct s3_request *r, const struct s3_object *object) {
    unsigned missing = 0;
    struct cbor_reader reader;
    struct http_pair pair;
    for (uint64_t left = open_user_pairs(object, &reader); next_user_pair(r, object, &reader, &left, &pair);) {
        if (!add_user_pair(r, s3_printf(r, META_PREFIX "%s", pair.name), pair.value)) {
            missing++;
        }
    }
    for (size_t i = 0; i < object->header_count; i++) {
        if (!is_metadata(object->headers[i].name)) {
            continue;
        }
        if (!add_user_pair(r, object->headers[i].name, object->headers[i].value)) {
            missing++;
        }
    }
    if (missing > 0) {
        s3_add_headerf(r, "x-amz-missing-meta", "%u", missing);
    }
}

void s3_add_metadata_headers(struct s3_request *r, const struct s3_object *object) {
    for (size_t i = 0; i < CONTENT_HEADER_COUNT; i++) {
        s3_add_header(r, content_headers[i].response_name, response_value(r, object, &content_headers[i]));
    }
    add_user_metadata(r, object);
}

void s3_add_cache_headers(struct s3_request *r, const struct s3_object *object) {
    for (size_t i = 0; i < CONTENT_HEADER_COUNT; i++) {
        if (content_headers[i].is_for_caches) {
            s3_add_header(r, content_headers[i].response_name, response_value(r, object, &content_headers[i]));
        }
    }
}

bool s3_overrides_headers(const struct s3_request *r) {
    for (size_t i = 0; i < CONTENT_HEADER_COUNT; i++) {
        if (content_headers[i].override && s3_query(r, content_headers[i].override)) {
            return true;
        }
    }
    return false;
}

void s3_add_etag_header(struct s3_request *r, const struct s3_summary *summary) {
    char etag[S3_ETAG_SIZE];
    s3_etag_text(summary, etag);
    s3_add_header(r, "ETag", etag);
}

void s3_add_date_header(struct s3_request *r, const struct s3_object *object) {
    char date[HTTP_DATE_SIZE];
    http_format_date(object->modified_ms, date);
    s3_add_header(r, "Last-Modified", date);
}

void s3_add_checksum_header(struct s3_request *r, const struct s3_summary *summary) {
    const char *text = s3_checksum_text(&r->arena, summary);
    if (text) {
        s3_add_header(r, s3_algorithm_info(summary->checksum.algorithm)->header, text);
    }
}

void s3_xml_checksum(struct s3_request *r, struct s3_xml *xml, const struct s3_summary *summary) {
    const char *text = s3_checksum_text(&r->arena, summary);
    if (text) {
        s3_xml_text(xml, s3_algorithm_info(summary->checksum.algorithm)->element, text);
    }
}

void s3_xml_etag(struct s3_xml *xml, const struct s3_summary *summary) {
    char etag[S3_ETAG_SIZE];
    s3_etag_text(summary, etag);
    s3_xml_text(xml, "ETag", etag);
}

/* ---- copies ------------------------------------------------------------------------------------------------------ */

/* As in S3, a website redirect is never copied, and always comes from the request. */
void s3_inherit_metadata(struct s3_request *r, struct s3_object *object, const struct s3_object *source) {
    const char *redirect = http_pair_value(object->headers, object->header_count, S3_REDIRECT_HEADER);
    struct http_pair *headers = s3_alloc(r, (source->header_count + CONTENT_HEADER_COUNT) * sizeof(*headers));
    object->headers = headers;
    object->header_count = 0;
    for (size_t i = 0; i < source->header_count; i++) {
        if (strcmp(source->headers[i].name, S3_REDIRECT_HEADER) != 0) {
            headers[object->header_count++] = source->headers[i];
        }
    }
    /* Store the headers that the source has only as user metadata; a copy with a new ETag would lose them. */
    for (size_t i = 0; i < CONTENT_HEADER_COUNT; i++) {
        const char *name = content_headers[i].name, *value = header_from_user_metadata(r, source, name);
        if (value && content_headers[i].override && !http_pair_value(headers, object->header_count, name)) {
            headers[object->header_count++] = (struct http_pair){name, value};
        }
    }
    if (redirect) {
        headers[object->header_count++] = (struct http_pair){S3_REDIRECT_HEADER, redirect};
    }
    object->attributes = source->attributes;
    struct file_record record;
    const struct shoal_attributes *copied = &object->attributes;
    if (file_record_decode(copied->mode, copied->user, copied->user_size, &record) &&
        file_link_is_of_inode(&record.link)) {
        object->attributes.mode &= ~METADATA_LINKED; /* The copy is no further link to that inode. */
    }
    if (!(object->attributes.mode & METADATA_MODE_BITS)) {
        object->attributes.mtime_ns = 0; /* A restored source has its original's time, but this is a new write. */
    }
}

/* ---- MinIO's formats -------------------------------------------------------------------------------------------- */

const char *s3_minio_header_name(struct http_arena *arena, const char *header) {
    char *name = http_lowercase(arena, header, strlen(header));
    for (size_t i = 0; name[i] && is_metadata(header); i++) {
        if (i == 0 || name[i - 1] == '-') {
            name[i] = (char)toupper((unsigned char)name[i]);
        }
    }
    return name;
}

/* A name that no element can have is left out, because it would make the whole listing unreadable. */
static void write_pair(struct s3_request *r, struct s3_xml *x, const char *header, const char *value) {
    if (isalpha((unsigned char)header[0]) && header[strspn(header, ELEMENT_CHARACTERS)] == '\0') {
        s3_xml_text(x, s3_minio_header_name(&r->arena, header), value);
    }
}

void s3_xml_metadata(struct s3_request *r, struct s3_xml *x, const struct s3_object *object) {
    struct cbor_reader reader;
    struct http_pair pair;
    s3_xml_open(x, "UserMetadata");
    for (size_t i = 0; i < object->header_count; i++) {
        write_pair(r, x, object->headers[i].name, object->headers[i].value);
    }
    for (uint64_t left = open_user_pairs(object, &reader); next_user_pair(r, object, &reader, &left, &pair);) {
        write_pair(r, x, s3_printf(r, META_PREFIX "%s", pair.name), pair.value);
    }
    s3_xml_close(x);
}
