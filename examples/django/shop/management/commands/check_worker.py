import socket
from datetime import timedelta

from django.core.management.base import BaseCommand, CommandError
from django.db import connection
from rq import Worker
from rq.utils import now

from shop.tasks import queue

MAX_HEARTBEAT_AGE = timedelta(seconds=60)  # twice the interval in work.py


class Command(BaseCommand):
    help = "Fails unless this container's worker takes jobs from the queue, and the database accepts connections."

    def handle(self, *args: str, **options: object) -> None:
        connection.ensure_connection()

        workers = [worker for worker in Worker.all(queue=queue) if worker.hostname == socket.gethostname()]
        heartbeats = [worker.last_heartbeat for worker in workers if worker.get_state() in ("idle", "busy")]
        if not heartbeats:
            raise CommandError(f"no worker in this container takes jobs from the queue {queue.name}")
        if now() - max(heartbeats) > MAX_HEARTBEAT_AGE:
            raise CommandError(f"the worker has sent no heartbeat since {max(heartbeats)}")
