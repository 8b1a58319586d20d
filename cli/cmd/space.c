/* shoal space: lists, limits, compacts and removes spaces. */
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/cmd/complete.h"
#include "cli/coord/key_format.h"
#include "cli/coord/space_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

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

static void print_history_limits(const struct shoal_space *space) {
    char age[FORMAT_DURATION_MAX] = "forever", changes[24] = "unlimited", size[FORMAT_SIZE_MAX] = "unlimited";
    if (space->history_ms_max != SHOAL_FOREVER) {
        format_duration(space->history_ms_max, age);
    }
    if (space->history_changes_max != SHOAL_FOREVER) {
        (void)snprintf(changes, sizeof(changes), "%" PRIu64, space->history_changes_max);
    }
    if (space->history_bytes_max != SHOAL_FOREVER) {
        format_size(space->history_bytes_max, size);
    }
    printf("history   age %s, changes %s, size %s\n", age, changes, size);
}

static void print_details(const struct shoal_space *space) {
    char size[FORMAT_SIZE_MAX], quota[FORMAT_SIZE_MAX], history[FORMAT_SIZE_MAX];
    format_size(space->bytes, size);
    format_size(space->quota_bytes, quota);
    format_size(space->history_bytes, history);
    const uint64_t oldest = MAX(space->oldest_revision, MIN(space->revision, 1)); /* 'kv --at' takes no 0 */
    printf("name      %s\nholds     %" PRIu64 " key%s, %s of %s\nrevision  %" PRIu64 "\nremembers %" PRIu64
           " change%s, %s, back to revision %" PRIu64 "\n",
           space->name, space->keys, space->keys == 1 ? "" : "s", size, quota, space->revision, space->history_changes,
           space->history_changes == 1 ? "" : "s", history, oldest);
    printf("leases    %" PRIu64 " of %d; %" PRIu64 " ended late\nwatchers  %" PRIu32 " at this node\n", space->leases,
           space->leases > SHOAL_LEASES_MAX ? SHOAL_LARGE_LEASES_MAX : SHOAL_LEASES_MAX, space->late_expiries,
           space->watchers);
    print_history_limits(space);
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

static int report_missing(const struct space_command *c) {
    cli_error("space %s %s: no such space; see 'shoal space ls'", c->args->operands[0], c->space);
    return CLI_NOT_FOUND;
}

/* The node's error for a missing space names neither the space nor the user's command. */
static int report(const struct space_command *c, const struct shoal_op *op, int status) {
    return status == SHOAL_ERR_NOT_FOUND ? report_missing(c) : cli_report(op, status);
}

static int finish(const struct space_command *c, struct shoal_op *op) {
    return report(c, op, shoal_wait(op));
}

static int space_stat(struct space_command *c) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_list(c->shoal);
    int rc;
    do {
        rc = shoal_space_next(op, &space);
    } while (rc == 0 && strcmp(space->name, c->space) != 0);
    if (rc == SHOAL_DONE) {
        return report_missing(c);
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

static int parse_changes(const char *text, uint64_t *ret_count) {
    return parse_count(text, 1, UINT64_MAX, ret_count);
}

static const struct space_setting {
    const char *prefix, *expected;
    int (*parse)(const char *text, uint64_t *out);
    size_t at; /* in struct shoal_space_options */
    bool may_be_unlimited;
} settings[] = {{"size=", "a quota above 0, such as size=256MiB", parse_size,
                 offsetof(struct shoal_space_options, quota_bytes), false},
                {"history-age=", "a time above 0, such as history-age=1h or history-age=forever", parse_duration,
                 offsetof(struct shoal_space_options, history_ms), true},
                {"history-changes=", "a number above 0, such as history-changes=50000 or history-changes=unlimited",
                 parse_changes, offsetof(struct shoal_space_options, history_changes), true},
                {"history-size=", "a size above 0, such as history-size=256MiB", parse_size,
                 offsetof(struct shoal_space_options, history_bytes), true}};
#define SETTINGS COUNT_OF(settings)

const char *space_setting_prefix(size_t index) {
    return index < SETTINGS ? settings[index].prefix : NULL;
}

static bool is_unlimited(const char *text) {
    return strcasecmp(text, "forever") == 0 || strcasecmp(text, "unlimited") == 0;
}

static int parse_setting(const struct space_command *c, const char *text, struct shoal_space_options *out) {
    for (const struct space_setting *setting = settings; setting < settings + SETTINGS; setting++) {
        if (strncmp(text, setting->prefix, strlen(setting->prefix)) != 0) {
            continue;
        }
        const char *value = text + strlen(setting->prefix);
        uint64_t *member = (uint64_t *)((char *)out + setting->at);
        if (setting->may_be_unlimited && is_unlimited(value)) {
            *member = SHOAL_FOREVER;
        } else if (setting->parse(value, member) != 0 || *member == 0) {
            cli_error("space set %s: '%s': expected %s", c->space, text, setting->expected);
            return CLI_FAILED;
        }
        return CLI_DONE;
    }
    cli_error("space set %s: '%s': expected a setting such as size=256MiB, or history-age=, history-changes= or "
              "history-size=",
              c->space, text);
    return CLI_FAILED;
}

static int space_set(struct space_command *c) {
    struct shoal_space_options given = {.size = sizeof(given)};
    for (int i = 2; i < c->args->operand_count; i++) {
        TRY(parse_setting(c, c->args->operands[i], &given));
    }
    return finish(c, shoal_space_set(c->shoal, c->space, &given));
}

static int compact_all(const struct space_command *c) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_space_stat(c->shoal, c->space);
    const int rc = shoal_space_next(op, &space);
    if (rc != 0) {
        return report(c, op, rc);
    }
    const int status = shoal_finish(shoal_space_compact(c->shoal, c->space, space->revision));
    return cli_report_last(status == SHOAL_ERR_STALE ? 0 : status); /* that history is already gone */
}

static int space_compact(struct space_command *c) {
    uint64_t revision = 0;
    if (c->args->operand_count == 2) {
        return compact_all(c);
    }
    if (parse_count(c->args->operands[2], 1, UINT64_MAX, &revision) != 0) {
        cli_error("space compact %s: expected a revision above 0, as 'shoal space stat' shows it", c->space);
        return CLI_FAILED;
    }
    return finish(c, shoal_space_compact(c->shoal, c->space, revision));
}

static int space_rm(struct space_command *c) {
    return finish(c, shoal_space_remove(c->shoal, c->space, c->all));
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct space_verb {
    const char *name;
    const char *wanted;                  /* the operands that follow it */
    int operands_min, operands_max;      /* with the verb */
    int (*run)(struct space_command *c); /* returns the exit code; shoal_close frees its operation */
} verbs[] = {{"ls", "", 1, 1, space_ls},
             {"stat", "SPACE", 2, 2, space_stat},
             {"set", "SPACE SETTING=VALUE...", 3, 2 + SETTINGS, space_set},
             {"compact", "SPACE", 2, 3, space_compact},
             {"rm", "SPACE", 2, 2, space_rm}};

static int space_run(struct cli_args *args) {
    struct space_command c = {.args = args};
    const struct space_verb *verb = NULL;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    for (size_t i = 0; i < COUNT_OF(verbs) && args->operand_count > 0; i++) {
        if (strcmp(verbs[i].name, args->operands[0]) == 0) {
            verb = &verbs[i];
        }
    }
    if (!verb) {
        return cli_refuse(args, "space: expected ls, stat, set, compact or rm");
    }

    c.space = args->operand_count > 1 ? args->operands[1] : "x";
    if (verb->run != space_rm) {
        (void)cli_check_options(args, "without 'rm'", 0, cli_given(args, "all"));
    }
    if (cli_need_operands(args, verb->operands_min, verb->operands_max, verb->wanted) == CLI_STOP) {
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
     "watchers, history_ms_max, history_changes_max, history_size_max}. 'late_ends' counts leases that expired over a "
     "second late, and 'watchers' counts watches on this node. A limit is null if there is none.",
     CLI_FLAG(struct space_command, json)},
    {0}};

const struct cli_command command_space = {
    .name = "space",
    .summary = "list, limit, compact and remove key-value spaces",
    .synopsis = "  shoal space [-d DIR] [--json] ls\n"
                "  shoal space [-d DIR] [--json] stat SPACE\n"
                "  shoal space [-d DIR] set SPACE SETTING...\n"
                "  shoal space [-d DIR] compact SPACE [REVISION]\n"
                "  shoal space [-d DIR] rm SPACE [--all]\n",
    .options = options,
    .description =
        "A space is an ordered map of keys, created by its first write; 'shoal kv' reads and writes it.\n"
        "Locks, counters, queues and services are stored in spaces named lock/NAME, counter/NAME and so on.\n"
        "'ls' and 'stat' read this node's replicas without a quorum, and can miss the newest changes.\n\n"
        "size=SIZE sets the quota of a space (default 64MiB). Each key counts 64 bytes plus its own size and\n"
        "the size of its value.\n\n"
        "The history serves watches and reads of old revisions. It keeps a change within three limits:\n"
        "history-age=TIME (default 10min), history-changes=N (default 10000) and history-size=SIZE (default\n"
        "16MiB). Each may be 'unlimited'. The history does not count toward the quota.\n\n"
        "'compact' drops the history up to and including REVISION, or all of it. The keys stay.\n",
    .run = space_run,
};
