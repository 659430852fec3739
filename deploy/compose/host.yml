# One node on a machine that others reach; see docs/host/containers.md. It uses the machine's network, so that the node
# sees its clients' addresses and the machine's firewall applies to its ports.

x-swarmd: &swarmd
  # Anyone could publish an image of this name. docker-compose 1.29 ignores pull_policy, but builds a missing image.
  image: starling/swarmd:host
  pull_policy: never
  build:
    context: ../..
    dockerfile: deploy/compose/Dockerfile
    args:
      GO_IMAGE: ${GO_IMAGE:-golang:1.27.5}
      GOPROXY: ${GOPROXY:-}
  network_mode: host
  environment:
    SWARMD_CONFIG: /node/swarmd.yaml
  volumes: ["node:/node"]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  node:
    <<: *swarmd
    healthcheck:
      test: ["CMD", "/usr/bin/swarmd", "health", "--ready"]
      start_period: 30s
    restart: unless-stopped
    stop_grace_period: 20s

  # Runs the operator's commands. It is root because only root can read the admin key.
  swarmd:
    <<: *swarmd
    profiles: [operator]
    # "backup restore -" copies its input to /tmp. That is a volume, because a backup may not fit in memory.
    volumes: ["node:/node", "/tmp"]
    user: "0:0"
    cap_add: [CHOWN, DAC_OVERRIDE]

volumes:
  node: {}
