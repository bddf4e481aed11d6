# Monitors the Litestar and Flask applications and their jobs: `vigilmon apply -f vigilmon.yaml`.
#
# The application and channel URLs come from environment variables. Critical incidents are sent to
# email and Slack, and escalate to the on-call webhook unless they are acknowledged in 15 seconds.

channels:
  - {name: ops-mail, email: {to: [ops@example.com]}}
  - {name: ops-slack, slack: {url: "${SLACK_URL}"}}
  - {name: on-call, webhook: {url: "${ON_CALL_URL}", secret: "${ON_CALL_SECRET}"}}

routes:
  - name: critical
    match: {severity: critical}
    to: [ops-mail, ops-slack]
    then: [{after: 15s, to: [on-call]}]

x-defaults: &defaults
  every: 1s
  timeout: 1s
  severity: critical

monitors:
  - <<: *defaults
    name: litestar
    labels: {app: litestar}
    http:
      url: ${LITESTAR}/health
      expect_status: 200
      json: ['$.status == "ok"', '$.checks.database == "ok"']
  - <<: *defaults
    name: litestar-report
    labels: {app: litestar}
    http: {url: "${LITESTAR}/health/report", contains: '"status":"ok"'}
  - <<: *defaults
    name: litestar-live
    labels: {app: litestar}
    severity: warning
    http: {url: "${LITESTAR}/health/live", expect_status: 200}

  - <<: *defaults
    name: flask
    labels: {app: flask}
    http:
      url: ${FLASK}/health
      expect_status: 200
      json: ['$.status == "ok"', '$.checks.redis == "ok"']
  - <<: *defaults
    name: flask-report
    labels: {app: flask}
    http: {url: "${FLASK}/health/report", contains: '"status":"ok"'}
  - <<: *defaults
    name: flask-live
    labels: {app: flask}
    severity: warning
    http: {url: "${FLASK}/health/live", expect_status: 200}

# Ping URLs are secrets and are not part of this file. `vigilmon heartbeat show NAME` prints them.
heartbeats:
  - {name: nightly_cleanup, every: 25h, labels: {app: litestar}}
  - {name: sync_inventory, every: 5m, grace: 2m, labels: {app: flask}}
