/* shoal compose: stored files become one. The node does it all; no byte moves. */
#include <stdio.h>

#include "cli/term/command.h"
#include "cli/local.h"
#include "cli/term/meta_args.h"
#include "cli/term/name_args.h"
#include "crypto/check.h"

enum { OPTION_IF_ABSENT = 256, OPTION_META };

static int compose_read(struct cli_args *args, struct metadata *meta, struct client_message *m) {
    struct client_text part;
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP || (option == OPTION_META && meta_add(args, meta, optarg) == CLI_STOP)) {
            return CLI_STOP;
        }
        m->u.put.condition = option == OPTION_IF_ABSENT ? CLIENT_ABSENT : m->u.put.condition;
    }
    if (cli_expect_operands(args, 2, args->argc) == CLI_STOP ||
        names_check_file(args, args->operands[0], "give the whole name of the new file", &m->u.put.name) == CLI_STOP) {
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
    return meta_attach(args, meta, &m->u.put.attributes);
}

static int compose_ask(struct local *l, struct cli_args *args, const struct client_message *m) {
    struct client_message answer;
    int rc = local_send(l, m);
    for (int i = 1; i < args->operand_count && rc == 0; i++) {
        char stored[NAMES_TEXT_SIZE], line[CLIENT_NAME_MAX + 2];
        struct client_text part;
        CHECK(names_read_stored(args, args->operands[i], stored, &part) == CLI_END);
        int size = snprintf(line, sizeof(line), "%.*s\n", (int)part.size, part.bytes);
        rc = local_send(
            l, &(const struct client_message){.kind = CLIENT_DATA, .u.data = {(const uint8_t *)line, (size_t)size}});
    }
    rc = rc ? rc : local_send(l, &(const struct client_message){.kind = CLIENT_END});
    return rc < 0 ? rc : local_expect(l, CLIENT_RESULT, &answer, NULL);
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
    struct client_message m = {.kind = CLIENT_COMPOSE};
    struct metadata meta = {0};
    struct local l;
    if (compose_read(&args, &meta, &m) == CLI_STOP) {
        meta_release(&meta);
        return args.exit;
    }
    int rc = local_open(&l, command_compose.name, args.dir, -1);
    rc = rc ? rc : compose_ask(&l, &args, &m);
    int exit_code = rc ? local_complain(&l, rc) : CLI_DONE;
    local_close(&l);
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
             "\n"
             "Nodes verify a composed file on every read. Unless each PART but the last is a whole number of MiB,\n"
             "its digest differs from the one that 'shoal digest' prints for the same content. Then\n"
             "'sync --checksum' treats it as changed, and 'get --resume' starts from the beginning.\n",
    .run = compose_run,
};
