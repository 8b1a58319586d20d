/*
 * The node's metrics, one row each. `shoal metrics` prints them in the Prometheus text format (version 0.0.4), and
 * METRICS.md lists them.
 *
 * A node has one struct metrics. Modules update its fields on the loop thread, without locking or allocation. Gauges,
 * and counters that other modules keep anyway, are collected on request (node/runtime/gauges.c).
 */
#ifndef SHOAL_METRICS_H
#define SHOAL_METRICS_H

#include <stddef.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/base/corruption.h"

/*
 * X(type, name, label, label, help). Each row becomes a field of struct metrics, with one element per combination of
 * label values. The exported name has the prefix shoal_ and a suffix for its type. Names include their unit.
 */
#define METRICS(X)                                                                                                   \
    X(GAUGE, start_time_seconds, NONE, NONE, "Time at which this node started, in seconds since the Unix epoch.")    \
    X(COUNTER, operations, OPERATION, RESULT, "Client requests completed, by operation and result.")                 \
    X(DURATION, operation_duration, OPERATION, NONE, "Time from a client request to the end of its response.")       \
    X(GAUGE, operations_waiting, NONE, NONE, "Client requests in progress.")                                         \
    X(GAUGE, clients_bytes, NONE, NONE, "Bytes received from clients and not stored yet.")                           \
    X(COUNTER, client_received_bytes, NONE, NONE, "Bytes of uploads and transactions received from clients.")        \
    X(COUNTER, client_sent_bytes, NONE, NONE, "Bytes of file content sent to clients.")                              \
    X(COUNTER, client_shared_bytes, NONE, NONE, "Bytes of file content sent to local clients in shared memory.")     \
    X(COUNTER, clients_given_up, NONE, NONE, "Uploads aborted because the client stopped sending data.")             \
    X(COUNTER, peer_sent_bytes, LANE, NONE, "Bytes sent to other nodes.")                                            \
    X(COUNTER, peer_received_bytes, LANE, NONE, "Bytes received from other nodes.")                                  \
    X(COUNTER, peer_dials, NONE, NONE, "Connection attempts to other nodes.")                                        \
    X(GAUGE, peer_requests_waiting, NONE, NONE, "Requests to other nodes that await a response.")                    \
    X(GAUGE, peer_calls_waiting, NONE, NONE, "Requests from other nodes that are in progress.")                      \
    X(GAUGE, members, NONE, NONE, "Members of the swarm that are not gone, including this node.")                    \
    X(GAUGE, members_heard, NONE, NONE, "Members reachable from this node, including itself.")                       \
    X(GAUGE, members_relayed, NONE, NONE, "Members that this node reaches through a relay.")                         \
    X(GAUGE, relay_circuits, NONE, NONE, "Circuits that this node relays for other members.")                        \
    X(COUNTER, relay_circuits_opened, NONE, NONE, "Circuits that this node has connected as a relay.")               \
    X(COUNTER, relay_circuits_refused, NONE, NONE, "Circuits refused because this relay was at its limit.")          \
    X(COUNTER, relayed_bytes, LANE, NONE, "Bytes that this node has forwarded as a relay.")                          \
    X(GAUGE, relay_buffered_bytes, NONE, NONE, "Bytes queued in this relay for slow receivers.")                     \
    X(GAUGE, protocol_active, NONE, NONE, "Active protocol version of the swarm.")                                   \
    X(GAUGE, protocol_newest, NONE, NONE, "Newest protocol version that this node supports.")                        \
    X(GAUGE, verdict, NONE, NONE, "The verdict of 'shoal status': 0 ok, 1 degraded, 2 unavailable.")                 \
    X(GAUGE, arcs_led, NONE, NONE, "Arcs that this node leads.")                                                     \
    X(GAUGE, arcs_healthy, NONE, NONE, "Arcs led by this node that have all their replicas.")                        \
    X(GAUGE, arcs_under_replicated, NONE, NONE,                                                                      \
      "Arcs that lack a replica, each counted by its leader or one replica.")                                        \
    X(COUNTER, raft_elections_begun, NONE, NONE, "Elections started by replicas on this node.")                      \
    X(COUNTER, raft_elections_won, NONE, NONE, "Elections won by replicas on this node.")                            \
    X(COUNTER, raft_commits, NONE, NONE, "Commits of one or more entries in groups led by this node.")               \
    X(COUNTER, raft_committed_entries, NONE, NONE, "Entries committed in groups led by this node.")                  \
    X(COUNTER, raft_messages, NONE, NONE, "Raft messages sent.")                                                     \
    X(GAUGE, raft_log_bytes, NONE, NONE, "Memory used by the retained Raft log entries of all local replicas.")      \
    X(COUNTER, proposals_refused, RESULT, NONE, "Proposals refused by groups led by this node, by reason.")          \
    X(GAUGE, group_calls_waiting, NONE, NONE, "Proposals and queries of this node that await a group's response.")   \
    X(COUNTER, txns_decided, NONE, NONE, "Cross-group transactions that this node coordinated to a decision.")       \
    X(COUNTER, txns_pushed, NONE, NONE, "Times a transaction queried the outcome of a conflicting one.")             \
    X(COUNTER, txns_late, NONE, NONE, "Transaction decisions that this node delivered in place of the coordinator.") \
    X(COUNTER, snapshots_sent, NONE, NONE, "Group snapshots sent to other nodes.")                                   \
    X(COUNTER, snapshots_installed, NONE, NONE, "Group snapshots installed on this node.")                           \
    X(GAUGE, backlog_bytes, NONE, NONE, "Log entries kept on disk for replicas that are behind.")                    \
    X(COUNTER, backlog_sent_bytes, NONE, NONE, "Log entries sent from disk to replicas that were behind.")           \
    X(COUNTER, groups_compared, NONE, NONE, "Completed comparisons of all replicas of a group led by this node.")    \
    X(COUNTER, chunks_repaired, NONE, NONE, "Missing or corrupt chunks fetched from other nodes.")                   \
    X(COUNTER, chunks_repaired_bytes, NONE, NONE, "Bytes of missing or corrupt chunks fetched from other nodes.")    \
    X(COUNTER, chunk_repair_retries, NONE, NONE, "Chunk repairs that failed and were retried.")                      \
    X(COUNTER, chunk_fetches_late, NONE, NONE, "Chunk reads sent to a second node because the first was slow.")      \
    X(COUNTER, chunks_preloaded, NONE, NONE, "Chunks read ahead from this node's disk for long reads on any node.")  \
    X(COUNTER, chunks_decoded, NONE, NONE, "Chunks rebuilt from erasure-coded shards.")                              \
    X(GAUGE, chunk_repairs_waiting, NONE, NONE, "Chunks queued for repair.")                                         \
    X(GAUGE, repair_left_bytes, NONE, NONE, "Estimated bytes left to fetch for repair and rebalancing.")             \
    X(GAUGE, repair_left_seconds, NONE, NONE, "Time that those bytes take at the recent rate; 0 if unknown.")        \
    X(GAUGE, repair_paused_arcs, NONE, NONE, "Arcs whose rebuild on this node waits for free space.")                \
    X(GAUGE, chunks_lost, NONE, NONE, "Chunks that this node needs and that no replica can supply.")                 \
    X(GAUGE, lost_check_running, NONE, NONE, "1 while this node checks whether chunks are lost.")                    \
    X(GAUGE, lost_unlisted_files, NONE, NONE, "Unreadable files of a rescue that 'shoal lost' may omit.")            \
    X(GAUGE, witness_chunks, NONE, NONE, "Chunks that this witness holds until all other voters have them.")         \
    X(COUNTER, chunks_coded_written, NONE, NONE, "Chunks that this node wrote as shards.")                           \
    X(COUNTER, chunks_coded_fallbacks, NONE, NONE, "Chunks written whole because a replica could not take a shard.") \
    X(GAUGE, chunks_coded, NONE, NONE, "Erasure-coded chunks in the arcs that this node leads.")                     \
    X(GAUGE, chunks_coded_bytes, NONE, NONE, "Content bytes of those chunks.")                                       \
    X(GAUGE, arcs_without_spare_shard, NONE, NONE, "Arcs led here with coded chunks and no shard to spare.")         \
    X(COUNTER, chunks_swapped, NONE, NONE, "Local copies of chunks replaced by shards.")                             \
    X(COUNTER, conversion_references, NONE, NONE, "References that leaders read to find chunks to code or decode.")  \
    X(COUNTER, chunks_spared_bytes, NONE, NONE, "Chunk bytes not sent because the receiving node already had them.") \
    X(COUNTER, digest_chunks, NONE, NONE, "Chunks hashed in batches. Divide by the batches for the mean size.")      \
    X(COUNTER, digest_batches, NONE, NONE, "Batches of chunks hashed together.")                                     \
    X(COUNTER, scrubbed_rows, NONE, NONE, "Rows verified by the scrub.")                                             \
    X(COUNTER, scrubbed_chunks, NONE, NONE, "Chunks verified by the scrub.")                                         \
    X(COUNTER, damage_found, CORRUPTION, NONE, "Corruption found in this node's data, by kind.")                     \
    X(COUNTER, damage_mended, CORRUPTION, NONE, "Corruption repaired in this node's data, by kind.")                 \
    X(GAUGE, disk_capacity_bytes, NONE, NONE, "Bytes that this node may use.")                                       \
    X(GAUGE, disk_used_bytes, NONE, NONE, "Bytes that this node uses.")                                              \
    X(GAUGE, disk_free_bytes, NONE, NONE, "Bytes free on the file system of this node.")                             \
    X(GAUGE, disk_usable_bytes, NONE, NONE, "Bytes of file data that still fit on this node.")                       \
    X(COUNTER, disk_refusals, STORE, NONE, "Writes refused because the disk was full.")                              \
    X(DURATION, disk_commit_duration, STORE, NONE, "Time to commit and sync a storage transaction.")                 \
    X(COUNTER, disk_commit_bytes, STORE, NONE, "Bytes written to disk by storage transactions.")                     \
    X(GAUGE, disk_operations_waiting, STORE, NONE, "Disk operations queued or in progress.")

