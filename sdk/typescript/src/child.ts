// The syncsh command as a child process, under Node.js.
import { after } from "./time.js";
import type { _Value } from "./values.js";

const _STOP = 15_000; // milliseconds for a clean stop, which a node limits to 10 s

/** A process that ends when its input does. It does not keep this one alive once it is ready. */
export class _Child {
  /** Resolves when it has ended, to the reason. */
  readonly ended: Promise<string>;
  #process: _Value;
  #handles: _Value[];
  #onLine: (line: string) => void = () => {};
  #log: string[] | undefined;

  /** @param quiet withhold its log until it is ready, except for warnings */
  constructor(program: string, args: string[], quiet = false) {
    const { process } = globalThis as _Value;
    if (!process?.getBuiltinModule) throw new Error("LocalNode requires Node.js");
    const { spawn } = process.getBuiltinModule("node:child_process"); // an import would break bundling for browsers
    const { createInterface } = process.getBuiltinModule("node:readline");
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("SYNCSH_")));
    // In a session of its own, Ctrl-C does not reach it before this process has finished its calls.
    const child = (this.#process = spawn(program, args, { env, detached: process.platform !== "win32" }));
    this.#handles = [child, child.stdin, child.stdout, child.stderr];
    this.#log = quiet ? [] : undefined;
    let reason = "";
    child.on("error", (e: Error) => (reason = `LocalNode requires the syncsh command on PATH: ${e.message}`));
    child.stdin.on("error", () => {}); // it has ended, and says why
    createInterface({ input: child.stdout }).on("line", (line: string) => this.#onLine(line));
    createInterface({ input: child.stderr }).on("line", (line: string) => {
      if (line.startsWith("syncsh: ")) reason = line;
      this.#log?.push(line);
      if (!this.#log || line.includes("warning: ")) process.stderr.write(line + "\n");
    });
    this.ended = new Promise((resolve) => {
      child.on("close", (code: number, signal?: string) =>
        resolve(this.#log?.join("\n") || reason || signal || `exit code ${code}`),
      );
    });
  }

  get pid(): number {
    return this.#process.pid;
  }

  send(line: string) {
    this.#process.stdin.write(line + "\n");
  }

  /**
   * Passes each line of its output to `read`, also later ones, and resolves to the first result that is not undefined.
   */
  ready<T>(timeout: number, read: (line: string) => T | undefined): Promise<T> {
    let timer: ReturnType<typeof after>;
    return new Promise<T>((resolve, reject) => {
      const fail = (why: string) => reject(new Error(`the node did not start: ${why}`));
      timer = after(timeout, () => fail(`it was not ready after ${timeout} ms`));
      void this.ended.then(fail);
      this.#onLine = (line) => {
        const result = read(line);
        if (result !== undefined) resolve(result);
      };
    })
      .then((result) => {
        this.#log = undefined;
        for (const handle of this.#handles) handle.unref?.();
        return result;
      })
      .finally(() => clearTimeout(timer));
  }

  async stop(): Promise<void> {
    for (const handle of this.#handles) handle.ref?.();
    const timer = after(_STOP, () => this.#process.kill("SIGKILL"));
    this.#process.stdin.end();
    await this.ended;
    clearTimeout(timer);
  }
}
