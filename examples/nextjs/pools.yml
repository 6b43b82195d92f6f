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
