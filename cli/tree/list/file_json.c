/* Describes a stored file in JSON. */
#include "cli/tree/list/file_json.h"

#include <sys/stat.h>

#include "cli/tree/plan/metadata.h"
#include "crypto/digest.h"
#include "node/system/libc.h"

void file_json_version(struct json_writer *writer, const struct shoal_file *file) {
    JSON_PUT(writer, json_text("name", file->name), json_uint("size", file->size),
             json_time("modified", file->modified_ms),
             json_hex("version", file->version.bytes, sizeof(file->version.bytes)),
             json_hex("digest", file->digest.bytes, sizeof(file->digest.bytes)));
}

void file_json_entry(struct json_writer *writer, const struct shoal_file *file, bool is_folder, bool versions) {
    if (is_folder) {
        JSON_PUT(writer, json_text("name", file->name));
    } else {
        file_json_version(writer, file);
    }
    JSON_PUT(writer, json_if(versions, json_bool("kept", file->is_old)),
             json_if(file->is_marker, json_bool("marker", true)),
             json_if(!is_folder && file->has_sse, json_bool("sse", true)));
}

bool file_source(const struct shoal_attributes *attributes, char mode[FILE_MODE_SIZE], char changed[FORMAT_TIME_MAX]) {
    (void)snprintf(mode, FILE_MODE_SIZE, "%04o", attributes->mode & ALLPERMS);
    format_date(metadata_timespec(attributes->mtime_ns).tv_sec, changed);
    return attributes->mode != 0;
}

const char *file_source_type(const struct shoal_attributes *attributes) {
    if (S_ISLNK(attributes->mode)) {
        return "link";
    }
    return S_ISDIR(attributes->mode) ? "directory" : "file";
}

const char *file_retention_name(const struct shoal_object_lock *lock) {
    return lock->retention == SHOAL_RETENTION_COMPLIANCE ? "compliance" : "governance";
}

const char *file_encryption_name(const struct shoal_file *file) {
    if (file->has_sse) {
        return file->has_customer_key ? "SSE-C" : "SSE-S3";
    }
    return file->is_sealed ? "client" : NULL;
}

static void put_attributes(struct json_writer *writer, const struct shoal_file *file) {
    const struct shoal_attributes *attributes = &file->attributes;
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX];
    struct file_metadata metadata;

    if (file_source(attributes, mode, changed)) {
        JSON_PUT(writer, json_text("type", file_source_type(attributes)), json_text("mode", mode),
                 json_text("changed", changed));
    }
    metadata_decode(attributes, &metadata);
    if (metadata.flags & METADATA_OWNER) {
        JSON_PUT(writer, json_uint("uid", metadata.uid), json_uint("gid", metadata.gid));
    }
    metadata_release(&metadata);
    if (file->lock.retention != SHOAL_RETENTION_NONE) {
        JSON_PUT(writer, json_text("retention", file_retention_name(&file->lock)),
                 json_time("retain_until", file->lock.until_ms));
    }

    JSON_PUT(writer, json_if(file->lock.legal_hold, json_bool("legal_hold", true)));
    json_open_object(writer, "meta");
    for (size_t i = 0; i < file->meta_count; i++) {
        JSON_PUT(writer, json_text(file->meta[i].key, file->meta[i].value));
    }
    json_close(writer);
}

void file_json_details(struct json_writer *writer, const struct shoal_file *file) {
    file_json_version(writer, file);
    JSON_PUT(writer, json_bool("composed", file->composed), json_uint("chunks", file->chunks),
             json_bool("inline", file->is_inline), json_uint("arc", file->arc),
             json_or_null(file->leader != 0, json_uint("leader", file->leader)));
    json_open_array(writer, "replicas");
    for (size_t i = 0; i < file->replica_count; i++) {
        JSON_PUT(writer, json_uint(NULL, file->replicas[i]));
    }

    json_close(writer);
    JSON_PUT(writer, json_uint("chunk_replicas_min", file->chunk_replicas_min));
    if (file_encryption_name(file)) {
        JSON_PUT(writer, json_text("encryption", file_encryption_name(file)));
    }
    put_attributes(writer, file);
}
