/* Runs the engine of cli/tree for an attempt. The workspace is accessed only as the job's user, and the swarm only as
 * the agent. That identity belongs to a thread, and the engine's workers inherit it. */
#include "cli/jobs/runner/task_trees.h"

#include <elf.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/jobs/runner/output_links.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/disk/safe_path.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/codec.h"
#include "node/base/name_escape.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define DEFAULT_PERMISSIONS 0755

static const struct job_account *account_of(const struct task_files *t) {
    return &t->launch->workspace->site->account;
}

/* The policy leaves out owners, extended attributes and set-ID bits. */
static struct tree_options options_for(enum plan_direction direction) {
    return (struct tree_options){
        .command = "agent", .plan.direction = direction, .at_ms = LISTING_NOW, .no_ignore = true, .no_trash = true};
}

/* ---- inputs ------------------------------------------------------------------------------------------------------ */

struct input_source {
    const struct task_files *files;
    struct input_listing *listing;
    enum input_modes modes;
    atomic_int *status; /* of the first download that has failed */
};

static bool has_modes(const struct input_source *source) {
    return source->modes != INPUT_MODES_NONE;
}

/* Only the listed mode applies, because the pin has verified it. A directory stays writable for outputs. */
static uint32_t mode_of(const struct input_source *source, const struct input_member *member) {
    if (input_is_directory(member->name)) {
        return member->mode != 0 ? S_IFDIR | S_IRWXU | (member->mode & ACCESSPERMS) : 0;
    }
    const uint32_t mode = has_modes(source) && member->mode != 0 ? member->mode : S_IFREG | DEFAULT_PERMISSIONS;
    if (source->modes == INPUT_MODES_DATA && S_ISREG(mode)) {
        return mode & ~(uint32_t)(S_IXUSR | S_IXGRP | S_IXOTH);
    }
    return mode;
}

static int list_input(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    const struct input_source *source = side->tree->ctx;
    const uint64_t now_ns = sys_wall_ms() * NS_PER_MS;
    CHECK(scope_is_whole(scope));
    for (size_t i = 0; i < source->listing->count; i++) {
        const struct input_member *member = &source->listing->members[i];
        const bool is_directory = input_is_directory(member->name);
        char path[SHOAL_NAME_MAX + 1];
        if (is_directory && (!has_modes(source) || !job_path_is_safe(member->path))) {
            continue;
        }
        (void)snprintf(path, sizeof(path), "%.*s", (int)strlen(member->path) - is_directory, member->path);
        name_unescape(path);

        struct tree_entry *entry = entries_add(out, path, is_directory);
        entry->inode = i;
        entry->size = member->size;
        entry->metadata.mode = mode_of(source, member);
        entry->metadata.mtime_ns = has_modes(source) && member->mode != 0 ? member->mtime_ns : now_ns;
    }
    entries_finish(out);
    return CLI_DONE;
}

static int open_input(struct tree_file *file) {
    const struct input_source *source = file->side->tree->ctx;
    file->size = file->entry->size;
    file->metadata = file->entry->metadata;
    return *source->status == 0 ? CLI_DONE : CLI_FAILED; /* one failure ends the attempt */
}

static bool is_named_as_program(const struct tree_file *file) {
    const struct input_source *source = file->side->tree->ctx;
    const char *root = file->side->tree->root, *extension = strrchr(file->entry->path, '.');
    const char *command = source->files->attempt->spec->command[0];
    if (extension && strcmp(extension, ".sh") == 0) {
        return true;
    }
    if (starts_with(command, "./")) {
        command += strlen("./");
    }
    return starts_with(command, root) && strcmp(command + strlen(root), file->entry->path) == 0;
}

struct input_reading {
    tree_sink *sink;
    void *ctx;
    char head[SELFMAG + 1]; /* the first bytes of the file */
    size_t head_size;
};

static int pass_input(void *ctx, const uint8_t *bytes, size_t size) {
    struct input_reading *reading = ctx;
    for (size_t i = 0; i < size && reading->head_size < SELFMAG; i++) {
        reading->head[reading->head_size++] = (char)bytes[i];
    }
    return reading->sink(reading->ctx, bytes, size);
}

/* Jobs of release 0.4.0 run their inputs whatever the stored modes are. The target applies the mode after the content.
 */
static void let_program_run(struct tree_file *file, const char *head) {
    if (starts_with(head, "#!") || starts_with(head, ELFMAG) || is_named_as_program(file)) {
        file->metadata.mode |= S_IXUSR;
    }
}

static int read_input(struct tree_file *file, tree_sink *sink, void *ctx) {
    const struct input_source *source = file->side->tree->ctx;
    struct input_member *member = &source->listing->members[file->entry->inode];
    struct input_reading reading = {.sink = sink, .ctx = ctx};
    char error[INPUT_ERROR_SIZE] = "";
    account_leave(account_of(source->files));
    const int rc =
        input_read(source->files->shoal, member->name, member->version, pass_input, &reading, &member->digest, error);
    account_enter(account_of(source->files));
    if (rc == 0 && source->modes != INPUT_MODES_DATA) {
        let_program_run(file, reading.head);
    }
    if (rc == 0) {
        return CLI_DONE;
    }
    if (error[0] != '\0') {
        cli_error("%s", error);
    }
    transfer_note_error(file->side->transfer, CLI_FAILED);
    (void)atomic_compare_exchange_strong(source->status, &(int){0}, rc);
    return CLI_FAILED;
}

