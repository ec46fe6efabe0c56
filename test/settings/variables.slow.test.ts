// @module-tag long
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

test('exported variables mean what their flags do', MANY_STEPS, async () => {
  const [first, second] = [DaemonFixture.ofTest(), DaemonFixture.ofTest()];
  const run = (line: string, env: Record<string, string>, { home } = first) =>
    command(line.split(' '), { home: home.root, env: { KEYSPAN_HSMS: '1', ...env } });
  const findPort = async (): Promise<string> => new URL((await first.status()).endpoints.aws).port;
  await run('up --detach', { KEYSPAN_PORT: '0' });
  const KEYSPAN_PORT = await findPort();

  await step('a restart keeps the port that 0 has chosen', async () => {
    expect((await run('restart', { KEYSPAN_PORT: '0' })).code).toBe(0);
    expect(await findPort()).toBe(KEYSPAN_PORT);
  });

  await step('a start fails if its port is taken', async () => {
    const stderr = expect.stringContaining('KEYSPAN_PORT asks for it');
    expect(await run('run -- true', { KEYSPAN_PORT })).toMatchObject({ code: 125, stderr });
    expect(await run('up --detach', { KEYSPAN_PORT }, second)).toMatchObject({ code: 1, stderr });
  });

  await step('a variable that cannot be honoured stops the command', async () => {
    const variables = { KEYSPAN_ZONE: 'a', KEYSPAN_ACCOUNT: 'dev', KEYSPAN_LOG_LEVEL: 'loud' };
    for (const [name, value] of Object.entries(variables)) {
      const refused = { code: 125, stderr: expect.stringContaining(`The variable ${name} `) };
      expect(await run('run -- true', { [name]: value })).toMatchObject(refused);
    }
    const { code, stderr } = await run('restart', { KEYSPAN_ZONE: 'a' });
    expect([code, stderr]).toEqual([1, expect.stringContaining('KEYSPAN_ZONE is for several')]);
  });

  await step('a running installation gets the seed, and cannot get FIPS mode', async () => {
    await run('up --detach', { KEYSPAN_SEED: first.writeSeed({ keys: [{ aliases: ['a'] }] }) });
    expect((await run('key show a', {})).code).toBe(0);
    expect((await run('up --detach', { KEYSPAN_FIPS: '1' })).code).not.toBe(0);
  });

  await step('an existing home refuses a variable that it cannot follow', async () => {
    await run('down', {});
    const { code, stderr } = await run('up --detach --port 0', { KEYSPAN_REGION: 'eu-west-1' });
    expect([code, stderr]).toEqual([1, expect.stringContaining('give --region us-east-1')]);
  });
});
