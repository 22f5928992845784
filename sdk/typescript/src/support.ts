// What generated classes import from the package. Users keep such files across releases, so no name may be removed or
// changed.
import type { Mirror, MirrorOptions } from "./mirror.js";
import type { _Value } from "./values.js";

export type { Cluster } from "./cluster.js";
export type { Mirror, MirrorOptions } from "./mirror.js";
export type { HeldLock, HoldOptions } from "./locks.js";
export type { ConsumeOptions, ReservedJob } from "./jobs.js";

export { _liveOptions } from "./mirror.js";
export { holdLock } from "./locks.js";
export { consumeQueue } from "./queues.js";
export { requireVersion } from "./version.js";

// The names of these types in files that 0.5 generated.
export type _Mirror<T = _Value> = Mirror<T>;
export type _MirrorOptions = MirrorOptions;
