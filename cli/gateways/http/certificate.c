/* Loads GnuTLS, and reads credentials from PEM files. */
#include "cli/gateways/http/certificate.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/library.h"

#define PEM_SIZE_MAX ((size_t)256 * 1024)

static bool read_pem(const char *path, struct text *out, char error[HTTP_ERROR_SIZE]) {
    const int cause = text_load(path, PEM_SIZE_MAX, out);
    if (cause != 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot read %.300s: %s%s", path, text_strerror(out, cause),
                       cause == EILSEQ ? ", or convert it to PEM format with openssl" : "");
        return false;
    }
    return true;
}

static bool load_library(struct http_certificate *c, char error[HTTP_ERROR_SIZE]) {
#define FUNCTION(name) {"gnutls_" #name, &c->name},
    const struct library_function list[] = {HTTP_TLS_FUNCTIONS(FUNCTION){0}};
    const char *failure = library_load(HTTP_GNUTLS_LIBRARY, LIBRARY_NOW, list);
    if (failure) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load GnuTLS: %s; install the package libgnutls30", failure);
    }
    return !failure;
}

static gnutls_datum_t datum_of(const struct text *text) {
    return (gnutls_datum_t){(unsigned char *)text->bytes, (unsigned)text->size};
}

/* GnuTLS also checks that the key belongs to the certificate. */
static bool read_identity(struct http_certificate *c, const struct http_tls_files *files, char error[HTTP_ERROR_SIZE]) {
    if (!read_pem(files->cert_path, &c->chain, error)) {
        return false;
    }
    if (!read_pem(files->key_path, &c->key, error)) {
        return false;
    }
    const gnutls_datum_t chain = datum_of(&c->chain), key = datum_of(&c->key);
    int rc = c->certificate_allocate_credentials(&c->credentials);
    if (rc >= 0) {
        rc = c->certificate_set_x509_key_mem(c->credentials, &chain, &key, GNUTLS_X509_FMT_PEM);
    }
    if (rc < 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "%.150s must be a PEM certificate chain, and %.150s its unencrypted key",
                       files->cert_path, files->key_path);
    }
    return rc >= 0;
}

static bool read_authorities(struct http_certificate *c, const char *path, char error[HTTP_ERROR_SIZE]) {
    struct text text;
    if (!path) {
        return true;
    }
    if (!read_pem(path, &text, error)) {
        return false;
    }
    const gnutls_datum_t pem = datum_of(&text);
    const int count = c->certificate_set_x509_trust_mem(c->credentials, &pem, GNUTLS_X509_FMT_PEM);
    text_release(&text);
    if (count <= 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "%.300s must hold the PEM certificate of at least one authority", path);
    }
    return count > 0;
}

struct http_certificate *http_certificate_load(const struct http_tls_files *files, char error[HTTP_ERROR_SIZE]) {
    struct http_certificate *c = calloc(1, sizeof(*c));
    if (!c) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load the certificate: out of memory");
        return NULL;
    }
    c->references = 1;
    if (load_library(c, error) && read_identity(c, files, error) && read_authorities(c, files->client_ca_path, error)) {
        return c;
    }
    http_certificate_unref(c);
    return NULL;
}

struct http_certificate *http_certificate_ref(struct http_certificate *c) {
    if (c) {
        c->references++;
    }
    return c;
}

void http_certificate_unref(struct http_certificate *c) {
    if (!c) {
        return;
    }
    if (atomic_fetch_sub(&c->references, 1) > 1) {
        return;
    }
    if (c->credentials) {
        c->certificate_free_credentials(c->credentials);
    }
    text_release(&c->chain);
    text_release(&c->key);
    free(c);
}

bool http_certificate_attach(const struct http_certificate *c, gnutls_session_t session) {
    return c->credentials_set(session, GNUTLS_CRD_CERTIFICATE, c->credentials) == 0;
}
