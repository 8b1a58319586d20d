/*
 * cut_crash LOG ROOT SEED [NAME]
 *
 * Turns ROOT into a state that a power cut could have left. LOG holds the changes to ROOT (cut_record.c), and the
 * processes that made them must have exited.
 *
 * - A write survives if it preceded a completed sync of its file.
 * - Of any other write, each 512-byte sector has either its new or its old content. Each file randomly keeps all, none
 *   or a mixture of them. The same holds for its size.
 * - Each directory keeps a random prefix of the creations, removals and renames since its last sync.
 *
 * With NAME, the syncs of files whose path contains NAME have no effect. That shows whether a test would detect a node
 * that omits them. Prints one line on the undone changes, and empties the log, because the remaining state is durable.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <uthash.h>

#include "tests/e2e/powercut/cut_log.h"

struct inode {
    uint64_t number;
    int fd; /* -1: the file was not found */
    bool is_directory;
    bool lied;            /* its syncs have no effect */
    long durable;         /* its records before this index are durable */
    unsigned keep_256ths; /* probability that an unsynced change survives */
    bool keep_whole;      /* that is drawn per write, not per sector */
    bool keep_size;
    long names_unsynced, names_kept; /* directories: the first `names_kept` unsynced changes survive */
    UT_hash_handle hh;
};

struct sync {
    uint64_t id;
    long at;
    UT_hash_handle hh;
};

struct crash {
    struct cut_record **records;
    long count;
    struct inode *inodes;
    struct sync *syncs;
    uint64_t random;
    char morgue[PATH_MAX];
    const char *lie;
    long sectors_lost, sectors_kept, names_lost, sizes_lost;
};

static void die(const char *description) {
    fprintf(stderr, "cut_crash: %s: %s\n", description, strerror(errno));
    exit(1);
}

/* splitmix64 */
static uint64_t draw(struct crash *c) {
    uint64_t z = (c->random += UINT64_C(0x9e3779b97f4a7c15));
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

static struct inode *inode_of(struct crash *c, uint64_t number) {
    static const unsigned chances[] = {0, 0, 256, 128, 128, 26, 230};
    struct inode *i;
    HASH_FIND(hh, c->inodes, &number, sizeof(number), i);
    if (!i) {
        i = calloc(1, sizeof(*i));
        if (!i) {
            die("memory");
        }
        i->number = number;
        i->durable = -1;
        i->fd = -1;
        i->keep_256ths = chances[draw(c) % (sizeof(chances) / sizeof(chances[0]))];
        i->keep_whole = draw(c) % 2;
        i->keep_size = draw(c) % 2;
        HASH_ADD(hh, c->inodes, number, sizeof(i->number), i);
    }
    return i;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* Opens everything below a directory, by inode. */
static void gather(struct crash *c, const char *path) {
    char name[PATH_MAX];
    struct stat st;
    DIR *d = opendir(path);
    const struct dirent *e;
    if (!d || stat(path, &st) != 0) {
        die(path);
    }
    struct inode *self = inode_of(c, st.st_ino);
    self->is_directory = true;
    self->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while ((e = readdir(d)) != NULL) {
        if (snprintf(name, sizeof(name), "%s/%s", path, e->d_name) >= (int)sizeof(name) || e->d_name[0] == '\0' ||
            strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 || lstat(name, &st) != 0) {
            continue;
        }
        if (S_ISDIR(st.st_mode)) {
            gather(c, name);
        } else if (S_ISREG(st.st_mode)) {
            struct inode *i = inode_of(c, st.st_ino);
            i->fd = i->fd >= 0 ? i->fd : open(name, O_RDWR | O_CLOEXEC);
            i->lied = i->lied || (c->lie && strstr(name, c->lie));
            if (i->fd < 0) {
                die(name);
            }
        }
    }
    closedir(d);
}

static uint8_t *read_log(const char *path, size_t *ret_size) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0) {
        die(path);
    }
    uint8_t *bytes = malloc((size_t)st.st_size + 1);
    size_t got = 0;
    while (bytes && got < (size_t)st.st_size) {
        ssize_t n = read(fd, bytes + got, (size_t)st.st_size - got);
        if (n <= 0) {
            die(path);
        }
        got += (size_t)n;
    }
    close(fd);
    if (!bytes) {
        die("memory");
    }
    *ret_size = got;
    return bytes;
}

