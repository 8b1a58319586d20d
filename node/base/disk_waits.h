/* Counts the pending operations of one environment, for the implementations of the disk port. */
#ifndef SHOAL_DISK_WAITS_H
#define SHOAL_DISK_WAITS_H

#include <stdbool.h>
#include <stdint.h>

struct disk_waits {
    struct op_wait {
        uint64_t under_way;
        uint64_t since_ms; /* time of the last completion, or of the first submission after being idle */
    } all, writer, pool;
};

void disk_waits_begin(struct disk_waits *w, bool is_on_pool, uint64_t now_ms);
void disk_waits_end(struct disk_waits *w, bool is_on_pool, uint64_t now_ms);
uint64_t disk_waits_stalled_ms(const struct disk_waits *w, uint64_t now_ms);
uint64_t disk_waits_partly_stalled_ms(const struct disk_waits *w, uint64_t now_ms);

#endif
