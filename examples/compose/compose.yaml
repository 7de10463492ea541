# An order service with one bug that loses acknowledged orders. From this folder:
#
#     faultlab find compose.yaml --allow-writes               # finds the bug
#     REPAIRED=1 faultlab find compose.yaml --allow-writes    # tests the repaired version
name: orders

services:
  api:
    build: app
    environment:
      DATABASE_URL: postgresql://postgres:example-password@db:5432/postgres
      REPAIRED: ${REPAIRED:-0}
    ports:
      - 127.0.0.1:8000:8000
    depends_on:
      db: {condition: service_healthy}
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"]
      interval: 2s
      retries: 5
    restart: unless-stopped

  worker:
    build: app
    command: [python, worker.py]
    environment:
      DATABASE_URL: postgresql://postgres:example-password@db:5432/postgres
    depends_on:
      db: {condition: service_healthy}
    restart: unless-stopped

  db:
    image: postgres:18-bookworm
    environment:
      POSTGRES_PASSWORD: example-password
    volumes:
      - data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, postgres]
      interval: 2s
      retries: 10
    restart: unless-stopped

volumes:
  data:
