/* The feeds of buckets (node/wire/feed.h): their rows, and how a command records its change. */
#ifndef SHOAL_MACHINE_FEED_H
#define SHOAL_MACHINE_FEED_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"

/* Sets partition->feed and feed_kinds, for machine_partition_of. */
int feed_open(struct apply_context *context, const struct name *name, struct bucket_partition *partition);
/* Returns ERR_FULL if the feed cannot take the command's change, which has one of these kinds, and otherwise 0. */
int feed_refusal(const struct apply_context *context, const struct bucket_partition *partition, unsigned kinds);
/* A command calls at most one of these two, after its change. They do nothing unless the feed selects it. */
int feed_add_current(struct apply_context *context, const struct name *name, enum feed_kind kind,
                     const struct bucket_partition *partition);
int feed_add_removal(struct apply_context *context, const struct name *name, enum feed_kind kind,
                     const struct version *version, bool is_versioned, const struct bucket_partition *partition);

/* QUERY_FEED */
int feed_fill_page(struct txn *txn, const struct machine_arc *arc, const struct feed_request *feed, struct page *page);

/* Whether a row of BUCKETS belongs to a feed. */
bool feed_is_key(struct slice key);
/* Sorts after the rows of all feeds of the arc, and before those of the bucket partitions that follow them. */
void feed_key_behind(const struct machine_arc *arc, struct row_key *out);
int feed_row_check(const struct machine_arc *arc, struct slice key, struct slice value);

#endif
