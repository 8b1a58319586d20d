/* shoal get: downloads a file, which gets its local name only when it is complete. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/term/name_hints.h"
#include "cli/tree/copy/receipt.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/name_escape.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/copy/last_copy.h"
#include "cli/tree/copy/omissions.h"
#include "cli/tree/copy/output.h"
#include "cli/term/parse.h"
#include "cli/term/progress.h"
#include "cli/term/connect.h"
#include "cli/term/json.h"
#include "cli/term/local_args.h"
#include "cli/tree/list/timed_listing.h"
#include "cli/tree/copy/tree.h"
#include "cli/tree/copy/worker_pool.h"
#include "crypto/check.h"
#include "node/system/paths.h"

#define SIZE_LOOKUP_MS 2000
#define SIZE_LOOKUPS_MAX 256  /* in flight */
#define PART_SIZE 4           /* bytes of the version that identify its partial file */
#define RANGE_OPEN UINT64_MAX /* the last byte of a range that has no end */

struct get {
    const struct cli_args *args;
    bool offers_nearest; /* name, if this one is missing */
    bool replaces;       /* a local file has its name */
    bool writes_file;    /* and not a descriptor or a device */
    int operand;         /* the index of `name` */
    const char *name;
    const char *base; /* the last part of the name */
    const char *path;
    bool recursive, partial, resumes;
    uint64_t resumed_bytes; /* bytes that an earlier command downloaded */
    struct tree_options options;
    char stored[NAMES_TEXT_SIZE]; /* the name or folder in its stored form */
    char into[NAMES_TEXT_SIZE];   /* its last part, as a local name */
    char substitute[NAME_MAX + 1];
    struct shoal_get_options request;
    struct shoal *shoal;
    struct shoal_op *op;
    int interrupt_fd;
    struct output output;
    struct progress progress;
    struct progress *series;          /* of several files, or NULL */
    uint64_t earlier_bytes;           /* of the series' earlier files */
    struct last_copy_check last_copy; /* passes from one file to the next */
};

/* Leaves *ret_to unchanged if the range has no end. */
static bool parse_byte_range(const char *text, uint64_t *ret_from, uint64_t *ret_to) {
    const char *minus = strchr(text, '-');
    char first[32];
    if (!minus || minus == text || (size_t)(minus - text) >= sizeof(first)) {
        return false;
    }

    (void)snprintf(first, sizeof(first), "%.*s", (int)(minus - text), text);
    if (parse_count(first, 0, INT64_MAX, ret_from) != 0) {
        return false;
    }
    if (minus[1] == '\0') {
        return true;
    }
    return parse_count(minus + 1, *ret_from, INT64_MAX, ret_to) == 0;
}

/* Reads "100-199" or "100-". Both ends are inclusive. */
static int get_read_range(const struct cli_value *value) {
    struct get *g = value->state;
    if (g->partial) {
        return cli_refuse(value->args, "get: give --range only once");
    }
    uint64_t from = 0, to = RANGE_OPEN;
    if (!parse_byte_range(value->text, &from, &to)) {
        return cli_refuse(value->args,
                          "get: --range %s: give the first and last byte, such as 0-99, or 100- for the rest",
                          value->text);
    }
    g->partial = true;
    g->request.offset = from;
    g->request.length = to == RANGE_OPEN ? 0 : to - from + 1;
    return CLI_END;
}

/* The default directory is the last part of the folder. */
static int get_read_tree(struct cli_args *args, struct get *g) {
    if (names_find_folder(args, args->operands[0], g->stored) == CLI_STOP) {
        return CLI_STOP;
    }

    size_t size = strlen(g->stored);
    while (size > 1 && g->stored[size - 2] == '/') {
        g->stored[--size] = '\0';
    }
    (void)snprintf(g->into, sizeof(g->into), "%.*s", (int)size - 1, g->stored);
    if (!name_has_escapes(args->operands[0])) {
        name_unescape(g->into); /* back to the bytes that were typed */
    }
    g->path = args->operand_count == 2 ? args->operands[1] : NULL;
    if (!g->path && (parse_base_name(g->into, &g->path) != 0 || !sys_path_is_name(g->path))) {
        return cli_refuse(args, "get: cannot name a directory after '%s': give DIRECTORY", g->stored);
    }
    return CLI_END;
}

static int get_read_name(struct cli_args *args, struct get *g, const char *text, const char *remedy) {
    if (names_read(args, text, g->stored) == CLI_STOP) {
        return CLI_STOP;
    }
    return names_check_file(args, g->stored, remedy, &g->name);
}

