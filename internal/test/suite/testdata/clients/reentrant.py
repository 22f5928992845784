"""Counts from forked children, a signal handler and an exit handler, and prints how often."""

import atexit
import os
import signal
import threading
import warnings

from syncsh import Cluster, Counter

warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
counter, count, handled = Counter(Cluster(timeout=120)), 0, []
atexit.register(lambda: (Counter(Cluster(timeout=120)).inc(), counter.inc(), print(count + len(handled) + 2)))

for _ in range(20):
    counter.inc()
    if os.fork() == 0:
        together = threading.Barrier(4)
        threads = [threading.Thread(target=lambda b=together: (b.wait(), counter.inc())) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        os._exit(0)
    os.wait()
    count += 5


def handle(*_):
    handled.append(counter.inc())
    if len(handled) < 20:
        signal.setitimer(signal.ITIMER_REAL, 0.002)


signal.signal(signal.SIGALRM, handle)
signal.setitimer(signal.ITIMER_REAL, 0.002)
while len(handled) < 20:
    counter.inc()
    count += 1
