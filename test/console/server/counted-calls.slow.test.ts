// What the first page counts, read from the frames that it gets.
// @module-tag python
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { LiveCluster } from '../../../src/protocol/console/frames.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { PythonApplication } from '../../support/faults/python-application.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';

test.each([
  ["Keyspan's module", { token: 'test:1234' }],
  ["SoftHSM2's own library", { softhsm: true }],
])('a wrong PIN through %s is counted, listed and audited', async (_, options) => {
  await using keyspan = await startKeyspan({ hsms: 1, faults: false, ...options });
  const { home } = keyspan;
  const { origin, hash } = new URL((await callOperator(findHome(home), 'ConsoleOpen', {})).url);
  const headers = { authorization: `Bearer ${hash.replace('#secret=', '')}` };
  const { body } = await fetch(`${origin}/api/live`, { headers });
  const input = Readable.fromWeb(body as never).on('error', () => undefined);
  const frames = createInterface({ input })[Symbol.asyncIterator]();
  const next = async (): Promise<LiveCluster> =>
    JSON.parse((await frames.next()).value).clusters[0];
  expect((await next()).traffic.failed).toBe(0);

  const own = 'softhsm' in options && { ...prepareToken(home), MODULE: findModuleLibrary() };
  await using application = new PythonApplication({
    ...keyspan.env,
    ...own,
    KEYSPAN_P11_PIN: 'wrong',
  });
  expect(await application.call('open a', 'login a')).toEqual(['CKR_OK', 'CKR_PIN_INCORRECT']);
  let cluster = await next();
  while (cluster.traffic.failed === 0) cluster = await next();
  input.destroy();
  expect(cluster.traffic.failed).toBe(1);
  expect(cluster.requests[0]).toMatchObject({ action: 'C_Login', code: 'CKR_PIN_INCORRECT' });
  const record = await eventually(async () => {
    const { stdout } = await quickKeyspan('audit tail --json --event user.login'.split(' '), {
      home,
    });
    return stdout.toString() || undefined;
  }, 'the record');
  expect(JSON.parse(record)).toMatchObject({
    token: expect.any(String),
    code: 'CKR_PIN_INCORRECT',
  });
});
