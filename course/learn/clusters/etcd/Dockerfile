FROM debian:stable-slim
RUN apt-get update && apt-get install -y --no-install-recommends etcd-server
