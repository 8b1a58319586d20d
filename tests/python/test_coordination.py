"""Locks, barriers, queues and services."""

import queue

import shoal
from common import LIMIT, Case, background, command


class Locks(Case):
    def test_exclusion_and_fencing(self):
        c = self.client
        with c.lock(self.name, holder="first", guards=[self.file]) as first:
            self.assertRaises(TimeoutError, c.lock, self.name, timeout=0)
            self.assertEqual(c.contenders(self.name), [shoal.Contender("first", first.token, True, False)])
            self.assertRaises(shoal.ShoalError, c.put, self.file, b"no fence")
            waiter = background(lambda: c.lock(self.name))
        self.assertFalse(first.held)
        with waiter.result(LIMIT) as second:
            self.assertGreater(second.token, first.token)
            c.put(self.file, b"second", fence=second.fence)
        self.assertRaises(shoal.StaleError, c.put, self.file, b"first", fence=first.fence)

    def test_lost_lock(self):
        with self.assertRaises(shoal.LockLostError), self.client.lock(self.name, ttl=2) as lock:
            command("lock", "release", self.name, str(lock.token))
            self.wait_for(lambda: not lock.held)

    def test_dropped_lock(self):
        with self.assertWarnsRegex(ResourceWarning, "dropped while it was held"):
            self.client.lock(self.name, ttl=600)
        self.client.lock(self.name, timeout=LIMIT).release()

    def test_shared_lock_semaphore_and_election(self):
        c = self.client
        with c.lock(self.name, shared=True), c.lock(self.name, shared=True, timeout=0):
            self.assertRaises(TimeoutError, c.lock, self.name, timeout=0)
        with c.semaphore(self.name, 2), c.semaphore(self.name, 2):
            self.assertRaises(TimeoutError, c.semaphore, self.name, 2, timeout=0)
        with c.elect(self.name, holder="leader"):
            self.assertEqual([e.holder for e in c.contenders(self.name, "election")], ["leader"])
        self.assertEqual(c.contenders(self.name, "election"), [])

    def test_barrier(self):
        self.assertRaises(TimeoutError, self.client.barrier, self.name, 2, timeout=0)
        other = background(lambda: self.client.barrier(self.name, 2))
        self.client.barrier(self.name, 2, timeout=LIMIT)
        other.result(LIMIT)


class Queues(Case):
    def test_push_and_pop(self):
        q = self.client.queue(self.name)
        self.assertRaises(queue.Empty, q.pop, timeout=0)
        for value in (b"a\0", b""):
            q.push(value)
        self.assertEqual(list(q.list()), [b"a\0", b""])
        self.assertEqual([q.pop(), q.pop()], [b"a\0", b""])

    def test_jobs(self):
        q = self.client.queue(self.name)
        q.push("bad")
        for tries, error in ((1, SystemExit), (2, KeyError)):
            with self.assertRaises(error), q.take(tries=2) as job:
                seen = (job.value, job.tries)
                raise error
            self.assertEqual(seen, (b"bad", tries))
        q.push("good")
        with q.take() as job:
            self.assertEqual((job.value, job.held), (b"good", True))
        self.assertRaises(shoal.EmptyError, q.take, timeout=0)
        self.assertEqual(q.pop(failed=True, timeout=0), b"bad")


class Services(Case):
    def test_registration(self):
        service = self.client.service(self.name)
        with service.register("127.0.0.1:1", {"tags": ["a"]}) as registration:
            self.assertEqual(
                [(i.address, i.info["tags"], i.healthy) for i in service.instances()], [("127.0.0.1:1", ["a"], True)]
            )
            self.assertIn(b"127.0.0.1:1", command("service", "ls", self.name))
            registration.update({"state": "critical"})
            self.wait_for(lambda: not service.instances()[0].healthy)
        self.assertEqual(service.instances(), [])
