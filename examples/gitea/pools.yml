ingress:
  https:
    names: [www.example.com]
pools:
  - name: gitea
    members: {addresses: [10.0.0.5]}
    backend: {port: 3000, health_path: /api/healthz}
  - name: gitea-ssh
    members: {addresses: [10.0.0.5]}
    backend: {port: 2222, tcp_port: 2222, access: [{allow: [0.0.0.0/0, "::/0"]}]}
