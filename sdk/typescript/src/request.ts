// A request to a node, and its attempts.
import type { _Token } from "./tokens.js";
import type { _Problem } from "./values.js";

export interface _Request {
  method: "GET" | "POST" | "DELETE";
  /** What follows /v1/. It ends with "?" or "&". */
  path: string;
  head?: Record<string, string>;
  body?: string;
  /** The user that it acts for. */
  acting?: string | undefined;
  /** Without `acting`: it fails unless it acts for this visitor. */
  expects?: string | undefined;
  /** It asks for events without their values, if the permissions allow no more. */
  signals?: boolean;
  /** Seconds for which its queries may run. Meanwhile the node sends keepalives, and patience limits only silence. */
  queryTimeout?: number | undefined;
  /** The response has no end. */
  stream?: boolean;
  /** A gateway may serve it without a token. */
  mayBePublic?: boolean;
}

/** What the client uses of a Response. */
export interface _Response {
  status: number;
  ok: boolean;
  headers: { get(name: string): string | null; has(name: string): boolean };
  body: { getReader(): { read(): Promise<{ done: boolean; value?: Uint8Array | undefined }> } } | null;
  text(): Promise<string>;
}

/** One attempt of a request. */
export interface _Attempt {
  node: string;
  /** Milliseconds that the node has to respond. */
  patience: number;
  /** The deadline. A stream has none once it has begun. */
  by: number;
  /** The node has to respond by this time, if that is earlier. */
  due?: number;
  stop?: AbortSignal | undefined;
  /** Its failure doesn't move other requests to the next node. */
  pinned?: boolean;
  /** Receives the response's header Syncsh-Lease. */
  onLease?: (header: string) => void;
  /** Receives the token, if any, each time that the request is sent. */
  onSend?: (token: _Token | undefined) => void;
  /** Is set to the reason why the request was sent without the visitor's token. */
  tokenProblem?: _Problem;
}
