/* The agent's side of its runners: it starts, reuses, replaces and adopts them. */
#include "cli/jobs/agent/runners.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/jobs/polled.h"
#include "cli/jobs/runner/runner.h"
#include "cli/proc/process.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/system/entropy.h"
#include "node/system/system.h"

#define IDLE_MS 1000 /* for which a runner waits for another task of its list */
#define REPLACE_RETRY_MS 1000
#define NUMBER_SIZE 16

struct runner_handle {
    struct workspace workspace; /* without a descriptor */
    struct slot *slot;
    int fd;                            /* the FIFO of its reports; -1 after its death */
    struct shoal_attempt *attempt;     /* NULL once its end is reported */
    uint64_t token;                    /* of its last attempt */
    char list[SHOAL_JOB_NAME_MAX + 1]; /* the job whose tasks it can take, or "" */
    uint64_t generation;
    uint64_t due_ms; /* when an idle runner retires, or a dead one is replaced */
    LIST_ENTRY(runner_handle) link;
};

static struct runner_handle *handle_new(struct runners *all, const char *name) {
    struct runner_handle *h = calloc(1, sizeof(*h));
    CHECK(h);
    workspace_init(&h->workspace, all->site, name);
    h->fd = -1;
    LIST_INSERT_HEAD(&all->list, h, link);
    all->count++;
    return h;
}

static void handle_free(struct runners *all, struct runner_handle *h) {
    LIST_REMOVE(h, link);
    all->count--;
    slot_detach(h->slot);
    sys_close(h->fd);
    free(h);
}

