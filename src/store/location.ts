import { KeyspanError } from '../core/errors.js';
import { KEYSPACE } from './keyspace.js';
import type { Entry } from './store.js';
import { decodeValue, encodeValue } from './value.js';

/**
 * What a home knows of its store in etcd. It takes the place of the installation's record in the
 * home's SQLite file. Releases without etcd do not know its version, so they refuse such a home.
 */
export interface StoreLocation {
  readonly url: string;
  readonly id: string;
  /** random; marks the store in etcd while this home is moving it */
  readonly move: string;
}

export const LOCATION_KEY = KEYSPACE.installation;
const VERSION = 1_000;

export const encodeLocation = ({ url, id, move }: StoreLocation): Uint8Array =>
  encodeValue(VERSION, { url, id, move });

/** @returns undefined if the home's own store holds the records, or nothing yet */
export function decodeLocation(entry: Entry | undefined): StoreLocation | undefined {
  if (!entry) return undefined;
  const { v, url, id, move } = decodeValue(entry.value, (value) => ({
    ...(value as Record<string, unknown>),
  }));
  if (v !== VERSION) return undefined;
  const isValid = typeof url === 'string' && typeof id === 'string' && typeof move === 'string';
  if (isValid) return { url, id, move };
  throw new KeyspanError('StoreCorrupt', "The location of the home's store cannot be read.");
}
