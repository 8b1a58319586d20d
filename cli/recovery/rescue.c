/* shoal rescue: inspects a stopped node, gives it addresses of members, repairs it, or lets it continue alone. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/local/datadir_advice.h"
#include "cli/term/options.h"
#include "node/datadir/datadir.h"
#include "cli/recovery/deleted_files.h"
#include "cli/recovery/rescue_internal.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/groups/storage/stopped.h"
#include "node/recovery/rescue.h"
#include "node/store/repair/store_report.h"
#include "node/system/system.h"
#include "node/uv/net_addr.h"
#include "node/uv/uv_disk.h"
#include "node/uv/uv_world.h"

#define RESCUE_PEERS_MAX 64 /* in one command */
#define RESCUE_WHY_MAX (CLI_DIR_MAX + 512)
#define RESCUE_SWARM_SHOWN 6 /* bytes of the swarm id that are printed */

struct rescue_peer {
    uint32_t node;    /* 0: a member that this node does not know yet */
    const char *addr; /* points into argv */
};

struct rescue_run {
    struct cli_args *args;
    struct rescue_peer peers[RESCUE_PEERS_MAX];
    size_t peer_count;
    bool alone, repairs, empty_arcs, lose_coded, yes;
    const char *save_to;
    struct rescue_from_options from;
    struct datadir dir;
    struct uv_world world;
    struct disk *disk;
    struct rescue *rescue;
    bool has_world;
    struct rescue_watch watch;
    bool *lost_arcs;
    struct file_audit *audit;
    struct state_repair *repair;
};

/* --- options ---------------------------------------------------------------------------------------------------- */

static bool is_peer_address(const char *text) {
    struct net_addr addr;
    if (strlen(text) >= MEMBER_ADDR_SIZE || net_addr_parse(text, &addr) != 0) {
        return false;
    }
    return addr.port_number != 0 && !net_addr_is_wildcard(&addr);
}

static int read_peer(const struct cli_value *value) {
    struct rescue_run *r = value->state;
    char number[16] = "";
    const char *equals = strchr(value->text, '=');
    size_t size = equals ? (size_t)(equals - value->text) : 0;
    uint64_t node = 0;
    if (size > 0 && size < sizeof(number)) {
        memcpy(number, value->text, size);
    }

    bool is_new = strcmp(number, "new") == 0;
    if (!equals || (!is_new && parse_count(number, 1, MEMBERS_MAX, &node) != 0) || !is_peer_address(equals + 1)) {
        return cli_refuse(value->args, "--peer %s: expected a node's number and address, such as 3=192.0.2.7:7440",
                          value->text);
    }
    if (r->peer_count == RESCUE_PEERS_MAX) {
        return cli_refuse(value->args, "--peer %s: too many peers: give at most %d", value->text, RESCUE_PEERS_MAX);
    }
    r->peers[r->peer_count++] = (struct rescue_peer){.node = (uint32_t)node, .addr = equals + 1};
    return CLI_END;
}

static int add_source(struct rescue_run *r, const char *path) {
    if (r->from.source_count == COMBINE_SOURCES_MAX) {
        return cli_refuse(r->args, "--from %s: too many directories: give at most %d", path, COMBINE_SOURCES_MAX);
    }
    r->from.sources[r->from.source_count++] = path;
    return CLI_END;
}

static int read_source(const struct cli_value *value) {
    return add_source(value->state, value->text);
}

