from django.core.management.base import BaseCommand
from rq import Worker

from shop.tasks import queue


class Command(BaseCommand):
    help = "Ships queued orders. After SIGTERM, it finishes the current one and exits."

    def handle(self, *args: str, **options: object) -> None:
        # With this TTL, an idle worker sends a heartbeat every 30 seconds, as a busy one does.
        Worker([queue], connection=queue.connection, worker_ttl=45).work()
