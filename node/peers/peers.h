/* Everybody this node talks to: sealed sessions in two lanes, requests with answers, liveness.
 *
 * A node sends to another on sessions it dialled itself and receives on sessions it accepted, so no two ends ever have
 * to agree which of two crossing connections survives, and a path that works in one direction only is seen as such.
 * After the handshake the other end is a member (its key is in the member table), a guest (may only send OP_JOIN, once:
 * what it asks becomes an entry of the root group's log), or it is cut off. A member that is gone is told so, which is
 * all it ever hears: otherwise one that was away when it was removed would knock for ever. */
#ifndef SHOAL_PEERS_H
#define SHOAL_PEERS_H

#include "crypto/identity.h"
#include "node/base/blob.h"
#include "node/base/metrics.h"
#include "node/base/log.h"
#include "node/base/timers.h"
#include "node/peers/clocks.h"
#include "node/port/clock.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "node/wire/peer.h"

#define PEERS_PING_MS 250
#define PEERS_REST_MS 10000     /* without anything else to say: from then on */
#define PEERS_REST_PING_MS 1000 /* there are fewer pings, and more patience */
#define PEERS_DEAD_MS 600       /* nothing heard for this long: not alive; */
#define PEERS_DEAD_MAX_MS 4000  /* and where it, or this node, has been late before, at most for this long */
#define PEERS_SETTLED_MS 2000   /* a session that stood for this long was no mistake */
#define PEERS_STALE_MS 5000     /* no ping for this long: dial anew */
#define PEERS_HANDSHAKE_MS 5000 /* to finish a handshake and say something */
#define PEERS_GUEST_MS 30000    /* to hear whether it may join: as long as the inviter tries */
#define PEERS_STRANGERS_MAX 64  /* connections of no member: half-open ones and guests */
#define PEERS_ADDRS 4           /* that are remembered of each member */
#define PEERS_UNUSED_MS 60000
#define PEERS_REDIAL_MIN_MS 100
#define PEERS_REDIAL_MAX_MS 2000
#define PEERS_CONTROL_UNSENT_MAX (16 * 1024 * 1024) /* beyond: the control session to that peer is given up */
#define PEERS_BULK_UNSENT_MAX (32 * 1024 * 1024)    /* beyond: bulk requests get ERR_BUSY */
#define PEERS_REQUESTS_MAX 65536                    /* of ours, unanswered */
/* Of others', unanswered by us; of one at most as many as there is room for beside them. Beyond: ERR_BUSY. */
#define PEERS_CALLS_MAX 16384
#define PEERS_DETOUR_MS 3000 /* for which a running peer cannot be dialled before another path is taken */
#define PEERS_CIRCUIT_SETUP_MS (2 * PEERS_HANDSHAKE_MS) /* for the callee to be invited and to dial the relay */
#define PEERS_CIRCUITS_MAX 2048                         /* that one node relays */
/* Bytes that a relay queues: what one direction of a circuit may always queue, its most, and the sum of all. */
#define PEERS_RELAY_BUFFER_MIN (4 * 1024)
#define PEERS_RELAY_BUFFER_MAX (256 * 1024)
#define PEERS_RELAY_BYTES_MAX (32 * 1024 * 1024)

struct peers;

/* A request of somebody else waiting for our answer. Must be answered exactly once by peers_reply, at any time; the
 * answer is dropped when the peer is gone by then. */
struct peers_call {
    uint32_t from; /* member; 0: a guest */
    enum lane lane;
    uint8_t guest_id[32];  /* guests: their Ed25519 key, proven by the handshake */
    uint8_t handshake[32]; /* guests: the hash of their session's handshake */
    struct peers *peers;
    void *opaque[4];
};

