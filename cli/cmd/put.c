/* shoal put: stores files, directories or the output of a command. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/bucket_sse.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/meta_args.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "cli/coord/lock_fence.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/metadata_io.h"
#include "cli/tree/secret_file.h"
#include "cli/tree/tree.h"
#include "cli/tree/upload.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/system/libc.h"

struct put {
    struct shoal_change_options change; /* common to all files */
    struct name_fence fence;
    bool if_version;
    struct tree_options options;
    struct metadata meta;
    bool recursive, from_command;
    int source_count;
    const char *destination; /* as typed; NULL if none was given */
    /* The current source: */
    struct upload upload;
    char name[2 * NAMES_TEXT_SIZE];
    bool is_escaped;
};

static int put_read_condition(const struct cli_value *value) {
    struct put *p = value->state;
    if (p->change.if_absent || p->if_version) {
        return cli_refuse(value->args, "put: give only one of --if-absent and --if-version");
    }
    p->if_version = value->text != NULL;
    p->change.if_absent = !p->if_version;
    if (p->if_version) {
        return names_read_version(value);
    }
    return CLI_END;
}

/* Appends the last part of the path to the folder in p->name. */
static int put_append_base(struct cli_args *args, struct put *p, const char *path) {
    char trimmed[PATH_MAX];
    const char *base;
    size_t size = strlen(path);
    size_t used = strlen(p->name);
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    (void)snprintf(trimmed, sizeof(trimmed), "%.*s", (int)size, path);
    if (p->from_command || strcmp(path, "-") == 0) {
        return cli_refuse(args, "put: standard input and --stdin-from need a whole NAME");
    }
    if (parse_base_name(trimmed, &base) != 0 || !name_escape(base, p->name + used, sizeof(p->name) - used)) {
        return cli_refuse(args, "put: cannot derive a name from '%s': give a NAME", path);
    }

    const bool is_folder_escaped = p->destination && !name_has_escapes(p->destination) && name_has_escapes(p->name);
    p->is_escaped = name_has_escapes(p->name + used) || is_folder_escaped;
    return CLI_END;
}

/* Sets p->name. A single directory is stored as the destination folder, and several are stored inside it. */
static int put_set_name(struct cli_args *args, struct put *p, const char *path, bool is_tree) {
    const char *given = p->destination;
    const char *checked;
    p->is_escaped = false;
    if (given && !p->recursive && !names_is_folder(given)) {
        int rc = names_check(args, given, &checked);
        (void)snprintf(p->name, sizeof(p->name), "%s", rc == CLI_END ? checked : "");
        return rc;
    }

    (void)snprintf(p->name, sizeof(p->name), "%s", is_tree ? "default/" : "");
    if (given && names_read_folder(args, given, p->name) == CLI_STOP) {
        return CLI_STOP;
    }
    if (given && is_tree && p->source_count == 1) {
        return CLI_END;
    }
    if (put_append_base(args, p, path) == CLI_STOP) {
        return CLI_STOP;
    }

    if (is_tree) {
        size_t used = strlen(p->name);
        (void)snprintf(p->name + used, sizeof(p->name) - used, "/");
    }
    return names_check(args, p->name, &checked);
}

