/* The schemas of the client messages, with their fields in wire order. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/client.h"
#include "node/wire/fields.h"
#include "node/wire/peer.h"
#include "node/wire/settings.h"

typedef struct client_message message;

/* ---- files ------------------------------------------------------------------------------------------------------ */

static const struct field put_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                          F_RANGE(message, u.put.condition, 0, CLIENT_MATCH),
                                          F_FIXED(message, u.put.match),
                                          F_UINT(message, u.put.size),
                                          F_PART(message, u.put.attributes, attributes_schema),
                                          F_PART(message, u.put.fence, fence_schema),
                                          F_BOOL(message, u.put.as_object),
                                          F_STRUCT(message, u.put.attributes.system, system_schema),
                                          F_STRUCT(message, u.put.upload, upload_ref_schema),
                                          F_BOOL(message, u.put.offered),
                                          F_BOOL(message, u.put.protects_sse)};

static const struct field offer_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                            F_FIXED(message, u.put.digest)};

static const struct field end_fields[] = {F_STRUCT(message, u.end.system, system_schema)};

static const struct field update_fields[] = {F_TEXT(message, u.update.name, CLIENT_NAME_MAX),
                                             F_FIXED(message, u.update.version), F_BOOL(message, u.update.as_object),
                                             F_PART(message, u.update.change, attributes_update_schema)};

static const struct field guard_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                            F_PART(message, u.put.fence, fence_schema)};

static const struct field compose_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                              F_RANGE(message, u.put.condition, 0, CLIENT_MATCH),
                                              F_FIXED(message, u.put.match),
                                              F_PART(message, u.put.attributes, attributes_schema),
                                              F_BOOL(message, u.put.as_object),
                                              F_STRUCT(message, u.put.attributes.system, system_schema)};

static const struct field pieces_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                             F_RANGE(message, u.put.condition, 0, CLIENT_MATCH),
                                             F_FIXED(message, u.put.match),
                                             F_PART(message, u.put.attributes, attributes_schema),
                                             F_PART(message, u.put.fence, fence_schema),
                                             F_BOOL(message, u.put.as_object),
                                             F_STRUCT(message, u.put.attributes.system, system_schema),
                                             F_STRUCT(message, u.put.upload, upload_ref_schema)};

static const struct field upload_begin_fields[] = {
    F_TEXT(message, u.put.name, CLIENT_NAME_MAX), F_PART(message, u.put.attributes, attributes_schema),
    F_BOOL(message, u.put.as_object), F_STRUCT(message, u.put.attributes.system, system_schema)};

static const struct field upload_abort_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                                   F_FIXED(message, u.put.upload.id)};

/* A removal on the condition that the file is absent is meaningless. */
static bool rm_valid(const void *value) {
    return ((const message *)value)->u.put.condition != CLIENT_ABSENT;
}
static const struct field rm_fields[] = {F_TEXT(message, u.put.name, CLIENT_NAME_MAX),
                                         F_RANGE(message, u.put.condition, 0, CLIENT_MATCH),
                                         F_FIXED(message, u.put.match),
                                         F_RANGE(message, u.put.removal, 0, CLIENT_REMOVALS - 1),
                                         F_PART(message, u.put.fence, fence_schema),
                                         F_BOOL(message, u.put.as_object),
                                         F_FIXED(message, u.put.version),
                                         F_BOOL(message, u.put.bypass_governance)};

static const struct field copy_fields[] = {F_TEXT(message, u.copy.from, CLIENT_NAME_MAX),
                                           F_TEXT(message, u.copy.to, CLIENT_NAME_MAX),
                                           F_BOOL(message, u.copy.moves),
                                           F_RANGE(message, u.copy.condition, 0, CLIENT_ABSENT),
                                           F_PART(message, u.copy.fence, fence_schema),
                                           F_FIXED(message, u.copy.version),
                                           F_BYTES(message, u.copy.seal.bytes, u.copy.seal.size, SYSTEM_SUMMARY_MAX)};

static const struct field data_fields[] = {F_BYTES(message, u.data.bytes, u.data.size, CLIENT_DATA_MAX)};

static const struct field chunk_fields[] = {F_FIXED(message, u.chunk.digest),
                                            F_RANGE(message, u.chunk.size, 1, CLIENT_DATA_MAX)};

static const struct field get_fields[] = {F_TEXT(message, u.get.name, CLIENT_NAME_MAX), F_UINT(message, u.get.offset),
                                          F_UINT(message, u.get.length), F_FIXED(message, u.get.version),
                                          F_BOOL(message, u.get.as_object)};

static const struct field head_fields[] = {F_UINT(message, u.head.size),
                                           F_UINT(message, u.head.modified_ms),
                                           F_FIXED(message, u.head.version),
                                           F_FIXED(message, u.head.digest),
                                           F_BOOL(message, u.head.composed),
                                           F_PART(message, u.head.attributes, attributes_schema),
                                           F_STRUCT(message, u.head.attributes.system, system_schema)};

