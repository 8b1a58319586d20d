/* shoal du: shows the total size of each folder. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/cmd/files/bucket_usage.h"
#include "crypto/check.h"
#include "cli/cmd/files/finding.h"
#include "cli/tree/list/timed_listing.h"
#include "cli/tree/list/stored_sum.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define LOGINS_TEXT_SIZE 16384

struct sum {
    uint64_t files, bytes, stored_bytes;
};

struct du {
    char prefix[NAMES_TEXT_SIZE];
    struct tree_options tree;
    bool json, summarizes;
    struct json_writer list;
    bool found;               /* a name starts with the prefix */
    struct stored_sum stored; /* it has a handle only with --stored */
    int exit_code;
    char folder[SHOAL_NAME_MAX]; /* the folder that is being summed */
    size_t folder_size;          /* 0: none */
    struct sum current, all;
};

static void print_sum(struct du *du, const char *name, size_t size, const struct sum *sum) {
    char bytes[FORMAT_SIZE_MAX];
    if (du->json) {
        JSON_PUT_OBJECT(&du->list, NULL, json_sized_text("name", name, size), json_uint("files", sum->files),
                        json_uint("size", sum->bytes),
                        json_if(du->stored.shoal != NULL, json_uint("stored_size", sum->stored_bytes)));
    } else {
        format_size(sum->bytes, bytes);
        printf("%10s  %10llu  ", bytes, (unsigned long long)sum->files);
        if (du->stored.shoal) {
            format_size(sum->stored_bytes, bytes);
            printf("%10s  ", bytes);
        }
        format_name(stdout, name, size);
        putchar('\n');
    }
}

static int finish(struct du *du) {
    if (du->json) {
        json_end(&du->list);
    }
    return cli_finish_output();
}

static void end_folder(struct du *du) {
    if (du->exit_code == CLI_DONE) {
        du->exit_code = stored_sum_take(&du->stored, &du->current.stored_bytes);
    }
    du->all.stored_bytes += du->current.stored_bytes;
    if (du->folder_size > 0 && !du->summarizes && du->exit_code == CLI_DONE) {
        print_sum(du, du->folder, du->folder_size, &du->current);
    }
    du->folder_size = 0;
    du->current = (struct sum){0};
}

static bool add_file(void *ctx, const struct shoal_file *file) {
    struct du *du = ctx;
    du->found = true;
    if (!finding_takes(&du->tree.filter, du->prefix, file)) {
        return true;
    }

    size_t size = names_folder_size(du->prefix, file->name);
    bool is_directory = file->name[strlen(file->name) - 1] == '/';
    if (size != du->folder_size || memcmp(du->folder, file->name, size) != 0) {
        end_folder(du);
        memcpy(du->folder, file->name, size);
        du->folder_size = size;
    }

    if (!is_directory) {
        du->current.files++;
        du->all.files++;
    }
    du->current.bytes += file->size;
    du->all.bytes += file->size;
    if (du->stored.shoal && du->exit_code == CLI_DONE) {
        du->exit_code = stored_sum_add(&du->stored, file);
    }
    return du->exit_code == CLI_DONE;
}

static int list_folders(const struct cli_args *args, struct du *du) {
    const struct listing_params listing = {.prefix = du->prefix, .each = add_file, .ctx = du};
    du->found = false;
    du->all = (struct sum){0};
    int exit_code = finding_list(args, &listing, LISTING_NOW);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    end_folder(du);
    if (du->exit_code != CLI_DONE) {
        return du->exit_code;
    }

    /* Without --stored, an empty folder has zeros and status 0. */
    if (du->stored.shoal && !du->found && du->prefix[0] != '\0') {
        return names_report_empty_folder(args, du->prefix);
    }
    if (!du->found) {
        names_explain_empty(args, du->prefix);
    }
    print_sum(du, du->prefix, strlen(du->prefix), &du->all);
    return CLI_DONE;
}

static int print_total(struct du *du, struct shoal *shoal, struct shoal_bucket bucket) {
    TRY(bucket_usage_complete(shoal, &bucket));
    (void)snprintf(du->prefix, sizeof(du->prefix), "%s/", bucket.name);
    du->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    print_sum(du, du->prefix, strlen(du->prefix), &(const struct sum){.files = bucket.files, .bytes = bucket.bytes});
    return finish(du);
}

