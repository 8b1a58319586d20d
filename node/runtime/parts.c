/* Decides whether the parts of a data directory, its key file and its environments, are complete and belong together.
 */
#include "node/runtime/parts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "dht/members.h"
#include "node/base/data_names.h"
#include "node/base/remedy.h"

const char *parts_key_name(enum parts_key key) {
    static const char *const names[PARTS_KEYS] = {[PARTS_KEY_FOUNDING] = DATA_KEY_FOUNDING,
                                                  [PARTS_KEY_JOINING] = DATA_KEY_JOINING,
                                                  [PARTS_KEY_WHOLE] = DATA_KEY_WHOLE};
    CHECK(key < PARTS_KEYS);
    return names[key];
}

const char *parts_env_name(enum disk_env env) {
    static const char *const names[DISK_ENVS] = {
        [DISK_LOG] = DATA_STORE_LOG, [DISK_META] = DATA_STORE_META, [DISK_CHUNKS] = DATA_STORE_CHUNKS};
    CHECK(env < DISK_ENVS);
    return names[env];
}

static enum parts_verdict judge_keyless(const struct parts *seen, enum parts_aim aim) {
    if (seen->env[DISK_LOG] || seen->env[DISK_META] || seen->env[DISK_CHUNKS]) {
        return PARTS_NO_KEY;
    }
    if (aim == PARTS_START) {
        return PARTS_NOTHING;
    }
    return PARTS_MAKE;
}

static enum parts_verdict judge_joining(const struct parts *seen, enum parts_aim aim) {
    if (aim == PARTS_START) {
        return PARTS_UNJOINED;
    }
    if (aim == PARTS_FOUND) {
        return PARTS_TAKEN;
    }
    if (seen->env[DISK_LOG] && seen->env[DISK_META] && seen->env[DISK_CHUNKS]) {
        return PARTS_OPEN;
    }
    return PARTS_REMAKE;
}

static enum parts_verdict judge_whole(const struct parts *seen, enum parts_aim aim) {
    if (aim == PARTS_FOUND) {
        return PARTS_TAKEN;
    }
    if (!seen->env[DISK_LOG] || !seen->env[DISK_META]) {
        return PARTS_INCOMPLETE;
    }
    if (seen->has_bare_chunks) {
        return PARTS_UNMOUNTED;
    }
    return PARTS_OPEN;
}

bool parts_rebuildable(const struct parts *seen) {
    return seen->key == PARTS_KEY_WHOLE && seen->env[DISK_LOG] != seen->env[DISK_META];
}

enum parts_verdict parts_judge(const struct parts *seen, enum parts_aim aim) {
    CHECK(aim < PARTS_AIMS);
    switch (seen->key) {
    case PARTS_KEY_NONE:
        return judge_keyless(seen, aim);
    case PARTS_KEY_FOUNDING:
        if (aim == PARTS_START) {
            return PARTS_UNFOUNDED;
        }
        return PARTS_REMAKE;
    case PARTS_KEY_JOINING:
        return judge_joining(seen, aim);
    default:
        CHECK(seen->key == PARTS_KEY_WHOLE);
        return judge_whole(seen, aim);
    }
}

/* ---- owner and generation of the environments -------------------------------------------------------------------- */

#define ID_SHOWN 6 /* bytes */

static enum parts_fit __attribute__((format(printf, 2, 3))) misfit(char why[PARTS_WHY_MAX], const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, PARTS_WHY_MAX, format, args);
    va_end(args);
    return PARTS_MISFIT;
}

static bool same_id(const uint8_t a[32], const uint8_t b[32]) {
    return memcmp(a, b, 32) == 0;
}

/*
 * The key, the log and the state must have one owner. The part that differs from the other two is reported as foreign.
 */
static enum parts_fit judge_owner(const struct part_row rows[DISK_ENVS], const uint8_t id[32],
                                  char why[PARTS_WHY_MAX]) {
    const struct part_row *log = &rows[DISK_LOG], *meta = &rows[DISK_META];
    char ours[HEX_SIZE(ID_SHOWN)], theirs[HEX_SIZE(ID_SHOWN)];
    bool log_ours = same_id(log->id, id);
    bool meta_ours = same_id(meta->id, id);
    if (log_ours && meta_ours) {
        return PARTS_FIT;
    }

    hex_encode(id, ID_SHOWN, ours);
    hex_encode(log_ours ? meta->id : log->id, ID_SHOWN, theirs);
    if (!log_ours && !meta_ours) {
        return misfit(why,
                      "the file 'identity' is the key of node %s, but log/ and meta/ belong to another node (log/: "
                      "%s); %s",
                      ours, theirs, remedy_template(REMEDY_RESTORE_OR_JOIN));
    }
    const char *foreign = log_ours ? "meta/" : "log/";
    const char *matching = log_ours ? "log/" : "meta/";
    return misfit(why,
                  "%s belongs to node %s, but 'identity' and %s belong to node %s; check whether disks are mounted in "
                  "each other's place, or restore the matching %s, and keep this one",
                  foreign, theirs, matching, ours, foreign);
}

