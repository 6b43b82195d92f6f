ingress:
  https:
    names: [www.example.com]
pools:
  - name: web
    min: 2
    backend:
      health_path: /up
    template:
      region: nyc3
      container:
        image: registry.example.com/shop:v1
        registry: {username: ci, password_file: registry.token}
        env: {HOSTS: www.example.com}
        secrets_file: secrets.env
        release_command: [bin/rails, "db:migrate"]
        host_scripts: &logs
          setup_file: ../logs/setup.sh
          shutdown_file: ../logs/shutdown.sh
          secrets: [LOG_TOKEN]
  - name: worker
    worker: true
    min: 1
    template:
      container:
        from: web
        command: [sidekiq, --concurrency=3]
        host_scripts: *logs
