/* The space in which the keeper of a service instance (cli/coord/registration.c) reports that it has deregistered the
 * instance by itself. The key is the service's name, and the value is a line of text. A node logs each write. */
#ifndef SHOAL_SERVICE_REMOVALS_H
#define SHOAL_SERVICE_REMOVALS_H

#define SERVICE_REMOVALS_SPACE "service-removals"

#endif
