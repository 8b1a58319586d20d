"""Starts `shoal web` on the loopback address, and sends it requests. tests/e2e/test_web.sh provides the swarm."""

import functools
import http.client
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlencode, urlsplit

sys.path.append(str(Path(__file__).resolve().parents[1] / "shared"))
import waiting

TOP = Path(__file__).resolve().parents[2]
WORK = Path(os.environ["WORK"])
TIMEOUT = waiting.LIMIT_S


def shoal(*arguments, stdin=b""):
    done = subprocess.run(
        [os.environ["SHOAL"], *arguments], input=stdin, capture_output=True, timeout=TIMEOUT, check=False
    )
    assert done.returncode == 0, (arguments, done.returncode, done.stderr)
    return done.stdout.decode().strip()


def shoal_json(*arguments):
    return json.loads(shoal(*arguments, "--json"))


def new_client(name, *options):
    """Returns the options that select its login."""
    shoal("login", "--as", name, stdin=shoal("invite", "--client", "--name", name, *options).encode())
    return ("-s", name)


wait_for = functools.partial(waiting.wait_for, "the condition")


def route_table():
    """Returns {"METHOD PATH": (need, parameters)}."""
    text = (TOP / "cli/gateways/web/routes.h").read_text()
    rows = re.findall(r'^ +X\((\w+), "([^"]+)", (\w+), \w+, "([^"]*)"\)', text, re.MULTILINE)
    assert len(rows) == text.count("    X(")
    return {f"{method} {path}": (need, parameters.split()) for method, path, need, parameters in rows}


class Response:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def json(self):
        assert self.headers["Content-Type"] == "application/json"
        return json.loads(self.body.decode())


class User:
    def __init__(self, dashboard, headers):
        self.dashboard, self.headers = dashboard, headers

    def send(self, route, parameters=None, body=None, headers=None):
        """Puts the parameters where the method has them. A header with the value None is left out."""
        method, path = route.split(" ")
        if parameters and method in ("POST", "PATCH"):
            body = json.dumps(parameters)
        elif parameters:
            path += "?" + urlencode(parameters)
        headers = {name: value for name, value in {**self.headers, **(headers or {})}.items() if value is not None}
        connection = http.client.HTTPConnection(self.dashboard.address, timeout=TIMEOUT)
        try:
            connection.request(method, path, body, headers)
            return Response(connection.getresponse())
        finally:
            connection.close()

    def open(self, url):
        parts = urlsplit(url)
        assert parts.netloc == self.dashboard.address
        return self.send(f"GET {parts.path}?{parts.query}")

    def ok(self, route, body=None, **parameters):
        response = self.send(route, parameters, body)
        assert response.status == 200, (route, response.status, response.body)
        return response.json()


class Dashboard:
    def __init__(self, *options, listen="127.0.0.1:0"):
        with (WORK / "web.log").open("ab") as log:
            self.process = subprocess.Popen(
                [os.environ["SHOAL"], "web", "--listen", listen, *options], stdout=subprocess.PIPE, stderr=log
            )
        self.url = self.process.stdout.readline().decode().removeprefix("ready: ").strip()
        self.address = urlsplit(self.url).netloc
        assert self.address, "the dashboard did not start"
        self.nobody = User(self, {})

    def stop(self):
        self.process.terminate()
        self.process.stdout.close()
        assert self.process.wait(TIMEOUT) == 0

    def link(self, login=()):
        return shoal("web", "login", *login, "--url", self.url)

    def browser(self, login=()):
        return self.session(self.nobody.open(self.link(login)))

    def session(self, response):
        user = User(self, {"Cookie": response.headers["Set-Cookie"].split(";")[0]})
        user.headers["X-Shoal-CSRF"] = user.ok("GET /api/session")["csrf"]
        return user

    def log_in(self, secret, access_key=None):
        headers = {"Content-Type": "application/json"}
        return self.nobody.send("POST /api/login", {"access_key": access_key, "secret": secret}, headers=headers)

    def script(self, *options):
        return User(self, {"Authorization": "Bearer " + shoal("web", "token", *options)})
