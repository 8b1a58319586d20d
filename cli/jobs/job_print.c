#include "cli/jobs/job_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/digest.h"

#define EXIT_NOT_STARTED 126
#define OBSTACLES_SHOWN 5
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=/.,:@%{}"

static const char *kind_name(int kind) {
    return kind == SHOAL_SERVICE ? "service" : kind == SHOAL_PERIODIC ? "periodic" : "batch";
}

/* An agent starts a new schedule by the swarm's clock. Until then, the local clock gives an estimate. */
uint64_t job_next_ms(const struct shoal_job_info *job) {
    uint64_t next_ms;
    if (job->next_ms != 0 || job->spec->kind != SHOAL_PERIODIC || job_state_is_final(job->state)) {
        return job->next_ms;
    }
    const int rc =
        shoal_schedule_next(job->spec->schedule, job->spec->zone_rules, (uint64_t)time(NULL) * 1000, &next_ms);
    return rc == 0 ? next_ms : 0;
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

void job_task_result(const struct shoal_task_info *task, char out[JOB_RESULT_SIZE]) {
    const char *message = task->message ? task->message : "", *name = sigabbrev_np(task->signal);
    char end[48] = "";
    if (task->state == SHOAL_STATE_LOST) {
        end[0] = '\0'; /* the status may be that of an earlier attempt */
    } else if (task->signal != 0 && name) {
        (void)snprintf(end, sizeof(end), "killed by SIG%s", name);
    } else if (task->signal != 0) {
        (void)snprintf(end, sizeof(end), "killed by signal %d", task->signal);
    } else if (task->exit_status > 0 || (task->exit_status == 0 && message[0] == '\0')) {
        (void)snprintf(end, sizeof(end), "exit status %d", task->exit_status);
    }
    const bool both = message[0] != '\0' && end[0] != '\0';
    (void)snprintf(out, JOB_RESULT_SIZE, "%s%s%s%s", message, both ? " (" : "", end, both ? ")" : "");
}

int job_task_exit_code(const struct shoal_task_info *task) {
    if (task->state != SHOAL_STATE_FAILED) {
        return task->state == SHOAL_STATE_SUCCEEDED ? CLI_DONE
               : task->state == SHOAL_STATE_LOST    ? CLI_UNSURE
                                                    : CLI_FAILED;
    }
    return task->signal > 0 && task->signal < 128             ? 128 + task->signal
           : task->exit_status > 0 && task->exit_status < 256 ? task->exit_status
           : task->exit_status < 0                            ? EXIT_NOT_STARTED
                                                              : CLI_FAILED;
}

int job_exit_code(const struct shoal_job_info *job) {
    return job->state == SHOAL_STATE_SUCCEEDED ? CLI_DONE : job->state == SHOAL_STATE_LOST ? CLI_UNSURE : CLI_FAILED;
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
        cli_error("job %s is waiting: the pool has no agent; start one with 'shoal agent'", name);
    }
    for (size_t i = 0; i < OBSTACLES_SHOWN && shoal_pool_agent(view, name, i, &agent) == 0; i++) {
        cli_error("job %s is waiting: agent %s: %s", name, agent->name, agent->reason);
    }
    if (count > OBSTACLES_SHOWN) {
        cli_error("'shoal job show %s' lists the reasons of all %zu agents", name, count);
    }
    return true;
}

/* ---- JSON -------------------------------------------------------------------------------------------------------- */

/* These print a further member of an object. An empty text and the time 0 are null. */
static void json_text(FILE *out, const char *name, const char *text) {
    putc(',', out);
    if (text && text[0] != '\0') {
        format_json_pair(out, name, text, strlen(text));
    } else {
        fprintf(out, "\"%s\":null", name);
    }
}

static void json_time(FILE *out, const char *name, uint64_t ms) {
    char text[FORMAT_TIME_MAX];
    format_time(ms, text);
    json_text(out, name, ms != 0 ? text : NULL);
}

