/* The requests, responses and limits of a bucket with the layout `fs`. One group holds the bucket's tree
 * of inodes, and decides each request alone. See node/machine/fs/README.md. */
#ifndef SHOAL_WIRE_FS_H
#define SHOAL_WIRE_FS_H

#include "node/base/chunk_header.h"
#include "node/wire/name.h"
#include "node/wire/space.h"

#define FS_ROOT 1 /* the inode of the root directory */
#define FS_NAME_MAX 255
#define FS_SCOPE_MAX 255
#define FS_TOP_OF_SCOPE 0  /* as the inode of FS_GETATTR */
#define FS_TARGET_MAX 4095 /* of a symbolic link */
#define FS_LINKS_MAX 65000
#define FS_INODES_MAX 10000000
#define FS_SIZE_MAX (UINT64_C(1) << 52)
#define FS_XATTR_BYTES_MAX (128 * 1024) /* of one inode, with 128 for each attribute */
#define FS_XATTR_VALUE_MAX 65536
#define FS_LOCKS_MAX 1024 /* ranges on one inode */
#define FS_SNAPSHOTS_MAX 1024
#define FS_SNAPSHOT_NAME_MAX 63
#define FS_PAGE_MAX 256 /* entries in a response, and rows that a command deletes or copies */
#define FS_LEASE_MS 10000
#define FS_ORPHAN_MS 60000 /* an inode stays for at least this long after its last link, and after each FS_KEEP */

/* Read leases; see node/fs/LEASES.md. */
#define FS_TERM_MS 4000       /* a mount uses its leases for this long after it has sent a successful FS_POLL */
#define FS_TERM_MARGIN_MS 100 /* the leader waits this much longer, because its clock may be faster */
#define FS_POLL_MS 1000       /* a poll waits this long for a recall */
#define FS_RECALLS_MAX 512    /* in one response */
#define FS_CALLER_MAX 112     /* bytes of the name of its client that a node adds to a poll */
#define FS_ALL_INODES 0       /* in a recall */
#define FS_PATH_LEASE (UINT64_C(1) << 63) /* in a recall; see fs_path_lease */

#define FS_BLOCK ((uint32_t)CHUNK_PLAIN_MAX)
#define FS_PATCH_BYTES (32 * 1024)    /* a larger change of a block is stored as a chunk */
#define FS_ROW_PATCHES_MAX 32         /* in the row of one block */
#define FS_ROW_BYTES_MAX (129 * 1024) /* their encoded size */
#define FS_DATA_MAX (192 * 1024)      /* `data` of a change */
#define FS_KEEP_MAX (FS_DATA_MAX / 8) /* inodes in FS_KEEP, and so the open files of a mount */
#define FS_NONCE_SIZE 16

/* The types in a mode, as in inode(7). */
#define FS_TYPE 0170000u
#define FS_DIRECTORY 0040000u
#define FS_FILE 0100000u
#define FS_SYMLINK 0120000u
#define FS_SET_GROUP 02000u
#define FS_PERMISSIONS 07777u

/* The numbers are stored in logs, so add new operations at the end of their kind. The comments name the fields of the
 * request, and after the arrow those of the response. A response has `inode` wherever an inode was found or changed. */
enum fs_op {
    FS_LOOKUP,  /* inode, name. With a holder or a snapshot -> directory, also for a missing name */
    FS_GETATTR, /* inode. FS_WITH_DATA -> data: patches of a small file or link; more: has others; number: has SSE */
    /* inode, name: the cursor; FS_WITH_XATTR_NAMES -> data, number: struct fs_entry; more, name: the next cursor.
     * With FS_WITH_SUBTREES, and further directories in to_name, whole directories fill the rest of `data`, depth
     * first. Each begins with its own inode under an empty name. */
    FS_READDIR,
    FS_BLOCK_ROW, /* inode, offset: a block's index -> data: struct fs_block, which is blank for a hole */
    FS_SEEK,      /* inode, offset, FS_TO_HOLE -> number: the offset */
    FS_GETXATTR,  /* inode, name -> data */
    FS_LISTXATTR, /* inode -> data: terminated names */
    FS_TEST_LOCK, /* inode, lock -> lock: a conflicting one, or FS_UNLOCKED */
    FS_USAGE,     /* -> data, unless FS_NO_COUNTS: struct fs_usage; number: the start of the history */
    FS_SNAPSHOTS, /* -> data, number: struct fs_snapshot */
    FS_PATH_READ, /* data: struct fs_path_request (fs_path.h). Only nodes send it. */
    /* name: inodes -> data, number: struct fs_content of some of those that are plain files */
    FS_CONTENTS,
    FS_FIRST_APPENDER, /* inode -> number: the lease that has its append lock, or 0 */
    FS_QUERIES,

