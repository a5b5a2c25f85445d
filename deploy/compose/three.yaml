# Three nodes on one machine, to try a cluster. In production each node has a machine
# of its own: see deploy/kubernetes, deploy/helm and deploy/systemd.
#
#     deploy/compose/peer-certs.sh deploy/compose/certs pemba-1 pemba-2 pemba-3
#     export PEMBA_SECRET=$(openssl rand -hex 32)
#     docker compose -f deploy/compose/three.yaml up --build --detach --wait
#     docker compose -f deploy/compose/three.yaml exec pemba-1 pemba cluster status
name: pemba-three

x-node: &node
  image: pemba
  environment:
    PEMBA_GRPC_PRESHARED_KEY: ${PEMBA_SECRET:?make one with openssl rand -hex 32}
    PEMBA_TOKEN: ${PEMBA_SECRET}
    PEMBA_ENDPOINT: 127.0.0.1:50051
    PEMBA_INSECURE: "true"
    PEMBA_GRPC_ADDR: 0.0.0.0:50051
    PEMBA_HTTP_ADDR: 0.0.0.0:8080
    PEMBA_ALLOW_PLAINTEXT: "true" # the ports are published on this machine only
    PEMBA_METRICS_ADDR: 0.0.0.0:9090
    PEMBA_RAFT_ADDR: 0.0.0.0:7000
    PEMBA_BOOTSTRAP_EXPECT: "3"
    PEMBA_JOIN: pemba-1:7000,pemba-2:7000,pemba-3:7000
    PEMBA_PEER_CERT: /etc/pemba/peer/tls.crt
    PEMBA_PEER_KEY: /etc/pemba/peer/tls.key
    PEMBA_PEER_CA: /etc/pemba/peer/ca.crt
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 1m

services:
  pemba-1:
    <<: *node
    # Only this service builds the image, because concurrent builds of one tag conflict.
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    command: [serve, --data-dir=/var/lib/pemba/data, --node-name=pemba-1, --raft-advertise=pemba-1:7000]
    ports: ["127.0.0.1:50051:50051", "127.0.0.1:8080:8080", "127.0.0.1:9090:9090"]
    volumes: ["data-1:/var/lib/pemba", /tmp, "./certs/pemba-1:/etc/pemba/peer:ro"]
  pemba-2:
    <<: *node
    pull_policy: never
    command: [serve, --data-dir=/var/lib/pemba/data, --node-name=pemba-2, --raft-advertise=pemba-2:7000]
    ports: ["127.0.0.1:50052:50051", "127.0.0.1:8081:8080", "127.0.0.1:9091:9090"]
    volumes: ["data-2:/var/lib/pemba", /tmp, "./certs/pemba-2:/etc/pemba/peer:ro"]
  pemba-3:
    <<: *node
    pull_policy: never
    command: [serve, --data-dir=/var/lib/pemba/data, --node-name=pemba-3, --raft-advertise=pemba-3:7000]
    ports: ["127.0.0.1:50053:50051", "127.0.0.1:8082:8080", "127.0.0.1:9092:9090"]
    volumes: ["data-3:/var/lib/pemba", /tmp, "./certs/pemba-3:/etc/pemba/peer:ro"]

volumes:
  data-1:
  data-2:
  data-3:
