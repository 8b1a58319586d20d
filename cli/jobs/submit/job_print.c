/* Prints jobs and tasks as tables and as JSON, and derives their results and exit codes. */
#include "cli/jobs/submit/job_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/jobs/input_pin.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define EXIT_NOT_STARTED 126
#define EXIT_SIGNAL_BASE 128
#define EXIT_STATUS_MAX 255
#define OBSTACLES_SHOWN 5
#define COLUMN_GAP 2
#define NOTE_SIZE 48
#define PROGRESS_SIZE 128
#define RECOVERY_MS 60000
#define MILLI_PER_CPU 1000.0
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=/.,:@%{}"

static const char *kind_name(int kind) {
    switch (kind) {
    case SHOAL_SERVICE:
        return "service";
    case SHOAL_PERIODIC:
        return "periodic";
    default:
        return "batch";
    }
}

/* An agent starts a new schedule by the swarm's clock. Until then, the local clock gives an estimate. */
uint64_t job_next_ms(const struct shoal_job_info *job) {
    if (job->next_ms != 0) {
        return job->next_ms;
    }
    if (job->spec->kind != SHOAL_PERIODIC || job_state_is_final(job->state)) {
        return 0;
    }

    const uint64_t now_ms = (uint64_t)time(NULL) * MS_PER_SECOND;
    uint64_t next_ms;
    const int rc = shoal_schedule_next(job->spec->schedule, job->spec->zone_rules, now_ms, &next_ms);
    return rc == 0 ? next_ms : 0;
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

/* Leaves `out` empty if the exit explains nothing. */
static void describe_exit(const struct shoal_task_info *task, bool has_message, char out[NOTE_SIZE]) {
    out[0] = '\0';

    /* The status of such a task may be that of an earlier attempt. */
    if (task->state == SHOAL_STATE_LOST || task->unhealthy) {
        return;
    }
    if (task->signal != 0) {
        const char *name = sys_signal_name(task->signal);
        if (name) {
            (void)snprintf(out, NOTE_SIZE, "killed by SIG%s", name);
        } else {
            (void)snprintf(out, NOTE_SIZE, "killed by signal %d", task->signal);
        }
        return;
    }

    const bool is_plain_success = task->exit_status == 0 && !has_message;
    if (task->exit_status > 0 || is_plain_success) {
        (void)snprintf(out, NOTE_SIZE, "exit status %d", task->exit_status);
    }
}

void job_task_result(const struct shoal_task_info *task, char out[JOB_RESULT_SIZE]) {
    const char *message = task->message ? task->message : "";
    char end[NOTE_SIZE];

    describe_exit(task, message[0] != '\0', end);
    if (message[0] != '\0' && end[0] != '\0') {
        (void)snprintf(out, JOB_RESULT_SIZE, "%s (%s)", message, end);
    } else {
        (void)snprintf(out, JOB_RESULT_SIZE, "%s%s", message, end);
    }
}

static bool is_completed_run(const struct shoal_task_info *task) {
    return job_state_is_final(task->state) && task->state != SHOAL_STATE_STOPPED;
}

/* An instance without a check is ready between its crashes. An attempt that was stopped leaves a message. */
static bool has_just_crashed_again(const struct shoal_task_info *task) {
    const bool was_stopped = task->message && task->message[0] != '\0';
    return task->failures > 1 && !was_stopped && sys_wall_ms() < task->started_ms + RECOVERY_MS;
}

static bool is_failing_instance(const struct shoal_task_info *task) {
    if (job_state_is_final(task->state)) {
        return false;
    }
    if (task->ready) {
        return has_just_crashed_again(task);
    }
    return task->failures > 0 || task->unhealthy;
}

struct job_history job_history(struct shoal_op *view, const struct shoal_job_info *job) {
    struct job_history history = {.state = SHOAL_STATE_PENDING};
    const struct shoal_task_info *task;
    if (job->spec->kind == SHOAL_BATCH) {
        return history;
    }

    /* Tasks are listed in order, so the last match decides. */
    for (size_t i = 0; shoal_pool_task(view, job->spec->name, i, &task) == 0; i++) {
        if (job->spec->kind == SHOAL_PERIODIC && is_completed_run(task)) {
            history.state = task->state;
            job_task_result(task, history.result);
        } else if (job->spec->kind == SHOAL_SERVICE && is_failing_instance(task)) {
            history.state = SHOAL_STATE_FAILED;
            job_task_result(task, history.result);
        }
        if (task->state == SHOAL_STATE_SUCCEEDED) {
            history.succeeded_ms = task->ended_ms;
        }
    }
    return history;
}

static int exit_code_of_state(int state) {
    switch (state) {
    case SHOAL_STATE_SUCCEEDED:
        return CLI_DONE;
    case SHOAL_STATE_LOST:
        return CLI_UNSURE;
    default:
        return CLI_FAILED;
    }
}

int job_task_exit_code(const struct shoal_task_info *task) {
    if (task->state != SHOAL_STATE_FAILED) {
        return exit_code_of_state(task->state);
    }

    /* A failed command reports its end as it would in a shell. */
    if (task->signal > 0 && task->signal < EXIT_SIGNAL_BASE) {
        return EXIT_SIGNAL_BASE + task->signal;
    }
    if (task->exit_status > 0 && task->exit_status <= EXIT_STATUS_MAX) {
        return task->exit_status;
    }
    if (task->exit_status < 0) {
        return EXIT_NOT_STARTED;
    }
    return CLI_FAILED;
}

int job_exit_code(const struct shoal_job_info *job) {
    return exit_code_of_state(job->state);
}

bool job_print_obstacles(struct shoal_op *view, const char *name) {
    const struct shoal_agent_info *agent;
    size_t count = 0;
    for (; shoal_pool_agent(view, name, count, &agent) == 0; count++) {
        if (!agent->reason) {
            return false;
        }
    }

    if (count == 0) {
        cli_log("job %s is waiting: the pool has no agent; start one with 'shoal agent'", name);
    }
    for (size_t i = 0; i < OBSTACLES_SHOWN && shoal_pool_agent(view, name, i, &agent) == 0; i++) {
        cli_log("job %s is waiting: agent %s: %s", name, agent->name, agent->reason);
    }
    if (count > OBSTACLES_SHOWN) {
        cli_log("'shoal job show %s' lists the reasons of all %zu agents", name, count);
    }
    return true;
}

/* Writes the inputs that follow their names, or else the pinned ones, and a NULL. */
static shoal_strings select_inputs(const struct shoal_job_spec *spec, bool follows,
                                   const char *out[SHOAL_JOB_FILES_MAX + 1]) {
    size_t count = 0;
    for (size_t i = 0; spec->inputs && spec->inputs[i]; i++) {
        if (input_follows(spec, i) == follows) {
            out[count++] = spec->inputs[i];
        }
    }
    out[count] = NULL;
    return out;
}

/* ---- JSON -------------------------------------------------------------------------------------------------------- */

static struct json_member optional_text(const char *key, const char *text) {
    const bool is_set = text && text[0] != '\0';
    return json_text(key, is_set ? text : NULL);
}

static struct json_member optional_time(const char *key, uint64_t ms) {
    return json_or_null(ms != 0, json_time(key, ms));
}

void job_print_members(struct json_writer *writer, const struct shoal_job_info *job) {
    const struct shoal_job_spec *spec = job->spec;
    JSON_PUT(writer, json_text("name", spec->name), optional_text("kind", kind_name(spec->kind)),
             optional_text("state", shoal_job_state_name(job->state)), json_texts("command", spec->command, SIZE_MAX),
             json_big_uint("generation", job->generation), optional_time("submitted", job->submitted_ms));
    JSON_PUT_OBJECT(writer, "counts", json_big_uint("total", job->tasks), json_big_uint("pending", job->pending),
                    json_big_uint("running", job->running), json_big_uint("ready", job->ready),
                    json_big_uint("outdated", job->outdated), json_big_uint("succeeded", job->succeeded),
                    json_big_uint("failed", job->failed), json_big_uint("lost", job->lost),
                    json_big_uint("stopped", job->stopped));

    JSON_PUT(writer, optional_text("obstacle", job->obstacle), optional_text("owner", job->owner),
             json_bool("disowned", job->disowned));
    if (spec->kind == SHOAL_SERVICE) {
        JSON_PUT(writer, json_bool("updating", job->updating), json_bool("rolled_back", job->rolled_back),
                 optional_text("update_failure", job->update_failure));
    }
    if (spec->kind == SHOAL_PERIODIC) {
        JSON_PUT(writer, optional_text("schedule", spec->schedule), optional_text("time_zone", spec->zone),
                 optional_time("next", job_next_ms(job)), json_big_uint("skipped", job->skipped));
    }
}

void job_print_history_members(struct json_writer *writer, struct shoal_op *view, const struct shoal_job_info *job) {
    const struct job_history history = job_history(view, job);
    const char *state = NULL;
    if (history.state != SHOAL_STATE_PENDING) {
        state = shoal_job_state_name(history.state);
    }
    JSON_PUT(writer, optional_text("last_state", state), optional_text("last_result", history.result),
             optional_time("last_success", history.succeeded_ms));
}

void job_print_task_members(struct json_writer *writer, const struct shoal_task_info *task) {
    const bool has_exited = task->exit_status >= 0 && task->signal == 0;
    JSON_PUT(writer, json_big_uint("task", task->task), optional_text("state", shoal_job_state_name(task->state)),
             json_bool("ready", task->ready), json_bool("moving", task->moving), optional_text("agent", task->agent),
             json_big_uint("token", task->token), json_big_uint("generation", task->generation),
             optional_time("tick", task->tick_ms), optional_time("started", task->started_ms),
             optional_time("ended", task->ended_ms), json_uint("attempts", task->attempts),
             json_uint("failures", task->failures), json_uint("evictions", task->evictions),
             json_or_null(has_exited, json_int("exit_status", task->exit_status)),
             json_or_null(task->signal != 0, json_int("signal", task->signal)),
             optional_text("message", task->message));
}

void job_print_detail_members(struct json_writer *writer, struct shoal_op *view, const char *name,
                              const struct shoal_job_info *job) {
    const struct shoal_job_spec *spec = job->spec;
    const struct shoal_task_info *task;
    const struct shoal_agent_info *agent;
    const char *pinned[SHOAL_JOB_FILES_MAX + 1];
    job_print_members(writer, job);
    job_print_history_members(writer, view, job);
    JSON_PUT(writer, json_hex("key", job->key.bytes, sizeof(job->key.bytes)), optional_time("expires", job->expires_ms),
             json_texts("on", spec->selector, SIZE_MAX), json_texts("environment", spec->environment, SIZE_MAX),
             json_texts("inputs", spec->inputs, SIZE_MAX), json_texts("outputs", spec->outputs, SIZE_MAX),
             json_texts("settings", spec->settings, SIZE_MAX), json_decimal("cpus", spec->cpu_milli / MILLI_PER_CPU),
             json_big_uint("memory", spec->memory_bytes), json_big_uint("tries", spec->tries),
             json_big_uint("grace_ms", spec->grace_ms), json_bool("movable", spec->movable),
             json_bool("exclusive", spec->exclusive),
             json_texts("pinned", select_inputs(spec, false, pinned), SIZE_MAX));

    json_set_gap(writer, JSON_ONE_PER_LINE);
    json_open_array(writer, "tasks");
    json_set_gap(writer, JSON_ONE_PER_LINE " ");
    for (size_t i = 0; shoal_pool_task(view, name, i, &task) == 0; i++) {
        json_open_object(writer, NULL);
        job_print_task_members(writer, task);
        json_close(writer);
    }
    json_close(writer);

    json_open_array(writer, "agents");
    json_set_gap(writer, JSON_ONE_PER_LINE " ");
    for (size_t i = 0; shoal_pool_agent(view, name, i, &agent) == 0; i++) {
        JSON_PUT_OBJECT(writer, NULL, json_text("name", agent->name), json_bool("fits", !agent->reason),
                        optional_text("reason", agent->reason));
    }
    json_close(writer);
}

/* ---- tables ------------------------------------------------------------------------------------------------------ */

/* Prints a dash for an empty text. Returns the size of the text. */
static int print_text(const char *text) {
    if (text[0] == '\0') {
        text = "-";
    }
    format_name(stdout, text, strlen(text));
    return (int)strlen(text);
}

static void print_cell(const char *text, int width) {
    const int size = print_text(text);
    printf("%*s", MAX(width - size, 0) + COLUMN_GAP, "");
}

static void print_last_cell(const char *text) {
    (void)print_text(text);
    putchar('\n');
}

static int widen_to_fit(int width, const char *text) {
    const int size = (int)strnlen(text, SHOAL_JOB_NAME_MAX);
    return MAX(size, width);
}

static void print_word(const char *word) {
    const bool is_plain = word[0] != '\0' && word[strspn(word, PLAIN_CHARACTERS)] == '\0';
    if (is_plain) {
        fputs(word, stdout);
        return;
    }

    putchar('\'');
    while (*word != '\0') {
        const size_t size = strcspn(word, "'");
        format_name(stdout, word, size);
        word += size;
        if (*word == '\'') {
            fputs("'\\''", stdout);
            word++;
        }
    }
    putchar('\'');
}

/* Ends the line with words that are quoted as for a shell, so that their boundaries show. */
static void print_words(shoal_strings words) {
    for (size_t i = 0; words && words[i]; i++) {
        if (i > 0) {
            putchar(' ');
        }
        print_word(words[i]);
    }
    putchar('\n');
}

static void describe_progress(const struct shoal_job_info *job, char *out, size_t size) {
    char next[FORMAT_TIME_MAX];

    if (job->spec->kind == SHOAL_PERIODIC) {
        const uint64_t next_ms = job_next_ms(job);
        format_time(next_ms, next);
        (void)snprintf(out, size, "next %s", next_ms != 0 ? next : "never");
    } else if (job->spec->kind == SHOAL_SERVICE) {
        (void)snprintf(out, size, "%" PRIu64 "/%" PRIu32 " ready", job->ready, job->spec->count);
    } else {
        (void)snprintf(out, size, "%" PRIu64 "/%" PRIu64 " succeeded", job->succeeded, job->tasks);
    }
}

static const char *update_note(const struct shoal_job_info *job) {
    if (job->rolled_back) {
        return ", rolled back";
    }
    return job->update_failure ? ", update failed" : "";
}

static const char *history_note(const struct shoal_job_info *job, const struct job_history *history) {
    if (history->state < SHOAL_STATE_FAILED) {
        return "";
    }
    if (job->spec->kind == SHOAL_SERVICE) {
        return ", failing";
    }
    return history->state == SHOAL_STATE_LOST ? ", last run lost" : ", last run failed";
}

/* A job without problems has no notes. */
static void append_problems(struct shoal_op *view, const struct shoal_job_info *job, char *out, size_t size) {
    const struct job_history history = job_history(view, job);
    const size_t used = strlen(out);
    char outdated[NOTE_SIZE] = "";
    if (job->outdated > 0 && job->spec->kind == SHOAL_SERVICE) {
        (void)snprintf(outdated, sizeof(outdated), ", %" PRIu64 " outdated", job->outdated);
    }
    const char *obstacle = "";
    if (job->disowned) {
        obstacle = ", its owner lacks rights";
    } else if (job->obstacle && job->spec->kind != SHOAL_BATCH) {
        obstacle = ", no agent fits";
    }
    (void)snprintf(out + used, size - used, "%s%s%s%s", outdated, update_note(job), history_note(job, &history),
                   obstacle);
}

/* Every 'shoal run' leaves a finished batch behind, and these would fill the list. */
static bool is_listed(const struct shoal_job_info *job, bool all) {
    if (all) {
        return true;
    }
    const bool is_finished_batch = job->spec->kind == SHOAL_BATCH && job_state_is_final(job->state);
    const bool is_named = strncmp(job->spec->name, JOB_UNNAMED_PREFIX, strlen(JOB_UNNAMED_PREFIX)) != 0;
    return is_named || !is_finished_batch;
}

static void print_list_json(struct shoal_op *view, bool all) {
    const struct shoal_job_info *job;
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);

    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (!is_listed(job, all)) {
            continue;
        }
        json_open_object(&list, NULL);
        job_print_members(&list, job);
        job_print_history_members(&list, view, job);
        json_close(&list);
    }
    json_end(&list);
}

