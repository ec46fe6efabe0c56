import { afterEach, expect, test, vi } from 'vitest';
import { startKeyspan } from '../../src/testing/testing.js';
import { keyspan as command } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { MANY_STEPS, step } from '../support/step.js';

afterEach(() => void vi.unstubAllEnvs());

test('a temporary installation follows the variables too', async () => {
  vi.stubEnv('KEYSPAN_HSMS', '1').stubEnv('KEYSPAN_REGION', 'eu-west-1');
  await using keyspan = await startKeyspan();
  expect([keyspan.aws.region, keyspan.endpoints.websocket.length]).toEqual(['eu-west-1', 1]);
});

test(
  'exported variables mean what their flags do, and break no other start',
  MANY_STEPS,
  async () => {
    const [first, second] = [DaemonFixture.ofTest(), DaemonFixture.ofTest()];
    const run = (line: string, env: Record<string, string>, { home } = first) =>
      command(line.split(' '), { home: home.root, env: { KEYSPAN_HSMS: '1', ...env } });
    const findPort = async (): Promise<string> =>
      new URL((await first.status()).endpoints.aws).port;
    await run('up --detach', { KEYSPAN_PORT: '0' });
    const KEYSPAN_PORT = await findPort();

    await step('a restart keeps the port that 0 has chosen', async () => {
      expect((await run('restart', { KEYSPAN_PORT: '0' })).code).toBe(0);
      expect(await findPort()).toBe(KEYSPAN_PORT);
    });

    await step('other installations give way, unless a flag insists', async () => {
      const moved = { code: 0, stderr: expect.stringContaining('of KEYSPAN_PORT is in use') };
      expect(await run('run -- true', { KEYSPAN_PORT })).toMatchObject(moved);
      expect((await run(`run --port ${KEYSPAN_PORT} -- true`, { KEYSPAN_PORT })).code).not.toBe(0);
      expect(await run('up --detach', { KEYSPAN_PORT }, second)).toMatchObject(moved);
      await run('down', {}, second);
    });

    await step('the variables of several machines need a store', async () => {
      for (const line of ['restart', 'run -- true']) {
        const ignored = { code: 0, stderr: expect.stringMatching(/KEYSPAN_ZONE .* ignored/) };
        expect(await run(line, { KEYSPAN_ZONE: 'a', KEYSPAN_SHARED: '1' })).toMatchObject(ignored);
      }
    });

    await step('a running installation gets the seed, and cannot get FIPS mode', async () => {
      await run('up --detach', { KEYSPAN_SEED: first.writeSeed({ keys: [{ aliases: ['a'] }] }) });
      expect((await run('key show a', {})).code).toBe(0);
      expect((await run('up --detach', { KEYSPAN_FIPS: '1' })).code).not.toBe(0);
    });

    await step('an existing home says which variable it cannot follow', async () => {
      await run('down', {});
      const { stderr } = await run('up --detach --port 0', { KEYSPAN_REGION: 'eu-west-1' });
      expect(stderr).toContain('KEYSPAN_REGION is ignored: the installation has us-east-1');
      await run('down', {});
    });
  },
);
