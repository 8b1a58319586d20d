/* Prints a job as a JSON file, and turns such a file into the arguments of 'shoal job add'. */
#include "cli/jobs/submit/job_file.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/json.h"
#include "node/text/text.h"

#define FILE_SIZE_MAX ((size_t)1 << 20)
#define WORD_SIZE 40

/* The options that a file may set. Those of the connection and the key are not among them. */
static const char *const option_names[] = {
    "count",   "check", "check-every", "min-healthy", "exclusive", "cron", "time-zone", "on",     "in",
    "out",     "env",   "tries",       "cpus",        "memory",    "pids", "timeout",   "signal", "grace",
    "movable", "port",  "grant",       "sandbox",     "allow-run", "pin",  NULL};

static bool is_flag(const char *name) {
    return strcmp(name, "exclusive") == 0 || strcmp(name, "movable") == 0 || strcmp(name, "sandbox") == 0 ||
           strcmp(name, "allow-run") == 0;
}

/* ---- printing ---------------------------------------------------------------------------------------------------- */

static struct json_member optional_list(const char *key, shoal_strings list) {
    return json_if(list && list[0], json_texts(key, list, SIZE_MAX));
}

static void print_setting(struct json_writer *writer, shoal_strings settings, const char *name) {
    const size_t size = strlen(name);
    struct submit_list values = {0};
    for (; settings && *settings; settings++) {
        if (strncmp(*settings, name, size) == 0 && (*settings)[size] == '=') {
            submit_list_add(&values, *settings + size + 1, NULL);
        }
    }

    if (values.count > 0 && is_flag(name)) {
        JSON_PUT(writer, json_bool(name, true));
    } else if (values.count == 1) {
        JSON_PUT(writer, json_text(name, values.items[0]));
    } else if (values.count > 1) {
        JSON_PUT(writer, optional_list(name, (shoal_strings)values.items));
    }
    submit_list_release(&values);
}

void job_file_print(const struct shoal_job_spec *spec) {
    struct json_writer writer = json_begin_object(stdout);
    const bool is_service = spec->kind == SHOAL_SERVICE;
    const bool in_seconds = spec->grace_ms % 1000 == 0;
    char grace[WORD_SIZE];

    if (in_seconds) {
        (void)snprintf(grace, sizeof(grace), "%" PRIu64 "s", spec->grace_ms / 1000);
    } else {
        (void)snprintf(grace, sizeof(grace), "%" PRIu64 "ms", spec->grace_ms);
    }
    json_set_gap(&writer, JSON_ONE_PER_LINE);
    JSON_PUT(&writer, json_text("name", spec->name), json_texts("command", spec->command, SIZE_MAX),
             is_service ? json_uint("count", spec->count) : json_text("cron", spec->schedule),
             json_if(spec->zone && spec->zone[0] != '\0', json_text("time-zone", spec->zone)),
             json_if(!is_service, json_uint("tries", spec->tries)), optional_list("on", spec->selector),
             optional_list("env", spec->environment), optional_list("in", spec->inputs),
             optional_list("out", spec->outputs), json_decimal("cpus", spec->cpu_milli / 1000.0),
             json_if(spec->memory_bytes != 0, json_uint("memory", spec->memory_bytes)), json_text("grace", grace),
             json_if(spec->movable, json_bool("movable", true)),
             json_if(spec->exclusive, json_bool("exclusive", true)));

    for (shoal_strings name = option_names; *name; name++) {
        print_setting(&writer, spec->settings, *name);
    }
    json_end(&writer);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool add_option(struct submit_list *words, const char *name, const json_t *value) {
    char option[WORD_SIZE], number[WORD_SIZE];
    const bool is_scalar = json_is_string(value) || json_is_number(value);
    const bool has_right_type = is_flag(name) ? json_is_boolean(value) : is_scalar;
    if (!has_right_type) {
        return false;
    }
    (void)snprintf(option, sizeof(option), "--%s", name);
    (void)snprintf(number, sizeof(number), "%.16g", json_number_value(value));
    if (!json_is_false(value)) {
        submit_list_add(words, option, json_is_number(value) ? number : json_string_value(value));
    }
    return true;
}

/* An array repeats the option. */
static bool add_options(struct submit_list *words, const char *name, const json_t *value) {
    if (!json_is_array(value)) {
        return add_option(words, name, value);
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        if (!add_option(words, name, json_array_get(value, i))) {
            return false;
        }
    }
    return true;
}

/* Returns NULL, or the problem with the member. */
static const char *add_member(struct submit_list *words, const char *name, const json_t *value) {
    shoal_strings known = option_names;
    while (*known && strcmp(*known, name) != 0) {
        known++;
    }
    if (!*known) {
        return "is no option that describes a job; see 'shoal help job'";
    }
    if (!add_options(words, name, value)) {
        return "has the wrong type: a flag takes true or false, and another option a string or a number";
    }
    return NULL;
}

static bool add_job(const char *path, json_t *job, struct submit_list *words) {
    const char *name = json_string_value(json_object_get(job, "name"));
    const char *key;
    const json_t *command = json_object_get(job, "command");
    json_t *value;
    bool is_valid = name && name[0] != '-' && json_array_size(command) > 0;
    for (size_t i = 0; i < json_array_size(command); i++) {
        is_valid &= json_is_string(json_array_get(command, i));
    }
    if (!is_valid) {
        cli_error("%s: expected an object with a valid \"name\", and \"command\" as an array of strings", path);
        return false;
    }

    submit_list_add(words, "job", NULL);
    submit_list_add(words, "add", NULL);
    submit_list_add(words, name, NULL);
    json_object_foreach(job, key, value) {
        if (strcmp(key, "name") == 0 || value == command) {
            continue;
        }
        const char *problem = add_member(words, key, value);
        if (problem) {
            cli_error("%s: \"%.64s\" %s", path, key, problem);
            return false;
        }
    }

    submit_list_add(words, "--", NULL);
    for (size_t i = 0; i < json_array_size(command); i++) {
        submit_list_add(words, json_string_value(json_array_get(command, i)), NULL);
    }
    return true;
}

bool job_file_read(const char *path, struct submit_list *words) {
    struct text text;
    json_error_t error;
    int cause;
    if (strcmp(path, "-") == 0) {
        cause = text_read(STDIN_FILENO, FILE_SIZE_MAX, TEXT_LINES, &text);
    } else {
        cause = text_load(path, FILE_SIZE_MAX, &text);
    }
    if (cause != 0) {
        cli_error("cannot read the job file %s: %s", path, text_strerror(&text, cause));
        return false;
    }

    json_t *job = json_loadb(text.bytes, text.size, JSON_REJECT_DUPLICATES, &error);
    bool is_valid = false;
    if (job) {
        is_valid = add_job(path, job, words);
    } else {
        cli_error("%s, line %d: invalid JSON: %s", path, error.line, error.text);
    }
    json_decref(job);
    text_release(&text);
    return is_valid;
}
