# One node, to try Pemba or for where the data of one machine is enough.
#
#     export PEMBA_SECRET=$(openssl rand -hex 32)
#     docker compose -f deploy/compose/one.yaml up --build --detach --wait
#     docker compose -f deploy/compose/one.yaml exec pemba pemba cluster status
name: pemba-one
services:
  pemba:
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    image: pemba
    command:
      - serve
      - --data-dir=/var/lib/pemba/data
      - --node-name=pemba
      - --grpc-addr=0.0.0.0:50051
      - --http-addr=0.0.0.0:8080
      - --metrics-addr=0.0.0.0:9090
    environment:
      # For role admin. A file of keys by hash is better: --key-file.
      PEMBA_GRPC_PRESHARED_KEY: ${PEMBA_SECRET:?make one with openssl rand -hex 32}
      # The ports are published on this machine only.
      PEMBA_ALLOW_PLAINTEXT: "true"
      # For the commands that are run in the container.
      PEMBA_TOKEN: ${PEMBA_SECRET}
      PEMBA_ENDPOINT: 127.0.0.1:50051
      PEMBA_INSECURE: "true"
    ports: # without TLS they are for this machine alone
      - 127.0.0.1:50051:50051
      - 127.0.0.1:8080:8080
      - 127.0.0.1:9090:9090
    volumes:
      - data:/var/lib/pemba
      - /tmp
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    stop_grace_period: 1m
volumes:
  data:
