ingress:
  https:
    names: [www.example.com]
pools:
  - name: web
    min: 2
    template:
      region: nyc3
      container:
        image: registry.example.com/shop:v1
        registry: {username: ci, password_file: registry.token}
        secrets_file: secrets.env
        release_command: [php, artisan, migrate, --force]
  - name: queue
    worker: true
    min: 1
    template:
      container: {from: web, command: [php, artisan, "queue:work", --max-time=3600]}
  - name: scheduler
    worker: true
    min: 1
    template:
      container: {from: web, command: [php, artisan, "schedule:work"]}
