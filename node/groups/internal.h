/* Shared by the files of this folder only. */
#ifndef SHOAL_GROUPS_INTERNAL_H
#define SHOAL_GROUPS_INTERNAL_H

#include <stddef.h>
#include <string.h>

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/groups/groups.h"
#include "node/groups/journal.h"
#include "node/groups/rows.h"

#define STAMP_SIZE 16          /* struct machine_time, before every command */
#define GROUPS_ATTEMPT_MS 3000 /* one try of a call */
#define GROUPS_BACKOFF_MIN_MS 20
#define GROUPS_BACKOFF_MAX_MS 400
#define GROUPS_PATIENCE_MS 10 /* what nobody waits for is applied in batches */
#define GROUPS_KNOWN_ANSWERS_MAX                                                                        \
    (16 * 1024 * 1024)           /* bytes of entries answered and not yet applied: beyond, answers wait \
                                  */
#define GROUPS_RECONCILE_MS 250  /* between looks at groups that wait for somebody, */
#define GROUPS_MOVING_MS 20      /* and while one is under way */
#define GROUPS_RESUME_MS 300     /* before a piece whose session broke is sent again */
#define GROUPS_SNAPSHOT_MS 15000 /* for one piece */
#define GROUPS_BARREN_MS 5000    /* before a state that is damaged, and the only one, is read for a snapshot again */
#define GROUPS_COMPARES_MAX 2    /* digests made at once: fewer than DISK_VIEWS_MAX, beside snapshots_max */
#define GROUPS_REMOVED_MAX 4
#define ROUTE_TERM_MAX (1ull << 62)
#define ROUTE_CONFIG_MAX (1ull << 48)
#define REPLICA_ID_MAX (1ull << 48) /* a group that added a learner every millisecond would take 8,900 years */
#define GROUPS_RETRY_MS 1000        /* between repeats of a message of a move */
#define GROUPS_ORPHAN_MS 10000      /* without a leader for this long: does it still belong? */
#define GROUPS_COMPACT_LEAST 1024   /* bytes: a log is not compacted for less, however many share a small disk */
#define GROUPS_LOG_STRETCH 4     /* a log may be so many times too long while a snapshot is sent, or the state lags */
#define GROUPS_BALANCED_MS 10000 /* between looks at who should lead, */
#define GROUPS_BALANCE_MS 1000   /* while somebody else should, or after something has changed, */
#define GROUPS_HANDING_MS 100    /* and while leaderships are handed over: */
#define GROUPS_TRANSFERS_MAX 16  /* so many at once */
#define GROUPS_STEADY_MS 3000    /* a node must have been heard for so long before it is to lead */
#define GROUPS_TAKEOVER_MS 1000  /* from a handover to the first responses to the new leader */
#define GROUPS_TELL_MS 10000     /* between lists of what is led here */
#define GROUPS_STUCK_MS 1000     /* a disk that finishes no batch of the logs for so long has stopped; */
/* one that neither applies nor reads anything of the state, for so long. What is applied waits for the commit before
 * it: up to 16 MiB of pages all over the file, which take a slow disk some seconds. A node that falls silent at every
 * one of them would cost its groups more than it does by being slow. */
#define GROUPS_STATE_STUCK_MS 10000
#define GROUPS_CATCH_UP_MS 1000 /* a follower that holds up the log and gets nothing on for so long is given up, */
#define GROUPS_KEEP_MS 10000    /* and after so long what it lacks is dropped */
#define GROUPS_FORGOTTEN_MS \
    10000 /* messages to a replica that is not here, and was not heard of before, wait so long */
#define GROUPS_GRACE_MS \
    200                 /* after a start, members that come up at the same time are heard, not only as many as needed */
#define GROUPS_SLACK 64 /* entries a follower may be behind and still count as caught up */

struct replica;
TAILQ_HEAD(replica_list, replica);

