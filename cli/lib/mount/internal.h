/* The state of a mount, and the functions that the files of this folder share. */
#ifndef SHOAL_MOUNT_INTERNAL_H
#define SHOAL_MOUNT_INTERNAL_H

#include <errno.h>

#include "cli/lib/core/spaces/spaces.h"
#include "cli/lib/mount/mount.h"
#include "node/wire/fs_patches.h"

#define MOUNT_VALID_MS 1000 /* the caller may cache a snapshot or a flat bucket for so long */
#define MOUNT_SLOTS 131072  /* find(1) lists 100,000 names before it looks them up */
#define MOUNT_ACLS 4096
#define MOUNT_FILE_BUCKETS 1024
#define MOUNT_BATCHES_AHEAD 32
#define MOUNT_MEDIUM_FILES 16
#define MOUNT_LAST_LOOKUPS 64
#define MOUNT_MESSAGE_SIZE 256
#define MOUNT_DETACHED 64
#define MOUNT_PAGE_CHECKS 16
#define MOUNT_APPEND_MAX (16 * FS_BLOCK)
#define MOUNT_CACHED_BYTES_MAX ((size_t)48 << 20) /* blocks that are being loaded may exceed it */

/* What the mount remembers of an inode, which is also the most that the caller may have cached. */
struct mount_slot {
    struct fs_inode inode;
    uint64_t paged;             /* `content` of the pages that the caller may have */
    uint64_t page_losses;       /* the mount's count when the file was last closed */
    uint64_t opened;            /* `change` when an open found that the file is not encrypted */
    struct xattr_names *xattrs; /* may be NULL */
    uint64_t acl_reported;      /* 1 + `change` when a lookup last set is_acl_changed, or 0 */
    struct cached_names *names; /* of a directory; may be NULL */
    uint64_t directory;         /* in which it was last seen */
    uint64_t ahead;             /* the batch that has read it ahead, or 0 */
    uint64_t refused_ms;        /* since when the locks of readers refuse a lock, or 0 */
    uint64_t refused_byte;      /* of the first such lock */
    bool is_shared_memory;      /* by the name under which it was last seen */
    bool has_lock_suffix;       /* likewise */
    bool was_open;              /* this inode, or another that has had the slot */
    bool had_acl;               /* the caller has read one, also of another inode that has had the slot */

    /* The inode has a lease if the request for it was sent after the last drop. */
    uint64_t leased_tick, dropped_tick;
    uint64_t counted_until_ms;
    uint32_t recalls; /* in the period that ends then */

    /* In a snapshot or a flat bucket. */
    uint64_t valid_until_ms; /* without an end in a snapshot */
    uint64_t named_until_ms; /* the caller may have a name of it until then */
};

/* The caller's permission to cache the attributes of an inode. */
struct grant {
    uint64_t inode;
    uint64_t until_ms;         /* it has expired then */
    uint64_t dropped_until_ms; /* a drop may make the caller ignore a result until then */
    bool may_have_missed;      /* that drop may have come before the caller had the inode */
};

/* The file that a thread has found with its last call. */
struct last_lookup {
    uint32_t thread;
    uint64_t inode; /* 0: none */
    uint64_t name_hash;
};

struct cached_name {
    uint64_t inode; /* 0: the name is absent */
    uint16_t type, size;
    uint8_t name[];
};

/* The calls in a directory that may need a request: lookups, listings of its subdirectories, and opens. */
enum miss_kind { MISS_LOOKUP, MISS_LISTING, MISS_OPEN, MISS_KINDS };

struct cached_names {
    TAILQ_ENTRY(cached_names) link; /* of the mount, oldest first */
    struct mount_slot *slot;
    uint64_t tick;      /* of its creation */
    struct buf entries; /* pointers to struct cached_name, sorted */
    size_t bytes;
    size_t found_at;            /* the result of the last search by inode */
    int32_t misses[MISS_KINDS]; /* see read_ahead.c */
    bool is_complete;           /* any other name is absent */
    bool is_large;              /* it has several pages */
};

