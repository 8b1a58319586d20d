"""The routes of `shoal web`. The tests of rights cover every row of cli/gateways/web/routes.h."""

import concurrent.futures
import contextlib
import ctypes
import ctypes.util
import hashlib
import http.client
import io
import json
import os
import re
import selectors
import shutil
import signal
import socket
import struct
import subprocess
import time
import unittest
import zipfile
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode
from urllib.parse import parse_qs, urlencode, urlsplit

from dashboard import TIMEOUT, TOP, WORK, Dashboard, User, new_client, route_table, shoal, shoal_json, wait_for

ROUTES = route_table()
MARKUP = "<script>alert(\"x\")</script>'&"
NO_VERSION = "01" * 16
CONNECTIONS_MAX = 256
ZIPS_MAX = 8
SHARES_MAX = 1000

# Parameters for each route that needs some. All names lie outside the prefix "own/", and contain "secret".
SAMPLES = {
    "GET /login": {"code": "x"},
    "GET /share": {"name": "secret/file", "version": NO_VERSION, "code": "x"},
    "POST /api/login": {"secret": "x"},
    "POST /api/nodes/maintain": {"node": 3},
    "POST /api/nodes/role": {"node": 3, "role": "steady"},
    "POST /api/nodes/drain": {"node": 3},
    "POST /api/nodes/remove": {"node": 3, "force": True},
    "DELETE /api/tickets": {"id": NO_VERSION},
    "POST /api/buckets": {"name": "secret-new"},
    "PATCH /api/buckets": {"name": "secret", "settings": {"files": "1", "public": "yes"}},
    "DELETE /api/buckets": {"name": "secret-empty"},
    "GET /api/files": {"prefix": "secret/"},
    "GET /api/file": {"name": "secret/file"},
    "DELETE /api/file": {"name": "secret/file"},
    "GET /api/public": {"name": "secret/file"},
    "GET /api/versions": {"name": "secret/file"},
    "DELETE /api/versions": {"name": "secret/file", "version": NO_VERSION},
    "POST /api/undo": {"name": "secret/file"},
    "GET /api/content": {"name": "secret/file"},
    "PUT /api/content": {"name": "secret/file"},
    "POST /api/share": {"name": "secret/file"},
    "DELETE /api/shares": {},  # setUpModule adds the id of the admin's link
    "POST /api/copy": {"from": "secret/file", "to": "secret/copy"},
    "POST /api/move": {"from": "secret/file", "to": "secret/moved"},
    "GET /api/zip": {"prefix": "secret/"},
    "GET /api/keys": {"space": "secret/space"},
    "POST /api/keys": {"space": "secret/space", "key": "secret-key", "value": "x", "if_revision": 1},
    "DELETE /api/keys": {"space": "secret/space", "key": "secret-key"},
    "POST /api/queues/retry": {"name": "secret/queue", "key": "failed/1"},
    "POST /api/job/stop": {"pool": "secret", "name": "secret-job"},
    "POST /api/job/restart": {"pool": "secret", "name": "secret-job"},
    "POST /api/job/run": {"pool": "secret", "name": "secret-job"},
    "PATCH /api/clients": {"name": "reader", "access": "read"},
    "GET /api/jobs": {"pool": "secret"},
    "GET /api/job": {"pool": "secret", "name": "secret-job"},
    "GET /api/job/items": {"pool": "secret", "name": "secret-job"},
    "GET /api/job/log": {"pool": "secret", "name": "secret-job"},
    "DELETE /api/clients": {"name": "reader"},
    "POST /api/s3-keys": {"name": "secret-new"},
    "PATCH /api/s3-keys": {"name": "secret-key", "rights": {"*": "owner"}},
    "DELETE /api/s3-keys": {"name": "secret-key"},
}
PUBLIC = ("GET /healthz", "GET /", "GET /assets/*")
LOGIN = "POST /api/login"
LOGOUT = "DELETE /api/session"
OFFLINE = ("--offline",)

cleanup = contextlib.ExitStack()
web = admin = reader = writer = limited = None


