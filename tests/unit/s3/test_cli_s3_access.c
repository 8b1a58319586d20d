/* The decisions of the S3 gateway, as tables: key rights, ACLs, policies and lifecycle rules. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/auth/policy_condition.h"
#include "crypto/count_of.h"
#include "tests/unit/test.h"

#define DAY_MS UINT64_C(86400000)

static const struct s3_key owner = {.name = "owner"}, alice = {.name = "alice"}, bob = {.name = "bob"};

static struct s3_bucket *new_bucket(void) {
    return s3_bucket_new("b", &(struct shoal_bucket_record){.owner = "owner"});
}

/* Documents are written with single quotes. */
static enum s3_error apply(struct s3_bucket *b, enum s3_setting setting, const char *format, const char *part) {
    struct s3_refusal why;
    const char *slot = strchr(format, '@');
    char *text = http_arena_printf(&b->arena, "%.*s%s%s", (int)(slot - format), format, part, slot + 1);
    for (char *quote = strchr(text, '\''); quote; quote = strchr(quote, '\'')) {
        *quote = '"';
    }
    return s3_bucket_apply(b, setting, text, strlen(text), &why) ? S3_OK : why.error;
}

static enum s3_error set_policy(struct s3_bucket *b, const char *statements) {
    return apply(b, S3_SETTING_POLICY, "{'Version':'2012-10-17','Statement':[@]}", statements);
}

static bool allows(const struct s3_key *caller, const struct s3_bucket *b, enum s3_action action, const char *key) {
    return s3_allows(&(struct s3_request){.caller = caller}, b, action, key, NULL);
}

/* ---- keys and ACLs ---------------------------------------------------------------------------------------------- */

TEST(a_bucket_is_private_by_default) {
    struct s3_bucket *b = new_bucket();
    (void)state;
    for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
        assert_true(allows(&owner, b, action, "k"));
        assert_false(allows(&alice, b, action, "k") || allows(NULL, b, action, "k"));
    }
    s3_bucket_unref(b);
}

TEST(the_longest_prefix_of_a_key_decides) {
    static const struct {
        enum s3_action action;
        bool allowed;
        const char *key;
    } cases[] = {{S3_GET_OBJECT, true, "app/x"},
                 {S3_GET_OBJECT, false, "apple"},
                 {S3_PUT_OBJECT, true, "app/x"},
                 {S3_PUT_OBJECT, false, "app/fixed/x"},
                 {S3_GET_OBJECT, true, "app/fixed/x"},
                 {S3_DELETE_OBJECT, true, "app/fixed/tmp/x"},
                 {S3_LIST_BUCKET, true, "app/"},
                 {S3_LIST_BUCKET, false, "app"},
                 {S3_LIST_BUCKET, false, NULL},
                 {S3_HEAD_BUCKET, true, NULL},
                 {S3_DELETE_BUCKET, false, NULL},
                 {S3_PUT_BUCKET_POLICY, false, NULL},
                 {S3_BYPASS_GOVERNANCE_RETENTION, false, "app/x"}};
    struct s3_key key = {.name = "app", .access_key = "SH345678901234567890", .secret_key = "12345678"}, stored;
    struct s3_bucket *b = new_bucket();
    (void)state;
    s3_key_set_rights(&key, "other", "", S3_RIGHTS_ALL, true);
    s3_key_set_rights(&key, "b", "app/", S3_RIGHT_READ | S3_RIGHT_WRITE, true);
    s3_key_set_rights(&key, "b", "app/fixed/", S3_RIGHT_WRITE, false);
    s3_key_set_rights(&key, "b", "app/fixed/tmp/", S3_RIGHT_WRITE, true);
    char *json = s3_key_encode(&key);
    assert_true(s3_key_decode(json, strlen(json), &stored));
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        if (allows(&stored, b, cases[i].action, cases[i].key) != cases[i].allowed) {
            fail_msg("case %zu", i);
        }
    }
    s3_key_set_rights(&key, S3_ALL_BUCKETS, "", S3_RIGHTS_ALL, true);
    assert_true(allows(&key, b, S3_PUT_OBJECT, "app/fixed/x"));
    s3_key_set_rights(&key, "b", "", S3_RIGHTS_ALL, false);
    assert_true(s3_key_reaches(&key, "other") && !s3_key_reaches(&key, "b"));
    free(json);
    s3_key_release(&key);
    s3_key_release(&stored);
    s3_bucket_unref(b);
}

