/*
 * A simulated world: many hosts in one process, under one virtual clock. It implements node/port/ for every host, so a
 * node runs in it unchanged. The seed determines everything: the same seed gives the same events and the same hash.
 *
 * The world is single-threaded, and advances only in sim_step and sim_run_until. Every callback into a node or a
 * scenario is one event, taken from a queue ordered by (virtual time, order of scheduling).
 *
 *   down ──sim_host_start──▶ up ──sim_host_pause──▶ (all its events wait) ──▶ up
 *     ▲                       │
 *     └───sim_host_crash──────┘
 *
 * Times are virtual microseconds since the start of the world.
 */
#ifndef SHOAL_SIM_H
#define SHOAL_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/port/disk.h"
#include "node/store/txn.h"
#include "simnet/world/events.h"
#include "simnet/world/prng.h"

#define SIM_HOSTS_MAX 1024
#define SIM_ADDR_SIZE 32
#define SIM_PORT 7440
#define SIM_DOMAIN "swarm.test"
#define SIM_WALL_START_MS 1700000000000u /* The correct wall-clock time at virtual time 0. */
#define SIM_MS 1000u
#define SIM_SECOND 1000000u
#define SIM_FOREVER UINT64_MAX
#define SIM_SLOWNESS_MAX 1000
#define SIM_DRIFT_PPM_MAX 500 /* The limit of a kernel's clock discipline. */

struct clock;
struct digest;
struct net;
struct random;
struct sim;
struct sim_host;
struct sim_client;
struct store;

struct sim_options {
    uint64_t seed;
    uint32_t hosts;          /* Hosts are numbered from 1, and are initially down. */
    uint64_t capacity_bytes; /* Size of each host's file system. */
    /* Optional. Receives one line per event, without a newline. */
    void (*trace)(void *ctx, uint64_t now_us, const char *line);
    void *trace_ctx;
};

/* The ports of one boot. They are freed when the host crashes. */
struct sim_ports {
    struct clock *clock;
    struct random *random;
    struct net *net;
    struct disk *disk;
};

/* The program that runs on the hosts. */
struct sim_program {
    /* Called when a host starts, to create a node on these ports. */
    void (*boot)(void *ctx, struct sim_host *h, const struct sim_ports *ports);
    /*
     * Called when a host has crashed, to free the node. The ports are already dead: they make no more callbacks, and
     * calls on them do nothing (net_send returns ERR_CLOSED). The node owns the disk operations in flight, whose `done`
     * is called only if this function calls sim_host_abandon_ops. The ports are freed when it returns.
     */
    void (*dead)(void *ctx, struct sim_host *h);
    /* Optional. Called after each event of a running host. It may inspect the node, but must not change it. */
    void (*after)(void *ctx, struct sim_host *h);
    void *ctx;
};

struct sim *sim_new(const struct sim_options *options, const struct sim_program *program);
/* Closes every client with ERR_CLOSED, then crashes every running host. The callbacks must not open new clients. */
void sim_free(struct sim *s);

/* Mixes bytes into a fast, non-cryptographic hash. */
uint64_t sim_fold(uint64_t hash, const void *data, size_t size);

