/* The encoding of a directory's summary, and its texts. */
#include "cli/status/sync_summary.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

#define MINUTE_MS 60000
#define DAY_MS 86400000
#define NUMBER_MAX (((uint64_t)1 << 53) - 1) /* Browsers round larger ones. */
#define LOGIN_DIGITS 13                      /* hexadecimal ones, which stay below that */

#define PROBLEM_ROW(constant, name, one, many) {name, one, many},
static const struct { const char *name, *one, *many; } kinds[] = {SYNC_PROBLEMS(PROBLEM_ROW)};

/* ---- texts ------------------------------------------------------------------------------------------------------- */

void sync_copy_text(const char *text, char out[SYNC_TEXT_SIZE]) {
    const size_t size = strlen(text);
    size_t at = 0;
    while (at < size) {
        const size_t character = utf8_size(text + at, size - at);
        const size_t step = MAX(character, 1);
        if (at + step >= SYNC_TEXT_SIZE) {
            break;
        }
        if (character == 0 || format_hidden(text + at, step) > 0) {
            memset(out + at, '?', step);
        } else {
            memcpy(out + at, text + at, step);
        }
        at += step;
    }
    out[at] = '\0';
}

const char *sync_problem_name(enum sync_problem kind) {
    return kinds[kind].name;
}

void sync_problems_add(struct sync_problems *problems, const char *path, const char *detail) {
    problems->count++;
    if (problems->example_count < SYNC_EXAMPLES_MAX) {
        struct sync_example *example = &problems->examples[problems->example_count++];
        sync_copy_text(path, example->path);
        sync_copy_text(detail, example->detail);
    }
}

void sync_problems_clear(struct sync_problems *problems) {
    problems->count = 0;
    problems->example_count = 0;
}

void sync_problem_describe(enum sync_problem kind, uint64_t count, char out[SYNC_TEXT_SIZE]) {
    if (count == 1) {
        sync_copy_text(kinds[kind].one, out);
    } else {
        (void)snprintf(out, SYNC_TEXT_SIZE, "%" PRIu64 " %s", count, kinds[kind].many);
    }
}

void sync_summary_describe(const struct sync_summary *summary, char out[SYNC_TEXT_SIZE]) {
    char all[SYNC_PROBLEM_KINDS * (SYNC_TEXT_SIZE + 2)] = "", one[SYNC_TEXT_SIZE];
    size_t size = 0;
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        if (summary->problems[kind].count > 0) {
            sync_problem_describe(kind, summary->problems[kind].count, one);
            size += (size_t)snprintf(all + size, sizeof(all) - size, "%s%s", size > 0 ? "; " : "", one);
        }
    }
    sync_copy_text(all, out);
}

void sync_describe_time(uint64_t time_ms, char out[SYNC_TEXT_SIZE]) {
    const uint64_t age_ms = saturating_sub(sys_wall_ms(), time_ms);
    char time[FORMAT_TIME_MAX], age[FORMAT_DURATION_MAX];
    if (time_ms == 0) {
        sync_copy_text("never", out);
        return;
    }
    uint64_t unit_ms = DAY_MS;
    if (age_ms < DAY_MS) {
        unit_ms = age_ms < MINUTE_MS ? MS_PER_SECOND : MINUTE_MS;
    }
    format_time(time_ms, time);
    format_duration(age_ms - age_ms % unit_ms, age);
    (void)snprintf(out, SYNC_TEXT_SIZE, "%s (%s ago)", time, age);
}

void sync_summary_put_json(struct json_writer *json, const struct sync_summary *summary) {
    char problems[SYNC_TEXT_SIZE];
    sync_summary_describe(summary, problems);
    JSON_PUT(json, json_or_null(summary->last_sync_ms > 0, json_time("last_sync", summary->last_sync_ms)),
             json_or_null(summary->last_success_ms > 0, json_time("last_success", summary->last_success_ms)),
             json_uint("fetch_files", summary->incoming_files), json_uint("fetch_bytes", summary->incoming_bytes),
             json_bool("needs_attention", problems[0] != '\0' || summary->last_success_ms == 0));
    json_open_object(json, "problems");
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        JSON_PUT(json, json_uint(kinds[kind].name, summary->problems[kind].count));
    }
    json_close(json);
    json_open_array(json, "examples");
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        for (size_t i = 0; i < summary->problems[kind].example_count; i++) {
            const struct sync_example *example = &summary->problems[kind].examples[i];
            JSON_PUT_OBJECT(json, NULL, json_text("problem", kinds[kind].name), json_text("path", example->path),
                            json_text("detail", example->detail));
        }
    }
    json_close(json);
}

