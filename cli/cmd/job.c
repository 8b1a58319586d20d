/* shoal job: adds services and periodic jobs, and inspects and controls jobs of any kind. */
#include <getopt.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/jobs/submit/item_log.h"
#include "cli/jobs/submit/job_file.h"
#include "cli/jobs/submit/job_logs.h"
#include "cli/jobs/submit/job_metrics.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/jobs/submit/kept_inputs.h"
#include "cli/jobs/submit/submit_files.h"
#include "cli/jobs/submit/submit_key.h"
#include "cli/jobs/submit/time_zone.h"
#include "cli/jobs/trust.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define EXPLAIN_AFTER_MS 2000 /* without a change in the pool */
#define HEALTHY_DEFAULT_MS 10000

struct job_command {
    struct submit_args args;
    const char *name, *to;
    uint64_t task;       /* JOB_ALL_TASKS without --task */
    struct shoal *shoal; /* closing it frees the operations */
    struct shoal_op *view;
    const struct shoal_job_info *job; /* valid until the next view */
    uint64_t revision;                /* of the view */
    uint64_t deadline_ms;
    uint64_t awaited; /* the token of the attempt that is being moved, or the number of the periodic run */
    bool explained;
};

/* ---- the view of the pool; these and the subcommands return the exit status -------------------------------------- */

static int find_job(struct job_command *j) {
    if (shoal_pool_job(j->view, j->name, 0, &j->job) != 0) {
        cli_error("there is no job named %s in the pool %s; 'shoal job ls --all' lists the jobs", j->name,
                  j->args.pool ? j->args.pool : "default");
        return CLI_NOT_FOUND;
    }
    return CLI_DONE;
}

/* Waits for a view of at least this revision. */
static int open_pool(struct job_command *j, uint64_t revision) {
    int rc;
    if (!j->shoal) {
        TRY(cli_connect_lasting(j->args.cli, &j->shoal));
    }
    shoal_op_free(j->view);
    j->view = shoal_pool_watch(j->shoal, j->args.pool);
    do {
        rc = shoal_pool_next(j->view, &j->revision);
    } while (rc == 0 && j->revision < revision);
    return cli_report(j->view, rc);
}

static int open_view(struct job_command *j, uint64_t revision) {
    TRY(open_pool(j, revision));
    return find_job(j);
}

static void explain_wait(struct job_command *j, bool gives_up) {
    const struct shoal_job_info *job;
    if (shoal_pool_job(j->view, j->name, 0, &job) != 0) {
        return;
    }
    const bool is_service = job->spec->kind == SHOAL_SERVICE;
    const bool lacks_agents = job->pending > 0 && (job->running == 0 || is_service);
    const bool is_blocked = lacks_agents || (is_service && job->obstacle);
    if (!j->explained && is_blocked) {
        j->explained = job_print_obstacles(j->view, j->name);
    }
    const struct job_history history = job_history(j->view, job);
    if (gives_up && is_service && history.result[0] != '\0') {
        cli_error("job %s has an instance that is not ready: %s", j->name, history.result);
    }
}

/* `goal` completes the message "job NAME has not ...". */
static int await(struct job_command *j, bool (*reached)(struct job_command *j), const char *goal) {
    for (int rc = 0; rc >= 0; rc = shoal_pool_next(j->view, &j->revision)) {
        const uint64_t now_ms = shoal_now_ms();
        const uint64_t left_ms = j->deadline_ms > now_ms ? j->deadline_ms - now_ms : 0;
        if (rc == 0) {
            TRY(find_job(j));
            if (reached(j)) {
                return CLI_DONE;
            }
        }
        if (rc == SHOAL_PENDING || left_ms == 0) {
            explain_wait(j, left_ms == 0);
        }
        if (left_ms == 0) {
            cli_error("job %s has not %s within the time of --wait; see 'shoal job show %s'", j->name, goal, j->name);
            return JOB_EXIT_TIMEOUT;
        }
        shoal_op_set_wait(j->view, MIN(left_ms, EXPLAIN_AFTER_MS));
    }
    cli_error("%s; job %s is not affected", shoal_op_error(j->view), j->name);
    return CLI_UNAVAILABLE;
}

