# Report: taskcluster/taskcluster issue #7702
# Mechanism: The consumer requeues a failed message once and discards it if it fails again, so a database
#   outage is treated like a bad message.
# Trigger: PostgreSQL is down or unreachable while readings arrive.
# Users see: Readings accepted with 202 never appear: their ids stay 404 for ever.
# FIXED=1: A message that fails because the database is away is always requeued, after a pause.
# By hand: Run `docker compose stop db`, POST /readings, wait 20 s and run `docker compose start db`. Then GET
#   the reading by its id.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/readings
      AMQP_URL: amqp://app:example-password@rabbitmq:5672/%2F
    depends_on:
      db:
        condition: service_healthy
      rabbitmq:
        condition: service_healthy
    restart: unless-stopped
  worker:
    build: ./app
    command: ["python", "worker.py"]
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/readings
      AMQP_URL: amqp://app:example-password@rabbitmq:5672/%2F
    depends_on:
      db:
        condition: service_healthy
      rabbitmq:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: readings
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "readings"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
  rabbitmq:
    image: rabbitmq:4
    environment:
      RABBITMQ_NODENAME: rabbit@localhost
      RABBITMQ_DEFAULT_USER: app
      RABBITMQ_DEFAULT_PASS: example-password
    volumes:
      - rabbitmq-data:/var/lib/rabbitmq
    healthcheck:
      test: ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/5672"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
  rabbitmq-data:
