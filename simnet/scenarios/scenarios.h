/*
 * The list of all scenarios, from which scenario.c builds its table. "I1" to "I17" are the invariants of
 * node/DESIGN.md.
 */
#ifndef SHOAL_SCENARIOS_H
#define SHOAL_SCENARIOS_H

#include "simnet/scenarios/script.h"

/* X(function, name, description) */
#define SCENARIOS_OF_CORES(X)                                                                                       \
    X(config_on_append, "config-on-append", "the old half of a joint configuration must not commit or elect alone") \
    X(new_half_alone, "new-half-alone", "the new half of a joint configuration must not commit or elect alone")     \
    X(single_step, "change-before-own-term",                                                                        \
      "a configuration change before the leader has committed an entry of its own term")                            \
    X(joint_leaderless, "joint-leaderless",                                                                         \
      "pre-votes in a partly replicated joint configuration whose leader has crashed")                              \
    X(vote_forgotten, "vote-forgotten", "a vote without a new term must be durable before it is sent")              \
    X(candidacy_forgotten, "candidacy-forgotten", "a candidate must not request votes before its own is durable")   \
    X(unfit, "unfit", "candidates with a longer but older log, or a shorter one, must lose")                        \
    X(stale_read, "stale-read", "reads at a new leader that has not committed an entry of its term")                \
    X(read_deposed, "read-deposed", "reads at an isolated leader while another takes over")                         \
    X(lease_handed_over, "lease-handed-over", "a read lease must end when its leader transfers leadership")         \
    X(lease_deposed, "lease-deposed", "lease reads at an isolated leader while another takes over")                 \
    X(single_node_ack, "single-node-ack", "a single node must not commit an entry before it is durable")            \
    X(heartbeat_commit, "heartbeat-commit", "a heartbeat's commit index must not commit a diverged log")            \
    X(ack_aba, "ack-aba", "a late acknowledgement for an index that now holds another entry")                       \
    X(durable_aba, "durable-aba", "a batch becomes durable after its entries were replaced")                        \
    X(snapshot_truncation, "snapshot-late", "a snapshot of an earlier term arrives after the log has passed it")    \
    X(snapshot_crash, "snapshot-crash", "a crash between a snapshot's installation and the entries after it")