/* Small files that are read ahead with one FS_CONTENTS. */
struct ahead_batch {
    struct client_op *request; /* it owns the contents */
    struct space_bytes contents;
    uint32_t opens;
    bool is_loading;
};

/* A larger one, which is read ahead with its own FS_READ. */
struct medium_file {
    uint64_t inode; /* 0: none */
    struct client_op *request;
    bool is_loading;
};

/* A file that was closed after its writes had failed, without an fsync that reported it. */
struct incomplete_file {
    uint64_t number;
    uint64_t content; /* the record ends when this counter moves */
    int error;
};

/* The buffered writes to one block. */
struct dirty_block {
    TAILQ_ENTRY(dirty_block) link;
    uint64_t index;
    struct buf patches;
    bool must_fold; /* the group has refused them as patches, or as the whole block */
    struct client_op *store;
    struct fs_extent stored; /* has a chunk once `store` has succeeded */
};

/* Writes that are committed together. */
struct write_batch {
    TAILQ_HEAD(dirty_blocks, dirty_block) blocks; /* by rising index */
    uint32_t count;
    size_t bytes;
    struct fs_set set;
    int64_t now_ns;
    uint64_t lease;
    uint64_t due_ms; /* it is committed then, even if no call waits for it */
    bool is_slow;    /* its chunks have expired while they waited for the others */
    struct {
        int status;
        enum fs_refusal refusal;
    } failure; /* of a store, while others are still under way */

    /* The bytes of a batch of appends are contiguous from `append_from` on, and go wherever the file ends. The first
     * block may also have overwrites before that offset, which keep their place. */
    bool appends;
    uint64_t append_from;
    bool has_expired;      /* its chunks have expired once */
    bool is_placed;        /* it begins at the end that the last response has shown */
    bool is_split;         /* a part of it is committed, so the rest cannot move */
    uint32_t moves, waits; /* the refusals because the end has moved, and because of another's append lock */
    uint64_t resume_ms;
};

/* A block or a part of it as the group has it, or the request for it. */
struct cached_block {
    TAILQ_ENTRY(cached_block) link; /* of the mount, least recently used first */
    LIST_ENTRY(cached_block) file_link;
    struct mount_file *file;
    uint64_t index;
    uint32_t from, to;      /* within the block */
    struct client_op *load; /* it owns the bytes, unless `copy` does */
    struct buf copy;
    struct space_bytes patches;
    int error;
    size_t cost;
    uint64_t requested_ms;
    bool is_loaded, is_ahead, is_random;
};

struct load_times {
    uint64_t count, sum_ms;
};

struct lock_owner {
    LIST_ENTRY(lock_owner) link;
    uint64_t owner;
    uint64_t first, last; /* all its locks lie in this range */
    bool is_flock;
    const struct shoal_fs_handle *handle;
};

/* The lock on a whole file under which one owner changes its locks without requests; see wide_locks.c. */
struct wide_lock {
    struct client_op op;
    struct mount_file *file;
    uint64_t owner, lease;
    uint8_t mode;      /* as the group has it */
    uint8_t sent_mode; /* of `request`; FS_UNLOCKED for FS_NARROW */
    struct client_op *request;
    struct fs_lock calls[FS_NARROW_MAX];
    uint32_t count;
    uint64_t until_ms; /* it is narrowed then */
    uint64_t paused_until_ms;
};

/* A file that is open. Its operation commits the writes, and is the parent of its requests. */
struct mount_file {
    struct client_op op;
    struct mount *mount;
    LIST_ENTRY(mount_file) link, bucket_link;
    uint32_t refs;
    LIST_HEAD(, shoal_fs_handle) handles;
    struct fs_inode inode; /* as committed */
    uint64_t paged;        /* as in its slot */
    uint64_t shown_size;   /* as the caller knows it */

    struct {
        bool are_read; /* a handle could read them */
        bool exist;    /* the caller may have some */
        bool is_checking;
        uint64_t content;               /* none is older */
        uint64_t checked_ms, leased_ms; /* the last check, and the last that has named a holder */
    } pages;                            /* see open_pages.c */

