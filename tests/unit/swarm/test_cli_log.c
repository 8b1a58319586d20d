/* The text and JSON formats of a log event. */
#include <string.h>

#include "cli/daemon/log_line.h"
#include "tests/unit/test.h"

static const struct timespec AT = {.tv_sec = 1700000000, .tv_nsec = 45000000};

TEST(a_line_for_people_is_one_line) {
    char out[LOG_LINE_SIZE];
    const struct log_event e = {LOG_CLAIM, LOG_WARNING, "node 7 says\n\"so\"\x1b[2J", LOG_FIELDS({"node", 7})};
    log_line(&e, &AT, false, out);
    assert_string_equal(out, "2023-11-14T22:13:20.045Z warning claim: node 7 says?\"so\"?[2J");
}

TEST(a_line_for_programs_is_json) {
    char out[LOG_LINE_SIZE];
    const struct log_event e = {LOG_CLAIM, LOG_WARNING, "7 says\n\"s\\o\"", LOG_FIELDS({"node", 7}, {"term", 0})};
    log_line(&e, &AT, true, out);
    assert_string_equal(out, "{\"time\":\"2023-11-14T22:13:20.045Z\",\"level\":\"warning\",\"kind\":\"claim\","
                             "\"message\":\"7 says\\u000a\\\"s\\\\o\\\"\",\"node\":7,\"term\":0}");
}

TEST(the_longest_message_fits) {
    char out[LOG_LINE_SIZE], message[LOG_MESSAGE_SIZE];
    memset(message, '\n', sizeof(message) - 1);
    message[sizeof(message) - 1] = '\0';
    const struct log_event e = {LOG_CLAIM, LOG_WARNING, message, LOG_FIELDS({"node", UINT64_MAX})};
    log_line(&e, &AT, true, out);
    assert_int_equal(out[strlen(out) - 1], '}');
}
