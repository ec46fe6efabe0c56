// HTTP's header names have no case, but some clients compare them exactly, as MongoDB's does.

/** AWS spells these as HTTP's standards do. Its own headers are spelled where they are set. */
const STANDARD_NAMES = [
  'Accept-Ranges',
  'Allow',
  'Cache-Control',
  'Connection',
  'Content-Disposition',
  'Content-Encoding',
  'Content-Language',
  'Content-Length',
  'Content-Range',
  'Content-Type',
  'ETag',
  'Expires',
  'Last-Modified',
  'Location',
];

const SPELLINGS = new Map(STANDARD_NAMES.map((name) => [name.toLowerCase(), name]));

/** @param headers names and values in turn */
export const spellAsAws = (headers: readonly string[]): string[] =>
  headers.map((text, at) => (at % 2 === 0 ? (SPELLINGS.get(text) ?? text) : text));
