import { expect, test } from 'vitest';
import { describeStoreUrl, parseStoreUrl } from '../../../src/core/text/store-url.js';

test.each([
  ['etcd://one', 'etcd://one:2379/default'],
  ['etcd://one:1,two.example:2/', 'etcd://one:1,two.example:2/default'],
  ['etcd://[::1]:2379/staging', 'etcd://[::1]:2379/staging'],
  ['etcds://one/a?cacert=/ca.pem', 'etcds://one:2379/a'],
])('%s is %s', (url, described) => {
  expect(describeStoreUrl(parseStoreUrl(url))).toBe(described);
});

test('the TLS files are paths, which may be percent-encoded', () => {
  const { tls } = parseStoreUrl('etcds://one?cacert=/a+b.pem&cert=/c%26d.pem&key=/k.pem');
  expect(tls).toEqual({ cacert: '/a+b.pem', cert: '/c&d.pem', key: '/k.pem' });
});

test.each([
  ['http://one:2379', 'must look like'],
  ['etcd://', 'HOST:PORT'],
  ['etcd://one,', 'HOST:PORT'],
  ['etcd://one:70000', 'HOST:PORT'],
  ['etcd://admin:secret@one', 'client certificate'],
  ['etcd://one/a/b', 'name'],
  ['etcd://one?cacert=/ca.pem', 'etcds://'],
  ['etcds://one?password=secret', 'may only have'],
  ['etcds://one?cacert=ca.pem', 'absolute path'],
  ['etcds://one?cert=/c.pem', 'both cert and key'],
  [`etcd://${Array.from({ length: 17 }, () => 'one').join(',')}`, 'more than 16'],
])('%s is refused without being repeated', (url, message) => {
  expect(() => parseStoreUrl(url)).toThrow(message);
  expect(() => parseStoreUrl(url)).not.toThrow('secret');
});
