/* Any bytes as the summary of a two-way sync. Its texts must be safe on a terminal, and survive another encoding. */
#include <stdlib.h>
#include <string.h>

#include "cli/status/sync_summary.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "node/base/name_escape.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_text(const char *text) {
    CHECK(strlen(text) < SYNC_TEXT_SIZE && name_is_plain(text));
    for (; *text != '\0'; text++) {
        CHECK(format_hidden(text, strlen(text)) == 0);
    }
}

static void check_texts(const struct sync_summary *summary) {
    char text[SYNC_TEXT_SIZE];
    check_text(summary->machine);
    check_text(summary->directory);
    sync_summary_describe(summary, text);
    check_text(text);
    sync_describe_time(summary->last_sync_ms, text);
    check_text(text);
    for (enum sync_problem kind = 0; kind < SYNC_PROBLEM_KINDS; kind++) {
        const struct sync_problems *problems = &summary->problems[kind];
        CHECK(problems->example_count <= SYNC_EXAMPLES_MAX && problems->example_count <= problems->count);
        for (size_t i = 0; i < problems->example_count; i++) {
            check_text(problems->examples[i].path);
            check_text(problems->examples[i].detail);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct sync_summary summary;
    if (!sync_summary_decode((const char *)data, size, &summary)) {
        return 0;
    }
    check_texts(&summary);
    char *first = sync_summary_encode(&summary, true);
    CHECK(sync_summary_decode(first, strlen(first), &summary));
    char *second = sync_summary_encode(&summary, true);
    CHECK(strcmp(first, second) == 0);
    free(first);
    free(second);
    return 0;
}
