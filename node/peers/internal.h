/* Shared by the files of this folder only. */
#ifndef SHOAL_PEERS_INTERNAL_H
#define SHOAL_PEERS_INTERNAL_H

#include <stddef.h>

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/knock.h"
#include "crypto/session.h"
#include "crypto/whisper.h"
#include "node/peers/peers.h"

#define LINK_MAGIC 0x50454552u /* "PEER" */
#define LINK_OUT_MAX (64 * 1024 * 1024)
#define LINK_OUT_KEEP 4096        /* bytes of it that a quiet link holds on to */
#define PEERS_UNLISTED_MS 10000   /* in which a newcomer is known to all */
#define REPLY_ON_CONTROL_MAX 4096 /* bytes of a bulk answer that may take the control lane */

/* LINK_GONE: a member that is gone, LINK_REFUSED: one whose life is not the one that counts. They are told so.
 * LINK_OFFERED: dialled for the other end to call back on it (callback.c).
 * LINK_CIRCUIT: between a relay and one end of a circuit. LINK_TRIAL: dialled to find a direct path (path.c). */
/* Accepted: a STRANGER has not knocked yet (crypto/knock.h); whoever has is KNOCKED until its key is known. */
enum link_role {
    LINK_STRANGER,
    LINK_KNOCKED,
    LINK_MEMBER,
    LINK_GUEST,
    LINK_JOINING,
    LINK_GONE,
    LINK_REFUSED,
    LINK_PROBING,
    LINK_PROOF, /* requests a proof of the member table from an unknown node (proofs.c) */
    LINK_OFFERED,
    LINK_CIRCUIT,
    LINK_TRIAL
};

/* One connection.
 *
 *   dialled:  CONNECTING ──connected──▶ HANDSHAKE ──keys match──▶ OPEN ──▶ CLOSING
 *   accepted:                           HANDSHAKE ──known key───▶ OPEN ──▶ CLOSING        (any failure: CLOSING)
 *   offered:  as dialled, but instead of OPEN it is in HANDSHAKE again, with its ends exchanged: now as accepted here,
 *             and as dialled there
 *   circuit:  HANDSHAKE ──▶ RAW, where the link has no session. The relay's links stay there; the caller's goes on to
 *             the HANDSHAKE with the callee */
enum link_state { LINK_CONNECTING, LINK_HANDSHAKE, LINK_OPEN, LINK_RAW, LINK_CLOSING };

struct link {
    uint32_t magic;
    struct peers *peers;
    struct net_conn *conn;
    const struct link_events *events;
    void *ctx;          /* of whoever hears them, if that is no member's */
    uint8_t called[32]; /* dialled: whose key must answer */
    uint64_t serial;    /* never reused: how a guest's call finds its way back */
    bool dialled;
    bool turns; /* its ends are about to be exchanged */
    enum peers_path path;
    uint32_t relay;     /* PATH_RELAYED: the member in between */
    uint64_t circuit;   /* the callee's end of a circuit: the relay's id for it */
    bool asked;         /* a guest: its one question came */
    bool opened;        /* was OPEN once */
    uint64_t opened_ms; /* when */
    uint64_t sent_ms;   /* something, last */
    enum link_state state;
    enum link_role role;
    enum lane lane;
    uint32_t node; /* dialled: whom; accepted: who it turned out to be */
    uint8_t guest_id[32];
    uint64_t record_told;                           /* control, dialled */
    uint8_t *knock;                                 /* dialled: where it goes, while the first message is written */
    uint8_t first[KNOCK_SIZE + SESSION_FIRST_SIZE]; /* of a stranger, as far as it came */
    size_t first_size;
    struct session *session; /* accepted: NULL before it has knocked */
    struct frame_reader frames;
    struct buf out; /* whole frames of this turn */
    bool out_queued;
    struct timer timer; /* the handshake must be over by then; of a guest: everything */
    TAILQ_ENTRY(link) link;
    TAILQ_ENTRY(link) out_link;
};
TAILQ_HEAD(link_list, link);

/* What a link tells whoever it is for. An error of the first two closes it. */
struct link_events {
    /* The other end has proven that it holds the key (X25519), and said who it is. Calls link_open_as, or fails. */
    int (*opened)(struct link *l, const struct hello *hello, const uint8_t *key);
    int (*frame)(struct link *l, enum peer_kind kind, const uint8_t *frame, size_t size); /* NULL: it never opens */
    void (*closed)(struct link *l, int status);                                           /* it is freed next */
    /* In LINK_RAW: bytes have arrived (an error closes the link); all queued bytes have left (may be NULL). */
    int (*raw)(struct link *l, const uint8_t *bytes, size_t size);
    void (*drained)(struct link *l);
};

