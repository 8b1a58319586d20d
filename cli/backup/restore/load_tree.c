/* Restores the files of buckets with the layout fs, in four steps:
 *
 *   1. Create the directories, and the inodes with one name. Of the others, find those that the swarm still has.
 *   2. Restore one of the remaining names of each inode.
 *   3. Add the further hard links.
 *   4. Set the attributes of the directories, whose times the other steps change.
 *
 * An inode is completed under a temporary name. So a name that exists is whole, and a restore can be repeated. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/format/fs_access.h"
#include "cli/backup/merge/merge.h"
#include "cli/backup/format/inodes.h"
#include "cli/term/format.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/name_escape.h"
#include "crypto/check.h"
#include "node/base/buf.h"
#include "node/system/libc.h"

#define TEMPORARY_START ".shoal-restore-"
#define TEMPORARY_TAG_SIZE 16
#define ABSENT 0           /* as an inode: a dry run would create the directory */
#define BLOCKED UINT64_MAX /* the directory cannot be created */
#define ATTRIBUTES (SHOAL_FS_MODE | SHOAL_FS_UID | SHOAL_FS_GID | SHOAL_FS_ACCESSED | SHOAL_FS_MODIFIED)
#define ACCESS_ACL "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"

struct directory_level {
    size_t path_size;
    uint64_t inode;
};

struct tree_loader {
    struct tree_load *params;
    struct fs_access access;
    struct worker_pool pool;
    char *path;        /* of the last directory that was found */
    struct buf levels; /* a directory_level for it and for those above it */
    /* The values of these are keys of inodes in the swarm. */
    struct catalog linked; /* by the key of a saved inode with several names; ABSENT until it is restored */
    struct catalog first_links, later_links; /* by name: the parent; for steps 2 and 3 */
    struct catalog directories;              /* by name: those whose attributes are to be set */
    atomic_int failure;                      /* an exit code */
};

/* One name. */
struct name_job {
    struct tree_loader *loader;
    char *name, *base; /* the second is its last component, without escapes */
    uint64_t inode;    /* of its directory, or for a directory its own */
    bool defers;       /* it is left to step 2, unless the swarm has it */
    json_t *file;      /* the members below point into it */
    struct saved_version version;
    struct shoal_fs_stat stat;
    struct shoal_fs_handle *handle;
    struct buf target; /* of a link */
};

static char *copy_text(const char *text, size_t size) {
    char *copy = strndup(text, size);
    CHECK(copy);
    return copy;
}

static json_t *find_file(const struct tree_loader *l, const char *kind, const char *name) {
    char *key = catalog_key(kind, name, NULL);
    json_t *file = catalog_get_value(l->params->catalog, key);
    free(key);
    return file;
}

/* Returns rc. CLI_UNAVAILABLE ends the restore, so a later failure does not replace it. */
static int count_failure(struct tree_loader *l, int rc) {
    if (rc != CLI_DONE) {
        l->params->failed++;
        if (l->failure != CLI_UNAVAILABLE) {
            l->failure = rc;
        }
    }
    return rc;
}

/* Returns true in a dry run, after it has printed the action. */
static bool print_if_dry_run(const struct tree_loader *l, const char *verb, const char *name) {
    if (l->params->dry_run && !l->params->json) {
        flockfile(stdout);
        format_planned(verb, name);
        funlockfile(stdout);
    }
    return l->params->dry_run;
}

/* ---- writing an inode ------------------------------------------------------------------------------------------- */

static int write_bytes(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct name_job *j = ctx;
    struct load_sender *sender = j->loader->params->sender;
    sender->sent_bytes += size;
    progress_add(&sender->progress, size);
    if (!j->handle) {
        buf_append(&j->target, bytes, size);
        CHECK(!j->target.error);
        return CLI_DONE;
    }
    const struct shoal_fs_call call = {
        .kind = SHOAL_FS_WRITE, .handle = j->handle, .offset = offset, .data = bytes, .data_size = size};
    return access_do(&j->loader->access, call, j->name);
}

