/* Lets the caller, which is a kernel, cache names and attributes under the mount's read leases (node/fs/LEASES.md).
 *
 * A grant is brief, and ends before the term. The caller drops attributes on request. It cannot drop a name without
 * the lock of its directory, so the mount waits until the name has expired. Every change that removes a name also
 * changes the inode of that name, so both kinds of grant belong to the lease on that inode. */
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define GRANT_MS 50
#define TICKS_MS 30                                 /* the kernel rounds a timeout up, by two ticks of at most 10 ms */
#define APPLIED_MS (GRANT_MS + TICKS_MS)            /* from when the caller applies a grant until it has expired */
#define LONGEST_MS (SHOAL_FS_APPLY_MS + APPLIED_MS) /* from the grant itself */
#define HOT_LOOKUPS 8                               /* within GRANT_MS; `mv` and `rm` need fewer, and so do not wait */
#define PAUSE_MS 2000                               /* without grants of names, after a wait for them */
#define BUSY_MS 10000                               /* without grants of its names, after the recall of an inode */

_Static_assert(LONGEST_MS < PAUSE_MS, "a wait for names ends before the next one is granted");
_Static_assert(LONGEST_MS < FS_TERM_MS / 2, "the leader bars a holder that acknowledges later");

static struct grant *place_of(const struct mount *mount, uint64_t number) {
    return &mount->grants.table[number % MOUNT_SLOTS];
}

/* Returns NULL while another inode needs the place. */
static struct grant *grant_get(struct mount *mount, uint64_t number) {
    struct grant *grant = place_of(mount, number);
    if (grant->inode == number) {
        return grant;
    }
    if (mount_now_ms(mount) < MAX(grant->attributes_until_ms, MAX(grant->name_until_ms, grant->dropped_until_ms))) {
        return NULL;
    }
    *grant = (struct grant){.inode = number};
    return grant;
}

/* ---- granting ---- */

/* Returns NULL unless the caller may cache this inode. An open file has its own rules, for its size and its pages. */
static struct grant *grant_begin(struct mount *mount, uint64_t number) {
    const uint64_t until_ms = mount_now_ms(mount) + LONGEST_MS;
    if (!mount->grants.table || mount->grants.changes > 0 || until_ms > mount->leases.until_ms) {
        return NULL;
    }
    if (!slot_current(mount, number) || file_find(mount, number)) {
        return NULL;
    }
    return grant_get(mount, number);
}

/* A drop makes the kernel ignore the replies that are under way. If two in a row hit one open, it would keep an old
 * size. */
static void allow_attributes(struct mount *mount, struct grant *grant, struct shoal_fs_stat *stat) {
    const uint64_t now = mount_now_ms(mount);
    if ((stat->mode & FS_TYPE) == FS_FILE && now < grant->dropped_until_ms) {
        return;
    }
    grant->attributes_until_ms = mount->grants.until_ms = now + LONGEST_MS;
    stat->valid_ms = GRANT_MS;
}

void grant_attributes(struct mount_call *call) {
    struct grant *grant = grant_begin(call->mount, call->result.stat.inode);
    if (grant) {
        allow_attributes(call->mount, grant, &call->result.stat);
    }
}

/* Returns false if the mount could not learn when the thread has applied its result. */
static bool watch_thread(struct mount *mount, uint32_t thread) {
    const uint64_t now = mount_now_ms(mount);
    for (size_t i = 0; i < MOUNT_THREADS && thread != 0; i++) {
        struct granted_thread *entry = &mount->grants.threads[i];
        if (entry->thread == thread || entry->until_ms <= now) {
            *entry = (struct granted_thread){thread, now + LONGEST_MS};
            return true;
        }
    }
    return false;
}

static bool allow_name(struct mount_call *call, struct grant *grant, uint64_t directory, const char *name) {
    struct mount *mount = call->mount;
    const uint64_t now = mount_now_ms(mount);
    const struct cached_names *names = names_current(mount, directory, name);
    uint64_t number = 0;
    if (now < mount->grants.paused_until_ms || now < grant->busy_until_ms) {
        return false;
    }
    if (!names || !names_find(names, space_bytes_from(name), &number) || number != grant->inode) {
        return false;
    }
    if (!watch_thread(mount, call->in.thread)) {
        return false;
    }
    grant->name_until_ms = mount->grants.until_ms = now + LONGEST_MS;
    grant->name_hash = name_hash(directory, name);
    return true;
}

/* Without attributes, the thread's next call follows at once, and shows that it has applied the name. */
void grant_name(struct mount_call *call) {
    const uint64_t now = mount_now_ms(call->mount);
    struct grant *grant = grant_begin(call->mount, call->result.stat.inode);
    if (!grant) {
        return;
    }
    if (now >= grant->counted_until_ms) {
        grant->counted_until_ms = now + GRANT_MS;
        grant->lookups = 0;
    }
    grant->lookups++;
    if (grant->lookups >= HOT_LOOKUPS && allow_name(call, grant, call->in.inode, call->in.name)) {
        call->result.stat.name_valid_ms = GRANT_MS;
    }
}

/* The kernel does not always forget a cached ACL when it takes attributes from a listing. */
void grant_entry(struct mount_call *call, uint64_t directory, struct shoal_fs_entry *entry) {
    struct grant *grant = grant_begin(call->mount, entry->stat.inode);
    if (!grant) {
        return;
    }
    struct mount_slot *slot = slot_find(call->mount, grant->inode);
    if (slot_involves_acls(slot)) {
        return;
    }
    if (allow_name(call, grant, directory, entry->name)) {
        slot->directory = directory; /* as at the lookup that this replaces */
        entry->stat.name_valid_ms = GRANT_MS;
        allow_attributes(call->mount, grant, &entry->stat);
    }
}

