import { isIP } from 'node:net';
import { parseStoreUrl } from '../core/text/store-url.js';
import { looseFlag, looseInt, toNumber } from '../protocol/file-schemas.js';
import { list, oneOf, SchemaError, text, type Schema } from '../protocol/schema.js';

/** The values that a setting accepts. */
export interface SettingType<T = unknown> {
  readonly schema: Schema<T>;
  /** a switch takes no value, a list's flag is repeatable, and a path is relative to the home */
  readonly kind?: 'switch' | 'list' | 'map' | 'path';
  /** with one of these three, the CLI rejects an invalid flag before it starts the daemon */
  readonly range?: readonly [min: number, max: number];
  readonly choices?: readonly string[];
  readonly expected?: string;
  /** what the manual says about values that none of the above describes */
  readonly values?: string | undefined;
}

export const boolean: SettingType<boolean> = { schema: looseFlag, kind: 'switch' };
export const path: SettingType<string> = { schema: text({ max: 4_096 }), kind: 'path' };
export const string = (max: number): SettingType<string> => ({
  schema: text({ max }),
  values: `up to ${max} characters`,
});

export function integer(min: number, max: number): SettingType<number> {
  return { schema: looseInt({ min, max }), range: [min, max] };
}

export const port = integer(0, 65_535);

export const fraction: SettingType<number> = {
  expected: 'a number from 0 to 1',
  schema: (value) => {
    const number = toNumber(value);
    if (typeof number === 'number' && number >= 0 && number <= 1) return number;
    throw new SchemaError('must be a number from 0 to 1');
  },
};

export function choice<const T extends string>(...choices: readonly T[]): SettingType<T> {
  return { schema: oneOf(...choices), choices };
}

/** @param what completes the message "must be …" */
export function matching(check: (value: string) => boolean, what: string): SettingType<string> {
  const schema = (value: unknown): string => {
    if (typeof value === 'string' && check(value)) return value;
    throw new SchemaError(`must be ${what}`);
  };
  return { schema, values: what };
}

/** AWS's own examples use ids of any length, with any letters. */
export function ec2Id(prefix: string): SettingType<string> {
  const pattern = new RegExp(`^${prefix}-[\\da-zA-Z]{1,32}$`);
  const expected = `an id such as ${prefix}-1a2b3c4d`;
  return { ...matching((id) => pattern.test(id), expected), expected };
}

export function listOf<T>(item: SettingType<T>, max: number): SettingType<readonly T[]> {
  return { schema: list(item.schema, { max }), kind: 'list', values: item.values };
}

export const storeUrl: SettingType<string> = {
  schema: (value) => {
    const url = text({ max: 16_384 })(value);
    parseStoreUrl(url);
    return url;
  },
  values: 'a URL',
};

const groupName = matching(
  (name) => /^\w[^\s:/]{0,255}$/.test(name),
  'the name or number of a group',
);

/** An operating system group. In YAML it may be a number. */
export const group: SettingType<string> = {
  schema: (value) => groupName.schema(typeof value === 'number' ? String(value) : value),
  values: groupName.values,
};

/** Underscores are allowed, because Docker's DNS serves names such as `my_service`. */
const isHostname = (name: string): boolean =>
  name.length <= 253 && /^\w(?:[\w-]*\w)?(?:\.[\w-]+)*$/.test(name);

export const hostname = matching(isHostname, 'a DNS name');
export const serverName = matching(
  (name) => isIP(name) !== 0 || isHostname(name),
  'a DNS name or an address',
);

/** Parses HOST or HOST:PORT, where an IPv6 address is in brackets. */
export function parseAddress(address: string): { host: string; port?: number } | undefined {
  const [, v6, name, digits] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(address) ?? [];
  const host = v6 ?? name ?? '';
  if ((isIP(host) === 0 && !isHostname(host)) || Number(digits) > 65_535) return undefined;
  return { host, ...(digits !== undefined && { port: Number(digits) }) };
}

export const address = matching((value) => parseAddress(value) !== undefined, 'HOST or HOST:PORT');
