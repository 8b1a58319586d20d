/* The schemas of the messages between nodes that share a swarm secret. */
#include "node/wire/enrol.h"

static const struct field request_fields[] = {F_RANGE(struct enrol_request, step, 0, ENROL_COMMIT),
                                              F_FIXED(struct enrol_request, id), F_STRING(struct enrol_request, from),
                                              F_STRING(struct enrol_request, to), F_FIXED(struct enrol_request, plan)};
const struct schema enrol_request_schema = {SCHEMA(struct enrol_request, request_fields)};

static const struct field response_fields[] = {F_RANGE(struct enrol_response, outcome, 0, ENROL_TICKET),
                                               F_FIXED(struct enrol_response, id),
                                               F_STRING(struct enrol_response, text)};
const struct schema enrol_response_schema = {SCHEMA(struct enrol_response, response_fields)};
