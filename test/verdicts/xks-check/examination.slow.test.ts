// In CI, planted-faults.slow.test.ts covers the check.
// @module-tag long
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { CLAUSES, examine, type ProxyReport } from '../../../src/verdicts/xks-check/examination.js';
import { describeRun, readSavedRun } from '../../../src/verdicts/xks-check/saved-run.js';
import {
  judge,
  LIGHT_LOAD,
  listFailed,
  listFirstFailed,
  planFor,
} from '../../support/xks/judged-proxy.js';
import { sendJson, tlsText, XksProxy } from '../../support/xks/xks-proxy.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-examination-'));
afterAll(() => rmSync(folder, { recursive: true }));

const listUntested = ({ untested }: ProxyReport): string[] => untested.map(({ id }) => id);
const toTls = ({ certificate: cert, privateKey: key }: Record<string, string>) => ({ cert, key });

test('a clause that lacks its input is untested, and says what it needs', async () => {
  await using proxy = await XksProxy.start();
  proxy.metadata = undefined;
  const { access, settings, keyId } = planFor(proxy);
  const report = await judge({ access, settings, keyId });
  expect(listFailed(report)).toEqual([]);
  expect(Object.fromEntries(report.untested.map(({ id, reason }) => [id, reason]))).toEqual({
    'altered-metadata': 'the proxy returns no ciphertextMetadata',
    'metadata-boundary': 'the proxy returns no ciphertextMetadata',
    'earlier-ciphertexts': expect.stringContaining('--verify'),
    'earlier-ivs': expect.stringContaining('--verify'),
    'two-credentials': expect.stringContaining('--other-credential'),
    'client-certificate': expect.stringContaining('requires a client certificate'),
    'client-name': expect.stringContaining('requires a client certificate'),
    authorization: expect.stringContaining('--denied-principal'),
    'other-key': expect.stringContaining('--other-key'),
    'disabled-key': expect.stringContaining('--disabled-key'),
    'unusable-key': expect.stringContaining('--unusable-key'),
  });
  expect(report.clauses.length + report.untested.length).toBe(CLAUSES.length);
});

describe('one cause is reported once', () => {
  const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL@SECLEVEL=0' } as const;
  const weak = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' } as const;

  test.each<[string, () => ServerOptions]>([
    ['it does not support TLS 1.2 or 1.3', () => old],
    ['it has none of the cipher suites', () => weak],
    ['its certificate does not name the host', () => toTls(tlsText().misnamed)],
    ['it requires a client certificate', () => ({ requestCert: true })],
  ])('%s', async (reason, tls) => {
    await using proxy = await XksProxy.start({ tls: tls() });
    const report = await judge(planFor(proxy));
    expect(report.clauses).toMatchObject([
      { id: 'connection', passed: false, reason: expect.stringContaining(reason) },
    ]);
    expect(listUntested(report)).toContain('latency');
  });

  test('plain HTTP', async () => {
    await using proxy = await XksProxy.start();
    await using server = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { clauses } = await judge(planFor(proxy, { access: { ...proxy.access, endpoint } }));
    expect(clauses).toMatchObject([{ reason: expect.stringContaining('probably plain HTTP') }]);
  });

  test('a key manager that fails during the check', async () => {
    await using proxy = await XksProxy.start();
    proxy.fault = (response, { status, body }) => {
      const isDown = proxy.seen.length > 30 && status === 200;
      if (isDown) sendJson(response, 500, { errorName: 'InternalException' });
      else sendJson(response, status, body);
    };
    const report = await judge(planFor(proxy));
    expect(listFailed(report).length).toBeGreaterThan(5);
    expect(listFirstFailed(report)).toHaveLength(1);
  });

  test('a wrong secret, path or key', async () => {
    await using proxy = await XksProxy.start();
    const fail = async (changes: object) => listFirstFailed(await judge(planFor(proxy, changes)));
    const secretAccessKey = Buffer.from('wrong');
    expect(await fail({ access: { ...proxy.access, secretAccessKey } })).toEqual(['health']);
    expect(await fail({ access: { ...proxy.access, uriPath: '/kms/xks/v1' } })).toEqual(['health']);
    expect(await fail({ keyId: 'none' })).toEqual(['key-metadata']);
    expect(await fail({ keyId: 'disabled', disabledKey: undefined })).toEqual(['key-metadata']);
  });
});

