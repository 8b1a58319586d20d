/* The options with which nodes form a swarm without tickets: the list of peers, the secret, and this node's entry. */
#include "cli/daemon/enrol_options.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/term/parse.h"
#include "crypto/check.h"
#include "node/text/secret_text.h"
#include "node/text/text.h"
#include "node/uv/net_addr.h"

#define BLANKS " \t\r\n"
#define PORT_DEFAULT "7440"
#define SECRET_FILE_MAX 4096
#define SECRET_DISTINCT_MIN 20 /* 32 random bytes have fewer distinct values with a probability below 1e-9 */
#define SECRET_REMEDY "generate one with 'openssl rand -hex 32'"
#define RANK_FIRST_LABEL 1 /* a matching port adds 1 to either rank */
#define RANK_WHOLE_NAME 3

/* ---- the list ---------------------------------------------------------------------------------------------------- */

void copy_member_address(const char *address, char out[MEMBER_ADDR_SIZE]) {
    memcpy(out, address, strlen(address) + 1);
    char *dot = strstr(out, ".:");
    if (dot) {
        memmove(dot, dot + 1, strlen(dot));
    }
}

/* Writes the entry as "host:port". */
static bool parse_entry(const char *text, size_t size, char out[MEMBER_ADDR_SIZE]) {
    char entry[MEMBER_ADDR_SIZE + sizeof(PORT_DEFAULT)];
    struct net_addr addr;
    if (size == 0 || size >= MEMBER_ADDR_SIZE) {
        return false;
    }
    bool has_port = text[size - 1] != ']' && memchr(text, ':', size) != NULL;
    (void)snprintf(entry, sizeof(entry), "%.*s%s", (int)size, text, has_port ? "" : ":" PORT_DEFAULT);
    if (strlen(entry) >= MEMBER_ADDR_SIZE || net_addr_parse(entry, &addr) != 0) {
        return false;
    }
    if (addr.port_number == 0 || net_addr_is_wildcard(&addr)) {
        return false;
    }
    copy_member_address(entry, out);
    return true;
}

static bool is_listed(const struct enrol_config *config, const char *addr) {
    for (uint32_t i = 0; i < config->peer_count; i++) {
        if (strcasecmp(config->peers[i], addr) == 0) {
            return true;
        }
    }
    return false;
}

const char *enrol_read_peers(struct node_options *o, const char *value) {
    struct enrol_config *config = &o->enrol;
    const char *at = value + strspn(value, "," BLANKS);
    config->peer_count = 0;
    do {
        size_t size = strcspn(at, "," BLANKS);
        _Static_assert(ENROL_PEERS_MAX == 64, "the errors and the manual name the limit");
        if (config->peer_count == ENROL_PEERS_MAX) {
            return "too many nodes: list at most 64";
        }
        if (!parse_entry(at, size, config->peers[config->peer_count])) {
            return "expected the NAME or NAME:PORT of every node, separated by commas";
        }
        if (is_listed(config, config->peers[config->peer_count])) {
            return "a node is listed twice";
        }
        config->peer_count++;
        at += size + strspn(at + size, "," BLANKS);
    } while (*at != '\0');
    return NULL;
}

const char *enrol_read_expect(struct node_options *o, const char *value) {
    uint64_t count = 0;
    if (parse_count(value, 1, ENROL_PEERS_MAX, &count) != 0) {
        return "expected the number of nodes that found the swarm, from 1 to 64";
    }
    o->enrol.expect = (uint32_t)count;
    return NULL;
}

/* ---- the secret -------------------------------------------------------------------------------------------------- */

static bool is_repetitive(const uint8_t secret[ENROL_SECRET_SIZE]) {
    unsigned distinct = 0;
    for (size_t i = 0; i < ENROL_SECRET_SIZE; i++) {
        if (!memchr(secret, secret[i], i)) {
            distinct++;
        }
    }
    return distinct < SECRET_DISTINCT_MIN;
}

