import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import type { AccessKeys } from '../../src/auth/callers/credentials.js';
import { parsePrincipal } from '../../src/auth/principal.js';
import { isSigned, signedCaller } from '../../src/websocket/signed-upgrade.js';
import { OWN, user } from '../support/aws/access-row.js';
import { presigned, type SigningOptions } from '../support/aws/sigv4-signer.js';
import { refused } from '../support/refusal.js';

const KEY = { id: 'test', secret: Buffer.from('test'), principal: parsePrincipal(user(OWN)) };

async function connect(keys: AccessKeys, options: SigningOptions & { remoteAddress?: string }) {
  const unsigned = { method: 'GET', path: '/', headers: { host: 'localhost' }, body: '' };
  const { method, target, headers } = await presigned(unsigned, { service: 'kms', ...options });
  const socket = { remoteAddress: options.remoteAddress ?? '127.0.0.1' };
  const request = { method, url: target, rawHeaders: headers, socket } as IncomingMessage;
  return signedCaller(request, 'us-east-1', { keys, real: Date.now });
}

test.each([
  [{ url: '/', headers: { authorization: '' } }, true],
  [{ url: '/?X-Amz-Signature=0', headers: {} }, true],
  [{ url: '/X-Amz-Signature=0', headers: {} }, false],
])('%j has a signature to verify: %s', (request, expected) => {
  expect(isSigned(request as IncomingMessage)).toBe(expected);
});

test.each([
  [{ region: 'eu-west-1' }, 'InvalidSignatureException'],
  [{ service: 's3' }, 'InvalidSignatureException'],
  [{ secretAccessKey: 'wrong' }, 'InvalidSignatureException'],
  [{ remoteAddress: '203.0.113.7' }, 'UnrecognizedClientException'],
] as const)('an upgrade with %j is refused with %s', async (options, code) => {
  await expect(connect({ find: () => KEY }, options)).rejects.toEqual(refused(code));
});

test.each([undefined, 'a token'])('a connection ends with its key (token: %s)', async (token) => {
  const byToken = new Map([[token, KEY]]);
  const caller = await connect({ find: (_, given) => byToken.get(given) }, { sessionToken: token });
  expect(caller.principal).toBe(KEY.principal);
  expect(caller.check).not.toThrow();
  byToken.clear();
  expect(caller.check).toThrow(refused('UnrecognizedClientException'));
});

test('with --auth any, a connection with a made-up key stays open', async () => {
  const caller = await connect({ find: () => undefined, unknownKey: () => KEY }, {});
  expect(caller.check).not.toThrow();
});
