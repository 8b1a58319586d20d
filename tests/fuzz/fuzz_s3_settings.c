/* Any bytes as a bucket policy, an XML setting, an ACL or a key's record. A document that is accepted is evaluated, and
 * its stored form must be accepted again and stay the same, or other gateways would read it differently. */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/buckets/website.h"
#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void evaluate(struct s3_bucket *b) {
    static const struct s3_key caller = {.name = "alice"};
    static const struct http_pair headers[] = {{"referer", "https://example.org/"}, {"x-amz-tagging", "a=1&b"}};
    const struct s3_request r = {
        .caller = &caller, .client_address = "10.0.0.1", .headers = headers, .header_count = 2};
    for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
        bool allowed = s3_allows(&r, b, action, "logs/\xc3\xa9", &(struct s3_object_facts){.tags = "a=1"});
        CHECK(!allowed || b->policy || b->key_policy || b->acl[0] != '\0');
    }
    for (unsigned kind = S3_ITEM_CURRENT; kind <= S3_ITEM_UPLOAD; kind++) {
        const struct s3_lifecycle_item item = {.kind = kind, .key = "logs/a", .size = 100, .tags = "a=1"};
        const char *prefix = s3_lifecycle_prefix(&b->arena, b->lifecycle, kind == S3_ITEM_UPLOAD);
        CHECK(s3_lifecycle_due_ms(b->lifecycle, &item, NULL) == S3_NEVER ||
              (prefix && strncmp(item.key, prefix, strlen(prefix)) == 0));
    }
    for (unsigned error = 0; b->website && error <= 404; error += 404) {
        const struct s3_url url = {"http", "b.localhost:3902", "logs/\xc3\xa9", "?a=1"};
        const char *location = NULL;
        unsigned status = s3_website_redirect(&b->arena, b->website, &url, error, &location);
        CHECK(status == 0 ? error != 0 || b->website->index : status / 100 == 3 && http_starts_with(location, "http"));
    }
}

static void try_setting(enum s3_setting setting, const char *text, size_t size) {
    const struct shoal_bucket_record record = {.owner = "owner"};
    struct s3_bucket *sent = s3_bucket_new("b", &record), *stored = s3_bucket_new("b", &record);
    struct s3_refusal why;
    if (s3_bucket_apply(sent, setting, text, size, &why)) {
        const char *document = sent->documents[setting];
        CHECK(s3_bucket_apply(stored, setting, document, strlen(document), &why));
        CHECK(strcmp(stored->documents[setting], document) == 0);
        evaluate(stored);
    }
    s3_bucket_unref(sent);
    s3_bucket_unref(stored);
}

static void check_acl(struct http_arena *a, const char *acl) {
    char again[S3_ACL_TEXT_MAX];
    const char *cause;
    struct s3_xml x;
    s3_xml_init(&x, "AccessControlPolicy");
    s3_acl_write(&x, acl, "owner");
    s3_xml_finish(&x);
    const struct s3_element *root = s3_xml_parse(a, x.text.bytes, x.text.size, &cause);
    CHECK(root && s3_acl_from_xml(root, "owner", again, &(struct s3_refusal){0}) && strlen(acl) == strlen(again));
    CHECK(s3_acl_permissions(acl, "alice", true) == s3_acl_permissions(again, "alice", true));
    s3_xml_release(&x);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct http_arena a = {0};
    const char *text = http_arena_copy(&a, data, size), *cause;
    const struct s3_element *root = s3_xml_parse(&a, data, size, &cause);
    char acl[S3_ACL_TEXT_MAX];
    struct s3_refusal why;
    struct s3_key key;
    for (unsigned setting = 0; setting < S3_SETTINGS; setting++) {
        try_setting(setting, text, size);
    }
    if (root ? s3_acl_from_xml(root, "owner", acl, &why)
             : s3_acl_from_headers(&(struct http_pair){"x-amz-grant-read", text}, 1,
                                   (struct s3_acl_owners){"owner", "owner"}, acl, &why)) {
        check_acl(&a, acl);
    }
    if (s3_key_decode(text, size, &key)) {
        char *json = s3_key_encode(&key);
        CHECK(json);
        free(json);
    }
    s3_key_release(&key);
    http_arena_release(&a);
    return 0;
}
