/*
 * Finds the files that a rescue cannot recover, and gathers the chunks of the others. One disk operation is pending at
 * a time. Writes are collected in a batch, whose chunks become durable before its rows.
 *
 *   read a file ──▶ for each chunk, depth first: look on the disk, then on each source ──▶ next file
 *   then: read a reference that no file has confirmed ──▶ look for its chunk ──▶ keep or delete it ──▶ next reference
 */
#include "node/recovery/file_audit.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/base/container.h"
#include "node/base/shard_set.h"
#include "node/chunks/held.h"
#include "node/machine/files/chunk_list.h"
#include "node/machine/salvage.h"
#include "node/recovery/loss_notes_internal.h"
#include "node/store/chunk_files/compress.h"
#include "node/store/overlay.h"
#include "node/swarm/status/unreadable.h"

#define BATCH_CHANGES 256
#define BATCH_BYTES (16u << 20)
#define SCAN_ROWS 1024     /* rows examined in one read operation */
#define STEP_CHANGES_MAX 2 /* the end of a file and the next chunk each add one */

enum change_kind {
    CHANGE_KEEP_CHUNK,
    CHANGE_PUT_REF,
    CHANGE_RESTORE_REF,
    CHANGE_DELETE_REF,
    CHANGE_UNREADABLE,
    CHANGE_LOST_NAME
};

struct audit_change {
    enum change_kind kind;
    struct salvage_ref ref;
    size_t size;     /* of the stored chunk */
    uint8_t *stored; /* owned; NULL: nothing is copied */
    bool was_compressed;
};

struct audit_level {
    struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
    uint32_t count, next;
};

/* A file of a tree that lacks a chunk. The scan meets its entries after its blocks, and reports its paths then. */
struct broken_inode {
    UT_hash_handle hh;
    bool has_path;
    char label[]; /* BUCKET/(inode N) */
};

struct file_audit {
    struct disk_op op;
    struct file_audit_params params;
    void (*next)(struct file_audit *a, int status); /* continues after the pending operation */
    bool is_stopped;
    bool in_refs; /* all files are done */
    uint64_t readable;
    struct broken_inode *broken; /* `readable` counts them too */
    struct shard_shortage shortage;
    struct salvage_cursor cursor;
    bool has_row; /* the last scan ended at a row that needs work */
    struct salvage_file file;
    bool is_incomplete;    /* the file lacks a chunk */
    struct digest missing; /* one of those; zero if some of them may have no reference */
    bool has_lost_list;    /* of any file, so that only references know its chunks */
    struct audit_level levels[CHUNK_LISTS_MAX + 1];
    uint32_t depth;
    /* The chunk being searched for: */
    bool is_compressed; /* on the disk that was read last */
    struct salvage_ref ref;
    bool needs_bytes;
    uint32_t disks_tried;
    uint8_t *stored;
    size_t size;
    bool is_shard;               /* the last disk holds only a shard */
    struct shard_info own_shard; /* its header, if the bytes were not needed */
    struct shard_set shards;
    uint32_t shards_missing; /* 0: no disk has a shard */
    struct audit_change batch[BATCH_CHANGES];
    uint32_t batch_count;
    size_t batch_bytes;
};

static struct file_audit *audit_of(struct disk_op *op) {
    return CONTAINER(op, struct file_audit, op);
}

static bool is_combined(const struct file_audit *a) {
    return a->params.mode == AUDIT_PREVIEW || a->params.mode == AUDIT_GATHER;
}

static bool is_arc_lost(const struct file_audit *a, uint64_t position) {
    return a->params.lost_arcs[ring_arc(position, a->params.bits)];
}

static void finish(struct file_audit *a, int status) {
    a->is_stopped = true;
    a->params.events.done(a->params.events.ctx, status);
}

static void op_done(struct disk_op *op, int status) {
    struct file_audit *a = audit_of(op);
    if (!a->is_stopped) {
        a->next(a, status);
    }
}

static struct disk_op *prepare(struct file_audit *a, int (*run)(struct txn *txn, struct disk_op *op),
                               void (*next)(struct file_audit *a, int status)) {
    a->op = (struct disk_op){.run = run, .done = op_done};
    a->next = next;
    return &a->op;
}

