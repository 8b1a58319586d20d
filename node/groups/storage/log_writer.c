/* Submits the writes that persist.c collected in one loop iteration as one disk operation: the replicas' HARD rows and
 * one journal batch. Once it is durable, notifies the replicas and responds to the waiting requests. */
#include <stdlib.h>

#include "node/groups/internal.h"

#define BATCH_PADDING 4096 /* A synced write takes whole blocks of this size. */

struct log_op {
    struct disk_op op;
    struct groups *groups;
    uint64_t batch;                 /* Batch number; 0 if there are no entries. */
    uint64_t record;                /* Record number: the count of these operations over all incarnations. */
    uint64_t bytes;                 /* Size of the new entries, excluding rewritten ones. */
    uint64_t drop_first, drop_last; /* Range of batches to delete; 0 if none. */
    struct persist_list items;
};

static bool in_journal(const struct persist_item *it) {
    return it->count > 0 || it->cut > 0;
}

/* ---- on the writer thread ---------------------------------------------------------------------------------------- */

static int write_batch(struct txn *t, const struct log_op *p) {
    struct journal_writer w;
    const struct persist_item *it;
    journal_write_begin(&w, t, p->batch);
    STAILQ_FOREACH(it, &p->items, link) {
        if (in_journal(it)) {
            journal_write_run(&w, it->group, it->id, it->cut, it->first, it->entries, it->count);
        }
    }
    return journal_write_end(&w);
}

static int log_op_run(struct txn *t, struct disk_op *op) {
    struct log_op *p = (struct log_op *)op;
    const struct persist_item *it;
    int rc = record_number_put(t, p->record);
    STAILQ_FOREACH(it, &p->items, link) {
        if (!rc && it->write_hard) {
            rc = hard_row_put(t, it->group, &it->hard);
        }
    }
    if (!rc && p->batch) {
        rc = write_batch(t, p);
    }
    if (!rc && p->drop_first) {
        rc = journal_delete(t, p->drop_first, p->drop_last);
    }
    return rc;
}

/* ---- when durable ------------------------------------------------------------------------------------------------ */

static void item_done(struct groups *g, struct persist_item *it) {
    struct replica *r = it->replica;
    bool dead = r && r->dead;
    if (it->call && !g->stopped) {
        peers_reply(it->call, 0, NULL, 0);
    }
    if (r) {
        replica_op_done(r);
    }
    if (!r || dead || g->stopped) {
        return;
    }
    if (it->install) {
        CHECK(r->installing && !r->holding); /* The installed state became durable first. */
        r->installing = false;
        CHECK(r->applied == it->hard.base_index);
        state_report_replaced(r);
    }
    if (it->seq) {
        struct raft_event ev = {.kind = RAFT_EV_PERSISTED, .seq = it->seq};
        (void)replica_step(r, &ev);
        read_ready(r);
    }
}

static void log_op_done(struct disk_op *op, int status) {
    struct log_op *p = (struct log_op *)op;
    CHECK(status == 0); /* A failed write stops the node without calling back. */
    liveness_watch_end(p->groups, WATCH_LOG);
    /* Peers must get the record number before any vote or acknowledgement that it covers. */
    peers_set_record(p->groups->params.peers, p->record);
    while (!STAILQ_EMPTY(&p->items)) {
        struct persist_item *it = STAILQ_FIRST(&p->items);
        STAILQ_REMOVE_HEAD(&p->items, link);
        item_done(p->groups, it);
        persist_item_free(it);
    }
    free(p);
}

/* ---- trimming the journal ---------------------------------------------------------------------------------------- */

/* Returns whether the run still holds live entries, and their range. */
static bool run_needed(const struct groups *g, const struct journal_run *run, uint64_t *ret_first, uint64_t *ret_last) {
    const struct replica *r = run->group < g->count ? g->replicas[run->group] : NULL;
    if (!r || r->id != run->replica) {
        return false;
    }
    *ret_first = run->first > r->base ? run->first : r->base + 1;
    *ret_last = run->last < r->stored_last ? run->last : r->stored_last;
    return *ret_first <= *ret_last;
}

static bool batch_needed(const struct groups *g, struct journal_batch *b) {
    uint64_t first, last;
    while (b->dead < b->count && !run_needed(g, &b->runs[b->dead], &first, &last)) {
        b->dead++;
    }
    return b->dead < b->count;
}

/* Adds the run's live entries to `p` for rewriting. Returns false if they are currently unavailable, or exceed the
 * rewrite credit. */
