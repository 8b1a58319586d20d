/* Loads the replicas from disk and starts them. Log and state become durable at different times, so a crash can leave
 * either one ahead of the other. resolve() lists the possible cases. */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/storage/stopped.h"
#include "node/store/store_report.h"

#define LOAD_ENTRIES_MAX (1u << 24) /* Limit on the entries of one replica. */

struct load_row {
    struct hard_row hard;
    struct applied_row applied;
    struct raft_entry **entries; /* The entries after the base; NULL where one is missing. */
    size_t count, capacity;
    enum machine_job job; /* Work on the state that a crash has interrupted. */
    struct backlog_span backlog;
    bool has_state;
    bool unreadable; /* The APPLIED row is corrupt. */
    bool guessed;    /* The HARD row is corrupt or lost, so `hard` was derived from the APPLIED row. */
    bool salvaged;   /* Part of the log is missing, or the log must be rewritten. */
};

struct groups_load {
    struct disk_op op;
    struct groups *groups; /* NULL for groups_survey, which only reads `disk`. */
    struct disk *disk;
    struct journal journal;
    void (*started)(void *ctx, int status);
    groups_survey_cb *surveyed;
    void *ctx;
    uint64_t record;
    bool lossy;        /* The log store has lost rows, so a missing row does not prove a removal. */
    uint32_t resuming; /* Interrupted jobs that are running again. */
    uint32_t count;
    struct load_row rows[];
};

/* ---- reading the disk -------------------------------------------------------------------------------------------- */

static struct load_row *row_of(struct groups_load *l, const struct journal_run *run) {
    struct load_row *row = run->group < l->count ? &l->rows[run->group] : NULL;
    return row && row->hard.replica == run->replica ? row : NULL;
}

static void drop_entries_after(struct load_row *row, uint64_t keep) {
    while (row->count > keep) {
        struct raft_entry *e = row->entries[--row->count];
        if (e) {
            raft_entry_unref(e);
        }
    }
}

static int on_run(void *ctx, const struct journal_run *run, uint64_t cut) {
    struct load_row *row = row_of(ctx, run);
    uint64_t keep = row && cut > row->hard.base_index ? cut - row->hard.base_index - 1 : 0;
    if (row && cut > 0) {
        drop_entries_after(row, keep);
    }
    return 0;
}

static int grow(struct load_row *row, uint64_t count) {
    size_t capacity = row->capacity ? row->capacity : 16;
    while (capacity < count) {
        capacity *= 2;
    }
    if (capacity > row->capacity) {
        struct raft_entry **grown = realloc(row->entries, capacity * sizeof(*grown));
        if (!grown) {
            return ERR_NOMEM;
        }
        row->entries = grown;
        row->capacity = capacity;
    }
    while (row->count < count) {
        row->entries[row->count++] = NULL;
    }
    return 0;
}

static int on_entry(void *ctx, const struct journal_run *run, struct raft_entry *e) {
    struct load_row *row = row_of(ctx, run);
    if (!row || e->index <= row->hard.base_index) {
        raft_entry_unref(e);
        return 0;
    }
    uint64_t at = e->index - row->hard.base_index - 1;
    int rc = at < LOAD_ENTRIES_MAX ? 0 : ERR_CORRUPT;
    rc = rc ? rc : grow(row, at + 1);
    if (rc) {
        raft_entry_unref(e);
        return rc;
    }
    if (row->entries[at]) {
        raft_entry_unref(row->entries[at]);
    }
    row->entries[at] = e;
    return 0;
}

/* Replaces a lost HARD row, whose term and vote cannot be recovered. The APPLIED row has enough information to find the
 * replica's entries and to tombstone its id. */
static void guess_hard(struct load_row *row) {
    const struct applied_row *a = &row->applied;
    if (row->has_state && a->index > 0) {
        row->guessed = true;
        row->hard = (struct hard_row){.replica = a->replica,
                                      .hard = {.term = a->term},
                                      .base_index = a->index,
                                      .base_term = a->term,
                                      .config = a->config};
    }
}

