"""Schemathesis hooks that get generated input past the first checks of a request.

Random IDs select nothing, and a random body is rarely valid. So most requests are directed to the
objects that conformance.py has created, and some bodies are the example with one generated value.
"""

import json
import os
from collections import Counter
from typing import Any

import schemathesis

OBJECTS = json.loads(os.environ["EXISTING_OBJECTS"])
OWN_TOKEN_ID = os.environ["OWN_TOKEN_ID"]
calls: Counter[str] = Counter()


def with_one_value(example: object, generated: object, choice: int) -> object:
    if not (isinstance(example, dict) and isinstance(generated, dict)):
        return generated
    if not generated:
        return example
    key = list(generated)[choice % len(generated)]
    return example | {key: with_one_value(example.get(key), generated[key], choice)}


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, Any]) -> None:
    calls[case.operation.label] += 1
    number = calls[case.operation.label]
    parameters = case.path_parameters or {}
    collection = case.path.split("/")[1]
    # Schemathesis reuses IDs from responses, and a prefix of an ID also selects the token.
    is_own_token = collection == "tokens" and OWN_TOKEN_ID.startswith(str(parameters.get("ref")).strip().lower())
    if number % 4 == 0 and not is_own_token:
        return
    is_of_rotation = collection == "channels" and ("/overrides" in case.path or case.path.endswith("/shifts"))
    existing = OBJECTS.get("rotations" if is_of_rotation else collection, {})
    parameters.update({name: existing[name] for name in parameters})
    if case.query:
        case.query.pop("project", None)
    content = case.operation.definition.raw.get("requestBody", {}).get("content", {})
    if number % 2 and isinstance(case.body, dict) and (example := content["application/json"].get("example")):
        unique = {key: f"{collection}-{number}" for key in ("name", "id") if key in example}
        case.body = with_one_value(example | unique, case.body, number // 2)