/* ---- the encoding ------------------------------------------------------------------------------------------------ */

uint64_t sync_login_id(const struct shoal_client *client) {
    char digits[LOGIN_DIGITS + 1];
    (void)snprintf(digits, sizeof(digits), "%s", client->key);
    return strtoull(digits, NULL, 16);
}

static json_int_t number_of(uint64_t number) {
    return (json_int_t)MIN(number, NUMBER_MAX);
}

static json_t *encode_problems(const struct sync_problems *problems, bool with_examples) {
    json_t *examples = json_array();
    for (size_t i = 0; with_examples && i < problems->example_count; i++) {
        const struct sync_example *example = &problems->examples[i];
        CHECK(json_array_append_new(examples, json_pack("[ss]", example->path, example->detail)) == 0);
    }
    return json_pack("{sI so}", "count", number_of(problems->count), "examples", examples);
}

char *sync_summary_encode(const struct sync_summary *summary, bool stays_local) {
    json_t *problems = json_object();
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        if (summary->problems[kind].count > 0) {
            const bool with_examples = stays_local || kind == SYNC_HOLD || kind == SYNC_CONFLICT;
            json_t *encoded = encode_problems(&summary->problems[kind], with_examples);
            CHECK(json_object_set_new(problems, kinds[kind].name, encoded) == 0);
        }
    }
    json_t *all = json_pack("{si ss ss sI sI sI sI sb so}", "format", SYNC_SUMMARY_FORMAT, "machine", summary->machine,
                            "directory", summary->directory, "last_sync_ms", number_of(summary->last_sync_ms),
                            "last_success_ms", number_of(summary->last_success_ms), "incoming_files",
                            number_of(summary->incoming_files), "incoming_bytes", number_of(summary->incoming_bytes),
                            "offline", summary->is_offline, "problems", problems);
    if (summary->login != 0) {
        CHECK(json_object_set_new(all, "login", json_integer(number_of(summary->login))) == 0);
    }
    char *text = json_dumps(all, JSON_COMPACT);
    json_decref(all);
    CHECK(text && strlen(text) <= SYNC_SUMMARY_SIZE_MAX);
    return text;
}

static uint64_t read_number(const json_t *object, const char *key) {
    const json_int_t number = json_integer_value(json_object_get(object, key));
    return number < 0 ? 0 : MIN((uint64_t)number, NUMBER_MAX);
}

static const char *text_of(const json_t *value) {
    return json_is_string(value) ? json_string_value(value) : "";
}

static void decode_problems(const json_t *encoded, struct sync_problems *out) {
    const json_t *examples = json_object_get(encoded, "examples");
    const uint64_t count = read_number(encoded, "count");
    for (size_t i = 0; i < json_array_size(examples) && i < count; i++) {
        const json_t *example = json_array_get(examples, i);
        sync_problems_add(out, text_of(json_array_get(example, 0)), text_of(json_array_get(example, 1)));
    }
    out->count = count;
}

bool sync_summary_decode(const char *bytes, size_t size, struct sync_summary *out) {
    json_t *all = json_loadb(bytes, MIN(size, SYNC_SUMMARY_SIZE_MAX), JSON_DISABLE_EOF_CHECK, NULL);
    const bool is_known = read_number(all, "format") == SYNC_SUMMARY_FORMAT;
    if (is_known) {
        *out = (struct sync_summary){.last_sync_ms = read_number(all, "last_sync_ms"),
                                     .last_success_ms = read_number(all, "last_success_ms"),
                                     .incoming_files = read_number(all, "incoming_files"),
                                     .incoming_bytes = read_number(all, "incoming_bytes"),
                                     .login = read_number(all, "login"),
                                     .is_offline = json_is_true(json_object_get(all, "offline"))};
        sync_copy_text(text_of(json_object_get(all, "machine")), out->machine);
        sync_copy_text(text_of(json_object_get(all, "directory")), out->directory);
    }
    for (enum sync_problem kind = 0; is_known && kind < SYNC_PROBLEM_KINDS; kind++) {
        decode_problems(json_object_get(json_object_get(all, "problems"), kinds[kind].name), &out->problems[kind]);
    }
    json_decref(all);
    return is_known;
}

/* ---- the space --------------------------------------------------------------------------------------------------- */

bool sync_space_name(const char *folder, char out[SHOAL_SPACE_NAME_MAX + 1]) {
    const int size = snprintf(out, SHOAL_SPACE_NAME_MAX + 1, "%s%s", folder, &SYNC_SPACE_SUFFIX[1]);
    return size <= SHOAL_SPACE_NAME_MAX;
}
