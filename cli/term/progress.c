/* The progress line of a transfer, on standard error if that is a terminal. Any thread may update it. */
#include "cli/term/progress.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "crypto/check.h"
#include "node/system/system.h"

#define PROGRESS_EVERY_MS 200
#define PROGRESS_FIRST_MS 1000
#define PROGRESS_NAME_WIDTH 32

void progress_init(struct progress *p, const char *name, uint64_t total) {
    CHECK(name);
    uint64_t now = sys_monotonic_ms();
    *p = (struct progress){
        .lock = PTHREAD_MUTEX_INITIALIZER, .name = name, .total = total, .started_ms = now, .shown_ms = now};
    p->enabled = isatty(STDERR_FILENO) == 1;
}

static void show_name(const char *name) {
    size_t size = strnlen(name, PROGRESS_NAME_WIDTH);
    while (size > 0 && (name[size] & 0xc0) == 0x80) {
        size--; /* never cut within a UTF-8 sequence */
    }
    fputs("\r\033[K", stderr);
    format_name(stderr, name, size);
    fputs("  ", stderr);
}

static void progress_show(struct progress *p, uint64_t now) {
    char moved[FORMAT_SIZE_MAX], rate[FORMAT_SIZE_MAX], total[FORMAT_SIZE_MAX];
    uint64_t took_ms = now - p->started_ms;
    CHECK(took_ms > 0);
    double per_ms = (double)(p->moved - p->before) / (double)took_ms;
    format_size(p->moved, moved);
    format_size((uint64_t)(per_ms * 1000), rate);
    show_name(p->name);
    if (p->files > 0) {
        fprintf(stderr, "%llu file%s  ", (unsigned long long)p->files, p->files == 1 ? "" : "s");
    }

    fputs(moved, stderr);
    const bool can_estimate = p->total != PROGRESS_SIZE_UNKNOWN && p->total >= p->moved && p->moved > p->before;
    if (can_estimate) {
        uint64_t left_s = (uint64_t)((double)(p->total - p->moved) / per_ms / 1000);
        format_size(p->total, total);
        fprintf(stderr, " of %s  %.0f %%  %s/s  %llu:%02llu left", total, 100 * (double)p->moved / (double)p->total,
                rate, (unsigned long long)left_s / 60, (unsigned long long)left_s % 60);
    } else {
        fprintf(stderr, "  %s/s", rate);
    }
    fflush(stderr);
    p->visible = true;
    p->shown_ms = now;
}

static void add(struct progress *p, uint64_t bytes, uint64_t files, uint64_t files_bytes) {
    CHECK(p->name);
    pthread_mutex_lock(&p->lock);
    p->moved += bytes;
    p->files += files;
    p->files_bytes += files_bytes;
    if (p->enabled) {
        uint64_t now = sys_monotonic_ms();
        if (now - p->started_ms >= PROGRESS_FIRST_MS && now - p->shown_ms >= PROGRESS_EVERY_MS) {
            progress_show(p, now);
        }
    }
    pthread_mutex_unlock(&p->lock);
}

void progress_add(struct progress *p, uint64_t bytes) {
    add(p, bytes, 0, 0);
}

void progress_add_file(struct progress *p, uint64_t size_bytes) {
    add(p, 0, 1, size_bytes);
}

void progress_clear(struct progress *p) {
    pthread_mutex_lock(&p->lock);
    if (p->visible) {
        fputs("\r\033[K", stderr);
    }
    p->visible = false;
    pthread_mutex_unlock(&p->lock);
}
