"""A background job that pings its heartbeat after each successful run.

HEARTBEAT_URL is the ping URL. If it is not set, the job is not scheduled.
JOB_SECONDS is the interval between runs (default: five minutes).
"""

import logging
import os
import time
from pathlib import Path

import httpx
from apscheduler.schedulers.background import BackgroundScheduler

FIVE_MINUTES = 5 * 60

log = logging.getLogger(__name__)


def count_stock() -> None:
    """Simulates the real work.

    While the file `job-fault` exists, the job fails if the file contains "fail" and hangs
    otherwise. JOB_FAULT_FILE overrides the path of the file.
    """
    fault = Path(os.environ.get("JOB_FAULT_FILE", "job-fault"))
    while fault.exists():
        if fault.read_text().strip() == "fail":
            raise RuntimeError("the stock count failed")
        time.sleep(0.05)


def sync_inventory() -> None:
    try:
        count_stock()
        # If the work raises an exception, no ping is sent and Vigilmon opens an incident.
        httpx.get(os.environ["HEARTBEAT_URL"], timeout=5)
    except Exception:
        log.exception("inventory synchronization failed")


def schedule() -> None:
    """Starts the scheduler in the process that loads the application."""
    if "HEARTBEAT_URL" not in os.environ:
        return
    scheduler = BackgroundScheduler(daemon=True)
    every = float(os.environ.get("JOB_SECONDS", FIVE_MINUTES))
    scheduler.add_job(sync_inventory, "interval", seconds=every)
    scheduler.start()
