/* Finds the members that an operand or --host names. */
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

/* As cli_expect_member with at most one operand, which must be absent if `host` is not NULL. */
int member_expect_one_or_host(struct cli_args *args, int least, const char *host, struct cli_member *ret_member);

/* The members on one host that are not gone. The responding node comes last, because a change may end it. */
struct host_members {
    const struct shoal_swarm *swarm; /* with its health; shoal_close frees it */
    const struct shoal_node **nodes; /* the caller frees the array, also after an error */
    size_t count;                    /* at least 1 */
};
int member_read_host(const struct cli_args *args, struct shoal *s, const char *host, struct host_members *out);

#endif
