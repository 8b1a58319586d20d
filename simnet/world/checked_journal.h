/*
 * The node's real journal (node/store/journal/store_log.c, wal.c) on simulated sectors, as a store that checks each
 * recovery:
 *
 * - It finds every completed commit, and an interrupted one wholly or not at all.
 * - It loses rows only to corruption, and then reports the loss until that is settled. It reports no other loss.
 * - Its position never decreases.
 *
 * Reads use a copy of the rows in memory, which each recovery replaces. Checkers can thus read during a write.
 */
#ifndef SHOAL_SIM_CHECKED_JOURNAL_H
#define SHOAL_SIM_CHECKED_JOURNAL_H

#include "node/store/store.h"

struct store *checked_journal_open(uint64_t seed, uint32_t segment_bytes);
void checked_journal_set_segment_bytes(struct store *s, uint32_t segment_bytes); /* from the next recovery on */
struct store *checked_journal_copy(const struct store *s);

uint64_t checked_journal_allocated_bytes(const struct store *s);
void checked_journal_set_free_bytes(struct store *s, uint64_t bytes); /* Limits the preallocation of files. */

/* The process dies at a random point of the next commit, which still returns 0. A recovery must follow. */
void checked_journal_interrupt(struct store *s);
/* Reopens the journal after a crash, sometimes with another crash meanwhile. Adds its lost records to *report. */
void checked_journal_recover(struct store *s, bool power_failed, struct store_report *report);
/* Corrupts a sector of each of these records, and recovers likewise. */
void checked_journal_corrupt(struct store *s, uint64_t first, uint64_t last, struct store_report *report);

/* Whether two stores have the same rows, corrupt or not. */
bool stores_equal(struct store *a, struct store *b);

#endif