/* Finds the task with this number; NULL if the view does not list it. */
static const struct shoal_task_info *find_task(struct job_command *j, uint64_t number) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        if (task->task == number) {
            return task;
        }
    }
    return NULL;
}

static int print_result(struct job_command *j, int exit_code) {
    if (j->args.json) {
        job_print_details(j->view, j->name, true);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static void note_expiry(const struct job_command *j) {
    const struct shoal_client *client;
    char time[FORMAT_TIME_MAX];
    if (!j->job->needs_rights || !shoal_is_remote(j->shoal)) {
        return;
    }
    struct shoal_op *op = shoal_whoami(j->shoal);
    if (shoal_whoami_result(op, &client) == 0 && client->expires_ms != 0) {
        format_time(client->expires_ms, time);
        cli_warning("job %s stops when this login expires, at %s; to keep it, let an admin run 'shoal job adopt %s'",
                    j->name, time, j->name);
    }
    shoal_op_free(op);
}

/* ---- key, ls, show, export, items, logs -------------------------------------------------------------------------- */

static int job_key(struct job_command *j) {
    struct shoal_job_secret secret;
    struct shoal_job_key key;
    char path[PATH_MAX], host[HOST_NAME_MAX + 1] = "", comment[256];
    bool created;
    if (!submit_key_create(j->args.key_path, path, &created)) {
        return CLI_FAILED;
    }
    if (!submit_key_load(path, &secret)) {
        return CLI_FAILED;
    }

    const int rc = shoal_job_key_of(&secret, &key);
    explicit_bzero(&secret, sizeof(secret));
    if (rc != 0) {
        return cli_report_last(rc);
    }

    const struct passwd *user = getpwuid(getuid());
    (void)gethostname(host, sizeof(host) - 1);
    (void)snprintf(comment, sizeof(comment), "%.100s@%s", user ? user->pw_name : "", host);
    if (j->args.json) {
        char line[sizeof(TRUST_LINE_TAG) + HEX_SIZE(sizeof(key.bytes))] = TRUST_LINE_TAG " ";
        hex_encode(key.bytes, sizeof(key.bytes), line + strlen(line));
        JSON_LINE(stdout, json_hex("key", key.bytes, sizeof(key.bytes)), json_text("line", line),
                  json_bool("created", created), json_text("file", path));
        return cli_finish_output();
    }

    if (created) {
        cli_log("created the secret key %s; add its public line to the --trust file of each agent", path);
    }
    trust_print_line(stdout, &key, comment);
    return cli_finish_output();
}

static int job_ls(struct job_command *j) {
    const bool as_metrics = cli_given(j->args.cli, "metrics");
    if (as_metrics &&
        cli_check_options(j->args.cli, "with --metrics", cli_given(j->args.cli, "json all"), 0) == CLI_STOP) {
        return CLI_USAGE;
    }
    TRY(open_pool(j, 0));
    if (as_metrics) {
        job_metrics_print(j->view, j->args.pool ? j->args.pool : "default");
    } else {
        job_print_list(j->view, cli_given(j->args.cli, "all"), j->args.json);
    }
    return cli_finish_output();
}

static int job_show(struct job_command *j) {
    job_print_details(j->view, j->name, j->args.json);
    return cli_finish_output();
}

static int job_export(struct job_command *j) {
    if (j->job->spec->kind == SHOAL_BATCH) {
        cli_error("job %s comes from 'shoal run'; only services and periodic jobs can be exported", j->name);
        return CLI_PRECONDITION;
    }
    const shoal_strings variables = j->job->spec->environment;
    if (variables && variables[0] && !strchr(variables[0], '=')) {
        cli_error("job %s: permission denied: the values of its variables need write access to its pool", j->name);
        return CLI_FAILED;
    }
    job_file_print(j->job->spec);
    return cli_finish_output();
}

static int job_items(struct job_command *j) {
    if (j->job->spec->item_count == 0) {
        cli_error("job %s has no list; see 'shoal job show %s'", j->name, j->name);
        return CLI_PRECONDITION;
    }
    return item_log_print(j->shoal, j->view, j->job, j->args.json);
}

static int job_logs(struct job_command *j) {
    const struct job_logs_params params = {
        .name = j->name, .task = j->task, .follow = cli_given(j->args.cli, "follow"), .json = j->args.json};
    return job_logs_print(j->shoal, j->view, j->revision, &params);
}

/* ---- wait, run, restart, stop, move, adopt, rm ------------------------------------------------------------------- */

static bool has_finished(struct job_command *j) {
    return job_state_is_final(j->job->state);
}

static bool is_ready(struct job_command *j) {
    if (has_finished(j)) {
        return true;
    }
    const bool has_its_count = j->job->ready >= j->job->spec->count && j->job->running <= j->job->spec->count;
    return has_its_count && j->job->outdated == 0 && j->job->pending == 0;
}

/* After a rollback it waits for the old version, if an agent can start that. */
static bool has_settled(struct job_command *j) {
    if (j->job->update_failure && (!j->job->rolled_back || j->job->obstacle)) {
        return true;
    }
    return is_ready(j) && !j->job->updating;
}

/* Sets `task` to the first finished run from `awaited` on. */
static bool run_has_finished(struct job_command *j) {
    const bool stopped = has_finished(j);
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        if (job_state_is_final(task->state) && task->task >= j->awaited && task->task < j->task) {
            j->task = task->task;
        }
    }
    return stopped || j->task != JOB_ALL_TASKS;
}

static int job_wait(struct job_command *j) {
    const int kind = j->job->spec->kind;
    const struct shoal_task_info *task;
    char result[JOB_RESULT_SIZE] = "";
    for (size_t i = 0; kind == SHOAL_PERIODIC && shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        if (job_state_is_final(task->state) && task->task >= j->awaited) {
            j->awaited = task->task + 1;
        }
    }

    int exit_code;
    if (kind == SHOAL_SERVICE) {
        exit_code = await(j, has_settled, "become ready");
    } else if (kind == SHOAL_PERIODIC) {
        exit_code = await(j, run_has_finished, "finished a run");
    } else {
        exit_code = await(j, has_finished, "finished");
    }
    const bool has_view = exit_code == CLI_DONE || exit_code == JOB_EXIT_TIMEOUT;
    if (has_view && find_job(j) == CLI_DONE && j->job->update_failure) {
        cli_error("job %s: the update has failed%s: %s; see 'shoal job logs %s'", j->name,
                  j->job->rolled_back ? ", and was rolled back" : "", j->job->update_failure, j->name);
        return print_result(j, CLI_FAILED);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    int state = j->job->state;
    if (has_finished(j)) {
        exit_code = job_exit_code(j->job);
    }

    /* A periodic run, or the only task of a batch, gives its own result. */
    if (kind == SHOAL_PERIODIC) {
        task = find_task(j, j->task);
    } else if (kind == SHOAL_BATCH && j->job->tasks == 1) {
        task = find_task(j, 0);
    } else {
        task = NULL;
    }
    if (task) {
        state = task->state;
        exit_code = job_task_exit_code(task);
        job_task_result(task, result);
    }
    if (exit_code != CLI_DONE && j->job->disowned) {
        cli_error("job %s was stopped: %s", j->name, j->job->obstacle);
    } else if (exit_code != CLI_DONE) {
        cli_error("job %s: %s%s%s; see 'shoal job show %s'", j->name, shoal_job_state_name(state),
                  result[0] != '\0' ? ": " : "", result, j->name);
    }
    return print_result(j, exit_code);
}

typedef struct shoal_op *job_request(struct shoal *s, const char *pool, const char *name,
                                     const struct shoal_job_secret *secret);

/* An admin needs no key, so only that of --key must be usable. */
static int send_request(struct job_command *j, job_request *request) {
    struct shoal_job_secret secret;
    const char *path = j->args.key_path;
    bool has_key = false;
    if (path || submit_key_has_default()) {
        has_key = submit_key_load(path, &secret);
    }
    if (path && !has_key) {
        return CLI_FAILED;
    }
    struct shoal_op *op = request(j->shoal, j->args.pool, j->name, has_key ? &secret : NULL);
    explicit_bzero(&secret, sizeof(secret));
    return cli_finish(op);
}

/* The view is from before the request, so the requested run follows all that it lists. */
static int job_run(struct job_command *j) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        j->awaited = task->task + 1;
    }
    TRY(send_request(j, shoal_job_run_signed));
    return job_wait(j);
}

