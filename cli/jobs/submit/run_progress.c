/* The progress of a task list: a bar on a terminal, and otherwise an occasional line. */
#include "cli/jobs/submit/run_progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "crypto/minmax.h"

#define BAR "####################"
#define LINE_EVERY_MS 5000

void run_progress_show(struct run_progress *p, const struct shoal_job_info *job, bool is_last) {
    const uint64_t now_ms = shoal_now_ms();
    const uint64_t failed = job->failed + job->lost;
    const uint64_t done = job->succeeded + failed;
    const uint64_t left_ms = eta_update(&p->eta, now_ms, (uint32_t)(job->pending + job->running));
    const uint64_t left_s = (left_ms + 999) / 1000;
    const int width = (int)sizeof(BAR) - 1;
    char left[40] = "";
    p->is_visible = !is_last && isatty(STDERR_FILENO);
    if (!is_last && !p->is_visible && now_ms < p->next_line_ms) {
        return;
    }

    p->next_line_ms = now_ms + LINE_EVERY_MS;
    if (left_s > 0) {
        (void)snprintf(left, sizeof(left), ", %" PRIu64 ":%02" PRIu64 " left", left_s / 60, left_s % 60);
    }
    const int filled = (int)(done * (uint64_t)width / MAX(job->tasks, 1));
    fprintf(stderr, "[%-*.*s] %" PRIu64 "/%" PRIu64 " done, %" PRIu64 " failed, %" PRIu64 " running%s%s", width, filled,
            BAR, done, job->tasks, failed, job->running, left, p->is_visible ? "" : "\n");
}

void run_progress_clear(struct run_progress *p) {
    if (p->is_visible) {
        fputs("\r\033[K", stderr);
    }
    p->is_visible = false;
}
