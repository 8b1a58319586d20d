/* shoal compose: stored files become one. The node does it all; no byte moves. */
#include <stdio.h>

#include "cli/cli.h"
#include "cli/local.h"
#include "cli/meta.h"
#include "cli/names.h"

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
        if (names_check_file(args, args->operands[i], "name each part", &part) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    return meta_attach(args, meta, &m->u.put.attributes);
}

static int compose_ask(struct local *l, const struct cli_args *args, const struct client_message *m) {
    struct client_message answer;
    int rc = local_send(l, m);
    for (int i = 1; i < args->operand_count && rc == 0; i++) {
        char line[CLIENT_NAME_MAX + 2];
        int size = snprintf(line, sizeof(line), "%s\n", args->operands[i]);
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
    .summary = "make one file of several stored ones",
    .usage = "  shoal compose [-d DIR] [--if-absent] [--meta KEY=VALUE]... NEW PART...\n\n"
             "  NEW               the name of the new file; when it is also a PART, that one grows\n"
             "  PART              stored files, in the order in which they follow each other; 10000 at most\n"
             "  --if-absent       only when there is no file of that name yet\n"
             "  --meta KEY=VALUE  as for 'shoal put'\n"
             "  -d, --data DIR    data directory of the node to use\n\n"
             "No byte moves, whatever the sizes; what becomes of the parts does not touch the new file. The nodes\n"
             "verify all of it whenever it is read, but unless every part but the last is of whole MiB, its digest is\n"
             "not the one that 'shoal digest' prints of the same content.\n",
    .run = compose_run,
};