    struct write_batch batches[2];
    struct write_batch *dirty, *flushing;
    uint64_t started, ended, wanted; /* count the batches */
    uint32_t stores;
    struct client_op *commit;
    uint64_t commit_holder;
    uint32_t committing; /* the first blocks of `flushing` that it contains */

    struct append_lock *append_lock; /* of `flushing`; may be NULL */
    bool has_rival;                  /* another client has changed the content while the file was open */
    uint64_t fragment_until_ms;      /* `dirty` ends with a fragment, and waits for its rest until then */
    uint32_t fragment_thread;
    uint32_t plain_xattr_bytes; /* with this `xattr_bytes`, the file had no capability */

    LIST_HEAD(, cached_block) cached;
    uint64_t read_end; /* the index after the last block that was read */
    uint32_t read_ahead;
    uint64_t run_from, run_to; /* the bytes of the latest reads that have followed each other */
    struct load_times random_parts, random_blocks;

    LIST_HEAD(, lock_owner) owners;
    uint64_t lease;               /* of their locks; 0 without any */
    uint64_t locked_content;      /* a reader's lease is known to have outlasted this `content` */
    uint32_t series, last_series; /* the locks taken since it had none, and in the period before */
    struct wide_lock *wide;       /* NULL until its first use */
    bool is_shared_memory;
    uint64_t owed; /* the batch that must end before the shared memory beside it is unlocked */
};

struct shoal_fs_handle {
    LIST_ENTRY(shoal_fs_handle) link; /* of its file, or of the mount's directories */
    struct mount_file *file;          /* NULL for a directory */
    uint32_t calls;
    bool reads, writes;
    bool was_closed; /* by any of its descriptors */
    bool has_lost_locks;
    int error, status; /* of a write, until an fsync reports it */

    /* One page of a directory. */
    struct fs_inode directory;
    struct buf page, cursor;
    uint64_t page_offset, page_count;
    uint64_t names_tick; /* of the cached names that have all its pages so far, or 0 */
    bool has_page, has_more;
    struct buf passed, passed_names; /* the entries before the page */
};

/* A FS_GETATTR for an open file without a lease. */
struct page_check {
    struct client_op *request; /* NULL: it is unused */
    uint64_t inode, holder, tick;
};

struct mount_stats {
    size_t dirty_bytes, cached_bytes, name_bytes, xattr_bytes;
    uint32_t files, stores, blocks_ahead;
};

struct mount {
    struct client_op op;
    char bucket[NAME_BUCKET_MAX + 1];
    char scope[FS_SCOPE_MAX + 1];
    uint64_t top, top_tick; /* the inode of that path, and the request that has leased the path, or 0 */
    struct shoal_fs_options options;
    struct cached_acl *acls[MOUNT_ACLS];
    LIST_HEAD(, mount_call) calls;
    LIST_HEAD(, mount_file) files;
    LIST_HEAD(, mount_file) buckets[MOUNT_FILE_BUCKETS];
    LIST_HEAD(, shoal_fs_handle) directories;
    TAILQ_HEAD(, cached_block) cached;
    TAILQ_HEAD(, cached_names) names;
    struct ahead_batch ahead[MOUNT_BATCHES_AHEAD];
    uint64_t batches_ahead;
    struct {
        struct medium_file files[MOUNT_MEDIUM_FILES];
        uint32_t next;
    } medium;
    struct page_check page_checks[MOUNT_PAGE_CHECKS];
    struct client_op *detached[MOUNT_DETACHED]; /* requests whose responses do not matter */
    uint64_t page_losses;                       /* how often the caller was found to have dropped its pages */
    struct mount_stats now;
    struct flat_inodes *flat;         /* NULL unless the bucket is flat */
    struct mount_slot *slots;         /* MOUNT_SLOTS, by inode number */
    bool shows_own_root;              /* the root was last described with the options' mode and owner */
    bool has_dropped_writes;          /* ever */
    uint64_t space_due_ms;            /* a full swarm has freed the files that this mount removed by this time */
    uint64_t unnamed_until_ms;        /* the caller may cache no name of a file until then */
    char message[MOUNT_MESSAGE_SIZE]; /* of the last request that has failed */

