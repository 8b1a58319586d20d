/* See lost_changes.h. */
#include "cli/recovery/reclaim/lost_changes.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/format.h"
#include "cli/tree/plan/metadata.h"
#include "node/base/s3_record.h"

#define EMPTY_TAGS_SIZE 1 /* the head of a CBOR array */

static struct s3_record_details details_of(const struct shoal_system *system) {
    struct s3_record_details details;
    if (s3_record_details_decode(system->details, system->details_size, &details) != 0) {
        return (struct s3_record_details){0};
    }
    if (details.tags.size == EMPTY_TAGS_SIZE) {
        details.tags.size = 0;
    }
    return details;
}

static bool differ(struct s3_record_bytes a, struct s3_record_bytes b) {
    return a.size != b.size || (a.size > 0 && memcmp(a.bytes, b.bytes, a.size) != 0);
}

static void compare_locks(const struct shoal_object_lock *saved, const struct shoal_object_lock *present,
                          char out[PHRASE_SIZE]) {
    char until[FORMAT_TIME_MAX];
    if (saved->legal_hold && !present->legal_hold) {
        phrase_add(out, ", a legal hold");
    }
    if (saved->retention > present->retention || saved->until_ms > present->until_ms) {
        format_time(saved->until_ms, until);
        phrase_add(out, ", %s retention until %s",
                   saved->retention == SHOAL_RETENTION_COMPLIANCE ? "compliance" : "governance", until);
    }
}

static void compare_details(struct s3_record_details saved, struct s3_record_details present, char out[PHRASE_SIZE]) {
    if (differ(saved.tags, present.tags)) {
        phrase_add(out, ", other tags");
    }
    if (differ(saved.acl, present.acl)) {
        phrase_add(out, ", %s ACL", saved.acl.size == 0 ? "a private" : "another");
    }
}

void lost_changes_of_version(struct shoal *shoal, const char *name, const struct saved_version *saved,
                             char out[PHRASE_SIZE]) {
    char changes[PHRASE_SIZE] = "", id[HEX_SIZE(sizeof(saved->id))];
    const struct shoal_file *file;
    struct shoal_op *op = shoal_head(shoal, name, &saved->id);
    const int status = shoal_file_info(op, &file);
    if (status == 0) {
        compare_locks(&saved->lock, &file->lock, changes);
        compare_details(details_of(&saved->system), details_of(&file->system), changes);
    } else if (status != SHOAL_ERR_NOT_FOUND && status != SHOAL_ERR_NO_BUCKET) {
        phrase_add(changes, ", changes that cannot be compared (%s)", shoal_status_text(status));
    }
    shoal_op_free(op);
    if (changes[0] != '\0') {
        hex_encode(saved->id.bytes, sizeof(saved->id), id);
        phrase_add(out, "version %s%s", id, changes);
    }
}

static struct file_metadata metadata_of(const struct saved_keys *keys, const char *name, struct saved_version version) {
    char plain[SHOAL_NAME_MAX + 1];
    struct file_metadata m = {0};
    const struct bucket_key *key = saved_keys_find(keys, name);
    if (!key || version_unseal(key, saved_keys_plain_name(keys, name, plain), &version, &(struct seal){0})) {
        metadata_decode(&version.attributes, &m);
    }
    return m;
}

static struct s3_record_bytes acl_of(const struct file_metadata *m) {
    struct file_xattr acl;
    if (!file_xattrs_find(m->xattrs, m->xattrs_size, XATTR_ACCESS_ACL, &acl)) {
        return (struct s3_record_bytes){0};
    }
    return (struct s3_record_bytes){acl.value, acl.size};
}

static void compare_access(const struct file_metadata *saved, const struct file_metadata *present,
                           char out[PHRASE_SIZE]) {
    if (saved->mode != 0 && saved->mode != present->mode) {
        phrase_add(out, ", mode %" PRIo32, saved->mode & ~(uint32_t)S_IFMT);
    }
    if ((saved->flags & METADATA_OWNER) && (saved->uid != present->uid || saved->gid != present->gid)) {
        phrase_add(out, ", owner %" PRIu32 ":%" PRIu32, saved->uid, saved->gid);
    }
    if (saved->mode != 0 && !(saved->flags & METADATA_NO_XATTRS) && differ(acl_of(saved), acl_of(present))) {
        phrase_add(out, ", another POSIX ACL");
    }
}

void lost_changes_of_copy(struct shoal *shoal, const struct saved_keys *keys, const char *name,
                          const struct saved_version *saved, char out[PHRASE_SIZE]) {
    char changes[PHRASE_SIZE] = "";
    const struct shoal_file *file;
    struct shoal_op *op = shoal_head(shoal, name, NULL);
    const int status = shoal_file_info(op, &file);
    if (status == 0 && saved_version_matches(saved, file)) {
        const struct saved_version copy = {.size = file->size, .attributes = file->attributes, .system = file->system};
        struct file_metadata wanted = metadata_of(keys, name, *saved), present = metadata_of(keys, name, copy);
        compare_access(&wanted, &present, changes);
        metadata_release(&wanted);
        metadata_release(&present);
        if (details_of(&file->system).acl.size > 0) { /* A copy from a mirror has none, and is private. */
            compare_details(details_of(&saved->system), details_of(&file->system), changes);
        }
    } else if (status != 0 && status != SHOAL_ERR_NOT_FOUND && status != SHOAL_ERR_NO_BUCKET) {
        phrase_add(changes, ", changes that cannot be compared (%s)", shoal_status_text(status));
    }
    shoal_op_free(op);
    if (changes[0] != '\0') {
        phrase_add(out, "the same content%s", changes);
    }
}

void lost_changes_of_inode(const struct shoal_fs_stat *saved, char out[PHRASE_SIZE]) {
    phrase_add(out, "mode %" PRIo32 ", owner %" PRIu32 ":%" PRIu32, saved->mode & ~(uint32_t)S_IFMT, saved->uid,
               saved->gid);
}