    /* length: the permissions that a umask has removed, which a default ACL may grant unless FS_NO_INHERITANCE */
    FS_CREATE = 32, /* inode, name, set: mode, uid and gid; offset: a device; data: a link's target -> directory */
    FS_LINK,        /* inode, name, to_inode: the file -> directory */
    FS_REMOVE,      /* inode, name, FS_OF_DIRECTORY -> directory */
    FS_RENAME,      /* inode, name, to_inode, to_name, FS_NO_REPLACE, FS_EXCHANGE -> directory, replaced */
    FS_SETATTR,     /* inode, set -> more: the file is still longer, so repeat */
    FS_WRITE,       /* inode, set without a size, data: struct fs_extent, by rising index. FS_FOLD -> data: indexes */
    FS_PUNCH,       /* inode, offset and length: whole blocks -> more: repeat */
    FS_CLONE,       /* inode and offset: the target; to_inode, to_offset and length: the source -> number: bytes */
    FS_SETXATTR,    /* inode, name, data, FS_NO_REPLACE, FS_MUST_EXIST */
    FS_REMOVEXATTR, /* inode, name */
    FS_SESSION,     /* -> number: a new lease of FS_LEASE_MS */
    FS_LOCK,        /* inode, lock */
    FS_KEEP,        /* data: inodes that are open -> number: how many have no link */
    FS_SNAPSHOT,    /* name -> number: its epoch */
    FS_SNAPSHOT_REMOVE, /* name */
    FS_REAP,            /* FS_LOW_SPACE -> more: repeat; number: a rollback needs steps. Only nodes send it. */
    FS_PATH_CHANGE,     /* as FS_PATH_READ */
    FS_REGISTER,        /* holder. Only nodes send it. */
    FS_RECLAIM,         /* offset: a lease; data: its locked inodes -> number: their lease now */
    FS_SET_ACL,         /* inode, name; data: fs_acl.h, or none to remove it; set: the caller's IDs */
    FS_INDEX,           /* after FS_UNINDEXED -> more: repeat. It needs only read access. */
    FS_ROLLBACK,        /* name: a snapshot -> more: continue with the next */
    FS_ROLLBACK_STEP,   /* -> more: repeat; number: the corrupt rows that the last rollback has skipped */
    FS_NARROW,          /* inode, lock: a wide one; data: the struct fs_lock that replace it */
    FS_READER_SESSION,  /* as FS_SESSION, for a lease with FS_READER_LEASE */
    FS_READER_RECLAIM,  /* as FS_RECLAIM, for such a lease */
    FS_PREEMPT,         /* as FS_LOCK, but it ends the leases of the readers whose locks conflict */
    /* inode -> number: a new lease, which joins the wait queue for the append lock; more: it is not the first */
    FS_APPEND_LOCK,
    FS_APPEND_UNLOCK, /* inode, lock: that lease, which ends */
    FS_CHANGES_END,

    /* A node serves these itself. */
    /* inode, offset: a block's index; to_offset and length, unless 0: a part of it -> data: its content, as patches;
     * more: only that part. */
    FS_READ = 96,
    FS_RENEW, /* lease */
    FS_STORE, /* inode, offset: a block's index, FS_WHOLE; data: patches -> data: struct fs_extent with a chunk */
    /* lease: the holder; offset: the last token; FS_WAITS, FS_RETURNS
     * -> data: the recalled inodes; number: a token that acknowledges them; more: no term has begun, so repeat */
    FS_POLL,
    FS_DISCARD /* data: struct fs_extent from FS_STORE. It frees the chunks that no block has. */
};

