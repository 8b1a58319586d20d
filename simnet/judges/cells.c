#include "simnet/judges/cells.h"

#include <stdlib.h>

#include "crypto/check.h"

#define UNKNOWN UINT64_MAX

static uint64_t write_of(uint32_t cell, uint64_t value) {
    return value != 0 ? value : 1 + cell;
}

uint64_t cells_write(struct cells *c, uint32_t cell, uint64_t read, uint64_t now_us) {
    CHECK(cell < CELLS_MAX);
    if (c->count >= c->capacity) {
        c->capacity = 2 * c->capacity + CELLS_MAX;
        c->writes = realloc(c->writes, c->capacity * sizeof(*c->writes));
        CHECK(c->writes);
    }
    c->writes[c->count] = (struct cell_write){.cell = cell,
                                              .older = c->newest[cell],
                                              .start_us = now_us,
                                              .acked_us = UNKNOWN,
                                              .replaced_us = UNKNOWN,
                                              .read = write_of(cell, read)};
    c->newest[cell] = (uint32_t)c->count;
    return c->count++;
}

void cells_init(struct cells *c) {
    *c = (struct cells){.count = 1};
    for (uint32_t cell = 0; cell < CELLS_MAX; cell++) {
        cells_acknowledge(c, cells_write(c, cell, 0, 0), 0);
    }
}

void cells_release(struct cells *c) {
    free(c->writes);
}

/* Records that `write` came after all others that were acknowledged before that time. */
static void replace(struct cells *c, uint64_t write, uint64_t before_us, uint64_t now_us) {
    for (uint32_t *at = &c->newest[c->writes[write].cell]; *at != 0;) {
        struct cell_write *w = &c->writes[*at];
        if (*at != write && w->acked_us < before_us) {
            w->replaced_us = now_us;
            *at = w->older;
        } else {
            at = &w->older;
        }
    }
}

void cells_acknowledge(struct cells *c, uint64_t write, uint64_t now_us) {
    c->writes[write].acked_us = now_us;
    replace(c, write, c->writes[write].start_us, now_us);
}

/* A read also shows the order of concurrent writes that have ended, and all later reads must agree with it. */
const char *cells_read(struct cells *c, uint32_t cell, uint64_t value, uint64_t as_of_us, uint64_t now_us) {
    const uint64_t write = write_of(cell, value);
    if (write >= c->count || c->writes[write].cell != cell) {
        return "a read returns bytes that were never written there";
    }
    if (c->writes[write].replaced_us < as_of_us) {
        return "a read returns bytes that had been overwritten before its open, lock or snapshot";
    }
    if (c->writes[write].acked_us < as_of_us) {
        replace(c, write, as_of_us, now_us);
    }
    return NULL;
}

bool cells_may_follow(const struct cells *c, uint64_t value, uint64_t write) {
    return c->writes[write_of(c->writes[write].cell, value)].acked_us >= c->writes[write].start_us;
}

const char *cells_chain(struct cells *c, uint32_t cell, uint64_t value) {
    for (uint64_t write = write_of(cell, value); write > CELLS_MAX; write = c->writes[write].read) {
        uint64_t *follower = &c->writes[c->writes[write].read].follower;
        if (*follower != 0) {
            return *follower == write ? NULL : "two holders of an exclusive lock have overwritten the same value";
        }
        *follower = write;
    }
    return NULL;
}
