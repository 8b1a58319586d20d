/*
 * The end of a node whose files were deleted, and the command that gives it a place for them.
 *
 *   a file is deleted ──▶ the stores close ──▶ copy into place ──▶ exit; a service manager restarts the node
 *                                                 ▲      │ no access, no space, or another file is there
 *                                                 └─ wait for `shoal rescue --save-to`, or a second signal
 */
#include "cli/recovery/deleted_files.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/system_node.h"
#include "cli/proc/notify.h"
#include "cli/local/mount_point.h"
#include "cli/term/command.h"
#include "node/base/time_units.h"
#include "node/datadir/held_socket.h"
#include "node/runtime/parts.h"
#include "node/system/system.h"
#include "node/text/path_word.h"
#include "node/uv/stop_signals.h"
#include "node/uv/uv_disk.h"

#define PAUSE_MS 3000   /* between attempts; a deletion that removes nothing for this long has ended */
#define ERASURE_MS 1000 /* for a deletion of the whole directory to reach the key */
#define RESULT_SAVED "saved"
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

struct saving {
    struct deleted_files *files;
    struct stop_signals *signals;
    int listener;                 /* -1 if it could not be opened */
    char logged[HELD_ERROR_SIZE]; /* the last obstacle that was logged */
    enum { SAVED_NOWHERE, SAVED_IN_PLACE, SAVED_ELSEWHERE } saved;
};

void deleted_files_init(struct deleted_files *d, const struct datadir *dir, const struct disk *disk,
                        const struct identity *identity, struct log *log) {
    held_files_init(&d->held, dir, identity);
    disk_fingerprint(disk, d->fingerprint);
    d->log = log;
}

/* ---- the node ---------------------------------------------------------------------------------------------------- */

/* Gives the process ten more minutes if systemd is stopping it. */
static void postpone_kill(void) {
    notify("EXTEND_TIMEOUT_USEC=600000000");
}

static void take_signals(struct saving *s) {
    const unsigned count = stop_signals_take(s->signals, false);
    if (count > 0) {
        s->files->signals += count;
        s->logged[0] = '\0';
        postpone_kill();
    }
}

/* In its own place the copy succeeds a deleted original, so no member has to confirm that the original has ended. */
static void finish(struct saving *s, const struct held_target *target) {
    struct deleted_files *d = s->files;
    if (!target->is_own) {
        s->saved = SAVED_ELSEWHERE;
        log_event(d->log, LOG_DISK, NULL, "'shoal rescue' has saved the deleted files elsewhere: stop this node");
        return;
    }
    s->saved = SAVED_IN_PLACE;
    if (!d->held.log_survives) { /* or else two directories could start without a confirmation (I9) */
        (void)uv_disk_inherit_fingerprint(target->stores[DISK_LOG], d->fingerprint);
    }
    log_event(
        d->log, LOG_DISK, NULL,
        "the deleted files are back in %s: start the node again. Files that it did not have open stay deleted, "
        "so run 'shoal scrub --now -d %s', and when that has finished, 'shoal lost'. To erase a node, stop it first",
        d->held.dir->path, PATH_WORD(d->held.dir->path));
}

static void serve_request(struct saving *s) {
    struct held_files *held = &s->files->held;
    struct held_target target;
    const int connection = held_socket_accept(s->listener, &target);
    if (connection < 0) {
        return;
    }
    const char *result = held->error;
    if (held_files_copy(held, &target) >= 0) {
        finish(s, &target);
        result = RESULT_SAVED;
    }
    (void)send(connection, result, strlen(result), MSG_NOSIGNAL | MSG_DONTWAIT);
    sys_close(connection);
    held_target_close(&target);
}

/* A signal interrupts the poll. */
static void wait_for_operator(struct saving *s) {
    struct pollfd listener = {.fd = s->listener, .events = POLLIN};
    const uint64_t until_ms = sys_monotonic_ms() + PAUSE_MS;
    for (uint64_t now_ms = sys_monotonic_ms(); now_ms < until_ms; now_ms = sys_monotonic_ms()) {
        take_signals(s);
        if (s->saved != SAVED_NOWHERE) {
            return;
        }
        if (poll(&listener, 1, (int)(until_ms - now_ms)) > 0) {
            serve_request(s);
        }
    }
}

static void log_obstacle(struct saving *s) {
    const struct held_files *held = &s->files->held;
    if (strcmp(s->logged, held->error) == 0) {
        return;
    }
    memcpy(s->logged, held->error, sizeof(s->logged));
    if (s->listener < 0) {
        log_event(s->files->log, LOG_DISK, NULL,
                  "the deleted files are not saved yet: %s. This process may hold their last copy, so do not stop it. "
                  "Remove that cause; the node retries every few seconds",
                  held->error);
        return;
    }
    log_event(s->files->log, LOG_DISK, NULL,
              "the deleted files are not saved yet: %s. This process may hold their last copy, so do not stop it. Run "
              "'shoal rescue -d %s --save-to %s' as root, or give a new directory on a disk with free space. To "
              "discard the files instead, run 'kill -9 %d'",
              held->error, PATH_WORD(held->dir->path), PATH_WORD(held->dir->path), (int)getpid());
}

/* The time at which an entry of the target's directories was last added or removed, summed over them. */
static uint64_t change_stamp(const struct held_target *target) {
    uint64_t sum_ns = 0;
    for (int i = 0; i <= DISK_ENVS; i++) {
        struct stat st;
        if (fstat(i < DISK_ENVS ? target->stores[i] : target->dir, &st) == 0) {
            sum_ns += (uint64_t)st.st_mtim.tv_sec * NS_PER_SECOND + (uint64_t)st.st_mtim.tv_nsec;
        }
    }
    return sum_ns;
}