static bool has_restarted(struct job_command *j) {
    const struct shoal_task_info *task;
    bool are_new = true;
    for (size_t i = 0; shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        if (task->token <= j->awaited && task->task < j->job->spec->count) {
            are_new = false;
        }
    }
    return has_finished(j) || (are_new && is_ready(j));
}

static int job_restart(struct job_command *j) {
    j->awaited = j->revision;
    TRY(send_request(j, shoal_job_restart_signed));
    TRY(await(j, has_restarted, "restarted"));
    if (has_finished(j)) {
        cli_error("job %s was stopped during its restart", j->name);
        return CLI_FAILED;
    }
    return print_result(j, CLI_DONE);
}

static int job_stop(struct job_command *j) {
    TRY(cli_finish(shoal_job_stop(j->shoal, j->args.pool, j->name)));
    TRY(await(j, has_finished, "stopped"));
    return print_result(j, CLI_DONE);
}

static bool has_moved(struct job_command *j) {
    const bool is_service = j->job->spec->kind == SHOAL_SERVICE;
    const struct shoal_task_info *task = find_task(j, j->task);
    if (!task || job_state_is_final(task->state)) {
        return true;
    }
    return task->token > j->awaited && task->state == SHOAL_STATE_RUNNING && (task->ready || !is_service);
}

