/* shoal upgrade: the versions of the nodes, and control over the finalization of a rolling upgrade. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/local.h"
#include "crypto/errors.h"

enum { OPTION_JSON = 256 };

#define UPGRADE_SOCKET_PROTOCOL 2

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

static enum upgrade_state state_of(const struct node_versions *own, struct rows_reader rows) {
    struct client_member_versions m;
    uint32_t newest_min = own->newest, newest_max = own->newest;
    while (rows_next(&rows, &m) == 0) { /* an unreachable member has 0 */
        newest_min = m.versions.newest < newest_min ? m.versions.newest : newest_min;
        newest_max = m.versions.newest > newest_max ? m.versions.newest : newest_max;
    }
    if (newest_max <= own->active) {
        return STATE_CURRENT;
    }
    return own->held ? STATE_HELD : newest_min > own->active ? STATE_FINALIZING : STATE_WAITING;
}

static bool can_roll_back(const struct node_versions *v) {
    return v->required < v->newest;
}

static void print_row(struct client_member_versions *m) {
    const char *name = m->name[0] != '\0' ? m->name : "-";
    char range[sizeof("4294967295-4294967295")];
    cli_sanitise(m->name);
    cli_sanitise(m->versions.release);
    if (!m->reachable) {
        printf("%5" PRIu32 "  %-16s  %-11s  %-9s  %s\n", m->node, name, "unreachable", "-", "-");
        return;
    }
    (void)snprintf(range, sizeof(range), "%" PRIu32 "-%" PRIu32, m->versions.oldest, m->versions.newest);
    if (m->versions.oldest == m->versions.newest) {
        range[strcspn(range, "-")] = '\0';
    }
    printf("%5" PRIu32 "  %-16s  %-11s  %-9s  %s\n", m->node, name, m->versions.release, range,
           can_roll_back(&m->versions) ? "possible" : "-");
}

static void print_json_row(const struct client_member_versions *m, bool first) {
    printf("%s{\"node\":%" PRIu32 ",", first ? "" : ",", m->node);
    format_json_pair(stdout, "name", m->name, strlen(m->name));
    if (!m->reachable) {
        printf(",\"reachable\":false,\"release\":null,\"oldest\":null,\"newest\":null,\"rollback\":null}");
        return;
    }
    printf(",\"reachable\":true,");
    format_json_pair(stdout, "release", m->versions.release, strlen(m->versions.release));
    printf(",\"oldest\":%" PRIu32 ",\"newest\":%" PRIu32 ",\"rollback\":%s}", m->versions.oldest, m->versions.newest,
           can_roll_back(&m->versions) ? "true" : "false");
}

static int print_versions(const struct node_versions *own, struct rows_reader *rows, bool json) {
    enum upgrade_state state = state_of(own, *rows);
    struct client_member_versions m;
    int rc;
    if (json) {
        printf("{\"active\":%" PRIu32 ",\"state\":\"%s\",\"held\":%s,\"nodes\":[", own->active, states[state].name,
               own->held ? "true" : "false");
    } else {
        printf("%s: the swarm runs protocol version %" PRIu32 "; %s%s\n\n", states[state].name, own->active,
               states[state].advice, state == STATE_CURRENT && own->held ? ", and the next one will be held" : "");
        printf(" node  name              release      protocols  rollback\n");
    }
    for (bool first = true; (rc = rows_next(rows, &m)) == 0; first = false) {
        if (json) {
            print_json_row(&m, first);
        } else {
            print_row(&m);
        }
    }
    printf("%s", json ? "]}\n" : "");
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int request_upgrade(struct local *l, enum client_upgrade_action action, bool json) {
    struct client_message reply;
    struct rows_reader rows;
    int rc = local_hello(l, UPGRADE_SOCKET_PROTOCOL, NULL);
    rc = rc ? rc : local_send(l, &(struct client_message){.kind = CLIENT_UPGRADE, .u.upgrade.action = (uint8_t)action});
    rc = rc < 0 ? rc : local_expect(l, CLIENT_UPGRADE_REPLY, &reply, &rows);
    if (rc != 0) {
        return rc;
    }
    return print_versions(&reply.u.versions.node, &rows, json) == 0 ? 0 : local_broken(l);
}

static bool parse_action(const char *word, enum client_upgrade_action *ret_action) {
    static const char *const words[CLIENT_UPGRADE_ACTIONS] = {[CLIENT_UPGRADE_SHOW] = "status",
                                                              [CLIENT_UPGRADE_HOLD] = "hold",
                                                              [CLIENT_UPGRADE_RESUME] = "resume",
                                                              [CLIENT_UPGRADE_FINALIZE] = "finalize"};
    for (int action = 0; action < CLIENT_UPGRADE_ACTIONS; action++) {
        if (strcmp(word, words[action]) == 0) {
            *ret_action = (enum client_upgrade_action)action;
            return true;
        }
    }
    return false;
}

static int upgrade_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {"json", no_argument, NULL, OPTION_JSON}, {0}};
    struct cli_args args = {.command = &command_upgrade,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    enum client_upgrade_action action = CLIENT_UPGRADE_SHOW;
    struct local l;
    bool json = false;
    for (int option; (option = cli_next(&args)) != CLI_END; json = true) {
        if (option == CLI_STOP) {
            return args.exit;
        }
    }
    if (cli_expect_operands(&args, 0, 1) == CLI_STOP) {
        return args.exit;
    }
    if (args.operand_count == 1 && !parse_action(args.operands[0], &action)) {
        (void)cli_refuse(&args, "upgrade: unknown action '%s'; use status, hold, resume or finalize", args.operands[0]);
        return args.exit;
    }
    int rc = local_open(&l, command_upgrade.name, args.dir, -1);
    rc = rc ? rc : request_upgrade(&l, action, json);
    int exit_code = rc ? local_complain(&l, rc) : cli_finish_output();
    local_close(&l);
    return exit_code;
}

const struct cli_command command_upgrade = {
    .name = "upgrade",
    .summary = "show each node's version, and hold or finalize a rolling upgrade",
    .usage = "  shoal upgrade [-d DIR] [--json]\n"
             "  shoal upgrade status|hold|resume|finalize [-d DIR] [--json]\n\n"
             "  -d, --data DIR  Use the node in this data directory.\n"
             "  --json          Print {active, state, held, nodes: [{node, name, reachable, release, oldest,\n"
             "                  newest, rollback}]}. The state is current, waiting, held or finalizing.\n\n"
             "To upgrade a swarm, install the new program and restart one node at a time. Until the upgrade is\n"
             "finalized, new features stay off and a node can be rolled back to the old program. The swarm\n"
             "finalizes by itself about 10 seconds after every member runs the new program.\n\n"
             "'hold' postpones the finalization of this or the next upgrade, and 'resume' makes it automatic\n"
             "again. 'finalize' completes the upgrade now and cannot be undone. It exits with status 4 if a\n"
             "member is unreachable or runs an older program.\n",
    .run = upgrade_run,
};
