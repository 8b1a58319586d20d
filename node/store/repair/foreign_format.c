/* Recognizes the files of other LMDB releases. */
#include <fcntl.h>
#include <unistd.h>

#include "node/store/file_read_internal.h"
#include "node/store/repair/page_walk_internal.h"

#define FOREIGN_PAGE_HEAD 24 /* of LMDB 1.0, which adds a transaction id */

/* One corrupt version number does not count, so both meta pages must have the same one. */
static bool has_other_version(int fd) {
    struct meta first, second;
    if (!file_read(fd, &first, sizeof(first), PAGE_HEAD)) {
        return false;
    }
    const uint64_t page_size = first.trees[FREE_TREE].pad;
    if (first.magic != META_MAGIC || first.version == META_VERSION || page_size < PAGE_MIN) {
        return false;
    }
    if (!file_read(fd, &second, sizeof(second), page_size + PAGE_HEAD)) {
        return false;
    }
    return second.magic == META_MAGIC && second.version == first.version;
}

/* In an LMDB 0.9 file, the offset FOREIGN_PAGE_HEAD holds a map address, which is 0. */
bool pages_format_is_foreign(const char *file) {
    uint32_t magic = 0;
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return false;
    }
    bool moved = file_read(fd, &magic, sizeof(magic), FOREIGN_PAGE_HEAD) && magic == META_MAGIC;
    bool renumbered = has_other_version(fd);
    (void)close(fd);
    return moved || renumbered;
}
