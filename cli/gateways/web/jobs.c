/* The routes of pools, agents, jobs, and their items and logs. */
#include "cli/jobs/agent/agent_admin.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/jobs/log_format.h"
#include "cli/jobs/log_reader.h"
#include "cli/jobs/submit/task_list.h"
#include "cli/term/parse.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/space_walk.h"

#define TOKEN_DIGITS 16

static bool visit_pool(struct web_request *r, const struct web_walked_space *walked) {
    JSON_PUT(&r->json, json_text(NULL, walked->name));
    return false;
}

void web_route_pools(struct web_request *r) {
    static const char *const prefixes[] = {"jobs/", NULL};
    static const struct web_walk_kind kind = {
        .member = "pools", .prefixes = prefixes, .limit = WEB_PAGE_MAX, .visit = visit_pool};
    web_walk(r, &kind);
}

static void read_pool(struct web_request *r, web_step *step) {
    if (!r->over) {
        web_follow(r, shoal_pool_watch(r->shoal, web_text(r, "pool", NULL)), step);
    }
}

static void send_jobs(struct web_request *r) {
    const struct shoal_job_info *job;
    const struct shoal_agent_info *agent;
    const int rc = shoal_pool_next(r->op, NULL);
    if (!web_has_result(r, rc)) {
        return;
    }
    json_open_array(&r->json, "jobs");
    for (size_t i = 0; shoal_pool_job(r->op, NULL, i, &job) == 0; i++) {
        json_open_object(&r->json, NULL);
        job_print_members(&r->json, job);
        job_print_history_members(&r->json, r->op, job);
        json_close(&r->json);
    }

    json_close(&r->json);
    json_open_array(&r->json, "agents");
    for (size_t i = 0; shoal_pool_agent(r->op, NULL, i, &agent) == 0; i++) {
        agent_print_json(&r->json, agent);
    }
    web_send(r);
}

void web_route_jobs(struct web_request *r) {
    read_pool(r, send_jobs);
}

/* Returns NULL while the view is pending, or after sending an error. */
static const struct shoal_job_info *named_job(struct web_request *r) {
    const struct shoal_job_info *job;
    const int rc = shoal_pool_next(r->op, NULL);
    if (!web_has_result(r, rc)) {
        return NULL;
    }
    if (!web_has_result(r, shoal_pool_job(r->op, web_text(r, "name", ""), 0, &job))) {
        return NULL;
    }
    return job;
}

static void send_job(struct web_request *r) {
    const struct shoal_job_info *job = named_job(r);
    if (job) {
        job_print_detail_members(&r->json, r->op, web_text(r, "name", ""), job);
        web_send(r);
    }
}

void web_route_job(struct web_request *r) {
    read_pool(r, send_job);
}

typedef struct shoal_op *job_control(struct shoal *s, const char *pool, const char *name);

static void control_job(struct web_request *r, job_control *control) {
    const char *pool = web_text(r, "pool", NULL);
    const char *name = web_text(r, "name", "");
    if (!r->over) {
        web_finish(r, control(r->shoal, pool, name));
    }
}

void web_route_stop_job(struct web_request *r) {
    control_job(r, shoal_job_stop);
}

void web_route_restart_job(struct web_request *r) {
    control_job(r, shoal_job_restart);
}

void web_route_run_job(struct web_request *r) {
    control_job(r, shoal_job_run);
}

/* ---- items ------------------------------------------------------------------------------------------------------ */

/* A list may have 128 MiB, so it is read as a stream. Each item is terminated, and followed by the pins of its inputs.
 */
struct web_job_items {
    uint64_t first, wanted[WEB_PAGE_MAX]; /* tasks, in order */
    size_t wanted_count, pins_size;
    uint64_t task; /* whose item comes next */
    size_t skip, size;
    char item[TASK_ITEM_MAX];
};

static bool has_all_items(const struct web_request *r) {
    return json_count(&r->json) == ((const struct web_job_items *)r->state)->wanted_count;
}

