/* Offers let a client skip the chunks that the swarm has.
 *
 * The client cuts the file as a node would, and sends an OFFER with the digest of each chunk. The body of a PUT with
 * `offered` is then a series of records, one for each chunk. DATA messages may split it anywhere.
 *
 *   OFFER_CONTENT, content   CHUNK_PLAIN_MAX bytes, or fewer at the end of the body
 *   OFFER_DIGEST, digest     the PUT fails with ERR_UNAVAILABLE unless an OFFER of it would succeed */
#ifndef SHOAL_WIRE_OFFER_H
#define SHOAL_WIRE_OFFER_H

#include "crypto/digest.h"

enum offer_record { OFFER_CONTENT, OFFER_DIGEST };
#define OFFER_DIGEST_RECORD_SIZE (1 + DIGEST_SIZE)

#endif