test.each([
  ['ignores the tag', 'The proxy accepts'],
  ['calls a bad tag internal', 'but with the wrong error'],
  ['has errors without a name', 'has no errorName'],
])('the title for a proxy that %s says what was observed', async (name, title) => {
  await using proxy = await XksProxy.start();
  proxy.switches.add(name);
  const { clauses } = await judge(planFor(proxy));
  expect(clauses.filter(({ passed }) => !passed).slice(0, 2)).toMatchObject([
    { id: 'altered-tag', title: expect.stringContaining(title) },
    { id: 'altered-ciphertext', groupedWith: 'altered-tag' },
  ]);
});

test('what AWS would refuse or soon lose is only mentioned', async () => {
  await using proxy = await XksProxy.start({ tls: toTls(tlsText().expiring) });
  for (const name of ['has no version', 'allows 15 minutes of skew']) proxy.switches.add(name);
  const endpoint = `https://127.0.0.1:${proxy.port}`;
  const report = await judge(planFor(proxy, { access: { ...proxy.access, endpoint } }));
  expect(listFailed(report)).toEqual([]);
  const notes = report.notes.join('\n');
  for (const part of ['IP address', 'private CA', 'expires in 9 days', 'a version', 'six minutes'])
    expect(notes).toContain(part);
});

describe('with a client certificate', () => {
  const check = async (proxy: XksProxy): Promise<ProxyReport> => {
    const { client, stranger } = tlsText();
    const plan = planFor(proxy, { otherIdentity: toTls(stranger) });
    return await judge({ ...plan, settings: { ...plan.settings, identity: toTls(client) } });
  };

  test('a proxy that requires one fails one clause, and must refuse other clients', async () => {
    await using strict = await XksProxy.start({ requireClient: true });
    const report = await check(strict);
    expect(listFailed(report)).toEqual(['no-mutual-tls']);
    expect(listUntested(report)).toEqual(['earlier-ciphertexts', 'earlier-ivs']);
    strict.switches.add('accepts any subject');
    expect(listFailed(await check(strict))).toEqual(['no-mutual-tls', 'client-name']);
  });

  test('a proxy that only asks for one passes', async () => {
    const tls = { rejectUnauthorized: false };
    await using lax = await XksProxy.start({ requireClient: true, tls });
    const report = await check(lax);
    expect(listFailed(report)).toEqual([]);
    expect(listUntested(report)).toEqual(
      expect.arrayContaining(['client-certificate', 'client-name']),
    );
  });
});

