/* A simulated world: many nodes in one process, under one virtual clock. It implements node/port/ for every host, so
 * a node cannot tell it from the real one. Everything that happens follows from the seed: the same seed gives the same
 * run, event by event, and the same hash of it.
 *
 * One thread. Nothing happens but inside sim_run*(); every callback into a node or a scenario is one event, taken from
 * one queue ordered by (virtual time, order of scheduling).
 *
 *   down ──sim_host_start──▶ up ──sim_host_pause──▶ (all its events wait) ──▶ up
 *    ▲                       │
 *    └───sim_host_crash──────┘
 *
 * Times are virtual microseconds since the start of the world. */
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
#define SIM_WALL_START_MS 1700000000000u /* what a perfect wall clock shows at virtual time 0 */
#define SIM_MS 1000u
#define SIM_SECOND 1000000u
#define SIM_FOREVER UINT64_MAX
#define SIM_SLOWNESS_MAX 1000
#define SIM_DRIFT_PPM_MAX 500 /* as far as a kernel's clock discipline goes */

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
    uint32_t hosts;          /* numbered 1..hosts, all down at first */
    uint64_t capacity_bytes; /* of each host's file system */
    /* One line for every event, without a line end; NULL: none. */
    void (*trace)(void *ctx, uint64_t now_us, const char *line);
    void *trace_ctx;
};

/* Fresh ones for every start; they end with the crash. */
struct sim_ports {
    struct clock *clock;
    struct random *random;
    struct net *net;
    struct disk *disk;
};

/* What runs on the hosts. */
struct sim_program {
    /* A host starts: make a node on these ports. */
    void (*boot)(void *ctx, struct sim_host *h, const struct sim_ports *ports);
    /* A host crashed: free the node. The ports are dead already: no callback will be made, and every call on them is
     * harmless and does nothing (net_send: ERR_CLOSED). Disk operations under way are the node's memory: their `done`
     * is not called any more, unless this asks for it by sim_host_abandon_ops. The ports are gone when it returns. */
    void (*dead)(void *ctx, struct sim_host *h);
    /* An event of a host that is up has been run: for looking, not for doing. May be NULL. */
    void (*after)(void *ctx, struct sim_host *h);
    void *ctx;
};

struct sim *sim_new(const struct sim_options *options, const struct sim_program *program);
/* Closes every client (ERR_CLOSED; no new one may be opened then), and crashes every host that is up. */
void sim_free(struct sim *s);

/* A fast digest, where nobody looks for collisions. */
uint64_t sim_fold(uint64_t hash, const void *data, size_t size);

uint64_t sim_now_us(const struct sim *s);
uint64_t sim_seed(const struct sim *s);
/* Digest of everything that has happened: every event delivered, with its time, host, and bytes. */
uint64_t sim_hash(const struct sim *s);
/* Folds something the scenario did or saw into the hash, and into the trace. */
void sim_note(struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Into the trace alone: how something is said changes no run. */
void sim_remark(const struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
uint64_t sim_events_count(const struct sim *s);
/* Runs the next event; false when there is none at or before until_us (the clock then stands at until_us). */
bool sim_step(struct sim *s, uint64_t until_us);
void sim_run_until(struct sim *s, uint64_t until_us);
/* Host 0: of the scenario. */
void sim_event_init(struct event *e, void (*fire)(struct event *e), uint32_t host);
void sim_at(struct sim *s, struct event *e, uint64_t at_us);
void sim_cancel(struct sim *s, struct event *e);

/* ---- hosts ------------------------------------------------------------------------------------------------------- */

uint32_t sim_hosts(const struct sim *s);
struct sim_host *sim_host(struct sim *s, uint32_t number); /* 1..hosts */
uint32_t sim_host_number(const struct sim_host *h);
uint32_t sim_host_boots(const struct sim_host *h); /* how often it was started */
struct sim *sim_host_sim(struct sim_host *h);
bool sim_host_up(const struct sim_host *h);
/* "nodeN:7440", as long as it was given no other */
const char *sim_host_addr(const struct sim_host *h);

enum sim_crash {
    SIM_CRASH_PROCESS, /* the kernel lives: connections are closed, dialling is refused */
    SIM_CRASH_POWER    /* nobody is told: peers keep half-open connections, dialling times out */
};
/* Either way the transaction that was being committed is kept whole or lost whole, by the draw; what was queued behind
 * it, and what had run lazily but was not being committed yet, is lost. */
/* The host must be down. */
void sim_host_start(struct sim_host *h);
/* The host must be up. Not from inside a callback of the host's own node. */
void sim_host_crash(struct sim_host *h, enum sim_crash how);
/* From inside `dead` only: calls `done` of every operation that was under way, so that a node which has been told to
 * stop can free them: status 0 for writes, whether they were kept or lost, ERR_ABORTED for reads and work. Lazy ones
 * that were not told that they ran get `ran` first, whether they ran or not. */
void sim_host_abandon_ops(struct sim_host *h);
/* Nothing of the host runs until then: the process is stopped, or its machine swaps. */
void sim_host_pause(struct sim_host *h, uint64_t until_us);
/* The same of the whole machine: what it was to be woken for comes so much later. */
void sim_host_sleep(struct sim_host *h, uint64_t until_us);
/* Its processor is so many times slower from here on, as where many machines share one: each event then takes time, and
 * those after it wait. 1: nothing takes time. */
void sim_host_slow(struct sim_host *h, uint32_t factor);
/* What the host has just done took so much more time of a processor that nobody shares. */
void sim_host_work(struct sim_host *h, uint64_t us);
void sim_host_step_wall(struct sim_host *h, int64_t by_ms);
void sim_host_set_wall(struct sim_host *h, int64_t off_ms); /* from the right time */
/* The clocks of a majority are right, but for this much: then nothing that users hear may lie further ahead. What they
 * hear is compared with sim_wall_latest_ms; UINT64_MAX: as long as nothing is promised. */
void sim_promise_wall(struct sim *s, uint64_t off_ms_max);
uint64_t sim_wall_latest_ms(const struct sim *s);
/* Both clocks run that much faster from here on; a start keeps it. */
void sim_host_set_rate(struct sim_host *h, int32_t drift_ppm);
/* Every connection of the host with others breaks at once, seen at both ends. */
void sim_host_reset(struct sim_host *h);
/* A router has forgotten some of the host's connections with others, so many in a million: nothing passes on them any
 * more, and nobody is told. New ones work. Returns how many. */
uint32_t sim_host_forget(struct sim_host *h, uint32_t millionths);
/* The host is "node<place>:port" from here on; place 0: it has no address, and hears nobody. Nothing passes on its
 * connections with others, unless it comes back; the old address is nobody's, or whose it becomes. Nobody may be at the
 * new one. Port 0: the same, which a host that is up keeps. */
void sim_host_readdress(struct sim_host *h, uint32_t place, uint16_t port);
/* All hosts are on one local network: datagrams to it reach them. */
void sim_set_near(struct sim *s);
void sim_set_named(struct sim *s); /* SIM_DOMAIN names all hosts, where they are by then */
/* Nobody can connect to it from now on: a router lets nothing in. */
void sim_host_hide(struct sim_host *h);
bool sim_host_hidden(const struct sim_host *h);
/* The host is behind this NAT router from now on: only hosts behind the same one can connect to it or send it
 * datagrams. 0: it is behind none. Open connections stay. */
void sim_host_set_router(struct sim_host *h, uint32_t router);
uint32_t sim_host_router(const struct sim_host *h);
uint32_t sim_host_place(const struct sim_host *h); /* a host is at the place of its number first */
/* The environments, to look into or to damage between events. They outlive crashes. */
struct store *sim_host_store(struct sim_host *h, enum disk_env env);

/* What the next start will be told about the environment, for faults to say what they did. It is told
 * until it is settled. */
struct store_report *sim_host_report(struct sim_host *h, enum disk_env env);

/* ---- disks ------------------------------------------------------------------------------------------------------- */

/* Every latency of the environment is multiplied; 1 is normal. */
void sim_disk_slow(struct sim_host *h, enum disk_env env, uint32_t factor);
/* Nothing completes before then. */
void sim_disk_hang(struct sim_host *h, uint64_t until_us);
/* The same of one environment, whatever becomes of the others. */
void sim_disk_hang_one(struct sim_host *h, enum disk_env env, uint64_t until_us);
/* Others take so much of the file system that no more than `left_bytes` of it are free; SIM_DISK_EMPTY: they go. A
 * commit that then does not fit waits for space, or refuses its chunks. */
#define SIM_DISK_EMPTY UINT64_MAX
void sim_disk_fill(struct sim_host *h, uint64_t left_bytes);
bool sim_disk_paused(const struct sim_host *h); /* a commit waits for space */
/* So much more than it uses is the node allowed to have (as by --capacity); SIM_DISK_EMPTY: everything. */
void sim_disk_allow(struct sim_host *h, uint64_t more_bytes);
/* The system lets the node map so many bytes of its files (as by ulimit -v); SIM_DISK_EMPTY: as many as it wants. */
void sim_disk_map(struct sim_host *h, uint64_t address_bytes);
/* What is free inside the files of chunks lies in pieces from here on: little of it can take a whole chunk, so the
 * files grow. */
void sim_disk_scatter(struct sim_host *h);
/* Of the file system; the stores' files included in what is not. */
uint64_t sim_disk_free_bytes(const struct sim_host *h);
/* The next commit of the environment fails, unless the host is started again before. */
void sim_disk_fail_commit(struct sim_host *h, enum disk_env env);
/* That part of the reads of chunks find the bytes of another chunk. */
void sim_disk_misread(struct sim_host *h, uint32_t millionths);
/* None of these faults is left. */
void sim_disk_repair(struct sim_host *h);
/* The page of the tree that leads to this chunk is garbage: whoever comes to it gets ERR_CORRUPT. A start finds it only
 * after a writer has failed on it; then a piece from the middle of the chunk is lost, and the tree is whole. */
void sim_disk_break_page(struct sim_host *h, const struct digest *chunk);
bool sim_disk_page_broken(const struct sim_host *h);
/* Everything is lost. The host must be down. */
void sim_disk_wipe(struct sim_host *h);
/* The environment lies in the host's directory. Opening makes what does not, of all of them. */
bool sim_disk_holds(const struct sim_host *h, enum disk_env env);
void sim_disk_make(struct sim_host *h);
/* That environment is lost, with its directory. The host must be down. */
void sim_disk_lose(struct sim_host *h, enum disk_env env);
/* The log or the state has lost its contents, and reports that at the next start. The host must be down. */
void sim_disk_ruin(struct sim_host *h, enum disk_env env);
/* As a program that removes what an unfinished beginning left, before it opens anything. */
void sim_disk_empty(struct sim_host *h);
/* What lies on the disks of a host, as a backup, a snapshot or a cloned machine holds it: whole transactions, of all
 * environments at one moment. */
struct sim_copy;
struct sim_copy *sim_disk_copy(struct sim_host *h);
#define SIM_ENVS_ALL ((1u << DISK_ENVS) - 1)
/* The copy takes the place of what is there, in some of the environments (a bit each). The host, which need not be the
 * one that was copied, must be down. The copy stays the caller's. */
void sim_disk_put_back(struct sim_host *h, const struct sim_copy *copy, unsigned envs);
/* The directory is another one with the same content from here on, as after a backup or a move to a new disk. The host
 * must be down. */
void sim_disk_move(struct sim_host *h);
struct store *sim_copy_store(const struct sim_copy *copy, enum disk_env env);
void sim_copy_free(struct sim_copy *copy); /* NULL is fine */
/* Whether records of the host's journal are kept apart from here on, so that they can be lost. */
void sim_journal_keep(struct sim_host *h, bool keep);
/* So many records can be lost by now. */
uint32_t sim_journal_kept(const struct sim_host *h);
/* So many records, `behind` the newest, do not match their checksums any more: what they wrote is as it was before, but
 * for what was written since, and the next start is told. `entries`: only entries of logs, as all else was settled
 * beside the journal. False: they are not kept. The host must be down. */
bool sim_journal_lose(struct sim_host *h, uint32_t behind, uint32_t count, bool entries);
/* One bit of a row, its value or its checksum, changes where it lies; or of its value, under a checksum that matches,
 * as if it had been written wrong. False: there is no such row. */
bool sim_disk_rot_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key, uint64_t random);
bool sim_disk_forge_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key, uint64_t random);
/* One bit of what is stored of this chunk is another from here on, drawn from `random`. False: the chunk is not there.
 */