TEST(a_denial_overrides_ownership_and_policy) {
    struct s3_key key = owner;
    struct s3_bucket *b = new_bucket();
    (void)state;
    assert_int_equal(set_policy(b, "{'Effect':'Allow','Principal':'*','Action':'*','Resource':'*'}"), S3_OK);
    s3_key_set_rights(&key, "b", "secret/", S3_RIGHT_READ, false);
    assert_true(allows(&key, b, S3_GET_OBJECT, "x") && !allows(&key, b, S3_GET_OBJECT, "secret/x"));
    assert_true(s3_is_hidden(&(struct s3_request){.caller = &key, .settings = b}, "secret/"));
    s3_key_release(&key);
    s3_bucket_unref(b);
}

TEST(acl_headers_become_grants) {
    static const struct {
        struct http_pair header;
        const char *acl; /* NULL: refused */
    } cases[] = {{{"x-amz-acl", "private"}, ""},
                 {{"x-amz-acl", "public-read-write"}, "*all=1 *all=2 alice=f"},
                 {{"x-amz-acl", "bucket-owner-read"}, "owner=1 alice=f"},
                 {{"x-amz-acl", "public"}, NULL},
                 {{"x-amz-grant-read-acp", "id=\"bob\", id = carol"}, "bob=4 carol=4"},
                 {{"x-amz-grant-write", "uri=http://acs.amazonaws.com/groups/global/AuthenticatedUsers"}, "*keys=2"},
                 {{"x-amz-grant-read", "id=*all"}, NULL},
                 {{"x-amz-grant-read", "id=a=f"}, NULL},
                 {{"x-amz-grant-read", "bob"}, NULL}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char acl[S3_ACL_TEXT_MAX];
        bool read = s3_acl_from_headers(&cases[i].header, 1, (struct s3_acl_owners){"alice", "owner"}, acl,
                                        &(struct s3_refusal){0});
        assert_string_equal(read ? acl : "refused", cases[i].acl ? cases[i].acl : "refused");
    }
}

TEST(acls_grant_only_their_permissions) {
    const struct s3_object_facts object = {.owner = "alice", .acl = "*all=1"};
    const struct s3_request anonymous = {0}, by_alice = {.caller = &alice};
    struct s3_bucket *b = new_bucket();
    (void)state;
    b->acl = "*keys=1 bob=2";
    assert_false(s3_allows(&anonymous, b, S3_GET_OBJECT, "k", &object) || allows(&alice, b, S3_LIST_BUCKET, NULL));
    b->documents[S3_SETTING_PUBLIC_ACLS] = S3_PUBLIC_ACLS_DOCUMENT;
    assert_true(allows(&alice, b, S3_LIST_BUCKET, NULL) && !allows(NULL, b, S3_LIST_BUCKET, NULL));
    assert_true(allows(&bob, b, S3_PUT_OBJECT, "k") && !allows(&alice, b, S3_PUT_OBJECT, "k"));
    assert_false(allows(&bob, b, S3_GET_OBJECT, "k") || allows(&bob, b, S3_DELETE_OBJECT_VERSION, "k"));
    assert_true(s3_allows(&anonymous, b, S3_GET_OBJECT, "k", &object));
    assert_false(s3_allows(&anonymous, b, S3_GET_OBJECT_TAGGING, "k", &object));
    assert_int_equal(apply(b, S3_SETTING_PUBLIC_ACCESS,
                           "<PublicAccessBlockConfiguration>@</PublicAccessBlockConfiguration>",
                           "<IgnorePublicAcls>true</IgnorePublicAcls>"),
                     S3_OK);
    assert_false(s3_allows(&anonymous, b, S3_GET_OBJECT, "k", &object) || allows(&alice, b, S3_LIST_BUCKET, NULL));
    assert_true(s3_allows(&by_alice, b, S3_PUT_OBJECT_ACL, "k", &object));
    b->ownership = S3_BUCKET_OWNER_ENFORCED;
    assert_false(s3_allows(&by_alice, b, S3_GET_OBJECT, "k", &object) || allows(&bob, b, S3_PUT_OBJECT, "k"));
    s3_bucket_unref(b);
}

