/* read_rows DIR FOUNDED: reads the directory of a stopped node with the code of this tree, and prints a report that
 * tests/compat freezes for each released format.
 *
 * It pins the layouts in both directions. The key file, the journal and the HARD and APPLIED rows are decoded and
 * encoded again, and must give the stored bytes. The journal is applied to the state that `shoal init` left in
 * FOUNDED, which must give the stored rows of every table of the state machine. A digest over the states after every
 * entry covers the rows that exist only for a moment.
 *
 * read_rows DIR: does the same for the LOCAL and CHUNKS rows, which no journal entry writes. It prints the decoded
 * fields, because a round trip alone misses two fields that are swapped in both directions. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/identity.h"
#include "dht/ring.h"
#include "node/chunks/scrub_internal.h"
#include "node/groups/internal.h"
#include "node/groups/storage/journal.h"
#include "node/groups/storage/rows.h"
#include "node/groups/storage/stopped.h"
#include "node/runtime/internal.h"
#include "node/machine/machine.h"
#include "node/machine/rows/rows_internal.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "node/swarm/internal.h"
#include "node/swarm/rescue/lineage_internal.h"
#include "node/swarm/status/unreadable.h"

#define ARC_BITS 2 /* Every fixture has four arcs. */
#define ARCS (1u << ARC_BITS)
#define GROUP_COUNT (ARCS + 1)
#define ENTRIES_MAX 4096
#define KINDS_MAX 64
#define KIND_SIZE 32

static const struct slice UNREADABLE_PREFIX = {.bytes = (const uint8_t *)"unreadable/", .size = 11};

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
    struct txn *log_copy, *copy; /* in memory: what this tree writes to log/, and to meta/ */
    struct group_log groups[GROUP_COUNT];
    struct journal_writer writer;
    struct journal journal;
    uint64_t cut;
    struct digest history[2]; /* of all states so far, and of the latest */
    struct row_kinds replayed[TABLE_COUNT];
};