uint64_t sim_now_us(const struct sim *s);
uint64_t sim_seed(const struct sim *s);
/* Returns the hash of the run so far, which covers the time, host and bytes of every delivered event. */
uint64_t sim_hash(const struct sim *s);
/* Adds a line to both the hash and the trace, so rewording it changes the run's hash. */
void sim_note(struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds a line to the trace only. */
void sim_remark(const struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
uint64_t sim_events_count(const struct sim *s);
/* Runs the next event. If none is due by `until_us`, advances the clock to that time and returns false. */
bool sim_step(struct sim *s, uint64_t until_us);
void sim_run_until(struct sim *s, uint64_t until_us);
/* Use host 0 for a scenario's own events. */
void sim_event_init(struct event *e, void (*fire)(struct event *e), uint32_t host);
void sim_at(struct sim *s, struct event *e, uint64_t at_us);
void sim_cancel(struct sim *s, struct event *e);

/* ---- hosts ------------------------------------------------------------------------------------------------------- */

uint32_t sim_hosts(const struct sim *s);
struct sim_host *sim_host(struct sim *s, uint32_t number); /* Numbered from 1. */
uint32_t sim_host_number(const struct sim_host *h);
uint32_t sim_host_boots(const struct sim_host *h); /* Number of starts. */
struct sim *sim_host_sim(struct sim_host *h);
bool sim_host_up(const struct sim_host *h);
/* Returns "nodeN:7440", unless sim_host_readdress has changed it. */
const char *sim_host_addr(const struct sim_host *h);

enum sim_crash {
    SIM_CRASH_PROCESS, /* The kernel survives: it closes connections and refuses new ones. */
    SIM_CRASH_POWER    /* Peers are not notified: connections stay half-open, and new ones time out. */
};
/* The host must be down. */
void sim_host_start(struct sim_host *h);
/*
 * The host must be up, and the caller must not be inside a host's event. Both kinds of crash randomly keep or lose the
 * transaction being committed as a whole. Queued writes and uncommitted lazy writes are lost.
 */
void sim_host_crash(struct sim_host *h, enum sim_crash how);
/*
 * Calls `done` for every disk operation in flight, so that a stopping node can free them. Only the `dead` callback may
 * call this. Writes get status 0 whether they were kept or lost; reads and work get ERR_ABORTED. A lazy write whose
 * `ran` has not been called yet gets that call first, whether or not it ran.
 */
void sim_host_abandon_ops(struct sim_host *h);
/* Makes any further use of a crashed host's clock fail the run, as it crashes a real node that is being freed. */
void sim_host_close_clock(struct sim_host *h);
/* Delays all of the host's events until then, as SIGSTOP or heavy swapping would. */
void sim_host_pause(struct sim_host *h, uint64_t until_us);
/* Suspends the machine until then. Unlike a pause, this also postpones the pending timer by the time asleep. */
void sim_host_sleep(struct sim_host *h, uint64_t until_us);
/*
 * Slows the CPU by this factor, as on an oversubscribed machine: each event takes time, and delays the following ones.
 * At 1, events take no time.
 */
void sim_host_slow(struct sim_host *h, uint32_t factor);
/* Charges the host for work that takes `us` on an unshared CPU. This has an effect only on a slowed host. */
void sim_host_work(struct sim_host *h, uint64_t us);
void sim_host_step_wall(struct sim_host *h, int64_t by_ms);
void sim_host_set_wall(struct sim_host *h, int64_t off_ms); /* Offset from the correct time. */
/*
 * Declares that a majority's wall clocks are off by at most this much. Timestamps in responses must then not exceed
 * sim_wall_latest_ms, which is UINT64_MAX until this is called.
 */
void sim_bound_wall_clocks(struct sim *s, uint64_t off_ms_max);
uint64_t sim_wall_latest_ms(const struct sim *s);
/* Declares that all wall clocks are this far ahead. The bound rises permanently, because files keep their dates. */
void sim_allow_wall_clocks_ahead(struct sim *s, uint64_t ahead_ms);
bool sim_wall_clocks_were_ahead(const struct sim *s);
/* Sets the drift of both the monotonic and the wall clock. It persists across restarts. */
void sim_host_set_rate(struct sim_host *h, int32_t drift_ppm);
/* Resets all of the host's peer connections. Both ends see the error. */
void sim_host_reset(struct sim_host *h);
/*
 * Simulates a router that forgets each of the host's peer connections with this probability. A forgotten connection
 * silently drops all traffic; new ones work. Returns the number forgotten.
 */
uint32_t sim_host_forget(struct sim_host *h, uint32_t millionths);
/*
 * Changes the host's address to "node<place>:port", which must be unused. Place 0 leaves it unreachable, without an
 * address. Its peer connections carry nothing unless it returns to the old address, which another host may take. Port 0
 * keeps the port, and is required for a running host.
 */
void sim_host_readdress(struct sim_host *h, uint32_t place, uint16_t port);
/* Puts all hosts on one LAN, so that they receive each other's broadcasts. */
void sim_enable_lan(struct sim *s);
void sim_enable_dns(struct sim *s); /* Makes SIM_DOMAIN resolve to the current addresses of all hosts. */
/* Blocks all new inbound connections to the host, as a firewall would. */
void sim_host_hide(struct sim_host *h);
bool sim_host_hidden(const struct sim_host *h);
/*
 * Puts the host behind this NAT router, or behind none if 0. Only hosts behind the same router can then connect to it
 * or send it datagrams. Open connections are not affected.
 */
void sim_host_set_router(struct sim_host *h, uint32_t router);
uint32_t sim_host_router(const struct sim_host *h);
/* The outside of a host's router. The router passes no connection from its own LAN to that address. */
struct sim_home {
    uint32_t outer;    /* N in "198.51.100.N", the source of the host's connections to other networks; 0: no home. */
    bool is_forwarded; /* New connections to that address reach the host. Open ones do not depend on this. */
    bool is_mapped;    /* The router reports that address to the node, as for --advertise router. */
};
/* The host must be behind a router. Its own address becomes "10.0.0.<place>". A new `outer` must be unused. */
void sim_host_set_home(struct sim_host *h, struct sim_home home);
struct sim_home sim_host_home(const struct sim_host *h);
void sim_host_outer_addr(const struct sim_host *h, char out[SIM_ADDR_SIZE]);
bool sim_host_has_addr(const struct sim_host *h, const char *addr); /* its own or its outer one */
/* Gives the host a second address, "vpn<place>", at which the other hosts of the VPN reach it through any router. */
void sim_host_set_vpn(struct sim_host *h, bool has_vpn);
uint32_t sim_host_place(const struct sim_host *h); /* Initially the host's number. */
/* Returns a store, to inspect or corrupt between events. Stores survive crashes. */
struct store *sim_host_store(struct sim_host *h, enum disk_env env);

/*
 * Returns the environment's corruption report, in which a fault can describe its effect. Every start receives the
 * report until the node calls disk_settle.
 */
struct store_report *sim_host_report(struct sim_host *h, enum disk_env env);

/* ---- disks ------------------------------------------------------------------------------------------------------- */

/* Multiplies every latency of the environment by `factor`. */
void sim_disk_slow(struct sim_host *h, enum disk_env env, uint32_t factor);
/* Makes each commit of chunks take this much longer, as on a failing disk. */
void sim_disk_delay_syncs(struct sim_host *h, uint64_t us);
/* The same for the commits of all environments, as on an SD card. */
void sim_disk_slow_syncs(struct sim_host *h, uint64_t us);
/*
 * Evicts the state from the page cache, now and at every start. Its keys are scattered over `pages`, however few it
 * has. The first access to each page waits `seek_us` for the device, which serves one at a time. 0 ends the fault.
 */
#define SIM_COLD_PAGES_MAX 65536
void sim_disk_cold_state(struct sim_host *h, uint64_t seek_us, uint32_t pages);
/* Makes the reads of chunks wait for the device, which serves one in this time. 0: the page cache has all chunks. */
void sim_disk_cold_reads(struct sim_host *h, uint64_t us);
/* No disk operation completes before `until_us`. */
void sim_disk_hang(struct sim_host *h, uint64_t until_us);
/* Hangs one environment only. */
void sim_disk_hang_one(struct sim_host *h, enum disk_env env, uint64_t until_us);
/*
 * Simulates other programs filling the file system until at most `left_bytes` are free. SIM_DISK_EMPTY removes their
 * files. A commit that does not fit waits for space, or refuses its new chunks.
 */
#define SIM_DISK_EMPTY UINT64_MAX
void sim_disk_fill(struct sim_host *h, uint64_t left_bytes);
bool sim_disk_paused(const struct sim_host *h); /* Whether a commit is waiting for space. */
/* Limits the node's capacity (as --capacity does) to its current usage plus `more_bytes`. SIM_DISK_EMPTY: no limit. */
void sim_disk_allow(struct sim_host *h, uint64_t more_bytes);
/* Limits the address space for the node's mapped files, as ulimit -v does. SIM_DISK_EMPTY: no limit. */
void sim_disk_map(struct sim_host *h, uint64_t address_bytes);
/* Fragments the free space inside the chunk files, so that whole chunks rarely fit into it and the files grow. */
void sim_disk_scatter(struct sim_host *h);
/* Returns the file system's free space. Spare pages inside the stores' files count as used. */
uint64_t sim_disk_free_bytes(const struct sim_host *h);
/* Fails the environment's next commit, unless the host restarts first. */
void sim_disk_fail_commit(struct sim_host *h, enum disk_env env);
/*
 * Makes a leaf of a stopped host's state unreadable: up to `rows` rows from `first` on. Returns their number. To end
 * the fault, roll DISK_META back to an earlier copy, which fits the log only if no start has written since.
 */
uint32_t sim_disk_lose_leaf(struct sim_host *h, enum txn_table table, struct slice first, uint32_t rows);
/* Makes this fraction of chunk reads return the bytes of another chunk. */
void sim_disk_misread(struct sim_host *h, uint32_t millionths);
/* Ends all of the disk faults above. */
void sim_disk_repair(struct sim_host *h);
/*
 * Corrupts the B-tree page that leads to this chunk, so that every access to it returns ERR_CORRUPT. A start detects it
 * only after a writer has failed on it. That start repairs the tree, and loses one piece in the middle of the chunk.
 */
void sim_disk_break_page(struct sim_host *h, const struct digest *chunk);
bool sim_disk_page_broken(const struct sim_host *h);
/* Returns whether such a repair has cost a piece of this chunk, at or after `since_us`. */
bool sim_disk_salvage_hit(const struct sim_host *h, const struct digest *chunk, uint64_t since_us);
/* Erases all stores. The host must be down. */
void sim_disk_wipe(struct sim_host *h);
/* sim_disk_holds returns whether the environment exists on disk. sim_disk_make creates all that do not. */
bool sim_disk_holds(const struct sim_host *h, enum disk_env env);
void sim_disk_make(struct sim_host *h);
/* Deletes the environment with its directory. The host must be down. */
void sim_disk_lose(struct sim_host *h, enum disk_env env);
/* Empties the log or the state store, which reports the loss at the next start. The host must be down. */
void sim_disk_ruin(struct sim_host *h, enum disk_env env);
/* Empties a running host's stores, as the daemon does with the remains of an unfinished initialization. */
void sim_disk_empty(struct sim_host *h);
/*
 * A copy of a host's stores, as in a backup, snapshot or cloned machine. It holds whole transactions, and captures all
 * environments at the same instant.
 */
struct sim_copy;
struct sim_copy *sim_disk_copy(struct sim_host *h);
#define SIM_ENVS_ALL ((1u << DISK_ENVS) - 1)
/*
 * Replaces the environments in the bit mask `envs` with those of the copy, which may come from another host. The host
 * must be down. The caller still owns the copy.
 */
void sim_disk_restore(struct sim_host *h, const struct sim_copy *copy, unsigned envs);
/*
 * Changes the directory's fingerprint but not its content, as a restore or a move to a new disk does. The host must be
 * down.
 */
void sim_disk_move(struct sim_host *h);
struct store *sim_copy_store(const struct sim_copy *copy, enum disk_env env);
void sim_copy_free(struct sim_copy *copy); /* Accepts NULL. */
/* sim_journal_lose reaches only the records after the last mark, which sim_journal_since_mark counts. */
void sim_journal_mark(struct sim_host *h);
uint32_t sim_journal_since_mark(const struct sim_host *h);
/*
 * Corrupts a sector in each of `count` journal records, sparing the newest `behind`. Returns false if too few records
 * follow the mark. The host must be down.
 */
bool sim_journal_lose(struct sim_host *h, uint32_t behind, uint32_t count);
/*
 * sim_disk_rot_row flips one bit in a row's value or checksum. sim_disk_forge_row flips one in the value and recomputes
 * the checksum, as if the row had been written wrong. Both return false if the row does not exist.
 */
bool sim_disk_rot_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key, uint64_t random);
bool sim_disk_forge_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key, uint64_t random);
/* Flips one stored bit of the chunk, chosen by `random`. Returns false if the host does not have the chunk. */
bool sim_disk_rot(struct sim_host *h, const struct digest *d, uint64_t random);
/* Flips a bit of this stored byte of the chunk. Returns false if the host has no uncompressed whole copy. */
bool sim_disk_rot_byte(struct sim_host *h, const struct digest *d, size_t offset);

