/* What members say to each other: one CBOR array per frame, [kind, fields...]. */
#ifndef SHOAL_PEER_H
#define SHOAL_PEER_H

#include <stdbool.h>
#include <stdint.h>

#include "crypto/digest.h"
#include "crypto/identity.h"
#include "crypto/ticket.h"
#include "dht/members.h"
#include "dht/routes.h"
#include "node/base/disk_state.h"
#include "node/base/schema.h"
#include "node/raft/raft.h"
#include "node/wire/frame.h"
#include "node/wire/protocol.h"
#include "node/wire/scrubbed.h"

#define WIRE_PROTOCOL "shoal/6" /* the handshake's prologue; later protocol versions keep it */
/* A QUERY for this group exchanges struct node_versions. Release 361ed56 closes the session on an unknown request, but
 * responds to an unknown group with ERR_INVALID. */
#define PEER_GROUP_VERSIONS UINT32_MAX
#define PEER_BODY_MAX (FRAME_MAX - 256)
#define PEER_ROUTES_MAX 1024          /* in one message */
#define PEER_RAFT_MAX 1024            /* messages in one batch */
#define PEER_LED_MAX 4096             /* groups in one list */
#define PEER_WALL_MAX (INT64_MAX / 4) /* so that differences of clocks, and of these, fit */
#define PEER_UNHEARD_MAX 32           /* members in one ping */
#define PEER_RELAYED_MAX (PEER_BODY_MAX - 64)
#define PEER_FIELDS_MAX 32 /* of a frame */

enum lane { LANE_CONTROL, LANE_BULK, LANES };

/* A life of a node begins with its start: the number after the last life that its journal knows of, and bits that no
 * other has. Within a life, and on from the one before, the records of its journal that promise something to others are
 * counted. So others remember how much a node has promised, whatever becomes of its disk. */
struct life {
    uint64_t number; /* 0: none */
    uint64_t nonce;
};
struct life_mark {
    struct life life;
    uint64_t record;
};
#define LIFE_CLEAN 1  /* holds no promise of an earlier life: all replica ids that it ever had are buried */
#define LIFE_COPY 2   /* began on a directory that was not made where it lies: what it was copied from may run, too */
#define LIFE_FORGOT 4 /* has forgotten promises, or is told so, and has not buried yet what it still has */
#define LIFE_FLAGS (LIFE_CLEAN | LIFE_COPY | LIFE_FORGOT)
struct life_claim {
    struct life life;
    struct life_mark from; /* what its journal held when it began */
    unsigned flags;
};

/* In the handshake: what the dialling side is. The last two need FEATURE_RELAYS: one end of a circuit that dials the
 * relay, and a member that only tests whether it can dial. */
enum hello_role { HELLO_MEMBER, HELLO_GUEST, HELLO_OFFER, HELLO_CIRCUIT, HELLO_TRIAL };
struct hello {
    enum hello_role role;
    enum lane lane;
    uint8_t id[32];          /* Ed25519; must convert to the session's static key */
    struct life_claim claim; /* all 0 of a guest */
    /* Sent only by the side that dials, and only when both sides support FEATURE_VERSION_CHECKS; else 0. */
    uint32_t protocol_newest, protocol_active;
    /* HELLO_CIRCUIT: the caller names the callee, and the callee names the circuit of its invitation; else 0. */
    uint32_t callee;
    uint64_t circuit;
};
#define CIRCUIT_READY 0x52 /* the only byte that a relay itself writes to a circuit: the callee has connected */
void hello_encode(const struct hello *m, struct buf *out);
int hello_decode(const uint8_t *bytes, size_t size, struct hello *out);

/* Frames, by their numbers: new ones come at the end, and none is used again. X(id, about) */
#define PEER_FRAMES(X)                                                                             \
    X(PING, "liveness and load")                                                                   \
    X(RAFT, "a batch of Raft messages")                                                            \
    X(ROUTES, "the replicas of groups")                                                            \
    X(REQUEST, "a request; see below")                                                             \
    X(REPLY, "the response to a request")                                                          \
    X(FAREWELL, "the last message to a removed member: its row")                                   \
    X(LED, "the groups that the sender leads")                                                     \
    X(LIFE, "to the dialler of a control session: the verdict on its incarnation")                 \
    X(RECORD, "the sender's newest durable record; precedes the votes and acknowledgements in it") \
    X(LACKS, "the groups whose replica on the sender is missing chunks")                           \
    X(ADDRESS, "a member's signed address, which peers forward")                                   \
    X(MET, "the address at which the sender reached the receiver")                                 \
    X(OUTDATED, "refuses a handshake that does not show support for the swarm's protocol version") \
    X(CIRCUIT, "from a relay: dial it, because another member waits there for a circuit")