struct peers_events {
    void (*ping)(void *ctx, uint32_t from, const struct peer_ping *ping);
    void (*raft)(void *ctx, uint32_t from, const uint8_t *frame, size_t size);
    void (*routes)(void *ctx, uint32_t from, const uint8_t *frame, size_t size);
    void (*led)(void *ctx, uint32_t from, const uint8_t *frame, size_t size);
    void (*lacks)(void *ctx, uint32_t from, const uint8_t *frame, size_t size);
    /* body is valid during the call only */
    void (*request)(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size);
    void (*opened)(void *ctx, uint32_t node); /* our control session to it stands */
    void (*lost)(void *ctx, uint32_t node);   /* our control session to it broke: messages may be lost */
    /* It is heard, from this moment without a break; */
    void (*alive)(void *ctx, uint32_t node);
    /* and is not any more: silent since heard_ms (peers_stayed), its session broke, or it has started anew. Of one that
     * was silent first, the others are told besides. */
    void (*suspected)(void *ctx, uint32_t node, uint64_t heard_ms);
    /* A member has noted our life, and misses nothing in it, */
    void (*noted)(void *ctx, uint32_t node);
    /* or it knows better: all that we promised is in doubt from here on. */
    void (*doubted)(void *ctx, uint32_t node, const struct peer_life *why);
    /* A peer begins this life: make it durable, then say so by peers_note_durable. */
    void (*reborn)(void *ctx, uint32_t node, const struct life *life);
    /* Its whereabouts are changing: take them with peers_take_whereabouts, but not from within this call. */
    void (*located)(void *ctx, uint32_t node);
    /* A member says that we are gone: our row as the swarm has it. */
    void (*farewell)(void *ctx, uint32_t from, uint64_t epoch, const struct member *row);
    /* A new connection has sent a knock and a first handshake message that are not a member's. Returns true after it
     * has given the connection another owner. May be NULL. */
    bool (*other_knock)(void *ctx, struct net_conn *c, const uint8_t *first);
    /* Writes the response to a member's OP_TABLE_PROOF, or returns an error. */
    int (*prove_table)(void *ctx, const uint8_t *body, size_t size, struct buf *out);
    /* An unknown node has sent a newer member table. Nothing in the proof is verified yet. */
    void (*table_proof)(void *ctx, const struct table_proof *proof);
    /* The ping to send now, but for the clock; false: none, this node is not fit to be taken for alive. */
    bool (*make_ping)(void *ctx, struct peer_ping *out);
    void *ctx;
};

struct peers_params {
    struct net *net;
    struct clock *clock;
    struct random *random;
    struct timers *timers;
    struct metrics *metrics;
    struct log *log;
    const struct identity *identity;
    bool aesgcm;              /* this node's processor has what it needs; each session uses it if the peer's has, too */
    uint32_t strangers_max;   /* 0: PEERS_STRANGERS_MAX, and no more than that */
    uint32_t unused_ms;       /* after which a connection that nobody needs is closed; 0: PEERS_UNUSED_MS */
    uint32_t detour_ms;       /* 0: PEERS_DETOUR_MS */
    uint32_t protocol_newest; /* 0: PROTOCOL_NEWEST */
    struct peers_events events;
};

int peers_new(const struct peers_params *params, struct peers **ret_peers);
void peers_free(struct peers *p);    /* closes nothing: for the end of a node whose net is gone or going */
void peers_stop(struct peers *p);    /* what still comes is not heard any more */
void peers_measure(struct peers *p); /* the gauges of the metrics that are the peers' */
/* A connection that the PEER listener accepted; one for which there is no room stays without an owner. */
void peers_accepted(struct peers *p, struct net_conn *c);

/* Who we are: known once the swarm is created or joined. Strangers are refused before that. */
void peers_set_swarm(struct peers *p, const uint8_t swarm[32], uint32_t self);
/* The swarm's active protocol version, as far as this node knows. It starts at PROTOCOL_BASE and only rises. */
void peers_set_protocol(struct peers *p, uint32_t active);
bool peers_has_feature(const struct peers *p, enum feature feature);
/* The table changed: dials newcomers, cuts off whoever is GONE. m stays the caller's and must outlive p. */
void peers_set_members(struct peers *p, const struct members *m);

/* ---- addresses (see addresses.c) ---- */

