/* A disk and a stored folder in memory. The linker puts their functions in place of those of the C library and of
 * libshoal, so the shipped `shoal sync` runs on them unchanged. README.md gives an overview. */
#ifndef SHOAL_TESTS_SYNC_MODEL_H
#define SHOAL_TESTS_SYNC_MODEL_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Defines a replacement, with the type of the original. tests.cmake finds the names by this macro. */
#define REPLACE(type, name, ...)    \
    __typeof__(name) __wrap_##name; \
    type __wrap_##name(__VA_ARGS__)

#define MODEL_ROOT "/data/tree"
#define MODEL_FOLDER "docs/tree/"
#define MODEL_STATE "/state"
#define MODEL_MOUNT "e" /* another disk, below the root */
#define MODEL_PATH_SIZE 112
#define MODEL_FILES_MAX 256
#define MODEL_DISKS 3
#define MODEL_SIZE_MAX 32768  /* of a file of a user */
#define MODEL_CHUNK_SIZE 4096 /* A file of less than two has two chunks. */
#define MODEL_PART "/swap/.part-"
#define MODEL_USER 1000
#define MODEL_SHARED_GROUP 3000 /* The user is a member, but its own group has its number. */
#define MODEL_FOREIGN_GROUP 4000
#define MODEL_NO_OWNER UINT32_MAX /* A listing then shows all metadata of a stored file. */

/* The entries of an ACL for groups. */
struct model_group_entries {
    uint32_t named; /* a further group, or 0 */
    uint8_t named_rights, owning_rights;
};

/* A regular file, as a user sees it. Each save has a content of its own, which is a number. */
struct model_file {
    char path[MODEL_PATH_SIZE];
    uint64_t content; /* 0: it is incomplete */
    uint64_t size, mtime_ns;
    uint32_t mode, owner;
    bool is_durable;
    /* Of a disk. A user's ACL lets one further user read and write, and grants the file's group nothing. */
    uint32_t group;
    bool has_acl;
    struct model_group_entries acl;
    const char *text; /* for a save: `size` bytes in place of a content; or NULL */
};

struct model_listing {
    struct model_file files[MODEL_FILES_MAX];
    size_t count;
};

/* What users do to a side. These draw no faults. A path that is in the way is replaced. */
struct model_side {
    void (*list)(struct model_listing *out);
    void (*save)(const struct model_file *file, bool in_place);
    void (*remove)(const char *path);
    void (*rename)(const char *from, const char *to);
    void (*change_mode)(const char *path, uint32_t mode); /* also of a directory */
};
extern const struct model_side disk_side, folder_side;

/* ---- surroundings.c ---- */

extern uint64_t model_now_ns, model_seed;
int model_begin(const char *name); /* Returns the descriptor for the result. */
void model_begin_seed(uint64_t number);
uint64_t model_draw(uint64_t count);
bool one_in(uint64_t count);
void model_run_thread(pthread_t thread); /* before it is joined */
void model_fill(uint64_t content, uint8_t *bytes, size_t size);
uint64_t model_content(const uint8_t *bytes, size_t size);
__attribute__((noreturn, format(printf, 1, 2))) void model_fail(const char *format, ...);
__attribute__((format(printf, 1, 2))) void model_log(const char *format, ...);

/* ---- each world.c, for the two models ---- */

enum call_kind {
    CALL_PLAIN,
    CALL_OF_FOLDER, /* a request to the swarm */
    CALL_OF_STATE,  /* on the base, whose faults last for whole runs */
    CALL_CHECKED    /* directly follows the check of its condition, so no user can act before it */
};
/* Precedes each call of the engine, and draws the events before it. Returns false if the call must fail. */
bool model_call(enum call_kind kind);
bool model_loses_reply(void);
void model_before_move(const char *path);

/* ---- each oracle.c, for the two models. They report each change that the engine is about to make. ---- */

void oracle_bookmark_failed(void);
void oracle_write(const struct model_side *side, const struct model_file *file);
void oracle_exchange(const struct model_file *old, const struct model_file *replacement); /* on a disk */
void oracle_destroy(const struct model_side *side, const struct model_file *old, const struct model_file *replacement);

