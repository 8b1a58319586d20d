/* The leader's part in read leases: it grants and recalls them, and serves the polls. See LEASES.md. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/fs/leader_internal.h"

#define HOLDERS_MAX 2048      /* on the node; further mounts work without a cache */
#define TREE_HOLDERS_MAX 1024 /* so that the clients of one bucket cannot take them all */
#define UNKNOWN_HOLDERS 0     /* an id that stands for the registrations that could not be read */
#define LOGGED_DELAY_MS 1000

static uint64_t now_of(const struct led_trees *led) {
    return clock_now_ms(led->fs->params.clock);
}

static struct led_trees *led_find(const struct fs *fs, uint32_t group) {
    struct led_trees *led;
    HASH_FIND(hh, fs->led, &group, sizeof(group), led);
    return led;
}

static struct fs_holder *find_holder(const struct led_trees *led, uint64_t id) {
    struct fs_holder *holder = LIST_FIRST(&led->holders);
    while (holder && holder->id != id) {
        holder = LIST_NEXT(holder, link);
    }
    return holder;
}

static struct fs_holder *add_holder(struct led_trees *led, uint64_t id) {
    struct fs_holder *holder = holder_new(led->fs, id);
    LIST_INSERT_HEAD(&led->holders, holder, link);
    return holder;
}

static void remove_holder(struct fs_holder *holder) {
    holder_end_poll(holder);
    LIST_REMOVE(holder, link);
    holder_free(holder);
}

/* ---- waiting for holders ---- */

bool fs_admits(const struct fs *fs, uint32_t group, uint64_t tree) {
    const struct led_trees *led = led_find(fs, group);
    return !led || held_admits(led, tree);
}

static void log_delay(struct fs_holder *holder, uint64_t now_ms) {
    if (holder->count > 0 && now_ms < holder->until_ms) {
        holder->awaited_ms = holder->awaited_ms != 0 ? holder->awaited_ms : now_ms;
        return;
    }
    const uint64_t delay_ms = holder->awaited_ms != 0 ? now_ms - holder->awaited_ms : 0;
    holder->awaited_ms = 0;
    if (delay_ms >= LOGGED_DELAY_MS) {
        log_event(holder->fs->params.log, LOG_CLIENT, LOG_FIELDS({"delay_ms", delay_ms}),
                  "%s has delayed other clients by %" PRIu64 " ms, because it was slow to drop its cache",
                  holder->description[0] != '\0' ? holder->description : "a mount from before an election", delay_ms);
    }
}

/* Ends the holder's poll or forgets the holder, if that is due. Returns the time of its next event. */
static uint64_t tend_holder(struct fs_holder *holder, uint64_t now_ms) {
    log_delay(holder, now_ms);
    if (holder->count > 0 || now_ms >= holder->polled_ms + FS_POLL_MS) {
        holder_end_poll(holder);
    }
    if (holder->poll) {
        return holder->polled_ms + FS_POLL_MS;
    }
    if (now_ms < holder->until_ms) {
        return holder->until_ms;
    }
    if (now_ms < holder->polled_ms + FS_LEASE_MS) {
        return holder->polled_ms + FS_LEASE_MS;
    }
    remove_holder(holder);
    return UINT64_MAX;
}

/* Runs after every event. */
static void advance(struct led_trees *led) {
    const uint64_t now_ms = now_of(led);
    uint64_t next_ms = UINT64_MAX;
    for (struct fs_holder *holder = LIST_FIRST(&led->holders), *next; holder; holder = next) {
        next = LIST_NEXT(holder, link);
        const uint64_t due_ms = tend_holder(holder, now_ms);
        next_ms = MIN(next_ms, due_ms);
    }
    if (next_ms != UINT64_MAX) {
        timer_start(led->fs->params.timers, &led->timer, next_ms);
    }
    held_release(led);
}

static void advance_due(struct timer *timer) {
    advance(CONTAINER(timer, struct led_trees, timer));
}

/* ---- the holders of earlier leaders ---- */

static void await_holder(struct led_trees *led, uint64_t id) {
    add_holder(led, id)->until_ms = now_of(led) + FS_TERM_MS + FS_TERM_MARGIN_MS;
}

/* Returns whether the page has all registrations of the group. */
static bool adopt_holders(struct led_trees *led, const uint8_t *result, size_t size) {
    const struct lease_name first = fs_registration(led->fs, led->group, 0);
    struct page_reader page;
    if (page_open(result, size, &page) != 0) {
        return false;
    }
    while (led->fs->holders < HOLDERS_MAX) {
        struct lease_entry entry;
        const int rc = page_lease_next(&page, &entry);
        if (rc != 0) {
            return rc == ERR_NOT_FOUND && !page.more;
        }
        if (memcmp(&entry.name.space, &first.space, sizeof(first.space)) != 0) {
            return true;
        }
        await_holder(led, entry.name.lease);
    }
    return false;
}

static void read_holders(struct led_trees *led);

static void holders_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct led_trees *led = ctx;
    (void)config;
    CHECK(led->is_reading && LIST_EMPTY(&led->holders));
    led->is_reading = false;
    if (led->is_read_stale) {
        if (!TAILQ_EMPTY(&led->held)) {
            read_holders(led);
        }
        return;
    }
    if (status != 0 || !adopt_holders(led, result, size)) {
        await_holder(led, UNKNOWN_HOLDERS);
    }
    led->knows_holders = true;
    advance(led);
}

/* A leader with a response has applied the entries of all earlier leaders, so a local query suffices. */
static void read_holders(struct led_trees *led) {
    const struct query query = {.kind = QUERY_LEASES, .u.after_lease = fs_registration(led->fs, led->group, 0)};
    led->is_reading = true;
    led->is_read_stale = false;
    groups_query_local(led->fs->params.groups, led->group, &query, holders_read, led);
}

/* ---- granting ---- */

/* A query runs beside the changes. If one may have overtaken it, that change has missed this lease. */
static void lease_inode(struct led_trees *led, struct fs_holder *holder, uint64_t inode, uint64_t read_index) {
    if (inode == 0) {
        return;
    }
    holder_grant(holder, inode, led->applied);
    if (led->recent[inode % RECENT_CHANGES] > read_index) {
        holder_recall(holder, inode, led->applied);
    }
}

static void lease_path(struct led_trees *led, struct fs_holder *holder, const char *scope, uint64_t read_index) {
    for (const char *end; (end = strchr(scope, '/')) != NULL; scope = end + 1) {
        const struct space_bytes name = {(const uint8_t *)scope, (size_t)(end - scope)};
        lease_inode(led, holder, fs_path_lease(name), read_index);
    }
}

/* An unknown holder needs no record, because its next term begins with the recall of all leases. */
static void lease_response(struct led_trees *led, const struct query *query, const struct groups_response *response) {
    struct fs_holder *holder = find_holder(led, query->u.fs.holder);
    struct fs_response found;
    struct fs_entry entry;
    if (!holder) {
        return;
    }
    const int rc = schema_decode(&fs_response_schema, response->body.bytes, response->body.size, &found);
    CHECK(rc == 0); /* This node has just encoded it. */
    lease_path(led, holder, query->u.fs.scope, response->first_index);
    lease_inode(led, holder, found.inode.number, response->first_index);
    lease_inode(led, holder, found.directory.number, response->first_index);
    struct rows_reader rows = fs_rows(&fs_entry_schema, found.data, query->u.fs.op == FS_READDIR ? FS_PAGE_MAX : 0);
    while (rows.offset < rows.size && rows_next(&rows, &entry) == 0) {
        lease_inode(led, holder, entry.inode.number, response->first_index);
    }
}

static bool is_registered(const struct groups_response *response) {
    struct lease_name left[LEASES_MAX];
    const struct space_bytes leases = {response->body.bytes + FS_SPACE_REPORT_SIZE,
                                       response->body.size - FS_SPACE_REPORT_SIZE};
    uint32_t count = 0;
    return leases_decode(leases, left, &count) == 0 && count == 1;
}

static bool has_space_for_holder(const struct led_trees *led, uint64_t tree) {
    const struct fs_holder *holder;
    uint32_t count = 0;
    LIST_FOREACH(holder, &led->holders, link) {
        count += holder->tree == tree;
    }
    return count < TREE_HOLDERS_MAX && led->fs->holders < HOLDERS_MAX;
}

static void describe_holder(struct fs_holder *holder, const struct query *query, uint32_t node) {
    char caller[NAME_SHOWN_SIZE] = "a client";
    if (query->u.fs.name.size > 0) {
        name_show((const char *)query->u.fs.name.bytes, query->u.fs.name.size, caller);
    }
    (void)snprintf(holder->description, sizeof(holder->description),
                   "the mount of bucket %.63s by %.*s on node %" PRIu32, query->name.bucket, FS_CALLER_MAX, caller,
                   node);
}

static void serve_poll(struct led_trees *led, const struct query *query, const struct groups_response *response) {
    CHECK(response->body.size >= FS_SPACE_REPORT_SIZE);
    struct fs_holder *holder = find_holder(led, query->u.fs.holder);
    if (!led->knows_holders) {
        peers_reply(response->call, ERR_BUSY, NULL, 0);
        return;
    }
    if (query->u.fs.flags & FS_RETURNS) {
        if (holder) {
            remove_holder(holder);
        }
        fs_reply(response->call, &(const struct fs_response){.more = true, .number = is_registered(response)});
        return;
    }
    if (!holder && !has_space_for_holder(led, response->tree)) {
        fs_reply(response->call, &(const struct fs_response){.refusal = FS_TOO_MANY_LOCKS});
        return;
    }
    if (!holder) {
        holder = add_holder(led, query->u.fs.holder);
    }
    if (holder->tree == 0) {
        describe_holder(holder, query, response->call->from);
    }
    holder->tree = response->tree;
    if (!is_registered(response)) {
        fs_reply(response->call, &(const struct fs_response){.refusal = FS_LEASE_ENDED});
        return;
    }
    memcpy(holder->space_report, response->body.bytes, FS_SPACE_REPORT_SIZE);
    holder_poll(holder, response->call, &query->u.fs, led->applied);
}