    struct incomplete_file *incomplete; /* MOUNT_SLOTS, by inode number */
    bool expects_refusal;               /* the last commit has failed for lack of space or of rights */
    struct {
        uint64_t bytes;                /* that still fit, in the quota and on the nodes */
        uint64_t learned_ms, until_ms; /* it is unknown from the second on */
    } space;

    struct {
        uint64_t id;       /* 0: none */
        uint64_t group_id; /* takes its place in requests, and differs after FS_RECLAIM */
        struct client_op *request;
        uint64_t due_ms, used_ms;
        bool is_wanted;
        bool is_lapsed;    /* the group has ended it, and `request` is its FS_RECLAIM */
        uint32_t failures; /* of grants */
        int status;        /* of the last of them */
    } lease;               /* of the locks */
    struct {
        uint64_t holder; /* 0: none */
        uint64_t token;
        uint64_t abandoned;                 /* the holder before, until its leases can be returned */
        struct client_op *poll, *last_poll; /* the second returns the leases of the holder before */
        uint64_t polled_ms, due_ms, called_ms;
        uint64_t until_ms;     /* the end of the term */
        uint64_t tick;         /* orders requests and drops */
        uint64_t dropped_tick; /* of the last drop of all leases */
    } leases;                  /* the read leases */
    struct {
        struct grant *table; /* MOUNT_SLOTS, by inode number; NULL unless the caller caches */
        uint64_t until_ms;   /* all have expired then */
        uint32_t changes;    /* the calls that block grants */
    } grants;
    struct {
        struct last_lookup ring[MOUNT_LAST_LOOKUPS];
        uint32_t next;
    } lookups;
    struct {
        struct client_op *request;
        bool is_change, has_orphans;
        uint64_t due_ms, sent_ms, listed_ms, orphanings;
    } keep;
};

struct mount_call {
    struct client_op op;
    struct mount *mount;
    LIST_ENTRY(mount_call) link;
    struct shoal_fs_call in; /* its pointers lead to the copies below */
    char names[2][FS_NAME_MAX + 1];
    struct buf data;
    struct mount_file *file; /* it has a reference */
    uint32_t stage;
    bool waits; /* for mount_wake */
    bool is_interrupted;
    bool blocks_grants;
    bool is_sequential;  /* a read */
    bool blocks_appends; /* a read that has waited for their commit */
    bool has_sent_wide;  /* it has caused a request for the wide lock */
    bool has_flushed_siblings;
    bool preempts;     /* a lock that readers have refused for too long */
    bool commits;      /* a write that waits for its commit */
    int dropped_error; /* of writes to its file that were dropped while it ran */
    uint64_t batch;    /* that it waits for; 0: none yet */
    uint64_t done;     /* bytes, or a count of its own */
    uint64_t resume_ms;
    uint64_t preceding_inode; /* that its thread has just found under another name */

    struct client_op *request;
    bool is_requesting;
    bool shuns_lease;
    bool has_late_root; /* a drop of all leases has overtaken a response with the root */
    bool is_unsent;     /* its request waits for the end of FS_RECLAIM */
    uint64_t sent_ms, sent_tick;
    struct fs_request sent;             /* without its names and data */
    const struct fs_response *response; /* of the last request that has ended */

    struct shoal_fs_result result;
    struct buf out;
};
typedef void mount_step(struct mount_call *call);

static inline uint64_t mount_now_ms(const struct mount *mount) {
    return client_now_ms(mount->op.client);
}

static inline bool mount_is_read_only(const struct mount *mount) {
    return mount->options.snapshot != 0 || mount->options.is_flat;
}

/* Returns NULL unless the file is open. */
static inline struct mount_file *file_find(const struct mount *mount, uint64_t number) {
    struct mount_file *file = LIST_FIRST(&mount->buckets[number % MOUNT_FILE_BUCKETS]);
    while (file && file->inode.number != number) {
        file = LIST_NEXT(file, bucket_link);
    }
    return file;
}

/* ---- request.c ---- */

