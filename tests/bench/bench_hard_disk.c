/* A model of one hard disk, in memory; versus uses it.
 *
 *     bench_hard_disk -f -o max_threads=32 DIRECTORY
 *
 * DIRECTORY/disk is the medium, for a loop device. It begins empty, or as a copy of the sparse file $BENCH_DISK_IMAGE.
 * DIRECTORY/counts has the counters, as JSON. The disk takes no time while DIRECTORY/instant is open.
 *
 * The disk transfers 180 MB/s, or $BENCH_DISK_MB_S if that is above 0. A seek takes 4 ms within 64 MiB and 8 ms beyond,
 * and a short gap ahead takes the time to pass over it. Writes wait in a cache of 32 MiB, and a flush that has any
 * takes at least 4 ms. Cached writes and waiting reads are served in the order of their addresses. A read within the
 * last 2 MiB that have passed the head is free. $BENCH_DISK_SEEK_MS adds to each seek. */
#define FUSE_USE_VERSION 31
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "tests/bench/measure.h"

#define MIB (1L << 20)
#define DISK_BYTES (32768 * MIB)
#define USUAL_MB_S 180
#define NEAR_BYTES (64 * MIB)
#define NEAR_SEEK_S 0.004
#define FAR_SEEK_S 0.008
#define FLUSH_MIN_S 0.004
#define READ_AHEAD_S 0.004 /* for which the disk reads on after a request */
#define WRITE_CACHE_BYTES (32 * MIB)
#define READ_CACHE_BYTES (2 * MIB)
#define WRITES_MAX 65536
#define READS_MAX 64

struct disk_request {
    long at, size;
};

struct hard_disk {
    char *medium;
    double bytes_per_s;
    double added_seek_s;
    atomic_bool is_instant;
    struct disk_request *_Atomic reads[READS_MAX]; /* They queue without the mutex. A served one has the size 0. */
    pthread_mutex_t arm;                           /* guards the rest, and is held while the disk works */
    struct disk_request writes[WRITES_MAX];
    size_t write_count;
    long cached_bytes;
    long head, passed_bytes; /* the position, and the bytes before it since the last seek */
    double idle_at_s, dirty_since_s;
    long flushes, seeks, written_bytes, read_bytes;
    double busy_s;
};

/* ---- the model ---- */

/* Moves the head to the end of the request, and returns the time for that. */
static double visit(struct hard_disk *d, struct disk_request r) {
    const long gap = r.at - d->head;
    d->head = r.at + r.size;
    if (gap >= 0 && (double)gap <= NEAR_SEEK_S * d->bytes_per_s) {
        d->passed_bytes += gap + r.size;
        return (double)(gap + r.size) / d->bytes_per_s;
    }
    d->seeks++;
    d->passed_bytes = r.size;
    return (labs(gap) < NEAR_BYTES ? NEAR_SEEK_S : FAR_SEEK_S) + d->added_seek_s + (double)r.size / d->bytes_per_s;
}

/* Waits for the end of work that could begin at `since_s`. */
static void spend(struct hard_disk *d, double since_s, double cost_s) {
    if (d->is_instant) {
        return;
    }
    d->busy_s += cost_s;
    d->idle_at_s = MAX(d->idle_at_s, since_s) + cost_s;
    const double left_s = d->idle_at_s - measure_now();
    if (left_s > 0) {
        (void)usleep((useconds_t)(left_s * 1e6));
    }
}

static int by_address(const void *left, const void *right) {
    const struct disk_request *a = left, *b = right;
    return (a->at > b->at) - (a->at < b->at);
}

static void write_back(struct hard_disk *d, double least_s) {
    double cost_s = 0;
    qsort(d->writes, d->write_count, sizeof(d->writes[0]), by_address);
    for (size_t i = 0; i < d->write_count; i++) {
        const bool is_covered = i > 0 && d->writes[i].at + d->writes[i].size <= d->head;
        if (!is_covered) {
            cost_s += visit(d, d->writes[i]);
        }
    }
    spend(d, d->dirty_since_s, MAX(cost_s, least_s));
    d->write_count = 0;
    d->cached_bytes = 0;
    d->passed_bytes = 0;
}

/* Serves the next waiting read in a sweep that wraps around. There must be one. */
static void serve_read(struct hard_disk *d, double since_s) {
    const long from = d->head - MIN(d->passed_bytes, READ_CACHE_BYTES);
    long nearest = DISK_BYTES;
    size_t next = 0;
    for (size_t i = 0; i < READS_MAX; i++) {
        const struct disk_request *r = atomic_load(&d->reads[i]);
        const long distance = r ? (r->at - from + DISK_BYTES) % DISK_BYTES : DISK_BYTES;
        if (distance < nearest) {
            nearest = distance;
            next = i;
        }
    }

    struct disk_request *r = atomic_exchange(&d->reads[next], NULL);
    if (r->at == d->head) {
        since_s -= READ_AHEAD_S;
    }
    if (r->at < from || r->at + r->size > d->head) {
        spend(d, since_s, visit(d, *r));
    }
    d->read_bytes += r->size;
    r->size = 0;
}

static void await_read(struct hard_disk *d, struct disk_request *own) {
    const double began_s = measure_now();
    struct disk_request *none = NULL;
    for (size_t i = 0; !atomic_compare_exchange_strong(&d->reads[i], &none, own); i = (i + 1) % READS_MAX) {
        none = NULL;
    }
    for (bool waits = true; waits;) {
        pthread_mutex_lock(&d->arm);
        if (own->size > 0) {
            serve_read(d, began_s);
        }
        waits = own->size > 0;
        pthread_mutex_unlock(&d->arm);
    }
}

