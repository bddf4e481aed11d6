"""Schemathesis hooks that direct most requests to the objects that conformance.py has created."""

import json
import os
from collections import Counter
from typing import Any

import schemathesis

OBJECTS = json.loads(os.environ["EXISTING_OBJECTS"])
OWN_TOKEN_ID = os.environ["OWN_TOKEN_ID"]
calls: Counter[str] = Counter()


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, Any]) -> None:
    calls[case.operation.label] += 1
    parameters = case.path_parameters or {}
    collection = case.path.split("/")[1]
    reference = str(parameters.get("ref", "")).strip().lower()
    # Schemathesis reuses IDs from responses, and a prefix of an ID also selects the token.
    revokes_own_token = collection == "tokens" and OWN_TOKEN_ID.startswith(reference)
    if revokes_own_token or calls[case.operation.label] % 4:
        parameters.update({name: OBJECTS[collection][name] for name in parameters})
