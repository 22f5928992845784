// A throwaway node for tests.
import { Cluster } from "./cluster.js";
import { after } from "./time.js";
import type { _Value } from "./values.js";

declare global {
  interface SymbolConstructor { readonly asyncDispose: unique symbol }
}

/** A client of a new node, for tests under Node.js. close(), or the end of this process, stops the node and deletes its data. */
export class _LocalNode extends Cluster {
  /** The node's host:port, for other clients. */
  readonly address: string;
  #stop: () => Promise<void>;

  private constructor(address: string, stop: () => Promise<void>) {
    super(address);
    this.address = address;
    this.#stop = stop;
  }

  /** Starts `syncsh` from PATH on a free port, with the given script files or bundled objects. */
  static async start(...scripts: string[]): Promise<_LocalNode> {
    const { process } = globalThis as _Value;
    if (!process?.getBuiltinModule) throw new Error("LocalNode requires Node.js 20.16 or later");
    const { spawn } = process.getBuiltinModule("node:child_process"); // an import would break bundling for browsers
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("SYNCSH_")));
    const node = spawn("syncsh", ["dev", "--nodes", "1", "--", ...scripts], { env }); // it exits when its input ends
    const handles = [node, node.stdin, node.stdout, node.stderr];
    const exited = new Promise<void>((resolve) => node.on("close", resolve));
    const stop = async () => {
      for (const handle of handles) handle.ref?.();
      const timer = after(5000, () => node.kill("SIGKILL"));
      node.stdin.end();
      await exited;
      clearTimeout(timer);
    };
    let output = "", errors = "";
    const collect = (text: string) => (errors += text), watchdog = after(60_000, () => node.kill("SIGKILL"));
    const address = await new Promise<string>((resolve, reject) => {
      node.on("error", (e: Error) => reject(new Error(`LocalNode requires the syncsh command on PATH: ${e.message}`)));
      void exited.then(() => reject(new Error(`the node did not start: ${(errors + output).trim()}`)));
      node.stderr.setEncoding("utf8").on("data", collect);
      node.stdout.setEncoding("utf8").on("data", (text: string) => {
        const found = /^n1 .* (127\.0\.0\.1:\d+) /m.exec((output += text));
        if (found) resolve(found[1]!);
      });
      node.stdin.on("error", () => {}).write(".status\n"); // if it has exited, its output says why
    }).finally(() => clearTimeout(watchdog));
    node.stderr.off("data", collect).on("data", (text: string) => process.stderr.write(text)); // what its methods print
    for (const handle of handles) handle.unref?.();
    return new _LocalNode(address, stop);
  }

  /** Closes the client, stops the node and deletes its data. */
  override async close(): Promise<void> {
    await super.close();
    await this.#stop();
  }

  [globalThis.Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
