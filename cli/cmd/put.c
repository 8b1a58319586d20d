/* shoal put: stores files, directories or the output of a command. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/meta_args.h"
#include "cli/term/name_hints.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/receipt.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "cli/coord/lock_fence.h"
#include "cli/term/local_args.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/copy/ordered_jobs.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/copy/tree.h"
#include "cli/tree/copy/upload.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/threads.h"

#define BUFFERED_UPLOADS_MAX 12 /* that offer digests at one time */

struct put {
    struct shoal_change_options change; /* common to all files */
    struct name_fence fence;
    bool if_version;
    struct tree_options options;
    struct metadata meta;
    bool recursive, from_command;
    int source_count;
    const char *destination; /* as typed; NULL if none was given */
    int exit_code;           /* of the first source that has failed */
    struct receipt receipt;
    bool has_warned; /* of the name of a single file */
    /* The results of put_set_name: */
    char name[2 * NAMES_TEXT_SIZE];
    bool is_escaped;
};

/* A source that is not stored as a tree. */
struct put_source {
    const char *path;
    char *name;
    bool is_escaped;
    struct shoal *shoal;       /* of its worker, or NULL */
    struct shoal_op *previous; /* the receipt's lookup if it was sent early; the series' handle frees an unused one */
    int exit_code;
    bool is_left_out;
    struct shoal_version version;
    uint64_t size, before, sent; /* as in struct upload */
};

/* Consecutive sources that are stored at the same time. */
struct put_series {
    struct put *put;
    struct put_source *sources;
    size_t count, looked_up;
    struct shoal *shoal; /* NULL: one source at a time, with its own handle */
    struct progress progress;
    struct sys_semaphore buffers;
    pthread_mutex_t lock; /* guards the filter and the early lookups */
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
        const bool keeps_its_name = !p->destination || names_is_folder(p->destination);
        return !keeps_its_name || lstat(path, &st) != 0 || !S_ISREG(st.st_mode);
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
    if (cli_need_operands(args, 1, args->argc, "FILE, or DIRECTORY with -r") == CLI_STOP) {
        return CLI_STOP;
    }
    if (local_expand_operands(args, p->source_count) == CLI_STOP) {
        return CLI_STOP;
    }
    if (count == 1 && args->operand_count > 1) {
        return cli_refuse(args, "put: to store several files, end with a folder such as BUCKET/");
    }
    count = args->operand_count;
    p->source_count = MAX(count - 1, 1);

