#include "node/base/corruption.h"

#include "crypto/check.h"

void corruption_init(struct damage *d, struct log *log) {
    *d = (struct damage){.log = log};
}

const char *corruption_kind_name(enum corruption_kind kind) {
    static const char *const names[DAMAGE_KINDS_COUNT] = {
#define DAMAGE_KIND_NAME(id, name, counted) [DAMAGE_##id] = (name),
        DAMAGE_KINDS(DAMAGE_KIND_NAME)
#undef DAMAGE_KIND_NAME
    };
    CHECK(kind < DAMAGE_KINDS_COUNT);
    return names[kind];
}

static void __attribute__((format(printf, 4, 0)))
say(struct damage *d, enum corruption_kind kind, enum log_level level, const char *format, va_list args) {
    const struct corruption_tally *count = &d->counts[kind];
    log_event_list(d->log, LOG_DAMAGE, level, LOG_FIELDS({"found", count->found}, {"mended", count->mended}), format,
                   args);
}

void damage_found(struct damage *d, enum corruption_kind kind, const char *format, ...) {
    va_list args;
    CHECK(kind < DAMAGE_KINDS_COUNT);
    d->counts[kind].found++;
    va_start(args, format);
    say(d, kind, LOG_WARNING, format, args);
    va_end(args);
}

void damage_mended(struct damage *d, enum corruption_kind kind, const char *format, ...) {
    va_list args;
    CHECK(kind < DAMAGE_KINDS_COUNT);
    d->counts[kind].mended++;
    va_start(args, format);
    say(d, kind, LOG_INFO, format, args);
    va_end(args);
}

struct corruption_tally corruption_total(const struct damage *d) {
    struct corruption_tally sum = {0};
    for (int kind = 0; kind < DAMAGE_KINDS_COUNT; kind++) {
        sum.found += d->counts[kind].found;
        sum.mended += d->counts[kind].mended;
    }
    return sum;
}
