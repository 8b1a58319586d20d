/* Any bytes as a file of ignore rules. It takes back no path that an earlier file ignores. Any name has a
 * valid line. */
#include <stdlib.h>
#include <string.h>

#include "cli/tree/list/ignore_lines.h"
#include "cli/tree/list/ignore_text.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/check.h"
#include "node/text/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void judge_paths(char *lines, bool reads_as_windows) {
    struct filter filter = {.reads_as_windows = reads_as_windows};
    struct filter_file_error error;
    CHECK(filter_add(&filter, FILTER_EXCLUDE, "/Private", "own") == 0);
    CHECK(filter_file_add(&filter, "shared", lines, &error) == (error.cause == NULL));
    CHECK(filter_judge(&filter, "Private/letter.odt", false) == FILTER_EXCLUDED);
    CHECK(!filter_descends(&filter, "Private"));
    if (!filter_descends(&filter, "a/b")) {
        CHECK(filter_judge(&filter, "a/b/caf\xc3\xa9.tmp", false) == FILTER_EXCLUDED);
    }
    filter_release(&filter);
}

static void judge_shared(const uint8_t *data, size_t size) {
    struct ignore_set set = {.spares_rules = true, .root_name = "a"};
    struct ignore_doubt doubt;
    (void)ignore_text_add(&set, IGNORE_SHARED_PATH, (struct ignore_content){data, size, NULL}, IGNORE_STORED);
    CHECK(filter_judge(&set.head, IGNORE_SHARED_PATH, false) == FILTER_TAKEN);
    (void)ignore_set_doubts(&set, "a/B/caf\xc3\xa9.tmp", false, &doubt);
    ignore_set_release(&set);
}

static void quote_name(const uint8_t *data, size_t size) {
    struct ignore_set set = {0};
    char name[NAME_MAX + 1] = "a";
    memcpy(name + 1, data, size < NAME_MAX ? size : NAME_MAX - 1);
    name[strcspn(name, "/")] = '\0';
    char *line = ignore_lines_quote(name);
    const struct ignore_content content = {line, strlen(line), NULL};
    CHECK(!ignore_text_add(&set, IGNORE_OWN_PATH, content, IGNORE_LOCAL)->mistake);
    CHECK(filter_judge(&set.head, name, false) == FILTER_EXCLUDED);
    ignore_set_release(&set);
    free(line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct text text;
    judge_shared(data, size);
    if (size > 0) {
        quote_name(data, size);
    }
    if (text_decode(data, size, TEXT_LINES, &text) == 0) {
        judge_paths(text.bytes, size % 2 == 1);
    }
    text_release(&text);
    return 0;
}
