#include "node/base/disk_waits.h"

#include "crypto/check.h"
#include "crypto/minmax.h"

static void begin(struct op_wait *w, uint64_t now_ms) {
    if (w->under_way == 0) {
        w->since_ms = now_ms;
    }
    w->under_way++;
}

static void end(struct op_wait *w, uint64_t now_ms) {
    CHECK(w->under_way > 0);
    w->under_way--;
    w->since_ms = now_ms;
}

static uint64_t stalled_ms(const struct op_wait *w, uint64_t now_ms) {
    return w->under_way > 0 && now_ms > w->since_ms ? now_ms - w->since_ms : 0;
}

void disk_waits_begin(struct disk_waits *w, bool is_on_pool, uint64_t now_ms) {
    begin(&w->all, now_ms);
    begin(is_on_pool ? &w->pool : &w->writer, now_ms);
}

void disk_waits_end(struct disk_waits *w, bool is_on_pool, uint64_t now_ms) {
    end(&w->all, now_ms);
    end(is_on_pool ? &w->pool : &w->writer, now_ms);
}

uint64_t disk_waits_stalled_ms(const struct disk_waits *w, uint64_t now_ms) {
    return stalled_ms(&w->all, now_ms);
}

uint64_t disk_waits_partly_stalled_ms(const struct disk_waits *w, uint64_t now_ms) {
    return MAX(stalled_ms(&w->writer, now_ms), stalled_ms(&w->pool, now_ms));
}
