/* See lost_changes.h. */
#include "cli/recovery/reclaim/lost_changes.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/format.h"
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

void lost_changes_of_inode(const struct holdings *h, const char *bucket, const struct shoal_fs_stat *saved,
                           char out[PHRASE_SIZE]) {
    const struct inode_access access = {saved->inode, saved->mode, saved->uid, saved->gid};
    if (!holdings_get(h, HOLDS_INODE_ACCESS, bucket, &access, sizeof(access))) {
        phrase_add(out, "mode %" PRIo32 ", owner %" PRIu32 ":%" PRIu32, saved->mode & ~(uint32_t)S_IFMT, saved->uid,
                   saved->gid);
    }
}
