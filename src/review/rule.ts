import type { X509Certificate } from 'node:crypto';
import { tryOr } from '../core/fallback.js';
import { readCertificates } from '../core/text/input-keys.js';
import type { Evidence } from './evidence.js';
import type { Item } from './outputs.js';

/** The certificates that an operator names before initialization, in PEM. */
export type NamedCertificates = Partial<
  Readonly<Record<'awsRoot' | 'manufacturerRoot' | 'signedCert' | 'trustAnchor', string>>
>;

export interface Case {
  readonly evidence: Evidence;
  readonly cluster: Item<'clusters'>;
  /** when the outputs were printed */
  readonly atMs: number;
  readonly certificates: NamedCertificates;
}

export interface Issue {
  readonly text: string;
  /** what a baseline recognizes it by, if the rule can have several; not the id of a resource */
  readonly about?: string;
  /** makes a fault of what is usually advice */
  readonly isFault?: boolean;
}

export interface ReviewRule {
  readonly kind: 'fault' | 'advice';
  readonly title: string;
  readonly harm: string;
  readonly remedy: string;
  readonly source: string;
  /** @returns why the rule does not apply to this cluster, if that is so */
  readonly exempt: (given: Case) => string | false;
  /**
   * Yields its issues first, so that they are reported even if an input is missing.
   * @throws Unchecked
   */
  readonly judge: (given: Case) => Iterable<Issue> | AsyncIterable<Issue>;
}

export const DAY_MS = 86_400_000;

export const formatDate = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

export const unlessActive = ({ cluster: { State } }: Case): string | false =>
  /INITIALIZE|^CREATE_IN|^DELETE/.test(State) && `the cluster is ${State}`;

/** Root CAs are kept in clusters without HSMs, of which only the backups can be judged. */
export const unlessHsms = ({ cluster }: Case): string | false =>
  cluster.Hsms.length === 0 && 'the cluster has no HSMs';

export const unlessRunning = (given: Case): string | false =>
  unlessActive(given) || unlessHsms(given);

export const parseCertificates = (pem: string | undefined): X509Certificate[] =>
  tryOr(() => readCertificates(pem ?? ''), []);

/** @returns when the first certificate of a chain expires, or undefined if it cannot be read */
export function findExpiry(pem: string | undefined): number | undefined {
  const ends = parseCertificates(pem).map(({ validTo }) => Date.parse(validTo));
  return ends.length > 0 ? Math.min(...ends) : undefined;
}

export const guide = (page: string): string =>
  `[CloudHSM guide](https://docs.aws.amazon.com/cloudhsm/latest/userguide/${page}.html)`;
