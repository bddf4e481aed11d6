"""A coordinator for the OpenAPI tests, in a network namespace that has only loopback."""

import json
import subprocess
import time
import tomllib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TypeVar

import httpx

# The namespace belongs to one test, so fixed ports are free.
ORIGIN = "http://127.0.0.1:8500"
GRPC = "127.0.0.1:8501"
CLOSED_PORT = "http://127.0.0.1:8502/"
CLOSED_SMTP_PORT = "smtp://127.0.0.1:8502?tls=none"
TIMEOUT_SECONDS = 120

T = TypeVar("T")


def until(what: str, probe: Callable[[], T | None]) -> T:
    """Returns the first truthy result of `probe`."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := probe()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.1)
    return result


def is_ready() -> bool:
    try:
        return httpx.get(f"{ORIGIN}/health/ready").is_success
    except httpx.TransportError:
        return False


@contextmanager
def coordinator(binary: str, *flags: str) -> Iterator[str]:
    """Runs `vigilmon up` in the current directory, and yields its admin token."""
    links = json.loads(subprocess.check_output(["ip", "-json", "link", "show", "up"]))
    # The coordinator connects to whichever hosts the examples and the generated input contain.
    assert not any(links), "run this test in a new network namespace"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    addresses = ["--http", ORIGIN.removeprefix("http://"), "--grpc", GRPC, "--public-url", ORIGIN]
    log = Path("coordinator.log")
    with log.open("w") as output:
        command = [binary, "up", "--data", "data", "--api-rate", "0", *addresses, *flags]
        process = subprocess.Popen(command, stdout=output, stderr=output)
    try:
        until("the coordinator is ready", lambda: process.poll() is not None or is_ready())
        assert process.poll() is None, log.read_text()
        yield tomllib.loads(Path("data/context.toml").read_text())["token"]
        assert process.poll() is None and "panicked" not in log.read_text(), log.read_text()
    finally:
        process.kill()
        process.wait()
