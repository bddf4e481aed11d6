"""A Litestar application with health endpoints and a background job.

`/health` and `/health/ready` check the database and the cache, and return 503 if either is
unavailable. `/health/report` runs the same checks but always returns 200. `/health/live` only
shows that the process is responding.

DATABASE_URL and REDIS_URL specify the PostgreSQL and Redis servers.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from typing import Any

import asyncpg
from litestar import Litestar, Response, get
from litestar.datastructures import State
from litestar.status_codes import HTTP_200_OK, HTTP_503_SERVICE_UNAVAILABLE
from redis.asyncio import Redis
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

from jobs import scheduled

# A dependency that does not respond within this many seconds is unavailable.
CHECK_TIMEOUT = 1.0


@asynccontextmanager
async def connections(app: Litestar) -> AsyncIterator[None]:
    """Creates both connection pools. The servers do not have to be available yet."""
    pool = asyncpg.create_pool(
        os.environ["DATABASE_URL"], min_size=0, max_size=4, timeout=CHECK_TIMEOUT
    )
    await pool
    redis = Redis.from_url(
        os.environ["REDIS_URL"],
        socket_timeout=CHECK_TIMEOUT,
        socket_connect_timeout=CHECK_TIMEOUT,
        # After Redis restarts, the first command on each pooled connection fails.
        retry=Retry(NoBackoff(), 1),
    )
    app.state.pool = pool
    app.state.redis = redis
    try:
        yield
    finally:
        await redis.aclose()
        pool.terminate()


async def check_database(state: State) -> None:
    async with state.pool.acquire() as connection:
        await connection.fetchval("SELECT 1")


async def check_cache(state: State) -> None:
    await state.redis.ping()


async def run_check(check: Awaitable[None]) -> str:
    try:
        await asyncio.wait_for(check, CHECK_TIMEOUT)
    except Exception as error:  # Any error means that the dependency is unavailable.
        return f"error: {type(error).__name__}"
    return "ok"


async def run_checks(state: State) -> dict[str, Any]:
    database, cache = await asyncio.gather(
        run_check(check_database(state)), run_check(check_cache(state))
    )
    checks = {"database": database, "redis": cache}
    healthy = all(check == "ok" for check in checks.values())
    return {"status": "ok" if healthy else "degraded", "checks": checks}


async def health_of(state: State) -> Response[dict[str, Any]]:
    body = await run_checks(state)
    healthy = body["status"] == "ok"
    return Response(
        body, status_code=HTTP_200_OK if healthy else HTTP_503_SERVICE_UNAVAILABLE
    )


@get("/health")
async def health(state: State) -> Response[dict[str, Any]]:
    return await health_of(state)


@get("/health/ready")
async def ready(state: State) -> Response[dict[str, Any]]:
    return await health_of(state)


@get("/health/report")
async def report(state: State) -> dict[str, Any]:
    return await run_checks(state)


@get("/health/live", sync_to_thread=False)
def live() -> dict[str, str]:
    return {"status": "ok"}


app = Litestar(
    route_handlers=[health, ready, report, live], lifespan=[connections, scheduled]
)
