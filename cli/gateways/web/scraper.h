/* Serves /metrics. Requests share one scrape of the swarm, and its result for a second, because the route may be open
 * to everyone. */
#ifndef SHOAL_WEB_SCRAPER_H
#define SHOAL_WEB_SCRAPER_H

#include "cli/lib/shoal.h"

struct web_scraper *web_scraper_new(struct shoal *shoal);
/* All requests must have been freed. */
void web_scraper_free(struct web_scraper *s);
/* Frees a result that is no longer needed. */
void web_scraper_sweep(struct web_scraper *s);

#endif
