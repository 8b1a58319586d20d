/* The workload on a tree that is rolled back, while mounts of its subdirectory replace a file there and look it up.
 *
 *   /outside   /in/ with a default ACL   /in/file, whose owner is the number of its write, and 0 in the snapshot
 *
 * A rollback counts as a write of 0. A lookup is stale if another write lies wholly between its value's and itself.
 * tree_audit.c checks the counts and the chunks at the end. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/mount/mount.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/content.h"

#define BUCKET "rolled"
#define ACTORS 4 /* The first is the administrator, who mounts the whole tree. */
#define WRITES_MAX 512
#define FILE_SIZE (40 * 1024) /* Large enough to be stored as a chunk. */
#define INHERITED_MODE (FS_FILE | 0660u)
#define NEVER UINT64_MAX

/* Each step of the setup may be repeated, or applied late. */
enum actor_step {
    MAKE_BUCKET,
    KEEP_NOTHING,
    MAKE_OUTSIDE,
    FIND_OUTSIDE,
    MAKE_DIRECTORY,
    FIND_DIRECTORY,
    SET_ACL,
    MAKE_FILE,
    TAKE_SNAPSHOT,
    CHOOSE,
    ROLL_BACK,
    ATTACH,
    REACH_OUT,
    LOOK_UP,
    CREATE,
    WRITE,
    RELEASE,
    REPLACE
};

struct rollback_actor {
    struct task task;
    enum actor_step step;
    uint32_t start; /* Of the process that has the mount. */
    struct client_op *mount;
    struct shoal_fs_handle *handle;
    bool is_attached;
    uint32_t value;
    uint64_t call_us;
    uint64_t floor_us; /* That of the workload at the call. */
    char name[16];
};

struct rollbacks {
    struct task_group group;
    struct rollback_actor actors[ACTORS];
    uint64_t outside, directory;
    uint64_t ended_us[WRITES_MAX]; /* By value; for 0, of the last rollback. */
    uint64_t floor_us;             /* The latest start of a write that has ended. */
    uint32_t writes, open_rollbacks;
    uint8_t content[FILE_SIZE];
};

static struct shoal_fs_call call_of(struct rollbacks *w, const struct rollback_actor *a) {
    /* u::rwx, u:7:rwx, g::---, m::rwx, o::--- */
    static const uint8_t acl[] = {2, 0, 0, 0, 1, 0, 7,  0, 0, 0, 0, 0, 2, 0, 7,  0, 7, 0, 0, 0, 4, 0,
                                  0, 0, 0, 0, 0, 0, 16, 0, 7, 0, 0, 0, 0, 0, 32, 0, 0, 0, 0, 0, 0, 0};
    const uint64_t in = w->directory;
    const struct shoal_fs_stat file = {.mode = FS_FILE | 0666u, .uid = a->value};
    const struct shoal_fs_call calls[] = {
        [MAKE_OUTSIDE] = {.kind = SHOAL_FS_MAKE, .inode = FS_ROOT, .name = "outside", .to = file},
        [FIND_OUTSIDE] = {.kind = SHOAL_FS_LOOKUP, .inode = FS_ROOT, .name = "outside"},
        [MAKE_DIRECTORY] = {.kind = SHOAL_FS_MAKE, .inode = FS_ROOT, .name = "in", .to.mode = FS_DIRECTORY},
        [FIND_DIRECTORY] = {.kind = SHOAL_FS_LOOKUP, .inode = FS_ROOT, .name = "in"},
        [SET_ACL] = {.kind = SHOAL_FS_SETXATTR,
                     .inode = in,
                     .name = "system.posix_acl_default",
                     .data = acl,
                     .data_size = sizeof(acl)},
        [MAKE_FILE] = {.kind = SHOAL_FS_MAKE, .inode = in, .name = "file", .to = file},
        [TAKE_SNAPSHOT] = {.kind = SHOAL_FS_SNAPSHOT, .name = "first"},
        [ROLL_BACK] = {.kind = SHOAL_FS_ROLLBACK, .name = "first"},
        [ATTACH] = {.kind = SHOAL_FS_ATTACH},
        [REACH_OUT] = {.kind = SHOAL_FS_GETATTR, .inode = w->outside},
        [LOOK_UP] = {.kind = SHOAL_FS_LOOKUP, .inode = in, .name = "file"},
        [CREATE] = {.kind = SHOAL_FS_CREATE, .inode = in, .name = a->name, .to = file, .umask = 077},
        [WRITE] = {.kind = SHOAL_FS_WRITE, .handle = a->handle, .data = w->content, .data_size = FILE_SIZE},
        [RELEASE] = {.kind = SHOAL_FS_RELEASE, .handle = a->handle},
        [REPLACE] = {.kind = SHOAL_FS_RENAME, .inode = in, .name = a->name, .to_inode = in, .to_name = "file"}};
    return calls[a->step];
}

static enum actor_step choose(struct rollbacks *w, struct rollback_actor *a) {
    const uint64_t choice = prng_below(&a->task.prng, 16);
    if (!a->is_attached) {
        return ATTACH;
    }
    if (choice == 0) {
        return a == w->actors ? ROLL_BACK : REACH_OUT;
    }
    if (choice > 1 || w->writes + 1 == WRITES_MAX) {
        return LOOK_UP;
    }
    a->value = ++w->writes;
    w->ended_us[a->value] = NEVER;
    (void)snprintf(a->name, sizeof(a->name), "%" PRIu32, a->value);
    content_fill(a->value, 0, w->content, sizeof(w->content));
    return CREATE;
}

