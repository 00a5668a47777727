# Three brokers on one machine, without security, for development. With Docker 25 or newer, in the repository's root:
#
#   npm pack && docker compose --file deploy/compose/compose.yaml up --build --wait
#
# Programs on this machine connect to localhost:9092, and other containers of this project to broker-1:9092. The console
# is at http://localhost:9092/ui.
name: ringmq

x-broker: &broker
  image: ringmq
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  ulimits: { nofile: 200000 }
  healthcheck:
    # Without the default agent, the request ignores the container's proxy variables.
    test:
      - CMD
      - node
      - -e
      - "http.get('http://127.0.0.1:9092/ready', { agent: false }, got => process.exit(got.statusCode === 200 ? 0 : 1))"
    interval: 30s
    start_period: 2m
    start_interval: 2s

x-settings: &settings
  # The brokers share this machine's cores. By default, each would start a thread for every core.
  RINGMQ_THREADS: 1
  RINGMQ_RAFT_ADDR: 0.0.0.0:7001
  RINGMQ_DISCOVERY_ENDPOINTS: broker-1:7001,broker-2:7001,broker-3:7001
  RINGMQ_DEFAULT_REPLICATION_FACTOR: 3
  # Tiered topics keep their history in a volume that all brokers mount.
  RINGMQ_ARCHIVE_STORE: /archive
  # Whoever reaches a broker can read and delete everything: the containers of this project, and the programs of this
  # machine. The ports are therefore published only on the loopback address.
  RINGMQ_SECURITY: "off"
  RINGMQ_HTTP_CONSOLE: "on"

services:
  broker-1:
    <<: *broker
    build: ../..
    ports: ["127.0.0.1:9092:19092", "127.0.0.1:11300:11300"]
    volumes: ["broker-1:/data", "archive:/archive"]
    environment:
      <<: *settings
      RINGMQ_NODE_ID: broker-1
      RINGMQ_ADVERTISED_ADDR: broker-1
      RINGMQ_ADVERTISED_RAFT_ADDR: broker-1:7001
      RINGMQ_LISTENERS: '[{ name: outside, bind: "0.0.0.0:19092", advertised: "localhost:9092" }]'
  broker-2:
    <<: *broker
    ports: ["127.0.0.1:9093:19092"]
    volumes: ["broker-2:/data", "archive:/archive"]
    environment:
      <<: *settings
      RINGMQ_NODE_ID: broker-2
      RINGMQ_ADVERTISED_ADDR: broker-2
      RINGMQ_ADVERTISED_RAFT_ADDR: broker-2:7001
      RINGMQ_LISTENERS: '[{ name: outside, bind: "0.0.0.0:19092", advertised: "localhost:9093" }]'
  broker-3:
    <<: *broker
    ports: ["127.0.0.1:9094:19092"]
    volumes: ["broker-3:/data", "archive:/archive"]
    environment:
      <<: *settings
      RINGMQ_NODE_ID: broker-3
      RINGMQ_ADVERTISED_ADDR: broker-3
      RINGMQ_ADVERTISED_RAFT_ADDR: broker-3:7001
      RINGMQ_LISTENERS: '[{ name: outside, bind: "0.0.0.0:19092", advertised: "localhost:9094" }]'

volumes:
  archive:
  broker-1:
  broker-2:
  broker-3:
