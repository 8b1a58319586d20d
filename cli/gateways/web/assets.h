/* The files of the pages. embed_assets.cmake generates this table. */
#ifndef SHOAL_WEB_ASSETS_H
#define SHOAL_WEB_ASSETS_H

#include <stddef.h>

struct web_asset {
    const char *path; /* below /assets/; NULL ends the table */
    const char *etag; /* with its quotes */
    const unsigned char *bytes;
    size_t size;
};
extern const struct web_asset web_assets[];

#endif
