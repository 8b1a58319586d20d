/* Submits the writes that persist.c collected in one loop iteration as one disk operation: the replicas' HARD rows and
 * one journal batch. Once it is durable, notifies the replicas and responds to the waiting requests. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/groups/internal.h"

#define BATCH_PADDING 4096 /* A synced write takes whole blocks of this size. */

struct log_op {
    struct disk_op op;
    struct groups *groups;
    uint64_t batch;                 /* Batch number; 0 if there are no entries. */
    uint64_t record;                /* Record number: the count of these operations over all incarnations. */
    uint64_t bytes;                 /* Size of the new entries, excluding rewritten ones. */
    uint64_t drop_first, drop_last; /* Range of batches to delete; 0 if none. */
    bool has_commands;              /* Among the new entries. Those of elections and moves are no sign of clients. */
    struct persist_list items;
};

static bool in_journal(const struct persist_item *item) {
    return item->count > 0 || item->cut > 0;
}

/* ---- on the writer thread ---------------------------------------------------------------------------------------- */

static int write_batch(struct txn *txn, const struct log_op *write) {
    struct journal_writer writer;
    const struct persist_item *item;
    journal_write_begin(&writer, txn, write->batch);
    STAILQ_FOREACH(item, &write->items, link) {
        if (in_journal(item)) {
            journal_write_run(&writer, item->group, item->id, item->cut, item->first, item->entries, item->count);
        }
    }
    return journal_write_end(&writer);
}

static int log_op_run(struct txn *txn, struct disk_op *op) {
    struct log_op *write = (struct log_op *)op;
    const struct persist_item *item;
    TRY(record_number_put(txn, write->record));
    STAILQ_FOREACH(item, &write->items, link) {
        if (item->write_hard) {
            TRY(hard_row_put(txn, item->group, &item->hard));
        }
    }
    if (write->batch) {
        TRY(write_batch(txn, write));
    }
    if (write->drop_first) {
        TRY(journal_delete(txn, write->drop_first, write->drop_last));
    }
    return 0;
}

/* ---- when durable ------------------------------------------------------------------------------------------------ */

static void item_done(struct groups *g, struct persist_item *item) {
    struct replica *r = item->replica;
    bool is_removed = r && r->role == REPLICA_REMOVED;
    if (item->call && !g->stopped) {
        peers_reply(item->call, 0, NULL, 0);
    }
    if (!r) {
        return;
    }

    replica_op_done(r);
    if (is_removed || g->stopped) {
        return;
    }
    if (item->install) {
        CHECK(r->install == INSTALL_LOG); /* The installed state became durable first. */
        replica_set_install(r, INSTALL_NONE);
        CHECK(r->applied == item->hard.base_index);
        state_report_replaced(r);
    }
    if (item->seq) {
        struct raft_event ev = {.kind = RAFT_EV_PERSISTED, .seq = item->seq};
        (void)replica_step(r, &ev);
        read_ready(r);
    }
}

static void log_op_done(struct disk_op *op, int status) {
    struct log_op *write = (struct log_op *)op;
    CHECK(status == 0); /* A failed write stops the node without calling back. */
    liveness_watch_end(write->groups, WATCH_LOG);
    if (write->has_commands) {
        write->groups->log.command_writes--;
        pace_note_clients(&write->groups->pace, clock_now_ms(write->groups->params.clock), PACE_OF_LOGS, 0);
    }
    /* Peers must get the record number before any vote or acknowledgement that it covers. */
    peers_set_record(write->groups->params.peers, write->record);
    while (!STAILQ_EMPTY(&write->items)) {
        struct persist_item *item = STAILQ_FIRST(&write->items);
        STAILQ_REMOVE_HEAD(&write->items, link);
        item_done(write->groups, item);
        persist_item_free(item);
    }
    disk_speed_confirm_recovery(write->groups);
    free(write);
}

/* ---- trimming the journal ---------------------------------------------------------------------------------------- */

/* Returns whether the run still holds live entries, and their range. */
static bool run_needed(const struct groups *g, const struct journal_run *run, uint64_t *ret_first, uint64_t *ret_last) {
    const struct replica *r = groups_replica(g, run->group);
    if (!r || r->id != run->replica) {
        return false;
    }
    *ret_first = MAX(run->first, r->base + 1);
    *ret_last = MIN(run->last, r->stored_last);
    return *ret_first <= *ret_last;
}

static bool batch_needed(const struct groups *g, struct journal_batch *batch) {
    uint64_t first, last;
    while (batch->dead < batch->count && !run_needed(g, &batch->runs[batch->dead], &first, &last)) {
        batch->dead++;
    }
    return batch->dead < batch->count;
}

/* Adds the run's live entries to `write` for rewriting. Returns false if they are currently unavailable, or exceed the
 * rewrite credit. */
