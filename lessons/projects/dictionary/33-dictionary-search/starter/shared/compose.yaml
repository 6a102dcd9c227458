# Four servers behind a load balancer. Start them with `docker compose up --build --detach`.
x-server: &server
  build: .
  init: true
  restart: unless-stopped
  volumes: ["words:/data:ro"]
  depends_on:
    words: { condition: service_completed_successfully }

x-environment: &environment
  MEMBERS: n1=n1:4000,n2=n2:4000,n3=n3:4000,n4=n4:4000
  WORDNET_DIR: /data
  MAX_WORDS: "9000"

services:
  # Writes a generated dictionary, and exits. To serve WordNet, see compose.wordnet.yaml.
  words:
    image: squall
    command: ["learn", "fixture", "dictionary", "/data"]
    volumes: ["words:/data"]

  n1:
    <<: *server
    environment: { <<: *environment, NAME: n1 }
  n2:
    <<: *server
    environment: { <<: *environment, NAME: n2 }
  n3:
    <<: *server
    environment: { <<: *environment, NAME: n3 }
  n4:
    <<: *server
    environment: { <<: *environment, NAME: n4 }

  balancer:
    image: squall
    init: true
    restart: unless-stopped
    command:
      ["run", "balancer", "--listen", "0.0.0.0:8080", "--health", "/health", "--timeout", "5",
       "--to", "n1=n1:4000,n2=n2:4000,n3=n3:4000,n4=n4:4000"]
    ports: ["127.0.0.1:${DICTIONARY_PORT:-8080}:8080"]
    depends_on: [n1, n2, n3, n4]

volumes:
  words:

# Compose ignores this section, which describes `squall test --cluster compose.yaml`.
x-squall:
  workload: search
  port: 8080
  time_limit: 10s
  recovery: 2s
  rpc_timeout: 5s
  rate: 20
  concurrency: 10
  faults:
    - { do: kill, nodes: [n2], at: 5s, for: 2s }
  http:
    search:
      ask: GET /search?q={query}&mode={mode}&limit={limit}
      "200": { results: [/results/*/word, /results/*/definitions] }
      "503": unavailable
