#include "simnet/swarm/mounts.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/swarm/space_load.h"
#include "simnet/swarm/storage.h"

#define CALL_PAUSE_US (15 * SIM_MS)
#define SETUP_PAUSE_US (100 * SIM_MS)

/* The directories and the files follow the last step. */
enum { SETUP_BUCKET, SETUP_RETENTION, SETUP_STORAGE, SETUP_TOP, SETUP_FILES = SETUP_TOP + TREE_DIRECTORIES };

const char *mounts_directory_name(uint32_t directory) {
    static const char *const names[TREE_DIRECTORIES] = {"top", "a", "a-", "b"};
    return names[directory];
}

static void drop_attributes(void *context, uint64_t inode) {
    struct kernel *k = context;
    if (inode == SHOAL_FS_ROOT) {
        k->root.until_us = 0;
        k->root.drops++;
    }
}

/* The mount of the task's process. Calls wait for a quorum, as those of 'shoal mount' do. */
static struct kernel *kernel_of(struct task *t, struct client *c) {
    struct mounts *m = (struct mounts *)t->group;
    const size_t process = (size_t)(t->process - t->group->pool->processes);
    struct kernel *k = &m->kernels[process];
    const struct shoal_fs_options options = {
        .waits = true, .caches = process != m->uncached, .drop_attributes = drop_attributes, .context = k};
    if (!k->mount || k->start != t->process->starts) {
        *k = (struct kernel){.start = t->process->starts, .mount = mount_new(c, MOUNTS_BUCKET, &options)};
        CHECK(k->mount);
    }
    return k;
}

/* ---- the setup --------------------------------------------------------------------------------------------------- */

static struct client_op *configure_bucket(const struct mounts *m, struct client *c) {
    static const enum client_kind kinds[SETUP_TOP] = {CLIENT_BUCKET_CHANGE, CLIENT_BUCKET_SET,
                                                      CLIENT_BUCKET_STORAGE_SET};
    const struct client_message request = {.kind = kinds[m->founded],
                                           .u.bucket = {.bucket = client_text_of(MOUNTS_BUCKET),
                                                        .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS},
                                                        .settings = {.changed_ms = 1}, /* It keeps no removed files. */
                                                        .storage = m->policy.storage}};
    return client_file_request(c, NULL, &request, NULL);
}

/* After a failure it begins again in a new top directory, where no late request can disturb it. */
static struct client_op *founder_start(struct task *t, struct client *c) {
    struct mounts *m = (struct mounts *)t->group;
    char name[16];
    if (m->is_set_up) {
        return NULL;
    }
    if (m->founded < SETUP_TOP) {
        return configure_bucket(m, c);
    }
    const bool is_top = m->founded == SETUP_TOP, is_file = m->founded >= SETUP_FILES;
    (void)snprintf(name, sizeof(name), "%" PRIu32, m->attempts++);
    const struct shoal_fs_call call = {.kind = SHOAL_FS_MAKE,
                                       .inode = is_top ? SHOAL_FS_ROOT : m->directories[0],
                                       .name = is_top || is_file ? name : mounts_directory_name(m->founded - SETUP_TOP),
                                       .to.mode = is_file ? FS_FILE : FS_DIRECTORY};
    return mount_call(kernel_of(t, c)->mount, &call);
}

static void founder_ended(struct task *t, int status) {
    struct mounts *m = (struct mounts *)t->group;
    const struct shoal_fs_result *r = status == 0 && m->founded >= SETUP_TOP ? mount_result(t->op) : NULL;
    if ((status != 0 && status != ERR_EXISTS) || (r && r->error != 0)) {
        task_expect_fault(t, r ? r->status : status);
        m->founded = m->founded < SETUP_TOP ? m->founded : SETUP_TOP;
    } else {
        if (r) {
            *(m->founded < SETUP_FILES ? &m->directories[m->founded - SETUP_TOP]
                                       : &m->files[m->founded - SETUP_FILES]) = r->stat.inode;
        }
        m->is_set_up = ++m->founded == SETUP_FILES + MOUNT_FILES;
    }
}

