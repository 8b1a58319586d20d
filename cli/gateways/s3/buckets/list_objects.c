/* ListObjects, ListObjectsV2 and ListObjectVersions. The node applies the delimiter, so a page is one request. */
#include <string.h>

#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/buckets/encrypted.h"
#include "cli/gateways/s3/buckets/lookup.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/tags.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/minmax.h"

#define PAGE_KEYS_MAX 1000
#define METADATA_PAGE_SIZE ((size_t)512 << 10) /* of the records that one page reads */

enum listing_api { LIST_V1, LIST_V2, LIST_VERSIONS };

/* NextVersionIdMarker, in hexadecimal. It has more than the last version's id, because the client may delete that
 * version before it requests the next page. */
struct version_marker {
    struct shoal_version last;
    uint8_t modified_ms[sizeof(uint64_t)];
    struct shoal_version next; /* zeros: the key has no further version */
};

struct object_listing {
    enum listing_api api;
    struct s3_xml *xml;
    struct shoal_list_options options;
    bool url_encoded, with_owner;
    uint64_t keys_max, count;
    const char **folders; /* written after the objects, because some parsers need each kind in one run */
    size_t folder_count;
    char last_key[SHOAL_FILE_KEY_MAX + 1];
    char last_version[S3_VERSION_ID_SIZE]; /* empty after a folder */
    struct version_marker marker;

    /* MinIO's parameter metadata=true costs one more request to the node for each object. */
    bool with_metadata;
    size_t metadata_size;
    struct shoal_op *list, *head; /* while there is a head, the element of the last object is open */
};

static s3_op_step entries_ready;

/* Writes a key, or a part of one. */
static void write_key(struct s3_request *r, const char *element, const char *text) {
    const struct object_listing *l = r->state;
    if (text && l->url_encoded) {
        text = http_url_encode(&r->arena, text, true);
    }
    s3_xml_text(l->xml, element, text);
}

static void write_metadata(struct s3_request *r, const struct shoal_file *file) {
    struct object_listing *l = r->state;
    const struct s3_address address = {.bucket = r->settings, .key = l->last_key};
    const bool is_version = l->api == LIST_VERSIONS;
    struct s3_object object;
    l->metadata_size += file->system.details_size + file->attributes.user_size;
    if (s3_object_decode(&r->arena, file, &object) != 0) {
        return;
    }
    if (!s3_needs_customer_key(&object) &&
        s3_allows_object(r, &address, is_version ? S3_GET_OBJECT_VERSION : S3_GET_OBJECT, &object)) {
        s3_xml_metadata(r, l->xml, &object);
    }
    if (object.tag_count > 0 &&
        s3_allows_object(r, &address, is_version ? S3_GET_OBJECT_VERSION_TAGGING : S3_GET_OBJECT_TAGGING, &object)) {
        s3_xml_text(l->xml, "UserTags", s3_tags_text(&r->arena, object.tags, object.tag_count));
    }
}

/* An object that has been removed since it was listed stays without metadata. */
static void metadata_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct object_listing *l = r->state;
    const struct shoal_file *file = NULL;
    const int rc = s3_file_result(op, status, &file);
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, rc);
        return;
    }
    if (rc == 0) {
        write_metadata(r, file);
    }
    s3_xml_close(l->xml);
    s3_drop(r, op);
    l->head = NULL;
    entries_ready(r, l->list, 0);
}

static void write_object(struct s3_request *r, const struct shoal_file *file) {
    struct object_listing *l = r->state;
    struct s3_summary summary;
    char etag[S3_ETAG_SIZE];
    /* One entry that this release cannot decode must not hide the others, or itself. */
    bool decoded = s3_summary_decode(file, &summary) == 0;
    if (l->api == LIST_VERSIONS) {
        s3_xml_open(l->xml, file->is_marker ? "DeleteMarker" : "Version");
    } else {
        s3_xml_open(l->xml, "Contents");
    }
    write_key(r, "Key", file->key);
    if (l->api == LIST_VERSIONS) {
        s3_xml_text(l->xml, "VersionId", l->last_version);
        s3_xml_bool(l->xml, "IsLatest", !file->is_old);
    }
    /* S3 lists whole seconds, so that the time equals Last-Modified. */
    s3_xml_date(l->xml, "LastModified", file->modified_ms / 1000 * 1000);
    if (!file->is_marker && decoded) {
        s3_etag_text(&summary, etag);
        s3_xml_text(l->xml, "ETag", etag);
    }
    if (decoded && summary.checksum.algorithm != S3_NO_CHECKSUM) {
        s3_xml_text(l->xml, "ChecksumAlgorithm", s3_algorithm_info(summary.checksum.algorithm)->name);
        s3_xml_text(l->xml, "ChecksumType", s3_checksum_type(&summary));
    }
    if (!file->is_marker) {
        s3_xml_number(l->xml, "Size", decoded ? summary.size : file->size);
        s3_xml_text(l->xml, "StorageClass", "STANDARD");
    }
    if (l->with_owner) {
        s3_xml_user(l->xml, "Owner", s3_user_name(r, s3_object_owner(r->settings, decoded ? summary.owner : NULL)));
    }
    if (l->with_metadata && !file->is_marker) {
        l->head = shoal_head(r->shoal, file->name, &file->version);
        s3_await(r, l->head, metadata_read);
    } else {
        s3_xml_close(l->xml);
    }
}