bool sim_disk_rot(struct sim_host *h, const struct digest *d, uint64_t random);

/* ---- the network between hosts ----------------------------------------------------------------------------------- */

/* Of one direction between two hosts. Streams stay streams: what a packet suffers shows as a delay of everything
 * behind it on its connection, or as the end of the connection; connections overtake each other freely. */
struct sim_link {
    uint32_t delay_us;          /* at least */
    uint32_t jitter_us;         /* mean of an exponential, on top */
    uint32_t loss_millionths;   /* per flight: sent again after 200 ms, doubling */
    uint32_t reset_millionths;  /* per flight: the connection breaks, seen at both ends */
    uint32_t garble_millionths; /* per delivery: one bit is another, and the checksums do not show it */
    uint32_t bytes_per_ms;      /* that one connection carries at most; 0: there is no such limit */
};
void sim_link_get(const struct sim *s, uint32_t from, uint32_t to, struct sim_link *ret_link);
void sim_link_set(struct sim *s, uint32_t from, uint32_t to, const struct sim_link *link);
/* Nothing passes from -> to. Connections wait, and break after their own timeout (10 to 60 s). */
void sim_link_block(struct sim *s, uint32_t from, uint32_t to, bool blocked);
/* Whoever is dialled by that address is another host, which answers to it where `from` is; 0: the one it belongs to.
 * What is open stays. */
