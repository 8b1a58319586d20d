/* libshoal: a bucket with the layout `fs`, as inodes and the calls of a file system. 'shoal mount' passes the kernel's
 * requests to these calls. This header is not included by shoal.h, but follows its conventions.
 *
 * The caller plays the part of the kernel. It checks permissions, may cache attributes, names and content as the
 * results allow, and starts no write of a file while it changes that file's size.
 *
 * ACLs are the extended attributes of Linux. A call that sets one has the user's IDs in `to`. With the option `caches`,
 * an ACL is as recent as the last `stat` of its inode. */
#ifndef LIBSHOAL_FS_H
#define LIBSHOAL_FS_H

#include "shoal_core.h"

#ifdef __cplusplus
extern "C" {
#endif

#define SHOAL_FS_ROOT 1 /* the inode of the root directory */
#define SHOAL_FS_NAME_MAX 255
#define SHOAL_FS_BLOCK 1048576
#define SHOAL_FS_INODES_MAX 10000000
#define SHOAL_FS_APPLY_MS 1000 /* see `drop_attributes` */

/* Forgets the inode's attributes and ACLs, including those that a call has returned but the caller has not yet
 * applied. It runs inside the library, and must neither call it nor wait for it. */
typedef void shoal_fs_drop(void *context, uint64_t inode);

struct shoal_fs_options {
    size_t size;
    uint64_t snapshot; /* the number of a snapshot, which can only be read; 0: the present tree */
    bool waits;        /* calls wait for a node and a quorum for up to 23 hours, instead of the handle's `retry_ms` */
    /* The bucket is an ordinary one, which can only be read. Its inodes belong to `uid` and `gid`. One that is not open
     * may be forgotten, and gives ESTALE until it is looked up again. */
    bool is_flat;
    uint8_t padding[6];
    uint32_t uid, gid;
    /* Caches names and attributes under read leases, so that repeated calls need no request. Other clients' changes
     * then wait for this one: keep the handle running, and end with SHOAL_FS_UNCACHE. */
    bool caches;
    uint8_t padding_2[7];
    /* NULL, or the path of a directory, such as "a/b". Calls then need rights only on that prefix, and inodes outside
     * it give ESTALE. Begin with SHOAL_FS_ATTACH. Not for a flat bucket. */
    const char *directory;
    /* With `caches` and this function, results may let the caller cache attributes too. The caller must apply such a
     * result within SHOAL_FS_APPLY_MS of the call's end. */
    shoal_fs_drop *drop_attributes;
    void *context; /* for that function */
    /* Locks need only read access. To other mounts they are all shared. A writer that they have
     * refused for 30 seconds ends them. */
    bool is_reader;
    uint8_t padding_3[7];
    /* With `caches`, this function makes the caller forget the content of an open file that another client may have
     * changed. It runs like `drop_attributes`. */
    shoal_fs_drop *drop_pages;
    /* Unless `root_mode` is 0, the root shows these until a client sets its mode or its owner. Otherwise such a root
     * has the `device` 1. */
    uint32_t root_mode, root_uid, root_gid;
    uint8_t padding_4[4];
};

/* Returns an operation that lasts until it is freed, which drops the writes that it has not committed. It sends nothing
 * before the first call. */
struct shoal_op *shoal_fs_open(struct shoal *s, const char *bucket, const struct shoal_fs_options *options);
/* The bytes of memory that hold writes which are not yet committed. */
uint64_t shoal_fs_buffered(struct shoal_op *fs);

/* The comments name the members of the call, and after the arrow those of the result. */
enum shoal_fs_kind {
    /* With the inode 0, the name is a version from shoal_lost_next in hexadecimal. It then finds the file that first
     * had the lost chunk. ESTALE: only copies of that file, or snapshots, have it now. */
    SHOAL_FS_LOOKUP,   /* inode, name -> stat */
    SHOAL_FS_GETATTR,  /* inode -> stat */
    SHOAL_FS_SETATTR,  /* inode, parts, to -> stat */
    SHOAL_FS_READLINK, /* inode -> data */
    SHOAL_FS_MAKE,     /* inode, name, to: mode, uid, gid and device; data: a link's target -> stat */
    SHOAL_FS_CREATE,   /* the same for a file, which it opens -> stat, handle */
    SHOAL_FS_LINK,     /* inode, name; to_inode: the file -> stat */
    SHOAL_FS_UNLINK,   /* inode, name */
    SHOAL_FS_RMDIR,    /* inode, name */
    SHOAL_FS_RENAME,   /* inode, name, to_inode, to_name, SHOAL_FS_NO_REPLACE, SHOAL_FS_EXCHANGE */
    /* inode, SHOAL_FS_WRITES -> stat, handle. ESTALE: the inode has lost a name since a result allowed that name to be
     * cached, so the caller must look it up again. EACCES: an S3 gateway has encrypted the file; SHOAL_FS_RAW opens its
     * stored bytes, except in a flat bucket. */
    SHOAL_FS_OPEN,
    SHOAL_FS_READ, /* handle, offset, length -> data */
    /* handle, offset, data. It is buffered for up to five seconds. With SHOAL_FS_DURABLE, or if it may not fit, it ends
     * when it is committed. With SHOAL_FS_APPEND it goes, in one piece, to the end that the file has at the commit, and
     * sets is_changed if `offset` may be another. An append has at most 16 MiB. */
    SHOAL_FS_WRITE,
    SHOAL_FS_FSYNC,    /* handle: commits the file's writes, and reports their failure once for each handle */
    SHOAL_FS_CLOSE,    /* handle, lock: owner. Also releases its locks of fcntl(2), but keeps the failure. */
    SHOAL_FS_RELEASE,  /* handle: ends it, and the locks that were taken through it */
    SHOAL_FS_ALLOCATE, /* handle, offset, length: extends the file, but reserves nothing */
    SHOAL_FS_PUNCH,    /* handle, offset, length */
    /* handle, offset, length, to_handle, to_offset -> number: the bytes that now share their chunks. EOPNOTSUPP: the
     * caller must copy them. */
    SHOAL_FS_COPY,
    SHOAL_FS_SEEK,        /* handle, offset, SHOAL_FS_TO_HOLE -> number */
    SHOAL_FS_OPENDIR,     /* inode -> handle */
    SHOAL_FS_READDIR,     /* handle; offset: the entries read so far; length: at most so many -> entries */
    SHOAL_FS_GETXATTR,    /* inode, name -> data */
    SHOAL_FS_LISTXATTR,   /* inode -> data: terminated names */
    SHOAL_FS_SETXATTR,    /* inode, name, data, SHOAL_FS_NO_REPLACE, SHOAL_FS_MUST_EXIST */
    SHOAL_FS_REMOVEXATTR, /* inode, name */
    SHOAL_FS_TEST_LOCK,   /* handle, lock -> lock: a conflicting one, or SHOAL_FS_UNLOCKED */
    /* handle, lock, SHOAL_FS_WAIT. Locks hold for ten seconds after the last contact with the swarm. If they expire and
     * cannot be reclaimed, the swarm refuses the writes that were made under them, and the file's handles return EIO.
     */
    SHOAL_FS_LOCK,
    SHOAL_FS_USAGE,           /* -> usage */
    SHOAL_FS_SYNC,            /* commits the writes of all files */
    SHOAL_FS_SNAPSHOT,        /* name -> number. It needs admin access, and so does the next. */
    SHOAL_FS_SNAPSHOT_REMOVE, /* name */
    SHOAL_FS_SNAPSHOTS,       /* -> snapshots, oldest first */
    /* -> number: the time, in milliseconds since 1970, from which the dates of the current and the old versions
     * describe the tree, or 0 if that is unknown. It needs rights only on a part of the bucket. */
    SHOAL_FS_HISTORY,
    SHOAL_FS_UNCACHE, /* ends the option `caches`, and returns the leases */
    SHOAL_FS_ATTACH,  /* -> stat: of the option `directory`, or else of the root */
    SHOAL_FS_ROLLBACK /* name: a snapshot -> number: the corrupt rows that it has skipped. It needs admin access. */
};

enum shoal_fs_flag {
    SHOAL_FS_WRITES = 1,
    SHOAL_FS_TO_HOLE = 2,
    SHOAL_FS_WAIT = 4,
    SHOAL_FS_NO_REPLACE = 8,
    SHOAL_FS_EXCHANGE = 16,
    SHOAL_FS_MUST_EXIST = 32,
    SHOAL_FS_APPEND = 64,
    SHOAL_FS_RAW = 128,
    SHOAL_FS_DURABLE = 256,
    SHOAL_FS_NO_INHERITANCE = 512, /* a new inode ignores the default ACL of its directory */
    SHOAL_FS_CACHE_ENTRIES = 1024, /* it has no effect */
    SHOAL_FS_UNMOVED = 2048,       /* a lookup fails once with ESTALE if the thread may still use the file's old name */
    /* SHOAL_FS_CREATE opens a file that has the name, if its mode surely lets the user in `to` read and write it. */
    SHOAL_FS_OR_OPEN = 4096,
    SHOAL_FS_TRUNCATES = 8192, /* it also empties that file */
    SHOAL_FS_FRAGMENT = 16384, /* the thread's next append may be the rest of this one, and must follow it directly */
    SHOAL_FS_DROPS_CAPABILITY = 32768, /* a write first removes the attribute security.capability */
    SHOAL_FS_DROPS_SET_IDS = 65536,    /* it first clears the set-user-ID and set-group-ID bits, as write(2) does */
    SHOAL_FS_WRITE_ONLY = 131072,      /* the new handle does not read, and so needs no `drop_pages` */
};

enum shoal_fs_part {
    SHOAL_FS_MODE = 1,
    SHOAL_FS_UID = 2,
    SHOAL_FS_GID = 4,
    SHOAL_FS_SIZE = 8,
    SHOAL_FS_ACCESSED = 16,
    SHOAL_FS_MODIFIED = 32
};

struct shoal_fs_stat { /* its layout never changes */
    uint64_t inode;
    uint32_t mode, links, uid, gid;
    uint64_t device;
    uint64_t size, stored;                        /* the second is without holes */
    int64_t accessed_ns, modified_ns, changed_ns; /* since 1970; reads do not change the first */
    uint64_t change, content;                     /* count all committed changes, and those of the content */
    uint64_t xattr_bytes;                         /* 0 without extended attributes */
    uint32_t valid_ms;                            /* how long the caller may cache all this */
    uint32_t name_valid_ms;                       /* and the name under which it was found */
};

enum shoal_fs_lock_mode { SHOAL_FS_UNLOCKED, SHOAL_FS_SHARED, SHOAL_FS_EXCLUSIVE };

struct shoal_fs_lock { /* its layout never changes */
    uint64_t owner;
    uint64_t first, last; /* inclusive */
    uint32_t pid;         /* in a result: 0 if another mount holds the lock */
    uint16_t mode;
    uint16_t is_flock; /* locks of flock(2) and of fcntl(2) do not affect each other */
};

struct shoal_fs_handle;

struct shoal_fs_call {
    size_t size;
    uint32_t kind, flags;
    int64_t now_ns; /* since 1970; it dates a change */
    uint64_t inode, to_inode;
    const char *name, *to_name;
    struct shoal_fs_handle *handle, *to_handle;
    uint64_t offset, to_offset, length;
    const void *data;
    size_t data_size;
    uint32_t thread; /* that waits for the call; 0: unknown, or none */
    uint32_t parts;
    struct shoal_fs_stat to;
    struct shoal_fs_lock lock;
    uint64_t umask; /* for a new inode, unless its directory has a default ACL */
};

struct shoal_fs_entry { /* its layout never changes */
    char name[SHOAL_FS_NAME_MAX + 1];
    struct shoal_fs_stat stat; /* only the inode and the type are current if valid_ms is 0 */
};

struct shoal_fs_snapshot { /* its layout never changes */
    char name[64];
    uint64_t number, created_ms, inodes, bytes;
};

struct shoal_fs_result {
    int error;           /* 0, or a value of errno */
    int status;          /* if the swarm has not decided that error: its cause, such as SHOAL_ERR_NO_BUCKET */
    const char *message; /* with a status, or after the handle has lost its locks */
    struct shoal_fs_stat stat;
    bool is_changed; /* another client has changed the content of stat.inode, so the caller must drop its cache */
    struct shoal_fs_handle *handle;
    const void *data;
    size_t data_size;
    uint64_t number;
    const struct shoal_fs_entry *entries; /* `number` of them, beginning with "." and ".."; 0 at the end */
    const struct shoal_fs_snapshot *snapshots;
    struct shoal_fs_lock lock;
    struct {
        uint64_t inodes, bytes;
        uint64_t inodes_max, bytes_max; /* the quotas; 0: none */
    } usage;
    bool is_acl_changed; /* a lookup has found that the ACLs of stat.inode may differ from those that were read */
};

/* Copies the call's names and data. A call that is freed before its end may leave a handle or a lock behind. */
struct shoal_op *shoal_fs_call(struct shoal_op *fs, const struct shoal_fs_call *call);
/* Returns 0 also for a call that has ended with an error. */
int shoal_fs_result(struct shoal_op *op, const struct shoal_fs_result **ret_result);
/* Ends a call with EINTR if it waits for a lock. It has no effect on others. */
void shoal_fs_interrupt(struct shoal_op *op);

#ifdef __cplusplus
}
#endif

#endif
