/* A POSIX file system without links, whose only extended attribute is an ACL. Names are durable at once, and content
 * only after a flush, which is the worst order for a program that replaces files. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "tests/sync/disk_internal.h"

static struct disk disks[MODEL_DISKS];
struct disk *disk = disks;
bool disk_is_full, disk_refuses_state, disk_refuses_locks;
enum shared_sync disk_shared_sync;
uint64_t disk_flushes;

/* ---- the tree ---------------------------------------------------------------------------------------------------- */

bool is_exfat(const struct inode *n) {
    return disk->shape.is_exfat && n->device != SYSTEM_DISK;
}

void touch(struct inode *n, bool is_written) {
    n->ctime_ns = model_now_ns / TICK_NS * TICK_NS;
    if (is_written) {
        n->mtime_ns = is_exfat(n) ? model_now_ns / EXFAT_UNIT_NS * EXFAT_UNIT_NS : n->ctime_ns;
    }
}

void set_time(struct inode *n, uint64_t time_ns) {
    n->mtime_ns = is_exfat(n) ? (uint64_t)((int64_t)time_ns / (int64_t)EXFAT_UNIT_NS) * EXFAT_UNIT_NS : time_ns;
    touch(n, false);
    n->unmoved_ctime_ns = n->ctime_ns;
}

void set_mode(struct inode *n, uint32_t mode) {
    n->mode = (n->mode & S_IFMT) | (is_exfat(n) ? 0755 : mode & ALLPERMS);
    touch(n, false);
    n->unmoved_ctime_ns = n->ctime_ns;
}

struct inode *new_inode(const struct inode *directory, uint32_t mode) {
    CHECK(directory && disk->node_count < NODES_MAX);
    struct inode *n = &disk->nodes[disk->node_count++];
    *n = (struct inode){.mode = mode, .uid = disk->shape.user, .gid = disk->shape.user, .device = directory->device};
    buf_init(&n->bytes, SIZE_MAX);
    buf_init(&n->durable, SIZE_MAX);
    n->birth_ns = model_now_ns;
    set_mode(n, mode & ~022u);
    touch(n, true);
    return n;
}

static struct inode *child_of(const struct inode *directory, const char *name) {
    struct inode *n = directory->first;
    while (n && (is_exfat(directory) ? strcasecmp(n->name, name) : strcmp(n->name, name)) != 0) {
        n = n->next;
    }
    return n;
}

void detach(struct inode *n) {
    struct inode **link = &n->parent->first;
    while (*link != n) {
        link = &(*link)->next;
    }
    *link = n->next;
    touch(n->parent, true);
    n->has_new_name = true;
    n->parent = NULL;
}

struct inode *attach(struct inode *directory, const char *name, struct inode *n) {
    CHECK(directory && strlen(name) < sizeof(n->name) && !child_of(directory, name));
    memmove(n->name, name, strlen(name) + 1);
    n->parent = directory;
    n->has_new_name = true;
    n->position = ++directory->last_position;
    n->next = directory->first;
    directory->first = n;
    touch(directory, true);
    return n;
}

void flush_names(void) {
    for (struct inode *n = disk->nodes; disk->shape.delays_names && n < disk->nodes + disk->node_count; n++) {
        if (n->has_new_name) {
            n->durable_parent = n->parent;
            n->unmoved_ctime_ns = n->ctime_ns;
            memcpy(n->durable_name, n->name, sizeof(n->name));
            n->has_new_name = false;
        }
    }
}

static void undo_names(void) {
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        if (n->has_new_name && n->parent) {
            detach(n);
        }
    }
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        if (n->has_new_name && n->durable_parent) {
            attach(n->durable_parent, n->durable_name, n)->ctime_ns = n->unmoved_ctime_ns;
        }
    }
}

void copy_bytes(struct buf *to, const struct buf *from) {
    buf_clear(to);
    buf_append(to, from->bytes, from->size);
}

bool is_durable(const struct inode *n) {
    return n->bytes.size == n->durable.size &&
           (n->bytes.size == 0 || memcmp(n->bytes.bytes, n->durable.bytes, n->bytes.size) == 0);
}

bool is_base(const struct inode *n) {
    return strstr(n->name, "base") && !strstr(n->name, ".new");
}

bool is_part(const struct inode *n) {
    return starts_with(n->name, ".part-");
}

bool permits(const struct inode *n, uint32_t bits) {
    return disk->shape.user == 0 || ((n->uid == disk->shape.user ? n->mode >> 6 : n->mode) & bits) == bits;
}

