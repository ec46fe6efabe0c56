import { expect, test } from 'vitest';
import { diagnoseProxy } from '../../src/cli/pkcs11/proxy-finding.js';
import type { Environment } from '../../src/core/processes/environment.js';
import { bypassProxy, undoBypass } from '../../src/installation/proxy-bypass.js';

const URL = 'http://alice:hunter2@proxy.test:3128';
const PROXY = { http_proxy: URL };
const OURS = '127.0.0.1,localhost';

const bypass = (env: Environment, urls?: string[]) => ({ ...env, ...bypassProxy(env, urls) });

function undo(env: Environment): Environment {
  const { variables, unset } = undoBypass(env);
  const kept = Object.entries(env).filter(([name]) => !unset.includes(name));
  return { ...Object.fromEntries(kept), ...variables };
}

test.each([{}, { no_proxy: 'a.test' }, { http_proxy: '' }, { ftp_proxy: URL }])(
  'nothing changes without a proxy: %j',
  (env) => {
    expect(bypassProxy(env)).toEqual({});
    expect(undoBypass(env)).toEqual({ variables: {}, unset: [] });
  },
);

test.each(['http_proxy', 'HTTP_PROXY', 'https_proxy', 'HTTPS_PROXY', 'all_proxy', 'ALL_PROXY'])(
  '%s sets a proxy',
  (name) => expect(bypassProxy({ [name]: URL })).toMatchObject({ no_proxy: OURS, NO_PROXY: OURS }),
);

test.each([
  [{}, OURS, OURS],
  [{ no_proxy: 'a.test' }, `a.test,${OURS}`, `a.test,${OURS}`],
  [{ NO_PROXY: 'a.test' }, `a.test,${OURS}`, `a.test,${OURS}`],
  [{ no_proxy: 'a.test', NO_PROXY: 'b.test' }, `a.test,${OURS}`, `b.test,${OURS}`],
  [{ no_proxy: OURS }, OURS, OURS],
  [{ no_proxy: 'a, localhost', NO_PROXY: '127.0.0.1' }, 'a, localhost,127.0.0.1', OURS],
  [{ no_proxy: '127.0.0.10' }, `127.0.0.10,${OURS}`, `127.0.0.10,${OURS}`],
  [{ no_proxy: '*' }, '*', '*'],
  [{ no_proxy: 'a.test', NO_PROXY: '*' }, `a.test,${OURS}`, '*'],
  [{ no_proxy: 'a,*' }, `a,*,${OURS}`, `a,*,${OURS}`],
])('%j is extended once, and restored', (lists, lower, upper) => {
  const env = { ...PROXY, ...lists };
  const once = bypass(env);
  expect(once).toMatchObject({ no_proxy: lower, NO_PROXY: upper });
  expect(bypass(once)).toEqual(once);
  expect(diagnoseProxy(undefined, once)).toEqual([]);
  expect(undo(bypass(once, ['wss://127.0.0.2:2223']))).toEqual(env);
});

test('only loopback hosts are added', () => {
  const hosts = ['127.0.0.2', '10.0.0.1', '[::1]', 'hsm.test', '127.example.test', '127.0.0.2'];
  const urls = ['', ...hosts.map((host) => `wss://${host}:2223/v1`)];
  expect(bypassProxy(PROXY, urls)['no_proxy']).toBe(`${OURS},127.0.0.2,::1`);
});

test('a list that the user has edited since then keeps its entries', () => {
  const edited = { ...bypass(PROXY), no_proxy: 'a.test,127.0.0.1' };
  for (const env of [edited, bypass(edited)])
    expect(undo(env)).toEqual({ ...PROXY, no_proxy: 'a.test,127.0.0.1' });
});

test.each(['{', 'null', '{"no_proxy":null}', '{"no_proxy":{"before":1,"after":"a"}}'])(
  'the damaged record %s changes no list',
  (record) => {
    expect(undo({ no_proxy: 'a', KEYSPAN_NO_PROXY_CHANGES: record })).toEqual({ no_proxy: 'a' });
  },
);

test.each([
  [{}, undefined],
  [PROXY, 'http_proxy'],
  [{ ALL_PROXY: URL, no_proxy: 'localhost' }, 'ALL_PROXY'],
  [{ ...PROXY, no_proxy: 'a.test', NO_PROXY: '127.0.0.1' }, 'http_proxy'],
  [{ ...PROXY, NO_PROXY: '127.0.0.1' }, undefined],
  [{ https_proxy: URL }, undefined],
  [{ https_proxy: URL, AWS_ENDPOINT_URL: 'https://127.0.0.1:4599' }, 'https_proxy'],
])('with %j, doctor names %s', (env, name) => {
  const findings = diagnoseProxy(undefined, env);
  const warning = { what: expect.stringContaining(`proxy in ${name}`), isFine: true };
  expect(findings).toMatchObject(name ? [warning] : []);
  expect(JSON.stringify(findings)).not.toContain('hunter2');
});
