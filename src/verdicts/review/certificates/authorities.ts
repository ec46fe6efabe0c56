// The CAs above a cluster's certificate. Only outputs other than describe-clusters have them.
import type { X509Certificate } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { parseCertificates, type Case } from '../case.js';
import { buildChain } from './chain.js';
import type { Fields } from '../pages.js';

/** A signature shows whether a certificate belongs to the chain, so unread items count too. */
const listEntries = ({ evidence }: Case, name: 'keyStores' | 'anchors'): Fields[] =>
  evidence
    .listPages(name)
    .flatMap(({ items, unread }) => [...items, ...unread.map(({ fields }) => fields)]);

/** The latest expiry comes first, so that a CA's renewed certificate wins over its old one. */
const readField = (entries: readonly Fields[], field: string): X509Certificate[] =>
  entries
    .map((entry) => entry[field])
    .flatMap((pem) => (typeof pem === 'string' ? parseCertificates(pem) : []))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));

/** @returns in PEM, the CAs that the evidence has in addition to the cluster's own certificates */
export function findAuthorities(given: Case): string {
  const { ClusterId, Certificates } = given.cluster;
  const [signed, ...attached] = parseCertificates(Certificates?.ClusterCertificate);
  const stores = listEntries(given, 'keyStores');
  const ownStores = stores.filter((store) => store['CloudHsmClusterId'] === ClusterId);
  const ownAnchor = readField(ownStores, 'TrustAnchorCertificate');
  const available = [
    ...attached,
    ...ownAnchor,
    ...readField(stores, 'TrustAnchorCertificate'),
    ...readField(listEntries(given, 'anchors'), 'certificate'),
  ];
  const chain = signed ? buildChain(signed, available).authorities : [];
  // the anchor of the cluster's own store is above its certificate, even if a link is missing
  const isLinked = chain.some((ca) => ownAnchor.includes(ca));
  return (isLinked ? chain : [...chain, ...ownAnchor])
    .filter((ca) => !attached.some(({ raw }) => raw.equals(ca.raw)))
    .map((ca) => ca.toString())
    .join('');
}

/**
 * After initialization, only the cluster's own trust anchor can be named. Another one would take
 * the place of the CAs in the evidence, and hide their findings.
 * @throws KeyspanError KeyspanUsage
 */
export function requireFittingCertificates({ cluster, certificates }: Case): void {
  if (cluster.State === 'UNINITIALIZED') return;
  const { trustAnchor, ...others } = certificates;
  if (Object.keys(others).length > 0) {
    const message = 'Roots and --signed-cert can be verified only for an UNINITIALIZED cluster.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  if (trustAnchor === undefined) return;
  const [signed, ...attached] = parseCertificates(cluster.Certificates?.ClusterCertificate);
  if (!signed) {
    const message = 'The cluster has no certificate yet. Give --trust-anchor when it has one.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  const available = [...parseCertificates(trustAnchor), ...attached];
  if (!buildChain(signed, available).looseEnd) return;
  const message = "--trust-anchor must have all CAs from the cluster's certificate to its root.";
  throw new KeyspanError('KeyspanUsage', message);
}
