# Report: beer-garden/beer-garden issue #352 (also RasaHQ/rasa pull request #5139, aiidateam/kiwipy pull
#   request #30)
# Mechanism: The queue is durable and publishes are confirmed, but pika's messages are transient by default.
# Trigger: RabbitMQ restarts while orders are waiting (after a burst, or while the worker or the database is
#   away).
# Users see: Labels accepted with 202 never appear: their ids stay 404 for ever.
# FIXED=1: Messages are published with delivery_mode=2.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/labels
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
      DATABASE_URL: postgresql://app:example-password@db:5432/labels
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
      POSTGRES_DB: labels
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "labels"]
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