static const struct field ls_fields[] = {
    F_TEXT(message, u.ls.prefix, CLIENT_NAME_MAX), F_TEXT(message, u.ls.after, CLIENT_NAME_MAX),
    F_RANGE(message, u.ls.limit, 1, CLIENT_LIST_MAX), F_BOOL(message, u.ls.past), F_FIXED(message, u.ls.after_version)};

static const struct field changed_fields[] = {
    F_TEXT(message, u.ls.prefix, CLIENT_NAME_MAX),
    F_BYTES(message, u.ls.cursor.bytes, u.ls.cursor.size, CHANGED_CURSOR_SIZE),
    F_RANGE(message, u.ls.wait_ms, 0, CHANGED_WAIT_MAX_MS)};
static const struct field changed_reply_fields[] = {
    F_BYTES(message, u.changed.cursor.bytes, u.changed.cursor.size, CHANGED_CURSOR_SIZE),
    F_PART(message, u.changed.rows, changed_rows_schema)};

static const struct field list_fields[] = {F_BOOL(message, u.list.more)};
static const struct field entry_fields[] = {F_TEXT(struct client_entry, name, CLIENT_NAME_MAX),
                                            F_UINT(struct client_entry, size),
                                            F_UINT(struct client_entry, modified_ms),
                                            F_FIXED(struct client_entry, version),
                                            F_FIXED(struct client_entry, digest),
                                            F_PART(struct client_entry, attributes, attributes_schema),
                                            F_STRUCT(struct client_entry, attributes.system, system_schema)};
static const struct schema entry_schema = {SCHEMA(struct client_entry, entry_fields), .later = 1};
static const struct field timed_entry_fields[] = {F_TEXT(struct client_entry, name, CLIENT_NAME_MAX),
                                                  F_UINT(struct client_entry, size),
                                                  F_UINT(struct client_entry, modified_ms),
                                                  F_FIXED(struct client_entry, version),
                                                  F_FIXED(struct client_entry, digest),
                                                  F_PART(struct client_entry, attributes, attributes_schema),
                                                  F_UINT(struct client_entry, ended_ms),
                                                  F_STRUCT(struct client_entry, attributes.system, system_schema),
                                                  F_BOOL(struct client_entry, is_history)};
static const struct schema timed_entry_schema = {SCHEMA(struct client_entry, timed_entry_fields), .later = 2};

static bool entries_valid(const void *value) {
    const message *m = value;
    return key_bytes_valid(m->u.ls.delimiter) &&
           key_bytes_valid((struct key_bytes){m->u.ls.after.bytes, m->u.ls.after.size});
}
static const struct field entries_fields[] = {
    F_BYTES(message, u.ls.prefix.bytes, u.ls.prefix.size, CLIENT_NAME_MAX),
    F_RANGE(message, u.ls.scope, 0, LISTING_SCOPES - 1),
    F_BYTES(message, u.ls.delimiter.bytes, u.ls.delimiter.size, LISTING_DELIMITER_MAX),
    F_BYTES(message, u.ls.after.bytes, u.ls.after.size, NAME_KEY_MAX),
    F_FIXED(message, u.ls.after_version),
    F_RANGE(message, u.ls.after_part, 0, UPLOAD_PARTS_MAX),
    F_RANGE(message, u.ls.limit, 1, LISTING_PAGE_MAX),
    F_BOOL(message, u.ls.contents)};
static const struct field listed_fields[] = {F_BYTES(struct client_entry, name.bytes, name.size, CLIENT_NAME_MAX),
                                             F_RANGE(struct client_entry, kind, 0, ENTRY_FOLDER),
                                             F_RANGE(struct client_entry, part, 0, UPLOAD_PARTS_MAX),
                                             F_UINT(struct client_entry, size),
                                             F_UINT(struct client_entry, modified_ms),
                                             F_FIXED(struct client_entry, version),
                                             F_FIXED(struct client_entry, digest),
                                             F_PART(struct client_entry, attributes, attributes_schema),
                                             F_STRUCT(struct client_entry, attributes.system, system_schema),
                                             F_BOOL(struct client_entry, has_content),
                                             F_BYTES(struct client_entry, content, content_size, LISTING_CONTENT_MAX)};
static const struct schema listed_schema = {SCHEMA(struct client_entry, listed_fields), .later = 2};

static const struct field layout_fields[] = {F_TEXT(message, u.get.name, CLIENT_NAME_MAX),
                                             F_FIXED(message, u.get.version), F_UINT(message, u.get.offset)};
static const struct field stored_size_fields[] = {F_TEXT(message, u.get.name, CLIENT_NAME_MAX),
                                                  F_FIXED(message, u.get.version)};
