/* Multipart uploads, composed ranges and listings with folders. Each round of a task has a new key, and its steps
 * follow each other, so a model of the parts and of the file predicts every response. A completion with an unknown
 * outcome is repeated, or races with an abort: exactly one of the two takes effect. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "node/wire/pieces.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/content.h"
#include "simnet/world/misreads.h"

#define UPLOADERS 3
#define PARTS 4
#define PART_SIZE_MAX (2 * CHUNK_PLAIN_MAX + 50000)
#define BUCKET "uploaders/"
#define TRIES_MAX 4          /* Per step. */
#define LARGE_FILE_REREADS 8 /* Only a connection that has already read a large chunk has shared memory. */
#define SMALL_WINDOW 65536

enum upload_step {
    STEP_BEGIN,
    STEP_PART,
    STEP_LIST_PARTS,
    STEP_LIST_OPEN,
    STEP_COMPLETE,
    STEP_REPEAT,
    STEP_LIST_CLOSED,
    STEP_LATE_PART,
    STEP_COMPOSE,
    STEP_GET,
    STEP_REREAD, /* The whole file and a range of it, in turns. */
    STEP_LIST_FILES,
    STEP_ABORT,
    STEP_GET_ABORTED,
    STEP_REMOVE
};

struct model_part {
    bool exists;
    uint64_t content, size;
    uint8_t version[VERSION_SIZE];
};

struct uploader {
    struct task task;
    enum upload_step step;
    uint32_t round, tries;
    char name[NAME_TEXT_MAX + 1];
    size_t folder_size; /* Length of the name's folder prefix. */
    uint8_t upload[UPLOAD_ID_SIZE], version[VERSION_SIZE];
    struct model_part parts[PARTS + 1], sent;
    uint32_t sent_number, parts_left, rereads_left;
    struct piece range;       /* Of the current get. */
    bool trusts_checksums;    /* That get does, for all chunks. */
    uint64_t sealed_misreads; /* Their number when it began. */
    struct buf pieces, file;
    bool completion_sent, is_composed;
    uint64_t seen; /* Entries or bytes of the current operation; for a listing of parts, the last number. */
};

struct uploaders {
    struct task_group group;
    struct uploader all[UPLOADERS];
};

