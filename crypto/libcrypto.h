/* The functions of OpenSSL's libcrypto that libsodium lacks or runs more slowly. The library is loaded on demand:
 * linking it would make a short command about half again as slow. */
#ifndef SHOAL_LIBCRYPTO_H
#define SHOAL_LIBCRYPTO_H

/* The EVP interface allocates and looks up a provider for each digest, which costs more than hashing an S3 request. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <openssl/evp.h>
#include <openssl/md5.h>
#include <openssl/sha.h>

#define LIBCRYPTO_DIGEST(X, digest) X(digest##_Init) X(digest##_Update) X(digest##_Final)
#define LIBCRYPTO_FUNCTIONS(X)    \
    X(EVP_CIPHER_fetch)           \
    X(EVP_CIPHER_free)            \
    X(EVP_aes_256_ecb)            \
    X(EVP_aes_256_gcm)            \
    X(EVP_CIPHER_CTX_new)         \
    X(EVP_CIPHER_CTX_free)        \
    X(EVP_CIPHER_CTX_ctrl)        \
    X(EVP_CIPHER_CTX_set_padding) \
    X(EVP_CipherInit_ex)          \
    X(EVP_CipherUpdate)           \
    X(EVP_CipherFinal_ex)         \
    X(EVP_md5)                    \
    X(EVP_MD_CTX_new)             \
    X(EVP_MD_CTX_free)            \
    X(EVP_DigestInit_ex)          \
    X(EVP_DigestUpdate)           \
    X(EVP_DigestFinal_ex)         \
    LIBCRYPTO_DIGEST(X, MD5)      \
    LIBCRYPTO_DIGEST(X, SHA1)     \
    LIBCRYPTO_DIGEST(X, SHA256)   \
    LIBCRYPTO_DIGEST(X, SHA512)

struct libcrypto {
#define DECLARE(name) __typeof__(name) *(name);
    LIBCRYPTO_FUNCTIONS(DECLARE)
#undef DECLARE
};

/* Returns NULL, or the cause of a failure. The library is never unloaded. */
const char *libcrypto_load(void);

/* Any thread may call this once libcrypto_load has succeeded in one. The result belongs to the calling thread. */
const struct libcrypto *libcrypto(void);

#endif
