/* Prints the output of a job's attempts as it arrives, and finds their stored logs. */
#include "cli/jobs/submit/follow_logs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "cli/coord/key_format.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"

#define LINE_MAX_SIZE 65536 /* a longer line is printed in pieces */

struct followed_attempt {
    TAILQ_ENTRY(followed_attempt) link;
    struct follow *follow;
    struct attempt_id id;
    char label[SHOAL_JOB_NAME_MAX + 1];
    struct log_reader reader;
    uint64_t log_size;                     /* once it has ended; 0 if unknown */
    struct buf partial_out, partial_error; /* the unfinished line of each stream */
};

struct followed_task {
    struct attempt_id latest;
    struct followed_attempt *open; /* or NULL */
    UT_hash_handle hh;
};

/* ---- printing ---------------------------------------------------------------------------------------------------- */

static struct buf *partial_line(struct followed_attempt *attempt, enum log_stream stream) {
    return stream == LOG_STDERR ? &attempt->partial_error : &attempt->partial_out;
}

static FILE *file_of(enum log_stream stream) {
    return stream == LOG_STDERR ? stderr : stdout;
}

static void print_line(struct followed_attempt *attempt, enum log_stream stream) {
    struct buf *line = partial_line(attempt, stream);
    size_t size = line->size;
    if (size > 0 && line->bytes[size - 1] == '\r') {
        size--;
    }

    format_name(file_of(stream), attempt->label, strlen(attempt->label));
    fputs(": ", file_of(stream));
    format_name(file_of(stream), (const char *)line->bytes, size);
    putc('\n', file_of(stream));
    buf_clear(line);
}

static void print_lines(struct followed_attempt *attempt, enum log_stream stream, const uint8_t *bytes, size_t size) {
    struct buf *line = partial_line(attempt, stream);
    while (size > 0) {
        const size_t most = MIN(size, LINE_MAX_SIZE - line->size);
        const uint8_t *end = memchr(bytes, '\n', most);
        const size_t taken = end ? (size_t)(end - bytes) + 1 : most;
        buf_append(line, bytes, end ? taken - 1 : taken);
        CHECK(line->error == 0);
        if (end || line->size == LINE_MAX_SIZE) {
            print_line(attempt, stream);
        }
        bytes += taken;
        size -= taken;
    }
}

static void flush(struct follow *f) {
    const bool has_failed = fflush(stdout) != 0 || ferror(stdout);
    if (has_failed && f->write_error == 0) {
        f->write_error = errno != 0 ? errno : EIO;
    }
}

static bool output_arrived(void *ctx, enum log_stream stream, const uint8_t *bytes, size_t size, uint64_t lost) {
    struct followed_attempt *attempt = ctx;
    struct follow *f = attempt->follow;
    if (lost > 0) {
        f->lost_bytes += lost;
        cli_error("task %" PRIu64 ": %" PRIu64 " bytes of output are missing here: the log was full, or the agent "
                  "could not store it; use --out for large results",
                  attempt->id.task, lost);
    }
    if (size == 0) {
        return true;
    }

    if (f->style == FOLLOW_JSON) {
        JSON_LINE(stdout, json_text("event", "output"), json_big_uint("task", attempt->id.task),
                  json_big_uint("token", attempt->id.token),
                  json_text("stream", stream == LOG_STDERR ? "stderr" : "stdout"),
                  key_format_value((const char *)bytes, size));
    } else if (f->style == FOLLOW_RAW) {
        (void)fwrite(bytes, 1, size, file_of(stream));
    } else {
        print_lines(attempt, stream, bytes, size);
    }
    flush(f);
    return f->write_error == 0;
}

/* ---- attempts ---------------------------------------------------------------------------------------------------- */

void follow_init(struct follow *f, struct shoal *shoal, const char *files, enum follow_style style) {
    *f = (struct follow){.shoal = shoal, .style = style};
    (void)snprintf(f->files, sizeof(f->files), "%s", files);
    TAILQ_INIT(&f->open);
}

static struct followed_task *find_task(struct follow *f, uint64_t task) {
    struct followed_task *followed;
    HASH_FIND(hh, f->tasks, &task, sizeof(task), followed);
    if (!followed) {
        followed = calloc(1, sizeof(*followed));
        CHECK(followed);
        followed->latest.task = task;
        HASH_ADD(hh, f->tasks, latest.task, sizeof(task), followed);
    }
    return followed;
}

static void open_attempt(struct follow *f, struct followed_task *task, const char *agent) {
    char folder[SHOAL_NAME_MAX + 64];
    struct followed_attempt *attempt = calloc(1, sizeof(*attempt));
    CHECK(attempt);
    task->open = attempt;
    attempt->follow = f;
    attempt->id = task->latest;
    if (f->style == FOLLOW_BY_AGENT && agent) {
        (void)snprintf(attempt->label, sizeof(attempt->label), "%s", agent);
    } else {
        (void)snprintf(attempt->label, sizeof(attempt->label), "%" PRIu64, attempt->id.task);
    }

    (void)snprintf(folder, sizeof(folder), "%stask/%" PRIu64 "/%016" PRIx64 "/log/", f->files, attempt->id.task,
                   attempt->id.token);
    log_reader_init(&attempt->reader, folder);
    buf_init(&attempt->partial_out, LINE_MAX_SIZE);
    buf_init(&attempt->partial_error, LINE_MAX_SIZE);
    TAILQ_INSERT_TAIL(&f->open, attempt, link);
}

static void close_stream(struct followed_attempt *attempt, enum log_stream stream) {
    struct buf *line = partial_line(attempt, stream);
    if (line->size > 0) {
        print_line(attempt, stream);
    }
    buf_release(line);
}