static void advance(struct file_audit *a);

/* ---- writing ----------------------------------------------------------------------------------------------------- */

/* If `copies` is set, the change takes ownership of the chunk that was read. */
static void add_change(struct file_audit *a, enum change_kind kind, bool copies) {
    if (a->params.mode == AUDIT_INSPECT || (kind == CHANGE_PUT_REF && !is_combined(a))) {
        return;
    }
    CHECK(a->batch_count < BATCH_CHANGES);
    struct audit_change *change = &a->batch[a->batch_count++];
    *change = (struct audit_change){.kind = kind, .ref = a->ref, .size = a->size, .was_compressed = a->is_compressed};
    if (copies && a->params.mode == AUDIT_GATHER) {
        uint8_t *fitted = realloc(a->stored, a->size);
        change->stored = fitted ? fitted : a->stored;
        a->stored = NULL;
        a->batch_bytes += a->size;
    }
}

static void clear_batch(struct file_audit *a) {
    while (a->batch_count > 0) {
        free(a->batch[--a->batch_count].stored);
    }
    a->batch_bytes = 0;
}

static int write_chunk(struct txn *txn, const struct audit_change *change) {
    size_t size;
    uint8_t *frame = NULL;
    if (change->was_compressed) {
        frame = chunk_compress(change->stored, change->size, &size);
    }
    if (!frame) {
        return chunk_put(txn, &change->ref.digest, change->stored, change->size);
    }
    int rc = chunk_add(txn, &change->ref.digest, CHUNK_ZSTD, frame, size);
    free(frame);
    return rc;
}

static int write_chunks(struct txn *txn, struct disk_op *op) {
    const struct file_audit *a = audit_of(op);
    for (const struct audit_change *change = a->batch; change < a->batch + a->batch_count; change++) {
        if (change->stored) {
            TRY(write_chunk(txn, change));
        }
    }
    return 0;
}

/* After rescue_alone, an unfinished transaction or a log that has stopped at a corrupt row may still remove the
 * version, so the arc's leader must check it. */
static int write_restored_ref(struct txn *txn, const struct file_audit *a, const struct audit_change *change) {
    TRY(salvage_restore_ref(txn, &change->ref, (uint32_t)(change->size - CHUNK_HEADER_SIZE)));
    if (a->params.mode != AUDIT_RECORD) {
        return 0;
    }
    return salvage_doubt_ref(txn, &change->ref);
}