/* ---- programs ---------------------------------------------------------------------------------------------------- */

void program_call(struct program *p, uint32_t next_step, struct shoal_fs_call call, int allowed_error) {
    call.handle = p->s.handle;
    p->s.call = call;
    p->s.has_call = true;
    p->s.step = next_step;
    p->s.allowed_error = allowed_error;
}

void program_judge(struct program *p, const char *violation) {
    if (violation) {
        task_group_fail(&p->mounts->group, "program %" PRIu32 ": %s", p->task.number, violation);
    }
}

const char *program_new_name(struct program *p) {
    (void)snprintf(p->s.name, sizeof(p->s.name), "new %" PRIu32, p->mounts->names++);
    return p->s.name;
}

static void session_end(struct program *p) {
    if (p->s.mount != p->kernel->mount && p->start == p->task.process->starts) {
        client_op_free(p->s.mount);
    }
    p->is_done = p->s.is_last || (p->type->is_long && !p->mounts->group.working);
    p->due_us =
        task_now_us(&p->task) + (p->mounts->group.working ? prng_exponential(&p->task.prng, p->type->idle_us) : 0);
    p->s = (struct program_session){0};
}

static struct client_op *program_start(struct task *t, struct client *c) {
    struct program *p = (struct program *)t;
    const uint64_t now_us = task_now_us(t);
    if (p->s.has_call && p->start != t->process->starts) {
        session_end(p);
    }
    if (!p->mounts->is_set_up || p->is_done || (now_us < p->due_us && (t->group->working || p->s.has_call))) {
        return NULL;
    }
    if (!p->s.has_call) {
        p->kernel = kernel_of(t, c);
        p->start = t->process->starts;
        p->s = (struct program_session){.mount = p->kernel->mount, .start_us = now_us, .is_last = !t->group->working};
        p->type->run(p, NULL);
    }
    if (!p->s.has_call) {
        session_end(p);
        return NULL;
    }
    p->s.call_us = now_us;
    p->s.call.now_ns = (int64_t)now_us * 1000;
    p->s.version = p->type->opens_shared ? p->kernel->files[p->s.file].version : p->kernel->root.drops;
    p->s.call.thread = t->number;
    struct client_op *op = mount_call(p->s.mount, &p->s.call);
    CHECK(op);
    return op;
}

static void invalidate(struct program *p, const struct shoal_fs_result *r) {
    for (uint32_t i = 0; i < MOUNT_FILES && p->s.mount == p->kernel->mount; i++) {
        const bool has_failed_write = p->type->opens_shared && p->s.file == i && p->s.call.kind == SHOAL_FS_WRITE &&
                                      r->error != 0; /* The kernel had copied it to the page. */
        if ((r->is_changed && r->stat.inode == p->mounts->files[i]) || has_failed_write) {
            p->kernel->files[i] = (struct kernel_file){.version = p->kernel->files[i].version + 1};
        }
    }
}

/* A write returns the error of an earlier one, whose cause the release reports. */
static bool has_fault(struct program *p, const struct shoal_fs_result *r) {
    if (p->type == &lock_reader_type && r->error == ENOLCK && r->status == ERR_INVALID) {
        return true; /* This node has not yet learned of the upgrade that another has reported. */
    }
    if (r->status != 0) {
        task_expect_fault(&p->task, r->status);
        return true;
    }
    if ((r->error == EIO && p->type->loses_locks) ||
        ((r->error == EIO || r->error == ENOSPC) && p->s.call.kind == SHOAL_FS_WRITE)) {
        return true;
    }
    if (r->error != 0 && r->error != p->s.allowed_error && p->s.allowed_error != MOUNT_ANY_ERROR) {
        task_group_fail(&p->mounts->group, "program %" PRIu32 ": call %" PRIu32 " fails with errno %d", p->task.number,
                        p->s.call.kind, r->error);
        return true;
    }
    return false;
}

