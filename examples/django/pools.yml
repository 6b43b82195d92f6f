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
        env: {ALLOWED_HOSTS: www.example.com}
        secrets_file: secrets.env
        release_command: [python3, manage.py, migrate]
        jobs:
          - {name: report, cron: "0 3 * * *", command: [python3, manage.py, report]}
  - name: worker
    worker: true
    min: 1
    template:
      container:
        from: web
        command: [python3, manage.py, work]
        health_command: [python3, manage.py, check_worker]