/* ---- waiting for names ---- */

/* Returns the time at which the results that no later call has confirmed have expired. */
static uint64_t unconfirmed_until_ms(const struct mount *mount) {
    uint64_t until_ms = 0;
    for (size_t i = 0; i < MOUNT_THREADS; i++) {
        until_ms = MAX(until_ms, mount->grants.threads[i].until_ms);
    }
    return until_ms;
}

static uint64_t names_until_ms(const struct mount *mount) {
    return MAX(mount->grants.confirmed_until_ms, unconfirmed_until_ms(mount));
}

static bool is_paused(const struct mount *mount) {
    return mount_now_ms(mount) < mount->grants.paused_until_ms;
}

static void await_names(struct mount *mount) {
    if (mount_now_ms(mount) < names_until_ms(mount)) {
        mount->grants.paused_until_ms = mount_now_ms(mount) + PAUSE_MS;
    }
}

uint64_t grants_recalled_ms(const struct mount *mount) {
    return is_paused(mount) ? names_until_ms(mount) : 0;
}

bool grant_expired_during(const struct mount_call *call, uint64_t number) {
    const uint64_t expired_ms = grants_recalled_ms(call->mount);
    if (call->started_ms >= expired_ms || expired_ms > mount_now_ms(call->mount)) {
        return false;
    }
    const struct grant *grant = place_of(call->mount, number);
    return grant->inode == number && call->started_ms < grant->name_until_ms &&
           grant->name_hash != name_hash(call->in.inode, call->in.name);
}

void grants_confirm(struct mount *mount, uint32_t thread) {
    const uint64_t now = mount_now_ms(mount);
    for (size_t i = 0; i < MOUNT_THREADS && now < mount->grants.until_ms; i++) {
        struct granted_thread *entry = &mount->grants.threads[i];
        if (entry->thread != thread || entry->until_ms <= now) {
            continue;
        }
        *entry = (struct granted_thread){0};
        mount->grants.confirmed_until_ms = now + APPLIED_MS;
        if (is_paused(mount)) {
            client_op_schedule(&mount->op);
            mount_wake(mount);
        }
    }
}

/* ---- recalling ---- */

static void drop_attributes(struct mount *mount, struct grant *grant) {
    const uint64_t now = mount_now_ms(mount);
    if (now < grant->attributes_until_ms) {
        grant->attributes_until_ms = 0;
        grant->dropped_until_ms = now + LONGEST_MS;
        mount->options.drop_attributes(mount->options.context, grant->inode);
    }
}

static void recall(struct mount *mount, uint64_t number) {
    if (mount_now_ms(mount) >= mount->grants.until_ms) {
        return;
    }
    if (number == FS_ALL_INODES) {
        for (size_t i = 0; i < MOUNT_SLOTS; i++) {
            drop_attributes(mount, &mount->grants.table[i]);
        }
        await_names(mount);
        return;
    }
    struct grant *grant = place_of(mount, number);
    if (grant->inode != number) {
        return;
    }
    drop_attributes(mount, grant);
    if (mount_now_ms(mount) < grant->name_until_ms) {
        await_names(mount);
    }
}

void grants_recall(struct mount *mount, uint64_t number) {
    recall(mount, number);
    if (mount->grants.table && place_of(mount, number)->inode == number) {
        place_of(mount, number)->busy_until_ms = mount_now_ms(mount) + BUSY_MS;
    }
}

/* Its names may stay. A drop misses the attributes in a listing that the kernel has not yet applied. */
static void recall_attributes(struct mount *mount, uint64_t number) {
    struct grant *grant = place_of(mount, number);
    if (number == 0 || grant->inode != number) {
        return;
    }
    if (mount_now_ms(mount) < unconfirmed_until_ms(mount)) {
        recall(mount, number);
    } else {
        drop_attributes(mount, grant);
    }
}

/* A series of removals, as by `rm -r`, extends a pause, and so waits only once. */
static void recall_name(struct mount *mount, uint64_t directory, const char *name) {
    const struct mount_slot *slot = slot_find(mount, directory);
    uint64_t number;
    if (!slot || !slot->names || !names_find(slot->names, space_bytes_from(name), &number)) {
        recall(mount, FS_ALL_INODES);
    } else if (number != 0) {
        recall(mount, number);
    }
    if (is_paused(mount)) {
        mount->grants.paused_until_ms = mount_now_ms(mount) + PAUSE_MS;
    }
}

void call_recall_grants(struct mount_call *call) {
    struct mount *mount = call->mount;
    const struct shoal_fs_call *in = &call->in;
    if (!mount->grants.table) {
        return;
    }
    call->blocks_grants = call->awaits_grants = true;
    mount->grants.changes++;
    recall_attributes(mount, in->inode);
    recall_attributes(mount, in->to_inode);
    if (in->kind == SHOAL_FS_UNLINK || in->kind == SHOAL_FS_RMDIR || in->kind == SHOAL_FS_RENAME) {
        recall_name(mount, in->inode, in->name);
    }
    if (in->kind == SHOAL_FS_RENAME) {
        recall_name(mount, in->to_inode, in->to_name);
    }
}

bool call_awaits_grants(struct mount_call *call) {
    const uint64_t recalled_ms = call->awaits_grants ? grants_recalled_ms(call->mount) : 0;
    call->awaits_grants = mount_now_ms(call->mount) < recalled_ms;
    if (call->awaits_grants) {
        call->waits = true;
        client_op_schedule_at(&call->op, recalled_ms);
    }
    return call->awaits_grants;
}
