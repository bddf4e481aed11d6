"""A webhook receiver that prints one line for each notification."""

from typing import Any

from litestar import Litestar, post


@post("/", status_code=200)
async def receive(data: dict[str, Any]) -> str:
    monitor = data["data"].get("monitor") or {}
    print("notification:", data["type"], monitor.get("name", ""), flush=True)
    return "ok"


app = Litestar(route_handlers=[receive])
