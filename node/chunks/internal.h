/* Shared by the files of this folder only. */
#ifndef SHOAL_CHUNKS_INTERNAL_H
#define SHOAL_CHUNKS_INTERNAL_H

#include <stddef.h>

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/blob.h"
#include "node/chunks/chunks.h"
#include "node/chunks/forwarding_internal.h"
#include "node/chunks/hashing_internal.h"
#include "node/chunks/runs_internal.h"
#include "node/chunks/stripes_internal.h"

#define CHUNKS_WRITTEN 256

struct chunks {
    struct chunks_params params;
    bool stopped;

    /* store.c and serve.c */
    TAILQ_HEAD(, arrival) arrivals;
    TAILQ_HEAD(, incoming) incoming; /* received puts that have no response yet */
    uint64_t waiting_bytes;          /* of incoming and arrivals */
    uint64_t writing_bytes;          /* the part that is queued for the disk */
    uint64_t deferred_behind_bytes;  /* of those, the part that received chunks wait for before they are hashed */
    bool is_yielding;                /* see chunks_set_yielding */
    uint64_t announced_until_ms;     /* a writer has recently announced a chunk to this node */
    struct {
        struct timer timer;
        uint32_t count, writing; /* the chunks of the last batch, and those that have not ended */
        uint64_t began_ms, gather_ms;
    } batch;

    uint32_t client_reads; /* fetches and gets for which a client waits (yield.c) */

    /* serve_get.c */
    bool compares_shard;    /* a peer doubted a local shard, and a fetch checks it */
    struct digest compared; /* the chunk of that shard */
    TAILQ_HEAD(, chunk_reply) deferred_gets;
    struct timer deferred_gets_timer;

    /* write.c and write_shards.c */
    struct chunk_runs runs;
    TAILQ_HEAD(, chunk_write) writes;
    TAILQ_HEAD(, shard_write) shard_writes;
    bool has_thin_uplink;
    struct chunk_source *sources; /* by node (sources.c) */
    bool written_before;          /* the last chunk that became durable was a duplicate */
    struct written {
        struct digest digest;
        struct version version; /* for which it is durable */
    } written[CHUNKS_WRITTEN];  /* recently durable chunks, hashed by digest */

    /* slow_disk.c */
    struct {
        struct durations commits; /* at the last check */
        uint64_t committed_bytes; /* likewise */
        uint64_t commit_ms;       /* the last sample */
        uint32_t samples;         /* slow ones in a row */
    } slow_disk;

    /* fetch.c and latency.c */
    TAILQ_HEAD(, fetch) fetches;
    TAILQ_HEAD(, fetch_attempt) attempts;
    TAILQ_HEAD(, fetch_request) requests;
    struct latency *latencies; /* by node */

    struct stripes stripes;

    /* Each of these belongs to one other file. */
    TAILQ_HEAD(, marking) markings;
    TAILQ_HEAD(, confirmation) confirmations;
    TAILQ_HEAD(, lost_listing) lost_listings;
    LIST_HEAD(, reclaim) reclaims;
    struct forwarding forwarding;
    struct hashing *hashing;
    struct repair *repair;
    struct swaps *swaps;
    struct drops *drops;
    struct sweep *sweep;
    struct witness *witness;
    struct scrub *scrub;
};

/* slow_disk.c */
bool slow_disk_at(const struct chunks *c, uint32_t node);
/* Whether some holders are slow, but a majority is not. Otherwise full copies would only add to the work (I14). */
struct shard_holders;
bool slow_disk_delays_shards(const struct chunks *c, const struct shard_holders *holders);

/* yield.c */
void yield_note_client(struct chunks *c, size_t bytes); /* A client's read or write has ended. */
#define YIELD_SCAN_SHARE 8 /* Beside clients, a routine scan takes this fraction of the time. */
bool yield_has_clients(const struct chunks *c);
/* Returns the time after which background work should try again, or 0 if it may start now. */
uint64_t yield_wait_ms(struct chunks *c, enum pace_work work, enum pace_purpose purpose, uint64_t lasts_ms);

/* sources.c */
void sources_release(struct chunks *c);

/* write.c: makes the chunks of this node's clients durable */
/* Sends an OP_CHUNK_PUT with these bytes, or with NULL, a claim. Returns the id of the request. */
uint64_t chunk_put_send(struct chunks *c, uint32_t node, struct chunk_put_request request, struct blob *bytes,
                        peers_reply_cb *cb, void *ctx);
void chunk_write_release(struct chunks *c);

/* store.c: writes chunks to the local disk, ordered so that no earlier removal can delete them */
typedef void store_chunk_cb(void *ctx, int status, bool before); /* before: the chunk was already stored */
/*
 * Stores a chunk that `version` references, or with NULL, that any version references. With `wait`, holds the bytes
 * until the reference is applied here. Takes over the reference to `bytes`, whose digest must have been verified. NULL
 * bytes are a claim that the chunk is already stored, which fails with ERR_NOT_FOUND if it is not.
 */
void store_chunk(struct chunks *c, uint32_t group, const struct digest *digest, const struct version *version,
                 struct blob *bytes, bool wait, store_chunk_cb *cb, void *ctx);
/* The same in any form. A claim of CHUNK_SHARD is met by any form, and other claims only by a full copy. */
struct store_request {
    uint32_t group;
    const struct digest *digest;
    const struct version *version;
    enum chunk_form form;
    struct blob *bytes;
    bool wait;
    bool replaces; /* chunk_replace() instead of chunk_add(), which may report ERR_EXISTS for a shard */
};
void store_chunk_as(struct chunks *c, const struct store_request *request, store_chunk_cb *cb, void *ctx);
/* Changes the form of a copy, or reports ERR_NOT_FOUND if the node has none by then. The write is queued at once, so it
 * precedes the writes and claims of later calls. The form is not CHUNK_WHOLE, so this frees space, and may use
 * the disk's reserve: callers keep only a few in flight. After ERR_NO_SPACE the old copy stays. */
