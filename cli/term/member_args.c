#include "cli/term/member_args.h"

#include <string.h>

static bool is_member(const struct shoal_node *node, const struct cli_member *member, uint32_t self) {
    if (member->name) {
        return node->state != SHOAL_NODE_GONE && strcmp(node->name, member->name) == 0;
    }
    return node->number == (member->number > 0 ? member->number : self);
}

int member_read(const struct cli_args *args, struct shoal *s, const struct cli_member *member,
                struct member_reading *r) {
    shoal_op_free(r->op);
    r->op = shoal_status_get(s, r->with_health);
    int rc = shoal_status_result(r->op, &r->swarm);
    if (rc != 0) {
        return rc == SHOAL_ERR_ABORTED ? CLI_FAILED : cli_report(r->op, rc);
    }
    for (size_t i = 0; i < r->swarm->node_count; i++) {
        r->node = r->swarm->nodes[i];
        if (is_member(r->node, member, r->swarm->self)) {
            return CLI_DONE;
        }
    }
    if (member->name) {
        cli_error("%s: no node is named %s; see 'shoal status'", args->command->name, member->name);
    } else {
        cli_error("%s: the swarm has no such node: see 'shoal status'", args->command->name);
    }
    return CLI_NOT_FOUND;
}

int member_change(const struct cli_args *args, struct shoal *s, const struct cli_member *member, int action,
                  const struct shoal_node_options *options, uint32_t *ret_number) {
    struct member_reading r = {0};
    if (member->number == 0 && !member->name && args->remote) {
        cli_error("%s: give the node's number or name, because a login has no node of its own", args->command->name);
        return CLI_USAGE;
    }
    int exit_code = member->name ? member_read(args, s, member, &r) : CLI_DONE;
    *ret_number = member->name && exit_code == CLI_DONE ? r.node->number : member->number;
    shoal_op_free(r.op);
    return exit_code ? exit_code : cli_finish(shoal_node_change(s, *ret_number, action, options));
}

int member_change_once(const struct cli_args *args, const struct cli_member *member, int action,
                       const struct shoal_node_options *options, uint32_t *ret_number) {
    struct shoal *s;
    int exit_code = cli_connect(args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : member_change(args, s, member, action, options, ret_number);
    shoal_close(s);
    return exit_code;
}