static bool put_is_tree(const struct put *p, const char *path) {
    struct stat st;
    if (!p->recursive) {
        return false;
    }
    if (p->source_count == 1) {
        return true;
    }
    return lstat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static int compare_texts(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Checks all names before anything is stored: a later source must not overwrite an earlier one. */
static int put_check_sources(struct cli_args *args, struct put *p) {
    char **names = (char **)calloc((size_t)p->source_count, sizeof(char *));
    int rc = CLI_END, count = 0;
    CHECK(names);
    while (count < p->source_count) {
        rc = put_set_name(args, p, args->operands[count], false);
        if (rc != CLI_END) {
            break;
        }
        names[count] = strdup(p->name);
        CHECK(names[count]);
        count++;
    }

    qsort((void *)names, (size_t)count, sizeof(char *), compare_texts);
    for (int i = 0; i < count; i++) {
        if (rc == CLI_END && i + 1 < count && strcmp(names[i], names[i + 1]) == 0) {
            rc = cli_refuse(args, "put: two files would be stored as %s: store them separately", names[i]);
        }
        free(names[i]);
    }
    free((void *)names);
    return rc;
}

static int put_read_operands(struct cli_args *args, struct put *p) {
    int count = args->operand_count;
    p->source_count = p->from_command || count < 2 ? 1 : count - 1;
    if (p->from_command) {
        p->destination = count > 0 ? args->operands[0] : NULL;
        if (count < 2) {
            return cli_refuse(args, "put: use --stdin-from NAME -- COMMAND [ARGUMENT...]");
        }
        return CLI_END;
    }
    if (cli_expect_operands(args, 1, args->argc) == CLI_STOP) {
        return CLI_STOP;
    }

    p->destination = count > 1 ? args->operands[count - 1] : NULL;
    if (p->destination && p->destination[0] == '\0') {
        return cli_refuse(args, "put: NAME is empty: give a name, or omit it");
    }
    if (count > 2 && !names_is_folder(args->operands[count - 1])) {
        return cli_refuse(args, "put: to store several files, end with a folder such as BUCKET/, not '%s'",
                          p->destination);
    }
    if (count > 2 && p->if_version) {
        return cli_refuse(args, "put: --if-version applies to a single file");
    }
    if (count > 2) {
        return put_check_sources(args, p);
    }
    return CLI_END;
}

static int put_read_options(struct cli_args *args, struct put *p) {
    if (cli_parse(args, p) == CLI_STOP) {
        return CLI_STOP;
    }

    const bool has_file_option = p->change.if_absent || p->if_version || p->from_command || p->fence.token > 0;
    if (p->recursive && has_file_option) {
        return cli_refuse(args, "put: -r cannot be used with --if-absent, --if-version, --fence or --stdin-from");
    }
    if (tree_options_finish(args, &p->options, p->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    if (put_read_operands(args, p) == CLI_STOP) {
        return CLI_STOP;
    }
    if (lock_fence_verify(args, cli_given_value(args, "fence")) == CLI_STOP) {
        return CLI_STOP;
    }
    return meta_attach(args, &p->meta, &p->change.attributes);
}

static void print_json(const struct put *p) {
    JSON_LINE(stdout, json_text("name", p->name), json_hex("version", p->upload.version.bytes, VERSION_SIZE),
              json_uint("size", p->upload.size), json_uint("already_stored", p->upload.before),
              json_uint("sent", p->upload.sent));
}

static int print_stored(const struct put *p) {
    const struct upload *upload = &p->upload;
    char size[FORMAT_SIZE_MAX];
    if (p->options.json) {
        print_json(p);
    } else if (upload->before > 0 || upload->sent != upload->size) {
        format_size(upload->size, size);
        fputs("stored ", stdout);
        format_name(stdout, p->name, strlen(p->name));
        printf(": %s", size);
        upload_print_savings(upload->size, upload->before, upload->sent);
        putchar('\n');
    }
    return cli_finish_output();
}

/* The content of a symbolic link is its target. */
static int put_link(struct upload *upload) {
    ssize_t size = readlink(upload->path, (char *)upload->block, PATH_MAX);
    if (size < 0) {
        cli_error("%s: %s", upload->path, strerror(errno));
        return CLI_FAILED;
    }
    return upload_block(upload, (size_t)size);
}

/* Connects, and stores the opened file or the link. */
static int put_send(struct put *p, bool is_link) {
    struct upload *upload = &p->upload;
    upload->block = malloc(UPLOAD_BLOCK);
    CHECK(upload->block);
    int exit_code = cli_connect(p->options.args, NULL, -1, &upload->shoal);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    if (is_link) {
        exit_code = put_link(upload);
    } else {
        exit_code = upload_run(upload);
    }
    progress_clear(upload->progress);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    if (p->destination) {
        names_warn_of_bucket(upload->shoal, p->name);
    }
    bucket_sse_warn_if_plain(upload->shoal, upload->name);
done:
    shoal_close(upload->shoal);
    free(upload->block);
    return exit_code;
}

/* `link` is the status of a symbolic link that is stored as such, or NULL. */
static int put_file(struct put *p, const char *path, char **command, const struct stat *link) {
    struct file_metadata metadata = {0};
    struct progress progress;
    struct upload *upload = &p->upload;
    *upload = (struct upload){.progress = &progress,
                              .path = path,
                              .command.argv = command,
                              .metadata = &metadata,
                              .name = p->name,
                              .options = p->change};
    upload->options.fence_lock = p->fence.token ? p->fence.lock : NULL;
    upload->options.fence_token = p->fence.token;

    int exit_code = CLI_DONE;
    if (link) {
        upload->fd = -1;
        upload->xattr_error =
            metadata_read((struct metadata_file){.fd = -1, .path = path}, link, &p->options.policy, &metadata);
    } else {
        exit_code = upload_open(upload, &p->options.policy);
        if (exit_code != CLI_DONE) {
            goto done;
        }
    }
    if (p->is_escaped) {
        metadata.flags |= METADATA_ESCAPED;
    }

    progress_init(&progress, p->name, upload->expected_size);
    if (S_ISDIR(upload->opened.st_mode)) {
        cli_error("%s is a directory: store it with 'shoal put -r'", path);
        exit_code = CLI_FAILED;
        goto done;
    }
    exit_code = put_send(p, link != NULL);
done:
    upload_close(upload);
    metadata_release(&metadata);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return print_stored(p);
}

/* With -r, a source that is not a directory is treated as it would be inside one, as in "put -r * FOLDER/". */
static int put_beside_trees(struct put *p, const char *path) {
    struct stat st;
    if (lstat(path, &st) != 0) {
        cli_error("%s: %s", path, strerror(errno));
        return CLI_FAILED;
    }
    if (filter_judge(&p->options.filter, sys_base_name(path), false) != FILTER_TAKEN) {
        return CLI_DONE;
    }
    if (!S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)) {
        cli_error("%s: not a regular file, directory or symbolic link: left out", path);
        return CLI_DONE;
    }
    if (S_ISREG(st.st_mode) && secret_file_named(path, (uint64_t)st.st_size)) {
        cli_error("%s: " SECRET_FILE_NOTICE, path);
        return CLI_DONE;
    }

    if (!p->options.dry_run) {
        TRY(put_file(p, path, NULL, S_ISLNK(st.st_mode) ? &st : NULL));
    }
    if (p->options.dry_run || (p->options.verbose && !p->options.json)) {
        format_planned("store", p->name);
        return cli_finish_output();
    }
    return CLI_DONE;
}

/* As cp(1), it continues after a source that fails, and exits with the status of the first failure. */
static int put_sources(struct cli_args *args, struct put *p) {
    int exit_code = CLI_DONE;
    for (int i = 0; i < p->source_count; i++) {
        const char *path = args->operands[p->from_command ? 1 : i];
        bool is_tree = put_is_tree(p, path);
        if (put_set_name(args, p, path, is_tree) == CLI_STOP) {
            return args->exit;
        }
        names_warn_of_dots(p->name);
        int status;
        if (is_tree) {
            const struct tree source = tree_of_directory(path), target = tree_of_folder(args, p->name);
            p->options.pairs = p->change.attributes;
            status = tree_sync(&p->options, &source, &target, NULL);
        } else if (p->recursive) {
            status = put_beside_trees(p, path);
        } else {
            status = put_file(p, path, p->from_command ? args->operands + 1 : NULL, NULL);
        }
        if (exit_code == CLI_DONE) {
            exit_code = status;
        }
    }
    return exit_code;
}

static int put_run(struct cli_args *args) {
    struct put p = {0};
    tree_options_init(&p.options, args, PLAN_STORE);
    int exit_code;
    if (put_read_options(args, &p) == CLI_STOP) {
        exit_code = args->exit;
    } else {
        exit_code = put_sources(args, &p);
    }
    tree_options_release(&p.options);
    meta_release(&p.meta);
    return exit_code;
}

static const struct cli_option options[] = {
    {"stdin-from", 0, NULL, "Store the output of COMMAND, but only if it exits with status 0.",
     CLI_FLAG(struct put, from_command)},
    {"if-absent", 0, NULL, "Fail with status 4 if NAME exists.", .read = put_read_condition},
    {"if-version", 0, "V", "Fail with status 4 unless the current version is V (see 'shoal stat').",
     CLI_FIELD(put_read_condition, struct shoal_version, struct put, change.if_version)},
    {NAMES_FENCE_OPTION(struct put, fence)},
    {"meta", 0, "KEY=VALUE",
     "Attach metadata, such as content-type=text/html. May be repeated, up to 2048 bytes in total.",
     CLI_FIELD(meta_read, struct metadata, struct put, meta)},
    {"recursive", 'r', NULL, "Store every file, directory and symbolic link in DIRECTORY under FOLDER.",
     CLI_FLAG(struct put, recursive)},
    {CLI_INCLUDE(tree_common_options, struct put, options)},
    {CLI_INCLUDE(tree_local_options, struct put, options)},
    {"json", 0, NULL,
     "Print {name, version, size, already_stored, sent} for each file, or with -r {stored, skipped, failed, size, "
     "already_stored, sent}. Sizes are in bytes.",
     CLI_FLAG(struct put, options.json)},
    {0}};

const struct cli_command command_put = {
    .name = "put",
    .summary = "store files or directories in the swarm",
    .synopsis = "  shoal put [-d DIR] [OPTION...] FILE|- [NAME]\n"
                "  shoal put [-d DIR] [OPTION...] FILE... FOLDER/\n"
                "  shoal put [-d DIR] [OPTION...] --stdin-from NAME -- COMMAND...\n"
                "  shoal put [-d DIR] [OPTION...] -r DIRECTORY [FOLDER]\n",
    .options = options,
    .description =
        "NAME is BUCKET/KEY, or KEY in bucket default. It defaults to the last part of FILE, which is also\n"
        "appended to a NAME that ends in a slash. FOLDER defaults to default/ and the last part of DIRECTORY.\n\n"
        "Exit status 0 means that the data is on the disks of a majority of its replicas. Retry an\n"
        "interrupted put within an hour, and the data that had arrived is not transferred again. A file that\n"
        "grows while it is read is stored as it was when opened; one that is rewritten is not "
        "stored.\n\n" TREE_PATTERN_USAGE "\n"
        "Examples:\n\n"
        "    shoal put report.pdf docs/\n"
        "    shoal put -r project backup/project/\n"
        "    shoal put --stdin-from backup/project.tar -- tar c project\n",
    .protects_sse = true,
    .run = put_run,
};
