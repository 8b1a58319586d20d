/* read_rows DIR FOUNDED: reads the directory of a stopped node with the code of this tree, and prints a report that
 * tests/compat freezes for each released format.
 *
 * It pins the layouts in both directions. The key file, the journal and the HARD and APPLIED rows are decoded and
 * encoded again, and must give the stored bytes. The journal is applied to the state that `shoal init` left in
 * FOUNDED, which must give the stored rows of every table of the state machine. A digest over the states after every
 * entry covers the rows that exist only for a moment. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/identity.h"
#include "dht/ring.h"
#include "node/groups/groups.h"
#include "node/groups/journal.h"
#include "node/groups/rows.h"
#include "node/machine/machine.h"
#include "node/store/store.h"

#define ARC_BITS 2 /* Every fixture has four arcs. */
#define ARCS (1u << ARC_BITS)
#define GROUP_COUNT (ARCS + 1)
#define ENTRIES_MAX 4096
#define KINDS_MAX 64
#define KIND_SIZE 32
#define STAMP_BYTES 16
#define STAMP_GUESSED (UINT64_C(1) << 63)

#define TABLE_NAME(id, name) name,
static const char *const table_names[] = {TXN_TABLES(TABLE_NAME)};

struct group_log {
    struct raft_entry *entries[ENTRIES_MAX]; /* by index */
    uint64_t last;
};

struct row_kinds {
    char names[KINDS_MAX][KIND_SIZE];
    size_t counts[KINDS_MAX], known;
};

struct stopped_node {
    struct txn *log, *meta, *chunks;
    struct txn *copy; /* in memory: what this tree writes */
    struct group_log groups[GROUP_COUNT];
    struct journal_writer writer;
    struct journal journal;
    uint64_t cut;
    struct digest history[2]; /* of all states so far, and of the latest */
    struct row_kinds replayed[TABLE_COUNT];
};

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "read_rows: %s\n", what);
        exit(1);
    }
}

static struct txn *open_store(const char *dir, const char *name) {
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    const struct store_options options = {.path = path, .map_size = 1u << 30, .segment_bytes = 8u << 20};
    struct store_report report = {0};
    struct store *store = NULL;
    struct txn *t = NULL;
    int rc = (strcmp(name, "log") == 0 ? store_open_log : store_open_lmdb)(&options, &report, &store);
    require(rc == 0 && store_report_whole(&report), "a store does not open whole");
    require(store_begin(store, false, &t) == 0, "a store cannot be read");
    return t;
}

static void check_key_file(const char *dir) {
    char path[PATH_MAX], stored[IDENTITY_FILE_MAX], written[IDENTITY_FILE_MAX];
    struct identity id;
    snprintf(path, sizeof(path), "%s/identity", dir);
    FILE *f = fopen(path, "re");
    require(f != NULL, "the key file cannot be opened");
    size_t size = fread(stored, 1, sizeof(stored), f);
    (void)fclose(f);
    require(identity_decode(stored, size, &id) == 0, "the key file cannot be decoded");
    require(identity_encode(&id, written) == size && memcmp(stored, written, size) == 0, "the key file has changed");
}

static bool same_table(struct txn *a, struct txn *b, enum txn_table table) {
    struct digest x, y;
    require(store_table_digest(a, table, &x) == 0 && store_table_digest(b, table, &y) == 0, "a table cannot be read");
    return memcmp(&x, &y, sizeof(x)) == 0;
}

/* Names the kind of a row as the table in node/machine/README.md tells them apart. */
static void kind_of(enum txn_table table, struct slice key, char out[KIND_SIZE]) {
    out[0] = '\0';
    if (table == TABLE_LOCAL) {
        snprintf(out, KIND_SIZE, " %.*s", key.size == 5 && key.bytes[1] == 0 ? 1 : (int)key.size, key.bytes);
    } else if (table == TABLE_ROOT) {
        snprintf(out, KIND_SIZE, " %c (key of %zu)", key.bytes[0], key.size);
    } else if (table == TABLE_SPACES && key.size > DIGEST_SIZE) {
        snprintf(out, KIND_SIZE, " %c", key.bytes[DIGEST_SIZE] ? key.bytes[DIGEST_SIZE] : '0');
    } else if (table == TABLE_SPACES) {
        snprintf(out, KIND_SIZE, " era");
    } else if (table == TABLE_TXNS) {
        snprintf(out, KIND_SIZE, " %c", key.bytes[8]);
    } else if (table == TABLE_CLIENTS) {
        snprintf(out, KIND_SIZE, " %s", key.size == 16 ? "client" : "result");
    } else if (table == TABLE_LEASES) {
        snprintf(out, KIND_SIZE, " %s", key.size == DIGEST_SIZE + 8 ? "lease" : "key");
    }
}

