import type { X509Certificate } from 'node:crypto';
import type { Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { int, nullable, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { waitForAllCaches, WatchCache } from '../../store/watch-cache.js';

const VERSION = 1;
const { issuedCertificates: ISSUED, revokedCertificates: REVOKED } = KEYSPACE;

/** Its times are real time, in milliseconds since 1970. */
const schema = object({
  v: oneOf(VERSION),
  /** in upper-case hex, as OpenSSL prints it */
  serial: text({ max: 64 }),
  principal: text({ max: 2_048 }),
  notBeforeMs: int({ min: 0 }),
  notAfterMs: int({ min: 0 }),
  revokedMs: nullable(int({ min: 0 })),
});
export type CertificateRecord = Omit<Infer<typeof schema>, 'v'>;

const decode = ({ value }: Entry): CertificateRecord => decodeValue(value, schema);
const put = (prefix: string, record: CertificateRecord): Write => ({
  op: 'put',
  key: prefix + record.serial,
  value: encodeValue(VERSION, record),
});
const deleteIssued = ({ serial }: CertificateRecord): Write => ({
  op: 'delete',
  key: ISSUED + serial,
});

/**
 * A subject alternative name as node:tls prints it: `KIND:…`, in JSON quotes if it contains a comma
 * or a quote. Names of every kind are parsed, so that none can pretend to be another.
 */
const NAME = /(?:^|, )([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/g;

/** The URIs among a certificate's subject alternative names. */
export function uriNames(subjectAltName: string): string[] {
  return Array.from(subjectAltName.matchAll(NAME), ([, kind, name = '']) =>
    kind === 'URI' ? [name.startsWith('"') ? (JSON.parse(name) as string) : name] : [],
  ).flat();
}

/** @param certificate must be from the installation's client CA */
export const toCertificateRecord = (certificate: X509Certificate): CertificateRecord => ({
  serial: certificate.serialNumber,
  principal: uriNames(certificate.subjectAltName ?? '')[0] ?? 'unknown',
  notBeforeMs: Date.parse(certificate.validFrom),
  notAfterMs: Date.parse(certificate.validTo),
  revokedMs: null,
});

/**
 * The operator's list of client certificates. A certificate is valid without a record, because
 * releases up to 0.8.0 kept none.
 */
export class CertificateRecords {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * At the limit, the record of an expired certificate makes room.
   * @throws KeyspanError KeyspanRefused if there is none
   */
  async add(record: CertificateRecord): Promise<void> {
    const writes = [put(ISSUED, record)];
    const issued = await readAll(this.#store, ISSUED);
    if (issued.length >= LIMITS.client_certificates_max) {
      const expired = issued.map(decode).find(({ notAfterMs }) => notAfterMs < Date.now());
      const message = `${issued.length} client certificates are valid. Revoke one first.`;
      if (!expired) throw new KeyspanError('KeyspanRefused', message);
      writes.push(deleteIssued(expired));
    }
    await this.#store.commit({ compares: [], writes });
  }

  /** @returns the oldest first */
  async list(): Promise<CertificateRecord[]> {
    const entries = [
      ...(await readAll(this.#store, ISSUED)),
      ...(await readAll(this.#store, REVOKED)),
    ];
    return entries.map(decode).sort((a, b) => a.notBeforeMs - b.notBeforeMs);
  }

  async find(serial: string): Promise<CertificateRecord | undefined> {
    const entry =
      (await this.#store.get(ISSUED + serial)) ?? (await this.#store.get(REVOKED + serial));
    return entry && decode(entry);
  }

  /** Resolves once this daemon refuses the certificate. A repetition keeps the first date. */
  async revoke(record: CertificateRecord): Promise<CertificateRecord> {
    const revokedMs = (await this.find(record.serial))?.revokedMs ?? Date.now();
    const revoked = { ...record, revokedMs };
    const writes = [put(REVOKED, revoked), deleteIssued(record)];
    await waitForAllCaches(this.#store, await this.#store.commit({ compares: [], writes }));
    return revoked;
  }
}

/** The serial numbers of revoked certificates, for the check before each request. */
export interface Revocations extends AsyncDisposable {
  has(serial: string): boolean;
}

/** A revocation is never undone, so the set only grows. */
export async function watchRevocations(store: Store): Promise<Revocations> {
  const serials = new Set<string>();
  const cache = await WatchCache.open(store, REVOKED, decode, {
    onEntry: ({ key }) => serials.add(key.slice(REVOKED.length)),
  });
  return {
    has: (serial) => serials.has(serial),
    [Symbol.asyncDispose]: () => cache[Symbol.asyncDispose](),
  };
}
