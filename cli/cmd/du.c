/* shoal du: shows the total size of each folder. */
#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "cli/tree/snapshot_listing.h"
#include "cli/tree/stored_sum.h"
#include "crypto/errors.h"

struct sum {
    uint64_t files, bytes, stored_bytes;
};

struct du {
    const char *prefix;
    bool json;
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
    if (du->folder_size > 0 && du->exit_code == CLI_DONE) {
        print_sum(du, du->folder, du->folder_size, &du->current);
    }
    du->folder_size = 0;
    du->current = (struct sum){0};
}

static bool add_file(void *ctx, const struct shoal_file *file) {
    struct du *du = ctx;
    size_t size = names_folder_size(du->prefix, file->name);
    bool is_directory = file->name[strlen(file->name) - 1] == '/';
    if (size != du->folder_size || memcmp(du->folder, file->name, size) != 0) {
        end_folder(du);
        memcpy(du->folder, file->name, size);
        du->folder_size = size;
    }

    du->found = true;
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
    du->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int exit_code = snapshot_list(args, &listing, SNAPSHOT_NOW, NULL);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    end_folder(du);
    if (du->exit_code != CLI_DONE) {
        return du->exit_code;
    }

    /* Without --stored, released scripts expect zeros and status 0. */
    if (du->stored.shoal && !du->found && du->prefix[0] != '\0') {
        return names_report_empty_folder(args, du->prefix);
    }
    if (!du->found) {
        names_explain_empty(args, du->prefix);
    }
    print_sum(du, du->prefix, strlen(du->prefix), &du->all);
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
    if (!is_whole_bucket || cli_given(args, "stored")) {
        return cli_refuse(args, "du: --total takes a whole bucket, and no --stored");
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
        bucket[size] = '/';
        du->list = json_begin_array(stdout, JSON_ONE_PER_LINE);
        print_sum(du, bucket, size + 1, &(const struct sum){.files = totals->files, .bytes = totals->bytes});
        exit_code = finish(du);
    }
    shoal_op_free(op);
    shoal_close(shoal);
    return exit_code;
}

static int du_run(struct cli_args *args) {
    struct du du = {.prefix = ""};
    if (cli_parse(args, &du) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 1) == CLI_STOP) {
        return args->exit;
    }
    if (cli_given(args, "total")) {
        return show_total(args, &du);
    }

    char prefix[NAMES_TEXT_SIZE];
    if (names_find_prefix(args, args->operand_count == 1 ? args->operands[0] : "", prefix) == CLI_STOP) {
        return args->exit;
    }
    du.prefix = prefix;
    if (strcmp(du.prefix, "/") == 0) {
        return cli_refuse(args, "du: use 'shoal bucket ls' for the sizes of all buckets");
    }
    if (cli_given(args, "stored")) {
        TRY(cli_connect(args, NULL, -1, &du.stored.shoal));
    }
    const int exit_code = list_folders(args, &du);
    shoal_close(du.stored.shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"json", 0, NULL, "Print an array of {name, files, size}, with sizes in bytes.", CLI_FLAG(struct du, json)},
    {"stored", 0, NULL,
     "Add a third column, or the field stored_size: the disk space on all nodes together, after compression and "
     "coding. This takes a request per file.",
     CLI_NO_FIELD},
    {"total", 0, NULL,
     "Print only the total of BUCKET, at once. It includes stored directories and the parts of unfinished uploads.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_du = {
    .name = "du",
    .summary = "show the size of stored folders",
    .synopsis = "  shoal du [-d DIR] [--json] [--stored] [PREFIX]\n"
                "  shoal du [-d DIR] [--json] --total [BUCKET]\n",
    .options = options,
    .description = "Prints the total size and the number of files of each folder that starts with PREFIX, and then of\n"
                   "all names that start with PREFIX (see 'shoal ls'). Kept versions are not counted, and replicas\n"
                   "only in the stored size. Content that files share counts for each of them.\n\n"
                   "If no name starts with PREFIX, du prints zeros; with --stored it fails with status 3.\n",
    .run = du_run,
};