static void count_kinds(struct txn *t, enum txn_table table, struct row_kinds *k) {
    struct slice key = {0}, value;
    int rc = txn_seek(t, table, key, &key, &value);
    for (; rc == 0; rc = txn_next(t, table, key, &key, &value)) {
        require(k->known < KINDS_MAX, "too many kinds of rows");
        kind_of(table, key, k->names[k->known]);
        size_t i = 0;
        while (strcmp(k->names[i], k->names[k->known]) != 0) {
            i++;
        }
        k->known += i == k->known;
        k->counts[i]++;
    }
    require(rc == ERR_NOT_FOUND, "a row cannot be read");
}

static void print_kinds(struct txn *stored, enum txn_table table, const struct row_kinds *replayed) {
    struct row_kinds k = {0};
    count_kinds(stored, table, &k);
    for (size_t i = 0; i < k.known; i++) {
        printf("stored %s%s: %zu\n", table_names[table], k.names[i], k.counts[i]);
    }
    for (size_t i = 0; i < replayed->known; i++) {
        printf("replayed %s%s\n", table_names[table], replayed->names[i]);
    }
}

static void copy_founding_rows(struct txn *founded, struct txn *copy) {
    struct slice key = {0}, value;
    int rc = txn_seek(founded, TABLE_ROOT, key, &key, &value);
    for (; rc == 0; rc = txn_next(founded, TABLE_ROOT, key, &key, &value)) {
        require(txn_put(copy, TABLE_ROOT, key, value) == 0, "a row cannot be written");
    }
}

static void note_state(struct stopped_node *n) {
    for (enum txn_table table = TABLE_NAMES; table <= TABLE_TXNS; table++) {
        struct digest next;
        require(store_table_digest(n->copy, table, &n->history[1]) == 0, "a table cannot be read");
        digest_of(n->history, sizeof(n->history), &next);
        n->history[0] = next;
        count_kinds(n->copy, table, &n->replayed[table]);
    }
}

/* Writes a run again, into the batch that journal_load is reading. */
static void copy_run(struct stopped_node *n, const struct journal_run *run) {
    uint64_t batch = STAILQ_LAST(&n->journal.batches, journal_batch, link)->number;
    if (n->writer.txn && n->writer.batch != batch) {
        require(journal_write_end(&n->writer) == 0, "a batch cannot be written");
        n->writer.txn = NULL;
    }
    if (!n->writer.txn) {
        journal_write_begin(&n->writer, n->copy, batch);
    }
    journal_write_run(&n->writer, run->group, run->replica, n->cut, run->first,
                      &n->groups[run->group].entries[run->first], (uint32_t)(run->last + 1 - run->first));
}

static int load_run(void *ctx, const struct journal_run *run, uint64_t cut) {
    struct stopped_node *n = ctx;
    require(run->group < GROUP_COUNT && run->last + 1 < ENTRIES_MAX, "the journal is larger than that of a fixture");
    n->cut = cut;
    n->groups[run->group].last = run->last;
    if (run->last < run->first) {
        copy_run(n, run);
    }
    return 0;
}

static int load_entry(void *ctx, const struct journal_run *run, struct raft_entry *e) {
    struct stopped_node *n = ctx;
    n->groups[run->group].entries[e->index] = e;
    if (e->index == run->last) {
        copy_run(n, run);
    }
    return 0;
}

