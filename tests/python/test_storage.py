"""Storage policies and stored sizes."""

import os
import uuid

import shoal
from common import MIB, Case


class Storage(Case):
    def setUp(self):
        super().setUp()
        self.bucket = uuid.uuid4().hex

    def test_a_policy_is_read_back(self):
        with self.assertRaises(shoal.NotFoundError):
            self.client.storage_policy(self.bucket)
        for policy in (shoal.StoragePolicy("coded", 90, "zstd"), shoal.StoragePolicy()):
            self.client.set_storage_policy(self.bucket, policy)
            self.assertEqual(self.client.storage_policy(self.bucket), policy)

    def test_invalid_policies(self):
        for members in ({"storage_class": "cold"}, {"compress": "lz4"}, {"after": 5}, {"after": -1}):
            with self.subTest(members), self.assertRaises(shoal.InvalidError):
                self.client.set_storage_policy(self.bucket, shoal.StoragePolicy(**members))

    def test_compression_lowers_the_stored_size(self):
        content = os.urandom(1024) * 1024
        self.client.set_storage_policy(self.bucket, shoal.StoragePolicy(compress="zstd"))
        self.client.put(f"{self.bucket}/a", content)
        self.assertTrue(self.client.get(f"{self.bucket}/a") == content)
        self.assertIn(self.client.stored_size(f"{self.bucket}/a"), range(1024, MIB // 10))