static void require(bool holds, const char *description) {
    if (!holds) {
        fprintf(stderr, "read_rows: %s\n", description);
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
    require(rc == 0 && store_report_is_clean(&report), "a store does not open whole");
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

static const char *client_row_kind(struct slice key) {
    if (key.size == 8) {
        return "jumps";
    }
    return key.size == 16 ? "client" : "result";
}

/* Names the kind of a row as the table in node/machine/README.md tells them apart. */
static void kind_of(enum txn_table table, struct slice key, struct slice value, char out[KIND_SIZE]) {
    out[0] = '\0';
    if (table == TABLE_LOCAL && slice_starts(key, UNREADABLE_PREFIX)) {
        snprintf(out, KIND_SIZE, " unreadable");
    } else if (table == TABLE_LOCAL) {
        snprintf(out, KIND_SIZE, " %.*s", key.size == 5 && key.bytes[1] == 0 ? 1 : (int)key.size, key.bytes);
    } else if (table == TABLE_ROOT) {
        snprintf(out, KIND_SIZE, " %c (key of %zu)", key.bytes[0], key.size);
    } else if (table == TABLE_SPACES && key.size > DIGEST_SIZE) {
        snprintf(out, KIND_SIZE, " %c", key.bytes[DIGEST_SIZE] ? key.bytes[DIGEST_SIZE] : '0');
    } else if (table == TABLE_SPACES) {
        snprintf(out, KIND_SIZE, " era");
    } else if (table == TABLE_ABORTED) {
        snprintf(out, KIND_SIZE, " (value of %zu)", value.size);
    } else if (table == TABLE_TXNS) {
        snprintf(out, KIND_SIZE, " %c", key.bytes[8]);
    } else if (table == TABLE_CLIENTS) {
        snprintf(out, KIND_SIZE, " %s", client_row_kind(key));
    } else if (table == TABLE_LEASES) {
        snprintf(out, KIND_SIZE, " %s", key.size == DIGEST_SIZE + 8 ? "lease" : "key");
    }
}

static void count_kinds(struct txn *t, enum txn_table table, struct row_kinds *k) {
    struct slice key = {0}, value;
    int rc = txn_seek(t, table, key, &key, &value);
    for (; rc == 0; rc = txn_next(t, table, key, &key, &value)) {
        require(k->known < KINDS_MAX, "too many kinds of rows");
        kind_of(table, key, value, k->names[k->known]);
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
        journal_write_begin(&n->writer, n->log_copy, batch);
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

/* Applies one entry at a time, in order to see each state. */
static void replay(struct stopped_node *n, uint32_t group, uint64_t first, uint64_t last) {
    struct machine_arc arc = {.root = group == GROUPS_ROOT};
    struct groups_row row = {0};
    if (!arc.root) {
        ring_arc_range(group - 1, ARC_BITS, &arc.first, &arc.last);
    }
    for (uint64_t index = first; index <= last; index++) {
        struct raft_entry *e = n->groups[group].entries[index];
        require(e != NULL, "the journal has a gap");
        if (e->kind == RAFT_ENTRY_CONFIG) {
            require(raft_config_decode(e->data, e->size, index, &row.applied.config) == 0, "a configuration fails");
        }
        if (e->kind != RAFT_ENTRY_COMMAND) {
            continue;
        }
        row.applied.index = index - 1;
        row.last = index;
        row.unapplied = &e;
        require(groups_replay(n->copy, &arc, &row) == 0, "an entry cannot be applied");
        note_state(n);

        struct machine_time at;
        (void)stamp_read(e, &at);
        row.applied.stamp_ms = at.stamp_ms;
        row.applied.wall_ms = at.wall_ms;
    }
}

/* Returns whether the journal holds the group's log from its beginning. */
static bool check_group(struct stopped_node *n, uint32_t group) {
    struct hard_row hard;
    struct applied_row applied;
    int rc = hard_row_get(n->log, group, &hard);
    require(rc == ERR_NOT_FOUND || (rc == 0 && hard_row_put(n->log_copy, group, &hard) == 0), "a HARD row fails");
    if (rc == ERR_NOT_FOUND || (rc = applied_row_get(n->meta, group, &applied)) == ERR_NOT_FOUND) {
        printf("group %" PRIu32 ": no state\n", group);
        return false;
    }
    require(rc == 0 && applied_row_put(n->copy, group, &applied) == 0, "an APPLIED row fails");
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

static void check_replicated(struct stopped_node *n, const char *founded) {
    copy_founding_rows(open_store(founded, "meta"), n->copy);
    journal_init(&n->journal);
    const struct journal_visitor visitor = {.run = load_run, .entry = load_entry, .ctx = n};
    require(journal_load(n->log, &n->journal, &visitor) == 0, "the journal cannot be read");
    require(!n->writer.txn || journal_write_end(&n->writer) == 0, "the journal cannot be written");
    bool replayed = true;
    for (uint32_t group = 0; group < GROUP_COUNT; group++) {
        replayed = check_group(n, group) && replayed;
    }
    for (enum txn_table table = 0; table <= TABLE_TXNS; table++) {
        struct txn *stored = table <= TABLE_LOG ? n->log : table == TABLE_CHUNKS ? n->chunks : n->meta;
        struct txn *copy = table <= TABLE_LOG ? n->log_copy : n->copy;
        print_kinds(stored, table, &n->replayed[table]);
        if (table != TABLE_LOCAL && table != TABLE_CHUNKS && (replayed || table <= TABLE_APPLIED)) {
            printf("table %s: %s\n", table_names[table], same_table(stored, copy, table) ? "reproduced" : "DIFFERS");
        }
    }
    struct slice key = {0};
    if (replayed && txn_seek(n->meta, TABLE_FS_IN_HARD, key, &key, NULL) == 0) {
        printf("file systems: %s\n", same_table(n->meta, n->copy, TABLE_FS_IN_HARD) ? "reproduced" : "DIFFERS");
    }
    printf("history %016" PRIx64 "\n", get_u64(n->history[0].bytes));
}

static struct txn *open_memory(void) {
    struct store *store = NULL;
    struct txn *t = NULL;
    require(store_open_mem(&store) == 0 && store_begin(store, true, &t) == 0, "no memory");
    return t;
}

static bool has_local(struct txn *t, const char *key) {
    return txn_get(t, TABLE_LOCAL, (struct slice){(const uint8_t *)key, strlen(key)}, NULL) == 0;
}

static void copy_identity_rows(struct txn *t, struct txn *copy) {
    struct part_row part;
    struct swarm_row swarm;
    struct upgrade_row upgrade;
    struct rescue_row rescue;
    struct repair_row repair;
    require(part_row_get(t, &part) == 0 && part.found && part_row_put(copy, &part) == 0, "the part row fails");
    printf("part: id %016" PRIx64 " generation %" PRIu64 " turn %" PRIu64 "\n", get_u64(part.id), part.generation,
           part.turn);
    if (has_local(t, "swarm")) {
        require(swarm_row_get(t, &swarm) == 0 && swarm_row_put(copy, &swarm) == 0, "the swarm row fails");
        printf("swarm: id %016" PRIx64 " protocol %" PRIu32 " bits %" PRIu32 " replicas %" PRIu32 " self %" PRIu32 "\n",
               get_u64(swarm.settings.swarm), swarm.settings.protocol, swarm.settings.bits, swarm.settings.replicas,
               swarm.self);
    }
    if (has_local(t, "upgrade")) {
        require(upgrade_row_get(t, &upgrade) == 0 && upgrade_row_put(copy, &upgrade) == 0, "the upgrade row fails");
        printf("upgrade: active %" PRIu32 " serial %" PRIu64 " held %d\n", upgrade.active, upgrade.hold_serial,
               upgrade.held);
    }
    if (has_local(t, "rescue")) {
        require(rescue_row_get(t, &rescue) == 0 && rescue_row_put(copy, &rescue) == 0, "the rescue row fails");
        printf("rescue: swarm %016" PRIx64 " others %" PRIu32 " arcs %" PRIu32 " next %" PRIu32 "\n",
               get_u64(rescue.swarm), rescue.others, rescue.arcs, rescue.next_node);
    }
    if (has_local(t, "repair")) {
        require(repair_row_get(t, &repair) == 0 && repair_row_put(copy, repair) == 0, "the repair row fails");
        printf("repair: phase %d tables %" PRIu32 "\n", (int)repair.phase, repair.tables);
    }
}

static void copy_incarnation_rows(struct txn *t, struct txn *copy) {
    struct incarnation incarnation;
    uint8_t home[DISK_FINGERPRINT_SIZE];
    uint64_t votes = 0;
    if (has_local(t, "life")) {
        require(incarnation_get(t, &incarnation) == 0 && incarnation_put(copy, &incarnation) == 0,
                "the life row fails");
        printf("life: number %" PRIu64 " nonce %" PRIu64 "\n", incarnation.number, incarnation.nonce);
    }
    if (has_local(t, "home")) {
        require(home_get(t, home, NULL) == 0 && home_put(copy, home) == 0, "the home row fails");
        printf("home: %016" PRIx64 "\n", get_u64(home));
    }
    if (has_local(t, "promises")) {
        require(record_number_get(t, &votes) == 0 && record_number_put(copy, votes) == 0, "the promises row fails");
        printf("promises: %" PRIu64 "\n", votes);
    }
    struct slice key = {0}, value;
    for (int rc = txn_seek(t, TABLE_LOCAL, key, &key, &value); rc == 0;
         rc = txn_next(t, TABLE_LOCAL, key, &key, &value)) {
        struct incarnation_row row;
        if (key.size > 1 && key.bytes[0] == 'l' && key.bytes[1] == 0) {
            require(incarnation_row_decode(key, value, &row) == 0 && incarnation_row_put(copy, &row) == 0,
                    "an l row fails");
            printf("l %" PRIu32 ": number %" PRIu64 " nonce %" PRIu64 " record %" PRIu64 "\n", row.node,
                   row.mark.life.number, row.mark.life.nonce, row.mark.record);
        }
    }
}

/* The records are stored as they were signed, so the signatures of members pin their layout. */
static void copy_endorsement_rows(struct txn *t, struct txn *copy, struct roster *r) {
    struct slice key = {(const uint8_t *)"v", 1}, value;
    for (int rc = txn_seek(t, TABLE_LOCAL, key, &key, &value); rc == 0 && key.size == 5 && key.bytes[0] == 'v';
         rc = txn_next(t, TABLE_LOCAL, key, &key, &value)) {
        require(swarm_row_get(t, &r->swarm) == 0 && value.size % PROOF_SIGNATURE_SIZE == 0, "a v row fails");
        for (const uint8_t *record = value.bytes; record < value.bytes + value.size; record += PROOF_SIGNATURE_SIZE) {
            const struct member *subject = members_find(r->members, record_subject(record));
            const struct member *signer = members_find(r->members, record_signer(record));
            require(signer && (!subject || endorsement_valid(r, record, signer->id, subject->id)),
                    "an endorsement is invalid");
            printf("v %" PRIu32 ": subject %" PRIu32 " signer %" PRIu32 "\n", get_u32(key.bytes + 1),
                   record_subject(record), record_signer(record));
        }
        require(txn_put(copy, TABLE_LOCAL, key, value) == 0, "a v row cannot be written");
    }
}

static void copy_member_rows(struct txn *t, struct txn *copy) {
    static struct roster r;
    r = (struct roster){.table_trusted = true};
    require(members_new(&r.members) == 0 && table_load(t, &r) == 0, "the m rows cannot be read");
    require(peer_addresses_load(t, &r) == 0 && peer_addresses_put(copy, &r) == 0, "the a rows fail");
    for (size_t i = 0; i < members_count(r.members); i++) {
        const struct member *m = members_at(r.members, i);
        const struct address_list *w = peer_addresses_loaded(&r, m->node);
        require(table_put_rows(copy, r.table_epoch, m, 1) == 0, "an m row cannot be written");
        printf("m %" PRIu32 ": id %016" PRIx64 " state %d capacity %" PRIu64 " allowed %" PRIu64 " changed %" PRIu64
               " of %" PRIu64 " addr %s zone %s name '%s'\n",
               m->node, get_u64(m->id), (int)m->state, m->capacity, m->allowed, m->changed, r.table_epoch, m->addr,
               m->zone, m->name);
        if (m->rescue.begun > 0) {
            printf("m %" PRIu32 ": rescue begun %" PRIu32 " ended %" PRIu32 " epoch %" PRIu64 "\n", m->node,
                   m->rescue.begun, m->rescue.ended, m->rescue.epoch);
        }
        if (m->seed != 0) {
            printf("m %" PRIu32 ": seed %016" PRIx64 "\n", m->node, m->seed);
        }
        if (w) {
            printf("a %" PRIu32 ": life %" PRIu64 " count %" PRIu64 " signed '%s' first '%s'\n", m->node,
                   w->announced.life, w->announced.count, w->announced.addr, w->addrs[0]);
        }
    }
    copy_endorsement_rows(t, copy, &r);
    members_free(r.members);
    free(r.addresses.rows);
}

static void copy_scrub_row(struct txn *t, struct txn *copy) {
    const struct slice key = {(const uint8_t *)"scrub", 5};
    struct slice value;
    struct scrub_row row;
    struct buf b;
    if (txn_get(t, TABLE_LOCAL, key, &value) != 0) {
        return;
    }
    require(scrub_row_decode(value, &row) == 0, "the scrub row cannot be decoded");
    buf_init(&b, 1024);
    scrub_row_encode(&row, &b);
    require(txn_put(copy, TABLE_LOCAL, key, (struct slice){b.bytes, b.size}) == 0, "the scrub row cannot be written");
    buf_release(&b);
    printf("scrub: began %" PRIu64 " ended %" PRIu64 " rate %" PRIu64 " running %d asked %d stage %s rows %" PRIu64
           " chunks %" PRIu64 " found %" PRIu64 " last rows %" PRIu64 " last chunks %" PRIu64 "\n",
           row.last_began_ms, row.info.ended_ms, row.info.rate, row.info.running, row.requested,
           row.place.stage < SCRUB_STAGES ? scrub_table_name(row.place.stage) : "end", row.info.rows, row.info.chunks,
           row.info.found, row.info.last_rows, row.info.last_chunks);
}

static void copy_lineage_row(struct txn *t, struct txn *copy) {
    struct lineage lineage;
    require(lineage_get(t, &lineage) == 0 && lineage_put(copy, &lineage) == 0, "the ancestors row fails");
    for (const struct incarnation_mark *end = lineage.ends; end < lineage.ends + lineage.count; end++) {
        printf("ancestor: number %" PRIu64 " nonce %" PRIu64 " record %" PRIu64 "\n", end->life.number, end->life.nonce,
               end->record);
    }
}

/* The node's decoder is private, so this pins the encoder, and a test of the running node pins the decoder. */
static void copy_unreadable_rows(struct txn *t, struct txn *copy) {
    struct slice key = UNREADABLE_PREFIX, value;
    while (txn_next(t, TABLE_LOCAL, key, &key, &value) == 0 && slice_starts(key, UNREADABLE_PREFIX)) {
        const char *text = (const char *)value.bytes;
        const size_t text_size = strnlen(text, value.size);
        struct name name;
        struct version version;
        struct digest chunk = {0};
        require(key.size == UNREADABLE_PREFIX.size + VERSION_SIZE && name_parse(text, text_size, &name) == 0,
                "an unreadable row cannot be decoded");
        memcpy(version.bytes, key.bytes + UNREADABLE_PREFIX.size, VERSION_SIZE);
        if (value.size == text_size + 1 + DIGEST_SIZE) {
            memcpy(chunk.bytes, value.bytes + text_size + 1, DIGEST_SIZE);
        }
        require(unreadable_put(copy, &name, &version, &chunk) == 0, "an unreadable row cannot be written");
        printf("unreadable %.*s: version %016" PRIx64 " chunk %016" PRIx64 "\n", (int)text_size, text,
               get_u64(version.bytes), get_u64(chunk.bytes));
    }
}

/* For a row whose codec is private. A test of the running node pins its meaning. */
static void copy_opaque_row(struct txn *t, struct txn *copy, const char *name) {
    const struct slice key = {(const uint8_t *)name, strlen(name)};
    struct slice value;
    if (txn_get(t, TABLE_LOCAL, key, &value) == 0) {
        require(txn_put(copy, TABLE_LOCAL, key, value) == 0, "a row cannot be written");
        printf("%s: size %zu\n", name, value.size);
    }
}

static void check_local(struct txn *t, const char *store) {
    struct txn *copy = open_memory();
    copy_identity_rows(t, copy);
    copy_incarnation_rows(t, copy);
    if (has_local(t, "epoch")) {
        copy_member_rows(t, copy);
    }
    if (has_local(t, "ancestors")) {
        copy_lineage_row(t, copy);
    }
    copy_scrub_row(t, copy);
    copy_unreadable_rows(t, copy);
    copy_opaque_row(t, copy, "bandwidth");
    copy_opaque_row(t, copy, "priority");
    copy_opaque_row(t, copy, "journal loss");
    copy_opaque_row(t, copy, "fork");
    copy_opaque_row(t, copy, "known spans");
    copy_opaque_row(t, copy, "other history");
    printf("table local of %s: %s\n", store, same_table(t, copy, TABLE_LOCAL) ? "reproduced" : "DIFFERS");
}

static void check_whole_chunk(const struct digest *name, uint8_t *stored, size_t size) {
    uint32_t flags = 0;
    uint64_t plain_size = 0;
    struct digest computed;
    require(chunk_header_decode(stored, size, &flags, &plain_size) == 0, "a chunk header cannot be decoded");
    chunk_header_encode(stored, flags, plain_size);
    digest_of(stored, size, &computed);
    require(memcmp(&computed, name, sizeof(computed)) == 0, "a chunk does not match its digest");
}

static void check_chunks(struct txn *t) {
    static uint8_t stored[CHUNK_STORED_MAX];
    struct txn *copy = open_memory();
    struct digest name, previous;
    size_t count = 0, size = 0;
    int rc = chunk_next(t, NULL, &name);
    for (; rc == 0; rc = chunk_next(t, &previous, &name)) {
        enum chunk_form form;
        require(chunk_read(t, &name, stored, sizeof(stored), &form, &size) == 0, "a chunk cannot be read");
        if (form == CHUNK_WHOLE) {
            check_whole_chunk(&name, stored, size);
        }
        require(chunk_add(copy, &name, form, stored, size) == 0, "a chunk cannot be written");
        previous = name;
        count++;
    }
    require(rc == ERR_NOT_FOUND, "the chunks cannot be listed");
    printf("table chunks (%zu): %s\n", count, same_table(t, copy, TABLE_CHUNKS) ? "reproduced" : "DIFFERS");
}

int main(int argc, char **argv) {
    static struct stopped_node n;
    require(argc == 2 || argc == 3, "usage: read_rows DIR [FOUNDED]");
    require(crypto_init() == 0, "libsodium cannot be initialized");
    check_key_file(argv[1]);
    n.log_copy = open_memory();
    n.copy = open_memory();
    n.log = open_store(argv[1], "log");
    n.meta = open_store(argv[1], "meta");
    n.chunks = open_store(argv[1], "chunks");
    if (argc == 3) {
        check_replicated(&n, argv[2]);
    } else {
        check_local(n.log, "log");
        check_local(n.meta, "meta");
        check_local(n.chunks, "chunks");
        check_chunks(n.chunks);
    }
    /* Nothing is closed, as in a crash: the directory is a scratch copy. */
    _Exit(fflush(stdout) == 0 ? 0 : 1);
}
