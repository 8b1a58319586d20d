/* Parses the dashboard's own addresses, and checks the Host header against DNS rebinding. */
#include "cli/gateways/web/origin.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <strings.h>

#include "cli/term/parse.h"

#define DIGITS "0123456789"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS ".-_"
#define PORT_SIZE 6 /* with its colon */
#define HTTP_PORT 80
#define HTTPS_PORT 443

/* The size of the part before the port. */
static size_t name_size(const char *text) {
    if (text[0] != '[') {
        return strspn(text, NAME_CHARACTERS);
    }
    const size_t size = 1 + strspn(text + 1, DIGITS "abcdefABCDEF:.");
    return text[size] == ']' ? size + 1 : 0;
}

bool web_normalize_host(const char *text, char out[WEB_HOST_SIZE]) {
    const size_t size = name_size(text);
    uint64_t port = HTTP_PORT;
    if (size == 0 || size >= WEB_HOST_SIZE - PORT_SIZE) {
        return false;
    }
    if (text[size] != '\0' && text[size] != ':') {
        return false;
    }
    if (text[size] == ':' && parse_count(text + size + 1, 1, UINT16_MAX, &port) != 0) {
        return false;
    }

    for (size_t i = 0; i < size; i++) {
        out[i] = (char)tolower((unsigned char)text[i]);
    }
    out[size] = '\0';
    if (port != HTTP_PORT && port != HTTPS_PORT) {
        (void)snprintf(out + size, WEB_HOST_SIZE - size, ":%u", (unsigned)(uint16_t)port);
    }
    return true;
}

bool web_parse_path(const char *text, char out[WEB_PATH_SIZE]) {
    if (text[0] == '/') {
        text++;
    }
    size_t size = strlen(text);
    if (size >= WEB_PATH_SIZE - 1 || strspn(text, NAME_CHARACTERS "~/") != size) {
        return false;
    }
    if (text[0] == '/' || strstr(text, "//") || strstr(text, "..")) {
        return false;
    }

    if (size > 0 && text[size - 1] == '/') {
        size--;
    }
    (void)snprintf(out, WEB_PATH_SIZE, "%s%.*s", size > 0 ? "/" : "", (int)size, text);
    return true;
}

bool web_parse_url(const char *text, char out_url[WEB_URL_SIZE], char out_host[WEB_HOST_SIZE]) {
    char host[WEB_HOST_SIZE], path[WEB_PATH_SIZE];
    const bool tls = strncasecmp(text, "https://", strlen("https://")) == 0;

    if (tls) {
        text += strlen("https://");
    } else if (strncasecmp(text, "http://", strlen("http://")) == 0) {
        text += strlen("http://");
    }

    const size_t size = strcspn(text, "/");
    const char *before;
    if (text[0] == ':') {
        before = "127.0.0.1";
    } else if (size > 0 && strspn(text, DIGITS) == size) {
        before = "127.0.0.1:";
    } else {
        before = "";
    }
    if (!web_parse_path(text + size, path)) {
        return false;
    }
    if (size + strlen(before) >= sizeof(host)) {
        return false;
    }

    (void)snprintf(host, sizeof(host), "%s%.*s", before, (int)size, text);
    (void)snprintf(out_url, WEB_URL_SIZE, "%s://%s%s", tls ? "https" : "http", host, path);
    return web_normalize_host(host, out_host);
}

bool web_host_is_allowed(const char *host, const char *const *names, size_t count) {
    char name[WEB_HOST_SIZE];
    struct in_addr address;
    (void)snprintf(name, sizeof(name), "%.*s", (int)name_size(host), host);
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(name, names[i]) == 0) {
            return true;
        }
    }
    return name[0] == '[' || strcmp(name, "localhost") == 0 || inet_pton(AF_INET, name, &address) == 1;
}
