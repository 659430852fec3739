# Five nodes on one machine. Works with `docker compose` and with docker-compose 1.29.
#
#   go run ../testcluster up         (compiles with this machine's Go; or, inside Docker: docker compose up --build)
#   go run ../../cmd/sessionctl --cluster out/cluster.json -p alice init --name Alice
#
# `init` runs once: it makes keys and configurations into one volume per node and writes ./out/cluster.json for clients.
# Nodes speak to each other on the network "peers" under the names peer-1 to peer-5, which exist on that network only.
# Clients in containers join "clients" and use node-1 to node-5; clients on this machine use the ports published on
# 127.0.0.1. Ports: 17700 to 17704 for clients (UDP carries calls), 17710 to 17714 for health, metrics and the status
# page, 17780 and 17781 for browsers. For the web app, open the link that `docker compose exec node-1 swarmd link` prints
# for a phone.
#
# To cut a node off from the others, and to reconnect it:
#
#   docker compose exec node-3 swarmd fault cut      (or: go run ../testcluster cut node-3)
#   docker compose exec node-3 swarmd fault heal     (or: go run ../testcluster heal)
#
# `docker network disconnect` drops the node's alias, so reconnect it with `--alias peer-3`, or with `testcluster heal`.
#
# testcluster derives other sizes and ports from this file. Further nodes are copies of node-5.

x-node: &node
  # `init` builds the image. Anyone could publish one of this name, so do not pull it: docker-compose 1.29 ignores
  # pull_policy, and would on `pull`, or with --no-deps before the first build.
  image: starling/swarmd:test-${COMPOSE_PROJECT_NAME:-compose}
  pull_policy: never
  command: ["run", "--config", "/node/swarmd.yaml"]
  environment: &environment
    SWARMD_CONFIG: /node/swarmd.yaml
    SWARMD_LOG_FORMAT: json
    # Here and not in the nodes' files, so that existing volumes get it too.
    SWARMD_TEST_FAULTS: "true"
  depends_on:
    init:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "/usr/bin/swarmd", "health", "--ready"]
    interval: 5s
    timeout: 5s
    start_period: 30s
    retries: 3
  restart: on-failure
  stop_grace_period: 20s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  init:
    image: starling/swarmd:test-${COMPOSE_PROJECT_NAME:-compose}
    pull_policy: never
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
      args:
        GO_IMAGE: ${GO_IMAGE:-golang:1.27.5}
        GOPROXY: ${GOPROXY:-}
        COMPRESS: "false"
    command:
      - init
      - --for=compose
      - --cluster=compose
      - --nodes=5
      - --base-port=17700
      - --out=/cluster
      - --owner=65532:65532
      - --client-file=/out/cluster.json
    user: "0:0"
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    cap_add: [CHOWN, DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - ${STARLING_OUT:-./out}:/out:z # "z" lets the container write there under SELinux
      - admin:/cluster
      - node-1:/cluster/node-1
      - node-2:/cluster/node-2
      - node-3:/cluster/node-3
      - node-4:/cluster/node-4
      - node-5:/cluster/node-5

  node-1:
    <<: *node
    volumes: ["node-1:/node"]
    ports: ["127.0.0.1:17700:7700", "127.0.0.1:17700:7700/udp", "127.0.0.1:17710:7703", "127.0.0.1:17780:7780"]
    environment:
      <<: *environment
      SWARMD_WEB_HOST: localhost
      SWARMD_WEB_PORT: "17780"
      SWARMD_WEB_LISTEN: ":7780"
    networks:
      peers: {aliases: [peer-1]}
      clients: {}

  node-2:
    <<: *node
    volumes: ["node-2:/node"]
    ports: ["127.0.0.1:17701:7700", "127.0.0.1:17701:7700/udp", "127.0.0.1:17711:7703", "127.0.0.1:17781:7780"]
    environment:
      <<: *environment
      SWARMD_WEB_HOST: localhost
      SWARMD_WEB_PORT: "17781"
      SWARMD_WEB_LISTEN: ":7780"
      SWARMD_WEB_NO_APP: "true"
    networks:
      peers: {aliases: [peer-2]}
      clients: {}

  node-3:
    <<: *node
    volumes: ["node-3:/node"]
    ports: ["127.0.0.1:17702:7700", "127.0.0.1:17702:7700/udp", "127.0.0.1:17712:7703"]
    networks:
      peers: {aliases: [peer-3]}
      clients: {}

  node-4:
    <<: *node
    volumes: ["node-4:/node"]
    ports: ["127.0.0.1:17703:7700", "127.0.0.1:17703:7700/udp", "127.0.0.1:17713:7703"]
    networks:
      peers: {aliases: [peer-4]}
      clients: {}

  node-5:
    <<: *node
    volumes: ["node-5:/node"]
    ports: ["127.0.0.1:17704:7700", "127.0.0.1:17704:7700/udp", "127.0.0.1:17714:7703"]
    networks:
      peers: {aliases: [peer-5]}
      clients: {}

networks:
  peers:
    internal: true
  clients: {}

volumes:
  admin: {}
  node-1: {}
  node-2: {}
  node-3: {}
  node-4: {}
  node-5: {}
