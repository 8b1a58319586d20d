/* Finds the data directory of the machine's system node. */
#include "cli/lib/system_dir.h"

#include <string.h>
#include <unistd.h>

#include "cli/lib/node_config.h"

bool system_node_find(char *out, size_t size) {
    struct node_config config;
    (void)node_config_load(&config, SYSTEM_NODE_CONFIG); /* the entries before an error still count */
    const struct node_config_entry *data = node_config_find(&config, "data");
    const char *dir = data ? data->value : SYSTEM_NODE_DATA;
    if (dir[0] != '/' || strlen(dir) >= size) {
        return false;
    }
    if (!data && access(dir, F_OK) != 0) {
        return false;
    }
    memcpy(out, dir, strlen(dir) + 1);
    return true;
}