/* Somebody's command in the log, waiting to be applied. */
struct pending {
    TAILQ_ENTRY(pending) link;
    uint64_t index, term;
    uint64_t since_us;       /* of the exact clock */
    struct peers_call *call; /* NULL: answered */
    size_t size;             /* of the entry */
    struct buf known_answer; /* the answer, if it is known before the entry is applied */
    bool told;               /* and it was given */
};

/* Of these, something is at the disk most of the time, and each has a queue of its own there. */
enum watch_kind {
    WATCH_LOG,   /* batches of the logs */
    WATCH_STATE, /* what its writer is to run: entries to be applied, reads of what is not committed */
    WATCH_READS, /* of the state as it is committed */
    WATCHES
};
struct watch {
    uint32_t under_way;
    uint64_t ms; /* when it came to be under way, or one was last finished */
};

/* Somebody's query: first for its read index, then for the state to reach it, then at the disk. */
struct read {
    struct disk_op op;
    TAILQ_ENTRY(read) link;
    struct groups *groups;
    uint32_t group;
    enum watch_kind watch;
    uint64_t replica; /* that is to be read; 0: a local query, of whatever is here */
    uint64_t index;   /* 0: not yet known */
    struct machine_arc arc;
    struct machine_time applied; /* of the replica when the read began; zeros if there is none */
    struct buf query, answer;
    struct peers_call *call; /* of a peer, or */
    groups_cb *cb;           /* a local query */
    void *ctx;
};

/* What is to be durable: of the logs, and of what a replica promises. */
struct persist_item {
    STAILQ_ENTRY(persist_item) link;
    struct replica *replica; /* NULL: a tombstone for a replica that never was here, or entries written again */
    uint32_t group;
    uint64_t id;             /* replica */
    struct peers_call *call; /* answered when durable */
    uint64_t seq;            /* 0: raft need not hear */
    bool write_hard;
    bool install; /* a snapshot that has become the state */
    struct hard_row hard;
    uint64_t cut; /* the stored log ends before it; 0: it stays */
    uint64_t first;
    uint32_t count;
    struct raft_entry *entries[];
};
STAILQ_HEAD(persist_list, persist_item);

struct snapshot_in {
    uint64_t from, term, index, index_term;
    struct machine_time time;
    struct raft_config config;
    uint32_t node;     /* that sends it */
    uint32_t next;     /* piece wanted */
    bool staging;      /* a piece is at the disk */
    uint64_t heard_ms; /* last piece */
};

struct removed_replica {
    uint64_t id;
    uint32_t node;
    uint64_t index;
};

/* What the leader of a group is doing about its configuration. */
struct move {
    uint64_t created;     /* replica id whose node said it exists, */
    uint64_t refused;     /* or that it is dead there for ever */
    uint64_t deciding;    /* replica id that is to be promoted, once it lacks nothing referenced */
    uint64_t decided_at;  /* up to this index */
    uint64_t dead;        /* replica id that its node has buried */
    uint64_t marks_for;   /* index of the configuration in which the arc's marks were read */
    uint64_t whole_at;    /* the commit index after that read */
    uint32_t whole;       /* bits of that configuration's rows: replicas that lack nothing referenced up to whole_at */
    uint8_t marks_k;      /* the highest k of any mark; 0: the arc has none */
    uint8_t marks_second; /* of the clock, modulo 256, in which they were last read */
    bool marks_reading;
    bool decoding_requested; /* the hook `must_decode` was called for the marks that were read last */
    uint64_t asked_ms;       /* last message */
    bool asking;
    bool complete; /* `deciding` lacks no chunk */
    uint8_t asked_row;
    uint8_t heard; /* voters, when the next step was ready to be taken; 0: it was not */
    uint32_t removed_count;
    struct removed_replica removed[GROUPS_REMOVED_MAX];
};

/* What others have said when they were asked. */
struct hearsay {
    LIST_ENTRY(hearsay) link;
    const struct replica *replica;
    uint64_t term_reached; /* by as many as must know */
    uint64_t voter;        /* replica id that no configuration here knows, and that votes all the same, */
    uint32_t voter_node;   /* on this node */
};

