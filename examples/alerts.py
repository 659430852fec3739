#!/usr/bin/env python3
"""Sends the alerts of a server to a person or a group: alerts.py DIR/profiles/NAME/socket PEER [PORT]

It receives the webhooks of Prometheus Alertmanager (webhook_configs, url: http://127.0.0.1:9095/), which
retries until it gets a response, so the ID of a message is derived from its alert and each is sent once.
"""
import hashlib
import http.server
import json
import socket
import sys

path, peer = sys.argv[1:3]


def send(alert):
    known = [alert.get(key, "") for key in ("fingerprint", "startsAt", "status")]
    labels, notes = alert.get("labels", {}), alert.get("annotations", {})
    status = alert.get("status", "alert")
    text = f"{status}: {labels.get('alertname', '?')} {notes.get('summary', '')}".strip()
    params = {"to": peer, "text": text, "id": hashlib.sha256("\0".join(known).encode()).hexdigest()[:32]}
    with socket.socket(socket.AF_UNIX) as daemon:
        daemon.connect(path)
        with daemon.makefile("rw", encoding="utf-8") as lines:
            lines.write(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "send", "params": params}) + "\n")
            lines.flush()
            answer = json.loads(lines.readline())
    # REF-101: the alert was sent before, with another summary, or its message has disappeared since.
    if "error" in answer and answer["error"].get("data", {}).get("code") != "REF-101":
        raise RuntimeError(answer["error"]["message"])


class Alerts(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            body = json.loads(self.rfile.read(min(int(self.headers["Content-Length"]), 1 << 20)))
            for alert in body["alerts"]:
                send(alert)
            self.send_response(204)
        except (KeyError, ValueError, TypeError):
            self.send_response(400)
        except (OSError, RuntimeError) as cause:
            print(cause, file=sys.stderr)
            self.send_response(503)
        self.end_headers()


server = http.server.HTTPServer(("127.0.0.1", int(sys.argv[3]) if len(sys.argv) > 3 else 9095), Alerts)
print("listening on", server.server_port, flush=True)
server.serve_forever()