enum fs_flag {
    FS_WITH_DATA = 1,
    FS_TO_HOLE = 2,
    FS_OF_DIRECTORY = 4,
    FS_NO_REPLACE = 8,
    FS_EXCHANGE = 16,
    FS_MUST_EXIST = 32,
    FS_LOW_SPACE = 64,
    FS_WHOLE = 128, /* the patches replace all content of the block */
    FS_NO_COUNTS = 256,
    FS_WAITS = 512,
    FS_RETURNS = 1024, /* the holder has given up all its leases, and its registration ends */
    FS_WITH_XATTR_NAMES = 2048,
    FS_WITH_SUBTREES = 4096,
    FS_NO_INHERITANCE = 65536,
    /* A swarm without FEATURE_MOUNT_RULES ignores the following flags in a change. */
    /* FS_WRITE appends. It is refused unless `offset` is the file's size, and the append lock is free or belongs to the
     * lease in `lock`. */
    FS_AT_END = 131072,
    FS_MAY_MOVE = 262144,  /* if the size is another, the group moves patches that fit to the end */
    FS_ONE_MOUNT = 524288, /* the lock conflicts with every lock of another mount */
};

/* In the responses to these, `number` is 1 more than the bytes that still fit, or 0 if it is unknown. */
static inline bool fs_reports_space(uint8_t op) {
    return op == FS_LOOKUP || op == FS_CREATE || op == FS_SETATTR || op == FS_WRITE;
}

/* X(name, errno). A refusal changes nothing. The numbers are stored, so add new ones at the end. */
#define FS_REFUSALS(X)                                                                                 \
    X(INVALID, EINVAL)                                                                                 \
    X(NO_ENTRY, ENOENT)                                                                                \
    X(NO_INODE, ESTALE) /* also a snapshot that has been removed */                                    \
    X(EXISTS, EEXIST)                                                                                  \
    X(NOT_DIRECTORY, ENOTDIR)                                                                          \
    X(IS_DIRECTORY, EISDIR)                                                                            \
    X(NOT_EMPTY, ENOTEMPTY)                                                                            \
    X(TOO_MANY_LINKS, EMLINK)                                                                          \
    X(TOO_DEEP, ENAMETOOLONG)                                                                          \
    X(TOO_LARGE, EFBIG)                                                                                \
    X(NO_SPACE, ENOSPC)                                                                                \
    X(OVER_QUOTA, EDQUOT)                                                                              \
    X(NO_XATTR, ENODATA)                                                                               \
    X(NO_DATA, ENXIO)                                                                                  \
    X(LOCKED, EAGAIN)                                                                                  \
    X(TOO_MANY_LOCKS, ENOLCK)                                                                          \
    X(LEASE_ENDED, EIO)                                                                                \
    X(CORRUPT, EIO)       /* a row is corrupt on every replica; a part of the change may be applied */ \
    X(CHUNK_GONE, EIO)    /* a chunk was stored too long ago, and must be stored again */              \
    X(FOLD, EOPNOTSUPP)   /* some blocks need a new chunk from FS_STORE, without FS_WHOLE */           \
    X(PLAIN_TEXT, EACCES) /* only by path */                                                           \
    X(UNINDEXED, ESTALE)  /* only with a scope */                                                      \
    X(END_MOVED, EIO)     /* only with FS_AT_END */

enum fs_refusal {
    FS_OK,
#define FS_REFUSAL_ENUM(name, error) FS_##name,
    FS_REFUSALS(FS_REFUSAL_ENUM)
#undef FS_REFUSAL_ENUM
        FS_REFUSAL_KINDS
};

/* An inode's ACLs are flags in `xattr_bytes`. */
#define FS_ACCESS_ACL (1u << 30)
#define FS_DEFAULT_ACL (1u << 31)
#define FS_ACL_FLAGS (FS_ACCESS_ACL | FS_DEFAULT_ACL)

