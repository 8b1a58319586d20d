/* GetObject and HeadObject. A get is one request to the node if its range is known without the object, and a head
 * followed by a get of that version otherwise.
 *
 *   one request:  description_arrived ------------+-> prefix_arrived -> produce_content, for the rest
 *   head first:   s3_find_object -> object_found -+
 *
 * If the version disappears before the response has begun, prefix_arrived starts over with a head. */
#include "cli/gateways/s3/objects/get_object.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/objects/conditions.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/object_lock.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/objects/tags.h"
#include "crypto/minmax.h"

/* The response begins when this much has arrived, so that most failures can still be reported with a status. */
#define PREFIX_MAX ((size_t)32 * 1024)
#define ATTEMPTS_MAX 8

struct s3_get {
    struct s3_address address;
    bool has_range;
    struct http_range_spec spec;
    uint32_t part_number;
    unsigned status; /* for the whole object */
    unsigned attempts;

    struct s3_object *object;
    struct s3_cipher *cipher;
    struct http_range range;
    bool is_partial;
    const uint8_t *part_checksum;

    struct s3_reader reader;
    uint8_t *prefix;
    size_t prefix_size, prefix_filled, prefix_sent;
};

/* ---- headers ---------------------------------------------------------------------------------------------------- */

/* Clients verify a checksum against the bytes that they receive, so a range gets none, and a part only its own. */
static void add_checksum_headers(struct s3_request *r, const struct s3_get *g) {
    const struct s3_summary *whole = &g->object->summary;
    const char *mode = s3_header(r, "x-amz-checksum-mode");
    struct s3_summary selected = *whole;
    if (!mode || strcasecmp(mode, "ENABLED") != 0 || whole->checksum.algorithm == S3_NO_CHECKSUM) {
        return;
    }
    if (g->part_checksum) {
        selected.composite = false;
        memcpy(selected.checksum.bytes, g->part_checksum, s3_algorithm_info(whole->checksum.algorithm)->size);
    } else if (g->range.length != whole->size || (g->is_partial && g->part_number == 0)) {
        return;
    }
    s3_add_checksum_header(r, &selected);
    s3_add_header(r, "x-amz-checksum-type", s3_checksum_type(whole));
}

static void add_validators(struct s3_request *r, const struct s3_object *object) {
    s3_add_etag_header(r, &object->summary);
    s3_add_date_header(r, object);
    s3_add_version_header(r, "x-amz-version-id", r->settings, &object->version, object->is_versioned);
}

/* Returns the status of the response. */
static unsigned add_headers(struct s3_request *r, const struct s3_get *g) {
    const struct s3_object *o = g->object;
    add_validators(r, o);
    s3_add_header(r, "Accept-Ranges", "bytes");
    s3_add_metadata_headers(r, o);
    add_checksum_headers(r, g);
    s3_add_encryption_headers(r, o);
    s3_add_lock_headers(r, &g->address, o);
    if (o->tag_count > 0 && s3_allows_object(r, &g->address, S3_GET_OBJECT_TAGGING, o)) {
        s3_add_headerf(r, "x-amz-tagging-count", "%zu", o->tag_count);
    }
    if (!g->address.has_version) {
        s3_lifecycle_add_header(r, r->key, o->summary.size, o->modified_ms,
                                s3_tags_text(&r->arena, o->tags, o->tag_count));
    }
    if (g->part_number > 0 && o->part_table) {
        s3_add_headerf(r, "x-amz-mp-parts-count", "%" PRIu32, o->summary.part_count);
    }
    if (g->is_partial) {
        s3_add_headerf(r, "Content-Range", "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, g->range.offset,
                       g->range.offset + g->range.length - 1, o->summary.size);
    }
    return g->is_partial ? 206 : g->status;
}

/* ---- selecting the content -------------------------------------------------------------------------------------- */

static bool select_part(struct s3_request *r, struct s3_get *g) {
    const struct s3_object *o = g->object;
    struct s3_part_cursor parts;
    if (!o->part_table && o->summary.part_count > 1) {
        s3_failf(r, S3_NotImplemented,
                 "The object has too many parts of different sizes to be read by part number; "
                 "use a Range header.");
        return false;
    }
    s3_part_cursor_init(&parts, o);
    while (parts.index < g->part_number) {
        if (!s3_part_cursor_next(&parts)) {
            s3_failf(r, S3_InvalidPartNumber, "The object has no part %" PRIu32 ".", g->part_number);
            return false;
        }
    }
    g->range = (struct http_range){parts.offset, parts.part.size};
    g->part_checksum = parts.part.checksum;
    return true;
}

