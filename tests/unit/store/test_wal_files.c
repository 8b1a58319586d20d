/* The log initializes its preallocated blocks ahead of small records, but never blocks that hold data. */
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "node/store/journal/wal_files.h"
#include "tests/unit/linux_forms.h"
#include "tests/unit/scratch.h"

#define FILE_BYTES (1u << 20)

struct log_directory {
    char path[SCRATCH_SIZE];
    struct wal_files *files;
    int fd;
};

static _Alignas(WAL_BLOCK) const uint8_t record[WAL_BLOCK] = "record";

static int setup(void **state) {
    static struct log_directory d;
    char path[PATH_MAX];
    scratch_make(d.path);
    (void)snprintf(path, sizeof(path), "%s/wal-0", d.path);
    d.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(d.fd >= 0);
    assert_int_equal(wal_files_open(d.path, &d.files), 0);
    assert_int_equal(d.files->ops->open(d.files, 0, false, FILE_BYTES), 0);
    *state = &d;
    return 0;
}

static int teardown(void **state) {
    struct log_directory *d = *state;
    d->files->ops->close(d->files);
    wal_files_close(d->files);
    close(d->fd);
    scratch_remove(d->path);
    return 0;
}

TEST(a_small_record_initializes_the_next_blocks, setup, teardown) {
    need_linux_forms();
    struct log_directory *d = *state;
    struct statfs fs;
    assert_int_equal(fstatfs(d->fd, &fs), 0);
    if (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC) {
        skip();
    }
    assert_int_equal(d->files->ops->write(d->files, record, WAL_BLOCK, 0), 0);
    assert_in_range(lseek(d->fd, 0, SEEK_HOLE), 16 * WAL_BLOCK, FILE_BYTES / 2);
}

/* The recovery rewrites the last record that it could read. Later ones may be readable at the next start (I23). */
TEST(later_records_stay, setup, teardown) {
    struct log_directory *d = *state;
    const off_t later = (off_t)5 * WAL_BLOCK;
    uint8_t found[WAL_BLOCK];
    assert_int_equal(pwrite(d->fd, record, WAL_BLOCK, later), WAL_BLOCK);
    assert_int_equal(d->files->ops->write(d->files, record, WAL_BLOCK, 0), 0);
    assert_int_equal(pread(d->fd, found, WAL_BLOCK, later), WAL_BLOCK);
    assert_memory_equal(found, record, WAL_BLOCK);
}

TEST(the_file_keeps_its_size, setup, teardown) {
    struct log_directory *d = *state;
    assert_int_equal(d->files->ops->write(d->files, record, WAL_BLOCK, FILE_BYTES - 2 * WAL_BLOCK), 0);
    assert_int_equal(lseek(d->fd, 0, SEEK_END), FILE_BYTES);
}