def background(*arguments):
    process = subprocess.Popen([os.environ["SHOAL"], *arguments], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    cleanup.callback(process.wait)
    cleanup.callback(process.terminate)


def setUpModule():
    global web, admin, reader, writer, limited  # noqa: PLW0603
    unittest.addModuleCleanup(cleanup.close)
    web = Dashboard("--host", "Shoal.Example")
    cleanup.callback(web.stop)
    admin = web.browser()
    reader = web.browser(new_client("reader", "--allow", "read"))
    writer = web.browser(new_client("writer"))
    limited = web.browser(new_client("limited", "--prefix", "own/"))
    admin.ok("PUT /api/content", b"secret old", name="secret/file")
    admin.ok("PUT /api/content", b"secret content", name="secret/file")
    admin.ok("POST /api/s3-keys", name="secret-key")
    admin.ok("POST /api/buckets", name="secret-empty")
    SAMPLES["DELETE /api/shares"]["id"] = admin.ok("POST /api/share", name="secret/file")["id"]
    shoal("kv", "put", "secret/space", "secret-key", "secret-value")
    shoal("kv", "put", "secret/.shoal-sync", "secret-id", '{"format":1,"machine":"secret","problems":{"hold":{"count":2}}}')
    shoal("queue", "push", "secret/queue", "secret-value")
    shoal("job", "add", "--pool", "secret", "secret-job", "--", "true")
    background("service", "register", "--foreground", "secret/service", "127.0.0.1:1")
    background("lock", "secret/lock", "--", "sleep", "600")
    wait_for(lambda: admin.ok("GET /api/locks")["locks"] and admin.ok("GET /api/services")["services"])


def sample(user, route, extra=None, headers=None):
    parameters = {**SAMPLES.get(route, {}), **(extra or {})}
    headers = {"Content-Type": "application/json", **(headers or {})} if route == LOGIN else headers
    return user.send(route.replace("*", "main.js"), parameters, b"x" if route.startswith("PUT") else None, headers)


def routes(*needs):
    return [route for route, (need, _) in ROUTES.items() if need in needs]


def changing_routes():
    return [route for route in ROUTES if not route.startswith("GET") and route != LOGIN]


def user_routes():
    return [route for route in ROUTES if ROUTES[route][0] not in ("NOTHING", "CODE")]


class Case(unittest.TestCase):
    maxDiff = None

    def expect(self, status, response, note=""):
        self.assertEqual(response.status, status, (note, response.body[:300]))
        self.assertEqual(response.headers["X-Content-Type-Options"], "nosniff")
        self.assertIn("default-src 'none'", response.headers["Content-Security-Policy"])
        return response

    @contextlib.contextmanager
    def nothing_changes(self):
        def state():
            members = [(m["node"], m["state"], m["maintenance_ms"]) for m in shoal_json("status")["members"]]
            listings = [admin.ok(f"GET /api/{what}") for what in ("buckets", "clients", "tickets", "s3-keys")]
            listings[0] = [b for b in listings[0]["buckets"] if b["name"] != "jobs"]
            listings[1] = [{**c, "last_connected": None} for c in listings[1]["clients"]]
            listings += [admin.ok("GET /api/keys", space="secret/space"), admin.ok("GET /api/files", prefix="secret/")]
            listings.append([share for share in admin.ok("GET /api/shares")["shares"] if share["id"] == shared])
            return members, listings, admin.ok("GET /api/versions", name="secret/file")

        shared = SAMPLES["DELETE /api/shares"]["id"]
        before = state()
        yield
        self.assertEqual(state(), before)


class Table(Case):
    def test_the_reference_documents_each_route_with_its_rights_and_parameters(self):
        text = (TOP / "cli/gateways/web/API.md").read_text()
        rows = re.findall(r"^\| `([A-Z]+ /\S*)`(.*?) \| (.*?) \|", text, re.MULTILINE)
        self.assertCountEqual([row[0] for row in rows], ROUTES)
        for route, parameters, need in rows:
            words = {"METRICS": "monitor", "CODE": "link"}.get(ROUTES[route][0], ROUTES[route][0].lower())
            self.assertIn(words, need, route)
            self.assertCountEqual(re.findall(r"\w+\??", parameters), ROUTES[route][1], route)

    def test_each_route_has_a_sample(self):
        for route, (_, parameters) in ROUTES.items():
            self.assertLessEqual({p for p in parameters if p[-1] != "?"}, set(SAMPLES.get(route, ())), route)


class Rights(Case):
    def test_without_a_login_only_healthz_and_the_pages_answer(self):
        cookie = admin.headers["Cookie"].split("=")[0] + "=" + "0" * 64
        with self.nothing_changes():
            for headers in ({}, {"Cookie": cookie}, {"Authorization": "Bearer x"}, {"Authorization": "Basic eDp4"}):
                for route in [*ROUTES, "GET /missing", "OPTIONS /api/overview"]:
                    response = sample(web.nobody, route, headers=headers)
                    self.expect(200 if route in PUBLIC else 401, response, route)

    def test_opening_the_metrics_opens_nothing_else(self):
        other = Dashboard("--open-metrics")
        self.addCleanup(other.stop)
        for route in ROUTES:
            self.expect(200 if route in (*PUBLIC, "GET /metrics") else 401, sample(other.nobody, route), route)
        self.assertNotIn(b"secret", other.nobody.send("GET /metrics").body)

    def test_a_reader_reads_and_changes_nothing(self):
        self.assertEqual([r for r in changing_routes() if r not in routes("WRITE", "ADMIN")], [LOGOUT])
        with self.nothing_changes():
            for user in (reader, web.script("-s", "reader")):
                for route in user_routes():
                    if route != LOGOUT:
                        self.expect(403 if route in routes("WRITE", "ADMIN") else 200, sample(user, route), route)

    def test_a_monitor_gets_only_status_and_metrics(self):
        script = web.script(*new_client("watcher", "--allow", "monitor"))
        with self.nothing_changes():
            for route in user_routes():
                response = self.expect(200 if route in routes("METRICS", "MONITOR") else 403, sample(script, route), route)
                self.assertNotIn(b"secret", response.body, route)

    def test_a_writer_is_no_admin(self):
        with self.nothing_changes():
            for route in routes("ADMIN"):
                self.expect(403, sample(writer, route), route)
        self.expect(403, writer.send("GET /api/keys", {"space": "s3-system/config"}))
        self.assertNotIn(b"s3-system", writer.send("GET /api/spaces").body)

    def test_prefixes_limit_every_route(self):
        with self.nothing_changes():
            for route in user_routes():
                if route == LOGOUT:
                    continue
                response = sample(limited, route)
                if route in SAMPLES or ROUTES[route][0] != "READ":
                    self.expect(403, response, route)
                elif route.startswith("GET /api/"):
                    self.assertNotIn(b"secret", self.expect(200, response, route).body, route)
        for route in ("buckets", "spaces", "locks", "queues", "services", "sync"):
            self.assertIn(b"secret", reader.send(f"GET /api/{route}").body, route)
        limited.ok("PUT /api/content", b"mine", name="own/file")
        self.assertEqual([b["name"] for b in limited.ok("GET /api/buckets")["buckets"]], ["own"])
        self.assertEqual(web.nobody.open(limited.ok("POST /api/share", name="own/file")["url"]).body, b"mine")

    def test_write_prefixes_open_only_their_names_and_can_be_changed(self):
        user = web.browser(new_client("mixed", "--write-prefix", "inbox/"))
        with self.nothing_changes():
            for route in routes("WRITE", "ADMIN"):
                if route not in ("POST /api/queues/retry", "POST /api/job/run"):  # see Coordination
                    self.expect(403, sample(user, route), route)
        user.ok("POST /api/copy", **{"from": "secret/file", "to": "inbox/copy"})
        shared = user.ok("POST /api/share", name="inbox/copy")["url"]
        self.assertEqual(web.nobody.open(shared).body, b"secret content")
        admin.ok("PATCH /api/clients", name="mixed", access="read", prefixes=["inbox/"])
        wait_for(lambda: user.send("GET /api/session").json().get("write_prefixes") == [])
        self.expect(403, user.send("DELETE /api/file", {"name": "inbox/copy"}))
        self.expect(401, web.nobody.open(shared))

    def test_only_an_admin_sees_audit_events_and_they_name_the_client(self):
        web.browser(new_client("boss", "--allow", "admin")).ok("POST /api/clients", name="audited")

        def audit(user):
            return [e["message"] for e in user.ok("GET /api/events")["events"] if e["kind"] in ("audit", "ticket")]

        wait_for(lambda: any(re.match("client boss through local uid .*audited", m) for m in audit(admin)))
        self.assertEqual(audit(reader), [])

        keeper = web.browser(new_client("keeper", "--allow", "admin"))
        keeper.ok("POST /api/s3-keys", name="audited", bucket="photos", allow="read")
        keys = {key["name"]: key for key in admin.ok("GET /api/s3-keys")["keys"]}
        self.assertEqual(keys["audited"]["created_by"], "client keeper")
        keeper.ok("DELETE /api/s3-keys", name="audited")
        for change in "create S3 key audited: allow read on photos", "remove S3 key audited":
            wait_for(lambda c=change: any(re.fullmatch(f"client keeper through .*: {c}", m) for m in audit(admin)))

    def test_revocation_ends_sessions_tokens_and_links(self):
        login = new_client("leaver")
        browser, script, link = web.browser(login), web.script(*login), web.link(login)
        shared = browser.ok("POST /api/share", name="secret/file")["url"]
        self.expect(200, web.nobody.open(shared))
        admin.ok("DELETE /api/clients", name="leaver")
        wait_for(lambda: browser.send("GET /api/overview").status == 401)
        for route in user_routes():
            self.expect(401, sample(browser, route), route)
        self.expect(401, script.send("GET /metrics"))
        self.expect(401, web.nobody.open(shared))
        self.expect(401, web.nobody.open(link))

    def test_a_change_needs_the_secret_of_its_own_session(self):
        with self.nothing_changes():
            for route in changing_routes():
                for csrf in (None, "", reader.headers["X-Shoal-CSRF"]):
                    self.expect(403, sample(admin, route, headers={"X-Shoal-CSRF": csrf}), route)
                self.expect(403, sample(admin, route, headers={"Sec-Fetch-Site": "same-site"}), route)
        self.expect(403, admin.send("GET /api/session", headers={"Sec-Fetch-Site": "same-site"}))

    def test_other_host_names_are_refused(self):
        for route in ROUTES:
            self.expect(421, sample(admin, route, headers={"Host": "other.example"}), route)
        for host in ("localhost.example", "127.0.0.1.example", "localhost:x", "a@localhost", "", "x" * 400):
            self.expect(421, web.nobody.send("GET /healthz", headers={"Host": host}), host)
        for host in ("localhost:1", "[::1]:3901", "shoal.example", "SHOAL.example:443"):
            self.expect(200, web.nobody.send("GET /healthz", headers={"Host": host}), host)

    def test_the_dashboard_itself_needs_admin_access(self):
        with self.assertRaisesRegex(AssertionError, "needs admin access"):
            shoal("web", "-s", "writer", "--listen", "127.0.0.1:0")

    def test_a_dashboard_with_a_login_applies_the_same_rights(self):
        remote = Dashboard(*new_client("gateway", "--allow", "admin"))
        self.addCleanup(remote.stop)
        user = remote.browser(("-s", "limited"))
        self.assertEqual(user.ok("GET /api/session")["prefixes"], ["own/"])
        self.expect(403, sample(user, "GET /api/content"))
        self.expect(200, sample(remote.browser(), "GET /api/content"))


@unittest.skipIf(os.environ["SANITIZE"], "Python cannot load a library with a sanitizer")
class Library(Case):
    """The limits hold for a client that uses libshoal instead of the command."""

    def setUp(self):
        self.lib = ctypes.CDLL(os.environ["TOOLS"] + "/libshoal.so")
        self.lib.shoal_attest.restype = self.lib.shoal_verify.restype = ctypes.c_void_p
        self.lib.shoal_connect.restype = ctypes.c_void_p

    def open(self, login, acts_for=None):
        handle, data = ctypes.c_void_p(), os.environ.pop("SHOAL_DATA")
        os.environ.update({"SHOAL_SWARM": login} if login else {"SHOAL_DATA": data})
        arguments = (None, acts_for.encode()) if acts_for else (None,)
        status = (self.lib.shoal_open_for if acts_for else self.lib.shoal_open)(*arguments, ctypes.byref(handle))
        os.environ.pop("SHOAL_SWARM", None)
        os.environ["SHOAL_DATA"] = data
        self.addCleanup(self.lib.shoal_close, handle)
        return handle if status == 0 else None

    def attest(self, login, purpose, days):
        op = ctypes.c_void_p(self.lib.shoal_attest(self.open(login), purpose.encode(), ctypes.c_uint64(days * 86400000)))
        result = ctypes.POINTER(ctypes.c_char_p)()
        self.assertEqual(self.lib.shoal_attestation_result(op, ctypes.byref(result)), 0)
        return result[0].decode()

    def test_only_an_admin_acts_for_a_client(self):
        denied, unknown = -31, -14
        key = shoal_json("client", "show", "writer")["key"]
        for login, target, status in ((None, key, 0), ("reader", key, denied), (None, "11" * 32, unknown)):
            op = self.lib.shoal_connect(self.open(login, target))
            self.assertEqual(self.lib.shoal_finish(ctypes.c_void_p(op)), status)
        self.assertIsNone(self.open(None, "00" * 32))

    def test_own_attestations_do_not_lift_the_limits(self):
        version = admin.ok("GET /api/file", name="secret/file")["version"]
        for login, days, status in (("writer", 30, 200), ("writer", 31, 401), ("reader", 1, 401), ("limited", 1, 403)):
            code = self.attest(login, f"web share {version} secret/file", days)
            self.expect(status, web.nobody.send("GET /share", {"name": "secret/file", "version": version, "code": code}))
        self.expect(401, web.nobody.send("GET /login", {"code": self.attest("reader", f"web login {web.address}", 1)}))
        code = self.attest("reader", f"web offline login {web.address}", 1)
        self.assertIn(b"not made on the socket", web.nobody.send("GET /login", {"code": code, "offline": 1}).body)
        self.expect(401, User(web, {"Authorization": "Bearer " + self.attest(None, "web token", 2)}).send("GET /metrics"))

    @unittest.skipUnless(shutil.which("faketime"), "faketime is not installed")
    def test_a_client_signs_no_later_expiry_than_it_has_requested(self) -> None:
        for offset, signer in (("-1m", 0), ("-1h", 1)):
            command = ["faketime", "--exclude-monotonic", "-f", offset, os.environ["SHOAL"], "web", "token", "-s", "reader"]
            token = subprocess.check_output(command, text=True, timeout=TIMEOUT).strip()
            (node,) = struct.unpack_from(">I", urlsafe_b64decode(token + "=="), 1)
            self.assertEqual(min(node, 1), signer, offset)
            User(web, {"Authorization": "Bearer " + token}).ok("GET /api/session")


def signed_by_client(swarm: bytes, seed: bytes, purpose: str) -> str:
    """An attestation as crypto/attestation.h describes it, valid for five minutes."""
    sodium, now_ms = ctypes.CDLL(ctypes.util.find_library("sodium")), int(time.time() * 1000)
    public, secret, signature = (ctypes.create_string_buffer(size) for size in (32, 64, 64))
    sodium.crypto_sign_seed_keypair(public, secret, seed)
    fields = struct.pack(">BII32sQQ", 1, 0, 0, public.raw, now_ms, now_ms + 300000)
    statement = b"shoal attestation 1\0" + swarm + hashlib.blake2b(purpose.encode(), digest_size=32).digest() + fields
    sodium.crypto_sign_detached(signature, None, statement, ctypes.c_ulonglong(len(statement)), secret)
    return urlsafe_b64encode(fields + signature.raw).decode().rstrip("=")


class Logins(Case):
    def test_only_a_known_client_signs_for_itself_and_only_a_token(self) -> None:
        credentials = shoal("login", "--print", stdin=shoal("invite", "--client").encode())
        swarm, seed = map(bytes.fromhex, re.search(r"swarm=(\w+).key=(\w+)", credentials).groups())
        User(web, {"Authorization": "Bearer " + signed_by_client(swarm, seed, "web token")}).ok("GET /api/session")

        # The verification refuses these, so they take none of the dashboard's connections.
        of_local_user = struct.pack(">BII32sQQ64s", 1, 0, 0, b"", 2**62, 2**62 + 1, b"\1")
        for token in (signed_by_client(swarm, os.urandom(32), "web token"), urlsafe_b64encode(of_local_user).decode()):
            user = User(web, {"Authorization": "Bearer " + token.rstrip("=")})
            self.assertIn(b"the token is invalid", self.expect(401, user.send("GET /metrics")).body)
        code = signed_by_client(swarm, seed, f"web login {web.address}")
        self.expect(401, web.nobody.send("GET /login", {"code": code}))

    def test_a_link_works_once(self):
        link = web.link()
        self.expect(401, web.nobody.send("HEAD /login?" + urlsplit(link).query))
        cookie = self.expect(200, web.nobody.open(link)).headers["Set-Cookie"]
        self.assertTrue(cookie.endswith("; HttpOnly; SameSite=Strict"), cookie)
        self.assertIn(b"already used", self.expect(401, web.nobody.open(link)).body)

    def test_one_of_two_dashboards_accepts_a_link(self):
        other = Dashboard("-d", f"{WORK}/2")
        self.addCleanup(other.stop)
        browsers = [User(dashboard, {"Host": web.address}) for dashboard in (web, other)]
        for login in ((), ("-s", "reader")):
            route = "GET /login?" + urlsplit(web.link(login)).query
            with concurrent.futures.ThreadPoolExecutor() as pool:
                responses = pool.map(User.send, browsers, [route, route])
                accepted, refused = sorted(responses, key=lambda response: response.status)
            self.assertIn("Set-Cookie", self.expect(200, accepted).headers)
            self.assertIn(b"already used", self.expect(401, refused).body)
            self.assertNotIn("Set-Cookie", refused.headers)
        self.expect(403, writer.send("GET /api/keys", {"space": "s3-system/web-logins"}))

    def test_an_offline_link_works_once_and_only_on_its_node(self):
        link = web.link(OFFLINE)
        self.expect(401, web.nobody.open(link.replace("offline=1&", "")))
        self.expect(401, web.nobody.open(web.link() + "&offline=1"))
        self.expect(200, web.nobody.open(link))
        self.assertIn(b"already used", self.expect(401, web.nobody.open(link)).body)
        elsewhere = web.link((*OFFLINE, "-d", f"{WORK}/2"))
        self.assertIn(b"not made on the socket", self.expect(401, web.nobody.open(elsewhere)).body)
        with self.assertRaisesRegex(AssertionError, "needs the socket"):
            web.link((*OFFLINE, "-s", "reader"))

    def test_links_ignore_appended_parameters(self):
        shared = admin.ok("POST /api/share", name="secret/file")["url"]
        content = self.expect(200, web.nobody.open(shared)).body
        for appended in ("&fbclid=1", "&utm_source=mail" * 20, "&utm_term=%E9%00&%zz&"):
            self.assertEqual(self.expect(200, web.nobody.open(shared + appended)).body, content)
            self.assertIn("Set-Cookie", self.expect(200, web.nobody.open(web.link() + appended)).headers)
        self.expect(400, web.nobody.open(shared + "&name=files/other"))

    def test_a_restart_keeps_tokens_and_revives_no_link(self):
        first = Dashboard()
        used = [first.link(), first.link(("-s", "reader")), first.link(OFFLINE)]
        unused, script = first.link(), first.script()
        for link in used:
            self.expect(200, first.nobody.open(link))
        first.stop()
        self.addCleanup(Dashboard(listen=first.address).stop)
        for link in used:
            self.expect(401, first.nobody.open(link))
        self.expect(200, first.nobody.open(unused))
        self.expect(200, script.send("GET /api/session"))

    def test_a_secret_has_only_its_own_purpose(self):
        token, code = shoal("web", "token"), web.link().split("=")[1]
        shared = parse_qs(urlsplit(admin.ok("POST /api/share", name="secret/file")["url"]).query)["code"][0]
        elsewhere = shoal("web", "login", "--url", "localhost:1").split("=")[1]
        for text in (token, shared, elsewhere, code[:-1]):
            self.expect(401, web.nobody.send("GET /login", {"code": text}))
        for text in (code, shared):
            self.expect(401, User(web, {"Authorization": f"Bearer {text}"}).send("GET /api/session"))

    def test_logout_ends_the_session(self):
        user = web.browser()
        user.ok(LOGOUT)
        self.expect(401, user.send("GET /api/session"))

    def test_tokens_and_share_links_expire(self):
        script, shared = web.script("--valid-for", "1s"), admin.ok("POST /api/share", name="secret/file", expires="1s")
        wait_for(lambda: b"expired" in script.send("GET /api/session").body)
        wait_for(lambda: b"expired" in web.nobody.open(shared["url"]).body)
        admin.ok("POST /api/share", name="secret/file")
        self.assertNotIn(shared["id"], shoal("kv", "ls", "s3-system/web-shares"))
        with self.assertRaisesRegex(AssertionError, "at most 24 hours"):
            shoal("web", "token", "--valid-for", "2d")

    def test_behind_tls_the_cookie_is_secure(self):
        response = web.nobody.send("GET /login?" + urlsplit(web.link()).query, headers={"X-Forwarded-Proto": "https"})
        self.assertTrue(response.headers["Set-Cookie"].endswith("; Secure"))


def code_for(hours: int, number: int = 0) -> str:
    """A cookie or the code of a share link, which expires after that time."""
    return f"{int(time.time() + hours * 3600) * 1000:012x}{number:040x}"


class Sessions(Case):
    def test_a_planted_record_lasts_no_longer_than_a_real_one(self) -> None:
        key, cookie_name = shoal_json("client", "show", "reader")["key"], admin.headers["Cookie"].split("=")[0]
        for subject, hours, status in (("", 12, 200), ("", 13, 401), (key, 720, 200), (key, 721, 401)):
            cookie = code_for(hours)
            parts = b"".join(len(part).to_bytes(8, "big") + part for part in (b"web session\0", cookie.encode()))
            digest = hashlib.blake2b(parts, digest_size=32).hexdigest()
            shoal("kv", "put", "s3-system/web-sessions", cookie[:12] + digest, json.dumps({"subject": subject}))
            self.expect(status, User(web, {"Cookie": f"{cookie_name}={cookie}"}).send("GET /api/session"), hours)
        file = {"name": "secret/file", "version": admin.ok("GET /api/file", name="secret/file")["version"]}
        for hours, status in ((720, 200), (721, 401)):
            code = code_for(hours)
            shoal("kv", "put", "s3-system/web-shares", code, json.dumps({**file, "subject": ""}))
            self.expect(status, web.nobody.send("GET /share", {**file, "code": code}), hours)
            admin.ok("DELETE /api/shares", id=code)

    def test_a_session_holds_at_every_dashboard_until_its_logout(self):
        first = Dashboard()
        users = [first.browser(), first.browser(("-s", "reader"))]
        offline, leaver = first.browser(OFFLINE), first.browser()
        leaver.ok(LOGOUT)
        first.stop()
        self.addCleanup(Dashboard(listen=first.address).stop)
        self.assertEqual([user.ok("GET /api/session")["name"] for user in users], ["local", "reader"])
        for user in (offline, leaver):
            self.expect(401, user.send("GET /api/session"))
        elsewhere = User(web, {**users[1].headers, "Host": first.address})
        elsewhere.ok("GET /api/session")
        users[1].ok(LOGOUT)
        wait_for(lambda: elsewhere.send("GET /api/session").status == 401)

    def test_credentials_log_in_and_failures_are_limited(self):
        def credentials(*options):
            return shoal("login", "--print", stdin=shoal("invite", "--client", *options).encode())

        own = Dashboard()
        self.addCleanup(own.stop)
        good = credentials("--name", "phone", "--allow", "read")
        self.assertEqual(own.session(own.log_in(f" {good}\n")).ok("GET /api/session")["name"], "phone")
        self.expect(400, own.nobody.send(LOGIN, {"secret": good}, headers={"Content-Type": "text/plain"}))
        self.expect(403, own.log_in(credentials("--allow", "monitor")))
        for _ in range(5):
            self.expect(401, own.log_in(re.sub("key=.{8}", "key=00000000", good)))
        self.assertIn("Retry-After", self.expect(429, own.log_in(good)).headers)
        key = admin.ok("POST /api/s3-keys", name="guessed")
        self.expect(200, own.log_in(key["secret_key"], key["access_key"]))
        for _ in range(5):
            self.assertNotIn("Set-Cookie", self.expect(401, own.log_in("wrong", key["access_key"])).headers)
        self.expect(429, own.log_in(key["secret_key"], key["access_key"]))

    def test_a_base_path_may_be_passed_on_or_removed(self):
        own = Dashboard("--base-path", "tools/shoal/")
        self.addCleanup(own.stop)
        response = own.nobody.open(shoal("web", "login", "--url", f"{own.url}/tools/shoal/"))
        self.assertIn("; Path=/tools/shoal/;", response.headers["Set-Cookie"])
        url = own.session(response).ok("POST /tools/shoal/api/share", name="secret/file")["url"]
        self.assertTrue(url.startswith(f"{own.url}/tools/shoal/share?"), url)
        self.expect(200, own.nobody.open(url))
        self.assertEqual(self.expect(308, own.nobody.send("GET /tools/shoal")).headers["Location"], "/tools/shoal/")


def s3_login(name, **rights):
    key = admin.ok("POST /api/s3-keys", name=name, **rights)
    return web.session(web.log_in(key["secret_key"], key["access_key"]))


def send_to_gateway(key_name: str, method: str, path: str, *curl_options: str) -> None:
    key = shoal_json("key", "show", "--secret", key_name)
    signature = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{key['access_key']}:{key['secret_key']}"]
    request = ["-X", method, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *curl_options]
    with subprocess.Popen([os.environ["SHOAL"], "s3", "--listen", "127.0.0.1:0"], stdout=subprocess.PIPE) as gateway:
        try:
            url = f"{gateway.stdout.readline().decode().split()[-1]}/{path}"
            subprocess.run(["curl", "-fsS", "--noproxy", "*", *signature, *request, url], check=True, timeout=TIMEOUT)
        finally:
            gateway.terminate()


class S3Keys(Case):
    def test_a_key_without_rights_gets_nothing(self):
        user = s3_login("outsider", bucket="elsewhere", allow="owner")
        with self.nothing_changes():
            for route in user_routes():
                if route in ("GET /api/session", "GET /api/buckets", "GET /api/shares"):
                    self.assertNotIn(b"secret", self.expect(200, sample(user, route), route).body, route)
                elif route != LOGOUT:
                    self.expect(403, sample(user, route), route)
        self.expect(404, user.send("PUT /api/content", {"name": "elsewhere/f"}, b"x"))

    def test_its_rules_apply_to_each_name_and_end_with_it(self):
        def names(prefix, **parameters):
            return [f["name"] for f in user.ok("GET /api/files", prefix=prefix, **parameters)["files"]]

        for key in ("top", "a/b/open", "a/b/closed/f", "a/other", "z/f"):
            admin.ok("PUT /api/content", b"x", name=f"ruled/{key}")
        user = s3_login("ruled", bucket="ruled/a/b/", allow="write")
        shoal("key", "deny", "ruled", "ruled/a/b/closed/")
        self.assertEqual([(b["name"], b["files"]) for b in user.ok("GET /api/buckets")["buckets"]], [("ruled", 0)])
        self.assertEqual(names("ruled/"), ["ruled/a/"])
        self.assertEqual(names("ruled/", recursive=1), ["ruled/a/b/open"])
        self.assertEqual(zip_of(user, prefix="ruled/"), {"a/b/open": b"x"})
        for route in ("POST /api/copy", "POST /api/move"):
            self.expect(403, user.send(route, {"from": "ruled/a/b/closed/f", "to": "ruled/a/b/mine"}))
            self.expect(403, user.send(route, {"from": "ruled/a/b/open", "to": "ruled/top"}))
        user.ok("POST /api/move", **{"from": "ruled/a/b/open", "to": "ruled/a/b/moved"})
        shared = user.ok("POST /api/share", name="ruled/a/b/moved")["url"]
        self.expect(200, web.nobody.open(shared))

        statement = {"Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::ruled/*"}
        created_ms = shoal("kv", "get", "s3-system/config", "granted/ruled")
        for effect, status in (("Deny", 403), ("Allow", 200)):
            policy = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, **statement}]})
            shoal("kv", "put", "s3-system/config", f"bucket/ruled/{created_ms}/policy", policy)
            response = self.expect(status, web.nobody.open(shared), effect)
            self.assertEqual(b"use an S3 client" in response.body, effect == "Deny")
            self.expect(403, user.send("GET /api/content", {"name": "ruled/top"}))
        shoal("kv", "put", "s3-system/config", "review/lost", "")
        self.expect(403, web.nobody.open(shared))
        shoal("key", "review", "--yes")
        self.expect(200, web.nobody.open(shared))
        admin.ok("DELETE /api/s3-keys", name="ruled")
        admin.ok("POST /api/s3-keys", name="ruled", bucket="*")
        self.expect(401, user.send("GET /api/session"))
        self.expect(401, web.nobody.open(shared))

    def test_rights_do_not_pass_on_with_a_name(self) -> None:
        s3_login("heir", create_buckets=True).ok("POST /api/buckets", name="estate")
        admin.ok("DELETE /api/s3-keys", name="heir")
        heir = s3_login("heir", create_buckets=True)
        self.expect(403, heir.send("GET /api/files", {"prefix": "estate/"}))

        guest = s3_login("guest", bucket="estate")
        guest.ok("GET /api/files", prefix="estate/")
        admin.ok("DELETE /api/buckets", name="estate")
        heir.ok("POST /api/buckets", name="estate")
        heir.ok("GET /api/files", prefix="estate/")
        self.expect(403, guest.send("GET /api/files", {"prefix": "estate/"}))

    def test_only_a_grant_that_awaits_its_bucket_reaches_a_new_one(self) -> None:
        shoal("bucket", "create", "vacated")
        former = s3_login("former", bucket="vacated")
        config = "s3-system/config"
        rows = {row: shoal("kv", "get", config, row).strip() for row in ("granted/vacated", "key/former")}
        shoal("bucket", "rm", "vacated")
        for row, value in rows.items():  # The library leaves them.
            shoal("kv", "put", config, row, value)
        early = s3_login("early", bucket="awaited")
        admin.ok("PATCH /api/s3-keys", name="early", rights={"awaited-too": "read"})
        tenant = s3_login("next-tenant", create_buckets=True)
        for name in "vacated", "awaited", "awaited-too":
            tenant.ok("POST /api/buckets", name=name)
        self.expect(403, former.send("GET /api/files", {"prefix": "vacated/"}))
        self.assertEqual(former.ok("GET /api/buckets")["buckets"], [])
        early.ok("GET /api/files", prefix="awaited/")
        early.ok("GET /api/files", prefix="awaited-too/")

        admin.ok("DELETE /api/s3-keys", name="next-tenant")
        admin.ok("POST /api/s3-keys", name="next-tenant")
        self.assertEqual(admin.ok("GET /api/buckets", name="vacated")["buckets"][0]["owner"], "next-tenant@removed")

    def test_a_rotation_ends_sessions_and_share_links(self) -> None:
        admin.ok("POST /api/buckets", name="rotated")
        user = s3_login("rotated", bucket="rotated")
        user.ok("PUT /api/content", b"x", name="rotated/file")
        shared = user.ok("POST /api/share", name="rotated/file")["url"]
        shoal("key", "rotate", "rotated")
        for response in (user.send("GET /api/session"), web.nobody.open(shared)):
            self.assertIn(b"has a new secret", self.expect(401, response).body)

    def test_no_move_of_a_directory_frees_a_denied_file(self):
        shoal("bucket", "create", "ruled-tree", "layout=fs")
        admin.ok("PUT /api/content", b"x", name="ruled-tree/d/closed")
        user = s3_login("mover", bucket="ruled-tree")
        shoal("key", "deny", "mover", "ruled-tree/d/closed")
        for end in ("", "/"):
            user.send("POST /api/move", {"from": f"ruled-tree/d{end}", "to": f"ruled-tree/e{end}"})
            self.assertEqual(shoal("cat", "ruled-tree/d/closed"), "x")

    def test_it_owns_the_bucket_that_it_creates(self):
        user = s3_login("maker", create_buckets=True)
        user.ok("POST /api/buckets", name="made")
        user.ok("PUT /api/content", b"x", name="made/f")
        self.assertEqual([(b["name"], b["files"]) for b in user.ok("GET /api/buckets")["buckets"]], [("made", 1)])

    def test_it_creates_only_the_buckets_that_a_gateway_allows(self) -> None:
        user = s3_login("founder", create_buckets=True)
        shoal("key", "deny", "founder", "forbidden")
        for name, status in (("default", 403), ("jobs", 403), ("forbidden", 403), ("ab", 400), ("secret", 409)):
            self.expect(status, user.send("POST /api/buckets", {"name": name}), name)
        self.assertEqual(user.ok("GET /api/buckets")["buckets"], [])

    def test_the_old_versions_of_a_deleted_bucket_stay_hidden(self) -> None:
        first, second = s3_login("first", create_buckets=True), s3_login("second", create_buckets=True)
        first.ok("POST /api/buckets", name="reused")
        name = {"name": "reused/f"}
        theirs = {**name, "version": first.ok("PUT /api/content", b"theirs", **name)["version"]}
        first.ok("DELETE /api/file", **name)
        send_to_gateway("first", "DELETE", "reused")  # It erases the automatic old versions.
        shoal("key", "allow", "first", "reused")
        self.expect(404, first.send("PUT /api/content", name, b"x"))
        self.expect(404, admin.send("GET /api/content", theirs))

        theirs["version"] = admin.ok("PUT /api/content", b"theirs", **name)["version"]
        admin.ok("DELETE /api/file", **name)
        self.expect(409, second.send("POST /api/buckets", {"name": "reused"}))  # Its owner could erase the history.
        shoal("key", "allow", "--owner", "second", "reused")
        second.ok("POST /api/buckets", name="reused")
        self.assertEqual(admin.send("GET /api/content", theirs).body, b"theirs")
        self.assertEqual(second.ok("GET /api/files", prefix="reused/", removed=1)["files"], [])
        self.assertEqual(second.ok("GET /api/versions", **name)["versions"], [])
        for route in ("GET /api/file", "GET /api/content", "POST /api/undo"):
            for parameters in (name, theirs):
                self.expect(404, second.send(route, parameters), route)
        self.expect(404, second.send("POST /api/share", name))
        self.expect(404, second.send("POST /api/copy", {"from": "reused/f", "to": "reused/g"}))

        shoal("bucket", "set", "reused", "versioning=enabled")
        own = {**name, "version": second.ok("PUT /api/content", b"own", **name)["version"]}
        for parameters in (name, own):
            second.ok("DELETE /api/file", **name)
            (listed,) = second.ok("GET /api/files", prefix="reused/", removed=1)["files"]
            self.assertGreaterEqual(listed["removed"], listed["modified"])
            second.ok("POST /api/undo", **parameters)
            self.assertEqual(second.send("GET /api/content", own).body, b"own")
        self.expect(404, second.send("GET /api/content", theirs))

    def test_it_reaches_no_version_that_is_kept_only_for_undo(self) -> None:
        user = s3_login("digger", bucket="*", allow="write")
        shoal("bucket", "create", "undo-flat")
        shoal("bucket", "create", "undo-tree", "layout=fs")
        shoal("bucket", "create", "undo-suspended", "versioning=suspended")
        for bucket in ("undo-implied", "undo-flat", "undo-tree", "undo-suspended"):
            names = [{"name": f"{bucket}/{key}"} for key in ("replaced", "removed")]
            olds = [{**name, "version": admin.ok("PUT /api/content", b"old", **name)["version"]} for name in names]
            admin.ok("PUT /api/content", b"new", **names[0])
            removal = user.send("DELETE /api/file", names[1], headers={"If-Match": f'"{olds[1]["version"]}"'})
            self.assertEqual(json.loads(removal.body), {"kept": False})
            for name, old in zip(names, olds, strict=True):
                self.assertEqual(admin.send("GET /api/content", old).body, b"old")
                self.assertNotIn(old["version"], str(user.ok("GET /api/versions", **name)))
                for route in ("GET /api/file", "GET /api/content", "POST /api/undo"):
                    self.expect(404, user.send(route, old), (route, old))
                self.expect(404, user.send("POST /api/undo", name), name)
                user.send("POST /api/undo", {**name, "version": "f" * 32})
            self.expect(404, user.send("POST /api/share", names[1]))
            self.assertEqual(user.ok("GET /api/files", prefix=f"{bucket}/", removed=1)["files"], [])
            self.assertEqual(zip_of(user, prefix=f"{bucket}/"), {"replaced": b"new"})

    def test_it_stores_no_plain_text_where_a_gateway_encrypts(self) -> None:
        user = s3_login("encrypter", create_buckets=True)
        user.ok("POST /api/buckets", name="encrypting")
        user.ok("PUT /api/content", b"x", name="encrypting/f")
        shoal("bucket", "set", "encrypting", "sse=default")
        self.expect(403, user.send("PUT /api/content", {"name": "encrypting/g"}, b"x"))
        self.expect(403, user.send("POST /api/copy", {"from": "encrypting/f", "to": "encrypting/g"}))

    def test_it_needs_the_customer_key_of_an_object(self) -> None:
        user = s3_login("customer", create_buckets=True)
        user.ok("POST /api/buckets", name="customer")
        key = bytes(32)
        headers = {"algorithm": b"AES256", "key": b64encode(key), "key-md5": b64encode(hashlib.md5(key).digest())}
        options = [f"-Hx-amz-server-side-encryption-customer-{k}: {v.decode()}" for k, v in headers.items()]
        send_to_gateway("customer", "PUT", "customer/f", "-d", "text", *options)
        for route in ("GET /api/file", "GET /api/content", "POST /api/share"):
            self.expect(403, user.send(route, {"name": "customer/f"}), route)
        for route in ("POST /api/copy", "POST /api/move"):
            self.expect(403, user.send(route, {"from": "customer/f", "to": "customer/g"}), route)
        self.assertEqual(list(zip_of(user, prefix="customer/")), ["FILES-LEFT-OUT.txt"])


