"""A webhook receiver that prints one line for each notification."""

from flask import Flask, request

app = Flask(__name__)


@app.post("/")
def receive() -> str:
    event = request.get_json()
    monitor = event["data"].get("monitor") or {}
    print("notification:", event["type"], monitor.get("name", ""), flush=True)
    return "ok"