static void take_entry(struct s3_request *r, const struct shoal_file *file) {
    struct object_listing *l = r->state;
    size_t size = strnlen(file->key, SHOAL_FILE_KEY_MAX);
    memcpy(l->last_key, file->key, size);
    l->last_key[size] = l->last_version[0] = '\0';
    l->count++;
    if (file->is_folder) {
        l->folders[l->folder_count++] = http_arena_copy(&r->arena, file->key, size);
        return;
    }
    if (l->api == LIST_VERSIONS) {
        s3_version_id_text(&file->version, file->is_versioned, l->last_version);
        l->marker.last = file->version;
        put_u64(l->marker.modified_ms, file->modified_ms);
    }
    write_object(r, file);
}

static void write_continuation(struct s3_request *r) {
    const struct object_listing *l = r->state;
    char token[HTTP_BASE64_SIZE(SHOAL_FILE_KEY_MAX)];
    if (l->api == LIST_V2) {
        http_base64(l->last_key, strlen(l->last_key), token);
        s3_xml_text(l->xml, "NextContinuationToken", token);
    } else if (l->api == LIST_VERSIONS) {
        write_key(r, "NextKeyMarker", l->last_key);
        http_hex(&l->marker, sizeof(l->marker), token);
        if (l->last_version[0]) {
            s3_xml_text(l->xml, "NextVersionIdMarker", token);
        }
    } else if (l->options.delimiter[0] != '\0') {
        write_key(r, "NextMarker", l->last_key);
    }
}

static void send_page(struct s3_request *r, bool truncated) {
    const struct object_listing *l = r->state;
    for (size_t i = 0; i < l->folder_count; i++) {
        s3_xml_open(l->xml, "CommonPrefixes");
        write_key(r, "Prefix", l->folders[i]);
        s3_xml_close(l->xml);
    }
    if (l->api == LIST_V2) {
        s3_xml_number(l->xml, "KeyCount", l->count);
    }
    s3_xml_bool(l->xml, "IsTruncated", truncated);
    if (truncated) {
        write_continuation(r);
    }
    s3_send_xml(r, 200);
}

/* Whether the node has started the marker's key again from its current version. That happens if the marker is a plain
 * version id and that version was deleted; the client would then receive versions twice. */
static bool has_lost_position(const struct object_listing *l, const struct shoal_file *file) {
    return l->options.after && l->options.after_ms == 0 && l->count == 0 && !file->is_old &&
           strcmp(file->key, l->options.after) == 0;
}

static void entries_ready(struct s3_request *r, struct shoal_op *op, int status) {
    struct object_listing *l = r->state;
    const struct shoal_file *file;
    while (!l->head && (status = shoal_file_next(op, &file)) == 0) {
        if (s3_is_hidden(r, file->key)) {
            continue;
        }
        if (has_lost_position(l, file)) {
            s3_failf(r, S3_InvalidArgument,
                     "The version in version-id-marker does not exist; continue with the NextVersionIdMarker of the "
                     "previous page.");
            return;
        }
        if (l->count == l->keys_max || l->metadata_size >= METADATA_PAGE_SIZE) {
            if (strcmp(file->key, l->last_key) == 0) {
                l->marker.next = file->version;
            } else {
                l->marker.next = (struct shoal_version){0};
            }
            break;
        }
        take_entry(r, file);
    }
    if (status < 0) {
        s3_fail_op(r, op, status);
    } else if (status != SHOAL_PENDING && !l->head) {
        send_page(r, status == 0);
    }
}

/* Reads the common parameters and starts the document, or responds with an error and returns NULL. */
static struct object_listing *begin(struct s3_request *r, enum listing_api api) {
    struct object_listing *l = r->state = s3_alloc(r, sizeof(*l));
    const char *most = s3_query_text(r, "max-keys"), *encoding = s3_query_text(r, "encoding-type");
    uint64_t requested = PAGE_KEYS_MAX;
    if (most[0] != '\0' && (!http_parse_number(most, &requested) || requested > INT32_MAX)) {
        s3_failf(r, S3_InvalidArgument, "max-keys must be a number from 0 to %d.", INT32_MAX);
        return NULL;
    }
    if (encoding[0] != '\0' && strcmp(encoding, "url") != 0) {
        s3_failf(r, S3_InvalidArgument, "encoding-type must be 'url'.");
        return NULL;
    }

