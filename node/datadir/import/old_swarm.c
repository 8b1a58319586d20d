/* Combines the directories of an old swarm: selects the best replica of each arc, and iterates over its files. */
#include "crypto/majority.h"
#include "node/datadir/import/old_swarm_internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"

#define ID_SHOWN 6 /* bytes of a swarm id in a message */

void old_swarm_warn(const struct old_swarm *swarm, const char *format, ...) {
    char message[OLD_MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof(message), format, args);
    va_end(args);
    swarm->params.warn(swarm->params.ctx, message);
}

/* ---- the directories --------------------------------------------------------------------------------------------- */

static int check_pair(const struct old_node *a, const struct old_node *b, char error[OLD_MESSAGE_MAX]) {
    char a_id[HEX_SIZE(ID_SHOWN)], b_id[HEX_SIZE(ID_SHOWN)];
    if (a->number == 0 || b->number == 0) {
        return 0;
    }
    if (memcmp(a->swarm, b->swarm, sizeof(a->swarm)) != 0 || a->bits != b->bits) {
        hex_encode(a->swarm, ID_SHOWN, a_id);
        hex_encode(b->swarm, ID_SHOWN, b_id);
        snprintf(error, OLD_MESSAGE_MAX, "%s and %s belong to different swarms (%s and %s): import one swarm at a time",
                 a->path, b->path, a_id, b_id);
        return ERR_INVALID;
    }
    if (a->number == b->number) {
        snprintf(error, OLD_MESSAGE_MAX, "%s and %s are both node %" PRIu32 ": give only the newest copy of each node",
                 a->path, b->path, a->number);
        return ERR_INVALID;
    }
    return 0;
}

static int add_node(struct old_swarm *s, const char *dir, char error[OLD_MESSAGE_MAX]) {
    struct old_node *node = &s->nodes[s->node_count++];
    int rc = old_node_open(node, dir);
    if (rc == ERR_IN_USE) {
        snprintf(error, OLD_MESSAGE_MAX,
                 "%s: a node is running in this directory: stop all nodes of the old swarm first", dir);
        return rc;
    }
    if (rc != 0) {
        snprintf(error, OLD_MESSAGE_MAX, "%s: the path is too long: use a shorter one", dir);
        return rc;
    }

    for (const struct old_node *other = s->nodes; other < node; other++) {
        TRY(check_pair(other, node, error));
    }
    if (node->number != 0) {
        memcpy(s->info.id, node->swarm, sizeof(s->info.id));
        s->bits = node->bits;
        s->info.arcs = UINT32_C(1) << node->bits;
    }
    return 0;
}

static void report_corruption(const struct old_swarm *s, const struct old_node *node) {
    if (node->number == 0) {
        old_swarm_warn(s, "%s: log/ is missing or corrupt, or the node never joined; using only its chunks",
                       node->path);
    } else if (node->log_corrupt) {
        old_swarm_warn(s, "%s: the journal in log/ is corrupt or truncated; this node does not count toward a quorum",
                       node->path);
    }
    if (node->state_corrupt) {
        old_swarm_warn(s, "%s is missing or corrupt", node->meta_file);
    }
}

/* By node number, and the newest row of a node first. */
static int compare_members(const void *a, const void *b) {
    const struct old_member *left = a, *right = b;
    if (left->node != right->node) {
        return left->node < right->node ? -1 : 1;
    }
    return (left->epoch < right->epoch) - (left->epoch > right->epoch);
}

static bool was_given(const struct old_swarm *s, uint32_t number) {
    for (size_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i].number == number) {
            return true;
        }
    }
    return false;
}