/* Returns NULL if memory runs out. */
struct client_op *mount_request(struct mount *mount, struct client_op *parent, const struct fs_request *request);
/* The same, with the numbers of the open or the locked files as its data. Also NULL if there are none. */
struct client_op *mount_request_on_files(struct mount *mount, struct fs_request request, bool only_locked);
/* Sends a request that only ends something early, and ignores its outcome. It is omitted if too many are under way. */
void mount_request_detached(struct mount *mount, const struct fs_request *request);
/* For a request that has ended, or is NULL: takes its response, or else returns its status and keeps its message. */
int mount_response(struct mount *mount, struct client_op *request, const struct fs_response **ret_response);
/* The same, without the message. */
int mount_take_response(struct mount *mount, struct client_op *request, const struct fs_response **ret_response);
/* Whether a change with this result may have effects that no response describes. */
bool mount_is_unsure(int status, const struct fs_response *response);
int mount_errno(int status, enum fs_refusal refusal);
void mount_wake(struct mount *mount); /* runs the calls that wait */
/* The handles of all files that had locks under this lease return EIO from now on. The mount also gives a lease up if a
 * change under it has an unknown outcome, because only the lease's end keeps that from being applied later. */
void mount_lease_ended(struct mount *mount, uint64_t lease);

void call_finish(struct mount_call *call, int error);
void call_fail(struct mount_call *call, int status);
/* Sends the request, unless it has been sent. Returns true once, when call->response has arrived. */
bool call_send(struct mount_call *call, const struct fs_request *request);
/* The same, but a refusal ends the call. */
bool call_get(struct mount_call *call, const struct fs_request *request);
/* The same for a request that only fills the cache. After a failure or a refusal, call->response is NULL. */
bool call_try(struct mount_call *call, const struct fs_request *request);
/* A request with the call's time, inodes and names. */
struct fs_request call_request(const struct mount_call *call, enum fs_op op);

/* ---- read_leases.c ---- */

void leases_want(struct mount *mount);     /* at each call */
uint64_t leases_step(struct mount *mount); /* returns the time of its next work */
bool leases_are_valid(const struct mount *mount);
bool lease_is_wanted(const struct mount *mount, uint64_t number);
void lease_drop(struct mount *mount, uint64_t number); /* also FS_ALL_INODES */
/* Gives up the holder of a change whose response will not update the cache. The leader recalls the leases of the next
 * holder if that change is applied late. */
void leases_abandon(struct mount *mount, uint64_t holder);
mount_step uncache_step;

/* ---- moved_names.c ---- */

void moved_names_begin(struct mount_call *call); /* at each call */
/* Returns false if the lookup that has found this inode must fail with ESTALE. */
bool moved_names_check(struct mount_call *call, const struct fs_inode *inode);

/* ---- racing_creates.c ---- */

mount_step create_step;
bool create_has_lost_race(struct mount_call *call); /* after FS_CREATE; if so, the call runs again */

/* ---- grants.c ---- */

void grant_attributes(struct mount_call *call);           /* may set `valid_ms` for the described inode */
void grants_recall(struct mount *mount, uint64_t number); /* also FS_ALL_INODES */
/* Repeats a recent drop, which misses an inode whose first lookup the caller has not yet applied. */
void grants_open(struct mount *mount, uint64_t number);
/* Before a change of this mount, which the leader does not recall. Nothing is granted until the call ends. */
void call_recall_grants(struct mount_call *call);

/* ---- name_cache.c ---- */

/* Returns NULL unless this is the newest known content of the directory. The result is valid until the next call. */
struct cached_names *names_get(struct mount *mount, const struct fs_inode *directory);
/* Records a name as of that content. A NULL or blank inode makes it absent. */
void names_set(struct mount *mount, const struct fs_inode *directory, struct space_bytes name,
               const struct fs_inode *inode);
/* Returns whether the name is known. An absent one has the inode 0. */
bool names_find(const struct cached_names *names, struct space_bytes name, uint64_t *ret_inode);
uint64_t names_encode(const struct cached_names *names, struct buf *out); /* as FS_READDIR; returns their number */
size_t names_count(const struct cached_names *names);
const struct cached_name *names_at(const struct cached_names *names, size_t index);
void names_drop(struct mount *mount, struct mount_slot *slot);
void names_drop_all(struct mount *mount);

