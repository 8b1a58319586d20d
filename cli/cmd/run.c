/* shoal run: runs a command on one agent, on all agents, or once for each item of a list. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/jobs/submit/item_log.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/jobs/submit/run_monitor.h"
#include "cli/jobs/submit/submit_files.h"
#include "cli/jobs/submit/submit_key.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/entropy.h"

#define NAME_RANDOM_BYTES 6
#define NEEDS_TEMPLATE "%.*s} is replaced only with --template"
#define AS_ARGUMENT "pass it as an argument: sh -c '... \"$1\" ...' sh {}"

struct run_command {
    struct submit_args args;
    const char *list_path; /* NULL without --each */
    const char *log_path;  /* NULL without --joblog */
    struct item_log log;
    bool resumes, shows_progress, nul_separated, detach, passes_stdin, no_stdin;
    struct task_list list;
    const char **items;
    char name[SHOAL_JOB_NAME_MAX + 1];
    struct shoal_job_secret secret;
    struct shoal_job_pin *pins;
    struct shoal *shoal; /* closing it frees the operations */
    int signal;          /* that ends the program */
};

/* ---- arguments --------------------------------------------------------------------------------------------------- */

/* Returns the first placeholder that only a template has, or else any, or NULL. */
static const char *find_placeholder(const struct shoal_job_spec *spec) {
    const shoal_strings lists[] = {spec->command, spec->inputs, spec->outputs};
    const char *found = NULL;
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        for (shoal_strings word = lists[i]; word && *word; word++) {
            for (const char *at = placeholder_find(*word, true, NULL); at; at = placeholder_find(at + 1, true, NULL)) {
                if (!found || found[1] == '}') {
                    found = at;
                }
            }
        }
    }
    return found;
}

static bool any_contains(shoal_strings list, const char *text) {
    while (list && *list && !strstr(*list, text)) {
        list++;
    }
    return list && *list;
}

/* Without --template, {.} and the like are ordinary text. */
static int check_placeholders(struct submit_args *args) {
    const struct shoal_job_spec *spec = &args->spec;
    const char *found = find_placeholder(spec);
    const bool has_item =
        any_contains(spec->command, "{}") || any_contains(spec->inputs, "{}") || any_contains(spec->outputs, "{}");
    if (task_reaches_shell(spec->command, (size_t)args->cli->after_dashes, args->parsed.is_template)) {
        return cli_refuse(args->cli, "run: {} is inside a shell script, where an item would run as code; " AS_ARGUMENT);
    }
    if (found && found[1] != '}' && !args->parsed.is_template) {
        const int size = (int)strcspn(found, "}");
        if (has_item) {
            cli_warning_for("run", NEEDS_TEMPLATE, size, found);
            return CLI_END;
        }
        cli_error("run: " NEEDS_TEMPLATE, size, found);
        args->cli->exit = CLI_USAGE;
        return CLI_STOP;
    }

    if (!found && !has_item && !any_contains(spec->command, "SHOAL_ITEM")) {
        cli_warning_for("run", "the command has no {}, so it gets each item only in $SHOAL_ITEM");
    }
    return CLI_END;
}

static bool is_listed(shoal_strings list, const char *text) {
    while (list && *list && strcmp(*list, text) != 0) {
        list++;
    }
    return list && *list;
}

/* An argument that names an input or an output is a path. */
static int check_items(struct submit_args *args, const struct task_list *list) {
    shoal_strings command = args->spec.command;
    bool has_warned = false;
    for (size_t i = 0; command[i]; i++) {
        const bool is_path = is_listed(args->spec.inputs, command[i]) || is_listed(args->spec.outputs, command[i]);
        for (const struct task_item *item = list->items; !is_path && item < list->items + list->count; item++) {
            const enum task_risk risk = task_risk_of(command, i, args->parsed.is_template, item->text);
            if (risk == TASK_IS_CODE) {
                return cli_refuse(args->cli, "run: line %zu of the list would run as code in '%.60s'; " AS_ARGUMENT,
                                  item->line, command[i]);
            }
            if (risk == TASK_MAY_BE_CODE && !has_warned) {
                cli_warning_for("run",
                                "line %zu of the list puts special characters into '%.60s'; if that is code, make "
                                "{} an argument of its own, or use $SHOAL_ITEM",
                                item->line, command[i]);
                has_warned = true;
            }
        }
    }
    return CLI_END;
}

