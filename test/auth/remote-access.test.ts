// The peers here are only pairs of addresses: no test opens a connection.
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { AccessKeys } from '../../src/auth/callers/credentials.js';
import { restrictKeys } from '../../src/auth/known-secret.js';
import { parsePrincipal } from '../../src/auth/principal.js';
import {
  describeRequirement,
  isGuest,
  objectToAwsEndpoint,
  objectToPkcs11Port,
} from '../../src/auth/remote-access.js';
import { OTHER, OWN, root, user } from '../support/aws/access-row.js';
import { refused } from '../support/refusal.js';

const LISTENER = '192.0.2.1';
const OTHER_INTERFACE = '198.51.100.1';

beforeEach(() => {
  const interfaces = { eth1: [{ address: OTHER_INTERFACE } as os.NetworkInterfaceInfo] };
  vi.spyOn(os, 'networkInterfaces').mockReturnValue(interfaces);
  syncBuiltinESMExports();
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

const from = (remoteAddress: string) => ({ remoteAddress, localAddress: LISTENER });
const INSTALLATION = { auth: 'verify', account: OWN } as const;
const client = (arn: string, socket: object) => ({ principal: parsePrincipal(arn), socket });

/** The well-known secret counts, and not the well-known id. */
const SECRETS = { renamed: 'test', test: 'a secret of its own', 'session token': 'temporary' };
const KEYS: AccessKeys = {
  find(id, token) {
    const secret = SECRETS[token ? `${id} ${token}` : id];
    return secret && { id, secret: Buffer.from(secret), principal: parsePrincipal(root(OWN)) };
  },
};

describe.each([
  ['loopback', from('127.0.0.1')],
  ['another loopback address', from('127.0.0.12')],
  ['IPv6 loopback', from('::1')],
  ['loopback, through an IPv6 socket', from('::ffff:127.0.0.1')],
  ["the listener's own address", from(LISTENER)],
  ['another interface', from(OTHER_INTERFACE)],
  ['another interface, through an IPv6 socket', from(`::ffff:${OTHER_INTERFACE}`)],
])('a local peer on %s', (_, peer) => {
  test('may sign with the well-known secret', () => {
    expect(restrictKeys({ keys: KEYS, localUsers: 'trusted' }, peer).find('renamed')?.id).toBe(
      'renamed',
    );
  });

  test('is a guest only with an issued certificate', () => {
    expect(isGuest(client(user(OTHER), peer), INSTALLATION)).toBe(false);
    expect(isGuest({ ...client(user(OWN), peer), isIssued: true }, INSTALLATION)).toBe(true);
    expect(isGuest({ ...client(root(OWN), peer), isIssued: true }, INSTALLATION)).toBe(false);
  });
});

describe.each([
  ['another machine', from('192.0.2.127')],
  ['another machine, through an IPv6 socket', from('::ffff:192.0.2.10')],
  ['another machine with IPv6', from('2001:db8::1')],
  ['another machine, forwarded to loopback', { ...from('192.0.2.7'), localAddress: '127.0.0.1' }],
  ['a closed socket, which has no addresses', {}],
])('a peer on %s', (_, peer) => {
  test('may sign with any secret but the well-known one', () => {
    const keys = restrictKeys({ keys: KEYS, localUsers: 'trusted' }, peer);
    expect(() => keys.find('renamed')).toThrow(refused('UnrecognizedClientException'));
    expect(keys.find('test')?.id).toBe('test');
    expect(keys.find('session', 'token')?.id).toBe('session');
    expect(keys.find('unknown')).toBeUndefined();
  });

  test("is a guest, unless it is the installation's root", () => {
    const arns = [root(OWN), user(OWN), root(OTHER), user(OTHER)];
    expect(arns.filter((arn) => !isGuest(client(arn, peer), INSTALLATION))).toEqual([root(OWN)]);
  });

  test('is not restricted with --auth any', () => {
    const permissive = { ...KEYS, unknownKey: () => KEYS.find('test')! };
    const keys = restrictKeys({ keys: permissive, localUsers: 'trusted' }, peer);
    expect(keys.find('renamed')?.id).toBe('renamed');
    expect(isGuest(client(user(OTHER), peer), { ...INSTALLATION, auth: 'any' })).toBe(false);
  });
});

test.each([
  ['verify', 'test', expect.stringContaining('KEYSPAN_SECRET_ACCESS_KEY')],
  ['verify', 'configured', undefined],
  ['any', 'test', undefined],
] as const)('opening the AWS endpoint with --auth %s and the secret %s', (auth, secret, why) => {
  expect(objectToAwsEndpoint({ auth }, secret)).toEqual(why);
});

test.each([
  ['verify', undefined, expect.stringContaining('KEYSPAN_PKCS11_SECRET')],
  ['verify', 'configured', undefined],
  ['any', undefined, undefined],
] as const)('opening the PKCS #11 port with --auth %s and the secret %s', (auth, secret, why) => {
  expect(objectToPkcs11Port({ auth, pkcs11Secret: secret }, LISTENER)).toEqual(why);
});

test.each(['aws', 'websocket', 'pkcs11'] as const)('%s says when it admits everyone', (name) => {
  expect(describeRequirement(name, { auth: 'any' })).toContain('--auth any');
  expect(describeRequirement(name, { auth: 'verify', pkcs11Secret: 'x' })).not.toContain('--auth');
});