static void json_number(FILE *out, const char *name, uint64_t number) {
    fprintf(out, ",\"%s\":%s", name, format_json_uint(number).text);
}

static void json_flag(FILE *out, const char *name, bool flag) {
    fprintf(out, ",\"%s\":%s", name, flag ? "true" : "false");
}

void job_print_members(FILE *out, const struct shoal_job_info *job) {
    format_json_pair(out, "name", job->spec->name, strlen(job->spec->name));
    json_text(out, "kind", kind_name(job->spec->kind));
    json_text(out, "state", shoal_job_state_name(job->state));
    format_json_list(out, "command", job->spec->command, SIZE_MAX);
    json_number(out, "generation", job->generation);
    json_time(out, "submitted", job->submitted_ms);
    fprintf(out, ",\"counts\":{\"total\":%s", format_json_uint(job->tasks).text);
    json_number(out, "pending", job->pending);
    json_number(out, "running", job->running);
    json_number(out, "ready", job->ready);
    json_number(out, "outdated", job->outdated);
    json_number(out, "succeeded", job->succeeded);
    json_number(out, "failed", job->failed);
    json_number(out, "lost", job->lost);
    json_number(out, "stopped", job->stopped);
    putc('}', out);
    if (job->spec->kind == SHOAL_PERIODIC) {
        json_text(out, "schedule", job->spec->schedule);
        json_text(out, "time_zone", job->spec->zone);
        json_time(out, "next", job_next_ms(job));
        json_number(out, "skipped", job->skipped);
    }
}

void job_print_task_members(FILE *out, const struct shoal_task_info *task) {
    fprintf(out, "\"task\":%s", format_json_uint(task->task).text);
    json_text(out, "state", shoal_job_state_name(task->state));
    json_flag(out, "ready", task->ready);
    json_flag(out, "moving", task->moving);
    json_text(out, "agent", task->agent);
    json_number(out, "token", task->token);
    json_number(out, "generation", task->generation);
    json_time(out, "tick", task->tick_ms);
    json_time(out, "started", task->started_ms);
    json_time(out, "ended", task->ended_ms);
    json_number(out, "attempts", task->attempts);
    json_number(out, "failures", task->failures);
    json_number(out, "evictions", task->evictions);
    fprintf(out, ",\"exit_status\":%s",
            task->exit_status >= 0 && task->signal == 0 ? format_json_int(task->exit_status).text : "null");
    fprintf(out, ",\"signal\":%s", task->signal != 0 ? format_json_int(task->signal).text : "null");
    json_text(out, "message", task->message);
}

void job_print_details_json(FILE *out, struct shoal_op *view, const char *name, const struct shoal_job_info *job) {
    char key[HEX_SIZE(sizeof(job->key.bytes))];
    const struct shoal_task_info *task;
    const struct shoal_agent_info *agent;
    hex_encode(job->key.bytes, sizeof(job->key.bytes), key);
    putc('{', out);
    job_print_members(out, job);
    json_text(out, "key", key);
    json_time(out, "expires", job->expires_ms);
    format_json_list(out, "on", job->spec->selector, SIZE_MAX);
    format_json_list(out, "environment", job->spec->environment, SIZE_MAX);
    format_json_list(out, "inputs", job->spec->inputs, SIZE_MAX);
    format_json_list(out, "outputs", job->spec->outputs, SIZE_MAX);
    format_json_list(out, "settings", job->spec->settings, SIZE_MAX);
    fprintf(out, ",\"cpus\":%g", job->spec->cpu_milli / 1000.0);
    json_number(out, "memory", job->spec->memory_bytes);
    json_number(out, "tries", job->spec->tries);
    json_number(out, "grace_ms", job->spec->grace_ms);
    json_flag(out, "movable", job->spec->movable);
    json_flag(out, "exclusive", job->spec->exclusive);
    fputs(",\n \"tasks\":[", out);
    for (size_t i = 0; shoal_pool_task(view, name, i, &task) == 0; i++) {
        fputs(i > 0 ? ",\n  {" : "{", out);
        job_print_task_members(out, task);
        putc('}', out);
    }
    fputs("],\n \"agents\":[", out);
    for (size_t i = 0; shoal_pool_agent(view, name, i, &agent) == 0; i++) {
        fputs(i > 0 ? ",\n  {" : "{", out);
        format_json_pair(out, "name", agent->name, strlen(agent->name));
        json_flag(out, "fits", agent->reason == NULL);
        json_text(out, "reason", agent->reason);
        putc('}', out);
    }
    fputs("]}", out);
}

