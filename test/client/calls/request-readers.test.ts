// However a program has built an argument, the daemon gets the same request.
import { describe, expect, test } from 'vitest';
import { readConnectArguments } from '../../../src/client/calls/connect-arguments.js';
import { findCluster } from '../../../src/client/client.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { World } from '../../support/daemon/client-methods.js';

const files = makeTlsFiles();
const data = Buffer.from('bytes');
const key = '0x0000000000000001';
const user = { username: 'alice', role: 'admin' };
const approval = { data, signatures: [{ username: 'bob', signature: data }] };
const named = { label: 'a', attributes: { extractable: false } };
const options = { token: 'once' };

/** A method is not a field. */
class Described {
  describe(): void {}
}

/** Getters of a class that fail if they are read again. */
function withGetters(fields: object): object {
  class Base extends Described {}
  for (const [name, value] of Object.entries(fields)) {
    const unread = [value];
    const get = () => (unread.length > 0 ? unread.pop() : expect.fail(`${name} was read twice`));
    Object.defineProperty(Base.prototype, name, { get });
  }
  return new (class extends Base {})();
}

const FORMS = {
  getters: withGetters,
  'inherited properties': (fields) => Object.create(fields),
  'fields of an instance': (fields) => Object.assign(new Described(), fields),
};

/** Gives every object in a value the form. */
function convert(value: unknown, form: (fields: object) => object): unknown {
  if (Array.isArray(value)) return value.map((item) => convert(item, form));
  if (typeof value !== 'object' || value instanceof Uint8Array) return value;
  const fields = Object.entries(value).map(([name, field]) => [name, convert(field, form)]);
  return form(Object.fromEntries(fields));
}

const CALLS = [
  ['client', 'call', 'KeyFind', { filter: { attributes: { label: 'a' } } }, options],
  ['client', 'call', 'Encrypt', { KeyId: 'k', Plaintext: data }, options],
  ['client', 'call', 'OfANewerDaemon', { Outer: [{ Inner: 1 }] }, options],
  ['client', 'session', { ...user, password: 'secret', cluster: 'other' }],
  ['kms', 'createKey', { Tags: [{ TagKey: 'a', TagValue: 'b' }] }, options],
  ['kms', 'createAlias', { name: 'alias/a', targetKeyId: 'k' }, options],
  ['kms', 'decrypt', { CiphertextBlob: data, Recipient: { AttestationDocument: data } }, options],
  ['session', 'find', { filter: { attributes: { label: 'a' } } }, options],
  ['session', 'generateKey', { spec: { type: 'aes', length: 32 }, key: named }, options],
  ['session', 'wrapKey', { mechanism: { name: 'aes-gcm', aad: data } }, options],
  ['session', 'sign', { key, data, approval }, options],
  ['session', 'deleteUser', { ...user, approval }, options],
  ['session', 'changePassword', { ...user, password: 'another' }, options],
  ['session', 'changeQuorum', { tokens: [{ token: data, signature: data }] }, options],
  ['quorum', 'setValue', { service: 'user', value: 2, approval }, options],
];

describe.each(['keyspan.v1.cbor', 'keyspan.v1.json'])('over %s', (subprotocol) => {
  test.each(Object.entries(FORMS))('%s are sent like those of a literal', async (_, form) => {
    const world = await World.start(files, { subprotocol });
    for (const [owner, method, ...args] of CALLS) {
      await world[owner][method](...args);
      await world[owner][method](...convert(args, form));
      const [literal, converted] = world.eni.requests.slice(-2);
      expect(converted.params, method).toEqual(literal.params);
      expect(converted.token === 'once', method).toBe(args.includes(options));
    }
  });

  test('a Map of attributes is sent whole', async () => {
    const { session, eni } = await World.start(files, { subprotocol });
    await session.find({ filter: { attributes: new Map([['label', 'a']]) } });
    expect(eni.requests.at(-1).params.filter).toEqual({ attributes: { label: 'a' } });
  });

  test.each([
    ['request.filter must be an object', { filter: Promise.resolve({}) }],
    ['request.filter must be an object', { filter: () => ({}) }],
    ['its type is Set', { filter: { attributes: new Set(['label']) } }],
    ['attributes.label is undefined', { filter: { attributes: { label: undefined } } }],
  ])('a filter that would be lost is refused with "%s"', async (text, request) => {
    const { session } = await World.start(files, { subprotocol });
    await expect(session.find(request)).rejects.toThrow(text);
  });
});

describe.each(Object.entries(FORMS))('among %s', (_, form) => {
  test('a mistake is refused', async () => {
    const { client, kms, session } = await World.start(files);
    const mistakes = [
      ['aad must be bytes', (bad) => session.wrapKey(bad), { mechanism: { aad: 'tenant01' } }],
      ['Use EncryptionContext', (bad) => kms.encrypt(bad), { encryptionContext: 'a' }],
      ['Use TagValue', (bad) => kms.createKey(bad), { Tags: [{ TagKey: 'a', Value: 'b' }] }],
      ['Use timeoutMs', (bad) => session.find({}, bad), { timeout: 1 }],
      ['Use timeoutMs', (bad) => session.logout(bad), { timeout: 1 }],
      ['Use current', (bad) => client.subscribe(['hsm'], () => undefined, bad), { curent: true }],
      ['Use drain', (bad) => client.close(bad), { drian: true }],
      ['Use clusterId', findCluster, { clusterID: 'a' }],
    ];
    for (const [text, call, argument] of mistakes)
      await expect(call(convert(argument, form)), text).rejects.toThrow(text);
  });

  test('connect finds all its options', () => {
    const given = { hsmName: 'HSM:a', silenceMs: 1, mtls: { certificate: 'a', privateKey: 'b' } };
    expect(readConnectArguments(convert(given, form), undefined)).toStrictEqual({ options: given });
  });
});
