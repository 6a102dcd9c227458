"""A forum with sessions and CSRF tokens. Its second argument switches on one behavior."""

from __future__ import annotations

import secrets
import sys
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl

MODE = sys.argv[2]
sessions: dict[str, dict[str, str]] = {}
passwords = {"alice": "tulip-garden", "keeper": "orchid-house"}
likes: list[int] = []
members: list[str] = []


class Handler(BaseHTTPRequestHandler):
    def respond(self, status: int, body: str = "", location: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(body)))
        if self.is_new:
            age = "; Max-Age=1" if MODE.startswith("short-sessions") else ""
            self.send_header("Set-Cookie", f"visit={self.id}; Path=/{age}")
        if location:
            self.send_header("Location", f"http://{self.headers['Host']}{location}")
        self.end_headers()
        self.wfile.write(body.encode())

    def start_session(self, user: str = "") -> dict[str, str]:
        self.id, self.is_new = "VISIT" + secrets.token_hex(8), True
        sessions[self.id] = {"user": user, "csrf": "CSRF" + secrets.token_hex(8)}
        return sessions[self.id]

    def find_session(self) -> dict[str, str]:
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("visit")
        self.id, self.is_new = cookie.value if cookie else "", False
        return sessions.get(self.id) or self.start_session()

    def show_form(self, session: dict[str, str], kind: str) -> None:
        token = f"<input type=hidden name=_csrf value={session['csrf']}>"
        self.respond(200, f"<form method=post>{token}<input type={kind} name=word></form>")

    def is_forbidden(self, session: dict[str, str]) -> bool:
        if MODE != "roles" or self.path == "/door":
            return False
        needs_keeper = self.command == "GET" or self.path == "/posts"
        return needs_keeper != (session["user"] == "keeper")

    def do_GET(self) -> None:
        session = self.find_session()
        if self.path in ("/door", "/enroll"):
            self.show_form(session, "password")
        elif not session["user"]:
            self.respond(302, location="/door")
        elif self.path == "/":
            self.show_form(session, "text")
        elif self.is_forbidden(session):
            self.respond(403)
        else:
            self.respond(200, f"<p>{likes[int(self.path.split('/')[2])]} likes</p>")

    def do_POST(self) -> None:
        session = self.find_session()
        text = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        form = dict(parse_qsl(text))
        is_visitor = self.path not in ("/door", "/enroll") and not session["user"]
        if is_visitor and MODE == "short-sessions-400":
            self.respond(400, "The CSRF session token is missing.")
        elif is_visitor:
            self.respond(302, location="/door")
        elif form.get("_csrf", self.headers.get("X-Csrf")) != session["csrf"]:
            self.respond(403, f"<style>p {{}}</style><p>Bad token in {self.id}</p>")
        elif self.is_forbidden(session):
            self.respond(403)
        elif self.path == "/enroll":
            passwords[form["name"]] = form["password"]
            self.respond(302, location="/door")
        elif self.path != "/door":
            self.write(form)
        elif passwords.get(form["name"]) == form["password"]:
            print("logged in:", form["name"], flush=True)
            self.start_session(form["name"])
            self.respond(302, location="/")
        else:
            self.show_form(session, "password")

    def write(self, form: dict[str, str]) -> None:
        if self.path == "/posts":
            likes.append(0)
            self.respond(302, location=f"/posts/{len(likes) - 1}")
        elif self.path != "/join":
            post = int(self.path.split("/")[2])
            likes[post] = 1 if MODE == "lost-update" else likes[post] + 1
            self.respond(302, location="/")
        elif form["n"] in members and MODE != "duplicate":
            self.respond(409)
        else:
            members.append(form["n"])
            self.respond(302, location="/")

    def log_message(self, *_: object) -> None:
        pass


HTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
