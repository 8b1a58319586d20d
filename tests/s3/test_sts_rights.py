"""A seed draws a key's rights, a bucket's policy and ACL, session policies and requests. A token must be allowed
exactly if its key is allowed and the model below finds every needed action in its policy.

STS_SEEDS=N runs the first N seeds."""

import base64
import collections
import fnmatch
import hashlib
import os
import pathlib
import random
import re

import pytest

from policies import ARN, policy, statement

NAMES = ["a/1", "a/2", "b/1"]
TAGS = "<Tagging><TagSet/></Tagging>"
RETENTION = "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate></Retention>"
COPY = {"x-amz-copy-source": "{bucket}/{source}"}
# An action applies to the bucket, unless "@name", "@source" or "@service" follows it. A request may fail after it has
# been authorized: the upload does not exist, the bucket is not empty, and a new setting is malformed.
Request = collections.namedtuple("Request", "method target actions headers body", defaults=({}, ""))


def on_object(method, query, actions, *more):
    needed = " ".join(action if "@" in action else action + "@name" for action in actions.split())
    return Request(method, "/{bucket}/{name}" + query, needed, *more)


def on_setting(selector, name, deletion="Put"):
    verbs = {"GET": "Get", "PUT": "Put", "DELETE": deletion}
    return [Request(method, "/{bucket}?" + selector, verb + name) for method, verb in verbs.items() if verb]


REQUESTS = [
    Request("GET", "/", "ListAllMyBuckets@service"),
    Request("PUT", "/{bucket}", "CreateBucket"),
    Request("PUT", "/{bucket}", "CreateBucket PutBucketAcl", {"x-amz-acl": "public-read"}),
    Request("HEAD", "/{bucket}", "ListBucket"),
    Request("DELETE", "/{bucket}", "DeleteBucket"),
    Request("GET", "/{bucket}?prefix={name}", "ListBucket"),
    Request("GET", "/{bucket}?list-type=2&prefix={name}", "ListBucket"),
    Request("GET", "/{bucket}?versions&prefix={name}", "ListBucketVersions"),
    Request("GET", "/{bucket}?uploads&prefix={name}", "ListBucketMultipartUploads"),
    Request("GET", "/{bucket}?location", "GetBucketLocation"),
    Request("GET", "/{bucket}?policyStatus", "GetBucketPolicyStatus"),
    Request("GET", "/{bucket}?requestPayment", "GetBucketRequestPayment"),
    Request("POST", "/{bucket}?delete", "DeleteObject@name", {}, "<Delete><Object><Key>{name}</Key></Object></Delete>"),
    *on_setting("acl", "BucketAcl", None),
    *on_setting("versioning", "BucketVersioning", None),
    *on_setting("object-lock", "BucketObjectLockConfiguration", None),
    *on_setting("notification", "BucketNotification", None),
    *on_setting("policy", "BucketPolicy", "Delete"),
    *on_setting("minioMode", "BucketPolicy", "Delete"),
    *on_setting("website", "BucketWebsite", "Delete"),
    *on_setting("publicAccessBlock", "BucketPublicAccessBlock"),
    *on_setting("ownershipControls", "BucketOwnershipControls"),
    *on_setting("cors", "BucketCORS"),
    *on_setting("lifecycle", "LifecycleConfiguration"),
    *on_setting("tagging", "BucketTagging"),
    *on_setting("encryption", "EncryptionConfiguration"),
    on_object("GET", "", "GetObject"),
    on_object("HEAD", "", "GetObject"),
    on_object("GET", "?versionId=null", "GetObjectVersion"),
    on_object("GET", "?attributes", "GetObject GetObjectAttributes", {"x-amz-object-attributes": "ETag"}),
    on_object("PUT", "", "PutObject"),
    on_object("PUT", "", "PutObject GetObject", {"if-match": '"other"'}),
    on_object("PUT", "", "PutObject PutObjectAcl", {"x-amz-acl": "public-read"}),
    on_object("PUT", "", "PutObject PutObjectTagging", {"x-amz-tagging": "t=1"}),
    on_object("PUT", "", "PutObject GetObject@source", COPY),
    on_object("DELETE", "", "DeleteObject"),
    on_object("DELETE", "?versionId=null", "DeleteObjectVersion"),
    on_object("GET", "?acl", "GetObjectAcl"),
    on_object("PUT", "?acl", "PutObjectAcl", {"x-amz-acl": "private"}),
    on_object("GET", "?tagging", "GetObjectTagging"),
    on_object("PUT", "?tagging", "PutObjectTagging", {}, TAGS),
    on_object("DELETE", "?tagging", "DeleteObjectTagging"),
    on_object("GET", "?retention", "GetObjectRetention"),
    on_object("PUT", "?retention", "PutObjectRetention", {}, RETENTION),
    on_object("GET", "?legal-hold", "GetObjectLegalHold"),
    on_object("PUT", "?legal-hold", "PutObjectLegalHold", {}, "<LegalHold><Status>OFF</Status></LegalHold>"),
    on_object("POST", "?uploads", "PutObject"),
    on_object("PUT", "?uploadId={upload}&partNumber=1", "PutObject"),
    on_object("PUT", "?uploadId={upload}&partNumber=1", "PutObject GetObject@source", COPY),
    on_object("POST", "?uploadId=none", "PutObject"),
    on_object("GET", "?uploadId={upload}", "ListMultipartUploadParts"),
    on_object("DELETE", "?uploadId=none", "AbortMultipartUpload"),
]
ACTIONS = sorted({"s3:" + action.split("@")[0] for request in REQUESTS for action in request.actions.split()})


