/* shoal sync --watch: keeps a target equal to a source. */
#ifndef SHOAL_MIRROR_H
#define SHOAL_MIRROR_H

#include "cli/tree/copy/tree.h"

struct mirror_options {
    bool watch, two_way;
    bool hold, no_hold, restore_held;
    bool is_recalled;           /* see two_way_params */
    uint64_t rescan_ms;         /* 0: the default */
    const char *metrics_listen; /* or NULL */
    const char *notify;         /* or NULL */
    bool has_source_id;
    struct shoal_digest source_id;
};
extern const struct cli_option mirror_option_table[];

/* Refuses contradictory options, after all have been read. Returns CLI_END or CLI_STOP. */
int mirror_check_options(struct cli_args *args, const struct mirror_options *options);
/* Runs until a signal stops it. Prints errors and returns an exit code. */
int mirror_run(const struct mirror_options *options, struct tree_options *tree, const struct tree *source,
               const struct tree *target);

#endif