enum peer_kind {
#define PEER_KIND_ENUM(id, about) PEER_##id,
    PEER_FRAMES(PEER_KIND_ENUM)
#undef PEER_KIND_ENUM
        PEER_KINDS
};

/* Liveness and load. */
struct peer_ping {
    uint64_t epoch;
    uint64_t incarnation;                 /* drawn at start: a restart is seen */
    uint64_t used;                        /* bytes */
    uint64_t wall_ms;                     /* what the sender's clock shows, at most PEER_WALL_MAX */
    uint32_t led;                         /* arcs led by the sender, */
    uint32_t healthy;                     /* of these at full strength, */
    uint32_t under;                       /* and of these lacking replicas */
    uint64_t damage_found, damage_mended; /* of all kinds, since its start */
    enum disk_state disk;                 /* the sender's */
    struct scrubbed scrub;
    uint32_t unheard[PEER_UNHEARD_MAX]; /* members that the sender does not hear; there may be more if it is full */
    uint32_t unheard_count;
    uint32_t pause_ms; /* the next one follows after that, or sooner */
    bool apart;        /* the sender need not hear the receiver (node/peers/distance.c) */
};

enum life_verdict {
    LIFE_NOTED,     /* nothing that was heard of it is missing, and its life is noted, durably */
    LIFE_BEHIND,    /* more was heard of it than it began with: it has forgotten promises */
    LIFE_ELSEWHERE, /* another life of it is heard at this moment */
    LIFE_BESIDE,    /* the same, and that one began on a copy: what runs where it was made need not give way to it */
    LIFE_VERDICTS
};
struct peer_life {
    enum life_verdict verdict;
    struct life life;       /* that was claimed */
    struct life_mark heard; /* the most that was heard of the node */
};

struct peer_record {
    uint64_t record;
};
/* Of one member's, the newest counts: that of its latest life, and of these the last one. */
struct peer_address {
    uint32_t node;
    uint64_t life, count;
    char addr[MEMBER_ADDR_SIZE];
    uint8_t signature[IDENTITY_SIGNATURE_SIZE]; /* see node/peers/addresses.c */
};
struct peer_met {
    char addr[MEMBER_ADDR_SIZE];
};
struct peer_outdated {
    uint32_t protocol_active;
};
struct peer_circuit {
    uint64_t id;
    enum lane lane;
};
struct peer_farewell {
    uint64_t epoch;
    struct member row;
};

/* Questions, by their numbers: new ones come at the end, and none is used again. X(id, asks, answers, about): both are
 * bodies, or `nothing`, or `bytes` of whatever is asked for. */