/* One of our requests.
 *
 *   LOOP ──▶ WAITING ──answer──▶ DONE        LOOP: to ourselves, delivered in the next turn
 *   QUEUED ──session open──▶ WAITING         QUEUED: the session is being dialled */
enum request_state { REQUEST_LOOP, REQUEST_QUEUED, REQUEST_WAITING, REQUEST_DONE };

struct request {
    uint64_t id;
    struct peers *peers;
    enum request_state state;
    uint32_t node;
    struct peer *peer; /* on whose list it is; NULL: on none (to ourselves, or to nobody known) */
    enum lane lane;
    enum peer_op op;
    uint64_t began_ms, timeout_ms;
    struct timer timer;
    struct buf body; /* LOOP, QUEUED: the question; DONE: the answer */
    int status;
    peers_reply_cb *cb;
    void *ctx;
    UT_hash_handle hh;
    TAILQ_ENTRY(request) link; /* of its peer, in order */
};
TAILQ_HEAD(request_list, request);

struct peer {
    struct peers *peers;
    uint32_t node;
    char addr[MEMBER_ADDR_SIZE]; /* as the member table has it */
    struct located *at;
    unsigned tries; /* dials since it was met or is believed to be elsewhere, */
    size_t strays;  /* and how many others' addresses were looked at for it */
    uint8_t dh[32];
    bool gone;
    bool mistaken;           /* somebody else answered at its address: rare, and only then others are searched for it */
    struct link *out[LANES]; /* dialled by us */
    struct link *in[LANES];  /* accepted from it */
    struct redial {
        struct timer timer;
        uint32_t backoff_ms;
        char addr[MEMBER_ADDR_SIZE]; /* dialled last */
        struct peer *peer;
        enum lane lane;
    } redial[LANES];
    struct offer {
        struct link *link; /* under way; NULL: none */
        uint64_t next_ms;
        uint32_t pause_ms;
        uint64_t beside_ms; /* when the next one is made beside a session that there is */
        bool beside, again; /* the last one was so; and the first of a pair */
    } offers[LANES];
    uint64_t uncalled_since_ms; /* this node has reached it since then, and it has not reached this node; 0: not so */
    struct peer_path {
        bool direct_works;         /* the last attempt to dial it succeeded */
        uint64_t failing_since_ms; /* it has been running without a direct session since then; 0: not so */
        uint32_t relay_failures;   /* circuits to it that have failed in a row */
        uint32_t bulk_failures;    /* direct dials of the bulk lane that have found no route in a row */
        uint32_t logged_relay;
        struct link *probe; /* in progress; NULL: none */
        char probe_addr[MEMBER_ADDR_SIZE];
        uint64_t probed_ms;
        uint32_t probe_pause_ms;
    } path;
    uint32_t circuit_count;    /* that this node relays at its request */
    uint32_t relay_loans;      /* buffers from the relay's pool that hold bytes for it */
    struct peer_address other; /* place that it has signed, and not in the life that is heard; life 0: none is known */
    uint64_t needs;            /* the last time that this node was told whom it needs, it was among them: p->needs */
    uint64_t used_ms;          /* something else than pings was said, last */
    bool apart;                /* it was told so in the last ping; */
    bool distant;              /* and said so itself: there is no connection, and it counts as heard */
    uint64_t met_ms;           /* when that ended, last */
    struct peer_ping knows;    /* distant: what it was told last, */
    int64_t knows_clock_ms;    /* and by which clock, as in struct clocks */
    bool alive;                /* it was heard without a break since it last became so */
    bool stayed;               /* it lapsed by being silent, and by nothing else */
    uint64_t heard_ms;         /* last ping or batch of raft messages; 0: never */
    uint64_t deaf_ms;          /* since then it has said that it does not hear this node; 0: it does */
    uint32_t late_ms;          /* the latest of its last pings was so much too late, by its own clock */
    struct timer silence;
    struct peer_ping ping;
    int64_t clock_ms;     /* as in struct clocks, when it was heard last */
    bool noted;           /* it has confirmed this node's life */
    bool wants_versions;  /* it has refused a handshake without version fields */
    uint64_t outdated_ms; /* when a refusal for a version is next logged; 0: there has been none */
    struct request_list requests;
    uint32_t call_count; /* its questions that wait for our answer, */
    size_t relayed;      /* and bytes of those that were passed on */
    UT_hash_handle hh;
};

