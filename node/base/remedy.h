/* The steps that the status and refusals advise. Each is a value from which its sentence is printed, so that the
 * simulator can follow the same advice as a person (I23). The numbers are neither stored nor sent. */
#ifndef SHOAL_REMEDY_H
#define SHOAL_REMEDY_H

#include <stdbool.h>

#include "node/base/phrase.h"

enum remedy_kind {
    REMEDY_NONE,

    /* Waiting */
    REMEDY_AWAIT_REBUILD,
    REMEDY_AWAIT_REPLICAS,
    REMEDY_AWAIT_SEARCH,
    REMEDY_AWAIT_SHARDS,
    REMEDY_AWAIT_MOVES,
    REMEDY_AWAIT_PLACEMENT,
    REMEDY_AWAIT_REPLICA_COUNT,
    REMEDY_AWAIT_DECODING,
    REMEDY_AWAIT_ELECTION,
    REMEDY_AWAIT_DRAIN,
    REMEDY_AWAIT_LEADER,
    REMEDY_AWAIT_REPAIR,
    REMEDY_AWAIT_RESCUE,

    /* Unreachable nodes */
    REMEDY_START_FIRST,
    REMEDY_START_QUORUM,
    REMEDY_START_OTHERS,
    REMEDY_START_RELAYS,
    REMEDY_START_SHARD_HOLDERS,
    REMEDY_START_OR_AWAIT_OUT,
    REMEDY_START_OR_REPLACE,
    REMEDY_START_OR_REPLACE_WITNESS,
    REMEDY_START_OR_REPLACE_HOST,
    REMEDY_START_OR_REPLACE_IN_ZONE,
    REMEDY_START_OR_REMOVE,
    REMEDY_START_OR_REMOVE_WITNESS,
    REMEDY_START_OR_READDRESS,
    REMEDY_START_OR_VOUCH,
    REMEDY_START_OR_CONTINUE,
    REMEDY_START_OR_FIND_ORIGINAL,
    REMEDY_START_OR_RESCUE,
    REMEDY_CHECK_DIRECTORY,
    REMEDY_UPGRADE,

    /* Lost data */
    REMEDY_RESCUE,
    REMEDY_COMBINE_NOW,
    REMEDY_MERGE_HISTORIES,
    REMEDY_RETRY_OR_REPAIR,
    REMEDY_FINISH_REPAIR,
    REMEDY_RESTORE_STATE,
    REMEDY_START_TO_REBUILD,
    REMEDY_REPLACE_UNREADABLE,
    REMEDY_REPLACE_LOST,

    /* Two histories */
    REMEDY_YIELD,
    REMEDY_START_RIVAL,
    REMEDY_START_OR_FORCE,
    REMEDY_MERGE_AND_JOIN,
    REMEDY_MERGE_AND_REPLACE,
    REMEDY_CONFIRM_AND_JOIN,
    REMEDY_RECLAIM_SIDE,
    REMEDY_ABANDON_SIDE,
    REMEDY_STOP_THIS_SIDE,
    REMEDY_RECLAIM_OUTSIDER,
    REMEDY_REVIEW_LOSS,

    /* Refused changes of members */
    REMEDY_CHECK_STATUS,
    REMEDY_DRAIN_OR_FORCE,
    REMEDY_REPAIR_OR_FORCE,
    REMEDY_RESTORE_QUORUM,
    REMEDY_RUN_THERE,

    /* Refused starts */
    REMEDY_ACCEPT_LOSS,
    REMEDY_JOIN_AGAIN,
    REMEDY_JOIN_AND_REMOVE,
    REMEDY_RESTORE_OR_JOIN,
    REMEDY_RESTORE_OR_REFETCH,
    REMEDY_REMOVE_COPY,

    /* Refused requests */
    REMEDY_REMOVE_IF_GONE,
    REMEDY_CANCEL_JOIN,
    REMEDY_PURGE_OR_ADD_NODE,
    REMEDY_START_OR_PURGE,
    REMEDY_RESTORE_FILE,
    REMEDY_REPLACE_FORGED,
    REMEDY_REMOVE_VERSIONS,
    REMEDY_COPY_AND_REMOVE,
    REMEDY_REMOVE_KEYS,

    /* Disks */
    REMEDY_READ_LOG,
    REMEDY_CHECK_DISK,
    REMEDY_CHECK_LINK,
    REMEDY_CHECK_SLOW_DISK,
    REMEDY_WATCH_DISK,
    REMEDY_REMOVE_FILES,
    REMEDY_REMOVE_FILES_UNDER,
    REMEDY_FREE_FILE_SYSTEM,
    REMEDY_ADD_SPACE,
    REMEDY_ADD_METADATA_SPACE,
    REMEDY_ADD_CAPACITY,
    REMEDY_ENLARGE_NODE,

    /* The shape of the swarm */
    REMEDY_ADD_NODES,
    REMEDY_ADD_STEADY_NODE,
    REMEDY_OPEN_PORTS,
    REMEDY_ADD_HOSTS,
    REMEDY_NAME_HOST,
    REMEDY_ADD_ZONES,
    REMEDY_SET_PART_TIME,
    REMEDY_KEEP_ONE_WITNESS,
    REMEDY_RAISE_REPLICAS,
    REMEDY_SET_REPLICAS,
    REMEDY_SET_WITNESS, /* of the first of `nodes`; `number` is the new replica count, or 0 */
    REMEDY_SET_STEADY,  /* likewise */

    /* Others */
    REMEDY_SET_CLOCK,
    REMEDY_SET_CLOCKS,
    REMEDY_END_MAINTENANCE,
    REMEDY_LIST_PEERS,

    REMEDY_KINDS
};

struct remedy {
    enum remedy_kind kind;
    struct node_list nodes;  /* the members that it concerns */
    struct node_list others; /* those of its alternative */
    uint64_t number;
    uint64_t span_ms;
    const char *text; /* borrowed */
    bool in_place;    /* {rescue} needs no stop of the swarm */
};

#define REMEDY_SOME_PORT "the port of another node" /* the `text` of a remedy that knows no closed port */

/* The sentence, in which {node}, {nodes}, {others}, {number}, {span} and {text} stand for the fields. {ONE|MANY}
 * depends on the number of `nodes`, and {new nodes} stands for `number` of them. */
const char *remedy_template(enum remedy_kind kind);
/* Appends the sentence. */
void remedy_print(char text[PHRASE_SIZE], struct remedy remedy);
/* Writes "CAUSE; SENTENCE" to `text`, and returns that. */
const char *remedy_refusal(char text[PHRASE_SIZE], const char *cause, struct remedy remedy);

#endif