static int get_check_several(struct cli_args *args, const struct get *g) {
    const char *directory = args->operands[args->operand_count - 1];
    struct stat st;
    if (g->recursive) {
        return cli_refuse(args, "get: -r takes one folder: fetch each separately, or omit -r for files");
    }
    if (stat(directory, &st) != 0 || !S_ISDIR(st.st_mode)) {
        return cli_refuse(args, "get: to fetch several files, end with an existing directory such as '.', not '%s'",
                          directory);
    }
    if (cli_check_options(args, "with several names", cli_given(args, "version range"), 0) == CLI_STOP) {
        return CLI_STOP;
    }
    return names_check_distinct(args);
}

/* Returns the result of shoal_file_next for the first current or kept version below a prefix. */
static int get_probe(struct shoal *shoal, const char *prefix, bool *ret_is_exact) {
    const struct shoal_file *file;
    struct shoal_op *op =
        shoal_list(shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = true, .page_size = 1));
    const int rc = shoal_file_next(op, &file);
    *ret_is_exact = rc == 0 && shoal_compare_names(file->name, prefix) == 0;
    shoal_op_free(op);
    return rc;
}

/* `-r --at` also takes a file, if no folder of that name has any version. */
static bool get_means_file(struct cli_args *args, const struct get *g) {
    const char *name = names_without_scheme(args->operands[0]);
    struct shoal *shoal;
    bool is_file = false, is_marker;
    if (g->options.at_ms == LISTING_NOW || g->options.tree_option || names_is_folder(args->operands[0])) {
        return false;
    }
    if (cli_connect(args, &(const struct cli_connect_params){.quiet = true}, -1, &shoal) != CLI_DONE) {
        return false;
    }
    if (get_probe(shoal, g->stored, &is_marker) == SHOAL_DONE) {
        (void)get_probe(shoal, name, &is_file);
    }
    shoal_close(shoal);
    return is_file;
}

