"""Static websites: their configuration, and the responses to browsers."""

import json
import re
import socket
from typing import Any

import pytest

from harness import Gateway, Response, Swarm, error_of, read_response
from objects import content

INDEX = {"IndexDocument": {"Suffix": "index.html"}}


@pytest.fixture(scope="module")
def web(swarm: Swarm) -> Gateway:
    return swarm.start_gateway("--website-domain", "web.test", "--website-listen", "127.0.0.1:0")


class Site:
    """A bucket that is public except for the prefix private/. Each page contains its own key."""

    def __init__(self, gateway: Gateway, bucket: str) -> None:
        self.gateway, self.s3, self.bucket, self.host = gateway, gateway.client(), bucket, f"{bucket}.web.test:81"
        public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject*"}
        policy = {"Statement": {**public, "NotResource": f"arn:aws:s3:::{bucket}/private/*"}}
        self.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
        self.configure(**INDEX)

    def configure(self, **configuration: Any) -> None:
        self.s3.put_bucket_website(Bucket=self.bucket, WebsiteConfiguration=configuration)

    def put(self, *keys: str, **options: Any) -> None:
        for key in keys:
            self.s3.put_object(Bucket=self.bucket, Key=key, Body=key.encode(), ContentType="text/html", **options)

    def send(self, target: str, headers: Any = None, method: str = "GET", key: Any = None) -> Response:
        return self.gateway.raw(method, target, {"host": self.host, **(headers or {})}, key=key)

    def get(self, target: str, headers: Any = None) -> tuple[int, str]:
        """The status, and the location of a redirect or else the body."""
        response = self.send(target, headers)
        return response.status, response.headers["location"] or response.body.decode()


@pytest.fixture
def site(web: Gateway, bucket: str) -> Site:
    return Site(web, bucket)


def rule(redirect: Any, **condition: str) -> Any:
    return {"Redirect": redirect, **({"Condition": condition} if condition else {})}


def test_a_configuration_is_stored_and_deleted(site: Site, other: Any, bucket: str) -> None:
    rules = [rule({"HostName": "a.test"}, KeyPrefixEquals="a")]
    configuration = {**INDEX, "ErrorDocument": {"Key": "é&.html"}, "RoutingRules": rules}
    site.configure(**configuration)
    assert configuration.items() <= site.s3.get_bucket_website(Bucket=bucket).items()
    assert error_of(other.delete_bucket_website, Bucket=bucket) == (403, "AccessDenied")
    site.put("index.html")
    site.s3.delete_bucket_website(Bucket=bucket)
    assert error_of(site.s3.get_bucket_website, Bucket=bucket) == (404, "NoSuchWebsiteConfiguration")
    assert site.send("/index.html").headers["x-amz-error-code"] == "NoSuchWebsiteConfiguration"


def test_an_invalid_configuration_changes_nothing(site: Site, bucket: str) -> None:
    for code, configuration in [
        ("MalformedXML", {"ErrorDocument": {"Key": "a"}}),
        ("MalformedXML", {**INDEX, "RedirectAllRequestsTo": {"HostName": "a.test"}}),
        ("MalformedXML", {**INDEX, "RoutingRules": [rule({})]}),
        ("InvalidArgument", {"IndexDocument": {"Suffix": "a/b"}}),
        ("InvalidArgument", {"IndexDocument": {"Suffix": ""}}),
        ("InvalidRequest", {"RedirectAllRequestsTo": {"HostName": "https://a.test"}}),
        ("InvalidRequest", {"RedirectAllRequestsTo": {"HostName": "a.test", "Protocol": "ftp"}}),
        ("InvalidRequest", {**INDEX, "RoutingRules": [rule({"HttpRedirectCode": "200"})]}),
        ("InvalidRequest", {**INDEX, "RoutingRules": [rule({"HostName": "a"}, HttpErrorCodeReturnedEquals="302")]}),
        ("InvalidRequest", {**INDEX, "RoutingRules": [rule({"ReplaceKeyWith": "a", "ReplaceKeyPrefixWith": "b"})]}),
        ("InvalidRequest", {**INDEX, "RoutingRules": [rule({"HostName": "a"})] * 51}),
    ]:
        assert error_of(site.configure, **configuration) == (400, code), configuration
    assert site.s3.get_bucket_website(Bucket=bucket).keys() == {"ResponseMetadata", "IndexDocument"}