static const struct field stored_reply_fields[] = {F_UINT(message, u.stored.bytes), F_BOOL(message, u.stored.partial)};
static const struct field version_fields[] = {F_TEXT(message, u.get.name, CLIENT_NAME_MAX),
                                              F_FIXED(message, u.get.version), F_BOOL(message, u.get.as_object),
                                              F_STRUCT(message, u.get.upload, upload_ref_schema)};

static const struct field restore_fields[] = {F_TEXT(message, u.get.name, CLIENT_NAME_MAX),
                                              F_FIXED(message, u.get.version), F_BOOL(message, u.get.if_gone)};

static const struct field buckets_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                              F_BOOL(message, u.bucket.one), F_BOOL(message, u.bucket.record_only)};
static const struct field bucket_change_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                                    F_RANGE(message, u.bucket.change.action, 0, BUCKET_DELETE),
                                                    F_BOOL(message, u.bucket.change.adopt),
                                                    F_UINT(message, u.bucket.change.if_created_ms),
                                                    F_STRUCT(message, u.bucket.change.record, bucket_record_schema),
                                                    F_RANGE(message, u.bucket.change.kind.layout, 0, LAYOUT_FS),
                                                    F_FIXED(message, u.bucket.change.kind.key_id),
                                                    F_RANGE(message, u.bucket.change.kind.sse, 0, BUCKET_SSE_REQUIRED),
                                                    F_BOOL(message, u.bucket.change.sets_sse)};
static const struct field bucket_key_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                                 F_RANGE(message, u.bucket.partition, 0, NAME_PARTITIONS)};
static const struct field key_reply_fields[] = {F_FIXED(message, u.bucket.change.kind.key_id),
                                                F_RANGE(message, u.bucket.change.kind.sse, 0, BUCKET_SSE_REQUIRED),
                                                F_RANGE(message, u.bucket.change.kind.layout, 0, LAYOUT_FS)};
static const struct field bucket_set_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                                 F_PART(message, u.bucket.settings, bucket_settings_schema)};
static const struct field feed_fields[] = {F_PART(message, u.feed, feed_request_schema),
                                           F_BYTES(message, u.feed.filter.bytes, u.feed.filter.size, FEED_FILTER_MAX)};
static const struct field fs_fields[] = {F_TEXT(message, u.fs.bucket, NAME_BUCKET_MAX),
                                         F_PART(message, u.fs.request, fs_request_schema),
                                         F_UINT(message, u.fs.request.holder), F_STRING(message, u.fs.request.scope)};
static const struct field fs_reply_fields[] = {F_PART(message, u.fs_response, fs_response_schema)};
static const struct field feed_reply_fields[] = {F_PART(message, u.feed_state, feed_state_schema)};
static const struct field bucket_storage_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX)};
static const struct field storage_reply_fields[] = {F_STRUCT(message, u.bucket.storage, storage_policy_schema)};
static const struct field storage_set_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                                  F_STRUCT(message, u.bucket.storage, storage_policy_schema)};
static const struct field bucket_fields[] = {F_TEXT(struct client_bucket, name, CLIENT_NAME_MAX),
                                             F_PART(struct client_bucket, settings, bucket_settings_schema),
                                             F_UINT(struct client_bucket, names),
                                             F_UINT(struct client_bucket, bytes),
                                             F_UINT(struct client_bucket, past),
                                             F_UINT(struct client_bucket, past_bytes),
                                             F_STRUCT(struct client_bucket, record, bucket_record_schema),
                                             F_UINT(struct client_bucket, retained),
                                             F_BOOL(struct client_bucket, drops_undo),
                                             F_BOOL(struct client_bucket, has_history),
                                             F_UINT(struct client_bucket, history_ms)};
static const struct schema bucket_schema = {SCHEMA(struct client_bucket, bucket_fields), .later = 5};

static bool stat_reply_valid(const void *value) {
    const message *m = value;
    return field_are_nodes(m->u.stat_reply.replicas, m->u.stat_reply.replica_count);
}
static const struct field stat_reply_fields[] = {
    F_TEXT(message, u.stat_reply.name, CLIENT_NAME_MAX),
    F_UINT(message, u.stat_reply.size),
    F_UINT(message, u.stat_reply.modified_ms),
    F_FIXED(message, u.stat_reply.version),
    F_FIXED(message, u.stat_reply.digest),
    F_BOOL(message, u.stat_reply.composed),
    F_PART(message, u.stat_reply.attributes, attributes_schema),
    F_UINT(message, u.stat_reply.chunks),
    F_BOOL(message, u.stat_reply.is_inline),
    F_UINT(message, u.stat_reply.arc),
    F_UINT(message, u.stat_reply.leader),
    F_NUMBERS(message, u.stat_reply.replicas, u.stat_reply.replica_count),
    F_UINT(message, u.stat_reply.chunk_replicas_min),
    F_STRUCT(message, u.stat_reply.attributes.system, system_schema),
};

