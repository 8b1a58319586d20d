/*
 * The list of all scenarios, from which scenario.c builds its table. "I1" to "I17" are the invariants of
 * node/DESIGN.md.
 */
#ifndef SHOAL_SCENARIOS_H
#define SHOAL_SCENARIOS_H

#include "simnet/scenarios/script.h"

/* X(function, name, description) */
#define SCENARIOS_OF_CORES(X)                                                                                        \
    X(config_on_append, "config-on-append",                                                                          \
      "a configuration that takes effect when it is applied: the old half would commit and elect alone")             \
    X(new_half_alone, "new-half-alone",                                                                              \
      "a joint configuration that only its new half holds, with the leader or without")                              \
    X(single_step, "change-before-own-term",                                                                         \
      "a change of configuration before the leader has committed an entry of its own term")                          \
    X(joint_leaderless, "joint-leaderless",                                                                          \
      "pre-votes in a joint configuration whose leader died with half of it replicated")                             \
    X(vote_forgotten, "vote-forgotten", "a vote that raises no term, and a crash before and after it is durable")    \
    X(candidacy_forgotten, "candidacy-forgotten", "a candidate that asks for votes before its own is on its disk")   \
    X(unfit, "unfit", "candidates whose logs are longer and older, or as new and shorter")                           \
    X(stale_read, "stale-read", "reads of a leader that does not know the last commit: no entry of its term is yet") \
    X(read_deposed, "read-deposed", "reads at a leader that is cut off, while another takes over")                   \
    X(lease_handed_over, "lease-handed-over", "a lease that would hold on when its leader has handed over")          \
    X(lease_deposed, "lease-deposed", "reads by lease at a leader that is cut off, while another takes over")        \
    X(single_node_ack, "single-node-ack", "a single node that commits before its disk has the entry")                \
    X(heartbeat_commit, "heartbeat-commit", "a commit index from heartbeats, at a log that was never compared")      \
    X(ack_aba, "ack-aba", "an acknowledgement of an earlier term for an index that holds another entry by then")     \
    X(durable_aba, "durable-aba", "a batch that becomes durable after its entries were truncated and written anew")  \
    X(snapshot_truncation, "snapshot-late", "a snapshot of an earlier term, complete when the log is ahead of it")   \
    X(snapshot_crash, "snapshot-crash", "a crash between the installation of a snapshot and the entries behind it")

