/* Describes the names of a stored folder as a tree, and maps them to local paths and back. */
#include "cli/tree/list/remote_index.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/shoal_gateway.h"
#include "node/base/name_escape.h"
#include "node/base/s3_record.h"
#include "cli/bucket/keys.h"
#include "crypto/name_cipher.h"
#include "crypto/sealed_file.h"
#include "crypto/check.h"
#include "node/system/paths.h"

#define SUBSTITUTE_STEM_MAX 200 /* bytes of the original component */

bool remote_name(const char *prefix, const struct tree_entry *entry, char out[REMOTE_NAME_SIZE]) {
    size_t size = strlen(prefix);
    size_t bucket_size = strcspn(prefix, "/") + 1;
    CHECK(size < REMOTE_NAME_SIZE - 1 && bucket_size <= size);
    memcpy(out, prefix, size);
    if (!name_escape(entry_stored_path(entry), out + size, REMOTE_NAME_SIZE - size - 1)) {
        return false;
    }
    size = strlen(out);
    if (entry->is_directory && entry->path[0] != '\0') {
        out[size++] = '/';
        out[size] = '\0';
    }
    return size - bucket_size <= SHOAL_FILE_KEY_MAX;
}

/* The bucket's key is looked up only if encryption would not fit. */
bool remote_name_fits_encrypted(const char *name) {
    const char *key = name + strcspn(name, "/") + 1;
    return name_cipher_size(key) <= NAME_CIPHER_MAX || !bucket_keys_may_have(name);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

/* Resolves empty components, "." and "..". Returns false if a ".." leads out of the tree; it is kept in the path. */
static bool normalize(const char *name, char *out) {
    size_t used = 0, outside = 0;
    while (*name != '\0') {
        const size_t size = strcspn(name, "/");
        bool is_up = size == 2 && name[0] == '.' && name[1] == '.';
        if (is_up && used > outside) {
            const char *slash = memrchr(out, '/', used);
            used = slash ? (size_t)(slash - out) : 0;
        } else if (size > 1 || (size == 1 && name[0] != '.')) {
            used += (size_t)snprintf(out + used, size + 2, "%s%.*s", used > 0 ? "/" : "", (int)size, name);
            if (is_up) {
                outside = used;
            }
        }
        name += size;
        if (*name == '/') {
            name++;
        }
    }
    out[used] = '\0';
    return outside == 0;
}

/* A bucket with the layout fs can hold named pipes, sockets and devices. */
static bool is_special(uint32_t mode) {
    return S_ISFIFO(mode) || S_ISSOCK(mode) || S_ISCHR(mode) || S_ISBLK(mode);
}

/* See cli/tree/copy/sse.c. */
static void describe_sse(struct tree_entry *entry, const struct shoal_file *listed) {
    struct s3_record_summary summary;
    CHECK(s3_record_summary_decode(listed->system.summary, listed->system.summary_size, &summary) == 0);
    entry->listed.has_sse = true;
    digest_of(summary.md5.bytes, summary.md5.size, &entry->digest);
}

struct tree_entry *remote_index_add(struct tree_entries *entries, const char *prefix, bool for_local_paths,
                                    const struct shoal_file *listed) {
    char name[REMOTE_NAME_SIZE + sizeof("default/")], path[sizeof(name)];
    bool has_bucket = strchr(listed->name, '/') != NULL;
    int size = snprintf(name, sizeof(name), "%s%s", has_bucket ? "" : "default/", listed->name);
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return NULL;
    }

    const size_t kept = prefix[0] == '\0' ? strcspn(name, "/") + 1 : 0;
    memcpy(path, name, kept);
    bool is_inside = normalize(name + strlen(prefix) + kept, path + kept);
    if (kept > 0 && path[kept] == '\0') {
        path[kept - 1] = '\0';
    }

    const bool is_stand_in = listed->attributes.mode & METADATA_STAND_IN; /* It may hide any number of files. */
    const bool is_directory = is_stand_in || (name[size - 1] == '/' && listed->size == 0);
    if (listed->attributes.mode & METADATA_ESCAPED) {
        name_unescape(path);
    }
    if (!is_inside) {
        for (char *slash = path; (slash = strchr(slash, '/')) != NULL;) {
            *slash = '_'; /* so that it implies no directory */
        }
    }

    struct tree_entry *entry = entries_add(entries, is_directory || path[0] != '\0' ? path : "unnamed", is_directory);
    entry->state = is_inside || !for_local_paths ? ENTRY_PRESENT : ENTRY_UNNAMEABLE;
    if (entry->state == ENTRY_PRESENT && is_special(listed->attributes.mode) && listed->size == 0) {
        entry->state = ENTRY_SPECIAL;
    } else if (is_stand_in) {
        entry->state = ENTRY_UNREADABLE;
    }

    entry->name = strdup(name);
    CHECK(entry->name);
    entry->key = entry->name + strlen(prefix);
    entry->stored_ms = listed->modified_ms;
    entry->listed.is_revised = listed->revision > 0;
    entry->size = listed->size;
    entry->has_digest = true;
    entry->listed.has_record = listed->attributes.mode & METADATA_RECORD;
    entry->listed.is_hard_link = listed->attributes.mode & METADATA_LINKED;
    entry->is_mount = listed->attributes.mode & METADATA_MOUNT;
    entry->version = listed->version;
    memcpy(entry->digest.bytes, listed->digest.bytes, sizeof(entry->digest.bytes));
    if (listed->has_sse) {
        describe_sse(entry, listed);
    } else if (!for_local_paths && seal_is_present(listed->system.summary, listed->system.summary_size, NULL)) {
        digest_of(listed->system.summary, listed->system.summary_size, &entry->digest); /* it covers the metadata too */
    }
    metadata_decode(
        &(const struct shoal_attributes){.mode = listed->attributes.mode, .mtime_ns = listed->attributes.mtime_ns},
        &entry->metadata);
    return entry;
}