static const struct field result_fields[] = {F_OWN(message, u.result.status, field_status),
                                             F_TEXT(message, u.result.message, CLIENT_MESSAGE_MAX),
                                             F_FIXED(message, u.result.version),
                                             F_UINT(message, u.result.size),
                                             F_UINT(message, u.result.modified_ms),
                                             F_UINT(message, u.result.before),
                                             F_RANGE(message, u.result.flags, 0, SYSTEM_FLAGS)};

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

static const struct field transact_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                               F_UINT(message, u.space.once), F_BOOL(message, u.space.large)};
static const struct field keys_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                           F_PART(message, u.space.keys, space_keys_schema),
                                           F_TEXT(message, u.space.after, SPACE_KEY_MAX),
                                           F_UINT(message, u.space.revision),
                                           F_UINT(message, u.space.limit),
                                           F_BOOL(message, u.space.stale),
                                           F_STRUCT(message, u.space.options, space_options_schema)};
static const struct field space_changes_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                                    F_PART(message, u.space.keys, space_keys_schema),
                                                    F_UINT(message, u.space.revision),
                                                    F_STRUCT(message, u.space.options, space_options_schema),
                                                    F_UINT(message, u.space.position),
                                                    F_BOOL(message, u.space.stale)};
static const struct field lease_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                            F_UINT(message, u.space.lease), F_BOOL(message, u.space.options.counts)};
static const struct field space_stat_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX)};
static const struct field job_owner_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                                F_FIXED(message, u.space.owner)};
static const struct field term_fields[] = {F_UINT(message, u.term)};
static const struct field space_compact_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                                    F_UINT(message, u.space.revision)};
static const struct field watch_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                            F_PART(message, u.space.keys, space_keys_schema),
                                            F_UINT(message, u.space.revision), F_UINT(message, u.space.incarnation)};
static const struct field renew_fields[] = {F_TEXT(message, u.space.name, SPACE_NAME_MAX),
                                            F_NONZERO(message, u.space.lease)};
static const struct field space_set_fields[] = {
    F_TEXT(message, u.space.name, SPACE_NAME_MAX), F_UINT(message, u.space.bytes_max), F_BOOL(message, u.space.removes),
    F_BOOL(message, u.space.trims), F_STRUCT(message, u.space.history, space_history_schema)};
static const struct field answer_fields[] = {F_PART(message, u.answer, space_response_schema),
                                             F_UINT(message, u.answer.age_ms)};
static const struct field space_page_fields[] = {F_PART(message, u.answer, space_page_schema),
                                                 F_UINT(message, u.answer.age_ms)};
static const struct field spaces_fields[] = {F_BOOL(message, u.spaces.from_start), F_FIXED(message, u.spaces.id)};
static const struct field space_fields[] = {F_FIXED(struct client_space, id),
                                            F_TEXT(struct client_space, name, SPACE_NAME_MAX),
                                            F_PART(struct client_space, state, space_state_schema),
                                            F_UINT(struct client_space, state.late_ends),
                                            F_UINT(struct client_space, watchers),
                                            F_STRUCT(struct client_space, state.history, space_history_schema)};
static const struct schema space_schema = {SCHEMA(struct client_space, space_fields), .later = 1};

static const struct field commit_fields[] = {F_BOOL(message, u.commit.has_sse)};
static const struct field part_fields[] = {
    F_RANGE(struct client_part, kind, 0, CLIENT_PART_KINDS - 1),
    F_TEXT(struct client_part, name, CLIENT_NAME_MAX),
    F_RANGE(struct client_part, condition, 0, CLIENT_MATCH),
    F_FIXED(struct client_part, match),
    F_BYTES(struct client_part, bytes.bytes, bytes.size, CLIENT_DATA_MAX),
    F_BYTES(struct client_part, summary.bytes, summary.size, SYSTEM_SUMMARY_MAX),
    F_BYTES(struct client_part, details.bytes, details.size, SYSTEM_DETAILS_MAX)};
static const struct schema part_schema = {SCHEMA(struct client_part, part_fields), .later = 2};

void client_parts_encode(const struct client_part *parts, uint32_t count, struct buf *out) {
    schema_encode_list(&part_schema, parts, count, out);
}

int client_parts_decode(struct space_bytes encoded, struct client_part out[CLIENT_PARTS_MAX], uint32_t *ret_count) {
    return schema_decode_list(&part_schema, encoded.bytes, encoded.size, CLIENT_PARTS_MAX, out, ret_count);
}

/* ---- the swarm -------------------------------------------------------------------------------------------------- */

static const struct field corruption_fields[] = {F_UINT(struct corruption_tally, found),
                                                 F_UINT(struct corruption_tally, mended)};