struct replica {
    struct groups *groups;
    uint32_t group;
    uint32_t generation; /* of the state: what was asked of an earlier one says nothing any more */
    uint64_t id;
    struct raft *raft;
    struct timer timer;
    unsigned ops; /* at the disk: freed only at 0 */
    bool dead;    /* removed; waits for its operations */
    bool leading;
    bool silent;                     /* what it promised may be forgotten: it neither hears nor speaks; see silence.c */
    bool by_table;                   /* it speaks because all members of the table said so, and no quorum could */
    bool led_elsewhere;              /* another node has said since it is silent that it leads the group */
    bool installing;                 /* a snapshot becomes the state, and the log begins after it */
    bool holding;                    /* that state is not durable yet: what belongs into the log waits in held */
    bool needs_reconcile, announced; /* on which lists of struct groups */
    uint8_t lack;                    /* of enum raft_lack: nothing is applied to the state, or answered from it */
    uint8_t damaged;                 /* it was said that it is: 1 + the kind of damage; 0: nothing was */
    struct replica_list *apply_list; /* apply or apply_later; NULL: on neither */
    bool applying;
    bool marks_fresh;         /* see coded.c */
    bool decoding;            /* marks were removed so that the group can shrink; see shard_guard.c */
    bool asking;              /* something about it is asked of others */
    bool compare_holds;       /* a view of the state as it is will be opened: nothing is applied until then */
    bool handed_over;         /* a leader has asked it to take over since it last led */
    uint64_t steps, led_term; /* for groups_glance */
    uint64_t log_bytes;       /* retained, as counted in struct groups */
    struct {
        uint64_t replica, match; /* of the follower that holds up the log, when looked at last, */
        uint64_t ms;             /* and since when it has that much */
    } slow;
    uint64_t commit;
    uint64_t base;                  /* of the log on disk */
    uint64_t stored_last;           /* highest index ever given to the disk and not truncated since */
    uint64_t applied, applied_term; /* visible to who reads the latest */
    uint64_t saved;                 /* durably applied */
    uint64_t peeked;                /* on a list to be applied: looked through up to here */
    uint64_t recovered;             /* the log's end at the start: state may be behind what was seen before */
    struct machine_time applied_time;
    struct replica_time {
        struct machine_time last; /* in the log, or in the state it begins after */
        uint64_t at_ms;           /* when that came here, */
        bool timed;               /* if that is known: after a start it is not */
    } time;
    uint64_t holds_index; /* until this is applied, machine_has_holds may say so */
    struct raft_config applied_config;
    struct persist_list held;
    TAILQ_HEAD(pending_list, pending) pending;
    TAILQ_HEAD(, read) reads; /* waiting for a read index or for the state */
    struct snapshot_in *in;
    struct move move;
    uint64_t led_ms;      /* last sign of a leader that can commit; the core of a learner never gives a leader up */
    uint64_t stranger_ms; /* when a removed replica was last told so */
    TAILQ_ENTRY(replica) apply_link, reconcile_link, announce_link;
};

/* A group with nothing to do costs at most 2 KiB: this, its core (tests/unit/test_raft_memory.c), its route, and its
 * places in the tables of struct groups. */
#define QUIESCED_GROUP_BYTES 2048
#define QUIET_CORE_BYTES 1088
_Static_assert(sizeof(struct replica) + QUIET_CORE_BYTES + sizeof(struct route) + 2 * sizeof(void *) + 16 <=
                   QUIESCED_GROUP_BYTES,
               "a thousand quiesced groups are cheap");

/* Frames for one peer, gathered during a turn of the loop. */
struct outgoing {
    uint32_t node;
    struct buf frames;
    struct raft_batch batch;
    bool open;
    UT_hash_handle hh;
};

/* A question of a replica to another node, until it is answered. */
struct ask {
    TAILQ_ENTRY(ask) link;
    struct groups *groups;
    uint32_t group;
    uint64_t asker;  /* replica id that asked */
    uint64_t target; /* replica id it is about */
    uint32_t node;   /* that is asked, where that matters */
    uint64_t index;  /* that it asks about, if any */
    enum peer_op op;
    /* Of OP_REPLICA_DEAD: */
    uint32_t first;   /* node that says the target votes; 0: none yet */
    uint32_t witness; /* of the others, the next to be asked */
    bool contested;   /* one of them may know otherwise */
};