/* The most that was heard of a node, whether it is a member any more or not. */
struct heard {
    uint32_t node;
    struct life_mark mark;
    bool noted;  /* the life is durable here */
    bool copy;   /* and it began on a copy, as was heard since this node's start */
    bool behind; /* what it claimed last was less than that, or it says itself that it forgot some */
    bool dirty;  /* what is durable here is less */
    UT_hash_handle hh;
};

/* Where a node is, as far as that is known. */
struct located {
    uint64_t second_ms; /* began when it told of an address of its own, */
    uint32_t told;      /* and so often since */
    uint32_t node;
    struct whereabouts is;
    bool dirty;         /* what is durable here is less */
    bool news;          /* others are to hear it, */
    uint64_t passed_ms; /* as they did then */
    UT_hash_handle hh;
};

/* Somebody's request, until it is answered. */
struct sent_call {
    struct peers_call pub;
    struct peer *peer;           /* whose; NULL: ours, or a guest's */
    uint64_t id;                 /* theirs */
    uint64_t serial;             /* guests: of their link */
    size_t relayed;              /* bytes of a question that was passed on */
    struct frame_reader *frames; /* that delivered it; valid during the `request` event. NULL: ours */
    TAILQ_ENTRY(sent_call) link;
};

struct joining {
    bool active;
    uint8_t swarm[SWARM_ID_SIZE];
    uint8_t inviter_dh[32];
    struct link *link;
    uint64_t id;
    struct timer timer;
    int status; /* to be reported when the timer fires */
    peers_prove_cb *prove;
    peers_reply_cb *cb;
    void *ctx;
};

#define PEERS_NAMED 64 /* addresses that domains named last */

struct peers {
    bool stopped;
    struct peers_params params;
    bool known; /* swarm and self are set */
    uint8_t swarm[SWARM_ID_SIZE];
    uint32_t self;
    uint32_t protocol_active;
    struct life_claim claim;
    uint64_t record;     /* newest durable one of this node */
    struct heard *heard; /* by node */
    struct located *located;
    bool located_dirty;
    uint8_t around_key[WHISPER_KEY_SIZE];
    uint64_t around_ms;                        /* when it looked for the others on the local network, last */
    uint64_t asked_ms;                         /* and when it asked the domains among its seeds; */
    char named[PEERS_NAMED][MEMBER_ADDR_SIZE]; /* what these said, */
    uint32_t named_next;                       /* and where the next of it goes */
    uint32_t around_heard;                     /* datagrams since that second began: */
    uint64_t around_second_ms;
    struct peer_address own;          /* addr "": not known; life: when it was signed last */
    bool reached;                     /* a member that has an address has met this node at its own */
    char concealed[MEMBER_ADDR_SIZE]; /* the local address while this node announces none instead; else "" */
    bool reached_from_nat;            /* a member behind NAT has, perhaps from the same local network */
    const struct members *members;
    struct peer *peers; /* by node */
    struct link_list links;
    const struct link_events *session_events; /* of those to and from members, and of strangers */
    struct link_list dirty;                   /* have something to send */
    uint32_t strangers;                       /* accepted links that have not knocked, */
    uint32_t knocked;                         /* and those that have, and are no member's */
    uint8_t knock_key[KNOCK_KEY_SIZE];        /* whoever wants to talk to us must make use of it */
    uint64_t next_serial;
    struct request *requests; /* by id */
    uint64_t next_request;
    TAILQ_HEAD(, sent_call) calls;
    uint32_t call_count;
    size_t relayed;           /* bytes of questions that were passed on and not answered yet */
    struct circuit *circuits; /* that this node relays, by id */
    uint32_t relay_loans;     /* buffers taken from the relay's pool */
    struct timer flush, pinging;
    uint64_t needs;        /* how often this node was told whom it needs */
    uint64_t used_ms;      /* something else than pings was said to anybody, or has happened, last */
    uint32_t pause_ms;     /* between pings, at present */
    struct peer_ping said; /* to all, last */
    uint32_t news_left;    /* distant members that may yet be called to be told something, with this ping */
    uint64_t unfit_ms;     /* when this node did not send its ping, last */
    uint64_t pinged_ms;    /* when pings were sent last */
    uint32_t late_ms;      /* the latest of them was so much too late, */
    uint32_t extra_ms;     /* and that follows: see peers_late_ms */
    struct joining joining;
    struct {
        uint64_t epoch, since_ms, last_ms;
    } unlisted; /* calls with a key that this member table does not hold */
    struct {
        uint64_t accept_ms; /* the earliest time of the next request to an unknown dialler */
        size_t turn;        /* among the addresses to dial */
    } proofs;
    struct clocks clocks;
    uint64_t clocks_ms;  /* when they were looked at */
    int64_t *clock_list; /* space for that, of clock_room */
    uint32_t clock_room;
    enum clock_word { CLOCK_FINE, CLOCK_WRONG, CLOCKS_DIFFER } clock_word; /* what was logged last */
    uint64_t clock_fine_ms;                                                /* when that was last so */
};