/* Times are in nanoseconds since 1970, by the clock of the client that made the change. */
struct fs_inode {
    uint64_t number; /* never reused in a bucket; 0: there is no inode */
    uint32_t mode, links, uid, gid;
    uint64_t device;
    uint64_t size;
    uint64_t stored; /* the size without holes */
    int64_t accessed_ns, modified_ns, changed_ns;
    uint64_t change;  /* counts all changes */
    uint64_t content; /* counts the changes of the content */
    uint64_t moves;   /* counts the names that it has lost */
    uint32_t xattr_bytes;
    uint64_t parent;      /* of a directory; of a removed file, the scope in which it is open */
    uint64_t orphaned_ms; /* without links: the group's time of the removal, or of the last FS_KEEP */
};
extern const struct schema fs_inode_schema;

#define FS_UNSET_ROOT 1 /* as the `device` of a root whose mode and owner nobody has set */

enum fs_set_part {
    FS_SET_MODE = 1,
    FS_SET_UID = 2,
    FS_SET_GID = 4,
    FS_SET_SIZE = 8,
    FS_SET_ACCESSED = 16,
    FS_SET_MODIFIED = 32,
    FS_SET_AT_LEAST = 64, /* with FS_SET_SIZE: a longer file stays as it is */
    FS_SET_PARTS = 127
};
struct fs_set {
    uint8_t parts;
    uint32_t mode, uid, gid;
    uint64_t size;
    int64_t accessed_ns, modified_ns;
};
/* Applies every part but the size. */
void fs_set_apply(const struct fs_set *set, struct fs_inode *inode);

/* A wide lock covers ranges that only its mount knows. A conflict with it may be false, so such a
 * request is retried until FS_NARROW has applied the mount's lock calls, in their order. */
enum fs_lock_mode { FS_UNLOCKED, FS_SHARED, FS_EXCLUSIVE, FS_WIDE_SHARED, FS_WIDE_EXCLUSIVE };
#define FS_NARROW_MAX 16 /* calls */

/* Locks of flock(2) and of fcntl(2) do not affect each other. */
struct fs_lock {
    uint8_t mode; /* enum fs_lock_mode */
    bool is_flock;
    uint64_t lease, owner; /* together they identify the holder */
    uint64_t first, last;  /* inclusive */
    uint32_t pid;
};
extern const struct schema fs_lock_schema;

static inline bool fs_lock_is_wide(const struct fs_lock *lock) {
    return lock->mode >= FS_WIDE_SHARED;
}

/* The locks under a lease with this bit need only read access. To other leases, all of them are shared. */
#define FS_READER_LEASE (UINT64_C(1) << 63)
static inline bool fs_is_reader_lease(uint64_t lease) {
    return lease & FS_READER_LEASE;
}

struct fs_request {
    uint8_t op; /* enum fs_op */
    uint32_t flags;
    uint64_t snapshot; /* a query reads this epoch; 0: the present */
    uint64_t lease;    /* unless 0, a change is refused once this lease has ended */
    int64_t now_ns;
    uint64_t inode, to_inode;
    struct space_bytes name, to_name;
    uint64_t offset, to_offset, length;
    struct fs_set set;
    struct fs_lock lock;
    struct space_bytes data; /* a client sends it as the body of its request */
    /* Unless 0, the mount that gets read leases by this query, or keeps them through this change. The schema lacks it,
     * because a part cannot gain a field: each message adds it at its own end. */
    uint64_t holder;
    /* Unless empty, the path of the directory that confines the request, with a slash after each name. It is sent like
     * `holder`. */
    char scope[FS_SCOPE_MAX + 1];
};
extern const struct schema fs_request_schema;

static inline bool fs_is_query(const struct fs_request *q) {
    return q->op < FS_QUERIES;
}
static inline bool fs_has_scope(const struct fs_request *q) {
    return q->scope[0] != '\0';
}
static inline bool fs_is_rollback(const struct fs_request *q) {
    return q->op == FS_ROLLBACK || q->op == FS_ROLLBACK_STEP;
}
/* This request needs rights only on a part of the bucket. */
static inline bool fs_reads_only_history(const struct fs_request *q) {
    return q->op == FS_USAGE && (q->flags & FS_NO_COUNTS);
}
static inline bool fs_is_change(const struct fs_request *q) {
    return q->op >= FS_CREATE && q->op < FS_CHANGES_END;
}

