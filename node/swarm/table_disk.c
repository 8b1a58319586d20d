/*
 * The member table on disk, so that a restarted node knows its peers. It is in the journal's store. The state's store
 * has a spare copy, which is read only if the first is corrupt or the journal has lost records.
 */
#include <stdlib.h>
#include <string.h>

#include "node/store/store_report.h"
#include "node/swarm/internal.h"

#define MEMBER_ROW_MAX 1024
#define TABLE_KEY_SIZE 5 /* 'm' and the node number */

static void table_key(uint8_t key[TABLE_KEY_SIZE], uint32_t node) {
    key[0] = 'm';
    put_u32(key + 1, node);
}

static const struct slice EPOCH_KEY = {.bytes = (const uint8_t *)"epoch", .size = 5};

/*
 * Loads the intact rows and counts the corrupt ones in *ret_corrupt. Raises *ret_newest to the latest epoch of a
 * change.
 */
static int load_rows(struct txn *t, struct members *into, uint64_t epoch, uint32_t *ret_corrupt, uint64_t *ret_newest) {
    uint8_t key[TABLE_KEY_SIZE];
    struct slice k, v;
    table_key(key, 0);
    int rc = txn_seek(t, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &k, &v);
    while ((!rc || rc == ERR_DAMAGED) && k.size == sizeof(key) && k.bytes[0] == 'm') {
        struct member row;
        memcpy(key, k.bytes, sizeof(key));
        if (rc) {
            (*ret_corrupt)++;
        } else if (member_row_decode(v.bytes, v.size, &row)) {
            return ERR_CORRUPT;
        } else {
            *ret_newest = row.changed > *ret_newest ? row.changed : *ret_newest;
            row.changed = epoch > 0 ? row.changed : 0;
            rc = members_apply(into, &row, epoch);
            if (rc) {
                return rc == ERR_NOMEM ? rc : ERR_CORRUPT;
            }
        }
        rc = txn_next(t, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &k, &v);
    }
    /* a corrupt row of another kind is left to its own reader */
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
}

/*
 * The intact rows of a corrupt table are enough to dial peers. Such a table is loaded with epoch 0, so that all of it
 * is fetched again. The same applies if the journal has lost records: only changed rows are written, so an outdated row
 * may remain beside the newest epoch.
 */
