// Timers, in milliseconds on the monotonic clock.

export function now(): number {
  return performance.now();
}

const _JUMP = 100; // the least gain of the wall clock on the monotonic one that counts as a suspension
let _wallLead = Infinity; // until it is first read: a module may be loaded where Next.js forbids Date.now()
let _suspended = 0;

/**
 * Milliseconds for which this host has been suspended. The monotonic clock stops meanwhile, and only the wall clock
 * shows it. Setting that clock forward looks the same.
 */
export function suspended(): number {
  let lead = Date.now() - now();
  // The thread may have paused between the two readings.
  if (Math.abs(lead - _wallLead) > _JUMP) lead = Date.now() - now();
  if (lead - _wallLead > _JUMP) _suspended += lead - _wallLead;
  _wallLead = lead;
  return _suspended;
}

/** Like now(), but it includes suspensions. For the age of data. */
export function uptime(): number {
  return suspended() + now();
}

export function after(ms: number, run: () => void) {
  return setTimeout(run, Math.max(0, Math.min(ms, 2 ** 31 - 1))); // a longer timer would fire at once
}

/** Waits for so many milliseconds, or until one of the signals aborts. */
export function sleep(ms: number, ...stops: (AbortSignal | undefined)[]): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      for (const stop of stops) stop?.removeEventListener("abort", done);
      resolve();
    };
    const timer = after(stops.some((stop) => stop?.aborted) ? 0 : ms, done);
    for (const stop of stops) stop?.addEventListener("abort", done);
  });
}
