/* Facts that explain the state of a swarm, beyond the fixed fields of STATUS_REPLY. All facts have one shape, and a
 * reader ignores the kinds that it does not know, so a new kind needs no new protocol version. */
#ifndef SHOAL_FACTS_H
#define SHOAL_FACTS_H

#include "node/base/schema.h"

#define FACT_TEXT_SIZE 192
#define FACTS_MAX 4096    /* in one STATUS_DETAILS_REPLY */
#define FACTS_PEER_MAX 32 /* that one node reports about itself */

/* X(id, meaning). New kinds go at the end: the position is the number on the wire. */
#define FACT_KINDS(X)                                                                                               \
    X(UNCONFIRMED, "`node` runs on a copied directory, and `value` of its replicas wait for member `other`")        \
    X(LOST_WRITES, "`node` runs, but stays passive because its directory lacks writes that it has acknowledged")    \
    X(NO_CONTACT, "`node` has reached no other member since its start")                                             \
    X(NEW_ADDRESS, "`node` is at the address `text`, which is not the one in the member table")                     \
    X(UNREADABLE_FILES, "`node` tracks `value` files whose data a rescue has lost")                                 \
    X(UNREADABLE_FILE, "`text` is the name of one of those files")                                                  \
    X(LOST_CHUNKS, "`node` needs `value` chunks that no replica has")                                               \
    X(REPLICAS_CHANGING, "`value` arcs have yet to reach a changed replica count")                                  \
    X(FEW_HOSTS, "one host may have `value` replicas of an arc; in `other` arcs, for lack of space")                \
    X(HOST, "`node` runs on the host `text`")                                                                       \
    X(REFUSES, "`node` runs, but refuses the responding node, which has lost writes")                               \
    X(NO_QUORUM, "`value` arcs have no quorum while the replicas of `node` are passive")                            \
    X(UNPUBLISHED_HOST, "`node` runs on the host `text`, but the member table has no hosts yet")                    \
    X(HOST_TOO_SMALL, "`node` withholds its host, because member `other` lacks the space for placement by host")    \
    X(CODED, "the arcs that `node` leads have `value` coded chunks with `other` bytes of content")                  \
    X(FEW_SHARDS, "of those arcs, `value` have no shard to spare, and `other` have too few to read")                \
    X(DECODING, "`value` of their chunks have an outdated code; member `other`, if any, lacks the space")           \
    X(FULL_STORES, "`node` has no space in the directories `text`; if `value` is 1, not even for removals")         \
    X(LOST_FILE, "`text` is the name of a file that needs one of the LOST_CHUNKS of `node`")                        \
    X(OMITTED, "the status lacks the rows of `value` members, and this list lacks `other` facts")                   \
    X(USABLE, "`value` more bytes fit on `node`, and `other` on its file system, which `text` may identify")        \
    X(FILES_FIT, "`value` more bytes of replicated files fit into the swarm, until member `other` is full")         \
    X(FEW_ZONES, "`value` arcs would have no quorum without the zone `text`")                                       \
    X(CLOCKS_BEHIND, "`node` distrusts the agreed time, which is `value` ms behind its last known date")            \
    X(ROLE, "`node` has the role `value`, an enum member_role other than MEMBER_STEADY")                            \
    X(PLACED, "the placement gives each arc `value` replicas, including learners")                                  \
    X(SPARE_COPIES, "some arc that `node` leads can lose only `value` more of its copies or shards")                \
    X(TOLERANCE, "all data stays readable and writable if any `value` more nodes fail; `text` states that")         \
    X(TOLERANCE_REMEDY, "`text` is the step after which the swarm would survive the loss of a node")                \
    X(NEEDED, "the swarm does not survive the loss of `node`")                                                      \
    X(TOO_SMALL, "`node` cannot hold its share, as `text` states; `other` arcs get fewer replicas")                 \
    X(OFTEN_AWAY, "the steady `node` was recently away `value` times; `text` states that")                          \
    X(RELAY, "`node` reaches some member only through a relay, and can use member `value` as one")                  \
    X(ELECTABLE, "`node` accounts for `value` halves of the arcs that have a leader or can elect one")              \
    X(STRANDED, "some arcs can never elect a leader, because their voters were removed")                            \
    X(NO_ROOT_QUORUM, "no majority of the root group's voters is reachable")                                        \
    X(RESCUE, "the swarm can be rescued while it runs; if `value` is 1, that is in progress")                       \
    X(METADATA_SPACE, "the names of `node` have a file system of `other` bytes, with `value` free")                 \
    X(HOST_TOLERANCE, "if `value` is 1, the swarm survives the loss of any host; `text` states that")               \
    X(KERNEL, "`value` identifies the running kernel of `node`")                                                    \
    X(SHARED_KERNEL, "`node` and member `other` count as separate hosts, but run on one kernel")                    \
    X(SLOW_DISK, "a commit of chunks or of the log takes `node` about `value` ms")                                  \
    X(REPAIR, "`node` has about `value` bytes left to fetch, and fetches `other` a second")                         \
    X(REBUILD_PAUSED, "`node` has paused the rebuild of `value` arcs, to leave space for clients")                  \
    X(NO_REBUILD, "`node` would lack `value` bytes without the host of member `other`; `text` states that")         \
    X(FOREIGN, "the program at `text`, the address of `node`, rejects the handshake")                               \
    X(FORK_MARK, "`node` has given member `other` the enum fork_mark `value`")                                      \
    X(RIVAL, "`node` is in contact with node `other` of another history; `value` is an enum rival_state")           \
    X(LAYOUT, "`value` replicas, and the role `other` for `node` if any, are better; `text` states why")            \
    X(LOSS, "an arc of `node` has a pending loss from `value` ms ago, with the enum loss_cause `other`")            \
    X(REPAIR_LIMIT, "the enum pace_limit `value` holds back the background work of `node`; `text` states that")     \
    X(OVERDUE, "`node` has not reached the part-time member `other` for `value` ms, which is too long")             \
    X(LOST_RULES, "`node` leads the arc of the S3 configuration, which is known to lack rows")                      \
    X(VERDICT, "`node` has seen a problem for `value` ms; `other` is an enum swarm_health, and `text` the reason")  \
    X(BROKEN_LINK, "the link from `node` to `other` is unstable, and has lost large messages for `value` ms")       \
    X(STALLED, "`node` has the enum stall_cause `value`, as `text` states, and goes out in `other` ms")             \
    X(CLOSED_PORTS, "`text` names the members that `node` knows to refuse connections, and their ports")            \
    X(UNWITNESSED, "`value` replicas of `node` wait, because only members that are out have confirmed its start")   \
    X(OTHER_HISTORY, "member `other` has another history than `node`, since a rollback of member `value`")          \
    X(FORKED_ARCS, "`value` arcs, listed in `text`, may differ; if `other` is 1, the history of `node` should end") \
    X(RETIRED, "`node` is a voter of `value` groups whose replicas it has retired after lost writes")               \
    X(OUTSIDER, "as OTHER_HISTORY, but `other` is gone, or 0 for an unknown node; it connects from `text`")         \
    X(OUTDATED, "`node` runs a program that is too old for the responding node")                                    \
    X(YIELDING, "old versions may free `value` bytes of `node` beyond USABLE, and `other` beyond METADATA_SPACE")   \
    X(UNDIALLED, "`node` cannot open a connection to member `other`, which runs and has an address")                \
    X(UNCHECKED, "`node` has no present result for the port of member `other`, which was open `value` ms ago")