def draw_statement(draw, bucket, effect):
    if draw.random() < 0.15:
        condition = {draw.choice(["StringLike", "StringNotLike"]): {"s3:prefix": "a/*"}}
        return statement(["s3:ListBucket*"], bucket, effect, Condition=condition) | {"Resource": [ARN + bucket]}
    actions = draw.sample(ACTIONS, 12) + draw.sample(["s3:Get*", "s3:Put*", "s3:*Object", "s3:Delete*"], 1)
    objects = draw.choice(["*", f"{bucket}/*", f"{bucket}/a/*", f"{bucket}/?/1", "*/b/*", "other/*"])
    return {
        "Effect": effect,
        draw.choice(["Action", "Action", "NotAction"]): actions,
        draw.choice(["Resource", "Resource", "NotResource"]): [ARN + objects, ARN + draw.choice([bucket, "other"])],
    }


def applies(rule, action, resource, prefix):
    def names(element, text):
        patterns = rule.get(element) or rule["Not" + element]
        return any(fnmatch.fnmatchcase(text, pattern) for pattern in patterns) == (element in rule)

    for operator, test in rule.get("Condition", {}).items():
        if fnmatch.fnmatchcase(prefix, test["s3:prefix"]) != (operator == "StringLike"):
            return False
    return names("Action", "s3:" + action) and names("Resource", ARN + resource)


def model_allows(rules, request, values):
    resources = {"": "{bucket}", "name": "{bucket}/{name}", "source": "{bucket}/{source}", "service": ""}
    prefix = values["name"] if "prefix=" in request.target else ""
    for needed in request.actions.split():
        action, _, place = needed.partition("@")
        resource = resources[place].format(**values)
        if {rule["Effect"] for rule in rules if applies(rule, action, resource, prefix)} != {"Allow"}:
            return False
    return True


