/* Winsock has one header for all of this. */
#include <sys/socket.h>
