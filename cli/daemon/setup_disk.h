/* The node that `shoal setup --disk` runs on one disk. A function that returns false has printed an error.
 *
 *   without an SSD   DISK/shoal        the data directory
 *   with an SSD      SSD/shoal-NAME    the data directory, whose chunks/ is a link to
 *                    DISK/shoal-chunks
 *
 * Nothing lies directly in a mount point, so a node whose disk is not mounted finds nothing to write to (I11). */
#ifndef SHOAL_SETUP_DISK_H
#define SHOAL_SETUP_DISK_H

#include "cli/daemon/setup_system.h"
#include "cli/lib/system_dir.h"
#include "node/system/storage.h"

#define SETUP_ARCS_PER_DISK 4 /* With three replicas, at least 85% of equal disks are then usable. */

struct setup_disk {
    char name[SETUP_INSTANCE_MAX + 1];  /* of its instance: the last part of the mount point */
    char data[NODE_SOCKET_PATH_SIZE];   /* the data directory without an SSD */
    char chunks[NODE_SOCKET_PATH_SIZE]; /* the chunks with one */
    dev_t device;
    struct sys_storage storage;
};

/* Fills in disks[count] for a mount point, and checks it against the disks before it and those of other services.
 * Changes nothing. */
bool setup_disk_examine(struct setup_disk *disks, size_t count, const char *mount_point);
/* Checks that the node in `dir` uses this disk, or that a new one may be created there. `is_replaced` allows a service
 * to have lost its data. Changes nothing. */
bool setup_disk_check(const struct setup_disk *disk, const struct setup_system *s, const char *dir, bool is_replaced);
/* Links the chunks of `dir` to the disk, unless `dir` is on it. An existing node will refill an empty disk. */
bool setup_disk_prepare(const struct setup_disk *disk, const struct setup_system *s, const char *dir);
/* Lets commands without -d use the node in `dir`. */
bool setup_disk_publish(const struct setup_disk *disk, const char *dir);
/* The number of arcs for a new swarm whose first server has so many disks. */
unsigned setup_disk_choose_arcs(size_t disk_count);
/* Finds the first TCP port from `first` on that no program listens on, and no node's configuration names. */
bool setup_disk_choose_port(unsigned first, unsigned *ret_port);

#endif
