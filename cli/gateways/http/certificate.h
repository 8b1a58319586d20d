/* A server's TLS credentials, read from PEM files. A connection keeps a reference to those of its handshake. */
#ifndef SHOAL_HTTP_CERTIFICATE_H
#define SHOAL_HTTP_CERTIFICATE_H

#include <gnutls/gnutls.h>
#include <stdatomic.h>

#include "cli/gateways/http/server.h"
#include "node/text/text.h"

#define HTTP_GNUTLS_LIBRARY "libgnutls.so.30"
#define HTTP_TLS_PRIORITIES "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"

#define HTTP_TLS_FUNCTIONS(X)           \
    X(certificate_allocate_credentials) \
    X(certificate_set_x509_key_mem)     \
    X(certificate_set_x509_trust_mem)   \
    X(certificate_free_credentials)     \
    X(credentials_set)                  \
    X(record_send)

struct http_tls_files {
    const char *cert_path, *key_path; /* NULL without TLS */
    const char *client_ca_path;       /* the authorities that sign the certificates of clients, or NULL */
};

struct http_certificate {
    struct text chain, key;
    gnutls_certificate_credentials_t credentials;
    atomic_uint references;
#define HTTP_DECLARE_FUNCTION(name) __typeof__(gnutls_##name) *(name);
    HTTP_TLS_FUNCTIONS(HTTP_DECLARE_FUNCTION)
#undef HTTP_DECLARE_FUNCTION
};

/* Returns a certificate with one reference, or NULL and a message. */
struct http_certificate *http_certificate_load(const struct http_tls_files *files, char error[HTTP_ERROR_SIZE]);
/* These two accept NULL, and any thread may call them. */
struct http_certificate *http_certificate_ref(struct http_certificate *c);
void http_certificate_unref(struct http_certificate *c);
/* Makes the handshake of the session use the certificate. Returns false if memory runs out. */
bool http_certificate_attach(const struct http_certificate *c, gnutls_session_t session);

#endif
