/* The cause and the remedy for a data directory that a command cannot use. */
#include "cli/local/datadir_advice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/datadir/dir_lock.h"
#include "node/datadir/format_check.h"
#include "node/datadir/datadir.h"
#include "node/datadir/held_socket.h"
#include "cli/local/running_nodes.h"
#include "cli/local/system_node.h"
#include "crypto/check.h"
#include "node/base/remedy.h"
#include "node/text/path_word.h"

#define RUNNING_TEXT_MAX 512
#define PARTS_TEXT 64

/* A directory from $SHOAL_DATA keeps its option, because the user may run the command in another shell. */
const char *advice_dir_option(const char *dir, char out[ADVICE_OPTION_SIZE]) {
    const char *home = getenv("HOME");
    const bool is_in_home = home && home[0] != '\0' && strncmp(dir, home, strlen(home)) == 0;
    if (is_in_home && strcmp(dir + strlen(home), "/.local/share/shoal") == 0 && !getenv("SHOAL_DATA")) {
        return "";
    }
    (void)snprintf(out, ADVICE_OPTION_SIZE, " -d %s", PATH_WORD(dir));
    return out;
}

/* The image sets this variable. Files such as /.dockerenv also exist in containers that run a whole system. */
bool advice_in_container(void) {
    return getenv("SHOAL_PROBE_LISTEN") != NULL;
}

/* If a node already runs on this machine, the user hardly wants a second swarm, so the advice puts joining first. */
static void explain_no_node(const char *dir, char *out, size_t size) {
    struct running nodes;
    char running[RUNNING_TEXT_MAX];
    struct system_service service;
    if (system_service_of(dir, &service)) {
        system_service_explain_empty(&service, out, size);
        return;
    }
    if (advice_in_container()) {
        snprintf(out, size, "%s holds no node: check that its disk is mounted, and that the container has its volume",
                 dir);
        return;
    }

    running_find(&nodes);
    running_describe(&nodes, running, sizeof(running));
    if (nodes.count == 0) {
        snprintf(out, size,
                 "%s holds no node: check that its disk is mounted. To join a swarm, run 'shoal node%s --join "
                 "TICKET'; to create one, run 'shoal init%s'",
                 dir, DIR_OPTION(dir), DIR_OPTION(dir));
    } else {
        snprintf(out, size,
                 "%s holds no node: check that its disk is mounted; %s. To join that swarm, get a ticket from 'shoal "
                 "invite%s' and run 'shoal node%s --join TICKET'; to create another swarm, run 'shoal init%s'",
                 dir, running, DIR_OPTION(nodes.dirs[0]), DIR_OPTION(dir), DIR_OPTION(dir));
    }
}

static void explain_missing_log(const char *dir, const char *chunks, char *out, size_t size) {
    char log[PATH_MAX];
    const bool exists = (size_t)snprintf(log, sizeof(log), "%s/log", dir) < sizeof(log) && access(log, F_OK) == 0;
    snprintf(out, size,
             "log/ is missing%s in %s%s: check that all disks are mounted, or restore it. If it is lost, %s rescue%s "
             "--repair --yes', which prints the next step. The files stay; only the last changes before a crash are "
             "lost, if no other node has them",
             exists ? " its files" : "", dir, chunks,
             advice_in_container() ? "stop this container and run 'docker run --rm -v VOLUME:/data IMAGE"
                                   : "run 'shoal",
             DIR_OPTION(dir));
}

static void explain_missing_parts(const struct parts *seen, const char *dir, char *out, size_t size) {
    const char *chunks =
        seen->env[DISK_CHUNKS] ? "" : " (and so is chunks/, which may have the last copy of some data)";
    if (seen->env[DISK_META]) {
        explain_missing_log(dir, chunks, out, size);
    } else if (seen->env[DISK_LOG]) {
        snprintf(out, size,
                 "meta/ is missing in %s%s: check that all disks are mounted, or restore it. If it is lost and other "
                 "nodes have replicas, run 'shoal node%s --rebuild' once, as the node's user. Without them, keep this "
                 "directory and restore a backup",
                 dir, chunks, DIR_OPTION(dir));
    } else {
        snprintf(
            out, size,
            "log/ and meta/ are missing in %s%s: check that all disks are mounted, or restore them. Otherwise join "
            "again with an empty directory and a new ticket, remove the old node with 'shoal remove', and keep "
            "its chunks/ for 'shoal reclaim'. If it was the only node, restore a backup",
            dir, chunks);
    }
}

