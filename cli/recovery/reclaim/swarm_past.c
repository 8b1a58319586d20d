/* Reads the swarm's losses and receipts; see swarm_past.h. A further loss may take a reclaimed item again, so the key
 * of a receipt begins with the era and the time of the last loss, and proves no removal once either changes. */
#include "cli/recovery/reclaim/swarm_past.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/backup/restore/era.h"
#include "cli/backup/restore/load.h"
#include "cli/bucket/losses.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define RECEIPT_SPACE LOAD_SPACE "-reclaimed"

_Static_assert(SHOAL_VALUE_MAX % RECEIPT_SIZE == 0, "a value holds whole receipts");

static size_t receipt_prefix(const struct swarm_past *past, uint32_t era, char out[SHOAL_KEY_MAX + 1]) {
    uint64_t last_ms = 0;
    for (size_t i = 0; i < past->evidence.loss_count; i++) {
        last_ms = MAX(last_ms, past->evidence.losses[i].time_ms);
    }
    return (size_t)snprintf(out, SHOAL_KEY_MAX + 1, "%" PRIu32 "/%" PRIu64 "/", era, last_ms);
}

static int read_receipts(struct shoal *shoal, struct swarm_past *past) {
    char prefix[SHOAL_KEY_MAX + 1];
    const struct shoal_key *row;
    struct digest receipt;
    int status;
    const size_t prefix_size = receipt_prefix(past, past->evidence.swarm_era, prefix);
    struct shoal_op *op = shoal_kv_list(shoal, RECEIPT_SPACE, "", NULL);
    while ((status = shoal_key_next(op, &row)) == 0) {
        for (size_t at = 0; at + RECEIPT_SIZE <= row->value_size; at += RECEIPT_SIZE) {
            digest_of(row->value + at, RECEIPT_SIZE, &receipt);
            *digest_map_at(&past->receipts, &receipt) |=
                strncmp(row->key, prefix, prefix_size) == 0 ? RECEIPT_VALID : RECEIPT_OUTDATED;
        }
    }
    return cli_end_lookup(op, status);
}

enum fate swarm_past_limit(const struct swarm_past *past, const struct digest *item) {
    struct digest receipt;
    digest_of(item->bytes, RECEIPT_SIZE, &receipt);
    const uint64_t found = digest_map_get(&past->receipts, &receipt);
    if (found & RECEIPT_VALID) {
        return FATE_REMOVED;
    }
    return found ? FATE_UNCLEAR : FATE_LOST;
}

static int write_receipts(const struct swarm_past *past, struct shoal *shoal, const struct buf *receipts) {
    char key[SHOAL_KEY_MAX + 1];
    struct digest tag;
    uint32_t era;
    TRY(era_read(shoal, &era, &tag));
    const size_t prefix_size = receipt_prefix(past, era, key);
    for (size_t at = 0; at < receipts->size; at += SHOAL_VALUE_MAX) {
        const size_t size = MIN(receipts->size - at, SHOAL_VALUE_MAX);
        digest_of(receipts->bytes + at, size, &tag);
        hex_encode(tag.bytes, RECEIPT_SIZE, key + prefix_size);
        TRY(cli_finish(shoal_kv_put(shoal, RECEIPT_SPACE, key, receipts->bytes + at, size, NULL)));
    }
    return CLI_DONE;
}

void swarm_past_add_receipts(const struct swarm_past *past, struct shoal *shoal, const struct buf *receipts) {
    if (write_receipts(past, shoal, receipts) != CLI_DONE) {
        cli_warning("the space " RECEIPT_SPACE " lacks some of the added files; if you remove one, a later "
                    "reclaim offers it again");
    }
}

/* ---- losses ---- */

static void note_loss(void *ctx, const struct shoal_loss *row) {
    struct swarm_past *past = ctx;
    struct digest name;
    if (row->kind == SHOAL_LOSS_FILE) {
        digest_of(row->name, strlen(row->name), &name);
        *digest_map_at(&past->lost_names, &name) = 1;
    }
    if (row->kind != SHOAL_LOSS_PENDING && row->kind != SHOAL_LOSS_ACCEPTED) {
        return;
    }
    struct fate_loss loss = {.first = row->first,
                             .last = row->last,
                             .time_ms = row->time_ms,
                             .is_whole = row->is_whole,
                             .kept_ms = row->kept_ms};
    fate_loss_set_cause(&loss, (enum loss_cause)row->cause);
    buf_append(&past->losses, &loss, sizeof(loss));
    CHECK(!past->losses.error);
    past->has_open_loss |= row->kind == SHOAL_LOSS_PENDING;
}

bool swarm_past_names(const struct swarm_past *past, const char *name) {
    struct digest digest;
    digest_of(name, strlen(name), &digest);
    return digest_map_get(&past->lost_names, &digest) != 0;
}

static int read_status(struct shoal *shoal, struct swarm_past *past) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const int rc = cli_report(op, shoal_status_result(op, &swarm));
    past->evidence.is_replicated = rc == CLI_DONE && swarm->replicas > 1 && swarm->node_count > 1;
    shoal_op_free(op);
    return rc;
}

int swarm_past_read(struct shoal *shoal, struct swarm_past *out) {
    *out = (struct swarm_past){0};
    buf_init(&out->losses, SIZE_MAX);
    TRY(read_status(shoal, out));
    TRY(era_read(shoal, &out->evidence.swarm_era, &out->id));
    TRY(losses_each(shoal, NULL, SHOAL_LOSS_FILE, note_loss, out));
    out->evidence.losses = (const void *)out->losses.bytes;
    out->evidence.loss_count = out->losses.size / sizeof(struct fate_loss);
    return read_receipts(shoal, out);
}

void swarm_past_release(struct swarm_past *past) {
    buf_release(&past->losses);
    digest_map_clear(&past->lost_names);
    digest_map_clear(&past->receipts);
}