/* Ignores a torn last record: the process died before it began that change. */
static void parse(struct crash *c, uint8_t *bytes, size_t size) {
    long capacity = 0;
    for (size_t at = 0; size - at >= sizeof(struct cut_record);) {
        struct cut_record *r = malloc(sizeof(*r));
        if (!r) {
            die("memory");
        }
        memcpy(r, bytes + at, sizeof(*r));
        if (r->magic != CUT_MAGIC) {
            errno = EINVAL;
            die("the log is damaged");
        }
        if (r->data_size > size - at - sizeof(*r)) {
            free(r);
            break;
        }
        if (c->count == capacity) {
            capacity = capacity ? 2 * capacity : 1024;
            c->records = realloc(c->records, (size_t)capacity * sizeof(struct cut_record *));
            if (!c->records) {
                die("memory");
            }
        }
        r = realloc(r, sizeof(*r) + r->data_size);
        if (!r) {
            die("memory");
        }
        memcpy((uint8_t *)r + sizeof(*r), bytes + at + sizeof(*r), r->data_size);
        c->records[c->count++] = r;
        at += sizeof(*r) + r->data_size;
    }
}

static const uint8_t *old_bytes(const struct cut_record *r) {
    return (const uint8_t *)r + sizeof(*r);
}

/* Finds the last durable record of each file and directory. */
static void find_durable(struct crash *c) {
    for (long at = 0; at < c->count; at++) {
        const struct cut_record *r = c->records[at];
        struct sync *s;
        if (r->kind == CUT_SYNC_BEGIN) {
            s = calloc(1, sizeof(*s));
            if (!s) {
                die("memory");
            }
            s->id = r->id;
            s->at = at;
            HASH_ADD(hh, c->syncs, id, sizeof(s->id), s);
        } else if (r->kind == CUT_SYNC_END && r->done) {
            HASH_FIND(hh, c->syncs, &r->id, sizeof(r->id), s);
            struct inode *i = inode_of(c, r->inode);
            i->durable = s && !i->lied && s->at > i->durable ? s->at : i->durable;
        }
    }
}

static bool changes_names(const struct cut_record *r) {
    return r->kind == CUT_CREATE || r->kind == CUT_UNLINK || r->kind == CUT_RENAME;
}

static bool name_durable(struct crash *c, const struct cut_record *r, long at) {
    return at < inode_of(c, r->directory)->durable ||
           (r->kind == CUT_RENAME && at < inode_of(c, r->to_directory)->durable);
}

static void draw_names(struct crash *c) {
    struct inode *i, *next;
    for (long at = 0; at < c->count; at++) {
        if (changes_names(c->records[at]) && !name_durable(c, c->records[at], at)) {
            inode_of(c, c->records[at]->directory)->names_unsynced++;
        }
    }
    HASH_ITER(hh, c->inodes, i, next) {
        uint64_t n = (uint64_t)i->names_unsynced;
        i->names_kept = i->keep_256ths == 0 ? 0 : i->keep_256ths == 256 ? (long)n : (long)(draw(c) % (n + 1));
    }
}

/* ---- undoing changes --------------------------------------------------------------------------------------------- */

static void write_back(int fd, const uint8_t *bytes, size_t size, uint64_t offset) {
    if (size > 0 && pwrite(fd, bytes, size, (off_t)offset) != (ssize_t)size) {
        die("taking back a write");
    }
}

/* [from, to) must lie within the write and within one sector. */
static void undo_sector(const struct inode *i, const struct cut_record *r, uint64_t from, uint64_t to) {
    static const uint8_t zeros[CUT_SECTOR];
    uint64_t old_end = r->offset + r->data_size;
    uint64_t middle = to < old_end ? to : from < old_end ? old_end : from;
    write_back(i->fd, old_bytes(r) + (from - r->offset), (size_t)(middle - from), from);
    write_back(i->fd, zeros, (size_t)(to - middle), middle);
}

static void undo_write(struct crash *c, const struct cut_record *r) {
    const struct inode *i = inode_of(c, r->inode);
    struct stat st;
    if (i->fd < 0 || fstat(i->fd, &st) != 0) {
        return;
    }
    uint64_t end = r->offset + r->size;
    end = end < (uint64_t)st.st_size ? end : (uint64_t)st.st_size;
    bool keep = draw(c) % 256 < i->keep_256ths;
    for (uint64_t at = r->offset; at < end;) {
        uint64_t next = (at / CUT_SECTOR + 1) * CUT_SECTOR;
        next = next < end ? next : end;
        keep = i->keep_whole ? keep : draw(c) % 256 < i->keep_256ths;
        if (!keep) {
            undo_sector(i, r, at, next);
        }
        c->sectors_kept += keep;
        c->sectors_lost += !keep;
        at = next;
    }
    if (r->offset + r->size > r->file_size && !i->keep_size && ftruncate(i->fd, (off_t)r->file_size) == 0) {
        c->sizes_lost++;
    }
}