static bool is_covered(const struct shoal_client *rights, const char *name) {
    for (size_t i = 0; i < rights->prefix_count; i++) {
        if (strncmp(name, rights->prefixes[i], strlen(rights->prefixes[i])) == 0) {
            return true;
        }
    }
    return rights->prefix_count == 0;
}

static void mark_unlisted(const struct shoal_client *rights, const char *prefix, struct tree_entries *local) {
    size_t files = 0;
    for (size_t i = 0; i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        char name[2 * REMOTE_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%s", prefix, entry->key ? entry->key : "");
        const bool has_name = entry->key || remote_name(prefix, entry, name);
        entry->hints.is_unlisted = !has_name || !is_covered(rights, name);
        if (entry->hints.is_unlisted && !entry->is_directory) {
            files++;
        }
    }

    if (files > 0) {
        cli_warning("this client may list only a part of %s; files outside its prefixes are not deleted: %zu", prefix,
                    files);
    }
}

static int apply_rights(struct shoal *shoal, const char *prefix, struct tree_entries *destination,
                        bool *ret_is_restricted) {
    const struct shoal_client *rights;
    *ret_is_restricted = false;
    if (!shoal_is_remote(shoal)) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_rights(shoal);
    const int exit_code = cli_report(op, shoal_rights_result(op, &rights));
    if (exit_code == CLI_DONE && !is_covered(rights, prefix)) {
        *ret_is_restricted = true;
        mark_unlisted(rights, prefix, destination);
    }
    shoal_op_free(op);
    return exit_code;
}

int remote_index_is_restricted(struct shoal *shoal, const char *prefix, bool *ret_is_restricted) {
    return apply_rights(shoal, prefix, &(struct tree_entries){0}, ret_is_restricted);
}

int remote_index_find_unlisted(struct shoal *shoal, const char *prefix, struct tree_entries *destination) {
    return apply_rights(shoal, prefix, destination, &(bool){false});
}

bool remote_index_is_empty(const struct tree_entries *entries) {
    return entries->count == 1 && entries->all[0]->is_implied;
}

static bool spells_path(const char *key, const struct tree_entry *entry) {
    const size_t size = strlen(entry->path);
    return strncmp(key, entry->path, size) == 0 && strcmp(key + size, entry->is_directory && size > 0 ? "/" : "") == 0;
}

bool remote_index_is_odd(const struct tree_entry *entry) {
    char key[REMOTE_NAME_SIZE];
    if (!entry->key || spells_path(entry->key, entry)) {
        return false;
    }
    (void)snprintf(key, sizeof(key), "%s", entry->key);
    name_unescape(key);
    return !spells_path(key, entry);
}

bool remote_index_has_odd_names(const struct tree_entries *entries) {
    for (size_t i = 0; i < entries->count; i++) {
        if (remote_index_is_odd(entries->all[i])) {
            return true;
        }
    }
    return false;
}

/* ---- substitute paths -------------------------------------------------------------------------------------------- */

static void substitute_path(const struct tree_entry *entry, bool collides, char out[PATH_MAX]) {
    size_t used = 0;
    for (const char *at = entry->path;; at++) {
        size_t size = strcspn(at, "/");
        if (at[size] == '\0' && collides) {
            used += volume_tag_name(at, size, SUBSTITUTE_STEM_MAX, entry->name, strlen(entry->name), out + used);
        } else if (!sys_path_name_fits(at, size)) {
            used += volume_tag_name(at, size, SUBSTITUTE_STEM_MAX, at, size, out + used);
        } else {
            memcpy(out + used, at, size);
            used += size;
        }
        at += size;
        out[used++] = *at;
        if (*at == '\0') {
            return;
        }
    }
}

void remote_index_make_restorable(struct tree_entries *entries) {
    struct tree_entries result = {.is_incomplete = entries->is_incomplete};
    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        char path[PATH_MAX];
        bool is_first = entries_find(entries, entry->path, entry->is_directory) == entry;
        if (entry->is_directory && !is_first) {
            continue;
        }
        const bool is_also_folder = !entry->is_directory && entries_find(entries, entry->path, true);
        substitute_path(entry, !is_first || is_also_folder, path);
        if (strcmp(path, entry->path) != 0 && !entry->is_directory && entry->state == ENTRY_PRESENT) {
            cli_warning("%s has no valid local path of its own; its path is %s", entry->name, path);
        }
        struct tree_entry *copy = entries_add(&result, path, entry->is_directory);
        memcpy(copy, entry, offsetof(struct tree_entry, path));
        entry->name = entry->saved_name = NULL;
        entry->metadata.xattrs = NULL;
    }

    entries_release(entries);
    entries_finish(&result);
    *entries = result;
}
