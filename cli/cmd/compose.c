/* shoal compose: concatenates stored files. The node does this without copying data. */
#include <stdlib.h>

#include "cli/term/meta_args.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "cli/term/connect.h"

struct compose {
    struct shoal_change_options change;
    struct metadata meta;
};

static int compose_read(struct cli_args *args, struct compose *c, const char **ret_name) {
    const char *part;
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_need_operands(args, 2, args->argc, "NEW PART...") == CLI_STOP) {
        return CLI_STOP;
    }
    if (names_check_destination(args, args->operands[0]) == CLI_STOP) {
        return CLI_STOP;
    }
    if (names_check_file(args, args->operands[0], "give the whole name of the new file", ret_name) == CLI_STOP) {
        return CLI_STOP;
    }

    for (int i = 1; i < args->operand_count; i++) {
        char stored[NAMES_TEXT_SIZE];
        if (names_read(args, args->operands[i], stored) == CLI_STOP) {
            return CLI_STOP;
        }
        if (names_check_file(args, stored, "name each part", &part) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    names_warn_of_dots(args->operands[0]);
    return meta_attach(args, &c->meta, &c->change.attributes);
}

static int compose_parts(struct cli_args *args, const char *name, const struct shoal_change_options *options) {
    size_t count = (size_t)args->operand_count - 1;
    char(*stored)[NAMES_TEXT_SIZE] = calloc(count, sizeof(*stored));
    const char **parts = (const char **)calloc(count, sizeof(*parts));
    struct shoal *shoal;
    CHECK(stored && parts);
    for (size_t i = 0; i < count; i++) {
        CHECK(names_read_stored(args, args->operands[i + 1], stored[i], &parts[i]) == CLI_END);
    }
    int exit_code = cli_connect(args, NULL, -1, &shoal);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    exit_code = cli_finish(shoal_compose(shoal, name, parts, count, options));
    if (exit_code != CLI_DONE) {
        goto done;
    }
    names_warn_of_bucket(shoal, name);
done:
    shoal_close(shoal);
    free((void *)parts);
    free(stored);
    return exit_code;
}

static int compose_run(struct cli_args *args) {
    struct compose c = {.change.size = sizeof(c.change)};
    const char *name = NULL;
    int exit_code;
    if (compose_read(args, &c, &name) == CLI_STOP) {
        exit_code = args->exit;
    } else {
        exit_code = compose_parts(args, name, &c.change);
    }
    meta_release(&c.meta);
    return exit_code;
}

static const struct cli_option options[] = {
    {"if-absent", 0, NULL, "Fail with status 4 if NEW exists.", CLI_FLAG(struct compose, change.if_absent)},
    {"meta", 0, "KEY=VALUE", "Attach metadata to NEW, as 'shoal put' does.",
     CLI_FIELD(meta_read, struct metadata, struct compose, meta)},
    {0}};

const struct cli_command command_compose = {
    .name = "compose",
    .summary = "concatenate stored files into one",
    .synopsis = "  shoal compose [-d DIR] [--if-absent] [--meta KEY=VALUE]... NEW PART...\n",
    .options = options,
    .description =
        "NEW consists of the stored files PART, in order; at most 10000 of them. To append to a file, give\n"
        "it as NEW and as the first PART. No data is copied, and later changes to a PART do not affect NEW.\n"
        "A coded PART is decoded first if NEW is in a replicated bucket.\n\n"
        "Nodes verify a composed file on every read. Unless each PART but the last is a whole number of MiB,\n"
        "its digest differs from the one that 'shoal digest' prints for the same content. Then\n"
        "'sync --checksum' treats it as changed, and 'get --resume' starts from the beginning.\n",
    .protects_sse = true,
    .keeps_history = true,
    .run = compose_run,
};
