#include "cli/daemon/log_line.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "crypto/check.h"

#define STAMP_SIZE 32

static void write_json(FILE *f, const struct log_event *e, const char *stamp) {
    struct json_writer w = json_begin_object(f);
    w.embedded = true;
    JSON_PUT(&w, json_text("time", stamp), json_text("level", log_level_name(e->level)),
             json_text("kind", log_kind_name(e->kind)), json_text("message", e->message));
    for (const struct log_field *field = e->fields; field && field->name; field++) {
        JSON_PUT(&w, json_uint(field->name, field->value));
    }
    json_end(&w);
}

void log_line(const struct log_event *e, const struct timespec *at, bool json, char out[LOG_LINE_SIZE]) {
    char seconds[STAMP_SIZE], stamp[STAMP_SIZE + 8];
    struct tm tm;
    CHECK(gmtime_r(&at->tv_sec, &tm));
    CHECK(strftime(seconds, sizeof(seconds), "%Y-%m-%dT%H:%M:%S", &tm) > 0);
    (void)snprintf(stamp, sizeof(stamp), "%s.%03dZ", seconds, (int)(at->tv_nsec / 1000000));
    if (json) {
        FILE *f = fmemopen(out, LOG_LINE_SIZE, "w");
        CHECK(f);
        write_json(f, e, stamp);
        CHECK(fclose(f) == 0);
    } else {
        (void)snprintf(out, LOG_LINE_SIZE, "%s %s %s: %s", stamp, log_level_name(e->level), log_kind_name(e->kind),
                       e->message);
        cli_sanitise(out);
    }
}
