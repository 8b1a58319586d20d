/* The schemas of rescue.h. */
#include "node/wire/rescue.h"

#include "node/wire/fields.h"
#include "node/wire/peer.h"

static const struct field rescue_query_fields[] = {F_UINT(struct rescue_query, ballot),
                                                   F_BOOL(struct rescue_query, repeats),
                                                   F_UINT(struct rescue_query, epoch),
                                                   F_UINT(struct rescue_query, first),
                                                   F_RANGE(struct rescue_query, count, 1, RESCUE_PAGE),
                                                   F_NUMBERS(struct rescue_query, lost, lost_count)};
const struct schema rescue_query_schema = {SCHEMA(struct rescue_query, rescue_query_fields)};

static const struct field survivor_fields[] = {F_UINT(struct survivor, group),
                                               F_BOOL(struct survivor, is_changing),
                                               F_UINT(struct survivor, tombstone),
                                               F_UINT(struct survivor, id),
                                               F_BOOL(struct survivor, has_state),
                                               F_UINT(struct survivor, term),
                                               F_UINT(struct survivor, last_term),
                                               F_UINT(struct survivor, last),
                                               F_UINT(struct survivor, applied),
                                               F_UINT(struct survivor, wall_ms),
                                               F_OWN(struct survivor, config, field_any_config)};
const struct schema survivor_schema = {SCHEMA(struct survivor, survivor_fields)};

static const struct field rescue_report_fields[] = {
    F_UINT(struct rescue_report, epoch), F_UINT(struct rescue_report, era), F_UINT(struct rescue_report, reached),
    F_BYTES(struct rescue_report, survivors.bytes, survivors.size, PEER_BODY_MAX)};
const struct schema rescue_report_schema = {SCHEMA(struct rescue_report, rescue_report_fields)};

static const struct field rescue_order_fields[] = {
    F_NONZERO(struct rescue_order, ballot),
    F_UINT(struct rescue_order, group),
    F_RANGE(struct rescue_order, era, 1, RESCUE_ERA_MAX),
    F_UINT(struct rescue_order, term),
    F_UINT(struct rescue_order, id),
    F_UINT(struct rescue_order, last_term),
    F_UINT(struct rescue_order, last),
    F_NUMBERS(struct rescue_order, learners, learner_count),
    F_BYTES(struct rescue_order, command.bytes, command.size, RAFT_ENTRY_MAX)};
const struct schema rescue_order_schema = {SCHEMA(struct rescue_order, rescue_order_fields)};

static const struct field rescue_walk_fields[] = {
    F_UINT(struct rescue_walk, era), F_UINT(struct rescue_walk, void_ms),
    F_BYTES(struct rescue_walk, rescued.bytes, rescued.size, PEER_BODY_MAX),
    F_BYTES(struct rescue_walk, walked.bytes, walked.size, PEER_BODY_MAX)};
const struct schema rescue_walk_schema = {SCHEMA(struct rescue_walk, rescue_walk_fields)};
