/* The system node: the node that `shoal setup` runs as a service, as the other commands see it. */
#ifndef SHOAL_SYSTEM_NODE_H
#define SHOAL_SYSTEM_NODE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "cli/lib/system_dir.h"

#define SYSTEM_NODE_USER "shoal" /* also the name of its group */
#define SYSTEM_UNITS_SIZE 4096   /* for a hundred disks */

/* A service that has been set up. Its directory may be missing. */
struct system_service {
    char unit[NAME_MAX + 1]; /* "shoal" or "shoal@INSTANCE" */
    char dir[NODE_SOCKET_PATH_SIZE];
};

/* Finds the service that runs the node in `dir`. */
bool system_service_of(const char *dir, struct system_service *out);
/* Calls `visit` for each service whose node runs. */
void system_services_running(void (*visit)(void *ctx, const struct system_service *service), void *ctx);
/* Counts the services, without that of `except_dir`, which may be NULL. Lists their units, each after a space. */
size_t system_services(const char *except_dir, char units[SYSTEM_UNITS_SIZE]);
/* Returns false unless the node of a service, other than that of `except_dir`, holds deleted files. */
bool system_services_explain_held(const char *except_dir, char *out, size_t size);
/* The cause and the remedy if the service's directory holds no node. */
void system_service_explain_empty(const struct system_service *service, char *out, size_t size);
/* Whether `dir` holds a node or any part of one, in any state. */
bool system_node_dir_used(const char *dir);
/* If `dir` belongs to a service that is stopped or forbidden, explains why connecting to it failed with `error` (an
 * errno) and returns true. */
bool system_node_explain(const char *dir, int error, char *out, size_t size);

#endif