static void expect(struct uploader *u, bool holds, const char *description) {
    if (!holds) {
        task_group_fail(u->task.group, "task %" PRIu32 ", round %" PRIu32 ", step %d: %s", u->task.number, u->round,
                        (int)u->step, description);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static struct client_message change_of(const struct uploader *u, enum client_kind kind) {
    return (struct client_message){.kind = kind, .u.put.name = client_text_of(u->name)};
}

static struct client_message upload_change_of(const struct uploader *u, enum client_kind kind, uint32_t part) {
    struct client_message m = change_of(u, kind);
    memcpy(m.u.put.upload.id, u->upload, sizeof(u->upload));
    m.u.put.upload.part = part;
    return m;
}

/* Some keys have the greatest length, and some a control character. */
static struct client_op *begin_round(struct uploader *u, struct client *c) {
    struct prng *p = &u->task.prng;
    u->folder_size = (size_t)snprintf(u->name, sizeof(u->name), BUCKET "%" PRIu32 "-%" PRIu32 "%s--", u->task.number,
                                      ++u->round, prng_chance(p, PRNG_MILLION / 4) ? "\r" : "");
    const size_t size = prng_chance(p, PRNG_MILLION / 4) ? strlen(BUCKET) + NAME_KEY_MAX : u->folder_size + 1;
    memset(u->name + u->folder_size, 'k', size - u->folder_size);
    u->name[size] = '\0';
    memset(u->parts, 0, sizeof(u->parts));
    u->parts_left = (uint32_t)prng_range(p, 1, PARTS + 1);
    u->completion_sent = u->is_composed = false;
    const struct client_message m = change_of(u, CLIENT_UPLOAD_BEGIN);
    return client_file_request(c, NULL, &m, NULL);
}

static void append_content(struct buf *b, uint64_t content, uint64_t offset, uint64_t size) {
    if (size > 0) {
        content_fill(content, offset, buf_extend(b, (size_t)size), (size_t)size);
    }
}

static struct client_op *send_part(struct uploader *u, struct client *c) {
    struct prng *p = &u->task.prng;
    struct buf body;
    const uint64_t most = prng_chance(p, PRNG_MILLION / 12) ? PART_SIZE_MAX : 2 * INLINE_MAX;
    u->sent_number = (uint32_t)prng_range(p, 1, PARTS);
    u->sent = (struct model_part){.exists = true,
                                  .content = prng_below(p, CONTENT_REPEATS),
                                  .size = prng_chance(p, PRNG_MILLION / 10) ? 0 : prng_below(p, most)};
    struct client_message m = upload_change_of(u, CLIENT_PUT, u->sent_number);
    m.u.put.size = u->sent.size;
    buf_init(&body, PART_SIZE_MAX);
    append_content(&body, u->sent.content, 0, u->sent.size);
    struct client_op *op = client_file_request(c, NULL, &m, &body);
    buf_release(&body);
    return op;
}

static void draw_range(struct prng *p, uint64_t size, struct piece *piece) {
    piece->offset = prng_chance(p, PRNG_MILLION / 2) ? 0 : prng_below(p, size + 1);
    piece->length = prng_chance(p, PRNG_MILLION / 2) ? size - piece->offset : prng_below(p, size - piece->offset + 1);
}

static void plan_completion(struct uploader *u) {
    buf_clear(&u->pieces);
    buf_clear(&u->file);
    for (uint32_t i = 1; i <= PARTS; i++) {
        struct piece piece = {.part = i, .length = PIECE_TO_END};
        if (!u->parts[i].exists) {
            continue;
        }
        memcpy(piece.version, u->parts[i].version, sizeof(piece.version));
        if (prng_chance(&u->task.prng, PRNG_MILLION / 4)) {
            draw_range(&u->task.prng, u->parts[i].size, &piece);
        }
        schema_encode(&piece_schema, &piece, &u->pieces);
        append_content(&u->file, u->parts[i].content, piece.offset,
                       piece.length == PIECE_TO_END ? u->parts[i].size : piece.length);
    }
}

static struct client_op *complete(struct uploader *u, struct client *c) {
    struct client_message m = upload_change_of(u, CLIENT_COMPOSE_PIECES, 0);
    m.u.put.condition = u->round % 2 ? CLIENT_ABSENT : CLIENT_ANY;
    if (!u->completion_sent) {
        plan_completion(u);
    }
    u->completion_sent = true;
    return client_file_request(c, NULL, &m, &u->pieces);
}

/* Replaces the file with one or two ranges of itself. */
static struct client_op *compose(struct uploader *u, struct client *c) {
    const struct client_message m = change_of(u, CLIENT_COMPOSE_PIECES);
    struct buf old = u->file;
    buf_init(&u->file, SIZE_MAX);
    buf_clear(&u->pieces);
    for (uint64_t left = prng_range(&u->task.prng, 1, 2); left > 0; left--) {
        struct piece piece = {.name = {u->name, strlen(u->name)}};
        memcpy(piece.version, u->version, sizeof(piece.version));
        draw_range(&u->task.prng, old.size, &piece);
        schema_encode(&piece_schema, &piece, &u->pieces);
        if (piece.length > 0) {
            buf_append(&u->file, old.bytes + piece.offset, (size_t)piece.length);
        }
    }
    buf_release(&old);
    u->is_composed = true;
    return client_file_request(c, NULL, &m, &u->pieces);
}

static struct client_op *list(struct uploader *u, struct client *c) {
    struct client_list_params p = {.scope = LISTING_UPLOADS,
                                   .prefix = {u->name, u->folder_size},
                                   .page_size = (uint32_t)prng_range(&u->task.prng, 1, 3)};
    if (u->step == STEP_LIST_PARTS) {
        p.scope = LISTING_PARTS;
        p.prefix = client_text_of(u->name);
        memcpy(p.after_version, u->upload, sizeof(u->upload));
    } else if (u->step == STEP_LIST_FILES) {
        p.scope = LISTING_FILES;
        p.prefix = client_text_of(BUCKET);
        p.delimiter = (struct key_bytes){"--", 2};
    }
    return client_list(c, NULL, &p);
}

static uint64_t count_sealed_misreads(const struct uploader *u) {
    return sim_sealed_misreads(u->task.group->pool->swarm->sim);
}

static struct client_op *get(struct uploader *u, struct client *c) {
    struct prng *p = &u->task.prng;
    struct client_message m = {.kind = CLIENT_GET,
                               .u.get = {.name = client_text_of(u->name), .length = CLIENT_SIZE_UNKNOWN}};
    u->range = (struct piece){.length = u->file.size};
    if (u->step == STEP_REREAD && u->rereads_left % 2 == 1) {
        draw_range(p, u->file.size, &u->range);
        m.u.get.offset = u->range.offset;
        m.u.get.length = u->range.length;
    }

    struct client_get_params params = {.request = &m, .trusts_checksums = prng_chance(p, PRNG_MILLION / 2)};
    if (prng_chance(p, PRNG_MILLION / 4)) {
        params.window = prng_range(p, SMALL_WINDOW, 2 * CHUNK_PLAIN_MAX);
    }
    u->trusts_checksums = params.trusts_checksums;
    u->sealed_misreads = count_sealed_misreads(u);
    return client_get(c, NULL, &params);
}

static struct client_op *uploader_start(struct task *t, struct client *c) {
    struct uploader *u = (struct uploader *)t;
    struct client_message m = upload_change_of(u, CLIENT_UPLOAD_ABORT, 0);
    u->seen = 0;
    switch (u->step) {
    case STEP_BEGIN:
        return begin_round(u, c);
    case STEP_PART:
    case STEP_LATE_PART:
        return send_part(u, c);
    case STEP_COMPLETE:
    case STEP_REPEAT:
        return complete(u, c);
    case STEP_COMPOSE:
        return compose(u, c);
    case STEP_GET:
    case STEP_REREAD:
    case STEP_GET_ABORTED:
        return get(u, c);
    case STEP_REMOVE:
        m = change_of(u, CLIENT_RM);
        m.u.put.removal = CLIENT_RM_NOW;
        return client_file_request(c, NULL, &m, NULL);
    case STEP_ABORT:
        return client_file_request(c, NULL, &m, NULL);
    default:
        return list(u, c);
    }
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static uint32_t part_after(const struct uploader *u, uint64_t number) {
    while (++number <= PARTS && !u->parts[number].exists) {
    }
    return number <= PARTS ? (uint32_t)number : 0;
}

static void check_entry(struct uploader *u, const struct client_listed *l) {
    const struct client_entry *e = &l->entry;
    if (u->step == STEP_LIST_FILES) {
        expect(u, l->is_folder, "a listing of folders has a file");
        u->seen += e->name.size == u->folder_size && memcmp(e->name.bytes, u->name, u->folder_size) == 0;
    } else if (u->step == STEP_LIST_PARTS) {
        const struct model_part *part = &u->parts[u->seen = part_after(u, u->seen)];
        expect(u, e->part == u->seen && e->size == part->size && memcmp(e->version, part->version, VERSION_SIZE) == 0,
               "a listed part differs from the acknowledged one");
    } else {
        u->seen += memcmp(e->version, u->upload, sizeof(u->upload)) == 0 && e->name.size == strlen(u->name);
    }
}

/* A range relies on checksums only in the chunks that it cuts, which reach at most a chunk's size into it. */
static bool may_rely_on_checksums(const struct uploader *u, uint64_t at) {
    const uint64_t end = u->range.offset + u->range.length;
    const bool is_near_first_cut = u->range.offset > 0 && at - u->range.offset < CHUNK_PLAIN_MAX;
    const bool is_near_last_cut = end < u->file.size && end - at < CHUNK_PLAIN_MAX;
    return u->trusts_checksums || is_near_first_cut || is_near_last_cut;
}

/* Only a digest reveals wrong bytes that a disk has returned with a valid checksum (I8). */
static bool may_be_delivered(const struct uploader *u, const uint8_t *bytes, size_t size) {
    if (size > u->range.length - u->seen) {
        return false;
    }
    const uint64_t first = u->range.offset + u->seen;
    if (memcmp(bytes, u->file.bytes + first, size) == 0) {
        return true;
    }
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] != u->file.bytes[first + i] && !may_rely_on_checksums(u, first + i)) {
            return false;
        }
    }
    return count_sealed_misreads(u) != u->sealed_misreads;
}