static void print_list_row(struct shoal_op *view, const struct shoal_job_info *job, int width) {
    char progress[PROGRESS_SIZE];
    describe_progress(job, progress, sizeof(progress));
    append_problems(view, job, progress, sizeof(progress));

    print_cell(job->spec->name, width);
    printf("%-8s  %-9s  %-25s  ", kind_name(job->spec->kind), shoal_job_state_name(job->state), progress);
    print_words(job->spec->command);
}

static void print_list_table(struct shoal_op *view, bool all) {
    const struct shoal_job_info *job;
    int width = (int)strlen("NAME");

    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (is_listed(job, all)) {
            width = widen_to_fit(width, job->spec->name);
        }
    }

    printf("%-*s  %-8s  %-9s  %-25s  COMMAND\n", width, "NAME", "KIND", "STATE", "PROGRESS");
    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (is_listed(job, all)) {
            print_list_row(view, job, width);
        }
    }
}

void job_print_list(struct shoal_op *view, bool all, bool json) {
    if (json) {
        print_list_json(view, all);
    } else {
        print_list_table(view, all);
    }
}

static void print_field(const char *name, shoal_strings words) {
    if (words && words[0] && words[0][0] != '\0') {
        printf("%-13s", name);
        print_words(words);
    }
}

static void print_note(const char *name, const char *start, const char *text) {
    if (text && text[0] != '\0') {
        printf("%-13s%s", name, start);
        print_last_cell(text);
    }
}

