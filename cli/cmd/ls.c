/* shoal ls: lists names in order, one page at a time. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "cli/tree/list/file_json.h"
#include "cli/cmd/files/finding.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define CLUSTER_MAX 8 /* bytes of short options in one argument */
#define FIRST_CAPACITY 64

enum ls_order { LS_BY_NAME, LS_BY_TIME, LS_BY_SIZE };

/* A file that waits to be sorted. Of its pointers, only the name is valid. */
struct ls_row {
    uint64_t rank; /* the highest comes first */
    size_t position;
    struct shoal_file file;
    char name[];
};

struct ls {
    bool has_gaps;
    bool details, digest, json, versions, human, reverse;
    uint64_t found;              /* the entries of this operand, before the filters */
    char first[NAMES_TEXT_SIZE]; /* the name of the first one */
    enum ls_order order;
    struct ls_row **rows;
    size_t row_count, row_capacity;
    struct tree_options tree;
    char prefix[NAMES_TEXT_SIZE];
    uint64_t at_ms;
    struct json_writer list;
    struct listing_params listing;
};

/* A folder entry has only a name. */
static bool is_folder(const struct ls *ls, const struct shoal_file *file) {
    return ls->listing.options.folders && file->name[strlen(file->name) - 1] == '/';
}

static const char *version_label(const struct shoal_file *file) {
    if (file->is_marker) {
        return "mark";
    }
    return file->is_old ? "kept" : "    ";
}

static void ls_print_text(const struct ls *ls, const struct shoal_file *file) {
    char version[HEX_SIZE(VERSION_SIZE)], digest[HEX_SIZE(DIGEST_SIZE)], modified[FORMAT_TIME_MAX] = "", size[24] = "";
    if (!is_folder(ls, file)) {
        format_time(file->modified_ms, modified);
        (void)snprintf(size, sizeof(size), "%llu", (unsigned long long)file->size);
    }
    if (!is_folder(ls, file) && ls->human) {
        format_size(file->size, size);
    }

    hex_encode(file->digest.bytes, sizeof(file->digest.bytes), digest);
    if (ls->details) {
        printf("%14s  %-20s  ", size, modified);
    }
    if (ls->digest) {
        printf("%*s  ", (int)sizeof(digest) - 1, is_folder(ls, file) ? "" : digest);
    }
    if (ls->versions) {
        hex_encode(file->version.bytes, sizeof(file->version.bytes), version);
        printf("%s  %s  ", version, version_label(file));
    }
    format_name(stdout, file->name, strlen(file->name));
    putchar('\n');
}

static void ls_print(struct ls *ls, const struct shoal_file *file) {
    if (ls->json) {
        json_open_object(&ls->list, NULL);
        file_json_entry(&ls->list, file, is_folder(ls, file), ls->versions);
        json_close(&ls->list);
    } else {
        ls_print_text(ls, file);
    }
}

static void ls_add_row(struct ls *ls, const struct shoal_file *file) {
    const uint64_t ranks[] = {[LS_BY_NAME] = 0, [LS_BY_TIME] = file->modified_ms, [LS_BY_SIZE] = file->size};
    const size_t size = strlen(file->name) + 1;
    if (ls->row_count == ls->row_capacity) {
        ls->row_capacity = 2 * ls->row_capacity + FIRST_CAPACITY;
        ls->rows = reallocarray(ls->rows, ls->row_capacity, sizeof(struct ls_row *));
    }
    struct ls_row *row = malloc(sizeof(*row) + size);
    CHECK(ls->rows && row);
    *row =
        (struct ls_row){.rank = is_folder(ls, file) ? 0 : ranks[ls->order], .position = ls->row_count, .file = *file};
    row->file.name = memcpy(row->name, file->name, size);
    ls->rows[ls->row_count++] = row;
}

static int compare_rows(const void *left, const void *right) {
    const struct ls_row *a = *(struct ls_row *const *)left, *b = *(struct ls_row *const *)right;
    if (a->rank != b->rank) {
        return a->rank > b->rank ? -1 : 1;
    }
    return (a->position > b->position) - (a->position < b->position);
}

