/* The column of query.c's table from which query_waits.c decides. */
#ifndef SHOAL_MACHINE_QUERY_WAITS_H
#define SHOAL_MACHINE_QUERY_WAITS_H

#include "node/machine/command.h"

/* What a prepared transaction may hold, so that the query must wait for its outcome. */
enum query_wait { NO_WAIT, FOR_NAME, FOR_BUCKET, FOR_TREE, FOR_FEED, FOR_KEYS, FOR_CHANGES };

enum query_wait query_wait_of(enum query_kind kind);

#endif