static const struct schema corruption_schema = {SCHEMA(struct corruption_tally, corruption_fields)};

static void put_corruptions(const void *member, struct buf *out) {
    cbor_put_array(out, 2 * (uint64_t)CORRUPTION_KINDS_COUNT);
    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        schema_put(&corruption_schema, (const struct corruption_tally *)member + kind, out);
    }
}
static void get_corruptions(struct cbor_reader *r, void *member) {
    cbor_expect_array(r, 2 * (uint64_t)CORRUPTION_KINDS_COUNT);
    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        schema_get(&corruption_schema, r, (struct corruption_tally *)member + kind);
    }
}
static const struct field_codec corruption_codec = {"[found u64, mended u64 by kind]", 1, put_corruptions,
                                                    get_corruptions};

static const struct field status_fields[] = {
    F_FIXED(message, u.status_reply.swarm),
    F_UINT(message, u.status_reply.self),
    F_UINT(message, u.status_reply.epoch),
    F_UINT(message, u.status_reply.replicas),
    F_UINT(message, u.status_reply.arcs_total),
    F_UINT(message, u.status_reply.arcs_healthy),
    F_UINT(message, u.status_reply.arcs_under),
    F_UINT(message, u.status_reply.arcs_leaderless),
    F_UINT(message, u.status_reply.clocks_differ_ms),
    F_OWN(message, u.status_reply.damage, corruption_codec),
    F_UINT(message, u.status_reply.leaderless_ms),
    F_NUMBERS(message, u.status_reply.copies, u.status_reply.copies_count),
};
static const struct field member_fields[] = {
    F_NONZERO(struct client_member, node),
    F_STRING(struct client_member, name),
    F_FIXED(struct client_member, id),
    F_STRING(struct client_member, addr),
    F_STRING(struct client_member, zone),
    F_RANGE(struct client_member, state, 0, MEMBER_GONE),
    F_BOOL(struct client_member, alive),
    F_RANGE(struct client_member, disk, 0, DISK_STATES_COUNT - 1),
    F_UINT(struct client_member, capacity),
    F_UINT(struct client_member, used),
    F_UINT(struct client_member, leaders),
    F_UINT(struct client_member, replicas),
    F_INT(struct client_member, clock_ms),
    F_BOOL(struct client_member, clock_off),
    F_PART(struct client_member, damage, corruption_schema),
    F_PART(struct client_member, scrub, scrubbed_schema),
    F_UINT(struct client_member, silent_ms),
    F_UINT(struct client_member, away_ms),
    F_UINT(struct client_member, out_ms),
};
static const struct schema member_schema = {SCHEMA(struct client_member, member_fields)};

static const struct field invite_fields[] = {F_UINT(message, u.invite.expires_ms), F_UINT(message, u.invite.uses)};
static const struct field text_fields[] = {F_TEXT(message, u.text, CLIENT_TEXT_MAX)};

static const struct field change_fields[] = {F_RANGE(message, u.member.action, 0, CLIENT_ACTIONS - 1),
                                             F_UINT(message, u.member.node),
                                             F_BOOL(message, u.member.force),
                                             F_BOOL(message, u.member.keep_tickets),
                                             F_PART(message, u.member.settings, member_settings_part_schema),
                                             F_RANGE(message, u.member.settings.role, 0, MEMBER_ROLES - 1)};

static const struct field tickets_fields[] = {F_BOOL(message, u.tickets.from_start), F_FIXED(message, u.tickets.id)};
static const struct field revoke_fields[] = {F_FIXED(message, u.tickets.id)};
static const struct field bandwidth_fields[] = {F_UINT(message, u.bandwidth.upload),
                                                F_UINT(message, u.bandwidth.background)};
static const struct field priority_fields[] = {F_RANGE(message, u.priority, 0, CLIENT_PRIORITIES - 1)};
static const struct field scrub_fields[] = {F_BOOL(message, u.scrub.now), F_UINT(message, u.scrub.rate_bytes)};

static const struct field peers_fields[] = {F_UINT(message, u.peers.after)};
static const struct field peer_fields[] = {F_NONZERO(struct client_peer, node),
                                           F_STRING(struct client_peer, name),
                                           F_RANGE(struct client_peer, way, 0, CLIENT_WAYS - 1),
                                           F_BOOL(struct client_peer, heard),
                                           F_UINT(struct client_peer, silent_ms),
                                           F_STRING(struct client_peer, tried),
                                           F_STRING(struct client_peer, listed),
                                           F_STRING(struct client_peer, said),
                                           F_STRING(struct client_peer, known[0]),
                                           F_STRING(struct client_peer, known[1]),
                                           F_STRING(struct client_peer, known[2]),
                                           F_STRING(struct client_peer, known[3])};
