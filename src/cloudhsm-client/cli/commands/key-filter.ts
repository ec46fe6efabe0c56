import type { HsmSessionParams } from '../../../protocol/hsm/session.js';
import { isAttributeName, readReference } from '../../../protocol/hsm/objects.js';
import { usageError } from '../context.js';

/** A filter in the daemon's format. */
export type KeyFilter = NonNullable<HsmSessionParams<'KeyFind'>['filter']>;

/**
 * Parses `name=value`.
 * @throws KeyspanError KeyspanUsage
 */
function readPair(word: string): [string, string] {
  const at = word.indexOf('=');
  if (at < 1) throw usageError(`'${word}' must have the format name=value`);
  return [word.slice(0, at), word.slice(at + 1)];
}

/** Splits arguments that contain several pairs in one quoted string. Values may contain spaces. */
const separate = (words: readonly string[], gap: RegExp): string[] =>
  words
    .flatMap((word) => word.split(gap))
    .map((word) => word.trim())
    .filter((word) => word !== '');

/**
 * Parses `key-reference=0xabc attr.label=foo ...`; a key must match all of them (CloudHSM CLI,
 * "Filter keys").
 * @throws KeyspanError KeyspanUsage
 */
export function readFilter(words: readonly string[]): KeyFilter {
  const attributes: Record<string, string> = {};
  let reference: string | undefined;
  for (const word of separate(words, /\s+(?=(?:attr\.[a-z-]+|key-reference)=)/)) {
    const [name, value] = readPair(word);
    // the KMS guide's "Find the KMS key for an AWS CloudHSM key" uses the second spelling
    if (name === 'key-reference' || name === 'attr.key-reference') {
      reference = readReference(value);
      if (reference === undefined) throw usageError(`'${value}' is not a key reference`);
      continue;
    }
    const attribute = name.startsWith('attr.') ? name.slice('attr.'.length) : '';
    if (!isAttributeName(attribute)) throw usageError(`'${name}' is not a valid key filter`);
    attributes[attribute] = value;
  }
  return { attributes, ...(reference !== undefined && { reference }) };
}

/**
 * Parses `sign=true extractable=false ...`.
 * @throws KeyspanError KeyspanUsage
 */
export function readAttributes(words: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    separate(words, /\s+(?=[a-z-]+=)/).map((word) => {
      const [name, value] = readPair(word);
      if (!isAttributeName(name)) throw usageError(`Unknown attribute ${name}`);
      return [name, value];
    }),
  );
}
