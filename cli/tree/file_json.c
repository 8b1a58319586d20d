#include "cli/tree/file_json.h"

#include <string.h>
#include <sys/stat.h>

#include "cli/term/parse.h"
#include "cli/tree/metadata.h"
#include "crypto/digest.h"

void file_json_version(struct json_writer *w, const struct shoal_file *f) {
    JSON_PUT(w, json_text("name", f->name), json_uint("size", f->size), json_time("modified", f->modified_ms),
             json_hex("version", f->version.bytes, sizeof(f->version.bytes)),
             json_hex("digest", f->digest.bytes, sizeof(f->digest.bytes)));
}

void file_json_entry(struct json_writer *w, const struct shoal_file *e, bool is_folder, bool versions) {
    json_open_object(w, NULL);
    if (is_folder) {
        JSON_PUT(w, json_text("name", e->name));
    } else {
        file_json_version(w, e);
    }
    JSON_PUT(w, json_if(versions, json_bool("kept", e->is_old)), json_if(e->is_marker, json_bool("marker", true)));
    json_close(w);
}

bool file_source(const struct shoal_attributes *a, char mode[FILE_MODE_SIZE], char changed[FORMAT_TIME_MAX]) {
    int64_t ns = (int64_t)a->mtime_ns; /* since 1970, or before */
    (void)snprintf(mode, FILE_MODE_SIZE, "%04o", a->mode & 07777);
    format_date(ns / 1000000000 - (ns % 1000000000 < 0), changed);
    return a->mode != 0;
}

const char *file_source_type(const struct shoal_attributes *a) {
    return S_ISLNK(a->mode) ? "link" : S_ISDIR(a->mode) ? "directory" : "file";
}

const char *file_retention_name(const struct shoal_object_lock *lock) {
    return lock->retention == SHOAL_RETENTION_COMPLIANCE ? "compliance" : "governance";
}

const char *file_encryption_name(const struct shoal_file *f) {
    if (f->has_sse) {
        return f->has_customer_key ? "SSE-C" : "SSE-S3";
    }
    return f->is_sealed ? "client" : NULL;
}

static void put_attributes(struct json_writer *w, const struct shoal_file *f) {
    const struct shoal_attributes *a = &f->attributes;
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX];
    struct file_metadata m;
    if (file_source(a, mode, changed)) {
        JSON_PUT(w, json_text("type", file_source_type(a)), json_text("mode", mode), json_text("changed", changed));
    }
    metadata_decode(a, &m);
    if (m.flags & METADATA_OWNER) {
        JSON_PUT(w, json_uint("uid", m.uid), json_uint("gid", m.gid));
    }
    metadata_release(&m);
    if (f->lock.retention != SHOAL_RETENTION_NONE) {
        JSON_PUT(w, json_text("retention", file_retention_name(&f->lock)), json_time("retain_until", f->lock.until_ms));
    }
    JSON_PUT(w, json_if(f->lock.legal_hold, json_bool("legal_hold", true)));
    json_open_object(w, "meta");
    for (size_t i = 0; i < f->meta_count; i++) {
        JSON_PUT(w, json_text(f->meta[i].key, f->meta[i].value));
    }
    json_close(w);
}

void file_json_details(struct json_writer *w, const struct shoal_file *f) {
    file_json_version(w, f);
    JSON_PUT(w, json_bool("composed", f->composed), json_uint("chunks", f->chunks), json_bool("inline", f->is_inline),
             json_uint("arc", f->arc), json_or_null(f->leader != 0, json_uint("leader", f->leader)));
    json_open_array(w, "replicas");
    for (size_t i = 0; i < f->replica_count; i++) {
        JSON_PUT(w, json_uint(NULL, f->replicas[i]));
    }
    json_close(w);
    JSON_PUT(w, json_uint("chunk_replicas_min", f->chunk_replicas_min));
    if (file_encryption_name(f)) {
        JSON_PUT(w, json_text("encryption", file_encryption_name(f)));
    }
    put_attributes(w, f);
}
