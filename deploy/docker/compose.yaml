# Runs a coordinator and agents for three regions on one host, for evaluation. Run these commands
# in deploy/docker, in this order:
#
#   docker compose up -d --build --wait coordinator
#   docker compose exec -T coordinator sh -s us-east eu-west ap-southeast <tokens.sh
#   docker compose up -d
#
# The second command creates an agent token for each region and is needed only once. The dashboard
# is at http://localhost:8440. To use the CLI: docker compose exec coordinator vigilmon monitor list

name: vigilmon

x-service: &service
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-agent: &agent
  <<: *service
  image: vigilmon-agent
  build: {context: ../.., dockerfile: deploy/docker/Dockerfile, target: agent}
  depends_on: {coordinator: {condition: service_healthy}}
  volumes: ["agents:/agents:ro"]
  # Allows ping checks without privileges.
  sysctls: {net.ipv4.ping_group_range: "0 2147483647"}

services:
  coordinator:
    <<: *service
    image: vigilmon-coordinator
    build: {context: ../.., dockerfile: deploy/docker/Dockerfile, target: coordinator}
    # Agents connect to this hostname, which the coordinator includes in its certificate.
    hostname: coordinator
    environment:
      VIGILMON_PUBLIC_URL: "http://localhost:8440"
      VIGILMON_REGIONS: "us-east,eu-west,ap-southeast"
    ports: ["127.0.0.1:8440:8440", "127.0.0.1:8441:8441"]
    volumes: ["data:/var/lib/vigilmon", "agents:/agents"]

  us-east:
    <<: *agent
    environment:
      VIGILMON_COORDINATOR: "https://coordinator:8441"
      VIGILMON_REGION: us-east
      VIGILMON_NAME: us-east-1
      VIGILMON_CA_FILE: /agents/ca.pem
      VIGILMON_AGENT_TOKEN_FILE: /agents/us-east.token

  eu-west:
    <<: *agent
    environment:
      VIGILMON_COORDINATOR: "https://coordinator:8441"
      VIGILMON_REGION: eu-west
      VIGILMON_NAME: eu-west-1
      VIGILMON_CA_FILE: /agents/ca.pem
      VIGILMON_AGENT_TOKEN_FILE: /agents/eu-west.token

  ap-southeast:
    <<: *agent
    environment:
      VIGILMON_COORDINATOR: "https://coordinator:8441"
      VIGILMON_REGION: ap-southeast
      VIGILMON_NAME: ap-southeast-1
      VIGILMON_CA_FILE: /agents/ca.pem
      VIGILMON_AGENT_TOKEN_FILE: /agents/ap-southeast.token

volumes:
  data:
  agents:
