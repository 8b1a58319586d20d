/* Finds the full copies of marked chunks in the chunk store, after more were marked than the swap queue holds.
 *
 *   a page of the digests of full copies ──▶ their marks ──▶ the queue ──▶ the next page, when the queue has space */
#include "node/base/container.h"
#include "node/chunks/swap_internal.h"
#include "node/machine/files/marks.h"

static void page_over(struct swap_scan *s, int status) {
    s->busy = false;
    if (!s->chunks->stopped) {
        swap_add_page(s->chunks, s->page, status == 0 ? s->count : 0);
    }
}

/* A chunk whose mark cannot be read is found again by the audit that follows the rebuild of its replica. */
static int marks_run(struct txn *t, struct disk_op *op) {
    struct swap_scan *s = CONTAINER(op, struct swap_scan, op);
    uint32_t marked = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        uint8_t k = 0;
        if (machine_chunk_mark(t, &s->page[i], &k) == 0 && k > 0) {
            s->page[marked++] = s->page[i];
        }
    }
    s->count = marked;
    return 0;
}

static void marks_done(struct disk_op *op, int status) {
    page_over(CONTAINER(op, struct swap_scan, op), status);
}

static int digests_run(struct txn *t, struct disk_op *op) {
    struct swap_scan *s = CONTAINER(op, struct swap_scan, op);
    struct digest next;
    s->count = 0;
    for (uint32_t i = 0; i < SWAP_SCAN_PAGE; i++) {
        s->begun = chunk_next(t, s->begun ? &s->last : NULL, &next) == 0;
        if (!s->begun) {
            break;
        }
        s->last = next;
        if (chunk_has(t, &next) == 0) {
            s->page[s->count++] = next;
        }
    }
    return 0;
}

static void digests_done(struct disk_op *op, int status) {
    struct swap_scan *s = CONTAINER(op, struct swap_scan, op);
    if (status != 0 || s->chunks->stopped) {
        page_over(s, status);
        return;
    }
    s->op = (struct disk_op){.run = marks_run, .done = marks_done};
    disk_read_latest(s->chunks->params.disk, DISK_META, &s->op);
}

void swap_scan_step(struct swap_scan *s) {
    if (s->busy || (!s->begun && !s->wanted)) {
        return;
    }
    if (!s->begun) {
        s->wanted = false;
    }
    s->busy = true;
    s->op = (struct disk_op){.run = digests_run, .done = digests_done};
    disk_read(s->chunks->params.disk, DISK_CHUNKS, &s->op);
}