/* Without --task, the job must have one running task. */
static int choose_task(struct job_command *j) {
    const struct shoal_task_info *task;
    size_t count = 0;
    uint64_t chosen = 0;
    for (size_t i = 0; shoal_pool_task(j->view, j->name, i, &task) == 0; i++) {
        if (task->state == SHOAL_STATE_RUNNING && (j->task == JOB_ALL_TASKS || task->task == j->task)) {
            chosen = task->task;
            j->awaited = task->token;
            count++;
        }
    }

    if (count > 1) {
        (void)cli_refuse(j->args.cli, "job %s has %zu running tasks; choose one with --task", j->name, count);
        return CLI_USAGE;
    }
    if (count == 0) {
        cli_error("job %s has no %srunning task; see 'shoal job show %s'", j->name,
                  j->task == JOB_ALL_TASKS ? "" : "such ", j->name);
        return CLI_PRECONDITION;
    }
    j->task = chosen;
    return CLI_DONE;
}

static int job_move(struct job_command *j) {
    TRY(choose_task(j));
    TRY(cli_finish(shoal_job_move(j->shoal, j->args.pool, j->name, j->task, j->to)));
    TRY(await(j, has_moved, "moved"));
    const struct shoal_task_info *task = find_task(j, j->task);
    if (!task || task->token <= j->awaited) {
        cli_error("task %" PRIu64 " of job %s ended before it could move; see 'shoal job show %s'", j->task, j->name,
                  j->name);
        return CLI_PRECONDITION;
    }
    if (j->job->spec->movable && task->state_token < j->awaited) {
        cli_error("task %" PRIu64 " of job %s has restarted on %s without its latest state: %s", j->task, j->name,
                  task->agent, task->message);
        return CLI_FAILED;
    }

    if (j->args.json) {
        struct json_writer writer = json_begin_object(stdout);
        job_print_task_members(&writer, task);
        json_end(&writer);
    } else {
        printf("task %" PRIu64 " of %s has moved to ", j->task, j->name);
        format_name(stdout, task->agent, strlen(task->agent));
        putchar('\n');
    }
    return cli_finish_output();
}