static void ls_print_rows(struct ls *ls) {
    if (ls->row_count > 0) {
        qsort(ls->rows, ls->row_count, sizeof(struct ls_row *), compare_rows);
    }
    for (size_t i = 0; i < ls->row_count; i++) {
        ls_print(ls, &ls->rows[ls->reverse ? ls->row_count - 1 - i : i]->file);
    }
}

static bool ls_each(void *ctx, const struct shoal_file *file) {
    struct ls *ls = ctx;
    CHECK(file->name[0] != '\0');
    if (ls->found++ == 0) {
        (void)snprintf(ls->first, sizeof(ls->first), "%s", file->name);
    }
    if (!finding_takes(&ls->tree.filter, ls->listing.prefix, file)) {
        return true;
    }
    if (ls->order == LS_BY_NAME && !ls->reverse) {
        ls_print(ls, file);
    } else {
        ls_add_row(ls, file);
    }
    return true;
}

static int ls_buckets(struct ls *ls, const struct cli_args *args) {
    char name[SHOAL_BUCKET_MAX + 2];
    const struct shoal_bucket *bucket;
    struct shoal *shoal;
    int rc;
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct shoal_op *op = shoal_bucket_list(shoal, NULL);
    while ((rc = shoal_bucket_next(op, &bucket)) == 0) {
        (void)snprintf(name, sizeof(name), "%s/", bucket->name);
        (void)ls_each(ls, &(const struct shoal_file){.name = name});
    }
    const int exit_code = cli_report(op, rc);
    cli_disconnect(args, shoal);
    return exit_code;
}

static int ls_operand(struct ls *ls, struct cli_args *args, int operand) {
    if (finding_read_prefix(args, &ls->tree.filter, operand, ls->prefix) == CLI_STOP) {
        return CLI_STOP;
    }
    if (strcmp(ls->prefix, "/") == 0) {
        if (ls->versions || ls->at_ms != LISTING_NOW) {
            return cli_refuse(args, "ls: --versions and --at need a bucket: give BUCKET/");
        }
        if (cli_given(args, "recursive")) {
            cli_note("/ lists only the buckets, also with -r; for their files, use 'shoal ls -r BUCKET/...'");
        }
        ls->listing.options.folders = true;
        return ls_buckets(ls, args);
    }

    ls->found = 0;
    ls->listing.options.folders = !cli_given(args, "recursive versions") && filter_is_empty(&ls->tree.filter);
    TRY(finding_list(args, &ls->listing, ls->at_ms));
    if (ls->found == 0 && ls->at_ms == LISTING_NOW) {
        names_explain_empty(args, ls->prefix);
    }
    if (ls->found == 1 && ls->listing.options.folders) {
        names_note_sole_entry(args, ls->prefix, ls->first);
    }
    return CLI_DONE;
}

static bool is_cluster(const char *argument, char letter) {
    size_t size = strlen(argument);
    return argument[0] == '-' && size < CLUSTER_MAX && strspn(argument + 1, "aAFp1lrRtSh") == size - 1 &&
           strchr(argument, letter);
}

/* -h alone prints help, as in every command. Beside -l it means what it means to ls(1), and is passed on as -H. */
static void ls_rename_h(struct cli_args *args) {
    char **argv = args->argv, *cluster = args->respelled;
    int with_h = 0;
    bool has_l = false;
    for (int i = 1; i < args->argc && strcmp(argv[i], "--") != 0; i++) {
        if (is_cluster(argv[i], 'l')) {
            has_l = true;
        }
        if (is_cluster(argv[i], 'h')) {
            with_h = i;
        }
    }
    if (has_l && with_h > 0) {
        (void)snprintf(cluster, CLI_RESPELLED_SIZE, "%s", argv[with_h]);
        *strchr(cluster, 'h') = 'H';
        argv[with_h] = cluster;
    }
}

/* In ls(1), the r of -ltr reverses the order. */
static void ls_explain_r(const struct ls *ls, const struct cli_args *args) {
    for (int i = 1; i < args->argc && ls->order != LS_BY_NAME && !ls->reverse; i++) {
        if (is_cluster(args->argv[i], 'r')) {
            cli_note("-r lists recursively, like -R; --reverse reverses the order");
            return;
        }
    }
}

