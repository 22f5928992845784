// Warnings about what has had no effect.

const _WARNINGS_MAX = 100; // different warnings that a process logs
const _WARNING_LENGTH = 1000; // characters of each
const _warned: string[] = [];

/** Logs a warning, unless it has been logged before. */
export function _warnOnce(warning: string) {
  const text = warning.slice(0, _WARNING_LENGTH);
  if (_warned.includes(text) || _warned.length >= _WARNINGS_MAX) return;
  _warned.push(text);
  console.warn(`syncsh: ${text}${_warned.length === _WARNINGS_MAX ? "; further warnings are not shown" : ""}`);
}

/** Checks a function's options for callers without types. An unknown one is no error: the object may serve other purposes too. */
export function _checkOptions(what: string, options: unknown, known: string[]) {
  const takes = `it takes { ${known.join(", ")} }`;
  if (options !== null && !mayBeOptions(options, known)) return _warnOnce(`${what} ignores its last argument; ${takes}`);
  for (const [name, value] of Object.entries(options ?? {})) {
    if (value !== undefined && !known.includes(name)) _warnOnce(`${what} has no option "${name}"; ${takes}`);
  }
}

/** Whether a value is an ordinary object, or has one of the options. An AbortSignal or a Date is neither. */
function mayBeOptions(value: unknown, known: string[]): boolean {
  if (typeof value !== "object" || value === null) return false;
  return Object.prototype.toString.call(value) === "[object Object]" || known.some((name) => name in value);
}

/** Whether a value is a generator function. Calling one doesn't run its body. */
export function _isGenerator(f: unknown): boolean {
  return Object.prototype.toString.call(f).endsWith("GeneratorFunction]");
}