/* ---- cache.c: inodes and blocks ---- */

struct mount_slot *slot_find(const struct mount *mount, uint64_t number);    /* NULL if it is unknown */
struct mount_slot *slot_current(const struct mount *mount, uint64_t number); /* also NULL if it may be stale */
/* Returns the names of a directory if they are current for this name, or for all names if it is NULL. */
struct cached_names *names_current(const struct mount *mount, uint64_t directory, const char *name);
/* Returns the call's inode if its attributes are current, and the call has sent no request. Otherwise NULL. */
const struct fs_inode *call_cached_inode(const struct mount_call *call);
/* Records an inode from a response, and returns the newest one known. `own` is 1 if the request has changed its
 * content. */
struct fs_inode mount_learn(struct mount *mount, const struct fs_inode *inode, unsigned own);
/* The same for an inode that the call's request has read or created, which may have granted a lease. */
struct fs_inode call_learn(struct mount_call *call, const struct fs_inode *inode);
/* The same, without a call. The request has named this holder, or 0, and was sent at this tick. */
struct fs_inode mount_learn_leased(struct mount *mount, const struct fs_inode *inode, uint64_t holder, uint64_t tick);
void root_forget(struct mount *mount); /* because its counters restart if the bucket is created again */
/* Finds the block or part that has all these bytes of the file. */
struct cached_block *block_find(const struct mount_file *file, uint64_t offset, uint32_t size);
struct cached_block *block_new(struct mount_file *file, uint64_t index, size_t cost); /* NULL if memory runs out */
void block_used(struct cached_block *block);
void block_free(struct cached_block *block);
/* After a commit to this block. Without `patches`, it drops the block. */
void blocks_update(struct mount_file *file, uint64_t index, const struct buf *patches);
void blocks_drop(struct mount_file *file);

/* ---- flush.c: buffered writes ---- */

/* Buffers bytes of one block. Returns 0, ENOMEM, or EAGAIN until mount_wake. */
int file_buffer(struct mount_file *file, uint64_t offset, const uint8_t *bytes, uint32_t size, int64_t now_ns);
/* Returns true when the writes that were buffered at its first call have been committed, or have failed. */
bool call_sync(struct mount_call *call, struct mount_file *file);
uint64_t want_flush(struct mount_file *file); /* returns the number of the batch that has the last write */
/* Returns whether another write can be buffered. If not, it requests the flushes that will free the space. `block` is
 * the one that the write changes, or NULL for a new one. */
bool has_space_or_flush(struct mount_file *file, const struct dirty_block *block);
/* Adds bytes to a batch whatever its size. Returns 0, or ENOMEM after it has added a prefix. */
int batch_add(struct mount_file *file, struct write_batch *batch, uint64_t offset, const uint8_t *bytes, size_t size);
void file_written(struct mount_file *file, uint64_t end, int64_t now_ns); /* after a write has joined `dirty` */
void dirty_block_free(struct mount_file *file, struct write_batch *batch, struct dirty_block *block);
void batch_discard(struct mount_file *file, const struct write_batch *batch); /* frees its chunks on the nodes */
uint64_t batch_start(const struct write_batch *batch); /* These two need a batch that is not empty. */
uint64_t batch_end(const struct write_batch *batch);
void flush_step(struct mount_file *file);
void batch_clear(struct mount_file *file, struct write_batch *batch);
/* The inode with the buffered writes, except for `stored`, which costs more to compute. */
struct fs_inode file_inode(const struct mount_file *file);
uint64_t file_stored(const struct mount_file *file);

/* ---- appends.c ---- */