static int get_read_options(struct cli_args *args, struct get *g) {
    if (cli_parse(args, g) == CLI_STOP) {
        return CLI_STOP;
    }
    const bool fetches_part = g->partial || g->resumes;
    if ((g->recursive && fetches_part) || (g->partial && g->resumes)) {
        return cli_refuse(args, "get: -r, --range and --resume cannot be combined");
    }
    if (g->recursive && cli_given(args, "version")) {
        return cli_refuse(args, "get: --version cannot be used with -r; use --at");
    }
    if (cli_given(args, "version") && cli_given(args, "at")) {
        return cli_refuse(args, "get: give either --version or --at");
    }
    if (g->recursive && g->request.raw) {
        return cli_refuse(args, "get: --raw cannot be used with -r");
    }

    if (g->options.json) {
        g->options.tree_option = "json";
    }
    if (tree_options_finish(args, &g->options, g->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_need_operands(args, 1, args->argc, "NAME, or FOLDER with -r") == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count == 2 && args->operands[1][0] == '\0') {
        return cli_refuse(args, "get: the destination is empty: give a path, or omit it");
    }
    if (args->operand_count > 1) {
        local_convert_operand(args, args->operand_count - 1);
    }
    if (args->operand_count > 2) {
        return get_check_several(args, g);
    }
    if (g->recursive) {
        return get_read_tree(args, g);
    }
    return CLI_END;
}

static int get_read_file(struct cli_args *args, struct get *g, const char *text) {
    if (get_read_name(args, g, text, "give -r to fetch everything in it") == CLI_STOP) {
        return CLI_STOP;
    }

    bool has_base = parse_base_name(g->name, &g->base) == 0;
    if (!has_base && args->operand_count == 1) {
        return cli_refuse(args, "get: cannot name a local file after '%s': give FILE", g->name);
    }
    if (!has_base) {
        g->base = "";
    }
    g->path = args->operand_count > 1 ? args->operands[args->operand_count - 1] : g->base;
    return CLI_END;
}

static int get_report(struct get *g, const struct shoal_op *op, int rc) {
    progress_clear(&g->progress);
    if (rc == SHOAL_ERR_CORRUPT && op == g->op) {
        g->output.kept = false;
    }
    if (rc == SHOAL_ERR_CORRUPT && g->resumed_bytes > 0) {
        cli_error("get %s: the digest differs, probably because %s was changed; that file is removed, so retry",
                  g->name, g->output.part);
        return CLI_FAILED;
    }
    if (rc == SHOAL_ERR_ABORTED) {
        return CLI_FAILED;
    }
    if (rc == SHOAL_ERR_NOT_FOUND && g->offers_nearest) {
        return hint_report(g->args, g->name, op, rc);
    }
    return cli_report(op, rc);
}

/* Adds the sizes of some operands, in one round trip. Each get reports its own errors. Returns false in an outage. */
static bool get_add_sizes(const struct get *g, int first, int count, uint64_t *sum_bytes) {
    struct shoal_op *ops[SIZE_LOOKUPS_MAX];
    bool is_available = true;
    for (int i = 0; i < count; i++) {
        ops[i] = shoal_stat(g->shoal, names_without_scheme(g->args->operands[first + i]), NULL);
        shoal_op_set_timeout(ops[i], SIZE_LOOKUP_MS);
    }
    for (int i = 0; i < count; i++) {
        const struct shoal_file *file;
        const int rc = shoal_file_info(ops[i], &file);
        *sum_bytes += rc == 0 ? file->size : 0;
        is_available &= !shoal_status_is_transient(rc);
        shoal_op_free(ops[i]);
    }
    return is_available;
}

/* Looks up the sizes of the later files, once the progress line is about to appear. */
static void get_measure_series(const struct get *g) {
    if (!g->series || g->series->total.files > 0 || !progress_is_due(g->series)) {
        return;
    }
    const int count = g->args->operand_count - 1;
    struct progress_amount total = {.files = (uint64_t)count, .bytes = g->earlier_bytes + g->progress.total.bytes};
    for (int i = g->operand + 1; i < count; i += SIZE_LOOKUPS_MAX) {
        if (!get_add_sizes(g, i, MIN(count - i, SIZE_LOOKUPS_MAX), &total.bytes)) {
            break;
        }
    }
    g->series->total = total;
}

static int get_download(struct get *g) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(g->op, &bytes, &size)) == 0) {
        if (output_write(&g->output, bytes, size) != 0) {
            progress_clear(&g->progress);
            cli_error("%s", g->output.error);
            return CLI_FAILED;
        }
        get_measure_series(g);
        progress_add(&g->progress, size);
        if (interrupt_came(g->interrupt_fd)) {
            return get_report(g, g->op, SHOAL_ERR_ABORTED);
        }
    }
    return get_report(g, g->op, rc);
}

/* Passes the bytes of the partial file to the download, which needs them to verify the digest of the whole file. */
static int get_hash_partial_file(struct get *g) {
    uint8_t *bytes = malloc(UPLOAD_BLOCK);
    int rc = 0;
    CHECK(bytes);
    uint64_t left = g->resumed_bytes;
    ssize_t got = 1;
    while (left > 0) {
        got = read(g->output.fd, bytes, (size_t)MIN(left, UPLOAD_BLOCK));
        if (got <= 0) {
            break;
        }
        if (interrupt_came(g->interrupt_fd)) {
            rc = SHOAL_ERR_ABORTED;
            break;
        }
        rc = shoal_get_have(g->op, bytes, (size_t)got);
        if (rc != 0) {
            break;
        }
        left -= (uint64_t)got;
    }

    free(bytes);
    if (got > 0) {
        return get_report(g, g->op, rc);
    }
    cli_error("%s: %s", g->output.part, got < 0 ? strerror(errno) : "the file was truncated; retry");
    return CLI_FAILED;
}

static void get_give_up(struct get *g) {
    if (g->output.kept) {
        cli_error("get %s: the partial file is kept: continue with 'shoal get --resume'", g->name);
    }
    output_abandon(&g->output);
}

static int get_into_output(struct get *g, const struct shoal_file *stored, struct file_metadata *metadata) {
    uint64_t size = stored->size - g->request.offset;
    if (g->request.length > 0) {
        size = MIN(size, g->request.length);
    }
    g->output.sparse = stored->attributes.mode & METADATA_SPARSE;
    g->output.no_clobber = g->options.plan.no_clobber;
    progress_init(&g->progress, g->name, g->resumed_bytes + size);
    g->progress.enabled &= !g->options.quiet;
    g->progress.done.bytes = g->progress.before.bytes = g->resumed_bytes;
    g->progress.whole = g->series;
    get_measure_series(g);

    int exit_code = get_hash_partial_file(g);
    if (exit_code == CLI_DONE) {
        exit_code = get_download(g);
    }
    if (exit_code != CLI_DONE) {
        get_give_up(g);
        return exit_code;
    }

    g->writes_file = g->output.directory >= 0;
    const bool restores_xattrs = !g->partial && g->writes_file && g->options.policy.xattrs;
    if (restores_xattrs && (metadata->flags & METADATA_MORE_XATTRS)) {
        omissions_warn_of_xattrs(g->name);
    }
    struct metadata_failure failure = {0};
    if (!g->partial) {
        failure = output_restore(&g->output, metadata);
    }
    if (output_commit(&g->output) != 0) {
        cli_error("%s", g->output.error);
        return CLI_FAILED;
    }
    return metadata_report_failure(g->output.path, failure);
}

