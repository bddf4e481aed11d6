"""gunicorn settings for the tests, which use a check timeout of one second."""

import gc


def pre_fork(server: object, worker: object) -> None:
    # A full garbage collection in a worker would copy the whole preloaded heap. A database outage
    # triggers one in all workers at once, which on a busy machine outlasts the check timeout.
    gc.freeze()