static int read_options(struct rescue_run *r) {
    if (cli_parse(r->args, r) == CLI_STOP) {
        return CLI_STOP;
    }
    if (r->alone && r->peer_count > 0) {
        return cli_refuse(r->args, "--alone and --peer cannot be combined: --alone abandons all other nodes");
    }

    bool combines = r->from.source_count > 0;
    if (combines && (r->alone || r->peer_count > 0)) {
        return cli_refuse(r->args, "--from cannot be combined with --alone or --peer: it creates a new node");
    }
    if (r->save_to && (combines || r->alone || r->peer_count > 0 || r->repairs)) {
        return cli_refuse(r->args, "--save-to cannot be combined with other options");
    }
    if (r->repairs && (combines || r->alone || r->peer_count > 0 || r->empty_arcs)) {
        return cli_refuse(r->args, "--repair can be combined only with --yes");
    }
    if ((r->yes || r->empty_arcs) && !r->alone && !combines && !r->repairs) {
        return cli_refuse(r->args, "--yes and --empty-arcs require --alone or --from; --yes also confirms --repair");
    }
    if (r->lose_coded && !r->alone) {
        return cli_refuse(r->args, "--lose-coded requires --alone");
    }
    if (cli_expect_operands(r->args, 0, combines ? INT_MAX : 0) == CLI_STOP) {
        return CLI_STOP;
    }

    for (int i = 0; i < r->args->operand_count; i++) {
        if (add_source(r, r->args->operands[i]) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    if (combines) {
        return CLI_END;
    }
    return rescue_find_dir(r->args);
}

/* --- the directory ---------------------------------------------------------------------------------------------- */

static int give_up_log(struct rescue_run *r, struct parts *seen) {
    if (!r->yes) {
        printf(
            "damage: the journal in log/ is gone\n"
            "may be incomplete: the last changes before a crash, if no other node has them; a clean stop loses none\n"
            "not checked: meta/, whose losses the repair also gives up and lists\n");
        (void)fflush(stdout);
        cli_error(
            "nothing was changed; check that all disks are mounted, and to give up the journal, repeat the command "
            "with --yes");
        return ERR_REFUSED;
    }
    const int rc = datadir_mark_store_lost(&r->dir, DISK_LOG);
    if (rc != 0) {
        cli_error("%s; fix the cause and retry", r->dir.error);
        return rc;
    }
    datadir_find_parts(&r->dir, seen);
    return 0;
}

static int open_dir(struct rescue_run *r) {
    struct parts seen = {0};
    char why[RESCUE_WHY_MAX];
    TRY(rescue_become_owner(r->args->dir));
    int rc = datadir_open(&r->dir, r->args->dir, false);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        cli_error("%s", r->dir.error);
        return rc;
    }
    if (rc == 0) {
        datadir_find_parts(&r->dir, &seen);
    }
    if (r->repairs && parts_rebuildable(&seen) && !seen.env[DISK_LOG]) {
        TRY(give_up_log(r, &seen));
    }

    enum parts_verdict verdict = parts_judge(&seen, PARTS_START);
    if (verdict == PARTS_OPEN) {
        return 0;
    }
    advice_refused(&seen, verdict, r->args->dir, why, sizeof(why));
    cli_error("%s", why);
    return ERR_REFUSED;
}

static int open_disk(struct rescue_run *r) {
    char reason[STORE_REPORT_TEXT] = "";
    const struct uv_disk_options options = {.dir = r->dir.path,
                                            .reason = reason,
                                            .reason_size = sizeof(reason),
                                            .is_only_copy = r->yes ? NULL : groups_state_votes_alone};
    int rc = uv_world_init(&r->world);
    r->has_world = rc == 0;
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
        return rc;
    }
    rc = uv_disk_open(r->world.loop, &options, &r->disk);
    if (rc == ERR_DAMAGED) {
        cli_error("%s. Nothing was changed; to give up this part of the journal, and with it the last changes before a "
                  "crash, run 'shoal rescue --repair --yes'",
                  reason);
    } else if (rc == ERR_NO_SPACE) {
        cli_error("%s: cannot open the store: %s; free some space, but delete none of the node's files, and retry",
                  r->dir.path, err_text(rc));
    } else if (rc != 0) {
        cli_error("%s: cannot open the store: %s%s%s", r->dir.path, err_text(rc), reason[0] != '\0' ? ": " : "",
                  reason);
    }
    return rc;
}

/* The node logs the same at its start. It can repair corruption only from other replicas. */
static void print_corruption(const struct rescue_run *r) {
    for (int env = 0; env < DISK_ENVS; env++) {
        const struct store_report *report = disk_report(r->disk, (enum disk_env)env);
        if (report->text[0] != '\0') {
            printf("damage: %s\n", report->text);
        }
    }
}

static int read_disk(struct rescue_run *r) {
    const struct rescue_params params = {
        .disk = r->disk, .random = r->world.random, .done = rescue_watch_events(&r->watch).done, .ctx = &r->watch};
    int rc = rescue_new(&params, &r->rescue);
    if (rc == 0) {
        rc = rescue_watch_wait(&r->watch);
    }
    if (rc != 0) {
        cli_error("%s: cannot read the node's member table: %s; check the disk, or use the directory of another node",
                  r->dir.path, err_text(rc));
    }
    return rc;
}

static void close_all(struct rescue_run *r) {
    rescue_close_disk(&r->world, &r->disk);
    if (r->has_world) {
        uv_world_release(&r->world);
    }
    state_repair_free(r->repair);
    rescue_free(r->rescue);
    file_audit_free(r->audit);
    free(r->lost_arcs);
    rescue_watch_release(&r->watch);
    datadir_close(&r->dir);
}

/* ---- addresses of members ---------------------------------------------------------------------------------------- */

static int store_peer_addresses(struct rescue_run *r) {
    for (size_t i = 0; i < r->peer_count; i++) {
        const struct rescue_peer *peer = &r->peers[i];
        if (peer->node != 0 && !members_find(rescue_members(r->rescue), peer->node)) {
            cli_error("--peer %" PRIu32 "=%s: node %" PRIu32
                      " is not another member of this swarm, so nothing was changed; if it joined while this node was "
                      "down, use --peer new=%s",
                      peer->node, peer->addr, peer->node, peer->addr);
            return ERR_NOT_FOUND;
        }
        if (rescue_set_address(r->rescue, peer->node, peer->addr) != 0) {
            cli_error(
                "--peer %" PRIu32 "=%s: node %" PRIu32
                " is not another member of this swarm, so nothing was changed; 'shoal rescue%s' lists the members",
                peer->node, peer->addr, peer->node, DIR_OPTION(r->dir.path));
            return ERR_NOT_FOUND;
        }
    }

    rescue_write(r->rescue);
    int rc = rescue_watch_wait(&r->watch);
    if (rc != 0) {
        cli_error("%s: cannot store the addresses: %s; fix the cause and retry", r->dir.path, err_text(rc));
        return rc;
    }

    for (size_t i = 0; i < r->peer_count; i++) {
        const struct rescue_peer *peer = &r->peers[i];
        if (peer->node != 0) {
            printf("from its next start, this node tries node %" PRIu32 " at %s first\n", peer->node, peer->addr);
        } else {
            printf("from its next start, this node requests a newer table at %s\n", peer->addr);
        }
    }
    return 0;
}

/* ---- continuing alone -------------------------------------------------------------------------------------------- */

/* Reads the files and, with AUDIT_RECORD, lists the unreadable ones for `shoal status`. */
static int audit_files(struct rescue_run *r, const struct rescue_swarm *swarm, enum file_audit_mode mode) {
    const struct file_audit_params params = {.disk = r->disk,
                                             .mode = mode,
                                             .replayed = mode == AUDIT_INSPECT ? rescue_replayed(r->rescue) : NULL,
                                             .bits = (unsigned)__builtin_ctz(swarm->arcs),
                                             .lost_arcs = r->lost_arcs,
                                             .events = rescue_watch_events(&r->watch)};
    file_audit_free(r->audit);
    r->audit = NULL;
    TRY(file_audit_new(&params, &r->audit));
    return rescue_watch_wait(&r->watch);
}

static int inspect_files(struct rescue_run *r, const struct rescue_swarm *swarm) {
    TRY(rescue_replay(r->rescue));
    TRY(rescue_watch_wait(&r->watch));
    return audit_files(r, swarm, AUDIT_INSPECT);
}

static int record_files(struct rescue_run *r, const struct rescue_swarm *swarm) {
    rescue_store_replay(r->rescue);
    TRY(rescue_watch_wait(&r->watch));
    return audit_files(r, swarm, AUDIT_RECORD);
}

static void print_loss(const struct rescue_run *r, const struct rescue_swarm *swarm, const struct rescue_loss *loss) {
    const struct members *members = rescue_members(r->rescue);
    char newest[FORMAT_TIME_MAX] = "never";
    if (loss->newest_ms > 0) {
        format_time(loss->newest_ms, newest);
    }
    printf("node %" PRIu32 " would permanently abandon these members:\n", swarm->self);
    for (size_t i = 0; i < members_count(members); i++) {
        const struct member *row = members_at(members, i);
        if (row->state != MEMBER_GONE && row->node != swarm->self) {
            printf("  node %" PRIu32 " (%s)\n", row->node, row->addr);
        }
    }

    printf("arcs on this disk:     %" PRIu32 " of %" PRIu32 "\n", swarm->arcs - loss->arcs, swarm->arcs);
    rescue_print_arcs("arcs that are lost:    ", r->lost_arcs, swarm->arcs);
    printf("newest change:         %s\n", newest);
    printf("last log entry:        %" PRIu64 " (root group), %" PRIu64 " to %" PRIu64 " (arcs)\n", loss->root_last,
           loss->arc_lasts[0], loss->arc_lasts[1]);
    printf("Changes that reached only the other nodes are lost: all changes made while this node was down,\n"
           "and possibly the last ones before it stopped.\n");
}

/* Returns 0 if the options confirm every kind of loss. Erasure-coded files need an option of their own: --from might
 * still rebuild them now, but cannot use this directory's shards once the rescue has given it a new swarm id. */
static int confirm_alone(const struct rescue_run *r, bool loses_arcs, bool loses_coded) {
    const bool accepts_losses = (r->empty_arcs || !loses_arcs) && (r->lose_coded || !loses_coded);
    if (r->yes && accepts_losses) {
        return 0;
    }
    if (loses_coded) {
        cli_error("nothing was changed, because one node cannot rebuild erasure-coded files; use --from with the "
                  "directories of more nodes, or give up these files permanently with %s--lose-coded --yes",
                  loses_arcs ? "--empty-arcs " : "");
    } else {
        cli_error("nothing was changed; if the other nodes are permanently lost and none is running, repeat the "
                  "command with %s",
                  loses_arcs ? "--empty-arcs --yes, which recreates the lost arcs empty" : "--yes");
    }
    return ERR_REFUSED;
}

static int go_alone(struct rescue_run *r) {
    struct rescue_swarm swarm;
    struct rescue_loss loss;
    rescue_swarm(r->rescue, &swarm);
    rescue_loss(r->rescue, &loss);
    if (loss.others == 0) {
        cli_error("%s: this node is the only member of its swarm and needs no rescue: start it", r->dir.path);
        return ERR_REFUSED;
    }

    r->lost_arcs = calloc(swarm.arcs, sizeof(bool));
    CHECK(r->lost_arcs);
    for (uint32_t arc = 0; arc < swarm.arcs; arc++) {
        r->lost_arcs[arc] = !rescue_has_arc(r->rescue, arc);
    }

    print_loss(r, &swarm, &loss);
    if (loss.installing > 0) {
        cli_error("%s: the node was installing %" PRIu32 " groups when it stopped, so nothing was changed; run 'shoal "
                  "node' there once, which needs no other node, then stop it and repeat this command",
                  r->dir.path, loss.installing);
        return ERR_DAMAGED;
    }
    if (loss.stateless > 0) {
        cli_error("%s: the state of %" PRIu32
                  " groups on this disk is missing or corrupt, so nothing was changed; rescue another node instead",
                  r->dir.path, loss.stateless);
        return ERR_DAMAGED;
    }

    int rc = inspect_files(r, &swarm);
    if (rc == 0) {
        rescue_print_files(&r->watch, file_audit_readable(r->audit));
    } else {
        printf("cannot list the unreadable files: %s\n", err_text(rc));
    }
    struct shard_shortage shortage = {0};
    if (r->audit) {
        shortage = file_audit_shortage(r->audit);
    }
    rescue_print_shortage(&shortage);
    if (confirm_alone(r, loss.arcs > 0, shortage.chunks > 0) != 0) {
        return ERR_REFUSED;
    }

    (void)fflush(stdout);
    rc = rescue_alone(r->rescue, sys_wall_ms());
    if (rc == 0) {
        rc = rescue_watch_wait(&r->watch);
    }
    if (rc != 0) {
        cli_error("%s: cannot rescue the node: %s; fix the cause and retry", r->dir.path, err_text(rc));
        return rc;
    }

    bool has_losses = r->watch.lost[FILE_UNREADABLE].count > 0 || r->watch.lost[FILE_VERSION_UNREADABLE].count > 0 ||
                      r->watch.lost[FILE_NAME_LOST].count > 0 || shortage.chunks > 0;
    if (has_losses) {
        rc = record_files(r, &swarm);
        if (rc != 0) {
            printf("cannot store the list of unreadable files, so 'shoal status' will not show them: %s\n",
                   err_text(rc));
        }
    }
    rescue_print_review(r->dir.path);
    rescue_print_new_swarm(r->dir.path);
    return 0;
}