static bool is_adopted(struct job_command *j) {
    return !j->job->disowned;
}

static int job_adopt(struct job_command *j) {
    const bool resumes = j->job->disowned;
    TRY(cli_finish(shoal_job_adopt(j->shoal, j->args.pool, j->name)));
    TRY(open_view(j, 0));
    TRY(await(j, is_adopted, "resumed"));
    if (!j->args.json) {
        printf("adopted job %s%s\n", j->name, resumes ? "; it resumes" : "");
    }
    note_expiry(j);
    return print_result(j, CLI_DONE);
}

static int job_rm(struct job_command *j) {
    TRY(cli_finish(shoal_job_remove(j->shoal, j->args.pool, j->name)));
    kept_inputs_warn_if_left(j->shoal, j->job);
    if (j->args.json) {
        JSON_LINE(stdout, json_text("name", j->name), json_bool("removed", true));
    }
    return cli_finish_output();
}

/* ---- add --------------------------------------------------------------------------------------------------------- */

static int check_kind(struct job_command *j, char zone_rules[TIME_ZONE_RULES_MAX]) {
    struct shoal_job_spec *spec = &j->args.spec;
    uint64_t next_ms;
    spec->kind = spec->schedule ? SHOAL_PERIODIC : SHOAL_SERVICE;
    const char *refused = spec->schedule ? "count check check-every exclusive min-healthy wait" : "time-zone tries out";
    const char *where = spec->schedule ? "with --cron" : "without --cron";
    if (cli_check_options(j->args.cli, where, cli_given(j->args.cli, refused), 0) == CLI_STOP) {
        return CLI_STOP;
    }

    if (spec->zone && !time_zone_rules(spec->zone, time(NULL), zone_rules)) {
        return cli_refuse(j->args.cli, "job: unknown time zone '%s'; use a name from tzdata, such as Europe/Berlin",
                          spec->zone);
    }
    spec->zone_rules = spec->zone ? zone_rules : NULL;
    if (spec->schedule && shoal_schedule_next(spec->schedule, spec->zone_rules, 0, &next_ms) != 0) {
        return cli_refuse(j->args.cli, "job: --cron: %s", shoal_error());
    }
    return CLI_END;
}

static const char *submission_outcome(const struct shoal_submission *submission) {
    if (submission->unchanged) {
        return "unchanged";
    }
    return submission->updated ? "updated" : "added";
}

static int report_added(struct job_command *j, const struct shoal_submission *submission) {
    char next[FORMAT_TIME_MAX];
    const int exit_code = open_view(j, submission->revision);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    const uint64_t next_ms = j->job->obstacle ? 0 : job_next_ms(j->job);
    format_time(next_ms, next);
    if (!j->args.json) {
        printf("%s job %s%s%s\n", submission_outcome(submission), j->name, next_ms != 0 ? "; its next run is at " : "",
               next_ms != 0 ? next : "");
        (void)fflush(stdout);
    }
    if (!submission->unchanged) {
        job_print_input_notes(&j->args.spec);
    }
    note_expiry(j);
    if (j->job->obstacle) {
        cli_warning("job %s cannot start until an agent fits: %s", j->name, j->job->obstacle);
    }
    if (submission->guarded && !submission->rolls_back) {
        cli_warning("this update cannot be rolled back, because the last good version has another key");
    }
    if (cli_given(j->args.cli, "wait")) {
        return job_wait(j);
    }
    return print_result(j, CLI_DONE);
}

/* By default, the healthy times of all instances take at most half of the time of --wait. */
static uint64_t healthy_time_ms(const struct submit_args *args) {
    if (args->parsed.healthy_ms != 0) {
        return args->parsed.healthy_ms;
    }
    const uint64_t share_ms = 1 + args->wait_ms / 2 / MAX(args->spec.count, 1);
    return MIN(share_ms, HEALTHY_DEFAULT_MS);
}

