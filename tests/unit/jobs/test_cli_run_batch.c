/* Which attempts 'shoal run --each' prints for a sequence of views. This file replaces cli/jobs/submit/follow_logs.c.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/jobs/submit/run_batch.h"
#include "crypto/count_of.h"
#include "tests/unit/test.h"

static const struct attempt_id stored_logs[] = {{0, 10}, {1, 11}, {1, 21}};

int follow_list(struct follow *f, const char *digits, struct attempt_id **ret_list, size_t *ret_count) {
    (void)f;
    (void)digits;
    *ret_list = malloc(sizeof(stored_logs));
    if (!*ret_list) {
        abort();
    }
    memcpy(*ret_list, stored_logs, sizeof(stored_logs));
    *ret_count = COUNT_OF(stored_logs);
    return 0;
}

static int print_log(uint64_t token, uint64_t log_size) {
    check_expected(token);
    check_expected(log_size);
    return 0;
}

static void expect_log(uint64_t token, uint64_t log_size) {
    expect_value(print_log, token, token);
    expect_value(print_log, log_size, log_size);
}

int follow_attempt(struct follow *f, struct attempt_id id, const char *agent, bool ended) {
    (void)f;
    (void)agent;
    assert_true(ended);
    return print_log(id.token, 0);
}

int follow_task(struct follow *f, const struct shoal_task_info *task) {
    (void)f;
    return print_log(task->token, task->log_size);
}

/* The first view lists task 0 like this. In the second, both tasks have succeeded and have no records. */
static void succeed_after(struct shoal_task_info first) {
    struct run_batch b;
    run_batch_init(&b, 2);
    run_batch_note(&b, &first);
    assert_int_equal(run_batch_print(&b, NULL, 0, false), 0);
    assert_int_equal(b.printed, 0);
    assert_int_equal(run_batch_print(&b, NULL, 2, true), 0);
    assert_int_equal(b.printed, 2);
    run_batch_release(&b);
}

TEST(task_whose_agent_was_lost_while_publishing_is_printed) {
    expect_log(10, 0);
    expect_log(21, 0);
    succeed_after((struct shoal_task_info){.state = SHOAL_STATE_PENDING, .token = 10, .exit_status = 0});
}

TEST(failed_attempt_is_not_printed_for_a_silent_retry) {
    expect_log(21, 0);
    succeed_after((struct shoal_task_info){.state = SHOAL_STATE_PENDING, .token = 10, .exit_status = 1});
}

TEST(listed_result_is_printed_with_the_size_of_its_log) {
    struct run_batch b;
    (void)state;
    run_batch_init(&b, 1);
    run_batch_note(&b, &(const struct shoal_task_info){.state = SHOAL_STATE_SUCCEEDED, .token = 10, .log_size = 6});
    expect_log(10, 6);
    assert_int_equal(run_batch_print(&b, NULL, 1, true), 0);
    run_batch_release(&b);
}
