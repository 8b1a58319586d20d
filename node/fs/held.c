/* Holds a response about a tree back while a mount's cache could contradict it. That is so while one of its inodes has
 * an open recall, or while it conflicts with an earlier change that is held. See LEASES.md. */
#include <stdlib.h>
#include <string.h>

#include "node/fs/leader_internal.h"

#define HELD_BYTES_MAX ((size_t)16 << 20) /* on the node; further requests are retried */
#define TOUCHES_MAX 1024
#define MARK_BITS 32768
#define ANY_INODE UINT64_MAX /* each held change marks it as written */

struct touch {
    uint64_t inode;
    bool is_written;
};

struct held_request {
    TAILQ_ENTRY(held_request) link;
    uint64_t tree, index;
    bool is_command;
    bool is_change;     /* its effects are known, and later requests may conflict with them */
    bool touches_all;   /* otherwise `touches` is complete */
    struct buf touches; /* struct touch */

    struct peers_call *call; /* NULL if no response waits for this change */
    int status;
    size_t size;
    uint8_t body[];
};

/* The inodes of the changes that are held. Two may share a bit, which only makes a request wait longer. */
struct held_marks {
    bool is_used; /* the bits are cleared at their first use */
    uint8_t read[MARK_BITS / 8], written[MARK_BITS / 8];
};

static const struct touch *touches_of(const struct held_request *held, size_t *ret_count) {
    *ret_count = held->touches.size / sizeof(struct touch);
    return (const void *)held->touches.bytes;
}

/* ---- recalls ---- */

/* Whether the holder may still use a lease that an entry up to `index` has recalled. */
static bool is_unsettled(const struct led_trees *led, const struct fs_holder *holder, uint64_t tree, uint64_t index) {
    if (tree != 0 && holder->tree != 0 && holder->tree != tree) {
        return false;
    }
    return holder->count > 0 && holder->first_index <= index && clock_now_ms(led->fs->params.clock) < holder->until_ms;
}

static bool is_settled(const struct led_trees *led, uint64_t tree, uint64_t index) {
    const struct fs_holder *holder = LIST_FIRST(&led->holders);
    while (holder && !is_unsettled(led, holder, tree, index)) {
        holder = LIST_NEXT(holder, link);
    }
    return !holder && led->knows_holders && index <= led->applied;
}

static bool touches(const struct held_request *held, uint64_t inode) {
    size_t count;
    const struct touch *list = touches_of(held, &count);
    for (size_t i = 0; i < count; i++) {
        if (list[i].inode == inode) {
            return true;
        }
    }
    return held->touches_all || inode == FS_ALL_INODES;
}

static bool awaits_holder(const struct led_trees *led, const struct held_request *held) {
    const struct fs_holder *holder;
    LIST_FOREACH(holder, &led->holders, link) {
        const uint32_t count = is_unsettled(led, holder, held->tree, held->index) ? holder->count : 0;
        for (uint32_t i = 0; i < count; i++) {
            if (touches(held, get_u64(holder->recalls[i]))) {
                return true;
            }
        }
    }
    return false;
}

/* ---- conflicts ---- */

static void mark(uint8_t *bits, uint64_t tree, uint64_t inode) {
    const uint64_t bit = (tree + inode) % MARK_BITS;
    bits[bit / 8] |= (uint8_t)(1u << bit % 8);
}

static bool is_marked(const uint8_t *bits, uint64_t tree, uint64_t inode) {
    const uint64_t bit = (tree + inode) % MARK_BITS;
    return bits[bit / 8] & (1u << bit % 8);
}

static void mark_change(struct held_marks *marks, const struct held_request *held) {
    size_t count;
    const struct touch *list = touches_of(held, &count);
    if (!marks->is_used) {
        *marks = (struct held_marks){.is_used = true};
    }
    mark(marks->written, held->tree, ANY_INODE);
    if (held->touches_all) {
        mark(marks->written, held->tree, FS_ALL_INODES);
    }
    for (size_t i = 0; i < count; i++) {
        mark(list[i].is_written ? marks->written : marks->read, held->tree, list[i].inode);
    }
}

/* For its clients, a held change has not happened yet. So neither can a request that has read its result, nor one that
 * has overwritten its premises. */
static bool follows_held_change(const struct held_marks *marks, const struct held_request *held) {
    size_t count;
    const struct touch *list = touches_of(held, &count);
    if (!marks->is_used) {
        return false;
    }
    if (held->tree == 0 || is_marked(marks->written, held->tree, held->touches_all ? ANY_INODE : FS_ALL_INODES)) {
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        if (is_marked(marks->written, held->tree, list[i].inode)) {
            return true;
        }
        if (list[i].is_written && is_marked(marks->read, held->tree, list[i].inode)) {
            return true;
        }
    }
    return false;
}

/* ---- the queue ---- */

static size_t bytes_of(const struct held_request *held) {
    return sizeof(*held) + held->size + held->touches.capacity;
}

static void add_touch(struct led_trees *led, struct held_request *held, uint64_t inode, bool is_written) {
    const size_t before = bytes_of(held);
    buf_append(&held->touches, &(const struct touch){inode, is_written}, sizeof(struct touch));
    led->fs->held_bytes += bytes_of(held) - before;
    held->touches_all |= held->touches.error || inode == FS_ALL_INODES;
}

