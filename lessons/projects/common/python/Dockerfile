FROM python:3.15-slim
WORKDIR /app
# Install the libraries first, so that Docker caches this step while you edit your code.
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY . .
# Inside a container, a server must listen on all addresses to be reachable.
ENV HOST=0.0.0.0 DATA_DIR=/data PYTHONUNBUFFERED=1
CMD ["python", "server.py"]
