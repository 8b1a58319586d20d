"""Signature Version 4 for requests that no SDK would send. It shares no code with botocore or the gateway."""

import datetime
import hashlib
import hmac
import urllib.parse

ALGORITHM = "AWS4-HMAC-SHA256"


def sha256(data):
    return hashlib.sha256(data).hexdigest()


class Signer:
    """Each signature continues from the previous one, as the chunks of a body do."""

    def __init__(self, key, region="us-east-1", age_s=0, service="s3"):
        time = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(seconds=age_s)
        self.date = time.strftime("%Y%m%dT%H%M%SZ")
        self.scope = f"{self.date[:8]}/{region}/{service}/aws4_request"
        self.credential = f"{key.access_key}/{self.scope}"
        self.key = b"AWS4" + key.secret_key.encode()
        for part in self.scope.split("/"):
            self.key = hmac.digest(self.key, part.encode(), "sha256")
        self.previous = None

    def sign(self, kind, *lines):
        text = "\n".join([ALGORITHM + kind, self.date, self.scope, *lines])
        self.previous = hmac.digest(self.key, text.encode(), "sha256").hex()
        return self.previous

    def chunk(self, data):
        signature = self.sign("-PAYLOAD", self.previous, sha256(b""), sha256(data))
        return f"{len(data):x};chunk-signature={signature}\r\n".encode() + (data + b"\r\n" if data else b"")

    def trailer(self, line):
        signature = self.sign("-TRAILER", self.previous, sha256(line.encode() + b"\n"))
        return f"{line}\r\nx-amz-trailer-signature:{signature}\r\n".encode()


def sign(key, method, target, headers, body, signer=None):
    """Adds the signature to the headers, whose names are in lowercase."""
    signer = signer or Signer(key)
    if "x-amz-content-sha256" not in headers:
        headers["x-amz-content-sha256"] = sha256(body)
    headers["x-amz-date"] = signer.date
    path, _, query = target.partition("?")
    pairs = urllib.parse.parse_qsl(query, keep_blank_values=True)
    encoded = sorted((urllib.parse.quote(name, safe=""), urllib.parse.quote(value, safe="")) for name, value in pairs)
    names = sorted(headers)
    lines = [method, path, "&".join(map("=".join, encoded))]
    lines += [f"{name}:{' '.join(headers[name].split())}" for name in names]
    lines += ["", ";".join(names), headers["x-amz-content-sha256"]]
    signature = signer.sign("", sha256("\n".join(lines).encode(errors="surrogateescape")))
    fields = f"Credential={signer.credential}, SignedHeaders={';'.join(names)}, Signature={signature}"
    headers["authorization"] = f"{ALGORITHM} {fields}"


def head_bytes(method, target, headers):
    lines = [f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    return "\r\n".join(lines).encode(errors="surrogateescape")