static bool get_has_sibling(void *ctx, const char *base) {
    const struct get *g = ctx;
    char name[NAMES_TEXT_SIZE];
    const char *slash = strrchr(g->name, '/');
    const int size = snprintf(name, sizeof(name), "%.*s", slash ? (int)(slash + 1 - g->name) : 0, g->name);
    if (!name_escape(base, name + size, sizeof(name) - (size_t)size)) {
        return false;
    }
    return shoal_finish(shoal_stat(g->shoal, name, NULL)) == 0;
}

/* A file that is named after an escaped name gets its original name back. */
static const char *get_local_path(struct get *g, const struct shoal_attributes *stored) {
    const struct output_rivals rivals = {.names = (const char *const *)g->args->operands,
                                         .count = (size_t)MAX(g->args->operand_count - 1, 1),
                                         .own = (size_t)g->operand,
                                         .is_stored = get_has_sibling,
                                         .ctx = g};
    bool is_default = g->path == g->base;
    if (stored->mode & METADATA_ESCAPED) {
        (void)snprintf(g->into, sizeof(g->into), "%s", g->base);
        name_unescape(g->into);
        g->base = g->into;
    }
    g->base = output_choose_name(is_default ? "." : g->path, g->base, &rivals, g->substitute);
    return is_default ? g->base : g->path;
}

static bool get_keeps_local(const struct get *g) {
    return g->replaces && g->options.plan.no_clobber;
}

/* Finds the version to download and its partial file, so that only the missing bytes are requested. */
static int get_find_part(struct get *g, const struct node_guard *guard, struct shoal_version *ret_version) {
    char part[HEX_SIZE(PART_SIZE)];
    const struct shoal_file *stored;
    struct shoal_op *op = shoal_stat(g->shoal, g->name, &g->request.version); /* freed with the handle */
    int rc = shoal_file_info(op, &stored);
    if (rc != 0) {
        return get_report(g, op, rc);
    }
    *ret_version = stored->version;
    hex_encode(stored->version.bytes, PART_SIZE, part);
    const char *path = get_local_path(g, &stored->attributes);
    g->replaces = output_would_replace(path, g->base);
    if (get_keeps_local(g)) {
        return CLI_DONE;
    }
    if (output_resume(&g->output, path, g->base, guard, part, &g->resumed_bytes) != 0) {
        cli_error("%s", g->output.error);
        return CLI_FAILED;
    }

    /* The digest of a composed file cannot verify the partial file. */
    const bool is_unverifiable = stored->composed && (g->request.raw || !stored->has_sse);
    const uint64_t size = g->request.raw ? stored->raw_size : stored->size;
    if (g->resumed_bytes > size || is_unverifiable) {
        if (ftruncate(g->output.fd, 0) != 0) {
            cli_error("%s: %s", g->output.part, strerror(errno));
            return CLI_FAILED;
        }
        g->resumed_bytes = 0;
        g->output.kept = !is_unverifiable;
    }
    g->request.offset = g->resumed_bytes;
    g->request.resume = true;
    return CLI_DONE;
}