static const struct schema peer_schema = {SCHEMA(struct client_peer, peer_fields)};
static const struct field peer_path_fields[] = {
    {.name = "peer", .type = FIELD_PART, .size = sizeof(struct client_peer), .schema = &peer_schema},
    F_RANGE(struct client_peer, path, 0, CLIENT_PATHS - 1),
    F_UINT(struct client_peer, relay)};
static const struct schema peer_path_schema = {SCHEMA(struct client_peer, peer_path_fields)};

static const struct field abandon_fields[] = {F_BOOL(message, u.abandon.confirms),
                                              F_NUMBERS(message, u.abandon.nodes, u.abandon.count)};
static const struct field losses_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                             F_PART(message, u.bucket.loss.cursor, loss_cursor_schema),
                                             F_RANGE(message, u.bucket.loss.last_kind, 0, LOSS_KINDS - 1)};
static const struct field losses_reply_fields[] = {F_PART(message, u.losses, loss_page_schema)};
static const struct field bookmark_fields[] = {F_TEXT(message, u.bucket.bucket, CLIENT_NAME_MAX),
                                               F_PART(message, u.bucket.loss.bookmark, bookmark_schema),
                                               F_RANGE(message, u.bucket.loss.action, 0, BOOKMARK_REPORT)};
static const struct field bookmark_reply_fields[] = {F_PART(message, u.bookmark.next, bookmark_schema),
                                                     F_BOOL(message, u.bookmark.is_rolled_back)};
static const struct field yield_fields[] = {F_BOOL(message, u.yield.cancels)};
static const struct field chunk_used_fields[] = {F_FIXED(message, u.chunk_return.chunk.digest)};
static const struct field chunk_find_fields[] = {F_FIXED(message, u.chunk_return.chunk.digest),
                                                 F_UINT(message, u.chunk_return.shards)};
static const struct field chunk_found_fields[] = {F_BYTES(message, u.data.bytes, u.data.size, CHUNK_STORED_MAX)};
static const struct field chunk_return_fields[] = {F_FIXED(message, u.chunk_return.chunk.digest),
                                                   F_FIXED(message, u.chunk_return.chunk.version),
                                                   F_UINT(message, u.chunk_return.shards)};
static const struct field replicas_set_fields[] = {F_RANGE(message, u.replicas_set.count, 1, PLACEMENT_REPLICAS_MAX),
                                                   F_BOOL(message, u.replicas_set.dry_run)};
static const struct field forecast_fields[] = {
    F_UINT(message, u.forecast.count_before), F_UINT(message, u.forecast.host_limit),
    F_UINT(message, u.forecast.bytes_before), F_UINT(message, u.forecast.bytes_after)};

static const struct field upgrade_fields[] = {F_RANGE(message, u.upgrade.action, 0, CLIENT_UPGRADE_ACTIONS - 1)};
static const struct field upgrade_reply_fields[] = {F_STRUCT(message, u.versions.node, node_versions_schema)};
static const struct field member_versions_fields[] = {
    F_NONZERO(struct client_member_versions, node), F_STRING(struct client_member_versions, name),
    F_BOOL(struct client_member_versions, reachable),
    F_STRUCT(struct client_member_versions, versions, node_versions_schema)};
static const struct schema member_versions_schema = {SCHEMA(struct client_member_versions, member_versions_fields)};

/* ---- remote clients --------------------------------------------------------------------------------------------- */

static const struct field access_fields[] = {F_OWN(message, u.access.status, field_status),
                                             F_TEXT(message, u.access.message, CLIENT_MESSAGE_MAX),
                                             F_TEXT(message, u.access.name, ACCESS_NAME_SIZE - 1),
                                             F_RANGE(message, u.access.access, 0, ACCESS_CLASSES - 1),
                                             F_TEXT(message, u.access.prefixes, ACCESS_PREFIXES_SIZE - 1),
                                             F_UINT(message, u.access.expires_ms)};
static const struct field grant_fields[] = {F_NONZERO(message, u.grant.expires_ms),
                                            F_NONZERO(message, u.grant.uses),
                                            F_TEXT(message, u.grant.name, ACCESS_NAME_MAX),
                                            F_RANGE(message, u.grant.access, 0, ACCESS_CLASSES - 1),
                                            F_TEXT(message, u.grant.prefixes, ACCESS_PREFIXES_SIZE - 1),
                                            F_RANGE(message, u.grant.lifetime_ms, 0, ACCESS_LIFETIME_MAX_MS)};
static const struct field granting_ticket_fields[] = {F_FIXED(struct client_ticket, id),
                                                      F_UINT(struct client_ticket, by),
                                                      F_STRING(struct client_ticket, by_name),
                                                      F_UINT(struct client_ticket, made_ms),
                                                      F_UINT(struct client_ticket, expires_ms),
                                                      F_UINT(struct client_ticket, uses),
                                                      F_BOOL(struct client_ticket, over),
                                                      F_BOOL(struct client_ticket, for_client),
                                                      F_STRUCT(struct client_ticket, grant, access_grant_schema)};
