"""Generates a client from the OpenAPI document, and handles an incident with it."""

import subprocess
import sys
from pathlib import Path

import httpx
import sandbox
from openapi_spec_validator import OpenAPIV31SpecValidator


def generate() -> str:
    """Validates the document, generates the package `client`, and returns the base URL."""
    response = httpx.get(f"{sandbox.ORIGIN}/api/openapi.json").raise_for_status()
    document = response.json()
    OpenAPIV31SpecValidator(document).validate()
    Path("openapi.json").write_bytes(response.content)
    # The default hooks only format the code.
    Path("generator.yaml").write_text("post_hooks: []")
    flags = "--path openapi.json --config generator.yaml --meta none --output-path client --fail-on-warning"
    subprocess.run([sys.executable, "-m", "openapi_python_client", "generate", *flags.split()], check=True)
    operations = sum(len(methods) for methods in document["paths"].values())
    assert len(list(Path("client/api").glob("*/[a-z]*.py"))) == operations
    sys.path.insert(0, ".")
    return document["servers"][0]["url"]


def handle_incident(base_url: str, token: str) -> None:
    from client import AuthenticatedClient, models
    from client.api.incidents import acknowledge_incident
    from client.api.monitors import create_monitor, list_monitor_incidents, list_monitors, update_monitor
    from client.api.tokens import create_token

    client = AuthenticatedClient(base_url, token, raise_on_unexpected_status=True)
    spec = models.MonitorSpecInput(http=models.HttpSpecInput(url=sandbox.CLOSED_PORT), interval_seconds=1)
    body = models.MonitorInput(name="shop", spec=spec)
    monitor = create_monitor.sync(client=client, body=body).data
    assert (monitor.name, monitor.url, monitor.check_interval_seconds) == ("shop", sandbox.CLOSED_PORT, 1), monitor

    duplicate = create_monitor.sync(client=client, body=body)
    assert isinstance(duplicate, models.Error) and duplicate.errors["name"], duplicate
    token_request = models.CreateTokenRequest(role=models.Role.VIEWER, label="grafana")
    assert create_token.sync(client=client, body=token_request).data.secret.startswith("vtk_")
    assert create_token.sync(client=client, body=token_request).errors.additional_keys == ["label"]

    [incident] = sandbox.until("an incident opens", lambda: list_monitor_incidents.sync("shop", client=client).data)
    assert (incident.status, incident.resolved_at) == (models.IncidentStatus.OPEN, None), incident
    note = models.AcknowledgeIncidentRequest(note="Investigating")
    incident = acknowledge_incident.sync(incident.id, client=client, body=note).data
    assert incident.status == models.IncidentStatus.ACKNOWLEDGED, incident
    assert incident.transitions[-1].note == "Investigating", incident

    down = list_monitors.sync(client=client, statuses=[models.MonitorStatus.DOWN]).data
    assert [it.id for it in down] == [monitor.id], down
    renamed = update_monitor.sync("shop", client=client, body=models.MonitorPatch(name="store")).data
    assert (renamed.name, renamed.spec) == ("store", monitor.spec), renamed


if __name__ == "__main__":
    with sandbox.coordinator(sys.argv[1]) as admin_token:
        handle_incident(generate(), admin_token)