static void print_state(struct shoal_op *view, const struct shoal_job_info *job) {
    const struct shoal_job_spec *spec = job->spec;
    char progress[PROGRESS_SIZE];

    describe_progress(job, progress, sizeof(progress));
    print_field("name:", (const char *[]){spec->name, NULL});
    printf("kind:        %s%s%s\n", kind_name(spec->kind), spec->movable ? ", movable" : "",
           spec->exclusive ? ", exclusive" : "");
    printf("state:       %s, %s\n", shoal_job_state_name(job->state), progress);
    printf("tasks:       %" PRIu64 " pending, %" PRIu64 " running, %" PRIu64 " failed, %" PRIu64 " lost\n",
           job->pending, job->running, job->failed, job->lost);
    if (job->outdated > 0) {
        printf("outdated:    %" PRIu64 " of the running tasks\n", job->outdated);
    }

    print_note("update:", job->rolled_back ? "rolled back, because " : "failed, because ", job->update_failure);
    if (job->updating && !job->update_failure) {
        print_note("update:", "", "in progress");
    }
    print_note("last result:", "", job_history(view, job).result);
    print_note("obstacle:", "", job->obstacle);
}

static void print_specification(const struct shoal_job_info *job) {
    const struct shoal_job_spec *spec = job->spec;
    const bool has_zone = spec->zone && spec->zone[0] != '\0';
    const char *pinned[SHOAL_JOB_FILES_MAX + 1];
    char time[FORMAT_TIME_MAX], memory[FORMAT_SIZE_MAX], key[HEX_SIZE(sizeof(job->key.bytes))];

    print_field("command:", spec->command);
    print_field("schedule:", (const char *[]){spec->schedule, has_zone ? spec->zone : "UTC", NULL});
    if (job->skipped > 0) {
        printf("skipped:     %" PRIu64 " ticks, because the previous run had not finished\n", job->skipped);
    }
    print_field("on:", spec->selector);
    print_field("environment:", spec->environment);
    print_field("inputs:", spec->inputs);
    if (spec->kind == SHOAL_PERIODIC) {
        print_field("pinned:", select_inputs(spec, false, pinned));
    }
    print_field("outputs:", spec->outputs);
    print_field("settings:", spec->settings);

    printf("reserves:    %g cores", spec->cpu_milli / MILLI_PER_CPU);
    if (spec->memory_bytes != 0) {
        format_size(spec->memory_bytes, memory);
        printf(", %s", memory);
    }
    putchar('\n');

    format_time(job->submitted_ms, time);
    hex_encode(job->key.bytes, sizeof(job->key.bytes), key);
    printf("submitted:   %s, generation %" PRIu64 "\nkey:         %s\n", time, job->generation, key);
    if (job->owner) {
        print_note("owner:", "", job->owner[0] != '\0' ? job->owner : "a local client of a node");
    }
}

