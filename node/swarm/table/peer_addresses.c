/*
 * The peers' addresses on disk. They let a swarm reconnect that was moved while it was stopped.
 *
 *   LOCAL 'a' node (4)  -> the member's newest signed announcement, and the addresses to try
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/swarm/internal.h"

#define ADDRESS_KEY_SIZE 5
#define ADDRESS_ROW_MAX 1024
#define SAVE_RETRY_MS 1000
#define ROWS_SAVED_MAX 64 /* rows in one write; the rest follow in the next */

struct address_row {
    uint32_t format, node;
    struct address_list list;
};

static const struct field row_fields[] = {F_RANGE(struct address_row, format, 1, 1),
                                          F_NONZERO(struct address_row, node),
                                          F_STRUCT(struct address_row, list.announced, peer_address_schema),
                                          F_STRING(struct address_row, list.addrs[0]),
                                          F_STRING(struct address_row, list.addrs[1]),
                                          F_STRING(struct address_row, list.addrs[2]),
                                          F_STRING(struct address_row, list.addrs[3])};
_Static_assert(PEERS_ADDRS == 4, "a row holds all addresses");
static const struct schema row_schema = {SCHEMA(struct address_row, row_fields)};

static void row_key(uint8_t key[ADDRESS_KEY_SIZE], uint32_t node) {
    key[0] = 'a';
    put_u32(key + 1, node);
}

/* ---- loading ----------------------------------------------------------------------------------------------------- */

static void add_row(struct roster *r, const struct address_row *row) {
    if (r->addresses.count == r->addresses.capacity) {
        r->addresses.capacity = r->addresses.capacity ? 2 * r->addresses.capacity : 16;
        r->addresses.rows = realloc(r->addresses.rows, r->addresses.capacity * sizeof(*r->addresses.rows));
        CHECK(r->addresses.rows); /* bounded by MEMBERS_MAX */
    }
    r->addresses.rows[r->addresses.count++] = *row;
}

/* Unreadable rows are skipped, because the addresses are not needed while the member table is correct. */
int peer_addresses_load(struct txn *txn, struct roster *r) {
    uint8_t key[ADDRESS_KEY_SIZE];
    struct slice found = {0}, value;
    row_key(key, 0);
    int rc = txn_seek(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && found.size == sizeof(key) && found.bytes[0] == 'a') {
        struct address_row row = {0};
        memcpy(key, found.bytes, sizeof(key));
        if (rc == 0 && r->addresses.count < MEMBERS_MAX &&
            schema_decode(&row_schema, value.bytes, value.size, &row) == 0) {
            add_row(r, &row);
        }
        rc = txn_next(txn, TABLE_LOCAL, (struct slice){key, sizeof(key)}, &found, &value);
    }
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED) {
        return 0;
    }
    return rc;
}

void peer_addresses_hand_over(struct roster *r) {
    for (size_t i = 0; i < r->addresses.count; i++) {
        peers_set_addresses(r->params.peers, r->addresses.rows[i].node, &r->addresses.rows[i].list);
    }
    free(r->addresses.rows);
    r->addresses.rows = NULL;
    r->addresses.count = r->addresses.capacity = 0;
}

static struct address_row *find_loaded(const struct roster *r, uint32_t node) {
    for (size_t i = 0; i < r->addresses.count; i++) {
        if (r->addresses.rows[i].node == node) {
            return &r->addresses.rows[i];
        }
    }
    return NULL;
}

const struct address_list *peer_addresses_loaded(const struct roster *r, uint32_t node) {
    const struct address_row *row = find_loaded(r, node);
    return row ? &row->list : NULL;
}

void peer_addresses_set(struct roster *r, uint32_t node, const char *addr) {
    if (!find_loaded(r, node)) {
        add_row(r, &(struct address_row){.format = 1, .node = node, .list.announced.node = node});
    }
    (void)address_list_promote(&find_loaded(r, node)->list, addr);
}

/* ---- storing ----------------------------------------------------------------------------------------------------- */

static int put_row(struct txn *txn, const struct address_row *row) {
    uint8_t key[ADDRESS_KEY_SIZE];
    struct buf value;
    buf_init(&value, ADDRESS_ROW_MAX);
    schema_encode(&row_schema, row, &value);
    row_key(key, row->node);
    int rc = local_row_put(txn, (struct slice){key, sizeof(key)}, &value);
    buf_release(&value);
    return rc;
}

int peer_addresses_put(struct txn *txn, const struct roster *r) {
    for (size_t i = 0; i < r->addresses.count; i++) {
        TRY(put_row(txn, &r->addresses.rows[i]));
    }
    return 0;
}

struct addresses_save {
    struct disk_op op;
    struct roster *roster;
    size_t count;
    struct address_row rows[ROWS_SAVED_MAX];
};

static int save_run(struct txn *txn, struct disk_op *op) {
    const struct addresses_save *s = (struct addresses_save *)op;
    for (size_t i = 0; i < s->count; i++) {
        TRY(put_row(txn, &s->rows[i]));
    }
    return 0;
}

static void save_done(struct disk_op *op, int status) {
    struct roster *r = ((struct addresses_save *)op)->roster;
    CHECK(status == 0);
    free(op);
    CHECK(r->addresses.saving);
    r->addresses.saving = false;
    roster_addresses_changed(r); /* more may have changed meanwhile */
}

static void save_fire(struct timer *timer) {
    struct roster *r = CONTAINER(timer, struct roster, addresses.timer);
    struct address_row row = {.format = 1};
    CHECK(!r->addresses.saving);
    struct addresses_save *s = calloc(1, sizeof(*s));
    if (!s) {
        timer_start(r->params.timers, timer, clock_now_ms(r->params.clock) + SAVE_RETRY_MS);
        return;
    }
    if (!peers_take_addresses(r->params.peers, &row.node, &row.list)) {
        free(s);
        return;
    }

    s->op.run = save_run;
    s->op.done = save_done;
    s->roster = r;
    r->addresses.saving = true;
    do {
        s->rows[s->count++] = row;
    } while (s->count < ROWS_SAVED_MAX && peers_take_addresses(r->params.peers, &row.node, &row.list));
    disk_write(r->params.disk, DISK_LOG, &s->op);
}

/*
 * The write starts at once, because a node that stops now and returns at an unknown address has only its disk to find
 * its peers. At most one write is in progress, however often peers announce moves.
 */
void roster_addresses_changed(struct roster *r) {
    if (!r->addresses.saving && r->state != ROSTER_STOPPED) {
        r->addresses.timer.fire = save_fire;
        timer_start(r->params.timers, &r->addresses.timer, clock_now_ms(r->params.clock));
    }
}