static const struct schema granting_ticket_schema = {SCHEMA(struct client_ticket, granting_ticket_fields)};
static const struct field records_fields[] = {F_BOOL(message, u.records.from_start), F_FIXED(message, u.records.key),
                                              F_BOOL(message, u.records.with_times)};
static const struct field revoke_client_fields[] = {F_TEXT(message, u.grant.name, ACCESS_NAME_SIZE - 1)};
static const struct field set_client_fields[] = {F_TEXT(message, u.grant.name, ACCESS_NAME_SIZE - 1),
                                                 F_RANGE(message, u.grant.access, 0, ACCESS_CLASSES - 1),
                                                 F_TEXT(message, u.grant.prefixes, ACCESS_PREFIXES_SIZE - 1)};

/* ---- backup and restore ---------------------------------------------------------------------------------------- */

static const struct field fences_fields[] = {F_BYTES(message, u.fence.id.bytes, u.fence.id.size, FENCE_ID_MAX)};
static const struct field fence_load_fields[] = {F_PART(message, u.fence, fence_entry_schema)};
static const struct field era_fields[] = {F_RANGE(message, u.era.number, 0, MEMBERS_MAX)};
static const struct field era_reply_fields[] = {F_UINT(message, u.era.number), F_FIXED(message, u.era.swarm)};

/* ---- gateways and telemetry ------------------------------------------------------------------------------------- */

static const struct field attest_fields[] = {F_FIXED(message, u.attestation.purpose),
                                             F_RANGE(message, u.attestation.lifetime_ms, 1, ACCESS_LIFETIME_MAX_MS)};
static const struct field verify_fields[] = {F_FIXED(message, u.attestation.purpose),
                                             F_TEXT(message, u.attestation.text, CLIENT_MESSAGE_MAX)};
static const struct field arcs_fields[] = {F_UINT(message, u.arcs.first)};
static const struct field activity_fields[] = {F_UINT(message, u.telemetry.node),
                                               F_UINT(message, u.telemetry.started_ms),
                                               F_UINT(message, u.telemetry.after_event)};
static const struct field activity_reply_fields[] = {F_STRUCT(message, u.activity, activity_schema)};
static const struct field metrics_fields[] = {F_UINT(message, u.telemetry.series)};
static const struct field node_metrics_fields[] = {F_UINT(message, u.telemetry.node),
                                                   F_UINT(message, u.telemetry.series)};
static const struct field metrics_page_fields[] = {
    F_TEXT(message, u.metrics_page.text, CLIENT_TEXT_MAX), F_UINT(message, u.metrics_page.next),
    F_UINT(message, u.metrics_page.node), F_UINT(message, u.metrics_page.started_ms)};
static const struct field lost_fields[] = {F_UINT(message, u.telemetry.node),
                                           F_FIXED(message, u.telemetry.after.digest),
                                           F_FIXED(message, u.telemetry.after.version)};
static const struct field lost_reply_fields[] = {F_BOOL(message, u.list.more), F_BOOL(message, u.list.incomplete)};

/* ---- multiplexing ----------------------------------------------------------------------------------------------- */

static const struct field multiplex_fields[] = {F_FIXED(message, u.multiplex.session),
                                                F_FIXED(message, u.multiplex.acts_for)};
static const struct field open_fields[] = {
    F_NONZERO(message, u.open.id),        F_UINT(message, u.open.window),
    F_UINT(message, u.open.key),          F_UINT(message, u.open.floor),
    F_BOOL(message, u.open.retry),        F_BOOL(message, u.open.accepts_chunks),
    F_BOOL(message, u.open.plain_only),   F_UINT(message, u.open.protocol),
    F_BOOL(message, u.open.as_stored),    F_BOOL(message, u.open.trusts_checksums),
    F_BOOL(message, u.open.stale),        F_BOOL(message, u.open.skips_corrupt),
    F_BOOL(message, u.open.keeps_history)};
static const struct field swarm_id_fields[] = {F_FIXED(message, u.swarm_id)};
static const struct field stop_notice_fields[] = {F_BOOL(message, u.is_stopping)};
static const struct field stale_age_fields[] = {F_UINT(message, u.stale.age_ms)};
static const struct field shared_data_fields[] = {F_RANGE(message, u.shared.slot, 0, MULTIPLEX_SLOTS - 1),
                                                  F_RANGE(message, u.shared.size, 1, MULTIPLEX_SLOT_SIZE)};
static const struct field free_slots_fields[] = {F_UINT(message, u.shared.slots)};
static const struct field ping_fields[] = {F_UINT(message, u.control.id)};
static const struct field select_fields[] = {F_NONZERO(message, u.control.id)};
static const struct field credit_fields[] = {F_NONZERO(message, u.control.id), F_UINT(message, u.control.bytes)};