static void find_absent_members(struct old_swarm *s) {
    size_t count = 0;
    for (size_t i = 0; i < s->node_count; i++) {
        count += s->nodes[i].member_count;
    }
    struct old_member *all = calloc(count + 1, sizeof(*all));
    CHECK(all);
    count = 0;
    for (const struct old_node *node = s->nodes; node < s->nodes + s->node_count; node++) {
        for (size_t i = 0; i < node->member_count && node->number != 0; i++) {
            all[count++] = node->members[i];
        }
    }

    qsort(all, count, sizeof(*all), compare_members);
    uint32_t previous = 0;
    for (size_t i = 0; i < count; i++) {
        const struct old_member member = all[i];
        if (member.node != previous && !member.removed && !was_given(s, member.node)) {
            all[s->info.absent_count++] = member;
        }
        previous = member.node;
    }
    s->info.absent = all;
}

/* ---- selecting a replica ----------------------------------------------------------------------------------------- */

/* Raft §5.4.1: the log with the later last term is more up to date, and for equal terms the longer one. */
static int compare_logs(const struct old_replica *a, const struct old_replica *b) {
    if (a->last_term != b->last_term) {
        return a->last_term < b->last_term ? -1 : 1;
    }
    return (a->last_index > b->last_index) - (a->last_index < b->last_index);
}

static int newest_log_first(const void *a, const void *b) {
    return compare_logs(*(const struct old_replica *const *)b, *(const struct old_replica *const *)a);
}

struct replica_list {
    const struct old_replica **items;
    size_t count;
};

/* Whether every majority of the voters with this flag includes a replica whose log is no newer than the candidate's. */
static bool covers_voters(const struct replica_list *given, const struct old_replica *candidate, uint8_t flag) {
    unsigned voters = 0, covered = 0;
    for (uint32_t i = 0; i < candidate->config.count; i++) {
        const struct old_config_row *row = &candidate->config.rows[i];
        if (!(row->flags & flag)) {
            continue;
        }
        voters++;
        for (size_t k = 0; k < given->count; k++) {
            const struct old_replica *replica = given->items[k];
            const bool is_this_voter = replica->node->number == row->node && replica->id == row->replica;
            if (is_this_voter && replica->log_intact && compare_logs(replica, candidate) <= 0) {
                covered++;
            }
        }
    }
    return !is_minority(covered, voters);
}

/* No disk records the commit index. An acknowledged entry is on a majority of the voters, though, so a log that is at
 * least as up to date as one log of every majority contains it (Raft §5.4.3). */
static bool has_all_committed(const struct replica_list *given, const struct old_replica *candidate) {
    return candidate->log_intact && candidate->config.count > 0 && covers_voters(given, candidate, OLD_VOTER) &&
           covers_voters(given, candidate, OLD_VOTER_OUTGOING);
}

static int file_counted(void *ctx, struct old_file *file, bool stored) {
    (void)file;
    (void)stored;
    ++*(uint64_t *)ctx;
    return 0;
}

/* Takes the first replica that is complete. Failing that, it takes the newest one whose names are all readable, or else
 * the one with the most readable names. */
static void select_replica(const struct old_swarm *s, const struct replica_list *given, struct old_arc *arc) {
    uint64_t selected_files = 0;
    arc->state = OLD_ARC_MISSING;
    for (size_t i = 0; i < given->count && arc->state != OLD_ARC_COMPLETE; i++) {
        const struct old_replica *replica = given->items[i];
        struct old_replay names;
        uint64_t files = 0;
        old_replay_init(&names, replica);
        enum old_arc_state state = OLD_ARC_UNCONFIRMED;
        if (has_all_committed(given, replica)) {
            state = OLD_ARC_COMPLETE;
        }

        const int rc = old_replay_each_file(&names, file_counted, &files);
        if (rc != 0 || names.corrupt || replica->applied_index == 0) {
            state = OLD_ARC_CORRUPT;
        }
        if (state == OLD_ARC_CORRUPT && !replica->node->state_corrupt) {
            old_swarm_warn(s, "%s: the names of arc %" PRIu32 " are corrupt", replica->node->meta_file,
                           replica->group - 1);
        }

        const bool salvages_more = state == arc->state && state == OLD_ARC_CORRUPT && files > selected_files;
        if (state < arc->state || salvages_more) {
            old_replay_release(&arc->names);
            *arc = (struct old_arc){state, names};
            selected_files = files;
        } else {
            old_replay_release(&names);
        }
    }
}