static void explain_no_key(const struct parts *seen, const char *dir, char *out, size_t size) {
    char parts[PARTS_TEXT] = "";
    size_t used = 0;
    for (int env = 0; env < DISK_ENVS; env++) {
        if (seen->env[env]) {
            used += (size_t)snprintf(parts + used, sizeof(parts) - used, "%s%s/", used > 0 ? ", " : "",
                                     parts_env_name((enum disk_env)env));
        }
    }
    snprintf(out, size, "%s holds %s but the key file 'identity' is missing; %s", dir, parts,
             remedy_template(REMEDY_RESTORE_OR_JOIN));
}

static void explain_taken(const struct parts *seen, const char *dir, char *out, size_t size) {
    if (seen->key == PARTS_KEY_JOINING) {
        snprintf(out, size,
                 "the node in %s has begun to join a swarm: run 'shoal node%s --join TICKET' to finish, or choose "
                 "another directory for a new swarm. Nothing was changed",
                 dir, DIR_OPTION(dir));
    } else {
        snprintf(out, size,
                 "%s holds a node already: start it with 'shoal node%s', or choose another directory for a new "
                 "swarm. Nothing was changed",
                 dir, DIR_OPTION(dir));
    }
}

bool advice_is_half_rescued(const char *dir) {
    char marker[PATH_MAX];
    const int length = snprintf(marker, sizeof(marker), "%s/" DATADIR_RESCUE_NAME, dir);
    return (size_t)length < sizeof(marker) && access(marker, F_OK) == 0;
}

static void explain_unfounded(const char *dir, char *out, size_t size) {
    if (advice_is_half_rescued(dir)) {
        snprintf(out, size,
                 "the rescue into %s was interrupted: repeat the command 'shoal rescue --from', or empty the directory",
                 dir);
    } else {
        snprintf(out, size, "the creation of a swarm in %s was interrupted: run 'shoal init%s' again", dir,
                 DIR_OPTION(dir));
    }
}

void advice_refused(const struct parts *seen, enum parts_verdict verdict, const char *dir, char *out, size_t size) {
    switch (verdict) {
    case PARTS_NOTHING:
        explain_no_node(dir, out, size);
        break;
    case PARTS_NO_KEY:
        explain_no_key(seen, dir, out, size);
        break;
    case PARTS_INCOMPLETE:
        explain_missing_parts(seen, dir, out, size);
        break;
    case PARTS_UNMOUNTED:
        snprintf(
            out, size,
            "chunks/ is empty in %s: mount its disk. Only if that is lost, run 'shoal node -d %s --rebuild' once as "
            "the node's user, or use 'shoal setup --replace'; large files that no other node has then need a backup",
            dir, PATH_WORD(dir));
        break;
    case PARTS_UNFOUNDED:
        explain_unfounded(dir, out, size);
        break;
    case PARTS_UNJOINED:
        snprintf(out, size,
                 "the node in %s has not joined its swarm yet: retry with 'shoal node%s --join TICKET'; 'shoal "
                 "invite' on a member prints a ticket",
                 dir, DIR_OPTION(dir));
        break;
    default:
        CHECK(verdict == PARTS_TAKEN);
        explain_taken(seen, dir, out, size);
    }
}

bool advice_files_held(const char *dir, char *out, size_t size) {
    return held_socket_explain(dir, false, out, size);
}

void advice_not_running(const char *dir, char *out, size_t size) {
    struct running nodes;
    char running[RUNNING_TEXT_MAX];
    if (running_holds_lock(dir)) {
        snprintf(out, size, "the node in %s is not serving yet: wait for its 'ready:' line, or read its log", dir);
        return;
    }
    if (dir_lock_test(dir) == DIR_LOCK_HIDDEN) {
        snprintf(out, size,
                 "no node is running in %s, or it is not serving yet: run this command as its user to see which", dir);
        return;
    }
    if (compatibility_of_directory(dir, out, size) != COMPATIBILITY_CURRENT) {
        return;
    }
    if (advice_in_container()) {
        snprintf(out, size, "no node is running in %s: run the command in the node's container, or read its log", dir);
        return;
    }
    if (datadir_is_node(dir)) {
        snprintf(out, size, "no node is running in %s: start it with 'shoal node%s' and its previous options", dir,
                 DIR_OPTION(dir));
        return;
    }

    running_find(&nodes);
    running_describe(&nodes, running, sizeof(running));
    if (nodes.count > 0) {
        snprintf(out, size, "no node is running in %s, which is not a data directory; %s: select a node with -d", dir,
                 running);
    } else {
        snprintf(out, size,
                 "no node is running in %s, which is not a data directory: if it was one, mount its disk. Otherwise "
                 "create a swarm with 'shoal init%s', join one with 'shoal node%s --join TICKET', or use one remotely "
                 "with 'shoal login TICKET'",
                 dir, DIR_OPTION(dir), DIR_OPTION(dir));
    }
}
