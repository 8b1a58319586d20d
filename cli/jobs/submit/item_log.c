/* Writes the log of a task list: one line with the result of each item. */
#include "cli/jobs/submit/item_log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/jobs/submit/item_log_reader.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/connect.h"
#include "crypto/check.h"

#define HEADER "TASK\tSTATE\tSTATUS\tAGENT\tSTARTED\tSECONDS\tITEM\n"
#define ESCAPED_SIZE (4 * TASK_ITEM_MAX + 1)

/* A large batch keeps no record of a successful task, so the log uses the last view in which it ran. */
struct task_sight {
    uint64_t task, started_ms;
    char agent[SHOAL_JOB_NAME_MAX + 1];
};

static const char *escape(const char *item, char out[ESCAPED_SIZE]) {
    char *to = out;
    for (size_t i = 0; i < TASK_ITEM_MAX && item[i] != '\0'; i++) {
        const unsigned char c = (unsigned char)item[i];
        const bool is_outer_space = c == ' ' && (i == 0 || item[i + 1] == '\0'); /* an editor may trim it */
        const bool is_control = c < ' ' || c == 0x7f;
        if (is_outer_space || is_control || c == '\\') {
            to += snprintf(to, sizeof("\\x00"), "\\x%02x", c);
        } else {
            *to++ = item[i];
        }
    }
    *to = '\0';
    return out;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void write_line(const struct item_log *log, const struct shoal_task_info *task) {
    char item[ESCAPED_SIZE], status[16] = "-", started[FORMAT_TIME_MAX] = "-", seconds[32] = "-";
    if (log->json) {
        struct json_writer writer = json_begin_object(log->out);
        job_print_task_members(&writer, task);
        JSON_PUT(&writer, json_text("item", log->list->items[task->task].text));
        json_end(&writer);
        return;
    }

    if (job_state_is_final(task->state) && task->state != SHOAL_STATE_STOPPED) {
        (void)snprintf(status, sizeof(status), "%d", job_task_exit_code(task));
    }
    if (task->started_ms != 0) {
        format_time(task->started_ms, started);
    }
    if (task->started_ms != 0 && task->ended_ms >= task->started_ms) {
        (void)snprintf(seconds, sizeof(seconds), "%.3f", (double)(task->ended_ms - task->started_ms) / 1000);
    }
    fprintf(log->out, "%" PRIu64 "\t%s\t%s\t%s\t%s\t%s\t%s\n", task->task, shoal_job_state_name(task->state), status,
            task->agent[0] != '\0' ? task->agent : "-", started, seconds,
            escape(log->list->items[task->task].text, item));
}

/* Writes the line of a task, or keeps an unfinished one in log->open for the next update. `task` is NULL if the view
 * does not list it; a task that was opened and is no longer listed has succeeded. */
static void visit(struct item_log *log, const struct shoal_job_info *job, struct task_sight sight,
                  const struct shoal_task_info *task) {
    int state;
    if (sight.task < job->opened) {
        state = SHOAL_STATE_SUCCEEDED;
    } else if (job_state_is_final(job->state)) {
        state = SHOAL_STATE_STOPPED;
    } else {
        state = SHOAL_STATE_PENDING;
    }

    const struct shoal_task_info unlisted = {.task = sight.task,
                                             .state = state,
                                             .agent = sight.agent,
                                             .started_ms = sight.started_ms,
                                             .exit_status = state == SHOAL_STATE_SUCCEEDED ? 0 : -1};
    if (!task || log->lists_all || job_state_is_final(task->state)) {
        write_line(log, task ? task : &unlisted);
        return;
    }

    const bool runs = task->state == SHOAL_STATE_RUNNING;
    sight.started_ms = runs ? task->started_ms : 0;
    (void)snprintf(sight.agent, sizeof(sight.agent), "%s", runs ? task->agent : "");
    buf_append(&log->open, &sight, sizeof(sight));
}

/* The earlier sights, the newly opened tasks and the tasks of the view are all in order, so one pass merges them. */
void item_log_update(struct item_log *log, struct shoal_op *view, const struct shoal_job_info *job) {
    const uint64_t end = log->lists_all || job->opened > log->list->count ? log->list->count : job->opened;
    const struct shoal_task_info *task;
    struct buf earlier = log->open;
    size_t index = 0;
    int rc = shoal_pool_task(view, job->spec->name, index, &task);

    buf_init(&log->open, SIZE_MAX);
    for (size_t at = 0; at < earlier.size || log->next < end; at += sizeof(struct task_sight)) {
        struct task_sight sight = {.task = log->next};
        if (at < earlier.size) {
            memcpy(&sight, earlier.bytes + at, sizeof(sight));
        } else {
            log->next++;
        }
        while (rc == 0 && task->task < sight.task) {
            index++;
            rc = shoal_pool_task(view, job->spec->name, index, &task);
        }
        CHECK(rc >= 0);
        const bool is_listed = rc == 0 && task->task == sight.task;
        visit(log, job, sight, is_listed ? task : NULL);
    }

    CHECK(!log->open.error);
    buf_release(&earlier);
    (void)fflush(log->out);
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

bool item_log_open(struct item_log *log, const char *path, bool resumes, struct task_list *list) {
    struct stat st;
    const bool exists = stat(path, &st) == 0;
    const bool has_content = exists && S_ISREG(st.st_mode) && st.st_size > 0;
    *log = (struct item_log){.list = list, .is_outdated = has_content && !resumes};
    if (resumes && exists && !S_ISREG(st.st_mode)) {
        return item_log_refuse(path, "--resume needs a regular file");
    }

    if (has_content) {
        if (!item_log_read(path, resumes ? list : NULL)) {
            return false;
        }
    }
    log->out = fopen(path, "ae");
    if (!log->out) {
        return item_log_refuse(path, strerror(errno));
    }
    if (has_content) {
        return true;
    }
    if (fputs(HEADER, log->out) < 0 || fflush(log->out) != 0) {
        return item_log_refuse(path, strerror(errno));
    }
    return true;
}

void item_log_begin(struct item_log *log) {
    if (!log->is_outdated) {
        return;
    }
    if (ftruncate(fileno(log->out), 0) != 0) {
        return;
    }
    if (fseek(log->out, 0, SEEK_END) == 0) {
        (void)fputs(HEADER, log->out); /* item_log_close() reports a failure */
    }
}

bool item_log_close(struct item_log *log) {
    bool is_complete = true;
    if (log->out) {
        is_complete = !ferror(log->out);
        if (fclose(log->out) != 0) {
            is_complete = false;
        }
    }
    buf_release(&log->open);
    if (!is_complete) {
        cli_error("run: the job log is incomplete, because a write has failed; 'shoal job items' prints it again");
    }
    return is_complete;
}

/* ---- a stored list ----------------------------------------------------------------------------------------------- */

static int fetch_list(struct shoal *shoal, const struct shoal_job_info *job, struct buf *out) {
    struct shoal_op *op = shoal_get(shoal, job->list_file, NULL);
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    while (!out->error && (rc = shoal_read(op, &bytes, &size)) == 0) {
        buf_append(out, bytes, size);
    }
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    return exit_code;
}

static bool index_list(const struct shoal_job_spec *spec, const struct buf *stored, struct task_list *out) {
    size_t pins_size = 0;
    for (shoal_strings input = spec->inputs; input && *input; input++) {
        pins_size += sizeof(struct shoal_job_pin);
    }
    out->items = calloc(spec->item_count, sizeof(*out->items));
    CHECK(out->items);

    /* Each item is terminated, and followed by the pins of its inputs. */
    size_t at = 0;
    while (out->count < spec->item_count && at < stored->size) {
        const char *text = (const char *)stored->bytes + at;
        if (!memchr(text, '\0', stored->size - at)) {
            break;
        }
        out->items[out->count++].text = text;
        at += strlen(text) + 1 + pins_size;
    }
    return out->count == spec->item_count;
}

int item_log_print(struct shoal *shoal, struct shoal_op *view, const struct shoal_job_info *job, bool json) {
    struct task_list list = {0};
    struct item_log log = {.out = stdout, .list = &list, .json = json, .lists_all = true};
    struct buf stored;

    buf_init(&stored, job->list_size);
    int exit_code = CLI_DONE;
    if (job->list) {
        buf_append(&stored, job->list, job->list_size);
    } else {
        exit_code = fetch_list(shoal, job, &stored);
        if (exit_code != CLI_DONE) {
            goto done;
        }
    }
    if (!index_list(job->spec, &stored, &list)) {
        cli_error("the stored list of job %s is corrupt", job->spec->name);
        exit_code = CLI_FAILED;
        goto done;
    }

    if (!json) {
        fputs(HEADER, stdout);
    }
    item_log_update(&log, view, job);

done:
    task_list_release(&list);
    buf_release(&stored);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}
