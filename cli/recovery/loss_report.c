/* Joins the rows of all arcs: the events of one cause become one, and a whole arc stands for its buckets and spaces. */
#include "cli/recovery/loss_report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal_encryption.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/bucket/losses.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "crypto/name_cipher.h"

#define NOTE_LINES_MAX 12
#define FIRST_CAPACITY 64

static const char *const causes[] = {[SHOAL_LOSS_BY_ABANDON] = "abandon",
                                     [SHOAL_LOSS_BY_RESCUE] = "rescue",
                                     [SHOAL_LOSS_BY_REPAIR] = "repair",
                                     [SHOAL_LOSS_BY_ROLLBACK] = "rollback",
                                     [SHOAL_LOSS_BY_YIELD] = "yield"};
static const char *const kinds[] = {[SHOAL_LOSS_PENDING] = "event",
                                    [SHOAL_LOSS_BUCKET] = "bucket",
                                    [SHOAL_LOSS_SPACE] = "space",
                                    [SHOAL_LOSS_FILE] = "file"};

struct loss_lines {
    struct loss_line {
        struct shoal_loss row;
        char *name; /* owned; of an event, its cause */
    } * items;
    size_t count, capacity;
};

struct loss_listing {
    struct shoal *shoal;
    struct saved_keys keys;
    struct loss_lines lines;
    struct loss_lines whole_arcs; /* in the order of the ring */
};

void loss_report_find_key(struct shoal *shoal, const char *name, struct saved_keys *keys) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct shoal_key_id id;
    const char *slash = strchr(name, '/');
    if (!slash || !name_cipher_has_form(slash + 1, strlen(slash + 1)) || saved_keys_find(keys, name)) {
        return;
    }
    struct shoal_op *op = shoal_bucket_key_id(shoal, name);
    if (shoal_bucket_key_id_result(op, &id) == 0) {
        (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)(slash - name), name);
        saved_keys_add(keys, bucket, &id);
    }
    shoal_op_free(op);
}

/* ---- collecting ---- */

static void add_line(struct loss_lines *lines, const struct shoal_loss *row, const char *name) {
    if (lines->count == lines->capacity) {
        lines->capacity = 2 * lines->capacity + FIRST_CAPACITY;
        lines->items = reallocarray(lines->items, lines->capacity, sizeof(*lines->items));
        CHECK(lines->items);
    }
    char *copy = strdup(name);
    CHECK(copy);
    lines->items[lines->count++] = (struct loss_line){*row, copy};
}

static void release_lines(struct loss_lines *lines) {
    for (size_t i = 0; i < lines->count; i++) {
        free(lines->items[i].name);
    }
    free(lines->items);
}

static void take_row(void *ctx, const struct shoal_loss *row) {
    struct loss_listing *report = ctx;
    char plain[SHOAL_NAME_MAX + 1];
    if (row->kind == SHOAL_LOSS_FILE) {
        loss_report_find_key(report->shoal, row->name, &report->keys);
        add_line(&report->lines, row, saved_keys_plain_name(&report->keys, row->name, plain));
    } else if (row->kind != SHOAL_LOSS_ACCEPTED) {
        add_line(&report->lines, row, row->kind == SHOAL_LOSS_PENDING ? causes[row->cause] : row->name);
    }
    if (row->kind == SHOAL_LOSS_PENDING && row->is_whole) {
        add_line(&report->whole_arcs, row, "");
    }
}

static int compare_with_arc(const void *key, const void *line) {
    const uint64_t position = *(const uint64_t *)key;
    const struct shoal_loss *arc = &((const struct loss_line *)line)->row;
    return (position > arc->last) - (position < arc->first);
}

static void add_if_concerned(struct loss_listing *report, int kind, const char *name) {
    const struct loss_lines *arcs = &report->whole_arcs;
    uint64_t positions[SHOAL_POSITIONS_MAX];
    for (size_t i = shoal_loss_positions(kind, name, positions); i-- > 0;) {
        if (bsearch(&positions[i], arcs->items, arcs->count, sizeof(*arcs->items), compare_with_arc)) {
            add_line(&report->lines, &(const struct shoal_loss){.kind = kind}, name);
            return;
        }
    }
}

