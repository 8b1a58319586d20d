/* The identity of the machine, and how far a node can rely on its system. */
#ifndef SHOAL_SYSTEM_MACHINE_H
#define SHOAL_SYSTEM_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#define SYS_MACHINE_GUID_SIZE 16
/* A format for sys_preview_name(). */
#define PREVIEW_WARNING \
    "Shoal on %s is a preview and has not been tested with power cuts, which could make a steady node lose data"

/* Returns false on a system that keeps its id in a file instead; see machine-id(5). */
bool sys_machine_guid(uint8_t out[SYS_MACHINE_GUID_SIZE]);
/* The name of the system if its flushes have not been tested with power cuts, or NULL. */
const char *sys_preview_name(void);
/* The reason why a node must not keep data in an existing directory, with the remedy, or NULL. */
const char *sys_disk_refusal(const char *dir);

#endif
