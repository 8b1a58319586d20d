/* The inputs that a schedule pins by itself. */
#include <stdio.h>
#include <sys/stat.h>

#include "cli/jobs/input_program.h"
#include "tests/unit/test.h"

#define COMMAND(...) ((const char *const[]){__VA_ARGS__, NULL})
#define SCRIPT(text) COMMAND("sh", "-c", text)

TEST(an_input_that_the_command_runs_is_a_program) {
    (void)state;
    assert_true(input_is_program(COMMAND("./a/x", "a/data"), "a/x"));
    assert_true(input_is_program(COMMAND("a/bin/x"), "a/"));
    assert_true(input_is_program(COMMAND("/usr/bin/python3.11", "-u", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("env", "A=b/c", "timeout", "5m", "bash", "a/x y"), "a/x y"));
    assert_true(input_is_program(COMMAND("awk", "-f", "a/x", "a/data"), "a/x"));
    assert_true(input_is_program(SCRIPT("date && ./a/x >out"), "a/x"));
    assert_true(input_is_program(SCRIPT("set -e\n. a/x"), "a/x"));
    assert_true(input_is_program(SCRIPT("n=$(perl 'a/x y')"), "a/x y"));
    assert_true(input_is_program(SCRIPT("sh <a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("bash", "-ec", "if true; then \"$PWD/a/x\"; fi"), "a/x"));
}

TEST(options_and_wrappers_do_not_hide_a_program) {
    (void)state;
    assert_true(input_is_program(COMMAND("bash", "-euo", "pipefail", "-c", "sh a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("bash", "-c", "-o", "pipefail", "date; sh a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("python3", "-W", "ignore", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("awk", "-F", ",", "-v", "n=1", "-f", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("timeout", "-s", "KILL", "5m", "sh", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("flock", "/tmp/lock", "sh", "-c", ". a/x"), "a/x"));
    assert_true(input_is_program(SCRIPT("uv run python a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("bash", "-v", "job", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("awk", "-F", ",", "1", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("timeout", "5m", "jq", ".", "a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("time date; grep node a/x"), "a/x"));
}

TEST(a_script_can_run_its_argument) {
    (void)state;
    assert_true(input_is_program(COMMAND("sh", "-c", "sh \"$1\" >out", "sh", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("sh", "-c", ". ${0}", "a/x"), "a/x"));
    assert_true(input_is_program(COMMAND("sh", "-c", "perl \"$@\"", "sh", "a/x", "a/data"), "a/x"));
    assert_false(input_is_program(COMMAND("sh", "-c", "perl \"$@\"", "sh", "a/x", "a/data"), "a/data"));
    assert_false(input_is_program(COMMAND("sh", "-c", "sh $9; sh $; sh ${", "a/x"), "a/x"));
}

TEST(a_script_can_run_an_input_from_another_directory) {
    (void)state;
    assert_true(input_is_program(SCRIPT("cd a && sh x"), "a/x"));
    assert_true(input_is_program(SCRIPT("cd a; ./bin/x"), "a/bin/x"));
    assert_true(input_is_program(SCRIPT("cd data && . ../a/x"), "a/x"));
    assert_true(input_is_program(SCRIPT("top=$PWD; cd data; sh \"$top/a/x\""), "a/x"));
    assert_false(input_is_program(SCRIPT("cd a && sort sort"), "a/sort"));
    assert_false(input_is_program(SCRIPT("cd data && sh ../a/x x"), "data/x"));
}

TEST(an_input_with_the_name_of_a_program_is_one) {
    (void)state;
    assert_true(input_is_program(COMMAND("true"), "lib/helper.py"));
    assert_true(input_is_program(COMMAND("true"), "a/model.R"));
    assert_true(input_is_program(COMMAND("true"), "a/Makefile"));
    assert_false(input_is_program(COMMAND("true"), "a.py/data"));
    assert_false(input_is_program(COMMAND("true"), "a/data.json"));
}

TEST(an_input_that_the_command_reads_is_data) {
    (void)state;
    assert_false(input_is_program(COMMAND("wc", "-c", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("python3", "job.py", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("python3", "-c", "print(open('a/x').read())"), "a/x"));
    assert_false(input_is_program(COMMAND("python3", "-c", "n=len(open('a/x').read())", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("awk", "{n++;} END {print n}", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("awk", "-F,", "NR==1", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("awk", "1", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("perl", "-pe", "s/a/b/;", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("sh", "-c", "cat \"$1\"", "sh", "a/x"), "a/x"));
    assert_false(input_is_program(COMMAND("./a/xy", "a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("sed 's/a/b/;' a/x | sort >out 2>&1"), "a/x"));
    assert_false(input_is_program(SCRIPT("while read -r line; do echo $line; done <a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("xargs -n 1 <a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("<a/x sort"), "a/x"));
    assert_false(input_is_program(SCRIPT("(sort) <a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("cat $(ls -t) a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("cat `ls -t` a/x"), "a/x"));
    assert_false(input_is_program(SCRIPT("cd a && wc *"), "a/"));
}

static bool holds_program(const char *path, uint32_t mode) {
    char name[SHOAL_NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "a/%s", path);
    struct input_member member = {.name = name, .path = path, .mode = mode};
    return input_listing_has_program(SCRIPT("cd a && sh report"), &(const struct input_listing){&member, 1});
}

TEST(a_directory_is_code_if_it_holds_a_program) {
    (void)state;
    assert_true(holds_program("pkg/__init__.py", 0));
    assert_true(holds_program("bin/tool", S_IFREG | 0755));
    assert_true(holds_program("report", S_IFREG | 0644));
    assert_false(holds_program("today.csv", S_IFREG | 0755));
    assert_false(holds_program("today", S_IFREG | 0644));
    assert_false(holds_program("days/", S_IFDIR | 0755));
}
