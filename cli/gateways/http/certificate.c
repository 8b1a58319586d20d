/* The server's certificate, and its reloading. libmicrohttpd reads one only at its start, so each connection gets the
 * current credentials before its handshake, and keeps them until it closes. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/internal.h"

#define PEM_SIZE_MAX ((size_t)256 * 1024)

static bool read_pem(const char *path, struct text *out, char error[HTTP_ERROR_SIZE]) {
    const int cause = text_load(path, PEM_SIZE_MAX, out);
    if (cause != 0) {
        const char *reason = "it is not in PEM format; convert it with openssl";
        if (cause != EILSEQ) {
            reason = strerror(cause);
        }
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot read %.300s: %s", path, reason);
        return false;
    }
    return true;
}

/* GnuTLS also checks that the key belongs to the certificate. */
static bool parse(const struct http_server *s, struct http_certificate *c, char error[HTTP_ERROR_SIZE]) {
    const gnutls_datum_t chain = {(unsigned char *)c->chain.bytes, (unsigned)c->chain.size};
    const gnutls_datum_t key = {(unsigned char *)c->key.bytes, (unsigned)c->key.size};
    int rc = s->mhd.certificate_allocate_credentials(&c->credentials);
    if (rc >= 0) {
        rc = s->mhd.certificate_set_x509_key_mem(c->credentials, &chain, &key, GNUTLS_X509_FMT_PEM);
    }
    if (rc < 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "%.150s must be a PEM certificate chain, and %.150s its unencrypted key",
                       s->options.cert_path, s->options.key_path);
    }
    return rc >= 0;
}

static bool read_files(const struct http_server *s, struct http_certificate *c, char error[HTTP_ERROR_SIZE]) {
    if (!read_pem(s->options.cert_path, &c->chain, error)) {
        return false;
    }
    if (!read_pem(s->options.key_path, &c->key, error)) {
        return false;
    }
    return parse(s, c, error);
}

void http_certificate_unref(const struct http_server *s, struct http_certificate *c) {
    if (!c) {
        return;
    }
    if (atomic_fetch_sub(&c->references, 1) > 1) {
        return;
    }
    if (c->credentials) {
        s->mhd.certificate_free_credentials(c->credentials);
    }
    text_release(&c->chain);
    text_release(&c->key);
    free(c);
}

/* Follows links, as certbot and Kubernetes replace those. A pipe cannot be read twice, so it never changes. */
static bool note_change(const char *path, struct stat *seen) {
    struct stat now;
    if (stat(path, &now) != 0 || !S_ISREG(now.st_mode)) {
        return false;
    }
    const bool changed = now.st_ino != seen->st_ino || now.st_size != seen->st_size ||
                         now.st_ctim.tv_sec != seen->st_ctim.tv_sec || now.st_ctim.tv_nsec != seen->st_ctim.tv_nsec;
    *seen = now;
    return changed;
}

bool http_certificate_changed(struct http_server *s) {
    const bool chain_changed = note_change(s->options.cert_path, &s->chain_seen);
    const bool key_changed = note_change(s->options.key_path, &s->key_seen);
    return chain_changed || key_changed;
}

bool http_certificate_load(struct http_server *s, char error[HTTP_ERROR_SIZE]) {
    struct http_certificate *c = calloc(1, sizeof(*c));
    (void)http_certificate_changed(s); /* before the files are read, so that no later change is missed */
    if (!c) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load the certificate: out of memory");
        return false;
    }
    c->references = 1;
    if (!read_files(s, c, error)) {
        http_certificate_unref(s, c);
        return false;
    }
    http_certificate_unref(s, s->certificate);
    s->certificate = c;
    return true;
}

void http_certificate_reload(struct http_server *s) {
    char error[HTTP_ERROR_SIZE];
    if (!S_ISREG(s->chain_seen.st_mode) || !S_ISREG(s->key_seen.st_mode)) {
        s->options.log("keeping the old certificate: it was read from a pipe");
    } else if (http_certificate_load(s, error)) {
        s->options.log("reloaded the certificate %s", s->options.cert_path);
    } else {
        s->options.log("keeping the old certificate: %s", error);
    }
}

void http_certificate_attach(struct http_connection *connection) {
    const struct http_library *mhd = &connection->server->mhd;
    gnutls_session_t session =
        mhd->get_connection_info(connection->mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    (void)mhd->credentials_set(session, GNUTLS_CRD_CERTIFICATE,
                               connection->certificate->credentials); /* only replaces an entry */
}
