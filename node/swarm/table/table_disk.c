/*
 * The member table on disk, so that a restarted node knows its peers. It is in the journal's store. The state's store
 * has a spare copy, which is read only if the first is corrupt or the journal has lost records.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/repair/store_report.h"
#include "node/swarm/internal.h"
#include "node/swarm/table/stored.h"

#define MEMBER_ROW_MAX 1024
#define TABLE_KEY_SIZE 5 /* 'm' and the node number */

static void table_key(uint8_t key[TABLE_KEY_SIZE], uint32_t node) {
    key[0] = 'm';
    put_u32(key + 1, node);
}

static const struct slice EPOCH_KEY = {.bytes = (const uint8_t *)"epoch", .size = 5};

/* Whether a seek or a step has reached a member's row, which may be corrupt. */
static bool at_member_row(int rc, const struct slice *key) {
    return (rc == 0 || rc == ERR_DAMAGED) && key->size == TABLE_KEY_SIZE && key->bytes[0] == 'm';
}

static int load_row(struct slice value, struct members *into, uint64_t epoch, uint64_t *ret_newest) {
    struct member row;
    if (member_row_decode(value.bytes, value.size, &row) != 0) {
        return ERR_CORRUPT;
    }
    *ret_newest = MAX(row.changed, *ret_newest);
    if (epoch == 0) {
        row.changed = 0;
    }
    int rc = members_apply(into, &row, epoch);
    if (rc != 0 && rc != ERR_NOMEM) {
        return ERR_CORRUPT;
    }
    return rc;
}

/*
 * Loads the intact rows and counts the corrupt ones in *ret_corrupt. Raises *ret_newest to the latest epoch of a
 * change.
 */
static int load_rows(struct txn *txn, struct members *into, uint64_t epoch, uint32_t *ret_corrupt,
                     uint64_t *ret_newest) {
    uint8_t key[TABLE_KEY_SIZE];
    struct slice found, value;
    table_key(key, 0);
    int rc = txn_seek(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
    while (at_member_row(rc, &found)) {
        memcpy(key, found.bytes, sizeof(key));
        if (rc != 0) {
            (*ret_corrupt)++;
        } else {
            TRY(load_row(value, into, epoch, ret_newest));
        }
        rc = txn_next(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
    }
    /* a corrupt row of another kind is left to its own reader */
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    return rc;
}

/*
 * The intact rows of a corrupt table are enough to dial peers. Such a table is loaded with epoch 0, so that all of it
 * is fetched again. The same applies if the journal has lost records: only changed rows are written, so an outdated row
 * may remain beside the newest epoch.
 */
int table_load(struct txn *txn, struct roster *r) {
    struct members *again;
    struct slice value;
    uint32_t corrupt = 0;
    bool lost = !r->table_trusted && disk_report(r->params.disk, DISK_LOG)->last_record > 0;
    int rc = txn_get(txn, TABLE_LOCAL, EPOCH_KEY, &value);
    if (rc == 0 && value.size != sizeof(uint64_t)) {
        return ERR_CORRUPT;
    }
    if (rc != 0) {
        r->table_epoch = 0;
    } else {
        r->table_epoch = get_u64(value.bytes);
    }

    if (lost || rc == ERR_DAMAGED) {
        r->table_corrupt = 1;
        return load_rows(txn, r->members, 0, &r->table_corrupt, &r->table_epoch);
    }
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    TRY(load_rows(txn, r->members, r->table_epoch, &r->table_corrupt, &r->table_epoch));
    if (r->table_corrupt == 0) {
        return 0;
    }

    /* Some rows were corrupt, so load the others again with epoch 0. */
    TRY(members_new(&again));
    members_free(r->members);
    r->members = again;
    return load_rows(txn, again, 0, &corrupt, &r->table_epoch);
}

/*
 * Completes a corrupt table from the spare copy. A spare that is older than the journal's copy only adds missing rows.
 * Rows that members_apply rejects are skipped. The table keeps epoch 0, so all of it is still fetched again.
 */
int roster_load_spare(struct txn *txn, struct roster *r) {
    struct members *spare = NULL;
    uint32_t corrupt = 0;
    uint64_t newest = 0;
    if (r->table_corrupt == 0) {
        return 0;
    }

    TRY(members_new(&spare));
    int rc = load_rows(txn, spare, 0, &corrupt, &newest);
    if (rc != 0) {
        goto done;
    }
    for (size_t i = 0; i < members_count(spare); i++) {
        const struct member *row = members_at(spare, i);
        if (newest >= r->table_epoch || !members_find(r->members, row->node)) {
            (void)members_apply(r->members, row, 0);
        }
    }
done:
    r->table_epoch = MAX(newest, r->table_epoch);
    members_free(spare);
    if (rc == ERR_CORRUPT) {
        return 0;
    }
    return rc;
}

int table_put_rows(struct txn *txn, uint64_t epoch, const struct member *rows, size_t count) {
    uint8_t value[8], key[TABLE_KEY_SIZE];
    struct buf encoded;
    put_u64(value, epoch);
    TRY(txn_put(txn, TABLE_LOCAL, EPOCH_KEY, (struct slice){value, sizeof(value)}));

    int rc = 0;
    buf_init(&encoded, MEMBER_ROW_MAX);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&encoded);
        member_row_encode(&rows[i], &encoded);
        table_key(key, rows[i].node);
        rc = local_row_put(txn, (struct slice){key, sizeof(key)}, &encoded);
        if (rc != 0) {
            break;
        }
    }
    buf_release(&encoded);
    return rc;
}

int table_replace(struct txn *txn, const struct members *table, const struct member *only, uint64_t epoch) {
    uint8_t key[TABLE_KEY_SIZE];
    for (size_t i = 0; i < members_count(table); i++) {
        table_key(key, members_at(table, i)->node);
        int rc = txn_del(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)});
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return table_put_rows(txn, epoch, only, 1);
}

struct table_save {
    struct disk_op op;
    uint64_t epoch;
    bool replaces; /* delete all existing rows first */
    size_t count;
    struct member rows[];
};

static int delete_rows(struct txn *txn) {
    uint8_t key[TABLE_KEY_SIZE];
    struct slice found = {0}, value;
    table_key(key, 0);
    int rc = txn_seek(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
    while (at_member_row(rc, &found)) {
        memcpy(key, found.bytes, sizeof(key));
        rc = txn_del(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)});
        if (rc == 0) {
            rc = txn_next(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
        }
    }
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    return rc;
}

static int save_run(struct txn *txn, struct disk_op *op) {
    const struct table_save *s = (struct table_save *)op;
    if (s->replaces) {
        TRY(delete_rows(txn));
    }
    return table_put_rows(txn, s->epoch, s->rows, s->count);
}

void stored_write_free(struct disk_op *op, int status) {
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
    s->op.done = stored_write_free;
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