/* ---- policies --------------------------------------------------------------------------------------------------- */

#define PUBLIC_GET "'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'arn:aws:s3:::b/*'"

TEST(a_policy_with_an_unknown_part_is_refused) {
    static const char *const statements[] = {
        "",
        "{" PUBLIC_GET ",'Conditions':{}}",
        "{" PUBLIC_GET ",'Effect':'Deny'}",
        "{" PUBLIC_GET ",'NotAction':'s3:PutObject'}",
        "{" PUBLIC_GET ",'Condition':[]}",
        "{" PUBLIC_GET ",'Condition':{'StringEqual':{'s3:prefix':'a'}}}",
        "{" PUBLIC_GET ",'Condition':{'NullIfExists':{'s3:prefix':'true'}}}",
        "{" PUBLIC_GET ",'Condition':{'StringEquals':{'aws:SourceVpc':'a'}}}",
        "{" PUBLIC_GET ",'Condition':{'StringEquals':{'s3:prefixes':'a'}}}",
        "{" PUBLIC_GET ",'Condition':{'StringEquals':{'s3:prefix':[]}}}",
        "{" PUBLIC_GET ",'Condition':{'StringEquals':{'s3:prefix':'${aws:PrincipalTag/x}'}}}",
        "{" PUBLIC_GET ",'Condition':{'IpAddress':{'aws:SourceIp':'10.0.0.0/33'}}}",
        "{" PUBLIC_GET ",'Condition':{'Bool':{'aws:SecureTransport':'yes'}}}",
        "{" PUBLIC_GET ",'Condition':{'DateLessThan':{'aws:CurrentTime':'soon'}}}",
        "{" PUBLIC_GET "},{'Effect':'deny','Principal':'*','Action':'*','Resource':'*'}",
        "{'Effect':'Deny','Principal':'*','Action':'s3:GetObjects','Resource':'*'}",
        "{'Effect':'Deny','Principal':'*','Action':'*','Resource':'arn:aws:s3:::other/*'}",
        "{'Effect':'Deny','Principal':'*','Action':'*','Resource':'b/*'}",
        "{'Effect':'Deny','Principal':{'Service':'x'},'Action':'*','Resource':'*'}",
        "{'Effect':'Deny','Principal':{'AWS':'arn:aws:iam::1:role/x'},'Action':'*','Resource':'*'}",
        "{'Effect':'Deny','Action':'*','Resource':'*'}",
        "{'Effect':'Allow','NotPrincipal':{'AWS':'bob'},'Action':'*','Resource':'*'}"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(statements); i++) {
        struct s3_bucket *b = new_bucket();
        if (set_policy(b, statements[i]) != S3_MalformedPolicy || b->policy) {
            fail_msg("accepted: %s", statements[i]);
        }
        s3_bucket_unref(b);
    }
}

#define ON_ALL(effect, actions, condition) \
    "{'Effect':'" effect "','Principal':'*','Action':[" actions "],'Resource':'*','Condition':{" condition "}}"
#define TAGGED "'StringEquals':{'s3:ExistingObjectTag/a':'b'}"

