/* Writes and adds up a node's metrics, driven by the table in metrics.h. */
#include "node/base/metrics.h"

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/prometheus.h"

#define SERIES_SIZE_MAX 8192 /* a histogram, with the comments of its family */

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

#define ROWS COUNT_OF(rows)

static const char *operation_name(const struct metrics *m, unsigned value) {
    return m->operation_names[value];
}

static const char *result_name(const struct metrics *m, unsigned value) {
    (void)m;
    if (value != 0) {
        return err_name(-(int)value);
    }
    return "ok";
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

uint64_t durations_count(const struct durations *d) {
    uint64_t count = 0;
    for (unsigned i = 0; i < DURATIONS_BUCKETS; i++) {
        count += d->buckets[i];
    }
    return count;
}

static void write_durations(struct prometheus *writer, const char *const *label_pairs, const struct durations *d) {
    uint64_t bounds_us[DURATIONS_BUCKETS - 1];
    for (unsigned i = 0; i < DURATIONS_BUCKETS - 1; i++) {
        bounds_us[i] = UINT64_C(1) << (DURATIONS_FIRST_BITS + i);
    }
    prometheus_histogram(writer, label_pairs, bounds_us, DURATIONS_BUCKETS - 1, d->buckets, d->sum_us);
}

static const char *label_text(const struct metrics *m, const struct label *label, unsigned value) {
    if (!label->key) {
        return "";
    }
    return label->name(m, value);
}

static unsigned count_series(const struct metric *row) {
    return labels[row->first].values * labels[row->second].values;
}

static const void *value_of(const struct metrics *m, const struct metric *row, unsigned series) {
    return (const char *)m + row->at + row->size / count_series(row) * series;
}

static void write_family(struct buf *out, const struct metric *row) {
    static const char *const types[] = {"counter", "gauge", "histogram"};
    prometheus_family(&(struct prometheus){.out = out}, row->name, types[row->type], row->help);
}

static void write_series(struct buf *out, const struct metrics *m, const struct metric *row, unsigned series) {
    struct prometheus writer = {.out = out, .lower_case = true, .name = row->name};
    const struct label *first = &labels[row->first], *second = &labels[row->second];
    const char *first_text = label_text(m, first, series / second->values);
    const char *second_text = label_text(m, second, series % second->values);
    CHECK(first->key || !second->key);
    if (!first_text || !second_text) {
        return;
    }

    const char *const label_pairs[] = {first->key, first_text, second->key, second_text, NULL};
    if (row->type == METRIC_DURATION) {
        write_durations(&writer, label_pairs, value_of(m, row, series));
    } else {
        prometheus_sample(&writer, label_pairs, *(const uint64_t *)value_of(m, row, series));
    }
}

/* Unused series have an index too, so an operation that first occurs between two pages shifts nothing. */
uint32_t metrics_write_page(const struct metrics *m, uint32_t first, struct buf *out) {
    uint32_t index = 0;
    CHECK(out->size + SERIES_SIZE_MAX <= out->limit);
    for (const struct metric *row = rows; row < rows + ROWS; row++) {
        for (unsigned i = 0; i < count_series(row); i++, index++) {
            if (index < first) {
                continue;
            }
            if (out->size + SERIES_SIZE_MAX > out->limit) {
                return index;
            }
            if (i == 0) {
                write_family(out, row);
            }
            write_series(out, m, row, i);
        }
    }
    return 0;
}

void metrics_add(struct metrics *sum, const struct metrics *m) {
    for (size_t i = 0; i < ROWS; i++) {
        uint64_t *to = (uint64_t *)(void *)((char *)sum + rows[i].at);
        const uint64_t *from = (const uint64_t *)(const void *)((const char *)m + rows[i].at);
        for (size_t j = 0; j < rows[i].size / sizeof(*to); j++) {
            if (rows[i].type == METRIC_GAUGE) {
                to[j] = MAX(to[j], from[j]);
            } else {
                to[j] += from[j];
            }
        }
    }

    for (unsigned i = 0; i < METRIC_OPERATIONS; i++) {
        if (m->operation_names[i]) {
            sum->operation_names[i] = m->operation_names[i];
        }
    }
}