#define METRIC_OPERATIONS 152 /* indexed by the request numbers of node/wire/client.h */
#define METRIC_LANES 2        /* enum lane */
#define METRIC_STORES 3       /* enum disk_env */
#define METRIC_ONE_MORE(code, name, sentence) +1
enum { METRIC_RESULTS = 1 ERR_TABLE(METRIC_ONE_MORE) }; /* metric_result() */
#undef METRIC_ONE_MORE

static inline unsigned metric_result(int status) {
    CHECK(status <= 0 && status > -METRIC_RESULTS);
    return (unsigned)-status;
}

/*
 * A latency histogram. Bucket i counts durations above those of bucket i - 1, up to 2^i * 16 us. The last bucket has no
 * upper limit.
 */
#define DURATIONS_FIRST_BITS 4
#define DURATIONS_BUCKETS 24

struct durations {
    uint64_t buckets[DURATIONS_BUCKETS];
    uint64_t sum_us;
};

static inline void durations_add(struct durations *d, uint64_t us) {
    uint64_t above = us > 0 ? (us - 1) >> DURATIONS_FIRST_BITS : 0;
    unsigned bucket = above > 0 ? 64 - (unsigned)__builtin_clzll(above) : 0;
    d->buckets[bucket < DURATIONS_BUCKETS ? bucket : DURATIONS_BUCKETS - 1]++;
    d->sum_us += us;
}
uint64_t durations_count(const struct durations *d);

