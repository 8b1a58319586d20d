/* shoal compose: concatenates stored files. The node does this without copying data. */
#include <stdlib.h>

#include "cli/term/command.h"
#include "cli/term/meta_args.h"
#include "cli/term/name_args.h"
#include "crypto/check.h"
#include "cli/term/connect.h"

enum { OPTION_IF_ABSENT = 256, OPTION_META };

static int compose_read(struct cli_args *args, struct metadata *meta, const char **ret_name,
                        struct shoal_change_options *o) {
    const char *part;
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP || (option == OPTION_META && meta_add(args, meta, optarg) == CLI_STOP)) {
            return CLI_STOP;
        }
        o->if_absent |= option == OPTION_IF_ABSENT;
    }
    if (cli_expect_operands(args, 2, args->argc) == CLI_STOP ||
        names_check_file(args, args->operands[0], "give the whole name of the new file", ret_name) == CLI_STOP) {
        return CLI_STOP;
    }
    for (int i = 1; i < args->operand_count; i++) {
        char stored[NAMES_TEXT_SIZE];
        if (names_read(args, args->operands[i], stored) == CLI_STOP ||
            names_check_file(args, stored, "name each part", &part) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    names_warn_of_dots(args->operands[0]);
    return meta_attach(args, meta, &o->attributes);
}

static int compose_parts(struct cli_args *args, const char *name, const struct shoal_change_options *o) {
    size_t count = (size_t)args->operand_count - 1;
    char(*stored)[NAMES_TEXT_SIZE] = calloc(count, sizeof(*stored));
    const char **parts = (const char **)calloc(count, sizeof(*parts));
    struct shoal *s;
    CHECK(stored && parts);
    for (size_t i = 0; i < count; i++) {
        CHECK(names_read_stored(args, args->operands[i + 1], stored[i], &parts[i]) == CLI_END);
    }
    int exit_code = cli_connect(args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : cli_finish(shoal_compose(s, name, parts, count, o));
    shoal_close(s);
    free((void *)parts);
    free(stored);
    return exit_code;
}

static int compose_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"meta", required_argument, NULL, OPTION_META},
                                            {0}};
    struct cli_args args = {.command = &command_compose,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct shoal_change_options o = {.size = sizeof(o)};
    struct metadata meta = {0};
    const char *name = NULL;
    int exit_code = compose_read(&args, &meta, &name, &o) == CLI_STOP ? args.exit : compose_parts(&args, name, &o);
    meta_release(&meta);
    return exit_code;
}

const struct cli_command command_compose = {
    .name = "compose",
    .summary = "concatenate stored files into one",
    .usage = "  shoal compose [-d DIR] [--if-absent] [--meta KEY=VALUE]... NEW PART...\n"
             "\n"
             "  --if-absent           Fail with status 4 if NEW exists.\n"
             "  --meta KEY=VALUE      Attach metadata to NEW, as 'shoal put' does.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "NEW consists of the stored files PART, in order; at most 10000 of them. To append to a file, give\n"
             "it as NEW and as the first PART. No data is copied, and later changes to a PART do not affect NEW.\n"
             "A coded PART is decoded first if NEW is in a replicated bucket.\n"
             "\n"
             "Nodes verify a composed file on every read. Unless each PART but the last is a whole number of MiB,\n"
             "its digest differs from the one that 'shoal digest' prints for the same content. Then\n"
             "'sync --checksum' treats it as changed, and 'get --resume' starts from the beginning.\n",
    .run = compose_run,
};