void sim_link_redirect(struct sim *s, uint32_t from, uint32_t to, uint32_t instead);
/* Arrivals are held back until then. */
void sim_link_clog(struct sim *s, uint32_t from, uint32_t to, uint64_t until_us);
/* Blocks both directions between every host for which in_first_part[number] is true and every other. The array has
 * hosts + 1 elements. */
void sim_partition(struct sim *s, const bool *in_first_part);
/* No block and no clog is left. */
void sim_heal(struct sim *s);

/* ---- simulated clients: local connections to a host -------------------------------------------------------------- */

struct sim_client_events {
    void (*connected)(void *ctx);
    void (*received)(void *ctx, const uint8_t *bytes, size_t size);
    void (*drained)(void *ctx); /* optional: nothing is unsent any more */
    /* Once, always last: the client is gone when it returns. The status is as for net_events.closed. */
    void (*closed)(void *ctx, int status);
    void *ctx;
};
/* Opens a LOCAL connection; ends in connected, or in closed(ERR_UNREACHABLE) when the host is down. */
struct sim_client *sim_client_open(struct sim_host *h, const struct sim_client_events *events);
/* The same for a remote client, which connects to the PEER listener on this port. Its link has no faults. */
struct sim_client *sim_client_dial(struct sim_host *h, uint16_t port, const struct sim_client_events *events);
int sim_client_send(struct sim_client *c, const uint8_t *bytes, size_t size); /* ERR_CLOSED */
size_t sim_client_unsent(const struct sim_client *c);
void sim_client_pause(struct sim_client *c); /* it reads nothing any more */
void sim_client_resume(struct sim_client *c);
void sim_client_close(struct sim_client *c);

#endif