/* ---- the network between hosts ----------------------------------------------------------------------------------- */

/*
 * The quality of one direction between two hosts. As in TCP, a lost or late packet delays everything behind it on its
 * connection, or breaks the connection. Different connections are not ordered.
 */
struct sim_link {
    uint32_t delay_us;          /* Minimum delay. */
    uint32_t jitter_us;         /* Mean of an exponential delay that is added. */
    uint32_t loss_millionths;   /* Per segment. Retransmitted after 200 ms, with exponential backoff. */
    uint32_t reset_millionths;  /* Per segment. The connection is reset at both ends. */
    uint32_t garble_millionths; /* Per delivery. One bit flips, undetected by TCP's checksum. */
    uint32_t bytes_per_ms;      /* Bandwidth of each connection, or 0 for no limit. */
};
void sim_link_get(const struct sim *s, uint32_t from, uint32_t to, struct sim_link *ret_link);
void sim_link_set(struct sim *s, uint32_t from, uint32_t to, const struct sim_link *link);
/* Sets the delay and the bandwidth between a host and its remote clients, in both directions. */
void sim_client_link_set(struct sim_host *h, uint32_t delay_us, uint32_t bytes_per_ms);
/* Blocks or unblocks one direction. Connections stall, and break at their timeout (about NET_STALL_MS by default). */
void sim_link_block(struct sim *s, uint32_t from, uint32_t to, bool blocked);
/* Sends new connections from `from` to the address of `to` to the host `instead`. 0 ends the redirect. */
void sim_link_redirect(struct sim *s, uint32_t from, uint32_t to, uint32_t instead);
/* Holds back deliveries until `until_us`. */
void sim_link_clog(struct sim *s, uint32_t from, uint32_t to, uint64_t until_us);
/* Blocks both directions between every host for which in_first_part[number] is true and every other. The array has
 * hosts + 1 elements. */
