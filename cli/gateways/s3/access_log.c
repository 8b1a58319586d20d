/* Records the author and the effects of a request, and writes them into the access log. */
#include "cli/gateways/s3/access_log.h"

#include <string.h>

#include "cli/gateways/s3/call_internal.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/s3/routes.h"
#include "crypto/check.h"

#define VALUE_SIZE_MAX 256 /* bytes of a field before its encoding; the rest is cut */

static const char *const field_names[S3_LOG_FIELDS] = {[S3_LOG_SESSION] = "session",
                                                       [S3_LOG_SESSION_NAME] = "session_name",
                                                       [S3_LOG_SOURCE_IDENTITY] = "source_identity",
                                                       [S3_LOG_UPLOAD] = "upload"};
static const char *const effect_names[] = {
    [S3_EFFECT_READ] = "read",       [S3_EFFECT_UNSURE] = "unsure", [S3_EFFECT_WROTE] = "wrote",
    [S3_EFFECT_CHANGED] = "changed", [S3_EFFECT_MARKED] = "marked", [S3_EFFECT_REMOVED] = "removed"};

void s3_log_field(struct s3_request *r, enum s3_log_field field, const char *value) {
    CHECK(field < S3_LOG_FIELDS);
    s3_call_of(r)->log.fields[field] = value;
}

void s3_log_read(struct s3_request *r, const char *name, const struct shoal_version *version) {
    CHECK(name);
    s3_call_of(r)->log.read = (struct s3_effect){S3_EFFECT_READ, name, *version};
}

void s3_log_attempt(struct s3_request *r) {
    s3_log_change(r, S3_EFFECT_UNSURE, &(struct shoal_version){0});
}

void s3_log_change(struct s3_request *r, enum s3_effect_kind kind, const struct shoal_version *version) {
    CHECK(r->name);
    s3_call_of(r)->log.change = (struct s3_effect){kind, r->name, *version};
}

struct s3_effect *s3_log_deletions(struct s3_request *r, size_t count) {
    struct s3_log_entry *entry = &s3_call_of(r)->log;
    CHECK(!entry->deletions);
    entry->deletions = s3_alloc(r, count * sizeof(*entry->deletions));
    entry->deletion_count = count;
    return entry->deletions;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void put_text(struct buf *log, const char *text) {
    buf_append(log, text, strlen(text));
}

static void put_label(struct buf *log, const char *name) {
    put_text(log, " ");
    put_text(log, name);
    put_text(log, "=");
}

/* The encoding leaves no space, '=' or '@', so no text of a user can pass for a field or a version. */
static void put_encoded(struct buf *log, const char *text, bool keep_slash) {
    struct http_arena scratch = {0};
    put_text(log, http_url_encode(&scratch, text, keep_slash));
    http_arena_release(&scratch);
}

static void put_column(struct buf *log, const char *text) {
    put_text(log, " ");
    put_encoded(log, text && text[0] != '\0' ? text : "-", false);
}

static void put_field(struct buf *log, enum s3_log_field field, const char *value) {
    char start[VALUE_SIZE_MAX + 1];
    if (!value) {
        return;
    }
    (void)snprintf(start, sizeof(start), "%s", value);
    put_label(log, field_names[field]);
    put_encoded(log, start, false);
}

/* The null version appears with its ordinary id, which distinguishes it from the one that replaces it. */
static void put_effect(struct buf *log, const struct s3_effect *effect) {
    char id[S3_VERSION_ID_SIZE];
    if (effect->kind == S3_EFFECT_NONE) {
        return;
    }
    put_label(log, effect_names[effect->kind]);
    put_encoded(log, effect->name, true);
    if (effect->kind != S3_EFFECT_UNSURE) {
        s3_version_id_text(&effect->version, true, id);
        put_text(log, "@");
        put_text(log, id);
    }
}

/* A response below 500 without a result means that the attempt was refused. */
static bool may_have_changed(const struct s3_effect *change, unsigned status) {
    if (change->kind == S3_EFFECT_UNSURE) {
        return status == 0 || status >= 500;
    }
    return change->kind != S3_EFFECT_NONE;
}

void s3_log_write(struct s3_request *r, struct buf *log) {
    const struct s3_call *c = s3_call_of(r);
    const struct s3_log_entry *entry = &c->log;
    const unsigned status = c->http->status;
    put_column(log, r->id);
    put_column(log, r->route ? r->route->name : NULL);
    put_column(log, r->bucket);
    put_column(log, c->access_key);
    put_column(log, c->error ? s3_error_info(c->error)->code : NULL);
    for (enum s3_log_field field = 0; field < S3_LOG_FIELDS; field++) {
        put_field(log, field, entry->fields[field]);
    }

    const bool has_change = may_have_changed(&entry->change, status);
    /* A download can fail after its status of 200, and a website sends its error document with 404. */
    const bool sent_error = c->error && status >= 400;
    if (has_change || !sent_error) {
        put_effect(log, &entry->read);
    }
    if (has_change) {
        put_effect(log, &entry->change);
    }
    for (size_t i = 0; i < entry->deletion_count; i++) {
        put_effect(log, &entry->deletions[i]);
    }
}
