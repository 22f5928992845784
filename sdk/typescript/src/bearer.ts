// Requests to a gateway: with the visitor's token or, if that fails, as a stranger's.
import type { _Attempt, _Request, _Response } from "./request.js";
import { now } from "./time.js";
import type { _Token, _Tokens } from "./tokens.js";
import { type _Problem, _UNAUTHORIZED, _UNAVAILABLE, _isRefusal } from "./values.js";
import { _otherVisitor } from "./visitor.js";

/** One attempt of a request, which may be sent several times. */
export interface _Exchange {
  request: _Request;
  attempt: _Attempt;
  send(token?: _Token): Promise<_Response>;
  /** Reads the error in a response. */
  problemIn(response: _Response): Promise<_Problem>;
}

/**
 * Sends a request with the current token. If there is none that the gateway accepts, it throws the reason, unless the
 * request turns out to be public.
 */
export async function _sendToGateway(tokens: _Tokens, exchange: _Exchange): Promise<_Response> {
  const { request, attempt } = exchange;
  try {
    const response = await _sendWithToken(tokens, exchange);
    tokens.worked();
    return response;
  } catch (e) {
    const problem = e as _Problem;
    if (problem.code !== "login") throw e;
    const lasts = tokens.failed(problem);
    if (!lasts || !request.mayBePublic || request.acting !== undefined || now() >= attempt.by) throw problem;

    attempt.tokenProblem = problem;
    const response = await exchange.send();
    if (_isRefusal(response)) throw problem;
    tokens.bypassed();
    return response;
  }
}

/** Sends a request with the current token. If that has expired on its way, it repeats the request with the next. */
async function _sendWithToken(tokens: _Tokens, exchange: _Exchange): Promise<_Response> {
  const { expects } = exchange.request;
  const sendIfDue = (token: _Token | undefined) => {
    // A retry decides whether the request began for the new visitor.
    const changed = expects !== undefined && token?.subject !== undefined && token.subject !== expects;
    if (changed) throw { ..._otherVisitor(), status: _UNAVAILABLE };
    if (now() >= exchange.attempt.by) throw new Error("token() took too long");
    return exchange.send(token);
  };
  const first = await tokens.get();
  let response = await sendIfDue(first);
  if (response.status !== _UNAUTHORIZED || !first) return response;

  const next = await tokens.get();
  if (next?.text !== first.text) response = await sendIfDue(next);
  if (response.status !== _UNAUTHORIZED || !next) return response;
  throw await exchange.problemIn(response);
}
