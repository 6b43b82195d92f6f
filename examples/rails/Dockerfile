FROM docker.io/library/debian:trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates puma ruby-actioncable ruby-activejob ruby-activerecord ruby-pg \
      ruby-rails-propshaft ruby-railties ruby-redis ruby-sidekiq tzdata \
 && apt-get clean && rm -r /var/lib/apt/lists/*
WORKDIR /app
COPY config.ru Rakefile ./
COPY app app
COPY bin bin
COPY config config
COPY db db
ARG VERSION=dev
# Rails takes VERSION for the migration to stop at.
ENV APP_VERSION=$VERSION RAILS_ENV=production LANG=C.UTF-8
RUN SECRET_KEY_BASE_DUMMY=1 bin/rails assets:precompile && rm -rf tmp && install -d -o nobody tmp
USER nobody
EXPOSE 3000
CMD ["puma", "--threads=3:3", "--environment=production", "--port=3000"]