static int read_list(struct run_command *r) {
    char error[TASK_LIST_ERROR_SIZE];
    const bool is_stdin = strcmp(r->list_path, "-") == 0;
    int fd = STDIN_FILENO;
    if (!is_stdin) {
        fd = open(r->list_path, O_RDONLY | O_CLOEXEC);
    }

    bool valid = false;
    if (fd >= 0) {
        valid = task_list_read(&r->list, fd, r->nul_separated, error);
    }
    if (!valid) {
        cli_error("run: cannot read the list %s: %s", r->list_path, fd < 0 ? strerror(errno) : error);
        r->args.cli->exit = CLI_USAGE;
    }
    if (fd >= 0 && !is_stdin) {
        close(fd);
    }
    return valid ? CLI_END : CLI_STOP;
}

static void choose_name(struct run_command *r) {
    uint8_t bytes[NAME_RANDOM_BYTES];
    entropy_fill(bytes, sizeof(bytes));
    char *suffix = stpcpy(r->name, JOB_UNNAMED_PREFIX);
    hex_encode(bytes, sizeof(bytes), suffix);
    r->args.spec.name = r->name;
}

static void request_stdin(struct submit_args *args) {
    uint8_t bytes[STDIN_NONCE_LENGTH / 2];
    char nonce[STDIN_NONCE_LENGTH + 1];
    entropy_fill(bytes, sizeof(bytes));
    hex_encode(bytes, sizeof(bytes), nonce);
    submit_args_add_setting(args, "stdin", nonce);
}

