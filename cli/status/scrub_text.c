/* Prints the progress of a node's scrub, as text and as JSON. */
#include "cli/status/scrub_text.h"

#include "cli/term/format.h"

static const char *time_or_never(uint64_t ms, char out[FORMAT_TIME_MAX]) {
    if (ms == 0) {
        return "never";
    }
    format_time(ms, out);
    return out;
}

void scrubbed_print_text(FILE *out, const struct shoal_node *node) {
    char time[FORMAT_TIME_MAX];
    fprintf(out, "node %u: ", node->number);
    if (!node->reachable) {
        fputs("unreachable\n", out);
        return;
    }

    if (node->scrubbing) {
        fprintf(out, "%u.%u %% done: %llu rows and %llu chunks so far, %llu corrupt; last completed: %s\n",
                node->scrub_permille / 10, node->scrub_permille % 10, (unsigned long long)node->scrub_rows,
                (unsigned long long)node->scrub_chunks, (unsigned long long)node->scrub_corrupt,
                time_or_never(node->scrubbed_ms, time));
    } else if (node->scrubbed_ms == 0) {
        fputs("not scrubbed yet\n", out);
    } else {
        fprintf(out, "completed at %s: %llu rows and %llu chunks, %llu corrupt\n",
                time_or_never(node->scrubbed_ms, time), (unsigned long long)node->scrub_rows,
                (unsigned long long)node->scrub_chunks, (unsigned long long)node->scrub_corrupt);
    }
}

void scrubbed_print_json(struct json_writer *w, const struct shoal_node *node) {
    if (!node->reachable) {
        JSON_PUT(w, json_text("scrub", NULL));
        return;
    }
    JSON_PUT_OBJECT(w, "scrub", json_bool("running", node->scrubbing),
                    json_fixed("done", node->scrubbing ? node->scrub_permille / 1000.0 : 1, 3),
                    json_uint("rows", node->scrub_rows), json_uint("chunks", node->scrub_chunks),
                    json_uint("damaged", node->scrub_corrupt),
                    json_or_null(node->scrubbed_ms != 0, json_time("last", node->scrubbed_ms)));
}
