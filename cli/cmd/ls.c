/* shoal ls: lists names in order, one page at a time. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "cli/tree/file_json.h"
#include "cli/tree/snapshot_listing.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define CLUSTER_MAX 8 /* bytes of short options in one argument */

struct ls {
    bool details, digest, json, versions, human, found;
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

static bool ls_each(void *ctx, const struct shoal_file *file) {
    struct ls *ls = ctx;
    CHECK(file->name[0] != '\0');
    ls->found = true;
    if (ls->json) {
        file_json_entry(&ls->list, file, is_folder(ls, file), ls->versions);
    } else {
        ls_print_text(ls, file);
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

static int ls_list(struct ls *ls, const struct cli_args *args) {
    ls->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    if (strcmp(ls->listing.prefix, "/") == 0) {
        TRY(ls_buckets(ls, args));
    } else {
        TRY(snapshot_list(args, &ls->listing, ls->at_ms, NULL));
    }
    if (!ls->found && ls->at_ms == SNAPSHOT_NOW && strcmp(ls->listing.prefix, "/") != 0) {
        names_explain_empty(args, ls->listing.prefix);
    }
    if (ls->json) {
        json_end(&ls->list);
    }
    return cli_finish_output();
}

static bool is_cluster(const char *argument, char letter) {
    size_t size = strlen(argument);
    return argument[0] == '-' && size < CLUSTER_MAX && strspn(argument + 1, "lrh") == size - 1 &&
           strchr(argument, letter);
}

/* -h alone prints help, as in every command. Beside -l it means what it means to ls(1), and is passed on as -H. */
static void ls_rename_h(int argc, char **argv, char cluster[CLUSTER_MAX]) {
    int with_h = 0;
    bool has_l = false;
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (is_cluster(argv[i], 'l')) {
            has_l = true;
        }
        if (is_cluster(argv[i], 'h')) {
            with_h = i;
        }
    }
    if (has_l && with_h > 0) {
        (void)snprintf(cluster, CLUSTER_MAX, "%s", argv[with_h]);
        *strchr(cluster, 'h') = 'H';
        argv[with_h] = cluster;
    }
}

static int ls_run(struct cli_args *args) {
    char cluster[CLUSTER_MAX], prefix[NAMES_TEXT_SIZE];
    struct ls ls = {.at_ms = SNAPSHOT_NOW, .listing = {.prefix = "", .each = ls_each, .ctx = &ls}};
    ls_rename_h(args->argc, args->argv, cluster);
    if (cli_parse(args, &ls) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 1) == CLI_STOP) {
        return args->exit;
    }
    if (names_find_prefix(args, args->operand_count == 1 ? args->operands[0] : "", prefix) == CLI_STOP) {
        return args->exit;
    }

    ls.listing.prefix = prefix;
    bool buckets = strcmp(prefix, "/") == 0;
    bool has_time = ls.at_ms != SNAPSHOT_NOW;
    if (ls.human) {
        ls.details = true;
    }

    ls.listing.options.folders = buckets || !cli_given(args, "recursive versions");
    if (buckets && (ls.versions || has_time)) {
        return cli_refuse(args, "ls: --versions and --at need a bucket: give BUCKET/");
    }
    if (ls.versions && has_time) {
        return cli_refuse(args, "ls: --at cannot be used with --versions");
    }
    ls.listing.options.old_versions = ls.versions;
    return ls_list(&ls, args);
}

static const struct cli_option options[] = {
    {"recursive", 'r', NULL, "List all names. By default, each folder is one line.", CLI_NO_FIELD},
    {"long", 'l', NULL, "Print the size in bytes and the time of storing.", CLI_FLAG(struct ls, details)},
    {"human-readable", 'H', NULL, "Like -l, with sizes such as 1.5 GiB. -lh is the same.", CLI_FLAG(struct ls, human)},
    {"digest", 0, NULL, "Print the digest of the content, as 'shoal digest' does.", CLI_FLAG(struct ls, digest)},
    {"versions", 0, NULL,
     "Print versions, and also list the kept ones of replaced or removed files. 'mark' is a delete marker of a "
     "bucket with versioning.",
     CLI_FLAG(struct ls, versions)},
    {"at", 0, "TIME",
     "List the files as they were at TIME, from kept versions: 2026-01-31, '2026-01-31 14:00' (local time), "
     "2026-01-31T13:00:00Z or '2h ago'.",
     CLI_FIELD(snapshot_read_time, uint64_t, struct ls, at_ms)},
    {CLI_STALE_OPTION},
    {"json", 0, NULL,
     "Print an array of {name, size, modified, version, digest}. A folder has only {name}. --versions adds {kept}, "
     "and {marker} to a delete marker. A file with server-side encryption adds {sse}.",
     CLI_FLAG(struct ls, json)},
    {0}};

const struct cli_command command_ls = {
    .name = "ls",
    .summary = "list stored files",
    .synopsis = "  shoal ls [-d DIR] [-r] [-l | -lh] [--digest] [--versions | --at TIME] [--json] [PREFIX]\n",
    .options = options,
    .description =
        "Lists the names that start with PREFIX, in order. BUCKET/ lists a bucket, and / lists the buckets.\n"
        "A PREFIX without a slash lists matching names in bucket default or, if there are none, the bucket\n"
        "of that name. On a terminal and in JSON, invisible characters are printed as \\uXXXX.\n\n"
        "Examples:\n\n"
        "    shoal ls /\n"
        "    shoal ls -lh docs/\n",
    .run = ls_run,
};
