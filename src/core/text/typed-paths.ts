// Paths as people type them, and file names where a file's content was expected.

/** What to type instead of a path that does not exist because of how it was written. */
export function adviseOnPath(path: string): string | undefined {
  if (/^fileb?:\/\//.test(path)) return 'Write the path without file://';
  return /(?:^|\/)~\//.test(path) ? '~ is not expanded here, so write the full path' : undefined;
}

const PATH = /^(?:fileb?:\/\/|[a-z]:\\)?[\p{L}\d ~./\\@+_-]{1,1024}$/iu;
const START = /^(?:fileb?:\/\/|[a-z]:\\|(?:~|\.{0,2})\/)/i;
const EXTENSION = /\w\.[a-z]\w{0,11}$/i;

/** Whether a value that should be a policy, a certificate or binary data is a path instead. */
export const looksLikeFileName = (value: string): boolean =>
  PATH.test(value) && (START.test(value) || EXTENSION.test(value));
