/* shoal elect: runs a command on the leader of an election. */
#include <stdio.h>
#include <string.h>

#include "cli/coord/lock_command.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/logs.h"
#include "cli/term/options.h"
#include "node/base/codec.h"
#include "node/system/system.h"

/* Standard output is the command's. A candidate has been unsure since it sent the last successful renewal. */
static void report_state(void *ctx, enum lock_run_state state, uint64_t renewed_at_ms) {
    static const char *const names[] = {[LOCK_IS_HELD] = "held", [LOCK_IS_UNSURE] = "unsure", [LOCK_IS_LOST] = "lost"};
    const struct lock_command *c = ctx;
    uint64_t ago_ms = 0;
    if (state == LOCK_IS_UNSURE) {
        ago_ms = shoal_now_ms() - renewed_at_ms;
    }
    char since[FORMAT_TIME_MAX];
    format_time(sys_wall_ms() - ago_ms, since);
    struct cli_line line;
    FILE *out = cli_line_begin(&line, stderr);
    if (c->json) {
        JSON_LINE(out, json_text("state", names[state]), json_text("since", since));
    } else {
        fprintf(out, "elect %s: %s since %s\n", c->name, names[state], since);
    }
    cli_line_end(&line, LOG_NOW);
}

static int read_holder(const struct cli_value *value) {
    if (strlen(value->text) > SHOAL_HOLDER_MAX || !cbor_is_text((const uint8_t *)value->text, strlen(value->text))) {
        return cli_refuse(value->args, "elect: --as takes at most %d bytes of UTF-8", SHOAL_HOLDER_MAX);
    }
    return cli_read_text(value);
}

static int elect_run(struct cli_args *args) {
    struct lock_command c;
    if (lock_command_parse(&c, args) == CLI_STOP) {
        return args->exit;
    }
    if (lock_command_take_name(&c, 1, args->argc, 0) == CLI_STOP) {
        return args->exit;
    }
    if (lock_command_check_options(&c, args->operand_count > 1) == CLI_STOP) {
        return args->exit;
    }
    if (args->operand_count > 1) {
        cli_logs_open();
        return lock_command_run(&c, SHOAL_KIND_ELECTION, report_state);
    }
    return lock_command_list(&c, SHOAL_KIND_ELECTION, c.name);
}

static const struct cli_option options[] = {
    {"as", 0, "ID", "Show this candidate as ID in listings (default: host name and process ID).",
     CLI_FIELD(read_holder, const char *, struct lock_command, options.holder)},
    {.table = lock_process_options},
    {.table = lock_common_options},
    {0}};

const struct cli_command command_elect = {
    .name = "elect",
    .summary = "elect a leader and run a command on it",
    .synopsis = "  shoal elect [-d DIR] [--as ID] [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
                "  shoal elect [-d DIR] [--json] NAME\n",
    .options = options,
    .description = "Run this on every candidate machine. COMMAND runs on the first candidate, supervised as in\n"
                   "'shoal lock'. When it exits or its machine becomes unreachable, the next candidate takes over.\n"
                   "Without a COMMAND, list the leader and the other candidates.\n\n"
                   "The leader reports each change of its state on standard error: held, unsure (a renewal failed) or\n"
                   "lost. With --json the report is {state, since}.\n\n" LOCK_EXIT_USAGE,
    .run = elect_run,
};
