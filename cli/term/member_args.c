/* Finds the member that a command names, by its number or name, and sends changes to it. */
#include "cli/term/member_args.h"

#include <stdlib.h>
#include <string.h>

#include "cli/term/host_label.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static bool is_member(const struct shoal_node *node, const struct cli_member *member, uint32_t self) {
    if (member->name) {
        return node->state != SHOAL_NODE_GONE && strcmp(node->name, member->name) == 0;
    }
    return node->number == (member->number > 0 ? member->number : self);
}

int member_read(const struct cli_args *args, struct shoal *s, const struct cli_member *member,
                struct member_reading *reading) {
    shoal_op_free(reading->op);
    reading->op = shoal_status_get(s, reading->with_health);
    int rc = shoal_status_result(reading->op, &reading->swarm);
    if (rc == SHOAL_ERR_ABORTED) {
        return CLI_FAILED;
    }
    if (rc != 0) {
        return cli_report(reading->op, rc);
    }

    for (size_t i = 0; i < reading->swarm->node_count; i++) {
        reading->node = reading->swarm->nodes[i];
        if (is_member(reading->node, member, reading->swarm->self)) {
            return CLI_DONE;
        }
    }
    if (member->name) {
        cli_error("%s: no node is named %s; see 'shoal status'", args->command->name, member->name);
    } else {
        cli_error("%s %u: the swarm has no such node; see 'shoal status'", args->command->name, member->number);
    }
    return CLI_NOT_FOUND;
}

static int find_number(const struct cli_args *args, struct shoal *s, const struct cli_member *member,
                       uint32_t *ret_number) {
    struct member_reading reading = {0};
    if (!member->name) {
        *ret_number = member->number;
        return CLI_DONE;
    }
    const int exit_code = member_read(args, s, member, &reading);
    *ret_number = exit_code == CLI_DONE ? reading.node->number : member->number;
    shoal_op_free(reading.op);
    return exit_code;
}

int member_change(const struct cli_args *args, struct shoal *s, const struct cli_member *member, int action,
                  const struct shoal_node_options *options, uint32_t *ret_number) {
    if (member->number == 0 && !member->name && args->remote) {
        cli_error("%s: give the node's number or name, because a login has no node of its own", args->command->name);
        return CLI_USAGE;
    }
    TRY(find_number(args, s, member, ret_number));
    return cli_finish(shoal_node_change(s, *ret_number, action, options));
}

int member_change_once(const struct cli_args *args, const struct cli_member *member, int action,
                       const struct shoal_node_options *options, uint32_t *ret_number) {
    struct shoal *s;
    TRY(cli_connect(args, NULL, -1, &s));
    const int exit_code = member_change(args, s, member, action, options, ret_number);
    shoal_close(s);
    return exit_code;
}

int member_expect_one_or_host(struct cli_args *args, int least, const char *host, struct cli_member *ret_member) {
    if (host && args->operand_count > 0) {
        return cli_refuse(args, "%s: give only one of NODE and --host", args->command->name);
    }
    return cli_expect_member(args, host ? 0 : least, 1, ret_member);
}

int member_read_host(const struct cli_args *args, struct shoal *s, const char *host, struct host_members *out) {
    const struct shoal_node *self = NULL;
    *out = (struct host_members){0};
    struct shoal_op *op = shoal_status_get(s, true);
    const int rc = shoal_status_result(op, &out->swarm);
    if (rc == SHOAL_ERR_ABORTED) {
        return CLI_FAILED;
    }
    if (rc != 0) {
        return cli_report(op, rc);
    }

    out->nodes = (const struct shoal_node **)calloc(out->swarm->node_count + 1, sizeof(struct shoal_node *));
    CHECK(out->nodes);
    host = host_of_label(out->swarm, host);
    for (size_t i = 0; i < out->swarm->node_count; i++) {
        const struct shoal_node *node = out->swarm->nodes[i];
        if (node->state == SHOAL_NODE_GONE || !node->host || strcmp(node->host, host) != 0) {
            continue;
        }
        if (node->number == out->swarm->self) {
            self = node;
        } else {
            out->nodes[out->count++] = node;
        }
    }
    if (self) {
        out->nodes[out->count++] = self;
    }
    if (out->count == 0) {
        cli_error("%s: no node has the host '%s'; see 'shoal status'", args->command->name, host);
        return CLI_NOT_FOUND;
    }
    return CLI_DONE;
}
