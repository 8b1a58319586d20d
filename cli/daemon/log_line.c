/* Formats one event of the node's log, as text or as JSON. */
#include "cli/daemon/log_line.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "crypto/check.h"

#define STAMP_SIZE 32

static void write_json(FILE *stream, const struct log_event *event, const char *stamp) {
    struct json_writer writer = json_begin_object(stream);
    writer.embedded = true;
    JSON_PUT(&writer, json_text("time", stamp), json_text("level", log_level_name(event->level)),
             json_text("kind", log_kind_name(event->kind)), json_text("message", event->message));
    for (const struct log_field *field = event->fields; field && field->name; field++) {
        JSON_PUT(&writer, json_uint(field->name, field->value));
    }
    json_end(&writer);
}

void log_line(const struct log_event *event, const struct timespec *at, bool json, char out[LOG_LINE_SIZE]) {
    char seconds[STAMP_SIZE], stamp[STAMP_SIZE + 8];
    struct tm tm;
    CHECK(gmtime_r(&at->tv_sec, &tm));
    CHECK(strftime(seconds, sizeof(seconds), "%Y-%m-%dT%H:%M:%S", &tm) > 0);
    (void)snprintf(stamp, sizeof(stamp), "%s.%03dZ", seconds, (int)(at->tv_nsec / 1000000));
    if (json) {
        FILE *stream = fmemopen(out, LOG_LINE_SIZE, "w");
        CHECK(stream);
        write_json(stream, event, stamp);
        CHECK(fclose(stream) == 0);
    } else {
        (void)snprintf(out, LOG_LINE_SIZE, "%s %s %s: %s", stamp, log_level_name(event->level),
                       log_kind_name(event->kind), event->message);
        cli_sanitise(out);
    }
}
