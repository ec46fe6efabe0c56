import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import { DaemonFixture, signal } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  const program = packageFile('test/support/daemon/slow-audit-daemon-program.cjs');
  daemon = await DaemonFixture.start({ hsms: 1, program });
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

async function createKey(): Promise<string> {
  const { kms } = await daemon.client();
  return (await kms.createKey()).KeyId;
}

function tail({ waitMs }: { waitMs: number }) {
  Object.assign(LIMITS, { operator_audit_wait_ms: waitMs });
  return quickKeyspan(['audit', 'tail', '--event', 'CreateKey'], { home: daemon.home.root });
}

test('audit tail shows a request that has just been answered', async () => {
  const key = await createKey();
  const { stdout, stderr } = await tail({ waitMs: 60_000 });
  expect(stdout.toString()).toContain(key);
  expect(stderr).toBe('');
});

test('audit tail shows what was written, and warns, if the daemon does not respond', async () => {
  const key = await createKey();
  expect(await daemon.auditLog()).toContain(key);
  signal(daemon.pid, 'SIGSTOP');
  onTestFinished(() => signal(daemon.pid, 'SIGCONT'));
  const { code, stdout, stderr } = await tail({ waitMs: 100 });
  expect(code).toBe(0);
  expect(stdout.toString()).toContain(key);
  expect(stderr).toContain('its newest lines may be missing');
});