static int write_content(struct name_job *j) {
    struct load_sender *sender = j->loader->params->sender;
    bool is_corrupt = false;
    const int rc = version_read(sender->archive, j->name, &j->version, write_bytes, j, &is_corrupt);
    if (is_corrupt) {
        sender->corrupt = true;
    }
    return rc;
}

static int fit_users(const struct name_job *j, struct saved_xattr *xattr) {
    struct shoal_system system;
    struct buf record;
    if (!xattr_get_system(xattr, &system)) {
        return CLI_DONE;
    }
    buf_init(&record, SIZE_MAX);
    const int rc = load_fit_users(j->loader->params->sender, j->loader->access.shoal, j->name, &record, &system);
    if (system.summary == record.bytes && record.size > 0) {
        xattr_shrink_system(xattr, &system);
    }
    buf_release(&record);
    return rc;
}

static int set_attributes(struct name_job *j, uint64_t inode) {
    struct fs_access *access = &j->loader->access;
    struct saved_xattr xattr;
    for (size_t i = 0; inode_get_xattr(&j->version, i, &xattr); i++) {
        TRY(fit_users(j, &xattr));
        const struct shoal_fs_call set_xattr = {.kind = SHOAL_FS_SETXATTR,
                                                .inode = inode,
                                                .name = xattr.name,
                                                .data = xattr.value,
                                                .data_size = xattr.size};
        TRY(access_do(access, set_xattr, j->name));
    }
    const bool is_unset_root = inode == SHOAL_FS_ROOT && j->stat.device != 0; /* It keeps showing its mount point. */
    const uint32_t parts = is_unset_root ? SHOAL_FS_ACCESSED | SHOAL_FS_MODIFIED : ATTRIBUTES;
    const struct shoal_fs_call set_stat = {.kind = SHOAL_FS_SETATTR, .inode = inode, .parts = parts, .to = j->stat};
    return access_do(access, set_stat, j->name);
}

static int compare_acl(const struct name_job *j, uint64_t inode, const char *name, bool *ret_same) {
    const struct shoal_fs_call get = {.kind = SHOAL_FS_GETXATTR, .inode = inode, .name = name};
    struct fs_reply found = {0};
    struct saved_xattr saved;
    bool is_saved = false;
    int rc = CLI_DONE;
    for (size_t i = 0; !is_saved && inode_get_xattr(&j->version, i, &saved); i++) {
        is_saved = strcmp(saved.name, name) == 0;
    }
    const int error = access_call(&j->loader->access, get, &found);
    *ret_same = !is_saved;
    if (error == 0) {
        *ret_same = is_saved && found.r.data_size == saved.size && memcmp(found.r.data, saved.value, saved.size) == 0;
    } else if (error != ENODATA && error != ENOTSUP) {
        rc = access_report(&found, j->name);
    }
    shoal_op_free(found.op);
    return rc;
}

static int remove_other_acl(const struct name_job *j, const char *name) {
    const struct shoal_fs_call removal = {.kind = SHOAL_FS_REMOVEXATTR, .inode = j->inode, .name = name};
    bool is_same;
    TRY(compare_acl(j, j->inode, name, &is_same));
    return is_same ? CLI_DONE : access_do(&j->loader->access, removal, j->name);
}

/* The saved attributes come first, so that the directory is never without an ACL that it should have. */
static int restore_directory(struct name_job *j) {
    TRY(set_attributes(j, j->inode));
    if (!j->loader->params->overwrite) {
        return CLI_DONE;
    }
    TRY(remove_other_acl(j, ACCESS_ACL));
    return remove_other_acl(j, DEFAULT_ACL);
}

/* A change of the content deletes the extended attributes that describe it. The content is therefore written and synced
 * before any of them is set. */