struct place walk(struct inode *at, const char *path, bool checks) {
    struct place p = {.directory = at, .node = at};
    for (path += strspn(path, "/"); *path != '\0'; path += strspn(path, "/")) {
        const size_t size = strcspn(path, "/");
        if (!p.node || !S_ISDIR(p.node->mode) || (checks && !permits(p.node, S_IXOTH))) {
            return (struct place){.error = !p.node ? ENOENT : S_ISDIR(p.node->mode) ? EACCES : ENOTDIR};
        }
        (void)snprintf(p.name, sizeof(p.name), "%.*s", (int)size, path);
        path += size;
        p.directory = p.node;
        if (strcmp(p.name, "..") == 0) {
            p.node = p.node->parent ? p.node->parent : p.node;
        } else if (strcmp(p.name, ".") != 0) {
            p.node = child_of(p.directory, p.name);
        }
    }
    return p;
}

/* Returns false for a node outside MODEL_ROOT. */
bool describe(const struct inode *n, struct model_file *out) {
    const struct inode *root = walk(disk->nodes, MODEL_ROOT, false).node;
    *out = (struct model_file){.content = model_content(n->bytes.bytes, n->bytes.size),
                               .size = n->bytes.size,
                               .mtime_ns = n->mtime_ns,
                               .mode = n->mode & ALLPERMS,
                               .owner = n->uid,
                               .group = n->gid,
                               .has_acl = n->has_acl,
                               .acl = n->has_acl ? n->acl : (struct model_group_entries){0},
                               .is_durable = is_durable(n) && (!disk->shape.delays_names || n->durable_parent)};
    for (; n && n != root; n = n->parent) {
        char below[MODEL_PATH_SIZE];
        memcpy(below, out->path, sizeof(below));
        CHECK(snprintf(out->path, sizeof(below), "%s%s%s", n->name, below[0] ? "/" : "", below) < MODEL_PATH_SIZE ||
              n->device == SYSTEM_DISK);
    }
    return n && root;
}

void report_write(const struct inode *n) {
    struct model_file file;
    if (S_ISREG(n->mode) && describe(n, &file)) {
        oracle_write(&disk_side, &file);
    }
}

void destroy(struct inode *n, const struct inode *replacement) {
    struct model_file old, new;
    if (S_ISREG(n->mode) && describe(n, &old)) {
        (void)describe(replacement ? replacement : n, &new);
        oracle_destroy(&disk_side, &old, replacement ? &new : NULL);
    }
    detach(n);
}

/* ---- space ------------------------------------------------------------------------------------------------------- */

static uint64_t in_blocks(uint64_t size) {
    return (size + BLOCK_SIZE - 1) / BLOCK_SIZE * BLOCK_SIZE;
}

uint64_t size_of(const struct inode *n) {
    return MAX(n->bytes.size, n->allocated);
}

uint64_t bytes_of(const struct inode *n) {
    if (S_ISDIR(n->mode)) {
        return BLOCK_SIZE;
    }
    return in_blocks(disk->limit == LIMIT_LAZY_QUOTA ? n->bytes.size : size_of(n));
}

static uint64_t bytes_below(const struct inode *n) {
    uint64_t bytes = bytes_of(n);
    for (n = n->first; n; n = n->next) {
        bytes += bytes_below(n);
    }
    return bytes;
}

static uint64_t used_bytes(void) {
    uint64_t bytes = bytes_below(child_of(disk->nodes, "data"));
    for (const struct open_file *f = disk->fds; f < disk->fds + FDS_MAX; f++) {
        bytes += f->node && !f->node->parent ? bytes_of(f->node) : 0;
    }
    return bytes;
}

uint64_t disk_bytes_left(void) {
    return saturating_sub(disk->limit_bytes, used_bytes());
}

void disk_restrict(enum disk_limit limit, uint64_t free_bytes) {
    disk->limit = limit;
    disk->limit_bytes = used_bytes() + in_blocks(free_bytes);
}

int refusal_to_grow(const struct inode *n, uint64_t old_size, uint64_t size) {
    const uint64_t growth = saturating_sub(in_blocks(size), in_blocks(old_size));
    if (disk->limit == LIMIT_NONE || n->device == SYSTEM_DISK || growth <= disk_bytes_left()) {
        return 0;
    }
    return disk->limit == LIMIT_SIZE ? ENOSPC : EDQUOT;
}

/* ---- users ------------------------------------------------------------------------------------------------------- */

