// What generated classes import from the package. Users keep such files across releases, so no name may be removed or
// changed.
export type { Cluster } from "./cluster.js";
export type { _Mirror, _MirrorOptions } from "./mirror.js";
export type { ConsumeOptions, HeldLock, HoldOptions, ReservedJob } from "./recipes.js";

export { _liveOptions } from "./mirror.js";
export { consumeQueue, holdLock } from "./recipes.js";
export { requireVersion } from "./version.js";
