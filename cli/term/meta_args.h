/* User metadata of a file: key-value pairs, encoded as shoal.h describes. */
#ifndef SHOAL_META_H
#define SHOAL_META_H

#include <stdint.h>

#include "cli/term/options.h"
#include "node/base/codec.h"
#include "cli/lib/shoal.h"

struct metadata {
    uint32_t count;
    struct buf pairs; /* uninitialised while count is 0 */
    struct buf whole;
};
/* Adds "KEY=VALUE" or "KEY: VALUE" to a struct metadata, with the key in lower case. */
cli_reader meta_read;
/* Points `out` to the added pairs, which are valid until meta_release. Returns CLI_END or CLI_STOP. */
int meta_attach(struct cli_args *args, struct metadata *m, struct shoal_attributes *out);
void meta_release(struct metadata *m);

#endif