static void undo_resize(struct crash *c, const struct cut_record *r) {
    const struct inode *i = inode_of(c, r->inode);
    if (i->fd >= 0 && !i->keep_size) {
        if (ftruncate(i->fd, (off_t)r->file_size) != 0) {
            die("taking back a size");
        }
        write_back(i->fd, old_bytes(r), r->data_size, r->size);
        c->sizes_lost++;
    }
}

static void remove_all(int dirfd, const char *name) {
    int fd = openat(dirfd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *e;
    while (d && (e = readdir(d)) != NULL) {
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            remove_all(fd, e->d_name);
        }
    }
    if (d) {
        closedir(d);
    }
    (void)unlinkat(dirfd, name, d ? AT_REMOVEDIR : 0);
}

static void bring_back(struct crash *c, const struct inode *directory, const char *name, const struct cut_record *r) {
    char kept[PATH_MAX + 32];
    if (r->is_directory) {
        if (mkdirat(directory->fd, name, 0700) == 0) {
            struct inode *i = inode_of(c, r->inode);
            i->fd = openat(directory->fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        }
        return;
    }
    snprintf(kept, sizeof(kept), "%s/%llu", c->morgue, (unsigned long long)r->inode);
    int rc = linkat(AT_FDCWD, kept, directory->fd, name, 0);
    (void)rc; /* the name still exists if the unlink had not begun */
}

static void undo_name(struct crash *c, const struct cut_record *r) {
    const struct inode *in = inode_of(c, r->directory), *to = inode_of(c, r->to_directory);
    struct stat st;
    c->names_lost++;
    if (in->fd < 0) {
        return; /* its directory no longer exists */
    }
    if (r->kind == CUT_CREATE) {
        remove_all(in->fd, r->name);
    } else if (r->kind == CUT_UNLINK) {
        bring_back(c, in, r->name, r);
    } else if (fstatat(in->fd, r->name, &st, AT_SYMLINK_NOFOLLOW) != 0 && to->fd >= 0) {
        if (renameat(to->fd, r->to_name, in->fd, r->name) == 0 && r->inode != 0) {
            bring_back(c, to, r->to_name, r);
        }
    }
}

static void take_back(struct crash *c) {
    for (long at = c->count - 1; at >= 0; at--) {
        const struct cut_record *r = c->records[at];
        if (changes_names(r)) {
            if (!name_durable(c, r, at)) {
                struct inode *in = inode_of(c, r->directory);
                if (in->names_unsynced-- > in->names_kept) {
                    undo_name(c, r);
                }
            }
        } else if (r->kind == CUT_WRITE && at > inode_of(c, r->inode)->durable && !r->synchronous) {
            undo_write(c, r);
        } else if (r->kind == CUT_RESIZE && at > inode_of(c, r->inode)->durable) {
            undo_resize(c, r);
        }
    }
}

static void empty_morgue(const char *path) {
    remove_all(AT_FDCWD, path);
}

int main(int argc, char **argv) {
    struct crash c = {0};
    size_t size;
    if (argc < 4 || argc > 5) {
        fprintf(stderr, "usage: cut_crash LOG ROOT SEED [NAME]\n");
        return 2;
    }
    c.lie = argv[4];
    c.random = strtoull(argv[3], NULL, 10);
    snprintf(c.morgue, sizeof(c.morgue), "%s.morgue", argv[1]);
    uint8_t *bytes = read_log(argv[1], &size);
    parse(&c, bytes, size);
    gather(&c, argv[2]);
    gather(&c, c.morgue);
    find_durable(&c);
    draw_names(&c);
    take_back(&c);
    printf("%ld changes, taken back: %ld of %ld sectors, %ld sizes, %ld names\n", c.count, c.sectors_lost,
           c.sectors_lost + c.sectors_kept, c.sizes_lost, c.names_lost);
    empty_morgue(c.morgue);
    if (unlink(argv[1]) != 0) {
        die(argv[1]);
    }
    return 0;
}
