// The review judges each certificate of the cluster's chain, wherever the evidence has it.
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { DAY_MS } from '../../../src/verdicts/review/case.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { review, withCluster } from '../../support/review/saved-outputs.js';
import { changeOutputs } from '../../support/review/whole-outputs.js';

function createCertificates() {
  using authorities = new OpensslAuthorities();
  return {
    root: authorities.certify('root', { extensions: CA, days: 3_000 }),
    middle: authorities.certify('middle', { extensions: CA, issuer: 'root', days: 1_000 }),
    issuing: authorities.certify('issuing', { extensions: CA, issuer: 'middle', days: 2_000 }),
    cluster: authorities.certify('cluster', { issuer: 'issuing', days: 9_000 }),
    unrelated: authorities.certify('unrelated', { extensions: CA, days: 1 }),
  };
}
const PEM = createCertificates();
const CHAIN = PEM.issuing + PEM.middle + PEM.root;

const OWN_ANCHOR = 'stores.CustomKeyStores.0.TrustAnchorCertificate';
const inOtherStore = (TrustAnchorCertificate: string) => ({
  'stores.CustomKeyStores.1': {
    CustomKeyStoreId: 'cks-2',
    CloudHsmClusterId: 'cluster-b',
    ConnectionState: 'CONNECTED',
    TrustAnchorCertificate,
  },
});
const inMutualTls = (certificate: string) => ({
  'anchors.data.trust_anchors.0': { 'certificate-reference': '0x01', certificate },
});

const afterDays = (days: number) => ({ atMs: Date.now() + days * DAY_MS });
const listExpiries = ({ findings }: Review) =>
  findings.filter(({ rule }) => rule === 'certificate-expiry');

async function findExpiries(changes: object, days: number) {
  const certificate = { 'clusters.Clusters.0.Certificates.ClusterCertificate': PEM.cluster };
  const outputs = changeOutputs({ ...certificate, ...changes });
  return listExpiries(await review(outputs, afterDays(days)));
}

test.each([
  ['its key store', { [OWN_ANCHOR]: CHAIN }],
  ['its key store, in another order', { [OWN_ANCHOR]: PEM.root + PEM.unrelated + CHAIN }],
  ["another cluster's key store", inOtherStore(CHAIN)],
  ['two outputs', { [OWN_ANCHOR]: PEM.issuing, ...inMutualTls(PEM.middle + PEM.root) }],
])('each CA that does not last a year is named, with the chain in %s', async (_, changes) => {
  const expected: [number, string | undefined, string[]][] = [
    [600, undefined, []],
    [700, 'Its CA', ['middle" expires']],
    [1_700, 'Its CA: fault', ['issuing" expires', 'middle" expired']],
    [2_700, 'Its CA: fault', ['issuing" expired', 'middle" expired', 'root" expires']],
  ];
  for (const [days, about, names] of expected) {
    const findings = await findExpiries(changes, days);
    const subjects = about ? [`certificate-expiry: ${about}`] : [];
    expect(findings.map(({ subject }) => subject)).toEqual(subjects);
    expect(findings.flatMap(({ text }) => text.match(/\w+" expire[sd]/g))).toEqual(names);
  }
});

test("an expired CA outside the cluster's chain is no finding", async () => {
  const others = { ...inOtherStore(PEM.unrelated), ...inMutualTls(PEM.unrelated) };
  expect(await findExpiries(others, 700)).toEqual([]);
});

test("the key store's root is judged even if the CAs below it are unknown", async () => {
  expect(await findExpiries({ [OWN_ANCHOR]: PEM.root }, 3_100)).toMatchObject([{ kind: 'fault' }]);
});

test('a baseline of 0.11.0, which has one subject for all CAs, accepts them all', async () => {
  const result = await review(withCluster({ State: 'UNINITIALIZED' }), {
    ...afterDays(1_700),
    certificates: { signedCert: PEM.cluster, trustAnchor: CHAIN },
    accepted: new Set(['certificate-expiry: Its CA: fault']),
  });
  expect(listExpiries(result)).toMatchObject([{ accepted: true }]);
});