def zip_of(user, **parameters):
    response = user.send("GET /api/zip", parameters)
    assert response.status == 200, response.body
    with zipfile.ZipFile(io.BytesIO(response.body)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


class BadInput(Case):
    def test_unknown_and_missing_parameters_are_refused(self):
        with self.nothing_changes():
            for route, (_, parameters) in ROUTES.items():
                is_link = route in ("GET /login", "GET /share")  # only the sample's code is wrong
                self.expect(401 if is_link else 400, sample(admin, route, {"dryrun": "1"}), route)
                for name in (p for p in parameters if p[-1] != "?"):
                    rest = {key: value for key, value in SAMPLES[route].items() if key != name}
                    self.expect(400, admin.send(route, rest), (route, name))

    def test_malformed_queries_and_bodies_are_refused(self):
        with self.nothing_changes():
            for route, (_, parameters) in ROUTES.items():
                if route.startswith(("POST", "PATCH")):
                    good = json.dumps(SAMPLES.get(route, {}))
                    for body in ("[]", "{", good + "x", b'{"name":"\xff"}', '{"name":"a\\u0000"}', "[" * 5000):
                        self.expect(400, admin.send(route, body=body), (route, body[:20]))
                    self.expect(400, admin.send(route + "?dry_run=1", body=good), route)
                    self.expect(413, admin.send(route, body=good + " " * 70000), route)
                elif parameters:
                    name = parameters[0].rstrip("?")
                    for query in (f"{name}=%00", f"{name}=%ff", f"{name}=a&{name}=b"):
                        self.expect(400, admin.send(f"{route}?{query}"), (route, query))

    def test_bad_values_get_a_client_error(self):
        # A name, a cursor or a prefix may be nearly any text, but no parameter takes all of these.
        with self.nothing_changes():
            for route, (_, parameters) in ROUTES.items():
                in_body = route.startswith(("POST", "PATCH"))
                for name in (p.rstrip("?") for p in parameters):
                    for value in ["/" + "é" * 2000, *([{"a": []}, [[]], 1.5] if in_body else [])]:
                        status = sample(admin, route, {name: value}).status
                        # Any text is a value, so the sample's condition refuses it.
                        allowed = {"after": (200, 400, 413), "value": (400, 409)}.get(name, (400, 401, 404, 413))
                        self.assertIn(status, allowed, (route, name, str(value)[:9]))

    def test_unknown_paths_and_methods(self):
        for path in ("/api", "/assets/", "/assets/../routes.h", "/assets/%2e%2e/main.js", "//", "/api/files/"):
            self.expect(404, admin.send(f"GET {path}"), path)
        self.assertEqual(self.expect(405, admin.send("PUT /api/file")).headers["Allow"], "GET, DELETE")


class Connections(Case):
    def test_idle_connections_yield_to_a_user_and_an_upload_does_not(self):
        def connect():
            return stack.enter_context(socket.create_connection(("127.0.0.1", urlsplit(web.url).port), TIMEOUT))

        headers = {"Host": web.address, "Content-Length": 4, "Expect": "100-continue", **admin.headers}
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        with contextlib.ExitStack() as stack:
            upload = connect()
            upload.sendall(f"PUT /api/content?name=files/crowded HTTP/1.1\r\n{head}\r\n".encode())
            self.assertIn(b" 100 ", upload.recv(100))
            idle = [connect() for _ in range(CONNECTIONS_MAX)]
            admin.ok("GET /api/session")
            with selectors.DefaultSelector() as selector:
                for connection in idle:
                    selector.register(connection, selectors.EVENT_READ)
                self.assertIn(len(selector.select(0)), range(2, CONNECTIONS_MAX // 2), "closed connections")
            upload.sendall(b"data")
            self.assertIn(b" 200 ", upload.recv(100))


class Files(Case):
    def test_content_and_ranges(self):
        content, name = os.urandom(3 * 2**20 + 5), {"name": "files/large"}
        stored = writer.ok("PUT /api/content", iter([content[:1000], content[1000:]]), **name)
        self.assertEqual(admin.ok("GET /api/file", **name), shoal_json("stat", "files/large"))
        self.assertTrue(reader.send("GET /api/content", name).body == content)
        for text, part in (("5-9", content[5:10]), ("-7", content[-7:]), ("1048570-", content[1048570:])):
            response = self.expect(206, reader.send("GET /api/content", name, headers={"Range": f"bytes={text}"}))
            self.assertTrue(response.body == part, text)
        self.assertEqual(response.headers["Content-Range"], f"bytes 1048570-{len(content) - 1}/{len(content)}")
        for status, headers in (
            (416, {"Range": f"bytes={len(content)}-"}),
            (304, {"If-None-Match": f'"{stored["version"]}"'}),
            (200, {"Range": "bytes=0-0", "If-Range": '"other"'}),
        ):
            self.expect(status, reader.send("GET /api/content", name, headers=headers))
        self.assertEqual(reader.send("HEAD /api/content", name).headers["Content-Length"], str(len(content)))
        self.expect(409, writer.send("PUT /api/content", {**name, "if_absent": 1}, b"x"))
        for small in (b"", b"1"):
            writer.ok("PUT /api/content", small, name="files/small")
            self.assertEqual(reader.send("GET /api/content", {"name": "files/small"}).body, small)

    def test_a_file_has_its_own_modification_time(self) -> None:
        photo = WORK / "photo"
        photo.write_bytes(b"x")
        os.utime(photo, (0, 1751371200))
        for bucket, layout in (("dated", ()), ("dated-tree", ("layout=fs",))):
            shoal("bucket", "create", bucket, *layout)
            shoal("put", photo, f"{bucket}/july")
            admin.ok("PUT /api/content", b"x", name=f"{bucket}/upload")
            july, upload = admin.ok("GET /api/files", prefix=f"{bucket}/")["files"]
            self.assertEqual(july["changed"], "2025-07-01T12:00:00Z")
            self.assertGreater(july["modified"], july["changed"])
            self.assertEqual(admin.ok("GET /api/file", name=july["name"])["changed"], july["changed"])
            self.assertNotIn("changed", upload)

    def test_a_refused_upload_gets_its_reason(self):
        shoal("bucket", "create", "tiny", "size=1MB")
        block = bytes(2**20)
        self.expect(507, admin.send("PUT /api/content", {"name": "tiny/f"}, block * 17))
        self.expect(403, limited.send("PUT /api/content", {"name": "tiny/f"}, iter([block] * 80)))

    def test_a_folder_takes_no_content(self):
        self.expect(400, admin.send("PUT /api/content", {"name": "files/folder/"}, b"text"))
        self.expect(404, admin.send("GET /api/file", {"name": "files/folder/"}))

    def test_no_new_name_has_a_dot_for_a_folder(self):
        with self.nothing_changes():
            for name in ("secret/../f", "secret/./f", "secret/a/..", ".."):
                self.expect(400, admin.send("PUT /api/content", {"name": name}, b"x"), name)
                for route in ("POST /api/copy", "POST /api/move"):
                    self.expect(400, admin.send(route, {"from": "secret/file", "to": name}), name)
        admin.ok("PUT /api/content", b"x", name="dotted/.../..a/.b")

    def test_only_an_old_version_is_erased(self):
        for bucket, setting in (("erased", "versions=5"), ("erased-marks", "versioning=enabled"), ("erased-fs", "layout=fs")):
            shoal("bucket", "create", bucket, setting)
            name = {"name": f"{bucket}/f"}
            old, current = (writer.ok("PUT /api/content", text, **name)["version"] for text in (b"1", b"2"))
            self.assertEqual([f["version"] for f in reader.ok("GET /api/files", prefix=f"{bucket}/", replaced=1)["files"]], [old])
            for version in (current, "0" * 32):
                self.expect(404, writer.send("DELETE /api/versions", {**name, "version": version}), (bucket, version))
            writer.ok("DELETE /api/versions", **name, version=old)
            self.assertEqual([v["version"] for v in reader.ok("GET /api/versions", **name)["versions"]], [current])
            with self.assertRaisesRegex(AssertionError, "no such version"):
                shoal("rm", "--version", current, name["name"])
            self.assertEqual(shoal("cat", name["name"]), "2")

    def test_no_undo_returns_a_version_that_a_rule_would_delete_again(self):
        rule = "<Status>Enabled</Status><Filter/><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>"
        name, row = {"name": "overdue/f"}, ("s3-system/config", "bucket/overdue/0/lifecycle")
        version = writer.ok("PUT /api/content", b"1", **name)["version"]
        writer.ok("DELETE /api/file", **name)
        shoal("kv", "put", *row, f"<LifecycleConfiguration><Rule><ID>r</ID>{rule}</Rule></LifecycleConfiguration>")
        for parameters in (name, {**name, "version": version}):
            self.assertIn(b"delete it again", self.expect(409, writer.send("POST /api/undo", parameters)).body)
        shoal("kv", "rm", *row)
        admin.ok("PATCH /api/buckets", name="overdue", settings={"expire": "1 days"})
        writer.ok("POST /api/undo", **name)
        admin.ok("PATCH /api/buckets", name="overdue", settings={"expire": "never"})

    def test_an_interrupted_upload_stores_nothing(self):
        host, port = web.address.split(":")
        headers = "".join(f"{name}: {value}\r\n" for name, value in {**admin.headers, "Host": web.address}.items())
        with socket.create_connection((host, int(port))) as s:
            s.sendall(f"PUT /api/content?name=files/cut HTTP/1.1\r\n{headers}Content-Length: 9\r\n\r\n1234".encode())
            s.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(s.recv(1), b"")
        self.expect(404, admin.send("GET /api/file", {"name": "files/cut"}))

    def test_stored_markup_cannot_run(self):
        for name, preview_type in (("a.html", None), ("a.js", None), ("a.svg", "image/svg+xml"), ('"\r\n.PNG', "image/png")):
            admin.ok("PUT /api/content", MARKUP, name=f"files/{name}")
            for response, content_type in (
                (admin.send("GET /api/content", {"name": f"files/{name}"}), None),
                (admin.send("GET /api/content", {"name": f"files/{name}", "preview": 1}), preview_type),
                (web.nobody.open(admin.ok("POST /api/share", name=f"files/{name}")["url"]), None),
            ):
                self.assertEqual(self.expect(200, response).headers["Content-Type"], content_type or "application/octet-stream")
                self.assertRegex(response.headers["Content-Disposition"], r"^attachment; filename\*=UTF-8''[\w.%]+$")
                self.assertIn("; sandbox;", response.headers["Content-Security-Policy"])
                self.assertNotIn("script-src", response.headers["Content-Security-Policy"])

    def test_an_upload_keeps_its_type_and_only_a_safe_one_is_sent(self):
        for stored, sent in (("video/webm", "video/webm"), ("application/pdf", "application/pdf"), ("text/html", None)):
            self.expect(200, admin.send("PUT /api/content", {"name": "files/typed"}, b"x", {"Content-Type": stored}))
            self.assertEqual(shoal_json("stat", "files/typed")["meta"], {"content-type": stored})
            headers = admin.send("GET /api/content", {"name": "files/typed", "preview": 1}).headers
            self.assertEqual(headers["Content-Type"], sent or "application/octet-stream")
            self.assertEqual(headers["Content-Disposition"].startswith("inline"), sent == "application/pdf")
            self.assertIn("; sandbox;", headers["Content-Security-Policy"])

    def test_a_zip_file_has_the_folder_or_the_selection_and_no_path_leaves_it(self):
        files = {"a": b"1", "ab": b"", "sub/é": os.urandom(3 * 2**20 + 1), "sub/empty/": b""}
        for key, content in files.items():
            admin.ok("PUT /api/content", content, name=f"zipped/d/{key}")
        shoal("put", "-", "zipped/d/../x\\..", stdin=b"2")
        admin.ok("PUT /api/content", b"neighbour", name="zipped/d2")
        self.assertTrue(zip_of(reader, prefix="zipped/d/") == {**files, "_../x__..": b"2"})
        self.assertEqual(list(zip_of(reader, prefix="zipped/d/", only='["a", "sub/"]')), ["a", "sub/empty/", "sub/é"])
        self.expect(404, reader.send("GET /api/zip", {"prefix": "zipped/none/"}))

    def test_zip_files_are_limited_in_number(self) -> None:
        admin.ok("PUT /api/content", bytes(2**20), name="stalled/f")
        query = urlencode({"prefix": "stalled/", "only": json.dumps(["f"] * 1000)})
        with contextlib.ExitStack() as stack:
            for status in [200] * ZIPS_MAX + [503]:
                connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(web.address, timeout=TIMEOUT)))
                connection.request("GET", f"/api/zip?{query}", headers=reader.headers)
                self.assertEqual(stack.enter_context(connection.getresponse()).status, status)
        wait_for(lambda: reader.send("GET /api/zip", {"prefix": "stalled/"}).status == 200)

    def test_a_zip_file_is_aborted_when_its_paths_exceed_the_limit(self) -> None:
        for number in range(40):
            admin.ok("PUT /api/content", b"", name=f"long/d/{number:01000}/")
        with self.assertRaises((http.client.IncompleteRead, ConnectionResetError)):
            reader.send("GET /api/zip", {"prefix": "long/", "only": json.dumps(["d/"] * 850)})

    def test_share_links_are_limited_for_each_client(self) -> None:
        user, name = web.browser(new_client("sharer")), {"name": "secret/file"}
        record = json.dumps({"subject": shoal_json("client", "show", "sharer")["key"]})
        codes = [code_for(1, number) for number in range(SHARES_MAX - 1)]
        for start in range(0, len(codes), 125):
            steps = [{"put": code, "value": record} for code in codes[start : start + 125]]
            shoal("txn", stdin=json.dumps({"space": "s3-system/web-shares", "then": steps}).encode())
        last = user.ok("POST /api/share", **name)
        self.assertIn(b"limit of 1000", self.expect(409, user.send("POST /api/share", name)).body)
        writer.ok("DELETE /api/shares", id=writer.ok("POST /api/share", **name)["id"])
        user.ok("DELETE /api/shares", id=last["id"])
        user.ok("POST /api/share", **name)

    def test_a_removal_reports_whether_its_version_is_kept(self):
        for bucket, setting, kept in (("keeps", "versions=1", True), ("forgets", "versions=0", False),
                                      ("marks", "versioning=enabled", True)):  # fmt: skip
            shoal("bucket", "create", bucket, setting)
            name = {"name": f"{bucket}/f"}
            version = [writer.ok("PUT /api/content", text, **name)["version"] for text in (b"1", b"2")][-1]
            removal = writer.send("DELETE /api/file", name, headers={"If-Match": f'"{version}"'})
            self.assertEqual(removal.json(), {"kept": kept}, bucket)
            self.expect(200 if kept else 404, writer.send("POST /api/undo", {**name, "version": version, "if_absent": True}))

    def test_share_links_are_listed_and_revoked_by_their_creator_or_an_admin(self):
        writer.ok("PUT /api/content", b"shared", name="files/listed")
        links = [writer.ok("POST /api/share", name="files/listed", expires=f"{days}d") for days in (2, 3, 4)]
        listed = [s for s in self.pages("GET /api/shares", "shares") if s["name"] == "files/listed"]
        self.assertEqual([(s["url"], s["created_by"]) for s in listed], [(s["url"], "writer") for s in links])
        self.assertEqual({s["created_by"] for s in writer.ok("GET /api/shares")["shares"]}, {"writer"})
        self.expect(403, limited.send("DELETE /api/shares", {"id": links[0]["id"]}))
        writer.ok("DELETE /api/shares", id=links[0]["id"])
        admin.ok("DELETE /api/shares", id=links[1]["id"])
        self.assertEqual([web.nobody.open(link["url"]).status for link in links], [401, 401, 200])

    def pages(self, route, member, **parameters):
        items, after = [], ""
        while after is not None:
            page = admin.ok(route, limit=2, after=after, **parameters)
            items, after = items + page[member], page["next"]
        return items

    def test_pages_of_folders_and_removed_files(self):
        for bucket in ("paged/", "default/"):
            names = [f"{bucket}d/{key}" for key in (MARKUP, "a", "b/1", "b/2", "c+ %", "d/1", "é")]
            for name in names:
                admin.ok("PUT /api/content", b"x", name=name)
            prefix = f"{bucket}d/"
            self.assertEqual(self.pages("GET /api/files", "files", prefix=prefix), shoal_json("ls", prefix))
            self.assertEqual([f["name"] for f in self.pages("GET /api/files", "files", prefix=prefix, recursive=1)], names)
            admin.ok("PUT /api/content", b"replaced", name=names[0])
            for name in names[1:6]:
                admin.ok("DELETE /api/file", name=name)
            removed = self.pages("GET /api/files", "files", prefix=prefix, removed=1)
            self.assertEqual([f["name"] for f in removed], names[1:6])
            for name in names[2:5]:
                admin.ok("PUT /api/content", b"returned", name=name)
            replaced = self.pages("GET /api/files", "files", prefix=prefix, replaced=1)
            self.assertEqual([f["name"] for f in replaced], [names[0], *names[2:5]])

    def test_pages_of_keys(self):
        for key in ("a", "b1", "b2", "b3", "b4", "c"):
            shoal("kv", "put", "paged/space", key, MARKUP)
        self.assertEqual(self.pages("GET /api/keys", "keys", space="paged/space"), shoal_json("kv", "ls", "paged/space"))
        keys = self.pages("GET /api/keys", "keys", space="paged/space", prefix="b")
        self.assertEqual([k["key"] for k in keys], ["b1", "b2", "b3", "b4"])

    def test_settings_versions_and_undo(self):
        writer.ok("POST /api/buckets", name="kept")
        self.expect(409, writer.send("POST /api/buckets", {"name": "kept"}))
        wanted = {"versions": "5", "keep": "forever", "size": "2 GB", "compress": "zstd"}
        admin.ok("PATCH /api/buckets", name="kept", settings=wanted)
        self.expect(400, admin.send("PATCH /api/buckets", {"name": "kept", "settings": {"versions": 1, "after": "1d"}}))
        bucket = next(b for b in admin.ok("GET /api/buckets")["buckets"] if b["name"] == "kept")
        self.assertLessEqual(wanted.items(), bucket.pop("settings").items())
        self.assertIs(bucket["public"], False)
        details = {"expiry_stalled": False, "share_links": 0}
        self.assertEqual(bucket | details, shoal_json("bucket", "stat", "kept"))
        stored = [writer.ok("PUT /api/content", text, name="kept/f")["version"] for text in (b"1", b"2", b"3")]
        writer.ok("PUT /api/content", b"other", name="kept/f2")
        self.assertEqual([v["version"] for v in reader.ok("GET /api/versions", name="kept/f")["versions"]], stored[::-1])
        self.assertEqual(reader.send("GET /api/content", {"name": "kept/f", "version": stored[1]}).body, b"2")
        writer.ok("DELETE /api/file", name="kept/f")
        writer.ok("POST /api/undo", name="kept/f")
        self.assertEqual(shoal("cat", "kept/f"), "3")
        writer.ok("POST /api/undo", name="kept/f", version=stored[0])
        self.assertEqual(shoal("cat", "kept/f"), "1")
        admin.ok("PATCH /api/buckets", name="kept", settings={"versioning": "enabled"})
        self.assertEqual(shoal_json("bucket", "stat", "kept")["versioning"], "enabled")

    def test_an_expiry_needs_a_confirmation_and_only_an_admin_sees_the_rules(self):
        writer.ok("PUT /api/content", b"1", name="aging/f")
        change = {"name": "aging", "settings": {"expire": "7 days", "public": True, "files": 9}}
        with self.nothing_changes():
            self.assertIn("0 of 1 file", admin.ok("PATCH /api/buckets", **change, dry_run=True, confirm=True)["deletion"])
            self.expect(409, admin.send("PATCH /api/buckets", change))
        self.assertIn("no S3 gateway", admin.ok("PATCH /api/buckets", **change, confirm=True)["warning"])
        listing = reader.ok("GET /api/buckets", name="aging")
        (bucket,) = listing["buckets"]
        self.assertEqual([bucket[name] for name in ("all_public", "expire_days", "files_max")], [True, 7, 9])
        self.assertTrue(listing["expiry_stalled"])
        self.assertNotIn("rules", bucket)

    def test_only_an_empty_bucket_is_removed(self):
        shoal("bucket", "create", "leaving", "public=yes", "files=9")
        writer.ok("PUT /api/content", b"1", name="leaving/f")
        self.assertIn(b"has files", self.expect(409, admin.send("DELETE /api/buckets", {"name": "leaving"})).body)
        writer.ok("DELETE /api/file", name="leaving/f")
        refusal = self.expect(409, admin.send("DELETE /api/buckets", {"name": "leaving"})).json()["error"]["message"]
        shoal(*re.search("'shoal (.*)'", refusal)[1].split())
        admin.ok("POST /api/s3-keys", name="uploader", bucket="leaving")
        for key in "ab":
            send_to_gateway("uploader", "POST", f"leaving/{key}?uploads=", "-o", os.devnull)
        shoal("bucket", "create", "leaving-tree", "layout=fs")
        for name in "leaving", "leaving-tree":
            admin.ok("DELETE /api/buckets", name=name)
            self.expect(404, admin.send("DELETE /api/buckets", {"name": name}))
        self.assertNotIn("bucket/leaving/", shoal("kv", "ls", "s3-system/config"))
        admin.ok("POST /api/buckets", name="leaving")
        admin.ok("PATCH /api/s3-keys", name="uploader", rights={"leaving": "read"})
        send_to_gateway("uploader", "GET", "leaving?uploads=", "-o", str(WORK / "uploads"))
        self.assertNotIn("<Upload>", (WORK / "uploads").read_text())
        admin.ok("DELETE /api/s3-keys", name="uploader")

    def test_a_share_link_gives_one_version_of_one_file(self):
        writer.ok("PUT /api/content", b"shared", name="files/a b&c")
        url = writer.ok("POST /api/share", name="files/a b&c")["url"]
        self.assertEqual(web.nobody.open(url).body, b"shared")
        query = {name: values[0] for name, values in parse_qs(urlsplit(url).query).items()}
        for change in ({"name": "secret/file"}, {"version": NO_VERSION}):
            self.expect(401, web.nobody.send("GET /share?" + urlencode({**query, **change})))
        writer.ok("PUT /api/content", b"private", name="files/a b&c")
        self.expect(404, web.nobody.open(url))

    def test_no_undo_revives_a_share_link(self):
        def replace(name):
            return writer.ok("PUT /api/content", b"other", name=name)["version"]

        shoal("bucket", "create", "undone", "versions=5")
        shoal("bucket", "create", "revived", "versioning=enabled")
        for name, end_and_undo in (
            ("files/removed", lambda name: (shoal("rm", name), shoal("undo", name))),
            ("undone/replaced", lambda name: (replace(name), writer.ok("POST /api/undo", name=name, version=version))),
            ("revived/removed", lambda name: (shoal("rm", name), shoal("undo", name))),
            ("revived/replaced", lambda name: shoal("rm", "--bypass-governance", "--version", replace(name), name)),
        ):
            version = writer.ok("PUT /api/content", b"shared", name=name)["version"]
            for _ in range(2):
                url = writer.ok("POST /api/share", name=name)["url"]
                self.assertEqual(web.nobody.open(url).body, b"shared")
                end_and_undo(name)
                self.assertEqual(shoal("cat", name), "shared")
                self.expect(404, web.nobody.open(url), name)
            self.expect(401, web.nobody.open(url.replace("returns=1", "returns=2")), name)

    def test_changes_honour_their_conditions(self):
        def change(status, route, header, value, body=b"wrong"):
            body = body if route.startswith("PUT") else None
            return self.expect(status, writer.send(route, name, body, {header: value}), (route, header, value))

        name, put, delete = {"name": "files/conditional"}, "PUT /api/content", "DELETE /api/file"
        change(412, put, "If-Match", "*")
        old = change(200, put, "If-None-Match", "*", b"old").headers["ETag"]
        new = change(200, put, "If-Match", f'"other", {old}', b"new").headers["ETag"]
        for route in (put, delete):
            for value in (old, f"W/{new}", "", "junk"):
                change(412, route, "If-Match", value)
            for value in ("*", new, f"{old}, W/{new}"):
                change(412, route, "If-None-Match", value)
        change(412, "GET /api/content", "If-Match", old)
        self.assertEqual(shoal("cat", name["name"]), "new")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            racers = pool.map(lambda _: writer.send(put, name, b"race", {"If-Match": new}).status, range(4))
            self.assertEqual(sorted(racers), [200, 412, 412, 412])
        change(200, delete, "If-Match", change(200, put, "If-None-Match", old).headers["ETag"])
        change(404, delete, "If-None-Match", "*")

    def test_a_change_refuses_a_condition_that_it_cannot_honour(self):
        with self.nothing_changes():
            for route in changing_routes():
                status = 412 if route in ("PUT /api/content", "DELETE /api/file") else 400
                self.expect(status, sample(admin, route, headers={"If-Match": f'"{NO_VERSION}"'}), route)
                self.expect(400, sample(admin, route, headers={"If-Unmodified-Since": "Thu, 01 Jan 1970 00:00:00 GMT"}), route)


class Coordination(Case):
    def test_queue_depth(self):
        for value in "abcdef":
            shoal("queue", "push", "work", value)
        receipt = shoal_json("queue", "take", "work", "--tries", "1")["receipt"]
        shoal("queue", "nack", "work", str(receipt))
        for _ in range(2):
            shoal("queue", "take", "work", "--tries", "1", "--ttl", "1h")
        depth = {"name": "work", "waiting": 3, "taken": 2, "failed": 1}
        wait_for(lambda: depth in reader.ok("GET /api/queues")["queues"])

        (failed,) = reader.ok("GET /api/keys", space="queue/work", prefix="failed/")["keys"]
        retry = {"name": "work", "key": failed["key"]}
        self.expect(403, web.browser(new_client("picker", "--write-prefix", "x/")).send("POST /api/queues/retry", retry))
        writer.ok("POST /api/queues/retry", **retry)
        self.expect(404, writer.send("POST /api/queues/retry", retry))
        self.assertEqual([shoal("queue", "pop", "work") for _ in range(4)], list("defa"))

    def test_the_counts_of_a_busy_queue_add_up(self):
        def total():
            queues = reader.ok("GET /api/queues")["queues"]
            return sum(q["waiting"] + q["taken"] + q["failed"] for q in queues if q["name"] == "busy")

        for value in range(20):
            shoal("queue", "push", "busy", str(value))
        wait_for(lambda: total() == 20)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            takes = [pool.submit(shoal, "queue", "take", "busy", "--ttl", "1h") for _ in range(20)]
            while not takes[-1].done():
                self.assertEqual(total(), 20)
        self.assertEqual(total(), 20)

    def test_an_edit_keeps_the_lease_and_loses_no_other_change(self):
        def key():
            return reader.ok("GET /api/keys", space="edited/space")["keys"][0]

        shoal("kv", "put", "--lease", "1h", "edited/space", "k", "old")
        old, place = key(), {"space": "edited/space", "key": "k"}
        writer.ok("POST /api/keys", **place, value=" new\n", if_revision=old["revision"], lease=old["lease"])
        for revision in (0, old["revision"]):
            self.expect(409, writer.send("POST /api/keys", {**place, "value": "late", "if_revision": revision}))
            self.expect(409, writer.send("DELETE /api/keys", {**place, "if_revision": revision}))
        self.assertEqual((key()["value"], key()["lease"]), (" new\n", old["lease"]))
        self.expect(403, admin.send("POST /api/keys", {"space": "s3-system/config", "key": "key/x", "value": ""}))

    def test_holders_waiters_and_instances(self):
        background("lock", "secret/lock", "--", "true")
        wait_for(lambda: [e["holds"] for e in reader.ok("GET /api/locks")["locks"][0]["entries"]] == [True, False])
        (service,) = reader.ok("GET /api/services")["services"]
        self.assertEqual(service["instances"], shoal_json("service", "ls", "secret/service"))

    def test_machines_of_a_sync(self):
        (machine,) = reader.ok("GET /api/sync")["machines"]
        self.assertEqual([machine], shoal_json("sync", "--status"))
        self.assertEqual([machine], admin.ok("GET /api/sync")["machines"])
        self.assertEqual(machine["state"], "2 deletions are held back")

    def test_jobs(self):
        self.assertIn("secret", reader.ok("GET /api/pools")["pools"])
        job = reader.ok("GET /api/job", pool="secret", name="secret-job")
        self.assertEqual(job, shoal_json("job", "show", "--pool", "secret", "secret-job"))
        self.expect(404, reader.send("GET /api/job", {"name": "missing"}))

    @unittest.skipUnless(os.environ["AGENT"], "an agent needs root")
    def test_a_writer_of_its_pool_runs_a_schedule_only_with_consent(self):
        shoal("job", "add", "closed", "--cron", "@yearly", "--", "true")
        self.expect(403, writer.send("POST /api/job/run", {"name": "closed"}))
        admin.ok("POST /api/job/run", name="closed")
        shoal("job", "add", "yearly", "--cron", "@yearly", "--allow-run", "--", "true")
        self.expect(403, web.browser(new_client("runner", "--write-prefix", "x/")).send("POST /api/job/run", {"name": "yearly"}))
        writer.ok("POST /api/job/run", name="yearly")

    @unittest.skipUnless(os.environ["AGENT"], "an agent needs root")
    def test_a_log_is_text_and_continues(self):
        script = 'printf "%s\\377\\0" "$0"; sleep 0.2; echo error >&2'
        shoal("run", "--detach", "--name", "logged", "--", "sh", "-c", script, MARKUP)
        wait_for(lambda: reader.ok("GET /api/job", name="logged")["state"] == "succeeded")
        self.assertEqual(reader.ok("GET /api/jobs")["agents"][0]["name"], os.environ["AGENT"])
        output, page = [], {"next": "", "more": True}
        while page["more"]:
            page = reader.ok("GET /api/job/log", name="logged", after=page["next"])
            output += [(part["stream"], part["text"]) for part in page["output"]]
        self.assertEqual(output, [("stdout", MARKUP + "\ufffd\0"), ("stderr", "error\n")])
        self.assertEqual(reader.ok("GET /api/job/log", name="logged", after=page["next"])["output"], [])


class Access(Case):
    def test_clients_and_tickets(self):
        created = admin.ok("POST /api/clients", name="app", access="read", prefixes=["app/"], valid_for="2 days")
        shoal("login", "--as", "app", stdin=created["ticket"].encode())
        wait_for(lambda: shoal_json("client", "show", "app")["last_connected"])
        self.assertEqual(admin.ok("GET /api/clients")["clients"], shoal_json("client", "ls"))
        self.assertEqual(shoal_json("client", "show", "app")["prefixes"], ["app/"])
        for parameter in ("prefixes", "write_prefixes"):
            self.expect(400, admin.send("PATCH /api/clients", {"name": "app", "access": "read", parameter: ["photos"]}))
        admin.ok("POST /api/nodes/invite", uses=7)
        (ticket,) = (t for t in admin.ok("GET /api/tickets")["tickets"] if t["uses"] == 7)
        admin.ok("DELETE /api/tickets", id=ticket["id"])
        self.assertFalse([t for t in shoal_json("invite", "--list") if t["uses"] == 7 and not t["over"]])

    def test_a_change_of_a_client_lists_the_jobs_that_it_stops(self):
        shoal("login", "--as", "owner", stdin=admin.ok("POST /api/clients", name="owner")["ticket"].encode())
        for name in "kept", "lost":
            shoal("job", "-s", "owner", "add", name, "--pool", "owned", "--grant", f"{name}/", "--", "true")
        narrowed = admin.ok("PATCH /api/clients", name="owner", access="write", prefixes=["kept/"])
        reason = "its owner owner may no longer grant lost/"
        lost = {"pool": "owned", "name": "lost", "stopped": True, "reason": reason}
        self.assertEqual(narrowed, {"jobs": [lost], "jobs_complete": True})
        revoked = admin.ok("DELETE /api/clients", name="owner")
        self.assertEqual([job["name"] for job in revoked["jobs"]], ["kept", "lost"])
        self.assertTrue(admin.ok("GET /api/job", pool="owned", name="kept")["disowned"])

    def test_a_body_may_have_a_byte_order_mark(self):
        self.assertEqual(admin.ok("POST /api/s3-keys", '\ufeff{"name": "marked"}\r\n'.encode())["name"], "marked")
        admin.ok("DELETE /api/s3-keys", name="marked")

    def test_s3_keys(self):
        self.expect(400, admin.send("POST /api/s3-keys", {"name": "alice", "allow": "read"}))
        key = admin.ok("POST /api/s3-keys", name="alice", bucket="photos/2026/", allow="read")
        self.assertEqual(key, shoal_json("key", "show", "--secret", "alice"))
        self.assertEqual(key["rights"], [{"bucket": "photos", "prefix": "2026/", "allow": ["read"], "deny": []}])
        self.assertNotIn(key["secret_key"].encode(), admin.send("GET /api/s3-keys").body)
        rows = admin.send("GET /api/keys", {"space": "s3-system/config"}).body
        self.assertIn(b"key/alice", rows)
        self.assertNotIn(key["secret_key"].encode(), rows)
        self.expect(409, admin.send("POST /api/s3-keys", {"name": "alice"}))
        for rights in {}, [], {"photos": "all"}, {"photos/a/": "owner"}, {"logs": "read", "Photos": "read"}:
            self.expect(400, admin.send("PATCH /api/s3-keys", {"name": "alice", "rights": rights}))
        admin.ok("PATCH /api/s3-keys", name="alice", rights={"photos": "owner", "logs": "write"}, create_buckets=True)
        admin.ok("PATCH /api/s3-keys", name="alice", rights={"photos": "read", "photos/2026/": "deny", "logs": "none"})
        rules = [("", ["read"], []), ("2026/", [], ["read", "write"])]
        rights = [{"bucket": "photos", "prefix": prefix, "allow": allow, "deny": deny} for prefix, allow, deny in rules]
        self.assertEqual(shoal_json("key", "show", "--secret", "alice"), key | {"rights": rights, "create_buckets": True})
        admin.ok("DELETE /api/s3-keys", name="alice")
        self.expect(404, admin.send("PATCH /api/s3-keys", {"name": "alice", "create_buckets": True}))
        self.expect(404, admin.send("DELETE /api/s3-keys", {"name": "alice"}))


def arc_states(user):
    return {arc["state"] for arc in user.ok("GET /api/ring")["arcs"]}


class Swarm(Case):
    def test_dry_runs_change_nothing(self):
        with self.nothing_changes():
            self.assertNotIn("ticket", admin.ok("POST /api/nodes/invite", dry_run=True))
            wait_for(lambda: admin.ok("POST /api/nodes/maintain", node=3, dry_run=True)["safe"])
            self.assertEqual(admin.ok("POST /api/nodes/drain", node=3, dry_run=True)["message"], shoal("drain", "--dry-run", "3"))
            self.assertFalse(admin.ok("POST /api/nodes/remove", node=3, dry_run=True)["safe"])
            self.assertIn("2 of 3", admin.ok("POST /api/nodes/remove", node=3, force=True, dry_run=True)["message"])
            self.expect(404, admin.send("POST /api/nodes/drain", {"node": 9, "dry_run": True}))

    def test_maintenance(self):
        admin.ok("POST /api/nodes/maintain", **{"node": 3, "for": "5 min"})
        wait_for(lambda: reader.ok("GET /api/nodes")["status"]["members"][2]["maintenance_ms"])
        admin.ok("POST /api/nodes/maintain", node=3, end=True)
        wait_for(lambda: not reader.ok("GET /api/nodes")["status"]["members"][2]["maintenance_ms"])

    def test_role(self):
        self.expect(400, admin.send("POST /api/nodes/role", {"node": 3, "role": "laptop"}))
        admin.ok("POST /api/nodes/role", node=3, role="part-time")
        wait_for(lambda: reader.ok("GET /api/nodes")["status"]["members"][2]["role"] == "part-time")
        admin.ok("POST /api/nodes/role", node=3, role="steady")

    def test_charts_cover_the_clients_of_other_nodes(self):
        wait_for(lambda: all(r["release"] for r in reader.ok("GET /api/nodes")["releases"]))
        after = wait_for(lambda: reader.ok("GET /api/charts")["samples"])[-1]["time_ms"]
        shoal("put", "-d", f"{WORK}/2", "-", "files/charted", stdin=b"x" * 500000)
        shoal("get", "-d", f"{WORK}/3", "files/charted", "-")
        for member in ("written_bytes", "read_bytes", "p99_ms"):
            wait_for(lambda m=member: any(s[m] for s in reader.ok("GET /api/charts", after=after)["samples"]))

    def test_the_counters_have_all_content(self):
        def counted(name):
            return int(re.search(rf"\nshoal_client_{name}_bytes_total (\d+)", shoal("metrics", "-d", f"{WORK}/2"))[1])

        size, received, sent = 3 * 2**20 + 1, counted("received"), counted("sent")
        shoal("put", "-d", f"{WORK}/2", "-", "files/counted", stdin=os.urandom(size))
        shoal("get", "-d", f"{WORK}/2", "files/counted", f"{WORK}/counted")
        self.assertEqual((counted("received") - received, counted("sent") - sent), (size, size))

    def test_metrics_have_each_family_once_and_every_node(self):
        text = reader.send("GET /metrics").body.decode()
        families = re.findall(r"^# TYPE (\S+)", text, re.MULTILINE)
        self.assertEqual(len(families), len(set(families)))
        self.assertEqual(sorted(re.findall(r'^shoal_members\{node="(\d)"\} 3$', text, re.MULTILINE)), ["1", "2", "3"])
        self.assertFalse(re.findall(r'^shoal_(?!swarm_)(?!\w+\{node=").*', text, re.MULTILINE))

    def test_bucket_metrics_show_each_user_the_buckets_that_it_may_read_whole(self):
        def samples(user, **parameters):
            text = self.expect(200, user.send("GET /metrics/buckets", parameters)).body.decode()
            return dict(line.split(" ") for line in text.splitlines() if not line.startswith("#"))

        def names(user, **parameters):
            return set(re.findall(r'bucket="(gauged.*?)"', " ".join(samples(user, **parameters))))

        shoal("bucket", "create", "gauged", "size=900", "files=7")
        shoal("bucket", "create", "gauged-fs", "layout=fs")
        for name in "gauged/a", "gauged-fs/a", "gauged-part/a/b":
            admin.ok("PUT /api/content", b"1", name=name)
        admin.ok("PUT /api/content", b"12345", name="gauged/a")
        found = samples(reader)
        expected = {"objects": 1, "bytes": 5, "old_versions": 1, "old_bytes": 1, "quota_objects": 7, "quota_bytes": 900}
        self.assertEqual({name: int(found[f'shoal_bucket_{name}{{bucket="gauged"}}']) for name in expected}, expected)
        self.assertEqual(found["shoal_buckets_truncated"], "0")
        self.assertNotIn('shoal_bucket_quota_bytes{bucket="gauged-fs"}', found)
        self.assertEqual(names(reader), {"gauged", "gauged-fs", "gauged-part"})
        self.assertEqual(names(reader, after="gauged-fs"), {"gauged-part"})
        prefixes = "--prefix", "gauged/", "--prefix", "gauged-part/a/", "--write-prefix", "gauged-fs/"
        tenant = web.script(*new_client("tenant", "--allow", "read", *prefixes))
        self.assertEqual(names(tenant), {"gauged", "gauged-fs"})
        self.assertEqual(samples(tenant)['shoal_bucket_bytes{bucket="gauged-fs"}'], "1")
        self.assertNotIn("secret", " ".join(samples(tenant)))

    def test_the_alert_rules_name_real_metrics_and_results(self):
        text, rules = reader.send("GET /metrics").body.decode(), (TOP / "cli/gateways/web/alerts.yml").read_text()
        for name in re.findall(r"shoal_\w+", rules):
            self.assertTrue(name == "shoal_swarm_reason" or f"\n{name}" in text, name)
        for result in re.search(r'result=~"(.*?)"', rules)[1].split("|"):
            self.assertTrue(f'result="{result}"' in text, result)

    def test_the_overview_follows_failures_and_an_operator_logs_in_without_a_quorum(self):
        def overview(user=admin):
            return user.ok("GET /api/overview")

        def pause(node):
            pid = int((WORK / f"{node}.pid").read_text())
            os.kill(pid, signal.SIGSTOP)
            paused.callback(os.kill, pid, signal.SIGCONT)

        wait_for(lambda: overview()["status"]["verdict"]["state"] == "ok" and arc_states(admin) == {"healthy"})
        self.assertEqual([share["arcs"] for share in admin.ok("GET /api/ring")["shares"]], [8, 8, 8])
        monitor = web.script(*new_client("prometheus", "--allow", "monitor"))
        revoked = web.script(*new_client("former", "--allow", "monitor"))
        self.expect(200, revoked.send("GET /metrics"))
        shoal("client", "revoke", "former")
        wait_for(lambda: revoked.send("GET /metrics").status == 401)
        with contextlib.ExitStack() as paused:
            pause(3)
            wait_for(lambda: overview()["repair"] and arc_states(admin) == {"under_replicated"})
            self.assertEqual(overview()["status"]["verdict"]["reasons"][0]["state"], "degraded")
            pause(2)
            wait_for(lambda: arc_states(admin) == {"leaderless"})
            self.assertIn(b"no quorum", self.expect(503, web.nobody.send("GET /healthz", {"swarm": 1})).body)
            self.assertIn(b"--offline", self.expect(503, web.nobody.open(web.link())).body)
            self.assertFalse(overview(web.browser(OFFLINE))["stale"])
            wait_for(lambda: b"\nshoal_swarm_health 2\n" in self.expect(200, monitor.send("GET /metrics")).body)
            self.expect(503, revoked.send("GET /metrics"))
            pause(1)
            wait_for(lambda: overview()["stale"])
            wait_for(lambda: "node does not respond" in overview()["error"])
        wait_for(lambda: not overview()["stale"] and overview()["status"]["verdict"]["state"] == "ok")


class Withdrawal(Case):
    """This runs last, because it leaves two nodes."""

    def test_a_drain_ends_what_the_node_has_signed_but_no_token_of_a_client(self):
        node = ("-d", f"{WORK}/3")
        browser, script = web.browser(node), web.script(*node)
        login = new_client("scraper", "--allow", "monitor", *node)
        self.assertEqual(shoal_json("status", *login)["self"], 3)
        scraper = web.script(*login)
        admin.ok("POST /api/nodes/drain", node=3)
        wait_for(lambda: len(admin.ok("GET /api/nodes")["status"]["members"]) == 2)
        for user in (browser, script):
            self.expect(401, user.send("POST /api/nodes/invite"))
        self.expect(200, scraper.send("GET /metrics"))
        admin.ok("DELETE /api/clients", name="scraper")
        wait_for(lambda: scraper.send("GET /metrics").status == 401)

    def test_without_their_spaces_sessions_and_share_links_end(self) -> None:
        url = admin.ok("POST /api/share", name="secret/file")["url"]
        for space in ("sessions", "shares"):
            shoal("space", "rm", "--all", f"s3-system/web-{space}")
        self.expect(401, web.nobody.open(url))
        wait_for(lambda: admin.send("GET /api/session").status == 401)
        web.browser().ok("POST /api/share", name="secret/file")


if __name__ == "__main__":
    unittest.main()