static int submit(struct job_command *j, const struct shoal_job_secret *secret, struct shoal_job_pin *pins) {
    struct submit_args *args = &j->args;
    const struct shoal_submission *submission;
    struct kept_inputs kept;
    kept_inputs_init(&kept, j->view, j->name, pins, args->inputs.count);
    args->spec.pins = pins;
    args->spec.healthy_ms = args->spec.kind == SHOAL_SERVICE ? healthy_time_ms(args) : 0;
    struct shoal_op *op = shoal_job_submit(j->shoal, args->pool, &args->spec, secret);
    const int rc = shoal_job_submission(op, &submission);
    if (rc != 0) {
        const int exit_code = cli_report(op, rc);
        return rc == SHOAL_ERR_INVALID ? CLI_USAGE : exit_code;
    }
    kept_inputs_store(&kept, j->shoal, &args->spec, submission);
    return report_added(j, submission);
}

static int job_add(struct job_command *j) {
    struct submit_args *args = &j->args;
    char zone_rules[TIME_ZONE_RULES_MAX];
    struct shoal_job_secret secret;
    struct shoal_job_pin *pins = NULL;
    args->spec.name = j->name;
    if (check_kind(j, zone_rules) == CLI_STOP) {
        return args->cli->exit;
    }
    if (submit_args_finish(args, 2) == CLI_STOP) {
        return args->cli->exit;
    }
    if (submit_files_check(args, NULL) == CLI_STOP) {
        return args->cli->exit;
    }

    int exit_code = CLI_FAILED;
    if (!submit_key_load(args->key_path, &secret)) {
        goto done;
    }
    exit_code = cli_connect_lasting(args->cli, &j->shoal);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    exit_code = submit_files_pin(args, NULL, j->shoal, &pins);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    /* Only the inputs need the present job. The submission reports an invalid pool. */
    j->view = shoal_pool_watch(j->shoal, args->pool);
    (void)shoal_pool_next(j->view, NULL);
    exit_code = submit(j, &secret, pins);
done:
    explicit_bzero(&secret, sizeof(secret));
    free(pins);
    return exit_code;
}