int task_tree_fetch(const struct task_files *t, struct input_listing *listing, enum input_modes modes, const char *path,
                    char error[INPUT_ERROR_SIZE]) {
    static const struct tree_kind_ops kind = {.list = list_input, .open = open_input, .read = read_input};
    atomic_int status = 0;
    const struct input_source input = {t, listing, modes, &status};
    const struct tree source = {.kind = &kind, .root = path, .ctx = &input};
    struct tree target = {.kind = &tree_directory_kind, .root = path, .is_scratch = true, .fd = -1};
    struct tree_options options = options_for(PLAN_RESTORE);
    struct tree_pass pass = {.interrupt_fd = -1};
    if (workspace_make_parents(t->launch->workspace, path)) {
        target.fd = workspace_open_tree(t->launch->workspace, path);
    }
    if (target.fd < 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot create %s: %s", path, strerror(errno));
        return SHOAL_ERR_IO;
    }

    account_enter(account_of(t));
    const int exit_code = tree_sync(&options, &source, &target, &pass);
    account_leave(account_of(t));
    sys_close(target.fd);
    if (exit_code == CLI_DONE) {
        return 0;
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", pass.error);
    return status != 0 ? status : SHOAL_ERR_IO;
}

/* ---- outputs ----------------------------------------------------------------------------------------------------- */

/* A directory gets a name of its own only if its files do not imply it. The root may be published as a bucket. */
static bool is_implied(const struct tree_entries *entries, size_t index) {
    const struct tree_entry *entry = entries->all[index];
    const bool has_entries = index + 1 < entries->count && entries->all[index + 1]->parent == entry;
    return !entry->parent || (has_entries && entry->metadata.mode == (S_IFDIR | DEFAULT_PERMISSIONS));
}

static int check_link(const struct tree_side *side, const struct tree_entry *entry) {
    const struct task_files *t = side->tree->ctx;
    const char *root = side->tree->root;
    char target[PATH_MAX + 1] = "";
    account_enter(account_of(t));
    const ssize_t size = safe_read_link(side->root, entry->path, target, PATH_MAX);
    const int error = errno;
    account_leave(account_of(t));
    if (size < 0) {
        return transfer_error(side->transfer, root, entry->path, strerror(error));
    }
    const int rc = output_link_check(t, root, entry->path, target);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        return transfer_error(
            side->transfer, root, entry->path,
            "it is a symbolic link into the attempt's directory, which is removed; copy its target instead");
    }
    if (rc != 0) {
        (void)transfer_error(side->transfer, root, entry->path, shoal_status_text(rc));
        return cli_exit_of(rc); /* the caller retries after an outage */
    }
    return CLI_DONE;
}

static int list_output(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    const char *root = side->tree->root;
    const bool is_root_escaped = !cbor_is_text((const uint8_t *)root, strlen(root));
    account_enter(account_of(side->tree->ctx));
    const int exit_code = tree_directory_kind.list(side, scope, out);
    account_leave(account_of(side->tree->ctx));

    for (size_t i = 0; i < out->count; i++) {
        struct tree_entry *entry = out->all[i];
        if (entry->state == ENTRY_SPECIAL) {
            return transfer_error(side->transfer, root, entry->path, "it is not a regular file, directory or link");
        }
        if (S_ISLNK(entry->metadata.mode)) {
            TRY(check_link(side, entry));
        }
        entry->is_implied = is_implied(out, i);
        if (is_root_escaped) {
            entry->metadata.flags |= METADATA_ESCAPED;
        }
    }
    return exit_code;
}

static int open_output(struct tree_file *file) {
    account_enter(account_of(file->side->tree->ctx));
    const int exit_code = tree_directory_kind.open(file);
    account_leave(account_of(file->side->tree->ctx));
    return exit_code;
}

int task_tree_store(const struct task_files *t, int fd, const char *path, const char *folder,
                    char message[JOB_MESSAGE_SIZE]) {
    const struct tree_kind_ops kind = {
        .begin = tree_directory_kind.begin, .list = list_output, .open = open_output, .read = tree_directory_kind.read};
    const struct tree source = {.kind = &kind, .root = path, .ctx = t, .is_scratch = true, .fd = fd};
    const struct tree target = {.kind = &tree_folder_kind, .root = folder, .shoal = t->shoal};
    struct tree_options options = options_for(PLAN_STORE);
    struct tree_pass pass = {.interrupt_fd = -1};
    options.pairs = t->pairs;
    if (tree_sync(&options, &source, &target, &pass) == CLI_DONE) {
        return CLI_DONE;
    }
    (void)job_fail(message, "output %s", pass.error);
    return pass.exit_code;
}
