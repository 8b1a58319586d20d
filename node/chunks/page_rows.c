#include "crypto/check.h"
#include "node/chunks/internal.h"

uint32_t chunks_page_rows(const struct chunks *c, uint32_t capacity) {
    uint32_t rows = c->params.tuning.page_rows;
    CHECK(rows > 0 && rows <= CHUNKS_PAGE_MAX);
    return rows < capacity ? rows : capacity;
}
