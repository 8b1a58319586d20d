/* The patterns and conditions of bucket policies. Pure. */
#ifndef SHOAL_S3_POLICY_CONDITION_H
#define SHOAL_S3_POLICY_CONDITION_H

#include "cli/gateways/s3/auth/policy.h"

struct s3_texts {
    const char **items;
    size_t count;
};

enum s3_match_flags {
    S3_MATCH_WILDCARDS = 1, /* '*' is any text, and '?' any character */
    S3_MATCH_ANY_CASE = 2
};
/* `user` replaces the variable ${aws:username}, which matches nothing if that is NULL. */
bool s3_pattern_matches(const char *pattern, const char *text, const char *user, unsigned flags);
/* Also subtracts its steps, each of which compares one character. The result is meaningless if none are left. */
bool s3_pattern_matches_within(const char *pattern, const char *text, const char *user, unsigned flags,
                               uint64_t *steps_left);
/* Refuses unknown variables, and all of them unless the policy's version `has_variables`. */
bool s3_pattern_check(const char *pattern, bool has_variables, struct s3_refusal *why);

#define S3_PRINCIPAL_PREFIX "arn:aws:iam::"
/* Returns the NAME in arn:aws:iam::NAME:root or in arn:aws:iam::ACCOUNT:user/NAME, and otherwise `principal` itself. */
const char *s3_principal_user(struct http_arena *arena, const char *principal);

struct s3_condition {
    const struct condition_operator *test;
    const struct condition_key *key;
    const char *tag; /* the part of the key after its slash */
    bool if_exists, for_all, for_any;
    struct s3_texts values;
    uint64_t unenforceable; /* the actions for which it cannot mean what it states */
};
/* `key` and the values must outlive the condition. */
bool s3_condition_init(struct s3_condition *c, struct http_arena *arena, const char *test, const char *key,
                       struct s3_texts values, struct s3_refusal *why);
/* Sets `unenforceable` for a statement with this set of actions. Returns the reason if there are any, or NULL. */
const char *s3_condition_bind(struct s3_condition *c, uint64_t actions, struct http_arena *arena);
/* `denies` is the effect of its statement. It tests the ID of a grantee, and otherwise the name (grantees.h). */
bool s3_condition_holds(const struct s3_condition *c, bool denies, const struct s3_attempt *attempt,
                        uint64_t *steps_left);
/* Whether a condition with this operator and key compares the user, and a match widens access. */
bool s3_condition_names_grantees(const char *test, const char *key, bool denies);
/* Whether only known users, or a narrow range of addresses, can satisfy it. */
bool s3_condition_identifies(const struct s3_condition *c);
/* Whether only known users can. */
bool s3_condition_needs_user(const struct s3_condition *c);

#endif