static int write_file(struct name_job *j, uint64_t inode) {
    struct fs_access *access = &j->loader->access;
    const struct shoal_fs_call resize = {
        .kind = SHOAL_FS_SETATTR, .inode = inode, .parts = SHOAL_FS_SIZE, .to = j->stat};
    const struct shoal_fs_call sync = {.kind = SHOAL_FS_FSYNC, .handle = j->handle};
    struct saved_xattr first;
    TRY(write_content(j));
    if (j->version.extents) {
        TRY(access_do(access, resize, j->name));
    }
    if (inode_get_xattr(&j->version, 0, &first)) {
        TRY(access_do(access, sync, j->name));
    }
    TRY(set_attributes(j, inode));
    return access_do(access, sync, j->name);
}

/* Creates the inode under a temporary name, or links the inode *inode there unless that is ABSENT. */
static int create_temporary(struct name_job *j, const char *temporary, uint64_t *inode) {
    struct fs_access *access = &j->loader->access;
    struct fs_reply reply = {0};
    const bool is_new = *inode == ABSENT;
    if (is_new && S_ISLNK(j->stat.mode)) {
        TRY(write_content(j));
    }

    struct shoal_fs_call call = {.kind = SHOAL_FS_LINK,
                                 .inode = j->inode,
                                 .name = temporary,
                                 .to_inode = *inode,
                                 .to = j->stat,
                                 .data = j->target.bytes,
                                 .data_size = j->target.size};
    if (is_new) {
        call.kind = S_ISREG(j->stat.mode) ? SHOAL_FS_CREATE : SHOAL_FS_MAKE;
        call.flags |= SHOAL_FS_NO_INHERITANCE;
    }
    if (access_call(access, call, &reply) == EEXIST) {
        const struct shoal_fs_call unlink_leftover = {.kind = SHOAL_FS_UNLINK, .inode = j->inode, .name = temporary};
        if (access_call(access, unlink_leftover, &reply) == 0) {
            (void)access_call(access, call, &reply);
        }
    }
    int rc = access_report(&reply, j->name);
    *inode = reply.r.stat.inode;
    j->handle = reply.r.handle;
    shoal_op_free(reply.op);

    if (rc == CLI_DONE && is_new) {
        if (j->handle) {
            rc = write_file(j, *inode);
        } else {
            rc = set_attributes(j, *inode);
        }
    }
    access_release(access, j->handle);
    return rc;
}

/* Completes the inode under a temporary name, and renames it into place. The temporary name is derived from the final
 * one, so a repeated restore finds and removes the leftover of an interrupted one. */
static int put_name(struct name_job *j, bool replaces, uint64_t *inode) {
    char temporary[sizeof(TEMPORARY_START) - 1 + HEX_SIZE(TEMPORARY_TAG_SIZE)];
    struct fs_reply reply = {0};
    struct digest tag;
    digest_of(j->base, strlen(j->base), &tag);
    hex_encode(tag.bytes, TEMPORARY_TAG_SIZE, stpcpy(temporary, TEMPORARY_START));
    struct shoal_fs_call call = {.kind = SHOAL_FS_RENAME,
                                 .flags = replaces ? 0 : SHOAL_FS_NO_REPLACE,
                                 .inode = j->inode,
                                 .name = temporary,
                                 .to_inode = j->inode,
                                 .to_name = j->base};

    int rc = create_temporary(j, temporary, inode);
    if (rc == CLI_DONE) {
        rc = access_do(&j->loader->access, call, j->name);
    }
    if (rc != CLI_DONE && rc != CLI_UNAVAILABLE) {
        call.kind = SHOAL_FS_UNLINK;
        (void)access_call(&j->loader->access, call, &reply);
    }
    shoal_op_free(reply.op);
    return rc;
}

/* ---- one name --------------------------------------------------------------------------------------------------- */

enum name_state { NAME_ABSENT, NAME_SAME, NAME_UNREADABLE /* but it has the saved size and time */, NAME_DIFFERS };

static int compare_rights(const struct name_job *j, const struct shoal_fs_stat *found, bool *ret_same) {
    *ret_same = found->mode == j->stat.mode && found->uid == j->stat.uid && found->gid == j->stat.gid;
    return *ret_same ? compare_acl(j, found->inode, ACCESS_ACL, ret_same) : CLI_DONE;
}