/* The owner stands for a caller that a Deny must stop, and alice for one that only an Allow admits. */
TEST(a_policy_with_a_flaw_fails_safe) {
    static const struct {
        const char *statement;
        enum s3_action action;
        bool has_flaw, allows_owner;
    } cases[] = {{ON_ALL("Deny", "'s3:*'", TAGGED), S3_DELETE_OBJECT, true, false},
                 {ON_ALL("Deny", "'s3:*'", TAGGED), S3_GET_OBJECT, true, true},
                 {ON_ALL("Deny", "'s3:*'", TAGGED), S3_LIST_BUCKET, true, true},
                 {ON_ALL("Deny", "'s3:Get*'", TAGGED), S3_GET_BUCKET_ACL, false, true},
                 {ON_ALL("Allow", "'s3:PutObject'", "'StringNotEquals':{'s3:ExistingObjectTag/a':'b'}"), S3_PUT_OBJECT,
                  true, true},
                 {ON_ALL("Deny", "'s3:ListBucket','s3:GetObject'", "'StringLike':{'s3:prefix':'a*'}"), S3_GET_OBJECT,
                  true, false},
                 {ON_ALL("Deny", "'s3:ListBucket','s3:GetBucketAcl'", "'StringLike':{'s3:prefix':'*'}"),
                  S3_GET_BUCKET_ACL, false, true},
                 {ON_ALL("Deny", "'s3:GetObject'", "'StringEquals':{'s3:x-amz-acl':'a'}"), S3_GET_OBJECT, true, false},
                 {ON_ALL("Deny", "'s3:*'", "'StringEquals':{'s3:x-amz-acl':'a'}"), S3_GET_OBJECT, false, true},
                 {ON_ALL("Deny", "'s3:*'", "'StringEquals':{'aws:SourceIp':'10.0.0.0/8'}"), S3_GET_OBJECT, true, false},
                 {ON_ALL("Allow", "'s3:*'", "'NotIpAddress':{'aws:Referer':'10.0.0.0/8'}"), S3_GET_OBJECT, true, true},
                 {"{'Effect':'Deny','Principal':'*','Action':'s3:GetObject','Resource':'arn:aws:s3:::b'}",
                  S3_GET_OBJECT, true, true}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct s3_bucket *b = new_bucket();
        if (set_policy(b, cases[i].statement) != S3_OK || (s3_policy_flaw(b->policy) != NULL) != cases[i].has_flaw ||
            allows(&owner, b, cases[i].action, "k") != cases[i].allows_owner ||
            allows(&alice, b, cases[i].action, "k")) {
            fail_msg("case %zu", i);
        }
        s3_bucket_unref(b);
    }
}

TEST(statements_select_by_principal_action_and_resource) {
    static const struct {
        const struct s3_key *caller;
        enum s3_action action;
        bool allowed;
        const char *key;
    } cases[] = {{&alice, S3_PUT_OBJECT, true, "home/alice/x"},
                 {&alice, S3_PUT_OBJECT, false, "home/bob/x"},
                 {NULL, S3_PUT_OBJECT, false, "home//x"},
                 {&bob, S3_DELETE_OBJECT, false, "home/bob/x"},
                 {&alice, S3_LIST_BUCKET, true, "x"},
                 {&bob, S3_LIST_BUCKET, false, "x"},
                 {&owner, S3_GET_OBJECT, false, "\xc3\xa9.key"},
                 {&owner, S3_GET_OBJECT, true, "ab.key"},
                 {&owner, S3_DELETE_BUCKET, false, NULL},
                 {&owner, S3_DELETE_BUCKET_POLICY, true, NULL}};
    struct s3_bucket *b = new_bucket();
    (void)state;
    assert_int_equal(
        set_policy(
            b,
            "{'Effect':'Allow','Principal':'*','NotAction':'s3:Delete*','Resource':'arn:aws:s3:::b/home/"
            "${aws:username}/*'},"
            "{'Effect':'Allow','Principal':{'AWS':['arn:aws:iam:::user/"
            "alice']},'Action':'S3:listbucket','Resource':'arn:aws:s3:::b'},"
            "{'Effect':'Deny','Principal':{'AWS':'*'},'Action':'*','Resource':'arn:aws:s3:::b/?.key'},"
            "{'Effect':'Deny','NotPrincipal':{'CanonicalUser':'alice'},'Action':'*','NotResource':'arn:aws:s3:::b/*'}"),
        S3_OK);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        if (allows(cases[i].caller, b, cases[i].action, cases[i].key) != cases[i].allowed) {
            fail_msg("case %zu", i);
        }
    }
    b->restricts_public_policy = true;
    assert_false(allows(&alice, b, S3_PUT_OBJECT, "home/alice/x"));
    b->unreadable = true;
    assert_true(!allows(&owner, b, S3_GET_OBJECT, "x") && allows(&owner, b, S3_PUT_BUCKET_POLICY, NULL));
    s3_bucket_unref(b);
}

TEST(conditions_follow_iam) {
    static const struct {
        const char *condition;
        bool holds, is_public;
    } cases[] = {{"'IpAddress':{'aws:SourceIp':['::1','10.1.0.0/17']}", true, false},
                 {"'IpAddress':{'aws:SourceIp':'10.1.128.0/17'}", false, false},
                 {"'IpAddress':{'aws:SourceIp':'0.0.0.0/0'}", true, true},
                 {"'NotIpAddress':{'aws:SourceIp':['::1','10.0.0.0/8']}", false, true},
                 {"'Bool':{'aws:SecureTransport':false}", true, true},
                 {"'StringLike':{'aws:referer':'https://*.example.org/*'}", true, true},
                 {"'StringEquals':{'aws:Referer':'https://*.example.org/*'}", false, true},
                 {"'StringEqualsIgnoreCase':{'aws:username':'ALICE'}", true, false},
                 {"'StringEquals':{'s3:x-amz-acl':'private'}", false, true},
                 {"'StringNotEquals':{'s3:x-amz-acl':'private'}", true, true},
                 {"'StringEqualsIfExists':{'s3:x-amz-acl':'private'}", true, true},
                 {"'Null':{'s3:x-amz-acl':'true','aws:Referer':'false'}", true, true},
                 {"'Null':{'s3:x-amz-acl':'true','aws:Referer':'true'}", false, true},
                 {"'StringLike':{'s3:x-amz-copy-source':'b/secret/*'}", true, true},
                 {"'NumericLessThanEquals':{'s3:max-keys':10}", true, true},
                 {"'NumericLessThan':{'s3:max-keys':'10'}", false, true},
                 {"'DateLessThan':{'aws:CurrentTime':'1970-01-03T00:00:00Z'}", true, true},
                 {"'DateGreaterThan':{'aws:CurrentTime':'1970-01-03T00:00:00Z'}", false, true},
                 {"'StringEquals':{'s3:ExistingObjectTag/team':'a b'}", true, true},
                 {"'StringEquals':{'s3:RequestObjectTag/team':'a b'}", false, true},
                 {"'ForAllValues:StringEquals':{'s3:RequestObjectTagKeys':['x','y','z']}", true, true},
                 {"'ForAllValues:StringEquals':{'s3:RequestObjectTagKeys':'x'}", false, true},
                 {"'ForAnyValue:StringNotEquals':{'s3:RequestObjectTagKeys':'x'}", true, true},
                 {"'ForAnyValue:StringNotEquals':{'s3:x-amz-acl':'x'}", false, true}};
    static const struct http_pair headers[] = {
        {"referer", "https://www.example.org/a"}, {"x-amz-copy-source", "/b/%73ecret/x"}, {"x-amz-tagging", "x=1&y=2"}};
    const struct s3_request r = {.caller = &alice,
                                 .client_address = "10.1.127.3",
                                 .time_ms = DAY_MS,
                                 .headers = headers,
                                 .header_count = COUNT_OF(headers),
                                 .query = &(struct http_pair){"max-keys", "10"},
                                 .query_count = 1};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct s3_bucket *b = new_bucket();
        const enum s3_action action = strstr(cases[i].condition, "max-keys") ? S3_LIST_BUCKET : S3_PUT_OBJECT_TAGGING;
        const char *statement = http_arena_printf(&b->arena, ON_ALL("Allow", "'s3:%s'", "%s"),
                                                  s3_action_info(action)->name, cases[i].condition);
        if (set_policy(b, statement) != S3_OK || s3_policy_flaw(b->policy) ||
            s3_allows(&r, b, action, "k", &(struct s3_object_facts){.tags = "team=a%20b"}) != cases[i].holds ||
            s3_policy_is_public(b->policy) != cases[i].is_public) {
            fail_msg("%s", cases[i].condition);
        }
        s3_bucket_unref(b);
    }
}

TEST(patterns_backtrack_and_escape) {
    static const struct {
        const char *pattern, *text;
        bool matches;
    } cases[] = {
        {"*", "", true},       {"a*b*c", "abxbcc", true}, {"a*b", "abx", false}, {"?", "", false},
        {"a${*}", "a*", true}, {"a${*}", "ab", false},    {"$x", "$x", true},    {"*${aws:userid}", "bobbob", true},
        {"a**?", "a", false},  {"", "a", false}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        if (s3_pattern_matches(cases[i].pattern, cases[i].text, "bob", S3_MATCH_WILDCARDS) != cases[i].matches) {
            fail_msg("%s on %s", cases[i].pattern, cases[i].text);
        }
    }
}

/* ---- lifecycle -------------------------------------------------------------------------------------------------- */

#define RULE(text) "<Rule><Status>Enabled</Status>" text "</Rule>"
#define AFTER_A_DAY "<Expiration><Days>1</Days></Expiration>"

