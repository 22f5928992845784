// Timers, in milliseconds on the monotonic clock.

export function now(): number {
  return performance.now();
}

export function after(ms: number, run: () => void) {
  return setTimeout(run, Math.max(0, Math.min(ms, 2 ** 31 - 1))); // a longer timer would fire at once
}

/** Waits for so many milliseconds, or until a signal aborts. */
export function sleep(ms: number, stop?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      stop?.removeEventListener("abort", done);
      resolve();
    };
    const timer = after(stop?.aborted ? 0 : ms, done);
    stop?.addEventListener("abort", done);
  });
}
