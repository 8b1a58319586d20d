/* Decodes a POST form (RFC 7578). The fields are collected, and the file is streamed. */
#include "cli/gateways/s3/body/form.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "crypto/minmax.h"

#define DISPOSITION "\r\ncontent-disposition:"

/* Returns a parameter of a header such as `form-data; name="key"`, which ends at a carriage return. Browsers do not
 * escape backslashes in quoted values, so these stay as they are. */
static const char *parameter(struct http_arena *arena, const char *text, const char *name) {
    for (text += strcspn(text, ";\r"); *text == ';'; text += strcspn(text, ";\r")) {
        text += strspn(text, "; \t");
        size_t name_size = strcspn(text, "=;\r");
        bool wanted = name_size == strlen(name) && strncasecmp(text, name, name_size) == 0;
        text += name_size;
        if (*text == '=') {
            text++;
        }
        bool quoted = *text == '"';
        if (quoted) {
            text++;
        }
        size_t size = strcspn(text, quoted ? "\"\r" : "; \t\r");
        if (wanted) {
            return http_arena_copy(arena, text, size);
        }
        text += size;
    }
    return NULL;
}

void s3_form_init(struct s3_form *f, struct http_arena *arena, const char *content_type) {
    bool is_form = content_type && strncasecmp(content_type, "multipart/form-data", strlen("multipart/form-data")) == 0;
    const char *boundary = NULL;
    if (is_form) {
        boundary = parameter(arena, content_type, "boundary");
    }
    /* The first delimiter needs no line break before it. */
    *f = (struct s3_form){.arena = arena, .head = "\r\n", .head_size = 2};
    if (!boundary || !boundary[0] || strlen(boundary) > S3_FORM_BOUNDARY_MAX) {
        f->verdict = (struct s3_verdict){is_form ? S3_MalformedPOSTRequest : S3_PreconditionFailed,
                                         "A POST to a bucket must be multipart/form-data with a boundary."};
        return;
    }
    f->delimiter_size = (size_t)snprintf(f->delimiter, sizeof(f->delimiter), "\r\n--%s", boundary);
}

static bool head_ends_with(const struct s3_form *f, const char *text, size_t size) {
    return f->head_size - f->start >= size && memcmp(f->head + f->head_size - size, text, size) == 0;
}

static void value_ended(struct s3_form *f) {
    if (f->name) {
        const char *value = http_arena_copy(f->arena, f->head + f->start, f->head_size - f->start - f->delimiter_size);
        f->fields[f->field_count++] = (struct http_pair){f->name, value};
    }
    f->start = f->head_size;
    f->state = S3_FORM_PART_HEAD;
}

static void part_head_ended(struct s3_form *f) {
    const char *disposition = strcasestr(f->head + f->start, DISPOSITION);
    const char *name = NULL;
    if (disposition) {
        name = parameter(f->arena, disposition + strlen(DISPOSITION), "name");
    }
    if (!name) {
        f->verdict = S3_REJECT(MalformedPOSTRequest, "A part of the form has no name.");
    } else if (strcasecmp(name, "file") == 0) {
        f->filename = parameter(f->arena, disposition + strlen(DISPOSITION), "filename");
        f->field_count = http_join_pairs(f->arena, f->fields, f->field_count);
        f->state = S3_FORM_FILE;
    } else if (++f->part_count > S3_FORM_FIELDS_MAX) {
        f->verdict = S3_REJECT(MaxPostPreDataLengthExceededError, "The form has more than 128 fields.");
    } else {
        f->name = http_lowercase(f->arena, name, strlen(name));
        f->start = f->head_size;
        f->state = S3_FORM_VALUE;
    }
}

size_t s3_form_feed_fields(struct s3_form *f, const uint8_t *bytes, size_t size) {
    size_t used = 0;
    while (used < size && f->state < S3_FORM_FILE && !f->verdict.error) {
        if (f->head_size + 1 == sizeof(f->head)) {
            f->verdict = S3_REJECT(MaxPostPreDataLengthExceededError, NULL);
        } else if (bytes[used] == '\0') {
            f->verdict = S3_REJECT(MalformedPOSTRequest, "A field before the one named 'file' has a zero byte.");
        } else {
            f->head[f->head_size++] = (char)bytes[used++];
            if (f->state == S3_FORM_VALUE && head_ends_with(f, f->delimiter, f->delimiter_size)) {
                value_ended(f);
            } else if (f->state == S3_FORM_PART_HEAD && head_ends_with(f, "\r\n\r\n", 4)) {
                part_head_ended(f);
            }
        }
    }
    return used;
}

/* The size of the start of the input that cannot belong to a delimiter. */
static size_t plain_size(const struct s3_form *f, const uint8_t *bytes, size_t size) {
    const uint8_t *at = bytes, *end = bytes + size;
    for (; (at = memchr(at, '\r', (size_t)(end - at))) != NULL; at++) {
        if (memcmp(at, f->delimiter, MIN((size_t)(end - at), f->delimiter_size)) == 0) {
            return (size_t)(at - bytes);
        }
    }
    return size;
}

/* Bytes that may begin the delimiter are held back, and counted in `matched`. After a mismatch they are passed on from
 * f->delimiter itself, so they need no buffer; `released` counts those that the callback has taken. No other match can
 * begin within them, because only the delimiter's first byte is a carriage return. */
size_t s3_form_feed_file(struct s3_form *f, const uint8_t *bytes, size_t size, s3_data_callback *data, void *ctx) {
    size_t used = 0;
    while (used < size && f->state == S3_FORM_FILE) {
        if (bytes[used] == (uint8_t)f->delimiter[f->matched] && f->released == 0) {
            used++;
            f->matched++;
            if (f->matched == f->delimiter_size) {
                f->state = S3_FORM_REST;
            }
        } else if (f->matched > 0) {
            f->released += data(ctx, (const uint8_t *)f->delimiter + f->released, f->matched - f->released);
            if (f->released < f->matched) {
                return used;
            }
            f->matched = f->released = 0;
        } else {
            size_t offered = plain_size(f, bytes + used, size - used);
            size_t taken = data(ctx, bytes + used, offered);
            used += taken;
            if (taken < offered) {
                return used;
            }
        }
    }

    f->rest_size += size - used;
    if (f->rest_size > S3_FORM_HEAD_MAX) {
        f->verdict = S3_REJECT(MalformedPOSTRequest, "The file must be the last large field of the form.");
    }
    return size;
}

struct s3_verdict s3_form_finish(const struct s3_form *f) {
    if (f->verdict.error || f->state == S3_FORM_REST) {
        return f->verdict;
    }
    if (f->state == S3_FORM_PART_HEAD) {
        return S3_REJECT(InvalidArgument, "The form has no field named 'file'.");
    }
    return S3_REJECT(MalformedPOSTRequest, NULL);
}
