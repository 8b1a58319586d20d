/* See side_choice_internal.h. */
#include "node/swarm/rescue/side_choice_internal.h"

/* The side that ends must join again, so it is the smaller. Steady nodes count first, because the others cannot serve
 * without them. Of equal sides, the old copy's has the older history. */
bool side_gives_way(const struct history_side *own, const struct history_side *other) {
    if (own->steady_nodes != other->steady_nodes) {
        return own->steady_nodes < other->steady_nodes;
    }
    if (own->nodes != other->nodes) {
        return own->nodes < other->nodes;
    }
    if (own->has_old_copy != other->has_old_copy) {
        return own->has_old_copy;
    }
    return own->lowest_node > other->lowest_node;
}
