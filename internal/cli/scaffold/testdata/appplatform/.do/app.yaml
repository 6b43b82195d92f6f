name: shop
domains:
  - {domain: shop.test, type: PRIMARY, wildcard: true}
envs:
  - {key: LEVEL, value: info}
  - {key: CURRENCY, value: EUR}
services:
  - {name: search, internal_ports: [7700]}
  - name: site
    dockerfile_path: Dockerfile
    health_check: {http_path: /ready}
    envs:
      - {key: LEVEL, value: debug}
      - {key: DATABASE_URL, value: "${db.DATABASE_URL}"}
      - {key: ORIGIN, value: "${APP_URL}"}
      - {key: MINIFY, value: "1", scope: BUILD_TIME}
workers:
  - {name: mail, dockerfile_path: Dockerfile, run_command: shop work, instance_count: 2, envs: [{key: QUEUE, value: mail}]}
  - {name: crawler, source_dir: crawler}
jobs:
  - {name: migrate, kind: PRE_DEPLOY, dockerfile_path: Dockerfile, run_command: shop migrate}
  - {name: warm, kind: PRE_DEPLOY, dockerfile_path: Dockerfile, run_command: shop warm}
  - {name: announce, kind: POST_DEPLOY, dockerfile_path: Dockerfile, run_command: shop announce}
  - name: clean
    kind: SCHEDULED
    dockerfile_path: Dockerfile
    run_command: shop clean
    schedule: {cron: "*/15 * * * *", time_zone: Europe/Berlin}
    timeout: 5m
databases:
  - {name: db, engine: PG}
