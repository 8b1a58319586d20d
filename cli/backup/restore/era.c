/* A restore cannot ask the old swarm for its last era, because that swarm may be lost. A rescue begins an era a little
 * above all eras and member numbers of its swarm (node/swarm/rescue/abandon.c). So a restore leaves a gap above the
 * highest of these that it knows. No clock takes part. */
#include "cli/backup/restore/era.h"

#include <errno.h>
#include <string.h>

#include "cli/term/connect.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define EXACT_ERAS 8192   /* Revisions of later eras exceed 2^53, so programs that read JSON may round them. */
#define GAP_SHARE 32      /* A gap takes this fraction of the exact eras that are left, at first 256. */
#define RESERVE_FROM 8000 /* Neither member numbers nor repeated restores use up the exact eras from here on. */

static uint32_t leave_gap(uint64_t era) {
    const uint64_t left = EXACT_ERAS - MIN(era, EXACT_ERAS);
    return (uint32_t)(era + MAX(left / GAP_SHARE, 1));
}

static uint32_t leave_gap_below_reserve(uint64_t number) {
    return leave_gap(MIN(number, RESERVE_FROM));
}

int era_read(struct shoal *shoal, uint32_t *ret_era, struct digest *ret_swarm) {
    struct shoal_digest swarm = {0};
    struct shoal_op *op = shoal_era(shoal, 0);
    const int rc = cli_report(op, shoal_era_result(op, ret_era, &swarm));
    shoal_op_free(op);
    memcpy(ret_swarm->bytes, swarm.bytes, sizeof(swarm.bytes));
    return rc;
}

int era_save(struct shoal *shoal, struct saved_snapshot *snapshot, struct digest *ret_swarm) {
    const struct shoal_swarm *swarm;
    uint32_t era = 0;
    TRY(era_read(shoal, &era, ret_swarm));
    snapshot->era = era;

    struct shoal_op *op = shoal_status_get(shoal, false);
    const int rc = cli_report(op, shoal_status_result(op, &swarm));
    for (size_t i = 0; rc == CLI_DONE && i < swarm->node_count; i++) {
        snapshot->last_node = MAX(snapshot->last_node, swarm->nodes[i]->number);
    }
    shoal_op_free(op);
    return rc;
}

uint32_t era_after(const struct saved_snapshot *snapshot) {
    return MAX(leave_gap(snapshot->era), leave_gap_below_reserve(snapshot->last_node));
}

/* Returns an era of at least `least`, which it has noted in the directory. A restore must also work from a read-only
 * disk, so a failure is only a warning. */
static uint32_t reserve_era(const struct archive *archive, const struct saved_snapshot *snapshot, uint32_t least) {
    uint64_t restored = 0;
    const bool is_read = archive_read_restored(archive, &restored);
    const uint32_t era = MAX(least, leave_gap_below_reserve(restored));
    if (!archive_write_restored(archive, era)) {
        cli_warning("cannot write %s/" ARCHIVE_RESTORED ": %s; another restore from it would repeat the fencing "
                    "tokens of this swarm, so take a new backup soon",
                    archive->path, strerror(errno));
    } else if (!is_read || era <= MAX(restored, snapshot->last_node)) {
        cli_warning("this swarm may repeat the fencing tokens of an earlier one; reset the highest token in other "
                    "systems that check them");
    }
    return era;
}

int era_begin(struct shoal *shoal, const struct archive *archive, const struct saved_snapshot *snapshot,
              bool is_resumed, uint32_t *ret_era) {
    const uint32_t least = era_after(snapshot);
    struct digest swarm;
    uint32_t era = 0;
    TRY(era_read(shoal, &era, &swarm));
    if (!is_resumed || era < least) {
        era = reserve_era(archive, snapshot, MAX(era, least));
    }
    *ret_era = era;
    return cli_finish(shoal_era(shoal, era)); /* An interrupted restore may have raised only some arcs. */
}
