/* Any bytes as a file of ignore rules. It takes back no path that an earlier file ignores. */
#include "cli/tree/list/filter_file.h"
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct text text;
    if (text_decode(data, size, TEXT_LINES, &text) == 0) {
        judge_paths(text.bytes, size % 2 == 1);
    }
    text_release(&text);
    return 0;
}
