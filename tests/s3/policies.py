"""Session policies for the tests of temporary credentials."""

import json

ARN = "arn:aws:s3:::"


def statement(action, resource="*", effect="Allow", **more):
    return {"Effect": effect, "Action": action, "Resource": ARN + resource, **more}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def table_policy(bucket, folder, writes=True):
    """It has the statements that Iceberg catalogs write for one table."""
    changes = ["s3:PutObject", "s3:DeleteObject"] if writes else []
    return policy(
        statement(["s3:GetObject", "s3:GetObjectVersion", *changes], f"{bucket}/{folder}/*"),
        statement("s3:ListBucket", bucket, Condition={"StringLike": {"s3:prefix": f"{folder}/*"}}),
        statement("s3:GetBucketLocation", bucket),
        {"Effect": "Allow", "Action": ["kms:Decrypt"], "Resource": "arn:aws:kms:us-east-1:000000000000:key/*"},
    )


def hashed_table_policy(bucket, folder):
    """Nessie also allows a table's folder below the one or four levels of hashes that Iceberg can put before it."""
    folders = [folder, f"*/{folder}", f"*/*/*/*/{folder}"]
    prefixes = [place + end for place in folders for end in ("", "/*")]
    actions = ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject", "s3:DeleteObject"]
    return policy(
        statement("s3:ListBucket", bucket, Condition={"StringLike": {"s3:prefix": prefixes}}),
        statement(actions, Resource=[f"{ARN}{bucket}/{place}/*" for place in folders]),
    )