/* Refuses options that contradict each other. */
static int check_combinations(const struct run_command *r) {
    struct cli_args *cli = r->args.cli;
    const struct {
        bool applies;
        const char *where;
        const char *refused;
    } rules[] = {
        {r->args.spec.all, "with --all", "each out movable"},
        {r->detach, "with --detach", r->resumes ? "wait progress" : "wait progress joblog"},
        {!r->list_path, "without --each", "null template jobs halt joblog progress"},
        {!r->log_path, "without --joblog", "resume"},
        {r->passes_stdin, "with --stdin", "each no-stdin"},
    };
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        if (!rules[i].applies) {
            continue;
        }
        if (cli_check_options(cli, rules[i].where, cli_given(cli, rules[i].refused), 0) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    return CLI_END;
}

static int read_arguments(struct run_command *r) {
    struct submit_args *args = &r->args;
    if (cli_parse(args->cli, r) == CLI_STOP) {
        return CLI_STOP;
    }
    if (check_combinations(r) == CLI_STOP) {
        return CLI_STOP;
    }

    /* A list may take days, and must outlast an outage between this command and the swarm. */
    args->spec.attached = !r->detach && !r->list_path;
    if (r->passes_stdin || (args->spec.attached && !r->no_stdin && run_stdin_is_present())) {
        request_stdin(args);
    }
    if (!args->spec.name) {
        choose_name(r);
    }

    if (submit_args_finish(args, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!r->list_path) {
        return submit_files_check(args, NULL);
    }
    if (check_placeholders(args) == CLI_STOP) {
        return CLI_STOP;
    }
    if (read_list(r) == CLI_STOP) {
        return CLI_STOP;
    }
    if (check_items(args, &r->list) == CLI_STOP) {
        return CLI_STOP;
    }
    return submit_files_check(args, &r->list);
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static void print_submission(const struct run_command *r, const struct shoal_submission *submission) {
    if (r->args.json) {
        JSON_LINE(stdout, json_text("event", "submitted"), json_text("name", r->args.spec.name),
                  json_big_uint("tasks", submission->task_count));
        (void)fflush(stdout);
    } else if (r->detach) {
        puts(r->args.spec.name);
    }
}

/* Standard input is not read by default: in a script it may be endless, or belong to an enclosing loop. */
static int detach(struct run_command *r, const struct shoal_submission *submission, int signal_fd) {
    const char *nonce = r->args.parsed.stdin_nonce;
    if (nonce && !run_stdin_send(r->shoal, &r->secret, submission->files, nonce, signal_fd)) {
        const bool is_stopped = cli_finish(shoal_job_stop(r->shoal, r->args.pool, r->args.spec.name)) == CLI_DONE;
        cli_error("job %s has not received all its input%s", r->args.spec.name, is_stopped ? ", and is stopped" : "");
        return CLI_FAILED;
    }
    if (!nonce && !r->no_stdin && !r->list_path && run_stdin_has_data()) {
        cli_warning_for("run", "a detached job gets no standard input; pass it with --stdin, or confirm with -n");
    }
    return cli_finish_output();
}

static int submit_and_follow(struct run_command *r, int signal_fd) {
    const struct shoal_submission *submission;
    struct run_stdin input = {0};
    struct shoal_op *view = NULL;
    if (r->args.spec.all && !r->detach) {
        view = shoal_pool_watch(r->shoal, r->args.pool); /* it explains the wait of each agent */
    } else if (!r->detach) {
        view = shoal_job_watch(r->shoal, r->args.pool, r->args.spec.name);
    }
    struct shoal_op *submit = shoal_job_submit(r->shoal, r->args.pool, &r->args.spec, &r->secret);

    /* A signal waits until the submission has an outcome, so that it can stop the job. */
    int rc = shoal_job_submission(submit, &submission);
    if (rc != 0) {
        (void)cli_report(submit, rc);
        return rc == SHOAL_ERR_INVALID ? CLI_USAGE : cli_exit_of(rc);
    }
    item_log_begin(&r->log);
    print_submission(r, submission);
    if (r->detach) {
        return detach(r, submission, signal_fd);
    }

    if (r->list_path) { /* a closed terminal ends this command, and leaves the list running */
        sigset_t hangup;
        CHECK(sigemptyset(&hangup) == 0);
        CHECK(sigaddset(&hangup, SIGHUP) == 0);
        CHECK(pthread_sigmask(SIG_UNBLOCK, &hangup, NULL) == 0);
    }
    CHECK(shoal_set_interrupt(r->shoal, signal_fd) == 0);
    if (r->args.parsed.stdin_nonce) {
        run_stdin_start(&input, r->shoal, &r->secret, submission->files, r->args.parsed.stdin_nonce);
    }

    const struct run_outcome outcome = run_monitor(&(struct run_monitor_params){.args = &r->args,
                                                                                .list = r->list_path ? &r->list : NULL,
                                                                                .log = r->log_path ? &r->log : NULL,
                                                                                .shows_progress = r->shows_progress,
                                                                                .shoal = r->shoal,
                                                                                .view = view,
                                                                                .submission = submission,
                                                                                .input = &input,
                                                                                .signal_fd = signal_fd});
    run_stdin_stop(&input, outcome.finished);
    r->signal = outcome.signal;
    if (outcome.exit_code != CLI_DONE || r->signal != 0) {
        return outcome.exit_code;
    }
    return cli_finish_output();
}

static void set_items(struct run_command *r) {
    struct shoal_job_spec *spec = &r->args.spec;
    r->items = calloc(r->list.count + 1, sizeof(*r->items));
    CHECK(r->items);
    spec->items = r->items;
    for (; spec->item_count < r->list.count; spec->item_count++) {
        r->items[spec->item_count] = r->list.items[spec->item_count].text;
    }
}

/* submit_files_check has compared the other outputs with those of the skipped items. */
static void protect_earlier_outputs(struct submit_args *args) {
    if (job_has_output_directory(&args->spec)) {
        submit_args_add_setting(args, "resume", "yes");
        args->spec.settings = (shoal_strings)args->settings.items;
    }
}

static int execute(struct run_command *r) {
    struct interrupt interrupt;
    if (!submit_key_load(r->args.key_path, &r->secret)) {
        return CLI_FAILED;
    }
    if (r->list_path && r->list.count == 0) {
        cli_warning_for("run", "the list %s is empty, so nothing was run", r->list_path);
        return CLI_DONE;
    }
    const size_t listed = r->list.count;
    if (r->log_path && !item_log_open(&r->log, r->log_path, r->resumes, &r->list)) {
        return CLI_FAILED;
    }
    if (r->list_path && r->list.count == 0) {
        cli_log("run: every item has succeeded before, so nothing was run");
        return CLI_DONE;
    }

    if (r->list_path) {
        set_items(r);
    }
    if (r->list.count < listed) {
        protect_earlier_outputs(&r->args);
    }
    TRY(cli_connect_lasting(r->args.cli, &r->shoal));
    int exit_code = submit_files_pin(&r->args, r->list_path ? &r->list : NULL, r->shoal, &r->pins);
    if (exit_code != CLI_DONE) {
        shoal_close(r->shoal);
        return exit_code;
    }

    r->args.spec.pins = r->pins;
    const sighandler_t on_closed_pipe = signal(SIGPIPE, SIG_IGN);
    interrupt_open(&interrupt);
    exit_code = submit_and_follow(r, interrupt.fd);
    shoal_close(r->shoal);
    (void)fflush(stdout);
    interrupt_close(&interrupt);
    (void)signal(SIGPIPE, on_closed_pipe);
    if (r->signal != 0) {
        (void)raise(r->signal); /* so that the caller's shell sees it */
        return 128 + r->signal;
    }
    return exit_code;
}

static int run_main(struct cli_args *args) {
    struct run_command r = {0};
    submit_args_init(&r.args, args);
    int exit_code;
    if (read_arguments(&r) == CLI_STOP) {
        exit_code = r.args.cli->exit;
    } else {
        exit_code = execute(&r);
    }

    const bool is_logged = item_log_close(&r.log);
    if (!is_logged && exit_code == CLI_DONE) {
        exit_code = CLI_FAILED;
    }
    explicit_bzero(&r.secret, sizeof(r.secret));
    free(r.pins);
    free(r.items);
    task_list_release(&r.list);
    submit_args_release(&r.args);
    return exit_code;
}

#define SETTING CLI_FIELD(submit_read_setting, struct submit_list, struct run_command, args.settings)

static const struct cli_option options[] = {
    {"all", 0, NULL, "Run COMMAND on every agent that is not draining, and prefix its lines with the agent's name.",
     CLI_FLAG(struct run_command, args.spec.all)},
    {"each", 0, "LIST",
     "Run one task for each line of the local file LIST, or of standard input for -. The line replaces {} in "
     "COMMAND, --in and --out, and is in $SHOAL_ITEM.",
     CLI_TEXT(struct run_command, list_path)},
    {"null", 0, NULL, "Separate the items of LIST by NUL bytes, and keep their blanks.",
     CLI_FLAG(struct run_command, nul_separated)},
    {"template", 0, NULL,
     "Also replace {.} with the item without its extension, {/} with its last component, {/.} with that without the "
     "extension, {//} with its directory, and {{}} with a literal {}.",
     SETTING},
    {"jobs", 'j', "N", "Run at most N tasks of the list at a time, on all agents together.", SETTING},
    {"halt", 0, NULL, "Stop the list, also its running tasks, when a task has failed.", SETTING},
    {"joblog", 0, "FILE", "Write a line for each finished task, with its result and its item.",
     CLI_TEXT(struct run_command, log_path)},
    {"resume", 0, NULL, "Skip the items that have succeeded according to --joblog, and append to that file.",
     CLI_FLAG(struct run_command, resumes)},
    {"progress", 0, NULL, "Show the progress of the list on standard error.",
     CLI_FLAG(struct run_command, shows_progress)},
    {CLI_INCLUDE(submit_options, struct run_command, args)},
    {"name", 0, "NAME", "Name the job (default: run- and a random suffix).",
     CLI_TEXT(struct run_command, args.spec.name)},
    {"detach", 0, NULL, "Print the job's name and exit; see 'shoal job wait' and 'shoal job logs'.",
     CLI_FLAG(struct run_command, detach)},
    {"wait", 0, "TIME", "Cancel the job and exit with 75 if it has not started within TIME.",
     CLI_DURATION(struct run_command, args.wait_ms, 0, UINT64_MAX), SUBMIT_TAKES("a time, such as 30s")},
    {"expires", 0, "TIME", "Start no task later than TIME from now (default 1d, or 7d with --each).",
     CLI_DURATION(struct run_command, args.spec.lifetime_ms, 1, UINT64_MAX), SUBMIT_TAKES("a time, such as 2h")},
    {"stdin", 0, NULL, "Pass standard input to COMMAND even with --detach, which then waits for its end.",
     CLI_FLAG(struct run_command, passes_stdin)},
    {"no-stdin", 'n', NULL, "Do not pass standard input to COMMAND.", CLI_FLAG(struct run_command, no_stdin)},
    {"json", 0, NULL, "Print lines with the events submitted, output and finished.",
     CLI_FLAG(struct run_command, args.json)},
    {0}};

const struct cli_command command_run = {
    .name = "run",
    .summary = "run a command on other machines",
    .synopsis = "  shoal run [-d DIR] [--on NAME] [--all] [OPTION...] -- COMMAND...\n"
                "  shoal run [-d DIR] --each LIST [--in NAME]... [--out NAME]... [OPTION...] -- COMMAND...\n",
    .options = options,
    .description =
        "COMMAND runs without a shell, in an empty directory, on an agent that trusts your key; see\n"
        "'shoal help agent' and 'shoal help job'. Its output streams back; with --each, in the order of LIST.\n"
        "Ctrl-C stops the job.\n\n"
        "The exit status is that of COMMAND, 128 plus the number of a signal that killed it, 126 or 127 if it\n"
        "could not start, and 8 if its agent was lost. With --all and --each it is 0 if all tasks succeeded,\n"
        "1 if one failed, and otherwise 8.\n\n"
        "Example:\n\n"
        "    shoal run --all -- uptime\n",
    .run = run_main,
    .nonempty_values = true,
};