struct fs_response {
    uint8_t refusal; /* enum fs_refusal */
    bool more;
    uint64_t number;
    struct fs_inode inode, directory, replaced;
    struct fs_lock lock;
    struct space_bytes name, data;
};
extern const struct schema fs_response_schema;

#define FS_SUBTREES_MAX (FS_NAME_MAX / 8) /* directories in `to_name` */
#define FS_ENTRY_XATTR_NAMES_MAX 256      /* bytes */
struct fs_entry {
    struct space_bytes name;
    struct fs_inode inode;
    struct space_bytes xattr_names; /* as from FS_LISTXATTR; empty also if they are too long */
};
extern const struct schema fs_entry_schema;

#define FS_CONTENTS_MAX ((FS_NAME_MAX + 1) / 8) /* inodes in one request */
struct fs_content {
    uint64_t inode, change;
    struct space_bytes patches; /* empty unless they are the whole content */
};
extern const struct schema fs_content_schema;

/* A chunk and its reference. The reference's id is derived from the bucket and the nonce, so that a client cannot name
 * a reference of another bucket. */
struct fs_chunk {
    uint32_t size; /* of its content; 0: there is no chunk */
    struct digest digest;
    uint8_t nonce[FS_NONCE_SIZE];
};

/* The content of a block is the first `valid` bytes of its chunk, overlaid with its patches (fs_patches.h). */
struct fs_block {
    uint64_t revision; /* `content` of the inode after the block's last change; 0: a hole */
    struct fs_chunk chunk;
    uint32_t valid;
    struct space_bytes patches;
};
extern const struct schema fs_block_schema;

#define FS_ANY_REVISION UINT64_MAX /* the chunk may replace any block that is no longer than it */

/* A change of one block: either patches, or a chunk that replaces the block. */
struct fs_extent {
    uint64_t index;
    struct space_bytes patches;
    struct fs_chunk chunk;
    uint64_t revision; /* of the block from which the chunk was made */
    uint64_t since_ms; /* the wall time at which its reference was committed */
};
extern const struct schema fs_extent_schema;

struct fs_usage {
    uint64_t inodes, bytes;         /* of the files with links, without the root */
    uint64_t inodes_max, bytes_max; /* the quotas; 0: none */
    uint64_t orphanings;            /* how often an inode has lost its last link */
};
extern const struct schema fs_usage_schema;

struct fs_snapshot {
    uint64_t epoch;
    char name[FS_SNAPSHOT_NAME_MAX + 1];
    uint64_t created_ms;
    uint64_t inodes, bytes;
};
extern const struct schema fs_snapshot_schema;

/* Reads the concatenated rows in `data`. */
static inline struct rows_reader fs_rows(const struct schema *row, struct space_bytes data, uint64_t count) {
    return (struct rows_reader){row, data.bytes, data.size, 0, count};
}

/* Whether it is a name in a directory: 1 to FS_NAME_MAX bytes without NUL or a slash, other than "." and "..". */
bool fs_name_valid(struct space_bytes name);
/* The number that stands for all directories with this name. A mount with a scope has a lease on it for each name of
 * its path, and loses all its leases at that recall. A lease on those inodes would be recalled at each new sibling. */
uint64_t fs_path_lease(struct space_bytes name);
/* The name under which the bucket's blocks refer to their chunks. Its partition holds the tree. ERR_INVALID. */
int fs_name_of(const char *bucket, size_t size, struct name *out);
bool fs_is_name_of_blocks(const struct name *n);
void fs_reference_id(const struct name *n, const struct fs_chunk *chunk, uint8_t out[16]);
/* The id of the space that holds the bucket's leases. It has no name, and lies at the position of the tree. */
void fs_lease_space(const struct name *n, struct digest *out);
/* The same for the registrations of the mounts that hold read leases in the arc with this first position. */
void fs_holder_space(uint64_t position, struct digest *out);

#endif