void job_print_input_notes(const struct shoal_job_spec *spec) {
    for (size_t i = 0; spec->kind == SHOAL_PERIODIC && spec->inputs && spec->inputs[i]; i++) {
        if (input_follows(spec, i)) {
            cli_note("each run reads the newest %s; if that is code, give it with --pin", spec->inputs[i]);
        } else {
            cli_note("%s is pinned; add the job again to use a later version", spec->inputs[i]);
        }
    }
}

static const char *task_state_name(const struct shoal_task_info *task) {
    if (task->state == SHOAL_STATE_RUNNING && task->moving) {
        return "moving";
    }
    if (task->state == SHOAL_STATE_RUNNING && task->ready) {
        return "ready";
    }
    return shoal_job_state_name(task->state);
}

static void print_tasks(struct shoal_op *view, const char *name, int width) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(view, name, i, &task) == 0; i++) {
        char result[JOB_RESULT_SIZE], started[FORMAT_TIME_MAX];
        if (i == 0) {
            printf("\n%-6s  %-9s  %-*s  %-20s  ATTEMPTS  LAST RESULT\n", "TASK", "STATE", width, "AGENT", "STARTED");
        }
        job_task_result(task, result);
        format_time(task->started_ms, started);
        printf("%-6" PRIu64 "  %-9s  ", task->task, task_state_name(task));
        print_cell(task->agent, width);
        printf("%-20s  %-8" PRIu32 "  ", task->started_ms != 0 ? started : "-", task->attempts);
        print_last_cell(result);
    }
}