#define PEER_QUESTIONS(X)                                                                                              \
    X(JOIN, join_request, join_reply, "a new node requests admission")                                                 \
    X(MEMBERS, members_request, members_delta, "the newer rows of the member table")                                   \
    X(PROPOSE, group_request, propose_reply,                                                                           \
      "a command for a group; TIMEOUT: it may still commit; any other error: this attempt never will")                 \
    X(QUERY, group_request, bytes, "reads a group's state")                                                            \
    X(REPLICA_CREATE, replica_request, nothing, "creates a replica")                                                   \
    X(REPLICA_REMOVE, replica_request, nothing, "reports that a replica was removed")                                  \
    X(REPLICA_CHUNKS, replica_request, nothing,                                                                        \
      "checks that the replica has all chunks referenced up to index; BUSY: it does not")                              \
    X(SNAPSHOT, snapshot_piece, nothing, "a piece of a group's state; bulk lane")                                      \
    X(CHUNK_PUT, chunk_put, chunk_stored,                                                                              \
      "bulk lane; without bytes, checks whether the receiver has the chunk; NOT_FOUND: it does not")                   \
    X(CHUNK_GET, chunk_get, bytes, "the stored bytes; bulk lane")                                                      \
    X(REPLICA_ASK, replica_request, replica_answer, "the replica's view of its group")                                 \
    X(CENSUS, census_request, census, "the groups that the receiver leads, and those that include a given member")     \
    X(REPLICA_DEAD, replica_request, nothing,                                                                          \
      "the addressed replica does not exist; index: its tombstone; STALE: it is a voter that lost its state, so its "  \
      "id must be tombstoned; MOVED: the node has no replica of the group")                                            \
    X(REPLICA_DIGEST, replica_request, bytes,                                                                          \
      "the digest of the replica's state at that index; BUSY: not computed yet")                                       \
    X(REPLICA_DIFFERS, replica_request, nothing, "from the leader: the replica's state differs from the others")       \
    X(RELAY, relay, bytes, "forwards a request to a member that the sender cannot reach, and returns its response")    \
    X(TABLE_PROOF, proof_request, table_proof,                                                                         \
      "the signed member table and its signers' endorsements; also sent to and by nodes whose key is unknown")         \
    X(FACTS, nothing, bytes, "a list of facts about the receiver, as in STATUS_DETAILS_REPLY")                         \
    X(TELEMETRY, bytes, bytes, "the frame of a client's ACTIVITY or NODE_METRICS, and the frame of its response")      \
    X(CHUNK_SIZES, bytes, bytes, "digests (32), each with a size (4); the bytes (8) that the receiver holds for them") \
    X(POLICY_CHANGED, nothing, nothing, "the storage policy of some bucket has changed, so leaders should apply it")   \
    X(CHUNK_COPIES, bytes, nothing, "digests (32); bulk lane; NOT_FOUND: the receiver lacks a full copy of one")       \
    X(CODED_BUCKET, nothing, nothing, "some bucket is coded, so leaders should keep looking for chunks to convert")

enum peer_op {
#define PEER_OP_ENUM(id, asks, answers, about) OP_##id,
    PEER_QUESTIONS(PEER_OP_ENUM)
#undef PEER_OP_ENUM
        PEER_OPS
};

struct peer_request {
    uint64_t id;
    enum peer_op op;
    const uint8_t *body;
    size_t body_size;
};
/* status ERR_NOT_LEADER and ERR_MOVED carry a route (group_route) as body; other errors an empty body. */
struct peer_reply {
    uint64_t id;
    int status; /* 0 or of errors.h */
    const uint8_t *body;
    size_t body_size;
};

struct relay_request {
    uint32_t to;
    enum peer_op op;
    uint32_t timeout_ms;
    const uint8_t *body;
    size_t body_size;
};
struct group_request {
    uint32_t group;
    bool again; /* OP_PROPOSE: an earlier attempt may have been applied, so the answer may be that of the earlier one */
    const uint8_t *bytes;
    size_t size;
};
struct group_route {
    uint32_t group;
    struct route route;
};
struct propose_reply {
    struct raft_config config; /* in force where the command was applied */
    const uint8_t *result;
    size_t result_size;
};
struct replica_request {
    uint32_t group;
    uint64_t replica; /* id */
    uint64_t index;   /* of the configuration that says so; OP_REPLICA_CHUNKS: up to which index */
};
/* What one replica knows first hand. What others ask it for is too much to be believed of one node alone: that a
 * replica was removed, that a term is so high, that somebody votes. */
struct replica_answer {
    uint64_t replica; /* that answers */
    uint64_t term;
    struct raft_config config; /* committed */
};
struct snapshot_piece {
    uint32_t group;
    uint64_t from, to; /* replica ids */
    uint64_t term;     /* sender's current term */
    uint64_t index, index_term, stamp_ms, wall_ms;
    struct raft_config config;
    uint32_t number; /* 0, 1, ...; a gap is refused */
    bool last;
    const uint8_t *bytes; /* machine_export */
    size_t size;
};
struct chunk_put_request {
    uint32_t group;
    uint8_t version[16];
    struct digest digest;
    const uint8_t *bytes; /* stored bytes */
    size_t size;          /* 0: a claim that the receiver has them */
    uint8_t form;         /* enum chunk_form, of the bytes; only CHUNK_WHOLE before protocol 9 */
    /* A claim of CHUNK_SHARD is met by a full copy or by this shard; with the checksum 0, whatever its checksum. */
    uint8_t k, slot;
    uint64_t checksum;
};
struct chunk_stored {
    bool before; /* it was there already */
};
struct chunk_get_request {
    struct digest digest;
    bool doubt; /* the copy that was sent before did not match its digest: look at it; no bytes come back */
};
struct join_request {
    uint8_t ticket[TICKET_ID_SIZE];
    uint8_t proof[TICKET_PROOF_SIZE];
    struct member row; /* id, addr, capacity and settings; the rest is not sent: dh is the session's static key */
    uint32_t protocol_newest; /* that the guest supports; 0: PROTOCOL_BASE */
};
struct join_reply {
    uint32_t node;
    uint32_t bits, replicas;
    uint64_t epoch;
    const uint8_t *members; /* members_delta since 0: whom to call */
    size_t members_size;
    uint32_t protocol_active; /* 0: PROTOCOL_BASE */
};
struct members_delta {
    uint64_t epoch;
    uint32_t bits, replicas;
};

