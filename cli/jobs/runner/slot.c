/* The shared memory through which an agent and a runner exchange attempts and results. */
#include "cli/jobs/runner/slot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/shm.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/system/system.h"

#define DRAIN_SIZE 256

_Static_assert(sizeof(struct shoal_attempt_result) <= SLOT_RESULT_SIZE, "a larger result needs a new SLOT_FORMAT");

static struct slot *map(int number) {
    struct slot *slot = shmat(number, NULL, 0);
    return (intptr_t)slot == -1 ? NULL : slot;
}

/* The segment is marked for removal at once, so that it disappears with its last user. Linux still lets other processes
 * attach it; see shmop(2). */
struct slot *slot_new(const char *name, int *ret_number) {
    *ret_number = shmget(IPC_PRIVATE, sizeof(struct slot), SHM_NORESERVE | 0600);
    if (*ret_number < 0) {
        return NULL;
    }
    struct slot *slot = map(*ret_number);
    const int error = errno;
    (void)shmctl(*ret_number, IPC_RMID, NULL);
    if (slot) {
        slot->format = SLOT_FORMAT;
        (void)snprintf(slot->name, sizeof(slot->name), "%s", name);
    }
    errno = error;
    return slot;
}

/* The number of a segment that is gone may belong to another user's by now. */
static bool is_slot_of(const struct slot *slot, int number, const char *name) {
    struct shmid_ds info;
    if (shmctl(number, IPC_STAT, &info) != 0) {
        return false;
    }
    if (info.shm_perm.cuid != geteuid()) {
        return false;
    }
    if (info.shm_segsz < offsetof(struct slot, site)) {
        return false;
    }
    return slot->format == SLOT_FORMAT && strncmp(slot->name, name, sizeof(slot->name)) == 0;
}

struct slot *slot_attach(int number, const char *name) {
    struct slot *slot = map(number);

    if (!slot) {
        return NULL;
    }
    if (!is_slot_of(slot, number, name)) {
        slot_detach(slot);
        return NULL;
    }
    return slot;
}

void slot_detach(struct slot *slot) {
    const int error = errno;
    if (slot) {
        CHECK(shmdt(slot) == 0);
    }
    errno = error;
}

bool slot_wake(const struct workspace *workspace, const char *fifo) {
    char path[WORKSPACE_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%s", workspace->name, fifo);
    const int fd = openat(workspace->site->attempts_fd, path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool woken = write(fd, "", 1) == 1 || errno == EAGAIN;
    sys_close(fd);
    return woken;
}

bool slot_drain(int fifo_fd) {
    char bytes[DRAIN_SIZE];
    ssize_t size;
    do {
        size = read(fifo_fd, bytes, sizeof(bytes));
    } while (size == (ssize_t)sizeof(bytes));
    return size != 0;
}

/* ---- passing structs --------------------------------------------------------------------------------------------- */

/* Both sides walk through a struct in the same order, and point each member to the next piece of the text. The agent
 * first copies the piece there. */
struct slot_cursor {
    char *at;
    size_t left;
    bool copies, overflows;
};

/* Returns NULL for NULL, and once the text is full. */
static void *pass_bytes(struct slot_cursor *c, const void *bytes, size_t size) {
    const size_t padded = (size + sizeof(void *) - 1) / sizeof(void *) * sizeof(void *);
    char *piece = c->at;
    c->overflows |= padded > c->left;
    if (!bytes || c->overflows) {
        return NULL;
    }
    c->at += padded;
    c->left -= padded;
    if (c->copies) {
        memcpy(piece, bytes, size);
    }
    return piece;
}

static void pass_text(struct slot_cursor *c, const char **text) {
    if (*text) {
        const char *source = c->copies ? *text : c->at;
        *text = pass_bytes(c, *text, strlen(source) + 1);
    }
}

/* Returns the number of strings. */
static size_t pass_strings(struct slot_cursor *c, shoal_strings *list) {
    shoal_strings source = c->copies ? *list : (shoal_strings)c->at;
    size_t count = 0;
    while (*list && source[count]) {
        count++;
    }
    const char **copy = (const char **)pass_bytes(c, (const void *)*list, (count + 1) * sizeof(*copy));
    for (size_t i = 0; copy && i < count; i++) {
        pass_text(c, &copy[i]);
    }
    *list = copy;
    return count;
}

static bool pass_site(struct slot *slot, bool copies) {
    struct slot_cursor c = {.at = slot->site_text, .left = sizeof(slot->site_text), .copies = copies};
    pass_text(&c, &slot->site.node_dir);
    pass_text(&c, &slot->site.login);
    pass_text(&c, &slot->site.name);
    pass_text(&c, &slot->site.bwrap);
    return !c.overflows;
}

static bool pass_attempt(struct slot *slot, bool copies) {
    struct slot_cursor c = {.at = slot->attempt_text, .left = sizeof(slot->attempt_text), .copies = copies};
    struct shoal_attempt *attempt = &slot->attempt;
    struct shoal_job_spec *spec = pass_bytes(&c, attempt->spec, sizeof(*spec));
    CHECK(spec);
    const char **const texts[] = {&attempt->pool,       &attempt->item,     &attempt->job_files, &attempt->files,
                                  &attempt->state_from, &attempt->state_to, &spec->name,         &spec->schedule,
                                  &spec->zone,          &spec->zone_rules};
    shoal_strings *const lists[] = {&spec->command, &spec->environment, &spec->settings,
                                    &spec->needs,   &spec->selector,    &spec->outputs};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        pass_text(&c, texts[i]);
    }

    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        (void)pass_strings(&c, lists[i]);
    }
    const size_t input_count = pass_strings(&c, &spec->inputs);
    spec->pins = pass_bytes(&c, spec->pins, input_count * sizeof(*spec->pins));
    attempt->spec = spec;
    attempt->checkpoint = slot->checkpoint;
    attempt->user = NULL;
    return !c.overflows;
}

bool slot_put_site(struct slot *slot, const struct site *site) {
    slot->site = *site;
    return pass_site(slot, true);
}

const struct site *slot_get_site(struct slot *slot) {
    CHECK(pass_site(slot, false));
    return &slot->site;
}

bool slot_put_attempt(struct slot *slot, const struct shoal_attempt *attempt) {
    if (attempt->checkpoint_size > sizeof(slot->checkpoint)) {
        return false;
    }
    slot->checkpoint_size = attempt->checkpoint_size;
    memcpy(slot->checkpoint, attempt->checkpoint, attempt->checkpoint_size);
    slot->attempt = *attempt;
    return pass_attempt(slot, true);
}

const struct shoal_attempt *slot_get_attempt(struct slot *slot) {
    CHECK(pass_attempt(slot, false));
    return &slot->attempt;
}