/* Where a member may be reached. */
struct whereabouts {
    struct peer_address told;                  /* the newest that it signed; life 0: none */
    char addrs[PEERS_ADDRS][MEMBER_ADDR_SIZE]; /* the likeliest first; "": no more */
};
/* The address becomes the likeliest, and the last one of too many is forgotten. False: it was the likeliest. */
bool whereabouts_lead(struct whereabouts *w, const char *addr);
/* Where this node is; after peers_set_swarm, and again whenever that changes. */
void peers_set_addr(struct peers *p, const char *addr);
/* As found on the disk, before peers_set_members; */
void peers_set_whereabouts(struct peers *p, uint32_t node, const struct whereabouts *w);
/* and what is to go there: each that has changed since this was asked last. False: no more. */
bool peers_take_whereabouts(struct peers *p, uint32_t *ret_node, struct whereabouts *ret_whereabouts);

/* Whoever it is may be there: tried for each member while no majority is heard. Or a domain that names such addresses,
 * which is asked then. The last PEERS_ADDRS are kept, on the disk as well: as the whereabouts of this node, which needs
 * none. */
void peers_add_seed(struct peers *p, const char *addr);
/* How a session is connected; see path.c. */
enum peers_path { PATH_DIRECT, PATH_CALLBACK, PATH_RELAYED };
/* How this node does with another: what is known, what was tried, and what came of it. */
struct peers_way {
    const struct whereabouts *is;
    const char *tried; /* dialled last; "": nowhere yet */
    bool dialling, open;
    enum peers_path path; /* of the control session that is dialling or open */
    uint32_t relay;       /* PATH_RELAYED: the member in between */
    bool apart;           /* neither needs the other */
    bool heard;
    uint64_t silent_ms; /* heard so long ago; UINT64_MAX: never */
};
bool peers_way_to(const struct peers *p, uint32_t node, struct peers_way *out); /* false: not known */
/* Whether somebody could reach this node there, and met its key. True where there is nobody to do so. */
bool peers_reached(const struct peers *p);
/* Whether whoever asks to be a member can be reached: his key answers at his address. `done` is called once, later,
 * with 0 or ERR_NOT_THERE, within seconds; until then *probe stays. */
struct peers_probe {
    struct peers *peers;
    struct timer timer;
    uint64_t until_ms;
    uint8_t dh[32];
    char addr[MEMBER_ADDR_SIZE];
    bool met;
    void (*done)(struct peers_probe *probe, int status);
};
void peers_probe(struct peers *p, struct peers_probe *probe, const struct member *row,
                 void (*done)(struct peers_probe *probe, int status));

/* ---- unknown members (see proofs.c) ---- */

/* Dials one address at which a member may be that the table does not list, and requests a proof of its table. */
void peers_seek_proof(struct peers *p);
/* Nodes that the table does not list have kept claiming to be members, for longer than a join takes. */
bool peers_unlisted(const struct peers *p);
bool peers_majority(const struct peers *p); /* of the members is reachable, including this node */

/* ---- lives (see lives.c) ---- */

/* What this node says of itself when sessions open. Before peers_set_swarm; later again when it begins another life:
 * nobody has noted that one, and all sessions begin anew. */
void peers_set_claim(struct peers *p, const struct life_claim *claim);
/* The newest durable record of the journal that promises something. It is told to a peer before anything that is told
 * to it after this call. */
void peers_set_record(struct peers *p, uint64_t record);
/* Has confirmed this node's life. The own node has. */
bool peers_noted(const struct peers *p, uint32_t node);
/* It claims less than was heard of it, or says itself that it has forgotten promises. */
bool peers_behind(const struct peers *p, uint32_t node);
/* The most that was heard of a node: as it was found on the disk, */
void peers_set_heard(struct peers *p, uint32_t node, const struct life_mark *mark);
/* and what is to go there: each that has changed since this was asked last. False: no more. */
bool peers_take_heard(struct peers *p, uint32_t *ret_node, struct life_mark *ret_mark);
void peers_note_durable(struct peers *p, uint32_t node, const struct life *life);

/* Appends to the control stream of a peer; everything leaves together at the end of the loop turn. NULL when there is
 * no open session: the message is lost. Nothing is lost in any other way, so when too much is unsent, the session
 * goes. Write whole frames only. */
