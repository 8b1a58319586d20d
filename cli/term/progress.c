/* The progress line of a transfer, on standard error if that is a terminal. Any thread may update it. */
#include "cli/term/progress.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/console.h"
#include "node/system/system.h"

#define PROGRESS_EVERY_MS 200
#define PROGRESS_FIRST_MS 1000
#define PROGRESS_NAME_WIDTH 32
#define FILE_COST_BYTES 32768 /* A file takes about as long as this many further bytes. */
#define LEFT_S_MAX (1000 * 3600)
#define PROGRESS_LINE_SIZE 256
#define PART_SIZE 64

/* In the order of the line. */
enum line_part { PART_NAME, PART_FILES, PART_BYTES, PART_SHARE, PART_RATE, PART_LEFT, PARTS };

static _Thread_local uint64_t unfinished_bytes; /* added for this thread's current file */

/* ---- the line ---------------------------------------------------------------------------------------------------- */

static double cost_of(struct progress_amount amount) {
    return (double)amount.bytes + (double)amount.files * FILE_COST_BYTES;
}

static void format_label(const char *name, char out[PART_SIZE]) {
    size_t size = strnlen(name, PROGRESS_NAME_WIDTH);
    while (size > 0 && (name[size] & 0xc0) == 0x80) {
        size--; /* never cut within a UTF-8 sequence */
    }
    (void)snprintf(out, PART_SIZE, "%.*s", (int)size, name);
    cli_sanitise(out);
}

static void format_left(double left_ms, char out[PART_SIZE]) {
    const unsigned left_s = (unsigned)MIN(left_ms / 1000 + 1, LEFT_S_MAX);
    if (left_s >= 3600) {
        (void)snprintf(out, PART_SIZE, "%u:%02u:%02u left", left_s / 3600, left_s / 60 % 60, left_s % 60);
    } else {
        (void)snprintf(out, PART_SIZE, "%u:%02u left", left_s / 60, left_s % 60);
    }
}

/* Files may grow or appear, so the amount that is done can exceed the total. */
static void format_parts(const struct progress *p, uint64_t now_ms, char parts[PARTS][PART_SIZE]) {
    const struct progress_amount done = {MIN(p->done.files, p->total.files), MIN(p->done.bytes, p->total.bytes)};
    const double took_ms = (double)MAX(now_ms - p->measured_ms, 1);
    char bytes[FORMAT_SIZE_MAX], total[FORMAT_SIZE_MAX], rate[FORMAT_SIZE_MAX];
    format_label(p->name, parts[PART_NAME]);
    format_size(done.bytes, bytes);
    format_size(p->total.bytes, total);
    format_size((uint64_t)((double)p->moved * 1000 / took_ms), rate);
    if (p->moved > 0) {
        (void)snprintf(parts[PART_RATE], PART_SIZE, "%s/s", rate);
    }
    if (p->total.bytes == PROGRESS_SIZE_UNKNOWN && p->done.files > 0 && p->done.bytes == 0) {
        (void)snprintf(parts[PART_FILES], PART_SIZE, "%" PRIu64 " file%s", p->done.files,
                       p->done.files == 1 ? "" : "s");
        return;
    }
    if (p->total.bytes == PROGRESS_SIZE_UNKNOWN || (p->total.files == 0 && p->done.bytes > p->total.bytes)) {
        format_size(p->done.bytes, bytes);
        (void)snprintf(parts[PART_BYTES], PART_SIZE, "%s", bytes);
        return;
    }

    if (p->total.files > 0) {
        (void)snprintf(parts[PART_FILES], PART_SIZE, "%" PRIu64 " of %" PRIu64 " files", done.files, p->total.files);
    }
    if (p->total.bytes > 0) {
        (void)snprintf(parts[PART_BYTES], PART_SIZE, "%s of %s", bytes, total);
    }
    const double gained = cost_of(done) - cost_of(p->before);
    if (gained > 0) {
        (void)snprintf(parts[PART_SHARE], PART_SIZE, "%u %%", (unsigned)(100 * cost_of(done) / cost_of(p->total)));
        format_left((cost_of(p->total) - cost_of(done)) * took_ms / gained, parts[PART_LEFT]);
    }
}

