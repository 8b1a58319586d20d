/* Counts and logs the corruption that a node finds and repairs. */
#include "node/base/corruption.h"

#include <stdbool.h>

#include "crypto/check.h"

void corruption_init(struct corruption_counts *d, struct log *log) {
    *d = (struct corruption_counts){.log = log};
}

const char *corruption_kind_name(enum corruption_kind kind) {
    static const char *const names[CORRUPTION_KINDS_COUNT] = {
#define CORRUPTION_KIND_NAME(id, name, counted) [CORRUPTION_##id] = (name),
        CORRUPTION_KINDS(CORRUPTION_KIND_NAME)
#undef CORRUPTION_KIND_NAME
    };
    CHECK(kind < CORRUPTION_KINDS_COUNT);
    return names[kind];
}

static void __attribute__((format(printf, 4, 0)))
record(struct corruption_counts *d, enum corruption_kind kind, bool repaired, const char *format, va_list args) {
    CHECK(kind < CORRUPTION_KINDS_COUNT);
    struct corruption_tally *count = &d->counts[kind];
    if (repaired) {
        count->mended++;
    } else {
        count->found++;
    }
    log_event_list(d->log, LOG_CORRUPTION, repaired ? LOG_INFO : LOG_WARNING,
                   LOG_FIELDS({"found", count->found}, {"mended", count->mended}), format, args);
}

void corruption_found(struct corruption_counts *d, enum corruption_kind kind, const char *format, ...) {
    va_list args;
    va_start(args, format);
    record(d, kind, false, format, args);
    va_end(args);
}

void corruption_repaired(struct corruption_counts *d, enum corruption_kind kind, const char *format, ...) {
    va_list args;
    va_start(args, format);
    record(d, kind, true, format, args);
    va_end(args);
}

struct corruption_tally corruption_total(const struct corruption_counts *d) {
    struct corruption_tally sum = {0};
    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        sum.found += d->counts[kind].found;
        sum.mended += d->counts[kind].mended;
    }
    return sum;
}