/* A bucket counts its names and bytes, but not by folder. */
static int show_total(struct cli_args *args, struct du *du) {
    char bucket[NAMES_TEXT_SIZE];
    const struct shoal_bucket *totals;
    struct shoal *shoal = NULL;
    if (names_read(args, args->operand_count == 1 ? args->operands[0] : "default", bucket) == CLI_STOP) {
        return args->exit;
    }
    const size_t size = strcspn(bucket, "/");
    const bool is_whole_bucket = size > 0 && size <= SHOAL_BUCKET_MAX && strlen(bucket) <= size + 1;
    if (!is_whole_bucket || args->operand_count > 1 ||
        cli_given_except(args, "total json summarize human-readable recursive")) {
        return cli_refuse(args, "du: --total takes a whole bucket, and no --stored or filter");
    }

    int exit_code = cli_connect(args, NULL, -1, &shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    bucket[size] = '\0';
    struct shoal_op *op = shoal_bucket_list(shoal, bucket);
    const int rc = shoal_bucket_next(op, &totals);
    exit_code = cli_report(op, rc);
    if (rc == 0) {
        exit_code = print_total(du, shoal, *totals);
    }
    shoal_op_free(op);
    shoal_close(shoal);
    return exit_code;
}

/* A single total would hide that the prefix "a/b" also covers "a/b2/". */
static void prefer_folder(const struct cli_args *args, char prefix[NAMES_TEXT_SIZE]) {
    char folder[NAMES_TEXT_SIZE];
    if (prefix[0] == '\0' || names_is_folder(prefix)) {
        return;
    }
    const int size = snprintf(folder, sizeof(folder), "%s%s/", strchr(prefix, '/') ? "" : "default/", prefix);
    if ((size_t)size < sizeof(folder) && names_exist(args, folder)) {
        memcpy(prefix, folder, (size_t)size + 1);
    }
}

static int du_operand(struct cli_args *args, struct du *du, int operand) {
    if (finding_read_prefix(args, &du->tree.filter, operand, du->prefix) == CLI_STOP) {
        return CLI_STOP;
    }
    if (strcmp(du->prefix, "/") == 0) {
        return cli_refuse(args, "du: use 'shoal bucket ls' for the sizes of all buckets");
    }
    if (du->summarizes) {
        prefer_folder(args, du->prefix);
    }
    if (cli_given(args, "stored") && !du->stored.shoal) {
        TRY(cli_connect(args, NULL, -1, &du->stored.shoal));
    }
    return list_folders(args, du);
}

static bool has_login(const char *name) {
    char names[LOGINS_TEXT_SIZE] = "", *rest = names;
    (void)shoal_login_names(names, sizeof(names));
    for (const char *login; (login = strsep(&rest, ", ")) != NULL;) {
        if (strcmp(login, name) == 0) {
            return true;
        }
    }
    return false;
}

/* -s selects a login, as in every command. It has the meaning of du(1) only if its value cannot be meant as one. */
static bool means_summarize(const char *word, const char *next) {
    if (strcmp(word, "-sh") == 0) {
        return !has_login("h");
    }
    return strcmp(word, "-s") == 0 && strchr(next, '/');
}

static void du_rename_s(struct cli_args *args) {
    (void)snprintf(args->respelled, sizeof(args->respelled), "--summarize");
    for (int i = 1; i < args->argc && strcmp(args->argv[i], "--") != 0; i++) {
        if (means_summarize(args->argv[i], i + 1 < args->argc ? args->argv[i + 1] : "")) {
            args->argv[i] = args->respelled;
        }
    }
}

static int du_execute(struct cli_args *args, struct du *du) {
    if (cli_parse(args, du) == CLI_STOP) {
        if (args->exit == CLI_DONE && args->argc > 2) {
            cli_note("-h prints this help; sizes always have units, so use 'shoal du [-sh] FOLDER/'");
        }
        return CLI_STOP;
    }
    if (tree_options_finish_filter(args, &du->tree, true) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->swarm && !has_login(args->swarm)) {
        cli_note("-s selects a login; for only the total, use 'shoal du -sh FOLDER/'");
    }
    if (cli_given(args, "total")) {
        return show_total(args, du);
    }

    du->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    for (int i = 0; i < MAX(args->operand_count, 1); i++) {
        TRY(du_operand(args, du, i));
    }
    TRY(finish(du));
    if (args->operand_count == 0 && du->found) {
        names_note_other_buckets(args);
    }
    return CLI_DONE;
}

/* In du(1), -d takes a depth. */
static void explain_depth(const struct cli_args *args) {
    const bool is_number = args->dir_given && args->dir[strspn(args->dir, "0123456789")] == '\0';
    if (is_number && access(args->dir, F_OK) != 0) {
        cli_error("du: -d selects a data directory, not a depth; omit it to see one level, or use --summarize");
    }
}

static int du_run(struct cli_args *args) {
    struct du du = {0};
    tree_options_init(&du.tree, args, PLAN_COPY);
    const int exit_code = du_execute(args, &du);
    if (exit_code != CLI_DONE) {
        explain_depth(args);
    }
    shoal_close(du.stored.shoal);
    tree_options_release(&du.tree);
    return exit_code;
}

static const struct cli_option options[] = {
    {"json", 0, NULL, "Print an array of {name, files, size}, with sizes in bytes.", CLI_FLAG(struct du, json)},
    {"stored", 0, NULL,
     "Add a third column, or the field stored_size: the disk space on all nodes together, after compression and "
     "coding. This takes a request per file.",
     CLI_NO_FIELD},
    {"total", 0, NULL,
     "Print only the total of BUCKET, at once. It includes stored directories and the parts of unfinished uploads. A "
     "login with prefixes lists and counts its own names.",
     CLI_NO_FIELD},
    {"summarize", 0, NULL, "Print only the total of each folder or PREFIX. -sh is the same.",
     CLI_FLAG(struct du, summarizes)},
    {"human-readable", 'H', NULL, "Print sizes with units. This is the default.", CLI_NO_FIELD},
    {"recursive", 'r', NULL, "Count the files in all subfolders. This is the default.", CLI_NO_FIELD},
    {CLI_INCLUDE(tree_pattern_options, struct du, tree)},
    {CLI_INCLUDE(tree_bound_options, struct du, tree)},
    {0}};

const struct cli_command command_du = {
    .name = "du",
    .summary = "show the size of stored folders",
    .synopsis = "  shoal du [-d DIR] [--json] [--stored] [-sh] [FILTER...] [PREFIX...]\n"
                "  shoal du [-d DIR] [--json] --total [BUCKET]\n",
    .options = options,
    .description =
        "Prints the total size and the number of files of each folder that starts with PREFIX, and then of\n"
        "all names that start with PREFIX (see 'shoal ls'). Kept versions are not counted, and replicas\n"
        "only in the stored size. Content that files share counts for each of them.\n\n"
        "If no name starts with PREFIX, du prints zeros; with --stored it fails with status 3.\n\n" FINDING_USAGE,
    .respell = du_rename_s,
    .run = du_run,
};
