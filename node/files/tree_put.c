/* Continues a put whose bucket has turned out to have the layout `fs`. The flat put is over by then, and only holds the
 * parameters and the result.
 *
 * A small file takes one command. A larger one is written block by block into a hidden file, which the last command
 * links. The hidden file of a put that fails expires like any orphan. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/files/put_internal.h"
#include "node/files/tree_internal.h"

#define BLOCKS_MAX 12  /* that are not written yet, before the client must wait */
#define EXTENTS_MAX 64 /* in one FS_WRITE */

struct tree_block {
    struct tree_put *put;
    TAILQ_ENTRY(tree_block) link;
    struct fs_extent extent; /* its chunk has no size until it is durable */
};

/* It lives as long as its put, to which each of its callbacks holds a reference. */
struct tree_put {
    struct files_put *put;
    struct buf fill; /* the block being gathered */
    TAILQ_HEAD(, tree_block) blocks;
    uint32_t block_count;
    uint64_t next_index;
    struct file_sections sections;
    uint64_t inode; /* 0: there is no hidden file yet */
    uint64_t kept_ms, before;
    bool has_ended, is_over;
    bool is_waiting; /* for a command */
    struct timer timer;
};

static void advance(struct tree_put *t);

static void block_free(struct tree_put *t, struct tree_block *block) {
    TAILQ_REMOVE(&t->blocks, block, link);
    t->block_count--;
    free(block);
}

void tree_put_free(struct tree_put *t) {
    if (!t) {
        return;
    }
    timer_stop(t->put->files->params.timers, &t->timer);
    while (!TAILQ_EMPTY(&t->blocks)) {
        block_free(t, TAILQ_FIRST(&t->blocks));
    }
    buf_release(&t->fill);
    file_sections_release(&t->sections);
    free(t);
}

static void finish(struct tree_put *t, const struct tree_response *response) {
    struct files_put *p = t->put;
    if (!t->is_over) {
        t->is_over = true;
        buf_release(&t->fill);
        tree_report(response, p->params.verb, &p->name, &p->result);
        p->result.before = response->status ? 0 : t->before;
        timer_start(p->files->params.timers, &p->timer, clock_now_ms(p->files->params.clock));
    }
}

void tree_put_fail(struct tree_put *t, int status, const char *remedy) {
    finish(t, &(const struct tree_response){.status = status, .remedy = remedy});
}

/* ---- blocks ---- */

static void chunk_stored(void *ctx, const struct files_result *result) {
    struct tree_block *block = ctx;
    struct tree_put *t = block->put;
    if (result->status != 0) {
        tree_put_fail(t, result->status, NULL);
    } else {
        block->extent.chunk.size = (uint32_t)result->size;
        block->extent.chunk.digest = result->chunk;
        block->extent.since_ms = result->modified_ms;
        t->before += result->before;
    }
    advance(t);
    put_unref(t->put);
}

static void store_block(struct tree_put *t) {
    struct files_put *p = t->put;
    const struct name tree = tree_name(&p->name);
    struct tree_block *block = calloc(1, sizeof(*block));
    char text[NAME_TEXT_MAX + 1];
    struct files_put_params params = {.verb = p->params.verb,
                                      .name = text,
                                      .name_size = name_text(&tree, text),
                                      .hides_deduplication = p->params.hides_deduplication,
                                      .done = chunk_stored,
                                      .ctx = block};
    CHECK(block);
    *block = (struct tree_block){.put = t, .extent = {.index = t->next_index++, .revision = FS_ANY_REVISION}};
    TAILQ_INSERT_TAIL(&t->blocks, block, link);
    t->block_count++;

    put_u64(block->extent.chunk.nonce, random_u64(p->files->params.random));
    put_u64(block->extent.chunk.nonce + sizeof(uint64_t), random_u64(p->files->params.random));
    fs_reference_id(&tree, &block->extent.chunk, params.chunk_version.bytes);

    p->refs++;
    struct files_put *chunk = files_put_begin(p->files, &params);
    files_put_data(chunk, t->fill.bytes, t->fill.size);
    files_put_end(chunk);
    buf_clear(&t->fill);
}

