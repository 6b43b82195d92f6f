<% require "dotenv" %>
service: shop
primary_role: site
servers:
  site:
    hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
    env: {THREADS: 8}
  mail:
    hosts: [192.0.2.4]
    cmd: bin/work mail
    env: {THREADS: 2}
  cable: {hosts: [192.0.2.5], cmd: bin/cable, proxy: true}
  reports:
    cmd: bin/report <%= ENV["KIND"] %>
proxy:
  ssl: true
  app_port: 3000
  hosts:
    - shop.test
    - bücher.test
    - "*.shop.test"
    - <%= ENV["HOST"] %>
env:
  clear:
    THREADS: 4
    DB_HOST: shop-db
    REVISION: <%= `git describe` %>
  secret: ["DB_LOGIN:MAIN_LOGIN"]
accessories:
  db: {image: mysql}
