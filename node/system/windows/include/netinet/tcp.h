/* Adds the options that mingw-w64 10 lacks. */
#include <sys/socket.h>

#ifndef TCP_MAXRT
#define TCP_MAXRT 5
#endif
#ifndef TCP_KEEPINTVL
#define TCP_KEEPINTVL 17
#endif
