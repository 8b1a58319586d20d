/* The state of a modelled disk, for disk.c and disk_calls.c. */
#ifndef SHOAL_TESTS_SYNC_DISK_INTERNAL_H
#define SHOAL_TESTS_SYNC_DISK_INTERNAL_H

#include <dirent.h>

#include "node/base/buf.h"
#include "node/base/time_units.h"
#include "tests/sync/model.h"

#define NODES_MAX 8192
#define FIRST_FD 1000 /* Lower ones are real. */
#define FDS_MAX 64
#define TICK_NS (4 * NS_PER_MS)
#define EXFAT_UNIT_NS (10 * NS_PER_MS)
#define BLOCK_SIZE 512
#define LARGE_DISK_BYTES (4 << 20)
#define SECTOR_HEAD 40 /* The first bytes of a file reach the disk apart from the rest. */

enum { SYSTEM_DISK = 1, DATA_DISK, INNER_DISK };

struct inode {
    struct inode *parent, *first, *next; /* its directory, or NULL; its first entry; the next one beside it */
    char name[MODEL_PATH_SIZE];
    uint32_t mode, uid, gid, device;
    uint64_t mtime_ns, ctime_ns;
    size_t position, last_position; /* of its name in its directory; of its newest entry */
    struct buf bytes, durable;
    uint64_t birth_ns;
    uint64_t unmoved_ctime_ns; /* as it would be without the renames since the last flush */
    bool has_new_name;         /* since the last flush of a directory */
    struct inode *durable_parent;
    char durable_name[MODEL_PATH_SIZE];
    bool has_writer; /* A program is saving it. */
    bool is_linked;  /* from a snapshot */
    bool has_acl;
    struct model_group_entries acl;
    bool has_joined;    /* a shared flush */
    uint64_t allocated; /* bytes that posix_fallocate has added */
};

struct open_file {
    struct inode *node;
    size_t offset;
    struct dirent entry;
};

struct disk {
    struct disk_shape shape;
    struct inode nodes[NODES_MAX], *away;
    size_t node_count;
    struct open_file fds[FDS_MAX];
    enum disk_limit limit;
    uint64_t limit_bytes;
    const struct inode *hidden;
    enum disk_hiding hiding;
};
extern struct disk *disk; /* the selected one */

/* A path's directory and last component, and the node that they name, if any. */
struct place {
    struct inode *directory, *node;
    char name[MODEL_PATH_SIZE];
    int error; /* of the way there */
};

bool is_exfat(const struct inode *n);
void touch(struct inode *n, bool is_written);
void set_time(struct inode *n, uint64_t time_ns);
void set_mode(struct inode *n, uint32_t mode);
struct inode *new_inode(const struct inode *directory, uint32_t mode);
void detach(struct inode *n);
struct inode *attach(struct inode *directory, const char *name, struct inode *n);
void flush_names(void);
void copy_bytes(struct buf *to, const struct buf *from);
bool is_durable(const struct inode *n);
bool is_base(const struct inode *n);
bool is_part(const struct inode *n);
bool permits(const struct inode *n, uint32_t bits);
struct place walk(struct inode *at, const char *path, bool checks);
bool describe(const struct inode *n, struct model_file *out);
void report_write(const struct inode *n);
void destroy(struct inode *n, const struct inode *replacement);
uint64_t size_of(const struct inode *n);
uint64_t bytes_of(const struct inode *n);
int refusal_to_grow(const struct inode *n, uint64_t old_size, uint64_t size);

#endif
