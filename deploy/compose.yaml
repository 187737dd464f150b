# Three nodes on one machine: docker compose -f deploy/compose.yaml up --wait
# `down` keeps the data and the secrets, unless you add --volumes. See docs/install.md#containers.
name: conuredb

x-node: &node
  image: conuredb
  pull_policy: never # the service "secrets" builds it
  depends_on:
    secrets: {condition: service_completed_successfully}
  environment:
    CONURE_NODE_ID: "{hostname}"
    CONURE_RAFT_ADDR: ":7001"
    CONURE_RAFT_ADVERTISE_ADDR: "{hostname}:7001"
    CONURE_SEEDS: http://node1:8081,http://node2:8081,http://node3:8081
    CONURE_CLUSTER_KEY_FILE: /run/conuredb/key
    CONURE_INITIAL_TOKEN_FILE: /run/conuredb/token
    # With these two files, this only allows tokens without TLS. Set up TLS before publishing a port beyond loopback.
    CONURE_INSECURE: "true"
  healthcheck:
    test: [CMD, conure-launch, ready]
    interval: 5s
    start_period: 1m
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Creates the key and the token once. At this path, a new volume belongs to the user of the image.
  secrets:
    image: conuredb
    build: {context: .., dockerfile: deploy/Containerfile}
    pull_policy: build
    entrypoint:
      - sh
      - -ec
      - |
        cd /var/lib/conuredb
        umask 077
        test -s key || conure-launch new-key > key
        test -s token || conure-launch new-token > token
        sync key token .
    healthcheck: {disable: true}
    network_mode: none
    volumes: ["secrets:/var/lib/conuredb"]

  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:8081:8081"]
    volumes: ["node1:/var/lib/conuredb", "secrets:/run/conuredb:ro"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:8082:8081"]
    volumes: ["node2:/var/lib/conuredb", "secrets:/run/conuredb:ro"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:8083:8081"]
    volumes: ["node3:/var/lib/conuredb", "secrets:/run/conuredb:ro"]

volumes:
  secrets:
  node1:
  node2:
  node3:
