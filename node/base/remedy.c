/* The sentences of the remedies. */
#include "node/base/remedy.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/prefix.h"

#define RECOVER_FILES                                                                                                  \
    "run 'shoal lost', and again after 'shoal scrub --now' on each node; try 'shoal reclaim OLD_DIR...' with all old " \
    "disks and copies of data directories, then 'shoal restore --lost BACKUP', a new put or 'shoal undo'; only if no " \
    "copy is left, use 'shoal rm --now', which may take minutes to show here"
#define COMBINE "stop all nodes and combine their directories with 'shoal rescue -d NEW_DIR --from DIR...'"
#define ABANDON "run 'shoal abandon', which first shows what a rescue would give up"
#define MOVE_DISKS                                                                                           \
    ". If a machine has died, move its disks (operations.md, \"Replace a dead machine\"). Only if they are " \
    "permanently lost, "
#define REMOVE_LOST ", then 'shoal remove' the lost {one|ones}; a removal alone accepts the lower tolerance"
#define RAISE_LIMIT "raise any limit with 'shoal set NODE capacity=SIZE'"
#define SEE_OLD_COPY "(rescue-rollback.md, \"A node on an old copy\")"
#define SEE_RETURN "(rescue-majority.md, \"When a lost node returns\")"
#define SEE_TWO_HISTORIES "(rescue-rollback.md, \"Two histories\")"
#define RECLAIM_SIDE \
    "run 'shoal reclaim --yes --undecided {DIR|DIR...}' with {its data directory|their data directories}"
#define JOIN_SIDE \
    "join {that machine|those machines} again with {an empty directory|empty directories} " SEE_TWO_HISTORIES
#define IF_LOST_RESCUE MOVE_DISKS "{rescue}"

static const char *const templates[REMEDY_KINDS] = {
    [REMEDY_NONE] = "",

    [REMEDY_AWAIT_REBUILD] = "wait: the replicas are rebuilt from the other nodes",
    [REMEDY_AWAIT_REPLICAS] = "wait: the missing replicas are being rebuilt",
    [REMEDY_AWAIT_SEARCH] = "keep all old disks, and run 'shoal lost': the missing data may be on no other node",
    [REMEDY_AWAIT_SHARDS] = "stop no other node until the missing replicas are back",
    [REMEDY_AWAIT_MOVES] = "wait: rebalancing is automatic",
    [REMEDY_AWAIT_PLACEMENT] =
        "wait until the replicas are in place; 'shoal status' shows the progress and any obstacle",
    [REMEDY_AWAIT_REPLICA_COUNT] = "wait: the change itself interrupts no reads or writes",
    [REMEDY_AWAIT_DECODING] = "wait, and watch the free space: an arc is larger while its code changes",
    [REMEDY_AWAIT_ELECTION] = "wait: an election takes a few seconds at most",
    [REMEDY_AWAIT_DRAIN] = "wait: a node leaves when other nodes have taken over all its data",
    [REMEDY_AWAIT_LEADER] = "if this persists, check the logs of the nodes",
    [REMEDY_AWAIT_RESCUE] = "wait: it needs every member, so start or remove those that are down",
    [REMEDY_AWAIT_REPAIR] =
        "if this persists and no chunks are lost, stop {nodes} and run 'shoal rescue --repair' there",

    [REMEDY_START_FIRST] = "{nodes} is unreachable: start it first",
    /* NOLINTNEXTLINE(bugprone-suspicious-missing-comma): a long sentence continues on the next line */
    [REMEDY_START_QUORUM] = "check that {nodes} {is|are} running and reachable; until then these arcs have no quorum, "
                            "and their files cannot be read or written" IF_LOST_RESCUE,
    [REMEDY_START_OTHERS] = "check that they are running and that this machine's network works; they may continue "
                            "without this node" IF_LOST_RESCUE,
    [REMEDY_START_RELAYS] =
        "check this machine's network, and start {nodes}, through which the others connect; or open {text}",
    [REMEDY_START_SHARD_HOLDERS] =
        "start the nodes that are down, and keep their disks: the missing shards may exist only there",
    [REMEDY_START_OR_AWAIT_OUT] = "check that {it is|they are} running and reachable; otherwise {it|the first} is "
                                  "marked out in {span}, and other nodes rebuild the replicas",
    [REMEDY_START_OR_REPLACE] =
        "check that {it is|they are} running and reachable" MOVE_DISKS
        "add {a new node|new nodes} with 'shoal invite', then 'shoal remove' the lost {one|ones}; with 'shoal setup "
        "--replace', remove {it|them} first",
    [REMEDY_START_OR_REPLACE_WITNESS] =
        "check that {nodes} is running and reachable; if it is permanently lost, join a new node with '--role witness' "
        "and a ticket from 'shoal invite', then at once 'shoal remove' the lost one",
    [REMEDY_START_OR_REPLACE_HOST] =
        "start {nodes} again" MOVE_DISKS "join a new machine with 'shoal invite'" REMOVE_LOST,
    [REMEDY_START_OR_REPLACE_IN_ZONE] =
        "start {nodes} again" MOVE_DISKS "join a new machine in {its|their} zone with 'shoal invite'" REMOVE_LOST,
    [REMEDY_START_OR_REMOVE] = "start it again, or remove it with 'shoal remove'",
    [REMEDY_START_OR_REMOVE_WITNESS] =
        "start {nodes}, or remove it now with 'shoal remove': only then does {others} vote as the witness",
    [REMEDY_START_OR_READDRESS] =
        "check that {nodes} {is|are} running and reachable; if {it has|they have} moved, stop this node, run "
        "'shoal rescue --peer NODE=HOST:PORT', and start it" IF_LOST_RESCUE,
    [REMEDY_START_OR_VOUCH] =
        "start {nodes}; or run 'shoal vouch' on {others}, but only if the node last served from this directory, or "
        "this is a copy of that one made afterwards, and no other will ever run. A start that the swarm rejected does "
        "not count",
    [REMEDY_START_OR_CONTINUE] =
        "start {nodes}, or run 'shoal vouch' on {others} to continue without {it|them}. If {others} was restored from "
        "a snapshot or a backup, prefer the start: the swarm would otherwise lack all later changes",
    [REMEDY_START_OR_FIND_ORIGINAL] =
        "start {nodes}, or look for the original directory of {others}, such as on a dead machine's disk: stop and "
        "keep the copy, and start the original " SEE_OLD_COPY ". Only if both are impossible, {rescue}",
    [REMEDY_START_OR_RESCUE] = "start {nodes}; if that is impossible, {rescue}",
    [REMEDY_CHECK_DIRECTORY] =
        "before you give up {nodes}, check that {it runs on its|they run on their} own data: on an "
        "empty or unmounted directory, a node may have founded another swarm",
    [REMEDY_UPGRADE] = "upgrade {nodes} to the release of this node, and restart {it|them}; no data is lost",

    [REMEDY_RESCUE] = "if this persists, waiting will not help: {rescue}",
    [REMEDY_COMBINE_NOW] = COMBINE,
    [REMEDY_MERGE_HISTORIES] =
        "if this persists, waiting will not help. Remove or empty no directory: each may have changes that the others "
        "lack. First look for the original of each old copy " SEE_OLD_COPY ". Without the originals, " COMBINE,
    [REMEDY_RETRY_OR_REPAIR] =
        "check the disk and start the node again; if the error stays, run 'shoal rescue --repair'",
    [REMEDY_FINISH_REPAIR] = "run 'shoal rescue --repair --yes' again",
    [REMEDY_START_TO_REBUILD] = "start the node, and follow the advice of 'shoal status'",
    [REMEDY_RESTORE_STATE] = "if the disk is full, free as much space as meta/ takes; otherwise restore the original "
                             "meta/data.mdb, or a backup",
    [REMEDY_REPLACE_UNREADABLE] = RECOVER_FILES,
    [REMEDY_REPLACE_LOST] = "restart any node that has a damaged-N.mdb under chunks/; " RECOVER_FILES,

    [REMEDY_YIELD] = "run 'shoal yield' on the side whose history should end, which deletes nothing: on {others} of "
                     "this side, or on {|one of }{nodes} " SEE_RETURN,
    [REMEDY_START_RIVAL] =
        "start {nodes} and choose a history " SEE_RETURN "; or continue without {its|their} changes: " ABANDON,
    [REMEDY_START_OR_FORCE] =
        "start {nodes} and follow 'shoal status' there; if {it is|they are} lost or stolen, use 'shoal remove --force'",
    [REMEDY_MERGE_AND_JOIN] =
        "merge this side's files into the other, and join its machines again with empty directories " SEE_RETURN
        "; or run 'shoal yield --cancel' on {nodes}",
    [REMEDY_MERGE_AND_REPLACE] =
        "merge the files of {nodes} into this side, and join {that machine|those machines} again " SEE_RETURN,
    [REMEDY_RECLAIM_SIDE] = "stop {nodes}, and 'shoal remove' {it|them}. Then " RECLAIM_SIDE ", and " JOIN_SIDE,
    [REMEDY_ABANDON_SIDE] =
        "stop {nodes}, and start all other nodes. Run 'shoal abandon'. Then " RECLAIM_SIDE ", and " JOIN_SIDE,
    [REMEDY_STOP_THIS_SIDE] = "stop {nodes}, and follow 'shoal status' on {others}, where you " RECLAIM_SIDE
                              ". Only if the other side is lost, run 'shoal abandon' here " SEE_TWO_HISTORIES,
    [REMEDY_RECLAIM_OUTSIDER] = "stop that node, and run 'shoal reclaim --yes --undecided DIR' with its data directory "
                                "before you erase it " SEE_TWO_HISTORIES,
    [REMEDY_REVIEW_LOSS] = "see 'shoal lost --record', bring back what old disks, backups and mirrors have, and then "
                           "run 'shoal lost --accept'",
    [REMEDY_CONFIRM_AND_JOIN] = "if 'shoal status --all' on {nodes} confirms that, stop this node, keep its directory, "
                                "and join again with an empty one and a new ticket",

    [REMEDY_CHECK_STATUS] = "check with 'shoal status' that enough nodes are running",
    [REMEDY_DRAIN_OR_FORCE] = "run 'shoal drain {number}' to move its data first, or use --force to remove it now",
    [REMEDY_REPAIR_OR_FORCE] = "start the node so that the others can repair, or use --force if it is lost",
    [REMEDY_RUN_THERE] = "run the command on node {number}",
    [REMEDY_RESTORE_QUORUM] =
        "start the nodes that are down; if they are lost, follow 'shoal status', because no removal restores a quorum",

    [REMEDY_ACCEPT_LOSS] = "check the newest files; to accept the loss, stop the node and run 'shoal rescue --repair'",
    [REMEDY_JOIN_AGAIN] =
        "to join again, start with an empty directory and a new ticket; keep this one until 'shoal status' is ok "
        "and reports no loss",
    [REMEDY_JOIN_AND_REMOVE] = "join again with an empty directory and a new ticket, then run 'shoal remove' on the "
                               "old member; keep this directory until 'shoal status' is ok",
    [REMEDY_RESTORE_OR_JOIN] =
        "restore the original. Otherwise delete nothing: if the swarm works without this node, join again with an "
        "empty directory and a new ticket; if not, or if this is the only node, run 'shoal rescue -d NEW_DIR --from "
        "DIR' with this directory",
    [REMEDY_RESTORE_OR_REFETCH] =
        "check whether disks are mounted in each other's place, and mount each where it was. Keep this one, which may "
        "have the last copy of some data. Only if this node's own disk is lost, give it an empty one and start it with "
        "--rebuild",
    [REMEDY_REMOVE_COPY] = "check that the other node is running, and then remove this directory once 'shoal status' "
                           "reports all arcs healthy",

    [REMEDY_REMOVE_IF_GONE] = "run 'shoal remove {number}' if it will not return",
    [REMEDY_CANCEL_JOIN] = "run 'shoal remove {number}' to cancel the join",
    [REMEDY_PURGE_OR_ADD_NODE] =
        "see 'shoal status'; unless other programs took the space, raise a capacity, remove files with 'shoal "
        "rm --now', or add the nodes that it advises",
    [REMEDY_START_OR_PURGE] = "start the node that 'shoal status' names, or remove files with 'shoal rm --now'",
    [REMEDY_RESTORE_FILE] = "if 'shoal lost' lists the file, try 'shoal reclaim OLD_DIR...' with any old disks; or "
                            "repair it with 'shoal restore BACKUP NAME'",
    [REMEDY_REPLACE_FORGED] =
        "put it again, or remove it with 'shoal rm --now', and with --ciphertext if its name is unreadable",
    [REMEDY_REMOVE_VERSIONS] = "remove some with 'shoal rm --version' first",
    [REMEDY_COPY_AND_REMOVE] = "copy the file, and remove it with 'shoal rm --fence'",
    [REMEDY_REMOVE_KEYS] = "use 'shoal space rm --all' to remove the keys too",

    [REMEDY_READ_LOG] = "read the node's log before you stop it",
    [REMEDY_CHECK_DISK] = "check the disk, and restart the node when the disk works",
    [REMEDY_CHECK_LINK] =
        "check the network of that node; if only large packets are lost, lower the MTU of its interface",
    [REMEDY_CHECK_SLOW_DISK] = "stop other programs that use the disk; if it stays slow, replace it",
    [REMEDY_WATCH_DISK] =
        "'shoal scrub --now' there, and then 'shoal lost', show whether any remains. Deleting a "
        "node's files also causes this; without such a cause, replace the disk after more than one error",
    [REMEDY_REMOVE_FILES] = RAISE_LIMIT ", free some space with 'shoal rm --now', or add {new nodes}",
    [REMEDY_REMOVE_FILES_UNDER] =
        RAISE_LIMIT ", free some space under {text} on {nodes} with 'shoal rm --now', or add {new nodes}",
    [REMEDY_FREE_FILE_SYSTEM] = "free some space under {text} on {nodes}: delete other programs' files there, or "
                                "enlarge the file system; until then, the node cannot even remove files",
    [REMEDY_ADD_SPACE] = RAISE_LIMIT ", free some space, enlarge the disk, or add {new nodes}",
    [REMEDY_ADD_METADATA_SPACE] = "free some space on that file system, enlarge it, or remove small files",
    [REMEDY_ADD_CAPACITY] = "raise a capacity, remove files or add a node",
    [REMEDY_ENLARGE_NODE] =
        "raise its capacity, free or enlarge its disk, add a larger node, or, if two other hosts keep data, run 'shoal "
        "set NODE role=witness'",

    [REMEDY_ADD_NODES] = "add {number} more; 'shoal invite' creates a ticket",
    [REMEDY_ADD_STEADY_NODE] = "run 'shoal set NODE role=steady' for a machine that stays on, or add a steady node",
    [REMEDY_OPEN_PORTS] =
        "open {text}; behind NAT, use --advertise router or forward it, or add a node that the others can reach",
    [REMEDY_ADD_HOSTS] = "if these are separate machines with one machine id, start each node with --host NAME; "
                         "otherwise add nodes on other machines",
    [REMEDY_NAME_HOST] = "restart the nodes of that machine, one at a time, with the same --host NAME",
    [REMEDY_ADD_ZONES] = "to survive the loss of a zone, use at least three zones of similar capacity",
    [REMEDY_SET_PART_TIME] = "if that is normal for this machine, run 'shoal set NODE role=part-time'",
    [REMEDY_KEEP_ONE_WITNESS] =
        "one witness votes, and only where it completes an odd number of voters, as beside two steady nodes",
    [REMEDY_RAISE_REPLICAS] = "run 'shoal set swarm replicas={number}'",
    [REMEDY_SET_REPLICAS] = "if you prefer that, run 'shoal set swarm replicas={number}'",
    [REMEDY_SET_WITNESS] = "if you prefer that, run 'shoal set {node} role=witness'{replicas}",
    [REMEDY_SET_STEADY] = "if you prefer that, run 'shoal set {node} role=steady'{replicas}",

    [REMEDY_SET_CLOCK] = "set the time there: timedatectl set-ntp true",
    [REMEDY_SET_CLOCKS] = "set the time on all nodes: timedatectl set-ntp true",
    [REMEDY_END_MAINTENANCE] = "end it with 'shoal maintain NODE --end' when the node is back",
    [REMEDY_LIST_PEERS] = "see 'shoal peers' for all members that are not gone, and their metrics for the details",
};