/* Buffers the call's data. Returns 0, a value of errno, or EAGAIN until mount_wake. */
int call_append(struct mount_call *call);
bool appends_take_overwrite(const struct mount_file *file, uint64_t offset, uint32_t size); /* into `dirty` */
bool call_await_appends(struct mount_call *call); /* for a read; returns false until mount_wake */
bool file_awaits_fragment(const struct mount_file *file);
/* Ends the wait for the rest of a fragment, if the call shows that none follows. */
void call_end_fragment(const struct mount_call *call, struct mount_file *file);
/* These three are for a `flushing` batch of appends. The first returns false while it waits. */
bool appends_may_proceed(struct mount_file *file);
int appends_place(struct mount_file *file);                                        /* returns a value of errno */
bool appends_refused(struct mount_file *file, const struct fs_response *response); /* returns whether to try again */

/* ---- append_lock.c ---- */

void append_lock_want(struct mount_file *file);
bool append_lock_is_awaited(const struct mount_file *file);
uint64_t append_lock_lease(const struct mount_file *file); /* 0 without one */
void append_lock_release(struct mount_file *file);

/* ---- free_space.c ---- */

void space_learn(struct mount *mount, uint8_t op, const struct fs_response *response); /* from any response */
void space_learn_periodic(struct mount *mount, const struct fs_response *response, uint64_t sent_ms);
bool call_check_fragment(struct mount_call *call); /* returns false while it waits, or has failed */
bool space_is_sure(const struct mount_file *file); /* for its buffered writes */

/* ---- open_pages.c ---- */

void open_pages_add(struct mount_file *file);  /* at each call that may give the caller pages */
void open_pages_drop(struct mount_file *file); /* accepts NULL */
uint64_t open_pages_step(struct mount *mount); /* returns the time of its next work */

/* ---- read_ahead.c ---- */

#define AHEAD_MISSES 3
bool count_miss(struct cached_names *names, enum miss_kind kind); /* returns whether to read ahead; accepts NULL */
/* The request for a page of a directory. Unless the call has sent it, this counts as a miss, and uses call->data. */
struct fs_request listing_request(struct mount_call *call, uint64_t directory, struct space_bytes cursor);
void lookup_hit(struct cached_names *names);
bool call_list_ahead(struct mount_call *call); /* for a lookup; returns false while it waits */

/* Visits the cached inodes in the order of a depth-first walk. A change of the cache makes it invalid. */
struct cache_walk {
    struct cached_names *names; /* NULL at the end */
    size_t at;
    uint32_t steps;
};
struct cache_walk cache_walk_from(const struct mount *mount, const struct mount_slot *slot); /* which it visits first */
struct mount_slot *cache_walk_next(const struct mount *mount, struct cache_walk *walk);      /* NULL at the end */

/* ---- xattrs.c ---- */

void xattr_names_keep(struct mount *mount, const struct fs_inode *inode, struct space_bytes names);
void xattr_names_drop(struct mount *mount, struct mount_slot *slot);
bool call_drop_capability(struct mount_call *call); /* of its file; returns false while it waits, or has failed */
mount_step read_xattr_step, change_xattr_step;

/* ---- small_files.c ---- */

bool call_read_ahead(struct mount_call *call); /* before an open; returns false while it waits */
void small_files_step(struct mount *mount);
void small_file_missed(const struct mount_file *file); /* when a read must load a block */
/* Finds a file that was read ahead, and so is not encrypted. Only a small one has patches. */
bool small_file_find(const struct mount *mount, const struct fs_inode *inode, struct space_bytes *ret_patches);

/* ---- medium_files.c ---- */

bool is_medium_file(const struct mount *mount, const struct fs_inode *inode);
void medium_file_load(struct mount *mount, uint64_t number); /* it replaces the oldest one */
void medium_files_step(struct mount *mount);
bool medium_file_take(struct mount_file *file); /* caches its content, if that was read ahead; false until mount_wake */

/* ---- read.c ---- */

mount_step read_step;
void loads_step(struct mount_file *file);

/* ---- random_reads.c ---- */

bool random_read_takes_block(const struct mount_file *file, uint64_t index); /* at a miss */
void random_read_loaded(const struct cached_block *block);

/* ---- files.c: open files, and attributes ---- */

struct mount_file *file_get(struct mount *mount, const struct fs_inode *inode); /* adds a reference; NULL: no memory */
void file_put(struct mount_file *file);
bool call_holds(struct mount_call *call,
                uint64_t number); /* sets call->file if the inode is open, and returns whether */
