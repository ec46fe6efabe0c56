import type { X509Certificate } from 'node:crypto';
import {
  hasOwnValidity,
  KMS_ONLY_URI,
  OWN_BACKDATING_MS,
} from '../../core/client-certificate-format.js';
import type { Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  int,
  nullable,
  object,
  oneOf,
  text,
  flag,
  optional,
  type Infer,
} from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue, omitUndefined } from '../../store/value.js';
import { waitForAllCaches } from '../../store/watch-cache.js';

const { issuedCertificates: ISSUED, revokedCertificates: REVOKED } = KEYSPACE;

const VERSION = 3;

/** Its times are real time, in milliseconds since 1970. */
const schema = object({
  v: oneOf(1, 2, VERSION),
  /** in upper-case hex, as OpenSSL prints it */
  serial: text({ max: 64 }),
  principal: text({ max: 2_048 }),
  notBeforeMs: int({ min: 0 }),
  notAfterMs: int({ min: 0 }),
  revokedMs: nullable(int({ min: 0 })),
  /** new in version 2 */
  kmsOnly: optional(flag),
  /** new in version 3; see certificate-owners.ts */
  ownerMark: optional(text({ max: 128 })),
});
export type CertificateRecord = Omit<Infer<typeof schema>, 'v'>;

export function decodeCertificate({ value }: Entry): CertificateRecord {
  const { v: _, ...record } = decodeValue(value, schema);
  return record;
}

const put = (prefix: string, record: CertificateRecord): Write => ({
  op: 'put',
  key: prefix + record.serial,
  value: encodeValue(VERSION, omitUndefined(record)),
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

export const isKmsOnly = (subjectAltName = ''): boolean =>
  uriNames(subjectAltName).includes(KMS_ONLY_URI);

/** @param certificate must be from the installation's client CA */
export const toCertificateRecord = (certificate: X509Certificate): CertificateRecord => ({
  serial: certificate.serialNumber,
  principal: uriNames(certificate.subjectAltName ?? '')[0] ?? 'unknown',
  notBeforeMs: Date.parse(certificate.validFrom),
  notAfterMs: Date.parse(certificate.validTo),
  revokedMs: null,
  ...(isKmsOnly(certificate.subjectAltName) && { kmsOnly: true }),
  ownerMark: /^UID=(.+)$/m.exec(certificate.subject)?.[1],
});

/** The replacement of a home's certificate is newer than its backdated start suggests. */
function getListTime(record: CertificateRecord): number {
  const isReplacement = record.revokedMs === null && hasOwnValidity(record);
  return record.notBeforeMs + (isReplacement ? OWN_BACKDATING_MS : 0);
}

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
      const expired = issued
        .map(decodeCertificate)
        .find(({ notAfterMs }) => notAfterMs < Date.now());
      const message = `${issued.length} client certificates are valid. Revoke one first.`;
      if (!expired) throw new KeyspanError('KeyspanRefused', message);
      writes.push(deleteIssued(expired));
    }
    await this.#store.commit({ compares: [], writes });
  }

  /** Records the dates of a renewed certificate, if it is listed and has not been revoked. */
  async update(record: CertificateRecord): Promise<void> {
    const key = ISSUED + record.serial;
    const entry = await this.#store.get(key);
    if (!entry) return;
    const compares = [{ key, modRevision: entry.modRevision }];
    await this.#store.commit({ compares, writes: [put(ISSUED, record)] });
  }

  /** @returns the oldest first */
  async list(): Promise<CertificateRecord[]> {
    const entries = [
      ...(await readAll(this.#store, ISSUED)),
      ...(await readAll(this.#store, REVOKED)),
    ];
    return entries.map(decodeCertificate).sort((a, b) => getListTime(a) - getListTime(b));
  }

  async find(serial: string): Promise<CertificateRecord | undefined> {
    const entry =
      (await this.#store.get(ISSUED + serial)) ?? (await this.#store.get(REVOKED + serial));
    return entry && decodeCertificate(entry);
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
