"""Helpers for the tests of object operations. The checksums here share no code with the gateway."""

import base64
import hashlib
import random
import zlib

MIB = 1 << 20


def content(size, seed=0):
    return random.Random(seed).randbytes(size)


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def multipart_etag(parts):
    return f'"{hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest()}-{len(parts)}"'


def base64_of(data):
    return base64.b64encode(data).decode()


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


def reflected_crc(data, polynomial, size):
    table = []
    for value in range(256):
        for _ in range(8):
            value = value >> 1 ^ (polynomial if value & 1 else 0)
        table.append(value)
    ones = crc = (1 << 8 * size) - 1
    for byte in data:
        crc = table[(crc ^ byte) & 255] ^ crc >> 8
    return (crc ^ ones).to_bytes(size, "big")


CHECKSUMS = {
    "CRC32": crc32,
    "CRC32C": lambda data: reflected_crc(data, 0x82F63B78, 4),
    "CRC64NVME": lambda data: reflected_crc(data, 0x9A6C9329AC4BC9B5, 8),
    "SHA1": lambda data: hashlib.sha1(data).digest(),
    "SHA256": lambda data: hashlib.sha256(data).digest(),
    "SHA512": lambda data: hashlib.sha512(data).digest(),
    "MD5": lambda data: hashlib.md5(data).digest(),
}


class Upload:
    """A multipart upload. `common` are the arguments of all its requests."""

    def __init__(self, s3, bucket, key, common=None, **options):
        self.s3, self.parts = s3, {}
        self.id = s3.create_multipart_upload(Bucket=bucket, Key=key, **(common or {}), **options)["UploadId"]
        self.address = {"Bucket": bucket, "Key": key, "UploadId": self.id, **(common or {})}

    def add(self, number, data, **options):
        response = self.s3.upload_part(**self.address, PartNumber=number, Body=data, **options)
        self.parts[number] = response["ETag"]
        return response

    def copy(self, number, source, **options):
        response = self.s3.upload_part_copy(**self.address, PartNumber=number, CopySource=source, **options)
        self.parts[number] = response["CopyPartResult"]["ETag"]
        return response["CopyPartResult"]

    def complete(self, numbers=None, **options):
        parts = [{"PartNumber": n, "ETag": self.parts.get(n, etag_of(b"?"))} for n in numbers or sorted(self.parts)]
        return self.s3.complete_multipart_upload(**self.address, MultipartUpload={"Parts": parts}, **options)
