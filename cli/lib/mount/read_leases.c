/* The mount's part in read leases (node/fs/LEASES.md). One poll at a time fetches the recalls, acknowledges those of
 * the poll before, and begins a new term. */
#include "cli/lib/mount/internal.h"

#define IDLE_MS 60000   /* without a call; the mount then returns its leases */
#define QUIET_MS 500    /* without a call; it then returns them at the next recall */
#define REFUSED_MS 2000 /* until the next poll */
#define HOT_RECALLS 4   /* so many within HOT_MS leave an inode without a lease for the rest of that time */
#define HOT_MS 1000

bool leases_are_valid(const struct mount *mount) {
    return mount_now_ms(mount) < mount->leases.until_ms;
}

bool lease_is_wanted(const struct mount *mount, uint64_t number) {
    const struct mount_slot *slot = slot_find(mount, number);
    const bool is_hot = slot && slot->recalls >= HOT_RECALLS && mount_now_ms(mount) < slot->counted_until_ms;
    return leases_are_valid(mount) && !is_hot;
}

void lease_drop(struct mount *mount, uint64_t number) {
    mount->leases.tick++;
    if (number != FS_ALL_INODES) {
        mount->slots[number % MOUNT_SLOTS].dropped_tick = mount->leases.tick;
        return;
    }
    mount->leases.dropped_tick = mount->leases.tick;
    names_drop_all(mount);
    root_forget(mount);
}

static void lease_recalled(struct mount *mount, uint64_t number) {
    struct mount_slot *slot = slot_find(mount, number);
    lease_drop(mount, number);
    grants_recall(mount, number);
    wide_recall(file_find(mount, number));
    open_pages_drop(file_find(mount, number));
    if (!slot) {
        return;
    }
    if (mount_now_ms(mount) >= slot->counted_until_ms) {
        slot->counted_until_ms = mount_now_ms(mount) + HOT_MS;
        slot->recalls = 0;
    }
    slot->recalls++;
}

static struct fs_request return_request(uint64_t holder) {
    return (struct fs_request){.op = FS_POLL, .flags = FS_RETURNS, .lease = holder};
}

/* Ends the use of all leases and of their holder's id, which it returns. */
static uint64_t end_holder(struct mount *mount) {
    const uint64_t holder = mount->leases.holder;
    lease_drop(mount, FS_ALL_INODES);
    grants_recall(mount, FS_ALL_INODES);
    client_op_free(mount->leases.poll);
    mount->leases.poll = NULL;
    mount->leases.holder = mount->leases.token = mount->leases.until_ms = 0;
    return holder;
}

void leases_abandon(struct mount *mount, uint64_t holder) {
    if (holder == 0 || holder != mount->leases.holder || mount->op.status != CLIENT_PENDING) {
        return;
    }
    mount->leases.abandoned = end_holder(mount);
    client_op_schedule(&mount->op);
}

static void return_abandoned(struct mount *mount) {
    const struct fs_request request = return_request(mount->leases.abandoned);
    mount->leases.abandoned = 0;
    client_op_free(mount->leases.last_poll);
    mount->leases.last_poll = mount_request(mount, &mount->op, &request);
}

void uncache_step(struct mount_call *call) {
    if (call->stage == 0) {
        call->stage++;
        call->mount->options.caches = false;
        call->done = end_holder(call->mount);
    }
    const struct fs_request request = return_request(call->done);
    if (request.lease == 0 || call_get(call, &request)) {
        call_finish(call, 0);
    }
}

void leases_want(struct mount *mount) {
    if (!mount->options.caches || mount_is_read_only(mount)) {
        return;
    }
    if (mount->leases.holder == 0) {
        client_random(mount->op.client, &mount->leases.holder, sizeof(mount->leases.holder));
        mount->leases.holder |= 1;
        client_op_schedule(&mount->op);
    }
    mount->leases.called_ms = mount_now_ms(mount);
}

static bool has_open_pages(const struct mount *mount) {
    const struct mount_file *file = LIST_FIRST(&mount->files);
    while (file && !file->pages.exist) {
        file = LIST_NEXT(file, link);
    }
    return file != NULL;
}

/* A new holder begins with a recall, which delays no other client. */
static bool is_quiet(const struct mount *mount) {
    const bool has_term = mount->leases.until_ms != 0;
    const bool is_unused = LIST_EMPTY(&mount->calls) && mount_now_ms(mount) >= mount->leases.called_ms + QUIET_MS;
    return has_term && is_unused && !has_open_pages(mount);
}

/* The term counts from the sending of the poll, so it ends before the one that the leader counts. */
static void poll_responded(struct mount *mount) {
    const struct fs_response *response = NULL;
    const int rc = mount_take_response(mount, mount->leases.poll, &response);
    if (rc == 0 && response->refusal == FS_LEASE_ENDED) {
        leases_abandon(mount, mount->leases.holder);
        return;
    }
    if (rc != 0 || response->refusal != FS_OK) {
        mount->leases.due_ms = mount->leases.polled_ms + REFUSED_MS;
        return;
    }
    for (size_t at = 0; at + sizeof(uint64_t) <= response->data.size; at += sizeof(uint64_t)) {
        const uint64_t number = get_u64(response->data.bytes + at);
        lease_recalled(mount, number & FS_PATH_LEASE ? FS_ALL_INODES : number);
    }
    if (response->data.size > 0 && is_quiet(mount)) { /* Each further recall would cost a writer a round trip. */
        leases_abandon(mount, mount->leases.holder);
        return;
    }
    mount->leases.token = response->number;
    if (!response->more) {
        mount->leases.until_ms = mount->leases.polled_ms + FS_TERM_MS;
    }
}

uint64_t leases_step(struct mount *mount) {
    const uint64_t now = mount_now_ms(mount);
    if (mount->leases.poll && mount->leases.poll->status != CLIENT_PENDING) {
        poll_responded(mount);
        client_op_free(mount->leases.poll);
        mount->leases.poll = NULL;
    }
    if (now >= mount->leases.called_ms + IDLE_MS) {
        leases_abandon(mount, mount->leases.holder);
    }
    if (mount->leases.abandoned != 0) {
        return_abandoned(mount);
    }
    if (mount->leases.holder == 0) {
        return CLIENT_NEVER;
    }
    if (mount->leases.poll) {
        return mount->leases.called_ms + IDLE_MS;
    }
    if (now < mount->leases.due_ms) {
        return mount->leases.due_ms;
    }

    const bool has_time = mount->leases.until_ms > now + FS_TERM_MS / 2;
    const struct fs_request request = {
        .op = FS_POLL, .flags = has_time ? FS_WAITS : 0, .lease = mount->leases.holder, .offset = mount->leases.token};
    mount->leases.polled_ms = now;
    mount->leases.poll = mount_request(mount, &mount->op, &request);
    return now + REFUSED_MS;
}
