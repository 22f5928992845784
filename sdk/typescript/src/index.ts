// What the package syncsh exports.
export * from "./builtins.js";
export { Cluster } from "./cluster.js";
export { LocalNode, type NodeOptions } from "./localnode.js";
export { Mirror, type MirrorOptions } from "./mirror.js";
export type { HeldLock, HoldOptions } from "./locks.js";
export type { ConsumeOptions, ReservedJob } from "./jobs.js";
export type { Status } from "./status.js";
export type { Store } from "./store.js";
export { SyncshError } from "./values.js";
export { version } from "./version.js";
export type { Change, Emitted } from "./watch.js";
