FROM node:26-slim
WORKDIR /app
# Install the libraries first, so that Docker caches this step while you edit your code.
COPY package*.json ./
RUN npm install --no-audit --no-fund
COPY . .
RUN npm run build
# Inside a container, a server must listen on all addresses to be reachable.
ENV HOST=0.0.0.0 DATA_DIR=/data
CMD ["node", "build/server.js"]
