/* A view of a large batch omits the tasks that have succeeded. Tasks are opened in order, so a task below a listed one
 * has succeeded if it is not listed itself. Its last attempt is then found by listing the stored logs. */
#include "cli/jobs/submit/run_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/jobs/submit/job_print.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define GROUP 100 /* tasks whose logs one listing finds, because their numbers differ only in the last two digits */

struct batch_task {
    uint64_t open_in; /* the last view in which it was unfinished */
    uint64_t token;   /* its last attempt has at least this token */
    uint64_t log_size;
    int state;
    bool has_result; /* it was listed as finished, so `token` is exact */
    bool has_log;
};

void run_batch_init(struct run_batch *b, uint64_t count) {
    *b = (struct run_batch){.tasks = calloc(count + 1, sizeof(*b->tasks)), .count = count, .view = 1};
    CHECK(b->tasks);
}

void run_batch_release(struct run_batch *b) {
    free(b->tasks);
}

void run_batch_note(struct run_batch *b, const struct shoal_task_info *task) {
    if (task->task >= b->count) {
        return;
    }
    const bool finished = job_state_is_final(task->state);
    const bool has_no_output = task->token == 0 || (task->state == SHOAL_STATE_SUCCEEDED && task->log_size == 0);

    /* If an agent is lost while it publishes outputs, the task is pending although its attempt has succeeded. */
    const bool will_repeat = task->state == SHOAL_STATE_PENDING && task->exit_status != 0;
    b->tasks[task->task] = (struct batch_task){.open_in = finished ? 0 : b->view,
                                               .token = will_repeat ? task->token + 1 : task->token,
                                               .log_size = task->log_size,
                                               .state = task->state,
                                               .has_result = finished,
                                               .has_log = finished && !has_no_output};
    if (task->task >= b->opened) {
        b->opened = task->task + 1;
    }
}

/* Finds the last attempts of the tasks from `printed` to `end`, which are in one group. */
static int find_logs(struct run_batch *b, struct follow *follow, uint64_t end) {
    char digits[24] = "";
    struct attempt_id *list;
    size_t count;

    if (end - b->printed == 1) {
        (void)snprintf(digits, sizeof(digits), "%" PRIu64 "/", b->printed);
    } else if (b->printed >= GROUP) {
        (void)snprintf(digits, sizeof(digits), "%" PRIu64, b->printed / GROUP);
    }

    const int rc = follow_list(follow, digits, &list, &count);
    for (size_t i = 0; i < count; i++) {
        if (list[i].task < b->printed || list[i].task >= end) {
            continue;
        }
        struct batch_task *entry = &b->tasks[list[i].task];
        if (!entry->has_result && list[i].token >= entry->token) {
            entry->token = list[i].token;
            entry->has_log = true;
        }
    }
    free(list);
    return rc;
}

/* A result has the size of the log, which reveals a missing end. */
static int print_task(struct follow *follow, uint64_t number, const struct batch_task *entry) {
    const struct shoal_task_info task = {
        .task = number, .state = entry->state, .token = entry->token, .log_size = entry->log_size};
    if (entry->has_result) {
        return follow_task(follow, &task);
    }
    return follow_attempt(follow, (struct attempt_id){number, entry->token}, NULL, true);
}

static int print_group(struct run_batch *b, struct follow *follow, uint64_t end) {
    bool known = true;
    for (uint64_t i = b->printed; i < end; i++) {
        known &= b->tasks[i].has_result;
    }

    if (!known) {
        TRY(find_logs(b, follow, end));
    }
    for (; b->printed < end; b->printed++) {
        const struct batch_task *entry = &b->tasks[b->printed];
        if (entry->has_log) {
            TRY(print_task(follow, b->printed, entry));
        }
    }
    return 0;
}

int run_batch_print(struct run_batch *b, struct follow *follow, uint64_t finished_tasks, bool ended) {
    uint64_t end = b->printed;
    if (finished_tasks > b->opened && finished_tasks <= b->count) {
        b->opened = finished_tasks;
    }
    while (end < b->opened && (ended || b->tasks[end].open_in != b->view)) {
        end++;
    }
    b->view++;
    while (b->printed < end) {
        const uint64_t group_end = b->printed - b->printed % GROUP + GROUP;
        TRY(print_group(b, follow, MIN(group_end, end)));
    }
    return 0;
}