/* Each file calls only those above it here. */

/* peer.c */
struct peer *peer_find(const struct peers *p, uint32_t node);
uint64_t peer_patience_ms(const struct peer *peer); /* how long it may be silent; */
uint32_t peer_extra_ms(const struct peer *peer);    /* how much longer because it, or this node, was late */
void peer_note_pause(uint32_t *late_ms, uint64_t pause_ms, uint32_t usual_ms); /* between two pings */
void peers_stir(struct peers *p);                                              /* something goes on: no rest */
void peer_used(struct peer *peer);                                             /* with this one */
/* Whether a member that holds `own` of a shared limit, of which `all` is in use, may take `more`. */
bool peer_has_share(size_t own, size_t all, size_t more, size_t most);
void peer_heard(struct peer *peer);
void peer_pinged(struct peer *peer, const struct peer_ping *ping);
void peer_suspected(struct peer *peer);
void peer_silence_fire(struct timer *t);

/* reach.c */
void reach_note(const struct peers *p, struct peer_ping *out); /* whom this node does not hear */
bool reach_deaf(const struct peer *peer);                      /* it is heard, and does not hear us */
bool reach_missed(const struct peers *p, uint32_t node);       /* somebody who is heard does not hear it */
bool reach_misses(const struct peer *peer, uint32_t node);     /* its last ping lists the node as unreachable */
bool reach_may_pass(enum peer_op op);
uint32_t reach_through(const struct peers *p, uint32_t node); /* whom to ask instead; 0: nobody */

/* watch.c: what the clocks of the others mean for this one */
bool watch_ping(struct peers *p, struct peer_ping *out); /* the ping to send now */
int64_t watch_own_ms(const struct peers *p);             /* the own clock, as in struct clocks */
void watch_tick(struct peers *p);

/* versions.c */
void versions_fill_hello(const struct link *l, struct hello *hello);
/* Checks the handshake of a member that dialled. False: one of the two programs does not support the active version. */
bool versions_accept(struct peer *peer, const struct hello *hello);
void versions_refused(struct peer *peer, uint32_t active); /* the peer has refused our handshake */

/* link.c */
int link_dial(struct peers *p, const char *addr, const struct link_events *events, struct link **ret_link);
void link_knock_key(const uint8_t swarm[SWARM_ID_SIZE], const uint8_t dh[32], uint8_t ret_key[KNOCK_KEY_SIZE]);
void link_open_as(struct link *l, enum link_role role, size_t frame_limit);
void link_close(struct link *l, const char *why); /* why: a line for the log, or NULL */
void link_queue(struct link *l);                  /* l->out is not empty: it leaves once l is open */
/* A large body is sealed from where it lies, without a copy into l->out. Its frame is written there with an empty body,
 * at `mark`, and link_send_body sends both at once. */
bool link_seals_apart(const struct link *l, size_t body_size);
void link_send_body(struct link *l, size_t mark, const uint8_t *body, size_t size);
/* From `opened`, instead of link_open_as: whoever dialled is called now, on the same connection. */
void link_turn(struct link *l, const struct link_events *events);
/* From `opened`, instead of link_open_as: the session ends, and `events` get the connection's bytes as they are. The
 * link closes after PEERS_CIRCUIT_SETUP_MS unless its timer is stopped. */
void link_go_raw(struct link *l, const struct link_events *events);
/* Starts the handshake of a member's session with l->called on a dialled link in LINK_RAW. */
int link_dial_again(struct link *l, const struct link_events *events);
void link_flush_fire(struct timer *t);
void link_free(struct link *l);

/* lives.c */
/* A member is at the other end of an accepted session, and claims this life. True: it counts, and whatever was open of
 * an older one is closed. False: it is to be refused, and told why. */
bool lives_accept(struct peer *peer, const struct life_claim *claim, struct peer_life *ret_why);
/* If another life of it is heard, that one counts. */
bool lives_may_be_twin(struct peer *peer, const struct life_claim *claim);
void lives_opened(struct peer *peer); /* a control session of it, which counts */
int life_frame(struct link *l, const uint8_t *frame, size_t size);
int record_frame(struct link *l, const uint8_t *frame, size_t size);
uint64_t lives_counted(const struct peer *peer); /* the number of the one that counts */
void lives_release(struct peers *p);