/* What a replica here had applied at an index that all of its group are compared at. */
#define COMPARED_MAX 64
struct compared {
    uint32_t group;
    uint64_t replica, index; /* index 0: none */
    int status;
    struct digest digest;
};

/* The comparison that is led here. */
enum poll_state { POLL_WAITING, POLL_ASKED, POLL_TOLD, POLL_SILENT };
struct poll_row {
    uint64_t id;
    uint32_t node;
    enum poll_state state;
    struct digest digest;
};
struct poll {
    uint32_t group;
    uint64_t replica, term, index; /* index 0: none is under way */
    uint64_t until_ms;
    uint32_t count;
    struct poll_row rows[RAFT_REPLICAS_MAX];
};

struct group_call;
struct comparison;
struct inquiry;
struct lacking;
/* A snapshot for a replica that is too far behind. */
struct snapshot_out {
    TAILQ_ENTRY(snapshot_out) link;
    struct disk_op op;
    struct groups *groups;
    uint32_t group;
    uint64_t from, to; /* replica ids */
    uint32_t node;
    struct machine_arc arc;
    struct disk_view *view; /* NULL: waits for its turn */
    struct machine_cursor cursor;
    struct applied_row row;
    struct buf piece;
    uint32_t piece_bytes;
    uint32_t number;
    struct timer again;
    uint64_t acked_ms; /* last acknowledgement */
    uint64_t index;    /* it covers; 0: not yet known */
    bool overtaken;    /* the core has asked for another one to the same replica since: it hears of that one only */
};
TAILQ_HEAD(snapshot_list, snapshot_out);

struct open_seq {
    uint64_t seq;
    TAILQ_ENTRY(open_seq) link;
    UT_hash_handle hh;
};

struct groups {
    struct groups_params params;
    unsigned bits;
    uint32_t self;
    uint32_t count; /* arcs + 1 */
    bool running, stopped;
    struct replica **replicas; /* by group; NULL: none here */
    uint64_t *tombstones;      /* by group */
    uint64_t *missed_ms; /* by group: when somebody was told that a replica is not here, or was heard to expect it */
    bool silenced;       /* all replicas are silent, whatever was confirmed */
    bool forgot;         /* see groups_forgot */
    bool copy;           /* see groups_start */
    bool alone;          /* see groups_begin_alone; */
    struct command rescue;
    struct timer grace;
    uint64_t record; /* of the last operation that was given to the log's writer */
    struct routes *routes;
    uint32_t *route_from; /* by group: who said so */
    const struct members *members;
    const struct placement *placement;
    struct raft_nodes *nodes; /* who is heard */
    struct watch watches[WATCHES];
    struct raft_update update; /* of the last step */
    bool stepping;             /* what hooks.leader does must not lead to another step */
    struct timer flush;
    struct timer reconcile;
    struct pace pace;
    uint64_t reconciled_ms;     /* when also those were looked at that wait for their turn */
    uint64_t takeover_until_ms; /* GROUPS_TAKEOVER_MS after the latest handover to this node */
    struct timer orphans;
    size_t known_answer_bytes;
    struct timer telling;
    struct timer lapsing; /* groups are told that nodes have lapsed: */
    uint32_t lapse_group; /* this one next, */
    uint32_t lapse_left;  /* and so many in all, */
    bool lapse_again;     /* and some once more */
    struct timer lacking_look;
    struct lacking *lacking; /* by node; those that lack nothing are not in it */
    uint8_t *lacking_told;   /* the same of this node, as it was told last; NULL: nothing */
    uint64_t lacking_told_ms;
    struct mark_counts *marks; /* by group, for coded.c; NULL until an arc has a mark */
    uint32_t marks_reading;    /* the arc whose counts of marks are being read; GROUPS_ROOT: none */
    struct timer balancing;
    bool routes_changed;          /* a call may go elsewhere */
    struct persist_list gathered; /* to be written at the end of this turn of the loop */
    struct journal journal;
    uint64_t log_bytes;     /* retained by all replicas, */
    uint64_t log_excess;    /* and of that, what each has beyond compact_bytes */
    uint32_t compact_bytes; /* of one log: as tuned, or its share of what all may have */
    struct replica_list apply, apply_later, needs_reconcile, announce;
    struct timer patience; /* of those on apply_later */
    struct outgoing *outgoing;
    uint64_t messages; /* sent */
    TAILQ_HEAD(, ask) asks;
    TAILQ_HEAD(, group_call) calls;
    uint32_t call_count;
    struct timer compare;
    struct poll poll;
    struct compared compared[COMPARED_MAX];
    uint32_t compared_next, compare_group;
    uint64_t compare_next_ms;
    uint64_t compared_groups; /* since the start */
    TAILQ_HEAD(, comparison) comparisons;
    uint32_t comparing;
    struct snapshot_list snapshots, snapshots_waiting;
    uint32_t snapshots_sending;
    LIST_HEAD(, inquiry) inquiries;
    LIST_HEAD(, hearsay) hearsays;
    uint64_t steps;       /* of all replicas */
    uint64_t needs_steps; /* after so many steps the peers were told whom this node needs; UINT64_MAX: not yet */
    uint32_t led;         /* arcs led here */
    struct {
        bool calm;      /* when they were looked at last, all of them were healthy, */
        uint64_t steps; /* after so many steps */
    } health;
    uint32_t moving; /* groups led here whose configuration is under way */
    uint64_t client;
    uint64_t next_seq;
    struct open_seq *open_seqs; /* by seq */
    TAILQ_HEAD(, open_seq) open_seq_order;
};

