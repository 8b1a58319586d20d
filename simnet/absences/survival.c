/* Works out which losses the files and the quorums would survive. A file needs its name in an intact state, and a copy
 * or enough shards of its chunk. It needs no quorum, because a rescue can do without one. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/groups/storage/rows.h"
#include "node/store/store.h"
#include "simnet/absences/internal.h"
#include "simnet/judges/quorum.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"

/* ---- the disks --------------------------------------------------------------------------------------------------- */

static struct store *store_of(struct absence_run *run, uint32_t disk, enum disk_env env) {
    return sim_host_store(sim_host(run->stage.swarm.sim, disk), env);
}

static bool has_intact_state(struct txn *txn, uint32_t group) {
    struct applied_row applied;
    return applied_row_get(txn, group, &applied) == 0 && applied.index > 0 && applied.missing == RAFT_INTACT;
}

static void note_name(struct absence_run *run, uint32_t disk, struct txn *txn, const struct name_row *row) {
    for (uint32_t i = 0; i < run->file_count; i++) {
        const char *key = strchr(run->files[i].name, '/') + 1;
        if (strlen(key) == row->key_size && memcmp(key, row->key, row->key_size) == 0) {
            run->contents[disk].files[i].has_name = has_intact_state(txn, run->files[i].group);
        }
    }
}

static void read_names(struct absence_run *run, uint32_t disk) {
    struct chunk_ref *chunks = malloc(COMMAND_CHUNKS_MAX * sizeof(*chunks));
    struct slice key, value;
    struct txn *txn;
    CHECK(chunks && store_begin(store_of(run, disk, DISK_META), false, &txn) == 0);
    int rc = txn_seek(txn, TABLE_NAMES, (struct slice){0}, &key, &value);
    while (rc == 0) {
        struct name_row row;
        uint8_t last[TXN_KEY_MAX];
        memcpy(last, key.bytes, key.size);
        if (name_row_decode(value.bytes, value.size, chunks, &row) == 0) {
            note_name(run, disk, txn, &row);
        }
        rc = txn_next(txn, TABLE_NAMES, (struct slice){last, key.size}, &key, &value);
    }
    store_abort(txn);
    free(chunks);
}

static void read_chunks(struct absence_run *run, uint32_t disk) {
    for (uint32_t i = 0; i < run->file_count; i++) {
        if (run->files[i].is_inline) {
            continue;
        }
        const struct disk_holding holding = holdings_peek(&run->stage.swarm, disk, &run->files[i].chunk);
        struct held_file *held = &run->contents[disk].files[i];
        held->has_copy = holding.form == HOLDING_FULL;
        held->k = (uint8_t)holding.k;
        held->index = (uint8_t)holding.index;
    }
}

void survival_read_disks(struct absence_run *run) {
    memset(run->contents, 0, sizeof(run->contents));
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        run->contents[disk].used_bytes[DISK_META] = store_used_bytes(store_of(run, disk, DISK_META));
        run->contents[disk].used_bytes[DISK_CHUNKS] = store_used_bytes(store_of(run, disk, DISK_CHUNKS));
        read_names(run, disk);
        read_chunks(run, disk);
    }
}

bool survival_disks_changed(struct absence_run *run) {
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        const uint64_t *before = run->contents[disk].used_bytes;
        if (before[DISK_META] != store_used_bytes(store_of(run, disk, DISK_META)) ||
            before[DISK_CHUNKS] != store_used_bytes(store_of(run, disk, DISK_CHUNKS))) {
            return true;
        }
    }
    return false;
}

/* ---- one loss ---------------------------------------------------------------------------------------------------- */

static bool file_survives(const struct absence_run *run, uint32_t file, uint32_t lost_disks) {
    struct erasure_tally tally = {0};
    bool has_name = false;
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        const struct held_file *held = &run->contents[disk].files[file];
        if (lost_disks >> disk & 1) {
            continue;
        }
        has_name |= held->has_name;
        tally.full += held->has_copy;
        if (held->k != 0) {
            erasure_count(&tally, held->k, held->index);
        }
    }
    return has_name && (run->files[file].is_inline || erasure_losses_to_destroy(&tally) > 0);
}

static bool covers_file(enum absence_measure measure, const struct absence_file *file) {
    return measure == AWAY_FILES || file->is_new == (measure == END_NEW);
}

/* Returns run->file_count if all survive. */
static uint32_t find_lost_file(const struct absence_run *run, enum absence_measure measure, uint32_t lost_disks) {
    for (uint32_t file = 0; file < run->file_count; file++) {
        if (covers_file(measure, &run->files[file]) && !file_survives(run, file, lost_disks)) {
            return file;
        }
    }
    return run->file_count;
}

uint32_t survival_voters(const struct absence_run *run, uint32_t group) {
    const struct raft_config *config = checker_config(run->stage.swarm.raft_checker, group);
    uint32_t disks = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags != RAFT_LEARNER) {
            disks |= 1u << copies_host(&run->stage.swarm, row->node);
        }
    }
    return disks;
}

