"""The clients, behind one interface. Each reports an error as a Failure.

A file is a dictionary of its "content" and its attributes. write() stores the attributes that `stores` lists, and
read() returns those that the client can show. `operations` gives the conditions that each operation takes.
"""

import contextlib
import http.client
import json
import os
import shutil
import stat
import urllib.parse

import botocore.exceptions
import shoal
from harness import LIMIT_S, SHOAL
from kinds import name_in
from outcomes import Failure
from testbed import new_directory

ALL_CONDITIONS = "if_absent if_version fence"
CUSTOMER_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}


@contextlib.contextmanager
def reporting():
    try:
        yield
    except (OSError, shoal.ShoalError, botocore.exceptions.ClientError) as error:
        assert "(InternalError)" not in str(
            error
        ), f"clients retry this response: {error}"
        raise Failure(f"{type(error).__name__}: {error}") from error


def bucket_of(name):
    return name.partition("/")[0]


def folder_of(name):
    return name.rpartition("/")[0] + "/"


def meta_of(file):
    return {"colour": file["colour"], "content-type": file["type"]}


def from_meta(meta):
    return {"colour": meta.get("colour"), "type": meta.get("content-type")}


def write_local(path, file):
    path.write_bytes(file["content"])
    path.chmod(file["mode"])
    os.utime(path, (file["mtime"], file["mtime"]))
    return path


def read_local(path):
    content, status = path.read_bytes(), path.stat()
    return {
        "content": content,
        "mode": stat.S_IMODE(status.st_mode),
        "mtime": status.st_mtime,
    }


def flags(if_absent=False, if_version=None, fence=None):
    words = ["--if-absent"] if if_absent else []
    if if_version:
        words += ["--if-version", if_version]
    if fence:
        words += ["--fence", f"{fence.lock}:{fence.token}"]
    return words


class Client:
    traits = set()  # for Kind.causes
    stores = ()
    size_max = None
    missing = None  # the reason why this machine cannot run the client

    def __init__(self, machine):
        self.machine, self.bed = machine, machine.bed

    def version(self, name):
        return self.bed.admin.library.stat(name).version


class Command(Client):
    name = "command"
    traits = {"bucket-key", "sse-key"}
    stores = "colour", "type", "mode", "mtime"
    operations = {
        "write": ALL_CONDITIONS,
        "copy": "if_absent fence",
        "move": "if_absent fence",
        "remove": "fence",
    } | dict.fromkeys(["read", "read_range", "list", "append", "undo", "configure"], "")
    program, remote = SHOAL, False

    def run(self, *words, stdin=b""):
        return self.machine.run(
            *words, program=self.program, remote=self.remote, stdin=stdin
        )

    def write(self, name, file, **conditions):
        meta = [f"--meta={key}={value}" for key, value in meta_of(file).items()]
        self.run(
            "put",
            *meta,
            *flags(**conditions),
            write_local(new_directory() / "file", file),
            name,
        )

    def read(self, name):
        path = new_directory() / "file"
        try:
            self.run("get", name, path)
        except Failure:
            assert not os.listdir(path.parent), "a refused get has left a file"
            raise
        return read_local(path) | from_meta(
            json.loads(self.run("stat", "--json", name)).get("meta", {})
        )

    def read_range(self, name, start, end):
        return self.run("get", "--range", f"{start}-{end - 1}", name, "-")

    def list(self, folder):
        return {
            file["name"]: file["size"]
            for file in json.loads(self.run("ls", "-r", "--json", folder))
        }

    def copy(self, source, target, **conditions):
        self.run("cp", *flags(**conditions), source, target)

    def move(self, source, target, **conditions):
        self.run("mv", *flags(**conditions), source, target)

    def remove(self, name, **conditions):
        self.run("rm", *flags(**conditions), name)

    def append(self, name, content):
        tail = name_in(bucket_of(name))
        self.run("put", "-", tail, stdin=content)
        self.run("compose", name, name, tail)

    def undo(self, name):
        self.run("undo", name)

    def configure(self, bucket, *settings):
        """Returns the warnings."""
        self.run("bucket", "set", bucket, *settings)
        return self.machine.warnings


class Remote(Command):
    name = "remote"
    remote = True


class Previous(Command):
    name = "previous"
    program = os.environ["SHOAL_PREVIOUS"]


class Pipe(Command):
    name = "pipe"
    stores = ()
    operations = {"write": ALL_CONDITIONS, "read": ""}

    def write(self, name, file, **conditions):
        self.run("put", *flags(**conditions), "-", name, stdin=file["content"])

    def read(self, name):
        return {"content": self.run("cat", name)}