static void print_agents(struct shoal_op *view, const char *name, int width) {
    const struct shoal_agent_info *agent;

    printf("\n%-*s  CAN TAKE A FURTHER TASK\n", width, "AGENT");
    for (size_t i = 0; shoal_pool_agent(view, name, i, &agent) == 0; i++) {
        print_cell(agent->name, width);
        if (agent->reason) {
            fputs("no: ", stdout);
            print_last_cell(agent->reason);
        } else {
            print_last_cell("yes");
        }
    }
}

void job_print_details(struct shoal_op *view, const char *name, bool json) {
    const struct shoal_job_info *job;
    const struct shoal_agent_info *agent;
    int width = (int)strlen("AGENT");
    size_t count = 0;

    if (shoal_pool_job(view, name, 0, &job) != 0) {
        return;
    }
    if (json) {
        struct json_writer writer = json_begin_object(stdout);
        job_print_detail_members(&writer, view, name, job);
        json_end(&writer);
        return;
    }
    const bool finished = job_state_is_final(job->state);
    print_state(view, job);
    print_specification(job);

    /* Both tables have a column of agents, with the same width. */

    for (; shoal_pool_agent(view, name, count, &agent) == 0; count++) {
        width = widen_to_fit(width, agent->name);
    }
    print_tasks(view, name, width);
    if (finished) {
        return;
    }

    if (count == 0) {
        puts("\nThe pool has no agent.");
    } else {
        print_agents(view, name, width);
    }
}
