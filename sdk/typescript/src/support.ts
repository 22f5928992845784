// What generated classes import from the package. Users keep such files when they upgrade, so the names that the last
// release's files import must stay.
export type { Cluster } from "./cluster.js";
export type { Mirror, MirrorOptions } from "./mirror.js";
export type { HeldLock, HoldOptions } from "./locks.js";
export type { ConsumeOptions, ReservedJob } from "./jobs.js";

export { _liveOptions } from "./mirror.js";
export { holdLock } from "./locks.js";
export { consumeQueue } from "./queues.js";
export { requireVersion } from "./version.js";
