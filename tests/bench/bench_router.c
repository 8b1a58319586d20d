/* A star of slow links between network namespaces; versus uses it, because not every kernel has netem.
 *
 *     bench_router DELAY_US MBIT_S [DELAY_US MBIT_S]...
 *
 * Each pair describes the link of one host, in each direction. Host 1 is the caller's namespace, and each other host
 * gets a new one. All have a device "star", and the last byte of an IPv4 address selects the host. TCP's segments pass
 * in offloaded batches, so a gigabit costs little CPU time, and the rate is nearly all payload.
 *
 * It prints the paths of the namespaces in one line, and ends with its standard input. */
#include <bsd/stdlib.h>
#include <bsd/sys/queue.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "tests/bench/measure.h"

#define HOSTS_MAX 16
#define ARGUMENT_MAX 500000
#define QUEUE_S 0.05 /* a link drops a packet that would wait longer */
#define WAIT_MAX_S 0.5
#define TIMER_SLACK_NS 1000
#define BURST_MAX 64
#define IP_AT sizeof(struct virtio_net_hdr)
#define PACKET_MAX (IP_AT + IP_MAXPACKET)

struct routed_packet {
    STAILQ_ENTRY(routed_packet) link;
    double due_s;
    size_t host, size;
    uint8_t bytes[];
};

/* One direction of a link. */
struct router_queue {
    STAILQ_HEAD(, routed_packet) packets;
    double delay_s, bytes_per_s, idle_at_s;
};

struct star_router {
    size_t count;
    struct router_queue up[HOSTS_MAX], down[HOSTS_MAX];
    struct pollfd fds[HOSTS_MAX + 1]; /* the devices, and then the standard input */
};

static void enqueue(struct router_queue *q, struct routed_packet *p, double at_s) {
    if (q->idle_at_s > at_s + QUEUE_S) {
        free(p);
        return;
    }
    q->idle_at_s = MAX(q->idle_at_s, at_s) + (double)p->size / q->bytes_per_s;
    p->due_s = q->idle_at_s + q->delay_s;
    STAILQ_INSERT_TAIL(&q->packets, p, link);
}

static void receive(struct star_router *r, size_t from) {
    uint8_t bytes[PACKET_MAX];
    struct iphdr header;
    for (int i = 0; i < BURST_MAX; i++) {
        const ssize_t size = read(r->fds[from].fd, bytes, sizeof(bytes));
        if (size < (ssize_t)(IP_AT + sizeof(header))) {
            return;
        }
        memcpy(&header, bytes + IP_AT, sizeof(header));
        const size_t number = ntohl(header.daddr) & UINT8_MAX;
        if (header.version != IPVERSION || number == 0 || number > r->count) {
            continue;
        }
        struct routed_packet *p = malloc(sizeof(*p) + (size_t)size);
        if (!p) {
            err(1, "malloc");
        }
        *p = (struct routed_packet){.host = number - 1, .size = (size_t)size};
        memcpy(p->bytes, bytes, p->size);
        enqueue(&r->up[from], p, measure_now());
    }
}

/* Returns the queue with the next packet that is due before `*due_s`, which it lowers, or else `best`. */
static struct router_queue *earlier(struct router_queue *q, struct router_queue *best, double *due_s) {
    const struct routed_packet *p = STAILQ_FIRST(&q->packets);
    if (!p || p->due_s >= *due_s) {
        return best;
    }
    *due_s = p->due_s;
    return q;
}

/* Passes on the packets that are due, and returns the time until the next one. */
static double forward(struct star_router *r) {
    for (;;) {
        const double now_s = measure_now();
        double due_s = now_s + WAIT_MAX_S;
        struct router_queue *q = NULL;
        for (size_t i = 0; i < r->count; i++) {
            q = earlier(&r->up[i], q, &due_s);
            q = earlier(&r->down[i], q, &due_s);
        }
        if (!q || due_s > now_s) {
            return due_s - now_s;
        }

        struct routed_packet *p = STAILQ_FIRST(&q->packets);
        STAILQ_REMOVE_HEAD(&q->packets, link);
        if (q != &r->down[p->host]) {
            enqueue(&r->down[p->host], p, due_s);
            continue;
        }
        if (write(r->fds[p->host].fd, p->bytes, p->size) < 0) {
            warn("a packet for host %zu is lost", p->host + 1);
        }
        free(p);
    }
}

static double parse(const char *text, long long least) {
    const char *problem;
    const long long value = strtonum(text, least, ARGUMENT_MAX, &problem);
    if (problem) {
        errx(2, "'%s' is %s", text, problem);
    }
    return (double)value;
}

static void add_host(struct star_router *r, double delay_us, double mbit_s) {
    struct ifreq request = {.ifr_name = "star", .ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
    const size_t i = r->count++;
    if (i > 0 && unshare(CLONE_NEWNET) != 0) {
        err(1, "cannot create a network namespace");
    }
    const int space = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (space < 0 || device < 0 || ioctl(device, TUNSETIFF, &request) != 0 ||
        ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) != 0) {
        err(1, "cannot create a TUN device");
    }

    r->fds[i] = (struct pollfd){.fd = device, .events = POLLIN};
    r->up[i] = r->down[i] = (struct router_queue){.delay_s = delay_us / 1e6, .bytes_per_s = mbit_s * 1e6 / 8};
    STAILQ_INIT(&r->up[i].packets);
    STAILQ_INIT(&r->down[i].packets);
    printf("/proc/%d/fd/%d ", getpid(), space);
}

int main(int argc, char **argv) {
    static struct star_router r;
    if (argc < 3 || argc % 2 == 0 || argc / 2 > HOSTS_MAX) {
        errx(2, "usage: bench_router DELAY_US MBIT_S [DELAY_US MBIT_S]...");
    }
    for (int i = 1; i < argc; i += 2) {
        add_host(&r, parse(argv[i], 0), parse(argv[i + 1], 1));
    }
    printf("\n");
    (void)fflush(stdout);
    (void)prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS);

    r.fds[r.count] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    while (r.fds[r.count].revents == 0) {
        const struct timespec wait = {.tv_nsec = (long)(forward(&r) * 1e9)};
        (void)ppoll(r.fds, r.count + 1, &wait, NULL);
        for (size_t i = 0; i < r.count; i++) {
            if (r.fds[i].revents != 0) {
                receive(&r, i);
            }
        }
    }
    return 0;
}