/* ---- the files ---- */

static bool is_on_medium(const char *path, size_t size, off_t at) {
    return strcmp(path, "/disk") == 0 && size > 0 && at <= DISK_BYTES - (long)size;
}

static int on_write(const char *path, const char *bytes, size_t size, off_t at, struct fuse_file_info *file) {
    struct hard_disk *d = fuse_get_context()->private_data;
    (void)file;
    if (!is_on_medium(path, size, at)) {
        return -ENOSPC;
    }
    pthread_mutex_lock(&d->arm);
    if (d->write_count == 0) {
        d->dirty_since_s = measure_now();
    }
    memcpy(d->medium + at, bytes, size);
    d->writes[d->write_count++] = (struct disk_request){at, (long)size};
    d->written_bytes += (long)size;
    d->cached_bytes += (long)size;
    if (d->cached_bytes >= WRITE_CACHE_BYTES || d->write_count == WRITES_MAX) {
        write_back(d, 0);
    }
    pthread_mutex_unlock(&d->arm);
    return (int)size;
}

static int print_counts(struct hard_disk *d, char *out, size_t size) {
    pthread_mutex_lock(&d->arm);
    const int length =
        snprintf(out, size, "{\"flushes\":%ld,\"seeks\":%ld,\"written\":%ld,\"read\":%ld,\"busy_s\":%f}\n", d->flushes,
                 d->seeks, d->written_bytes, d->read_bytes, d->busy_s);
    pthread_mutex_unlock(&d->arm);
    return (size_t)length < size ? length : -EINVAL;
}

static int on_read(const char *path, char *out, size_t size, off_t at, struct fuse_file_info *file) {
    struct hard_disk *d = fuse_get_context()->private_data;
    (void)file;
    if (strcmp(path, "/counts") == 0 && at == 0) {
        return print_counts(d, out, size);
    }
    if (!is_on_medium(path, size, at)) {
        return 0;
    }
    await_read(d, &(struct disk_request){at, (long)size});
    memcpy(out, d->medium + at, size);
    return (int)size;
}

static int on_fsync(const char *path, int only_data, struct fuse_file_info *file) {
    struct hard_disk *d = fuse_get_context()->private_data;
    (void)path;
    (void)only_data;
    (void)file;
    pthread_mutex_lock(&d->arm);
    if (d->write_count > 0) {
        d->flushes++;
        write_back(d, FLUSH_MIN_S);
    }
    pthread_mutex_unlock(&d->arm);
    return 0;
}

static void set_instant(const char *path, bool is_open) {
    struct hard_disk *d = fuse_get_context()->private_data;
    if (strcmp(path, "/instant") == 0) {
        d->is_instant = is_open;
    }
}

static int on_open(const char *path, struct fuse_file_info *file) {
    file->direct_io = 1;
    set_instant(path, true);
    return 0;
}

static int on_release(const char *path, struct fuse_file_info *file) {
    (void)file;
    set_instant(path, false);
    return 0;
}

static int on_getattr(const char *path, struct stat *out, struct fuse_file_info *file) {
    (void)file;
    *out = (struct stat){.st_mode = S_IFREG | S_IRUSR | S_IWUSR, .st_nlink = 1};
    if (strcmp(path, "/") == 0) {
        out->st_mode = S_IFDIR | S_IRWXU;
    } else if (strcmp(path, "/disk") == 0) {
        out->st_size = DISK_BYTES;
    } else if (strcmp(path, "/counts") != 0 && strcmp(path, "/instant") != 0) {
        return -ENOENT;
    }
    return 0;
}

static void copy_image(struct hard_disk *d, const char *path) {
    const int fd = open(path, O_RDONLY);
    if (fd < 0 || lseek(fd, 0, SEEK_END) != DISK_BYTES) {
        errx(1, "%s is not an image of this disk", path);
    }
    for (off_t at = 0; (at = lseek(fd, at, SEEK_DATA)) >= 0;) {
        const ssize_t got = pread(fd, d->medium + at, (size_t)(lseek(fd, at, SEEK_HOLE) - at), at);
        if (got <= 0) {
            err(1, "cannot read %s", path);
        }
        at += got;
    }
    close(fd);
}

int main(int argc, char **argv) {
    static const struct fuse_operations operations = {.getattr = on_getattr,
                                                      .open = on_open,
                                                      .release = on_release,
                                                      .read = on_read,
                                                      .write = on_write,
                                                      .fsync = on_fsync};
    static struct hard_disk d = {.arm = PTHREAD_MUTEX_INITIALIZER};
    const char *given = getenv("BENCH_DISK_MB_S");
    const long mb_s = given ? strtol(given, NULL, 10) : 0;
    d.bytes_per_s = 1e6 * (double)(mb_s > 0 ? mb_s : USUAL_MB_S);
    const char *added_ms = getenv("BENCH_DISK_SEEK_MS");
    d.added_seek_s = added_ms ? strtod(added_ms, NULL) / 1e3 : 0;
    d.medium = mmap(NULL, DISK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (d.medium == MAP_FAILED) {
        err(1, "cannot map the medium");
    }
    (void)madvise(d.medium, DISK_BYTES, MADV_HUGEPAGE);
    const char *image = getenv("BENCH_DISK_IMAGE");
    if (image) {
        copy_image(&d, image);
    }
    return fuse_main(argc, argv, &operations, &d);
}
