// The fallback for nodes older than 0.5, whose batches can act for only one user.
import { now } from "./time.js";
import { type _Problem, _UNAVAILABLE } from "./values.js";

const _FALLBACK_LASTS = 60_000; // milliseconds; by then the node may have been upgraded

/** Keeps the calls of different users in separate batches, for a while after a node has required that. */
export class _Legacy {
  #until = -Infinity;

  /** Whether calls that act for these users need separate batches. */
  separates(a: string | undefined, b: string | undefined): boolean {
    return a !== b && now() < this.#until;
  }

  /** Starts the fallback if a node has rejected a batch for its several users. Returns whether it has. */
  fallBackAfter(problem: _Problem): boolean {
    if (!rejectsSeveralUsers(problem)) return false;
    this.#until = now() + _FALLBACK_LASTS;
    return true;
  }
}

function rejectsSeveralUsers(problem: _Problem): boolean {
  return problem.detail.startsWith('unknown option "as"');
}

/** Returns what an older node's rejection of a request amounts to. Other problems are returned as they are. */
export function explainLegacy(problem: _Problem): _Problem {
  if (problem.detail.startsWith('unknown option "acting"')) {
    return { ...problem, detail: "acting for a user requires a newer version of syncsh: upgrade the nodes" };
  }
  // A batch that may have taken effect can't be split, so it is retried until it reaches a newer node.
  if (rejectsSeveralUsers(problem)) return { ...problem, status: _UNAVAILABLE };
  return problem;
}