static void close_attempt(struct follow *f, struct followed_task *task) {
    struct followed_attempt *attempt = task->open;
    close_stream(attempt, LOG_STDOUT);
    close_stream(attempt, LOG_STDERR);
    flush(f);
    TAILQ_REMOVE(&f->open, attempt, link);
    free(attempt);
    task->open = NULL;
}

static int read_log(struct follow *f, struct followed_attempt *attempt) {
    if (f->write_error) {
        return 0;
    }
    const int rc = log_reader_poll(&attempt->reader, f->shoal, output_arrived, attempt, f->error);
    return f->write_error ? 0 : rc;
}

static int finish_attempt(struct follow *f, struct followed_task *task) {
    if (!task->open) {
        return 0;
    }
    TRY(read_log(f, task->open));
    if (f->write_error == 0 && task->open->reader.offset < task->open->log_size) {
        /* The stored log is shorter than the task's result states. Report the missing end. */
        (void)output_arrived(task->open, LOG_STDOUT, NULL, 0, task->open->log_size - task->open->reader.offset);
    }
    close_attempt(f, task);
    return 0;
}

void follow_release(struct follow *f) {
    struct followed_task *followed = f->tasks;
    HASH_CLEAR(hh, f->tasks);
    for (struct followed_task *next; followed; followed = next) {
        next = followed->hh.next;
        if (followed->open) {
            close_attempt(f, followed);
        }
        free(followed);
    }
}

/* Makes the attempt the task's open one, unless it has been that before. */
static int advance(struct follow *f, struct followed_task *task, uint64_t token, const char *agent) {
    if (token <= task->latest.token) {
        return 0;
    }
    TRY(finish_attempt(f, task));
    task->latest.token = token;
    open_attempt(f, task, agent);
    return 0;
}

int follow_attempt(struct follow *f, struct attempt_id id, const char *agent, bool ended) {
    struct followed_task *followed = find_task(f, id.task);
    TRY(advance(f, followed, id.token, agent));
    if (!followed->open || id.token != followed->latest.token) {
        return 0;
    }
    if (ended) {
        return finish_attempt(f, followed);
    }
    return read_log(f, followed->open);
}

int follow_task(struct follow *f, const struct shoal_task_info *task) {
    struct followed_task *followed = find_task(f, task->task);
    TRY(advance(f, followed, task->token, task->agent));
    if (!followed->open || task->token != followed->latest.token || task->state == SHOAL_STATE_RUNNING) {
        return 0;
    }

    if (task->state == SHOAL_STATE_SUCCEEDED || task->state == SHOAL_STATE_FAILED) {
        followed->open->log_size = task->log_size;
    } else {
        followed->open->log_size = 0;
    }
    if (task->state == SHOAL_STATE_SUCCEEDED && task->log_size == 0) {
        close_attempt(f, followed);
    }
    return finish_attempt(f, followed);
}

int follow_poll(struct follow *f, uint64_t *ret_next_at_ms) {
    struct followed_attempt *attempt;
    *ret_next_at_ms = SHOAL_FOREVER;
    TAILQ_FOREACH(attempt, &f->open, link) {
        if (attempt->reader.next_at_ms <= shoal_now_ms()) {
            TRY(read_log(f, attempt));
        }
        if (f->write_error) {
            return 0;
        }
        *ret_next_at_ms = MIN(attempt->reader.next_at_ms, *ret_next_at_ms);
    }
    return 0;
}

int follow_finish(struct follow *f) {
    while (!TAILQ_EMPTY(&f->open)) {
        TRY(finish_attempt(f, find_task(f, TAILQ_FIRST(&f->open)->id.task)));
    }
    return 0;
}

/* ---- stored logs ------------------------------------------------------------------------------------------------- */

static int compare_ids(const void *first, const void *second) {
    const struct attempt_id *a = first, *b = second;
    if (a->task != b->task) {
        return (a->task > b->task) - (a->task < b->task);
    }
    return (a->token > b->token) - (a->token < b->token);
}

/* Reads "TASK/TOKEN/log/". */
static bool parse_id(const char *text, struct attempt_id *out) {
    char *end;
    out->task = strtoull(text, &end, 10);
    if (*end != '/') {
        return false;
    }
    out->token = strtoull(end + 1, &end, 16);
    return out->token != 0 && strncmp(end, "/log/", strlen("/log/")) == 0;
}

int follow_list(struct follow *f, const char *digits, struct attempt_id **ret_list, size_t *ret_count) {
    char prefix[SHOAL_NAME_MAX + 64];
    const struct shoal_file *file;
    struct attempt_id *list = NULL, id;
    size_t count = 0;
    int rc;

    (void)snprintf(prefix, sizeof(prefix), "%stask/%s", f->files, digits);
    struct shoal_op *op = shoal_list(f->shoal, prefix, NULL);
    while ((rc = shoal_file_next(op, &file)) == 0) {
        if (!parse_id(file->name + strlen(prefix) - strlen(digits), &id)) {
            continue;
        }
        if (count > 0 && compare_ids(&id, &list[count - 1]) == 0) {
            continue;
        }

        /* Grow the array whenever the count is one below a power of two, so that no capacity has to be kept. */
        if ((count & (count + 1)) == 0) {
            list = reallocarray(list, 2 * count + 2, sizeof(*list));
            CHECK(list);
        }
        list[count++] = id;
    }

    if (rc < 0) {
        (void)snprintf(f->error, sizeof(f->error), "%s", shoal_op_error(op));
    } else if (list) {
        qsort(list, count, sizeof(*list), compare_ids);
    }
    shoal_op_free(op);
    *ret_list = list;
    *ret_count = rc < 0 ? 0 : count;
    return rc < 0 ? rc : 0;
}