/* ---- inspection -------------------------------------------------------------------------------------------------- */

static void show_member(const struct rescue_run *r, const struct member *row, bool self) {
    const struct address_list *known = NULL;
    if (!self) {
        known = rescue_addresses(r->rescue, row->node);
    }
    const char *first = known && known->addrs[0][0] != '\0' ? known->addrs[0] : row->addr, *before = "; also ";
    bool listed = strcmp(first, row->addr) == 0;
    printf("%s%4" PRIu32 "  %-8s  %-4s  %s", self ? "*" : " ", row->node, member_state_name(row->state),
           rescue_votes(r->rescue, row->node) ? "yes" : "-", first);
    for (size_t i = 1; known && i < PEERS_ADDRS && known->addrs[i][0] != '\0'; i++) {
        if (strcmp(known->addrs[i], row->addr) == 0) {
            listed = true;
        }
        printf("%s%s", before, known->addrs[i]);
        before = ", ";
    }

    if (!listed) {
        printf("%s%s", before, row->addr);
    }
    putchar('\n');
}

static void show(const struct rescue_run *r) {
    const struct members *members = rescue_members(r->rescue);
    struct rescue_swarm swarm;
    char id[HEX_SIZE(RESCUE_SWARM_SHOWN)];
    rescue_swarm(r->rescue, &swarm);
    hex_encode(swarm.id, RESCUE_SWARM_SHOWN, id);
    printf("node %" PRIu32 " of swarm %s, %" PRIu32 " arcs, %" PRIu32 " replicas, as of epoch %" PRIu64 "\n",
           swarm.self, id, swarm.arcs, swarm.replicas, members_epoch(members));
    printf(" node  state     root  address\n");
    for (size_t i = 0; i < members_count(members); i++) {
        const struct member *row = members_at(members, i);
        if (row->state != MEMBER_GONE) {
            show_member(r, row, row->node == swarm.self);
        }
    }
}

static int repair_state(struct rescue_run *r) {
    const struct file_audit_events events = rescue_watch_events(&r->watch);
    CHECK(state_repair_new(r->disk, r->rescue, &events, &r->repair) == 0);
    return rescue_repair(r->repair, &r->watch, r->dir.path, r->yes);
}

static int rescue_in_place(struct rescue_run *r) {
    TRY(open_dir(r));
    TRY(open_disk(r));
    TRY(read_disk(r));
    print_corruption(r);
    if (r->repairs) {
        return repair_state(r);
    }
    if (r->alone) {
        return go_alone(r);
    }
    if (r->peer_count > 0) {
        return store_peer_addresses(r);
    }
    show(r);
    return 0;
}

static int rescue_main(struct cli_args *args) {
    struct rescue_run *r = calloc(1, sizeof(*r));
    CHECK(r);
    r->args = args;
    r->dir.fd = r->dir.lock_fd = -1;
    int exit_code = CLI_FAILED;
    if (read_options(r) == CLI_STOP) {
        exit_code = r->args->exit;
        goto done;
    }

    umask(077);
    if (r->save_to) {
        exit_code = deleted_files_request(r->args->dir, r->save_to);
        goto done;
    }
    if (r->from.source_count > 0) {
        r->from.target = r->args->dir;
        r->from.empty_arcs = r->empty_arcs;
        r->from.yes = r->yes;
        if (rescue_from(&r->from) == 0) {
            exit_code = cli_finish_output();
        }
        goto done;
    }

    rescue_watch_init(&r->watch, &r->world, -1);
    if (rescue_in_place(r) == 0) {
        exit_code = cli_finish_output();
    }
    close_all(r);
done:
    free(r);
    return exit_code;
}

