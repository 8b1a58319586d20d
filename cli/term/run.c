/* Runs a command. One that is only a query gets its options parsed and its connection opened here. */
#include "cli/term/run.h"

#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/time_span.h"

static int run_query(struct cli_args *args) {
    struct shoal *s;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    TRY(cli_connect(args, NULL, -1, &s));
    const int exit_code = args->command->query(args, s);
    shoal_close(s);
    return exit_code;
}

static void report_stale_age(uint64_t age_ms) {
    char span[TIME_SPAN_SIZE];
    if (age_ms > INT64_MAX) {
        cli_log("stale read: no quorum responded, and the age of the state is unknown; changes may be missing");
    } else if (age_ms > 0) {
        time_span_format((int64_t)MAX(age_ms, 1000), span);
        cli_log("stale read: no quorum responded, so the changes of the last %s may be missing", span);
    }
}

int cli_run(const struct cli_command *command, int argc, char **argv) {
    uint64_t stale_age_ms = 0;
    struct cli_args args = {.command = command, .argc = argc, .argv = argv, .stale_age_ms = &stale_age_ms};
    int result;
    if (command->run) {
        result = command->run(&args);
    } else {
        result = run_query(&args);
    }
    report_stale_age(stale_age_ms);
    cli_logs_close();
    return result == CLI_STOP ? args.exit : result;
}
