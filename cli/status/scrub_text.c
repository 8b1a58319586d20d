#include "cli/status/scrub_text.h"

#include "cli/term/format.h"

static const char *when(uint64_t ms, char out[FORMAT_TIME_MAX]) {
    if (ms == 0) {
        return "never";
    }
    format_time(ms, out);
    return out;
}

void scrubbed_print_text(FILE *out, const struct client_member *m) {
    char time[FORMAT_TIME_MAX];
    const struct scrubbed *s = &m->scrub;
    fprintf(out, "node %u: ", m->node);
    if (!m->alive) {
        fputs("unreachable\n", out);
        return;
    }
    if (s->permille < SCRUBBED_WHOLE) {
        fprintf(out, "%u.%u %% done: %llu rows and %llu chunks so far, %llu corrupt; last completed: %s\n",
                s->permille / 10, s->permille % 10, (unsigned long long)s->rows, (unsigned long long)s->chunks,
                (unsigned long long)s->found, when(s->ended_ms, time));
    } else if (s->ended_ms == 0) {
        fputs("not scrubbed yet\n", out);
    } else {
        fprintf(out, "completed at %s: %llu rows and %llu chunks, %llu corrupt\n", when(s->ended_ms, time),
                (unsigned long long)s->rows, (unsigned long long)s->chunks, (unsigned long long)s->found);
    }
}

void scrubbed_print_json(FILE *out, const struct client_member *m) {
    char time[FORMAT_TIME_MAX];
    const struct scrubbed *s = &m->scrub;
    bool running = s->permille < SCRUBBED_WHOLE;
    if (!m->alive) {
        fprintf(out, "null");
        return;
    }
    fprintf(out, "{\"running\":%s,\"done\":%u.%03u,\"rows\":%llu,\"chunks\":%llu,\"damaged\":%llu,\"last\":",
            running ? "true" : "false", running ? 0 : 1, running ? s->permille : 0, (unsigned long long)s->rows,
            (unsigned long long)s->chunks, (unsigned long long)s->found);
    if (s->ended_ms == 0) {
        fprintf(out, "null}");
    } else {
        fprintf(out, "\"%s\"}", when(s->ended_ms, time));
    }
}