#define SCENARIOS_OF_SWARMS(X)                                                                                        \
    X(clock_leads, "clock-leads", "I10, a leader of the root whose clock is 400 days ahead for half a minute")        \
    X(clock_hands_over, "clock-hands-over", "a node that leads while its clock is a day off")                         \
    X(clock_guest, "clock-guest", "guests whose clocks are a day off, either way")                                    \
    X(clock_joining, "clock-joining", "I10, a joining node that shares the wrong clock of one member of three")       \
    X(clock_restart, "clock-restart", "I10, restarts of all nodes with one clock off by years")                       \
    X(clock_behind, "clock-behind", "I8, all clocks are set back while the swarm is down, and nobody writes")         \
    X(clock_settles, "clock-settles",                                                                                 \
      "a restart whose log holds dates of tomorrow, and groups that hear no command then")                            \
    X(ticket_lasts, "ticket-lasts", "tickets while every clock is set, forwards and back")                            \
    X(never_up, "never-up", "a newcomer that dies as it is admitted, and never comes back")                           \
    X(hung_disk, "hung-disk", "a leader whose disk hangs while it goes on to send heartbeats")                        \
    X(hung_state, "hung-state", "a leader whose log goes on while its state hangs")                                   \
    X(late_copy, "late-copy", "a holder of chunks that answers late: it is overtaken, and not given up")              \
    X(hung_chunks, "hung-chunks", "chunks whose disk hangs: gets and puts through that node go on")                   \
    X(hung_disks_in_turn, "hung-disks-in-turn", "the same of every group's leader in turn, with users at work")       \
    X(power_cut_single, "power-cut-single", "I2, power cut of a single node as it acknowledges")                      \
    X(power_cut_all, "power-cut-all", "I2, power cut of all nodes as one acknowledges, with one kind of disk behind") \
    X(blackout, "blackout", "all nodes power-cut at once, again and again, with users at work")                       \
    X(stored_again, "stored-again", "I2, content that was removed and stored again just before a power cut")          \
    X(again_interrupted, "again-interrupted", "I2, a put that is interrupted, and put again where its chunks are")    \
    X(again_removed, "again-removed", "I2, content that is stored again, and not sent, while the old is removed")     \
    X(again_damaged, "again-damaged", "I8, content that is stored again where copies rot or were lost")               \
    X(applied_apart, "applied-apart", "I1, crashes of replicas between commit and application")                       \
    X(stored_on_one, "stored-on-one", "I6, chunks acknowledged that only a minority holds")                           \
    X(much_to_delete, "much-to-delete", "everything removed from disks that take their time to delete")               \
    X(disk_full, "disk-full", "all disks filled by others as far as chunks go, then freed")                           \
    X(disk_full_names, "disk-full-names", "the same, as far as names go")                                             \
    X(disk_full_logs, "disk-full-logs", "the same, as far as logs go, with a power cut in it")                        \
    X(disk_full_last_byte, "disk-full-last-byte", "the same, to the last byte: writes wait for space")                \
    X(disk_full_follower, "disk-full-follower", "one full disk of three, which nobody may take for healthy")          \
    X(disk_filled, "disk-filled", "disks that the nodes fill themselves, and what they remove from them")             \
    X(capacity_used, "capacity-used", "nodes that use up what they are allowed, and remove it again")                 \
    X(holes_for_names, "holes-for-names", "names have stopped, and removed chunks must become holes")                 \
    X(spare_pages_pinned, "spare-pages-pinned", "nearly full disks whose spare pages a reader pins")                  \
    X(chunks_scattered, "chunks-scattered", "nearly full disks, and what was removed from them lies in small pieces") \
    X(address_space_used, "address-space-used", "nodes that the system lets map little of their files")               \
    X(distant, "distant", "members that share no group, and hang up: one is asked, one ends, and one comes back")     \
    X(distant_twin, "distant-twin", "a copy of a node that most of the others have hung up on")                       \
    X(deaf_leader, "deaf-leader", "a leader that is heard and hears nobody")                                          \
    X(deaf_member, "deaf-member", "a member that is heard and hears one of the others no more")                       \
    X(mute_leader, "mute-leader", "a leader that hears everybody and is heard by nobody")                             \
    X(bridge_three, "bridge-three", "a follower that hears no leader, while a third node hears both")                 \
    X(bridge_five, "bridge-five", "two pairs that do not hear each other, and a bridge node, with users at work")     \
    X(apart_from_leaders, "apart-from-leaders", "a node that does not hear two of five, which lead what it asks for") \
    X(unheard_by_leaders, "unheard-by-leaders", "the same, but it hears them: they do not hear it")                   \
    X(starved_slices, "starved-slices", "three nodes that get their processors in slices, with users at work")        \
    X(starved_slow, "starved-slow", "three nodes that share a tenth of a processor, with users at work")              \
    X(starved_one, "starved-one", "one node of three that gets its processor in slices")                              \
    X(silent_leader, "silent-leader", "a put of which the leader is silent")                                          \
    X(flapping, "flapping", "a node whose links come and go")                                                         \
    X(minority_hour, "minority-hour", "a node alone for an hour, and its return")                                     \
    X(join_in_partition, "join-in-partition", "nodes that join while members are cut off")                            \
    X(readdressed, "readdressed", "I12, a node that comes back at another address")                                   \
    X(readdressed_and_idle, "readdressed-and-idle", "a get from disconnected members that have old addresses")        \
    X(readdressed_before, "readdressed-before", "I12, a node that restarts while its old address is dialled")         \
    X(readdressed_live, "readdressed-live", "I12, nodes whose addresses change as they run, one after the other")     \
    X(readdressed_most, "readdressed-most", "I12, all nodes but one at new addresses after a power cut")              \
    X(readdressed_anew, "readdressed-anew", "I12, nodes that have each other's addresses after a power cut")          \
    X(called_back, "called-back", "I12, a node to which nobody can connect holds data and votes")                     \
    X(found_around, "found-around", "I12, all nodes of a local network have new addresses after a power cut")         \
    X(found_by_domain, "found-by-domain", "I12, all have new addresses, which only a domain names")                   \
    X(wandering, "wandering", "I12, everybody gets another address twice an hour, for --minutes")                     \
    X(connections_forgotten, "connections-forgotten", "I12, a router forgets connections, and tells nobody")          \
    X(readdressed_lately, "readdressed-lately", "I12, addresses that a node has learned just before its end")         \
    X(readdressed_told, "readdressed-told", "I12, an address that one node was told, and no table could say")         \
    X(join_unreachable, "join-unreachable", "I12, a newcomer that nobody can dial")                                   \
    X(join_called_back_again, "join-called-back-again", "a newcomer that nobody can dial, and that asks twice")       \
    X(removal_in_partition, "removal-in-partition", "a leader that is dismissed while it is cut off")                 \
    X(drain_in_partition, "drain-in-partition", "a member that drains while another comes and goes")                  \
    X(placement, "placement", "I3, a newcomer that knows which arcs it should serve, before any group took it in")    \
    X(loss_while_moving, "loss-while-moving", "a member that is lost while groups move to a newcomer")                \
    X(repair_beside_users, "repair-beside-users",                                                                     \
      "members that are lost, and groups that move while users are at work")                                          \
    X(learner_lapses, "learner-lapses", "a node that is not heard while it is given its first replicas")              \
    X(removed_replica, "removed-replica", "I4, removed replicas that do not know, restart, and come back")            \
    X(old_company, "old-company", "a node that comes back when most of those it shared groups with are gone")         \
    X(drains_itself, "drains-itself", "a node responds to its own drain before it leaves")                            \
    X(leader_drains, "leader-drains", "leaders that are taken out of their groups")                                   \
    X(old_messages, "old-messages", "I4, messages to replicas that arrive after these were removed")                  \
    X(old_creation, "old-creation", "I4, a removed replica that is told to be created, with its old id")              \
    X(lost_answer, "lost-answer", "I5, a command whose answer is lost after the leader applied it")                   \
    X(lost_leader, "lost-leader", "I5, a command whose leader is lost after it applied it")                           \
    X(settled, "settled", "I7, a put that finds the leader of its name when its references were given up")            \
    X(lease_restarts, "lease-restarts", "a lease whose nodes restart, and do not know how long they were away")       \
    X(lease_guessed, "lease-guessed", "the same, and the first leader afterwards is lost")                            \
    X(lease_flapping, "lease-flapping", "a lease whose leaders change again and again before it ends")                \
    X(lease_ended_late, "lease-ended-late", "a lease that a leader ends who is none any more")                        \
    X(lease_renewed_late, "lease-renewed-late", "a lease that is renewed while its end is on its way")                \
    X(slow_put, "slow-put", "I7, a file that takes longer to come than references may be unconfirmed")                \
    X(tree_put, "tree-put", "lists of chunks in lists of chunks, whose put dies at any moment")                       \
    X(steps, "steps", "I6, I7, the same of put, compose, cp, mv and rm, at the step that the seed chooses")           \
    X(narrow_put, "narrow-put", "I14, a large file that is stored over links of 3 Mbit/s")                            \
    X(narrow_many, "narrow-many", "I14, many files that are stored over such links at once")                          \
    X(narrow_get, "narrow-get", "I14, a large file that is read over such links")                                     \
    X(get_replaced, "get-replaced", "a file that is replaced while it is read, and connections that break")           \
    X(tree_removed, "tree-removed", "a deep file, removed, while those die who give up the chunks")                   \
    X(lease_doubt_unanswered, "lease-doubt-unanswered", "a lease that is renewed after its doubt has timed out")      \
    X(lease_clock_step, "lease-clock-step", "a lease while all wall clocks step by an hour")                          \
    X(lease_sleep, "lease-sleep", "a lease whose leader sleeps for longer than it lasts")                             \
    X(lease_sync_hangs, "lease-sync-hangs", "a lease whose leader's sync hangs for longer than it lasts")             \
    X(lease_kept_alive, "lease-kept-alive", "leases that are renewed together, which writes nothing")                 \
    X(lease_detached, "lease-detached", "keys that are put again without their lease before it ends")                 \
    X(lease_mass_end, "lease-mass-end", "a thousand leases that end together, and late")                              \
    X(lease_by_quorum, "lease-by-quorum", "renewals and reads of a space while the read lease holds")                 \
    X(space_recreated, "space-recreated", "a space that is removed and made again")                                   \
    X(restored, "restored", "I15, fences and revisions continue after a restore, and after a later rescue")           \
    X(backup_behind, "backup-behind", "a node that has missed a new space must not omit it from a backup")            \
    X(space_rescued, "space-rescued", "I15, a space that goes on from a node which has missed changes")               \
    X(space_full, "space-full", "a space that holds more than it may")                                                \
    X(space_trimmed, "space-trimmed", "reads and watches at the edge of the history")                                 \
    X(space_once, "space-once", "a change that is asked for again by its id, at another node")                        \
    X(space_compared, "space-compared", "a transaction that compares two absent keys")                                \
    X(space_pages, "space-pages", "keys that change between two pages, and a revision of the future")                 \
    X(space_stale, "space-stale", "the age of stale reads at a node that is cut off")                                 \
    X(lock_fair, "lock-fair", "waiters in a line, and their tokens over a removal of the space")                      \
    X(lock_fenced, "lock-fenced", "writers with old tokens: after a guard, a removal, and forty days")                \
    X(watch_filtered, "watch-filtered", "watches that match some changes or none, and go on elsewhere")               \
    X(watch_recreated, "watch-recreated", "watches of a space that is removed and made again")                        \
    X(watch_cut_off, "watch-cut-off", "watches at a node without a replica that is cut off")                          \
    X(watch_reset_cut, "watch-reset-cut", "a watch that is cut off while it begins anew")                             \
    X(watch_late_replica, "watch-late-replica", "a watch that goes on at a replica that is behind it")                \
    X(watch_pages, "watch-pages", "changes of several pages, and a listing that has to begin anew")                   \
    X(watch_crowd, "watch-crowd", "as many watches as a node has connections, and a renewal")                         \
    X(intent_locks, "intent-locks", "plain operations on absent keys and ranges that a transaction has")              \
    X(intent_wound_wait, "intent-wound-wait", "a transaction that meets an older one, and a younger one")             \
    X(intent_repeated, "intent-repeated", "a prepare that comes again after its transaction has finished")            \
    X(intent_decided_late, "intent-decided-late", "a decision that comes after its intent was given up")              \
    X(intent_hidden, "intent-hidden", "a watch and a read of the past beside intents")                                \
    X(intent_all_resolved, "intent-all-resolved", "a decision that two intents wait for, and no coordinator")         \
    X(intent_abandoned, "intent-abandoned", "a thousand transactions that nobody ends")                               \
    X(intent_no_root, "intent-no-root", "transactions over two groups, of which the root hears nothing")              \
    X(txn_began, "txn-began", "a transaction of two spaces, and whoever began it dies at any moment")                 \
    X(txn_decides, "txn-decides", "the same, and whoever leads the group that decides it dies")                       \
    X(txn_hears, "txn-hears", "the same, and whoever leads the group that is to hear of it dies")                     \
    X(txn_unheard, "txn-unheard", "the same, and a group that is to hear of it cannot for a minute")                  \
    X(move_onto, "move-onto", "a file that moves to a name which is free, and somebody else takes that")              \
    X(move_dies, "move-dies", "a file that moves to another name, and whoever moves it dies at any moment")           \
    X(move_raced, "move-raced", "a file that moves while another gets its old name")                                  \
    X(compose_dies, "compose-dies", "a file that is composed of others, and whoever composes it dies at any moment")  \
    X(compose_alone, "compose-alone", "a file that is composed by a node that nobody can reach for a while")          \
    X(past_over, "past-over", "what was replaced or removed, and is over when its leader dies")                       \
    X(past_restored, "past-restored", "I7, a file replaced before its references are confirmed, and restored")        \
    X(past_retained, "past-retained", "retained versions outlast their settings, a crash and two full disks")         \
    X(past_no_room, "past-no-room", "what is kept of removed files while two disks are full")                         \
    X(quota, "quota", "a bucket that is full")                                                                        \
    X(truncated, "truncated", "a restart after entries that nobody else had were truncated")                          \
    X(outbox_alone, "outbox-alone", "I7, removals of which some of the chunks' groups cannot hear for a minute")      \
    X(sweep_unrecovered, "sweep-unrecovered", "I6, sweeps while a crash has taken back what the log will tell again") \
    X(slow_newcomer, "slow-newcomer", "I6, a newcomer whose disk is slow to take the chunks of the groups it joins")  \
    X(old_half_goes, "old-half-goes", "I6, chunks that only those have who leave, while those who stay are slow")     \
    X(maintenance, "maintenance", "a node that is away longer than others wait, as was said before, and then longer") \
    X(settings_kept, "settings-kept", "settings that were changed while the node that they are about was down")       \
    X(stopped, "stopped", "nodes that are told to end, one after the other, with users at work")                      \
    X(rolling_restart, "rolling-restart", "restarts of one node after the other, with users at work")                 \
    X(forged_removal, "forged-removal", "I10, a member that tells every replica of everybody else to go")             \
    X(forged_replica, "forged-replica", "I10, a replica that only a liar knows, at a node that loses promises")       \
    X(forged_blank, "forged-blank", "I4, a forged blank replica on a node to which the group then moves")             \
    X(forged_term, "forged-term", "I10, a member that speaks of terms which no elections can have reached")           \
    X(forged_snapshot, "forged-snapshot", "I10, a member that feeds states to groups it does not serve")              \
    X(forged_table, "forged-table", "I10, a member in whose table everybody else is gone")                            \
    X(forged_root_leader, "forged-root-leader", "I10, a former root leader that reports one false table twice")       \
    X(forged_root_follower, "forged-root-follower", "I10, a root follower that responds in place of the leader")      \
    X(forged_life, "forged-life", "I10, a member that heard of a life which no node can have lived")                  \
    X(forged_record, "forged-record", "I10, a member that heard more promises than a node can have made")             \
    X(forged_crowd, "forged-crowd", "I13, a member that has more questions passed on than there is room for")         \
    X(blink, "blink", "a leader of quiesced groups that restarts before its node is missed")                          \
    X(woken, "woken", "quiesced groups that somebody writes to, while status is asked for")                           \
    X(counted_before, "counted-before", "status, in the moment after a node was removed")                             \
    X(cut_entries, "cut-entries", "I4, a leader that was cut off gives up what it wrote alone, and restarts")         \
    X(old_copy, "old-copy", "I9, an old copy of a directory put back beside the node that missed the writes")         \
    X(old_copy_holder, "old-copy-holder", "I9, the same beside the node that has them")                               \
    X(old_copy_restarts, "old-copy-restarts", "I9, an old copy that starts several times before anybody hears it")    \
    X(old_copy_unheard, "old-copy-unheard", "I9, an old copy that does not hear who knows better")                    \
    X(old_copy_doubted, "old-copy-doubted", "I9, an old copy started at once, which a paused node hears much later")  \
    X(old_table, "old-table", "I9, an old copy that has never heard of those who lead by now")                        \
    X(old_snapshot, "old-snapshot", "I9, the same of a machine that was running when it was copied")                  \
    X(relay_star, "relay-star", "one reachable node and four behind NAT")                                             \
    X(relay_old_copy, "relay-old-copy", "I9, a node that has lost writes recovers through a relay")                   \
    X(relay_loses_writes, "relay-loses-writes", "I9, the only relay loses journal records, then is rolled back")      \
    X(relay_fails, "relay-fails", "the relay in use loses power, or crashes")                                         \
    X(relay_unusable, "relay-unusable", "the callee cannot dial the relay that the caller prefers")                   \
    X(relay_direct_appears, "relay-direct-appears", "I12, a shared LAN and an open port replace a relay")             \
    X(relay_detour, "relay-detour", "a broken path and a firewall between nodes that have addresses")                 \
    X(relay_old_session, "relay-old-session", "a firewall that keeps established sessions and blocks new ones")       \
    X(relay_slow_receiver, "relay-slow-receiver", "I14, bulk data for a narrow link does not delay pings")            \
    X(relay_before_upgrade, "relay-before-upgrade", "I16, one node behind NAT until protocol 8")                      \
    X(circuit_forged, "circuit-forged", "an outsider, a hasty caller and a false callee dial a relay")                \
    X(circuit_buffers, "circuit-buffers", "I13, stalled circuits stay within the limit and lose nothing")             \
    X(old_copy_hidden, "old-copy-hidden", "I9, an old copy that nobody can dial, when another member has moved")      \
    X(old_copy_gone, "old-copy-gone", "I12, an old copy that nobody can dial, and the original after it")             \
    X(old_copy_of_two, "old-copy-of-two", "I9, an old copy that knows none of its replicas, beside one voter")        \
    X(all_old_copies, "all-old-copies", "I9, old copies of all nodes, made one after the other")                      \
    X(twin_cut, "twin-cut", "I9, a copied directory started beside the original, with a cut between them")            \
    X(twin_late, "twin-late", "I9, a copied directory started while everybody hears the original")                    \
    X(twin_called_back, "twin-called-back", "I9, the same, with a neighbour that nobody can dial")                    \
    X(twin_met, "twin-met", "I9, an original that is heard before its copy when a cut is over")                       \
    X(refused_tells, "refused-tells", "I9, what was decided is known to a node alone that is refused")                \
    X(moved, "moved", "I9, directories that are copies of themselves: one, and all of a swarm")                       \
    X(twin_of_lossy, "twin-of-lossy", "I9, a copy of a node that has lost records, taken in before it")               \
    X(moved_doubted, "moved-doubted", "I9, a copy that is taken for a twin by a node which is lost then")             \
    X(moved_held_up, "moved-held-up", "I9, a copy that is taken for a twin by nodes which are paused then")           \
    X(moved_paused, "moved-paused", "I9, a copy that is started just before all machines are paused")                 \
    X(old_log, "old-log", "I9, a journal that has lost its newest end")                                               \
    X(journal_tail, "journal-tail", "I8, I9, the last records of a journal, which do not match their checksums")      \
    X(journal_hole, "journal-hole", "I8, I9, records from the middle of a journal")                                   \
    X(journal_applied, "journal-applied", "I9, a lone node loses a record of what its state holds already")           \
    X(journal_moment, "journal-moment", "I8, I9, a start of some moments, and its records lost")                      \
    X(journal_start, "journal-start", "I8, I9, the records of a node's last start")                                   \
    X(journal_members, "journal-members", "I8, I9, records of a journal that told of a member")                       \
    X(journals_both, "journals-both", "I8, I9, records of both journals of a swarm of two, at the same time")         \
    X(clean_life, "clean-life", "I9, a member that was away while an old copy began anew, and heard more of it")      \
    X(clock_jump, "clock-jump", "wall clocks that jump by hours and days")                                            \
    X(not_mounted, "not-mounted", "I11, a disk that is not mounted, with a unit file that starts the node")           \
    X(log_missing, "log-missing", "I11, a directory without its log, and then the right one back")                    \
    X(state_missing, "state-missing", "I11, a directory without its state")                                           \
    X(journal_emptied, "journal-emptied", "a journal that has lost every record is rebuilt")                          \
    X(state_emptied, "state-emptied", "a state that has lost every row is rebuilt")                                   \
    X(rejoin_by_proof, "rejoin-by-proof", "a member returns after two generations of members were replaced")          \
    X(rejoin_by_address, "rejoin-by-address", "the same at a new address, with --peer")                               \
    X(rejoin_by_ticket, "rejoin-by-ticket", "the same with --join, in a swarm that has no signatures")                \
    X(rejoin_forged, "rejoin-forged", "I10, a drained member offers forged tables to a returning one")                \
    X(key_alone, "key-alone", "I11, a directory with nothing but its key")                                            \
    X(key_missing, "key-missing", "I11, a directory without its key")                                                 \
    X(log_of_another_copy, "log-of-another-copy", "a log of an older copy of the directory")                          \
    X(state_of_another_copy, "state-of-another-copy", "a state of an older copy of the directory")                    \
    X(join_failed, "join-failed", "I11, a join that failed, started again without its ticket")                        \
    X(chunks_missing, "chunks-missing", "chunks that are missing, while status is asked")                             \
    X(chunks_back_unheard, "chunks-back-unheard", "chunks that are back while nobody hears their node")               \
    X(chunks_never_written, "chunks-never-written", "a power cut when a put had its reference and no chunk")          \
    X(state_follower, "state-follower", "I8, a row of a follower's state that rots")                                  \
    X(state_leader, "state-leader", "I8, a row of a leader's state that rots, and is asked for")                      \
    X(state_silent, "state-silent", "I8, damage that a node finds before it may speak")                               \
    X(state_crashes, "state-crashes", "I8, crashes while a damaged state is rebuilt")                                 \
    X(state_source, "state-source", "I8, a leader that feeds another and is damaged itself")                          \
    X(state_twice, "state-twice", "I8, snapshots on their way and applied indexes that rot, again and again")         \
    X(state_single, "state-single", "I8, rows that rot on the only node")                                             \
    X(state_all, "state-all", "I8, rows that rot on every node")                                                      \
    X(state_left, "state-left", "I8, rows that rot on two nodes, and the third is lost")                              \
    X(state_differs, "state-differs", "I8, a row of a follower's state that was written wrong")                       \
    X(state_leader_differs, "state-leader-differs", "I8, a row of a leader's state that was written wrong")           \
    X(state_compared, "state-compared", "replicas that are compared while users are at work")                         \
    X(state_table, "state-table", "I8, rows of a node's copy of the member table that rot")                           \
    X(state_own, "state-own", "I8, rows that rot of what a node keeps for itself")                                    \
    X(terms_lost, "terms-lost", "I8, I11, rows of terms and votes that are missing on the only node")                 \
    X(journal_rots, "journal-rots", "I8, I9, records that rot in the journal of one of three, and of the only node")  \
    X(rescued, "rescued", "two of three disks are lost, and the third goes on alone")                                 \
    X(rescued_return, "rescued-return", "the same, and one of the two is not lost after all")                         \
    X(rescued_damaged, "rescued-damaged", "the same, and a copy of the third, with records lost, is all there is")    \
    X(rescued_cut, "rescued-cut", "the same, with power cuts while it begins to")                                     \
    X(copy_vouched, "copy-vouched", "I9, a moved directory serves without a dead member only after a vouch")          \
    X(copy_guest, "copy-guest", "a moved directory, and a member that was admitted but never came up")                \
    X(rescued_copies, "rescued-copies", "I15, a rescue from five copies of different ages, with power cuts")          \
    X(scrub_chunks, "scrub-chunks", "I8, chunks that rot and that nobody reads")                                      \
    X(scrub_page, "scrub-page", "I8, a broken page in the tree of a store that is too large to check at a start")     \
    X(scrub_rows, "scrub-rows", "I8, rows that rot and that nobody reads")                                            \
    X(scrub_restarts, "scrub-restarts", "I8, chunks that rot on a node that restarts more often than a scrub takes")  \
    X(shard_wrong_read, "shard-wrong-read", "I8, a wrong shard with a valid checksum, which a get meets")             \
    X(shard_wrong_scrub, "shard-wrong-scrub", "I8, a wrong shard with a valid checksum, which nobody reads")          \
    X(shard_wrong_slot, "shard-wrong-slot", "a node that starts with the shard of another node")                      \
    X(shard_late, "shard-late", "a get while two of five holders of shards respond late")                             \
    X(shard_lost, "shard-lost", "three nodes that lose their shards one after the other")                             \
    X(host_lost, "host-lost", "four nodes on three machines, each of which fails in turn")                            \
    X(host_moves, "host-moves", "replicas that move between nodes of shared machines")                                \
    X(host_out, "host-out", "a machine with two nodes that stays away")                                               \
    X(host_upgrade, "host-upgrade", "I16, nodes that share a machine, before and after an upgrade")                   \
    X(replica_count, "replica-count", "3, 5, 3, 1 and 3 replicas under load")                                         \
    X(replica_count_kept, "replica-count-kept", "a changed count, a drain, a join and a power cut")                   \
    X(replica_count_lowered, "replica-count-lowered", "I6, fewer replicas while two nodes lack chunks")               \
    X(replica_count_space, "replica-count-space", "more replicas than one disk can hold")                             \
    X(drain_beside_dead, "drain-beside-dead", "a drain whose replicas are assigned to a dead node")                   \
    X(drain_needs_host, "drain-needs-host", "the same, and every other node shares a machine with a voter")           \
    X(handover_healthy, "handover-healthy", "the health of arcs while their leadership moves")                        \
    X(rolling_upgrade, "rolling-upgrade", "I16, nodes upgraded in turn under load, a hold, and a rollback")           \
    X(upgrade_race, "upgrade-race", "I16, a node that is rolled back while the others begin to finalize")             \
    X(upgrade_stale_resume, "upgrade-stale-resume", "a hold, and an earlier resume on a node that was rolled back")   \
    X(upgrade_guests, "upgrade-guests", "I16, old and new programs that join before, during and after an upgrade")    \
    X(upgrade_restored, "upgrade-restored",                                                                           \
      "I16, a directory from before the upgrade, with the old and the new program")                                   \
    X(client_locks, "client-locks", "locks, semaphores and elections of clients that crash and fail over")            \
    X(client_versions, "client-versions", "versions and object locks, under every kind of removal")                   \
    X(client_buckets, "client-buckets", "a bucket that is created and deleted while objects are stored")              \
    X(client_barriers, "client-barriers", "barriers whose parties time out, crash and fail over")                     \
    X(client_queue, "client-queue", "a queue whose producers and workers crash and fail over")                        \
    X(client_registry, "client-registry", "service instances that lose their leases and their nodes")                 \
    X(client_txns, "client-txns", "I5, transactions and watches of clients that lose connections")                    \
    X(verified_get, "verified-get", "I8, chunks and inline files that only their digests show to be wrong")           \
    X(client_retries, "client-retries", "I5, lost responses and failovers between old and new nodes")                 \
    X(client_files, "client-files", "I5, puts and gets that continue through another node")                           \
    X(client_uploads, "client-uploads", "multipart uploads and composed ranges of clients that crash and fail over")  \
    X(listing_model, "listing-model", "folders, versions and uploads with long keys, in pages of any size")           \
    X(upload_swept, "upload-swept", "I13, the parts of a completed upload, and its repetition")                       \
    X(upload_quota, "upload-quota", "parts that fill a bucket, and their completion")                                 \
    X(get_pinned, "get-pinned", "a get that outlives its version and a leader, and one whose node fails")             \
    X(client_jobs, "client-jobs", "batches, services and ticks on agents that crash, pause, leave and fail over")     \
    X(jobs_claims, "jobs-claims", "agents that lose their claims before, and after, they commit a result")            \
    X(jobs_tries, "jobs-tries", "failures and evictions of tasks, and a finished batch on new agents")                \
    X(jobs_history, "jobs-history", "a job whose submitter is gone, and the removal of large and of old jobs")        \
    X(jobs_service, "jobs-service", "good and broken updates of a service, an outage, and instances that crash")      \
    X(jobs_drain, "jobs-drain", "a drain of the only agent, and of one with all instances of a service")              \
    X(jobs_move, "jobs-move", "load balancing to a new agent, and five moves of a task with its state")               \
    X(jobs_periodic, "jobs-periodic", "ticks with wrong clocks, slow runs, an outage and an edited schedule")         \
    X(jobs_trust, "jobs-trust", "jobs that a member has replayed, altered or signed, and each agent's reason")        \
    X(crowd, "crowd", "I13, I14, programs that send half of a file and fall silent, beside one that works")           \
    X(retried, "retried", "I5, I6, requests with an idempotency key that are retried through another node")           \
    X(retry_overtakes, "retry-overtakes", "I5, I6, a put whose node learns the result only after the client's retry") \
    X(short_sessions, "short-sessions", "I13, the results of sessions that have ended are dropped after a day")       \
    X(greedy, "greedy", "I13, I14, connections that open all they can and read nothing, beside one that works")       \
    X(idle_burst, "idle-burst", "I14, idle clients that take every connection slot just before a put")                \
    X(deaf, "deaf", "I13, programs that ask for a file and read nothing, beside one that does")                       \
    X(pipelines, "pipelines", "I13, programs that send the next file without waiting for their answer")               \
    X(remote_login, "remote-login", "a login that works on every node at once, false keys, and a failed node")        \
    X(remote_rights, "remote-rights", "a client with prefixes: listings, compose and deduplication")                  \
    X(remote_revoked, "remote-revoked", "a revocation while a node is cut off, and a restart of all nodes")           \
    X(compressed_copies, "compressed-copies", "compression by claims, in a repair, and a peer's wrong frame")         \
    X(compressed_coded, "compressed-coded", "a coded bucket with compression: each chunk takes the smaller form")     \
    X(coded_write, "coded-write", "coded writes while one voter is down, full or slow: never k shards")               \
    X(coded_mark, "coded-mark", "a conversion while a reachable voter lacks the chunk")                               \
    X(coded_full_disk, "coded-full-disk", "a conversion on full disks, and its reversal")                             \
    X(coded_shared, "coded-shared", "a put and a copy of coded content into a replicated bucket")                     \
    X(coded_copy, "coded-copy", "cp, mv and compose of shards into a replicated bucket, with and without free space") \
    X(coded_idle, "coded-idle", "leaders walk their references only while something is coded")                        \
    X(coded_late_swap, "coded-late-swap", "a copy that could become a shard after another voter has lost its disk")   \
    X(coded_wrong_shard, "coded-wrong-shard", "a peer's shard with a valid checksum, for a node with an intact one")  \
    X(joint_batch, "joint-batch", "I6, a reference that a voter applies in one batch with a joint configuration")     \
    X(coded_move, "coded-move", "a joint configuration whose new voter lacks its shard")                              \
    X(coded_shrink, "coded-shrink", "five voters become four while one that stays lacks its shard")                   \
    X(coded_replicas, "coded-replicas", "replica counts of 5, 3, 2 and 5 with coded data")                            \
    X(coded_drain, "coded-drain", "a drain from three nodes to two, without and with space to decode")                \
    X(coded_reversal, "coded-reversal", "a bucket returns to full copies, without and with space to decode")          \
    X(coded_new_leader, "coded-new-leader", "the leader changes while a group decodes in order to shrink")            \
    X(coded_lost_node, "coded-lost-node", "one of three nodes is lost, without and with space to decode")             \
    X(lost_replaced, "lost-replaced", "I18, a chunk is lost with a node; later drains keep its last shard")           \
    X(lost_only_copy, "lost-only-copy", "I18, the only copy is corrupt when the replica count rises")                 \
    X(lost_unreachable, "lost-unreachable", "I18, a chunk is not lost while a holder of a shard is down or out")      \
    X(lost_then_out, "lost-then-out", "I18, a group with a lost chunk replaces a node that is out")                   \
    X(lost_decoding, "lost-decoding", "I18, a group with a lost chunk decodes in order to shrink")                    \
    X(lost_late_bytes, "lost-late-bytes", "I18, a chunk whose put is still in progress is not lost")                  \
    X(coded_may_stop, "coded-may-stop", "ok-to-stop and remove with a quorum of voters but too few shards")

#define SCENARIO_FUNCTION(function, name, attacks) void scenario_##function(struct script *s);
SCENARIOS_OF_CORES(SCENARIO_FUNCTION)
SCENARIOS_OF_SWARMS(SCENARIO_FUNCTION)
#undef SCENARIO_FUNCTION

#endif
