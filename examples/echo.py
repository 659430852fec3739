#!/usr/bin/env python3
"""Repeats what contacts write, through the daemon of a profile: echo.py DIR/profiles/NAME/socket

Nothing but the standard library. What it has not acknowledged comes again after a crash, and the ID of an
answer follows from its message, so that no answer is sent twice.
"""
import hashlib
import json
import socket
import sys

daemon = socket.socket(socket.AF_UNIX)
daemon.connect(sys.argv[1])
lines = daemon.makefile("rw", encoding="utf-8")


def call(method, **params):
    lines.write(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}) + "\n")
    lines.flush()
    answer = json.loads(lines.readline())
    if "error" in answer:
        raise RuntimeError(answer["error"]["message"])
    return answer["result"]


while True:
    for event in call("events.read", consumer="echo.py", wait="1m")["events"]:
        if event["kind"] == "message" and "state" not in event and not event["request"]:
            ref = event["id"] + "@" + event["from"]  # two authors can use the same ID
            answer = hashlib.sha256(("echo.py " + ref).encode()).hexdigest()[:32]
            call("send", to=event["conversation"], text=event["text"], reply=ref, id=answer)
        call("events.ack", consumer="echo.py", seq=event["seq"])