int table_load(struct txn *t, struct roster *r) {
    struct members *again;
    struct slice v;
    uint32_t corrupt = 0;
    bool lost = !r->table_trusted && disk_report(r->params.disk, DISK_LOG)->last_record > 0;
    int rc = txn_get(t, TABLE_LOCAL, EPOCH_KEY, &v);
    if (!rc && v.size != 8) {
        return ERR_CORRUPT;
    }
    r->table_epoch = rc ? 0 : get_u64(v.bytes);
    if (lost || rc == ERR_DAMAGED) {
        r->table_corrupt = 1;
        return load_rows(t, r->members, 0, &r->table_corrupt, &r->table_epoch);
    }
    if (rc) {
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    rc = load_rows(t, r->members, r->table_epoch, &r->table_corrupt, &r->table_epoch);
    if (rc || r->table_corrupt == 0) {
        return rc;
    }
    rc = members_new(&again);
    if (rc) {
        return rc;
    }
    members_free(r->members);
    r->members = again;
    return load_rows(t, again, 0, &corrupt, &r->table_epoch);
}

/*
 * Completes a corrupt table from the spare copy. A spare that is older than the journal's copy only adds missing rows.
 * Rows that members_apply rejects are skipped. The table keeps epoch 0, so all of it is still fetched again.
 */
int roster_load_spare(struct txn *t, struct roster *r) {
    struct members *spare = NULL;
    uint32_t corrupt = 0;
    uint64_t newest = 0;
    if (r->table_corrupt == 0) {
        return 0;
    }
    int rc = members_new(&spare);
    rc = rc ? rc : load_rows(t, spare, 0, &corrupt, &newest);
    for (size_t i = 0; !rc && i < members_count(spare); i++) {
        const struct member *row = members_at(spare, i);
        if (newest >= r->table_epoch || !members_find(r->members, row->node)) {
            (void)members_apply(r->members, row, 0);
        }
    }
    r->table_epoch = newest > r->table_epoch ? newest : r->table_epoch;
    members_free(spare);
    return rc == ERR_CORRUPT ? 0 : rc;
}

int table_put_rows(struct txn *t, uint64_t epoch, const struct member *rows, size_t count) {
    uint8_t value[8], key[TABLE_KEY_SIZE];
    struct buf b;
    put_u64(value, epoch);
    int rc = txn_put(t, TABLE_LOCAL, EPOCH_KEY, (struct slice){value, sizeof(value)});
    buf_init(&b, MEMBER_ROW_MAX);
    for (size_t i = 0; !rc && i < count; i++) {
        buf_clear(&b);
        member_row_encode(&rows[i], &b);
        table_key(key, rows[i].node);
        rc = b.error ? b.error
                     : txn_put(t, TABLE_LOCAL, (struct slice){key, sizeof(key)}, (struct slice){b.bytes, b.size});
    }
    buf_release(&b);
    return rc;
}

int table_replace(struct txn *t, const struct members *table, const struct member *only, uint64_t epoch) {
    uint8_t key[TABLE_KEY_SIZE];
    int rc = 0;
    for (size_t i = 0; !rc && i < members_count(table); i++) {
        table_key(key, members_at(table, i)->node);
        rc = txn_del(t, TABLE_LOCAL, (struct slice){key, sizeof(key)});
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc ? rc : table_put_rows(t, epoch, only, 1);
}

struct table_save {
    struct disk_op op;
    uint64_t epoch;
    bool replaces; /* delete all existing rows first */
    size_t count;
    struct member rows[];
};

static int delete_rows(struct txn *t) {
    uint8_t key[TABLE_KEY_SIZE];
    struct slice k = {0}, v;
    table_key(key, 0);
    int rc = txn_seek(t, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &k, &v);
    while ((!rc || rc == ERR_DAMAGED) && k.size == sizeof(key) && k.bytes[0] == 'm') {
        memcpy(key, k.bytes, sizeof(key));
        rc = txn_del(t, TABLE_LOCAL, (struct slice){key, sizeof(key)});
        rc = rc ? rc : txn_next(t, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &k, &v);
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
}

static int save_run(struct txn *t, struct disk_op *op) {
    const struct table_save *s = (struct table_save *)op;
    int rc = s->replaces ? delete_rows(t) : 0;
    return rc ? rc : table_put_rows(t, s->epoch, s->rows, s->count);
}

static void save_done(struct disk_op *op, int status) {
    CHECK(status == 0);
    free(op);
}

static void save_to(struct roster *r, enum disk_env env, const struct members *table, uint64_t since) {
    size_t total = members_count(table), count = 0;
    struct table_save *s = calloc(1, sizeof(*s) + total * sizeof(s->rows[0]));
    CHECK(s);
    for (size_t i = 0; i < total; i++) {
        const struct member *row = members_at(table, i);
        if (row->changed > since || since == 0) {
            s->rows[count++] = *row;
        }
    }
    s->op.run = save_run;
    s->op.done = save_done;
    s->epoch = members_epoch(table);
    s->count = count;
    /* A rescue deletes rows only from the journal's copy (table_replace), so a full save clears the spare first. */
    s->replaces = env == DISK_META && since == 0;
    disk_write(r->params.disk, env, &s->op);
}

void table_save(struct roster *r, const struct members *table, uint64_t since) {
    save_to(r, DISK_LOG, table, since);
    save_to(r, DISK_META, table, since);
}

void table_save_spare(struct roster *r) {
    if (members_epoch(r->members) > 0) {
        save_to(r, DISK_META, r->members, 0);
    }
}
