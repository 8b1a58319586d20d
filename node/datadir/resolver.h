/* Options of the C library's DNS resolver. */
#ifndef SHOAL_CLI_RESOLVER_H
#define SHOAL_CLI_RESOLVER_H

/* Makes getaddrinfo() try the next name server after 1 s. Its default is 5 s, which is as long as a node waits for a
 * connection. A timeout in $RES_OPTIONS is kept. This changes the environment, so no other thread may run yet. */
void resolver_shorten_timeout(void);

#endif
