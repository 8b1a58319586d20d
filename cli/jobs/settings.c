/* Parses the NAME=VALUE settings of a job, and derives the features that an agent needs for them. */
#include "cli/jobs/settings.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/jobs/input_pin.h"
#include "cli/jobs/stdin_stream.h"
#include "cli/coord/health_check.h"
#include "cli/term/parse.h"
#include "crypto/count_of.h"

#define CHECK_EVERY_DEFAULT_MS 2000
#define CHECK_EVERY_MIN_MS 100
#define DURATION_MAX_MS ((uint64_t)3650 * 86400000)
#define PIDS_MAX (1u << 22)
#define PORT_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

void job_settings_need(struct job_settings *s, const char *feature) {
    size_t i = 0;
    while (s->needs[i] && strcmp(s->needs[i], feature) != 0) {
        i++;
    }
    s->needs[i] = feature;
}

/* Each of these returns NULL, or the problem with the value. */

static const char *set_port(struct job_settings *s, const char *value) {
    const size_t size = strspn(value, PORT_NAME_CHARACTERS);
    uint64_t number = 0;

    const bool is_name_valid = isalpha((unsigned char)value[0]) && size <= JOB_PORT_NAME_MAX;
    bool is_rest_valid = value[size] == '\0';
    if (value[size] == ':') {
        is_rest_valid = parse_count(value + size + 1, 1, UINT16_MAX, &number) == 0;
    }
    if (!is_name_valid || !is_rest_valid) {
        return "expected NAME or NAME:NUMBER, such as http or http:8080";
    }
    if (s->port_count == JOB_PORTS_MAX) {
        return "a job has at most 16 ports";
    }

    struct job_port *port = &s->ports[s->port_count];
    for (size_t i = 0; i < size; i++) {
        port->name[i] = (char)(value[i] == '-' ? '_' : toupper((unsigned char)value[i]));
    }
    port->number = (uint16_t)number;
    for (const struct job_port *other = s->ports; other < port; other++) {
        if (strcmp(other->name, port->name) == 0 || (number != 0 && other->number == number)) {
            return "the port is given twice";
        }
    }
    s->port_count++;
    return NULL;
}

const char *job_check_path(const char *check) {
    if (strcasecmp(check, "http") == 0) {
        return "/";
    }
    if (strncasecmp(check, "http:/", strlen("http:/")) != 0 || check[strlen("http:/")] == '/') {
        return NULL;
    }
    return check + strlen("http:");
}

static const char *set_check(struct job_settings *s, const char *value) {
    char reason[HEALTH_REASON_SIZE];
    const char *path = job_check_path(value);

    s->check = value;
    bool valid;
    if (path) {
        valid = !strpbrk(path, " \t\r\n");
    } else {
        valid =
            strcasecmp(value, "tcp") == 0 || (health_check_is_command(value) && health_check_validate(value, reason));
    }
    if (!valid || strlen(value) > JOB_CHECK_MAX) {
        return "expected tcp, http, http:/PATH or a shell command, in at most 1024 bytes";
    }
    return NULL;
}

static const char *read_duration(const char *value, uint64_t least_ms, uint64_t *ret_ms) {
    const int rc = parse_duration(value, ret_ms);
    if (rc != 0 || *ret_ms < least_ms || *ret_ms > DURATION_MAX_MS) {
        return "expected a duration from 100ms to 10 years, such as 30s";
    }
    return NULL;
}

static const char *set_check_every(struct job_settings *s, const char *value) {
    return read_duration(value, CHECK_EVERY_MIN_MS, &s->check_every_ms);
}

static const char *set_timeout(struct job_settings *s, const char *value) {
    return read_duration(value, CHECK_EVERY_MIN_MS, &s->timeout_ms);
}

static const char *set_min_healthy(struct job_settings *s, const char *value) {
    job_settings_need(s, FEATURE_0_4);
    return read_duration(value, CHECK_EVERY_MIN_MS, &s->healthy_ms);
}

static const char *set_signal(struct job_settings *s, const char *value) {
    static const struct {
        const char *name;
        int number;
    } signals[] = {{"TERM", SIGTERM}, {"INT", SIGINT},   {"HUP", SIGHUP},     {"QUIT", SIGQUIT},
                   {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"WINCH", SIGWINCH}, {"KILL", SIGKILL}};
    const char *name = strncasecmp(value, "SIG", strlen("SIG")) == 0 ? value + strlen("SIG") : value;
    for (size_t i = 0; i < COUNT_OF(signals); i++) {
        if (strcasecmp(name, signals[i].name) == 0) {
            s->stop_signal = signals[i].number;
            return NULL;
        }
    }
    return "expected TERM, INT, HUP, QUIT, USR1, USR2, WINCH or KILL";
}

static const char *set_pids(struct job_settings *s, const char *value) {
    if (parse_count(value, 1, PIDS_MAX, &s->pids) != 0) {
        return "expected a number from 1 to 4194304";
    }
    return NULL;
}

static const char *set_grant(struct job_settings *s, const char *value) {
    if (s->grant_count == JOB_GRANTS_MAX) {
        return "a job has at most 16 prefixes";
    }
    s->grants[s->grant_count++] = value;
    if (value[0] == '\0' || value[strlen(value) - 1] == '*') {
        return "expected a prefix without '*', such as app/";
    }
    return NULL;
}