#define METRIC_OF_COUNTER uint64_t
#define METRIC_OF_GAUGE uint64_t
#define METRIC_OF_DURATION struct durations
#define METRIC_BY_NONE
#define METRIC_BY_OPERATION [METRIC_OPERATIONS]
#define METRIC_BY_RESULT [METRIC_RESULTS]
#define METRIC_BY_LANE [METRIC_LANES]
#define METRIC_BY_STORE [METRIC_STORES]
#define METRIC_BY_CORRUPTION [CORRUPTION_KINDS_COUNT]

struct metrics {
#define METRIC_FIELD(type, name, first, second, help) METRIC_OF_##type name METRIC_BY_##first METRIC_BY_##second;
    METRICS(METRIC_FIELD)
#undef METRIC_FIELD
    const char *operation_names[METRIC_OPERATIONS]; /* NULL: there is no such operation */
};

/*
 * Appends the Prometheus text from the series with the index `first` on, for as long as `out` has space. Returns the
 * index of the next page, or 0 after the last. Series that are zero are included, and a histogram is never divided.
 */
uint32_t metrics_write_page(const struct metrics *m, uint32_t first, struct buf *out);
/* Aggregates several nodes: adds the counters and histograms of `m` to `sum`, and keeps the maximum of each gauge. */
void metrics_add(struct metrics *sum, const struct metrics *m);

#endif
