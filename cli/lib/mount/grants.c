/* Lets the caller, which is a kernel, cache attributes under the mount's read leases (node/fs/LEASES.md). A grant is
 * brief, and ends before the term. Names are never granted, because dropping one needs the lock of its directory. */
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define GRANT_MS 50
#define TICKS_MS 30 /* the kernel rounds a timeout up, by two ticks of at most 10 ms */
#define LONGEST_MS (SHOAL_FS_APPLY_MS + GRANT_MS + TICKS_MS) /* from a grant until it has expired */

/* Returns NULL unless the inode has the place in the table. */
static struct grant *grant_find(const struct mount *mount, uint64_t number) {
    if (!mount->grants.table) {
        return NULL;
    }
    struct grant *grant = &mount->grants.table[number % MOUNT_SLOTS];
    return grant->inode == number ? grant : NULL;
}

/* Returns NULL while another inode needs the place. */
static struct grant *grant_get(struct mount *mount, uint64_t number) {
    struct grant *grant = &mount->grants.table[number % MOUNT_SLOTS];
    if (grant->inode == number) {
        return grant;
    }
    if (mount_now_ms(mount) < MAX(grant->until_ms, grant->dropped_until_ms)) {
        return NULL;
    }
    *grant = (struct grant){.inode = number};
    return grant;
}

/* An open file has its own rules, for its size and its pages. At a lookup, the kernel may keep an old ACL. */
static bool is_grantable(const struct mount_call *call) {
    const struct mount_slot *slot = slot_current(call->mount, call->result.stat.inode);
    if (!slot || file_find(call->mount, call->result.stat.inode)) {
        return false;
    }
    return call->in.kind != SHOAL_FS_LOOKUP || !slot_involves_acls(slot);
}

void grant_attributes(struct mount_call *call) {
    struct mount *mount = call->mount;
    struct shoal_fs_stat *stat = &call->result.stat;
    const uint64_t until_ms = mount_now_ms(mount) + LONGEST_MS;
    if (!mount->grants.table || mount->grants.changes > 0 || until_ms > mount->leases.until_ms) {
        return;
    }
    struct grant *grant = is_grantable(call) ? grant_get(mount, stat->inode) : NULL;
    if (!grant) {
        return;
    }
    /* A drop makes the kernel ignore the replies that are under way. If two in a row hit one open, it would keep an old
     * size. */
    if ((stat->mode & FS_TYPE) == FS_FILE && mount_now_ms(mount) < grant->dropped_until_ms) {
        return;
    }
    grant->until_ms = mount->grants.until_ms = until_ms;
    stat->valid_ms = GRANT_MS;
}

/* Accepts NULL. */
static void drop_attributes(struct mount *mount, struct grant *grant, bool may_miss) {
    const uint64_t now = mount_now_ms(mount);
    if (grant && now < grant->until_ms) {
        *grant =
            (struct grant){.inode = grant->inode, .dropped_until_ms = now + LONGEST_MS, .may_have_missed = may_miss};
        mount->options.drop_attributes(mount->options.context, grant->inode);
    }
}

void grants_recall(struct mount *mount, uint64_t number) {
    if (mount_now_ms(mount) >= mount->grants.until_ms) {
        return;
    }
    if (number != FS_ALL_INODES) {
        drop_attributes(mount, grant_find(mount, number), true);
        return;
    }
    for (size_t i = 0; i < MOUNT_SLOTS; i++) {
        drop_attributes(mount, &mount->grants.table[i], true);
    }
}

void grants_open(struct mount *mount, uint64_t number) {
    struct grant *grant = grant_find(mount, number);
    if (grant && grant->may_have_missed && mount_now_ms(mount) < grant->dropped_until_ms) {
        grant->may_have_missed = false;
        mount->options.drop_attributes(mount->options.context, number);
    }
}

void call_recall_grants(struct mount_call *call) {
    struct mount *mount = call->mount;
    if (!call->blocks_grants) {
        call->blocks_grants = true;
        mount->grants.changes++;
    }
    drop_attributes(mount, grant_find(mount, call->in.inode), false);
    drop_attributes(mount, grant_find(mount, call->in.to_inode), false);
}
