/* The submitter's inputs: task lists as people save them, their placeholders, and the names of time zones. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/jobs/submit/task_list.h"
#include "cli/jobs/submit/time_zone.h"
#include "crypto/count_of.h"
#include "node/wire/cron.h"
#include "tests/unit/test.h"

#define ASSERT_LIST(text, nul_separated, expected) assert_list(text, sizeof(text) - 1, nul_separated, expected)
#define REACHES_SHELL(...) \
    task_reaches_shell((const char *[]){__VA_ARGS__}, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *), false)
/* Of the last argument. */
#define RISK(item, ...) \
    task_risk_of((const char *[]){__VA_ARGS__}, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *) - 1, false, item)

/* `expected` has "LINE=ITEM|" for each item, or is a part of the error. */
static void assert_list(const char *text, size_t size, bool nul_separated, const char *expected) {
    char got[TASK_LIST_ERROR_SIZE] = "";
    struct task_list list;
    const int fd = memfd_create("list", 0);
    assert_int_equal(pwrite(fd, text, size, 0), size);
    if (task_list_read(&list, fd, nul_separated, got)) {
        for (size_t i = 0; i < list.count; i++) {
            const size_t used = strlen(got);
            (void)snprintf(got + used, sizeof(got) - used, "%zu=%s|", list.items[i].line, list.items[i].text);
        }
        assert_string_equal(got, expected);
    } else if (!strstr(got, expected)) {
        fail_msg("unexpected error: %s", got);
    }
    task_list_release(&list);
    close(fd);
}

TEST(lists_are_read_as_people_save_them) {
    ASSERT_LIST("", false, "");
    ASSERT_LIST("a\nb c\nd\ne\nf", false, "1=a|2=b c|3=d|4=e|5=f|");
    ASSERT_LIST("\xef\xbb\xbfx\r\n\r\n \ty \xc2\xa0\r\n\x1a", false, "1=x|3=y|");
    ASSERT_LIST("a\r\rb\r", false, "1=a|3=b|");
    ASSERT_LIST("a\r\r\nb\r\r\n", false, "1=a|2=b|");
    ASSERT_LIST("\xff\xfe\xe4\0\r\0\n\0z\0", false, "1=\xc3\xa4|2=z|");
    ASSERT_LIST("\xfe\xff\0x\0\n", false, "1=x|");
    ASSERT_LIST("# $(x) 'y'\n", false, "1=# $(x) 'y'|");
    ASSERT_LIST(" a\n\0\0b\0", true, "1= a\n|3=b|");
    ASSERT_LIST("M\xfcller\0", true, "1=M\xfcller|");
}

TEST(unreadable_lists_are_refused_with_their_line) {
    char long_line[TASK_ITEM_MAX + 1];
    (void)state;
    ASSERT_LIST("a\nM\xfcller\n", false, "line 2 is not UTF-8");
    ASSERT_LIST("a\0b\0", false, "--null");
    ASSERT_LIST("\xff\xfex", false, "line 1 is not in the encoding");
    memset(long_line, 'x', sizeof(long_line));
    assert_list(long_line, sizeof(long_line), false, "line 1 is longer");
}

static void assert_expansion(const char *pattern, const char *item, bool is_template, const char *expected) {
    struct buf text;
    buf_init(&text, SIZE_MAX);
    placeholder_expand(pattern, item, is_template, &text);
    assert_string_equal((const char *)text.bytes, expected);
    buf_release(&text);
}

TEST(placeholders_are_replaced_once) {
    assert_expansion("{}{}", "{}$&%s", false, "{}$&%s{}$&%s");
    assert_expansion("{x} {.} {{}} {", "i", false, "{x} {.} {i} {");
    assert_expansion("{x} {{.}} {{}} {{} {", "i", true, "{x} {.} {} {i {");
    assert_null(placeholder_find("{{}} {{//}} {x}", true, NULL));
    assert_string_equal(placeholder_find("{{}}{/.}", true, NULL), "{/.}");
}

