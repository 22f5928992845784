// What the package syncsh exports.
export * from "./builtins.js";
export { Cluster } from "./cluster.js";
export { _LocalNode as LocalNode, type _NodeOptions as NodeOptions } from "./localnode.js";
export { _Mirror as Mirror, type _MirrorOptions as MirrorOptions } from "./mirror.js";
export type { ConsumeOptions, HeldLock, HoldOptions, ReservedJob } from "./recipes.js";
export type { _Status as Status } from "./status.js";
export type { _Store as Store } from "./store.js";
export { SyncshError } from "./values.js";
export { version } from "./version.js";
export type { Change, Emitted } from "./watch.js";
