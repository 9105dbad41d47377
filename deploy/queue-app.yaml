# A small application with a queue: docker compose -f deploy/queue-app.yaml up --build
#
# Two producers put numbers into the topic `messages` at different rates. The queue `work` hands them out to slow consumers, each
# number to one of them. Start more (--scale consumer=3), or stop them and start them again: nothing is missing.
x-part: &part
  image: node:26-alpine
  working_dir: /app
  volumes: ["../tests/clients/kafkajs:/source:ro"]
  environment: { KAFKA_BROKERS: "tidelog:9092", KAFKA_TOPIC: messages }
  restart: on-failure
  depends_on: { queue: { condition: service_completed_successfully } }

services:
  tidelog: &tidelog
    build: { context: .., dockerfile: deploy/Dockerfile }
    image: tidelog
    command: [serve, --data-dir, /data, --listen, "0.0.0.0:9092", --advertise, "tidelog:9092"]
    volumes: ["data:/data"]
  topic:
    <<: *tidelog
    command: [topic, create, messages, --if-not-exists, --bootstrap, "tidelog:9092"]
    restart: on-failure
    depends_on: [tidelog]
  queue:
    <<: *tidelog
    command: [queue, create, work, --topic, messages, --from-beginning, --if-not-exists, --bootstrap, "tidelog:9092"]
    restart: on-failure
    depends_on: { topic: { condition: service_completed_successfully } }
  producer:
    <<: *part
    command: sh -c "cp -r /source/package*.json /source/article-000 . && npm ci && node article-000/producer/app.js"
  secondary_producer:
    <<: *part
    command: sh -c "cp -r /source/package*.json /source/article-000 . && npm ci && node article-000/secondary_producer/app.js"
  consumer:
    <<: *part
    environment: { KAFKA_BROKERS: "tidelog:9092", KAFKA_TOPIC: work }
    command: sh -c "cp -r /source/package*.json /source/article-000 . && npm ci && exec node article-000/consumer/app.js"

volumes: { data: }