describe('a later run', () => {
  const path = join(folder, 'saved.json');
  async function save(proxy: XksProxy): Promise<void> {
    const { samples } = await examine(planFor(proxy), LIGHT_LOAD);
    writeFileSync(path, JSON.stringify(describeRun('external-1', samples)));
  }
  const verify = async (proxy: XksProxy): Promise<string[]> =>
    listFailed(await judge(planFor(proxy, { earlier: readSavedRun(path, 'external-1') })));

  test.each([
    ['has IVs of 16 bytes', []],
    ['keeps its key in memory', ['earlier-ciphertexts']],
    ['counts its IVs in memory', ['earlier-ivs']],
  ])('of a proxy that %s and has restarted fails %j', async (name, failed) => {
    await using proxy = await XksProxy.start();
    proxy.switches.add(name);
    await save(proxy);
    proxy.restart();
    expect(await verify(proxy)).toEqual(failed);
  });

  test('passes although the proxy has created each key that it was asked for', async () => {
    await using proxy = await XksProxy.start();
    await save(proxy);
    const ids = proxy.seen.flatMap((request) => /keys\/([^/]+)/.exec(request.path)?.[1] ?? []);
    for (const id of ids) if (!proxy.keys.has(id)) proxy.addKey(id);
    expect(await verify(proxy)).toEqual([]);
  });

  test('passes after the repair of a proxy that damaged short ciphertexts', async () => {
    await using proxy = await XksProxy.start();
    proxy.switches.add('has no integrity value');
    proxy.fault = (response, { status, body }) => {
      const isShort = String(body['ciphertext']).length === 4;
      const authenticationTag = Buffer.alloc(16).toString('base64');
      sendJson(response, status, isShort ? { ...body, authenticationTag } : body);
    };
    await save(proxy);
    proxy.switches.clear();
    proxy.fault = undefined;
    expect(await verify(proxy)).toEqual([]);
  });

  test('finds a rotation that loses the old key, and does not blame the proxy for the file', async () => {
    await using proxy = await XksProxy.start();
    await save(proxy);
    proxy.addKey('external-1');
    expect(await verify(proxy)).toEqual(['earlier-ciphertexts']);
    expect(() => readSavedRun(path, 'other')).toThrow('has ciphertexts of the key external-1');
    writeFileSync(path, readFileSync(path, 'utf8').replace('"plaintext":"A', '"plaintext":"B'));
    expect(() => readSavedRun(path, 'external-1')).toThrow('is damaged');
  });
});

describe('the latency', () => {
  test('is measured with what KMS sends', async () => {
    await using proxy = await XksProxy.start();
    const forget = () => proxy.seen.splice(0);
    const { report } = await examine(planFor(proxy), { rate: 100, seconds: 0.1 }, forget);
    const { latency } = report;
    expect(latency).toMatchObject({ requests: 10, throttled: 0 });
    expect(latency.max).toBeGreaterThanOrEqual(latency.median);
    // the requests after the last Decrypt only collect IVs
    const end = proxy.seen.findLastIndex(({ path }) => path.endsWith('/decrypt'));
    const load = proxy.seen.slice(0, end + 1);
    expect(load.filter(({ path }) => path.endsWith('/decrypt')).length).toBeGreaterThanOrEqual(5);
    expect(load.every(({ body }) => 'additionalAuthenticatedData' in body)).toBe(true);
    const encrypts = load.filter(({ path }) => path.endsWith('/encrypt'));
    // the first one opens a connection, and a stall of this machine adds more
    expect(encrypts.length).toBeGreaterThanOrEqual(6);
    expect(encrypts.every(({ body }) => 'ciphertextDataIntegrityValueAlgorithm' in body)).toBe(
      true,
    );
  });

  test('alone fails for late answers', async () => {
    await using proxy = await XksProxy.start();
    proxy.fault = (response, { status, body }) => {
      const isLate = 'keySpec' in body;
      setTimeout(() => sendJson(response, status, body), isLate ? 260 : 0);
    };
    const { access, settings, keyId } = planFor(proxy);
    const report = await judge({ access, settings, keyId });
    expect(listFailed(report)).toEqual([]);
    expect(report.latency.reason).toMatch(/^half of the answers to GetKeyMetadata took/);
  });

  test('fails together with a clause whose answer never comes', async () => {
    Object.assign(LIMITS, { xks_check_patience_ms: 1_000 });
    await using proxy = await XksProxy.start();
    proxy.fault = (response, { status, body }) => {
      if (proxy.seen.at(-1)?.body['plaintext'] !== '!') sendJson(response, status, body);
    };
    const report = await judge(planFor(proxy));
    expect(listFailed(report)).toContain('invalid-plaintext');
    expect(report.latency).toMatchObject({
      passed: false,
      reason: expect.stringMatching(/timed out/),
    });
  });
});