static bool select_range(struct s3_request *r, struct s3_get *g) {
    uint64_t size = g->object->summary.size;
    bool has_range = g->has_range && s3_range_applies(r, g->object);
    g->range = (struct http_range){0, size};
    if (g->part_number > 0 && !select_part(r, g)) {
        return false;
    }
    if (has_range && !http_resolve_range(&g->spec, size, &g->range)) {
        s3_add_headerf(r, "Content-Range", "bytes */%" PRIu64, size);
        s3_add_error_detail(r, "RangeRequested", s3_header(r, "range"));
        s3_add_error_detail(r, "ActualObjectSize", s3_printf(r, "%" PRIu64, size));
        s3_fail(r, S3_InvalidRange);
        return false;
    }
    g->is_partial = (has_range || g->part_number > 0) && g->range.length > 0;
    return true;
}

/* Returns false if the request has its response. */
static bool accept_object(struct s3_request *r, struct s3_get *g, struct s3_object *object) {
    g->object = object;
    if (!s3_cipher_unlock(r, object, false, &g->cipher)) {
        return false;
    }
    s3_cipher_mask_checksum(g->cipher, &object->summary);
    enum s3_outcome outcome = s3_check_read_conditions(r, r->settings, object, false);
    if (outcome == S3_NOT_MODIFIED) {
        add_validators(r, object);
        s3_add_cache_headers(r, object);
        s3_send_stream(r, 304, object->summary.size, NULL);
    }
    if (outcome != S3_PROCEED) {
        return false;
    }
    return select_range(r, g);
}

/* ---- sending the content ---------------------------------------------------------------------------------------- */

/* Returns 0 if `out` is full, and else the status of the reader. */
static int copy_content(struct s3_reader *reader, uint8_t *out, size_t size, size_t *filled) {
    while (*filled < size) {
        int rc = s3_reader_peek(reader);
        if (rc != 0) {
            return rc;
        }
        size_t taken = MIN(reader->size, size - *filled);
        memcpy(out + *filled, reader->bytes, taken);
        s3_reader_consume(reader, taken);
        *filled += taken;
    }
    return 0;
}

static ssize_t produce_content(struct s3_request *r, uint8_t *out, size_t size) {
    struct s3_get *g = r->state;
    size_t filled = MIN(size, g->prefix_size - g->prefix_sent);
    memcpy(out, g->prefix + g->prefix_sent, filled);
    g->prefix_sent += filled;
    int rc = copy_content(&g->reader, out, size, &filled);
    if (rc < 0) {
        s3_reader_fail(r, &g->reader, rc);
        return -1;
    }
    return (ssize_t)filled;
}

static void content_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    (void)op;
    (void)status;
    s3_resume(r);
}

static s3_object_step object_found;

/* The version was replaced between its description and its content. */
static void start_again(struct s3_request *r, struct s3_get *g, struct shoal_op *op) {
    g->attempts++;
    if (g->attempts >= ATTEMPTS_MAX) {
        s3_failf(r, S3_SlowDown, "The object is replaced faster than it can be read; retry.");
        return;
    }
    s3_drop(r, op);
    s3_find_object(r, &g->address, object_found);
}

static void prefix_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_get *g = r->state;
    int rc = copy_content(&g->reader, g->prefix, g->prefix_size, &g->prefix_filled);
    (void)status;
    if (rc > 0) {
        return; /* More content must arrive. */
    }
    if (rc == SHOAL_ERR_NOT_FOUND) {
        start_again(r, g, op);
        return;
    }
    if (rc < 0) {
        s3_reader_fail(r, &g->reader, rc);
        return;
    }

    if (g->prefix_size == g->range.length) {
        s3_send_bytes(r, add_headers(r, g), g->prefix, g->prefix_size);
    } else {
        s3_follow(r, op, content_arrived);
        s3_send_stream(r, add_headers(r, g), g->range.length, produce_content);
    }
}

static void await_prefix(struct s3_request *r, struct s3_get *g) {
    g->prefix_size = (size_t)MIN(g->range.length, PREFIX_MAX);
    g->prefix_filled = 0;
    g->prefix = s3_alloc(r, g->prefix_size + 1);
    s3_follow(r, g->reader.op, prefix_arrived);
}