/* whereabouts.c. PEERS_ADDRS: it is not there. */
unsigned whereabouts_find(const struct whereabouts *w, const char *addr);

/* addresses.c */
struct located *located_of(struct peers *p, uint32_t node);
void address_listed(struct peer *peer, const char *addr);          /* the member table has it there */
bool address_choose(struct peer *peer, enum lane lane);            /* into redial[lane].addr; false: nowhere */
void address_met(struct peer *peer);                               /* where the control lane was dialled last */
bool address_guess(struct peer *peer, char out[MEMBER_ADDR_SIZE]); /* the next one to probe; false: none now */
void address_found(struct peer *peer, const char *addr);           /* a probe has met it there */
void address_conceal(struct peers *p, bool conceal); /* announces none instead of the local address, or ends that */
bool address_behind_nat(const struct peer *peer);    /* by the member table, or by its own announcement */
bool address_none(const struct peers *p);            /* this node announces that it cannot be dialled */
bool address_unlisted(const struct peers *p);        /* the member table has no address for this node */
void address_say(struct link *l);                    /* ours, on a control session that we dialled */
void addresses_say(struct peer *to);                 /* the others', as far as it may not know them */
/* What somebody says of a member; l: who, as far as that is known. */
int address_heard(struct peers *p, const struct link *l, const uint8_t *frame, size_t size);
const char *address_domain(struct peers *p, size_t *at); /* the next among the seeds, from *at on; NULL: no more */
void address_named(struct peers *p, const char *addr);   /* by one of them */
bool address_majority(const struct peers *p);            /* is heard */
bool address_own(struct peers *p, struct buf *out); /* the frame that says where this node is; false: nobody knows */
int met_frame(struct link *l, const uint8_t *frame, size_t size);
const struct peer_address *address_news(struct peers *p); /* the next to be passed on; NULL: none */
void addresses_release(struct peers *p);

/* around.c */
void around_begin(struct peers *p);
void around_look(struct peers *p); /* with every ping */

/* callback.c */
void callback_offer(struct peer *peer); /* connections, for lanes on which it does not speak to us */
int callback_take(struct link *l, struct peer *peer, enum lane lane);

/* circuit.c */
/* Dials the relay; the caller sets the link's node. The link continues as a dialled session to that node. */
int circuit_dial(struct peer *relay, enum lane lane, struct link **ret_link);
int circuit_frame(struct link *l, const uint8_t *frame, size_t size); /* a relay's invitation */

/* relay.c */
int relay_accept(struct link *l, struct peer *peer, const struct hello *hello); /* HELLO_CIRCUIT, from `opened` */
void relay_tick(struct peers *p);                                               /* with every ping */
void relay_session_opened(const struct peer *peer);                             /* sends the waiting invitations */
void relay_measure(const struct peers *p);
void relay_release(struct peers *p);

/* path.c */
/* Starts a session on the best path; the caller sets the link's node. ERR_UNREACHABLE: there is none to dial now. */
int path_dial(struct peer *peer, enum lane lane, struct link **ret_link);
void path_opened(struct peer *peer, const struct link *l); /* of the control session that this node dialled */
void path_closed(struct peer *peer, const struct link *l);
void path_bulk_closed(struct peer *peer, const struct link *l, int status);
void path_tick(struct peer *peer); /* with every ping */

/* dial.c */
void dial(struct peer *peer, enum lane lane);
void dial_later(struct peer *peer, enum lane lane);
void redial_fire(struct timer *t);
void dial_rest(struct peer *peer); /* a lane that nobody has used for a minute is closed until somebody does */

/* distance.c */
bool distance_fair(struct peers *p); /* this node hears enough to rely on what others say; before each round of pings */
/* With every ping; own: the one to send now. Whoever is distant afterwards gets none. */
void distance_look(struct peer *peer, bool fair, const struct peer_ping *own);
void distance_hung_up(struct peer *peer); /* its control session ended */
void distance_end(struct peer *peer);     /* if there is one: something is to be said */

/* request.c */
int request_frame(struct link *l, const uint8_t *frame, size_t size); /* PEER_REQUEST on l */
int reply_frame(struct link *l, const uint8_t *frame, size_t size);
void requests_opened(struct peer *peer, enum lane lane);
void requests_lost(struct peer *peer, enum lane lane, int status);
void requests_release(struct peers *p);

/* proofs.c */
int proofs_accept_unlisted(struct link *l, const struct hello *hello);       /* its key is not in the member table */
int proofs_request_frame(struct link *l, const uint8_t *frame, size_t size); /* from a guest, or on a dialled link */

/* sessions.c: of all links but that of a guest who joins */
extern const struct link_events session_events;

#endif