static void end_item(struct web_request *r, struct web_job_items *items) {
    if (items->task == items->wanted[json_count(&r->json)]) {
        JSON_PUT_OBJECT(&r->json, NULL, json_uint("task", items->task),
                        json_sized_text("item", items->item, items->size));
    }
    items->task++;
    items->size = 0;
    items->skip = items->pins_size;
}

static void take_list(struct web_request *r, const uint8_t *bytes, size_t size) {
    struct web_job_items *items = r->state;
    for (size_t i = 0; i < size && !has_all_items(r); i++) {
        if (items->skip > 0) {
            items->skip--;
        } else if (bytes[i] == '\0') {
            end_item(r, items);
        } else if (items->size < sizeof(items->item)) {
            items->item[items->size++] = (char)bytes[i];
        }
    }
}

static void list_arrived(struct web_request *r) {
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    while (!has_all_items(r) && (rc = shoal_read(r->op, &bytes, &size)) == 0) {
        take_list(r, bytes, size);
    }
    if (web_has_result(r, rc)) {
        web_send(r);
    }
}

static void select_items(struct web_request *r) {
    struct web_job_items *items = r->state;
    const struct shoal_job_info *job = named_job(r);
    const struct shoal_task_info *task;
    if (!job) {
        return;
    }
    for (size_t i = 0; items->wanted_count < WEB_PAGE_MAX && shoal_pool_task(r->op, job->spec->name, i, &task) == 0;
         i++) {
        if (task->task >= items->first && task->task < job->spec->item_count) {
            items->wanted[items->wanted_count++] = task->task;
        }
    }
    for (shoal_strings input = job->spec->inputs; input && *input; input++) {
        items->pins_size += sizeof(struct shoal_job_pin);
    }

    json_open_array(&r->json, "items");
    if (job->list) {
        take_list(r, job->list, job->list_size);
    }
    if (job->list || has_all_items(r)) {
        web_send(r);
    } else {
        web_follow(r, shoal_get(r->shoal, job->list_file, NULL), list_arrived);
    }
}

void web_route_job_items(struct web_request *r) {
    struct web_job_items *items = web_new_state(r, sizeof(*items));
    items->first = web_count(r, "first", 0, 0, INT64_MAX);
    read_pool(r, select_items);
}

/* ---- logs ------------------------------------------------------------------------------------------------------- */

/* A response has at most one segment of the log. Its cursor is TOKEN.SEGMENT.OFFSET. */
struct web_job_log {
    uint64_t task;
    char token[TOKEN_DIGITS + 1];  /* of the cursor */
    char latest[TOKEN_DIGITS + 1]; /* "": the task has no attempt with files */
    const char *attempts;          /* their folder */
    struct log_reader reader;
    struct buf segment;
    /* Frames are joined, because one may end within a character. */
    struct buf text;
    enum log_stream stream;
    uint64_t lost;
};

static void release_log(struct web_request *r) {
    struct web_job_log *log = r->state;
    buf_release(&log->segment);
    buf_release(&log->text);
}

static void put_output(struct web_request *r, struct web_job_log *log) {
    if (log->text.size > 0 || log->lost > 0) {
        JSON_PUT_OBJECT(&r->json, NULL, json_text("stream", log->stream == LOG_STDERR ? "stderr" : "stdout"),
                        json_uint("lost", log->lost),
                        json_sized_text("text", (const char *)log->text.bytes, log->text.size));
    }
    buf_clear(&log->text);
}

static bool take_frame(void *ctx, enum log_stream stream, const uint8_t *bytes, size_t size, uint64_t lost) {
    struct web_request *r = ctx;
    struct web_job_log *log = r->state;
    if (stream != log->stream || lost > 0) {
        put_output(r, log);
        log->stream = stream;
        log->lost = lost;
    }
    buf_append(&log->text, bytes, size);
    return !log->text.error;
}

