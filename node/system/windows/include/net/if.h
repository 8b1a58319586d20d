/* The flags and numbers of network interfaces. */
#include <sys/socket.h>

#include <iphlpapi.h>
#undef interface
