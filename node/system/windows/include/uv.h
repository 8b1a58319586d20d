/* As on Unix, libuv's header also declares the calls on sockets. Winsock's own would not understand a descriptor. */
#include_next <uv.h>

#include <sys/socket.h>
