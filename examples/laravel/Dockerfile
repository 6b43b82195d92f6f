FROM docker.io/library/debian:trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends apache2 ca-certificates libapache2-mod-php php-cli php-laravel-framework php-pgsql \
 && apt-get clean && rm -r /var/lib/apt/lists/*
COPY docker/apache2-foreground docker/docker-php-entrypoint /usr/local/bin/
COPY docker/site.conf /etc/apache2/sites-available/000-default.conf
WORKDIR /var/www/html
COPY artisan .
COPY app app
COPY bootstrap bootstrap
COPY config config
COPY database database
COPY public public
COPY routes routes
RUN ln -sf /dev/stderr /var/log/apache2/error.log && install -d -o www-data bootstrap/cache storage/framework/views
ARG VERSION=dev
ENV APP_VERSION=$VERSION

# These four are those of php:apache, which most Laravel images are built on. SIGWINCH stops Apache gracefully, and PHP ignores it.
ENTRYPOINT ["docker-php-entrypoint"]
STOPSIGNAL SIGWINCH
EXPOSE 80
CMD ["apache2-foreground"]
