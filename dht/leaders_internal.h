/* Orders each arc's list of nodes. The first node is the arc's preferred leader. */
#ifndef SHOAL_LEADERS_H
#define SHOAL_LEADERS_H

#include <stdint.h>

/*
 * `lists` holds `arcs` lists, each of `length` distinct indexes below `count`. Orders them so that every node comes
 * first in about one in `length` of the lists that contain it. seeds[i] is a hash of node i's id. After ERR_NOMEM, the
 * order is unspecified.
 */
int leaders_spread(const uint64_t *seeds, uint32_t count, uint32_t arcs, unsigned length, uint32_t *lists);

#endif
