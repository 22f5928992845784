// One connection that carries many streams: sdk/README.md.
import { type _Message, messagesOf } from "./messages.js";
import { type _Nodes, _MISSES, _TRY } from "./nodes.js";
import type { _Attempt, _Request } from "./request.js";
import { after, now, uptime } from "./time.js";
import { type _Problem, asProblem, decode } from "./values.js";

const _BACKLOG = 8 << 20; // characters that an item may have unread; it is then closed, and resumes once they are read
const _TURNS = 32; // requests in flight that open or close items: each needs a connection meanwhile
const _LINGER = 1000; // milliseconds for which a link waits for the retry of an item whose request got no response

/** Why an item has ended. After "closed" it may reconnect; "unshared" means that it needs a connection of its own. */
export type _Ending = "closed" | "unshared" | _Problem;

/** A stream on a link. It buffers messages, because one slow reader must not hold up the others. */
export class _Item {
  /** The uptime() at which its request was sent. */
  began = 0;
  ending: _Ending | undefined;
  readonly ended = new AbortController();
  #unread: _Message[] = [];
  #size = 0;
  #wake: (() => void) | undefined; // set while the reader waits

  /** Whether the reader has fallen too far behind. A large message alone is no sign of that. */
  get full(): boolean {
    return this.#size > _BACKLOG && !this.#wake;
  }

  put(message: _Message) {
    this.#unread.push(message);
    this.#size += (message.data?.length ?? 0) + 100; // with the overhead of a message
    this.#wake?.();
  }

  end(why: _Ending) {
    this.ending ??= why;
    this.ended.abort();
    this.#wake?.();
  }

  /** Waits for messages, and returns all that are unread. Returns none only after the end. */
  async take(): Promise<_Message[]> {
    if (this.#unread.length === 0 && !this.ending) await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#wake = undefined;
    this.#size = 0;
    return this.#unread.splice(0);
  }
}

/** A shared stream from one node. It ends with its last item. */
export class _Link {
  readonly node: string;
  /** Its node has ended or failed an item, so new items prefer another. */
  suspect = false;
  readonly ended = new AbortController();
  #nodes: _Nodes;
  #id: Promise<string>; // resolves only if the stream opens
  #items = new Map<number, _Item>();
  #anonymous = false; // it was opened without a token
  #lastNumber = 0;
  #closing = new Map<number, AbortController>(); // items that the node is being asked to close
  #freeTurns = _TURNS;
  #waitingTurns: (() => void)[] = [];
  #syncIndex = 0;
  #syncInFlight: Promise<unknown> | undefined;
  #nextSync: Promise<unknown> | undefined;

