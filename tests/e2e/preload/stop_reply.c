/*
 * A preloaded library that stops a mount at the worst moment. If the file $STOP_REPLY exists, it removes the file and
 * stops the process just before it writes a reply that lets the kernel cache attributes.
 */
#include <linux/fuse.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static bool has_timeout(const struct iovec *parts, int count) {
    if (count != 2 || parts[1].iov_len != sizeof(struct fuse_attr_out)) {
        return false;
    }
    const struct fuse_attr_out *reply = parts[1].iov_base;
    return reply->attr_valid_nsec != 0;
}

ssize_t writev(int fd, const struct iovec *iovec, int count) {
    const char *flag = getenv("STOP_REPLY");
    if (flag && has_timeout(iovec, count) && unlink(flag) == 0) {
        (void)raise(SIGSTOP);
    }
    return syscall(SYS_writev, fd, iovec, count);
}
