/* shoal du: how much lies below each folder. */
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/format.h"
#include "cli/listing.h"
#include "crypto/check.h"

enum { OPTION_JSON = 256 };

struct sum {
    uint64_t files, bytes;
};

struct du {
    const char *prefix;
    bool json, any;
    char folder[CLIENT_NAME_MAX]; /* which is being added up */
    size_t folder_size;           /* 0: none is */
    struct sum now, all;
};

static void print(struct du *du, const char *name, size_t size, const struct sum *s) {
    char bytes[FORMAT_SIZE_MAX];
    if (du->json) {
        fputs(du->any ? ",\n {" : "[{", stdout);
        format_json_pair(stdout, "name", name, size);
        printf(",\"files\":%llu,\"size\":%llu}", (unsigned long long)s->files, (unsigned long long)s->bytes);
    } else {
        format_size(s->bytes, bytes);
        printf("%10s  %10llu  ", bytes, (unsigned long long)s->files);
        format_name(stdout, name, size);
        putchar('\n');
    }
    du->any = true;
}

static void end_folder(struct du *du) {
    if (du->folder_size > 0) {
        print(du, du->folder, du->folder_size, &du->now);
    }
    du->folder_size = 0;
    du->now = (struct sum){0};
}

static bool add(void *ctx, const struct client_entry *e) {
    struct du *du = ctx;
    size_t size = listing_folder(du->prefix, e->name);
    bool is_directory = e->name.bytes[e->name.size - 1] == '/';
    if (size != du->folder_size || memcmp(du->folder, e->name.bytes, size) != 0) {
        end_folder(du);
        memcpy(du->folder, e->name.bytes, size);
        du->folder_size = size;
    }
    du->now.files += !is_directory;
    du->now.bytes += e->size;
    du->all.files += !is_directory;
    du->all.bytes += e->size;
    return true;
}

static int du_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {"json", no_argument, NULL, OPTION_JSON}, {0}};
    struct cli_args args = {.command = &command_du,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct du du = {.prefix = ""};
    for (int option; (option = cli_next(&args)) != CLI_END; du.json = true) {
        if (option == CLI_STOP) {
            return args.exit;
        }
    }
    if (cli_expect_operands(&args, 0, 1) == CLI_STOP) {
        return args.exit;
    }
    du.prefix = args.operand_count == 1 ? args.operands[0] : "";
    if (strcmp(du.prefix, "/") == 0) {
        (void)cli_refuse(&args, "du: 'shoal bucket ls' tells the sizes of all buckets");
        return args.exit;
    }
    if (strlen(du.prefix) > CLIENT_NAME_MAX) {
        (void)cli_refuse(&args, "du: '%.40s...' is longer than any name", du.prefix);
        return args.exit;
    }
    struct local l;
    int rc = local_open(&l, command_du.name, args.dir, -1);
    rc = rc ? rc : listing_run(&l, &(const struct listing_params){.prefix = du.prefix, .each = add, .ctx = &du});
    int exit_code = rc ? local_complain(&l, rc) : CLI_DONE;
    local_close(&l);
    if (exit_code == CLI_DONE) {
        end_folder(&du);
        print(&du, du.prefix, strlen(du.prefix), &du.all);
        fputs(du.json ? "]\n" : "", stdout);
        exit_code = cli_finish_output();
    }
    return exit_code;
}

const struct cli_command command_du = {
    .name = "du",
    .summary = "tell how much is stored below a name",
    .usage =
        "  shoal du [-d DIR] [--json] [PREFIX]\n\n"
        "  PREFIX          names that begin so, as for 'shoal ls'\n"
        "  --json          an array of {name, files, size}, sizes in bytes\n"
        "  -d, --data DIR  data directory of the node to use\n\n"
        "For each folder the size of all files below it and how many they are; last, of all that begin with PREFIX.\n"
        "Copies are not counted.\n",
    .run = du_run,
};