static int ls_execute(struct ls *ls, struct cli_args *args) {
    if (cli_parse(args, ls) == CLI_STOP) {
        return CLI_STOP;
    }
    if (tree_options_finish_filter(args, &ls->tree, true) == CLI_STOP) {
        return CLI_STOP;
    }
    if (ls->versions && ls->at_ms != LISTING_NOW) {
        return cli_refuse(args, "ls: --at cannot be used with --versions");
    }

    ls->details |= ls->human;
    ls->listing.options.old_versions = ls->versions;
    ls->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    for (int i = 0; i < MAX(args->operand_count, 1); i++) {
        TRY(ls_operand(ls, args, i));
    }
    ls_print_rows(ls);
    if (ls->json) {
        json_end(&ls->list);
    }
    ls_explain_r(ls, args);
    if (args->operand_count == 0 && ls->found > 0) {
        names_note_other_buckets(args);
    }
    TRY(cli_finish_output());
    return ls->has_gaps ? CLI_FAILED : CLI_DONE;
}

static int ls_run(struct cli_args *args) {
    struct ls ls = {.at_ms = LISTING_NOW,
                    .listing = {.prefix = ls.prefix, .each = ls_each, .ctx = &ls, .ret_has_gaps = &ls.has_gaps}};
    tree_options_init(&ls.tree, args, PLAN_COPY);
    const int exit_code = ls_execute(&ls, args);
    for (size_t i = 0; i < ls.row_count; i++) {
        free(ls.rows[i]);
    }
    free(ls.rows);
    tree_options_release(&ls.tree);
    return exit_code;
}

static const struct cli_option options[] = {
    {"recursive", 'r', NULL, "List all names. By default, each folder is one line.", CLI_NO_FIELD},
    {"long", 'l', NULL, "Print the size in bytes and the time of storing.", CLI_FLAG(struct ls, details)},
    {"human-readable", 'H', NULL, "Like -l, with sizes such as 1.5 GiB. -lh is the same.", CLI_FLAG(struct ls, human)},
    {"by-time", 't', NULL, "Sort by the time of storing, newest first.", CLI_CONSTANT(struct ls, order, LS_BY_TIME)},
    {"by-size", 'S', NULL, "Sort by size, largest first.", CLI_CONSTANT(struct ls, order, LS_BY_SIZE)},
    {"reverse", 0, NULL, "Reverse the order.", CLI_FLAG(struct ls, reverse)},
    {"digest", 0, NULL, "Print the digest of the content, as 'shoal digest' does.", CLI_FLAG(struct ls, digest)},
    {"versions", 0, NULL,
     "Print versions, and also list the kept ones of replaced or removed files. 'mark' is a delete marker of a "
     "bucket with versioning.",
     CLI_FLAG(struct ls, versions)},
    {"at", 0, "TIME",
     "List the files as they were at TIME, from kept versions: 2026-01-31, '2026-01-31 14:00' (local time), "
     "2026-01-31T13:00:00Z or '2h ago'.",
     CLI_FIELD(listing_read_time, uint64_t, struct ls, at_ms)},
    {CLI_INCLUDE(tree_pattern_options, struct ls, tree)},
    {CLI_INCLUDE(tree_bound_options, struct ls, tree)},
    {CLI_STALE_OPTION},
    {"json", 0, NULL,
     "Print an array of {name, size, modified, version, digest}. A folder has only {name}. --versions adds {kept}, "
     "and {marker} to a delete marker. A file with server-side encryption adds {sse}.",
     CLI_FLAG(struct ls, json)},
    {0}};

const struct cli_command command_ls = {
    .name = "ls",
    .summary = "list stored files",
    .synopsis = "  shoal ls [-d DIR] [-r] [-l | -lh] [-t | -S] [--versions | --at TIME] [OPTION...] [PREFIX...]\n",
    .options = options,
    .description =
        "Lists the names that start with PREFIX, in order. BUCKET/ lists a bucket, and / lists the buckets.\n"
        "A PREFIX without a slash lists matching names in bucket default or, if there are none, the bucket\n"
        "of that name. On a terminal and in JSON, invisible characters are printed as \\uXXXX.\n\n" FINDING_USAGE
        "\nExamples:\n\n"
        "    shoal ls /\n"
        "    shoal ls -lh docs/\n"
        "    shoal ls -lt --only '*.pdf' --max-age 7d docs/\n",
    .respell = ls_rename_h,
    .run = ls_run,
};
