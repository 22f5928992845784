"""Runs app.py's requests as Celery tasks. The worker imports app.py before it forks its pool."""

import os
import sys

from celery import Celery

celery = Celery(broker=os.environ["BROKER"], backend=os.environ["BROKER"])
celery.conf.update(worker_proc_alive_timeout=300, worker_lost_wait=300, worker_prefetch_multiplier=1)


@celery.task
def handle(id):
    return sys.modules["app"].handle(id)


def application(environ, start_response):
    """Lets the test send tasks like requests."""
    text = handle.delay(environ["PATH_INFO"][1:]).get().encode()
    start_response("200 OK", [("Content-Length", str(len(text)))])
    return [text]
