"""S3 on a bucket with the layout fs."""

import itertools

import pytest
from harness import error_of
from objects import MIB, Upload, content, etag_of, multipart_etag, read

NUMBERS = itertools.count(1)
KEYS = ["a-b", "a.c/x", "a/", "a/b/c", "a/b/d-e", "a/b0", "a0", "b/é", "c/"]


@pytest.fixture
def tree(swarm):
    name = f"tree-{next(NUMBERS)}"
    swarm.shoal("bucket", "create", name, "layout=fs")
    swarm.shoal("key", "allow", "main", name, "--owner")
    return name


def listed(s3, bucket, **options):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **options)
    return [
        ([(o["Key"], o["ETag"], o["Size"]) for o in page.get("Contents", [])], page.get("CommonPrefixes"))
        for page in pages
    ]


def test_listings_equal_those_of_a_flat_bucket(s3, tree, bucket):
    for name, key in itertools.product((tree, bucket), KEYS):
        s3.put_object(Bucket=name, Key=key, Body=b"" if key.endswith("/") else key.encode())
    for prefix, delimiter, size in itertools.product(("", "a", "a/", "a/b/", "z/"), ("", "/", "-"), (2, 1000)):
        options = {"Prefix": prefix, "Delimiter": delimiter, "PaginationConfig": {"PageSize": size}}
        assert listed(s3, tree, **options) == listed(s3, bucket, **options), options
    for key in ("a/", "a/b/c", "a/b/d-e", "b/é"):
        for name in (tree, bucket):
            s3.delete_object(Bucket=name, Key=key)
        assert listed(s3, tree) == listed(s3, bucket), key
    s3.delete_objects(Bucket=tree, Delete={"Objects": [{"Key": key} for key in KEYS]})
    s3.delete_bucket(Bucket=tree)


def test_an_object_keeps_its_metadata_in_copies_between_layouts(s3, tree, bucket):
    body = content(2 * MIB + 1, 1)
    s3.put_object(Bucket=tree, Key="d/a", Body=body, ContentType="a/b", Metadata={"m": "1"})
    s3.put_object_tagging(Bucket=tree, Key="d/a", Tagging={"TagSet": [{"Key": "t", "Value": "1"}]})
    for source, (name, key) in itertools.pairwise([(tree, "d/a"), (tree, "b"), (bucket, "c"), (tree, "e/f")]):
        s3.copy_object(Bucket=name, Key=key, CopySource="/".join(source))
    got = s3.get_object(Bucket=tree, Key="e/f")
    assert (got["ETag"], got["ContentType"], got["Metadata"]) == (etag_of(body), "a/b", {"m": "1"})
    assert (got["TagCount"], got["Body"].read()) == (1, body)
    assert read(s3, tree, "b", Range="bytes=1048570-1048580") == body[1048570:1048581]


def test_a_multipart_upload_becomes_a_file(s3, tree):
    parts = [content(5 * MIB + 1, 1), content(1000, 2)]
    s3.put_object(Bucket=tree, Key="source", Body=parts[1])
    upload = Upload(s3, tree, "d/a", Metadata={"m": "1"})
    etags = [upload.add(1, parts[0])["ETag"]]
    copied = s3.upload_part_copy(**upload.address, PartNumber=2, CopySource=f"{tree}/source")
    etags.append(copied["CopyPartResult"]["ETag"])
    assert [u["Key"] for u in s3.list_multipart_uploads(Bucket=tree)["Uploads"]] == ["d/a"]
    chosen = {"Parts": [{"PartNumber": n, "ETag": etag} for n, etag in enumerate(etags, 1)]}
    for _ in range(2):
        assert s3.complete_multipart_upload(**upload.address, MultipartUpload=chosen)["ETag"] == multipart_etag(parts)
    got = s3.get_object(Bucket=tree, Key="d/a")
    assert (got["Metadata"], got["Body"].read()) == ({"m": "1"}, b"".join(parts))
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=tree)


def test_what_a_tree_cannot_hold_is_refused(s3, tree):
    s3.put_object(Bucket=tree, Key="a/b", Body=b"1")
    for key in ("a", "a/b/c", "a//c", "d/"):
        assert error_of(s3.put_object, Bucket=tree, Key=key, Body=b"2") == (400, "InvalidArgument"), key
    assert error_of(s3.put_object, Bucket=tree, Key="a/b", IfNoneMatch="*") == (412, "PreconditionFailed")
    assert error_of(read, s3, tree, "a") == (404, "NoSuchKey")
    versioning = {"Bucket": tree, "VersioningConfiguration": {"Status": "Enabled"}}
    assert error_of(s3.put_bucket_versioning, **versioning) == (501, "NotImplemented")


def test_a_file_without_a_content_type_gets_that_of_its_extension(s3, swarm, tree, bucket):
    for name, key, expected in [
        (tree, "site/index.HTML", "text/html"),
        (tree, "a.css/unknown", "binary/octet-stream"),
        (bucket, "index.html", "text/html"),
    ]:
        swarm.shoal("put", __file__, f"{name}/{key}")
        assert s3.head_object(Bucket=name, Key=key)["ContentType"] == expected
    s3.put_object(Bucket=tree, Key="typed.html", ContentType="a/b")
    assert s3.head_object(Bucket=tree, Key="typed.html")["ContentType"] == "a/b"
    s3.put_object(Bucket=bucket, Key="untyped.html")
    assert s3.head_object(Bucket=bucket, Key="untyped.html")["ContentType"] == "binary/octet-stream"


def test_older_content_that_returns_counts_as_modified(s3, swarm, tree):
    s3.put_object(Bucket=tree, Key="page", Body=b"old")
    s3.put_object(Bucket=tree, Key="spare", Body=b"spare")
    swarm.shoal("snapshot", "create", tree, "first")
    for command, body in [
        (("mv", f"{tree}/spare", f"{tree}/page"), b"spare"),
        (("snapshot", "rollback", tree, "first"), b"old"),
    ]:
        s3.put_object(Bucket=tree, Key="page", Body=b"new")
        cached = s3.head_object(Bucket=tree, Key="page")
        assert error_of(read, s3, tree, "page", IfNoneMatch=cached["ETag"])[0] == 304
        swarm.shoal(*command)
        assert read(s3, tree, "page", IfModifiedSince=cached["LastModified"]) == body
        assert read(s3, tree, "page", IfNoneMatch=cached["ETag"]) == body