/* What one node knows about a member, for whoever decides about that member's state. */
#define CENSUS_LISTED_MAX 8
struct census {
    uint64_t epoch;      /* of the table that the answer was given by */
    bool heard;          /* the member is alive, as seen from here */
    uint32_t named;      /* groups led here whose configuration, committed or not yet, holds the member; */
    uint32_t stuck;      /* of these, the ones that can only wait for a node that is dead; */
    uint32_t stranded;   /* and the ones that lack a living majority without the member */
    uint32_t halting;    /* and the ones that would stand still without it until others have caught up */
    uint32_t unreadable; /* and the ones with too few shards without it (FEATURE_CODED_CHUNKS) */
    uint32_t listed;
    uint32_t groups[CENSUS_LISTED_MAX]; /* the first of the stranded */
    const uint8_t *led;                 /* a bit for each group led here: bit g % 8 of byte g / 8 */
    size_t led_size;
};

struct members_request {
    uint64_t since_epoch;
};
/* See node/swarm/endorsements.c. */
struct proof_request {
    uint64_t epoch; /* of the client's table */
    uint32_t after; /* requests the endorsements of the members with higher numbers */
};
#define PROOF_SIGNATURE_SIZE (8 + IDENTITY_SIGNATURE_SIZE) /* subject (4; 0: the table), signer (4), signature */
#define PROOF_SIGNATURES_MAX 1024
struct table_proof {
    uint64_t epoch;
    uint32_t through;     /* the last member whose endorsements are included */
    const uint8_t *table; /* members_delta since 0; empty unless it is newer than the client's */
    size_t table_size;
    const uint8_t *signatures; /* endorsements in rising order of their subjects, then the table's signatures */
    size_t signatures_size;
};
struct census_request {
    uint32_t node; /* about whom */
};

/* X(function, type): function_encode appends a body; function_decode: 0 or ERR_PROTOCOL, pointers lie in the input. */
#define PEER_BODIES(X)                         \
    X(hello, struct hello)                     \
    X(relay, struct relay_request)             \
    X(group_request, struct group_request)     \
    X(group_route, struct group_route)         \
    X(propose_reply, struct propose_reply)     \
    X(replica_request, struct replica_request) \
    X(replica_answer, struct replica_answer)   \
    X(snapshot_piece, struct snapshot_piece)   \
    X(chunk_put, struct chunk_put_request)     \
    X(chunk_stored, struct chunk_stored)       \
    X(chunk_get, struct chunk_get_request)     \
    X(join_request, struct join_request)       \
    X(join_reply, struct join_reply)           \
    X(members_request, struct members_request) \
    X(census_request, struct census_request)   \
    X(census, struct census)                   \
    X(proof_request, struct proof_request)     \
    X(table_proof, struct table_proof)         \
    X(node_versions, struct node_versions)     \
    X(member_row, struct member)
/* The same for whole frames: X(id, function, type), function_frame. */
#define PEER_SIMPLE_FRAMES(X)                        \
    X(PING, peer_ping, struct peer_ping)             \
    X(REQUEST, peer_request, struct peer_request)    \
    X(REPLY, peer_reply, struct peer_reply)          \
    X(FAREWELL, peer_farewell, struct peer_farewell) \
    X(LIFE, peer_life, struct peer_life)             \
    X(RECORD, peer_record, struct peer_record)       \
    X(ADDRESS, peer_address, struct peer_address)    \
    X(MET, peer_met, struct peer_met)                \
    X(OUTDATED, peer_outdated, struct peer_outdated) \
    X(CIRCUIT, peer_circuit, struct peer_circuit)

#define PEER_BODY_DECLARE(name, type)                   \
    extern const struct schema name##_schema;           \
    void name##_encode(const type *m, struct buf *out); \
    int name##_decode(const uint8_t *bytes, size_t size, type *out);