/* Creates the directories on the way. A file or a directory that is in the way goes. */
static struct place clear_way(const char *path) {
    char full[2 * MODEL_PATH_SIZE];
    (void)snprintf(full, sizeof(full), MODEL_ROOT "/%s", path);
    for (char *slash = strchr(full + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        const struct place p = walk(disk->nodes, full, false);
        if (p.node && !S_ISDIR(p.node->mode)) {
            detach(p.node);
        }
        if (!p.node || !S_ISDIR(p.node->mode)) {
            (void)attach(p.directory, p.name, new_inode(p.directory, S_IFDIR | 0755));
        }
        *slash = '/';
    }
    return walk(disk->nodes, full, false);
}

static struct inode *find(const char *path) {
    struct inode *root = walk(disk->nodes, MODEL_ROOT, false).node;
    return root ? walk(root, path, false).node : NULL;
}

static void list_below(const struct inode *directory, struct model_listing *out) {
    for (const struct inode *n = directory ? directory->first : NULL; n; n = n->next) {
        CHECK(out->count < MODEL_FILES_MAX);
        if (S_ISDIR(n->mode)) {
            list_below(strcmp(n->name, "trash") == 0 ? NULL : n, out);
        } else {
            out->count += describe(n, &out->files[out->count]);
        }
    }
}

static void list(struct model_listing *out) {
    out->count = 0;
    list_below(find(""), out);
}

static void save(const struct model_file *file, bool in_place) {
    const struct place p = clear_way(file->path);
    struct inode *n = in_place && p.node && S_ISREG(p.node->mode) ? p.node : NULL;
    if (!n && p.node) {
        detach(p.node);
    }
    if (!n) {
        n = attach(p.directory, p.name, new_inode(p.directory, S_IFREG));
    }
    buf_clear(&n->bytes);
    if (file->text) {
        buf_append(&n->bytes, file->text, file->size);
    } else if (file->size > 0) {
        model_fill(file->content, buf_extend(&n->bytes, file->size), file->size);
    }
    if (file->is_durable || !disk->shape.delays_names) {
        copy_bytes(&n->durable, &n->bytes);
    }
    n->uid = n->gid = disk->shape.user == 0 && !is_exfat(n) ? file->owner : disk->shape.user;
    n->has_acl = n->has_writer = false;
    set_mode(n, file->mode);
    set_time(n, file->mtime_ns);
}

static void remove_path(const char *path) {
    detach(find(path));
}

static void rename_path(const char *from, const char *to) {
    struct inode *n = find(from);
    detach(n);
    const struct place p = clear_way(to);
    if (p.node) {
        detach(p.node);
    }
    n->device = p.directory->device;
    touch(attach(p.directory, p.name, n), false);
}

static void change_mode(const char *path, uint32_t mode) {
    if (find(path)) {
        set_mode(find(path), mode);
    }
}

const struct model_side disk_side = {list, save, remove_path, rename_path, change_mode};

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static struct inode *mount_disk(struct inode *directory, const char *name, uint32_t device) {
    return attach(directory, name, new_inode(&(const struct inode){.device = device}, S_IFDIR | 0755));
}

void disk_select(size_t index) {
    disk = &disks[index];
}

void disk_reset(struct disk_shape new_shape) {
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        buf_release(&n->bytes);
        buf_release(&n->durable);
    }
    disk->shape = new_shape;
    disk->node_count = 0;
    disk->limit = LIMIT_NONE;
    disk->hidden = NULL;
    disk_is_full = disk_refuses_state = false;
    disk_refuses_locks = model_seed % 23 == 0;
    disk_shared_sync = model_seed % 5 == 0 ? SHARED_SYNC_IGNORED : SHARED_SYNC_WORKS;
    struct inode *top = new_inode(&(const struct inode){.device = SYSTEM_DISK}, S_IFDIR | 0755);
    struct inode *root = mount_disk(mount_disk(top, "data", DATA_DISK), "tree", DATA_DISK);
    if (disk->shape.has_mount) {
        (void)mount_disk(root, MODEL_MOUNT, INNER_DISK);
    }
    flush_names();
}

/* The system has written a part of a download by itself. Its size may be ahead of its blocks. */
static void write_back_some(struct inode *n) {
    copy_bytes(&n->durable, &n->bytes);
    n->durable.size = one_in(2) ? n->bytes.size : model_draw(n->bytes.size + 1);
    if (n->durable.size > 0 && one_in(2)) {
        const size_t at = model_draw(n->durable.size);
        memset(n->durable.bytes + at, 0, MIN(n->durable.size - at, BLOCK_SIZE));
    }
}

