"""A background job that pings its heartbeat after each successful run.

HEARTBEAT_URL is the ping URL. If it is not set, the job is not scheduled.
JOB_SECONDS is the interval between runs (default: one day).
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx
from apscheduler.schedulers.asyncio import AsyncIOScheduler
from litestar import Litestar

DAY = 24 * 60 * 60


async def clean_up() -> None:
    """Simulates the real work.

    While the file `job-fault` exists, the job fails if the file contains "fail" and hangs
    otherwise. JOB_FAULT_FILE overrides the path of the file.
    """
    fault = Path(os.environ.get("JOB_FAULT_FILE", "job-fault"))
    while fault.exists():
        if fault.read_text().strip() == "fail":
            raise RuntimeError("the cleanup failed")
        await asyncio.sleep(0.05)


async def nightly_cleanup() -> None:
    await clean_up()
    # If the work raises an exception, no ping is sent and Vigilmon opens an incident.
    async with httpx.AsyncClient() as client:
        await client.get(os.environ["HEARTBEAT_URL"], timeout=10)


@asynccontextmanager
async def scheduled(app: Litestar) -> AsyncIterator[None]:
    """Runs the scheduler for the lifetime of the application."""
    if "HEARTBEAT_URL" not in os.environ:
        yield
        return
    scheduler = AsyncIOScheduler()
    every = float(os.environ.get("JOB_SECONDS", DAY))
    scheduler.add_job(nightly_cleanup, "interval", seconds=every)
    scheduler.start()
    try:
        yield
    finally:
        scheduler.shutdown(wait=False)