void sim_partition(struct sim *s, const bool *in_first_part);
/* Removes all blocks and clogs. */
void sim_heal(struct sim *s);

/* ---- simulated clients: local connections to a host -------------------------------------------------------------- */

struct sim_client_events {
    void (*connected)(void *ctx);
    void (*received)(void *ctx, const uint8_t *bytes, size_t size);
    void (*drained)(void *ctx); /* Optional. All buffered bytes have been sent. */
    /* Called once, last. The client must not be used afterwards. The status is as for net_handler.closed. */
    void (*closed)(void *ctx, int status);
    void *ctx;
};
/* Opens a LOCAL connection. This leads to `connected`, or to `closed` with ERR_UNREACHABLE if the host is down. */
struct sim_client *sim_client_open(struct sim_host *h, const struct sim_client_events *events);
/* The same for a remote client, which connects to the PEER listener on this port. Its link has no faults. */
struct sim_client *sim_client_dial(struct sim_host *h, uint16_t port, const struct sim_client_events *events);
int sim_client_send(struct sim_client *c, const uint8_t *bytes, size_t size); /* May return ERR_CLOSED. */
size_t sim_client_unsent(const struct sim_client *c);
struct blob *sim_client_shared(const struct sim_client *c); /* The memory that the node has offered, or NULL. */
void sim_client_pause(struct sim_client *c);                /* Stops reading. */
void sim_client_resume(struct sim_client *c);
void sim_client_close(struct sim_client *c);

#endif
