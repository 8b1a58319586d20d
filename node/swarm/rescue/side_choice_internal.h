/* Chooses the side of a rollback that continues. It is pure. */
#ifndef SHOAL_SIDE_CHOICE_INTERNAL_H
#define SHOAL_SIDE_CHOICE_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>

struct history_side {
    uint32_t nodes, steady_nodes;
    bool has_old_copy;
    uint32_t lowest_node;
};
/* Returns whether the history of `own` should end in favour of `other`. Both sides reach opposite results. */
bool side_gives_way(const struct history_side *own, const struct history_side *other);

#endif