static const char *set_sandbox(struct job_settings *s, const char *value) {
    s->sandbox = true;
    return strcmp(value, "yes") == 0 ? NULL : "expected yes";
}

static const char *set_jobs(struct job_settings *s, const char *value) {
    uint64_t count;
    job_settings_need(s, FEATURE_0_4);
    if (parse_count(value, 1, SHOAL_JOB_TASKS_MAX, &count) != 0 || value[strspn(value, "0123456789")] != '\0') {
        return "expected a number from 1 to 1000000";
    }
    return NULL;
}

static const char *set_flag(struct job_settings *s, const char *value) {
    job_settings_need(s, FEATURE_0_4);
    return strcmp(value, "yes") == 0 ? NULL : "expected yes";
}

static const char *set_allow_run(struct job_settings *s, const char *value) {
    job_settings_need(s, FEATURE_0_5);
    return strcmp(value, "yes") == 0 ? NULL : "expected yes";
}

static const char *set_pin(struct job_settings *s, const char *value) {
    job_settings_need(s, JOBS_FEATURE_0_10);
    return value[0] != '\0' ? NULL : "expected the name of an input";
}

static const char *set_resume(struct job_settings *s, const char *value) {
    job_settings_need(s, JOBS_FEATURE_0_10);
    return strcmp(value, "yes") == 0 ? NULL : "expected yes";
}

static const char *set_template(struct job_settings *s, const char *value) {
    s->is_template = true;
    return set_flag(s, value);
}

static const char *set_stdin(struct job_settings *s, const char *value) {
    s->stdin_nonce = value;
    return strlen(value) == STDIN_NONCE_LENGTH ? NULL : "expected a nonce of 32 characters";
}

static bool apply(struct job_settings *s, const char *setting, char error[JOB_SETTINGS_ERROR_SIZE]) {
    static const struct {
        const char *name;
        const char *(*set)(struct job_settings *s, const char *value);
    } rows[] = {{"port", set_port},
                {"check", set_check},
                {"check-every", set_check_every},
                {"timeout", set_timeout},
                {"signal", set_signal},
                {"pids", set_pids},
                {"grant", set_grant},
                {"sandbox", set_sandbox},
                {"stdin", set_stdin},
                {"min-healthy", set_min_healthy},
                {"jobs", set_jobs},
                {"halt", set_flag},
                {"template", set_template},
                {"resume", set_resume},
                {"allow-run", set_allow_run},
                {"pin", set_pin}};

    const size_t size = strcspn(setting, "=");
    const char *value = setting[size] == '=' ? setting + size + 1 : "";
    const char *problem = "unknown setting; upgrade the agent";
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (strlen(rows[i].name) == size && memcmp(rows[i].name, setting, size) == 0) {
            problem = rows[i].set(s, value);
        }
    }

    if (problem) {
        (void)snprintf(error, JOB_SETTINGS_ERROR_SIZE, "--%.*s '%.64s': %s", (int)size, setting, value, problem);
    }
    return !problem;
}

bool job_path_is_safe(const char *name) {
    for (const char *at = name;; at++) {
        const size_t size = strcspn(at, "/");
        const bool is_empty_or_dots = size <= 2 && strspn(at, ".") == size;
        if (is_empty_or_dots) {
            return false;
        }
        at += size;
        if (*at == '\0' || at[1] == '\0') {
            return true;
        }
    }
}

bool job_has_output_directory(const struct shoal_job_spec *spec) {
    for (shoal_strings name = spec->outputs; name && *name; name++) {
        if (input_is_directory(*name)) {
            return true;
        }
    }
    return false;
}

static bool check_paths(shoal_strings names, const char *option, char error[JOB_SETTINGS_ERROR_SIZE]) {
    for (; names && *names; names++) {
        if (!job_path_is_safe(*names)) {
            (void)snprintf(error, JOB_SETTINGS_ERROR_SIZE,
                           "%s '%.64s': the name is also the job's relative path, so no part may be empty, '.' or '..'",
                           option, *names);
            return false;
        }
    }
    return true;
}

bool job_settings_parse(const struct shoal_job_spec *spec, struct job_settings *out,
                        char error[JOB_SETTINGS_ERROR_SIZE]) {
    *out = (struct job_settings){.check_every_ms = CHECK_EVERY_DEFAULT_MS, .stop_signal = SIGTERM};
    for (shoal_strings setting = spec->settings; setting && *setting; setting++) {
        if (!apply(out, *setting, error)) {
            return false;
        }
    }
    const bool check_needs_port = out->check && (job_check_path(out->check) || !health_check_is_command(out->check));
    if (check_needs_port && out->port_count == 0) {
        (void)snprintf(error, JOB_SETTINGS_ERROR_SIZE, "--check '%.64s' needs a port; add --port NAME", out->check);
        return false;
    }

    if (spec->memory_bytes != 0) {
        job_settings_need(out, FEATURE_MEMORY_LIMIT);
    }
    if (out->pids != 0) {
        job_settings_need(out, FEATURE_PIDS_LIMIT);
    }
    if (out->grant_count > 0) {
        job_settings_need(out, FEATURE_CREDENTIALS);
    }
    if (out->sandbox) {
        job_settings_need(out, FEATURE_SANDBOX);
    }

    if (!check_paths(spec->inputs, "--in", error)) {
        return false;
    }
    return check_paths(spec->outputs, "--out", error);
}
