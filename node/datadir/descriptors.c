/* Divides the process's limit of open files among the node's own files and its kinds of connections. */
#include "node/datadir/descriptors.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/service/local.h"
#include "node/service/remote.h"
#include "node/peers/peers.h"
#include "node/port/net.h"

#define LIMIT_WANTED 65536 /* or the hard limit, if that is lower */
/* Descriptors that a node needs apart from connections. */
#define OF_LOOP 10     /* epoll, wake-ups, signals, and libuv's internal ones */
#define OF_DIRECTORY 2 /* the directory and its lock */
#define OF_STORES 12   /* three LMDB environments, each with data, metadata, readers and lock */
#define OF_JOURNAL 4   /* the current file, the next one, one for reading, and the directory */
#define OF_LISTENERS 5 /* including the probe of a stale socket, and LAN discovery */
#define OF_RESOLVER 8  /* four threads resolve names */
#define OF_OTHERS 4    /* systemd's socket, a certificate file of a library, and the like */
#define OWN (OF_LOOP + OF_DIRECTORY + OF_STORES + OF_JOURNAL + OF_LISTENERS + OF_RESOLVER + OF_OTHERS)
/* Further files get a share of the rest: the journal's older ones, and of the chunks the index, two for writing, and
 * those being read or idle. */
#define CHUNK_FILES_SHARE 8
#define CHUNK_FILES_MIN 28
#define CHUNK_FILES_MAX 416
/* Two lanes to each of three peers, doubled while sessions are replaced. */
#define MEMBERS_MIN 12
#define CLIENTS_MIN 8
#define CLIENTS_SHARE 2 /* local clients get 1/N of the connections beyond CONNS_MIN */
#define UNAUTHENTICATED_MIN 4
#define REMOTE_SHARE 4
#define UNAUTHENTICATED_SHARE 16
#define CONNS_MIN (MEMBERS_MIN + CLIENTS_MIN + 2 * UNAUTHENTICATED_MIN)

static uint32_t clamp(uint32_t value, uint32_t least, uint32_t most) {
    CHECK(least <= most);
    if (value < least) {
        return least;
    }
    if (value > most) {
        return most;
    }
    return value;
}

static uint32_t needed(const struct descriptors *d) {
    return d->inherited + OWN + CONNS_MIN;
}

int descriptors_share(uint64_t limit, uint32_t inherited, struct descriptors *out) {
    *out = (struct descriptors){.limit = limit, .inherited = inherited};
    if (limit < needed(out)) {
        return ERR_NO_FILES;
    }
    uint64_t left = limit - inherited - OWN;
    const uint32_t surplus = (uint32_t)MIN(left - CONNS_MIN, UINT32_MAX);
    left -= clamp(surplus / CHUNK_FILES_SHARE, MIN(surplus, CHUNK_FILES_MIN), CHUNK_FILES_MAX);
    out->conns = (uint32_t)MIN(left, NET_CONNS_MAX);
    out->clients = clamp(CLIENTS_MIN + (out->conns - CONNS_MIN) / CLIENTS_SHARE, CLIENTS_MIN, LOCAL_CONNS_MAX);
    out->remote = clamp((out->conns - CONNS_MIN) / REMOTE_SHARE, 1, REMOTE_CONNS_MAX);
    out->strangers = clamp(out->conns / UNAUTHENTICATED_SHARE, UNAUTHENTICATED_MIN, PEERS_UNAUTHENTICATED_MAX);
    CHECK(out->clients + 2 * out->strangers + MEMBERS_MIN <= out->conns);
    return 0;
}

/* Counts the open descriptors. Without /proc, assumes only 0, 1 and 2. */
static uint32_t count_open(void) {
    uint32_t count = 0;
    DIR *dir = opendir("/proc/self/fd");
    if (!dir) {
        return 3;
    }
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
        if (entry->d_name[0] != '.') {
            count++;
        }
    }
    (void)closedir(dir);
    return count > 0 ? count - 1 : 0; /* excluding `dir` itself */
}

int descriptors_take(struct descriptors *out) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return descriptors_share(0, 0, out);
    }
    if (limit.rlim_cur < LIMIT_WANTED) {
        limit.rlim_cur = MIN(limit.rlim_max, LIMIT_WANTED);
        (void)setrlimit(RLIMIT_NOFILE, &limit);
        (void)getrlimit(RLIMIT_NOFILE, &limit);
    }
    return descriptors_share(limit.rlim_cur, count_open(), out);
}

void descriptors_text(const struct descriptors *d, char out[DESCRIPTORS_TEXT_MAX]) {
    if (d->conns == 0) {
        (void)snprintf(out, DESCRIPTORS_TEXT_MAX,
                       "the limit of %" PRIu64 " open files is too low: a node needs %" PRIu32 " (%" PRIu32
                       " already open, %d for its files, %d for connections); raise ulimit -n, or LimitNOFILE= in "
                       "its systemd unit",
                       d->limit, needed(d), d->inherited, OWN, CONNS_MIN);
    } else {
        (void)snprintf(out, DESCRIPTORS_TEXT_MAX,
                       "the limit of %" PRIu64 " open files allows %" PRIu32 " connections, at most %" PRIu32
                       " from local clients and %" PRIu32 " from unauthenticated peers; raise ulimit -n for more",
                       d->limit, d->conns, d->clients, d->strangers);
    }
}

bool descriptors_scarce(const struct descriptors *d) {
    return d->conns < NET_CONNS_MAX;
}

bool descriptors_standard(void) {
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) != -1 || errno != EBADF) {
            continue;
        }
        /* open() returns the lowest free descriptor, which is `fd`. The opposite mode makes any use of it fail. */
        if (open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) != fd) {
            return false;
        }
    }
    return true;
}
