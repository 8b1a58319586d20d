/* Finds the member that an operand names. */
#ifndef SHOAL_MEMBER_ARGS_H
#define SHOAL_MEMBER_ARGS_H

#include "cli/term/connect.h"

/* One reading of the swarm. All zeros at first; shoal_close frees it. */
struct member_reading {
    bool with_health; /* set by the caller; see shoal_status_get */
    struct shoal_op *op;
    const struct shoal_swarm *swarm;
    const struct shoal_node *node;
};

/* Replaces the reading with a new one. Without a number or a name, the member is the node that responds. These
 * functions print their errors, except for an interrupt, and return an exit code. */
int member_read(const struct cli_args *args, struct shoal *s, const struct cli_member *member,
                struct member_reading *reading);
/* Finds the member's number and applies shoal_node_change to it. */
int member_change(const struct cli_args *args, struct shoal *s, const struct cli_member *member, int action,
                  const struct shoal_node_options *options, uint32_t *ret_number);
/* The same, on a handle of its own. */
int member_change_once(const struct cli_args *args, const struct cli_member *member, int action,
                       const struct shoal_node_options *options, uint32_t *ret_number);

#endif
