#include "cli/status/scrub_text.h"

#include "cli/term/format.h"

static const char *when(uint64_t ms, char out[FORMAT_TIME_MAX]) {
    if (ms == 0) {
        return "never";
    }
    format_time(ms, out);
    return out;
}

void scrubbed_print_text(FILE *out, const struct shoal_node *m) {
    char time[FORMAT_TIME_MAX];
    fprintf(out, "node %u: ", m->number);
    if (!m->reachable) {
        fputs("unreachable\n", out);
        return;
    }
    if (m->scrubbing) {
        fprintf(out, "%u.%u %% done: %llu rows and %llu chunks so far, %llu corrupt; last completed: %s\n",
                m->scrub_permille / 10, m->scrub_permille % 10, (unsigned long long)m->scrub_rows,
                (unsigned long long)m->scrub_chunks, (unsigned long long)m->scrub_corrupt, when(m->scrubbed_ms, time));
    } else if (m->scrubbed_ms == 0) {
        fputs("not scrubbed yet\n", out);
    } else {
        fprintf(out, "completed at %s: %llu rows and %llu chunks, %llu corrupt\n", when(m->scrubbed_ms, time),
                (unsigned long long)m->scrub_rows, (unsigned long long)m->scrub_chunks,
                (unsigned long long)m->scrub_corrupt);
    }
}

void scrubbed_print_json(struct json_writer *w, const struct shoal_node *m) {
    if (!m->reachable) {
        JSON_PUT(w, json_text("scrub", NULL));
        return;
    }
    JSON_PUT_OBJECT(w, "scrub", json_bool("running", m->scrubbing),
                    json_fixed("done", m->scrubbing ? m->scrub_permille / 1000.0 : 1, 3),
                    json_uint("rows", m->scrub_rows), json_uint("chunks", m->scrub_chunks),
                    json_uint("damaged", m->scrub_corrupt),
                    json_or_null(m->scrubbed_ms != 0, json_time("last", m->scrubbed_ms)));
}
