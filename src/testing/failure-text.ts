// Turns whatever a test has thrown into the text in which a drill looks for its error.

/** causes may form a circle */
const DEPTH_MAX = 8;
/** Runners copy errors between threads and contexts, so an error is known only by its fields. */
const FIELDS = ['name', 'code', 'message', 'actual', 'cause', 'errors'];

/** Leaves stacks out, because the name of a function or a file shows no error. */
export function describeFailure(thrown: unknown, depth = 0): string {
  if (typeof thrown === 'string') return thrown;
  if (typeof thrown !== 'object' || thrown === null || depth > DEPTH_MAX) return '';
  const parts: unknown[] = Array.isArray(thrown)
    ? thrown
    : FIELDS.map((field): unknown => Reflect.get(thrown, field));
  return parts
    .map((part) => describeFailure(part, depth + 1))
    .filter(Boolean)
    .join('\n');
}