static void uploader_progress(struct task *t) {
    struct uploader *u = (struct uploader *)t;
    struct client_listed listed;
    const uint8_t *bytes;
    size_t size;
    if (u->step == STEP_GET || u->step == STEP_REREAD || u->step == STEP_GET_ABORTED) {
        while (client_get_read(t->op, &bytes, &size) == 0) {
            expect(u, may_be_delivered(u, bytes, size), "the file differs from its pieces");
            u->seen += size;
        }
    } else if (u->step == STEP_LIST_PARTS || u->step == STEP_LIST_OPEN || u->step == STEP_LIST_CLOSED ||
               u->step == STEP_LIST_FILES) {
        while (client_list_next(t->op, &listed) == 0) {
            check_entry(u, &listed);
        }
    }
}

static const uint8_t *result_version(const struct uploader *u) {
    const struct client_message *m;
    CHECK(client_call_next(u->task.op, &m, NULL) == 0);
    return m->u.result.version;
}

static enum upload_step after_success(struct uploader *u) {
    switch (u->step) {
    case STEP_BEGIN:
        memcpy(u->upload, result_version(u), sizeof(u->upload));
        return STEP_PART;
    case STEP_PART:
        u->parts[u->sent_number] = u->sent;
        memcpy(u->parts[u->sent_number].version, result_version(u), VERSION_SIZE);
        return --u->parts_left > 0 ? STEP_PART : STEP_LIST_PARTS;
    case STEP_LIST_PARTS:
        expect(u, part_after(u, u->seen) == 0, "an acknowledged part is not listed");
        return STEP_LIST_OPEN;
    case STEP_LIST_OPEN:
        expect(u, u->seen == 1, "an open upload is not listed once");
        return prng_chance(&u->task.prng, PRNG_MILLION / 6) ? STEP_ABORT : STEP_COMPLETE;
    case STEP_COMPLETE:
        memcpy(u->version, result_version(u), sizeof(u->version));
        return STEP_REPEAT;
    case STEP_REPEAT:
        expect(u, memcmp(u->version, result_version(u), sizeof(u->version)) == 0, "a repetition makes another version");
        return STEP_LIST_CLOSED;
    case STEP_LIST_CLOSED:
        expect(u, u->seen == 0, "a completed upload is listed");
        return STEP_LATE_PART;
    case STEP_COMPOSE:
        return STEP_GET;
    case STEP_GET:
        expect(u, u->seen == u->file.size, "the file is shorter than its pieces");
        u->task.group->completed++;
        u->rereads_left = u->file.size >= CHUNK_PLAIN_MAX / 2 ? LARGE_FILE_REREADS : 1;
        return STEP_REREAD;
    case STEP_REREAD:
        expect(u, u->seen == u->range.length, "a get returns fewer bytes than requested");
        if (--u->rereads_left > 0) {
            return STEP_REREAD;
        }
        return u->is_composed ? STEP_LIST_FILES : STEP_COMPOSE;
    case STEP_LIST_FILES:
        expect(u, u->seen == 1, "the folder of a file is not listed once");
        return STEP_REMOVE;
    case STEP_ABORT:
        return STEP_GET_ABORTED;
    default:
        expect(u, u->step == STEP_REMOVE, "an upload that has ended takes a part, or becomes a file after its abort");
        return STEP_BEGIN;
    }
}

