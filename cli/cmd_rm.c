/* shoal rm: removes files, one after another. */
#include <string.h>

#include "cli/below.h"
#include "cli/names.h"
#include "crypto/check.h"
#include "crypto/errors.h"

enum { OPTION_NOW = 256, OPTION_VERSION, OPTION_FENCE };

/* Goes on after a name that failed, as rm(1) does; the exit code is that of the first failure. `how` says all but the
 * name. */
static int rm_names(struct cli_args *args, struct local *l, const struct client_message *how) {
    int exit_code = CLI_DONE;
    for (int i = 0; i < args->operand_count; i++) {
        struct client_message request = *how, answer;
        CHECK(names_check(args, args->operands[i], &request.u.put.name) == CLI_END);
        int rc = local_send(l, &request);
        if (rc >= 0) {
            rc = local_expect(l, CLIENT_RESULT, &answer, NULL);
        }
        if (rc == 0) {
            continue;
        }
        int failed = local_complain(l, rc);
        exit_code = exit_code == CLI_DONE ? failed : exit_code;
        if (!local_usable(l)) {
            break;
        }
    }
    return exit_code;
}

/* What was stored under a name since it was listed is not what is to go. With --now, kept versions go with their name,
 * or, of one that is gone, one by one. */
static bool rm_below(const void *ctx, const struct client_entry *e, bool first, bool gone, struct client_message *out) {
    const bool *now = ctx;
    *out = (struct client_message){.kind = CLIENT_RM, .u.put.condition = CLIENT_MATCH};
    memcpy(out->u.put.match, e->version, sizeof(out->u.put.match));
    out->u.put.removal = gone ? CLIENT_RM_VERSION : *now ? CLIENT_RM_NOW : CLIENT_RM_KEPT;
    return first || gone;
}

static int rm_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"now", no_argument, NULL, OPTION_NOW},
                                            {"version", required_argument, NULL, OPTION_VERSION},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            {0}};
    struct cli_args args = {.command = &command_rm,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "r",
                            .long_options = options};
    struct client_message how = {.kind = CLIENT_RM, .u.put.condition = CLIENT_ANY};
    bool recursive = false, now = false, versioned = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_VERSION && names_check_version(&args, optarg, how.u.put.match) == CLI_STOP) ||
            (option == OPTION_FENCE && names_check_fence(&args, optarg, &how.u.put.fence) == CLI_STOP)) {
            return args.exit;
        }
        recursive |= option == 'r';
        now |= option == OPTION_NOW;
        versioned |= option == OPTION_VERSION;
    }
    if (how.u.put.fence.token > 0 && (recursive || versioned)) {
        (void)cli_refuse(&args, "rm: --fence goes with neither -r nor --version");
        return args.exit;
    }
    if (versioned && (recursive || now)) {
        (void)cli_refuse(&args, "rm: --version removes one version of one file, at once; so neither -r nor --now");
        return args.exit;
    }
    if (cli_expect_operands(&args, 1, recursive || versioned ? 1 : argc) == CLI_STOP) {
        return args.exit;
    }
    if (recursive) {
        return below_run(
            &args, &(const struct below_params){.done = "removed", .versions = now, .request = rm_below, .ctx = &now});
    }
    how.u.put.removal = versioned ? CLIENT_RM_VERSION : now ? CLIENT_RM_NOW : CLIENT_RM_KEPT;
    for (int i = 0; i < args.operand_count; i++) {
        struct client_text name;
        if (names_check(&args, args.operands[i], &name) == CLI_STOP) {
            return args.exit;
        }
    }
    struct local l;
    int rc = local_open(&l, command_rm.name, args.dir, -1);
    int exit_code = rc != 0 ? local_complain(&l, rc) : rm_names(&args, &l, &how);
    local_close(&l);
    return exit_code;
}

const struct cli_command command_rm = {
    .name = "rm",
    .summary = "remove files from the swarm",
    .usage =
        "  shoal rm [-d DIR] [--now] [--fence LOCK:TOKEN] NAME...\n"
        "  shoal rm [-d DIR] [--now] -r NAME/\n"
        "  shoal rm [-d DIR] --version V NAME\n\n"
        "  -r, --recursive all whose names begin with NAME/; it ends with 3 when there are none\n"
        "  --now           nothing of it is kept, nor what was kept before; the room it took is free at once\n"
        "  --version V     not the file, but a version that was replaced or removed and is kept\n"
        "  --fence L:TOKEN refused when somebody had lock L after the one with this token (see shoal lock);\n"
        "                  none: the name needs no lock any more\n"
        "  -d, --data DIR  data directory of the node to use\n\n"
        "What is removed is kept for a while, an hour if nobody said otherwise ('shoal bucket set'): 'shoal undo'\n"
        "brings it back.\n",
    .run = rm_run,
};