/* ---- tables ------------------------------------------------------------------------------------------------------ */

/* A width of 0 ends the line. */
static void cell(const char *text, int width) {
    text = text[0] != '\0' ? text : "-";
    format_name(stdout, text, strlen(text));
    if (width == 0) {
        putchar('\n');
    } else {
        printf("%*s", (int)strlen(text) < width ? width - (int)strlen(text) + 2 : 2, "");
    }
}

static int wider(int width, const char *text) {
    const int size = (int)strnlen(text, SHOAL_JOB_NAME_MAX);
    return size > width ? size : width;
}

/* Ends the line with words that are quoted as for a shell, so that their boundaries show. */
static void print_words(shoal_strings words) {
    for (size_t i = 0; words && words[i]; i++) {
        const char *at = words[i], *quote = at[0] == '\0' || at[strspn(at, PLAIN_CHARACTERS)] != '\0' ? "'" : "";
        printf("%s%s", i > 0 ? " " : "", quote);
        for (size_t size; *at != '\0'; at += size + (at[size] != '\0')) {
            size = strcspn(at, "'");
            format_name(stdout, at, size);
            fputs(at[size] != '\0' ? "'\\''" : "", stdout);
        }
        fputs(quote, stdout);
    }
    putchar('\n');
}

static void describe_progress(const struct shoal_job_info *job, char *out, size_t size) {
    char next[FORMAT_TIME_MAX];
    format_time(job_next_ms(job), next);
    if (job->spec->kind == SHOAL_PERIODIC) {
        (void)snprintf(out, size, "next %s", job_next_ms(job) != 0 ? next : "never");
    } else if (job->spec->kind == SHOAL_SERVICE) {
        (void)snprintf(out, size, "%" PRIu64 "/%" PRIu32 " ready", job->ready, job->spec->count);
    } else {
        (void)snprintf(out, size, "%" PRIu64 "/%" PRIu64 " succeeded", job->succeeded, job->tasks);
    }
}

static bool is_listed(const struct shoal_job_info *job, bool all) {
    return all || job->spec->kind != SHOAL_BATCH || !job_state_is_final(job->state) ||
           strncmp(job->spec->name, JOB_UNNAMED_PREFIX, strlen(JOB_UNNAMED_PREFIX)) != 0;
}

void job_print_list(struct shoal_op *view, bool all, bool json) {
    const struct shoal_job_info *job;
    int width = (int)strlen("NAME");
    size_t count = 0;
    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        width = is_listed(job, all) ? wider(width, job->spec->name) : width;
    }
    if (!json) {
        printf("%-*s  %-8s  %-9s  %-25s  COMMAND\n", width, "NAME", "KIND", "STATE", "PROGRESS");
    }
    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        char progress[64];
        if (is_listed(job, all) && json) {
            fputs(count++ > 0 ? ",\n {" : "[{", stdout);
            job_print_members(stdout, job);
            putchar('}');
        } else if (is_listed(job, all)) {
            describe_progress(job, progress, sizeof(progress));
            cell(job->spec->name, width);
            printf("%-8s  %-9s  %-25s  ", kind_name(job->spec->kind), shoal_job_state_name(job->state), progress);
            print_words(job->spec->command);
        }
    }
    if (json) {
        puts(count > 0 ? "]" : "[]");
    }
}