static const struct cli_option options[] = {
    {"peer", 0, "NODE=HOST:PORT",
     "Try this address first for node number NODE, from the next start on. Repeat the option for each node.",
     .read = read_peer},
    {"from", 0, "OLD_DIR",
     "Build the first node of a new swarm from up to 64 data directories of the old one. They are only read, and may "
     "be incomplete, or a bare directory of chunks.",
     .read = read_source},
    {"alone", 0, NULL, "Abandon all other nodes and continue as a new swarm with this node's data.",
     CLI_FLAG(struct rescue_run, alone)},
    {"repair", 0, NULL, "Give up the metadata that this node cannot read, and keep the rest.",
     CLI_FLAG(struct rescue_run, repairs)},
    {"save-to", 0, "NEW_DIR",
     "Make a node whose files were deleted while it ran write them to NEW_DIR, which may be DIR. Its log requests "
     "this if it cannot write them back by itself.",
     CLI_TEXT(struct rescue_run, save_to)},
    {"empty-arcs", 0, NULL, "Recreate arcs of which no replica is left as empty.",
     CLI_FLAG(struct rescue_run, empty_arcs)},
    {"lose-coded", 0, NULL, "With --alone, give up the files of which this node has only shards.",
     CLI_FLAG(struct rescue_run, lose_coded)},
    {"yes", 0, NULL,
     "Confirm --repair, --from or --alone. Without it, only list what would be lost, and exit with status 1. A rescue "
     "with "
     "--alone cannot be undone.",
     CLI_FLAG(struct rescue_run, yes)},
    {0}};

const struct cli_command command_rescue = {
    .name = "rescue",
    .summary = "inspect a stopped node, or recover from corruption or a lost quorum",
    .synopsis = "  shoal rescue [-d DIR]\n"
                "  shoal rescue [-d DIR] --peer NODE=HOST:PORT...\n"
                "  shoal rescue [-d DIR] --repair [--yes]\n"
                "  shoal rescue [-d DIR] --save-to NEW_DIR\n"
                "  shoal rescue [-d DIR] --from OLD_DIR... [--empty-arcs] [--yes]\n"
                "  shoal rescue [-d DIR] --alone [--empty-arcs] [--lose-coded] [--yes]\n",
    .options = options,
    .location_help = "Use the stopped node with this data directory. If the default directory holds none, the system "
                     "node is used. With --from, create the new node there. Root acts as the directory's owner.",
    .description =
        "Without options, print the node's swarm and member table, and change nothing. Each row shows a\n"
        "member's state, whether it votes in the root group (which stores the member table), and its known\n"
        "addresses, the most likely first. An asterisk marks this node.\n\n"
        "Use --peer if all nodes changed address while they were down. It is enough to give the addresses to\n"
        "one node, which passes them on. NODE is 'new' for a member that joined while this node was down.\n\n"
        "Use --repair if metadata is corrupt and no other node has an intact copy, or if DIR/log is lost. It\n"
        "works in place, and needs as much free space as DIR/meta takes. The node stays a member of its swarm.\n\n"
        "Use --from or --alone only if a majority of the nodes is permanently lost, or if all directories\n"
        "were restored from copies made at different times; never during a network outage. Afterwards, add\n"
        "machines with empty directories, and never start the old directories again.\n\n"
        "--from takes each arc from its newest copy, and each chunk from any directory that has it. DIR needs\n"
        "space for one copy of all data. If the command is interrupted, repeat it. Without --yes it needs\n"
        "space for the names and small files in $TMPDIR, or else /var/tmp.\n\n"
        "Erasure-coded files (buckets with class=coded) need --from with the directories of a majority of\n"
        "their replicas: 2 of 3, 3 of 5 or 4 of 7. With 3 replicas, one lost disk and one bad sector lose a\n"
        "chunk. The report lists the files that cannot be rebuilt.\n\n"
        "--alone works in place, and loses the changes that reached only the other nodes. Use it on one node\n"
        "only. The manual page rescue.md gives the procedure.\n",
    .opens_dir = true,
    .run = rescue_main,
};
