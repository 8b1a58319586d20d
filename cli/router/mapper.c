/* The process that keeps the mapping. Its standard input is a socket: it sends its reports there, and removes the
 * mapping when the node closes the other end. */
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/router/protocols.h"
#include "cli/router/router.h"
#include "cli/term/command.h"
#include "crypto/library.h"
#include "node/system/entropy.h"
#include "node/system/system.h"

/* miniupnpc reads for as long as a device sends, and keeps it all in memory. */
#define REQUEST_MAX_S 30
#define HEAP_BYTES_MAX ((rlim_t)64 << 20)

#define TEXT_OF(number) #number
#define MINIUPNPC_FILE(api_version) "libminiupnpc.so." TEXT_OF(api_version)

static const struct {
    struct router_report (*map)(struct protocols *p, const struct port_request *request);
    void (*unmap)(struct protocols *p, const struct port_request *request);
} methods[ROUTER_PROTOCOLS] = {
    [ROUTER_NAT_PMP] = {nat_pmp_map, nat_pmp_unmap},
    [ROUTER_PCP] = {pcp_map, pcp_unmap},
    [ROUTER_UPNP] = {upnp_map, upnp_unmap},
};

static bool load_libraries(struct protocols *p) {
#define FUNCTION(name) {#name, &p->name},
    const struct library_function natpmp[] = {NATPMP_FUNCTIONS(FUNCTION){0}};
    const struct library_function miniupnpc[] = {MINIUPNPC_FUNCTIONS(FUNCTION){0}};
    if (library_load("libnatpmp.so.1", LIBRARY_NOW, natpmp)) {
        return false;
    }
    return !library_load(MINIUPNPC_FILE(MINIUPNPC_API_VERSION), LIBRARY_NOW, miniupnpc);
}

/* The limit is relative, because a sanitizer has already reserved terabytes. */
static void limit_memory(void) {
    char pages[32] = "";
    if (sys_read_file(AT_FDCWD, "/proc/self/statm", 0, pages, sizeof(pages) - 1) > 0) {
        const rlim_t bytes = strtoull(pages, NULL, 10) * (rlim_t)sysconf(_SC_PAGESIZE) + HEAP_BYTES_MAX;
        (void)setrlimit(RLIMIT_AS, &(const struct rlimit){bytes, bytes});
    }
}

/* systemd signals every process of a service, but the node needs its port until it has handed its work over. */
static void ignore_signals(void) {
    (void)signal(SIGTERM, SIG_IGN);
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);
}

static void send_report(const struct router_report *report) {
    (void)send(STDIN_FILENO, report, sizeof(*report), 0);
}

/* Returns false as soon as the node has ended. */
static bool pause_for(uint64_t pause_ms) {
    return poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, (int)pause_ms) <= 0;
}

static uint64_t make_request(struct protocols *p, struct port_lease *lease) {
    const struct port_request request = port_lease_request(lease, sys_boot_ms());
    alarm(REQUEST_MAX_S);
    const struct router_report response = methods[request.protocol].map(p, &request);
    alarm(0);
    return port_lease_step(lease, &request, &response, sys_boot_ms());
}

static void keep_mapping(struct protocols *p, uint16_t port) {
    struct port_lease lease;
    uint64_t pause_ms = 0;
    port_lease_init(&lease, port);
    while (pause_for(pause_ms)) {
        pause_ms = make_request(p, &lease);
        if (pause_ms > 0) {
            send_report(&lease.report);
        }
    }

    if (lease.report.status == ROUTER_MAPPED) {
        alarm(REQUEST_MAX_S);
        methods[lease.report.protocol].unmap(
            p, &(const struct port_request){.inner_port = port, .outer_port = lease.outer_port});
    }
}

static bool is_started_by_node(void) {
    int type = 0;
    (void)getsockopt(STDIN_FILENO, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)});
    return type == SOCK_SEQPACKET;
}

int router_mapper_main(const char *port) {
    struct protocols protocols = {0};
    const unsigned long number = strtoul(port, NULL, 10);
    if (!is_started_by_node() || number == 0 || number > UINT16_MAX) {
        cli_error("only a node runs this command; use 'shoal node --advertise " ROUTER_WORD "'");
        return CLI_USAGE;
    }
    ignore_signals();
    (void)prctl(PR_SET_NAME, "shoal-router");
    if (!load_libraries(&protocols)) {
        send_report(&(const struct router_report){.status = ROUTER_NO_LIBRARY});
        return CLI_FAILED;
    }

    limit_memory();
    entropy_fill(protocols.pcp_nonce, sizeof(protocols.pcp_nonce));
    keep_mapping(&protocols, (uint16_t)number);
    protocols.FreeUPNPUrls(&protocols.upnp_urls);
    return CLI_DONE;
}