void tree_put_data(struct tree_put *t, const uint8_t *bytes, size_t size) {
    while (size > 0 && !t->is_over) {
        const size_t take = MIN(size, FS_BLOCK - t->fill.size);
        buf_append(&t->fill, bytes, take);
        bytes += take;
        size -= take;
        if (t->fill.error) {
            tree_put_fail(t, t->fill.error, NULL);
        } else if (t->fill.size == FS_BLOCK) {
            store_block(t);
            advance(t);
        }
    }
}

void tree_put_end(struct tree_put *t) {
    if (put_needs_key(t->put)) {
        tree_put_fail(t, ERR_ENCRYPTED, FILES_OTHER_KEY);
    }
    const bool is_inline = t->next_index == 0 && t->fill.size <= INLINE_MAX;
    if (!t->is_over && !is_inline && t->fill.size > 0) {
        store_block(t);
    }
    t->has_ended = true;
    advance(t);
}

bool tree_put_is_over(const struct tree_put *t) {
    return t->is_over;
}

bool tree_put_wants(const struct tree_put *t) {
    return !t->is_over && !t->has_ended && t->block_count < BLOCKS_MAX;
}

size_t tree_put_held(const struct tree_put *t) {
    return t->fill.size;
}

/* ---- commands ---- */

static void step_applied(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct tree_put *t = ctx;
    struct files_put *p = t->put;
    const struct tree_response r = tree_result_of(status, result);
    (void)config;
    CHECK(t->is_waiting);
    t->is_waiting = false;
    t->inode = r.fs.inode.number;
    if (r.status != 0) {
        finish(t, &r);
    }
    advance(t);
    if (tree_put_wants(t) && p->params.more) {
        p->params.more(p->params.ctx);
    }
    put_unref(p);
}

static void file_linked(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct tree_put *t = ctx;
    struct tree_response r = tree_result_of(status, result);
    (void)config;
    CHECK(t->is_waiting);
    t->is_waiting = false;
    if (r.fs.refusal == FS_FOLD && !t->is_over && t->fill.size > 0) {
        /* The tree cannot take the content inline. Store it as a chunk, and then link the file again. */
        file_digest_inline(t->fill.bytes, t->fill.size, &t->put->digest);
        store_block(t);
        advance(t);
    } else if (r.status == ERR_PRECONDITION && t->put->replaces) {
        tree_put_fail(t, ERR_STALE, PUT_RACED);
    } else {
        finish(t, &r);
    }
    put_unref(t->put);
}

static void file_moved(struct files_put *p, int status, bool raced, const struct command_result *result) {
    if (raced) {
        p->tree->is_waiting = false;
        tree_put_fail(p->tree, ERR_STALE, PUT_RACED);
        put_unref(p);
        return;
    }
    const bool has_refusal = status == ERR_PRECONDITION; /* The tree's response names it. */
    file_linked(p->tree, has_refusal ? 0 : status, NULL, result);
}

static struct fs_path_request request_of(const struct files_put *p, enum fs_path_action action) {
    struct fs_path_request q = tree_request(action, &p->name);
    if (action == FS_PATH_PUT || !p->params.key.retry) { /* the earlier attempt may be what breaks the condition */
        q.condition = (uint8_t)p->params.condition;
        q.match = tree_version(&p->params.match);
    }
    return q;
}

/* Returns 0 if it has sent the command. */
static int link_file(struct tree_put *t) {
    struct files_put *p = t->put;
    struct fs_path_request q = request_of(p, FS_PATH_PUT);
    q.attributes = p->attributes.are;
    q.keeps_history = p->params.keeps_history;
    q.inode = t->inode;
    q.content = (struct space_bytes){t->fill.bytes, t->fill.size};
    if (t->inode == 0) {
        file_digest_inline(t->fill.bytes, t->fill.size, &q.digest);
    } else if (digest_equal(&p->digest, &(const struct digest){0})) {
        file_sections_end(&t->sections, &q.digest);
    } else {
        q.digest = p->digest; /* of a small file that needed a chunk */
    }
    if (!p->moves) {
        tree_change(p->files, &p->name, &q, &p->params.key, file_linked, t);
        return 0;
    }

    struct buf data;
    const struct command part = tree_part(p->files, &p->name, &q, &data);
    const int rc = put_commit_move(p, &part, file_moved);
    buf_release(&data);
    return rc;
}

