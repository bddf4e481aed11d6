# Runs a coordinator and agents for three regions on one host. In deploy/docker, run:
#
#   docker compose up -d
#   docker compose exec coordinator vigilmon sign-in
#
# Put settings in the environment or in a .env file in this directory. See docs/operations/docker.md.

name: vigilmon

x-service: &service
  restart: unless-stopped
  # The images are built locally, each by one service. No registry has them.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-agent: &agent
  <<: *service
  image: vigilmon-agent
  depends_on:
    coordinator: {condition: service_healthy}
  # Allows ping checks without privileges.
  sysctls: {net.ipv4.ping_group_range: "10001 10001"}

# A join token contains the address, CA and region. They are set anyway, because existing volumes
# can hold plain agent tokens.
x-agent-environment: &agent-environment
  VIGILMON_AGENT_TOKEN_FILE: /token/agent.token
  VIGILMON_COORDINATOR: https://coordinator:8441
  VIGILMON_CA_FILE: /token/ca.pem
  VIGILMON_ALLOW_NET:
  VIGILMON_REFERENCES:
  VIGILMON_LOG_FILTER:
  VIGILMON_LOG_FORMAT:

services:
  # Creates missing keys and tokens, and copies each region's token to the volume of its agent.
  init:
    <<: *service
    image: vigilmon
    restart: "no"
    network_mode: none
    healthcheck: {disable: true}
    environment:
      REGIONS: us-east,eu-west,ap-southeast
    command:
      - sh
      - -euc
      - |
        umask 077
        vigilmon-coordinator init --keys /var/lib/vigilmon --out /agents \
          --regions "$$REGIONS" --address https://coordinator:8441
        number=0
        for region in $$(echo "$$REGIONS" | tr , ' '); do
          volume=/tokens/$$((number += 1))
          if ! grep -q " $$volume " /proc/mounts; then
            echo "error: region $$region has no token volume; mount one at $$volume in the init service" >&2
            exit 2
          fi
          cp "/agents/$$region.token" "$$volume/agent.token"
          cp /var/lib/vigilmon/ca.pem "$$volume/ca.pem"
        done
    volumes:
      - data:/var/lib/vigilmon
      - agents:/agents
      # In the order of REGIONS. The image has the mount points /tokens/1 to /tokens/32.
      - us-east-token:/tokens/1
      - eu-west-token:/tokens/2
      - ap-southeast-token:/tokens/3

  coordinator:
    <<: *service
    image: vigilmon
    build: {context: ../.., dockerfile: deploy/docker/Dockerfile, target: vigilmon}
    command: [vigilmon-coordinator]
    depends_on:
      init: {condition: service_completed_successfully}
    # Agents connect to this hostname, which the coordinator includes in its certificate.
    hostname: coordinator
    environment:
      VIGILMON_PROVISION: /agents
      VIGILMON_PUBLIC_URL: ${VIGILMON_PUBLIC_URL:-http://localhost:8440}
      VIGILMON_ALLOW_NET:
      VIGILMON_GRPC_NAMES:
      VIGILMON_SMTP_URL:
      VIGILMON_SMTP_FROM:
      VIGILMON_ALIVE_URL:
      VIGILMON_LOG_FILTER:
      VIGILMON_LOG_FORMAT:
    ports:
      - ${PUBLISH_HTTP:-127.0.0.1:8440}:8440
      - ${PUBLISH_GRPC:-127.0.0.1:8441}:8441
    volumes:
      - data:/var/lib/vigilmon
      - agents:/agents:ro

  us-east:
    <<: *agent
    build: {context: ../.., dockerfile: deploy/docker/Dockerfile, target: agent}
    environment:
      <<: *agent-environment
      VIGILMON_REGION: us-east
      VIGILMON_NAME: us-east-1
    volumes:
      - us-east-token:/token:ro
      - us-east-state:/var/lib/vigilmon-agent

  eu-west:
    <<: *agent
    environment:
      <<: *agent-environment
      VIGILMON_REGION: eu-west
      VIGILMON_NAME: eu-west-1
    volumes:
      - eu-west-token:/token:ro
      - eu-west-state:/var/lib/vigilmon-agent

  ap-southeast:
    <<: *agent
    environment:
      <<: *agent-environment
      VIGILMON_REGION: ap-southeast
      VIGILMON_NAME: ap-southeast-1
    volumes:
      - ap-southeast-token:/token:ro
      - ap-southeast-state:/var/lib/vigilmon-agent

volumes:
  data:
  agents:
  us-east-token:
  us-east-state:
  eu-west-token:
  eu-west-state:
  ap-southeast-token:
  ap-southeast-state:
