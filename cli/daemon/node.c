/*
 * shoal node: runs one node in the foreground. It opens the data directory, gives the node its ports, runs the event
 * loop, and shuts everything down in order.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "cli/local/datadir_advice.h"
#include "cli/local/mount_point.h"
#include "cli/term/command.h"
#include "node/swarm/report.h"
#include "node/system/power.h"
#include "node/datadir/datadir.h"
#include "node/datadir/dir_lock.h"
#include "node/datadir/disk_needs.h"
#include "node/datadir/descriptors.h"
#include "cli/term/format.h"
#include "cli/lib/system_dir.h"
#include "cli/recovery/deleted_files.h"
#include "cli/term/logs.h"
#include "cli/daemon/log_line.h"
#include "cli/daemon/node_options.h"
#include "cli/proc/notify.h"
#include "cli/router/router.h"
#include "node/datadir/resolver.h"
#include "cli/coord/registration.h"
#include "node/datadir/machine_id.h"
#include "cli/daemon/member_settings.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/noise.h"
#include "node/runtime/node.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "node/base/remedy.h"
#include "node/groups/storage/stopped.h"
#include "node/store/disk_budget.h"
#include "node/store/repair/store_report.h"
#include "node/system/system.h"
#include "node/system/resources.h"
#include "node/uv/uv_disk.h"
#include "node/uv/uv_world.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/local_socket.h"
#include "node/system/machine.h"

#define READY_ID 6 /* bytes of an id in the ready line */
#define NODE_LINE_MAX 512
#define HOST_NAME_LEFT (MEMBER_NAME_SIZE - 7) /* leaves space for a number that distinguishes nodes of one host */
#define DEPARTURE_MS 5000                     /* for a drained node to learn that it has left, and to end */

struct host {
    struct log log;
    struct datadir dir;
    enum parts_key key; /* the key file that the directory holds */
    struct node_options options;
    uint64_t allowed, capacity; /* bytes: the configured limit, and the part of it that the disk provides */
    struct settings_history history;
    char name[MEMBER_NAME_SIZE];
    struct identity identity;
    struct sys_resources resources;
    struct uv_world world;
    struct disk *disk;
    struct node *node;
    struct router *router; /* NULL without --advertise router */
    struct descriptors files;
    struct deleted_files deleted;
    bool has_identity, has_world;
    bool is_draining, has_left;
    bool served;            /* it has been ready at least once */
    bool settled;           /* the member table has its settings */
    bool warned_of_preview; /* since its role last changed */
    bool failed;
    bool needs_operator;       /* a restart would fail in the same way */
    char local[PATH_MAX];      /* path of the Unix socket */
    char title[NODE_LINE_MAX]; /* identifies the node in the status line of its service */
};

/* ---- callbacks from the node ------------------------------------------------------------------------------------- */

static void format_event(const struct log_event *event, bool json, char out[LOG_LINE_SIZE]) {
    struct timespec now;
    CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
    log_line(event, &now, json, out);
}

static void host_on_event(void *ctx, const struct log_event *event) {
    const struct host *h = ctx;
    char line[LOG_LINE_SIZE];
    format_event(event, h->options.json, line);
    cli_print_line(stderr, "%s", line);
}

static void format_log_warning(const char *message, uint64_t dropped, bool json, char out[CLI_LOG_LINE_SIZE]) {
    _Static_assert(LOG_LINE_SIZE <= CLI_LOG_LINE_SIZE, "an event fits into a line");
    const struct log_event event = {
        .kind = LOG_LIMIT, .level = LOG_WARNING, .message = message, .fields = LOG_FIELDS({"dropped", dropped})};
    format_event(&event, json, out);
}

static void warn_as_text(const char *message, uint64_t dropped, char out[CLI_LOG_LINE_SIZE]) {
    format_log_warning(message, dropped, false, out);
}

static void warn_as_json(const char *message, uint64_t dropped, char out[CLI_LOG_LINE_SIZE]) {
    format_log_warning(message, dropped, true, out);
}

static uint64_t host_now_ms(void *ctx) {
    (void)ctx;
    return sys_monotonic_ms();
}

static int host_on_joined(void *ctx) {
    struct host *h = ctx;
    int rc = datadir_finish(&h->dir, h->key);
    if (rc == 0) {
        h->key = PARTS_KEY_WHOLE;
    } else {
        log_event_as(&h->log, LOG_DISK, LOG_ERROR, NULL, "%s", h->dir.error);
    }
    return rc;
}

static void host_warn_of_preview(struct host *h, const struct member *own) {
    const bool is_at_risk = sys_preview_name() && own->role != MEMBER_PART_TIME;
    if (is_at_risk && !h->warned_of_preview) {
        log_event_as(&h->log, LOG_TOLERANCE, LOG_WARNING, NULL,
                     PREVIEW_WARNING "; keep a backup, or add steady Linux nodes and run 'shoal set %u role=part-time'",
                     sys_preview_name(), own->node);
    }
    h->warned_of_preview = is_at_risk;
}

/* Compares the options with the member table once per start. Saves the capacity then, and whenever it changes. */
static void host_on_settled(void *ctx, const struct member *own) {
    struct host *h = ctx;
    char text[SETTINGS_TEXT_MAX];
    if (!h->settled) {
        settings_compare(&h->options, &h->history, own, text);
        if (text[0] != '\0') {
            log_event(&h->log, LOG_NODE, NULL, "%s", text);
        }
    }
    const bool is_founder = own->node == 1;
    if (!h->settled && !is_founder && own->role == MEMBER_STEADY && sys_has_battery()) {
        log_event_as(&h->log, LOG_TOLERANCE, LOG_INFO, NULL, BATTERY_ADVICE);
    }
    host_warn_of_preview(h, own);
    const bool must_save = !h->settled || own->allowed != h->allowed;
    if (must_save && settings_keep(&h->dir, own) != 0) {
        log_event_as(&h->log, LOG_DISK, LOG_ERROR, NULL, "%s", h->dir.error);
    }
    h->settled = true;
    h->is_draining = own->state == MEMBER_DRAINING;
    h->allowed = own->allowed;
}

static void host_on_change_committed(void *ctx, const struct member_settings *applied) {
    struct host *h = ctx;
    char text[SETTINGS_TEXT_MAX];
    settings_format(applied, text);
    if (settings_committed(&h->dir, &h->history) != 0) {
        log_event_as(&h->log, LOG_DISK, LOG_ERROR, NULL, "%s", h->dir.error);
    }
    if (applied->which != 0) {
        log_event(&h->log, LOG_NODE, NULL, "applied the changed options: %s", text);
    }
}

static void host_on_ready(void *ctx, const struct node_ready *ready) {
    struct host *h = ctx;
    h->served = true;
    char id[HEX_SIZE(READY_ID)], swarm[HEX_SIZE(READY_ID)], state[NOTIFY_STATE_SIZE];
    hex_encode(h->identity.public_key, READY_ID, id);
    hex_encode(ready->swarm, READY_ID, swarm);
    cli_print_line(stdout, "ready: node %u (%s) of swarm %s at %s, %u arcs, %u replicas", ready->node, id, swarm,
                   ready->addr, ready->arcs, ready->replicas);
    snprintf(h->title, sizeof(h->title), "node %u of swarm %s at %s", ready->node, swarm, ready->addr);
    snprintf(state, sizeof(state), "READY=1\n" NOTIFY_STATUS "%s", h->title);
    notify(state);
}

static void host_on_judged(void *ctx, const struct health_summary *health) {
    const struct host *h = ctx;
    char state[NOTIFY_STATE_SIZE];
    snprintf(state, sizeof(state), NOTIFY_STATUS "%s: %s%s%s", h->title, verdict_name(health->state),
             health->state == VERDICT_OK ? "" : ": ", health->problem);
    notify_without_waiting(state);
}

/* Called from deep inside the node, so it only records the failure and stops the loop after this iteration. */
static void host_on_failed(void *ctx, int status, const char *message) {
    struct host *h = ctx;
    CHECK(status < 0);
    cli_error("%s: %s", h->dir.path, message && message[0] != '\0' ? message : err_text(status));
    h->failed = true;
    h->needs_operator = !h->served && (status == ERR_REFUSED || status == ERR_NOT_FOUND || status == ERR_VERSION);
    uv_world_stop(&h->world);
}

/*
 * For a node that was serving, leaving is no failure, so that a service manager does not restart it. A node that never
 * served had left before this start, which is an error.
 */
static void host_on_left(void *ctx, const char *message) {
    struct host *h = ctx;
    if (h->served) {
        log_event_as(&h->log, LOG_REMOVED, node_is_drained(h->node) ? LOG_INFO : LOG_WARNING, NULL, "%s", message);
    } else {
        cli_error("%s", message);
    }
    h->failed = h->needs_operator = !h->served;
    h->has_left = true;
    notify("STOPPING=1");
    uv_world_stop(&h->world);
}

static void host_on_handed_over(void *ctx) {
    struct host *h = ctx;
    uv_world_stop(&h->world);
}

static void host_on_signal(void *ctx) {
    struct host *h = ctx;
    if (!h->failed) { /* a deletion that has begun may not have reached the key yet */
        deleted_files_note_stop(&h->deleted, &h->dir);
    }
    dir_lock_announce_stop(h->dir.lock_fd);
    log_event(&h->log, LOG_NODE, NULL, "received a signal: shutting down");
    notify("STOPPING=1");
    h->deleted.signals = 1;
    if (h->node) {
        node_hand_over(h->node, host_on_handed_over, h);
    } else {
        uv_world_stop(&h->world);
    }
}

static void host_on_hangup(void *ctx) {
    struct host *h = ctx;
    cli_logs_reopen();
    log_event(&h->log, LOG_NODE, NULL, "received SIGHUP: reopening the log; changed options need a restart");
}

/*
 * The files can be copied only while nothing writes to them. The failure makes a service manager restart the node.
 * 'shoal drain' returns before the node has learnt of its departure, so a draining node first waits for that.
 */
static void host_on_file_deleted(void *ctx) {
    struct host *h = ctx;
    if (h->has_left) {
        return;
    }
    h->failed = true;
    if (!h->is_draining) {
        uv_world_stop(&h->world);
        return;
    }
    log_event(&h->log, LOG_DISK, NULL,
              "files in %s were deleted: unless the drain has finished, the node writes them back in a few seconds. Do "
              "not kill it",
              h->dir.path);
    uv_world_stop_after(&h->world, DEPARTURE_MS);
}

static void host_on_file_closes(void *ctx, enum disk_env env, const char *name, int fd, bool is_deleted) {
    struct host *h = ctx;
    h->deleted.held.lacks_rows[env] = uv_disk_lacks_rows(h->disk, env);
    if (!held_files_add(&h->deleted.held, env, name, fd, is_deleted) && is_deleted) {
        log_event(&h->log, LOG_DISK, NULL, "the deleted file %s/%s is lost: %s", parts_env_name(env), name,
                  strerror(errno));
    }
}

/* Even a stopped node uses the disk when a connection ends. The disk is gone now, so the sockets are disconnected
 * before they can report another event. */
static void host_on_disk_closed(void *ctx) {
    struct host *h = ctx;
    h->disk = NULL;
    uv_world_disconnect(&h->world);
    uv_world_stop(&h->world);
}

/* --- opening ---------------------------------------------------------------------------------------------------- */

/* Refuses the directory, or sets h->key to the key to continue with. PARTS_KEY_NONE means that one must be created. */
static int host_check_dir(struct host *h, enum parts_aim aim) {
    struct parts seen;
    char why[CLI_DIR_MAX + NODE_LINE_MAX];
    datadir_find_parts(&h->dir, &seen);
    if (h->options.rebuild && parts_judge(&seen, aim) == PARTS_UNMOUNTED) {
        seen.has_bare_chunks = false; /* its disk was replaced */
    } else if (h->options.rebuild && parts_rebuildable(&seen)) {
        if (datadir_mark_store_lost(&h->dir, seen.env[DISK_LOG] ? DISK_META : DISK_LOG) != 0) {
            cli_error("%s", h->dir.error);
            return ERR_IO;
        }
        datadir_find_parts(&h->dir, &seen);
    }

    enum parts_verdict verdict = parts_judge(&seen, aim);
    h->key = seen.key == PARTS_KEY_FOUNDING ? PARTS_KEY_NONE : seen.key;
    if (verdict == PARTS_OPEN || verdict == PARTS_MAKE) {
        return 0;
    }
    if (verdict == PARTS_REMAKE) {
        int rc = datadir_clear(&h->dir);
        if (rc != 0) {
            cli_error("%s", h->dir.error);
        }
        return rc;
    }

    advice_refused(&seen, verdict, h->dir.path, why, sizeof(why));
    cli_error("%s", why);
    return ERR_REFUSED;
}

/* Sets errno on failure. */
static bool open_to_group(int fd, const struct stat *st, gid_t group) {
    if (st->st_gid != group && fchown(fd, (uid_t)-1, group) != 0) {
        return false;
    }
    if (st->st_mode & S_IXGRP) {
        return true;
    }
    return fchmod(fd, (st->st_mode & ALLPERMS) | S_IXGRP) == 0;
}

/* The group may search the directory, which lets it reach the socket. The umask keeps every other file private. */
static int host_share_dir(struct host *h) {
    struct stat st;
    int fd = h->dir.fd;
    const bool known = fstat(fd, &st) == 0;
    if (known && st.st_uid != geteuid() && (st.st_mode & S_IXOTH)) {
        return 0; /* a volume's root, which everyone may search */
    }
    if (!known || !open_to_group(fd, &st, h->options.group)) {
        cli_error("cannot share %s with the group: %s; the node's user must be a member of it", h->dir.path,
                  strerror(errno));
        return ERR_REFUSED;
    }
    return 0;
}

static void host_warn_of_dir(struct host *h) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    if (mount_point_lacks_disk(h->dir.path, fault)) {
        log_event_as(&h->log, LOG_DISK, LOG_WARNING, NULL, "%s; stop this node before you mount it", fault);
    }
    if (h->dir.key_was_readable) {
        log_event_as(&h->log, LOG_DISK, LOG_WARNING, NULL,
                     "other users could read the node's key until now; replace the node if it may have been copied");
    }
    if (h->dir.is_world_writable) {
        log_event_as(&h->log, LOG_DISK, LOG_WARNING, NULL,
                     "every user can delete or replace the node's files and socket in %s; unless only this container "
                     "uses the volume, run 'chmod +t' or 'chmod o-w' on it as its owner",
                     h->dir.path);
    }
}

/* On Linux, an existing node calls this only to explain a failure, so a trial never stops a node that would work. */
static int host_check_file_systems(const char *path) {
    char why[DATADIR_ERROR_MAX];
    if (disk_needs_refuse_node(path, why, sizeof(why))) {
        cli_error("%s", why);
        return ERR_REFUSED;
    }
    return 0;
}

static bool may_start_empty(const struct node_options *o) {
    return o->joining || o->enrol.peer_count > 0;
}

/* A new node would fill the wrong disk. With a list of peers, it would also replace its member for good, although the
 * member's disk may be intact. */
static int host_check_mounted(const struct host *h, const char *path) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    if (h->options.enrol.peer_count > 0 && access(path, F_OK) != 0) {
        cli_error("%s: %s; mount its disk, or create the directory if this node is new", path, strerror(errno));
        return ERR_NOT_FOUND;
    }
    if (!datadir_is_node(path) && mount_point_refuse_node(path, fault)) {
        cli_error("%s", fault);
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int host_open_dir(struct host *h, const char *path) {
    enum parts_aim aim = may_start_empty(&h->options) ? PARTS_JOIN : PARTS_START;
    int size = snprintf(h->local, sizeof(h->local), "%s/" NODE_SOCKET_NAME, path);
    if (size < 0 || (size_t)size >= sizeof(h->local) || !sys_local_path_fits(h->local)) {
        cli_error("%s: the path is too long for a Unix socket: choose a shorter directory with -d", path);
        return ERR_INVALID;
    }
    if (aim == PARTS_JOIN) {
        TRY(host_check_mounted(h, path));
    }
    if (sys_preview_name() || (aim == PARTS_JOIN && !datadir_is_node(path))) {
        TRY(host_check_file_systems(path));
    }

    int rc = datadir_open(&h->dir, path, aim == PARTS_JOIN);
    if (rc == ERR_NOT_FOUND) {
        advice_refused(&(struct parts){0}, PARTS_NOTHING, path, h->dir.error, sizeof(h->dir.error));
    }
    if (rc != 0) {
        cli_error("%s", h->dir.error);
        return rc;
    }
    host_warn_of_dir(h);
    TRY(host_check_dir(h, aim));
    if (h->options.shared) {
        return host_share_dir(h);
    }
    return 0;
}

static int host_open_identity(struct host *h) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    int rc;
    if (h->key == PARTS_KEY_NONE) {
        h->key = PARTS_KEY_JOINING;
        random_fill(h->world.random, seed, sizeof(seed));
        rc = datadir_create_identity(&h->dir, h->key, seed, &h->identity);
    } else {
        rc = datadir_load_identity(&h->dir, h->key, &h->identity);
    }
    if (rc == ERR_REFUSED) {
        TRY(host_check_file_systems(h->dir.path));
    }
    if (rc != 0) {
        cli_error("%s", h->dir.error);
    }
    h->has_identity = rc == 0;
    return rc;
}

static int host_load_settings(struct host *h) {
    int rc = settings_load(&h->dir, &h->options, &h->history, &h->allowed);
    const struct member_settings *given = &h->options.settings;
    if (rc != 0) {
        cli_error("%s", h->dir.error);
    } else if (h->history.corrupt_file) {
        log_event(&h->log, LOG_CORRUPTION, NULL,
                  "%s/%s is corrupt and is replaced; the member table keeps this node's zone and capacity", h->dir.path,
                  h->history.corrupt_file);
    }
    if (given->which & SETTING_NAME) {
        memcpy(h->name, given->name, sizeof(h->name));
    } else if (gethostname(h->name, HOST_NAME_LEFT) != 0 || !member_name_valid(h->name)) {
        h->name[0] = '\0';
    }
    if (h->options.host[0] == '\0' && machine_id_host(h->options.host) != 0) {
        log_event(&h->log, LOG_NODE, NULL,
                  "this system has no machine id, so the node counts as a host of its own; if other nodes run on the "
                  "same machine, give them all the same --host NAME");
    }
    return rc;
}

static int host_budget_descriptors(struct host *h) {
    char text[DESCRIPTORS_TEXT_MAX];
    int rc = descriptors_take(&h->files);
    descriptors_text(&h->files, text);
    if (rc != 0) {
        cli_error("%s", text);
    } else if (descriptors_scarce(&h->files)) {
        log_event(&h->log, LOG_LIMIT, NULL, "%s", text);
    }
    return rc;
}

static int host_init_world(struct host *h) {
    TRY(uv_world_init(&h->world));
    h->has_world = true;
    uv_world_limit(&h->world, h->files.conns, h->files.clients);
    if (h->options.no_discovery) {
        uv_world_disable_discovery(&h->world);
    }
    if (h->options.shared) {
        uv_world_share_local(&h->world, h->options.group);
    }
    return uv_world_on_signal(&h->world, host_on_signal, host_on_hangup, h);
}

static int host_open_world(struct host *h) {
    const int rc = host_init_world(h);
    if (rc != 0) {
        cli_error("cannot start the event loop: %s; %s", err_text(rc), report_next_step(rc));
    }
    return rc;
}

static void host_log_map_limit(struct host *h) {
    uint64_t names, chunks;
    char of_names[FORMAT_SIZE_MAX], of_chunks[FORMAT_SIZE_MAX];
    if (!uv_disk_address_space_limited(h->disk, &names, &chunks)) {
        return;
    }
    format_size(names, of_names);
    format_size(chunks, of_chunks);
    if (chunks >= h->capacity) {
        log_event_as(&h->log, LOG_LIMIT, LOG_INFO, LOG_FIELDS({"names_bytes", names}, {"chunks_bytes", chunks}),
                     "address space limits this node to %s of names and small files; larger files can fill its disk",
                     of_names);
        return;
    }
    log_event(&h->log, LOG_LIMIT, LOG_FIELDS({"names_bytes", names}, {"chunks_bytes", chunks}),
              "address space limits this node to %s of names and %s of chunks: move chunks/ to a file system that "
              "can punch holes, such as ext4, or raise ulimit -v",
              of_names, of_chunks);
}

static void host_warn_if_remote(struct host *h, enum disk_env env) {
    const char *type = uv_disk_network_file_system(h->disk, env);
    if (type) {
        log_event_as(&h->log, LOG_DISK, LOG_WARNING, NULL,
                     "%s/ is on %s, a network file system: LMDB needs local locks and memory maps, and its data can "
                     "become corrupt there; move the directory to a local disk or a block device",
                     parts_env_name(env), type);
    }
}

#define CHUNKS_AT_ONCE_MIN 16 /* a disk needs a queue, however few cores there are */
#define CHUNKS_PER_CORE 8
#define MEMORY_PER_CHUNK ((uint64_t)64 << 20)
#define UPLOAD_CHUNKS (PEERS_BULK_UNSENT_MAX / CHUNK_PLAIN_MAX) /* they may all wait for one link */
#define UPLOAD_MEMORY_MIN ((uint64_t)768 << 20)
#define READ_THREADS_SHARE 8 /* reads get this fraction of a thread limit */
#define WORK_THREADS_MIN 2   /* short work does not wait for long work */

/* The number of chunks that the node reads at once, and that it buffers for uploads and for downloads. */
static uint32_t chunks_at_once(const struct sys_resources *r) {
    const uint64_t affordable = MIN((uint64_t)r->cores * CHUNKS_PER_CORE, r->memory_bytes / MEMORY_PER_CHUNK);
    return (uint32_t)MIN(MAX(affordable, CHUNKS_AT_ONCE_MIN), UV_DISK_READ_THREADS_MAX);
}

/* A hard disk needs two runs of chunks, however few cores there are: one is written while the next is referenced. */
static void buffer_uploads(const struct sys_resources *r, struct node_tuning *tuning) {
    if (r->memory_bytes >= UPLOAD_MEMORY_MIN) {
        tuning->files.put_window = UPLOAD_CHUNKS;
        tuning->service.few_intake_bytes = UPLOAD_CHUNKS * CHUNK_PLAIN_MAX;
    }
}

static unsigned count_read_threads(const struct sys_resources *r) {
    const unsigned wanted = chunks_at_once(r);
    const unsigned allowed = MAX(r->threads / READ_THREADS_SHARE, 1);
    return MIN(wanted, allowed);
}

static int host_open_disk(struct host *h) {
    const unsigned work_threads = MAX(h->resources.cores, WORK_THREADS_MIN);
    h->capacity = disk_budget_capacity(h->allowed, uv_disk_total_bytes(h->dir.path));
    char reason[STORE_REPORT_TEXT] = "";
    enum disk_env failed = DISK_LOG;
    const struct uv_disk_options options = {.dir = h->dir.path,
                                            .capacity = h->allowed,
                                            .read_threads = count_read_threads(&h->resources),
                                            .work_threads = MIN(work_threads, UV_DISK_WORK_THREADS_MAX),
                                            .may_grow = true,
                                            .reason = reason,
                                            .reason_size = sizeof(reason),
                                            .ret_failed = &failed,
                                            .waits_for_space = true,
                                            .checks_in_background = true,
                                            .is_only_copy = groups_state_votes_alone};
    int rc = uv_disk_open(h->world.loop, &options, &h->disk);
    if (rc == ERR_IO) {
        TRY(host_check_file_systems(h->dir.path));
    }
    if (rc == ERR_DAMAGED && failed == DISK_LOG) {
        cli_error("%s. No other node can replace this data, so it is left unchanged; %s", reason,
                  remedy_template(REMEDY_RETRY_OR_REPAIR));
        return rc;
    }
    if (rc == ERR_NO_SPACE && (reason[0] == '\0' || failed == DISK_LOG)) {
        (void)snprintf(reason, sizeof(reason),
                       "free some space on the file system of %s/, but delete none of the node's files",
                       parts_env_name(failed));
    }
    if (rc == ERR_IO && reason[0] == '\0') {
        (void)snprintf(reason, sizeof(reason), "check that %s/ is a writable directory on a working disk",
                       parts_env_name(failed));
    }
    if (rc == ERR_CORRUPT || rc == ERR_DAMAGED || rc == ERR_NO_FILES) {
        cli_error("%s: cannot open the store: %s%s%s; %s", h->dir.path, err_text(rc), reason[0] != '\0' ? ": " : "",
                  reason, report_next_step(rc));
        return rc;
    }
    if (rc != 0) {
        cli_error("%s: cannot open the store: %s%s%s%s", h->dir.path, err_text(rc),
                  rc == ERR_NOMEM ? " or address space (see ulimit -v), or of threads (see ulimit -u and pids.max)"
                                  : "",
                  reason[0] != '\0' ? ": " : "", reason);
        return rc;
    }

    held_files_remove_partial(&h->dir);
    deleted_files_init(&h->deleted, &h->dir, h->disk, &h->identity, &h->log);
    uv_disk_watch_files(
        h->disk, &(struct uv_disk_watcher){.deleted = host_on_file_deleted, .closes = host_on_file_closes, .ctx = h});
    host_log_map_limit(h);
    for (int env = 0; env < DISK_ENVS; env++) {
        host_warn_if_remote(h, env);
    }
    return 0;
}

/* A part-time node does not vote, so a flush that its system only pretends costs one copy. */
static enum member_role role_at_joining(const struct node_options *o) {
    const bool is_chosen = o->settings.which & SETTING_ROLE;
    if (!is_chosen && o->joining && sys_preview_name()) {
        return MEMBER_PART_TIME;
    }
    return o->settings.role;
}

static int host_start_node(struct host *h) {
    const bool has_fixed_address = h->options.advertise[0] != '\0' && !h->router;
    struct node_params params = {
        .net = h->world.net,
        .clock = h->world.clock,
        .random = h->world.random,
        .disk = h->disk,
        .identity = &h->identity,
        .aesgcm = noise_aesgcm_available(),
        .listen = h->options.listen,
        .advertise = has_fixed_address ? h->options.advertise : NULL,
        .seeds = h->options.peers,
        .seed_count = h->options.peer_count,
        .local = h->local,
        .name = h->name,
        .name_chosen = h->options.settings.which & SETTING_NAME,
        .zone = h->options.settings.zone,
        .role = role_at_joining(&h->options),
        .host = h->options.host,
        .capacity = h->capacity,
        .allowed = h->allowed,
        .change = h->history.pending,
        .arcs = h->options.arcs,
        .replicas = h->options.replicas,
        .clients_max = h->files.clients,
        .remote_max = h->files.remote,
        .unauthenticated_max = h->files.strangers,
        .begin = h->key == PARTS_KEY_WHOLE ? NODE_START : NODE_JOIN,
        .join = h->options.joining ? &h->options.ticket : NULL,
        .enrol = h->options.enrol.peer_count > 0 ? &h->options.enrol : NULL,
        .joined = host_on_joined,
        .settled = host_on_settled,
        .change_committed = host_on_change_committed,
        .ready = host_on_ready,
        .judged = host_on_judged,
        .failed = host_on_failed,
        .left = host_on_left,
        .ctx = h,
        .log = &h->log,
    };
    node_tuning_default(&params.tuning);
    node_tuning_buffer(&params.tuning, chunks_at_once(&h->resources));
    buffer_uploads(&h->resources, &params.tuning);
    params.tuning.chunks.hash_lanes = (uint32_t)digest_kernel_lanes();
    params.tuning.members.out_after_ms = h->options.out_after_ms;
    params.tuning.members.hold_upgrade = h->options.hold_upgrade;
    if (h->options.lease_reads) {
        node_tuning_lease(&params.tuning);
    }

    int rc = node_new(&params, &h->node);
    node_options_release(&h->options); /* the node keeps its own copy of the ticket until it has joined */
    if (rc == 0) {
        return 0;
    }

    if (!h->failed) {
        cli_error("cannot start the node: %s; %s", err_text(rc), report_next_step(rc));
    }
    return rc;
}

static void host_on_router_attempted(void *ctx) {
    struct host *h = ctx;
    if (host_start_node(h) != 0) {
        h->failed = true;
        uv_world_stop(&h->world);
    }
}

/* The node starts after the first attempt, so that its join, its first ticket and its `ready:` line have the address.
 */
static int host_open_router(struct host *h, uint16_t port) {
    const struct router_params params = {
        .world = &h->world, .log = &h->log, .port = port, .attempted = host_on_router_attempted, .ctx = h};
    const int rc = router_open(&params, &h->router);
    if (rc != 0) {
        cli_error("cannot start the node: %s; %s", err_text(rc), report_next_step(rc));
    }
    return rc;
}

static int host_open_parts(struct host *h, const char *path) {
    h->resources = sys_resources();
    TRY(host_budget_descriptors(h));
    TRY(host_open_dir(h, path));
    TRY(host_open_world(h));
    TRY(host_open_identity(h));
    TRY(host_load_settings(h));
    return host_open_disk(h);
}

static int host_open(struct host *h, const char *path) {
    const int rc = host_open_parts(h, path);
    h->needs_operator =
        rc == ERR_REFUSED || rc == ERR_NOT_FOUND || rc == ERR_VERSION || rc == ERR_INVALID || rc == ERR_CORRUPT;
    if (rc != 0) {
        return rc;
    }
    const uint16_t router_port = node_options_router_port(&h->options);
    if (router_port != 0) {
        return host_open_router(h, router_port);
    }
    return host_start_node(h);
}

/* The node is freed last, because its remaining disk operations still call back into it. */
static void host_close(struct host *h) {
    if (h->node) {
        node_stop(h->node);
    }
    if (h->router) {
        router_close(h->router);
    }
    if (h->disk) {
        uv_disk_close(h->disk, host_on_disk_closed, h);
        while (h->disk) {
            uv_world_run(&h->world);
        }
        if (h->key == PARTS_KEY_WHOLE && !h->has_left && !deleted_files_save(&h->deleted)) {
            h->failed = true;
        }
        held_files_release(&h->deleted.held);
    }
    if (h->has_world) {
        uv_world_release(&h->world);
    }
    if (h->node) {
        node_free(h->node);
    }
    if (h->router) {
        router_free(h->router);
    }
    if (h->has_identity) {
        identity_release(&h->identity);
    }
    datadir_close(&h->dir);
}

static int node_run(struct cli_args *args) {
    struct host *h = calloc(1, sizeof(*h));
    if (!h) {
        cli_error("cannot start the node: %s; %s", err_text(ERR_NOMEM), report_next_step(ERR_NOMEM));
        return CLI_FAILED;
    }
    log_init(&h->log, host_on_event, host_now_ms, h);
    h->dir.fd = -1;
    h->dir.lock_fd = -1;
    int exit_code = CLI_FAILED;
    if (node_options_read(args, &h->options) == CLI_STOP) {
        exit_code = args->exit;
        goto done;
    }

    cli_logs_open();
    cli_logs_set_formatter(h->options.json ? warn_as_json : warn_as_text);
    registration_restore_later(args->dir);
    umask(077);
    resolver_shorten_timeout();
    if (host_open(h, args->dir) == 0) {
        uv_world_run(&h->world);
    } else {
        h->failed = true;
    }

    host_close(h);
    if (!h->failed) {
        exit_code = CLI_DONE;
    } else if (h->options.service && h->needs_operator) {
        exit_code = EX_CONFIG;
    } else {
        exit_code = CLI_FAILED;
    }
done:
    node_options_release(&h->options);
    free(h);
    return exit_code;
}

const struct cli_command command_node = {
    .name = "node",
    .summary = "run a node in the foreground",
    .synopsis = "  shoal node [-d DIR] [--config FILE] [--join TICKET] [OPTION...]\n"
                "  shoal node [-d DIR] --peers NAME,... [--expect N] --swarm-secret-file FILE [OPTION...]\n",
    .options = node_option_table,
    .location_help = "Run the node in DIR. With --join or --peers, create DIR if it is missing.",
    .description =
        "DIR must hold a node, made by 'shoal init' or by --join. 'shoal setup' runs a node as a system\n"
        "service instead. 'shoal set' changes the name, zone, role and capacity of a running node.\n"
        "At a restart, --zone, --role and --capacity take effect only if they differ from the previous start,\n"
        "so an unchanged option does not undo 'shoal set'. Omitting an option keeps the current setting.\n\n"
        "With --peers, DIR may be empty. The node's own entry is its --advertise or --listen address, or else\n"
        "the one that starts with its name. SHOAL_PEERS, SHOAL_EXPECT and SHOAL_SWARM_SECRET_FILE can replace\n"
        "the three options, and SHOAL_SWARM_SECRET can hold the secret itself.\n\n"
        "The node prints a line that starts with 'ready:' when it serves requests, and notifies systemd\n"
        "(Type=notify). SIGTERM or Ctrl-C stops it; a second signal stops it at once. It exits with status 0\n"
        "when it leaves its swarm, and with status 1 if it is started in the same DIR after that.\n",
    .opens_dir = true,
    .run = node_run,
};
