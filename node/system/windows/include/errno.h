/* Adds the errors that the C runtime lacks. */
#ifndef SHOAL_WINDOWS_ERRNO_H
#define SHOAL_WINDOWS_ERRNO_H

#include_next <errno.h>

#undef EWOULDBLOCK
#undef EOPNOTSUPP
#define EWOULDBLOCK EAGAIN
#define EOPNOTSUPP ENOTSUP
#define EDQUOT 200
#define ESTALE 201

#endif
