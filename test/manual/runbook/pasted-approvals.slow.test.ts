// @module-tag aws-cli
// @module-tag jq
// @module-tag python
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { RunbookRehearsal, saying } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS } from '../../support/step.js';

const AT_TERMINAL = 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)';

test('admins approve with the printed openssl command alone', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const CLUSTER = await rehearsal.run('cluster create --initialize --admin-password-file PASSWORD');
  await rehearsal.shell('cp "$KEYSPAN_CA" customerCA.crt');
  const passwords = { PASSWORD_OF_CAROL: 'carol-signs', PASSWORD_OF_DAVE: 'dave-signs' };
  Object.assign(rehearsal.env, { CLUSTER, ADMINS: 'carol dave', STORE_NAME: 'shop', ...passwords });
  expect(await rehearsal.runStages('admins')).toMatchObject(saying(0, 'now need approval'));
  await rehearsal.shell('mkdir elsewhere; mv ./*.key elsewhere');

  const words = ['-c', AT_TERMINAL, 'bash', packageFile('docs/key-store-runbook.sh'), 'store'];
  const script = spawn('python3', words, { cwd: rehearsal.folder, env: rehearsal.env });
  onTestFinished(() => void script.kill());
  const ended = once(script, 'close');
  let screen = '';
  script.stdout.on('data', (data) => (screen += String(data).replaceAll('\r', '')));
  const awaitPrompt = (count: number) =>
    expect.poll(() => screen.split('Paste the line'), { timeout: 60_000 }).toHaveLength(count + 1);

  const sign = (name: string) => {
    const command = screen.match(/echo NAME .*\n.*/g).at(-1);
    return rehearsal.shell(`cd elsewhere; ${command.replaceAll('NAME', name)}`);
  };
  let prompts = 1;
  const paste = async (line: string) => {
    script.stdin.write(`${line}\n`);
    await awaitPrompt((prompts += 1));
  };

  await awaitPrompt(1);
  const carol = await sign('carol');
  // neither a damaged line nor a second signature of one admin counts
  for (const line of [carol.slice(0, -9), carol, carol]) await paste(line);
  // a signature under another name is refused, and both admins sign a new token
  await paste((await sign('dave')).replace('dave', 'admin'));
  await paste(await sign('carol'));
  script.stdin.write(`${await sign('dave')}\n`);
  const [code] = await ended;
  expect({ code, output: screen }).toMatchObject(saying(0, `is connected to ${CLUSTER}`));
});