static struct client_op *configure_bucket(enum actor_step step, struct client *c) {
    const struct client_message request = {.kind = step == MAKE_BUCKET ? CLIENT_BUCKET_CHANGE : CLIENT_BUCKET_SET,
                                           .u.bucket = {.bucket = client_text_of(BUCKET),
                                                        .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS},
                                                        .settings = {.changed_ms = 1}}};
    return client_file_request(c, NULL, &request, NULL);
}

static struct client_op *actor_start(struct task *t, struct client *c) {
    struct rollbacks *w = (struct rollbacks *)t->group;
    struct rollback_actor *a = (struct rollback_actor *)t;
    if (a != w->actors && w->actors[0].step < CHOOSE) {
        return NULL;
    }
    if (a->step <= KEEP_NOTHING) {
        return configure_bucket(a->step, c);
    }
    if (!a->mount || a->start != t->process->starts) {
        const struct shoal_fs_options options = {
            .waits = true, .caches = true, .directory = a == w->actors ? NULL : "in"};
        a->mount = mount_new(c, BUCKET, &options);
        CHECK(a->mount);
        a->start = t->process->starts;
        a->step = MIN(a->step, CHOOSE);
    }
    if (a->step == CHOOSE) {
        a->step = choose(w, a);
    }
    w->open_rollbacks += a->step == ROLL_BACK;
    a->call_us = task_now_us(t);
    a->floor_us = w->floor_us;
    const struct shoal_fs_call call = call_of(w, a);
    return mount_call(a->mount, &call);
}

static void write_ended(struct rollbacks *w, const struct rollback_actor *a, uint32_t value) {
    w->ended_us[value] = task_now_us(&a->task);
    w->floor_us = MAX(w->floor_us, a->call_us);
    w->group.completed++;
}

static void check_file(struct rollbacks *w, const struct rollback_actor *a, const struct shoal_fs_stat *file) {
    CHECK(file->uid <= w->writes);
    if (file->mode != INHERITED_MODE) {
        task_group_fail(&w->group, "a file has not inherited its mode from the default ACL");
    }
    if (w->ended_us[file->uid] < a->floor_us && (file->uid != 0 || w->open_rollbacks == 0)) {
        task_group_fail(&w->group, "a lookup returns write %" PRIu32 ", which was replaced before", file->uid);
    }
}

/* A rollback may remove a new file at any time. A node that lags may not know of ACLs yet. */
static bool may_fail(enum actor_step step, int error) {
    return step == WRITE || (step == RELEASE && error == ESTALE) || (step == REPLACE && error == ENOENT) ||
           (step == REACH_OUT && error == ESTALE) || (step == SET_ACL && error == EOPNOTSUPP);
}

static enum actor_step call_succeeded(struct rollbacks *w, struct rollback_actor *a, const struct shoal_fs_result *r) {
    switch (a->step) {
    case FIND_OUTSIDE:
        w->outside = r->stat.inode;
        return MAKE_DIRECTORY;
    case FIND_DIRECTORY:
        w->directory = r->stat.inode;
        return SET_ACL;
    case ROLL_BACK:
        w->open_rollbacks--;
        write_ended(w, a, 0);
        return LOOK_UP;
    case ATTACH:
        a->is_attached = true;
        return CHOOSE;
    case REACH_OUT:
        task_group_fail(&w->group, "the mount of a subdirectory reaches a file outside it");
        return CHOOSE;
    case LOOK_UP:
        check_file(w, a, &r->stat);
        return CHOOSE;
    case CREATE:
        a->handle = r->handle;
        return WRITE;
    case REPLACE:
        write_ended(w, a, a->value);
        return CHOOSE;
    default:
        return a->step + 1;
    }
}

static void actor_ended(struct task *t, int status) {
    struct rollbacks *w = (struct rollbacks *)t->group;
    struct rollback_actor *a = (struct rollback_actor *)t;
    struct shoal_fs_result r = {.status = status == ERR_EXISTS ? 0 : status};
    if (status == 0 && a->step > KEEP_NOTHING) {
        r = *mount_result(t->op);
    }
    if (r.status == 0 && (r.error == 0 || (r.error == EEXIST && a->step < CHOOSE))) {
        a->step = call_succeeded(w, a, &r);
        return;
    }
    if (r.status == 0 && !may_fail(a->step, r.error)) {
        task_group_fail(&w->group, "step %d fails with errno %d", a->step, r.error);
    }
    if (r.status != 0) {
        task_expect_fault(t, r.status);
    }
    a->step = a->step == WRITE ? RELEASE : MIN(a->step, CHOOSE);
}

static void rollbacks_init(struct task_group *g) {
    static const struct task_type type = {.start = actor_start, .ended = actor_ended, .pause_us = 150 * SIM_MS};
    struct rollbacks *w = (struct rollbacks *)g;
    for (uint32_t i = 0; i < ACTORS; i++) {
        w->actors[i].step = i == 0 ? MAKE_BUCKET : CHOOSE;
        task_add(g, &w->actors[i].task, &type);
    }
}

const struct task_group_type rollbacks_type = {
    .name = "rollbacks", .size = sizeof(struct rollbacks), .chance = 150000, .init = rollbacks_init};
