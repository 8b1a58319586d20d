/* The messages between an empty node and the other holders of a swarm secret (node/runtime/ENROLMENT.md). A connection
 * carries one request and its response, each in one record of the session. */
#ifndef SHOAL_WIRE_ENROL_H
#define SHOAL_WIRE_ENROL_H

#include "crypto/ticket.h"
#include "dht/members.h"
#include "node/base/schema.h"

/* A member treats every step but IDENTIFY as a request for a ticket. */
enum enrol_step {
    ENROL_IDENTIFY, /* from a member: only requests the receiver's id */
    ENROL_SEEK,     /* the sender looks for a member */
    ENROL_PROPOSE,  /* the sender could found a swarm */
    ENROL_COMMIT    /* the receiver is to record its agreement with that */
};

struct enrol_request {
    enum enrol_step step;
    uint8_t id[32];              /* of the sender */
    char from[MEMBER_ADDR_SIZE]; /* the sender's entry in its list of peers; "": it has none */
    char to[MEMBER_ADDR_SIZE];   /* the address that it has dialled */
    uint8_t plan[DIGEST_SIZE];   /* digest of its list of peers and its expected size */
};

enum enrol_outcome { ENROL_WAIT, ENROL_AGREED, ENROL_TICKET };

struct enrol_response {
    enum enrol_outcome outcome;
    uint8_t id[32];             /* of the sender */
    char text[TICKET_TEXT_MAX]; /* WAIT: the reason, for the log; TICKET: the ticket */
};

extern const struct schema enrol_request_schema, enrol_response_schema;

#endif
