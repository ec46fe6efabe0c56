// Keyspan's client and the review name the extension for which TLS refuses a chain.
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { afterAll, describe, expect, test } from 'vitest';
import { openEniSocket } from '../../../src/client/connection/eni-socket.js';
import { isFatal } from '../../../src/client/connection/connection.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { review } from '../../support/review/saved-outputs.js';
import { changeOutputs } from '../../support/review/whole-outputs.js';

const authorities = new OpensslAuthorities();
afterAll(() => authorities[Symbol.dispose]());

const NO_EXTENSIONS = ['subjectKeyIdentifier=none', 'authorityKeyIdentifier=none'];
const CLIENT_ONLY = 'extendedKeyUsage=clientAuth';
const [NEW_CLUSTER, NEW_CA] = ['Create a new one', 'with the same key and subject'];

describe.each([
  { fault: 'no Basic Constraints', root: NO_EXTENSIONS, remedy: NEW_CA },
  { fault: 'lacks serverAuth', root: [...CA, CLIENT_ONLY], remedy: NEW_CA },
  { fault: 'lacks serverAuth', own: [CLIENT_ONLY], remedy: NEW_CLUSTER },
  { fault: 'Key Usage does not allow', own: ['keyUsage=nonRepudiation'], remedy: NEW_CLUSTER },
  { fault: 'Netscape Cert Type', own: ['nsCertType=client'], remedy: NEW_CLUSTER },
  { fault: 'critical extension', own: ['1.2.3.4=critical,DER:05:00'], remedy: NEW_CLUSTER },
])('$fault, with the remedy $remedy', ({ fault, root = CA, own, remedy }) => {
  const ca = authorities.certify('root', { extensions: root });
  const cert = authorities.certify('cluster', { issuer: 'root', extensions: own });
  const key = authorities.privateKey('cluster');

  test('the client says so, and does not retry', async () => {
    await using server = createServer({ cert, key }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const endpoint = `wss://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const opening = openEniSocket(endpoint, { subprotocol: 'keyspan.v1.cbor', ca }, () => 0);
    const error = await opening.catch((failure: unknown) => failure);
    expect(String(error)).toContain(fault);
    expect(String(error)).toContain(remedy);
    expect(isFatal(error)).toBe(true);
  });

  test.each([
    ['INITIALIZED', 'fault'],
    ['ACTIVE', 'advice'],
  ])('the review of a cluster that is %s says so', async (State, kind) => {
    const outputs = changeOutputs({
      'clusters.Clusters.0.State': State,
      'clusters.Clusters.0.Certificates.ClusterCertificate': cert,
      'stores.CustomKeyStores.0.TrustAnchorCertificate': ca,
    });
    const { findings } = await review(outputs);
    const found = findings.filter(({ rule }) => rule === 'certificate-extensions');
    expect(found).toMatchObject([{ kind, text: expect.stringContaining(fault) }]);
    expect(JSON.stringify(found)).toContain(remedy);
  });
});

test('the review of an initialized cluster asks for its CA, and takes no other', async () => {
  const trustAnchor = authorities.certify('root', { extensions: NO_EXTENSIONS });
  const cert = authorities.certify('cluster', { issuer: 'root' });
  const outputs = changeOutputs({
    'clusters.Clusters.0.State': 'INITIALIZED',
    'clusters.Clusters.0.Certificates.ClusterCertificate': cert,
  });
  const findRule = async (certificates: object) =>
    (await review(outputs, { certificates })).rules.find(
      ({ id }) => id === 'certificate-extensions',
    );
  expect(await findRule({})).toMatchObject({ caveat: expect.stringContaining('--trust-anchor') });
  expect(await findRule({ trustAnchor })).toMatchObject({ result: 'fault', caveat: undefined });
  const other = authorities.certify('other', { extensions: CA });
  await expect(findRule({ trustAnchor: other })).rejects.toMatchObject({ code: 'KeyspanUsage' });
});
