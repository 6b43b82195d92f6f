x-shop: &shop
  build: .
  env_file: .env
  environment:
    - DB_HOST=db
    - LEVEL=${LEVEL:-${DEFAULT_LEVEL:-info}}
    - PRICE=$$5
    - SENDER
    - TOKEN_TTL=3600
    - API_TOKEN=${API_TOKEN:?is missing}
services:
  proxy: {image: nginx, ports: ["80:80"]}
  db: {image: postgres, volumes: ["db:/var/lib/postgresql"]}
  mail: {<<: *shop, entrypoint: [], command: shop work, deploy: {replicas: 2}}
  prepare: {<<: *shop, entrypoint: shop, command: [migrate]}
  debug: {<<: *shop, profiles: [tools]}
  site:
    <<: *shop
    ports: ["9229:9229", {target: 3000, published: 8000}]
    healthcheck: {test: [CMD, curl, -f, "http://localhost:3000/ready"]}
    depends_on:
      prepare: {condition: service_completed_successfully}
    volumes: [".:/app", /app/node_modules, "uploads:/app/uploads"]