/* The files from below to above: each calls only those before it. */

/* core.c */
#define GROUP_NAME_SIZE 32
const char *groups_name(uint32_t group, char out[GROUP_NAME_SIZE]);
bool groups_is_away(const struct groups *g, uint32_t node); /* in maintenance */
bool groups_is_gone(const struct groups *g, uint32_t node); /* removed from the swarm for good */
uint32_t groups_other_members(const struct groups *g);      /* that are not gone */
/* The placement wants the group on that node, as far as is known. */
bool groups_places(const struct groups *g, uint32_t group, uint32_t node);
/* Of the voters with that flag more than half are heard, `without` (0: nobody) counted as away. */
bool groups_majority_heard(const struct groups *g, const struct raft_config *c, uint8_t flag, uint32_t without);

/* agenda.c: what is to be done soon */
/* At the end of this turn of the loop everything that gathered goes out together. */
void agenda_flush(struct groups *g);
void agenda_apply(struct replica *r); /* something has become applicable, or somebody waits for what is */
void agenda_apply_drop(struct replica *r);
uint64_t agenda_applicable(const struct replica *r); /* the index up to which entries may be applied */
void agenda_patience_fire(struct timer *t);
void agenda_reconcile(struct replica *r); /* whether its configuration is what the placement wants */
void agenda_reconcile_drop(struct replica *r);
void agenda_reconcile_soon(struct groups *g); /* those that were noted before */
void agenda_balance(struct groups *g);        /* who should lead: now, */
void agenda_balance_soon(struct groups *g);   /* or within a second */

/* watch.c */
void watch_begin(struct groups *g, enum watch_kind kind);

/* ask.c: NULL: out of memory. The asker is the replica that is here, if one is. */
struct ask *ask_new(struct groups *g, uint32_t group, uint64_t target, enum peer_op op);
void ask_free(struct ask *a);
uint64_t ask_send(struct groups *g, uint32_t node, enum peer_op op, const struct replica_request *req,
                  uint64_t timeout_ms, peers_reply_cb *cb, void *ctx);
peers_reply_cb ask_told; /* for what need not be heard */