class World:
    """A bucket and a key, as the seed draws them."""

    def __init__(self, swarm, gateway, s3, bucket, draw):
        self.gateway, self.bucket = gateway, bucket
        self.key = swarm.new_key("for-" + bucket)
        swarm.shoal("key", "allow", self.key.name, bucket, draw.choice(["--owner", "--owner", "--read", "--write"]))
        for prefix in draw.sample(["a/", "a/1", "b/"], draw.randrange(3)):
            verb, right = draw.choice(["allow", "deny"]), draw.choice(["--read", "--write"])
            swarm.shoal("key", verb, self.key.name, f"{bucket}/{prefix}", right)
        s3.put_bucket_acl(Bucket=bucket, ACL=draw.choice(["private", "public-read", "public-read-write"]))
        self.uploads = {name: s3.create_multipart_upload(Bucket=bucket, Key=name)["UploadId"] for name in NAMES}
        self.setting = draw.choice(["policy", "minioMode"])
        self.policy = policy(
            statement(draw.sample(ACTIONS, 15), bucket + "*", Principal="*"),
            statement(draw.sample(ACTIONS, 4), bucket + "*", "Deny", Principal={"AWS": self.key.name}),
        )
        self.restore_policy()
        for name in NAMES:
            self.restore_object(name)

    def restore_policy(self):
        assert self.gateway.raw("PUT", f"/{self.bucket}?{self.setting}", body=self.policy.encode()).status == 204

    def restore_object(self, name):
        assert self.gateway.raw("PUT", f"/{self.bucket}/{name}", body=b"x").status == 200

    def allows(self, key, request, values):
        body = request.body.format(**values).encode()
        headers = {name: value.format(**values) for name, value in request.headers.items()}
        headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        response = self.gateway.raw(request.method, request.target.format(**values), headers, body, key=key)
        assert response.status < 500, response.body
        if response.status == 403 or b"<Code>AccessDenied<" in response.body:
            return False
        if request.actions == "DeleteBucketPolicy":
            self.restore_policy()
        elif "@name" in request.actions and request.method not in ("GET", "HEAD"):
            self.restore_object(values["name"])
        return True


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(int(os.environ.get("STS_SEEDS", "4"))))
def test_a_token_has_the_intersection_of_its_key_and_its_policy(swarm, gateway, s3, bucket, seed):
    draw = random.Random(seed)
    world = World(swarm, gateway, s3, bucket, draw)
    sessions = [([{"Effect": "Allow", "Action": ["*"], "Resource": ["*"]}], gateway.assume_role(world.key))]
    for _ in range(5):
        effects = ["Allow"] * draw.randint(1, 3) + ["Deny"] * draw.randrange(2)
        rules = [draw_statement(draw, bucket, effect) for effect in effects]
        sessions.append((rules, gateway.assume_role(world.key, Policy=policy(*rules))))

    seen = set()
    for request in REQUESTS:
        if world.setting == "minioMode":  # That mode discards the ACL of a put.
            request = request._replace(actions=request.actions.replace(" PutObjectAcl@name", ""))
        name, source = draw.sample(NAMES, 2)
        values = {"bucket": bucket, "name": name, "source": source, "upload": world.uploads[name]}
        by_key = world.allows(world.key, request, values)
        for rules, token in sessions:
            by_policy = model_allows(rules, request, values)
            assert world.allows(token, request, values) == (by_key and by_policy), (request, values, by_key, rules)
            seen.add((by_key, by_policy))
    assert {(True, True), (True, False)} <= seen


def test_the_requests_cover_every_route():
    """A preflight request has no credentials, and test_sts.py sends forms."""
    text = (pathlib.Path(__file__).resolve().parents[2] / "cli/gateways/s3/routes.h").read_text()
    routes = set(re.findall(r'"(GET|HEAD|PUT|POST|DELETE)", S3_ON_(BUCKET|OBJECT), "([^"+]*)', text))
    for request in REQUESTS:
        path, _, query = request.target.partition("?")
        selector = re.split("[=&]", query)[0].replace("prefix", "")
        routes.discard((request.method, "OBJECT" if "{name}" in path else "BUCKET", selector))
    assert routes == {("POST", "BUCKET", "")}