/* ---- access.c, for both worlds ---- */

/* A user gives a file of the selected disk another group, or an ACL. */
void access_restrict(const struct model_file *file);
/* Fails if a replacement on a disk grants a group more than the old file has. */
void access_check(const struct model_file *old, const struct model_file *replacement);

/* ---- disk.c ---- */

struct disk_shape {
    bool is_exfat;          /* It ignores case, and has no modes or owners. */
    bool has_unnamed_files; /* O_TMPFILE */
    bool has_mount;
    bool has_exchange; /* renameat2 */
    bool delays_names; /* A power cut may undo all changes of names since the last flush of a directory. */
    uint32_t user;
};
extern bool disk_is_full, disk_refuses_state;
/* Of all disks. disk_reset chooses them from the seed. */
extern enum shared_sync { SHARED_SYNC_WORKS, SHARED_SYNC_IGNORED, SHARED_SYNC_FAILS } disk_shared_sync;
extern bool disk_refuses_locks;
extern uint64_t disk_flushes;
void disk_select(size_t index); /* All other functions concern that machine. */
void disk_reset(struct disk_shape shape);
void disk_cut_power(void);
/* Leaves an empty directory in place of the disk at "/data" or at MODEL_MOUNT, or brings that disk back. */
void disk_set_away(const char *path, bool is_away);
void disk_set_access(const char *path, uint32_t group, bool has_acl);
void disk_begin_save(const char *path); /* A program empties the file, and keeps it open until the next save. */
void disk_link(const char *path);       /* It gets another name, outside of the tree. */
void disk_remove_state(void);
bool disk_corrupt(const char *directory); /* its base; false: there is none */
/* Gives a path the birth time of a copy, or of a new file that has reused its inode. */
void disk_renew(const char *path);
/* Lets the disk fill up after so many further bytes. statvfs does not show a quota, and a lazy one ignores
 * posix_fallocate. */
enum disk_limit { LIMIT_NONE, LIMIT_SIZE, LIMIT_QUOTA, LIMIT_LAZY_QUOTA };
void disk_restrict(enum disk_limit limit, uint64_t free_bytes);
uint64_t disk_bytes_left(void);
/* Hides a path of the tree and its content from the engine, but not from users. It ends the last hiding. */
enum disk_hiding { HIDING_NONE, HIDING_DENIED, HIDING_BROKEN, HIDING_MOUNT, HIDING_SOCKET, HIDINGS };
void disk_hide(const char *path, enum disk_hiding hiding);
bool disk_is_hidden(const char *path);
/* Whether a file has this content, or is missing. */
bool disk_has_bytes(int directory, const char *name, const uint8_t *bytes, size_t size);
size_t disk_count_trashed(uint64_t content); /* 0 stands for any */
/* Whether the trash of a one-way sync has a durable copy that only its owner can reach. */
bool disk_has_in_trash(uint64_t content);

/* ---- folder.c ---- */

extern bool folder_is_full, folder_is_unreachable;
extern bool folder_breaks_next_get; /* after half of its bytes, unless a listing comes first */
extern uint64_t folder_bytes_read, folder_resumed_gets;
/* How a get can verify the start of a file: by its chunks, by its digest, by both, or not at all. */
extern enum file_kind { FILES_PLAIN, FILES_COMPOSED, FILES_ENCRYPTED, FILES_UNVERIFIABLE, FILE_KINDS } folder_files;
void folder_reset(void);                          /* It chooses that kind from the seed. */
const uint8_t *folder_bytes_of(uint64_t version); /* even if that is gone */
void folder_take_snapshot(void);
/* Returns to the snapshot. Only a bookmark reveals that, unless it is recorded. */
void folder_roll_back(bool is_recorded);
/* After these, only a cursor or the id of the swarm reveals a recorded rollback. */
void folder_begin_era(void);
void folder_change_swarm(void);
void folder_reconnect(void);
void folder_accept_loss(bool forgets_rollback);
bool folder_has_loss(void);

#endif