enum fact_kind {
#define FACT_KIND_ENUM(id, meaning) FACT_##id,
    FACT_KINDS(FACT_KIND_ENUM)
#undef FACT_KIND_ENUM
        FACT_KINDS_COUNT
};

struct fact {
    uint32_t kind; /* enum fact_kind, or a kind of a later release */
    uint32_t node; /* the member that it describes; 0: the whole swarm */
    uint64_t value, other;
    char text[FACT_TEXT_SIZE];
};
extern const struct schema fact_schema;

/* A list that grows up to FACTS_MAX. All zeros is an empty list. */
struct facts {
    struct fact *items;
    uint32_t count, capacity;
    uint32_t dropped; /* facts that did not fit */
};
/* Appends a copy. A fact that exceeds FACTS_MAX or the available memory is dropped. */
void facts_add(struct facts *list, const struct fact *fact);
/* Adds a FACT_OMITTED if facts were dropped or `rows` is not 0. In a full list it replaces the last fact. */
void facts_note_omissions(struct facts *list, uint32_t rows);
void facts_remove(struct facts *list, enum fact_kind kind);
void facts_release(struct facts *list);
/* The first fact of this kind, about `node` unless that is 0. NULL: there is none. */
const struct fact *facts_find(const struct facts *list, enum fact_kind kind, uint32_t node);
/* Adds up `value` and `other` over all facts of this kind. */
struct fact facts_sum(const struct facts *list, enum fact_kind kind);
/* Sets the text from UTF-8. A text that is too long is cut between characters and ends with "...". */
void fact_set_text(struct fact *fact, const char *text);

#endif