    p->destination = count > 1 ? args->operands[count - 1] : NULL;
    if (p->destination && p->destination[0] == '\0') {
        return cli_refuse(args, "put: NAME is empty: give a name, or omit it");
    }
    if (p->destination && names_check_destination(args, p->destination) == CLI_STOP) {
        return CLI_STOP;
    }
    if (count > 2 && !names_is_folder(args->operands[count - 1])) {
        return cli_refuse(
            args, "put: to store several files, end with a folder such as BUCKET/, not '%s': add a slash, or a folder",
            p->destination);
    }
    if (count > 2 && p->if_version) {
        return cli_refuse(args, "put: --if-version applies to a single file");
    }
    if (count > 2) {
        return put_check_sources(args, p);
    }
    if (p->destination) {
        return hint_check_put(args, args->operands[0], p->destination);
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

static int print_stored(struct put_series *series, const struct put_source *source) {
    const struct tree_options *options = &series->put->options;
    const bool has_savings = !options->quiet && (source->before > 0 || source->sent != source->size);
    const bool is_listed = series->put->recursive && (options->dry_run || (options->verbose && !options->json));
    char size[FORMAT_SIZE_MAX];
    if (options->json || has_savings || is_listed) {
        progress_clear(&series->progress);
    }
    if (options->json && !is_listed) {
        JSON_LINE(stdout, json_text("name", source->name), json_hex("version", source->version.bytes, VERSION_SIZE),
                  json_uint("size", source->size), json_uint("already_stored", source->before),
                  json_uint("sent", source->sent));
    } else if (has_savings) {
        format_size(source->size, size);
        fputs("stored ", stdout);
        format_name(stdout, source->name, strlen(source->name));
        printf(": %s", size);
        upload_print_savings(source->size, source->before, source->sent);
        putchar('\n');
    }
    if (is_listed) {
        format_planned("store", source->name);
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

/* Whether the user has typed both the path and the whole name of one file. */
static bool put_renames(const struct put *p) {
    if (p->recursive || p->from_command || !p->destination || names_is_folder(p->destination)) {
        return false;
    }
    return strcmp(p->options.args->operands[0], "-") != 0;
}

/* Stores the opened file or the link. */
static int put_send(const struct put_series *series, struct upload *upload, bool is_link, struct shoal_op *previous) {
    struct put *p = series->put;
    struct receipt_file file = {
        .name = upload->name, .source = put_renames(p) ? upload->path : NULL, .previous = previous};
    int exit_code;
    receipt_begin_file(&p->receipt, upload->shoal, &file);
    if (is_link) {
        exit_code = put_link(upload);
    } else {
        exit_code = upload_run(upload);
    }
    if (exit_code != CLI_DONE) {
        (void)receipt_end_file(&p->receipt, &file, NULL);
        return exit_code;
    }

    if (!series->shoal) {
        progress_clear(upload->progress);
    }
    if (receipt_end_file(&p->receipt, &file, &(struct shoal_file){.version = upload->version})) {
        p->has_warned = true;
    }
    if (p->destination && names_warn_of_bucket(upload->shoal, upload->name)) {
        p->has_warned = true;
    }
    return CLI_DONE;
}

static int put_send_alone(struct put_series *series, struct upload *upload, bool is_link) {
    TRY(cli_connect(series->put->options.args, NULL, -1, &upload->shoal));
    if (upload->progress->total.files == 0) {
        progress_init(upload->progress, upload->name, upload->expected_size);
        upload->progress->enabled &= !series->put->options.quiet;
    }
    const int exit_code = put_send(series, upload, is_link, NULL);
    progress_clear(upload->progress);
    receipt_end_bucket(&series->put->receipt, upload->shoal);
    shoal_close(upload->shoal);
    return exit_code;
}

static int put_send_with_others(struct put_series *series, struct upload *upload, bool is_link,
                                struct shoal_op *previous) {
    const bool is_buffered = upload_offers_digests(series->shoal, upload->expected_size);
    if (is_buffered) {
        sys_semaphore_wait(&series->buffers);
    }
    const int exit_code = put_send(series, upload, is_link, previous);
    if (is_buffered) {
        sys_semaphore_post(&series->buffers);
    }
    return exit_code;
}

/* `link` is the status of a symbolic link that is stored as such, or NULL. */
static int put_file(struct put_series *series, struct put_source *source, uint8_t *block, const struct stat *link) {
    const struct put *p = series->put;
    const char *path = source->path;
    struct file_metadata metadata = {0};
    struct upload *upload = &(struct upload){.progress = &series->progress,
                                             .path = path,
                                             .command.argv = p->from_command ? p->options.args->operands + 1 : NULL,
                                             .metadata = &metadata,
                                             .name = source->name,
                                             .options = p->change};
    upload->block = block;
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
    if (source->is_escaped) {
        metadata.flags |= METADATA_ESCAPED;
    }

    if (S_ISDIR(upload->opened.st_mode)) {
        cli_error("%s is a directory: store it with 'shoal put -r'", path);
        exit_code = CLI_FAILED;
        goto done;
    }
    if (source->shoal) {
        upload->shoal = source->shoal;
        exit_code = put_send_with_others(series, upload, link != NULL, source->previous);
    } else {
        exit_code = put_send_alone(series, upload, link != NULL);
    }
    source->version = upload->version;
    source->size = upload->size;
    source->before = upload->before;
    source->sent = upload->sent;
done:
    upload_close(upload);
    metadata_release(&metadata);
    return exit_code;
}

static bool put_leaves_out(struct put *p, const char *path, const struct stat *st) {
    if (filter_judge(&p->options.filter, sys_base_name(path), false) != FILTER_TAKEN) {
        return true;
    }
    if (!S_ISREG(st->st_mode) && !S_ISLNK(st->st_mode)) {
        cli_log("%s: not a regular file, directory or symbolic link: left out", path);
        return true;
    }
    if (S_ISREG(st->st_mode) && secret_file_named(path, (uint64_t)st->st_size)) {
        cli_log("%s: " SECRET_FILE_NOTICE, path);
        return true;
    }
    return false;
}

/* With -r, a source that is not a directory is treated as it would be inside one, as in "put -r * FOLDER/". */
static int put_beside_trees(struct put_series *series, struct put_source *source, uint8_t *block) {
    struct stat st;
    if (lstat(source->path, &st) != 0) {
        cli_error("%s: %s", source->path, strerror(errno));
        return CLI_FAILED;
    }
    pthread_mutex_lock(&series->lock);
    source->is_left_out = put_leaves_out(series->put, source->path, &st);
    pthread_mutex_unlock(&series->lock);
    if (source->is_left_out || series->put->options.dry_run) {
        return CLI_DONE;
    }
    return put_file(series, source, block, S_ISLNK(st.st_mode) ? &st : NULL);
}

static uint64_t put_source_bytes(void *ctx, size_t index) {
    const struct put_series *series = ctx;
    struct stat st;
    if (stat(series->sources[index].path, &st) != 0 || !S_ISREG(st.st_mode)) {
        return 0;
    }
    return (uint64_t)st.st_size;
}

/* A put waits for the receipt's lookup, so that is sent while earlier files are stored. */
static void put_look_ahead(struct put_series *series, struct shoal *shoal, size_t index) {
    pthread_mutex_lock(&series->lock);
    while (series->looked_up < MIN(index + 1 + POOL_WORKERS, series->count)) {
        struct put_source *source = &series->sources[series->looked_up++];
        source->previous = receipt_request_file(&series->put->receipt, shoal, source->name);
    }
    pthread_mutex_unlock(&series->lock);
}

static int put_source_store(void *ctx, struct pool_worker *worker, size_t index) {
    struct put_series *series = ctx;
    struct put_source *source = &series->sources[index];
    source->shoal = worker->shoal;
    if (series->shoal) {
        put_look_ahead(series, series->shoal, index);
    }
    names_warn_of_dots(source->name);
    if (series->put->recursive) {
        source->exit_code = put_beside_trees(series, source, worker->block);
    } else {
        source->exit_code = put_file(series, source, worker->block, NULL);
    }
    if (series->progress.total.files > 0) {
        progress_finish(&series->progress, (struct progress_amount){1, put_source_bytes(series, index)});
    }
    return source->exit_code;
}

static void put_begin_progress(struct put_series *series, size_t count) {
    const struct put *p = series->put;
    struct progress_amount total = {.files = count};
    progress_init(&series->progress, p->destination ? p->destination : p->name, PROGRESS_SIZE_UNKNOWN);
    series->progress.enabled &= !p->options.quiet && !p->options.dry_run;
    if (count == 1 || !series->progress.enabled) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        total.bytes += put_source_bytes(series, i);
    }
    progress_begin(&series->progress, total);
}

static void put_note_exit(struct put *p, int exit_code) {
    if (p->exit_code == CLI_DONE) {
        p->exit_code = exit_code;
    }
}

static void put_source_report(void *ctx, size_t index) {
    struct put_series *series = ctx;
    const struct put_source *source = &series->sources[index];
    put_note_exit(series->put, source->exit_code);
    if (source->exit_code == CLI_DONE && !source->is_left_out) {
        put_note_exit(series->put, print_stored(series, source));
    }
}

/* Returns a handle for storing several files at once, or NULL. Files that are in flight together could all pass a
 * quota. Without a node, each source reports that itself. */
static struct shoal *put_connect_for_many(struct put_series *series) {
    struct put *p = series->put;
    const char *name = series->sources->name;
    struct shoal *shoal = NULL;
    const struct cli_connect_params connect = {.outlasts_restart = true, .quiet = true};
    if (cli_connect(p->options.args, &connect, -1, &shoal) != CLI_DONE) {
        return NULL;
    }
    (void)receipt_request_bucket(&p->receipt, shoal, name);
    put_look_ahead(series, shoal, 0);
    const bool has_quota = names_bucket_has_quota(shoal, name);
    receipt_begin_bucket(&p->receipt, shoal, name);
    if (has_quota) {
        receipt_end_bucket(&p->receipt, shoal);
        shoal_close(shoal);
        return NULL;
    }
    return shoal;
}

static void put_series_store(struct put_series *series, size_t count) {
    if (count > 1 && !series->put->options.dry_run) {
        series->shoal = put_connect_for_many(series);
    }
    if (series->shoal) {
        sys_semaphore_init(&series->buffers, BUFFERED_UPLOADS_MAX);
        ordered_jobs_run(&(const struct ordered_jobs_params){.args = series->put->options.args,
                                                             .shoal = series->shoal,
                                                             .progress = &series->progress,
                                                             .count = count,
                                                             .bytes = put_source_bytes,
                                                             .work = put_source_store,
                                                             .report = put_source_report,
                                                             .ctx = series});
        progress_clear(&series->progress);
        receipt_end_bucket(&series->put->receipt, series->shoal);
        sys_semaphore_release(&series->buffers);
        shoal_close(series->shoal);
        return;
    }

    struct pool_worker worker = {.block = malloc(UPLOAD_BLOCK)};
    CHECK(worker.block);
    for (size_t i = 0; i < count; i++) {
        (void)put_source_store(series, &worker, i);
        put_source_report(series, i);
    }
    free(worker.block);
}

static int put_files(struct cli_args *args, struct put *p, char *const *paths, size_t count) {
    struct put_series series = {
        .put = p, .sources = calloc(count, sizeof(*series.sources)), .count = count, .lock = PTHREAD_MUTEX_INITIALIZER};
    int rc = CLI_END;
    CHECK(series.sources);
    for (size_t i = 0; i < count && rc != CLI_STOP; i++) {
        rc = put_set_name(args, p, paths[i], false);
        series.sources[i] = (struct put_source){.path = paths[i], .name = strdup(p->name), .is_escaped = p->is_escaped};
        CHECK(series.sources[i].name);
    }
    if (rc != CLI_STOP) {
        put_begin_progress(&series, count);
        put_series_store(&series, count);
        progress_clear(&series.progress);
    }
    for (size_t i = 0; i < count; i++) {
        free(series.sources[i].name);
    }
    free(series.sources);
    return rc;
}

static int put_tree(struct cli_args *args, struct put *p, const char *path) {
    if (put_set_name(args, p, path, true) == CLI_STOP) {
        return CLI_STOP;
    }
    names_warn_of_dots(p->name);
    const struct tree source = tree_of_directory(path), target = tree_of_folder(args, p->name);
    p->options.pairs = p->change.attributes;
    put_note_exit(p, tree_sync(&p->options, &source, &target, NULL));
    return CLI_END;
}

/* Counts the leading paths that can be stored together, or returns 1. Pipes and devices are read one at a time. */
static size_t put_series_length(char *const *paths, size_t count) {
    struct stat st;
    size_t length = 0;
    while (length < count && stat(paths[length], &st) == 0 && S_ISREG(st.st_mode)) {
        length++;
    }
    return MAX(length, 1);
}

/* As in "put report.pdf docs". A script probably means what it says. */
static void put_warn_of_missing_slash(const struct cli_args *args, const struct put *p) {
    char inside[sizeof(p->name) + NAME_MAX + 1];
    const char *source = args->operands[0];
    if (!p->receipt.is_shown || !put_renames(p) || !hint_resembles_folder(source, p->name)) {
        return;
    }
    if (strchr(p->name, '/') || !names_is_bucket(p->name, strlen(p->name))) {
        return;
    }
    (void)snprintf(inside, sizeof(inside), "%s/%s", p->name, sys_base_name(source));
    cli_warning("%s has no final slash, so it names the file; to move that into a bucket: %s", p->name,
                SHELL_COMMAND(args, "mv --if-absent", p->name, inside));
}

static void put_warn_of_surprise(const struct cli_args *args, const struct put *p) {
    if (args->operand_count != 2 || p->from_command || p->options.dry_run) {
        return;
    }
    if (p->exit_code != CLI_DONE || p->has_warned) {
        return;
    }
    put_warn_of_missing_slash(args, p);
    receipt_warn_of_mixing(&p->receipt, args->operands[0], p->name);
}

static void put_print_receipt(struct cli_args *args, struct put *p) {
    if (p->source_count > 1 && names_read_folder(args, p->destination, p->name) == CLI_STOP) {
        return;
    }
    receipt_print_stored(&p->receipt, "stored", p->name, NULL);
}

/* As cp(1), it continues after a source that fails, and exits with the status of the first failure. */
static int put_sources(struct cli_args *args, struct put *p) {
    char *const *paths = args->operands + (p->from_command ? 1 : 0);
    receipt_init(&p->receipt, args);
    p->options.receipt = &p->receipt;
    for (size_t left = (size_t)p->source_count; left > 0;) {
        size_t count = 1;
        int rc;
        if (put_is_tree(p, paths[0])) {
            rc = put_tree(args, p, paths[0]);
        } else {
            count = put_series_length(paths, left);
            rc = put_files(args, p, paths, count);
        }
        if (rc == CLI_STOP) {
            return args->exit;
        }
        paths += count;
        left -= count;
    }
    put_warn_of_surprise(args, p);
    put_print_receipt(args, p);
    return p->exit_code;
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
     "Print {name, version, size, already_stored, sent} for each file, or with -r {stored, ignored, skipped, failed, "
     "size, "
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
        "The last FILE is stored after all others, so it can be a marker such as _SUCCESS. As with cp, it is\n"
        "also stored if another one has failed. The others arrive in any order.\n\n"
        "Exit status 0 means that the data is on the disks of a majority of its replicas. Retry an\n"
        "interrupted put within an hour, and the data that had arrived is not transferred again. A file that\n"
        "grows while it is read is stored as it was when opened; one that is rewritten is not "
        "stored.\n\n" TREE_PATTERN_USAGE TREE_IGNORE_USAGE "\n"
        "Examples:\n\n"
        "    shoal put report.pdf docs/\n"
        "    shoal put -r project backup/project/\n"
        "    shoal put --stdin-from backup/project.tar -- tar c project\n",
    .protects_sse = true,
    .keeps_history = true,
    .run = put_run,
};
