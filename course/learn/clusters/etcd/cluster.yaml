# Three etcd members in containers. Everything but x-squall is an ordinary Compose file.
# Build the image first: docker build --tag squall-example-etcd .
x-squall:
  workload: lin-kv
  client: { use: etcd, serializable: <<true|false>> }
  time_limit: 13s
  recovery: 2s
  faults:
    - { do: partition, nodes: [n1], at: 1s, for: 3s }
    - { do: partition, nodes: [n2], at: 5s, for: 3s }
    - { do: partition, nodes: [n3], at: 9s, for: 3s }

x-member: &member
  image: squall-example-etcd
  expose: [2379]
  environment:
    ETCD_DATA_DIR: /data
    ETCD_HEARTBEAT_INTERVAL: 50
    ETCD_ELECTION_TIMEOUT: 500
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380

services:
  n1:
    <<: *member
    command: >
      etcd --name n1 --advertise-client-urls http://n1:2379
      --initial-advertise-peer-urls http://n1:2380
  n2:
    <<: *member
    command: >
      etcd --name n2 --advertise-client-urls http://n2:2379
      --initial-advertise-peer-urls http://n2:2380
  n3:
    <<: *member
    command: >
      etcd --name n3 --advertise-client-urls http://n3:2379
      --initial-advertise-peer-urls http://n3:2380
