production:
  adapter: redis
  url: <%= ENV["REDIS_URL"] %>
