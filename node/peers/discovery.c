/*
 * Discovery on the local network. After a power cut, the router may have given new addresses to all nodes.
 *
 * While a node reaches no majority, it periodically announces its address to the local network in a CALL datagram. A
 * member that receives one sends its own address in a RESPONSE and dials the sender; the other addresses follow in the
 * session. Only nodes that know the swarm id can decrypt a datagram (crypto/datagram.h). A replayed one is ignored,
 * because it is not newer than the known announcement.
 *
 *   datagram: CALL or RESPONSE (1 byte), then a PEER_ADDRESS frame
 *
 * In the same situation, the node also looks up the domains among its seeds.
 */
#include <string.h>

#include "node/peers/internal.h"

#define CALL 1
#define RESPONSE 2
#define ANNOUNCE_EVERY_MS 2000
#define LOOKUP_EVERY_MS 5000
#define DATAGRAMS_PER_SECOND_MAX 50 /* valid datagrams per second; each may cost a signature verification */

/* A loopback address is useless to other machines. */
static bool is_loopback(const char *addr) {
    return strncmp(addr, "127.", 4) == 0 || strncmp(addr, "[::1]", 5) == 0;
}

static void send_datagram(struct peers *p, uint8_t kind) {
    uint8_t nonce[DATAGRAM_NONCE_SIZE], datagram[DATAGRAM_SIZE], message[DATAGRAM_MESSAGE_MAX] = {kind};
    uint64_t now = clock_now_ms(p->params.clock);
    struct buf frame;
    if (now < p->discovery_ms + ANNOUNCE_EVERY_MS) {
        return;
    }
    if (is_loopback(p->own.addr) || address_none(p)) {
        return;
    }

    p->discovery_ms = now;
    buf_init(&frame, FRAME_UNAUTHENTICATED_MAX);
    if (!address_own(p, &frame) || frame.error) {
        goto done;
    }
    size_t size = frame.size - FRAME_PREFIX_SIZE;
    if (size > 0 && size < sizeof(message)) {
        memcpy(message + 1, frame.bytes + FRAME_PREFIX_SIZE, size);
        random_fill(p->params.random, nonce, sizeof(nonce));
        datagram_seal(p->discovery_key, nonce, message, 1 + size, datagram);
        net_discovery_send(p->params.net, datagram, sizeof(datagram));
    }
done:
    buf_release(&frame);
}

static void discovery_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct peers *p = ctx;
    uint8_t message[DATAGRAM_MESSAGE_MAX];
    size_t message_size;
    struct peer_address address;
    uint64_t now = clock_now_ms(p->params.clock);
    if (now >= p->discovery_second_ms + 1000) {
        p->discovery_second_ms = now;
        p->discovery_received = 0;
    }
    if (p->stopped || p->discovery_received >= DATAGRAMS_PER_SECOND_MAX) {
        return;
    }

    if (datagram_open(p->discovery_key, bytes, size, message, &message_size) || message_size < 2) {
        return;
    }
    if (peer_address_decode(message + 1, message_size - 1, &address)) {
        return;
    }
    if (address.node == p->self) {
        return; /* this node's own datagram */
    }

    p->discovery_received++;
    (void)address_receive(p, NULL, message + 1, message_size - 1);
    if (message[0] == CALL) {
        send_datagram(p, RESPONSE);
    }
}

void discovery_start(struct peers *p) {
    datagram_key(p->swarm, sizeof(p->swarm), p->discovery_key);
    net_discovery_listen(p->params.net, discovery_received, p);
}

static void lookup_found(void *ctx, const char *addr) {
    struct peers *p = ctx;
    if (!p->stopped && strlen(addr) < MEMBER_ADDR_SIZE) {
        address_named(p, addr);
    }
}

static void lookup_failed(void *ctx, const char *name, const char *cause) {
    const struct peers *p = ctx;
    if (!p->stopped) {
        log_event(p->params.log, LOG_DNS, NULL,
                  "cannot look up the SRV records of %s: %s; check the records, --peer and /etc/resolv.conf", name,
                  cause);
    }
}

static void look_up_domains(struct peers *p) {
    uint64_t now = clock_now_ms(p->params.clock);
    const char *domain;
    if (now < p->requested_ms + LOOKUP_EVERY_MS) {
        return;
    }
    p->requested_ms = now;
    for (size_t i = 0; (domain = address_domain(p, &i)) != NULL;) {
        net_find(p->params.net, domain, lookup_found, lookup_failed, p);
    }
}

void discovery_tick(struct peers *p) {
    if (!address_majority(p)) {
        send_datagram(p, CALL);
        look_up_domains(p);
    }
}
