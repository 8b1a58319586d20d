/* The node's log: limits the lines of each kind in a time window, and keeps the latest entries. */
#include "node/base/log.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"

static const struct {
    enum log_level level;
    uint32_t lines;
    const char *name;
} kinds[LOG_KINDS_COUNT] = {
#define LOG_KIND_ROW(id, level, lines, name) [LOG_##id] = {LOG_##level, lines, name},
    LOG_KINDS(LOG_KIND_ROW)
#undef LOG_KIND_ROW
};

const char *log_kind_name(enum log_kind kind) {
    CHECK(kind < LOG_KINDS_COUNT);
    return kinds[kind].name;
}

const char *log_level_name(enum log_level level) {
    static const char *const names[] = {[LOG_ERROR] = "error", [LOG_WARNING] = "warning", [LOG_INFO] = "info"};
    CHECK(level <= LOG_INFO);
    return names[level];
}

void log_init(struct log *l, log_write_cb *write, log_now_cb *now_ms, void *ctx) {
    CHECK(write && now_ms);
    *l = (struct log){.write = write, .now_ms = now_ms, .ctx = ctx};
}

static void write_event(struct log *l, const struct log_event *event) {
    l->written++;
    struct log_entry *entry = &l->history[l->written % LOG_HISTORY];
    *entry = (struct log_entry){
        .serial = l->written, .at_ms = l->now_ms(l->ctx), .kind = event->kind, .level = event->level};
    (void)snprintf(entry->message, sizeof(entry->message), "%s", event->message);
    l->write(l->ctx, event);
}

const struct log_entry *log_entry_after(const struct log *l, uint64_t serial) {
    if (!l || serial >= l->written) {
        return NULL;
    }
    if (l->written - serial > LOG_HISTORY) {
        serial = l->written - LOG_HISTORY; /* The entries up to this one were overwritten. */
    }
    return &l->history[(serial + 1) % LOG_HISTORY];
}

static void log_suppressed(struct log *l, enum log_kind kind) {
    char message[LOG_MESSAGE_SIZE];
    uint32_t suppressed = l->windows[kind].suppressed;
    l->windows[kind].suppressed = 0;
    if (suppressed > 0) {
        (void)snprintf(message, sizeof(message), "suppressed %" PRIu32 " more lines of this kind", suppressed);
        write_event(l,
                    &(const struct log_event){kind, kinds[kind].level, message, LOG_FIELDS({"left_out", suppressed})});
    }
}

void log_flush_suppressed(struct log *l) {
    if (!l) {
        return;
    }
    uint64_t now = l->now_ms(l->ctx);
    for (enum log_kind kind = 0; kind < LOG_KINDS_COUNT; kind++) {
        if (now >= l->windows[kind].until_ms) {
            log_suppressed(l, kind);
        }
    }
}

void log_event_list(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                    const char *format, va_list args) {
    char message[LOG_MESSAGE_SIZE];
    CHECK(kind < LOG_KINDS_COUNT);
    if (!l) {
        return;
    }

    uint64_t now = l->now_ms(l->ctx);
    if (now >= l->windows[kind].until_ms) {
        log_suppressed(l, kind);
        l->windows[kind].until_ms = now + LOG_WINDOW_MS;
        l->windows[kind].logged = 0;
    }
    if (l->windows[kind].logged == kinds[kind].lines) {
        l->windows[kind].suppressed++;
        return;
    }
    l->windows[kind].logged++;
    (void)vsnprintf(message, sizeof(message), format, args);
    write_event(l, &(const struct log_event){kind, level, message, fields});
}

void log_event(struct log *l, enum log_kind kind, const struct log_field *fields, const char *format, ...) {
    va_list args;
    CHECK(kind < LOG_KINDS_COUNT);
    va_start(args, format);
    log_event_list(l, kind, kinds[kind].level, fields, format, args);
    va_end(args);
}

void log_event_as(struct log *l, enum log_kind kind, enum log_level level, const struct log_field *fields,
                  const char *format, ...) {
    va_list args;
    va_start(args, format);
    log_event_list(l, kind, level, fields, format, args);
    va_end(args);
}