static int open_fifo(int directory, const char *name, int mode) {
    return openat(directory, name, mode | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
}

static void retire(const struct runner_handle *h) {
    h->slot->retires = true;
    (void)slot_wake(&h->workspace, SLOT_ORDERS);
}

static void order_stop(const struct runner_handle *h, int reason, uint64_t grace_ms) {
    h->slot->grace_ms = grace_ms;
    h->slot->stop_reason = reason;
    (void)slot_wake(&h->workspace, SLOT_STOP);
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

/* A new program has none of the agent's memory, which holds whole task lists and would slow down every fork. */
static _Noreturn void become_runner(int program_fd, int fds[], char *name, int number) {
    enum { COUNT = RUNNER_FDS_END - RUNNER_WORKSPACE_FD };
    char program[] = "shoal", command[] = "agent", verb[] = RUNNER_VERB, text[NUMBER_SIZE];
    if (setsid() <= 0) {
        _exit(1);
    }
    (void)snprintf(text, sizeof(text), "%d", number);
    /* The descriptors first move above their targets, so that no dup2 overwrites one that is still needed. */
    program_fd = fcntl(program_fd, F_DUPFD, RUNNER_FDS_END);
    for (int i = 0; i < COUNT; i++) {
        fds[i] = fcntl(fds[i], F_DUPFD, RUNNER_FDS_END);
    }

    for (int i = 0; i < COUNT; i++) {
        if (dup2(fds[i], RUNNER_WORKSPACE_FD + i) < 0) {
            _exit(1);
        }
    }
    process_exec_self(program_fd, (char *[]){program, command, verb, name, text, NULL});
    _exit(1);
}

/* Gives the handle a new slot and a process. Returns the slot's number, or -1 with errno. */
static int spawn(const struct runners *all, struct runner_handle *h, int directory, bool replaces) {
    int number;
    struct slot *slot = slot_new(h->workspace.name, &number);
    if (!slot) {
        return -1;
    }

    int orders = -1, reports_writer = -1;
    pid_t pid = -1;
    const int reports = open_fifo(directory, SLOT_REPORTS, O_RDONLY);
    if (reports < 0) {
        goto done;
    }
    orders = open_fifo(directory, SLOT_ORDERS, O_RDWR);
    if (orders < 0) {
        goto done;
    }

    reports_writer = open_fifo(directory, SLOT_REPORTS, O_WRONLY);
    if (reports_writer < 0) {
        goto done;
    }
    CHECK(slot_put_site(slot, all->site));
    slot->deadline_at_ms = all->deadline_at_ms;
    slot->replaces = replaces;
    slot->assigned = replaces && h->attempt ? 1 : 0;
    pid = fork();
    if (pid == 0) {
        become_runner(all->program_fd, (int[]){directory, orders, reports_writer}, h->workspace.name, number);
    }

done:
    sys_close(orders);
    sys_close(reports_writer);
    if (pid < 0) {
        sys_close(reports);
        slot_detach(slot);
        return -1;
    }
    slot_detach(h->slot);
    h->slot = slot;
    h->fd = reports;
    return number;
}

/* Creates the FIFOs, the process and the link to its slot in a new workspace. Returns false with errno. */
static bool launch_runner(const struct runners *all, struct runner_handle *h, int directory) {
    static const char *const fifos[] = {SLOT_ORDERS, SLOT_STOP, SLOT_REPORTS};
    char text[NUMBER_SIZE];
    for (size_t i = 0; i < COUNT_OF(fifos); i++) {
        if (mkfifoat(directory, fifos[i], 0600) != 0) {
            return false;
        }
    }

    const int number = spawn(all, h, directory, false);
    if (number < 0) {
        return false;
    }
    (void)snprintf(text, sizeof(text), "%d", number);
    return symlinkat(text, directory, SLOT_LINK) == 0;
}

/* Returns NULL with a message. */
static struct runner_handle *start_runner(struct runners *all, char message[JOB_MESSAGE_SIZE]) {
    char name[WORKSPACE_NAME_SIZE];
    uint64_t unique;
    entropy_fill(&unique, sizeof(unique));
    (void)snprintf(name, sizeof(name), "%016" PRIx64, unique);
    struct runner_handle *h = handle_new(all, name);
    struct workspace workspace = h->workspace;

    if (!site_has_space(all->site, message)) {
        goto done;
    }
    if (!workspace_create(&workspace, message)) {
        goto done;
    }
    if (launch_runner(all, h, workspace.fd)) {
        close(workspace.fd);
        return h;
    }
    (void)job_fail(message, "cannot start a runner: %s", strerror(errno));

done:
    handle_free(all, h);
    workspace_remove(&workspace);
    return NULL;
}

/* Whether the runner may be reused or retired. Its last result must be committed first, because the next agent would
 * need it from the slot. */
static bool is_idle(const struct runners *all, const struct runner_handle *h) {
    if (h->fd < 0 || h->slot->retires) {
        return false;
    }
    return !h->attempt && h->slot->ended == h->slot->assigned && !shoal_agent_holds(all->membership, h->token);
}

static bool is_reusable(const struct runner_handle *h) {
    return h->list[0] != '\0' && h->slot->reusable;
}

bool runners_start(struct runners *all, struct shoal_attempt *attempt, struct slot_end *out) {
    struct runner_handle *h;
    LIST_FOREACH(h, &all->list, link) {
        const bool is_of_same_list = h->generation == attempt->generation && strcmp(h->list, attempt->spec->name) == 0;
        if (is_reusable(h) && is_of_same_list && is_idle(all, h)) {
            break;
        }
    }

    if (!h) {
        h = start_runner(all, out->message);
    }
    if (!h) {
        out->is_fault = true;
        return false;
    }

    /* While `prepared` is ahead of `assigned`, the slot may be half written, and the next agent does not adopt it. */
    h->slot->prepared = h->slot->assigned + 1;
    if (!slot_put_attempt(h->slot, attempt)) {
        out->result.permanent = true;
        return job_fail(out->message, "the command is too long with this item");
    }

    (void)snprintf(h->list, sizeof(h->list), "%s", attempt->spec->item_count > 0 ? attempt->spec->name : "");
    h->generation = attempt->generation;
    h->token = attempt->token;
    h->attempt = attempt;
    attempt->user = h;
    h->slot->stop_reason = 0;
    h->slot->assigned++;
    (void)slot_wake(&h->workspace, SLOT_ORDERS);
    return true;
}

void runners_stop(const struct shoal_attempt *attempt, int reason, uint64_t grace_ms) {
    order_stop(attempt->user, reason, grace_ms);
}

void runners_set_deadline(struct runners *all, uint64_t deadline_at_ms) {
    const struct runner_handle *h;
    all->deadline_at_ms = deadline_at_ms;
    LIST_FOREACH(h, &all->list, link) {
        h->slot->deadline_at_ms = deadline_at_ms;
    }
}

/* ---- reports ----------------------------------------------------------------------------------------------------- */

static void take_report(struct runners *all, struct runner_handle *h) {
    struct shoal_attempt *attempt = h->attempt;
    if (!attempt) {
        return;
    }
    if (h->slot->ended == h->slot->assigned) {
        h->attempt = NULL;
        h->due_ms = shoal_now_ms() + IDLE_MS;
        all->ended(all, attempt, &h->slot->end);
    } else if (!h->slot->ready && h->slot->health[0] != '\0') {
        (void)shoal_attempt_unhealthy(all->membership, attempt, h->slot->health);
    } else {
        (void)shoal_attempt_ready(all->membership, attempt, h->slot->ready);
    }
}

/* An adopted runner may already have been exiting when it was retired. It then leaves its workspace behind. */
static bool has_cleaned_up(const struct runners *all, const struct runner_handle *h) {
    if (!h->slot->retires) {
        return false;
    }
    if (h->slot->replaces) {
        return true; /* A further replacement would do no better. */
    }
    return faccessat(all->site->attempts_fd, h->workspace.name, F_OK, 0) != 0;
}

static void runner_exited(struct runners *all, struct runner_handle *h) {
    if (has_cleaned_up(all, h)) {
        handle_free(all, h);
        return;
    }
    if (!h->slot->retires) {
        site_log("error", "the runner in %s has died", h->workspace.path);
    }
    close(h->fd);
    h->fd = -1;
    h->slot->format = 0; /* no agent must adopt it */
    h->list[0] = '\0';
}

void runners_poll_fds(const struct runners *all, struct pollfd *out) {
    const struct runner_handle *h;
    LIST_FOREACH(h, &all->list, link) {
        *out++ = (struct pollfd){.fd = h->fd, .events = POLLIN};
    }
}

void runners_take_reports(struct runners *all, const struct pollfd *fds) {
    struct runner_handle *h, *next;
    LIST_FOREACH_SAFE(h, &all->list, link, next) {
        const bool is_readable = fds->revents != 0;
        fds++;
        if (is_readable) {
            const bool lives = slot_drain(h->fd);
            take_report(all, h);
            if (!lives) {
                runner_exited(all, h);
            }
        }
    }
}

/* The replacement waits until the processes are gone, fails the attempt if there is one, and cleans up. */
static void replace(struct runners *all, struct runner_handle *h) {
    const int directory = workspace_open_directory(&h->workspace);
    h->due_ms = shoal_now_ms() + REPLACE_RETRY_MS;
    if (directory < 0 || spawn(all, h, directory, true) < 0) {
        site_log("warning", "cannot replace the runner in %s: %s", h->workspace.path, strerror(errno));
    }
    sys_close(directory);
}

uint64_t runners_step(struct runners *all) {
    const uint64_t now_ms = shoal_now_ms();
    uint64_t due_ms = SHOAL_FOREVER;
    struct runner_handle *h;
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }

    LIST_FOREACH(h, &all->list, link) {
        if (h->fd < 0 && now_ms >= h->due_ms) {
            replace(all, h);
        } else if ((!is_reusable(h) || now_ms >= h->due_ms) && is_idle(all, h)) {
            retire(h);
        }
        if (h->due_ms > now_ms) {
            due_ms = earlier_ms(due_ms, h->due_ms);
        }
    }
    return due_ms;
}

void runners_retire(struct runners *all) {
    struct runner_handle *h, *next;
    LIST_FOREACH_SAFE(h, &all->list, link, next) {
        retire(h);
        if (h->fd < 0) {
            handle_free(all, h);
        }
    }
}

void runners_release(struct runners *all) {
    for (struct runner_handle *h = LIST_FIRST(&all->list), *next; h; h = next) {
        next = LIST_NEXT(h, link);
        handle_free(all, h);
    }
}

/* ---- runners of an earlier agent --------------------------------------------------------------------------------- */

/* A FIFO reports the end of its writer only if it had one when it was opened, so the test for life comes last. */
static bool attach(struct runner_handle *h, const struct workspace *workspace) {
    char text[NUMBER_SIZE] = "";
    if (readlinkat(workspace->fd, SLOT_LINK, text, sizeof(text) - 1) <= 0) {
        return false;
    }
    h->slot = slot_attach((int)strtol(text, NULL, 10), workspace->name);
    if (!h->slot) {
        return false;
    }
    h->fd = open_fifo(workspace->fd, SLOT_REPORTS, O_RDONLY);
    if (h->fd < 0) {
        return false;
    }
    return slot_wake(workspace, SLOT_ORDERS);
}

static bool take_over(struct runners *all, const struct workspace *workspace) {
    struct runner_handle *h = handle_new(all, workspace->name);
    if (!attach(h, workspace)) {
        handle_free(all, h);
        return false;
    }
    all->deadline_at_ms = MAX(h->slot->deadline_at_ms, all->deadline_at_ms);
    return true;
}

bool runners_recover(struct runners *all) {
    DIR *listing = workspace_list(all->site);
    bool is_complete = true;

    for (struct workspace workspace; workspace_next(listing, all->site, &workspace);) {
        workspace.fd = workspace_open_directory(&workspace);
        if (workspace.fd < 0) {
            continue;
        }
        if (!take_over(all, &workspace)) {
            site_log("info", "ending the attempt in %s, which an earlier agent has left", workspace.path);
            workspace_reclaim(&workspace);
            const int rc = fstatat(workspace.fd, SLOT_LINK, &(struct stat){0}, AT_SYMLINK_NOFOLLOW);
            is_complete &= rc != 0 && errno == ENOENT;
        }
        sys_close(workspace.fd);
    }
    return is_complete;
}

size_t runners_adopt(struct runners *all) {
    struct runner_handle *h;
    size_t count = 0;

    LIST_FOREACH(h, &all->list, link) {
        const struct slot *slot = h->slot;
        if (slot->retires || slot->assigned == 0 || slot->prepared != slot->assigned) {
            continue;
        }
        if (shoal_agent_adopt(all->membership, slot->checkpoint, slot->checkpoint_size, slot->stop_reason,
                              &h->attempt) != 0) {
            site_log("warning", "stopping the attempt in %s, which belongs to another pool or a later release",
                     h->workspace.path);
            order_stop(h, SHOAL_STOP_LOST, 0);
            continue;
        }
        h->attempt->user = h;
        h->token = h->attempt->token;
        count++;
        take_report(all, h);
    }
    return count;
}