class Recursive(Command):
    name = "recursive"
    stores = "mode", "mtime"
    operations = {
        "write": "",
        "read": "",
        "copy": "if_absent",
        "move": "if_absent",
        "remove": "",
        "undo": "",
    }

    def write(self, name, file):
        self.run(
            "put",
            "-r",
            write_local(new_directory() / "file", file).parent,
            folder_of(name),
        )

    def read(self, name):
        directory = new_directory()
        self.run("get", "-r", folder_of(name), directory)
        return read_local(directory / "file")

    def copy(self, source, target, **conditions):
        self.run("cp", "-r", *flags(**conditions), folder_of(source), folder_of(target))

    def move(self, source, target, **conditions):
        self.run("mv", "-r", *flags(**conditions), folder_of(source), folder_of(target))

    def remove(self, name):
        self.run("rm", "-r", folder_of(name))

    def undo(self, name):
        self.run("undo", "-r", folder_of(name))


class Sync(Command):
    name = "sync"
    stores = "mode", "mtime"
    operations = {"write": "", "read": ""}

    def write(self, name, file):
        self.run(
            "sync",
            "--checksum",
            write_local(new_directory() / "file", file).parent,
            folder_of(name),
        )

    def read(self, name):
        path = new_directory() / "file"
        path.write_bytes(b"local")
        try:
            self.run("sync", "--back", "--delete", path.parent, folder_of(name))
        except Failure:
            assert (
                path.read_bytes() == b"local"
            ), "a refused sync has changed the local file"
            raise
        return read_local(path)


class Transaction(Command):
    name = "txn"
    traits = {"bucket-key", "sse-key", "transaction"}
    stores = ()
    operations = {"write": "if_absent if_version", "remove": "if_version"}
    size_max = 32768 - 28  # Server-side encryption adds the rest.

    def commit(self, step, if_absent=False, if_version=None):
        conditions = [{"file": step["file"], "absent": True}] if if_absent else []
        if if_version:
            conditions.append({"file": step["file"], "version": if_version})
        self.run("txn", stdin=json.dumps({"if": conditions, "then": [step]}).encode())

    def write(self, name, file, **conditions):
        self.commit({"file": name, "text": file["content"].decode()}, **conditions)

    def remove(self, name, **conditions):
        self.commit({"file": name, "remove": True}, **conditions)


class Python(Client):
    name = "python"
    traits = {"bucket-key", "sse-key"}
    stores = "colour", "type"
    operations = {
        "write": ALL_CONDITIONS,
        "copy": "if_absent fence",
        "move": "if_absent fence",
        "remove": "if_version fence",
    } | dict.fromkeys(["read", "read_range", "list", "undo"], "")

    @reporting()
    def write(self, name, file, **conditions):
        self.machine.library.put(
            name, file["content"], meta=meta_of(file), **conditions
        )

    @reporting()
    def read(self, name):
        content, info = self.machine.library.get(name), self.machine.library.stat(name)
        return {"content": content, "mode": stat.S_IMODE(info.mode)} | from_meta(
            info.meta
        )

    @reporting()
    def read_range(self, name, start, end):
        with self.machine.library.open(name, "rb") as file:
            file.seek(start)
            return file.read(end - start)

    @reporting()
    def list(self, folder):
        return {file.name: file.size for file in self.machine.library.list(folder)}

    @reporting()
    def copy(self, source, target, **conditions):
        self.machine.library.copy(source, target, **conditions)

    @reporting()
    def move(self, source, target, **conditions):
        self.machine.library.move(source, target, **conditions)

    @reporting()
    def remove(self, name, **conditions):
        self.machine.library.remove(name, **conditions)

    @reporting()
    def undo(self, name):
        self.machine.library.undo(name)


class Fsspec(Client):
    name = "fsspec"
    traits = {"bucket-key", "sse-key"}
    operations = {"write": "if_absent"} | dict.fromkeys(
        ["read", "read_range", "list", "copy", "move", "remove", "append"], ""
    )

    @reporting()
    def write(self, name, file, if_absent=False):
        with self.machine.filesystem.open(name, "xb" if if_absent else "wb") as stream:
            stream.write(file["content"])

    @reporting()
    def read(self, name):
        with self.machine.filesystem.open(name) as stream:
            return {"content": stream.read()}

    @reporting()
    def read_range(self, name, start, end):
        return self.machine.filesystem.cat_file(name, start, end)

    @reporting()
    def list(self, folder):
        return {
            file["name"]: file["size"]
            for file in self.machine.filesystem.ls(folder, detail=True)
        }

    @reporting()
    def copy(self, source, target):
        self.machine.filesystem.cp(source, target)

    @reporting()
    def move(self, source, target):
        self.machine.filesystem.mv(source, target)

    @reporting()
    def remove(self, name):
        self.machine.filesystem.rm(name)

    @reporting()
    def append(self, name, content):
        with self.machine.filesystem.open(name, "ab") as stream:
            stream.write(content)


