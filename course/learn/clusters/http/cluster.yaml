# Three copies of server.py in containers. Everything but x-squall is an ordinary Compose file.
x-squall:
  workload: lin-kv
  time_limit: 6s
  recovery: 1s
  faults:
    - { do: partition, nodes: [n2], at: 2s, for: 3s }
  http:
    read:
      ask: GET /kv/{key}
      "200": { value: /value }
      "404": key-does-not-exist
    write:
      ask: PUT /kv/{key}
      body: { value: "{value}" }
      "200": {}
    cas:
      ask: POST /kv/{key}/cas
      body: { from: "{from}", to: "{to}" }
      "200": {}
      "404": key-does-not-exist
      "409": precondition-failed

x-member: &member
  image: python:3-slim
  command: python3 /app/server.py
  volumes: ["./server.py:/app/server.py:ro"]
  expose: [8000]

x-settings: &settings
  HOST: 0.0.0.0
  PORT: 8000
  DATA_DIR: /tmp
  MEMBERS: n1=n1:8000,n2=n2:8000,n3=n3:8000
  READS: <<local|primary>>

services:
  n1:
    <<: *member
    environment: { <<: *settings, NAME: n1 }
  n2:
    <<: *member
    environment: { <<: *settings, NAME: n2 }
  n3:
    <<: *member
    environment: { <<: *settings, NAME: n3 }