static enum s3_error set_rules(struct s3_bucket *b, const char *rules) {
    return apply(b, S3_SETTING_LIFECYCLE, "<LifecycleConfiguration>@</LifecycleConfiguration>", rules);
}

/* Ignoring any of these parts would remove more than the user has asked for. */
TEST(a_rule_with_an_unknown_part_is_refused) {
    static const char *const rules[] = {RULE("<Filter><Prefx>a</Prefx></Filter>" AFTER_A_DAY),
                                        RULE("<Filter>logs/</Filter>" AFTER_A_DAY),
                                        RULE("<Filter><Prefix><a/></Prefix></Filter>" AFTER_A_DAY),
                                        RULE("<Filter/><Prefix>a</Prefix>" AFTER_A_DAY),
                                        RULE("<Filter><And/><Prefix>a</Prefix></Filter>" AFTER_A_DAY),
                                        RULE("<Filter><Tag><Key>a</Key></Tag></Filter>" AFTER_A_DAY),
                                        RULE("<Expiration><Days>0</Days></Expiration>"),
                                        RULE("<Expiration><Date>2030-01-01T12:00:00Z</Date></Expiration>"),
                                        RULE("<Transition><Days>1</Days></Transition>" AFTER_A_DAY),
                                        RULE("")};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        struct s3_bucket *b = new_bucket();
        if (set_rules(b, rules[i]) == S3_OK) {
            fail_msg("accepted: %s", rules[i]);
        }
        s3_bucket_unref(b);
    }
}

TEST(rules_are_due_at_the_next_midnight) {
    static const struct {
        enum s3_item_kind kind;
        const char *key, *tags;
        uint64_t size, newer, day; /* 0: never */
    } cases[] = {{S3_ITEM_CURRENT, "logs/a", NULL, 0, 0, 12},     {S3_ITEM_CURRENT, "log", NULL, 0, 0, 0},
                 {S3_ITEM_LONE_MARKER, "logs/a", NULL, 0, 0, 12}, {S3_ITEM_NONCURRENT, "logs/a", NULL, 0, 0, 0},
                 {S3_ITEM_CURRENT, "logs/a", "t=1&u=", 6, 0, 1},  {S3_ITEM_CURRENT, "lo", "t=1&u=", 5, 0, 0},
                 {S3_ITEM_CURRENT, "lo", "t=1", 6, 0, 0},         {S3_ITEM_NONCURRENT, "long", NULL, 0, 2, 14},
                 {S3_ITEM_NONCURRENT, "long", NULL, 0, 1, 0},     {S3_ITEM_UPLOAD, "long", NULL, 0, 0, 15}};
    struct s3_bucket *b = new_bucket();
    (void)state;
    assert_int_equal(
        set_rules(
            b,
            RULE("<Prefix>logs/</Prefix>" AFTER_A_DAY) RULE(
                "<Filter><And><Prefix>lo</Prefix><Tag><Key>t</Key><Value>1</Value></Tag><Tag><Key>u</Key><Value/></Tag>"
                "<ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></And></"
                "Filter><Expiration><Date>1970-01-02T00:00:00Z</Date></Expiration>")
                RULE("<Prefix>long</Prefix><NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays>"
                     "<NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
                     "<AbortIncompleteMultipartUpload><DaysAfterInitiation>4</DaysAfterInitiation></"
                     "AbortIncompleteMultipartUpload>") "<Rule><Status>Disabled</Status>" AFTER_A_DAY "</Rule>"),
        S3_OK);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct s3_lifecycle_item item = {.kind = cases[i].kind,
                                               .key = cases[i].key,
                                               .size = cases[i].size,
                                               .since_ms = 10 * DAY_MS + 1,
                                               .newer = cases[i].newer,
                                               .tags = cases[i].tags};
        if (s3_lifecycle_due_ms(b->lifecycle, &item, NULL) != (cases[i].day ? cases[i].day * DAY_MS : S3_NEVER)) {
            fail_msg("case %zu", i);
        }
    }
    assert_string_equal(s3_lifecycle_prefix(&b->arena, b->lifecycle, false), "lo");
    assert_string_equal(s3_lifecycle_prefix(&b->arena, b->lifecycle, true), "long");
    s3_bucket_unref(b);
}
