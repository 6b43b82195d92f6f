name: jellyfin
members: {addresses: [10.0.0.5]}
backend:
  hosts: [media.example.com]
  port: 8096
  max_body_mib: 20
  request_headers_from: {X-Real-IP: client_ip, X-Forwarded-Protocol: scheme, X-Forwarded-Host: host}
  response_headers:
    X-Content-Type-Options: nosniff
    Permissions-Policy: "camera=(), microphone=(), payment=()"
    Content-Security-Policy: "default-src https: data: blob:; object-src 'none'; frame-ancestors 'self'"