static bool rewrite_run(struct groups *g, struct log_op *write, const struct journal_run *run) {
    uint64_t first, last;
    bool needed = run_needed(g, run, &first, &last);
    CHECK(needed);
    struct replica *r = g->replicas[run->group];
    r->pins_journal = true;
    struct persist_item *item = persist_item_new(r->group, (uint32_t)(last - first + 1));
    item->id = r->id;
    item->first = first;
    item->count = 0;
    if (r->install != INSTALL_NONE) {
        goto fail;
    }
    for (uint64_t index = first; index <= last; index++) {
        struct raft_entry *entry = raft_entry_at(r->raft, index);
        if (!entry) {
            goto fail;
        }
        item->entries[item->count++] = raft_entry_ref(entry);
    }
    if (!journal_spend(&g->log.journal, journal_run_bytes(item->entries, item->count))) {
        goto fail;
    }
    STAILQ_INSERT_TAIL(&write->items, item, link);
    return true;

fail:
    persist_item_free(item);
    return false;
}

/* Returns whether the journal wastes enough space to rewrite its oldest live entries. The slack is limited, because on
 * a small disk the obsolete batches must fit into the reserve (I21). Padding is checked separately, because it makes up
 * most of a small batch. */
static bool is_sparse(const struct groups *g) {
    const struct journal *journal = &g->log.journal;
    const uint32_t share = g->params.tuning.logs_bytes_max / 4;
    const uint64_t slack = MIN(share, JOURNAL_KEEP_BYTES);
    const uint64_t padding = (journal->next - STAILQ_FIRST(&journal->batches)->number) * BATCH_PADDING;
    return journal_is_sparse(journal, g->log.bytes, slack) || padding > slack + 2 * g->log.bytes;
}

/* Deletes obsolete batches. They are deleted in order, so a few entries of idle groups can pin all later batches. When
 * the journal becomes sparse, those entries are rewritten run by run, because a whole batch may exceed the credit. The
 * credit comes from new writes, so rewriting at most doubles the bytes written. */
static void trim(struct groups *g, struct log_op *write) {
    struct journal *journal = &g->log.journal;
    struct journal_batch *batch;
    while ((batch = STAILQ_FIRST(&journal->batches)) != NULL) {
        while (batch_needed(g, batch)) {
            if (!is_sparse(g)) {
                return;
            }
            if (!rewrite_run(g, write, &batch->runs[batch->dead])) {
                return;
            }
            write->batch = journal->next;
            batch->dead++;
        }
        if (write->drop_first == 0) {
            write->drop_first = batch->number;
        }
        write->drop_last = batch->number;
        journal_drop_oldest(journal);
    }
}

static void note_batch(struct groups *g, struct log_op *write) {
    struct journal *journal = &g->log.journal;
    struct journal_batch *batch = journal_add(journal, write->batch);
    const struct persist_item *item;
    STAILQ_FOREACH(item, &write->items, link) {
        if (in_journal(item)) {
            struct journal_run run = {
                .group = item->group, .replica = item->id, .first = item->first, .last = item->first + item->count - 1};
            journal_add_run(journal, batch, &run, journal_run_bytes(item->entries, item->count));
        }
    }
}

static bool has_command(const struct persist_item *item) {
    for (uint32_t i = 0; i < item->count; i++) {
        if (item->entries[i]->kind == RAFT_ENTRY_COMMAND) {
            return true;
        }
    }
    return false;
}

/* Takes up to one batch of the collected writes. */
static struct log_op *take_gathered(struct groups *g) {
    struct log_op *write = calloc(1, sizeof(*write));
    CHECK(write); /* A node that cannot persist its log must not continue. */
    write->groups = g;
    write->op.run = log_op_run;
    write->op.done = log_op_done;
    STAILQ_INIT(&write->items);
    while (write->bytes < JOURNAL_BATCH_BYTES && !STAILQ_EMPTY(&g->log.gathered)) {
        struct persist_item *item = STAILQ_FIRST(&g->log.gathered);
        STAILQ_REMOVE_HEAD(&g->log.gathered, link);
        STAILQ_INSERT_TAIL(&write->items, item, link);
        if (in_journal(item)) {
            write->bytes += journal_run_bytes(item->entries, item->count);
            write->has_commands |= has_command(item);
        }
    }
    return write;
}

static void submit(struct groups *g, struct log_op *write) {
    write->record = ++g->log.record;
    if (g->watches[WATCH_LOG].under_way == 0) {
        g->speed.position = disk_log_position(g->params.disk);
    }
    watch_begin(g, WATCH_LOG);
    disk_write(g->params.disk, DISK_LOG, &write->op);
}

void log_writer_probe(struct groups *g) {
    CHECK(STAILQ_EMPTY(&g->log.gathered));
    submit(g, take_gathered(g));
}

void log_writer_flush(struct groups *g) {
    while (!STAILQ_EMPTY(&g->log.gathered)) {
        struct log_op *write = take_gathered(g);
        write->batch = write->bytes > 0 ? g->log.journal.next : 0;
        /* Trim only with the last batch: the replicas' state already reflects all collected writes. */
        if (STAILQ_EMPTY(&g->log.gathered)) {
            trim(g, write);
        }
        if (write->batch) {
            note_batch(g, write);
            journal_earn(&g->log.journal, write->bytes + BATCH_PADDING);
        }
        if (write->has_commands) {
            g->log.command_writes++;
        }
        submit(g, write);
    }
}