static void select_replicas(struct old_swarm *s) {
    struct replica_list given = {.items = calloc(s->node_count, sizeof(const struct old_replica *))};
    s->arcs = calloc(s->info.arcs, sizeof(*s->arcs));
    CHECK(s->arcs && given.items);
    for (uint32_t arc = 0; arc < s->info.arcs; arc++) {
        given.count = 0;
        for (size_t i = 0; i < s->node_count; i++) {
            const struct old_replica *replica = old_node_replica(&s->nodes[i], arc + 1);
            if (replica) {
                given.items[given.count++] = replica;
            }
        }
        qsort(given.items, given.count, sizeof(const struct old_replica *), newest_log_first);
        select_replica(s, &given, &s->arcs[arc]);
    }
    free(given.items);
}

static int add_nodes(struct old_swarm *s, char error[OLD_MESSAGE_MAX]) {
    for (size_t i = 0; i < s->params.dir_count; i++) {
        TRY(add_node(s, s->params.dirs[i], error));
    }
    if (s->info.arcs == 0) {
        snprintf(error, OLD_MESSAGE_MAX,
                 "%s: log/ is missing or corrupt, or the node never joined a swarm: add the directory of another node",
                 s->params.dirs[0]);
        return ERR_CORRUPT;
    }
    return 0;
}

int old_swarm_open(const struct old_swarm_params *params, char error[OLD_MESSAGE_MAX], struct old_swarm **ret_swarm) {
    struct old_swarm *s = calloc(1, sizeof(*s));
    CHECK(s && params->dir_count > 0);
    s->params = *params;
    s->nodes = calloc(params->dir_count, sizeof(*s->nodes));
    CHECK(s->nodes);
    int rc = add_nodes(s, error);
    if (rc != 0) {
        old_swarm_close(s);
        return rc;
    }

    for (size_t i = 0; i < s->node_count; i++) {
        report_corruption(s, &s->nodes[i]);
    }
    find_absent_members(s);
    select_replicas(s);
    *ret_swarm = s;
    return 0;
}

void old_swarm_close(struct old_swarm *swarm) {
    for (uint32_t arc = 0; swarm->arcs && arc < swarm->info.arcs; arc++) {
        old_replay_release(&swarm->arcs[arc].names);
    }
    for (size_t i = 0; i < swarm->node_count; i++) {
        old_node_close(&swarm->nodes[i]);
    }
    free(swarm->info.absent);
    free(swarm->arcs);
    free(swarm->nodes);
    free(swarm);
}

/* ---- names ------------------------------------------------------------------------------------------------------- */

const struct old_swarm_info *old_swarm_info(const struct old_swarm *swarm) {
    return &swarm->info;
}

enum old_arc_state old_swarm_arc_state(const struct old_swarm *swarm, uint32_t arc) {
    CHECK(arc < swarm->info.arcs);
    return swarm->arcs[arc].state;
}

unsigned old_swarm_incomplete_partitions(const struct old_swarm *swarm, const char *bucket) {
    unsigned count = 0;
    for (unsigned partition = 0; partition < OLD_PARTITIONS; partition++) {
        if (swarm->arcs[ring_arc(old_partition_position(bucket, partition), swarm->bits)].state != OLD_ARC_COMPLETE) {
            count++;
        }
    }
    return count;
}

bool old_swarm_has(const struct old_swarm *swarm, const struct old_name *name) {
    struct old_key key;
    old_name_key(name, &key);
    const struct old_arc *arc = &swarm->arcs[ring_arc(get_u64(key.bytes), swarm->bits)];
    return arc->state != OLD_ARC_MISSING && old_replay_has(&arc->names, old_key_slice(&key));
}

