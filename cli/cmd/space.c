/* shoal space: lists, limits and removes spaces. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/coord/key_format.h"
#include "cli/coord/space_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/errors.h"

#define SIZE_SETTING "size="

struct space_command {
    struct cli_args *args;
    struct shoal *shoal;
    const char *space;
    bool json, all;
};

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static void print_line(const struct shoal_space *space) {
    char size[FORMAT_SIZE_MAX];
    format_size(space->bytes, size);
    printf("%12" PRIu64 "  %10s  ", space->keys, size);
    format_name(stdout, space->name, strlen(space->name));
    putchar('\n');
}

static void print_details(const struct shoal_space *space) {
    char size[FORMAT_SIZE_MAX], quota[FORMAT_SIZE_MAX], history[FORMAT_SIZE_MAX];
    format_size(space->bytes, size);
    format_size(space->quota_bytes, quota);
    format_size(space->history_bytes, history);
    printf("name      %s\nholds     %" PRIu64 " key%s, %s of %s\nrevision  %" PRIu64 "\nremembers %" PRIu64
           " change%s, %s, back to revision %" PRIu64 "\n",
           space->name, space->keys, space->keys == 1 ? "" : "s", size, quota, space->revision, space->history_changes,
           space->history_changes == 1 ? "" : "s", history, space->oldest_revision);
    printf("leases    %" PRIu64 " of %d; %" PRIu64 " ended late\nwatchers  %" PRIu32 " at this node\n", space->leases,
           SHOAL_LEASES_MAX, space->late_expiries, space->watchers);
}

static int space_ls(struct space_command *c) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list(c->shoal);
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc;
    while ((rc = shoal_space_next(op, &space)) == 0) {
        if (c->json) {
            space_format_json(&list, space);
        } else {
            print_line(space);
        }
    }
    if (rc == SHOAL_DONE && c->json) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

static int space_stat(struct space_command *c) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list(c->shoal);
    int rc;
    do {
        rc = shoal_space_next(op, &space);
    } while (rc == 0 && strcmp(space->name, c->space) != 0);
    if (rc == SHOAL_DONE) {
        cli_error("space stat %s: no such space", c->space);
        return CLI_NOT_FOUND;
    }
    if (rc != 0) {
        return cli_report(op, rc);
    }

    if (c->json) {
        space_format_json(JSON_TO(stdout), space);
    } else {
        print_details(space);
    }
    return CLI_DONE;
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

static int space_set(struct space_command *c) {
    const char *text = c->args->operands[2];
    uint64_t quota = 0;
    if (strncmp(text, SIZE_SETTING, strlen(SIZE_SETTING)) != 0 ||
        parse_size(text + strlen(SIZE_SETTING), &quota) != 0 || quota == 0) {
        cli_error("space set %s: expected a quota above 0, such as size=256MiB", c->space);
        return CLI_FAILED;
    }
    return cli_finish(shoal_space_set_quota(c->shoal, c->space, quota));
}

static int space_rm(struct space_command *c) {
    return cli_finish(shoal_space_remove(c->shoal, c->space, c->all));
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct space_verb {
    const char *name;
    int operands;                        /* with the verb */
    int (*run)(struct space_command *c); /* returns the exit code; shoal_close frees its operation */
} verbs[] = {{"ls", 1, space_ls}, {"stat", 2, space_stat}, {"set", 3, space_set}, {"rm", 2, space_rm}};

static int space_run(struct cli_args *args) {
    struct space_command c = {.args = args};
    const struct space_verb *verb = NULL;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]) && args->operand_count > 0; i++) {
        if (strcmp(verbs[i].name, args->operands[0]) == 0) {
            verb = &verbs[i];
        }
    }
    if (!verb) {
        return cli_refuse(args, "space: expected ls, stat, set or rm");
    }

    c.space = args->operand_count > 1 ? args->operands[1] : "x";
    if (verb->run != space_rm) {
        (void)cli_check_options(args, "without 'rm'", 0, cli_given(args, "all"));
    }
    if (cli_expect_operands(args, verb->operands, verb->operands) == CLI_STOP) {
        return args->exit;
    }
    if (space_args_check_name(args, c.space) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &c.shoal));
    const int exit_code = verb->run(&c);
    shoal_close(c.shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"all", 0, NULL,
     "Remove the space's keys too. This is refused while a key has a lease, as the key of a held lock does.",
     CLI_FLAG(struct space_command, all)},
    {"json", 0, NULL,
     "Print {name, keys, size, size_max, revision, incarnation, oldest, changes, changes_size, leases, late_ends, "
     "watchers}. 'late_ends' counts leases that expired over a second late, and 'watchers' counts watches on this "
     "node.",
     CLI_FLAG(struct space_command, json)},
    {0}};

const struct cli_command command_space = {
    .name = "space",
    .summary = "list, limit and remove key-value spaces",
    .synopsis = "  shoal space [-d DIR] [--json] ls\n"
                "  shoal space [-d DIR] [--json] stat SPACE\n"
                "  shoal space [-d DIR] set SPACE size=SIZE\n"
                "  shoal space [-d DIR] rm SPACE [--all]\n",
    .options = options,
    .description =
        "A space is an ordered map of keys, created by its first write; 'shoal kv' reads and writes it.\n"
        "Locks, counters, queues and services are stored in spaces named lock/NAME, counter/NAME and so on.\n"
        "'ls' and 'stat' read this node's replicas without a quorum, and can miss the newest changes.\n\n"
        "'set' changes the quota of a space (default 64MiB). Each key counts 64 bytes plus its own size and\n"
        "the size of its value.\n",
    .run = space_run,
};
