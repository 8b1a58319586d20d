/* The table of the actions that policies name. */
#include "cli/gateways/s3/auth/actions.h"

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/auth/acl.h"
#include "crypto/check.h"

const struct s3_action_info *s3_action_info(enum s3_action action) {
#define ACTION_ROW(constant, name, resource, right, acl, permission) \
    [S3_##constant] = {name, S3_RESOURCE_##resource, S3_RIGHT_##right, S3_RESOURCE_##acl, S3_PERMISSION_##permission},
    static const struct s3_action_info actions[S3_ACTION_COUNT] = {
        [S3_CREATE_BUCKET] = {.name = "CreateBucket", .resource = S3_RESOURCE_BUCKET},
        [S3_LIST_ALL_MY_BUCKETS] = {.name = "ListAllMyBuckets", .resource = S3_RESOURCE_BUCKET},
        S3_ACTIONS(ACTION_ROW)};
    CHECK(action > S3_ACTION_NONE && action < S3_ACTION_COUNT);
    return &actions[action];
}

uint64_t s3_actions_on(bool objects) {
    uint64_t actions = 0;
    for (unsigned action = S3_ACTION_NONE + 1; action < S3_ACTION_COUNT; action++) {
        if ((s3_action_info(action)->resource == S3_RESOURCE_OBJECT) == objects) {
            actions |= S3_ACTION_BIT(action);
        }
    }
    return actions;
}