def test_a_folder_has_its_index_document(site: Site) -> None:
    site.put("index.html", "a b/index.html", "page", "page/index.html", "/a.test/index.html")
    assert site.get("/") == site.get("/?list-type=2") == (200, "index.html")
    assert site.get("/a%20b/") == (200, "a b/index.html")
    assert site.get("/a%20b?x=1") == (302, "/a%20b/?x=1")
    assert site.get("/page") == (200, "page")
    assert site.get("//a.test") == (302, "/%2Fa.test/")
    for target in "/missing", "/missing/", "/" + "k" * 1024, "/" + "k" * 1023 + "/", "/_shoal/metrics":
        response = site.send(target)
        assert (response.status, response.headers.get_content_type()) == (404, "text/html")


def test_a_page_has_ranges_conditions_and_cors(site: Site, bucket: str) -> None:
    data = content(300_000)
    etag = site.s3.put_object(Bucket=bucket, Key="index.html", Body=data, ContentType="text/html")["ETag"]
    cors = {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}
    site.s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=cors)
    whole = site.send("/", {"origin": "https://a.test"})
    assert whole.body == data
    assert (whole.headers["content-type"], whole.headers["access-control-allow-origin"]) == ("text/html", "*")
    assert site.send("/", method="HEAD").headers["content-length"] == str(len(data))
    assert site.send("/", {"range": "bytes=5-9"}).body == data[5:10]
    assert site.send("/", {"if-none-match": etag}).status == 304
    assert site.send("/", {"origin": "https://a.test", "access-control-request-method": "GET"}, "OPTIONS").status == 200


def test_a_website_serves_only_what_anonymous_clients_may_read(site: Site, bucket: str) -> None:
    site.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    site.configure(**INDEX, ErrorDocument={"Key": "private/error"})
    site.put("private/a", "private/error", "private/b/index.html")
    site.put("private/shared", ACL="public-read")
    old = site.s3.put_object(Bucket=bucket, Key="deleted", Body=b"old")["VersionId"]
    site.s3.delete_object(Bucket=bucket, Key="deleted")
    assert site.get("/private/shared") == (200, "private/shared")
    denied = site.get("/private/missing")
    assert denied[0] == 403 and "private" not in denied[1]
    assert site.get("/private/a") == site.get("/private/b") == site.get("/private/b/") == denied
    assert site.get("/private%2Fa") == denied
    for target in "/x/../private/a", "/x/%2E%2E%2Fprivate/a", "/./private/a", "//private/a":
        assert site.get(target)[0] == 404, target
    assert site.send("/private/a", key=site.gateway.key).status == 403
    assert site.send(f"/deleted?versionId={old}").status == 404
    for method in "PUT", "POST", "DELETE":
        assert site.send("/private/shared", method=method, key=site.gateway.key).status == 405
    block = {"IgnorePublicAcls": True, "RestrictPublicBuckets": True}
    site.put("page")
    site.s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert site.get("/private/shared") == site.get("/page") == denied


def test_the_error_document_keeps_the_status(site: Site) -> None:
    site.configure(**INDEX, ErrorDocument={"Key": "error"})
    site.put("error")
    assert site.get("/missing") == site.get("/missing", {"range": "bytes=1-2", "if-none-match": "*"}) == (404, "error")
    assert site.get("/private/a") == (403, "error")
    assert site.send("/missing", method="HEAD").status == 404