static void program_ended(struct task *t, int status) {
    struct program *p = (struct program *)t;
    const struct shoal_fs_result *r = status == 0 ? mount_result(t->op) : NULL;
    CHECK(r || !t->op);
    p->s.has_call = false;
    if (r) {
        sim_note(t->group->pool->swarm->sim, "call %" PRIu32 " on inode %" PRIu64 ": errno %d, %s%s", p->s.call.kind,
                 r->stat.inode ? r->stat.inode : p->s.call.inode, r->error, r->message ? r->message : "no fault",
                 r->is_changed ? ", changed" : "");
        invalidate(p, r);
        p->s.handle = p->s.call.kind == SHOAL_FS_RELEASE ? NULL : r->handle ? r->handle : p->s.handle;
        if (!has_fault(p, r) && p->s.step != 0) {
            p->type->run(p, r);
        }
    }
    if (r && !p->s.has_call && p->s.handle) {
        program_call(p, 0, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE}, 0);
    }
    if (!p->s.has_call) {
        session_end(p);
    }
}

/* ---- the workload ------------------------------------------------------------------------------------------------ */

static void mounts_init(struct task_group *g) {
    static const struct task_type founder = {
        .start = founder_start, .ended = founder_ended, .pause_us = SETUP_PAUSE_US};
    static const struct task_type program = {
        .start = program_start, .ended = program_ended, .pause_us = CALL_PAUSE_US, .background = true};
    static const struct program_type *const types[MOUNT_PROGRAMS] = {
        &namer_type,    &namer_type,       &namer_type,       &replacer_type,    &follower_type,
        &follower_type, &keeper_type,      &editor_type,      &editor_type,      &editor_type,
        &editor_type,   &lock_holder_type, &lock_holder_type, &lock_holder_type, &snapshotter_type,
        &watcher_type,  &watcher_type,     &watcher_type,     &lock_reader_type};
    struct mounts *m = (struct mounts *)g;
    cells_init(&m->cells);
    if (prng_chance(&g->prng, PRNG_MILLION / 2)) {
        m->page_start = MOUNT_PART - (uint32_t)prng_below(&g->prng, 3) * MOUNT_PAGE_CELLS / 2 * MOUNT_CELL_STRIDE;
    }
    if (g->pool->swarm->coded) { /* No file is written before the bucket has this policy. */
        storage_draw(0, &g->prng, &m->policy);
        (void)snprintf(m->policy.name, sizeof(m->policy.name), MOUNTS_BUCKET "/");
        storage_record(g->pool->swarm, &m->policy, 0);
    }
    m->uses_flock = prng_chance(&g->prng, PRNG_MILLION / 2);
    m->uncached = prng_below(&g->prng, 2 * TASK_PROCESSES);
    task_add(g, &m->founder, &founder);
    for (uint32_t i = 0; i < MOUNT_PROGRAMS; i++) {
        m->programs[i] = (struct program){.type = types[i], .mounts = m};
        task_add(g, &m->programs[i].task, &program);
    }
}

static const char *mounts_awaited(const struct task_group *g) {
    const struct mounts *m = (const struct mounts *)g;
    for (uint32_t i = 0; i < MOUNT_PROGRAMS && m->is_set_up; i++) {
        if (!m->programs[i].is_done) {
            return "the last session of a program";
        }
    }
    return NULL;
}

static void mounts_check(struct task_group *g) {
    const struct tree_history *h = &((struct mounts *)g)->tree;
    size_t call = 0;
    const enum linear_verdict verdict = tree_check(h, &call);
    if (verdict == LINEAR_NO) {
        task_group_fail(g, "the names are not linearizable at %" PRIu64 " us", h->spans[call].return_us);
    } else if (verdict == LINEAR_UNDECIDED) {
        task_group_fail(g, "the history of the names is too hard to check");
    }
}

static void mounts_release(struct task_group *g) {
    cells_release(&((struct mounts *)g)->cells);
}

const struct task_group_type mounts_type = {.name = "mounts",
                                            .size = sizeof(struct mounts),
                                            .chance = 200000,
                                            .init = mounts_init,
                                            .awaited = mounts_awaited,
                                            .check = mounts_check,
                                            .release = mounts_release};
