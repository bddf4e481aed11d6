"""The health endpoints that Vigilmon monitors.

`/health` and `/health/ready` check the database and the cache, and return 503 if either is
unavailable. `/health/report` runs the same checks but always returns 200. `/health/live` only
shows that the process is responding.
"""

from collections.abc import Callable
from typing import Any

from flask import Blueprint, current_app
from sqlalchemy import text

from database import db

health = Blueprint("health", __name__, url_prefix="/health")

HealthResponse = tuple[dict[str, Any], int]


def check_database() -> None:
    # Avoid db.session here: it is closed after the view returns, where errors are not caught.
    with db.engine.connect() as connection:
        connection.execute(text("SELECT 1"))


def check_cache() -> None:
    current_app.extensions["redis"].ping()


def run_check(check: Callable[[], None]) -> str:
    try:
        check()
    except Exception as error:  # Any error means that the dependency is unavailable.
        current_app.logger.warning("health: %s", error)
        return f"error: {type(error).__name__}"
    return "ok"


def run_checks() -> dict[str, Any]:
    checks = {"database": run_check(check_database), "redis": run_check(check_cache)}
    healthy = all(check == "ok" for check in checks.values())
    return {"status": "ok" if healthy else "degraded", "checks": checks}


@health.get("")
def overall() -> HealthResponse:
    body = run_checks()
    return body, 200 if body["status"] == "ok" else 503


@health.get("/ready")
def ready() -> HealthResponse:
    return overall()


@health.get("/report")
def report() -> HealthResponse:
    return run_checks(), 200


@health.get("/live")
def live() -> HealthResponse:
    return {"status": "ok"}, 200