/* The reference is gone if its chunk is. */
static int write_lost_name(struct txn *txn, const struct file_audit *a, const struct salvage_ref *ref) {
    char text[NAME_TEXT_MAX + 1];
    const struct loss_row row = loss_row_of_name(&ref->name, text);
    const struct machine_arc of_name = loss_arc_at(name_position(&ref->name), a->params.bits);
    const struct machine_arc of_chunk = loss_arc_at(ring_position(&ref->digest), a->params.bits);
    TRY(losses_add(txn, &of_name, &row));
    const int rc = losses_keep_ref(txn, &of_chunk, &ref->digest, &ref->version);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int write_rows(struct txn *txn, struct disk_op *op) {
    const struct file_audit *a = audit_of(op);
    for (const struct audit_change *change = a->batch; change < a->batch + a->batch_count; change++) {
        if (change->kind == CHANGE_PUT_REF) {
            TRY(salvage_put_ref(txn, &change->ref, (uint32_t)(change->size - CHUNK_HEADER_SIZE)));
        } else if (change->kind == CHANGE_RESTORE_REF) {
            TRY(write_restored_ref(txn, a, change));
        } else if (change->kind == CHANGE_DELETE_REF) {
            TRY(salvage_delete_ref(txn, &change->ref));
        } else if (change->kind == CHANGE_LOST_NAME) {
            TRY(write_lost_name(txn, a, &change->ref));
        } else if (change->kind == CHANGE_UNREADABLE) {
            TRY(unreadable_put(txn, &change->ref.name, &change->ref.version, &change->ref.digest));
        }
    }
    return 0;
}

static void rows_durable(struct file_audit *a, int status) {
    clear_batch(a);
    if (status != 0) {
        finish(a, status);
    } else {
        advance(a);
    }
}

static void chunks_durable(struct file_audit *a, int status) {
    if (status != 0) {
        finish(a, status);
    } else {
        disk_write(a->params.disk, DISK_META, prepare(a, write_rows, rows_durable));
    }
}

static void flush(struct file_audit *a) {
    if (a->batch_bytes == 0) {
        chunks_durable(a, 0);
    } else if (disk_has_space(a->params.disk, DISK_CHUNKS, a->batch_bytes)) {
        disk_write(a->params.disk, DISK_CHUNKS, prepare(a, write_chunks, chunks_durable));
    } else {
        finish(a, ERR_NO_SPACE);
    }
}

/* ---- one chunk --------------------------------------------------------------------------------------------------- */

static int read_chunk(struct txn *txn, struct disk_op *op) {
    struct file_audit *a = audit_of(op);
    enum chunk_form form;
    a->size = 0;
    a->is_shard = false;
    a->is_compressed = false;
    TRY(chunk_form_of(txn, &a->ref.digest, &form));
    a->is_shard = form == CHUNK_SHARD;
    a->is_compressed = form == CHUNK_ZSTD;
    if (!a->needs_bytes && a->is_shard) {
        return held_shard_info(txn, &a->ref.digest, &a->own_shard);
    }
    if (!a->needs_bytes) {
        return 0;
    }
    TRY(held_read(txn, &a->ref.digest, a->stored, &form, &a->size));
    return held_check(&a->ref.digest, form, a->stored, a->size);
}

static int rebuild_chunk(struct txn *txn, struct disk_op *op) {
    struct file_audit *a = audit_of(op);
    (void)txn;
    a->is_shard = false;
    return shard_set_rebuild(&a->shards, &a->ref.digest, a->stored, &a->size);
}

/* Keeps the shard that was read. Returns 0 if there are enough shards to try a rebuild, ERR_NOT_FOUND if the search has
 * to continue, or ERR_NOMEM. */
static int collect_shard(struct file_audit *a) {
    if (!a->needs_bytes) {
        /* Only the node's own disk is searched, and it has one of the k shards that a rebuild needs. */
        a->shards_missing = a->own_shard.k - 1u;
        return ERR_NOT_FOUND;
    }
    uint8_t *bytes = malloc(a->size);
    if (!bytes) {
        return ERR_NOMEM;
    }

    memcpy(bytes, a->stored, a->size);
    int rc = shard_set_add(&a->shards, a->disks_tried, blob_take(bytes, a->size));
    unsigned missing = shard_set_missing(&a->shards);
    a->shards_missing = MAX(missing, 1); /* if the rebuild fails */
    if (rc != 0 || missing != 0) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static void count_shortage(struct file_audit *a) {
    if (a->shards_missing > 0) {
        a->shortage.chunks++;
    }
    a->shortage.missing = MAX(a->shards_missing, a->shortage.missing);
}

static void descend_into_list(struct file_audit *a, const struct chunk_ref *list) {
    if (a->depth > CHUNK_LISTS_MAX) {
        a->is_incomplete = true;
        return;
    }
    struct audit_level *below = &a->levels[a->depth];
    if (chunk_list_decode(list, a->stored, a->size, below->chunks, &below->count) != 0) {
        a->is_incomplete = true;
        return;
    }
    below->next = 0;
    a->depth++;
}

static void file_chunk_found(struct file_audit *a, bool is_elsewhere) {
    const struct audit_level *level = &a->levels[a->depth - 1];
    const struct chunk_ref *chunk = &level->chunks[level->next - 1];
    if (chunk_ref_is_list(chunk)) {
        descend_into_list(a, chunk);
    }
    add_change(a, CHANGE_PUT_REF, is_elsewhere);
}

/* The node looks for every referenced chunk, and reports those that are lost. */
static void restore_ref(struct file_audit *a, int status) {
    const struct audit_level *level = &a->levels[a->depth - 1];
    const struct chunk_ref *chunk = &level->chunks[level->next - 1];
    if (digest_equal(&chunk->digest, &(const struct digest){0})) {
        return; /* it stands for a lost block of a file system, and nothing would drop its reference */
    }
    if (status == 0 && chunk_ref_is_list(chunk)) {
        descend_into_list(a, chunk);
    } else {
        a->size = CHUNK_HEADER_SIZE + MIN(chunk->size, CHUNK_PLAIN_MAX);
    }
    add_change(a, is_combined(a) ? CHANGE_PUT_REF : CHANGE_RESTORE_REF, false);
}

/* Arcs that are lost, or that come from copies of different ages, may lack the references of a file. */
static bool has_all_references(const struct file_audit *a) {
    return a->params.source_count <= 1 && !memchr(a->params.lost_arcs, true, (size_t)1 << a->params.bits);
}

static void file_chunk_missing(struct file_audit *a) {
    const struct audit_level *level = &a->levels[a->depth - 1];
    const bool is_list = chunk_ref_is_list(&level->chunks[level->next - 1]);
    if (is_list && !has_all_references(a)) {
        a->missing = (struct digest){0};
    } else if (!a->is_incomplete) {
        a->missing = a->ref.digest;
    }
    a->is_incomplete = true;
    a->has_lost_list |= is_list;
    count_shortage(a);
    restore_ref(a, ERR_NOT_FOUND);
}

static void file_search_ended(struct file_audit *a, int status) {
    if (a->params.mode == AUDIT_RESTORE) {
        restore_ref(a, status);
        return;
    }
    const bool is_reachable = is_combined(a) || !is_arc_lost(a, ring_position(&a->ref.digest));
    if (status == 0 && is_reachable) {
        file_chunk_found(a, a->disks_tried > 1);
        return;
    }
    file_chunk_missing(a);
}

static void ref_search_ended(struct file_audit *a, int status) {
    if (!is_combined(a)) {
        if (a->is_shard) {
            add_change(a, CHANGE_DELETE_REF, false);
        }
        return;
    }
    if (status == 0) {
        add_change(a, CHANGE_KEEP_CHUNK, a->disks_tried > 1);
    } else if (!a->has_lost_list) {
        add_change(a, CHANGE_DELETE_REF, false);
    }
}

/* The names of lost arcs enter the record of loss, and their chunks stay. */
static bool records_name(const struct file_audit *a) {
    return is_arc_lost(a, name_position(&a->ref.name));
}

static void look_on_next_disk(struct file_audit *a);

/* A copy that cannot be read counts as missing, and another disk may have the chunk. */
static void chunk_was_read(struct file_audit *a, int status) {
    if (status == 0 && a->is_shard) {
        status = collect_shard(a);
        if (status == 0) {
            disk_work(a->params.disk, prepare(a, rebuild_chunk, chunk_was_read));
            return;
        }
    }
    if (status == ERR_NOMEM || status == ERR_ABORTED) {
        finish(a, status);
        return;
    }
    if (status != 0 && a->disks_tried <= a->params.source_count) {
        look_on_next_disk(a);
        return;
    }
    if (!a->params.events.progress(a->params.events.ctx, status == 0 ? a->size : 0)) {
        finish(a, ERR_ABORTED);
        return;
    }

    if (a->in_refs) {
        ref_search_ended(a, status);
        if (records_name(a)) {
            add_change(a, CHANGE_LOST_NAME, false);
        }
    } else {
        file_search_ended(a, status);
    }
    advance(a);
}

/* The audited disk is tried first, and then each source. So disks_tried > 1 means that a chunk came from a source. */
static void look_on_next_disk(struct file_audit *a) {
    struct disk *disk = a->params.disk;
    if (a->disks_tried > 0) {
        disk = a->params.sources[a->disks_tried - 1];
    }
    a->disks_tried++;
    disk_read(disk, DISK_CHUNKS, prepare(a, read_chunk, chunk_was_read));
}

static void look_for_chunk(struct file_audit *a, bool is_list) {
    a->needs_bytes = is_list || is_combined(a);
    a->disks_tried = a->shards_missing = 0;
    shard_set_release(&a->shards);
    if (!a->stored) {
        a->stored = malloc(CHUNK_STORED_MAX);
    }
    if (a->stored) {
        look_on_next_disk(a);
    } else {
        finish(a, ERR_NOMEM);
    }
}

/* ---- files and references ---------------------------------------------------------------------------------------- */

static struct broken_inode *find_broken(const struct file_audit *a, const struct name *label) {
    char text[NAME_TEXT_MAX + 1];
    struct broken_inode *found;
    const size_t size = name_text(label, text);
    HASH_FIND(hh, a->broken, text, size, found);
    return found;
}

static void add_broken(struct file_audit *a, const struct name *label) {
    char text[NAME_TEXT_MAX + 1];
    const size_t size = name_text(label, text);
    struct broken_inode *added = calloc(1, sizeof(*added) + size + 1);
    CHECK(added);
    memcpy(added->label, text, size);
    HASH_ADD_KEYPTR(hh, a->broken, added->label, size, added);
}

/* If the entry is that of a broken inode, this replaces its label by its path. */
static bool take_broken_path(struct txn *txn, struct file_audit *a) {
    struct broken_inode *broken = find_broken(a, &a->file.label.name);
    if (!broken || !salvage_entry_path(txn, &a->cursor, &a->file.label.name)) {
        return false;
    }
    broken->has_path = true;
    return true;
}

static void report_pathless(const struct file_audit *a) {
    for (const struct broken_inode *broken = a->broken; broken; broken = broken->hh.next) {
        struct name label;
        if (!broken->has_path && name_parse(broken->label, strlen(broken->label), &label) == 0) {
            a->params.events.lost(a->params.events.ctx, FILE_UNREADABLE, &label);
        }
    }
}

/* Advances to the next file that has chunks to check. A file with inline content is counted as readable on the way. */
static int scan_files(struct txn *txn, struct file_audit *a) {
    a->has_row = false;
    for (uint32_t i = 0; i < SCAN_ROWS && !a->has_row; i++) {
        TRY(salvage_next_file(txn, &a->cursor, &a->file));
        /* Skip the rows of a lost arc: a node's own disk may still have them from a replica that was removed. */
        if (!is_arc_lost(a, name_position(&a->file.name))) {
            a->has_row = a->file.is_entry ? take_broken_path(txn, a) : a->file.chunk_count > 0;
            if (!a->has_row && a->file.is_current) {
                a->readable++;
            }
        }
    }
    return 0;
}

static int scan_refs(struct txn *txn, struct file_audit *a) {
    a->has_row = false;
    for (uint32_t i = 0; i < SCAN_ROWS && !a->has_row; i++) {
        TRY(salvage_next_ref(txn, &a->cursor, &a->ref));
        a->has_row = is_arc_lost(a, name_position(&a->ref.name)) || (is_combined(a) && a->ref.is_pending);
    }
    return 0;
}

static void begin_file(struct file_audit *a) {
    struct audit_level *top = &a->levels[0];
    top->next = 0;
    for (top->count = 0; top->count < a->file.chunk_count; top->count++) {
        top->chunks[top->count] = a->file.chunks[top->count];
    }
    a->depth = 1;
    a->is_incomplete = false;
    a->missing = (struct digest){0};
    a->ref = (struct salvage_ref){.version = a->file.version, .name = a->file.name};
}

static void end_file(struct file_audit *a) {
    const struct salvage_label *label = &a->file.label;
    if (!a->is_incomplete) {
        if (a->file.is_current && !a->file.is_block) {
            a->readable++;
        }
        return;
    }
    if (!a->file.is_current) {
        a->params.events.lost(a->params.events.ctx, FILE_VERSION_UNREADABLE, &label->name);
        return;
    }

    /* An inode is reported once, however many of its blocks are incomplete. */
    if (a->file.is_block && find_broken(a, &label->name)) {
        return;
    }
    if (a->file.is_block) {
        add_broken(a, &label->name);
    } else {
        a->params.events.lost(a->params.events.ctx, FILE_UNREADABLE, &label->name);
    }
    a->ref = (struct salvage_ref){.digest = a->missing, .version = label->version, .name = label->name};
    add_change(a, CHANGE_UNREADABLE, false);
}

static void audit_ref(struct file_audit *a) {
    bool is_name_lost = is_arc_lost(a, name_position(&a->ref.name));
    if (is_name_lost) {
        a->params.events.lost(a->params.events.ctx, FILE_NAME_LOST, &a->ref.name);
    }
    if (is_name_lost && a->params.mode != AUDIT_RECORD && !records_name(a)) {
        add_change(a, CHANGE_DELETE_REF, false);
        advance(a);
    } else {
        look_for_chunk(a, false); /* A prepared transaction may still store a pending version. */
    }
}

static int scan(struct txn *txn, struct disk_op *op) {
    struct file_audit *a = audit_of(op);
    if (a->params.replayed) {
        txn = overlay_on(a->params.replayed, txn);
    }
    if (a->in_refs) {
        return scan_refs(txn, a);
    }
    return scan_files(txn, a);
}

static int remove_marks(struct txn *txn, struct disk_op *op) {
    const struct file_audit *a = audit_of(op);
    for (uint32_t i = 0; i < 1u << a->params.bits; i++) {
        struct machine_arc arc = {0};
        ring_arc_range(i, a->params.bits, &arc.first, &arc.last);
        TRY(salvage_remove_marks(txn, &arc));
    }
    return 0;
}

static void scan_ended(struct file_audit *a) {
    if (a->batch_count > 0) {
        flush(a); /* The scan is repeated, and ends again. */
        return;
    }
    if (!a->in_refs) {
        report_pathless(a);
    }
    if (!a->in_refs && a->params.mode != AUDIT_RESTORE) {
        a->in_refs = true;
        a->cursor = (struct salvage_cursor){0};
        advance(a);
    } else if (a->params.mode == AUDIT_RECORD) {
        disk_write(a->params.disk, DISK_META, prepare(a, remove_marks, finish));
    } else {
        finish(a, 0);
    }
}

static void row_read(struct file_audit *a, int status) {
    if (status != 0 && status != ERR_NOT_FOUND) {
        finish(a, status);
        return;
    }
    if (!a->params.events.progress(a->params.events.ctx, 0)) {
        finish(a, ERR_ABORTED);
        return;
    }
    if (status == ERR_NOT_FOUND) {
        scan_ended(a);
    } else if (!a->has_row) {
        advance(a);
    } else if (!a->in_refs && a->file.is_entry) {
        a->params.events.lost(a->params.events.ctx, FILE_UNREADABLE, &a->file.label.name);
        advance(a);
    } else if (!a->in_refs) {
        begin_file(a);
        advance(a);
    } else {
        audit_ref(a);
    }
}

static void advance(struct file_audit *a) {
    if (a->batch_count + STEP_CHANGES_MAX > BATCH_CHANGES || a->batch_bytes >= BATCH_BYTES) {
        flush(a);
        return;
    }

    while (a->depth > 0) {
        struct audit_level *level = &a->levels[a->depth - 1];
        if (level->next < level->count) {
            const struct chunk_ref *chunk = &level->chunks[level->next++];
            a->ref.digest = chunk->digest;
            look_for_chunk(a, chunk_ref_is_list(chunk));
            return;
        }
        if (--a->depth == 0) {
            end_file(a);
        }
    }
    disk_read(a->params.disk, DISK_META, prepare(a, scan, row_read));
}

/* ---- starting and stopping --------------------------------------------------------------------------------------- */

int file_audit_new(const struct file_audit_params *params, struct file_audit **ret_audit) {
    CHECK(params->events.lost && params->events.progress && params->events.done && params->lost_arcs);
    CHECK((params->mode == AUDIT_INSPECT) == (params->replayed != NULL));
    struct file_audit *a = calloc(1, sizeof(*a));
    if (!a) {
        return ERR_NOMEM;
    }
    a->params = *params;
    advance(a);
    *ret_audit = a;
    return 0;
}

void file_audit_stop(struct file_audit *a) {
    a->is_stopped = true;
}

void file_audit_free(struct file_audit *a) {
    if (a) {
        struct broken_inode *broken, *next;
        HASH_ITER(hh, a->broken, broken, next) {
            HASH_DEL(a->broken, broken);
            free(broken);
        }
        clear_batch(a);
        shard_set_release(&a->shards);
        free(a->stored);
        free(a);
    }
}

uint64_t file_audit_readable(const struct file_audit *a) {
    return a->readable - MIN(a->readable, HASH_COUNT(a->broken));
}

struct shard_shortage file_audit_shortage(const struct file_audit *a) {
    return a->shortage;
}