/* A query follows each command that it may have seen. Returns NULL if memory runs out. */
static struct held_request *held_new(struct led_trees *led, uint64_t tree, uint64_t index, bool is_command,
                                     size_t size) {
    struct held_request *held = malloc(sizeof(*held) + size);
    if (!held) {
        return NULL;
    }
    *held = (struct held_request){.tree = tree, .index = index, .is_command = is_command, .size = size};
    buf_init(&held->touches, TOUCHES_MAX * sizeof(struct touch));
    led->fs->held_bytes += bytes_of(held);

    struct held_request *before = TAILQ_LAST(&led->held, held_list);
    while (before && (before->index > index || (before->index == index && is_command))) {
        before = TAILQ_PREV(before, held_list, link);
    }
    if (before) {
        TAILQ_INSERT_AFTER(&led->held, before, held, link);
    } else {
        TAILQ_INSERT_HEAD(&led->held, held, link);
    }
    return held;
}

static void held_free(struct led_trees *led, struct held_request *held) {
    CHECK(led->fs->held_bytes >= bytes_of(held));
    led->fs->held_bytes -= bytes_of(held);
    TAILQ_REMOVE(&led->held, held, link);
    buf_release(&held->touches);
    free(held);
}

bool held_admits(const struct led_trees *led, uint64_t tree) {
    return led->fs->held_bytes < HELD_BYTES_MAX || TAILQ_EMPTY(&led->held) || is_settled(led, tree, led->applied);
}

/* The retry of a change would add a log entry (I14), so held_admits limits changes before they are proposed. */
void held_add(struct led_trees *led, const struct groups_response *response) {
    struct held_request *held = NULL;
    if (is_settled(led, response->tree, response->last_index)) {
        peers_reply(response->call, response->status, response->body.bytes, response->body.size);
        return;
    }
    if (!response->query || led->fs->held_bytes < HELD_BYTES_MAX) {
        held = held_new(led, response->tree, response->last_index, !response->query, response->body.size);
    }
    if (!held) {
        peers_reply(response->call, ERR_TIMEOUT, NULL, 0);
        return;
    }
    held->call = response->call;
    held->status = response->status;
    if (held->size > 0) {
        memcpy(held->body, response->body.bytes, held->size);
    }

    /* The inodes of a command follow with its effects. A repeated one has none, and returns a stored result. */
    held->touches_all = !response->query || response->status != 0 || response->inodes->error;
    for (size_t at = 0; !held->touches_all && at < response->inodes->size; at += sizeof(uint64_t)) {
        add_touch(led, held, get_u64(response->inodes->bytes + at), false);
    }
}

static struct held_request *change_of(struct led_trees *led, const struct machine_effect *effect) {
    const uint64_t tree = get_u64(effect->digest.bytes);
    struct held_request *held = TAILQ_LAST(&led->held, held_list);
    while (held && (held->index > effect->index || (held->index == effect->index && !held->is_command))) {
        held = TAILQ_PREV(held, held_list, link);
    }
    if (!held || held->index != effect->index || held->tree != tree) {
        held = held_new(led, tree, effect->index, true, 0);
        CHECK(held); /* Without it, a later response could leave too early. */
    }
    if (!held->is_change) {
        held->is_change = true;
        held->touches_all = false;
    }
    return held;
}

void held_note_effects(struct led_trees *led, const struct machine_effect *effects, size_t count) {
    struct held_request *held = NULL;
    if (LIST_EMPTY(&led->holders)) {
        return;
    }
    for (const struct machine_effect *effect = effects; effect < effects + count; effect++) {
        const bool is_written = effect->kind == EFFECT_INODE_CHANGED || effect->kind == EFFECT_INODE_CREATED;
        if (!is_written && effect->kind != EFFECT_INODE_READ) {
            continue;
        }
        if (!held || held->index != effect->index || held->tree != get_u64(effect->digest.bytes)) {
            held = change_of(led, effect);
        }
        add_touch(led, held, get_u64(effect->version.bytes), is_written);
    }
}

void held_release(struct led_trees *led) {
    struct held_marks marks;
    marks.is_used = false;
    for (struct held_request *held = TAILQ_FIRST(&led->held), *next; held; held = next) {
        next = TAILQ_NEXT(held, link);
        if (!led->knows_holders || held->index > led->applied) {
            return;
        }
        if (follows_held_change(&marks, held) || awaits_holder(led, held)) {
            if (held->is_change) {
                mark_change(&marks, held);
            }
            continue;
        }
        if (held->call) {
            peers_reply(held->call, held->status, held->body, held->size);
        }
        held_free(led, held);
    }
}

void held_clear(struct led_trees *led, bool responds) {
    for (struct held_request *held = TAILQ_FIRST(&led->held), *next; held; held = next) {
        next = TAILQ_NEXT(held, link);
        if (responds && held->call) {
            peers_reply(held->call, ERR_TIMEOUT, NULL, 0);
        }
        held_free(led, held);
    }
}