/* stamps.c */
bool stamp_guessed(const struct raft_entry *e);                            /* how long it was since the one before */
uint32_t stamp_read(const struct raft_entry *e, struct machine_time *out); /* how many bytes of the entry it takes */
bool stamp_follows(uint64_t last_ms, uint64_t next_ms);                    /* else it is an old one, or made up */
void stamps_loaded(struct replica *r, struct machine_time applied);
void stamps_appended(struct replica *r, uint64_t from, uint64_t to); /* entries came into the log */
void stamps_installed(struct replica *r, struct machine_time at);    /* a snapshot did */
struct machine_time stamps_now(const struct replica *r);             /* what stamps_next would give */
/* Of the command that goes into the log, and begins with these bytes. */
struct machine_time stamps_next(struct replica *r, uint8_t out[STAMP_SIZE]);

/* silence.c: which replicas must not speak yet */
void silence_review(struct groups *g);
bool silence_alone(const struct replica *r); /* nobody else votes in its group */
void silence_grace_fire(struct timer *t);

/* routing.c. from: who says so; the own node knows it from a replica of its own. */
void groups_learn_route(struct groups *g, uint32_t group, const struct route *heard, uint32_t from);
/* `from`, who was asked because of a route, knows of nothing that new. */
void groups_deny_route(struct groups *g, uint32_t group, const struct route *heard, uint32_t from);
void groups_forget_gone(struct groups *g);
void groups_led_elsewhere(struct groups *g, uint32_t group, uint32_t node); /* as that node says; 0: nobody */
void groups_reply_route(struct groups *g, struct peers_call *call, int status, uint32_t group);

/* persist.c: what is to be durable, gathered */
struct persist_item *persist_item_new(uint32_t group, uint32_t count); /* count: of entries */
void persist_item_free(struct persist_item *it);
void persist_update(struct replica *r, const struct raft_update *u);
void persist_compact(struct replica *r);
void persist_rebase(struct replica *r); /* the log on disk is to begin at the base */
void persist_create(struct replica *r, struct peers_call *call);
void persist_remove(struct replica *r, struct peers_call *call); /* call may be NULL */
void persist_tombstone(struct groups *g, uint32_t group, struct peers_call *call);
/* What was held goes on its way, or nowhere. */
void persist_held(struct replica *r, bool drop);
void persist_release(struct groups *g);

/* outgoing.c */
void outgoing_message(struct groups *g, uint32_t group, const struct raft_message *m);
void outgoing_announce(struct replica *r);
void outgoing_announce_all(struct groups *g, uint32_t node); /* everything led here, to one node */
void outgoing_flush(struct groups *g);
void outgoing_snapshot(struct replica *r, uint64_t to); /* waits for its turn: snapshot_send_flush */
void outgoing_release(struct groups *g);

/* waiting.c: proposals */
void pending_free(struct replica *r, struct pending *p); /* takes it off the list, if it is on it */
void pending_reply(struct groups *g, struct pending *p, const struct raft_config *config, const uint8_t *result,
                   size_t size);
/* Entries up to the commit index whose answers are known beforehand are answered. */
void pending_answer_known(struct replica *r);
void pending_fail(struct replica *r, int status); /* all of them */
/* and queries */
void read_free(struct read *rd);
void read_submit(struct read *rd); /* to the disk */
void read_indexed(struct replica *r, const struct raft_read *read);
void read_fail(struct replica *r, struct read *rd, int status);
void read_ready(struct replica *r); /* all that the state has reached, or that it never will */

/* replica.c */
struct replica *replica_new(struct groups *g, uint32_t group, const struct hard_row *hard,
                            const struct applied_row *applied, struct raft_entry **entries, size_t count, int *ret);
void replica_free(struct replica *r);
bool replica_is_blank(const struct replica *r);                /* it awaits its first snapshot */
int replica_step(struct replica *r, struct raft_event *event); /* fills in time and randomness */
void replica_op_done(struct replica *r);                       /* one disk operation less */
void replica_learn_route(struct replica *r);
void replica_leads(struct replica *r, bool leading);

