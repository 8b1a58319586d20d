"""Keys, watches, transactions and counters."""

import shoal
from common import LIMIT, Case, background, command


class Spaces(Case):
    def setUp(self):
        super().setUp()
        self.kv = self.client.kv(self.name)

    def test_keys(self):
        kv = self.kv
        self.assertEqual((kv.get("a/1"), list(kv.list())), (None, []))
        revision = kv.put("a/1", b"x\0y", if_absent=True)
        self.assertRaises(shoal.ExistsError, kv.put, "a/1", b"", if_absent=True)
        self.assertEqual((kv.get("a/1"), kv.entry("a/1").revision), (b"x\0y", revision))
        kv.put("a/1", "z", if_revision=revision)
        self.assertRaises(shoal.PreconditionError, kv.put, "a/1", b"", if_revision=revision)
        self.assertEqual(kv.get("a/1", revision=revision), b"x\0y")
        kv.put("a/2", b"")
        kv.put("b", b"1", ttl=600)
        self.assertIsNotNone(kv.entry("b").lease)
        self.assertEqual(command("kv", "get", self.name, "b").strip(), b"1")
        self.assertEqual([(e.key, e.value) for e in kv.list("a/")], [("a/1", b"z"), ("a/2", b"")])
        self.assertEqual((kv.remove("a/", prefix=True), kv.remove("a/1")), (2, 0))

    def test_errors_name_their_cause(self):
        self.assertRaisesRegex(ValueError, "key is empty", self.kv.put, "", b"")
        self.assertRaisesRegex(ValueError, "from 2 seconds", self.kv.put, "a", b"", ttl=0.1)
        self.assertRaisesRegex(ValueError, "lower bound", self.client.counter(self.name).add, least=2, most=1)

    def test_watch(self):
        first = self.kv.put("a", b"1")
        with self.kv.watch() as watch:
            self.assertEqual([next(watch).kind, next(watch).value], ["reset", b"1"])
            self.assertRaises(TimeoutError, watch.get, 0)
            self.kv.remove("a")
            event = watch.get(LIMIT)
            self.assertEqual((event.kind, event.key), ("remove", "a"))
            rest = background(lambda: list(watch))
        self.assertEqual(rest.result(LIMIT), [])
        with self.kv.watch("a", after=first, progress=True) as watch:
            self.assertEqual(next(e for e in watch if e.kind != "progress"), event)
            self.assertEqual(next(watch).kind, "progress")

    def test_transaction(self):
        with self.client.transaction(self.name) as txn:
            txn.if_absent("a").put("a", b"1\0").add("n", 5)
        self.assertEqual([e.value for e in txn.result.entries[self.name]], [b"5"])
        self.assertRaises(shoal.ClosedError, txn.commit)
        with self.assertRaises(shoal.PreconditionError), self.client.transaction(self.name) as txn:
            txn.if_value("a", "==", b"1").remove("a")
        with self.assertRaises(KeyError), self.client.transaction(self.name) as txn:
            txn.remove("a")
            raise KeyError
        result = self.client.transaction(self.name).if_absent("a").put("a", b"2").otherwise().get("a").commit()
        self.assertEqual((result.succeeded, result.entries[self.name][0].value), (False, b"1\0"))

    def test_transaction_with_a_file(self):
        def commit():
            txn = self.client.transaction(self.name, id="once").if_file_absent(self.file)
            return txn.put_file(self.file, b"content").add("n", 1).commit()

        self.assertEqual([commit().repeated, commit().repeated], [False, True])
        self.assertEqual((self.client.get(self.file), self.kv.get("n")), (b"content", b"1"))

    def test_counter(self):
        counter = self.client.counter(self.name)
        self.assertEqual(
            [counter.get(), counter.add(), counter.add(-3, id="x"), counter.add(-3, id="x")], [0, 1, -2, -2]
        )
        self.assertRaises(shoal.PreconditionError, counter.add, 10, most=5)
        counter.set(2**63 - 1)
        self.assertEqual(counter.get(), 2**63 - 1)