const char *remedy_template(enum remedy_kind kind) {
    CHECK(kind < REMEDY_KINDS && templates[kind]);
    return templates[kind];
}

/* Appends the text before the first of the characters `stops`, and returns the rest. */
static const char *add_until(char text[PHRASE_SIZE], const char *from, const char *stops) {
    const size_t size = strcspn(from, stops);
    phrase_add(text, "%.*s", (int)size, from);
    return from + size;
}

static void add_new_nodes(char text[PHRASE_SIZE], uint64_t count) {
    if (count <= 1) {
        phrase_add(text, "a node");
        return;
    }
    phrase_add(text, "%" PRIu64 " nodes on separate machines", count);
}

static void add_field(char text[PHRASE_SIZE], const char *at, const struct remedy *remedy) {
    if (starts_with(at, "{nodes}")) {
        phrase_nodes(text, remedy->nodes);
    } else if (starts_with(at, "{node}")) {
        phrase_add(text, "%" PRIu32, remedy->nodes.first[0]);
    } else if (starts_with(at, "{replicas}")) {
        if (remedy->number > 0) {
            phrase_add(text, " and then 'shoal set swarm replicas=%" PRIu64 "'", remedy->number);
        }
    } else if (starts_with(at, "{new nodes}")) {
        add_new_nodes(text, remedy->number);
    } else if (starts_with(at, "{others}")) {
        phrase_nodes(text, remedy->others);
    } else if (starts_with(at, "{number}")) {
        phrase_add(text, "%" PRIu64, remedy->number);
    } else if (starts_with(at, "{span}")) {
        phrase_span(text, remedy->span_ms);
    } else if (starts_with(at, "{rescue}")) {
        phrase_add(text, "%s", remedy->in_place ? ABANDON : COMBINE);
    } else if (starts_with(at, "{text}")) {
        CHECK(remedy->text);
        phrase_add(text, "%s", remedy->text);
    } else {
        const char *bar = at + strcspn(at, "|}");
        CHECK(*bar == '|');
        (void)add_until(text, remedy->nodes.count == 1 ? at + 1 : bar + 1, "|}");
    }
}

void remedy_print(char text[PHRASE_SIZE], struct remedy remedy) {
    const char *at = add_until(text, remedy_template(remedy.kind), "{");
    while (*at != '\0') {
        const char *end = strchr(at, '}');
        CHECK(end);
        add_field(text, at, &remedy);
        at = add_until(text, end + 1, "{");
    }
}

const char *remedy_refusal(char text[PHRASE_SIZE], const char *cause, struct remedy remedy) {
    text[0] = '\0';
    phrase_add(text, "%s; ", cause);
    remedy_print(text, remedy);
    return text;
}
