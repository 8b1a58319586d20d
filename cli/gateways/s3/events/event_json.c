/* Writes the body of an event in MinIO's format. */
#include "cli/gateways/s3/events/event_json.h"

#include <string.h>
#include <strings.h>

#include "node/base/utf8.h"
#include "cli/gateways/http/media_type.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/term/json.h"
#include "crypto/check.h"

#define META_PREFIX "x-amz-meta-"

/* Keys are encoded as in a form: a space is a plus sign. */
static const char *encode_key(struct http_arena *arena, const char *key) {
    char *text = http_url_encode(arena, key, false), *to = text;
    for (const char *from = text; *from; to++) {
        if (http_starts_with(from, "%20")) {
            *to = '+';
            from += strlen("%20");
        } else {
            *to = *from++;
        }
    }
    *to = '\0';
    return text;
}

/* JSON must be UTF-8, but a header can have any byte. A receiver would refuse such an event, and so stall its feed. */
static const char *as_utf8(struct http_arena *arena, const char *text) {
    if (utf8_is_valid(text, strlen(text))) {
        return text;
    }
    char *converted = http_arena_alloc(arena, 2 * strlen(text) + 1), *to = converted;
    for (const uint8_t *latin1 = (const uint8_t *)text; *latin1; latin1++) {
        if (*latin1 >= 0x80) {
            *to++ = (char)(0xc0 | *latin1 >> 6);
            *to++ = (char)(0x80 | (*latin1 & 0x3f));
        } else {
            *to++ = (char)*latin1;
        }
    }
    return converted;
}

static void put_metadata(struct json_writer *writer, struct http_arena *arena, const char *header, const char *value) {
    const char *name = s3_minio_header_name(arena, header);
    JSON_PUT(writer, json_text(as_utf8(arena, name), as_utf8(arena, value)));
}

static void put_content(struct json_writer *writer, struct http_arena *arena, const struct shoal_file *file,
                        const struct s3_object *object) {
    const char *type = http_pair_value(object->headers, object->header_count, "content-type");
    char etag[S3_ETAG_SIZE];
    s3_etag_text(&object->summary, etag);
    json_open_object(writer, "userMetadata");
    for (size_t i = 0; i < object->header_count; i++) {
        put_metadata(writer, arena, object->headers[i].name, object->headers[i].value);
    }
    for (size_t i = 0; i < file->meta_count; i++) {
        const struct shoal_meta *m = &file->meta[i];
        put_metadata(writer, arena, http_arena_printf(arena, META_PREFIX "%s", m->key), m->value);
        if (!type && file->system.summary_size == 0 && strcasecmp(m->key, "content-type") == 0) {
            type = m->value;
        }
    }
    json_close(writer);

    if (!type && file->system.summary_size == 0) {
        type = http_media_type(file->name);
    }
    if (!type) {
        type = "binary/octet-stream";
    }
    JSON_PUT(writer, json_uint("size", object->summary.size), json_sized_text("eTag", etag + 1, strlen(etag) - 2),
             json_text("contentType", as_utf8(arena, type)));
}

/* A change has no request, so the members that describe one are present but empty. */
static void put_record(struct json_writer *writer, struct http_arena *arena, const char *bucket,
                       const struct s3_event_rule *rule, const struct shoal_change *change) {
    const struct shoal_file *file = change->file;
    struct s3_object object;
    char time[HTTP_DATE_SIZE];
    const bool has_content = change->kind <= SHOAL_CHANGE_COMPLETED && s3_object_decode(arena, file, &object) == 0;
    http_format_iso_date(change->time_ms, time);
    JSON_PUT(writer, json_text("eventTime", time), json_text("eventName", s3_event_name(rule, change)));
    JSON_PUT_OBJECT(writer, "userIdentity", json_text("principalId", has_content ? object.summary.owner : ""));
    JSON_PUT_OBJECT(writer, "requestParameters", json_text("sourceIPAddress", ""));
    JSON_PUT_OBJECT(writer, "responseElements", json_text("x-amz-request-id", ""), json_text("x-amz-id-2", ""));
    JSON_PUT_OBJECT(writer, "source", json_text("host", ""), json_text("port", ""), json_text("userAgent", ""));

    json_open_object(writer, "s3");
    JSON_PUT(writer, json_text("s3SchemaVersion", "1.0"), json_text("configurationId", rule->id));
    json_open_object(writer, "bucket");
    JSON_PUT(writer, json_text("name", bucket), json_text("arn", http_arena_printf(arena, "arn:aws:s3:::%s", bucket)));
    JSON_PUT_OBJECT(writer, "ownerIdentity", json_text("principalId", ""));
    json_close(writer);

    json_open_object(writer, "object");
    JSON_PUT(writer, json_text("key", encode_key(arena, file->key)),
             json_if(file->is_versioned, json_hex("versionId", file->version.bytes, sizeof(file->version.bytes))),
             json_text("sequencer", http_arena_printf(arena, "%016" PRIX64, change->sequence)));
    if (has_content) {
        put_content(writer, arena, file, &object);
    }
}

char *s3_event_json(const char *region, const char *bucket, const struct s3_event_rule *rule,
                    const struct shoal_change *change) {
    struct http_arena arena = {0};
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);

    struct json_writer writer = json_begin_object(out);
    JSON_PUT(&writer, json_text("EventName", s3_event_name(rule, change)),
             json_text("Key", http_arena_printf(&arena, "%s/%s", bucket, change->file->key)));
    json_open_array(&writer, "Records");
    json_open_object(&writer, NULL);
    JSON_PUT(&writer, json_text("eventVersion", "2.0"), json_text("eventSource", "minio:s3"),
             json_text("awsRegion", region));
    put_record(&writer, &arena, bucket, rule, change);
    json_end(&writer);

    const bool written = !ferror(out);
    CHECK(fclose(out) == 0 && written);
    http_arena_release(&arena);
    return text;
}
