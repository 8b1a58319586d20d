/* The header of GnuTLS needs this type. */
#ifndef SHOAL_WINDOWS_SYS_UIO_H
#define SHOAL_WINDOWS_SYS_UIO_H

#include <stddef.h>

struct iovec {
    void *iov_base;
    size_t iov_len;
};

#endif