struct surviving_voters {
    const struct swarm *swarm;
    const struct raft_config *config;
    uint32_t lost_disks;
};

static bool voter_survives(void *ctx, uint64_t id) {
    const struct surviving_voters *voters = ctx;
    const uint32_t disk = copies_host(voters->swarm, raft_config_find(voters->config, id)->node);
    return !(voters->lost_disks >> disk & 1);
}

static bool is_never_tombstoned(void *ctx, uint64_t id) {
    (void)ctx;
    (void)id;
    return false;
}

/* Returns the number of groups if all keep their quorums. */
static uint32_t find_stopped_group(const struct absence_run *run, uint32_t lost_disks) {
    const struct raft_checker *checker = run->stage.swarm.raft_checker;
    for (uint32_t group = 0; group < checker->groups; group++) {
        struct surviving_voters voters = {&run->stage.swarm, checker_config(checker, group), lost_disks};
        if (!quorum_has(voters.config, voter_survives, is_never_tombstoned, &voters)) {
            return group;
        }
    }
    return checker->groups;
}

/* ---- all losses -------------------------------------------------------------------------------------------------- */

static bool is_of_quorum(enum absence_measure measure) {
    return measure == AWAY_QUORUM || measure == BACK_QUORUM || measure == END_QUORUM;
}

static uint32_t disks_lost_with(const struct absence_run *run, enum absence_measure measure, char loss) {
    const uint32_t disks = absence_disks_of(&run->plan, loss);
    return measure == BACK_QUORUM ? disks : disks | run->absent_disks;
}

static bool is_fatal(const struct absence_run *run, enum absence_measure measure, char loss) {
    const uint32_t lost_disks = disks_lost_with(run, measure, loss);
    if (is_of_quorum(measure)) {
        return find_stopped_group(run, lost_disks) < run->stage.swarm.raft_checker->groups;
    }
    if (measure == END_NEW && run->lacks_new_files) {
        return true;
    }
    return find_lost_file(run, measure, lost_disks) < run->file_count;
}

uint32_t survival_fatal_losses(struct absence_run *run, enum absence_measure measure) {
    const bool is_away = measure == AWAY_FILES || measure == AWAY_QUORUM;
    const uint32_t judged = is_away ? LOSSES_OF_NOTHING | LOSSES_OF_DISKS : LOSSES_ALL;
    uint32_t fatal = 0;
    if (is_fatal(run, measure, '0')) {
        return LOSSES_ALL;
    }
    for (unsigned i = 1; LOSS_SYMBOLS[i] != '\0'; i++) {
        const char loss = LOSS_SYMBOLS[i];
        if ((judged >> i & 1) && absence_disks_of(&run->plan, loss) != 0 && is_fatal(run, measure, loss)) {
            fatal |= 1u << i;
        }
    }
    return fatal;
}

/* ---- explanations ------------------------------------------------------------------------------------------------ */

static void explain_group(const struct absence_run *run, uint32_t group, char out[PHRASE_SIZE]) {
    const struct raft_config *config = checker_config(run->stage.swarm.raft_checker, group);
    phrase_add(out, "the quorum of group %" PRIu32 " (voters on", group);
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags != RAFT_LEARNER) {
            phrase_add(out, " %" PRIu32, copies_host(&run->stage.swarm, row->node));
        }
    }
    phrase_add(out, "%s)", raft_config_joint(config) ? ", joint" : "");
}

static void explain_file(const struct absence_run *run, uint32_t file, char out[PHRASE_SIZE]) {
    phrase_add(out, "%s %s of group %" PRIu32 " (name on", run->files[file].is_new ? "new" : "old",
               run->files[file].name, run->files[file].group);
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        if (run->contents[disk].files[file].has_name) {
            phrase_add(out, " %" PRIu32, disk);
        }
    }
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        const struct held_file *held = &run->contents[disk].files[file];
        if (held->has_copy) {
            phrase_add(out, ", copy on %" PRIu32, disk);
        } else if (held->k != 0) {
            phrase_add(out, ", 1/%u on %" PRIu32, held->k, disk);
        }
    }
    phrase_add(out, ")");
}

void survival_explain(struct absence_run *run, enum absence_measure measure, char loss, char out[PHRASE_SIZE]) {
    const uint32_t lost_disks = disks_lost_with(run, measure, loss);
    if (measure == END_NEW && run->lacks_new_files) {
        phrase_add(out, "a new file was refused");
        return;
    }
    phrase_add(out, "loss %c (disks", loss);
    for (uint32_t disk = 1; disk <= run->plan.disk_count; disk++) {
        if (lost_disks >> disk & 1) {
            phrase_add(out, " %" PRIu32, disk);
        }
    }
    phrase_add(out, ") costs ");
    if (is_of_quorum(measure)) {
        explain_group(run, find_stopped_group(run, lost_disks), out);
    } else {
        explain_file(run, find_lost_file(run, measure, lost_disks), out);
    }
}