static int get_open(struct get *g, const struct node_guard *guard, const struct shoal_file **ret_stored) {
    struct shoal_version version;
    if (g->options.at_ms != LISTING_NOW) {
        TRY(timed_find(g->args, g->shoal, g->name, g->options.at_ms, &g->request.version, NULL));
    }
    if (g->resumes) {
        TRY(get_find_part(g, guard, &version));
    }
    if (get_keeps_local(g)) {
        return CLI_DONE;
    }
    g->request.size = sizeof(g->request);
    g->op = shoal_get(g->shoal, g->name, &g->request);
    int rc = shoal_file_info(g->op, ret_stored);
    if (rc != 0) {
        if (g->resumed_bytes == 0) {
            g->output.kept = false;
        }
        return get_report(g, g->op, rc);
    }
    if (g->resumes && memcmp(&version, &(*ret_stored)->version, sizeof(version)) != 0) {
        cli_error("get %s: the file was replaced just now; retry", g->name);
        g->output.kept = false;
        return CLI_FAILED;
    }
    if (g->resumes) {
        return CLI_DONE;
    }

    const char *path = get_local_path(g, &(*ret_stored)->attributes);
    g->replaces = output_would_replace(path, g->base);
    if (get_keeps_local(g)) {
        return CLI_DONE;
    }
    if (output_open(&g->output, path, g->base, guard) != 0) {
        cli_error("%s", g->output.error);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int get_transfer(struct get *g, const struct cli_args *args) {
    const struct shoal_file *stored = NULL;
    struct file_metadata metadata;
    struct node_guard guard;
    g->args = args;
    node_guard_init(&guard, args->dir);
    g->output.fd = g->output.directory = -1;
    int exit_code = cli_connect(args, NULL, g->interrupt_fd, &g->shoal);
    if (exit_code == CLI_DONE) {
        exit_code = get_open(g, &guard, &stored);
    }
    if (exit_code != CLI_DONE || get_keeps_local(g)) {
        output_abandon(&g->output);
        goto done;
    }

    if (g->replaces) {
        last_copy_check_file(&g->last_copy, args, g->shoal, stored, g->output.path);
    }
    metadata_decode(&stored->attributes, &metadata);
    (void)metadata_restrict(&metadata, false, &g->options.policy);
    exit_code = get_into_output(g, stored, &metadata);
    metadata_release(&metadata);
done:
    cli_disconnect(args, g->shoal);
    return exit_code;
}

static void get_count(const struct get *g, struct receipt *receipt) {
    if (get_keeps_local(g)) {
        receipt->kept++;
    } else if (g->writes_file) {
        receipt->files++;
        receipt->replaced += g->replaces;
    }
}

/* As cp(1), it continues after a file that fails. `common` has the options. */
static int get_files(struct cli_args *args, const struct get *common) {
    const int count = MAX(args->operand_count - 1, 1);
    int exit_code = CLI_DONE;
    struct receipt receipt;
    struct get g = *common;
    struct progress series;
    receipt_init(&receipt, args);
    progress_init(&series, args->operands[args->operand_count - 1], PROGRESS_SIZE_UNKNOWN);
    series.enabled &= count > 1 && !common->options.quiet;
    for (int i = 0; i < count; i++) {
        if (interrupt_came(common->interrupt_fd)) {
            return CLI_FAILED;
        }
        const struct last_copy_check last_copy = g.last_copy;
        g = *common;
        g.last_copy = last_copy;
        g.operand = i;
        g.earlier_bytes = series.done.bytes;
        g.series = series.enabled ? &series : NULL;
        g.progress.whole = g.series;
        g.offers_nearest = exit_code == CLI_DONE;
        int file_exit = CLI_USAGE;
        if (get_read_file(args, &g, args->operands[i]) == CLI_END) {
            file_exit = get_transfer(&g, args);
        }
        progress_finish(&series, (struct progress_amount){1, g.progress.total.bytes});
        if (file_exit == CLI_DONE) {
            get_count(&g, &receipt);
        } else if (exit_code == CLI_DONE) {
            exit_code = file_exit;
        }
    }
    progress_clear(&series);
    receipt_print_fetched(&receipt, args->operand_count > 1 ? args->operands[count] : g.base);
    return exit_code;
}

static int get_tree(struct cli_args *args, struct get *g) {
    const struct tree source = tree_of_folder(args, g->stored), target = tree_of_directory(g->path);
    struct receipt receipt;
    receipt_init(&receipt, args);
    g->options.receipt = &receipt;
    const int exit_code = tree_sync(&g->options, &source, &target, NULL);
    g->options.receipt = NULL;
    receipt_print_fetched(&receipt, g->path);
    return exit_code;
}

static int get_run(struct cli_args *args) {
    struct get g = {0};
    int exit_code;
    tree_options_init(&g.options, args, PLAN_RESTORE);
    if (get_read_options(args, &g) == CLI_STOP) {
        exit_code = args->exit;
    } else if (g.recursive && !get_means_file(args, &g)) {
        exit_code = get_tree(args, &g);
    } else {
        struct interrupt interrupt;
        interrupt_open(&interrupt);
        g.interrupt_fd = interrupt.fd;
        exit_code = get_files(args, &g);
        interrupt_close(&interrupt);
    }
    tree_options_release(&g.options);
    return exit_code;
}

/* Like cat(1), it continues after a file that fails. */
static int cat_run(struct cli_args *args) {
    int exit_code = CLI_DONE;
    uint64_t at_ms = LISTING_NOW;
    if (cli_parse(args, &at_ms) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 1, args->argc, "NAME...") == CLI_STOP) {
        return args->exit;
    }

    for (int i = 0; i < args->operand_count; i++) {
        struct get g = {.base = "", .path = "-", .interrupt_fd = -1, .offers_nearest = exit_code == CLI_DONE};
        g.options.at_ms = at_ms;
        if (get_read_name(args, &g, args->operands[i], "'shoal ls' lists its files") == CLI_STOP) {
            return args->exit;
        }
        int file_exit = get_transfer(&g, args);
        if (exit_code == CLI_DONE) {
            exit_code = file_exit;
        }
    }
    return exit_code;
}

static const struct cli_option cat_options[] = {
    {"at", 0, "TIME", "Print the files as they were at TIME, such as '2026-01-31 14:00' or '2h ago'.",
     .read = listing_read_time},
    {CLI_STALE_OPTION},
    {0}};

const struct cli_command command_cat = {
    .name = "cat",
    .summary = "print stored files",
    .synopsis = "  shoal cat [-d DIR] [--at TIME | --stale] NAME...\n",
    .options = cat_options,
    .description =
        "Writes the files to standard output, in order, and continues after one that fails. The exit status\n"
        "is 0 only if all of them were complete.\n",
    .run = cat_run,
};

static const struct cli_option get_options[] = {
    {"version", 0, "V", "Fetch the kept version V (see 'shoal ls --versions').",
     NAMES_VERSION(struct get, request.version)},
    {"range", 0, "A-B", "Fetch only bytes A to B, counted from 0. 'A-' means to the end.", .read = get_read_range},
    {"resume", 0, NULL, "Keep a partial download in a .shoal-part file, and continue from one.",
     CLI_FLAG(struct get, resumes)},
    {"no-clobber", 0, NULL, "Keep existing local files, and fetch only the others.",
     CLI_FLAG(struct get, options.plan.no_clobber)},
    {"raw", 0, NULL, "Fetch the ciphertext of an object with server-side encryption.",
     CLI_FLAG(struct get, request.raw)},
    {CLI_STALE_OPTION},
    {"recursive", 'r', NULL, "Restore everything in FOLDER into DIRECTORY, and never outside of it.",
     CLI_FLAG(struct get, recursive)},
    {CLI_INCLUDE(tree_common_options, struct get, options)},
    {CLI_INCLUDE(tree_bound_options, struct get, options)},
    {CLI_INCLUDE(tree_local_options, struct get, options)},
    {CLI_INCLUDE(tree_restore_options, struct get, options)},
    {"json", 0, NULL,
     "With -r, print the summary as {fetched, ignored, skipped, failed, size, trashed, trash}. --no-clobber adds "
     "{kept}.",
     CLI_FLAG(struct get, options.json)},
    {0}};

const struct cli_command command_get = {
    .name = "get",
    .summary = "fetch a file or folder from the swarm",
    .synopsis = "  shoal get [-d DIR] [--version V | --at TIME] [--range A-B | --resume] [OPTION...] NAME [FILE|-]\n"
                "  shoal get [-d DIR] [OPTION...] NAME... DIRECTORY\n"
                "  shoal get [-d DIR] [OPTION...] -r FOLDER [DIRECTORY]\n",
    .options = get_options,
    .description =
        "FILE and DIRECTORY default to the last part of NAME or FOLDER. If FILE is a directory, the file is\n"
        "written into it; - is standard output.\n\n"
        "A file appears under its name only when it is complete and its digest is verified. Without -r, a\n"
        "new file gets the stored mode less the umask, a replaced file keeps its mode, owner and ACL, and a\n"
        "symbolic link is fetched as a file that contains its target.\n\n" TREE_TRASH_USAGE
        "\n" TREE_PATTERN_USAGE TREE_IGNORE_USAGE "\n"
        "Examples:\n\n"
        "    shoal get docs/report.pdf copy.pdf\n"
        "    shoal get -r backup/project/ restored\n",
    .run = get_run,
};