#define SCENARIOS_OF_SWARMS(X)                                                                                         \
    X(clock_leads, "clock-leads", "I10, the root leader's clock is 400 days ahead for half a minute")                  \
    X(clock_hands_over, "clock-hands-over", "a node whose clock is a day off hands over its leaderships")              \
    X(clock_joiner, "clock-joiner", "nodes join with clocks that are a day ahead or behind")                           \
    X(clock_joining, "clock-joining", "I10, a joining node that shares the wrong clock of one member of three")        \
    X(clock_restart, "clock-restart", "I10, all nodes restart while one clock is off by years")                        \
    X(clock_behind, "clock-behind", "I8, all clocks are set back while an idle swarm is down")                         \
    X(clock_settles, "clock-settles", "idle groups restart with log stamps that are a day ahead")                      \
    X(clock_1970, "clock-1970", "I10, all nodes boot in 1970, keep and lock versions, and are corrected")              \
    X(clock_before_log, "clock-before-log", "I10, all nodes boot 100 days behind their logs, and are corrected")       \
    X(clock_years_ahead, "clock-years-ahead", "I10, all nodes boot five years ahead, and are corrected")               \
    X(clock_recovers, "clock-recovers", "old versions still expire after a boot five years ahead")                     \
    X(clock_upgrade, "clock-upgrade", "an object lock has expired in an idle arc before the upgrade to protocol 11")   \
    X(clock_doubts_alone, "clock-doubts-alone", "one leader distrusts the clocks that the others follow")              \
    X(ticket_lasts, "ticket-lasts", "tickets keep their lifetime while all clocks are stepped")                        \
    X(never_up, "never-up", "a joining node crashes after its admission and never returns")                            \
    X(hung_disk, "hung-disk", "a leader's disk hangs while it keeps sending heartbeats")                               \
    X(hung_state, "hung-state", "a leader's state store hangs while its log works")                                    \
    X(late_copy, "late-copy", "a get bypasses a slow holder of its chunk")                                             \
    X(hung_chunks, "hung-chunks", "gets and puts continue through a node whose chunk store hangs")                     \
    X(hung_disks_in_turn, "hung-disks-in-turn", "each group's leader has a hung disk in turn, under load")             \
    X(power_cut_single, "power-cut-single", "I2, a single node loses power as it acknowledges a put")                  \
    X(power_cut_all, "power-cut-all", "I2, all nodes lose power at an acknowledgement, with one slow store")           \
    X(blackout, "blackout", "all nodes repeatedly lose power under load")                                              \
    X(stored_again, "stored-again", "I2, content is removed and stored again just before a power cut")                 \
    X(again_interrupted, "again-interrupted", "I2, a repeated put reuses the chunks of an interrupted one")            \
    X(again_removed, "again-removed", "I2, a deduplicated put races with the removal of the same content")             \
    X(chunk_before_reference, "chunk-before-reference", "I2, a chunk reaches a replica before its reference")          \
    X(killed_in_store, "killed-in-store", "a node is killed while a chunk waits for its disk")                         \
    X(again_corrupt, "again-corrupt", "I8, a put must not be deduplicated against corrupt or lost copies")             \
    X(applied_apart, "applied-apart", "I1, replicas crash between committing and applying an entry")                   \
    X(stored_on_one, "stored-on-one", "I6, a put must not be acknowledged while a minority holds its chunks")          \
    X(much_to_delete, "much-to-delete", "a put must not wait for a mass deletion on slow disks")                       \
    X(disk_full, "disk-full", "other programs fill all disks until chunks are refused, then free them")                \
    X(disk_full_names, "disk-full-names", "all disks fill up until new names are refused")                             \
    X(disk_full_logs, "disk-full-logs", "all disks fill up until log entries are refused, with a power cut")           \
    X(disk_full_last_byte, "disk-full-last-byte", "all disks fill up to the last byte, and writes wait for space")     \
    X(disk_full_follower, "disk-full-follower", "one of three disks is full, and the arcs must not count as healthy")  \
    X(small_follower, "small-follower", "one small disk of three overflows, and recovers after removals (I21)")        \
    X(small_majority, "small-majority", "two small disks of three fill up, and removals still work (I21)")             \
    X(full_unnoticed, "full-unnoticed", "an entry that full followers refuse blocks no removal (I21)")                 \
    X(heap_garbage, "heap-garbage", "the space of small files returns when a third of them are removed (I21)")         \
    X(full_needed, "full-needed", "a full follower catches up when the quorum needs it (I21)")                         \
    X(removal_burst, "removal-burst", "a full follower applies many removals in commits that fit (I21)")               \
    X(overload_fair, "overload-fair", "new proposals do not starve the old ones at an overloaded leader")              \
    X(put_burst, "put-burst", "followers that the quorum needs keep the space for purges (I21)")                       \
    X(full_election, "full-election", "a new leader commits its old entries with a nearly full follower (I21)")        \
    X(full_overrun, "full-overrun", "puts that can never fit on the followers block no removal (I21)")                 \
    X(full_in_turn, "full-in-turn", "a full follower catches up when the other one becomes even fuller (I21)")         \
    X(full_trickle, "full-trickle", "no put waits for a full follower that takes an entry now and then (I21)")         \
    X(full_successor, "full-successor", "a leader does not hand over to a full follower that lacks entries (I21)")     \
    X(full_lagging, "full-lagging", "no put waits for a follower whose snapshot does not fit (I21)")                   \
    X(full_keys, "full-keys", "small keys and leases work on disks that refuse files (I21)")                           \
    X(full_retry, "full-retry", "the disks fill up between two attempts of a put, which reports its outcome")          \
    X(last_reserve, "last-reserve", "purges and tickets work when other removals no longer fit (I21)")                 \
    X(purge_waits, "purge-waits", "a purge waits for space that returns within seconds (I21)")                         \
    X(removal_waits, "removal-waits", "a removal waits for the space that earlier ones have taken for a moment (I21)") \
    X(fullest_leader, "fullest-leader", "a leader without space for removals hands over to less full voters (I21)")    \
    X(disk_full_snapshot, "disk-full-snapshot", "a node whose disk is full accepts no snapshot until there is space")  \
    X(disk_filled, "disk-filled", "the nodes fill their disks, and reuse the space of removed files")                  \
    X(capacity_used, "capacity-used", "the nodes reach their capacity, and reuse the space of removed files")          \
    X(holes_for_names, "holes-for-names", "holes punched for removed chunks must free space for new names")            \
    X(spare_pages_pinned, "spare-pages-pinned", "nearly full disks whose spare pages a reader pins")                   \
    X(chunks_scattered, "chunks-scattered", "nearly full disks whose free pages are fragmented")                       \
    X(address_space_used, "address-space-used", "nodes with little address space for their mapped files")              \
    X(distant, "distant", "idle connections are pruned again after a request and after a failure")                     \
    X(neighbours_join, "neighbours-join", "a join, a failure and a restart make only neighbours dial")                 \
    X(neighbours_pings, "neighbours-pings", "a busy node pings unrelated members at the long interval")                \
    X(neighbours_rack, "neighbours-rack", "30 nodes join at once, and 34 lose power at once")                          \
    X(neighbours_status, "neighbours-status", "all nodes report the same status, without dialling")                    \
    X(neighbours_usage, "neighbours-usage", "a distant member learns of a full disk")                                  \
    X(neighbours_clock, "neighbours-clock", "I10, a wrong clock on a node that is connected to a minority")            \
    X(neighbours_unobserved, "neighbours-unobserved", "a distant member fails while the root group is down")           \
    X(neighbours_sought, "neighbours-sought", "a request to a member that only the root group cannot reach")           \
    X(routes_after_table, "routes-after-table", "leaders announce routes to a node whose member table is outdated")    \
    X(route_corrected, "route-corrected", "I10, the next leader corrects a wrong route on every node")                 \
    X(neighbours_routes, "neighbours-routes", "I10, the voters of distant groups, and a forged report of them")        \
    X(neighbours_old_copy, "neighbours-old-copy", "I9, an old copy whose neighbours have changed")                     \
    X(neighbours_moved, "neighbours-moved", "I9, a copied directory that needs distant members to confirm it")         \
    X(churn, "churn", "20 changes of members in five minutes, in a swarm of any size")                                 \
    X(table_full, "table-full", "a join after all member numbers are used")                                            \
    X(distant_clone, "distant-clone", "a clone of a node to which most members have no connection")                    \
    X(deaf_leader, "deaf-leader", "a leader can send but not receive")                                                 \
    X(deaf_member, "deaf-member", "a member receives nothing from one peer, but can send to it")                       \
    X(mute_leader, "mute-leader", "a leader can receive but not send")                                                 \
    X(bridge_three, "bridge-three", "a follower cannot reach the leader, but a third node reaches both")               \
    X(bridge_five, "bridge-five", "two pairs of nodes are connected only by a bridge node, under load")                \
    X(apart_from_leaders, "apart-from-leaders", "a node is partitioned from the two leaders that its requests need")   \
    X(unreachable_by_leaders, "unreachable-by-leaders", "a node can receive from two leaders, but not send to them")   \
    X(starved_slices, "starved-slices", "three nodes get their CPUs in time slices, under load")                       \
    X(starved_slow, "starved-slow", "three nodes on very slow CPUs recover from broken sessions, under load")          \
    X(starved_rack, "starved-rack", "I14, nodes that start together and pause for seconds do not keep redialling")     \
    X(frozen_peers, "frozen-peers", "I14, a node begins few handshakes at once, and frozen peers delay no other")      \
    X(starved_one, "starved-one", "one of three nodes gets its CPU in time slices")                                    \
    X(stalled_leader, "stalled-leader", "a put must not wait for a paused leader")                                     \
    X(flapping, "flapping", "a node's links repeatedly fail and recover")                                              \
    X(minority_hour, "minority-hour", "a node is isolated for an hour, and returns")                                   \
    X(join_in_partition, "join-in-partition", "nodes join while members are isolated")                                 \
    X(readdressed, "readdressed", "I12, a node restarts at a new address")                                             \
    X(readdressed_and_idle, "readdressed-and-idle", "a get from disconnected members that have old addresses")         \
    X(readdressed_before, "readdressed-before", "I12, a node that restarts while its old address is dialled")          \
    X(readdressed_live, "readdressed-live", "I12, running nodes change their addresses in turn")                       \
    X(readdressed_most, "readdressed-most", "I12, all nodes but one at new addresses after a power cut")               \
    X(readdressed_anew, "readdressed-anew", "I12, the nodes swap addresses in a power cut")                            \
    X(called_back, "called-back", "I12, a node that accepts no connections holds data and votes")                      \
    X(found_around, "found-around", "I12, all nodes of a LAN have new addresses after a power cut")                    \
    X(found_by_domain, "found-by-domain", "I12, all nodes have new addresses, which only DNS knows")                   \
    X(wandering, "wandering", "I12, every node changes its address twice an hour, for --minutes")                      \
    X(connections_forgotten, "connections-forgotten", "I12, a router silently forgets connections")                    \
    X(readdressed_lately, "readdressed-lately", "I12, a node learns new addresses just before it crashes")             \
    X(readdressed_announced, "readdressed-announced",                                                                  \
      "I12, a node must remember an address that the member table lacks")                                              \
    X(homes_forward_later, "homes-forward-later", "I12, a node learns the address of a port that is forwarded later")  \
    X(homes_further_address, "homes-further-address", "a new node reaches its inviter only at a further address")      \
    X(homes_nights, "homes-nights", "I12, the routers of three homes get new addresses in turn")                       \
    X(homes_router_restarts, "homes-router-restarts", "routers that restart in turn are not blamed for their MTU")     \
    X(homes_port_closes, "homes-port-closes", "I22, a port closes while its sessions stay open")                       \
    X(homes_check_pending, "homes-check-pending", "I22, a port without a result of its check is no relay")             \
    X(homes_late_report, "homes-late-report", "I22, ok-to-stop needs the report of every running member")              \
    X(homes_relay_lost, "homes-relay-lost", "I12, another home takes over from the only open one")                     \
    X(homes_one_lan, "homes-one-lan", "I22, two closed nodes that dial each other need no relay")                      \
    X(homes_move_in, "homes-move-in", "I12, nodes with outer addresses move to one LAN")                               \
    X(homes_drawn, "homes-drawn", "I22, homes survive each loss that the status or ok-to-stop allows")                 \
    X(join_unreachable, "join-unreachable", "I12, a joining node cannot be dialled at its advertised address")         \
    X(join_called_back_again, "join-called-back-again",                                                                \
      "a node that accepts no connections retries its join after a crash")                                             \
    X(removal_in_partition, "removal-in-partition", "an isolated leader is removed")                                   \
    X(drain_in_partition, "drain-in-partition", "a member drains while another is repeatedly isolated")                \
    X(placement, "placement", "I3, a new node must not serve its arcs before their groups add it")                     \
    X(loss_while_moving, "loss-while-moving", "a member is lost while groups move to a new node")                      \
    X(repair_beside_users, "repair-beside-users",                                                                      \
      "repair under load is paced, and starts with the groups that have lost most")                                    \
    X(rebuild_space, "rebuild-space", "the rebuild of a lost host leaves space for writes, and status warns first")    \
    X(rebuild_overtakes, "rebuild-overtakes", "a learner without space must not block the repair of a lost copy")      \
    X(rebuild_bypasses, "rebuild-bypasses", "I26, a node outside the placement takes an arc that does not fit")        \
    X(rebuild_order, "rebuild-order", "arcs that have lost a copy overtake those that only move")                      \
    X(rebuild_order_audits, "rebuild-order-audits", "the same if repair can track few of the missing chunks")          \
    X(rebuild_windows, "rebuild-windows", "I6, a new replica votes only after the last window of its audit")           \
    X(rebuild_sequence, "rebuild-sequence", "the sources of a rebuild read their files in order")                      \
    X(rebuild_new_chunks, "rebuild-new-chunks", "a writer sends its chunks to a learner that restores a copy")         \
    X(rebuild_share, "rebuild-share", "a rebuild gets half of the time beside clients, and all that they leave idle")  \
    X(rebalance_share, "rebalance-share", "rebalancing yields further, also to the clients of its sources")            \
    X(rebuild_superseded, "rebuild-superseded", "a learner stops fetching an arc that goes to another node")           \
    X(rebuild_survivors_first, "rebuild-survivors-first", "the survivors continue when a replacement joins")           \
    X(rebuild_beside_newcomer, "rebuild-beside-newcomer", "they also begin if it has joined before the removal")       \
    X(rebuild_survivors_full, "rebuild-survivors-full", "a replacement overtakes survivors that run out of space")     \
    X(rebuild_second_loss, "rebuild-second-loss", "a second dead node goes out during the rebuild of the first")       \
    X(out_overdue, "out-overdue", "status stops counting down if a node cannot be marked out")                         \
    X(rebuild_coded_left, "rebuild-coded-left", "the data left of a coded rebuild counts shards, as disk usage does")  \
    X(rebuild_replacement, "rebuild-replacement", "a new disk gets the arcs of the old one, in the time shown")        \
    X(learner_suspected, "learner-suspected", "a node becomes unreachable while it receives its first replicas")       \
    X(learner_dropped, "learner-dropped", "a learner is removed before its log includes it")                           \
    X(removed_replica, "removed-replica", "I4, replicas that were removed in isolation restart and return")            \
    X(removal_tombstone_lost, "removal-tombstone-lost", "I4, a power cut leaves a wiped state without a tombstone")    \
    X(removal_wipe_lost, "removal-wipe-lost", "I4, a power cut leaves a tombstone beside a whole state")               \
    X(old_company, "old-company", "a node returns after most voters of its groups were replaced")                      \
    X(drains_itself, "drains-itself", "a node responds to its own drain before it leaves")                             \
    X(leader_drains, "leader-drains", "draining leaders hand over before they leave their groups")                     \
    X(old_messages, "old-messages", "I4, delayed messages arrive after their replica is removed")                      \
    X(old_creation, "old-creation", "I4, a delayed request must not recreate a removed replica")                       \
    X(lost_response, "lost-response", "I5, a command's response is lost after the leader applied it")                  \
    X(lost_leader, "lost-leader", "I5, the leader crashes after it applied a command")                                 \
    X(precedent_read, "precedent-read", "a get follows a put that is acknowledged but not yet applied")                \
    X(precedent_kind, "precedent-kind", "I20, a refused put follows accepted puts of another form")                    \
    X(settled, "settled", "I7, a put resumes after its references were settled as abandoned")                          \
    X(settled_early, "settled-early", "a put dies between its reference and its bytes")                                \
    X(lease_restarts, "lease-restarts", "a lease survives a restart of all nodes with an uncertain downtime")          \
    X(lease_guessed, "lease-guessed", "a lease survives such a restart and the loss of the next leader")               \
    X(lease_replaced_stamp, "lease-replaced-stamp", "a leader returns after its last entry was replaced")              \
    X(lease_flapping, "lease-flapping", "repeated leader changes neither end a lease nor keep it alive")               \
    X(lease_ended_late, "lease-ended-late", "a deposed leader must not expire a lease")                                \
    X(lease_renewed_late, "lease-renewed-late", "a lease is renewed while its expiry is being committed")              \
    X(slow_put, "slow-put", "I7, a put takes longer than its references may stay unconfirmed")                         \
    X(tree_put, "tree-put", "the put of a file with nested chunk lists crashes at any moment")                         \
    X(steps, "steps", "I6, I7, put, compose, cp, mv or rm crashes at a step that the seed selects")                    \
    X(narrow_put, "narrow-put", "I14, a large file is stored over links of 3 Mbit/s")                                  \
    X(narrow_many, "narrow-many", "I14, many files are stored at once over links of 3 Mbit/s")                         \
    X(bulk_queued, "bulk-queued", "I14, bulk requests outlast their timeout while earlier ones complete")              \
    X(downloads_fair, "downloads-fair", "48 downloads with unequal windows share a connection equally")                \
    X(downloads_stalled, "downloads-stalled", "a small read overtakes 200 downloads whose callers stop reading")       \
    X(sites_zones, "sites-zones", "six nodes in three zones, 30 ms apart, read from their own zone")                   \
    X(sites_fs, "sites-fs", "the blocks of a bucket with the layout fs come from the reader's zone too")               \
    X(sites_forward, "sites-forward", "a chunk enters a zone once, although two replicas are there")                   \
    X(sites_uplink, "sites-uplink", "a node with an upload limit of 1 Mbit/s sends each chunk once")                   \
    X(forward_fails, "forward-fails", "I6, a replica whose source fails gets the chunk from the writer")               \
    X(sites_round_trips, "sites-round-trips", "the round trips between sites of small puts, gets and locks")           \
    X(sites_latency, "sites-latency", "without zones, a node reads from the replica that responds soonest")            \
    X(far_leader, "far-leader", "a far node leads only if no other can, and its leaders move once")                    \
    X(far_flapping, "far-flapping", "leaders follow neither a wavering round trip nor each change of a path")          \
    X(far_equal, "far-equal", "three equal sites, and a node with a busy CPU, keep their leaders")                     \
    X(response_dialling, "response-dialling", "a large response waits for a session that is being dialled")            \
    X(sent_once, "sent-once", "a large file leaves its node once, and never through a far node")                       \
    X(slow_forwarder, "slow-forwarder", "I6, a slow or dying forwarder hardly delays a put")                           \
    X(stripes_spread, "stripes-spread", "a long read from a slow disk uses all replicas, in every kind of bucket")     \
    X(stripes_local, "stripes-local", "no stripe goes to a far or slow node, or leaves a fast disk")                   \
    X(stripes_faults, "stripes-faults", "a slow or dying source hardly delays a striped read")                         \
    X(stripes_drawn, "stripes-drawn", "striped reads and forwarding, with the swarm and the faults that a seed draws") \
    X(forward_memory, "forward-memory", "I13, a forwarder keeps a chunk in memory until it is fetched, or 1 s")        \
    X(cold_puts, "cold-puts", "I14, acknowledgements run only as far ahead as a cold state keeps up")                  \
    X(cold_follower, "cold-follower", "I14, a follower that seeks for each entry does not count as stalled")           \
    X(cold_leader, "cold-leader", "I14, a node leads only after its state has caught up with its logs")                \
    X(cold_audit, "cold-audit", "I19, the audit after a start yields to clients, unless it is awaited")                \
    X(cold_sweep, "cold-sweep", "I19, a sweep that waits for the disk yields to clients, and still ends")              \
    X(warm_burst, "warm-burst", "after a pause, the puts of a warm node soon run ahead of its state again")            \
    X(small_credit, "small-credit", "I13, files below 1 MiB get their whole credit at once, up to a limit")            \
    X(guarded_put, "guarded-put", "I20, a checked put takes two round trips, and a refused one is not logged")         \
    X(guarded_deposed, "guarded-deposed", "I20, a deposed leader logs no plain text that its bucket now refuses")      \
    X(narrow_once, "narrow-once", "I14, no chunk is sent twice over an uplink of 1 Mbit/s")                            \
    X(bandwidth, "bandwidth", "a node's limits hold within a tenth, can be changed, and survive a restart")            \
    X(narrow_get, "narrow-get", "I14, a large file is read over links of 3 Mbit/s")                                    \
    X(get_replaced, "get-replaced", "a file is replaced during a get whose connections then break")                    \
    X(tree_removed, "tree-removed", "a leader crashes while it releases a removed file's nested chunk lists")          \
    X(lease_doubt_no_response, "lease-doubt-no-response", "a lease that is renewed after its doubt has timed out")     \
    X(lease_clock_step, "lease-clock-step", "a lease while all wall clocks step by an hour")                           \
    X(lease_sleep, "lease-sleep", "a lease's leader is suspended for longer than the lease lasts")                     \
    X(lease_sync_hangs, "lease-sync-hangs", "a lease's leader has a hung log for longer than the lease lasts")         \
    X(lease_kept_alive, "lease-kept-alive", "renewals share a query, and write nothing to the log")                    \
    X(lease_detached, "lease-detached", "keys that are detached from a lease survive its expiry")                      \
    X(lease_mass_end, "lease-mass-end", "a thousand overdue leases expire together")                                   \
    X(lease_by_quorum, "lease-by-quorum", "the read lease must not serve renewals or reads of a space")                \
    X(space_recreated, "space-recreated", "a space is removed and recreated")                                          \
    X(feed, "feed", "a bucket's feed has each change once and in order, across power cuts and a join")                 \
    X(restored, "restored", "I15, fences and revisions continue after a restore, and after a later rescue")            \
    X(backup_behind, "backup-behind", "a node that has missed a new space must not omit it from a backup")             \
    X(space_rescued, "space-rescued", "I15, a space is rescued from a node that has missed changes")                   \
    X(space_full, "space-full", "a space exceeds its lowered size limit")                                              \
    X(space_trimmed, "space-trimmed", "reads and watches at the edge of the history")                                  \
    X(space_raised, "space-raised", "revisions skip ahead, and no history is lost")                                    \
    X(space_compacted, "space-compacted", "a long history is compacted in batches, and only once")                     \
    X(space_large, "space-large", "a large transaction is atomic when its leader crashes, and no watch misses it")     \
    X(space_large_full, "space-large-full", "full disks refuse only the largest removals")                             \
    X(space_once, "space-once", "a transaction is retried with its id through another node")                           \
    X(space_compared, "space-compared", "a transaction that compares two absent keys")                                 \
    X(space_pages, "space-pages", "keys change between two pages, and a future revision is refused")                   \
    X(stale_files, "stale-files", "stale reads of files and their age, at an isolated and a restarted node")           \
    X(stale_elsewhere, "stale-elsewhere", "a node without state reads from the last replica, or fails")                \
    X(stale_lagging, "stale-lagging", "contact with the leader does not make a lagging replica's state young")         \
    X(stale_paused, "stale-paused", "pings that waited during a pause do not make a state young")                      \
    X(outage_errors, "outage-errors", "reads outlast a restart, and fail quickly in a long outage")                    \
    X(tolerance, "tolerance", "I22, swarms of several shapes survive the losses that their status allows")             \
    X(tolerance_repairing, "tolerance-repairing", "I22, a swarm with a witness cannot spare a node during a repair")   \
    X(often_away, "often-away", "the status notes a steady node that is often away")                                   \
    X(space_stale, "space-stale", "the age of stale reads at an isolated node")                                        \
    X(space_stale_corrupt, "space-stale-corrupt", "I8, a stale read finds a corrupt row, and goes to the leader")      \
    X(lock_fair, "lock-fair", "a lock is granted in order, and its tokens rise even if its space is removed")          \
    X(lock_fenced, "lock-fenced", "writers with old tokens: after a guard, a removal, and forty days")                 \
    X(lock_fence_aged, "lock-fence-aged", "writers with old tokens, in a swarm that counts forty days of downtime")    \
    X(watch_filtered, "watch-filtered", "filtered watches report their progress, and resume on another node")          \
    X(watch_recreated, "watch-recreated", "watches of a space that is removed and recreated")                          \
    X(watch_cut_off, "watch-cut-off", "watches at an isolated node without a replica")                                 \
    X(watch_behind_shared, "watch-behind-shared", "a watch has failed, and the next shared page begins after it")      \
    X(watch_reset_cut, "watch-reset-cut", "a node is isolated while it resets a watch")                                \
    X(watch_late_replica, "watch-late-replica", "a watch resumes at a replica that is behind it")                      \
    X(watch_pages, "watch-pages", "changes of several pages, and a listing that must restart")                         \
    X(watch_pushed, "watch-pushed", "a node without a replica gets each change at once, and is quiet otherwise")       \
    X(watch_failover, "watch-failover", "watches and waits follow a leader that is killed or deposed")                 \
    X(watch_local, "watch-local", "a replica responds with the changes that it has, and vouches for nothing else")     \
    X(watch_local_faults, "watch-local-faults", "waits at a replica that lags, is corrupt, or is removed")             \
    X(watch_crowd, "watch-crowd", "a renewal while watches take all the request slots that they may")                  \
    X(intent_locks, "intent-locks", "plain operations wait for a transaction's locks on absent keys and ranges")       \
    X(intent_wound_wait, "intent-wound-wait", "a transaction conflicts with an older one, and with a younger one")     \
    X(intent_repeated, "intent-repeated", "a prepare is repeated after its transaction has finished")                  \
    X(intent_decided_late, "intent-decided-late", "a commit decision arrives after its intent was aborted")            \
    X(intent_hidden, "intent-hidden", "watches and reads of old revisions must not see intents")                       \
    X(intent_all_resolved, "intent-all-resolved", "two intents wait for one decision, without a coordinator")          \
    X(intent_abandoned, "intent-abandoned", "a thousand abandoned transactions are cleaned up")                        \
    X(intent_no_root, "intent-no-root", "cross-group transactions must not write to the root group")                   \
    X(txn_began, "txn-began", "the coordinator of a transaction on three spaces crashes at any moment")                \
    X(txn_decides, "txn-decides", "the leader of a transaction's deciding group crashes at any moment")                \
    X(txn_participant, "txn-participant", "the leader of a transaction's participant group crashes at any moment")     \
    X(txn_unreachable, "txn-unreachable",                                                                              \
      "a transaction's participant group is unavailable for longer than any timeout")                                  \
    X(move_onto, "move-onto", "a move to an absent name races with a put to that name")                                \
    X(move_dies, "move-dies", "the node that moves a file crashes at any moment")                                      \
    X(move_raced, "move-raced", "a move races with a put to the old name")                                             \
    X(copy_raced, "copy-raced", "a copy races with the removal of its source")                                         \
    X(compose_dies, "compose-dies", "the node that composes a file crashes at any moment")                             \
    X(compose_alone, "compose-alone", "the node that composes a file is isolated for a while")                         \
    X(compose_misread, "compose-misread", "I18, a composition outlasts faulty reads of its sources")                   \
    X(old_versions_expire, "old-versions-expire", "old versions expire although their leader crashes")                 \
    X(old_versions_restored, "old-versions-restored",                                                                  \
      "I7, a file replaced before its references are confirmed, and restored")                                         \
    X(old_versions_retained, "old-versions-retained",                                                                  \
      "retained versions outlast their settings, a crash and two full disks")                                          \
    X(old_versions_full, "old-versions-full", "the retention of removed files while two disks are full")               \
    X(old_versions_thinned, "old-versions-thinned", "I23, a file is rewritten very often")                             \
    X(undo_month, "undo-month", "a person's changes can be undone for 30 days, and a program's for an hour")           \
    X(undo_kinds, "undo-kinds", "so can moves, copies, compositions and restores, also in a file system")              \
    X(undo_thinned, "undo-thinned", "a person rewrites a file very often, and then a program does")                    \
    X(undo_oldest_first, "undo-oldest-first", "the time of old versions falls as the disks fill up")                   \
    X(undo_put_waits, "undo-put-waits", "a put needs the space of a file that was just removed")                       \
    X(undo_chosen_stays, "undo-chosen-stays", "a chosen retention does not yield to a put")                            \
    X(undo_lone_disk, "undo-lone-disk", "I10, another program fills one disk, briefly and then for good")              \
    X(undo_idle_disks, "undo-idle-disks", "I10, the disk of a witness or of a dead node is full")                      \
    X(undo_needed_disk, "undo-needed-disk", "a put needs one full disk, because another node is down")                 \
    X(undo_small_disk, "undo-small-disk", "old versions would fill the smallest of three disks")                       \
    X(undo_tiny_join, "undo-tiny-join", "a node joins that is too small for its share in any case")                    \
    X(undo_small_learner, "undo-small-learner", "old versions would fill a desktop that keeps a copy without a vote")  \
    X(undo_crowded_learner, "undo-crowded-learner", "I10, such a desktop lacks the space for the current files too")   \
    X(undo_learner_order, "undo-learner-order", "such a desktop needs the space of only some old versions")            \
    X(undo_learner_days, "undo-learner-days", "such a desktop needs the space of many versions, one after another")    \
    X(undo_learner_moved, "undo-learner-moved", "I10, it is too small, files were moved, and the servers restart")     \
    X(undo_learner_behind, "undo-learner-behind", "I10, it is too small, and the leader misses chunks")                \
    X(undo_join, "undo-join", "a node joins whose share fits only without the old versions")                           \
    X(undo_rebuild, "undo-rebuild", "a rebuild or a drain fits only without the old versions")                         \
    X(undo_wrong_capacity, "undo-wrong-capacity", "I10, one node gets far too small a capacity")                       \
    X(undo_drain_to_one, "undo-drain-to-one", "a node that drains must expire the old versions that it leads")         \
    X(undo_bucket_deleted, "undo-bucket-deleted", "I28, the next bucket of a name has no old versions")                \
    X(undo_tree_put_waits, "undo-tree-put-waits", "a put needs the space of a file that a file system has just lost")  \
    X(undo_hour_last, "undo-hour-last", "space is low, but a program's version is the newest")                         \
    X(undo_full_verdict, "undo-full-verdict", "a disk is full of old versions that are about to expire")               \
    X(undo_half_own_disk, "undo-half-own-disk", "I10, another program fills a disk that was half full")                \
    X(undo_rebuild_order, "undo-rebuild-order", "a rebuild needs the space of only some old versions")                 \
    X(undo_drain_beside, "undo-drain-beside", "a drain beside compressed, duplicate or moved files")                   \
    X(undo_decoding, "undo-decoding", "coded files can be decoded only without the old versions")                      \
    X(undo_stalled_decoding, "undo-stalled-decoding", "a decoding that never fits leaves the last hour")               \
    X(undo_mount, "undo-mount", "a file that a mount removes stays for an hour")                                       \
    X(undo_nights, "undo-nights", "a file that takes a fifth of the space is stored on 60 nights")                     \
    X(undo_upgrade, "undo-upgrade", "I16, old versions through a rolling upgrade")                                     \
    X(client_undo, "client-undo", "persons and programs rewrite files under faults")                                   \
    X(quota, "quota", "a bucket reaches its quota")                                                                    \
    X(truncated, "truncated", "a node restarts after its uncommitted entries were truncated")                          \
    X(outbox_alone, "outbox-alone", "I7, files are removed while their chunks' groups are unavailable for a minute")   \
    X(chunk_after_removal, "chunk-after-removal", "I21, a chunk arrives while its last reference is removed")          \
    X(sweep_unrecovered, "sweep-unrecovered", "I6, a sweep must not delete chunks whose references await log replay")  \
    X(slow_newcomer, "slow-newcomer", "I6, a new node's disk is slow to store the chunks of its groups")               \
    X(old_half_goes, "old-half-goes", "I6, a node with new chunks drains while the remaining disks are slow")          \
    X(lasting_disks, "lasting-disks", "I26, redundancy returns under each lasting fault of a disk")                    \
    X(slow_leader, "slow-leader", "I14, a node with slow syncs leads only what no other can")                          \
    X(slow_leader_stays, "slow-leader-stays", "I14, requests wait for a slow leader that no other node can replace")   \
    X(slow_quorum, "slow-quorum", "I14, a swarm with slow syncs on all nodes survives the death of one")               \
    X(slow_moves, "slow-moves", "I14, moves that conflict on slow disks outlast the usual timeouts")                   \
    X(hang_after_hang, "hang-after-hang", "one hang of a disk does not delay the detection of the next")               \
    X(hang_after_pauses, "hang-after-pauses", "nor do two pauses of all disks, if they have been fast since")          \
    X(disks_pause, "disks-pause", "all arcs serve soon after several pauses of all disks")                             \
    X(death_after_pauses, "death-after-pauses", "a failover after pauses of all disks is as fast as any other")        \
    X(uneven_disks, "uneven-disks", "I14, no request fails on disks that are slow for most of the time")               \
    X(txn_beside_slow, "txn-beside-slow", "a slow disk does not delay the recovery of a dead node's transactions")     \
    X(txn_on_slow, "txn-on-slow", "I14, a transaction that waits for a slow disk is not taken for abandoned")          \
    X(crawling_disk, "crawling-disk", "I26, a disk that hangs most of the time goes out when the status promises")     \
    X(lasting_links, "lasting-links", "I26, redundancy returns under each lasting fault of a link")                    \
    X(lasting_relay, "lasting-relay", "I26, the fault of a relay's link costs neither end of its circuits")            \
    X(lasting_needed, "lasting-needed", "I22, status calls a full node needed while reads depend on it")               \
    X(stalled_stays_out, "stalled-stays-out", "a node that runs but does no work goes out once")                       \
    X(stalled_irreplaceable, "stalled-irreplaceable", "I25, it stays if no other machine can replace it")              \
    X(stalled_beside_witness, "stalled-beside-witness", "I26, the other disk of its machine can replace it")           \
    X(stalled_majority, "stalled-majority", "I14, a fault of most members moves nothing")                              \
    X(maintenance, "maintenance", "a node is not marked out during its maintenance, but is afterwards")                \
    X(settings_kept, "settings-kept", "a node's settings are changed while it is down")                                \
    X(part_time_away, "part-time-away", "copies and coded files work, and nothing moves, while two laptops sleep")     \
    X(part_time_learner, "part-time-learner", "a laptop keeps a full copy of a single server, which never needs it")   \
    X(sole_voter_old_copy, "sole-voter-old-copy", "I9, a single server is rolled back after it has gained voters")     \
    X(sole_voter_undecided, "sole-voter-undecided", "I9, the same, but the other voter cannot lead without it")        \
    X(part_time_behind, "part-time-behind", "I22, a laptop that still fetches recent files is not healthy")            \
    X(sole_voter_restarts, "sole-voter-restarts", "a laptop accepts a server whose restarts it has missed")            \
    X(sole_voter_fork, "sole-voter-fork", "I9, it refuses an old copy that has restarted and written more")            \
    X(part_time_order, "part-time-order", "a laptop gets no vote before the second server has one")                    \
    X(part_time_confirms, "part-time-confirms", "I10, a laptop confirms a removal that a sole voter reports")          \
    X(part_time_half_link, "part-time-half-link", "the link of a new learner returns in one direction first")          \
    X(part_time_repair, "part-time-repair", "the repair of a lost server does not wait for a laptop")                  \
    X(role_changes, "role-changes", "three nodes go through combinations of roles with coded files")                   \
    X(role_keeps_copies, "role-keeps-copies", "a timeout never reduces two servers and a witness to one voter")        \
    X(stopped, "stopped", "nodes are stopped gracefully in turn, under load")                                          \
    X(rolling_restart, "rolling-restart", "nodes are killed and restarted in turn, under load")                        \
    X(forged_removal, "forged-removal", "I10, a member orders the removal of all other replicas")                      \
    X(forged_replica, "forged-replica", "I10, a member forges replicas on a node that then loses journal records")     \
    X(forged_blank, "forged-blank", "I4, a forged blank replica on a node to which the group then moves")              \
    X(forged_term, "forged-term", "I10, a member sends impossibly high terms")                                         \
    X(forged_snapshot, "forged-snapshot", "I10, a member sends snapshots for groups that it does not serve")           \
    X(forged_table, "forged-table", "I10, a member serves a table in which all others are removed")                    \
    X(forged_root_leader, "forged-root-leader", "I10, a former root leader that reports one false table twice")        \
    X(forged_root_follower, "forged-root-follower", "I10, a root follower that responds in place of the leader")       \
    X(forged_incarnation, "forged-incarnation", "I10, a member reports an impossibly high incarnation for a peer")     \
    X(forged_record, "forged-record", "I10, a member reports an impossibly high journal position for a peer")          \
    X(forged_crowd, "forged-crowd", "I13, a member floods a node with requests to relay")                              \
    X(blink, "blink", "a leader of quiesced groups restarts before its node is suspected")                             \
    X(woken, "woken", "a status request during a write to a quiesced group")                                           \
    X(counted_before, "counted-before", "a status request just after a node is removed")                               \
    X(cut_entries, "cut-entries", "I4, an isolated leader's entries are truncated, and it restarts")                   \
    X(old_copy, "old-copy", "I9, a node is rolled back beside the node that missed the writes")                        \
    X(old_copy_holder, "old-copy-holder", "I9, a node is rolled back beside the node that has the writes")             \
    X(old_copy_restarts, "old-copy-restarts", "I9, a rolled-back node starts several times in isolation")              \
    X(old_copy_unreachable, "old-copy-unreachable",                                                                    \
      "I9, a rolled-back node cannot reach the peer that knows of its loss")                                           \
    X(old_copy_doubted, "old-copy-doubted", "I9, an old copy starts at once, and a paused peer sees it much later")    \
    X(old_table, "old-table", "I9, an old copy does not know the current leaders")                                     \
    X(old_snapshot, "old-snapshot", "I9, a node is rolled back to a snapshot that was taken while it ran")             \
    X(vpn_join, "vpn-join", "I12, three nodes behind NAT form a swarm over a VPN")                                     \
    X(vpn_later, "vpn-later", "I12, nodes that have joined behind NAT find their VPN")                                 \
    X(relay_star, "relay-star", "one reachable node and four behind NAT")                                              \
    X(relay_old_copy, "relay-old-copy", "I9, a node that has lost writes recovers through a relay")                    \
    X(relay_moved_copy, "relay-moved-copy", "I9, a node that has lost writes has also left the LAN of a peer")         \
    X(relay_loses_writes, "relay-loses-writes", "I9, the only relay loses journal records, then is rolled back")       \
    X(relay_version_lost, "relay-version-lost", "I12, a node behind NAT loses writes and the active protocol version") \
    X(relay_drained, "relay-drained", "a drained node can dial only one member, and needs two removal notices")        \
    X(relay_fails, "relay-fails", "the relay in use loses power, or crashes")                                          \
    X(relay_unusable, "relay-unusable", "the callee cannot dial the relay that the caller prefers")                    \
    X(relay_only_pings, "relay-only-pings", "the relay in use passes pings, but no bulk data")                         \
    X(relay_none_better, "relay-none-better", "I14, no relay passes bulk data to the callee")                          \
    X(relay_direct_appears, "relay-direct-appears", "I12, a shared LAN and an open port replace a relay")              \
    X(relay_detour, "relay-detour", "a broken path and a firewall between nodes that have addresses")                  \
    X(relay_needed, "relay-needed", "I22, of two published addresses only one can be dialled")                         \
    X(relay_old_session, "relay-old-session", "a firewall that keeps established sessions and blocks new ones")        \
    X(relay_few, "relay-few", "a few possible relays stay connected to each other")                                    \
    X(relay_old_sessions, "relay-old-sessions", "two nodes behind such firewalls take a relay at once")                \
    X(relay_dead_session, "relay-dead-session",                                                                        \
      "a node behind a new firewall keeps a dead session of a restarted peer")                                         \
    X(relay_slow_receiver, "relay-slow-receiver", "I14, bulk data for a narrow link does not delay pings")             \
    X(circuit_forged, "circuit-forged", "an outsider, a hasty caller and a false callee dial a relay")                 \
    X(circuit_buffers, "circuit-buffers", "I13, stalled circuits stay within the limit and lose nothing")              \
    X(old_copy_firewalled, "old-copy-firewalled", "I9, an old copy cannot be dialled at its listed address")           \
    X(old_copy_hidden, "old-copy-hidden", "I9, an old copy accepts no connections, and another member has moved")      \
    X(old_copy_gone, "old-copy-gone", "I12, an old copy that accepts no connections runs before the original returns") \
    X(old_copy_of_two, "old-copy-of-two", "I9, an old copy knows none of its replicas, in groups of two voters")       \
    X(old_copy_shrunk, "old-copy-shrunk", "I9, an old copy lists a removed voter, and its groups have two now")        \
    X(old_copy_far, "old-copy-far", "I9, an old copy of one of two nodes recovers over slow and one-way paths")        \
    X(fork_met, "fork-met", "I23, a rolled-back majority has accepted writes, and meets the third node")               \
    X(fork_half_down, "fork-half-down", "I23, one node of such a majority is down at the meeting")                     \
    X(fork_moved, "fork-moved", "I23, such a majority has moved the arcs of the absent node")                          \
    X(fork_outgrown, "fork-outgrown", "I23, the swarm no longer needs such a majority, and records its loss")          \
    X(sides_met, "sides-met", "I23, one rolled-back node has served beside a node that was down")                      \
    X(sides_hearsay, "sides-hearsay", "I23, the rolled-back node is down when the two histories meet")                 \
    X(sides_restarts, "sides-restarts", "I23, it has restarted several times in each history")                         \
    X(sides_bystanders, "sides-bystanders", "I23, two nodes that were down meet one history each")                     \
    X(sides_outgrown, "sides-outgrown", "I23, old copies that the swarm no longer needs keep their own files")         \
    X(sides_sole_voter, "sides-sole-voter", "I23, a sole voter has accepted files, after its group had grown")         \
    X(sides_laptop, "sides-laptop", "I23, a rolled-back server meets its part-time node")                              \
    X(sides_third_dead, "sides-third-dead", "I23, the third node dies after the two histories have met")               \
    X(sides_two_laptops, "sides-two-laptops", "I23, a rolled-back server meets two part-time nodes")                   \
    X(sides_keeper_removed, "sides-keeper-removed",                                                                    \
      "I23, the node with the later files was removed before it returns")                                              \
    X(sides_newcomer, "sides-newcomer", "I23, a node joined after the snapshot")                                       \
    X(sides_one_way, "sides-one-way", "I23, only one of the two histories can dial the other")                         \
    X(sides_third_removed, "sides-third-removed", "I23, the first history has replaced the node that was down")        \
    X(old_copy_hearsay, "old-copy-hearsay", "I9, a node refuses an old copy on the report of another")                 \
    X(old_copy_retired, "old-copy-retired", "status names a rolled-back node that waits for one that is down")         \
    X(restart_beside_out, "restart-beside-out", "I9, a node that is out confirms a restart only after a vouch")        \
    X(restart_beside_returned, "restart-beside-returned", "a restart needs no vouch once the out node has been back")  \
    X(fork_sole_voter, "fork-sole-voter", "a rolled-back server and its part-time node give the same advice")          \
    X(all_old_copies, "all-old-copies", "I9, all nodes are rolled back to copies taken at different times")            \
    X(clone_cut, "clone-cut", "I9, a clone and its original run on opposite sides of a partition")                     \
    X(clone_late, "clone-late", "I9, a clone starts while all members reach the original")                             \
    X(clone_called_back, "clone-called-back",                                                                          \
      "I9, a clone is partitioned from an original whose peer accepts no connections")                                 \
    X(clone_met, "clone-met", "I9, a node reaches the original before the clone when a partition heals")               \
    X(refused_reports, "refused-reports", "I9, a rejected original must confirm the swarm's latest changes")           \
    X(moved, "moved", "I9, data directories are moved: first one, then all")                                           \
    X(clone_of_lossy, "clone-of-lossy", "I9, a clone is accepted before its original, which has lost records")         \
    X(moved_doubted, "moved-doubted", "I9, a peer takes a moved node for a clone, and then fails")                     \
    X(moved_starved, "moved-starved", "I9, a node moves while a peer has extended its timeouts")                       \
    X(moved_held_up, "moved-held-up", "I9, the peers take a moved node for a clone, and are then paused")              \
    X(moved_paused, "moved-paused", "I9, a moved node starts just before all machines are paused")                     \
    X(old_log, "old-log", "I9, only a node's journal is rolled back")                                                  \
    X(journal_tail, "journal-tail", "I8, I9, the last records of a journal are corrupt")                               \
    X(journal_hole, "journal-hole", "I8, I9, records in the middle of a journal are corrupt")                          \
    X(journal_applied, "journal-applied", "I9, a single node loses a record that is already applied")                  \
    X(journal_moment, "journal-moment", "I8, I9, the records of very short incarnations are lost")                     \
    X(journal_start, "journal-start", "I8, I9, all records since a node's last start are lost")                        \
    X(journal_members, "journal-members", "I8, I9, the records about a new member are lost")                           \
    X(journals_both, "journals-both", "I8, I9, both nodes of a swarm lose journal records at once")                    \
    X(clean_incarnation, "clean-incarnation", "I9, the member that saw a rolled-back node's last writes returns late") \
    X(clock_jump, "clock-jump", "wall clocks that jump by hours and days")                                             \
    X(not_mounted, "not-mounted", "I11, a node is started repeatedly while its disk is not mounted")                   \
    X(chunks_not_mounted, "chunks-not-mounted", "I11, a node does not refill the mount point of its chunks")           \
    X(log_missing, "log-missing", "I11, a directory lacks its log until it is restored")                               \
    X(state_missing, "state-missing", "I11, a directory without its state")                                            \
    X(journal_emptied, "journal-emptied", "a journal that has lost every record is rebuilt")                           \
    X(state_emptied, "state-emptied", "a state that has lost every row is rebuilt")                                    \
    X(nat_port_closed, "nat-port-closed", "a member with a listed address can no longer be dialled, beside one relay") \
    X(rejoin_by_proof, "rejoin-by-proof", "a member returns after two generations of members were replaced")           \
    X(rejoin_by_address, "rejoin-by-address",                                                                          \
      "a member returns at a new address with --peer, after all others were replaced")                                 \
    X(rejoin_by_ticket, "rejoin-by-ticket", "a member returns with --join, because no proof of the table verifies")    \
    X(rejoin_behind_nat, "rejoin-behind-nat", "the same for a member behind NAT")                                      \
    X(rejoin_sole_voter, "rejoin-sole-voter", "two members return after drains have left a sole voter")                \
    X(rejoin_forged, "rejoin-forged", "I10, a drained member offers forged tables to a returning one")                 \
    X(key_alone, "key-alone", "I11, a directory with nothing but its key")                                             \
    X(key_missing, "key-missing", "I11, a directory without its key")                                                  \
    X(log_of_another_copy, "log-of-another-copy", "a directory has the log of an older copy")                          \
    X(state_of_another_copy, "state-of-another-copy", "a directory has the state of an older copy")                    \
    X(join_failed, "join-failed", "I11, a node whose join failed is restarted without its ticket")                     \
    X(chunks_missing, "chunks-missing", "status must not report healthy arcs while chunks are missing")                \
    X(chunks_back_unreachable, "chunks-back-unreachable", "a node finishes its chunk repair while its journal hangs")  \
    X(chunks_never_written, "chunks-never-written",                                                                    \
      "a power cut after a put has its reference, but before it has its chunk")                                        \
    X(state_follower, "state-follower", "I8, a row of a follower's state that rots")                                   \
    X(state_leader, "state-leader", "I8, a read hits a corrupt row of a leader's state")                               \
    X(state_diverged, "state-diverged", "I8, a passive replica finds a corrupt row")                                   \
    X(state_crashes, "state-crashes", "I8, crashes while a corrupt state is rebuilt")                                  \
    X(state_source, "state-source", "I8, a leader finds a corrupt row while it sends a snapshot")                      \
    X(state_twice, "state-twice", "I8, staged snapshots and applied indexes rot repeatedly")                           \
    X(state_single, "state-single", "I8, rows that rot on the only node")                                              \
    X(state_all, "state-all", "I8, rows that rot on every node")                                                       \
    X(sole_unreadable, "sole-unreadable", "I23, the only copy of the names is unreadable for one start")               \
    X(sole_names, "sole-names", "I23, the only copy loses a name, and is repaired")                                    \
    X(sole_derived, "sole-derived", "I23, the only copy loses each table that follows from others")                    \
    X(sole_journal, "sole-journal", "I23, lost records of the only journal count until a repair accepts them")         \
    X(sole_cut, "sole-cut", "I23, power cuts during the repair of lost references")                                    \
    X(state_left, "state-left", "I8, rows that rot on two nodes, and the third is lost")                               \
    X(state_differs_out, "state-differs-out", "I8, a row that was written wrong, beside a kept learner")               \
    X(state_differs, "state-differs", "I8, a row of a follower's state that was written wrong")                        \
    X(state_leader_differs, "state-leader-differs", "I8, a row of a leader's state that was written wrong")            \
    X(backlog_return, "backlog-return", "I19, a returning node gets only what it missed, also from a new leader")      \
    X(backlog_out, "backlog-out", "I27, no backlog grows for a node that is out          ")                            \
    X(backlog_snapshot, "backlog-snapshot", "I19, writes outrun the retained log while a snapshot is sent")            \
    X(backlog_no_state, "backlog-no-state", "a follower that loses its state gets a snapshot despite a backlog")       \
    X(backlog_full_disk, "backlog-full-disk", "a backlog gives way when the disk fills")                               \
    X(backlog_many_arcs, "backlog-many-arcs", "no snapshot follows a backlog that is not yet durable")                 \
    X(refused_entries, "refused-entries", "entries that a full follower refuses are resent rarely")                    \
    X(refused_snapshot, "refused-snapshot", "a snapshot that does not fit is resent rarely")                           \
    X(snapshot_limited, "snapshot-limited", "a bandwidth limit must not let a snapshot fill its sender's disk")        \
    X(snapshot_slow_link, "snapshot-slow-link", "a slow link must not let a snapshot fill its sender's disk")          \
    X(snapshot_hung_receiver, "snapshot-hung-receiver", "I21, the same while its receiver does not respond")           \
    X(snapshot_pinned, "snapshot-pinned", "an installation that a foreign reader stalls continues when that ends")     \
    X(drop_state, "drop-state", "I21: a full follower drops its state for a snapshot that fits only in its place")     \
    X(drop_crash, "drop-crash", "I1: a state that is half dropped is never used")                                      \
    X(drop_futile, "drop-futile", "a full follower keeps its state if the snapshot would not fit in its place")        \
    X(drop_minority, "drop-minority", "I23: full followers keep their states until a quorum has a newer one")          \
    X(drop_kept, "drop-kept", "I27: a kept learner drops its state, and keeps its replica")                            \
    X(kept_learner_full, "kept-learner-full", "I21: removals reach a kept learner that is full")                       \
    X(snapshot_changes, "snapshot-changes", "a snapshot needs space only for the rows that have changed")              \
    X(snapshot_broken, "snapshot-broken", "no row of a broken transfer gets into the next snapshot")                   \
    X(backlog_replaced, "backlog-replaced", "a dead node's backlog must not stop writes during its replacement")       \
    X(install_crash, "install-crash", "I1, a power cut between the steps of an installation")                          \
    X(state_compared, "state-compared", "the comparison of replicas raises no false alarm under load")                 \
    X(state_large, "state-large", "replicas are compared although each digest takes over a minute")                    \
    X(state_undecided, "state-undecided", "a comparison without a majority does not count as completed")               \
    X(state_table, "state-table", "I8, rows of a node's copy of the member table that rot")                            \
    X(state_own, "state-own", "I8, a node's local rows rot")                                                           \
    X(terms_lost, "terms-lost", "I8, I11, rows of terms and votes that are missing on the only node")                  \
    X(journal_sectors, "journal-sectors", "I2, I8, a journal alone, on torn, lost, reordered and corrupt sectors")     \
    X(table_list, "table-list", "I11, a bit flips in the list of tables of real LMDB")                                 \
    X(heap_turnover, "heap-turnover", "the heap alone on real LMDB, with compaction, holes and restarts")              \
    X(heap_heads, "heap-heads", "I8, I21, the heads of values through a migration, crashes and corruption")            \
    X(chunk_files, "chunk-files", "I2, the chunk files alone, with compaction, failed commits and a lost index")       \
    X(journal_rots, "journal-rots", "I8, I9, records that rot in the journal of one of three, and of the only node")   \
    X(rescued, "rescued", "two of three disks are lost, and the third continues alone")                                \
    X(rescued_return, "rescued-return", "a lost node returns after a rescue")                                          \
    X(lost_tree, "lost-tree", "I11, a file system whose tree a rescue has lost refuses every put")                     \
    X(lost_tree_partial, "lost-tree-partial", "I11, a lost tree refuses puts while arcs are down")                     \
    X(rescued_corrupt, "rescued-corrupt", "a rescue from a copy that has lost journal records")                        \
    X(rescued_report, "rescued-report", "a rescue reports the files that only the journal has")                        \
    X(rescued_cut, "rescued-cut", "power cuts during a rescue")                                                        \
    X(copy_vouched, "copy-vouched", "I9, a moved directory serves without a dead member only after a vouch")           \
    X(copy_joiner, "copy-joiner", "a moved directory, and a member that was admitted but never came up")               \
    X(rescued_fork, "rescued-fork", "I23, a rescue names the files that a rolled-back majority has lost")              \
    X(rescued_copies, "rescued-copies", "I15, a rescue from five copies of different ages, with power cuts")           \
    X(scrub_chunks, "scrub-chunks", "I8, the scrub finds unread corrupt chunks")                                       \
    X(scrub_page, "scrub-page", "I8, a broken page in the tree of a store that is too large to check at a start")      \
    X(scrub_page_read, "scrub-page-read", "a start that drops a broken page begins a scrub")                           \
    X(scrub_unreadable, "scrub-unreadable", "I8, the scrub reports a table that it cannot read")                       \
    X(scrub_rows, "scrub-rows", "I8, the scrub finds unread corrupt rows")                                             \
    X(scrub_local, "scrub-local", "I8, the scrub reports a corrupt local row until it is replaced")                    \
    X(corrupt_tables, "corrupt-tables", "I8, scrub, snapshot and rescue notice a corrupt row in each table")           \
    X(scrub_restarts, "scrub-restarts", "I8, a node restarts more often than a scrub takes")                           \
    X(shard_wrong_read, "shard-wrong-read", "I8, a get reads a wrong shard with a valid checksum")                     \
    X(shard_wrong_scrub, "shard-wrong-scrub", "I8, the scrub finds a wrong shard with a valid checksum")               \
    X(shard_wrong_slot, "shard-wrong-slot", "a node that starts with the shard of another node")                       \
    X(shard_late, "shard-late", "a get while two of five holders of shards respond late")                              \
    X(shard_lost, "shard-lost", "three nodes that lose their shards one after the other")                              \
    X(host_lost, "host-lost", "four nodes on three machines, each of which fails in turn")                             \
    X(host_moves, "host-moves", "replicas that move between nodes of shared machines")                                 \
    X(join_large_zone, "join-large-zone", "I22, a large node joins one of three zones")                                \
    X(join_shared_host, "join-shared-host", "I22, a part-time node joins on the machine of a steady one")              \
    X(host_out, "host-out", "a machine with two nodes that stays away")                                                \
    X(host_out_wide, "host-out-wide", "the same if it holds two of an arc's six replicas")                             \
    X(absent_vote, "absent-vote", "I27, a node without a replacement returns after another has died")                  \
    X(absent_pair, "absent-pair", "I27, one of two voters is out, and the other nodes have limits")                    \
    X(absent_seat, "absent-seat", "I25, an absence costs seats that no other copy can take over")                      \
    X(absent_replica, "absent-replica", "I27, the second server returns full, and keeps its replica and its copies")   \
    X(absent_rebuild, "absent-rebuild", "I26, a returned node that is full holds up no rebuild")                       \
    X(absent_join, "absent-join", "I22, a new machine helps a swarm whose returned node is full")                      \
    X(absent_yields, "absent-yields", "I27 yields to a lower replica count, a removal and a drain")                    \
    X(absent_successors, "absent-successors", "I27, a node returns after the voters that it knew have left")           \
    X(absent_replaced, "absent-replaced", "I27, nothing stays for a node that another host has replaced")              \
    X(absent_old_copy, "absent-old-copy", "I9, a kept learner returns from an old copy")                               \
    X(absent_witness, "absent-witness", "I27, a witness keeps its chunks while the second server is out")              \
    X(absent_full_copy, "absent-full-copy", "I27, a returned node keeps a copy that one host has coded")               \
    X(absent_coding, "absent-coding", "files are coded while one of four to seven replicas is out")                    \
    X(absent_shard, "absent-shard", "I22, the status counts a returned node only with its shards")                     \
    X(absent_code, "absent-code", "I27, a narrower code must not make the shards of an absent host useless")           \
    X(host_upgrade, "host-upgrade", "nodes that share a machine, in a member table without hosts")                     \
    X(replica_count, "replica-count", "3, 5, 3, 1 and 3 replicas under load")                                          \
    X(replica_count_kept, "replica-count-kept", "a changed count, a drain, a join and a power cut")                    \
    X(replica_count_lowered, "replica-count-lowered", "I6, fewer replicas while two nodes lack chunks")                \
    X(limit_zones, "limit-zones", "a full node keeps the arcs that would lose a zone without it")                      \
    X(limit_founder, "limit-founder", "I25, a full founder keeps its copies beside a larger node")                     \
    X(limit_second, "limit-second", "I25, a full second node keeps its copies until the operator decides")             \
    X(limit_early, "limit-early", "I22, a second node that cannot hold its share refuses no put")                      \
    X(limit_restart, "limit-restart", "other programs have filled most of a disk while its node was down")             \
    X(limit_first_look, "limit-first-look", "I22, writers wait for a node that fills up before its first look")        \
    X(limit_witness, "limit-witness", "I25, a full second node keeps its copies beside a small witness")               \
    X(limit_learner, "limit-learner", "I25, a full part-time node keeps its copies")                                   \
    X(limit_journal, "limit-journal", "a newcomer has the space for the data, but not for its journal too")            \
    X(limit_extra_copy, "limit-extra-copy", "a part-time node gets no extra copy while its arc waits to move")         \
    X(limit_unused, "limit-unused", "a full node reports its space, although the node with space has no arc")          \
    X(limit_weight, "limit-weight", "I25, other programs fill the only disk of a zone")                                \
    X(limit_void, "limit-void", "I25, an older release sets a limit that would cost copies")                           \
    X(limit_last_copy, "limit-last-copy", "I25, a full voter that lacks a chunk does not stand for its host")          \
    X(limit_new_witness, "limit-new-witness", "I22, a witness replaces no voter with space beside a full one")         \
    X(weight_shrinks, "weight-shrinks", "I25, the only disk of a zone is smaller after a restart")                     \
    X(weight_restart, "weight-restart", "a node restarts before it has reported its larger disk")                      \
    X(weight_host, "weight-host", "I25, the same for a host, and other disks grow")                                    \
    X(weight_together, "weight-together", "I25, several disks are larger after one power cut")                         \
    X(weight_absence, "weight-absence", "I25, disks grow while the only node of a zone is out")                        \
    X(weight_drain, "weight-drain", "I25, the only disk of a zone shrinks during a drain that is then cancelled")      \
    X(weight_join, "weight-join", "I25, a node joins while the only node of a zone is small and out")                  \
    X(weight_operator, "weight-operator", "a capacity that an operator sets is obeyed, but no shortage of space")      \
    X(advice_dead_host, "advice-dead-host", "I27, a server that is out beside a witness degrades the swarm")           \
    X(advice_full_servers, "advice-full-servers", "two full servers and a witness get the nodes that they need")       \
    X(advice_second_host, "advice-second-host", "I25, no advice makes the only second host or zone a witness")         \
    X(advice_moving, "advice-moving", "no higher replica count is advised while arcs move")                            \
    X(advice_old_ping, "advice-old-ping", "a disk has grown since its last ping to the node that checks")              \
    X(replica_count_space, "replica-count-space", "more replicas than one disk can hold")                              \
    X(drain_beside_dead, "drain-beside-dead", "a drain whose replicas are assigned to a dead node")                    \
    X(drain_needs_host, "drain-needs-host",                                                                            \
      "a drain waits for a dead node, as all others share a machine with a voter")                                     \
    X(planned_stops, "planned-stops", "I24, nodes restart in turn under gateways, slow requests and lease holders")    \
    X(planned_drain, "planned-drain", "I24, a drain ends under the load of each kind of gateway")                      \
    X(drain_undone, "drain-undone", "a node that has given notice of its departure stays after all")                   \
    X(stop_limits, "stop-limits", "a stop ends in time, although a client stalls or a gateway never lets go")          \
    X(stop_unread, "stop-unread", "a client that reads nothing does not prolong the refusals of a stop")               \
    X(put_outcome, "put-outcome", "a gateway loses the response to an upload that it cannot send again")               \
    X(handover_healthy, "handover-healthy", "the health of arcs while their leadership moves")                         \
    X(rolling_upgrade, "rolling-upgrade", "I16, nodes upgraded in turn under load, a hold, and a rollback")            \
    X(upgrade_race, "upgrade-race", "I16, a node that is rolled back while the others begin to finalize")              \
    X(upgrade_stale_resume, "upgrade-stale-resume", "a hold, and an earlier resume on a node that was rolled back")    \
    X(upgrade_joiners, "upgrade-joiners", "I16, old and new programs that join before, during and after an upgrade")   \
    X(upgrade_old_swarm, "upgrade-old-swarm", "I16, a majority upgrades a killed swarm of an earlier release")         \
    X(upgrade_skipped, "upgrade-skipped", "I16, three releases meet in a swarm of the oldest one")                     \
    X(upgrade_old_copy, "upgrade-old-copy", "I16, a copy from an earlier release starts in a held swarm")              \
    X(upgrade_restored, "upgrade-restored",                                                                            \
      "I16, a directory from before the upgrade, with the old and the new program")                                    \
    X(client_locks, "client-locks", "locks, semaphores and elections of clients that crash and fail over")             \
    X(client_versions, "client-versions", "versions and object locks, under every kind of removal")                    \
    X(client_buckets, "client-buckets", "a bucket that is created and deleted while objects are stored")               \
    X(client_kinds, "client-kinds", "a bucket that changes its kind under its clients (I20)")                          \
    X(client_followers, "client-followers", "no change of a flat bucket is missing from its changed names")            \
    X(client_tree_followers, "client-tree-followers", "no change of a mount is missing from the changed names")        \
    X(client_barriers, "client-barriers", "barriers whose parties time out, crash and fail over")                      \
    X(client_queue, "client-queue", "a queue whose producers and workers crash and fail over")                         \
    X(client_registry, "client-registry", "service instances that lose their leases and their nodes")                  \
    X(client_late_update, "client-late-update", "an instance's old description arrives after its new one")             \
    X(client_history, "client-history", "reads with all options, while a history is limited and compacted")            \
    X(client_txns, "client-txns", "I5, transactions and watches of clients that lose connections")                     \
    X(verified_get, "verified-get", "I8, chunks and inline files that only their digests show to be wrong")            \
    X(peer_ranges, "peer-ranges", "I8, short ranges from holders that are intact, corrupt, dying, or have shards")     \
    X(client_retries, "client-retries", "I5, lost responses and failovers between nodes")                              \
    X(client_mounts, "client-mounts", "I5, I6, names, data, locks and snapshots of mounts that crash and pause")       \
    X(client_rollbacks, "client-rollbacks", "rollbacks under mounts of a subdirectory with a default ACL")             \
    X(mount_rollback, "mount-rollback", "a rollback of a locked file, whose client ends after the first step")         \
    X(mount_full_rollback, "mount-full-rollback", "I21, a rollback needs the space of the files that it discards")     \
    X(mount_full_snapshot, "mount-full-snapshot", "I21, a rollback needs more space than it can free")                 \
    X(mount_full_snapshots, "mount-full-snapshots", "I21, a rollback waits for the removal of a newer snapshot")       \
    X(tree_move_crashes, "tree-move-crashes", "a node crashes while it moves a file into or out of a tree")            \
    X(tree_move_recalls, "tree-move-recalls", "a move between two trees, one of which a stopped mount has cached")     \
    X(mount_full_witness, "mount-full-witness", "I21, a rollback fills the witness while a server is down")            \
    X(mount_busy_inode, "mount-busy-inode", "a mount reads an inode that another one changes often")                   \
    X(mount_allocate, "mount-allocate", "an fallocate that changes nothing, after a write of another mount")           \
    X(mount_recall, "mount-recall", "changes of names that a running, a stopped and an ended mount have cached")       \
    X(mount_kernel_attributes, "mount-kernel-attributes", "changes of attributes that a kernel caches")                \
    X(mount_first_mode, "mount-first-mode", "changes of the mode of an empty file that has buffered writes")           \
    X(mount_mode, "mount-mode", "changes of the mode of a file that has buffered writes")                              \
    X(mount_racing_create, "mount-racing-create", "an open with O_CREAT of a file that another mount has made")        \
    X(mount_moved_path, "mount-moved-path", "a directory above a mounted subdirectory is replaced")                    \
    X(mount_reader_locks, "mount-reader-locks", "read-only mounts lock a file that a writer wants")                    \
    X(mount_idle_reader, "mount-idle-reader", "removals of the files that a distant mount has looked up")              \
    X(mount_bystanders, "mount-bystanders", "requests beside, and behind, changes that a stopped mount holds")         \
    X(mount_listed_ahead, "mount-listed-ahead", "a mount lists directories ahead, and another changes one")            \
    X(mount_reader_keeps, "mount-reader-keeps", "a login with read access has a removed file open")                    \
    X(mount_new_leader, "mount-new-leader", "a change of a name that a mount has cached under the leader before")      \
    X(mount_own_change, "mount-own-change", "a mount's cache while the response to its change is late or lost")        \
    X(mount_reclaim, "mount-reclaim", "a mount with a lock pauses, without and with a rival")                          \
    X(mount_wide_lock, "mount-wide-lock", "rivals of a mount that changes its locks without requests")                 \
    X(mount_lost_pages, "mount-lost-pages", "small files are read ahead again after the kernel has dropped them")      \
    X(mount_other_tree, "mount-other-tree", "a stopped mount, another bucket of its arc, and the deletion of its own") \
    X(mount_misread, "mount-misread", "a random read of a whole chunk verifies its digest")                            \
    X(mount_random_reads, "mount-random-reads", "random reads load whole blocks, but not over a narrow link")          \
    X(mount_medium_files, "mount-medium-files", "files over 32 KiB are read ahead, and another mount changes one")     \
    X(mount_parts, "mount-parts", "random reads of chunks, patches and holes")                                         \
    X(mount_slow_link, "mount-slow-link", "small requests of a remote mount during an upload and a download")          \
    X(mount_quota, "mount-quota", "a rename of a closed file whose writes a quota has refused")                        \
    X(mount_appends, "mount-appends", "appends of two mounts, with lost responses, fragments and a reader")            \
    X(mount_append_lock, "mount-append-lock", "large appends beside a fast writer, and the death of their mount")      \
    X(mount_slow_append, "mount-slow-append", "an append that takes several commits, beside another writer")           \
    X(client_appenders, "client-appenders", "I5, records of mounts that append to one file, crash and pause")          \
    X(mount_shared_memory, "mount-shared-memory", "two mounts lock the shared memory of a database")                   \
    X(mount_space, "mount-space", "writes that may not fit into a quota")                                              \
    X(mount_space_after_pause, "mount-space-after-pause", "periodic requests renew the report of free space")          \
    X(mount_open_pages, "mount-open-pages", "changes of a file that another mount keeps open")                         \
    X(mount_unset_root, "mount-unset-root", "the owner and the mode of a root that nobody has set")                    \
    X(mount_discard, "mount-discard", "the chunks of writes that have failed")                                         \
    X(mount_unsure_lock, "mount-unsure-lock", "a lock whose grant does not reach the mount")                           \
    X(mount_slow_uplink, "mount-slow-uplink",                                                                          \
      "I7, a batch of writes whose first chunks expire before its last are stored")                                    \
    X(client_bandwidth, "client-bandwidth", "the transfers of a client share its bandwidth limit, within a tenth")     \
    X(client_early, "client-early", "a starting node closes no connection")                                            \
    X(client_files, "client-files", "I5, puts and gets that continue through another node")                            \
    X(client_uploads, "client-uploads", "multipart uploads and composed ranges of clients that crash and fail over")   \
    X(listing_model, "listing-model", "folders, versions and uploads with long keys, in pages of any size")            \
    X(upload_swept, "upload-swept", "I13, the parts of a completed upload, and its repetition")                        \
    X(upload_quota, "upload-quota", "parts that fill a bucket, and their completion")                                  \
    X(get_unpinned, "get-unpinned", "short gets commit nothing, and survive a removal while others need their slots")  \
    X(get_shared, "get-shared", "stalled, cancelled and interrupted gets in the slots of shared memory")               \
    X(get_pinned, "get-pinned", "a get that outlives its version and a leader, and one whose node fails")              \
    X(client_jobs, "client-jobs", "batches, services and ticks on agents that crash, pause, leave and fail over")      \
    X(jobs_claims, "jobs-claims", "agents that lose their claims before, and after, they commit a result")             \
    X(jobs_tries, "jobs-tries", "failures and evictions of tasks, and a finished batch on new agents")                 \
    X(jobs_history, "jobs-history", "a job whose submitter is gone, and the removal of large and of old jobs")         \
    X(jobs_history_burst, "jobs-history-burst", "batches finish faster than the history may keep them")                \
    X(jobs_service, "jobs-service", "good and broken updates of a service, an outage, and instances that crash")       \
    X(jobs_update, "jobs-update", "guarded updates of services on one agent and on two, and their rollbacks")          \
    X(jobs_drain, "jobs-drain", "a drain of the only agent, and of one with all instances of a service")               \
    X(jobs_move, "jobs-move", "load balancing to a new agent, and five moves of a task with its state")                \
    X(jobs_periodic, "jobs-periodic", "ticks with wrong clocks, slow runs, an outage and an edited schedule")          \
    X(jobs_clocks, "jobs-clocks", "a schedule after clocks that were ahead, and runs outside a schedule")              \
    X(jobs_restart, "jobs-restart", "a list and services through restarts of their agents, and outages of nodes")      \
    X(jobs_broken, "jobs-broken", "an agent with a full disk, and its recovery")                                       \
    X(jobs_expiry, "jobs-expiry", "moves, drains and retries of tasks after their job has expired")                    \
    X(jobs_starved, "jobs-starved", "a large service and a command beside a list that fills the pool")                 \
    X(jobs_runs, "jobs-runs", "runs and restarts that a client of the pool has forged or replayed")                    \
    X(jobs_inputs, "jobs-inputs", "a file and a directory that are replaced between the runs and tries of a schedule") \
    X(jobs_outputs, "jobs-outputs", "tasks that write one name, also on agents that crash while they publish")         \
    X(jobs_owners, "jobs-owners", "jobs whose owner loses rights or is revoked, their adoption, and forged owners")    \
    X(jobs_trust, "jobs-trust", "jobs that a member has replayed, altered or signed, and each agent's reason")         \
    X(crowd, "crowd", "I13, I14, clients stall in the middle of a put, beside one that works")                         \
    X(retried, "retried", "I5, I6, requests with an idempotency key that are retried through another node")            \
    X(retry_overtakes, "retry-overtakes", "I5, I6, a put whose node learns the result only after the client's retry")  \
    X(short_sessions, "short-sessions", "I13, the results of sessions that have ended are dropped after a day")        \
    X(watch_beside_gets, "watch-beside-gets", "a watch reports its progress although gets fill its connection")        \
    X(impatient, "impatient", "I13, requests of every kind count until they end, also without their clients")          \
    X(waiting_transactions, "waiting-transactions", "I13, the node stops reading while too many transactions wait")    \
    X(retried_proposals, "retried-proposals", "I13, retries do not fill the log of a leader whose disk hangs")         \
    X(greedy, "greedy", "I13, I14, connections that open all they can and read nothing, beside one that works")        \
    X(idle_burst, "idle-burst", "I14, idle clients that take every connection slot just before a put")                 \
    X(deaf, "deaf", "I13, clients request a file and never read it, beside one that does")                             \
    X(pipelines, "pipelines", "I13, clients send the next put without waiting for the response")                       \
    X(old_client, "old-client", "I20, a client below the oldest socket protocol is refused, and changes nothing")      \
    X(remote_login, "remote-login", "a login that works on every node at once, false keys, and a failed node")         \
    X(remote_offers, "remote-offers", "a remote put with prefixes skips its own chunks, and no others")                \
    X(remote_offers_tree, "remote-offers-tree", "a put into a file system fails if an offered chunk is missing")       \
    X(remote_resume, "remote-resume", "a remote put continues although its link keeps breaking, and repeats little")   \
    X(remote_held, "remote-held", "a client sends no PING while a node holds its only request, yet fails over")        \
    X(remote_nearest, "remote-nearest", "a remote client moves to a nearer node, unless that one hangs")               \
    X(remote_narrow, "remote-narrow", "a remote put at 0.5 Mbit/s keeps its connection, and sends nothing twice")      \
    X(remote_rights, "remote-rights", "a client with prefixes: listings, compose and deduplication")                   \
    X(remote_revoked, "remote-revoked", "a revocation while a node is isolated, and a restart of all nodes")           \
    X(compressed_copies, "compressed-copies", "compression by claims, in a repair, and a peer's wrong frame")          \
    X(compressed_coded, "compressed-coded", "a coded bucket with compression: each chunk takes the smaller form")      \
    X(coded_write, "coded-write", "coded writes while one voter is down, full or slow: never k shards")                \
    X(coded_slow_disk, "coded-slow-disk", "I14, writers pass over a slow disk, but not a majority of them")            \
    X(coded_mark, "coded-mark", "a conversion while a reachable voter lacks the chunk")                                \
    X(coded_many, "coded-many", "more chunks are marked than the swap queue holds")                                    \
    X(coded_sizes, "coded-sizes", "the stored size of copies and of shards, also while a node is down")                \
    X(coded_full_disk, "coded-full-disk", "a conversion on full disks, and its reversal")                              \
    X(coded_shared, "coded-shared", "a put and a copy of coded content into a replicated bucket")                      \
    X(coded_copy, "coded-copy", "cp, mv and compose of shards into a replicated bucket, with and without free space")  \
    X(coded_idle, "coded-idle", "leaders walk their references only while something is coded")                         \
    X(idle_reads, "idle-reads", "I19, the reads of an idle node do not grow with its data")                            \
    X(idle_trickle, "idle-trickle", "I19, the reads under a trickle of puts and removals do not grow with the data")   \
    X(idle_overflow, "idle-overflow", "I19, a leader codes, settles and expires more rows than it can note")           \
    X(idle_expiry, "idle-expiry", "I19, a resting leader expires versions, and so does a new one")                     \
    X(idle_settle, "idle-settle", "I19, a resting leader settles references, and so does a new one")                   \
    X(idle_policy, "idle-policy", "I19, a resting leader detects a new policy without a notice")                       \
    X(idle_voter, "idle-voter", "I19, a resting leader codes a chunk when a voter returns")                            \
    X(idle_upload, "idle-upload", "I19, a resting leader reads no upload, and forgets a result at its deadline")       \
    X(idle_orphan, "idle-orphan", "I19, a resting leader reads no tree, and deletes an orphan at its deadline")        \
    X(idle_start, "idle-start", "I19, a start opens no file for each chunk")                                           \
    X(idle_deletions, "idle-deletions", "I19, the deletions in one file of chunks share its syncs")                    \
    X(idle_scrub_hidden, "idle-scrub-hidden", "I8, a scrub finds a chunk that only the index still has")               \
    X(idle_scrub, "idle-scrub", "I19, a scrub reads the chunks file by file, also after a crash")                      \
    X(coded_late_swap, "coded-late-swap", "a copy that could become a shard after another voter has lost its disk")    \
    X(coded_wrong_shard, "coded-wrong-shard", "a peer's shard with a valid checksum, for a node with an intact one")   \
    X(joint_batch, "joint-batch", "I6, a reference that a voter applies in one batch with a joint configuration")      \
    X(coded_move, "coded-move", "a joint configuration whose new voter lacks its shard")                               \
    X(coded_shrink, "coded-shrink", "five voters become four while one that stays lacks its shard")                    \
    X(coded_replicas, "coded-replicas", "replica counts of 5, 3, 2 and 5 with coded data")                             \
    X(recode_wider, "recode-wider", "2+1 becomes 4+2 on disks too small to decode, while nodes restart")               \
    X(recode_narrower, "recode-narrower", "the same from 4+2 to 2+1")                                                  \
    X(recode_to_copies, "recode-to-copies", "4+2 becomes two full copies, and never six")                              \
    X(recode_dead_node, "recode-dead-node", "a node is lost while 2+1 becomes 4+2")                                    \
    X(recode_leader_asleep, "recode-leader-asleep", "a deposed leader wakes, and repeats a finished change of voters") \
    X(recode_host_lost, "recode-host-lost", "I24, machines fail in turn while 2+1 becomes 4+2, and 2+1 again")         \
    X(recode_undone, "recode-undone", "the count returns to three while 2+1 becomes 4+2")                              \
    X(recode_paused, "recode-paused", "a change of the code pauses without space, and resumes")                        \
    X(recode_paused_follower, "recode-paused-follower", "the same if only a node that leads no arc lacks the space")   \
    X(recode_leaver, "recode-leaver", "a node that will keep no arc needs no space for decoding")                      \
    X(recode_replicated, "recode-replicated", "a higher count is refused or pauses for replicated files")              \
    X(coded_shrink_undone, "coded-shrink-undone", "the replica count rises again while a late mark holds a move")      \
    X(coded_drain, "coded-drain", "a drain from three nodes to two, without and with space to decode")                 \
    X(coded_forecast, "coded-forecast", "all nodes forecast the same space for decoding, also one without an arc")     \
    X(coded_reversal, "coded-reversal", "a bucket returns to full copies, without and with space to decode")           \
    X(coded_new_leader, "coded-new-leader", "the leader changes while a group decodes in order to shrink")             \
    X(coded_witness_removal, "coded-witness-removal", "a node is removed while a new witness still has shards")        \
    X(coded_witness_rebuild, "coded-witness-rebuild", "a disk is lost while a new witness still has shards")           \
    X(coded_last_shards, "coded-last-shards", "a code without parity moves while a voter that stays lacks a shard")    \
    X(coded_successor_lost, "coded-successor-lost", "a code without parity loses the new voter of a move")             \
    X(coded_lost_node, "coded-lost-node", "one of three nodes is lost, without and with space to decode")              \
    X(lost_replaced, "lost-replaced", "I18, a chunk is lost with a node; later drains keep its last shard")            \
    X(lost_only_copy, "lost-only-copy", "I18, the only copy is corrupt when the replica count rises")                  \
    X(lost_unreachable, "lost-unreachable", "I18, a chunk is not lost while a holder of a shard is down or out")       \
    X(lost_then_out, "lost-then-out", "I18, a group with a lost chunk replaces a node that is out")                    \
    X(lost_beside_out, "lost-beside-out", "I18, a chunk is declared lost beside a kept learner")                       \
    X(lost_then_hung, "lost-then-hung", "I26, a group with a lost chunk replaces a node whose disk hangs")             \
    X(lost_last_shard, "lost-last-shard", "I26, replicas that hold the last shard of a lost chunk report its loss")    \
    X(lost_stranded, "lost-stranded", "I18, chunks that only a node that is out has hold up no other repair")          \
    X(lost_wrong_route, "lost-wrong-route",                                                                            \
      "I10, I18, a wrong route delays the report of a lost chunk, but does not hide it")                               \
    X(lost_full_disks, "lost-full-disks", "I18, replicas with full disks report a lost chunk, and let a node drain")   \
    X(lost_full_return, "lost-full-return", "I21, a drain that waits for a full node ends once that has space")        \
    X(lost_returns, "lost-returns", "I18, a lost chunk returns while the disks are full")                              \
    X(lost_listed, "lost-listed", "I18, every file with a lost chunk is listed once, over several pages")              \
    X(lost_removed, "lost-removed", "I18, status reports a lost chunk while more than an undo needs it")               \
    X(lost_untracked, "lost-untracked", "I18, a group grows with more lost chunks than its replicas can track")        \
    X(lost_decoding, "lost-decoding", "I18, a group with a lost chunk decodes in order to shrink")                     \
    X(lost_late_bytes, "lost-late-bytes", "I18, a chunk whose put is still in progress is not lost")                   \
    X(witness_stands_in, "witness-stands-in", "I6, a witness holds a chunk only while a data node lacks it")           \
    X(witness_slow_laptop, "witness-slow-laptop", "a witness stands in for a part-time voter on a slow link")          \
    X(witness_hung_writer, "witness-hung-writer", "a witness stands in for the writer's own hung disk")                \
    X(witness_slow_silent, "witness-slow-silent", "I14, a short silence of a slow node shortens no timeout")           \
    X(witness_full, "witness-full", "I21, a full witness refuses puts, and still frees its space")                     \
    X(witness_drain_full, "witness-drain-full", "a cancelled drain beside a full data node leaves the swarm writable") \
    X(witness_role_full, "witness-role-full", "I21, a change of role beside a full data node can be undone")           \
    X(witness_roles, "witness-roles", "nodes with coded chunks become witnesses, and steady again")                    \
    X(witness_rolled_back, "witness-rolled-back", "I9, a data node beside a witness returns from an old copy")         \
    X(witness_replaced, "witness-replaced", "the advice for a lost witness gives the new one its vote")                \
    X(witness_new_server, "witness-new-server", "a lost server beside a witness is replaced by two steps in a row")    \
    X(witness_rot, "witness-rot", "I8, corrupt copies do not release that of a witness")                               \
    X(witness_relied_on, "witness-relied-on", "I6, a claim and a change of role cancel a release")                     \
    X(witness_move, "witness-move", "I6, a witness does not count as a holder in a move")                              \
    X(witness_needed, "witness-needed", "a change of role leaves a move with two witnesses")                           \
    X(voters_change_roles, "voters-change-roles", "I24, an arc moves on whatever roles its voters get at once")        \
    X(witness_slow_pass, "witness-slow-pass", "a witness with a slow disk runs one pass at a time")                    \
    X(witness_move_waits, "witness-move-waits", "no move to a witness begins beside a full node that lacks chunks")    \
    X(witness_out_waits, "witness-out-waits", "I26, nor does one if another server is out")                            \
    X(witness_all_full, "witness-all-full", "I22, a full witness does not replace a full voter")                       \
    X(witness_move_loses, "witness-move-loses", "a move to a witness loses a data node")                               \
    X(witness_move_coded, "witness-move-coded", "a group decodes before it promotes a witness")                        \
    X(coded_may_stop, "coded-may-stop", "ok-to-stop and remove with a quorum of voters but too few shards")            \
    X(secret_any_order, "secret-any-order",                                                                            \
      "nodes with one secret start in any order, with late names and broken paths")                                    \
    X(secret_crashes, "secret-crashes", "crashes interrupt each step of founding and joining with a secret")           \
    X(secret_lost_early, "secret-lost-early", "I11, a volume is lost at each step of the founding")                    \
    X(secret_second_lost, "secret-second-lost", "I23, a volume is lost while the swarm has two voters")                \
    X(secret_misconfigured, "secret-misconfigured", "I11, wrong sizes, names and secrets found no swarm")              \
    X(secret_only_agreed, "secret-only-agreed", "I11, the last volume holds only an agreement to the founding")        \
    X(secret_each_lost, "secret-each-lost", "I11, each volume is lost in turn, a year after the founding")             \
    X(secret_two_lost, "secret-two-lost", "I11, two of three volumes are lost, and the swarm is rescued")              \
    X(secret_old_alive, "secret-old-alive", "I10, an empty node claims the address of a member that is not lost")      \
    X(secret_rotated, "secret-rotated", "the secret changes, and further nodes join")

#define SCENARIO_FUNCTION(function, name, summary_line) void scenario_##function(struct script *s);
SCENARIOS_OF_CORES(SCENARIO_FUNCTION)
SCENARIOS_OF_SWARMS(SCENARIO_FUNCTION)
#undef SCENARIO_FUNCTION

#endif
