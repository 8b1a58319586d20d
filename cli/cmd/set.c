/* shoal set: changes the settings of a member, or the replica count of the swarm. */
#include <stdio.h>
#include <string.h>

#include "crypto/majority.h"
#include "cli/term/options.h"
#include "cli/term/setting_args.h"
#include "cli/term/member_args.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "crypto/errors.h"

#define SWARM_OPERAND "swarm"
#define REPLICAS_PREFIX "replicas="

/* ---- the swarm ---- */

static void print_forecast(const struct shoal_replica_forecast *forecast, uint32_t count, bool dry_run) {
    char before[FORMAT_SIZE_MAX], after[FORMAT_SIZE_MAX];
    uint32_t spare = minority_of(count);
    if (forecast->count_before == count) {
        printf("the replica count is already %u\n", count);
        return;
    }

    format_size(forecast->bytes_before, before);
    format_size(forecast->bytes_after, after);
    printf("%s the replica count from %u to %u: disk use goes from about %s to %s\n",
           dry_run ? "would change" : "changing", forecast->count_before, count, before, after);
    if (count == 1) {
        puts("note: with 1 replica, the failure of any disk loses data");
    } else if (spare == 0) {
        printf("note: with %u replicas, an arc has no quorum while either of its nodes is down\n", count);
    } else if (forecast->host_limit > spare) {
        printf("note: one host will have up to %u replicas of an arc, which has no quorum while that host is down\n",
               forecast->host_limit);
    }
    if (!dry_run) {
        puts("'shoal status' shows the progress");
    }
}

static int set_replicas(struct cli_args *args, bool dry_run) {
    const struct shoal_replica_forecast *forecast;
    struct shoal *shoal;
    uint64_t count = 0;
    if (args->operand_count != 2 || strcmp(args->operands[0], SWARM_OPERAND) != 0) {
        return cli_refuse(args, "set: the replica count belongs to the whole swarm; run 'shoal set swarm replicas=N' "
                                "without other settings");
    }
    if (parse_count(args->operands[1] + strlen(REPLICAS_PREFIX), 1, SHOAL_REPLICAS_MAX, &count) != 0) {
        return cli_refuse(args, "set %s: expected a number from 1 to %d", args->operands[1], SHOAL_REPLICAS_MAX);
    }
    int exit_code = cli_connect(args, NULL, -1, &shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    struct shoal_op *op = shoal_replicas_set(shoal, (uint32_t)count, dry_run);
    int rc = shoal_replicas_set_result(op, &forecast);
    if (rc == 0) {
        print_forecast(forecast, (uint32_t)count, dry_run);
        exit_code = cli_finish_output();
    } else {
        exit_code = cli_report(op, rc);
    }
    shoal_close(shoal);
    return exit_code;
}

/* ---- a member ---- */

/* The status may not show the new role yet. The role is already set, so a failure only loses the warning. */
static void warn_of_one_copy(struct shoal *shoal, uint32_t changed, const char *new_role) {
    const struct shoal_swarm *swarm;
    uint32_t witnesses = 0, data_nodes = 0;
    if (shoal_status_result(shoal_status_get(shoal, true), &swarm) != 0) {
        return;
    }

    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->state != SHOAL_NODE_UP) {
            continue;
        }
        if (strcmp(node->number == changed ? new_role : node->role, "witness") == 0) {
            witnesses++;
        } else {
            data_nodes++;
        }
    }
    if (swarm->replicas > 1 && witnesses > 0 && data_nodes == 1) {
        cli_warning("each file will have only one copy, because all nodes but one are witnesses; add a steady "
                    "node, or run 'shoal set NODE role=steady'");
    }
}

static int set_member(struct cli_args *args, const struct cli_member *member) {
    struct member_settings settings = {0};
    uint32_t node;
    for (int i = 1; i < args->operand_count; i++) {
        const char *setting = args->operands[i], *remedy = NULL;
        if (strncmp(setting, "host=", strlen("host=")) == 0) {
            return cli_refuse(args, "set %s: a node reports its own host; restart it with --host NAME", setting);
        }
        if (settings_parse(setting, &settings, &remedy) != 0) {
            return cli_refuse(args, "set %s: %s%s", setting, remedy,
                              strcmp(args->operands[0], SWARM_OPERAND) == 0 ? "; the swarm has only replicas=N" : "");
        }
    }

    const struct shoal_node_options options = {.size = sizeof(options),
                                               .name = settings.which & SETTING_NAME ? settings.name : NULL,
                                               .zone = settings.which & SETTING_ZONE ? settings.zone : NULL,
                                               .role = settings.which & SETTING_ROLE ? member_role_name(settings.role)
                                                                                     : NULL,
                                               .set_capacity = settings.which & SETTING_ALLOWED,
                                               .capacity = settings.allowed};
    struct shoal *shoal;
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = member_change(args, shoal, member, SHOAL_NODE_SET, &options, &node);
    if (exit_code == CLI_DONE && options.role) {
        warn_of_one_copy(shoal, node, options.role);
    }
    shoal_close(shoal);
    TRY(exit_code);
    printf("changed the settings of node %u\n", node);
    return cli_finish_output();
}

/* The setting decides what is changed, so a member that is named "swarm" can still be addressed. */
static int set_run(struct cli_args *args) {
    struct cli_member member;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }

    const bool dry_run = cli_given(args, "dry-run");
    for (int i = 0; i < args->operand_count; i++) {
        if (strncmp(args->operands[i], REPLICAS_PREFIX, strlen(REPLICAS_PREFIX)) == 0) {
            return set_replicas(args, dry_run);
        }
    }
    if (dry_run) {
        return cli_refuse(args, "set: --dry-run applies only to 'shoal set swarm replicas=N'");
    }
    if (cli_expect_member(args, 2, 5, &member) == CLI_STOP) {
        return args->exit;
    }
    return set_member(args, &member);
}

static const struct cli_option options[] = {
    {"dry-run", 0, NULL, "Only check the new replica count, and report the disk space that it needs.", CLI_NO_FIELD},
    {0}};

const struct cli_command command_set = {
    .name = "set",
    .summary = "change a node's name, zone, role or capacity, or the replica count",
    .synopsis = "  shoal set [-d DIR] NODE [name=NAME] [zone=ZONE] [role=ROLE] [capacity=SIZE]\n"
                "  shoal set [-d DIR] [--dry-run] swarm replicas=N\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status'; that node may be down. The settings are:\n"
        "  name=NAME       A unique name that commands accept in place of the node's number.\n"
        "  zone=ZONE       A failure domain, such as a room or site. Replicas are placed in different\n"
        "                  zones if there are enough zones.\n"
        "  role=ROLE       'steady' for a machine that stays on, 'part-time' for one that is often away, or\n"
        "                  'witness' for a small one that only completes the quorum of two others.\n"
        "  capacity=SIZE   The disk space that the node may use: 500GB, 10TiB, or 'all'.\n\n"
        "A setting survives restarts, unless the matching option of 'shoal node' changes between two starts.\n"
        "Changing a zone, role or capacity moves data. A large increase in capacity takes full effect only\n"
        "after that node restarts.\n\n"
        "replicas=N sets the number of replicas of every arc, from 1 to 7, while the swarm keeps serving. The\n"
        "command returns when the change is committed, and 'shoal status' shows the progress. An increase is\n"
        "refused if fewer than N nodes are up, or if a node would fill more than 90% of its capacity. A change\n"
        "in either direction may recode erasure-coded files, and is refused if they would not fit.\n",
    .run = set_run,
};
