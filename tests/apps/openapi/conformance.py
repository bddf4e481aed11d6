"""Checks a live coordinator against its OpenAPI document. Usage: conformance.py BINARY [FLAG...]

First calls every operation with the document's examples, and requires a successful response that
matches the document. Then runs Schemathesis. Flags override the defaults for Schemathesis.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import httpx
import sandbox
from jsonschema import Draft202012Validator

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
# Limited by count, so that a slow machine tests as much as a fast one. The caller has a deadline.
FLAGS = f"--seed 1 --phases fuzzing --max-examples 16 --checks {CHECKS}"
# The event stream does not end.
FIXED_FLAGS = "--exclude-operation-id watchEvents --suppress-health-check all --generation-database none --no-shrink"


def strict_document() -> dict[str, Any]:
    """The document, changed so that an undocumented key in a response is a violation."""
    document = httpx.get(f"{sandbox.ORIGIN}/api/openapi.json").raise_for_status().json()
    for schema in document["components"]["schemas"].values():
        if schema.get("type") == "object":
            schema.setdefault("additionalProperties", False)
    return document


class Api:
    """Calls operations by ID, and validates each request body and response."""

    def __init__(self, document: dict[str, Any], token: str) -> None:
        self.components = document["components"]
        self.operations = {
            operation["operationId"]: (method, path, operation)
            for path, methods in document["paths"].items()
            for method, operation in methods.items()
        }
        self.uncalled = set(self.operations)
        # The path parameters of existing objects, by the first segment of the path.
        self.objects: dict[str, dict[str, Any]] = {}
        self.client = httpx.Client(
            base_url=document["servers"][0]["url"],
            headers={"Authorization": f"Bearer {token}"},
            timeout=sandbox.TIMEOUT_SECONDS,
        )

    def validate(self, name: str, value: object, schema: dict[str, Any]) -> None:
        formats = Draft202012Validator.FORMAT_CHECKER
        validator = Draft202012Validator({**schema, "components": self.components}, format_checker=formats)
        errors = [f"{error.json_path}: {error.message}" for error in validator.iter_errors(value)]
        assert not errors, f"{name}: {errors}"

    def call(self, name: str, body: object = None, **query: Any) -> Any:
        """Sends the example unless there is a body, and returns `data`."""
        method, path, operation = self.operations[name]
        if content := operation.get("requestBody", {}).get("content", {}).get("application/json"):
            body = body or content.get("example", {})
            self.validate(name, body, content["schema"])
        path = path.format(**self.objects.get(path.split("/")[1], {}))
        self.uncalled.discard(name)
        with self.client.stream(method, path, json=body, params=query) as response:
            assert response.is_success, f"{name}: {response.status_code} {response.read()!r}"
            media_type = response.headers["Content-Type"].split(";")[0]
            schema = operation["responses"][str(response.status_code)]["content"][media_type]["schema"]
            if media_type != "application/json":
                return next(response.iter_bytes())
            value = json.loads(response.read())
        self.validate(name, value, schema)
        return value["data"]


def create_objects(api: Api) -> None:
    """Creates an object in each collection, with results, pings, an incident and deliveries."""
    objects = api.objects
    for collection, name in [
        ("regions", "createRegion"),
        ("channels", "createChannel"),
        ("routes", "createRoute"),
        ("objectives", "createObjective"),
        ("monitors", "createMonitor"),
        ("heartbeats", "createHeartbeat"),
        ("status-pages", "createStatusPage"),
        ("silences", "createSilence"),
        ("tokens", "createToken"),
        ("agent-tokens", "createAgentToken"),
    ]:
        data = api.call(name)
        objects[collection] = {"ref": data.get("token", data)["id"]}
    objects["projects"] = {"ref": api.call("createProject")["name"]}
    objects["config"] = {"id": objects["monitors"]["ref"]}
    objects["status-pages"]["number"] = api.call("createPost")["number"]
    api.call("addSubscribers")
    page = api.call("updateStatusPage", {"subscriptions": True})
    objects["status-pages"]["email"] = "reader@example.com"
    httpx.post(f"{page['url']}/subscribe", data={"email": "reader@example.com"}).raise_for_status()
    invitation = api.call("inviteMember", {"email": f"{objects['monitors']['ref']}@example.com", "role": "viewer"})
    joined = httpx.post(invitation["url"], data={"password": "a long password"}, headers={"Origin": sandbox.ORIGIN})
    assert joined.is_redirect, joined.text
    objects["members"] = objects["users"] = {"ref": invitation["email"]}
    objects["agents"] = {"ref": sandbox.until("an agent connects", lambda: api.call("listAgents"))[0]["id"]}

    httpx.post(api.call("getPingUrl")["url"], content="done").raise_for_status()
    objects["heartbeats"]["number"] = sandbox.until("the ping is stored", lambda: api.call("listPings"))[0]["number"]
    # Pausing a heartbeat closes its incident, so the incident belongs to another one.
    name = f"failing-{objects['heartbeats']['ref']}"
    failing = api.call("createHeartbeat", {"name": name, "spec": {"every_seconds": 3600}})
    httpx.post(f"{failing['ping_url']}/fail").raise_for_status()
    incidents = sandbox.until("an incident opens", lambda: api.call("listIncidents", monitor=failing["id"]))
    objects["incidents"] = {"ref": incidents[0]["id"]}
    sandbox.until("the monitor has a result", lambda: api.call("listResults"))

    api.call("testChannel")
    finished = sandbox.until("a delivery ends", lambda: [it for it in api.call("listDeliveries") if it["can_resend"]])
    objects["channels"]["delivery"] = finished[0]["id"]


def create_rotation(api: Api, *operations: str) -> None:
    """Creates a rotation with an override, and calls these operations on it."""
    objects, member = api.objects, api.objects["channels"]
    rotation = api.call("createChannel", {"name": "primary", "rotation": {"members": [member["ref"]]}})
    objects["rotations"] = objects["channels"] = {"ref": rotation["id"]}
    objects["rotations"]["id"] = api.call("createOverride")["id"]
    for name in operations:
        api.call(name)
    objects["channels"] = member


def call_remaining_operations(api: Api) -> None:
    api.call("watchEvents", cursor="oldest")
    api.call("explainAlertRouting", labels="team=web")
    api.call("listMonitors", page=1)
    api.call("listMonitorIncidents", page=1)
    hosted = {"url": sandbox.CLOSED_PORT, "method": "GET", "expected_status_code": 204, "keyword": "ok"}
    hosted |= {"check_interval_seconds": 60, "regions": ["us-east"], "is_active": False}
    api.call("createMonitor", {"name": "hosted", **hosted})
    api.call("planConfig", {"configuration": api.call("exportConfig")})
    api.call("createHeartbeat", {"name": "mistake", "spec": {"every_seconds": 3600}})
    monitor, api.objects["config"] = api.objects["config"], {"id": api.call("listChanges")[0]["id"]}
    assert api.call("undoChange", {"force": True})["steps"][0]["name"] == "mistake"
    api.objects["config"] = monitor
    # The SMTP port is closed.
    api.uncalled.remove("sendTestEmail")
    assert api.client.post("/settings/test-email", json={"to": "ops@example.com"}).status_code == httpx.codes.CONFLICT
    # These end or remove objects, so their order matters.
    last = ["resolveIncident", "excludeIncident", "deletePost", "deleteSubscriber", "deleteStatusPage"]
    last += ["deleteSilence", "deleteObjective", "deleteRoute", "deleteChannel"]
    last += ["deleteMonitor", "deleteHeartbeat", "deleteRegion", "revokeAgent", "revokeAgentToken", "revokeToken"]
    last += ["deleteProject"]
    last += ["deleteMember", "deleteUser"]
    for name in [*sorted(api.uncalled - set(last)), *last]:
        api.call(name)


def run_schemathesis(api: Api, own_token: str, flags: list[str]) -> None:
    environment = {
        "SCHEMATHESIS_HOOKS": str(Path(__file__).with_name("hooks.py")),
        "EXISTING_OBJECTS": json.dumps(api.objects),
        "OWN_TOKEN_ID": own_token,
    }
    command = [Path(sys.executable).with_name("schemathesis"), "run", "openapi.json", "--url", str(api.client.base_url)]
    command += ["--header", f"Authorization: {api.client.headers['Authorization']}"]
    command += ["--request-timeout", str(sandbox.TIMEOUT_SECONDS), *FIXED_FLAGS.split(), *FLAGS.split(), *flags]
    # Operations that remove objects run last, so that the others find them.
    for selection in ["--exclude-operation-id-regex", "--include-operation-id-regex"]:
        result = subprocess.run([*command, selection, "^(delete|revoke|apply|resolve)"], env=os.environ | environment)
        assert result.returncode == 0, "Schemathesis failed"
    # Otherwise Schemathesis may have tested nothing but the 401 response.
    api.call("listTokens")


def main(binary: str, *flags: str) -> None:
    smtp = ["--smtp-url", sandbox.CLOSED_SMTP_PORT, "--smtp-from", "vigilmon@example.com"]
    with sandbox.coordinator(binary, "--demo", *smtp) as token:
        document = strict_document()
        Path("openapi.json").write_text(json.dumps(document))
        api = Api(document, token)
        [own_token] = api.call("listTokens")
        create_objects(api)
        create_rotation(api, "listShifts", "listOverrides", "getChannel", "deleteOverride", "deleteChannel")
        call_remaining_operations(api)
        create_objects(api)
        create_rotation(api)
        run_schemathesis(api, own_token["id"], list(flags))


if __name__ == "__main__":
    main(*sys.argv[1:])
