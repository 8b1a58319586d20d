#include "node/system/machine.h"

#include <string.h>

bool sys_machine_guid(uint8_t out[SYS_MACHINE_GUID_SIZE]) {
    memset(out, 0, SYS_MACHINE_GUID_SIZE);
    return false;
}

const char *sys_preview_name(void) {
    return NULL;
}

/* The trials of node/datadir/disk_needs.c decide. */
const char *sys_disk_refusal(const char *dir) {
    (void)dir;
    return NULL;
}
