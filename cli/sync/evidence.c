/* See evidence.h. */
#include "cli/sync/evidence.h"

#include <string.h>

#include "cli/bucket/losses.h"
#include "cli/tree/copy/folder.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

bool evidence_is_other_swarm(const struct evidence *e, const struct sync_base *base, enum base_kind kind) {
    struct shoal_digest known;
    return base_get(base, kind, 0, &known, sizeof(known)) && memcmp(&known, &e->swarm, sizeof(known)) != 0;
}

int evidence_use_bookmark(struct evidence *e, struct shoal *shoal, int action) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    bool is_rolled_back = false;
    TRY(losses_bookmark(shoal, folder_bucket(e->folder, bucket), action, &e->bookmark, &is_rolled_back));
    e->is_rolled_back |= is_rolled_back;
    return CLI_DONE;
}

int evidence_advance_cursor(struct evidence *e, struct shoal *shoal) {
    struct shoal_changed_page last = {.cursor = e->cursor, .more = true};
    while (last.more) {
        const struct shoal_changed_page *page;
        struct shoal_op *op = shoal_changed_since(shoal, e->folder, &last.cursor);
        const int exit_code = cli_report(op, shoal_changed_result(op, &page));
        if (exit_code == CLI_DONE) {
            last = *page;
        }
        shoal_op_free(op);
        TRY(exit_code);
        e->is_replaced |= last.is_replaced;
    }
    e->cursor = last.cursor;
    return CLI_DONE;
}

int evidence_read_stamp(const struct evidence *e, struct shoal *shoal, uint64_t *ret_stamp) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    return losses_stamp(shoal, folder_bucket(e->folder, bucket), ret_stamp);
}

static void note_event_time(void *ctx, const struct shoal_loss *event) {
    uint64_t *latest_ms = ctx;
    *latest_ms = event->repeats > 0 ? UINT64_MAX : MAX(*latest_ms, event->time_ms);
}

uint64_t evidence_last_loss_ms(const struct evidence *e, struct shoal *shoal) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    uint64_t latest_ms = 0;
    if (losses_each(shoal, folder_bucket(e->folder, bucket), SHOAL_LOSS_PENDING, note_event_time, &latest_ms) != 0) {
        return UINT64_MAX;
    }
    return latest_ms;
}

struct event_reading {
    const struct loss_ids *known;
    struct loss_ids ids;
    size_t count;
    bool has_new;
};

static bool has_id(const struct loss_ids *ids, const uint8_t *id) {
    for (size_t i = 0; i < EVIDENCE_EVENTS_MAX; i++) {
        if (memcmp(ids->all[i], id, sizeof(ids->all[i])) == 0) {
            return true;
        }
    }
    return false;
}

static void note_event(void *ctx, const struct shoal_loss *event) {
    struct event_reading *r = ctx;
    uint8_t id[sizeof(uint64_t)];
    put_u64(id, losses_event_id(event));
    r->has_new |= !has_id(r->known, id);
    if (!has_id(&r->ids, id) && r->count < EVIDENCE_EVENTS_MAX) {
        memcpy(r->ids.all[r->count++], id, sizeof(id));
    }
}

/* A machine may sleep until a loss has been accepted. An event moves from the first list to the second, so this order
 * misses none. */
int evidence_compare_losses(struct evidence *e, struct shoal *shoal, struct loss_ids *known) {
    struct event_reading reading = {.known = known};
    char bucket[SHOAL_BUCKET_MAX + 1];
    TRY(losses_each(shoal, folder_bucket(e->folder, bucket), SHOAL_LOSS_PENDING, note_event, &reading));
    TRY(losses_each_accepted(shoal, bucket, note_event, &reading));
    e->has_new_loss |= reading.has_new;
    *known = reading.ids;
    return CLI_DONE;
}
