// Parsers for option values. Each throws an error with a message for the user.
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { InvalidArgumentError } from 'commander';
import { isRegion } from '../core/arn.js';
import { tryOr } from '../core/fallback.js';

export const integer =
  (min: number, max: number) =>
  (text: string): number => {
    const value = /^\d{1,9}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
  };

/** @param what describes a valid value, for the error message */
export const checked =
  (test: (text: string) => boolean, what: string) =>
  (text: string): string => {
    if (test(text)) return text;
    throw new InvalidArgumentError(`It must be ${what}.`);
  };

export const parseZone = checked(
  (text) => /[a-f]$/.test(text) && (text.length === 1 || isRegion(text.slice(0, -1))),
  'a letter from a to f, or a name such as us-east-1b',
);

/** Collects the values of a repeatable option. */
export const each = (text: string, before: readonly string[] = []): string[] => [...before, text];

/** An option parser that collects name=value pairs, allowing one value per name. */
export function onePair(
  text: string,
  before: Readonly<Record<string, string>>,
): Record<string, string> {
  const [name, value] = pair(text);
  if (Object.hasOwn(before, name)) throw new InvalidArgumentError(`${name} is given twice.`);
  return { ...before, [name]: value };
}

/** An option parser that collects name=value pairs, allowing several values per name. */
export function severalPairs(
  text: string,
  before: Readonly<Record<string, readonly string[]>>,
): Record<string, readonly string[]> {
  const [name, value] = pair(text);
  const values = Object.hasOwn(before, name) ? (before[name] ?? []) : [];
  return { ...before, [name]: [...values, value] };
}

/**
 * Node.js replaces each invalid byte of an argument with U+FFFD, which makes different texts equal.
 * Only Linux shows the original bytes, so other systems accept that character.
 */
export function isUtf8Argument(text: string): boolean {
  if (!text.includes('\uFFFD')) return true;
  return tryOr(() => isUtf8(readFileSync('/proc/self/cmdline')), true);
}

function pair(text: string): [string, string] {
  if (!isUtf8Argument(text)) throw new InvalidArgumentError('It must be UTF-8.');
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('It must be name=value.');
  return [text.slice(0, at), text.slice(at + 1)];
}
