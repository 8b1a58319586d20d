/* Compares an entity tag with the list of a precondition (RFC 9110 §8.8.3.2). */
#include "cli/gateways/http/etag.h"

#include <string.h>
#include <strings.h>

bool http_etag_is_listed(const char *list, const char *quoted_etag, bool weakly) {
    size_t etag_size = strlen(quoted_etag) - 2;
    for (const char *at = list + strspn(list, ", \t"); *at; at += strspn(at, ", \t")) {
        const char *item = at;
        at += strcspn(at, ", \t");
        bool is_weak = strncmp(item, "W/", 2) == 0;
        if (is_weak) {
            item += 2;
        }
        size_t size = (size_t)(at - item);
        if (size == 1 && *item == '*') {
            return true;
        }
        if (size >= 2 && item[0] == '"' && item[size - 1] == '"') {
            item++;
            size -= 2;
        }
        if (size == etag_size && strncasecmp(item, quoted_etag + 1, size) == 0 && (weakly || !is_weak)) {
            return true;
        }
    }
    return false;
}