/* The deletion may still be running, so the files count as saved only when a pause has passed without any change. */
static void save_in_place(struct saving *s) {
    struct deleted_files *d = s->files;
    uint64_t stamp = 0;
    while (s->saved == SAVED_NOWHERE) {
        struct held_target target;
        held_target_init(&target, true);
        const int written = held_files_copy(&d->held, &target);
        const uint64_t previous = stamp;
        stamp = change_stamp(&target);
        if (written == 0 && (stamp == previous || d->signals > 1)) {
            finish(s, &target);
        }
        held_target_close(&target);
        if (written < 0 && d->signals > 1) {
            log_event(d->log, LOG_DISK, NULL, "received a second signal: the deleted files are lost");
            return;
        }
        if (written < 0) {
            log_obstacle(s);
        }
        wait_for_operator(s);
    }
}

static bool lacks_key(const struct datadir *dir) {
    return faccessat(dir->fd, parts_key_name(PARTS_KEY_WHOLE), F_OK, 0) != 0 && errno == ENOENT;
}

void deleted_files_note_stop(struct deleted_files *d, const struct datadir *dir) {
    d->stopped_with_key = !lacks_key(dir);
}

static bool must_save(const struct deleted_files *d) {
    if (lacks_key(d->held.dir)) {
        return !d->stopped_with_key;
    }
    return d->held.has_deleted;
}

bool deleted_files_save(struct deleted_files *d) {
    if (d->stopped_with_key && must_save(d)) {
        (void)poll(NULL, 0, ERASURE_MS);
    }
    if (!must_save(d)) {
        return true;
    }

    struct saving s = {.files = d, .signals = stop_signals_open(), .listener = held_socket_listen(d->held.dir->path)};
    d->held.before_copy = postpone_kill;
    log_event(d->log, LOG_DISK, NULL,
              "files in %s were deleted while the node was running: it has stopped serving, and writes back those that "
              "it has open. Do not kill it",
              d->held.dir->path);
    notify(NOTIFY_FILES_DELETED);
    notify("STATUS=saving deleted files: do not stop it, and read its log");
    save_in_place(&s);
    sys_close(s.listener);

    /* After an exit, a service manager would start the node on the rest of its directory. */
    if (s.saved == SAVED_ELSEWHERE && d->signals == 0) {
        (void)stop_signals_take(s.signals, true);
    }
    stop_signals_close(s.signals);
    return s.saved != SAVED_NOWHERE;
}

/* ---- shoal rescue --save-to -------------------------------------------------------------------------------------- */

/* Root gives a directory that it creates to the node's user. */
static int open_for_node(const char *path, const struct sys_peer *node) {
    const bool is_new = mkdir(path, 0700) == 0;
    if (!is_new && errno != EEXIST) {
        return -1;
    }
    const int fd = open(path, OPEN_DIRECTORY | (is_new ? O_NOFOLLOW : 0));
    if (fd < 0 || !is_new) {
        return fd;
    }
    const bool is_given = node->uid == geteuid() || fchown(fd, node->uid, node->gid) == 0;
    if (!is_given || !sys_sync_parent(AT_FDCWD, path)) {
        sys_close(fd);
        return -1;
    }
    return fd;
}

static int report_result(const char *result, const char *dir, const char *path, const struct held_target *target,
                         const struct sys_peer *node) {
    if (result[0] == '\0') {
        cli_error("the node in %s has not responded: run this as root or as uid %u, and read its log", dir, node->uid);
        return CLI_FAILED;
    }
    if (strcmp(result, RESULT_SAVED) != 0) {
        cli_error("%s: %s; the node still holds its files. It needs directories that belong to uid %u, with free space "
                  "and without other data: correct that, or give --save-to a new directory",
                  path, result, node->uid);
        return CLI_FAILED;
    }
    if (target->is_own) {
        printf("The files are back in %s. Start the node, unless its service does so.\n"
               "Then run 'shoal scrub --now -d %s', and when that has finished, 'shoal lost'.\n",
               dir, PATH_WORD(dir));
    } else {
        printf("The files are saved in %s. Stop the node (process %d).\n"
               "If %s/chunks has numbered directories that %s/chunks lacks, copy them there.\n"
               "Then start the node with the new data directory, or move that into the place of the old one.\n",
               path, (int)node->pid, dir, path);
    }
    char others[SYSTEM_UNITS_SIZE];
    if (system_services_explain_held(dir, others, sizeof(others))) {
        cli_warning("%s", others);
    }
    return cli_finish_output();
}

int deleted_files_request(const char *dir, const char *path) {
    char result[HELD_ERROR_SIZE] = "", fault[MOUNT_POINT_TEXT_SIZE];
    struct sys_peer node;
    struct held_target target;
    int exit_code = CLI_FAILED;
    if (mount_point_refuse_node(path, fault)) {
        cli_error("%s", fault);
        return CLI_FAILED;
    }
    held_target_init(&target, held_socket_same_dir(dir, path));
    const int connection = held_socket_connect(dir, &node);
    if (connection < 0) {
        cli_error("no node holds deleted files of %s: give -d as the node's log does, in the node's container", dir);
        goto done;
    }
    target.dir = open_for_node(path, &node);
    if (target.dir < 0) {
        cli_error("%s: %s", path, strerror(errno));
        goto done;
    }

    /* A link to another disk is followed here, because the node's sandbox may not reach its target. */
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        target.stores[env] = openat(target.dir, parts_env_name(env), OPEN_DIRECTORY);
    }
    if (!held_socket_send(connection, &target) || recv(connection, result, sizeof(result) - 1, 0) < 0) {
        result[0] = '\0';
    }
    exit_code = report_result(result, dir, path, &target, &node);
done:
    held_target_close(&target);
    sys_close(connection);
    return exit_code;
}
