/* shoal peers: where a node looks for the others, and what came of it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/local.h"
#include "crypto/errors.h"

enum { OPTION_JSON = 256 };

#define KNOWN (sizeof(((struct client_peer *)0)->known) / CLIENT_ADDR_SIZE)

static const char *way_name(const struct client_peer *p) {
    static const char *const names[CLIENT_WAYS] = {[CLIENT_AWAY] = "nobody",
                                                   [CLIENT_DIALLED] = "dialled",
                                                   [CLIENT_CONNECTED] = "connected",
                                                   [CLIENT_APART] = "resting"};
    return names[p->way];
}

static const char *path_name(const struct client_peer *p) {
    static const char *const names[CLIENT_PATHS] = {
        [CLIENT_PATH_DIRECT] = "direct", [CLIENT_PATH_CALLBACK] = "callback", [CLIENT_PATH_RELAYED] = "relayed"};
    return names[p->path];
}

static void print_text(const struct client_peer *p) {
    char heard[FORMAT_SIZE_MAX * 2] = "yes";
    if (!p->heard && p->silent_ms == CLIENT_NEVER) {
        (void)snprintf(heard, sizeof(heard), "never");
    } else if (!p->heard) {
        (void)snprintf(heard, sizeof(heard), "%" PRIu64 " s ago", p->silent_ms / 1000);
    }
    printf("%5" PRIu32 "  %-12s  %-11s  %-9s  %s", p->node, p->name[0] != '\0' ? p->name : "-", heard, way_name(p),
           p->tried[0] != '\0' ? p->tried : "-");
    const char *before = "; also ";
    for (size_t i = 0; i < KNOWN && p->known[i][0] != '\0'; i++) {
        if (strcmp(p->known[i], p->tried) != 0) {
            printf("%s%s", before, p->known[i]);
            before = ", ";
        }
    }
    if (strcmp(p->listed, p->tried) != 0) {
        printf("; the member table lists %s", p->listed);
    }
    if (p->path == CLIENT_PATH_RELAYED) {
        printf("; relayed through node %" PRIu32, p->relay);
    } else if (p->path == CLIENT_PATH_CALLBACK) {
        printf("; callback on its connection");
    }
    printf("\n");
}

static void print_json(const struct client_peer *p, bool first) {
    printf("%s{\"node\":%" PRIu32 ",", first ? "" : ",", p->node);
    format_json_pair(stdout, "name", p->name, strlen(p->name));
    printf(",\"heard\":%s,\"silent_ms\":", p->heard ? "true" : "false");
    if (p->silent_ms == CLIENT_NEVER) {
        printf("null,");
    } else {
        printf("%" PRIu64 ",", p->heard ? 0 : p->silent_ms);
    }
    format_json_pair(stdout, "way", way_name(p), strlen(way_name(p)));
    printf(",");
    format_json_pair(stdout, "tried", p->tried, strlen(p->tried));
    printf(",");
    format_json_pair(stdout, "listed", p->listed, strlen(p->listed));
    printf(",");
    format_json_pair(stdout, "said", p->said, strlen(p->said));
    printf(",\"known\":[");
    for (size_t i = 0; i < KNOWN && p->known[i][0] != '\0'; i++) {
        printf("%s", i > 0 ? "," : "");
        format_json(stdout, p->known[i], strlen(p->known[i]));
    }
    if (path_name(p)) {
        printf("],\"path\":\"%s\",", path_name(p));
    } else {
        printf("],\"path\":null,");
    }
    if (p->relay != 0) {
        printf("\"relay\":%" PRIu32 "}", p->relay);
    } else {
        printf("\"relay\":null}");
    }
}

/* *ret_responded: the node has sent a page, so part of the output is printed. */
static int print_all(struct local *l, enum client_kind kind, bool json, bool *ret_responded) {
    struct client_message request = {.kind = kind}, m;
    bool first = true;
    do {
        struct rows_reader rows;
        struct client_peer p;
        int rc = local_send(l, &request);
        rc = rc < 0 ? rc : local_expect(l, client_answer(kind), &m, &rows);
        if (rc != 0) {
            return rc;
        }
        *ret_responded = true;
        if (m.u.list.more && rows.left == 0) {
            return local_broken(l);
        }
        if (first) {
            printf("%s", json ? "[" : " node  name          heard        way        address\n");
        }
        while ((rc = rows_next(&rows, &p)) == 0) {
            if (json) {
                print_json(&p, first);
            } else {
                print_text(&p);
            }
            first = false;
            request.u.peers.after = p.node;
        }
        if (rc != ERR_NOT_FOUND) {
            return local_broken(l);
        }
    } while (m.u.list.more);
    printf("%s", json ? "]\n" : "");
    return 0;
}

static int peers_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {"json", no_argument, NULL, OPTION_JSON}, {0}};
    struct cli_args args = {.command = &command_peers,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct local l;
    bool json = false, responded = false;
    for (int option; (option = cli_next(&args)) != CLI_END; json = true) {
        if (option == CLI_STOP) {
            return args.exit;
        }
    }
    if (cli_expect_operands(&args, 0, 0) == CLI_STOP) {
        return args.exit;
    }
    int rc = local_open(&l, command_peers.name, args.dir, -1);
    rc = rc ? rc : print_all(&l, CLIENT_PEER_PATHS, json, &responded);
    if (!responded && (rc == ERR_VERSION || rc == ERR_CLOSED)) { /* a node before release 0.3.0 reports no paths */
        local_close(&l);
        rc = local_open(&l, command_peers.name, args.dir, -1);
        rc = rc ? rc : print_all(&l, CLIENT_PEERS, json, &responded);
    }
    int exit_code = rc ? local_complain(&l, rc) : cli_finish_output();
    local_close(&l);
    return exit_code;
}

const struct cli_command command_peers = {
    .name = "peers",
    .summary = "show a node's connections to the other members",
    .usage = "  shoal peers [-d DIR] [--json]\n\n"
             "  --json          Print [{node, name, heard, silent_ms, way, tried, listed, said, known, path,\n"
             "                  relay}]. path is direct, callback, relayed or null; relay is a node or null.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "Prints one line for each other member, and works without a quorum. The columns are:\n"
             "  heard           'yes' if the member is reachable, otherwise the time of the last contact.\n"
             "  way             connected, dialled (a connection attempt is in progress),\n"
             "                  resting (no connection is needed now) or nobody (unreachable).\n"
             "  address         The address tried last, other known addresses, and the address in the member\n"
             "                  table if that differs. A path that is not direct follows: 'callback' (the member\n"
             "                  is behind NAT and has opened the connection) or 'relayed through node N'.\n\n"
             "If a node finds no member, restart it with 'shoal node --peer HOST:PORT'.\n",
    .run = peers_run,
};
