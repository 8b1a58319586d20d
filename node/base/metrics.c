#include "node/base/metrics.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define LINE_MAX_SIZE 512
#define LABELS_MAX 256
#define US_PER_SECOND 1000000u

/* ---- rows ------------------------------------------------------------------------------------------------------- */

enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_DURATION };
enum metric_label { LABEL_NONE, LABEL_OPERATION, LABEL_RESULT, LABEL_LANE, LABEL_STORE, LABEL_CORRUPTION };

struct metric {
    const char *name, *help;
    enum metric_type type;
    enum metric_label first, second;
    size_t at, size; /* offset and size of the field, which consists of uint64_t */
};

static const struct metric rows[] = {
#define METRIC_END_COUNTER "_total"
#define METRIC_END_GAUGE ""
#define METRIC_END_DURATION "_seconds"
#define METRIC_ROW(type, name, first, second, help) \
    {"shoal_" #name METRIC_END_##type,              \
     help,                                          \
     METRIC_##type,                                 \
     LABEL_##first,                                 \
     LABEL_##second,                                \
     offsetof(struct metrics, name),                \
     sizeof(((struct metrics *)0)->name)},
    METRICS(METRIC_ROW)
#undef METRIC_ROW
};

#define ROWS (sizeof(rows) / sizeof(rows[0]))

static const char *operation_name(const struct metrics *m, unsigned value) {
    return m->operation_names[value];
}

static const char *result_name(const struct metrics *m, unsigned value) {
    (void)m;
    return value == 0 ? "ok" : err_name(-(int)value);
}

static const char *lane_name(const struct metrics *m, unsigned value) {
    static const char *const names[METRIC_LANES] = {"control", "bulk"};
    (void)m;
    return names[value];
}

static const char *store_name(const struct metrics *m, unsigned value) {
    static const char *const names[METRIC_STORES] = {"log", "meta", "chunks"};
    (void)m;
    return names[value];
}

static const char *kind_name(const struct metrics *m, unsigned value) {
    (void)m;
    return corruption_kind_name((enum corruption_kind)value);
}

static const struct label {
    const char *key;
    unsigned values;
    const char *(*name)(const struct metrics *m, unsigned value); /* returns NULL for an unused value */
} labels[] = {[LABEL_NONE] = {.values = 1},
              [LABEL_OPERATION] = {"operation", METRIC_OPERATIONS, operation_name},
              [LABEL_RESULT] = {"result", METRIC_RESULTS, result_name},
              [LABEL_LANE] = {"lane", METRIC_LANES, lane_name},
              [LABEL_STORE] = {"store", METRIC_STORES, store_name},
              [LABEL_CORRUPTION] = {"kind", CORRUPTION_KINDS_COUNT, kind_name}};

/* ---- text format ------------------------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 2, 3))) report(struct buf *out, const char *format, ...) {
    char line[LINE_MAX_SIZE];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    CHECK(size >= 0 && (size_t)size < sizeof(line));
    buf_append(out, line, (size_t)size);
}

/* Appends key="value", escaped and in lower case. Returns false if the label has no such value. */
static bool write_label(struct buf *out, const struct metrics *m, enum metric_label id, unsigned value) {
    const struct label *l = &labels[id];
    if (!l->name) {
        return true;
    }
    const char *name = l->name(m, value);
    if (!name) {
        return false;
    }
    report(out, "%s%s=\"", out->size > 0 ? "," : "", l->key);
    for (; *name; name++) {
        if (*name == '\n') {
            report(out, "\\n");
        } else {
            report(out, "%s%c", *name == '"' || *name == '\\' ? "\\" : "", tolower((unsigned char)*name));
        }
    }
    report(out, "\"");
    return true;
}

static void write_seconds(struct buf *out, uint64_t us) {
    report(out, "%" PRIu64 ".%06" PRIu64, us / US_PER_SECOND, us % US_PER_SECOND);
}

uint64_t durations_count(const struct durations *d) {
    uint64_t count = 0;
    for (unsigned i = 0; i < DURATIONS_BUCKETS; i++) {
        count += d->buckets[i];
    }
    return count;
}

/* Appends a histogram with cumulative buckets, as Prometheus requires. `by` holds the labels, and may be empty. */
static void write_durations(struct buf *out, const char *name, const char *by, const struct durations *d) {
    const char *between = *by ? "," : "", *open = *by ? "{" : "", *close = *by ? "}" : "";
    uint64_t count = 0;
    for (unsigned i = 0; i + 1 < DURATIONS_BUCKETS; i++) {
        count += d->buckets[i];
        report(out, "%s_bucket{%s%sle=\"", name, by, between);
        write_seconds(out, UINT64_C(1) << (DURATIONS_FIRST_BITS + i));
        report(out, "\"} %" PRIu64 "\n", count);
    }
    count = durations_count(d);
    report(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n%s_sum%s%s%s ", name, by, between, count, name, open, by,
           close);
    write_seconds(out, d->sum_us);
    report(out, "\n%s_count%s%s%s %" PRIu64 "\n", name, open, by, close, count);
}

static void write_series(struct buf *out, const struct metric *row, const char *by, const void *value) {
    if (row->type == METRIC_DURATION) {
        write_durations(out, row->name, by, value);
    } else {
        report(out, "%s%s%s%s %" PRIu64 "\n", row->name, *by ? "{" : "", by, *by ? "}" : "", *(const uint64_t *)value);
    }
}

static void write_row(struct buf *out, const struct metrics *m, const struct metric *row) {
    static const char *const types[] = {"counter", "gauge", "histogram"};
    unsigned seconds = labels[row->second].values, count = labels[row->first].values * seconds;
    struct buf by;
    buf_init(&by, LABELS_MAX);
    report(out, "# HELP %s %s\n# TYPE %s %s\n", row->name, row->help, row->name, types[row->type]);
    for (unsigned i = 0; i < count && !out->error; i++) {
        const void *value = (const char *)m + row->at + row->size / count * i;
        buf_clear(&by);
        bool known = write_label(&by, m, row->first, i / seconds) && write_label(&by, m, row->second, i % seconds);
        buf_append(&by, "", 1);
        out->error = by.error;
        if (known && !by.error) {
            write_series(out, row, (const char *)by.bytes, value);
        }
    }
    buf_release(&by);
}

void metrics_write(const struct metrics *m, struct buf *out) {
    for (size_t i = 0; i < ROWS; i++) {
        write_row(out, m, &rows[i]);
    }
}

void metrics_add(struct metrics *sum, const struct metrics *m) {
    for (size_t i = 0; i < ROWS; i++) {
        uint64_t *to = (uint64_t *)(void *)((char *)sum + rows[i].at);
        const uint64_t *from = (const uint64_t *)(const void *)((const char *)m + rows[i].at);
        for (size_t j = 0; j < rows[i].size / sizeof(*to); j++) {
            bool higher = from[j] > to[j];
            to[j] = rows[i].type != METRIC_GAUGE ? to[j] + from[j] : higher ? from[j] : to[j];
        }
    }
    for (unsigned i = 0; i < METRIC_OPERATIONS; i++) {
        sum->operation_names[i] = m->operation_names[i] ? m->operation_names[i] : sum->operation_names[i];
    }
}
