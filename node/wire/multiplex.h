/* Many requests on one connection. The messages are in client.h.
 *
 * The client begins with MULTIPLEX, which only SWARM_ID may precede. After the successful RESULT, each direction of the
 * connection has a selected request, and every ordinary frame belongs to it.
 *
 *   client  OPEN 1, PUT, DATA,  OPEN 2, STAT,                          SELECT 1, DATA, END
 *   node                                     SELECT 2, STAT_REPLY, CREDIT 1,                 SELECT 1, RESULT
 *
 * OPEN begins a request and selects it, and the request must be the next frame. Ids rise from 1 on each connection. A
 * request ends with its last response or with CANCEL, which has no response. Both sides discard the frames of a request
 * that has ended. CREDIT, CANCEL, PING and PONG leave the selection as it is.
 *
 * In the RESULT of MULTIPLEX, `size` is the node's newest socket protocol, and `before` is the swarm's active protocol
 * version. Each OPEN has the client's newest socket `protocol`. Each side refuses one below SOCKET_PROTOCOL_OLDEST.
 *
 * A request beyond one of the node's limits fails with ERR_BUSY before it has any effect.
 *
 * Each request has its own credit in each direction, so a stalled request delays no other one:
 * - The client may send MULTIPLEX_INITIAL_CREDIT bytes of DATA content, plus those that CREDIT has granted.
 * - The node may send the `window` of OPEN, plus the bytes that CREDIT has granted. It counts the encoded size of every
 *   response frame. It may finish the chunk or message that uses up the credit, and may always send the last response.
 *
 * A GET of a given version with MULTIPLEX_PIN_WINDOW is a pin: its client leaves it unread, to keep that version
 * readable. Pins have a limit of their own, so that they displace no other request.
 *
 * A request with a `key` is applied at most once in its session, through whichever nodes it is sent (I5).
 * client_request_is_keyed() lists the requests for which nodes guarantee that. A retry returns the first result for a
 * day. A retried PUT that fails early for a reason of its own may return that result, a success, before END.
 *
 * A client may set `accepts_chunks`. With a window of at least MULTIPLEX_CHUNKS_WINDOW, the node may then send CHUNK
 * before the DATA of a chunk. It has not hashed that content, so the client must compare it with the digest before use
 * (I8). With any window, the same holds for a whole file of 1 to INLINE_MAX bytes that is not composed: it comes in one
 * DATA, and its digest is in the HEAD. The node has verified all other DATA. With `trusts_checksums`, a GET has no
 * CHUNK responses: the node verifies its own whole copies by their checksums, and all other chunks as for any range.
 *
 * A client sets `plain_only` if it has no key for the files of the request. In an encrypted bucket the request then
 * fails with ERR_ENCRYPTED, and the node neither returns ciphertext nor stores content. It sets `as_stored` if it
 * passes sealed files on unchanged, as a restore does. Any other sealed file is stored only in a bucket with the key of
 * its seal.
 *
 * A PUT with `protects_sse` fails if it would replace an SSE object with plain text. With `plain_only`, so does a
 * request that would bring plain text into a bucket that encrypts by default.
 *
 * A client that acts for a person sets `keeps_history`; see node/files/HISTORY.md. It leaves that out for a node below
 * SOCKET_HISTORY, and a node sends no such client the fields about history.
 *
 * A node stops in two phases (I24), and so does one at the end of its drain. A refused request has had no effect.
 * - Finishing: it waits for the requests in progress, and takes new ones. It refuses only large uploads with a `key`.
 * - Closing: it waits briefly for those new ones, and refuses all others but renewals and reads of the swarm's status.
 *   It first sends each connection a refusal for a request that has ended, as a warning.
 * A STOP_WATCH gets its notice in the first phase, or with MULTIPLEX_LATE_NOTICE_WINDOW in the second. The node then
 * refuses nothing on that connection, and prolongs the phase until the client has cancelled the watch.
 *
 * With `stale`, files and buckets are read from any replica if their group has no quorum, and changes are refused. A
 * STALE_AGE then precedes the response. It belongs to the connection, like a PONG.
 *
 * A node may pass a client a sealed memfd on its Unix socket, with any byte. That memory has
 * MULTIPLEX_SLOTS slots, which at first belong to the client, so a client may ignore it. FREE_SLOTS hands slots to the
 * node. The node may then write the content of a DATA to one, and send SHARED_DATA instead, which hands the slot back.
 * The content counts against the credit. The client must also free the slots of the frames that it discards. */
#ifndef SHOAL_MULTIPLEX_H
#define SHOAL_MULTIPLEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MULTIPLEX_SESSION_SIZE 16
#define MULTIPLEX_STOPPING "the node is stopping; retry after its restart, or use another node"
#define MULTIPLEX_INITIAL_CREDIT ((uint64_t)40 * 1024) /* an inline file needs no round trip for credit */
#define MULTIPLEX_PIN_WINDOW 1
#define MULTIPLEX_LATE_NOTICE_WINDOW 1024
#define MULTIPLEX_CHUNKS_WINDOW ((uint64_t)4 << 20) /* a client with a smaller one has no memory for whole chunks */
#define MULTIPLEX_KEY_MAX (UINT64_MAX >> 4)
#define MULTIPLEX_SLOTS 32
#define MULTIPLEX_ALL_SLOTS UINT32_MAX
#define MULTIPLEX_SLOT_SIZE ((size_t)1024 * 1024)
#define MULTIPLEX_SHARED_SIZE (MULTIPLEX_SLOTS * MULTIPLEX_SLOT_SIZE)

struct multiplex_open {
    uint64_t id;
    uint64_t window;     /* the initial credit for responses */
    uint64_t key;        /* rises within the session, and is the same in a retry; 0: the client will not retry */
    uint64_t floor;      /* the client will not retry any key below this one */
    bool retry;          /* an earlier attempt with this key may have been applied */
    bool accepts_chunks; /* of a GET; see above */
    bool plain_only;
    uint32_t protocol;
    bool as_stored;
    bool trusts_checksums;
    bool stale;
    bool skips_corrupt; /* leave out the rows that are corrupt on all replicas */
    bool keeps_history;
};

struct client_message;
/* Whether `skips_corrupt` applies. It never does to the content of a file, where a missing row would read as zeros. */
bool multiplex_may_skip_corrupt(const struct client_message *request);
/* `window` is that of the request's OPEN. */
bool multiplex_is_pin(const struct client_message *request, uint64_t window);
/* Whether the request stays open until its client cancels it. */
bool multiplex_is_watch(unsigned request_kind);
/* The RESULT with which a stopping node refuses a request. Any request may be repeated after it. */
struct client_message multiplex_stop_refusal(void);
bool multiplex_is_stop_refusal(const struct client_message *response);

#endif