/* An abort that finds no upload has lost to the completion, or to an earlier attempt of its own. */
static enum upload_step after_not_found(struct uploader *u) {
    if (u->step == STEP_ABORT && u->completion_sent && u->tries == 0) {
        return STEP_COMPLETE;
    }
    expect(u,
           u->step == STEP_LATE_PART || u->step == STEP_GET_ABORTED || u->step == STEP_REMOVE ||
               (u->step == STEP_ABORT && u->tries > 0),
           "an upload, a part or a file is missing");
    return u->step == STEP_LATE_PART ? STEP_GET : u->step == STEP_ABORT ? STEP_REMOVE : STEP_BEGIN;
}

/* A change with an unknown outcome spoils the model, unless it can be repeated. */
static enum upload_step after_fault(struct uploader *u) {
    if (u->step == STEP_BEGIN || u->tries + 1 == TRIES_MAX) {
        return STEP_BEGIN;
    }
    if (u->step == STEP_PART || (u->step == STEP_COMPLETE && prng_chance(&u->task.prng, PRNG_MILLION / 3))) {
        return STEP_ABORT;
    }
    return u->step == STEP_COMPOSE ? STEP_REMOVE : u->step;
}

static void uploader_ended(struct task *t, int status) {
    struct uploader *u = (struct uploader *)t;
    const bool is_withdrawn = status == ERR_ABORTED && strstr(client_op_error(t->op), "its cause was lost");
    if (status != 0 && status != ERR_NOT_FOUND && !is_withdrawn) {
        task_expect_fault(t, status);
    }
    const enum upload_step next = status == 0               ? after_success(u)
                                  : status == ERR_NOT_FOUND ? after_not_found(u)
                                                            : after_fault(u);
    u->tries = status != 0 && next == u->step && next != STEP_BEGIN ? u->tries + 1 : 0;
    u->step = next;
}

static void uploaders_init(struct task_group *g) {
    static const struct task_type uploader = {
        .start = uploader_start, .progress = uploader_progress, .ended = uploader_ended, .pause_us = 400 * SIM_MS};
    for (struct uploader *u = ((struct uploaders *)g)->all; u < ((struct uploaders *)g)->all + UPLOADERS; u++) {
        buf_init(&u->pieces, PIECES_BYTES_MAX);
        buf_init(&u->file, SIZE_MAX);
        task_add(g, &u->task, &uploader);
    }
}

static void uploaders_release(struct task_group *g) {
    for (struct uploader *u = ((struct uploaders *)g)->all; u < ((struct uploaders *)g)->all + UPLOADERS; u++) {
        buf_release(&u->pieces);
        buf_release(&u->file);
    }
}

const struct task_group_type uploaders_type = {.name = "uploads",
                                               .size = sizeof(struct uploaders),
                                               .chance = 250000,
                                               .init = uploaders_init,
                                               .release = uploaders_release};
