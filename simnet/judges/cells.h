/* Checks the reads of cells, which are places in a file system that hold the number of their last write. A write takes
 * effect between its start and its acknowledgement. Without one, it takes effect at any later time, or never.
 *
 * A read is current as of an earlier time, such as the start of its open. The functions that return a string return
 * the violation, or NULL. */
#ifndef SHOAL_SIM_CELLS_H
#define SHOAL_SIM_CELLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CELLS_MAX 128

struct cell_write {
    uint32_t cell;
    uint32_t older; /* The next write of the cell that may be its last, or 0. */
    uint64_t start_us;
    uint64_t acked_us, replaced_us; /* By then it had taken effect, and had been overwritten; UINT64_MAX: unknown. */
    uint64_t read;                  /* Under a lock: the write that its writer had read. */
    uint64_t follower;              /* Under a lock: the effective write whose writer had read this one, or 0. */
};

/* Write i is the initial zero of cell i - 1, for i up to CELLS_MAX. */
struct cells {
    struct cell_write *writes;
    size_t count, capacity;
    uint32_t newest[CELLS_MAX];
};

void cells_init(struct cells *c);
void cells_release(struct cells *c);
/* Returns the number of a new write. `read` is the value that the writer has read under its lock, if it has one. */
uint64_t cells_write(struct cells *c, uint32_t cell, uint64_t read, uint64_t now_us);
void cells_acknowledge(struct cells *c, uint64_t write, uint64_t now_us);
const char *cells_read(struct cells *c, uint32_t cell, uint64_t value, uint64_t as_of_us, uint64_t now_us);
/* Whether a reader may see `value` after its own `write`. */
bool cells_may_follow(const struct cells *c, uint64_t value, uint64_t write);
/* For a cell that is only written under an exclusive lock: records that `value` has taken effect. Such writes form
 * one chain, in which each writer has read the write before its own. */
const char *cells_chain(struct cells *c, uint32_t cell, uint64_t value);

#endif