static void replay(struct stopped_node *n, uint32_t group, uint64_t first, uint64_t last) {
    struct machine_arc arc = {.root = group == GROUPS_ROOT};
    struct machine_effects effects = {0};
    struct buf results;
    buf_init(&results, 64u << 20);
    if (!arc.root) {
        ring_arc_range(group - 1, ARC_BITS, &arc.first, &arc.last);
    }
    for (uint64_t index = first; index <= last; index++) {
        const struct raft_entry *e = n->groups[group].entries[index];
        require(e != NULL, "the journal has a gap");
        if (e->kind != RAFT_ENTRY_COMMAND || e->size < STAMP_BYTES) {
            continue;
        }
        uint64_t wall = get_u64(e->data + 8);
        const struct machine_time at = {.stamp_ms = get_u64(e->data), .wall_ms = wall & ~STAMP_GUESSED};
        int rc = wall & STAMP_GUESSED ? machine_restamp(n->copy, &arc, at.stamp_ms, false) : 0;
        if (rc == 0 && e->size > STAMP_BYTES) {
            rc = machine_apply(n->copy, &arc, at, (struct machine_place){e->index, e->term}, e->data + STAMP_BYTES,
                               e->size - STAMP_BYTES, &results, &effects);
        }
        require(rc == 0, "an entry cannot be applied");
        note_state(n);
    }
    machine_effects_release(&effects);
    buf_release(&results);
}

/* Returns whether the journal holds the group's log from its beginning. */
static bool check_group(struct stopped_node *n, uint32_t group) {
    struct hard_row hard;
    struct applied_row applied;
    require(hard_row_get(n->log, group, &hard) == 0 && hard_row_put(n->copy, group, &hard) == 0, "a HARD row fails");
    require(applied_row_get(n->meta, group, &applied) == 0 && applied_row_put(n->copy, group, &applied) == 0,
            "an APPLIED row fails");
    uint64_t last = n->groups[group].last > applied.index ? n->groups[group].last : applied.index;
    printf("group %" PRIu32 ": replica %" PRIu64 " term %" PRIu64 " vote %" PRIu64 " base %" PRIu64 " applied %" PRIu64
           " stamp %" PRIu64 " wall %" PRIu64 " replicas %" PRIu32 " unapplied %" PRIu64 "\n",
           group, hard.replica, hard.hard.term, hard.hard.vote, hard.base_index, applied.index, applied.stamp_ms,
           applied.wall_ms, (uint32_t)applied.config.count, last - applied.index);
    if (hard.base_index > 1) {
        return false;
    }
    replay(n, group, hard.base_index + 1, applied.index);
    return true;
}

int main(int argc, char **argv) {
    static struct stopped_node n;
    struct store *memory = NULL;
    require(argc == 3, "usage: read_rows DIR FOUNDED");
    require(crypto_init() == 0 && store_open_mem(&memory) == 0 && store_begin(memory, true, &n.copy) == 0, "no memory");
    check_key_file(argv[1]);
    n.log = open_store(argv[1], "log");
    n.meta = open_store(argv[1], "meta");
    n.chunks = open_store(argv[1], "chunks");
    copy_founding_rows(open_store(argv[2], "meta"), n.copy);
    journal_init(&n.journal);
    const struct journal_visitor visitor = {.run = load_run, .entry = load_entry, .ctx = &n};
    require(journal_load(n.log, &n.journal, &visitor) == 0 && journal_write_end(&n.writer) == 0, "the journal fails");
    bool replayed = true;
    for (uint32_t group = 0; group < GROUP_COUNT; group++) {
        replayed = check_group(&n, group) && replayed;
    }
    for (enum txn_table table = 0; table <= TABLE_TXNS; table++) {
        struct txn *stored = table <= TABLE_LOG ? n.log : table == TABLE_CHUNKS ? n.chunks : n.meta;
        print_kinds(stored, table, &n.replayed[table]);
        if (table != TABLE_LOCAL && table != TABLE_CHUNKS && (replayed || table <= TABLE_APPLIED)) {
            printf("table %s: %s\n", table_names[table], same_table(stored, n.copy, table) ? "reproduced" : "DIFFERS");
        }
    }
    printf("history %016" PRIx64 "\n", get_u64(n.history[0].bytes));
    /* Nothing is closed, as in a crash: the directory is a scratch copy. */
    _Exit(fflush(stdout) == 0 ? 0 : 1);
}