static bool has_durable_block(const struct tree_put *t) {
    return !TAILQ_EMPTY(&t->blocks) && TAILQ_FIRST(&t->blocks)->extent.chunk.size > 0;
}

/* Returns 0 if it has sent the command. */
static int write_blocks(struct tree_put *t) {
    struct buf extents;
    int rc = 0;
    buf_init(&extents, FS_DATA_MAX);
    for (int i = 0; i < EXTENTS_MAX && has_durable_block(t); i++) {
        struct tree_block *block = TAILQ_FIRST(&t->blocks);
        schema_encode(&fs_extent_schema, &block->extent, &extents);
        rc = file_sections_add(&t->sections,
                               &(const struct chunk_ref){block->extent.chunk.digest, block->extent.chunk.size});
        block_free(t, block);
        if (rc) {
            goto done;
        }
    }
    rc = extents.error;
    if (rc) {
        goto done;
    }

    const struct fs_request q = {.op = FS_WRITE, .inode = t->inode, .data = {extents.bytes, extents.size}};
    tree_command(t->put->files, &t->put->name, q, step_applied, t);
done:
    buf_release(&extents);
    return rc;
}

/* Sends the next command: FS_PATH_BEGIN creates the hidden file, FS_WRITE adds the durable blocks, and FS_PATH_PUT
 * links the file once no block is left. */
static void advance(struct tree_put *t) {
    struct files_put *p = t->put;
    if (t->is_over) {
        return;
    }
    if (t->is_waiting) {
        return; /* the commands are applied one at a time */
    }

    int rc = 0;
    if (t->inode == 0 && t->block_count > 0) {
        const struct fs_path_request q = request_of(p, FS_PATH_BEGIN);
        t->kept_ms = clock_now_ms(p->files->params.clock);
        tree_change(p->files, &p->name, &q, NULL, step_applied, t);
    } else if (t->has_ended && t->block_count == 0) {
        rc = link_file(t);
    } else if (has_durable_block(t)) {
        rc = write_blocks(t);
    } else {
        return;
    }
    if (rc) {
        tree_put_fail(t, rc, NULL);
        return;
    }
    t->is_waiting = true;
    p->refs++;
}

static void put_fire(struct timer *timer) {
    struct tree_put *t = CONTAINER(timer, struct tree_put, timer);
    struct files_put *p = t->put;
    const uint64_t now_ms = clock_now_ms(p->files->params.clock);
    if (!t->is_over && t->inode != 0 && now_ms >= t->kept_ms + TREE_KEEP_MS) {
        t->kept_ms = now_ms;
        tree_keep(p->files, &p->name, t->inode);
    }
    timer_start(p->files->params.timers, &t->timer, now_ms + FILES_WATCH_MS);
    if (tree_put_wants(t) && p->params.more) {
        p->params.more(p->params.ctx);
    }
}

struct tree_put *tree_put_new(struct files_put *p) {
    struct tree_put *t = calloc(1, sizeof(*t));
    CHECK(t);
    t->put = p;
    t->timer.fire = put_fire;
    buf_init(&t->fill, FS_BLOCK);
    TAILQ_INIT(&t->blocks);
    timer_start(p->files->params.timers, &t->timer, clock_now_ms(p->files->params.clock));

    if (p->params.fence.token > 0) {
        tree_put_fail(t, ERR_LAYOUT, TREE_NO_FENCES);
    } else if (object_lock_is_set(&p->attributes.are.system.lock)) {
        tree_put_fail(t, ERR_INVALID, "a bucket with the layout fs has no object lock");
    }
    return t;
}