  constructor(nodes: _Nodes, { node, patience, by }: _Attempt) {
    this.node = node;
    this.#nodes = nodes;
    const onSend = (token: unknown) => (this.#anonymous = !token);
    this.#id = new Promise((opened) => {
      void this.#receive({ node, patience, by, stop: this.ended.signal, pinned: true, onSend }, opened).then((why) =>
        this.#end(why),
      );
    });
  }

  /** Puts a stream on the link. To take it off, end the item. */
  open(request: _Request, attempt: _Attempt): _Item {
    const number = ++this.#lastNumber;
    const item = new _Item();
    this.#items.set(number, item);
    item.ended.signal.addEventListener("abort", () => {
      const onNode = this.#items.delete(number) && item.began > 0;
      if (this.#items.size > 0) {
        if (onNode) void this.#close(number);
      } else if (unanswered(item.ending)) {
        // A load balancer that takes turns could send each new link to a live node, and then its item to a dead one.
        after(_LINGER, () => this.#items.size === 0 && this.#end("closed"));
      } else {
        this.#end("closed");
      }
    });
    void this.#inTurn((id) => this.#start(id, number, item, request, attempt));
    return item;
  }

  /** Requests progress up to an index for all items. Those that ask before the request is sent share it. */
  sync(index: number): Promise<unknown> {
    this.#syncIndex = Math.max(this.#syncIndex, index);
    return (this.#nextSync ??= Promise.allSettled([this.#syncInFlight]).then(async () => {
      const path = `sync/${await this.#id}?index=`;
      this.#nextSync = undefined;
      return (this.#syncInFlight = this.#send(
        { method: "POST", path: `${path}${this.#syncIndex}&` },
        this.ended.signal,
      ));
    }));
  }

  /** Distributes messages to the items. Resolves to the reason why the stream has ended. */
  async #receive(attempt: _Attempt, opened: (id: string) => void): Promise<_Ending> {
    let id: string | undefined;
    let why: _Ending = "closed";
    try {
      for await (const messages of messagesOf(
        this.#nodes.request({ method: "GET", path: "stream?", stream: true, mayBePublic: true }, attempt),
      )) {
        for (const message of messages) {
          if (id !== undefined) this.#deliver(message);
          else if (message.event === "stream") opened((id = encodeURIComponent(decode(message.data!).stream)));
          else return "unshared";
        }
      }
    } catch (e) {
      why = asProblem(e);
    }
    if (this.ended.signal.aborted) return "closed";
    // A proxy may pass only certain routes. Any other error recurs on the item's own connection.
    if (id === undefined && (why === "closed" || why.status < 503)) return "unshared";
    this.#nodes.leave(this.node);
    return why;
  }

  #deliver(message: _Message) {
    const number = Number(message.event);
    const item = this.#items.get(number);
    if (message.data === '[{"kind":"end"}]') {
      if (item) this.#suspectNode();
      this.#items.delete(number);
      item?.end("closed");
    } else if (!item) {
      // An earlier request to close it may have failed, or overtaken the one to open it.
      if (number > 0) void this.#close(number);
    } else if (item.full) {
      item.end("closed");
    } else {
      item.put(message);
    }
  }

  async #start(id: string, number: number, item: _Item, request: _Request, attempt: _Attempt) {
    if (item.ending) return;
    // The items before it have failed here.
    if (this.suspect && this.#nodes.current !== this.node) return item.end("closed");
    const onLink: _Request = {
      ...request,
      method: "POST",
      path: `${request.path}stream=${id}&item=${number}&`,
      stream: false,
    };
    try {
      await this.#throughBalancer(() => {
        item.began = uptime();
        return this.#nodes.text(onLink, { ...attempt, stop: item.ended.signal, pinned: true });
      });
      if (!item.ending) this.suspect = false;
    } catch (e) {
      const problem = e as _Problem;
      if (problem.status >= 503 && problem.code !== "login") this.#suspectNode();
      if (problem.happened === false) this.#items.delete(number); // there is nothing to close
      item.end(unshareable(problem) ? "unshared" : problem);
    }
  }

  /** Asks the node to close an item. If that fails, the item's next message causes another attempt. */
  async #close(number: number) {
    if (this.ended.signal.aborted || this.#closing.has(number)) return;
    const stop = new AbortController();
    this.#closing.set(number, stop);
    const close = (id: string) =>
      this.#throughBalancer(() => this.#send({ method: "DELETE", path: `stream/${id}/${number}?` }, stop.signal));
    await this.#inTurn(close).catch(() => {});
    this.#closing.delete(number);
  }

  #send(request: _Request, stop: AbortSignal): Promise<string> {
    const attempt: _Attempt = { node: this.node, patience: _TRY, by: now() + _TRY, stop, pinned: true };
    return this.#nodes.text({ ...request, mayBePublic: this.#anonymous }, attempt);
  }

  /** Repeats a request while it reaches other nodes than the link's. */
  async #throughBalancer(send: () => Promise<unknown>): Promise<unknown> {
    for (let misses = 1; ; misses++) {
      try {
        return await send();
      } catch (e) {
        if (!misdirected(e as _Problem) || misses === _MISSES) throw e;
      }
    }
  }

  /** Runs a request once the stream is open and few others are in flight, unless the link has ended by then. */
  async #inTurn(run: (id: string) => Promise<unknown>) {
    const id = await this.#id;
    if (this.#freeTurns > 0) this.#freeTurns--;
    else await new Promise<void>((resolve) => this.#waitingTurns.push(resolve));
    try {
      if (!this.ended.signal.aborted) await run(id);
    } finally {
      const next = this.#waitingTurns.shift();
      if (next) next();
      else this.#freeTurns++;
    }
  }

  #suspectNode() {
    this.suspect = true;
    this.#nodes.leave(this.node);
  }

  #end(why: _Ending) {
    if (this.ended.signal.aborted) return;
    this.ended.abort();
    for (const stop of this.#closing.values()) stop.abort();
    for (const item of this.#items.values()) item.end(why);
  }
}

/** Whether an item can't travel on the link: its request has reached another node, or its value is too large. */
function unshareable(problem: _Problem): boolean {
  return problem.status === 421;
}

function unanswered(ending: _Ending | undefined): boolean {
  return typeof ending === "object" && ending.code === "timeout";
}

/** Whether a request has reached a node that does not have the link. */
function misdirected(problem: _Problem): boolean {
  return unshareable(problem) && problem.code === "closed";
}