class S3(Client):
    name = "s3"
    traits = {"s3"}
    stores = (
        "colour",
        "header",
        "tag",
    )  # only S3 shows its Content-Type header; a "type" is a pair of metadata
    operations = {
        "write": "if_absent if_version",
        "copy": "if_absent if_version",
        "remove": "if_version",
    } | dict.fromkeys(["read", "read_range", "list"], "")

    @staticmethod
    def address(name):
        bucket, key = name.split("/", 1)
        return {"Bucket": bucket, "Key": key}

    @staticmethod
    def attributes(file):
        return {
            "Metadata": {"colour": file["colour"]},
            "ContentType": file["header"],
            "Tagging": f"tag={file['tag']}",
        }

    @staticmethod
    def conditions(if_absent=False, if_version=None):
        if if_version:
            return {"IfMatch": if_version}
        return {"IfNoneMatch": "*"} if if_absent else {}

    def target(self, name):
        return self.address(name) | (
            CUSTOMER_KEY if bucket_of(name) in self.bed.customer_buckets else {}
        )

    def key_of(self, name):
        return CUSTOMER_KEY if self.encryption(name) == "SSE-C" else {}

    def object(self, name):
        return self.address(name) | self.key_of(name)

    def source(self, name):
        return {"CopySource": name} | {
            f"CopySource{field}": value for field, value in self.key_of(name).items()
        }

    @reporting()
    def version(self, name):
        response = self.bed.s3.get_object(
            **self.object(name), Range="bytes=0-0"
        )  # the errors of HEAD have no message
        response["Body"].read()
        return response["ETag"]

    def encryption(self, name):
        """Returns "AES256", "SSE-C" or None."""
        response = self.bed.gateway.raw("HEAD", urllib.parse.quote(f"/{name}"))
        return (
            "SSE-C"
            if response.status == 400
            else response.headers["x-amz-server-side-encryption"]
        )

    @reporting()
    def write(self, name, file, **conditions):
        options = self.attributes(file) | self.conditions(**conditions)
        self.bed.s3.put_object(**self.target(name), Body=file["content"], **options)

    @reporting()
    def read(self, name):
        response = self.bed.s3.get_object(**self.object(name))
        content = response["Body"].read()
        tags = (
            self.bed.s3.get_object_tagging(**self.address(name))["TagSet"]
            if response.get("TagCount")
            else []
        )
        file = {
            "content": content,
            "colour": response["Metadata"].get("colour"),
            "type": response["ContentType"],
        }
        return file | {
            "header": response["ContentType"],
            "tag": tags[0]["Value"] if tags else None,
        }

    @reporting()
    def read_range(self, name, start, end):
        return self.bed.s3.get_object(
            **self.object(name), Range=f"bytes={start}-{end - 1}"
        )["Body"].read()

    @reporting()
    def list(self, folder):
        bucket, prefix = folder.split("/", 1)
        objects = self.bed.s3.list_objects_v2(Bucket=bucket, Prefix=prefix).get(
            "Contents", []
        )
        return {f"{bucket}/{each['Key']}": each["Size"] for each in objects}

    @reporting()
    def copy(self, source, target, **conditions):
        self.bed.s3.copy_object(
            **self.target(target),
            **self.source(source),
            **self.conditions(**conditions),
        )

    @reporting()
    def remove(self, name, **conditions):
        self.bed.s3.delete_object(**self.address(name), **self.conditions(**conditions))


class Multipart(S3):
    name = "multipart"
    operations = {"write": "if_absent if_version", "copy": "if_absent if_version"}

    @reporting()
    def upload(self, name, attributes, send_part, conditions):
        s3 = self.bed.s3
        upload = {
            "UploadId": s3.create_multipart_upload(**self.target(name), **attributes)[
                "UploadId"
            ]
        }
        try:
            parts = {
                "Parts": [
                    {
                        "PartNumber": 1,
                        "ETag": send_part(**self.target(name), **upload, PartNumber=1),
                    }
                ]
            }
            options = upload | self.conditions(**conditions)
            s3.complete_multipart_upload(
                **self.target(name), MultipartUpload=parts, **options
            )
        except botocore.exceptions.ClientError:
            s3.abort_multipart_upload(**self.address(name), **upload)
            raise

    def write(self, name, file, **conditions):
        def send_part(**part):
            return self.bed.s3.upload_part(**part, Body=file["content"])["ETag"]

        self.upload(name, self.attributes(file), send_part, conditions)

    def copy(self, source, target, **conditions):
        def send_part(**part):
            return self.bed.s3.upload_part_copy(**part, **self.source(source))[
                "CopyPartResult"
            ]["ETag"]

        self.upload(target, {}, send_part, conditions)


