// The check sends what KMS would, tolerates what a correct proxy may do, and names what has failed.
import { expect, test } from 'vitest';
import { intercept } from '../../support/xks/generated-proxies.js';
import { judge, listFailed, planFor } from '../../support/xks/judged-proxy.js';
import type { Members } from '../../support/xks/proxy-cipher.js';
import { parseBody, sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

test('no KMS key is sent with two external keys', async () => {
  await using proxy = await XksProxy.start();
  const keyIds = new Map<unknown, Set<string>>();
  intercept(proxy, ({ keyId, metadata: { kmsKeyArn }, status, body }, response) => {
    if (kmsKeyArn) keyIds.set(kmsKeyArn, (keyIds.get(kmsKeyArn) ?? new Set<string>()).add(keyId));
    sendJson(response, status, body);
  });
  expect(listFailed(await judge(planFor(proxy)))).toEqual([]);
  expect([...keyIds].filter(([, ids]) => ids.size > 1)).toEqual([]);
});

test('a policy that allows only the named KMS key skips the clauses for other keys', async () => {
  await using proxy = await XksProxy.start();
  const kmsKey = 'arn:aws:kms:eu-central-1:123456789012:key/named';
  intercept(proxy, ({ metadata: { kmsKeyArn = kmsKey }, status, body }, response) => {
    if (kmsKeyArn === kmsKey || status === 401) sendJson(response, status, body);
    else sendJson(response, 403, { errorName: 'AccessDeniedException' });
  });
  const report = await judge(planFor(proxy, { kmsKey }));
  expect(listFailed(report)).toEqual([]);
  expect(report.untested.map(({ id }) => id)).toEqual(
    expect.arrayContaining(['other-key', 'disabled-key', 'unusable-key']),
  );
});

test('a proxy that binds a ciphertext to its caller is not said to refuse that caller', async () => {
  await using proxy = await XksProxy.start();
  const owners = new Map<unknown, unknown>();
  proxy.fault = (response, { status, body }, content) => {
    const { requestMetadata, authenticationTag } = parseBody(content) ?? {};
    const caller = (requestMetadata as Members | undefined)?.['awsPrincipalArn'];
    if ('authenticationTag' in body) owners.set(body['authenticationTag'], caller);
    if ('plaintext' in body && owners.get(authenticationTag) !== caller)
      sendJson(response, 400, { errorName: 'InvalidCiphertextException' });
    else sendJson(response, status, body);
  };
  const { clauses } = await judge(planFor(proxy));
  expect(clauses.filter(({ passed }) => !passed)).toMatchObject([
    { id: 'service-principals', title: expect.stringContaining('made for another caller') },
  ]);
});

test("a web framework's own refusal of a malformed request passes", async () => {
  await using proxy = await XksProxy.start();
  proxy.fault = (response, { status, body }, content) => {
    const { method, headers } = response.req;
    const isMalformed = !parseBody(content) || headers.authorization === 'garbage';
    if (method === 'POST' && isMalformed) response.writeHead(400).end('Bad Request');
    else sendJson(response, status, body);
  };
  expect(listFailed(await judge(planFor(proxy)))).toEqual([]);
});

test('a proxy that refuses a malformed body, and then stops answering, fails', async () => {
  await using proxy = await XksProxy.start();
  let hasCrashed = false;
  proxy.fault = (response, { status, body }, content) => {
    if (hasCrashed) return void response.destroy();
    hasCrashed = content === 'garbage';
    sendJson(response, status, body);
  };
  expect(listFailed(await judge(planFor(proxy)))).toEqual(['malformed-body']);
});

test('a note on cryptography comes first, and a local address gets one note', async () => {
  await using proxy = await XksProxy.start();
  for (const name of ['has no version', 'counts its IVs in memory']) proxy.switches.add(name);
  const { notes } = await judge(planFor(proxy));
  expect(notes.at(0)).toContain("IV's bytes");
  expect(notes.filter((note) => note.startsWith('AWS'))).toEqual([
    expect.stringMatching(/domain name.*port 443.*private CA/),
  ]);
});
