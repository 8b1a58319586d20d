/* shoal upgrade: the versions of the nodes, and control over the finalization of a rolling upgrade. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/connect.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define SHOWN_SIZE 64

enum upgrade_state { STATE_CURRENT, STATE_WAITING, STATE_HELD, STATE_FINALIZING };

static const struct {
    const char *name, *advice;
} states[] = {
    [STATE_CURRENT] = {"current", "no upgrade is pending"},
    [STATE_WAITING] = {"waiting",
                       "the upgrade is finalized when every member is reachable and supports the new version"},
    [STATE_HELD] = {"held", "the upgrade is on hold; 'shoal upgrade finalize' completes it"},
    [STATE_FINALIZING] = {"finalizing", "every member supports the new version; it becomes active within seconds"},
};

static enum upgrade_state state_of(const struct shoal_upgrade *upgrade) {
    uint32_t newest_min = UINT32_MAX, newest_max = 0;
    for (size_t i = 0; i < upgrade->node_count; i++) { /* an unreachable member has 0 */
        newest_min = MIN(newest_min, upgrade->nodes[i]->newest);
        newest_max = MAX(newest_max, upgrade->nodes[i]->newest);
    }
    if (newest_max <= upgrade->active) {
        return STATE_CURRENT;
    }
    if (upgrade->held) {
        return STATE_HELD;
    }
    if (newest_min > upgrade->active) {
        return STATE_FINALIZING;
    }
    return STATE_WAITING;
}

static void print_row(const struct shoal_node_release *node) {
    char name[SHOWN_SIZE], release[SHOWN_SIZE];
    char range[sizeof("4294967295-4294967295")];
    (void)snprintf(name, sizeof(name), "%s", node->name[0] != '\0' ? node->name : "-");
    (void)snprintf(release, sizeof(release), "%s", node->release);
    cli_sanitise(name);
    cli_sanitise(release);
    if (!node->reachable) {
        printf("%5" PRIu32 "  %-16s  %-11s  %-9s  %s\n", node->number, name, "unreachable", "-", "-");
        return;
    }

    (void)snprintf(range, sizeof(range), "%" PRIu32 "-%" PRIu32, node->oldest, node->newest);
    if (node->oldest == node->newest) {
        range[strcspn(range, "-")] = '\0';
    }
    printf("%5" PRIu32 "  %-16s  %-11s  %-9s  %s\n", node->number, name, release, range,
           node->can_roll_back ? "possible" : "-");
}

static void print_json(const struct shoal_upgrade *upgrade) {
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_uint("active", upgrade->active), json_text("state", states[state_of(upgrade)].name),
             json_bool("held", upgrade->held));
    json_open_array(&writer, "nodes");
    for (size_t i = 0; i < upgrade->node_count; i++) {
        const struct shoal_node_release *node = upgrade->nodes[i];
        JSON_PUT_OBJECT(&writer, NULL, json_uint("node", node->number), json_text("name", node->name),
                        json_bool("reachable", node->reachable),
                        json_text("release", node->reachable ? node->release : NULL),
                        json_or_null(node->reachable, json_uint("oldest", node->oldest)),
                        json_or_null(node->reachable, json_uint("newest", node->newest)),
                        json_or_null(node->reachable, json_bool("rollback", node->can_roll_back)));
    }
    json_end(&writer);
}

static void print_versions(const struct shoal_upgrade *upgrade, bool json) {
    enum upgrade_state state = state_of(upgrade);
    if (json) {
        print_json(upgrade);
        return;
    }
    printf("%s: the swarm runs protocol version %" PRIu32 "; %s%s\n\n", states[state].name, upgrade->active,
           states[state].advice, state == STATE_CURRENT && upgrade->held ? ", and the next one will be held" : "");
    printf(" node  name              release      protocols  rollback\n");
    for (size_t i = 0; i < upgrade->node_count; i++) {
        print_row(upgrade->nodes[i]);
    }
}

static int print_result(struct shoal_op *op, bool json) {
    const struct shoal_upgrade *upgrade;
    int rc = shoal_upgrade_result(op, &upgrade);
    if (rc != 0) {
        int exit_code = cli_report(op, rc);
        return rc == SHOAL_ERR_VERSION ? CLI_UNAVAILABLE : exit_code; /* the node awaits its restart */
    }
    print_versions(upgrade, json);
    return cli_finish_output();
}

static bool parse_action(const char *word, int *ret_action) {
    static const char *const words[] = {[SHOAL_UPGRADE_SHOW] = "status",
                                        [SHOAL_UPGRADE_HOLD] = "hold",
                                        [SHOAL_UPGRADE_RESUME] = "resume",
                                        [SHOAL_UPGRADE_FINALIZE] = "finalize"};
    for (int action = 0; action <= SHOAL_UPGRADE_FINALIZE; action++) {
        if (strcmp(word, words[action]) == 0) {
            *ret_action = action;
            return true;
        }
    }
    return false;
}

static int upgrade_run(struct cli_args *args) {
    int action = SHOAL_UPGRADE_SHOW;
    struct shoal *shoal;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 1) == CLI_STOP) {
        return args->exit;
    }

    if (args->operand_count == 1 && !parse_action(args->operands[0], &action)) {
        return cli_refuse(args, "upgrade: unknown action '%s'; use status, hold, resume or finalize",
                          args->operands[0]);
    }
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct shoal_op *op = shoal_upgrade(shoal, action);
    const int exit_code = print_result(op, cli_given(args, "json"));
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"json", 0, NULL,
     "Print {active, state, held, nodes: [{node, name, reachable, release, oldest, newest, rollback}]}. The state is "
     "current, waiting, held or finalizing.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_upgrade = {
    .name = "upgrade",
    .summary = "show each node's version, and hold or finalize a rolling upgrade",
    .synopsis = "  shoal upgrade [-d DIR] [--json]\n"
                "  shoal upgrade status|hold|resume|finalize [-d DIR] [--json]\n",
    .options = options,
    .description = "To upgrade a swarm, install the new program and restart one node at a time. Until the upgrade is\n"
                   "finalized, new features stay off and a node can be rolled back to the old program. The swarm\n"
                   "finalizes by itself about 10 seconds after every member runs the new program.\n\n"
                   "That works only from the previous release. From an earlier one, stop all nodes and start the new\n"
                   "program. The swarm then upgrades itself once a majority runs, and cannot be rolled back.\n\n"
                   "'hold' postpones the finalization of this or the next upgrade, and 'resume' makes it automatic\n"
                   "again. 'finalize' completes the upgrade now and cannot be undone. It exits with status 4 if a\n"
                   "member is unreachable or runs an older program.\n",
    .run = upgrade_run,
};
