/* Refuses the settings that need plain names in a bucket that its clients encrypt. */
#include "cli/gateways/s3/buckets/encrypted.h"

#include <string.h>

#include "cli/gateways/s3/auth/policy.h"
#include "crypto/name_cipher.h"

#define SEPARATORS "/*?"

bool s3_has_plain_name(const char *text) {
    for (text += strspn(text, SEPARATORS); *text != '\0'; text += strspn(text, SEPARATORS)) {
        const size_t size = strcspn(text, SEPARATORS);
        if (!name_cipher_has_form(text, size)) {
            return true;
        }
        text += size;
    }
    return false;
}

bool s3_suits_encrypted_bucket(const struct s3_bucket *draft, struct s3_refusal *why) {
    if (draft->lifecycle) {
        return s3_refuse(
            why, S3_InvalidRequest,
            "The bucket is encrypted by its clients, so the gateway cannot remove its files; use 'shoal rm' "
            "on a machine that has the key.");
    }
    if (draft->website) {
        return s3_refuse(why, S3_InvalidRequest, S3_ENCRYPTED_NAMES "; put the website into another bucket.");
    }
    const struct s3_policy *policy = draft->key_policy ? draft->key_policy : draft->policy;
    if (policy && s3_policy_has_key_pattern(policy, s3_has_plain_name)) {
        return s3_refuse(why, S3_MalformedPolicy, S3_ENCRYPTED_NAMES "; use the resource BUCKET/*.");
    }
    return true;
}