void disk_cut_power(void) {
    for (struct inode *n = disk->nodes; n < disk->nodes + disk->node_count; n++) {
        if (is_part(n) && !is_durable(n)) {
            write_back_some(n);
        }
        n->has_joined = false;
        const size_t head = MIN(SECTOR_HEAD, MIN(n->bytes.size, n->durable.size));
        if (head > 0 && (!disk->shape.delays_names || head == SECTOR_HEAD) && model_draw(2)) {
            memcpy(n->durable.bytes, n->bytes.bytes, head);
        }
        if (disk->shape.delays_names && !is_durable(n)) {
            n->unmoved_ctime_ns = n->ctime_ns -= TICK_NS;
        }
        copy_bytes(&n->bytes, &n->durable);
    }
    if (disk->shape.delays_names && one_in(2)) {
        undo_names();
    }
    flush_names();
}

void disk_set_away(const char *path, bool is_away) {
    const struct place p = walk(disk->nodes, path, false);
    CHECK(p.directory && p.node);
    for (struct inode *n = disk->nodes; disk->shape.delays_names && n < disk->nodes + disk->node_count; n++) {
        copy_bytes(&n->durable, &n->bytes);
    }
    detach(p.node);
    (void)attach(p.directory, p.name, is_away ? new_inode(p.directory, S_IFDIR | 0755) : disk->away);
    disk->away = p.node;
    flush_names();
}

void disk_set_access(const char *path, uint32_t group, bool has_acl) {
    struct inode *n = find(path);
    n->gid = group;
    n->has_acl = has_acl;
    n->acl = (struct model_group_entries){0};
    set_mode(n, n->mode);
}

void disk_begin_save(const char *path) {
    struct inode *n = find(path);
    buf_clear(&n->bytes);
    n->has_writer = true;
    touch(n, true);
}

void disk_link(const char *path) {
    struct inode *n = find(path);
    n->is_linked = true;
    set_mode(n, n->mode);
}

void disk_remove_state(void) {
    struct inode *state = child_of(disk->nodes, MODEL_STATE + 1);
    if (state) {
        detach(state);
    }
}

void disk_renew(const char *path) {
    struct inode *n = walk(disk->nodes, path, false).node;
    model_now_ns += 2 * NS_PER_SECOND;
    if (n) {
        n->birth_ns = model_now_ns;
    }
}

void disk_hide(const char *path, enum disk_hiding hiding) {
    const struct inode *n = hiding == HIDING_NONE ? NULL : find(path);
    const bool is_possible = n && hiding != (S_ISDIR(n->mode) ? HIDING_SOCKET : HIDING_MOUNT);
    disk->hidden = is_possible ? n : NULL;
    disk->hiding = hiding;
}

bool disk_is_hidden(const char *path) {
    const struct inode *n = find(path);
    while (n && n != disk->hidden) {
        n = n->parent;
    }
    return n != NULL;
}

static size_t count_below(const struct inode *n, uint64_t content) {
    size_t count = S_ISREG(n->mode) && (content == 0 || model_content(n->bytes.bytes, n->bytes.size) == content);
    for (n = n->first; n; n = n->next) {
        count += count_below(n, content);
    }
    return count;
}

size_t disk_count_trashed(uint64_t content) {
    const struct inode *trash = find(".shoal-sync/trash");
    return trash ? count_below(trash, content) : 0;
}

static bool has_private_copy(const struct inode *n, uint64_t content, bool is_private) {
    if (S_ISREG(n->mode)) {
        return is_private && is_durable(n) && model_content(n->bytes.bytes, n->bytes.size) == content;
    }
    for (const struct inode *below = n->first; below; below = below->next) {
        if (has_private_copy(below, content, is_private || !(n->mode & (S_IRWXG | S_IRWXO)))) {
            return true;
        }
    }
    return false;
}

bool disk_has_in_trash(uint64_t content) {
    const struct inode *trash = walk(disk->nodes, MODEL_STATE "/shoal/trash", false).node;
    const struct inode *fallback = walk(disk->nodes, "/var/tmp", false).node;
    return (trash && has_private_copy(trash, content, false)) ||
           (fallback && has_private_copy(fallback, content, false));
}

bool disk_corrupt(const char *directory) {
    const struct inode *folder = walk(disk->nodes, directory, false).node;
    struct inode *n = folder ? folder->first : NULL;
    while (n && !is_base(n)) {
        n = n->next;
    }
    if (!n || n->bytes.size == 0) {
        return false;
    }
    const size_t at = model_draw(n->bytes.size);
    if (model_draw(2)) {
        n->bytes.size = at;
    } else {
        n->bytes.bytes[at] ^= (uint8_t)(1 << model_draw(8));
    }
    copy_bytes(&n->durable, &n->bytes);
    return true;
}