static int add_contents_of_arcs(struct loss_listing *report) {
    const struct shoal_bucket *bucket;
    const struct shoal_space *space;
    int status;
    struct shoal_op *op = shoal_bucket_list(report->shoal, NULL);
    while ((status = shoal_bucket_next(op, &bucket)) == 0) {
        add_if_concerned(report, SHOAL_LOSS_BUCKET, bucket->name);
    }
    TRY(cli_end_lookup(op, status));
    op = shoal_space_list_current(report->shoal);
    while ((status = shoal_space_next(op, &space)) == 0) {
        add_if_concerned(report, SHOAL_LOSS_SPACE, space->name);
    }
    return cli_end_lookup(op, status);
}

static int compare_lines(const void *left, const void *right) {
    const struct loss_line *a = left, *b = right;
    return a->row.kind != b->row.kind ? a->row.kind - b->row.kind : strcmp(a->name, b->name);
}

static void join_lines(struct loss_lines *lines) {
    if (lines->count == 0) {
        return;
    }
    qsort(lines->items, lines->count, sizeof(*lines->items), compare_lines);
    struct loss_line *last = lines->items;
    for (size_t i = 1; i < lines->count; i++) {
        const struct loss_line line = lines->items[i];
        if (compare_lines(last, &line) != 0) {
            *++last = line;
            continue;
        }
        last->row.time_ms = MAX(last->row.time_ms, line.row.time_ms);
        last->row.missing += line.row.missing;
        free(line.name);
    }
    lines->count = (size_t)(last - lines->items) + 1;
}

static int read_report(struct loss_listing *report) {
    TRY(losses_each(report->shoal, NULL, SHOAL_LOSS_FILE, take_row, report));
    if (report->whole_arcs.count > 0) {
        TRY(add_contents_of_arcs(report));
    }
    join_lines(&report->lines);
    return CLI_DONE;
}

/* ---- printing ---- */

static void print_text(FILE *out, const struct loss_line *lines, size_t count) {
    char time[FORMAT_TIME_MAX];
    for (size_t i = 0; i < count; i++) {
        const struct shoal_loss *row = &lines[i].row;
        fprintf(out, "%-6s  ", kinds[row->kind]);
        format_name(out, lines[i].name, strlen(lines[i].name));
        if (row->kind == SHOAL_LOSS_PENDING) {
            format_time(row->time_ms, time);
            fprintf(out, ", %s", time);
        } else if (row->missing > 0) {
            fprintf(out, ", lacks at least %" PRIu64 " of its files", row->missing);
        }
        fputc('\n', out);
    }
}

static void print_json(const struct loss_lines *lines) {
    struct json_writer list = json_begin_array(stdout, NULL);
    for (size_t i = 0; i < lines->count; i++) {
        const struct loss_line *line = &lines->items[i];
        JSON_PUT_OBJECT(&list, NULL, json_text("kind", kinds[line->row.kind]), json_text("name", line->name),
                        json_uint("time_ms", line->row.time_ms), json_uint("missing", line->row.missing));
    }
    json_end(&list);
}

static void print_lines(const struct loss_lines *lines, enum loss_style style) {
    if (style == LOSS_AS_JSON) {
        print_json(lines);
    } else if (style == LOSS_AS_TEXT) {
        print_text(stdout, lines->items, lines->count);
    } else if (lines->count > 0) {
        cli_note("the swarm has recorded that it may have lost files or keys:");
        print_text(stderr, lines->items, MIN(lines->count, NOTE_LINES_MAX));
        cli_note("'shoal lost --record' lists all %zu entries; bring back what old disks, backups and mirrors "
                 "have, and then run 'shoal lost --accept'",
                 lines->count);
    }
}

int loss_report_print(struct shoal *shoal, enum loss_style style) {
    struct loss_listing report = {.shoal = shoal};
    int exit_code = read_report(&report);
    if (exit_code == CLI_DONE) {
        print_lines(&report.lines, style);
        exit_code = cli_finish_output();
    }
    if (exit_code == CLI_DONE && report.lines.count > 0) {
        exit_code = CLI_DEGRADED;
    }
    saved_keys_release(&report.keys);
    release_lines(&report.lines);
    release_lines(&report.whole_arcs);
    return exit_code;
}
