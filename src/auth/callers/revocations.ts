// Decides before each request whether a client certificate has been revoked: by its serial number,
// or together with all certificates of its principal.
import { lastPart } from '../../core/arn.js';
import {
  getIssueTime,
  hasOwnValidity,
  type Validity,
} from '../../core/client-certificate-format.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { int, list, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { retryOnConflict } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import { waitForAllCaches, WatchCache } from '../../store/watch-cache.js';
import { readPrincipal, type Principal } from '../principal.js';
import { decodeCertificate, type CertificateRecord } from './client-certificates.js';

const VERSION = 1;
const SECOND_MS = 1_000;
const { revokedCertificates: REVOKED, revokedPrincipals: PRINCIPALS } = KEYSPACE;

const schema = object({
  v: oneOf(VERSION),
  principal: text({ max: 2_048 }),
  /** covers the certificates that were issued until this real time, which is a whole second */
  untilMs: int({ min: 0 }),
  /** the serial numbers of homes' own certificates */
  spared: list(text({ max: 64 }), { max: LIMITS.client_certificates_max }),
});
export type PrincipalRevocation = Omit<Infer<typeof schema>, 'v'>;

const decode = ({ value }: Entry): PrincipalRevocation => decodeValue(value, schema);

export interface PresentedCertificate extends Validity {
  readonly serial: string;
  readonly principal: Principal;
  /** whether it stands for an access key, as a certificate of `--as` does */
  readonly isBound?: boolean;
}

/** As in IAM, a name is the same whatever its path and its letter case. */
function findKey({ type, account, arn }: Principal): string {
  const name = type === 'AssumedRole' ? arn.slice(arn.indexOf('/') + 1) : lastPart(arn);
  return `${PRINCIPALS}${account}/${type}/${name.toLowerCase()}`;
}

/** The store's keys of the revocations that apply to a principal. A role's covers its sessions. */
function listKeys(principal: Principal): string[] {
  const [, role] = principal.names;
  if (principal.type !== 'AssumedRole' || role === undefined) return [findKey(principal)];
  const { account } = principal;
  return [findKey(principal), `${PRINCIPALS}${account}/Role/${lastPart(role).toLowerCase()}`];
}

export const isOfPrincipal = (owner: Principal, revoked: Principal): boolean =>
  listKeys(owner).includes(findKey(revoked));

/** Each machine's home has a certificate for the root, which its commands need. */
export function isSpared(certificate: PresentedCertificate, spared: readonly string[]): boolean {
  const { serial, principal, isBound } = certificate;
  const isHomes = principal.type === 'Account' && !isBound && hasOwnValidity(certificate);
  return isHomes || spared.includes(serial);
}

function covers(
  revocation: PrincipalRevocation | undefined,
  certificate: PresentedCertificate,
): boolean {
  if (!revocation || getIssueTime(certificate) > revocation.untilMs) return false;
  return !isSpared(certificate, revocation.spared);
}

/** The revocations of principals, as the operator's actions read and change them. */
export class PrincipalRevocations {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  async list(): Promise<PrincipalRevocation[]> {
    return (await readAll(this.#store, PRINCIPALS)).map(decode);
  }

  async covers(record: CertificateRecord): Promise<boolean> {
    const principal = readPrincipal(record.principal);
    if (!principal) return false;
    const revocations = await this.#find(principal);
    return revocations.some((revocation) => covers(revocation, { ...record, principal }));
  }

  async #find(principal: Principal): Promise<PrincipalRevocation[]> {
    const entries = await Promise.all(listKeys(principal).map((key) => this.#store.get(key)));
    return entries.flatMap((entry) => (entry ? decode(entry) : []));
  }

  /**
   * Returns the first time from `earliestMs` on that no revocation covers. A certificate's times
   * are whole seconds, so one may have to be dated a moment ahead.
   */
  async chooseIssueTime(principal: Principal, earliestMs = Date.now()): Promise<number> {
    const revocations = await this.#find(principal);
    return Math.max(earliestMs, ...revocations.map(({ untilMs }) => untilMs + SECOND_MS));
  }

  /**
   * Resolves once this daemon refuses the certificates.
   * @throws KeyspanError KeyspanRefused if too many principals have been revoked
   */
  revoke(principal: Principal, spared: readonly string[]): Promise<PrincipalRevocation> {
    return retryOnConflict(async () => {
      const key = findKey(principal);
      const entry = await this.#store.get(key);
      if (!entry) await this.#requireRoom();
      const issueTime = await this.chooseIssueTime(principal);
      const revocation = {
        principal: principal.arn,
        untilMs: issueTime - (issueTime % SECOND_MS),
        spared: [...new Set([...(entry ? decode(entry).spared : []), ...spared])],
      };
      const revision = await this.#store.commit({
        compares: [{ key, modRevision: entry?.modRevision ?? null }],
        writes: [{ op: 'put', key, value: encodeValue(VERSION, revocation) }],
      });
      await waitForAllCaches(this.#store, revision);
      return revocation;
    });
  }

  async #requireRoom(): Promise<void> {
    const max = LIMITS.client_certificates_max;
    if ((await readAll(this.#store, PRINCIPALS)).length < max) return;
    throw new KeyspanError('KeyspanRefused', `${max} principals have been revoked already.`);
  }
}

export interface Revocations extends AsyncDisposable {
  /** @returns a function that says whether the certificate is revoked at that moment */
  watch(certificate: PresentedCertificate): () => boolean;
}

/** A revocation is never undone, so what is known stays valid while the store is out of reach. */
export async function watchRevocations(store: Store): Promise<Revocations> {
  const serials = new Set<string>();
  const principals = new Map<string, PrincipalRevocation>();
  const caches = await Promise.all([
    WatchCache.open(store, REVOKED, decodeCertificate, {
      onEntry: ({ key }) => serials.add(key.slice(REVOKED.length)),
    }),
    WatchCache.open(store, PRINCIPALS, decode, {
      onEntry: (entry) => principals.set(entry.key, decode(entry)),
    }),
  ]);
  return {
    watch(certificate) {
      const keys = listKeys(certificate.principal);
      return () =>
        serials.has(certificate.serial) ||
        keys.some((key) => covers(principals.get(key), certificate));
    },
    async [Symbol.asyncDispose]() {
      for (const cache of caches) await cache[Symbol.asyncDispose]();
    },
  };
}