static void send_log(struct web_request *r, bool more) {
    struct web_job_log *log = r->state;
    put_output(r, log);
    const char *next =
        http_arena_printf(&r->arena, "%s.%" PRIu64 ".%" PRIu64, log->latest, log->reader.segment, log->reader.offset);
    json_close(&r->json);
    WEB_SEND(r, json_text("next", next), json_bool("more", more));
}

static void segment_arrived(struct web_request *r) {
    struct web_job_log *log = r->state;
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(r->op, &bytes, &size)) == 0 && !log->segment.error) {
        buf_append(&log->segment, bytes, size);
    }
    if (rc != SHOAL_ERR_NOT_FOUND && !web_has_result(r, rc)) {
        return;
    }

    if (rc == SHOAL_ERR_NOT_FOUND) {
        rc = SHOAL_DONE;
    } else {
        rc = log_reader_take(&log->reader, &log->segment, take_frame, r);
    }
    if (rc < 0) {
        web_fail(r, rc, "the log is corrupt, or was written by a newer release");
    } else {
        send_log(r, rc == 0);
    }
}

/* Tokens have a fixed number of digits, so the last folder is that of the latest attempt. */
static void attempts_arrived(struct web_request *r) {
    struct web_job_log *log = r->state;
    const struct shoal_file *file;
    char name[LOG_FILE_NAME_SIZE];
    int rc;

    while ((rc = shoal_file_next(r->op, &file)) == 0) {
        const char *token = "";
        if (http_starts_with(file->name, log->attempts)) {
            token = file->name + strlen(log->attempts);
        }
        if (strspn(token, "0123456789abcdef") == TOKEN_DIGITS && token[TOKEN_DIGITS] == '/') {
            memcpy(log->latest, token, TOKEN_DIGITS);
        }
    }
    if (!web_has_result(r, rc)) {
        return;
    }

    if (strcmp(log->latest, log->token) != 0) {
        log->reader.segment = log->reader.offset = 0;
    }
    if (log->latest[0] == '\0') {
        send_log(r, false);
        return;
    }
    log_segment_name(http_arena_printf(&r->arena, "%s%s/log/", log->attempts, log->latest), log->reader.segment, name);
    web_follow(r, shoal_get(r->shoal, name, NULL), segment_arrived);
}

static void find_attempt(struct web_request *r) {
    struct web_job_log *log = r->state;
    const struct shoal_job_info *job = named_job(r);
    if (job) {
        log->attempts = http_arena_printf(&r->arena, "%stask/%" PRIu64 "/", job->files, log->task);
        json_open_array(&r->json, "output");
        web_follow(r, shoal_list(r->shoal, log->attempts, SHOAL_OPTIONS(shoal_list_options, .folders = true)),
                   attempts_arrived);
    }
}

static bool parse_cursor(struct web_request *r, const char *text, struct web_job_log *log) {
    const char *first = strchr(text, '.');
    const char *last = strrchr(text, '.');
    if (first == last || first - text > TOKEN_DIGITS) {
        return false;
    }
    memcpy(log->token, text, (size_t)(first - text));
    const char *segment = http_arena_copy(&r->arena, first + 1, (size_t)(last - first - 1));
    if (parse_count(segment, 0, INT64_MAX, &log->reader.segment) != 0) {
        return false;
    }
    return parse_count(last + 1, 0, INT64_MAX, &log->reader.offset) == 0;
}

void web_route_job_log(struct web_request *r) {
    struct web_job_log *log = web_new_state(r, sizeof(*log));
    const char *after = web_text(r, "after", "");
    buf_init(&log->segment, LOG_SEGMENT_MAX);
    buf_init(&log->text, LOG_SEGMENT_MAX);
    r->release = release_log;
    log->task = web_count(r, "task", 0, 0, INT64_MAX);
    if (after[0] != '\0' && !parse_cursor(r, after, log)) {
        web_fail(r, SHOAL_ERR_INVALID, "after: expected the 'next' of an earlier response");
    }
    read_pool(r, find_attempt);
}
