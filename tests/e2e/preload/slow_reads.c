/* A preloaded library that imitates a disk of 20 MB/s. A node requests each chunk that its page cache lacks with
 * POSIX_FADV_WILLNEED, and these requests take their time one after another. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BYTES_PER_US 20

int posix_fadvise(int fd, off_t offset, off_t len, int advise) {
    static pthread_mutex_t arm = PTHREAD_MUTEX_INITIALIZER;
    if (advise == POSIX_FADV_WILLNEED) {
        pthread_mutex_lock(&arm);
        (void)usleep((useconds_t)(len / BYTES_PER_US));
        pthread_mutex_unlock(&arm);
    }
    return syscall(SYS_fadvise64, fd, offset, len, advise) == 0 ? 0 : errno;
}
