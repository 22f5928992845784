// What streams need in a browser, whose caches would otherwise hold them back or keep them open.
import { _underNext } from "./fetch.js";
import { now } from "./time.js";
import type { _Value } from "./values.js";

const _WORKER_LOCK = "syncsh stream";

const _pageStreams = new globalThis.Set<AbortController>();
let _pageLeft = false;
let _pageRestored = -Infinity;

/** Whether this is a browser's page or worker. The HTML standard gives all of them this product name. */
function _inBrowser(): boolean {
  return (globalThis as _Value).navigator?.product === "Gecko" && !_underNext();
}

/**
 * Returns the options of fetch for a stream. Firefox's cache would hold it back until the streams with the same URL
 * have ended, in all tabs. Older Cloudflare Workers reject the option, and Next.js gives it a meaning of its own.
 */
export function _streamOptions(): object {
  return _inBrowser() ? { cache: "no-store" } : {};
}

/**
 * Ends a stream when its page is left. Chromium keeps pages for the Back button, and their streams would soon use all
 * six of a site's HTTP/1.1 connections. After Back, the stream resumes as after any loss.
 */
export function _endWithPage(stream: AbortController) {
  if (!_inBrowser()) return;
  const scope: _Value = globalThis;
  // A DOM that is emulated for tests, such as global-jsdom, may have the property without the events.
  if ("onpagehide" in scope && "addEventListener" in scope) {
    scope.addEventListener("pagehide", _onPageHide); // adding a listener again has no effect
    scope.addEventListener("pageshow", _onPageShow);
    _pageStreams.add(stream);
    stream.signal.addEventListener("abort", () => _pageStreams.delete(stream));
    if (_pageLeft && scope.document.hidden) _onPageHide(); // a page may run for a moment before it is frozen
  } else if ("DedicatedWorkerGlobalScope" in scope) {
    _evictFrozenWorkers(stream.signal).catch(() => {}); // an insecure or sandboxed page has no locks
  }
}

/**
 * A worker is frozen with its page, and gets no event. But Chromium discards a kept page once another one asks for a
 * lock that it holds. So each stream first asks for that of the others, without waiting, and then shares it.
 */
async function _evictFrozenWorkers(stream: AbortSignal) {
  const { locks } = (globalThis as _Value).navigator;
  const ended = new Promise((resolve) => stream.addEventListener("abort", resolve));
  await locks.request(_WORKER_LOCK, { ifAvailable: true }, () => {});
  await locks.request(_WORKER_LOCK, { mode: "shared", signal: stream }, () => ended);
}

/** Returns the time at which the visitor last came back to this page, or -Infinity. */
export function _pageRestoredAt(): number {
  return _pageRestored;
}

function _onPageHide() {
  _pageLeft = true;
  for (const stream of _pageStreams) stream.abort(new Error("the page was left"));
}

function _onPageShow() {
  if (_pageLeft) _pageRestored = now();
  _pageLeft = false;
}