/* state.c */
bool state_is_damage(int status);            /* of what was read */
void state_replace(struct replica *r);       /* by the snapshot that is staged, as the core has decided */
void state_tell_replaced(struct replica *r); /* the files and the node */
void state_mark(struct replica *r);          /* what it lacks, durably */
void state_settle_for(struct replica *r);    /* it lacks something, and will do: the mark goes */
void state_wipe(struct replica *r);
void state_wipe_leftovers(struct groups *g, uint32_t group, uint64_t id);

/* rebuild.c */
/* The state was found not to be what was written: it is answered from no more, and rebuilt from another node's. False:
 * no other has it, so it stays in use. `when` it was found goes into the event. */
bool rebuild_begin(struct replica *r, enum raft_lack lack, enum damage_kind kind, const char *when);
void rebuild_loaded(struct replica *r); /* the disk says that it lacks something */
/* No other replica has the state, or ever will: a member that is gone brings none back. */
bool rebuild_alone(const struct replica *r);
bool rebuild_tend(struct replica *r); /* of one that leads and lacks the state: whether it is still to hand over */
void rebuild_seen_whole(struct replica *r); /* every row of it was read */

/* coded.c */
void coded_note_effects(struct replica *r, const struct machine_effects *effects);
void coded_refresh(struct groups *g);
/* Whether the reachable voters other than `node` have enough copies or shards of every chunk. */
bool coded_readable_without(const struct replica *r, uint32_t node);

/* lacking.c */
void lacking_fire(struct timer *t);
void lacking_tell(struct groups *g, uint32_t node);
bool lacking_at(const struct groups *g, uint32_t node, uint32_t group); /* also of this node */
bool lacking_any(const struct groups *g);                               /* of all that is known here */
void lacking_release(struct groups *g);

/* calls.c */
void calls_peer_suspected(struct groups *g, uint32_t node);
void calls_reconsider(struct groups *g); /* routes have changed */
void calls_release(struct groups *g);

/* liveness.c */
void liveness_watch_end(struct groups *g, enum watch_kind kind);
void liveness_tell_fire(struct timer *t);
void liveness_lapse_fire(struct timer *t);
/* Somebody waits for the group, which this replica does not lead: if its leader's node has lapsed, it is told first. */
void liveness_wanted(struct replica *r);

/* log_writer.c */
void log_writer_flush(struct groups *g);

/* inquiry.c: what one node says is asked of others. One inquiry of a replica at a time: what cannot begin is BUSY, or
 * comes again with the message that led to it. */
enum inquiry_about { INQUIRY_BELONGS, INQUIRY_STRANGER, INQUIRY_TERM };
enum inquiry_verdict {
    INQUIRY_REMOVED, /* as many say so as must */
    INQUIRY_UNKNOWN, /* nobody says that the replica is in its group */
    INQUIRY_STAYS
};
/* That a replica was removed from its group, and what follows if it was. */
struct removal_claim {
    uint32_t from;           /* the node that says so; 0: nobody */
    uint64_t create;         /* replica id to take its place; 0: none */
    struct peers_call *call; /* to be answered; NULL: nobody waits */
    void (*judged)(struct replica *r, const struct removal_claim *removal, enum inquiry_verdict verdict);
};
/* Was it? known: the last configuration in which it was, NULL: as its log knows. */
void inquiry_belongs(struct replica *r, const struct raft_config *known, const struct removal_claim *removal);
/* A committed configuration that is newer than the id and does not hold it. */
bool inquiry_proves_removal(const struct raft_config *c, uint64_t id);
void inquiry_stranger(struct replica *r, uint32_t node, uint64_t id); /* for inquiry_heard */
void inquiry_term(struct replica *r, uint32_t from);                  /* likewise */
const struct hearsay *inquiry_heard(const struct replica *r);         /* NULL: nothing */
void inquiry_forget(struct replica *r);                               /* of a replica that goes */

/* hearing.c: whether what a node says as that replica, in that term, is to be heard */
bool hearing_allows(struct replica *r, uint32_t node, uint64_t id, uint64_t term);
bool hearing_hands_over(const struct replica *r, uint32_t node, const struct raft_message *m); /* likewise, of one */

