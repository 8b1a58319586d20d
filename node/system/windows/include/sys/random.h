/* Random bytes from the system. */
#ifndef SHOAL_WINDOWS_SYS_RANDOM_H
#define SHOAL_WINDOWS_SYS_RANDOM_H

#include <sys/types.h>

#define GRND_NONBLOCK 1

ssize_t getrandom(void *out, size_t size, unsigned flags);

#endif
