// The commands on a home that systemd runs. A script stands in for systemd-notify.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { keyspan } from '../../support/daemon/command.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('the commands leave a service to systemd', MANY_STEPS, async () => {
  const folder = temporaryDirectory();
  const [home, notified] = [join(folder, 'home'), join(folder, 'notified')];
  const script = `#!/bin/sh\necho "$@" > ${notified}.new; mv ${notified}.new ${notified}\n`;
  writeFileSync(join(folder, 'systemd-notify'), script, { mode: 0o755 });
  const env = {
    KEYSPAN_SERVICE: 'keyspan.service',
    NOTIFY_SOCKET: join(folder, 'notify'),
    PATH: `${folder}:${process.env.PATH}`,
  };
  const run = async (...words: string[]) => {
    const { code, stdout, stderr } = await keyspan(words, { home });
    return { code, said: stdout.toString() + stderr };
  };
  onTestFinished(async () => void (await run('down')));
  const up = ['up', '--hsms', '1', '--port', '0'];
  const service = spawn(process.execPath, [packageFile('dist/cli/keyspan.cjs'), ...up], {
    env: { ...process.env, ...env, KEYSPAN_HOME: home },
  });
  const [printed, exited] = [text(service.stdout), once(service, 'exit')];
  const REFUSED = { code: 1, said: expect.stringContaining('systemctl restart keyspan.service') };

  await step('systemd learns when the cluster is ready', async () => {
    await expect.poll(() => existsSync(notified)).toBe(true);
    expect(readFileSync(notified, 'utf8')).toBe('--ready\n');
    expect((await run('status')).said).toContain('is READY');
  });

  await step('restart refuses, and down is no failure of the service', async () => {
    expect(await run('restart')).toEqual(REFUSED);
    expect((await run('down')).said).toContain('systemctl disable keyspan.service');
    expect(await exited).toEqual([0, null]);
    expect(await printed).not.toContain('Ctrl-C');
  });

  await step('the commands name systemctl while it is stopped', async () => {
    expect(await run('restart')).toEqual(REFUSED);
    expect((await run('down')).said).toContain('systemctl stop keyspan.service');
    for (const words of [['status'], ['key', 'list'], ['doctor']]) {
      const { said } = await run(...words);
      expect(said).toContain('systemctl start keyspan.service');
      expect(said).not.toContain('keyspan up');
    }
  });

  await step('a start by hand warns, and the service then fails', async () => {
    expect((await run(...up, '--detach')).said).toContain('keyspan.service usually runs this home');
    const { code, stderr } = await keyspan(up, { home, env });
    expect([code, stderr]).toEqual([1, expect.stringContaining('outside this service')]);
    expect((await run('restart')).code).toBe(0);
  });
});
