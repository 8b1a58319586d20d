"""Buckets, their keys, the status and jobs."""

import json
import os
import warnings
from unittest import mock

import shoal
from common import WORK, Case, command


class Buckets(Case):
    def test_life_of_a_bucket(self):
        c = self.client
        self.assertRaises(FileNotFoundError, c.set_bucket, self.name, versions=1)
        c.create_bucket(self.name)
        self.assertRaises(FileExistsError, c.create_bucket, self.name)
        c.set_bucket(self.name, versions=3, max_files=1)
        c.set_bucket(self.name, keep=60)
        c.put(self.file, b"abc")
        b = c.bucket(self.name)
        self.assertEqual((b.files, b.size, b.versions, b.keep, b.max_files), (1, 3, 3, 60, 1))
        self.assertIn(b, c.buckets())
        self.assertRaises(shoal.PreconditionError, c.remove_bucket, self.name)
        c.remove(self.file, purge=True)
        c.remove_bucket(self.name)
        self.assertRaises(FileNotFoundError, c.bucket, self.name)

    def test_automatic_and_chosen_retention(self):
        c = self.client

        def retention(**settings):
            c.set_bucket(self.name, **settings)
            b = c.bucket(self.name)
            return b.automatic, b.versions, b.keep

        c.create_bucket(self.name)
        self.assertEqual(retention(max_files=9), (True, 1, 3600))
        self.assertGreater(c.bucket(self.name).history, 3600)
        for text in "abc":
            c.put(self.file, text)
        self.assertEqual(c.bucket(self.name).old_versions, 1)
        self.assertEqual(retention(versions=1, keep=3600), (False, 1, 3600))
        self.assertEqual(retention(max_files=8), (False, 1, 3600))
        self.assertIsNone(c.bucket(self.name).history)
        self.assertEqual(retention(keep="automatic"), (True, 1, 3600))
        self.assertEqual(retention(keep=60), (False, 100, 60))
        self.assertRaises(shoal.InvalidError, c.set_bucket, self.name, versions=2, keep="automatic")

    def test_the_rights_of_s3_keys_do_not_reach_the_next_bucket(self):
        c, name = self.client, self.name
        c.create_bucket(name)
        command("key", "new", "leaver")
        command("key", "allow", "--owner", "leaver", name)
        command("key", "deny", "leaver", f"{name}/private/")
        c.remove_bucket(name)
        command("bucket", "create", name)
        rights = json.loads(command("key", "show", "--json", "leaver"))["rights"]
        self.assertEqual([(rule["prefix"], rule["allow"]) for rule in rights], [("private/", []), ("", ["create"])])

    def test_encrypted_bucket(self):
        c, key = self.client, shoal.generate_bucket_key()
        c.create_bucket(self.name, key=key)
        c.put(self.file, b"0123456789" * 10000)
        self.assertEqual((c.get(self.file, offset=70001, length=3), shoal.export_bucket_key(self.name)), (b"123", key))
        shoal.forget_bucket_key(self.name)
        with shoal.connect() as other:
            self.assertRaises(PermissionError, other.get, self.file)
            self.assertRaises(PermissionError, other.import_bucket_key, self.name, shoal.generate_bucket_key())
            other.import_bucket_key(self.name, key)
            with other.open(self.file, "rb") as file:
                self.assertEqual(file.read(1) + file.read(), b"0123456789" * 10000)

    def test_server_side_encryption(self):
        c, data, keys = self.client, b"0123456789" * 100000, f"{WORK}/sse.keys"
        command("sse-key", "add", keys, "first")
        c.create_bucket(self.name)
        c.set_bucket_sse(self.name, "required")
        self.assertRaises(shoal.DeniedError, c.put, self.file, data)
        with mock.patch.dict(os.environ, SHOAL_S3_SSE_KEYS_FILE=keys):
            self.assertEqual((c.put(self.file, data).size, c.stat(self.file).encryption), (len(data), "SSE-S3"))
            with c.open(self.file, "rb") as file:
                self.assertEqual(file.read(1) + file.read(), data)
                with c.open(self.file, "wb") as writer:
                    writer.write(b"new")
                file.seek(70001)
                self.assertEqual(file.read(3), b"123")
            self.assertEqual(c.get(self.file), b"new")
        c.set_bucket_sse(self.name, "off")
        self.assertRaises(shoal.DeniedError, c.get, self.file)
        self.assertRaisesRegex(shoal.DeniedError, "plain text would replace", c.put, self.file, b"plain")

    def test_default_encryption_applies_or_refuses(self):
        c, keys = self.client, command("sse-key", "add", "-", "first").decode()
        c.create_bucket(self.name)
        c.set_bucket_sse(self.name, "default")

        def write(name, content):
            with c.open(name, "wb") as file:
                file.write(content)

        def commit(name, content):
            c.transaction().put_file(name, content).commit()

        for store in c.put, write, commit:
            name = f"{self.name}/{store.__name__}"
            with self.subTest(name), warnings.catch_warnings(action="error"):
                store(name, b"")
                self.assertRaisesRegex(shoal.DeniedError, "plain text; .* SHOAL_S3_SSE_KEYS_FILE", store, name, b"plain")
                with mock.patch.dict(os.environ, SHOAL_S3_SSE_KEYS=keys):
                    store(name, b"secret")
                    self.assertEqual((c.get(name), c.stat(name).encryption), (b"secret", "SSE-S3"))
        c.set_bucket_sse(self.name, "off")
        self.assertRaisesRegex(shoal.DeniedError, "plain text would replace", commit, name, b"plain")

    def test_plain_bucket_gets_no_key(self):
        self.client.put(self.file, b"")
        self.assertRaises(FileExistsError, self.client.create_bucket, self.name, key=shoal.generate_bucket_key())
        self.assertRaises(FileNotFoundError, shoal.export_bucket_key, self.name)


class Swarm(Case):
    def test_status(self):
        status = self.client.status()
        self.assertEqual([(node.state, node.reachable) for node in status.nodes], [("up", True)])
        self.assertIn(status.health, ("ok", "degraded"))

    def test_job_without_an_agent(self):
        pool = self.client.pool(self.name)
        self.assertRaises(shoal.InvalidError, pool.submit, "j", ["true"], key=WORK / "1.pid")
        command("job", "key")
        pool.submit("j", ["echo", "{}"], each=["a", "b"], env={"A": "b"})
        self.assertEqual([(job.name, job.state, job.tasks) for job in pool.jobs()], [("j", "pending", 2)])
        self.assertEqual([task.state for task in pool.tasks("j")], ["pending"] * 2)
        self.assertRaises(TimeoutError, pool.wait, "j", timeout=0.1)
        pool.stop("j")
        self.assertEqual(pool.wait("j").state, "stopped")
        pool.remove("j")
        self.assertRaises(FileNotFoundError, pool.wait, "j")
