/* The space in which dashboards record used login links, as leased keys. */
#ifndef SHOAL_USED_LINKS_H
#define SHOAL_USED_LINKS_H

#define USED_LINKS_SPACE "s3-system/web-logins" /* the nodes reserve only this prefix for admins */

#endif