def test_routing_rules_apply_before_the_lookup_or_after_its_error(site: Site) -> None:
    elsewhere = {"HostName": "a.test", "ReplaceKeyPrefixWith": "#!/", "HttpRedirectCode": "302"}
    rules = [
        rule(elsewhere, KeyPrefixEquals="app/", HttpErrorCodeReturnedEquals="404"),
        rule({"ReplaceKeyPrefixWith": "new/"}, KeyPrefixEquals="old/"),
        rule({"ReplaceKeyWith": "gone?a=1", "Protocol": "https"}, KeyPrefixEquals="o"),
        rule({"ReplaceKeyWith": "whole"}, HttpErrorCodeReturnedEquals="416"),
    ]
    site.put("old/a b", "app/page", "error")
    for error_document in {}, {"ErrorDocument": {"Key": "error"}}:
        site.configure(**INDEX, **error_document, RoutingRules=rules)
        assert site.get("/old/a%20b?x=1") == (301, f"http://{site.host}/new/a%20b?x=1")
        assert site.get("/other?x=1") == (301, f"https://{site.bucket}.web.test/gone?a=1")
        assert site.get("/app/page") == (200, "app/page")
        assert site.get("/app/missing") == (302, "http://a.test/#!/missing")
        assert site.get("/app/page", {"range": "bytes=99-"}) == (301, f"http://{site.host}/whole")
        assert site.get("/missing")[0] == 404
    site.configure(RedirectAllRequestsTo={"HostName": "a.test:8443", "Protocol": "https"})
    assert site.get("/app/page?x=1") == (301, "https://a.test:8443/app/page?x=1")


def test_a_request_cannot_choose_the_host_or_the_headers_of_a_redirect(site: Site, bucket: str) -> None:
    site.configure(**INDEX, RoutingRules=[rule({"ReplaceKeyPrefixWith": "new/"}, KeyPrefixEquals="old/")])
    assert site.get("/old/%0D%0Aa:b") == (301, f"http://{site.host}/new/%0D%0Aa%3Ab")
    for port in "@a.test", "81@a.test", "81/a", "81,a.test":
        assert site.get("/old/a", {"host": f"{bucket}.web.test:{port}"})[0] == 400, port


def test_an_object_redirects_but_its_copy_does_not(site: Site, bucket: str) -> None:
    site.put("moved", "private/moved", WebsiteRedirectLocation="https://a.test/b")
    assert site.get("/moved") == (301, "https://a.test/b")
    assert site.get("/private/moved")[0] == 403
    site.s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/moved")
    assert site.get("/copy") == (200, "moved")
    site.s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/copy", WebsiteRedirectLocation="/c")
    assert site.get("/copy") == (301, "/c")
    assert site.s3.head_object(Bucket=bucket, Key="copy")["ContentType"] == "text/html"


def test_the_website_port_serves_any_host_and_no_api(web: Gateway, swarm: Swarm, s3: Any) -> None:
    port = int(re.findall(r"^websites at http://127\.0\.0\.1:(\d+)$", web.out.read_text(), re.MULTILINE)[0])

    def get(host: Any, target: str = "/") -> tuple[int, bytes]:
        with socket.create_connection(("127.0.0.1", port)) as connection:
            connection.sendall(web.head("GET", target, {"host": host}))
            response = read_response(connection)
        return response.status, response.body

    s3.create_bucket(Bucket="www.example.test")
    Site(web, "www.example.test").put("index.html")
    for host in "WWW.example.test:80", "www.example.test.web.test", "www.example.test.localhost":
        assert get(host) == (200, b"index.html")
    for target in "/", "/www.example.test/index.html", "/_shoal/metrics":
        assert get("127.0.0.1", target)[0] == 404
    assert get(None)[0] == 400
    assert swarm.run("s3", "--website-domain", "localhost").returncode == 2
    assert swarm.run("s3", "--listen", "127.0.0.1:0", "--website-listen", f"127.0.0.1:{port}").returncode == 1