static bool write_again(struct groups *g, struct log_op *p, const struct journal_run *run) {
    uint64_t first, last;
    bool needed = run_needed(g, run, &first, &last);
    CHECK(needed);
    struct replica *r = g->replicas[run->group];
    r->pins_journal = true;
    struct persist_item *it = persist_item_new(r->group, (uint32_t)(last - first + 1));
    it->id = r->id;
    it->first = first;
    bool whole = !r->installing;
    for (it->count = 0; whole && first + it->count <= last;) {
        struct raft_entry *e = raft_entry_at(r->raft, first + it->count);
        whole = e != NULL;
        if (e) {
            it->entries[it->count++] = raft_entry_ref(e);
        }
    }
    if (!whole || !journal_spend(&g->journal, journal_run_bytes(it->entries, it->count))) {
        persist_item_free(it);
        return false;
    }
    STAILQ_INSERT_TAIL(&p->items, it, link);
    return true;
}

/* On a small disk, the obsolete batches must fit into the reserve (I21). Small batches are mostly padding. */
static bool is_sparse(const struct groups *g) {
    const struct journal *j = &g->journal;
    const uint32_t share = g->params.tuning.logs_bytes_max / 4;
    const uint64_t slack = share < JOURNAL_KEEP_BYTES ? share : JOURNAL_KEEP_BYTES;
    const uint64_t padding = (j->next - STAILQ_FIRST(&j->batches)->number) * BATCH_PADDING;
    return journal_is_sparse(j, g->log_bytes, slack) || padding > slack + 2 * g->log_bytes;
}

/* Deletes obsolete batches. They are deleted in order, so a few entries of idle groups can pin all later batches. When
 * the journal becomes sparse, those entries are rewritten run by run, because a whole batch may exceed the credit. The
 * credit comes from new writes, so rewriting at most doubles the bytes written. */
static void trim(struct groups *g, struct log_op *p) {
    struct journal *j = &g->journal;
    struct journal_batch *b;
    while ((b = STAILQ_FIRST(&j->batches)) != NULL) {
        while (batch_needed(g, b)) {
            if (!is_sparse(g) || !write_again(g, p, &b->runs[b->dead])) {
                return;
            }
            p->batch = j->next;
            b->dead++;
        }
        p->drop_first = p->drop_first ? p->drop_first : b->number;
        p->drop_last = b->number;
        journal_drop_oldest(j);
    }
}

static void note_batch(struct groups *g, struct log_op *p) {
    struct journal *j = &g->journal;
    struct journal_batch *b = journal_add(j, p->batch);
    const struct persist_item *it;
    STAILQ_FOREACH(it, &p->items, link) {
        if (in_journal(it)) {
            struct journal_run run = {
                .group = it->group, .replica = it->id, .first = it->first, .last = it->first + it->count - 1};
            journal_add_run(j, b, &run, journal_run_bytes(it->entries, it->count));
        }
    }
}

/* Takes up to one batch of the collected writes. */
static struct log_op *take_gathered(struct groups *g) {
    struct log_op *p = calloc(1, sizeof(*p));
    struct persist_item *it;
    CHECK(p); /* A node that cannot persist its log must not continue. */
    p->groups = g;
    p->op.run = log_op_run;
    p->op.done = log_op_done;
    STAILQ_INIT(&p->items);
    while (p->bytes < JOURNAL_BATCH_BYTES && (it = STAILQ_FIRST(&g->gathered))) {
        STAILQ_REMOVE_HEAD(&g->gathered, link);
        STAILQ_INSERT_TAIL(&p->items, it, link);
        p->bytes += in_journal(it) ? journal_run_bytes(it->entries, it->count) : 0;
    }
    return p;
}

void log_writer_flush(struct groups *g) {
    while (!STAILQ_EMPTY(&g->gathered)) {
        struct log_op *p = take_gathered(g);
        p->record = ++g->record;
        p->batch = p->bytes > 0 ? g->journal.next : 0;
        /* Trim only with the last batch: the replicas' state already reflects all collected writes. */
        if (STAILQ_EMPTY(&g->gathered)) {
            trim(g, p);
        }
        if (p->batch) {
            note_batch(g, p);
            journal_earn(&g->journal, p->bytes + BATCH_PADDING);
        }
        watch_begin(g, WATCH_LOG);
        disk_write(g->params.disk, DISK_LOG, &p->op);
    }
}