static int log_run(struct txn *t, struct disk_op *op) {
    struct groups_load *l = (struct groups_load *)op;
    const struct journal_visitor visitor = {.run = on_run, .entry = on_entry, .ctx = l};
    int rc = record_number_get(t, &l->record);
    if (rc) {
        return rc;
    }
    for (uint32_t i = 0; i < l->count; i++) {
        rc = hard_row_get(t, i, &l->rows[i].hard);
        if (state_is_corruption(rc) || (rc == ERR_NOT_FOUND && l->lossy)) {
            l->journal.lost = true;
            guess_hard(&l->rows[i]);
        } else if (rc && rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return journal_load(t, &l->journal, &visitor);
}

static int state_run(struct txn *t, struct disk_op *op) {
    struct groups_load *l = (struct groups_load *)op;
    for (uint32_t i = 0; i < l->count; i++) {
        int rc = applied_row_get(t, i, &l->rows[i].applied);
        l->rows[i].has_state = rc == 0;
        l->rows[i].unreadable = state_is_corruption(rc);
        if (rc && rc != ERR_NOT_FOUND && !l->rows[i].unreadable) {
            return rc;
        }
        rc = machine_job_get(t, i, &l->rows[i].job);
        rc = rc ? rc : backlog_rows_load(t, i, &l->rows[i].backlog);
        if (rc) {
            return rc;
        }
    }
    return 0;
}

/* ---- reconciling log and state ----------------------------------------------------------------------------------- */

/* Returns the end of the valid entries from position `from` on: the first gap, or the first decrease in term. Entries
 * after a gap were acknowledged, so the missing ones were too. */
static size_t sound(const struct load_row *row, size_t from, uint64_t term) {
    size_t i = from;
    while (i < row->count && row->entries[i] && row->entries[i]->term >= term) {
        term = row->entries[i++]->term;
    }
    return i;
}

static bool whole(const struct load_row *row) {
    bool sounds = sound(row, 0, row->hard.base_term) == row->count;
    return sounds && (row->count == 0 || row->entries[row->count - 1]->term <= row->hard.hard.term);
}

/* Returns whether the log contains the last applied entry, with the same term. */
static bool log_reaches(const struct load_row *row) {
    const struct applied_row *a = &row->applied;
    uint64_t base = row->hard.base_index;
    if (a->index == base) {
        return a->term == row->hard.base_term;
    }
    const struct raft_entry *e = a->index - base <= row->count ? row->entries[a->index - base - 1] : NULL;
    return e && e->term == a->term;
}

/* Recovers from lost journal records, which may have held acknowledged entries. The log restarts at the applied index,
 * and keeps the entries that follow without a gap. A sole voter continues with that; any other replica is retired. */
static void salvage(struct load_row *row) {
    const struct applied_row *a = &row->applied;
    row->salvaged = true;
    uint64_t base = row->hard.base_index;
    size_t skip = a->index >= base && a->index - base < row->count ? (size_t)(a->index - base) : row->count;
    drop_entries_after(row, sound(row, skip, a->term));
    for (size_t i = 0; i < skip && i < row->count; i++) {
        if (row->entries[i]) {
            raft_entry_unref(row->entries[i]);
        }
    }
    row->count -= skip < row->count ? skip : row->count;
    if (row->count > 0) {
        memmove(row->entries, row->entries + skip, row->count * sizeof(row->entries[0]));
    }
    row->hard.base_index = a->index;
    row->hard.base_term = a->term;
    row->hard.config = a->config;
    uint64_t term = row->count > 0 ? row->entries[row->count - 1]->term : a->term;
    if (row->hard.hard.term < term) {
        row->hard.hard = (struct raft_hard){.term = term};
    }
}

/* Finishes a snapshot installation that a crash interrupted: restarts the log after the state. The snapshot's term may
 * be new to the HARD row. The replica cannot have voted in such a term, because the vote would be durable. */
static void begin_after_state(struct load_row *row, bool lossy) {
    const struct applied_row *a = &row->applied;
    if (lossy) {
        salvage(row); /* The log may have restarted here already, and only that record is lost. */
        return;
    }
    drop_entries_after(row, 0);
    row->hard.base_index = a->index;
    row->hard.base_term = a->term;
    row->hard.config = a->config;
    if (row->hard.hard.term < a->term) {
        row->hard.hard = (struct raft_hard){.term = a->term};
    }
}

/* Starts a replica that has its log and vote, but no matching state. */
static void begin_without_state(struct load_row *row) {
    row->has_state = true;
    row->applied = (struct applied_row){.replica = row->hard.replica,
                                        .index = row->hard.base_index,
                                        .term = row->hard.base_term,
                                        .config = row->hard.config,
                                        .missing = RAFT_EMPTY};
}

enum load_verdict { LOAD_NOTHING, LOAD_REPLICA, LOAD_REBASED, LOAD_CORRUPT, LOAD_LEFTOVERS, LOAD_REMOVED };

/* Decides how to start a replica from its stored log and state.
 *
 *   log             state                cause                               action
 *   no replica      nothing              -                                   none
 *   no replica      some replica         removed, but not yet wiped          wipe
 *   replica r       an older replica     the older one was not yet wiped     wipe; r awaits its snapshot
 *   replica r       a newer replica      r's tombstone was not durable       tombstone r and wipe; the newer one has
 *                                                                            not voted or acknowledged yet
 *   replica r       r, wiped             r's tombstone was not durable       tombstone r
 *   r, up to n      r, applied a <= n    -                                   continue
 *   r, up to n      r, applied a > n,    a snapshot was installed, but the   restart the log at a
 *                   or another term      log was not yet restarted
 *   r, with gaps    r, applied a         journal records are lost            keep the valid entries after a;
 *   or unreadable                                                            r is retired (swarm/incarnations.c) */
static enum load_verdict resolve(struct load_row *row, bool lossy) {
    const struct applied_row *a = &row->applied;
    bool wiped = !row->has_state || a->index == 0;
    if (row->unreadable && (row->hard.replica == 0 || row->hard.base_index == 0)) {
        drop_entries_after(row, 0);
        return LOAD_LEFTOVERS; /* No vote or acknowledgement depends on this state. */
    }
    if (row->hard.replica == 0) {
        return wiped ? LOAD_NOTHING : LOAD_LEFTOVERS;
    }
    if (row->has_state && a->replica > row->hard.replica) {
        return LOAD_REMOVED;
    }
    if (row->hard.base_index == 0) {
        if (a->replica == row->hard.replica && !wiped) {
            begin_after_state(row, lossy);
            return LOAD_REBASED;
        }
        drop_entries_after(row, 0); /* They follow a state that is missing. */
        return wiped ? LOAD_REPLICA : LOAD_LEFTOVERS;
    }
    if (row->has_state && a->replica == row->hard.replica && wiped) {
        return LOAD_REMOVED;
    }
    /* The log is compacted only up to the durable state, so a state older than its base has been lost. */
    if (!row->has_state || a->replica != row->hard.replica || a->index < row->hard.base_index) {
        begin_without_state(row);
        if (!whole(row)) {
            salvage(row);
        }
        return LOAD_CORRUPT;
    }
    if (!whole(row) || row->guessed) {
        salvage(row);
        return LOAD_REBASED;
    }
    if (!log_reaches(row)) {
        begin_after_state(row, lossy);
        return LOAD_REBASED;
    }
    return LOAD_REPLICA;
}

static int begin_replica(struct groups *g, uint32_t group, struct load_row *row) {
    int rc = 0;
    struct replica *r = replica_new(g, group, &row->hard, &row->applied, row->entries, row->count, &rc);
    if (!r) {
        return rc;
    }
    g->replicas[group] = r;
    r->passive = true; /* Passive until passive_review activates it. */
    timer_stop(g->params.timers, &r->timer);
    if (r->missing != RAFT_INTACT) {
        rebuild_loaded(r);
    }
    replica_learn_route(r);
    g->params.hooks.installed(g->params.hooks.ctx, group, r->applied);
    return 0;
}

static void forget_state(struct groups *g, uint32_t group, struct load_row *row) {
    state_wipe_leftovers(g, group, row->applied.replica);
    row->applied = (struct applied_row){0};
}

/* Returns whether the row holds an initialized replica, as opposed to none or one that awaits its first snapshot. */
static bool holds_replica(const struct load_row *row, enum load_verdict verdict) {
    return row->hard.base_index > 0 && (verdict == LOAD_REPLICA || verdict == LOAD_REBASED || verdict == LOAD_CORRUPT);
}

/* Describes the replica as of the end of its log. */
static void describe(const struct load_row *row, struct groups_row *out) {
    struct raft_config later;
    struct machine_time at = {0};
    *out = (struct groups_row){.replica = row->hard.replica,
                               .last = row->hard.base_index + row->count,
                               .wall_ms = row->applied.wall_ms,
                               .config = row->hard.config,
                               .last_term = row->hard.base_term,
                               .stamp_ms = row->applied.stamp_ms,
                               .applied = row->applied};
    if (out->last > row->applied.index) {
        out->unapplied = row->entries + (row->applied.index - row->hard.base_index);
    }
    for (size_t i = 0; i < row->count; i++) {
        const struct raft_entry *e = row->entries[i];
        out->last_term = e ? e->term : out->last_term;
        if (e && e->kind == RAFT_ENTRY_CONFIG && raft_config_decode(e->data, e->size, e->index, &later) == 0) {
            out->config = later;
        } else if (e && e->kind == RAFT_ENTRY_COMMAND) {
            (void)stamp_read(e, &at);
            out->wall_ms = at.wall_ms > out->wall_ms ? at.wall_ms : out->wall_ms;
            out->stamp_ms = stamp_follows(out->stamp_ms, at.stamp_ms) ? at.stamp_ms : out->stamp_ms;
        }
    }
}

/* ---- rescue: continuing alone ------------------------------------------------------------------------------------ */

static int append(struct load_row *row, enum raft_entry_kind kind, const struct buf *data) {
    uint64_t index = row->hard.base_index + row->count + 1;
    struct raft_entry *e =
        data->error ? NULL : raft_entry_new(index, row->hard.hard.term, kind, data->bytes, data->size);
    int rc = e ? grow(row, row->count + 1) : ERR_NOMEM;
    if (!rc) {
        row->entries[row->count - 1] = e;
    } else if (e) {
        raft_entry_unref(e);
    }
    return rc;
}

/* Appends a configuration with this replica as its only member. */
static int append_config(const struct groups *g, struct load_row *row, const struct raft_config *before) {
    struct raft_config own = {.count = 1, .next_id = before->next_id};
    struct buf b;
    own.next_id = own.next_id > row->hard.replica ? own.next_id : row->hard.replica + 1;
    own.replicas[0] = (struct raft_replica){.id = row->hard.replica, .node = g->self, .flags = RAFT_VOTER};
    buf_init(&b, RAFT_ENTRY_MAX);
    raft_config_encode(&own, &b);
    int rc = append(row, RAFT_ENTRY_CONFIG, &b);
    buf_release(&b);
    return rc;
}

static int append_command(struct load_row *row, const struct command *c) {
    struct buf b;
    buf_init(&b, RAFT_ENTRY_MAX);
    uint8_t *head = buf_extend(&b, STAMP_SIZE);
    if (head) {
        put_u64(head, row->applied.stamp_ms);
        put_u64(head + sizeof(row->applied.stamp_ms), row->applied.wall_ms);
    }
    command_encode(c, &b);
    int rc = append(row, RAFT_ENTRY_COMMAND, &b);
    buf_release(&b);
    return rc;
}

/* Makes the replica continue alone, because the other voters are permanently lost. All its entries are kept, committed
 * or not, since they may have been acknowledged. The new entries follow in a new term. If this startup is interrupted,
 * the next one repeats the procedure. */
static int go_on_alone(const struct groups *g, uint32_t group, struct load_row *row) {
    struct groups_row now;
    int rc = 0;
    describe(row, &now);
    CHECK(now.config.count > 0);
    row->hard.hard = (struct raft_hard){.term = row->hard.hard.term + 1};
    if (now.config.count > 1 || now.config.replicas[0].id != row->hard.replica) {
        rc = append_config(g, row, &now.config);
    }
    /* A node joins between any two rescues, so the next member number is a rising era. */
    const struct command era = {.kind = COMMAND_SPACE_ERA, .u.era = g->rescue.u.rescue.next_node};
    return rc ? rc : append_command(row, group == GROUPS_ROOT ? &g->rescue : &era);
}

/* ---- starting the replicas --------------------------------------------------------------------------------------- */

static int begin(struct groups *g, uint32_t group, struct load_row *row) {
    int rc = 0;
    enum load_verdict verdict = resolve(row, disk_report(g->params.disk, DISK_LOG)->last_record > 0);
    g->lost_state = g->lost_state || row->guessed || row->salvaged;
    g->tombstones[group] = row->hard.tombstone;
    if (g->alone && holds_replica(row, verdict)) {
        rc = go_on_alone(g, group, row);
        row->salvaged = true; /* Forces a rewrite of the log. */
        verdict = verdict == LOAD_REPLICA ? LOAD_REBASED : verdict;
    }
    if (rc) {
        return rc;
    }
    switch (verdict) {
    case LOAD_NOTHING:
        break;
    case LOAD_REMOVED:
        g->tombstones[group] = row->hard.replica;
        forget_state(g, group, row);
        persist_tombstone(g, group, NULL);
        break;
    case LOAD_LEFTOVERS:
        forget_state(g, group, row);
        rc = row->hard.replica ? begin_replica(g, group, row) : 0;
        break;
    case LOAD_REPLICA:
        rc = begin_replica(g, group, row);
        break;
    case LOAD_CORRUPT:
        rc = begin_replica(g, group, row);
        if (!rc) {
            state_mark(g->replicas[group]);
        }
        if (!rc && row->salvaged) {
            persist_rebase(g->replicas[group]);
        }
        break;
    case LOAD_REBASED:
        rc = begin_replica(g, group, row);
        if (!rc) {
            persist_rebase(g->replicas[group]);
        }
    }
    return rc;
}

/* A group whose only voter is here need not wait for an election timeout. */
static void campaign_alone(struct groups *g) {
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        const struct raft_config *c = r ? raft_config(r->raft) : NULL;
        if (c && c->count == 1 && c->replicas[0].id == r->id) {
            struct raft_event ev = {.kind = RAFT_EV_CAMPAIGN};
            (void)replica_step(r, &ev);
        }
    }
}

static void load_free(struct groups_load *l) {
    for (uint32_t i = 0; i < l->count; i++) {
        drop_entries_after(&l->rows[i], 0);
        free(l->rows[i].entries);
    }
    journal_release(&l->journal);
    free(l);
}

static void log_done(struct disk_op *op, int status) {
    struct groups_load *l = (struct groups_load *)op;
    struct groups *g = l->groups;
    int rc = status;
    if (!g->stopped) {
        STAILQ_SWAP(&g->journal.batches, &l->journal.batches, journal_batch);
        g->lost_state = l->journal.lost;
        g->journal.next = l->journal.next;
        g->record = l->record;
        g->journal.bytes = l->journal.bytes;
        l->journal.bytes = 0;
    }
    for (uint32_t i = 0; i < l->count && !rc && !g->stopped; i++) {
        if (l->rows[i].job != MACHINE_DONE) {
            state_discard_stage(g, i); /* First, so that an untrusted job never meets a new APPLIED row. */
        }
        rc = begin(g, i, &l->rows[i]);
        backlog_adopt(g, i, &l->rows[i].backlog);
    }
    if (!g->stopped) {
        g->running = rc == 0;
        if (!rc) {
            timer_start(g->params.timers, &g->grace, clock_now_ms(g->params.clock) + GROUPS_GRACE_MS);
            passive_review(g);
            campaign_alone(g);
            if (g->alone) {
                log_writer_flush(g);
            }
            timer_start(g->params.timers, &g->orphans, clock_now_ms(g->params.clock) + GROUPS_ORPHAN_MS);
            timer_start(g->params.timers, &g->report_timer, clock_now_ms(g->params.clock) + GROUPS_LED_LIST_MS);
            timer_start(g->params.timers, &g->missing_check_timer, clock_now_ms(g->params.clock));
            compare_start(g);
            time_entries_start(g);
            timer_start(g->params.timers, &g->balancing, clock_now_ms(g->params.clock) + GROUPS_STEADY_MS);
        }
        l->started(l->ctx, rc);
    }
    load_free(l);
}

static void state_done(struct disk_op *op, int status);

static void job_resumed(const struct state_job *job) {
    struct groups_load *l = job->ctx;
    if (--l->resuming > 0) {
        return;
    }
    if (l->groups->stopped) {
        load_free(l);
        return;
    }
    l->op = (struct disk_op){.run = state_run, .done = state_done};
    disk_read(l->groups->params.disk, DISK_META, &l->op);
}

/* Finishes the interrupted installations and wipes, so that resolve() meets only their results. A job is trusted only
 * together with the APPLIED row that it leaves. */
static void resume_jobs(struct groups_load *l) {
    for (uint32_t i = 0; i < l->count; i++) {
        const struct load_row *row = &l->rows[i];
        bool partial = row->has_state && (row->applied.index == 0 || row->applied.missing == RAFT_EMPTY);
        if (partial && row->job > MACHINE_DISCARD) {
            struct state_job job = {.groups = l->groups,
                                    .group = i,
                                    .left = row->job,
                                    .failed = row->job == MACHINE_WIPE,
                                    .row = row->applied,
                                    .done = job_resumed,
                                    .ctx = l};
            job.row.missing = RAFT_INTACT;
            l->resuming++;
            state_job_start(&job);
        }
    }
}

static void state_done(struct disk_op *op, int status) {
    struct groups_load *l = (struct groups_load *)op;
    struct groups *g = l->groups;
    if (g->stopped || status) {
        if (!g->stopped) {
            l->started(l->ctx, status);
        }
        load_free(l);
        return;
    }
    resume_jobs(l);
    if (l->resuming == 0) {
        l->op = (struct disk_op){.run = log_run, .done = log_done};
        disk_read(g->params.disk, DISK_LOG, &l->op);
    }
}

/* ---- offline survey ---------------------------------------------------------------------------------------------- */

static void survey_logs_done(struct disk_op *op, int status) {
    struct groups_load *l = (struct groups_load *)op;
    struct groups_row *rows = status ? NULL : calloc(l->count, sizeof(*rows));
    for (uint32_t i = 0; rows && i < l->count; i++) {
        const struct load_row *row = &l->rows[i];
        uint64_t stored = row->has_state ? row->applied.replica : 0;
        uint64_t last = row->hard.replica > row->hard.tombstone ? row->hard.replica : row->hard.tombstone;
        last = last > stored ? last : stored;
        if (holds_replica(row, resolve(&l->rows[i], l->lossy))) {
            describe(row, &rows[i]);
            rows[i].stateless = row->applied.missing == RAFT_EMPTY;
            rows[i].installing = rows[i].stateless && row->job > MACHINE_WIPE;
        }
        rows[i].next_id = last + 1;
    }
    l->surveyed(l->ctx, status ? status : rows ? 0 : ERR_NOMEM, rows, l->count);
    free(rows);
    load_free(l);
}

static void survey_state_done(struct disk_op *op, int status) {
    struct groups_load *l = (struct groups_load *)op;
    if (status) {
        survey_logs_done(op, status);
        return;
    }
    l->op = (struct disk_op){.run = log_run, .done = survey_logs_done};
    disk_read(l->disk, DISK_LOG, &l->op);
}

int groups_survey(struct disk *d, unsigned bits, groups_survey_cb *done, void *ctx) {
    uint32_t count = (1u << bits) + 1;
    CHECK(bits <= RING_BITS_MAX && done);
    struct groups_load *l = calloc(1, sizeof(*l) + count * sizeof(l->rows[0]));
    if (!l) {
        return ERR_NOMEM;
    }
    l->op = (struct disk_op){.run = state_run, .done = survey_state_done};
    l->disk = d;
    l->lossy = disk_report(d, DISK_LOG)->last_record > 0;
    l->count = count;
    l->surveyed = done;
    l->ctx = ctx;
    journal_init(&l->journal);
    disk_read(d, DISK_META, &l->op);
    return 0;
}

/* ---- startup ----------------------------------------------------------------------------------------------------- */

/* Lowers the compaction threshold so that the thresholds of all groups together stay within logs_bytes_max, but not
 * below GROUPS_COMPACT_LEAST. */
static uint32_t compact_bytes(const struct groups_tuning *tuning, uint32_t groups) {
    uint32_t share = tuning->logs_bytes_max / groups;
    share = share > GROUPS_COMPACT_LEAST ? share : GROUPS_COMPACT_LEAST;
    return share < tuning->compact_bytes ? share : tuning->compact_bytes;
}

void groups_start(struct groups *g, unsigned bits, uint32_t self, void (*started)(void *ctx, int status), void *ctx) {
    uint32_t count = (1u << bits) + 1;
    CHECK(bits <= RING_BITS_MAX && self > 0 && !g->replicas);
    struct groups_load *l = calloc(1, sizeof(*l) + count * sizeof(l->rows[0]));
    g->bits = bits;
    g->self = self;
    g->count = count;
    g->compact_bytes = compact_bytes(&g->params.tuning, count);
    g->replicas = calloc(count, sizeof(struct replica *));
    g->tombstones = calloc(count, sizeof(uint64_t));
    g->disks = calloc(count, sizeof(g->disks[0]));
    g->missed_ms = calloc(count, sizeof(uint64_t));
    g->route_from = calloc(count, sizeof(uint32_t));
    int rc = routes_new(count, &g->routes);
    CHECK(l && g->replicas && g->tombstones && g->disks && g->missed_ms && g->route_from && rc == 0);
    l->op = (struct disk_op){.run = state_run, .done = state_done};
    l->groups = g;
    l->lossy = disk_report(g->params.disk, DISK_LOG)->last_record > 0;
    l->count = count;
    l->started = started;
    l->ctx = ctx;
    journal_init(&l->journal);
    disk_read(g->params.disk, DISK_META, &l->op);
}
