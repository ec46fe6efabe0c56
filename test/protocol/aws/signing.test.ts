import { expect, test } from 'vitest';
import { deriveSigningKey, signingHeaders } from '../../../src/protocol/aws/signing.js';
import { signedHeaders } from '../../support/aws/sigv4-signer.js';

const date = new Date('2027-01-15T08:00:00Z');
const region = 'eu-central-1';

test.each([
  { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY' },
  { accessKeyId: 'ASIAEXAMPLE', secretAccessKey: 'secret', sessionToken: 'dG9rZW4=+/' },
])("a signature equals that of AWS's signer: %j", async (credentials) => {
  const host = '127.0.0.1:2225';
  const by = { credentials, region, service: 'kms', nowMs: date.getTime() };
  const target = `/v1/${region}?b=2&a=1%202`;
  const own = signingHeaders({ method: 'GET', target, host }, by);
  const request = {
    method: 'GET',
    path: `/v1/${region}`,
    query: { b: '2', a: '1 2' },
    headers: { host },
    body: '',
  };
  const options = { ...credentials, region, service: 'kms', date, applyChecksum: false };
  expect({ host, ...own }).toEqual(await signedHeaders(request, options));
});

test("the signing key matches the standard's example", () => {
  const secret = Buffer.from('wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY');
  const scope = { date: '20150830', region: 'us-east-1', service: 'iam' };
  expect(Buffer.from(deriveSigningKey(secret, scope)).toString('hex')).toBe(
    'c4afb1cc5771d871763a393e44b703571b55cc28424d1a5e86da6ed3c154a4b9',
  );
});