    l->api = api;
    l->url_encoded = encoding[0] != '\0';
    l->with_owner = api != LIST_V2 || strcmp(s3_query_text(r, "fetch-owner"), "true") == 0;
    l->with_metadata = api != LIST_V1 && strcmp(s3_query_text(r, "metadata"), "true") == 0;
    l->keys_max = MIN(requested, PAGE_KEYS_MAX);
    l->folders = s3_alloc(r, (l->keys_max + 1) * sizeof(*l->folders));
    l->options = *SHOAL_OPTIONS(shoal_list_options, .as_object = true, .old_versions = api == LIST_VERSIONS,
                                .delimiter = s3_query_text(r, "delimiter"), .page_size = (uint32_t)l->keys_max + 1);

    l->xml = s3_begin_xml(r, api == LIST_VERSIONS ? "ListVersionsResult" : "ListBucketResult");
    s3_xml_text(l->xml, "Name", r->bucket);
    write_key(r, "Prefix", s3_query_text(r, "prefix"));
    if (l->options.delimiter[0] != '\0') {
        write_key(r, "Delimiter", l->options.delimiter);
    }
    s3_xml_number(l->xml, "MaxKeys", requested);
    if (l->url_encoded) {
        s3_xml_text(l->xml, "EncodingType", "url");
    }
    return l;
}

/* The last part of a prefix may be the start of an encrypted name. */
static bool is_in_plain_folder(struct s3_request *r, const char *prefix) {
    const char *slash = strrchr(prefix, '/');
    return slash && s3_has_plain_name(http_arena_copy(&r->arena, prefix, (size_t)(slash - prefix)));
}

static void list_after(struct s3_request *r, const char *after) {
    struct object_listing *l = r->state;
    const char *prefix = s3_query_text(r, "prefix");
    l->options.after = after[0] != '\0' ? after : NULL;
    if (r->settings->is_encrypted && is_in_plain_folder(r, prefix)) {
        s3_failf(r, S3_AccessDenied, S3_ENCRYPTED_NAMES "; use 'shoal ls' on a machine that has the key.");
    } else if (l->keys_max == 0 || strlen(prefix) > SHOAL_FILE_KEY_MAX) {
        send_page(r, false);
    } else {
        l->list = shoal_list(r->shoal, s3_printf(r, "%s/%s", r->bucket, prefix), &l->options);
        s3_follow(r, l->list, entries_ready);
    }
}

void s3_list_objects(struct s3_request *r) {
    if (begin(r, LIST_V1)) {
        write_key(r, "Marker", s3_query_text(r, "marker"));
        list_after(r, s3_query_text(r, "marker"));
    }
}

void s3_list_objects_v2(struct s3_request *r) {
    const char *token = s3_query_text(r, "continuation-token");
    char *after = s3_alloc(r, SHOAL_FILE_KEY_MAX + 1);
    size_t size = 0;
    if (strcmp(s3_query_text(r, "list-type"), "2") != 0) {
        s3_list_objects(r);
        return;
    }
    if (token[0] != '\0' &&
        (!http_parse_base64(token, SHOAL_FILE_KEY_MAX, (uint8_t *)after, &size) || strlen(after) != size)) {
        s3_failf(r, S3_InvalidArgument, "The continuation token is not from an earlier page.");
        return;
    }

    struct object_listing *l = begin(r, LIST_V2);
    if (l) {
        s3_xml_text(l->xml, "ContinuationToken", s3_query(r, "continuation-token"));
        write_key(r, "StartAfter", s3_query(r, "start-after"));
        if (size > 0) {
            list_after(r, after);
        } else {
            list_after(r, s3_query_text(r, "start-after"));
        }
    }
}

static bool read_version_marker(const char *text, struct shoal_list_options *options) {
    static const struct shoal_version none;
    struct version_marker marker;
    if (strlen(text) != 2 * sizeof(marker) || !http_parse_hex(text, sizeof(marker), (uint8_t *)&marker)) {
        return s3_version_id_parse(text, &options->after_version);
    }
    if (memcmp(&marker.next, &none, sizeof(none)) != 0) {
        options->after_version = marker.last;
        options->after_ms = get_u64(marker.modified_ms);
        options->next_version = marker.next;
    }
    return true;
}

void s3_list_object_versions(struct s3_request *r) {
    const char *key = s3_query_text(r, "key-marker"), *version = s3_query_text(r, "version-id-marker");
    struct object_listing *l = begin(r, LIST_VERSIONS);
    if (!l) {
        return;
    }
    if (version[0] != '\0' && (key[0] == '\0' || !read_version_marker(version, &l->options))) {
        s3_failf(r, S3_InvalidArgument, "version-id-marker must be from an earlier page, and needs a key-marker.");
    } else {
        write_key(r, "KeyMarker", key);
        s3_xml_text(l->xml, "VersionIdMarker", version);
        list_after(r, key);
    }
}
