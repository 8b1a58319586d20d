/* Classifies the text "HOST:PORT" of an address, as node/port/net.h formats it. A name belongs to no class. */
#ifndef SHOAL_ADDRESS_TEXT_H
#define SHOAL_ADDRESS_TEXT_H

#include <stdbool.h>

bool address_is_numeric(const char *addr);
bool address_is_loopback(const char *addr);
/* The internet does not route it: RFC 1918, a carrier's NAT (RFC 6598), link-local or RFC 4193. Loopback is not. */
bool address_is_private(const char *addr);
bool address_is_public(const char *addr); /* numeric, and neither of the two */

#endif