static void print_field(const char *name, shoal_strings words) {
    if (words && words[0] && words[0][0] != '\0') {
        printf("%-13s", name);
        print_words(words);
    }
}

static void print_fields(const struct shoal_job_info *job) {
    const struct shoal_job_spec *spec = job->spec;
    char progress[64], time[FORMAT_TIME_MAX], memory[FORMAT_SIZE_MAX], key[HEX_SIZE(sizeof(job->key.bytes))];
    describe_progress(job, progress, sizeof(progress));
    format_time(job->submitted_ms, time);
    format_size(spec->memory_bytes, memory);
    hex_encode(job->key.bytes, sizeof(job->key.bytes), key);
    print_field("name:", (const char *[]){spec->name, NULL});
    printf("kind:        %s%s%s\n", kind_name(spec->kind), spec->movable ? ", movable" : "",
           spec->exclusive ? ", exclusive" : "");
    printf("state:       %s, %s\n", shoal_job_state_name(job->state), progress);
    printf("tasks:       %" PRIu64 " pending, %" PRIu64 " running, %" PRIu64 " failed, %" PRIu64 " lost\n",
           job->pending, job->running, job->failed, job->lost);
    print_field("command:", spec->command);
    print_field("schedule:", (const char *[]){spec->schedule, spec->zone && spec->zone[0] ? spec->zone : "UTC", NULL});
    if (job->skipped > 0) {
        printf("skipped:     %" PRIu64 " ticks, because the previous run had not finished\n", job->skipped);
    }
    print_field("on:", spec->selector);
    print_field("environment:", spec->environment);
    print_field("inputs:", spec->inputs);
    print_field("outputs:", spec->outputs);
    print_field("settings:", spec->settings);
    printf("reserves:    %g cores%s%s\n", spec->cpu_milli / 1000.0, spec->memory_bytes ? ", " : "",
           spec->memory_bytes ? memory : "");
    printf("submitted:   %s, generation %" PRIu64 "\nkey:         %s\n", time, job->generation, key);
}

static void print_tasks(struct shoal_op *view, const char *name, int width) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(view, name, i, &task) == 0; i++) {
        char result[JOB_RESULT_SIZE], started[FORMAT_TIME_MAX];
        const bool running = task->state == SHOAL_STATE_RUNNING;
        if (i == 0) {
            printf("\n%-6s  %-9s  %-*s  %-20s  ATTEMPTS  LAST RESULT\n", "TASK", "STATE", width, "AGENT", "STARTED");
        }
        job_task_result(task, result);
        format_time(task->started_ms, started);
        printf("%-6" PRIu64 "  %-9s  ", task->task,
               running && task->moving  ? "moving"
               : running && task->ready ? "ready"
                                        : shoal_job_state_name(task->state));
        cell(task->agent, width);
        printf("%-20s  %-8" PRIu32 "  ", task->started_ms != 0 ? started : "-", task->attempts);
        cell(result, 0);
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
        job_print_details_json(stdout, view, name, job);
        putchar('\n');
        return;
    }
    const bool finished = job_state_is_final(job->state);
    print_fields(job);
    for (; shoal_pool_agent(view, name, count, &agent) == 0; count++) {
        width = wider(width, agent->name);
    }
    print_tasks(view, name, width);
    if (!finished && count == 0) {
        puts("\nThe pool has no agent.");
    } else if (!finished) {
        printf("\n%-*s  CAN TAKE A FURTHER TASK\n", width, "AGENT");
        for (size_t i = 0; shoal_pool_agent(view, name, i, &agent) == 0; i++) {
            cell(agent->name, width);
            fputs(agent->reason ? "no: " : "", stdout);
            cell(agent->reason ? agent->reason : "yes", 0);
        }
    }
}