/* Returns the size in bytes, which is at least the number of columns. */
static size_t join_parts(char parts[PARTS][PART_SIZE], char out[PROGRESS_LINE_SIZE]) {
    size_t size = 0;
    out[0] = '\0';
    for (int i = 0; i < PARTS; i++) {
        if (parts[i][0] != '\0') {
            size += (size_t)snprintf(out + size, PROGRESS_LINE_SIZE - size, "%s%s", size > 0 ? "  " : "", parts[i]);
            CHECK(size < PROGRESS_LINE_SIZE);
        }
    }
    return size;
}

/* A line that wraps could not be erased. */
static void format_line(const struct progress *p, uint64_t now_ms, unsigned columns, char out[PROGRESS_LINE_SIZE]) {
    static const enum line_part expendable[PARTS] = {PART_NAME,  PART_RATE, PART_FILES,
                                                     PART_BYTES, PART_LEFT, PART_SHARE};
    char parts[PARTS][PART_SIZE] = {0};
    format_parts(p, now_ms, parts);
    for (int i = 0; join_parts(parts, out) >= columns && i < PARTS; i++) {
        parts[expendable[i]][0] = '\0';
    }
}

/* A terminal that Ctrl-S has stopped must not stop the transfer. */
static bool can_write(void) {
    return poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, 0) != 0;
}

bool progress_is_due(const struct progress *p) {
    return p->enabled && sys_monotonic_ms() - p->started_ms >= PROGRESS_FIRST_MS;
}

static void show_if_due(struct progress *p) {
    char line[PROGRESS_LINE_SIZE];
    unsigned rows, columns = 80;
    const uint64_t now_ms = sys_monotonic_ms();
    if (!progress_is_due(p) || now_ms - p->shown_ms < PROGRESS_EVERY_MS || !can_write()) {
        return;
    }
    sys_console_size(STDERR_FILENO, &rows, &columns);
    format_line(p, now_ms, columns, line);
    fprintf(stderr, "\r\033[K%s", line);
    fflush(stderr);
    p->visible = true;
    p->shown_ms = now_ms;
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

static struct progress *lock(struct progress *p) {
    CHECK(p->name);
    p = p->whole ? p->whole : p;
    pthread_mutex_lock(&p->lock);
    return p;
}

void progress_init(struct progress *p, const char *name, uint64_t size_bytes) {
    CHECK(name);
    const uint64_t now_ms = sys_monotonic_ms();
    *p = (struct progress){.lock = PTHREAD_MUTEX_INITIALIZER,
                           .name = name,
                           .total.bytes = size_bytes,
                           .started_ms = now_ms,
                           .shown_ms = now_ms,
                           .measured_ms = now_ms,
                           .enabled = isatty(STDERR_FILENO) == 1};
    unfinished_bytes = 0;
}

void progress_begin(struct progress *p, struct progress_amount total) {
    p = lock(p);
    p->total = total;
    p->done = p->before = (struct progress_amount){0};
    p->moved = unfinished_bytes = 0;
    p->measured_ms = sys_monotonic_ms();
    pthread_mutex_unlock(&p->lock);
}

void progress_set_rest(struct progress *p, struct progress_amount rest) {
    p = lock(p);
    if (p->total.bytes == PROGRESS_SIZE_UNKNOWN) {
        p->measured_ms = sys_monotonic_ms();
    }
    p->total = (struct progress_amount){p->done.files + rest.files, p->done.bytes + rest.bytes};
    pthread_mutex_unlock(&p->lock);
}

void progress_add(struct progress *p, uint64_t bytes) {
    p = lock(p);
    unfinished_bytes += bytes;
    p->moved += bytes;
    p->done.bytes += bytes;
    show_if_due(p);
    pthread_mutex_unlock(&p->lock);
}

void progress_finish(struct progress *p, struct progress_amount amount) {
    p = lock(p);
    p->done.files += amount.files;
    p->done.bytes += amount.bytes - MIN(unfinished_bytes, p->done.bytes);
    unfinished_bytes = 0;
    show_if_due(p);
    pthread_mutex_unlock(&p->lock);
}

void progress_clear(struct progress *p) {
    p = p->whole ? p->whole : p;
    pthread_mutex_lock(&p->lock);
    if (p->visible) {
        fputs("\r\033[K", stderr);
    }
    p->visible = false;
    pthread_mutex_unlock(&p->lock);
}