struct buf *peers_control(struct peers *p, uint32_t node);
/* Whom this node has to hear at any time (distance.c): each of them after peers_need_none. Before that, everybody. */
void peers_need_none(struct peers *p);
void peers_need(struct peers *p, uint32_t node);
/* For whoever had to drop a message: the control session to the peer breaks, so that both sides know. */
void peers_break(struct peers *p, uint32_t node);

/* The answer: status of the peer, or ERR_UNREACHABLE, ERR_TIMEOUT, ERR_BUSY, ERR_CLOSED (never sent or lost on the
 * way). body is valid during the call only. Exactly once, never from inside peers_request. Not called after
 * peers_free. */
typedef void peers_reply_cb(void *ctx, int status, const uint8_t *body, size_t size);
/* A request to ourselves is delivered as any other, without touching the net. body is copied. A request to a peer
 * whose session is being dialled waits for it within its timeout. On the bulk lane the timeout begins anew whenever
 * a request to the same peer succeeds that was made earlier, or within a second. */
uint64_t peers_request(struct peers *p, uint32_t node, enum lane lane, enum peer_op op, const struct buf *body,
                       uint64_t timeout_ms, peers_reply_cb *cb, void *ctx);
/* The request with this id, which was not answered yet, never will be: cb is not called. Whether the peer has acted on
 * it is not known. */
void peers_cancel(struct peers *p, uint64_t id);
void peers_reply(struct peers_call *call, int status, const void *body, size_t size);
/* From within the `request` event, at most once: keeps `size` > 0 bytes of the body, without a copy where that is
 * possible. The body is not valid after the blob is released. NULL if there is no memory. */
struct blob *peers_keep(struct peers_call *call, const uint8_t *bytes, size_t size);

/* Heard, and hears us. The own node always is. */
bool peers_alive(const struct peers *p, uint32_t node);
/* It can be asked, if need be through another member: what a leader of a group is asked, and chunks. */
bool peers_reaches(const struct peers *p, uint32_t node);
/* What is committed stays true, whoever says it: a member that is refused because it has forgotten promises can be
 * asked for it, too. */
bool peers_can_tell(const struct peers *p, uint32_t node);
/* Not heard: from the event `suspected` to `alive`, and at first. Whether it can be told anything does not matter here.
 */
bool peers_suspected(const struct peers *p, uint32_t node);
bool peers_heard(const struct peers *p, uint32_t node, uint64_t ms); /* a moment ago, if not now: so long at most */
/* It was silent before it was last heard again, and nothing else: its sessions stood, and it had not started anew. */
bool peers_stayed(const struct peers *p, uint32_t node);
/* How much longer than PEERS_DEAD_MS some peer may be silent at present, because it or this node has been late. */
uint32_t peers_late_ms(const struct peers *p);
/* How many members that are heard, and have forgotten nothing, have a newer member table than that. */
uint32_t peers_ahead(const struct peers *p, uint64_t epoch, uint64_t ms);
const struct peer_ping *peers_last_ping(const struct peers *p, uint32_t node); /* NULL: never heard or not alive */

/* What time it is, by the clocks of all that are heard. */
const struct clocks *peers_clocks(struct peers *p);
/* Since 1970; and whether a majority's clocks say so. */
uint64_t peers_wall_ms(struct peers *p, bool *ret_sure);
/* Whether the clock of a node, which may be this one, is one that nothing should go by. */
bool peers_clock_off(struct peers *p, uint32_t node);
/* How far the clock of a node is ahead of the time; false when it is not known. */
bool peers_clock_ahead(struct peers *p, uint32_t node, int64_t *ret_ms);

/* Joining: dials `addr` as a guest, checks that the other end holds the key `inviter`, sends OP_JOIN; the answer as
 * for peers_request. One at a time. hash for the proof is given by `prove`. */
typedef void peers_prove_cb(void *ctx, const uint8_t handshake[32], struct join_request *out);
void peers_join(struct peers *p, const uint8_t swarm[32], const char *addr, const uint8_t inviter[32],
                peers_prove_cb *prove, uint64_t timeout_ms, peers_reply_cb *cb, void *ctx);

#endif
