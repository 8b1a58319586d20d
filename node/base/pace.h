/*
 * Divides a node's disk and link between clients and background work: chunk fetches, the reads that supply them,
 * conversions to shards, and outgoing snapshots.
 *
 * The rule: work that restores a copy gets half of the time, rebalancing gets an eighth, and both get all that clients
 * leave idle.
 *
 *   period    |◀──────────────── 2 s ────────────────▶|
 *   restore   |███████████████████|                   |     █ work runs beside clients
 *   rebalance |████|              |                   |
 *
 * The periods follow the swarm's agreed time, so all nodes pause together. A write needs the disks of a majority at
 * once, and a fetch needs two nodes, so independent pauses would serve neither.
 * On a slow disk or link, one chunk takes much of a period, so work must start early enough to end in its part.
 *
 * Clients do not pause in turn, and a stream of theirs takes much of the first part too. Work may therefore also start
 * while it has less than its share of the period's bytes. Rebalancing yields to restoring as it does to clients.
 *
 * The operator's limit applies in addition, to snapshots and fetched chunks together. The caller supplies the time.
 */
#ifndef SHOAL_PACE_H
#define SHOAL_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/base/throttle.h"

#define PACE_PERIOD_MS 2000

enum pace_purpose { PACE_RESTORE, PACE_REBALANCE };

/* PACE_CHUNKS are fetched or converted here, and PACE_SUPPLY is the chunks that another node's repair reads here. */
enum pace_work { PACE_SNAPSHOTS, PACE_CHUNKS, PACE_SUPPLY };

/* Clients use the logs for every write, and the chunks only for large files. The two may be on separate disks. */
enum pace_store { PACE_OF_LOGS, PACE_OF_CHUNKS, PACE_STORES };

/* The numbers are sent in FACT_REPAIR_LIMIT. */
enum pace_limit { PACE_LIMIT_NONE, PACE_LIMIT_RESTORE_SHARE, PACE_LIMIT_REBALANCE_SHARE, PACE_LIMIT_OPERATOR };

/* Starts as all zeros. */
struct pace {
    struct throttle limit; /* the operator's */
    bool has_priority;     /* the operator's: only `limit` applies */

    uint64_t used_until_ms[PACE_STORES];   /* by clients */
    uint64_t logs_used_ms, logs_streak_ms; /* the last use, and how much longer they have been used than idle */
    uint64_t restoring_until_ms;
    uint64_t next_move_ms;

    uint64_t period;                  /* its number; the next three belong to it */
    uint64_t client_bytes, own_bytes; /* of clients, and of background work */
    uint64_t waited_ms;

    uint64_t waiting_until_ms;
    enum pace_limit limited_by;
    uint64_t limited_until_ms;
};

struct pace_request {
    uint64_t now_ms, agreed_ms;
    enum pace_purpose purpose;
    bool delays_logs;  /* the work uses the disk of the logs */
    uint64_t lasts_ms; /* as expected; 0 if the work is short */
};

/* Records that clients are using the store, and the bytes of an operation that has ended. */
void pace_note_clients(struct pace *p, uint64_t now_ms, enum pace_store store, uint64_t bytes);

/* These two return the time after which to try again, or 0 if work may start now. */
uint64_t pace_share_wait_ms(struct pace *p, const struct pace_request *request);
uint64_t pace_limit_wait_ms(struct pace *p, uint64_t now_ms);

/* Charges for work that is starting. */
void pace_spend(struct pace *p, uint64_t now_ms, enum pace_work work, enum pace_purpose purpose, uint64_t bytes);
/* Returns part of a charge, if the work was smaller than expected. */
void pace_refund(struct pace *p, enum pace_work work, uint64_t bytes);

/* Returns whether a group may begin a move now. Beside clients, the moves begin one after another. */
bool pace_admits_move(struct pace *p, uint64_t now_ms);

/* Returns the cause of any substantial wait in the last few seconds. */
enum pace_limit pace_limited_by(const struct pace *p, uint64_t now_ms);

#endif
