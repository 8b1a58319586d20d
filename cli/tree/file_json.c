#include "cli/tree/file_json.h"

#include <string.h>
#include <sys/stat.h>

#include "cli/term/parse.h"
#include "cli/tree/metadata.h"
#include "crypto/digest.h"

void file_json_entry(FILE *out, const struct shoal_file *e, bool is_folder, bool versions) {
    char version[HEX_SIZE(VERSION_SIZE)], digest[HEX_SIZE(DIGEST_SIZE)], modified[FORMAT_TIME_MAX];
    putc('{', out);
    format_json_pair(out, "name", e->name, strlen(e->name));
    if (!is_folder) {
        hex_encode(e->version.bytes, sizeof(e->version.bytes), version);
        hex_encode(e->digest.bytes, sizeof(e->digest.bytes), digest);
        format_time(e->modified_ms, modified);
        fprintf(out, ",\"size\":%llu,\"modified\":\"%s\",\"version\":\"%s\",\"digest\":\"%s\"",
                (unsigned long long)e->size, modified, version, digest);
    }
    if (versions) {
        fprintf(out, ",\"kept\":%s", e->is_old ? "true" : "false");
    }
    fputs(e->is_marker ? ",\"marker\":true" : "", out);
    putc('}', out);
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

void file_print_owner(FILE *out, const struct shoal_attributes *a, bool json) {
    struct file_metadata m;
    metadata_decode(a, &m);
    if (m.flags & METADATA_OWNER) {
        fprintf(out, json ? ",\"uid\":%u,\"gid\":%u" : "owner     %u:%u\n", m.uid, m.gid);
    }
    metadata_release(&m);
}

void file_print_lock(FILE *out, const struct shoal_object_lock *lock, bool json) {
    char until[FORMAT_TIME_MAX];
    if (lock->retention != SHOAL_RETENTION_NONE) {
        format_time(lock->until_ms, until);
        fprintf(out, json ? ",\"retention\":\"%s\",\"retain_until\":\"%s\"" : "locked    in %s mode until %s\n",
                lock->retention == SHOAL_RETENTION_COMPLIANCE ? "compliance" : "governance", until);
    }
    if (lock->legal_hold) {
        fputs(json ? ",\"legal_hold\":true" : "locked    by a legal hold\n", out);
    }
}

static void print_attributes(FILE *out, const struct shoal_file *f) {
    const struct shoal_attributes *a = &f->attributes;
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX];
    if (file_source(a, mode, changed)) {
        fprintf(out, ",\"type\":\"%s\",\"mode\":\"%s\",\"changed\":\"%s\"", file_source_type(a), mode, changed);
    }
    file_print_owner(out, a, true);
    file_print_lock(out, &f->lock, true);
    fprintf(out, ",\"meta\":{");
    for (size_t i = 0; i < f->meta_count; i++) {
        fputs(i > 0 ? "," : "", out);
        format_json(out, f->meta[i].key, strlen(f->meta[i].key));
        putc(':', out);
        format_json(out, f->meta[i].value, strlen(f->meta[i].value));
    }
    putc('}', out);
}

void file_json_details(FILE *out, const struct shoal_file *f) {
    char version[HEX_SIZE(VERSION_SIZE)], digest[HEX_SIZE(DIGEST_SIZE)], modified[FORMAT_TIME_MAX];
    hex_encode(f->version.bytes, sizeof(f->version.bytes), version);
    format_time(f->modified_ms, modified);
    hex_encode(f->digest.bytes, sizeof(f->digest.bytes), digest);
    putc('{', out);
    format_json_pair(out, "name", f->name, strlen(f->name));
    fprintf(out, ",\"size\":%llu,\"modified\":\"%s\",\"version\":\"%s\"", (unsigned long long)f->size, modified,
            version);
    fprintf(out, ",\"digest\":\"%s\",\"composed\":%s,\"chunks\":%u,\"inline\":%s,\"arc\":%u", digest,
            f->composed ? "true" : "false", f->chunks, f->is_inline ? "true" : "false", f->arc);
    if (f->leader != 0) {
        fprintf(out, ",\"leader\":%u", f->leader);
    } else {
        fprintf(out, ",\"leader\":null");
    }
    fprintf(out, ",\"replicas\":[");
    for (size_t i = 0; i < f->replica_count; i++) {
        fprintf(out, "%s%u", i > 0 ? "," : "", f->replicas[i]);
    }
    fprintf(out, "],\"chunk_replicas_min\":%u", f->chunk_replicas_min);
    print_attributes(out, f);
    putc('}', out);
}
