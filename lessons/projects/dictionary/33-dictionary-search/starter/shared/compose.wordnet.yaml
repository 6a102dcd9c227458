# Serves WordNet instead of the generated dictionary:
#   docker compose -f compose.yaml -f compose.wordnet.yaml up --build --detach
x-wordnet: &wordnet
  volumes: ["${WORDNET_DIR:-/usr/share/wordnet}:/wordnet:ro"]
  environment: { WORDNET_DIR: /wordnet, MAX_WORDS: "90000" }

services:
  n1: *wordnet
  n2: *wordnet
  n3: *wordnet
  n4: *wordnet
