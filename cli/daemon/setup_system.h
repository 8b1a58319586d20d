/* The changes that `shoal setup` makes to the machine: the account, the directories and the systemd units. Each step
 * can be repeated. A function that returns false has printed an error. */
#ifndef SHOAL_SETUP_SYSTEM_H
#define SHOAL_SETUP_SYSTEM_H

#include <limits.h>
#include <stdbool.h>

#include "cli/daemon/setup_run.h"

#define SETUP_INSTANCE_MAX 32
#define SETUP_NAME_SIZE 128 /* of a unit or a fixed path that contains an instance name */

struct setup_system {
    const char *instance;          /* NULL: the default node */
    char unit[SETUP_NAME_SIZE];    /* "shoal" or "shoal@INSTANCE" */
    char config[SETUP_NAME_SIZE];  /* the node's configuration file */
    char data[SETUP_NAME_SIZE];    /* its default data directory */
    char drop_in[SETUP_NAME_SIZE]; /* exists once the service has had a node */
    char program[PATH_MAX];        /* this program */
    char templates[PATH_MAX];      /* PREFIX/share/shoal */
    struct setup_user user;
    bool has_systemd;
    int lock_fd;
};

bool setup_system_is_instance_name(const char *name); /* it prints no error */
/* Finds the installed files and locks out a second setup. Call setup_system_close() in either case. */
bool setup_system_open(struct setup_system *s, const char *instance);
void setup_system_close(struct setup_system *s);
/* Creates the user and the group if they are missing, and sets s->user. */
bool setup_system_add_user(struct setup_system *s);
/* Checks that the service could use `dir`, an absolute path. Changes nothing. */
bool setup_system_check_dir(const char *dir);
/* Creates `dir`, or takes over an empty one. Never changes the owner of a directory that holds files. */
bool setup_system_prepare_dir(const struct setup_system *s, const char *dir);
/* Replaces a world-readable file atomically and durably. */
bool setup_system_write(const char *path, const char *text);
/* Makes `path` a symbolic link to `target`, durably. It replaces an earlier link. */
bool setup_system_link(const char *path, const char *target);
/* Reads the target of the link chunks/ in `dir`. Returns false without an error if there is none. */
bool setup_system_read_chunks_link(const char *dir, char out[PATH_MAX]);
/* Installs the unit unless a package has done so, and gives it access to `dir` and to a linked chunks/. */
bool setup_system_install_unit(const struct setup_system *s, const char *dir);
bool setup_system_is_active(const struct setup_system *s);
/* Starts the service, waits until it is ready, and enables it. */
bool setup_system_start(const struct setup_system *s);

#endif
