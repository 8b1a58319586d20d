/* User metadata of a file: key-value pairs, encoded as shoal.h describes. */
#ifndef SHOAL_META_H
#define SHOAL_META_H

#include <stdint.h>

#include "cli/term/command.h"
#include "node/base/codec.h"
#include "cli/lib/shoal.h"

struct metadata {
    uint32_t count;
    struct buf pairs; /* uninitialised while count is 0 */
    struct buf whole;
};
/* Adds "KEY=VALUE" or "KEY: VALUE", with the key in lower case. Returns CLI_END, or prints an error and returns
 * CLI_STOP. */
int meta_add(struct cli_args *args, struct metadata *m, const char *pair);
/* Points `out` to the added pairs, which are valid until meta_release. Returns as meta_add does. */
int meta_attach(struct cli_args *args, struct metadata *m, struct shoal_attributes *out);
void meta_release(struct metadata *m);

#endif