static int compare_with_saved(const struct name_job *j, const struct shoal_fs_stat *found, enum name_state *out) {
    struct content_read content = {.name = j->name, .stat = found, .progress = &j->loader->params->sender->progress};
    *out = NAME_DIFFERS;
    if ((found->mode & S_IFMT) != (j->stat.mode & S_IFMT) || found->size != j->stat.size ||
        found->device != j->stat.device) {
        return CLI_DONE;
    }
    bool same_rights = true;
    if (j->loader->params->overwrite) {
        TRY(compare_rights(j, found, &same_rights));
    }
    if (!same_rights) {
        return CLI_DONE;
    }
    if (j->version.extents) {
        content.extents = record_pack("[]");
    }
    const int rc = access_read(&j->loader->access, &content);
    if (content.is_lost) {
        *out = found->modified_ns == j->stat.modified_ns ? NAME_UNREADABLE : NAME_DIFFERS;
    } else if (digest_equal(&content.digest, &j->version.digest) &&
               (!content.extents || json_equal(content.extents, j->version.extents))) {
        *out = NAME_SAME;
    }
    json_decref(content.extents);
    return rc;
}

static int examine(const struct name_job *j, enum name_state *out, struct shoal_fs_stat *ret_found) {
    const struct shoal_fs_call lookup = {.kind = SHOAL_FS_LOOKUP, .inode = j->inode, .name = j->base};
    struct fs_reply found = {0};
    int rc = CLI_DONE;
    *out = NAME_ABSENT;
    if (j->inode != ABSENT && access_call(&j->loader->access, lookup, &found) != ENOENT) {
        rc = access_report(&found, j->name);
        if (rc == CLI_DONE) {
            rc = compare_with_saved(j, &found.r.stat, out);
        }
    }
    *ret_found = found.r.stat;
    shoal_op_free(found.op);
    return rc;
}

/* Returns BLOCKED if there is no entry. */
static uint64_t find_inode(struct catalog *catalog, const char *key) {
    char *text = catalog_get(catalog, key);
    const uint64_t inode = text ? strtoull(text, NULL, 16) : BLOCKED;
    free(text);
    return inode;
}

static void append_suffix(char **text, const char *suffix) {
    char *longer = NULL;
    CHECK(asprintf(&longer, "%s%s", *text, suffix) > 0);
    free(*text);
    *text = longer;
}

/* In a merge, the job continues under another name. Returns false if there is none. */
static bool avoid_conflict(struct name_job *j, const struct shoal_fs_stat *found) {
    char suffix[MERGE_SUFFIX_SIZE];
    const struct listed_version present = {.modified_ms = (uint64_t)found->changed_ns / 1000000,
                                           .mtime_ns = (uint64_t)found->modified_ns};
    if (!histories_note_conflict(j->loader->params->histories, j->name, &j->version, &present, suffix)) {
        return false;
    }
    if (S_ISREG(j->stat.mode)) {
        j->stat.mode &= found->mode | S_IFMT | S_IRWXU; /* The swarm's file may have been closed to others since. */
    }
    append_suffix(&j->name, suffix);
    append_suffix(&j->base, suffix);
    return true;
}