void store_swap(struct chunks *c, const struct digest *digest, enum chunk_form form, struct blob *bytes,
                store_chunk_cb *cb, void *ctx);
void store_chunk_effect(struct chunks *c, const struct machine_effect *effect);
bool store_chunk_fits(const struct chunks *c, uint64_t size); /* ignores the writes that are still queued */
void store_chunk_dropped(struct chunks *c, const struct digest *digest);
void store_chunk_release(struct chunks *c);

/* serve.c: requests from other nodes */
int serve_chunk_refusal(const struct chunks *c, size_t size); /* why a chunk cannot be accepted now, or 0 */
int serve_shard_refusal(const struct chunks *c, const struct digest *digest, size_t size); /* the same for a shard */
void serve_chunk_release(struct chunks *c);

/* serve_get.c */
#define CHUNK_GET_LOST ERR_ABORTED /* the response of a replica that has declared the chunk lost */
void serve_chunk_get(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size);
void serve_get_release(struct chunks *c);

/* sizes.c */
void serve_chunk_sizes(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size);

/* confirm.c */
void serve_chunk_copies(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size);
void confirm_release(struct chunks *c);

/* fetch.c */
/* Requests the form of the chunk that one node holds. The callback must verify it. */
void fetch_request_copy(struct chunks *c, uint32_t node, const struct digest *digest, peers_reply_cb *cb, void *ctx);
/* Inside the callback of a successful fetch: the compressed form in which a peer sent the chunk, or NULL. */
struct blob *fetch_frame(const struct fetch *x);
/* Inside the callback of a failed fetch: the shard that this node sent, or NULL if it sent none with a valid checksum.
 */
struct blob *fetch_intact_shard(const struct fetch *x, uint32_t node);
/* Gives a fetch that has just begun a copy of a shard from outside the swarm. */
void fetch_add_shard(struct fetch *x, const uint8_t *bytes, size_t size);
void fetch_release(struct chunks *c);

/* lost_list.c */
void lost_list_release(struct chunks *c);
void reclaim_release(struct chunks *c);

/* repair.c: chunks that this node should hold but is missing */
int repair_new(struct chunks *c);
void repair_free(struct chunks *c);
void repair_start(struct chunks *c);
void repair_stop(struct chunks *c);
void repair_referenced(struct chunks *c, uint32_t group, uint64_t index, const struct digest *digest);
/* No writer sends this chunk, so its repair needs no grace period. */
void repair_expect_no_write(struct chunks *c, const struct digest *digest);
/*
 * Reports a corrupt local copy. If the chunk is referenced, repair pulls an intact one. The corrupt copy stays until
 * then, because the error may have been in the read, and it may be the last copy. Returns false if repair cannot track
 * another chunk; report it again later.
 */
bool repair_report_corrupt(struct chunks *c, const struct digest *digest);
bool repair_is_corrupt(const struct chunks *c, const struct digest *digest); /* whether it is known to be corrupt */
/*
 * Reports the result of reading the local copy. `acknowledged` means that a client reads a stored file, so the chunk's
 * write was acknowledged. Any other request may be for a chunk of a write that never was.
 */
void repair_note_read(struct chunks *c, const struct digest *digest, int status, bool acknowledged);
void repair_retry_if_lost(struct chunks *c,
                          const struct digest *digest); /* it was stored, or has lost its last reference */
/* Checks all references. With `trusts_index`, it opens each file only once; see chunk_is_indexed. */
void repair_audit(struct chunks *c, bool trusts_index);
bool repair_is_learner(const struct chunks *c, uint32_t group); /* whether the known voters exclude this node */

/* repair_role.c */
bool repair_is_exempt(struct chunks *c, uint32_t group); /* whether the local replica needs no chunks */

/* witness.c: releases the chunks of exempt replicas */
int witness_new(struct chunks *c);
void witness_free(struct chunks *c);
void witness_wake(struct chunks *c); /* starts its passes, which continue while the node is a witness */
void witness_stop(struct chunks *c);
/* Cancels the release of a chunk, or with NULL of all, because another node is about to rely on the local copy. */
void witness_keep(struct chunks *c, const struct digest *digest);

/* sweep.c: chunks without any reference */
int sweep_new(struct chunks *c);
void sweep_free(struct chunks *c);
void sweep_start(struct chunks *c);
void sweep_stop(struct chunks *c);
void sweep_soon(struct chunks *c);
void sweep_later(struct chunks *c); /* after the usual rest */
/* Protects a chunk that got a reference, or whose write is being queued. Returns true if its deletion was waiting. */
bool sweep_spare(struct chunks *c, const struct digest *digest);

/* drops.c: deletes chunks in small batches */
int drops_new(struct chunks *c);
void drops_free(struct chunks *c);
bool drops_add(struct chunks *c, const struct digest *digest); /* false: the queue is full, so a sweep must find it */
bool drops_spare(struct chunks *c, const struct digest *digest);
bool drops_are_crowded(const struct chunks *c); /* whether the queue is half full */

/* scrub.c: periodic verification */
int scrub_new(struct chunks *c);
void scrub_free(struct chunks *c);
void scrub_start(struct chunks *c);
void scrub_stop(struct chunks *c);

#endif