/* snapshot_send.c, snapshot_receive.c */
/* Entries after this index follow a snapshot that is under way; UINT64_MAX: none is. */
uint64_t snapshot_send_keeps(const struct replica *r);
void snapshot_send_flush(struct groups *g);
void snapshot_send_release(struct groups *g);
void snapshot_clear(struct groups *g, uint32_t first, uint32_t count);
void snapshot_receive_tick(struct replica *r);
void snapshot_receive(struct groups *g, struct peers_call *call, const struct snapshot_piece *piece);

/* membership.c: replicas come and go on this node */
void serve_replica_create(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_remove(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_chunks(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_ask(struct groups *g, struct peers_call *call, const struct replica_request *req);
void membership_stranger(struct replica *r, uint32_t node, uint64_t id);
void membership_missed(struct groups *g, uint32_t from, uint32_t group, uint64_t id); /* a message to it came */
void serve_replica_dead(struct groups *g, struct peers_call *call, const struct replica_request *req);
/* `before` was in force before what was applied. */
void membership_applied(struct replica *r, const struct raft_config *before);
void membership_fire(struct timer *t);

/* log_length.c */
/* Its log, or all of the node's together, is long, and cannot be shortened before what is committed is durable in the
 * state: nothing more should go into it meanwhile. */
bool replica_backpressured(const struct replica *r);
/* A live follower lacks most of a long log, and gets on: nothing more should be proposed meanwhile. */
bool replica_held_up(struct replica *r);
void replica_compact(struct replica *r); /* what its followers lacked they may have by now */

/* compare.c */
void compare_applied(struct replica *r); /* an entry that asks for a comparison was the last that was applied */
bool compare_is_entry(const struct raft_entry *e);
void compare_fire(struct timer *t);
void compare_start(struct groups *g);
void compare_release(struct groups *g);
void serve_replica_digest(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_differs(struct groups *g, struct peers_call *call, const struct replica_request *req);

/* watch.c */
bool groups_is_unfit(const struct groups *g, uint32_t node); /* its disk is full, hung or lost */

/* substitute.c: replicas of draining nodes whose assigned successors are unreachable */
const struct raft_replica *substitute_leaver(const struct groups *g,
                                             const struct raft_config *c); /* NULL: no voter drains */
bool substitute_fits(const struct groups *g, const struct raft_config *c, uint32_t node);
uint32_t substitute_choose(const struct groups *g, const struct raft_config *c); /* 0: no node fits */

/* shard_guard.c; all but the first are for a leader */
void shard_guard_note_effects(struct replica *r, const struct machine_effects *effects);
bool shard_guard_ready(struct replica *r); /* whether the marks were read in the present configuration */
bool shard_guard_may_drop(struct replica *r, const struct raft_replica *leaving); /* without a replacement */
/* The joint configuration, once it is ready. */
bool shard_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx);

/* reconcile.c: the leader moves its group toward the placement */
void reconcile_fire(struct timer *t);
bool reconcile_healthy(const struct replica *r);
/* It was just handed the leadership, and is healthy except that followers have yet to respond in its term. */
bool reconcile_taking_over(const struct replica *r);
/* It bears the loss of no voter: no user is served by slowing it down. */
bool reconcile_is_thin(const struct replica *r);
/* The voters that are there and have caught up are a quorum without this node. */
bool reconcile_goes_on(const struct replica *r, uint32_t without);
/* Whether a replica has all its leader has, or nearly. */
bool replica_caught_up(const struct raft_status *st, uint64_t id);

/* balance.c: leadership goes where the placement wants it */
void balance_fire(struct timer *t);
/* By a leader whose disk is full, as soon as another can lead. False: most others have no room either. */
bool balance_give_up(struct replica *r);

/* serve.c */
void serve_propose(struct groups *g, struct peers_call *call, const struct group_request *req);
void serve_query(struct groups *g, struct peers_call *call, const struct group_request *req);

/* apply.c */
void apply_flush(struct groups *g);

#endif