class Dashboard(Client):
    name = "dashboard"
    stores = ("type",)
    operations = {
        "write": "if_absent if_version",
        "copy": "if_absent",
        "move": "if_absent",
        "remove": "if_version",
    } | dict.fromkeys(["read", "read_range", "list", "undo", "configure"], "")

    def request(self, method, route, body=None, headers=(), **query):
        port, token = self.bed.dashboard
        target = f"/api/{route}?{urllib.parse.urlencode(query)}".removesuffix("?")
        headers = {"Authorization": f"Bearer {token}", **dict(headers)}
        with contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", port, LIMIT_S)
        ) as connection:
            # The server may respond with an error before it has read the body.
            with contextlib.suppress(ConnectionError):
                connection.request(method, target, body, headers)
            response = connection.getresponse()
            content = response.read()
        if response.status >= 300:
            raise Failure(f"HTTP {response.status}: {content.decode().strip()}")
        return content

    @staticmethod
    def conditions(if_absent=False, if_version=None):
        if if_version:
            return {"If-Match": f'"{if_version}"'}
        return {"If-None-Match": "*"} if if_absent else {}

    def write(self, name, file, **conditions):
        headers = {"Content-Type": file["type"]} | self.conditions(**conditions)
        self.request("PUT", "content", file["content"], headers, name=name)

    def read(self, name):
        content = self.request("GET", "content", name=name)
        return {"content": content} | from_meta(
            json.loads(self.request("GET", "file", name=name)).get("meta", {})
        )

    def read_range(self, name, start, end):
        return self.request(
            "GET", "content", headers={"Range": f"bytes={start}-{end - 1}"}, name=name
        )

    def list(self, folder):
        return {
            file["name"]: file["size"]
            for file in json.loads(self.request("GET", "files", prefix=folder))["files"]
        }

    def copy(self, source, target, **conditions):
        self.request(
            "POST", "copy", json.dumps({"from": source, "to": target} | conditions)
        )

    def move(self, source, target, **conditions):
        self.request(
            "POST", "move", json.dumps({"from": source, "to": target} | conditions)
        )

    def remove(self, name, **conditions):
        self.request("DELETE", "file", headers=self.conditions(**conditions), name=name)

    def undo(self, name):
        self.request("POST", "undo", json.dumps({"name": name}))

    def configure(self, bucket, *settings):
        change = {
            "name": bucket,
            "settings": dict(setting.split("=") for setting in settings),
        }
        return self.request("PATCH", "buckets", json.dumps(change)).decode()


class Mount(Client):
    name = "mount"
    traits = {"bucket-key", "sse-key", "mount"}
    stores = "mode", "mtime"
    operations = dict.fromkeys(
        ["write", "read", "read_range", "list", "move", "remove", "append"], ""
    )
    missing = (
        None
        if os.access("/dev/fuse", os.W_OK) and shutil.which("fusermount3")
        else "FUSE is not available"
    )

    def new_path(self, name):
        path = self.machine.mounted(name)
        path.parent.mkdir(exist_ok=True)
        return path

    @reporting()
    def write(self, name, file):
        write_local(self.new_path(name), file)

    @reporting()
    def read(self, name):
        return read_local(self.machine.mounted(name))

    @reporting()
    def read_range(self, name, start, end):
        with self.machine.mounted(name).open("rb") as stream:
            stream.seek(start)
            return stream.read(end - start)

    @reporting()
    def list(self, folder):
        return {
            folder + path.name: path.stat().st_size
            for path in self.machine.mounted(folder).iterdir()
        }

    @reporting()
    def move(self, source, target):
        self.machine.mounted(source).rename(self.new_path(target))

    @reporting()
    def remove(self, name):
        self.machine.mounted(name).unlink()

    @reporting()
    def append(self, name, content):
        with self.machine.mounted(name).open("ab") as stream:
            stream.write(content)


CLIENTS = [
    Command,
    Pipe,
    Recursive,
    Sync,
    Transaction,
    Remote,
    Python,
    Fsspec,
    S3,
    Multipart,
    Dashboard,
    Mount,
    Previous,
]


def clients_for(operation, condition=""):
    able = [
        client
        for client in CLIENTS
        if operation in client.operations and not client.missing
    ]
    return [client for client in able if condition in client.operations[operation]]