/* ---- the table of messages --------------------------------------------------------------------------------------- */

#define FIELDS(name) SCHEMA(message, name##_fields)
#define ROWS(name, most) .rows = &name##_schema, .rows_max = (most)
#define NO_FIELDS .count = 0

static const struct {
    const char *name;
    enum client_kind response;
    struct schema schema;
} kinds[CLIENT_KINDS] = {
#define CLIENT_KIND_ROW(id, response, about, ...) {#id, CLIENT_##response, {__VA_ARGS__}},
    CLIENT_MESSAGES(CLIENT_KIND_ROW)
#undef CLIENT_KIND_ROW
};

const struct schema *client_schema(enum client_kind kind) {
    CHECK(kind < CLIENT_KINDS);
    return &kinds[kind].schema;
}

const char *client_kind_name(enum client_kind kind) {
    CHECK(kind < CLIENT_KINDS);
    return kinds[kind].name;
}

enum client_kind client_response_kind(enum client_kind request) {
    CHECK(request < CLIENT_KINDS);
    return kinds[request].response;
}

bool client_kind_is_keyed(enum client_kind kind) {
    return kind == CLIENT_PUT || kind == CLIENT_RM || kind == CLIENT_RESTORE || kind == CLIENT_TRANSACT ||
           kind == CLIENT_COMPOSE || kind == CLIENT_UPDATE || kind == CLIENT_COMPOSE_PIECES ||
           kind == CLIENT_UPLOAD_BEGIN || kind == CLIENT_UPLOAD_ABORT || kind == CLIENT_FS_CHANGE ||
           kind == CLIENT_SPACE_COMPACT || kind == CLIENT_PUT_OUTCOME;
}

bool client_request_is_keyed(const struct client_message *m) {
    return client_kind_is_keyed(m->kind) || (m->kind == CLIENT_COPY && !m->u.copy.moves);
}

static size_t begin_message(const struct client_message *m, struct buf *out) {
    const struct schema *s = client_schema(m->kind);
    size_t mark = frame_begin(out);
    const unsigned omitted = schema_omitted(s, m);
    cbor_put_array(out, 1 + schema_items(s) - omitted);
    cbor_put_uint(out, m->kind);
    schema_put_without(s, m, omitted, out);
    return mark;
}

void client_encode(const struct client_message *m, struct buf *out) {
    CHECK(!client_schema(m->kind)->rows);
    size_t mark = begin_message(m, out);
    frame_end(out, mark);
}

void client_encode_data_head(size_t size, struct buf *out) {
    CHECK(size <= CLIENT_DATA_MAX);
    size_t mark = frame_begin(out);
    cbor_put_array(out, 2);
    cbor_put_uint(out, CLIENT_DATA);
    cbor_put_bytes_head(out, size);
    if (!out->error) {
        put_u32(out->bytes + mark, (uint32_t)(out->size - mark - FRAME_PREFIX_SIZE + size));
    }
}

void client_encode_rows(const struct client_message *m, const void *rows, uint32_t count, struct buf *out) {
    size_t mark = begin_message(m, out);
    schema_put_rows(client_schema(m->kind), rows, count, out);
    frame_end(out, mark);
}

int client_decode(const uint8_t *frame, size_t size, struct client_message *out, struct rows_reader *ret_rows) {
    struct cbor_reader r;
    struct client_message m = {0};
    struct rows_reader rows;

    cbor_reader_init(&r, frame, size);
    uint64_t items = cbor_get_array(&r, CLIENT_FIELDS_MAX);
    m.kind = (enum client_kind)cbor_get_uint(&r, CLIENT_KINDS - 1);
    const struct schema *s = client_schema(m.kind);
    cbor_require(&r, !r.error && items <= 1 + schema_items(s));
    schema_get_without(s, &r, 1 + schema_items(s) - (unsigned)items, &m);
    if (s->rows) {
        schema_get_rows(s, &r, &rows);
        TRY(r.error);
    } else {
        TRY(cbor_finish(&r));
    }
    *out = m;
    if (s->rows && ret_rows) {
        *ret_rows = rows;
    }
    return 0;
}

bool client_frame_is_newer(const uint8_t *frame, size_t size) {
    struct cbor_reader r;
    cbor_reader_init(&r, frame, size);
    uint64_t items = cbor_get_array(&r, UINT8_MAX);
    uint64_t kind = cbor_get_uint(&r, UINT32_MAX);
    if (r.error || items == 0) {
        return false;
    }
    return kind >= CLIENT_KINDS || (client_response_kind((enum client_kind)kind) != CLIENT_NOTHING &&
                                    items > 1 + schema_items(&kinds[kind].schema));
}

struct client_text client_text_of(const char *text) {
    return (struct client_text){.bytes = text, .size = strlen(text)};
}