/* ---- events of the groups ---- */

static struct led_trees *led_get(struct fs *fs, uint32_t group) {
    struct led_trees *led = led_find(fs, group);
    if (led) {
        return led;
    }
    led = calloc(1, sizeof(*led));
    CHECK(led);
    led->group = group;
    led->fs = fs;
    led->timer.fire = advance_due;
    TAILQ_INIT(&led->held);
    HASH_ADD(hh, fs->led, group, sizeof(led->group), led);
    return led;
}

/* A wide lock has blocked the query. Its mount narrows it at this recall, as at that of a blocked FS_LOCK. */
static void recall_wide_lock(struct led_trees *led, const struct groups_response *response) {
    struct fs_holder *holder;
    LIST_FOREACH(holder, &led->holders, link) {
        if (holder->tree == response->tree) {
            holder_recall(holder, response->query->u.fs.inode, led->applied);
        }
    }
}

void fs_respond(struct fs *fs, const struct groups_response *response) {
    struct led_trees *led = led_get(fs, response->group);
    const struct query *query = response->query;
    if (!led->knows_holders && !led->is_reading) {
        read_holders(led);
    }
    if (!query) {
        held_add(led, response); /* fs_applied follows. */
        return;
    }

    led->applied = response->applied;
    if (response->status == ERR_BUSY && query->u.fs.op == FS_TEST_LOCK) {
        recall_wide_lock(led, response);
    }
    if (response->status == 0 && query->kind == QUERY_FS_LEASED && query->u.fs.holder != 0) {
        lease_response(led, query, response);
    }
    if (response->status == 0 && query->kind == QUERY_FS_POLL) {
        serve_poll(led, query, response);
    } else {
        held_add(led, response);
    }
    advance(led);
}

/* The author of a change keeps its leases, because the response updates its cache. */
static void inode_changed(struct led_trees *led, const struct machine_effect *effect) {
    const uint64_t tree = get_u64(effect->digest.bytes);
    const uint64_t inode = get_u64(effect->version.bytes);
    const uint64_t author = get_u64(effect->version.bytes + sizeof(inode));
    struct fs_holder *holder;
    led->recent[inode % RECENT_CHANGES] = effect->index;
    LIST_FOREACH(holder, &led->holders, link) {
        if (holder->tree != tree) {
            continue;
        }
        if (holder->id != author) {
            holder_recall(holder, inode, effect->index);
        } else if (effect->kind == EFFECT_INODE_CREATED) {
            holder_grant(holder, inode, effect->index);
        }
    }
}

void fs_applied(struct fs *fs, uint32_t group, const struct machine_effect *effects, size_t count) {
    struct led_trees *led = led_find(fs, group);
    struct groups_info info;
    leader_task_advance(fs->reaper, group, 0);
    for (size_t i = 0; i < count; i++) { /* A rollback may have begun, and its client may not finish it. */
        if (effects[i].kind == EFFECT_INODE_CHANGED && get_u64(effects[i].version.bytes) == FS_ALL_INODES) {
            leader_task_expedite(fs->reaper, group);
        }
    }
    if (!led) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_INODE_CHANGED || effects[i].kind == EFFECT_INODE_CREATED) {
            inode_changed(led, &effects[i]);
        }
    }
    held_note_effects(led, effects, count);
    groups_info(fs->params.groups, group, &info);
    led->applied = info.applied;
    advance(led);
}

/* The requests that wait get no response. */
static void led_clear(struct led_trees *led) {
    held_clear(led, false);
    for (struct fs_holder *holder = LIST_FIRST(&led->holders), *next; holder; holder = next) {
        next = LIST_NEXT(holder, link);
        holder_free(holder);
    }
    LIST_INIT(&led->holders);
    timer_stop(led->fs->params.timers, &led->timer);
    led->knows_holders = false;
    led->is_read_stale = true;
}

/* ERR_TIMEOUT leaves the outcome of a change open, so its node retries with the next leader. */
void fs_recalls_reset(struct fs *fs, uint32_t group) {
    struct led_trees *led = led_find(fs, group);
    struct fs_holder *holder;
    if (!led) {
        return;
    }
    held_clear(led, true);
    LIST_FOREACH(holder, &led->holders, link) {
        holder_end_poll(holder);
    }
    led_clear(led);
}

void fs_recalls_release(struct fs *fs) {
    struct led_trees *led = fs->led;
    HASH_CLEAR(hh, fs->led);
    for (struct led_trees *next; led; led = next) {
        next = led->hh.next;
        led_clear(led);
        free(led);
    }
    CHECK(fs->holders == 0 && fs->lease_words == 0 && fs->held_bytes == 0);
}