/* Describes an inode from mount_learn. With `is_named`, the caller gets it under a name. */
void mount_describe(struct mount *mount, const struct fs_inode *inode, bool is_named, struct shoal_fs_stat *out);
void call_describe(struct mount_call *call, const struct fs_inode *inode); /* also sets is_changed */
void call_report_growth(struct mount_call *call); /* sets is_changed for the described inode, unless it has shrunk */
/* Caches the whole current content, which saves the first read a request. */
void file_keep_content(struct mount_file *file, struct space_bytes patches);
void handle_free(struct shoal_fs_handle *handle);
int file_error(const struct mount_file *file);                        /* of dropped writes, while any handle has it */
int call_open(struct mount_call *call, const struct fs_inode *inode); /* returns a value of errno */
/* Changes attributes after the buffered writes, and describes the inode. Returns false while it waits, or has failed.
 */
bool call_set(struct mount_call *call, const struct fs_set *set);
bool call_keep_root(struct mount_call *call); /* stores the mode and the owner that its inode only shows; as call_set */
mount_step getattr_step, setattr_step, open_step, fsync_step, sync_step;

/* ---- the other calls ---- */

mount_step write_step, punch_step, copy_step, seek_step;                               /* write.c */
mount_step lookup_step, readlink_step, make_step, link_step, remove_step, rename_step; /* names.c */
mount_step opendir_step, readdir_step;                                                 /* directories.c */
mount_step lock_step, test_lock_step, close_step, release_step;                        /* locks.c */
mount_step usage_step, history_step, fs_snapshot_step, fs_snapshots_step;              /* plain.c */

mount_step attach_step, rollback_step; /* long_changes.c */

/* acls.c */
mount_step read_acl_or_xattr_step, change_acl_or_xattr_step;
void acls_release(struct mount *mount);
bool slot_involves_acls(const struct mount_slot *slot); /* the inode has one, or the caller may have cached one */
void call_report_acl_change(struct mount_call *call);   /* sets is_acl_changed for the described inode */

/* directories.c: caches the page of FS_READDIR that the call has received. Takes and returns a handle's `names_tick`.
 */
uint64_t call_learn_page(struct mount_call *call, uint64_t names_tick);

/* locks.c: grants and renews the lease, and returns the time of its next work. */
uint64_t lease_step(struct mount *mount);
/* After FS_LEASE_ENDED: returns true if the request should be repeated once the lease is no longer lapsed. */
bool lease_reclaim(struct mount *mount, uint64_t lease);
/* Forgets an owner that has no lock left, so that the end of the lease does not fail the file's later writes. */
void owner_unlocked(struct mount_file *file, const struct fs_lock *range);
/* Returns true when the file's content is known to be that which its locks protect. A writer may have ended them. */
bool call_confirm_locks(struct mount_call *call);
/* Whether a call has a FS_LOCK for this file. Without a file: whether any call has sent one. */
bool mount_is_locking(const struct mount *mount, const struct mount_file *file);

/* ---- shared_memory.c ---- */

void shared_memory_named(struct mount *mount, uint64_t number, const char *name);
void shared_memory_note_lock(struct mount_file *file, const struct shoal_fs_lock *lock); /* before it is requested */
bool shared_memory_is_foreign(const struct mount_call *call); /* whether the lock in its response is another mount's */
void shared_memory_refuse(struct mount_call *call);
void shared_memory_taken(const struct mount_file *file); /* before its first lock is recorded */
bool shared_memory_may_leave(struct mount_call *call);   /* before an owner's last unlock; false until mount_wake */

/* ---- wide_locks.c ---- */

enum lock_route { LOCK_SENDS, LOCK_WAITS /* for mount_wake */, LOCK_IS_RECORDED };
/* Decides about a change of a lock, after the commit of the file's writes. `is_last`: it leaves its owner no lock. */
enum lock_route wide_route(struct mount_call *call, const struct fs_lock *lock, bool is_last);
void wide_recall(struct mount_file *file); /* accepts NULL */

#endif
