import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { AllowedAddresses } from '../../../src/xks/allowed-addresses.js';
import { examine, type Finding } from '../../../src/verdicts/xks/examination.js';
import { measureLatency } from '../../../src/verdicts/xks/latency.js';
import { ProxyClient } from '../../../src/xks/proxy-client.js';
import { sendJson, XksProxy, type Fault } from '../../support/xks/xks-proxy.js';

let proxy: XksProxy;
beforeAll(async () => {
  proxy = await XksProxy.start();
});
afterEach(() => {
  proxy.fault = undefined;
  proxy.metadata = Buffer.from('key_version=1');
});
afterAll(() => proxy[Symbol.asyncDispose]());

const settings = () => ({ addresses: new AllowedAddresses(), ca: proxy.ca });

async function findings(keyId = 'external-1'): Promise<Finding[]> {
  const all: Finding[] = [];
  for await (const finding of examine(proxy.access, keyId, settings())) all.push(finding);
  return all;
}

const broken = async (keyId?: string): Promise<string[]> =>
  (await findings(keyId)).filter(({ passed }) => !passed).map(({ rule }) => rule);

describe('an examination', () => {
  test('finds nothing wrong with a proxy that follows the specification', async () => {
    const all = await findings();
    expect(all.filter(({ passed }) => !passed)).toEqual([]);
    expect(all.length).toBeGreaterThan(25);
    const health = all[0]?.exchange;
    expect(health?.sent).toMatch(/^POST \/tenant\/kms\/xks\/v1\/health, \d+ bytes$/);
    expect(health?.answered).toMatch(/^200 in \d+ ms: \{"xksProxyFleetSize":1/);
    proxy.metadata = undefined;
    expect(await broken()).toEqual([]);
  });

  const change =
    (alter: (body: Record<string, unknown>) => object): Fault =>
    (response, { status, body }) =>
      sendJson(response, status, status === 200 ? { ...body, ...alter(body) } : body);

  test.each<[string, Fault, string[]]>([
    [
      'a wrong integrity value',
      change((body) =>
        'ciphertextDataIntegrityValue' in body
          ? { ciphertextDataIntegrityValue: Buffer.alloc(32).toString('base64') }
          : {},
      ),
      ['Encrypt returns the correct integrity value when requested'],
    ],
    [
      'missing key manager details',
      change((body) => ('ekmVendor' in body ? { ekmFleetDetails: [] } : {})),
      [
        'GetHealthStatus describes the proxy and its key managers',
        'GetHealthStatus accepts unknown operations, request ids and fields',
      ],
    ],
    [
      'the wrong status for GET',
      (response, { status, body }) => sendJson(response, status === 405 ? 404 : status, body),
      ['GET is answered with 405 on the path of each operation'],
    ],
    [
      'keys that do not encrypt',
      change((body) => ('keyUsage' in body ? { keyUsage: ['SIGN'] } : {})),
      ['GetKeyMetadata describes an enabled AES_256 key that encrypts and decrypts'],
    ],
  ])('finds %s', async (_, fault, rules) => {
    proxy.fault = fault;
    expect(await broken()).toEqual(rules);
  });

  test('reports why a rule failed, and continues when there is no response', async () => {
    proxy.fault = (response) => response.destroy();
    const all = await findings();
    expect(all.every(({ passed }) => !passed)).toBe(true);
    expect(all[0]).toMatchObject({ reason: expect.stringContaining('localhost') as string });
    expect(all[0]?.exchange?.answered).toBeUndefined();
  });
});

describe('a latency measurement', () => {
  const load = { rate: 50, seconds: 0.4 };

  test('times each request at a steady rate', async () => {
    using client = new ProxyClient(proxy.access, { ...settings(), answerMs: 10_000 });
    const report = await measureLatency(client, 'external-1', load);
    expect(report).toMatchObject({ requests: 20, failed: 0 });
    expect(report.median).toBeGreaterThan(0);
    expect(report.max).toBeGreaterThanOrEqual(report.p99);
    expect(report.p99).toBeGreaterThanOrEqual(report.median);
  });

  test('fails a proxy that takes longer than KMS waits', async () => {
    using client = new ProxyClient(proxy.access, { ...settings(), answerMs: 10_000 });
    proxy.fault = (response, { status, body }) => {
      setTimeout(() => sendJson(response, status, body), 300);
    };
    const report = await measureLatency(client, 'external-1', load);
    expect(report).toMatchObject({ failed: 0, passed: false });
    expect(report.median).toBeGreaterThanOrEqual(300);
  });
});
