"""Refunds a part of a payment, acknowledges a job, and prints what happens."""

from collections.abc import Callable

from syncsh import Cluster, Ledger, Queue, SyncshError


def code_of(call: Callable[[], object]) -> str:
    try:
        call()
    except SyncshError as e:
        return e.code
    return "accepted"


cluster = Cluster()
ledger = Ledger(cluster)
ledger.open("py")
ledger.deposit("py", 100, "py/paid")
ledger.refund("py/paid", 40, "py/refund")
ledger.refund("py/paid", 40, "py/refund")
payment = ledger.payment("py/paid")
assert payment
print(f"after a refund and its retry: {ledger.balance('py')}, refunded {payment.get('refunded')}")
print("a refund of too much:", code_of(lambda: ledger.refund("py/paid", 61, "py/more")))
print("reverse with an amount:", code_of(lambda: cluster.call("ledger", "reverse", "py/paid", 10)))
ledger.reverse("py/paid")
print("after the reversal:", ledger.balance("py"))

queue = Queue(cluster)
queue.put("mail")
job = queue.reserve()
assert job
job_id = job["id"]
print("ack of an id:", code_of(lambda: queue.ack(job_id)))
print("ack of a receipt:", "valid" if queue.ack(job["receipt"]) else "expired")
