/* Reading a file into the page cache. */
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "node/store/store.h"
#include "node/store/warm.h"
#include "tests/unit/scratch.h"

#define FILE_BYTES ((off_t)4 << 20)

static off_t bad_from = FILE_BYTES; /* the sectors from here on are unreadable */
static unsigned failures;

/* Replaces the C library's pread. */
ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    if (offset >= bad_from) {
        failures++;
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

TEST(a_read_error_ends_it_also_for_later_calls) {
    char dir[SCRATCH_SIZE], path[SCRATCH_SIZE + sizeof("/" STORE_DATA_NAME)];
    scratch_make(dir);
    (void)snprintf(path, sizeof(path), "%s/" STORE_DATA_NAME, dir);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(ftruncate(fd, FILE_BYTES), 0);
    assert_int_equal(close(fd), 0);

    uint64_t at_bytes = 0;
    warm_file(&(struct warmer){0}, dir, WARM_WHOLE, &at_bytes);
    assert_int_equal(at_bytes, FILE_BYTES);

    bad_from = FILE_BYTES / 4;
    at_bytes = 0;
    warm_file(&(struct warmer){0}, dir, WARM_WHOLE, &at_bytes);
    warm_file(&(struct warmer){0}, dir, WARM_SOME, &at_bytes);
    assert_int_equal(failures, 1);
    scratch_remove(dir);
}
