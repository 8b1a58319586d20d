/* Fits a rescue to the way that the node is run: by a service, in a container or by hand. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/bucket/review.h"
#include "cli/recovery/rescue_internal.h"
#include "cli/local/datadir_advice.h"
#include "cli/local/system_node.h"
#include "cli/term/command.h"
#include "crypto/errors.h"

/* ---- the directory and its owner --------------------------------------------------------------------------------- */

int rescue_find_dir(struct cli_args *args) {
    char units[SYSTEM_UNITS_SIZE];
    const char *variable = getenv("SHOAL_DATA");
    if (args->dir_given || (variable && variable[0] != '\0') || system_node_dir_used(args->dir)) {
        return CLI_END;
    }
    const size_t count = system_services(NULL, units);
    const bool is_found = system_node_find(args->dir, sizeof(args->dir));
    if (count > 1 || (count == 1 && !is_found)) {
        return cli_refuse(args,
                          "choose a node with -d: this machine has the services%s, and " SYSTEM_NODE_CONFIG_DIR
                          "/node*.conf names their data directories",
                          units);
    }
    return CLI_END;
}

/* It keeps no right of root: the owner could place links in the directories, and the rescue copies their targets. The
 * directory's group may be root's, so it serves only for a uid without an account. */
static bool become(const struct stat *dir) {
    const struct passwd *user = getpwuid(dir->st_uid);
    const gid_t gid = user ? user->pw_gid : dir->st_gid;
    const int rc = user ? initgroups(user->pw_name, gid) : setgroups(0, NULL);
    return rc == 0 && setgid(gid) == 0 && setuid(dir->st_uid) == 0;
}

int rescue_become_owner(const char *dir) {
    struct stat st;
    if (geteuid() != 0 || stat(dir, &st) != 0 || st.st_uid == 0) {
        return 0;
    }
    if (!become(&st)) {
        cli_error("cannot act as the owner of %s: %s; run the command as uid %u", dir, strerror(errno), st.st_uid);
        return ERR_REFUSED;
    }
    return 0;
}

/* ---- the next steps ---------------------------------------------------------------------------------------------- */

void rescue_print_review(const char *dir) {
    access_review_print_advice(DIR_OPTION(dir));
    if (advice_in_container()) {
        puts("To do so before the gateway starts, first run the container with the command 'node'.");
    } else {
        puts("Until then, keep the S3 gateways stopped: with the package, 'sudo systemctl disable --now shoal-s3'.");
    }
}

void rescue_print_start(const char *dir) {
    struct system_service service;
    if (system_service_of(dir, &service)) {
        printf("Start the node with 'sudo systemctl enable --now %s'.\n", service.unit);
    } else if (advice_in_container()) {
        printf("Start the node's container, with the volume that is %s here as its /data.\n", dir);
    } else {
        printf("Start the node with 'shoal node%s', as the owner of its directory.\n", DIR_OPTION(dir));
    }
}

static bool is_owned_by_service(const char *dir) {
    struct stat st;
    const struct passwd *user = getpwnam(SYSTEM_NODE_USER);
    return user && stat(dir, &st) == 0 && st.st_uid == user->pw_uid;
}

static void print_handover(const char *dir) {
    if (!is_owned_by_service(dir)) {
        printf("  sudo chown -R " SYSTEM_NODE_USER ": \"%s\"\n", dir);
    }
}

void rescue_print_new_swarm(const char *dir) {
    struct system_service own;
    char others[SYSTEM_UNITS_SIZE];
    const bool has_others = system_services(dir, others) > 0;
    puts("done: the node is now a new swarm.");
    if (system_service_of(dir, &own)) {
        puts("To start it, run:");
        if (has_others) {
            printf("  sudo systemctl disable --now%s\n", others);
        }
        print_handover(dir);
        printf("  sudo systemctl enable --now %s\n", own.unit);
    } else if (has_others) {
        puts("If it replaces the swarm of this machine's service, which would return at the next boot, run:");
        printf("  sudo systemctl disable --now%s\n", others);
        print_handover(dir);
        printf("  sudo shoal setup -d \"%s\"\n", dir);
        printf("To only read it, run 'shoal node%s --listen 127.0.0.1:0' as its owner instead.\n", DIR_OPTION(dir));
    } else {
        rescue_print_start(dir);
    }
    puts("Never start the old members again, and keep a reboot from doing so: disable their services, or remove\n"
         "their containers. Add their machines with empty directories and new tickets.");
    if (access(SYSTEM_NODE_DISKS, F_OK) == 0) {
        puts("To return to one node for each disk, follow \"Set up the servers after a rescue\" in\n"
             "the manual page servers.md instead of the commands above.");
    }
}