/* ---- starting --------------------------------------------------------------------------------------------------- */

static void object_found(struct s3_request *r, struct s3_object *object) {
    struct s3_get *g = r->state;
    if (!accept_object(r, g, object)) {
        return;
    }
    if (strcmp(r->method, "HEAD") == 0) {
        s3_send_stream(r, add_headers(r, g), g->range.length, NULL);
    } else if (g->range.length == 0) {
        s3_send(r, add_headers(r, g));
    } else {
        s3_reader_start(&g->reader, r, r->name, object, g->cipher, g->range);
        await_prefix(r, g);
    }
}

static void description_arrived(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_get *g = r->state;
    const struct shoal_file *file = NULL;
    (void)status;
    if (shoal_file_info(op, &file) == SHOAL_PENDING) {
        return;
    }
    struct s3_object *o = s3_take_object(r, &g->address, op);
    if (!o) {
        return;
    }
    if (o->summary.encrypted) { /* Encryption changes the stored range, so the read starts again. */
        s3_drop(r, op);
        object_found(r, o);
    } else if (accept_object(r, g, o)) {
        s3_reader_adopt(&g->reader, op, g->range.length);
        await_prefix(r, g);
        prefix_arrived(r, op, 0);
    }
}

static struct s3_get *parse_request(struct s3_request *r) {
    struct s3_get *g = r->state = s3_alloc(r, sizeof(*g));
    g->status = 200;
    g->has_range = http_parse_range(s3_header(r, "range"), &g->spec);
    if (!s3_address_of_request(r, S3_GET_OBJECT, S3_GET_OBJECT_VERSION, &g->address)) {
        return NULL;
    }
    if (s3_query(r, "partNumber") && !s3_part_number_of_request(r, &g->part_number)) {
        return NULL;
    }
    if (g->has_range && g->part_number > 0) {
        s3_failf(r, S3_InvalidRequest, "A request cannot have both a Range header and a partNumber.");
    } else if (!r->caller && s3_overrides_headers(r)) {
        s3_failf(r, S3_InvalidRequest, "An anonymous request cannot override response headers; sign it.");
    } else if (s3_header(r, "x-amz-server-side-encryption")) {
        s3_failf(r, S3_InvalidArgument, "x-amz-server-side-encryption does not apply to a read.");
    }
    if (s3_is_over(r)) {
        return NULL;
    }
    return g;
}

/* Returns whether to read the object's description before its content. With a part number, a suffix range, If-Range or
 * encryption, the stored range depends on the object. A revalidation of a cached copy mostly needs no content. */
static bool needs_head(const struct s3_request *r, const struct s3_get *g) {
    const bool is_relative = g->has_range && (g->spec.is_suffix || s3_header(r, "if-range"));
    const bool may_be_encrypted = s3_has_customer_key(r) || r->settings->encrypts;
    const bool is_revalidation = s3_header(r, "if-none-match") || s3_header(r, "if-modified-since");
    return g->part_number > 0 || is_relative || may_be_encrypted || is_revalidation;
}

void s3_get_object(struct s3_request *r) {
    const struct s3_get *g = parse_request(r);
    if (!g) {
        return;
    }
    if (needs_head(r, g)) {
        s3_find_object(r, &g->address, object_found);
        return;
    }
    struct http_range range = {0};
    if (g->has_range) {
        range.offset = g->spec.first;
        if (g->spec.last != UINT64_MAX) {
            range.length = g->spec.last - g->spec.first + 1;
        }
    }
    const struct shoal_get_options *options = SHOAL_OPTIONS(
        shoal_get_options, .window = s3_read_window(r), .version = g->address.version, .offset = range.offset,
        .length = range.length, .as_object = true, .raw = true, .hash_once = true, .trust_checksums = true);
    s3_follow(r, shoal_get(r->shoal, r->name, options), description_arrived);
}

void s3_head_object(struct s3_request *r) {
    const struct s3_get *g = parse_request(r);
    if (g) {
        s3_find_object(r, &g->address, object_found);
    }
}

void s3_send_object(struct s3_request *r, struct s3_object *object, unsigned status) {
    struct s3_get *g = parse_request(r);
    if (g) {
        g->status = status;
        s3_log_read(r, r->name, &object->version);
        object_found(r, object);
    }
}