/* A recorded handshake lets an eavesdropper test guesses offline, so the format rules out passwords. */
const char *enrol_read_swarm_secret(struct node_options *o, const char *value) {
    char text[SECRET_FILE_MAX];
    char *rest;
    (void)snprintf(text, sizeof(text), "%s", value);
    secret_text_clean(text);
    const char *digits = strtok_r(text, BLANKS, &rest);
    const bool has_more = digits && strtok_r(NULL, BLANKS, &rest);
    o->has_secret = digits && !has_more && hex_decode(digits, ENROL_SECRET_SIZE, o->enrol.secret) == 0;
    explicit_bzero(text, sizeof(text));
    if (has_more) {
        return "the swarm secret must be 64 hexadecimal digits, but has several words or lines; remove all other text";
    }
    if (!o->has_secret) {
        return "the swarm secret must be 64 hexadecimal digits; " SECRET_REMEDY;
    }
    return is_repetitive(o->enrol.secret) ? "the swarm secret is not random; " SECRET_REMEDY : NULL;
}

const char *enrol_read_swarm_secret_file(struct node_options *o, const char *value) {
    struct text text;
    const int error = text_load(value, SECRET_FILE_MAX, &text);
    if (error == EILSEQ) {
        return "this file is not UTF-8; save it as UTF-8";
    }
    if (error == ENOENT && text.cause[0] != '\0') {
        return TEXT_PADDED_PATH;
    }
    if (error != 0) {
        return "no swarm secret can be read from this file: check its name and permissions";
    }
    const char *problem = enrol_read_swarm_secret(o, text.bytes);
    text_release(&text);
    return problem;
}

/* ---- this node's entry ------------------------------------------------------------------------------------------- */

/* Returns 0 for another node's entry. A whole name outranks a first label, and the port separates nodes of one host. */
static unsigned rank_entry(const char *entry, const char *name, const char *listen) {
    struct net_addr addr, own;
    CHECK(net_addr_parse(entry, &addr) == 0);
    CHECK(net_addr_parse(listen, &own) == 0);
    size_t label = strcspn(name, ".");
    if (addr.numeric || strcspn(addr.host, ".") != label || strncasecmp(addr.host, name, label) != 0) {
        return 0;
    }
    unsigned rank = strcasecmp(addr.host, name) == 0 ? RANK_WHOLE_NAME : RANK_FIRST_LABEL;
    if (addr.port_number == own.port_number) {
        rank++;
    }
    return rank;
}

/* DNS is not consulted: a stale record could lead another member's name to this node, which would then replace it. */
static const char *advertise_own_entry(struct node_options *o) {
    char host_name[HOST_NAME_MAX + 1] = "";
    const char *best = NULL;
    const char *name = o->settings.which & SETTING_NAME ? o->settings.name : host_name;
    unsigned best_rank = 0, ties = 0;
    (void)gethostname(host_name, sizeof(host_name) - 1);
    for (uint32_t i = 0; i < o->enrol.peer_count; i++) {
        const char *entry = o->enrol.peers[i];
        unsigned rank = UINT_MAX;
        if (strcmp(entry, o->listen) != 0) {
            rank = rank_entry(entry, name, o->listen);
        }
        if (rank > best_rank) {
            best = entry;
            best_rank = rank;
            ties = 0;
        } else if (best && rank == best_rank) {
            ties++;
        }
    }

    if (best) {
        copy_member_address(best, o->advertise);
    }
    if (ties > 0) {
        return "several entries of --peers match this node's name: choose one with --advertise";
    }
    return NULL;
}

const char *enrol_options_finish(struct node_options *o) {
    const struct enrol_config *config = &o->enrol;
    if (config->peer_count == 0) {
        if (o->has_secret || config->expect > 0) {
            return "--expect and the swarm secret need --peers or SHOAL_PEERS";
        }
        return NULL;
    }

    if (!o->has_secret) {
        return "--peers needs a swarm secret, from --swarm-secret-file or SHOAL_SWARM_SECRET; " SECRET_REMEDY;
    }
    if (config->expect > config->peer_count) {
        return "--expect exceeds the number of --peers: list every node, including this one";
    }
    if (o->advertise[0] == '\0') {
        return advertise_own_entry(o);
    }
    return NULL;
}