/* These are the results of GNU parallel. */
TEST(a_template_has_the_parts_of_a_path) {
    static const char *const cases[][2] = {{"a/b.c/d.tar.gz", "a/b.c/d.tar|d.tar.gz|a/b.c|d.tar"},
                                           {"a.b/c", "a.b/c|c|a.b|c"},
                                           {"./.rc", "./|.rc|.|"},
                                           {"name", "name|name|.|name"},
                                           {"/x.", "/x|x.|/|x"},
                                           {"a//b/", "a//b/||a|"}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_expansion("{.}|{/}|{//}|{/.}", cases[i][0], true, cases[i][1]);
    }
}

TEST(an_item_is_judged_by_its_place) {
    assert_int_equal(RISK("$(id)", "flock", "F", "-c", "echo {}"), TASK_IS_CODE);
    assert_int_equal(RISK("a;id", "bash", "--rcfile", "F", "-xc", "--", "cat<{}"), TASK_IS_CODE);
    assert_int_equal(RISK("`id`", "su", "--command=echo \"{}\""), TASK_IS_CODE);
    assert_int_equal(RISK("');id('", "python3", "-c", "print('{}')"), TASK_IS_CODE);
    assert_int_equal(RISK("a;id", "flock", "F", "-c", "echo \"$(cat {})\""), TASK_IS_CODE);
    assert_int_equal(RISK("a;id", "nice", "flock", "-w", "5", "F", "-c", "echo {}"), TASK_IS_CODE);
    assert_int_equal(RISK("R&D", "git", "-c", "user.name=Team {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("R&D", "git", "-C", "script", "-c", "user.name=Team {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("R&D", "flock", "F", "git", "-c", "user.name=Team {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("R&D", "python3", "-u", "tool.py", "-c", "Team {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("R&D", "sh", "tool.sh", "--command=Team {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("/a?x=1&y=2", "/bin/grep", "-c", "GET {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("a&b (1)", "python3", "-c", "print('{}')"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("$(id)", "ssh", "host", "echo {}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("b/;e id", "sed", "s/a/{}/"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("a&b", "gzip", "-c", "texts/{}"), TASK_MAY_BE_CODE);
    assert_int_equal(RISK("$(id)", "wc", "-c", "{}"), TASK_IS_TEXT);
    assert_int_equal(RISK("M\xc3\xbcller 1.txt", "flock", "F", "-c", "echo {}"), TASK_IS_TEXT);
}

TEST(a_placeholder_in_a_shell_script_is_found) {
    assert_true(REACHES_SHELL("sh", "-c", "echo {}"));
    assert_true(REACHES_SHELL("timeout", "5", "/bin/bash", "--norc", "-eo", "pipefail", "-lc", "--", "cat {}"));
    assert_false(REACHES_SHELL("sh", "-c", "echo \"$1\"", "sh", "{}"));
    assert_false(REACHES_SHELL("sh", "script.sh", "-c", "{}"));
    assert_false(REACHES_SHELL("wc", "-c", "{}"));
    assert_false(REACHES_SHELL("sh", "-o"));
}

TEST(a_zone_name_gives_the_offsets_of_tzdata) {
    char rules[TIME_ZONE_RULES_MAX], later[TIME_ZONE_RULES_MAX], error[CRON_ERROR_MAX];
    struct cron c;
    (void)state;
    assert_true(time_zone_rules("Europe/Berlin", 1600000000, rules));
    assert_non_null(strstr(rules, " 1603587600:3600 1616893200:7200 ")); /* October 2020 and March 2021 */
    assert_true(time_zone_rules("Europe/Berlin", 1600086400, later));
    assert_string_equal(rules, later);
    assert_true(time_zone_rules("Africa/Casablanca", 1600000000, rules));
    assert_true(cron_parse("@daily", rules, &c, error));
    assert_true(time_zone_rules("Etc/GMT+5", 1600000000, rules));
    assert_string_equal(rules, "-18000");
    assert_false(time_zone_rules("Europe/Atlantis", 1600000000, rules));
    assert_false(time_zone_rules("Europe", 1600000000, rules));
    assert_false(time_zone_rules("zone.tab", 1600000000, rules));
}