/* One replica's copy of a row of table "names". */
struct row_copy {
    struct buf buffer;
    struct old_file file;
    const struct old_node *node;
};

struct file_iteration {
    const struct old_swarm *swarm;
    const struct old_arc *arc;
    old_file_cb *found;
    void *ctx;
    struct row_copy *copies; /* one for each node */
};

/* Loads the copies that have the same version as `file`, and returns their number. */
static size_t load_copies(const struct file_iteration *it, const struct old_file *file) {
    const struct old_replica *selected = it->arc->names.replica;
    struct old_key key;
    size_t count = 0;
    old_name_key(&file->name, &key);
    for (const struct old_node *node = it->swarm->nodes; node < it->swarm->nodes + it->swarm->node_count; node++) {
        struct row_copy *copy = &it->copies[count];
        copy->node = node;
        if (node == selected->node) {
            copy->file = *file;
            count++;
            continue;
        }
        if (!old_node_replica(node, selected->group)) {
            continue;
        }
        if (old_file_get(node->meta_file, old_key_slice(&key), &copy->buffer, &copy->file) != 0) {
            continue;
        }
        if (memcmp(copy->file.version, file->version, sizeof(file->version)) == 0) {
            count++;
        }
    }
    return count;
}

/* Rows of this format have no checksum, so the replicas are compared, and the majority's copy is used. */
static void verify_row(const struct file_iteration *it, struct old_file *file) {
    size_t count = load_copies(it, file);
    const struct row_copy *majority = NULL;
    for (size_t i = 0; i < count && !majority; i++) {
        size_t votes = 0;
        for (size_t k = 0; k < count; k++) {
            if (old_slices_equal(it->copies[i].file.content, it->copies[k].file.content)) {
                votes++;
            }
        }
        if (is_majority(votes, (uint32_t)count)) {
            majority = &it->copies[i];
        }
    }

    if (!majority) {
        file->disputed = true;
        return;
    }

    *file = majority->file;
    for (size_t i = 0; i < count; i++) {
        if (!old_slices_equal(it->copies[i].file.content, file->content)) {
            old_swarm_warn(it->swarm, "%s: its copy of %s/%s is corrupt; using the other replicas",
                           it->copies[i].node->path, file->name.bucket, file->name.key);
        }
    }
}

static int file_found(void *ctx, struct old_file *file, bool stored) {
    const struct file_iteration *it = ctx;
    if (stored) {
        verify_row(it, file);
    }
    file->unconfirmed = it->arc->state != OLD_ARC_COMPLETE;
    if (!it->found(it->ctx, file)) {
        return ERR_ABORTED;
    }
    return 0;
}

void old_swarm_each_file(struct old_swarm *swarm, old_file_cb *found, void *ctx) {
    struct file_iteration it = {.swarm = swarm, .found = found, .ctx = ctx};
    it.copies = calloc(swarm->node_count, sizeof(struct row_copy));
    CHECK(it.copies);
    for (size_t i = 0; i < swarm->node_count; i++) {
        buf_init(&it.copies[i].buffer, TXN_VALUE_MAX);
    }

    for (struct old_arc *arc = swarm->arcs; arc < swarm->arcs + swarm->info.arcs; arc++) {
        if (arc->state == OLD_ARC_MISSING) {
            continue;
        }
        it.arc = arc;
        int rc = old_replay_each_file(&arc->names, file_found, &it);
        if (rc == ERR_ABORTED) {
            break;
        }
        if (rc == ERR_CORRUPT) {
            arc->state = OLD_ARC_CORRUPT; /* a failing disk may return an error only now */
        }
    }

    for (size_t i = 0; i < swarm->node_count; i++) {
        buf_release(&it.copies[i].buffer);
    }
    free(it.copies);
}