static bool goes_with_log(const struct part_row *log, uint64_t generation) {
    return generation == log->generation || (log->turn != 0 && generation == log->turn);
}

static bool chunks_go_with_log(const struct part_row rows[DISK_ENVS]) {
    return rows[DISK_CHUNKS].found && goes_with_log(&rows[DISK_LOG], rows[DISK_CHUNKS].generation);
}

static enum parts_fit judge_generation(const struct part_row rows[DISK_ENVS], char why[PARTS_WHY_MAX]) {
    const struct part_row *log = &rows[DISK_LOG], *meta = &rows[DISK_META], *chunks = &rows[DISK_CHUNKS];
    if (goes_with_log(log, meta->generation)) {
        return PARTS_FIT;
    }
    /* The log and the state disagree, so the chunk store decides which of them is foreign. */
    bool log_known = chunks_go_with_log(rows);
    bool meta_known = chunks->found && chunks->generation == meta->generation;
    if (log_known || meta_known) {
        const char *foreign = log_known ? "meta/" : "log/";
        return misfit(why, "%s is from another copy of this directory; %s", foreign,
                      remedy_template(REMEDY_RESTORE_OR_JOIN));
    }
    return misfit(why, "log/ and meta/ are from different copies of this directory; %s",
                  remedy_template(REMEDY_RESTORE_OR_JOIN));
}

/* Whether two rows are from the same start, or from consecutive starts of which the later updated only `later`. */
static bool agree(const struct part_row *earlier, const struct part_row *later) {
    return earlier->found && later->found &&
           (earlier->generation == later->generation || earlier->generation == later->turn);
}

void parts_without_log(struct part_row rows[DISK_ENVS]) {
    struct part_row *log = &rows[DISK_LOG];
    const struct part_row *meta = &rows[DISK_META], *chunks = &rows[DISK_CHUNKS];
    if (!log->found || !meta->found) {
        return;
    }
    if (agree(chunks, meta)) {
        log->generation = chunks->generation;
        log->turn = meta->generation;
    } else if (agree(meta, chunks)) {
        log->generation = meta->generation;
        log->turn = chunks->generation;
    } else if (!goes_with_log(log, meta->generation) && !chunks_go_with_log(rows)) {
        log->generation = meta->generation;
        log->turn = 0;
    }
}

static enum parts_fit refuse_chunks(const struct member *owner, char why[PARTS_WHY_MAX]) {
    const char *remedy = remedy_template(REMEDY_RESTORE_OR_REFETCH);
    if (!owner) {
        return misfit(why, "chunks/ belongs to another node, which this one does not know; %s", remedy);
    }
    return misfit(why, "chunks/ belongs to another node, number %" PRIu32 " (%s); %s", owner->node,
                  owner->name[0] != '\0' ? owner->name : owner->addr, remedy);
}

enum parts_fit parts_belong(const struct part_row rows[DISK_ENVS], const uint8_t id[32],
                            const struct member *chunk_owner, char why[PARTS_WHY_MAX]) {
    const struct part_row *log = &rows[DISK_LOG], *meta = &rows[DISK_META], *chunks = &rows[DISK_CHUNKS];
    if (!log->found || !meta->found) {
        return misfit(why, "%s/ holds no node data; %s", log->found ? "meta" : "log",
                      remedy_template(REMEDY_RESTORE_OR_JOIN));
    }
    if (judge_owner(rows, id, why) == PARTS_MISFIT) {
        return PARTS_MISFIT;
    }
    if (judge_generation(rows, why) == PARTS_MISFIT) {
        return PARTS_MISFIT;
    }

    if (chunks->found && !same_id(chunks->id, id)) {
        return refuse_chunks(chunk_owner, why);
    }
    if (chunks_go_with_log(rows)) {
        return PARTS_FIT;
    }
    return PARTS_FIT_CHUNKLESS;
}
