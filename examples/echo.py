#!/usr/bin/env python3
"""Echoes what contacts write, through a profile's daemon: echo.py DIR/profiles/NAME/socket

It needs only the standard library. Unacknowledged events come again after a crash, and the ID of a reply is
derived from its message, so no reply is sent twice.
"""
import hashlib
import json
import socket
import sys
from typing import Any

NOT_FOUND = 8
PERMANENT = {1, 4, NOT_FOUND}  # error codes for which a retry cannot help

daemon = socket.socket(socket.AF_UNIX)
daemon.connect(sys.argv[1])
lines = daemon.makefile("rw", encoding="utf-8")


class CallError(Exception):
    def __init__(self, error: dict[str, Any]) -> None:
        super().__init__(error["message"])
        self.code: int = error["code"]


def call(method: str, **params: Any) -> Any:
    lines.write(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}) + "\n")
    lines.flush()
    line = lines.readline()
    if not line:
        sys.exit("echo.py: the daemon stopped")
    response = json.loads(line)
    if "error" in response:
        raise CallError(response["error"])
    return response["result"]


def wants_reply(event: dict[str, Any]) -> bool:
    """Skips own messages (they have a state), requests, other bots' replies and messages without text."""
    skipped = any(event.get(key) for key in ("state", "request", "automatic", "notice"))
    return event["kind"] == "message" and not skipped and bool(event["text"].strip())


def echo(message: dict[str, Any]) -> None:
    ref = message["id"] + "@" + message["from"]  # two authors can use the same ID
    reply_id = hashlib.sha256(("echo.py " + ref).encode()).hexdigest()[:32]
    reply = {"to": message["conversation"], "text": message["text"], "id": reply_id, "automatic": True}
    try:
        call("send", reply=ref, **reply)
    except CallError as error:
        if error.code != NOT_FOUND:
            raise
        call("send", **reply)  # the message has disappeared, so it cannot be quoted


while True:
    for event in call("events.read", consumer="echo.py", wait="1m")["events"]:
        try:
            if wants_reply(event):
                echo(event)
        except CallError as error:
            if error.code not in PERMANENT:
                raise
            print(f"echo.py: skipping event {event['seq']}: {error}", file=sys.stderr)
        call("events.ack", consumer="echo.py", seq=event["seq"])
