# The rest comes from DATABASE_URL.
production:
  adapter: postgresql