static int restore_name(struct name_job *j) {
    static const char *const verbs[] = {
        [NAME_ABSENT] = "restore", [NAME_UNREADABLE] = "repair", [NAME_DIFFERS] = "overwrite"};
    struct tree_loader *l = j->loader;
    enum name_state state;
    struct shoal_fs_stat found;
    TRY(examine(j, &state, &found));
    if (state != NAME_SAME && j->defers) {
        catalog_set(&l->first_links, copy_text(j->name, SIZE_MAX), inode_key(j->inode));
        return CLI_DONE;
    }
    if (state == NAME_DIFFERS && l->params->histories) {
        if (!avoid_conflict(j, &found)) {
            return CLI_DONE;
        }
        TRY(examine(j, &state, &found));
        if (state == NAME_DIFFERS) {
            return CLI_DONE; /* A user has edited the copy from an earlier merge. */
        }
    }
    if (state == NAME_DIFFERS && !l->params->overwrite) {
        cli_error("%s has other content in the swarm, and was not replaced; %s", j->name,
                  l->params->is_whole ? "remove it and restore again" : "use --overwrite, or restore it with --to");
        return CLI_FAILED;
    }
    if (state == NAME_DIFFERS) {
        TRY(load_protect_sse(l->access.shoal, j->name, &j->version));
    }

    uint64_t inode = found.inode;
    if (state != NAME_SAME && !print_if_dry_run(l, verbs[state], j->name)) {
        char *key = inode_key(j->stat.inode);
        if (j->stat.links > 1) {
            inode = find_inode(&l->linked, key);
        } else {
            inode = ABSENT;
        }
        free(key);
        TRY(put_name(j, state != NAME_ABSENT, &inode));
    }
    if (j->stat.links > 1) {
        catalog_set(&l->linked, inode_key(j->stat.inode), inode_key(inode));
    }

    if (state == NAME_SAME) {
        load_compare_master_key(l->params->sender, l->access.shoal, j->name, &j->version);
        l->params->unchanged++;
    } else if (state == NAME_UNREADABLE) {
        l->params->repaired++;
    } else {
        l->params->restored++;
    }
    progress_finish(&l->params->sender->progress, (struct progress_amount){1, j->version.size});
    return CLI_DONE;
}

/* A directory above a selected file may be in the catalogue only as its parent; see selection.h. */
static struct name_job *job_new(struct tree_loader *l, const char *name, uint64_t inode) {
    json_t *file = find_file(l, "file", name);
    if (!file) {
        file = find_file(l, "parent", name);
    }
    struct name_job *j = calloc(1, sizeof(*j));
    const size_t size = strlen(name);
    const size_t end = name[size - 1] == '/' ? size - 1 : size;
    const char *slash = memrchr(name, '/', end);
    const char *base = slash ? slash + 1 : name;
    CHECK(j);

    j->loader = l;
    j->name = copy_text(name, SIZE_MAX);
    j->base = copy_text(base, (size_t)(name + end - base));
    j->inode = inode;
    j->file = file;
    name_unescape(j->base);
    buf_init(&j->target, SIZE_MAX);
    if (!catalog_get_version(catalog_current_version(file), &j->version) || !inode_get_stat(&j->version, &j->stat)) {
        cli_error("%s: the snapshot has no inode for it", name);
        j->inode = BLOCKED;
    }
    return j;
}

static void job_free(void *job) {
    struct name_job *j = job;
    json_decref(j->file);
    buf_release(&j->target);
    free(j->name);
    free(j->base);
    free(j);
}

static int run_job(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_loader *l = ctx;
    struct name_job *j = job;
    int rc = CLI_FAILED;
    (void)worker;
    if (j->inode != BLOCKED && l->failure != CLI_UNAVAILABLE) {
        if (S_ISDIR(j->stat.mode)) {
            rc = restore_directory(j);
        } else {
            rc = restore_name(j);
        }
    }
    job_free(j);
    return count_failure(l, rc);
}

/* ---- directories ------------------------------------------------------------------------------------------------ */

static bool is_selected(const struct tree_loader *l, const char *name) {
    json_t *file = find_file(l, "file", name);
    const bool has_file = file != NULL;
    json_decref(file);
    return has_file;
}

/* On success `reply` describes the directory, unless it is missing in a dry run. */
static int ensure_directory(const struct name_job *j, bool is_root, struct fs_reply *reply, bool *ret_missing) {
    struct tree_loader *l = j->loader;
    struct shoal_fs_call call = {
        .kind = is_root ? SHOAL_FS_GETATTR : SHOAL_FS_LOOKUP, .inode = j->inode, .name = j->base, .to = j->stat};
    if (j->inode == BLOCKED) {
        return CLI_FAILED;
    }
    *ret_missing = true;
    if (j->inode != ABSENT) {
        const int error = access_call(&l->access, call, reply);
        *ret_missing = error == ENOENT || (l->params->dry_run && reply->r.status == SHOAL_ERR_NO_BUCKET);
    }
    if (*ret_missing) {
        if (print_if_dry_run(l, "restore", j->name)) {
            return CLI_DONE;
        }
        call.kind = SHOAL_FS_MAKE;
        call.flags = SHOAL_FS_NO_INHERITANCE;
        (void)access_call(&l->access, call, reply);
    }

    TRY(access_report(reply, j->name));
    if (!S_ISDIR(reply->r.stat.mode)) {
        cli_error("%s is no directory in the swarm, so nothing below it is restored; move it away", j->name);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

/* In a merge, an existing directory keeps its rights, which then decide on the added files too. */
static void note_other_rights(const struct name_job *j, const struct shoal_fs_stat *found) {
    const bool is_same = found->mode == j->stat.mode && found->uid == j->stat.uid && found->gid == j->stat.gid;
    if (j->loader->params->histories && found->change != 0 && !is_same) {
        histories_note(j->loader->params->histories, NOTE_REVIEW, "file", j->name,
                       "the %s has it with the mode %o and the owner %u:%u",
                       histories_source(j->loader->params->histories), j->stat.mode & ALLPERMS, j->stat.uid,
                       j->stat.gid);
    }
}

/* Finds or creates a directory, and queues it for step 4 if it needs attributes. Returns its inode, ABSENT or
 * BLOCKED. */
static uint64_t open_directory(struct tree_loader *l, const char *name, uint64_t parent, bool is_root) {
    struct name_job *j = job_new(l, name, parent);
    struct fs_reply reply = {0};
    bool is_missing = false;
    uint64_t inode = BLOCKED;
    if (count_failure(l, ensure_directory(j, is_root, &reply, &is_missing)) != CLI_DONE) {
        goto done;
    }
    if (is_missing && !is_root) {
        l->params->restored++;
    }
    if (!is_missing) {
        note_other_rights(j, &reply.r.stat);
    }
    if (l->params->dry_run) {
        inode = is_missing ? ABSENT : reply.r.stat.inode;
        goto done;
    }
    inode = reply.r.stat.inode;
    /* A bucket's root always exists, so it counts as new if it was never changed. */
    const bool is_new = is_missing || reply.r.stat.change == 0;
    if (is_new || l->params->is_whole || (l->params->overwrite && is_selected(l, name))) {
        catalog_set(&l->directories, copy_text(name, SIZE_MAX), inode_key(inode));
    }
done:
    shoal_op_free(reply.op);
    job_free(j);
    return inode;
}

static struct directory_level last_level(const struct tree_loader *l) {
    struct directory_level level = {.inode = SHOAL_FS_ROOT};
    if (l->levels.size > 0) {
        memcpy(&level, l->levels.bytes + l->levels.size - sizeof(level), sizeof(level));
    }
    return level;
}

/* Returns the inode of the name up to its last slash, and creates missing directories on the way. The names below a
 * directory are adjacent in a catalogue, so the stack in l->levels is enough to open each directory only once. */
static uint64_t find_directory(struct tree_loader *l, const char *name) {
    while (l->levels.size > 0 && strncmp(l->path, name, last_level(l).path_size) != 0) {
        l->levels.size -= sizeof(struct directory_level);
    }
    struct directory_level level = last_level(l);
    for (const char *slash; level.inode != BLOCKED && (slash = strchr(name + level.path_size, '/'));) {
        level.path_size = (size_t)(slash + 1 - name);
        free(l->path);
        l->path = copy_text(name, level.path_size);
        level.inode = open_directory(l, l->path, level.inode, l->levels.size == 0);
        buf_append(&l->levels, &level, sizeof(level));
        CHECK(!l->levels.error);
    }
    return level.inode;
}

/* ---- the steps -------------------------------------------------------------------------------------------------- */

static void submit_file(struct tree_loader *l, const struct catalog_entry *entry) {
    json_t *key = json_loads(entry->key, 0, NULL);
    const char *name = json_string_value(json_array_get(key, 1));
    const uint64_t directory = find_directory(l, name);
    if (name[strlen(name) - 1] == '/') {
        progress_finish(&l->params->sender->progress, (struct progress_amount){.files = 1});
    } else {
        struct name_job *j = job_new(l, name, directory);
        j->defers = j->stat.links > 1;
        (void)pool_submit(&l->pool, j);
    }
    json_decref(key);
}

/* Step 2: restores the name if its inode has no entry in l->linked yet, and otherwise leaves it to step 3. */
static void submit_first_link(struct tree_loader *l, const struct catalog_entry *entry) {
    struct name_job *j = job_new(l, entry->key, strtoull(entry->value, NULL, 16));
    char *key = inode_key(j->stat.inode);
    if (find_inode(&l->linked, key) == BLOCKED) {
        catalog_set(&l->linked, key, inode_key(ABSENT));
        (void)pool_submit(&l->pool, j);
    } else {
        catalog_set(&l->later_links, copy_text(j->name, SIZE_MAX), inode_key(j->inode));
        job_free(j);
        free(key);
    }
}

static void submit_later(struct tree_loader *l, const struct catalog_entry *entry) {
    (void)pool_submit(&l->pool, job_new(l, entry->key, strtoull(entry->value, NULL, 16)));
}

/* Takes the cursor. */
static void run_step(struct tree_loader *l, struct catalog_cursor *cursor,
                     void (*submit)(struct tree_loader *l, const struct catalog_entry *entry)) {
    pool_start(&l->pool, &(const struct pool_params){.interrupt_fd = -1, .work = run_job, .drop = job_free, .ctx = l});
    l->pool.workers_max = MIN(l->pool.workers_max, ACCESS_WORKERS);
    for (const struct catalog_entry *entry; l->failure != CLI_UNAVAILABLE && (entry = catalog_next(cursor));) {
        submit(l, entry);
    }
    catalog_cursor_free(cursor);
    const int rc = pool_finish(&l->pool);
    if (!l->failure) {
        l->failure = rc;
    }
}

static int load_tree(struct tree_load *params, struct shoal *shoal, const char *bucket) {
    struct tree_loader l = {.params = params};
    struct catalog *const tables[] = {&l.linked, &l.first_links, &l.later_links, &l.directories};
    access_open(&l.access, shoal, bucket, 0);
    buf_init(&l.levels, SIZE_MAX);
    for (size_t i = 0; i < COUNT_OF(tables); i++) {
        catalog_init(tables[i], params->sender->archive);
    }

    run_step(&l, catalog_scan_bucket(params->catalog, bucket), submit_file);
    run_step(&l, catalog_scan(&l.first_links, ""), submit_first_link);
    run_step(&l, catalog_scan(&l.later_links, ""), submit_later);
    run_step(&l, catalog_scan(&l.directories, ""), submit_later);
    for (size_t i = 0; i < COUNT_OF(tables); i++) {
        catalog_clear(tables[i]);
    }
    buf_release(&l.levels);
    free(l.path);
    access_close(&l.access);
    return l.failure;
}

int load_trees(struct tree_load *params) {
    struct catalog_cursor *cursor = catalog_scan(params->catalog, CATALOG_KIND("bucket"));
    struct shoal *shoal = NULL;
    int rc = CLI_DONE;
    for (const struct catalog_entry *entry; rc != CLI_UNAVAILABLE && (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        const bool is_left_out = params->histories && !json_object_get(params->histories->buckets, bucket.name);
        if (catalog_bucket_is_fs(bucket.value) && !is_left_out) {
            int loaded = CLI_DONE;
            if (!shoal) {
                loaded = cli_connect(params->args, NULL, -1, &shoal);
            }
            if (loaded == CLI_DONE) {
                loaded = load_tree(params, shoal, bucket.name);
            }
            if (loaded != CLI_DONE) {
                rc = loaded;
            }
        }
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
    shoal_close(shoal);
    return rc;
}