/* The file becomes the command line of 'add', so both have the same options and the same checks. */
static int job_apply(struct job_command *j) {
    struct cli_args *cli = j->args.cli;
    struct submit_list words = {0};
    int exit_code = CLI_USAGE;
    if (!job_file_read(j->name, &words)) {
        goto done;
    }

    cli->argc = (int)words.count;
    cli->argv = words.items;
    cli->rows.count = 0;
    optind = 0;
    if (cli_parse(cli, j) != CLI_END) {
        exit_code = cli->exit;
        goto done;
    }
    j->name = cli->operands[1];
    exit_code = job_add(j);
done:
    submit_list_release(&words);
    return exit_code;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct job_verb {
    const char *name;
    int (*run)(struct job_command *j);
    const char *options;     /* that it takes; NULL for 'add', which takes all that describe a job */
    bool has_name, has_view; /* with the latter, the job has been found before `run` */
} VERBS[] = {
    {"key", job_key, "key json", false, false},
    {"add", job_add, NULL, true, false},
    {"apply", job_apply, "pool json key wait", true, false},
    {"export", job_export, "pool json", true, true},
    {"ls", job_ls, "pool json all metrics", false, false},
    {"show", job_show, "pool json", true, true},
    {"items", job_items, "pool json", true, true},
    {"logs", job_logs, "pool json follow task", true, true},
    {"wait", job_wait, "pool json wait", true, true},
    {"run", job_run, "pool json key wait", true, true},
    {"restart", job_restart, "pool json key wait", true, true},
    {"stop", job_stop, "pool json wait", true, true},
    {"move", job_move, "pool json wait task to", true, true},
    {"adopt", job_adopt, "pool json", true, true},
    {"rm", job_rm, "pool json", true, true},
};

/* Returns NULL if the command is over. */
static const struct job_verb *read_arguments(struct job_command *j) {
    struct cli_args *cli = j->args.cli;
    const struct job_verb *verb = NULL;
    char where[32];
    if (cli_parse(cli, j) == CLI_STOP) {
        return NULL;
    }

    for (size_t i = 0; cli->operand_count > 0 && i < COUNT_OF(VERBS); i++) {
        if (strcmp(cli->operands[0], VERBS[i].name) == 0) {
            verb = &VERBS[i];
        }
    }
    if (!verb) {
        (void)cli_refuse(cli, "job: expected key, add, apply, export, ls, show, items, logs, wait, run, restart, "
                              "stop, move, adopt or rm");
        return NULL;
    }

    const int command_words = verb->run == job_add ? MAX(cli->after_dashes, 0) : 0;
    if (verb->has_name && cli->operand_count - command_words < 2) {
        (void)cli_refuse(cli, "job %s: the name of the %s is missing", verb->name,
                         verb->run == job_apply ? "file" : "job");
        return NULL;
    }
    (void)snprintf(where, sizeof(where), "with '%s'", verb->name);
    j->name = verb->has_name ? cli->operands[1] : NULL;
    uint64_t refused;
    if (verb->options) {
        refused = cli_given_except(cli, verb->options);
    } else {
        refused = cli_given(cli, "all metrics follow task to");
    }

    int operands_max = verb->has_name ? 2 : 1;
    if (verb->run == job_add) {
        operands_max = cli->argc;
    }
    if (cli_expect_operands(cli, 1, operands_max) == CLI_STOP) {
        return NULL;
    }
    if (cli_check_options(cli, where, refused, 0) == CLI_STOP) {
        return NULL;
    }
    return verb;
}

static int run_verb(struct job_command *j) {
    const struct job_verb *verb = read_arguments(j);
    if (!verb) {
        return j->args.cli->exit;
    }
    j->deadline_ms = submit_args_deadline(&j->args);
    if (verb->has_view) {
        TRY(open_view(j, 0));
    }
    return verb->run(j);
}

static int job_main(struct cli_args *args) {
    struct job_command j = {.task = JOB_ALL_TASKS};
    submit_args_init(&j.args, args);
    const int exit_code = run_verb(&j);
    shoal_close(j.shoal);
    submit_args_release(&j.args);
    return exit_code;
}

static const struct cli_option options[] = {
    {"count", 0, "N", "Keep N instances of the service running (default 1).",
     CLI_COUNT(struct job_command, args.spec.count, 1, SHOAL_JOB_INSTANCES_MAX),
     SUBMIT_TAKES("a number from 1 to {most}")},
    {"check", 0, "CHECK", "Check an instance's health: tcp, http, http:/PATH or a shell command.",
     CLI_FIELD(submit_read_setting, struct submit_list, struct job_command, args.settings)},
    {"check-every", 0, "TIME", "Wait TIME between checks.",
     CLI_FIELD(submit_read_setting, struct submit_list, struct job_command, args.settings)},
    {"min-healthy", 0, "TIME", "Continue an update when a new instance has been ready for TIME (default 10s).",
     CLI_FIELD(submit_read_setting, struct submit_list, struct job_command, args.settings)},
    {"exclusive", 0, NULL, "Stop an instance whose agent loses the swarm, so that two never overlap.",
     CLI_FLAG(struct job_command, args.spec.exclusive)},
    {"cron", 0, "SCHEDULE", "Run COMMAND periodically: '0 3 * * *', @daily or '@every 90s'.",
     CLI_TEXT(struct job_command, args.spec.schedule)},
    {"time-zone", 0, "ZONE", "Read the schedule in this zone, such as Europe/Berlin (default UTC).",
     CLI_TEXT(struct job_command, args.spec.zone)},
    {"allow-run", 0, NULL, "Let every client that may write the pool run or restart the job.",
     CLI_FIELD(submit_read_setting, struct submit_list, struct job_command, args.settings)},
    {"pin", 0, "NAME[@VERSION]", "Fetch NAME as --in does, but always with its present content, or that of VERSION.",
     CLI_FIELD(submit_read_setting, struct submit_list, struct job_command, args.settings)},
    {CLI_INCLUDE(submit_options, struct job_command, args)},
    {"all", 0, NULL, "List the finished jobs of 'shoal run' too.", CLI_NO_FIELD},
    {"metrics", 0, NULL, "List the jobs as metrics, in the text format of Prometheus.", CLI_NO_FIELD},
    {"follow", 'f', NULL, "Keep printing new output until the job has finished.", CLI_NO_FIELD},
    {"task", 0, "N", "Select one task or instance, numbered from 0.", CLI_COUNT(struct job_command, task, 0, INT64_MAX),
     SUBMIT_TAKES("a number from 'shoal job show'")},
    {"to", 0, "AGENT", "Move the task to this agent (default: any other that fits).", CLI_TEXT(struct job_command, to)},
    {"wait", 0, "TIME", "Exit with 75 after waiting for TIME. With 'add', wait as 'wait' does.",
     CLI_DURATION(struct job_command, args.wait_ms, 0, UINT64_MAX), SUBMIT_TAKES("a time, such as 30s")},
    {"json", 0, NULL, "Print JSON.", CLI_FLAG(struct job_command, args.json)},
    {0}};

const struct cli_command command_job = {
    .name = "job",
    .summary = "keep services running, schedule commands, and manage jobs",
    .synopsis = "  shoal job [--json] key [--key FILE]\n"
                "  shoal job [-d DIR] [--json] add NAME [--count N] [--check CHECK] [OPTION...] -- COMMAND...\n"
                "  shoal job [-d DIR] [--json] add NAME --cron SCHEDULE [--time-zone ZONE] [OPTION...] -- COMMAND...\n"
                "  shoal job [-d DIR] [--json] apply FILE [--wait TIME]\n"
                "  shoal job [-d DIR] [--json] ls [--all|--metrics]\n"
                "  shoal job [-d DIR] [--json] show|items|export|adopt|rm NAME\n"
                "  shoal job [-d DIR] [--json] logs NAME [-f] [--task N]\n"
                "  shoal job [-d DIR] [--json] wait|run|restart|stop NAME [--wait TIME]\n"
                "  shoal job [-d DIR] [--json] move NAME [--task N] [--to AGENT] [--wait TIME]\n",
    .options = options,
    .description =
        "'key' creates your signing key unless it exists, and prints the line for the agents' trust file.\n\n"
        "'add' with the name of an existing job replaces all its options and resumes it. A service is updated\n"
        "one instance at a time, and rolled back if a new one ends. With --port, service discovery lists it\n"
        "under NAME. 'export' prints a job as JSON, and 'apply' adds such a file, or standard input for -.\n\n"
        "Each run of a schedule reads the versions that its inputs have at the run's start. An input that is\n"
        "the job's program, or is given with --pin, keeps its content until the job is added again.\n\n"
        "A job stops if its inputs, outputs, grants or service name exceed the present rights of the client\n"
        "that has submitted it. 'adopt' puts your rights in their place, and resumes a job that has stopped so.\n\n"
        "'show' lists the tasks, and the reason of each agent that cannot take one. 'wait' returns when a\n"
        "service is ready and up to date, when a batch has finished, or after the next run of a periodic job;\n"
        "its exit status is that of 'shoal run'. 'stop' keeps the job and its logs, and 'rm' removes both.\n\n"
        "'items' prints the job log of a list, for 'shoal run --joblog FILE --resume'.\n\n"
        "'run' starts a periodic job now, and 'restart' replaces the instances of a service one at a time.\n"
        "Both wait for the result. They need a trusted key, admin access, or a job with --allow-run.\n",
    .run = job_main,
    .nonempty_values = true,
};