#define PEER_FRAME_DECLARE(id, name, type)             \
    extern const struct schema name##_schema;          \
    void name##_frame(const type *m, struct buf *out); \
    int name##_decode(const uint8_t *frame, size_t size, type *out);
PEER_BODIES(PEER_BODY_DECLARE)
PEER_SIMPLE_FRAMES(PEER_FRAME_DECLARE)
#undef PEER_BODY_DECLARE
#undef PEER_FRAME_DECLARE
extern const struct schema members_delta_schema;

int peer_kind_of(const uint8_t *frame, size_t size, enum peer_kind *ret_kind);
/* The last frame in `out` begins at `mark`, and is a request or a reply with an empty body. It becomes the beginning of
 * one with a body of this size, which the caller sends behind it. */
void peer_frame_announce(struct buf *out, size_t mark, size_t body_size);

/* Raft batch: begin, add each, end. At most PEER_RAFT_MAX and about FRAME_MAX/2 bytes: add returns false when the
 * batch is full (nothing was added: end this frame and begin another). A single message always fits. After an error
 * of `out` add returns true: the owner of the buffer sees the error. */
struct raft_batch {
    struct buf *out;
    size_t mark;     /* of the frame */
    size_t count_at; /* where the count goes in at the end */
    uint32_t count;
};
void peer_raft_begin(struct raft_batch *b, struct buf *out);
bool peer_raft_add(struct raft_batch *b, uint32_t group, const struct raft_message *m);
void peer_raft_end(struct raft_batch *b);
/* Reading: the entries of one message at a time are allocated, bounded by the frame's real size; a message and its
 * entries are valid until the next call or raft_batch_close (take references to keep entries). The frame must outlive
 * the reader. Messages before a malformed one are delivered: ERR_PROTOCOL (or ERR_NOMEM) comes in its turn. */
struct raft_batch_reader;
int raft_batch_open(const uint8_t *frame, size_t size, struct raft_batch_reader **ret_reader);
int raft_batch_next(struct raft_batch_reader *r, uint32_t *ret_group,
                    struct raft_message **ret_message); /* ERR_NOT_FOUND
                                                        at the end */
void raft_batch_close(struct raft_batch_reader *r);

void peer_routes_begin(struct raft_batch *b, struct buf *out);
bool peer_routes_add(struct raft_batch *b, const struct group_route *r);
void peer_routes_end(struct raft_batch *b);
int peer_routes_open(const uint8_t *frame, size_t size, struct rows_reader *out); /* of struct group_route */

/* Which of the groups first..last, of those that the receiver has a replica of, the sender leads, and in which term:
 * begin, add in rising order, end. At most PEER_LED_MAX: add returns false when the list is full (nothing was added:
 * end this one before that group, and begin another with it). */
struct led_batch {
    struct buf *out;
    size_t mark;     /* of the frame */
    size_t count_at; /* where the count goes in at the end */
    uint32_t count, next;
};
void peer_led_begin(struct led_batch *b, struct buf *out, uint32_t first);
bool peer_led_add(struct led_batch *b, uint32_t group, uint64_t term);
void peer_led_end(struct led_batch *b, uint32_t last);
struct led_reader {
    uint32_t first, last;
    uint32_t left, next;
    const uint8_t *bytes;
    size_t size, offset;
};
int peer_led_open(const uint8_t *frame, size_t size, struct led_reader *out);
int peer_led_next(struct led_reader *r, uint32_t *ret_group, uint64_t *ret_term); /* ERR_NOT_FOUND at the end */
/* In which of these groups the sender's replica lacks chunks, in the same form: peer_led_add, with the number 1 for the
 * term, and peer_led_end; peer_led_next. */
void peer_lacks_begin(struct led_batch *b, struct buf *out, uint32_t first);
int peer_lacks_open(const uint8_t *frame, size_t size, struct led_reader *out);

/* The rows of m that changed after `since`. When they do not fit one message, only those up to an older epoch, which is
 * then the delta's: the asker sees from its next ping or reply that more is to be had. */
void members_delta_encode(const struct members *m, uint32_t bits, uint32_t replicas, uint64_t since, struct buf *out);
int members_delta_open(const uint8_t *bytes, size_t size, struct members_delta *out,
                       struct rows_reader *ret_rows); /* of struct member */

#endif
