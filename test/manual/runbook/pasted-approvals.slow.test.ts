// @module-tag long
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

function startAtTerminal(rehearsal: RunbookRehearsal, stage: string) {
  const words = ['-c', AT_TERMINAL, 'bash', packageFile('docs/key-store-runbook.sh'), stage];
  const script = spawn('python3', words, { cwd: rehearsal.folder, env: rehearsal.env });
  onTestFinished(() => void script.kill());
  const terminal = { script, ended: once(script, 'close'), screen: '' };
  script.stdout.on('data', (data) => (terminal.screen += String(data).replaceAll('\r', '')));
  return terminal;
}

test('an admin brings the public half of a key, and other files stay', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const CLUSTER = await rehearsal.run('cluster create --initialize --admin-password-file PASSWORD');
  const passwords = { PASSWORD_OF_CAROL: 'carol-signs', PASSWORD_OF_DAVE: 'dave-signs' };
  Object.assign(rehearsal.env, { CLUSTER, ADMINS: 'carol dave', ...passwords });
  const others = ['admin.pem', 'registration.json', 'approval.json'];
  await rehearsal.shell(`cp "$KEYSPAN_CA" customerCA.crt; echo mine | tee ${others.join(' ')}
    mkdir elsewhere; openssl genrsa -out elsewhere/dave.key 2048
    openssl pkey -in elsewhere/dave.key -pubout -out dave.pub`);

  await rehearsal.shell('openssl genrsa -out admin.key 2048; cp dave.pub admin.pub');
  const mismatch = saying(2, 'admin.key is not the key of admin.pub');
  expect(await rehearsal.runStages('admins')).toMatchObject(mismatch);
  await rehearsal.shell('rm admin.pub');

  const terminal = startAtTerminal(rehearsal, 'admins');
  // each HSM has a token of its own
  for (let answered = 0; ; answered += 1) {
    const count = () => terminal.screen.match(/Paste the line|must write/g)?.length;
    await expect.poll(count, { timeout: 120_000 }).toBe(answered + 1);
    if (terminal.screen.includes('must write')) break;
    const command = terminal.screen.match(/echo NAME .*\n.*/g)!.at(-1)!;
    const line = await rehearsal.shell(`cd elsewhere; ${command.replaceAll('NAME', 'dave')}`);
    terminal.script.stdin.write(`${line}\n`);
  }
  await terminal.ended;
  expect(terminal.screen).toContain('must write approval.json');
  expect(others.map((name) => rehearsal.read(name))).toEqual(['mine', 'mine', 'mine']);

  // the quorum needs two approvals, and Dave's own key gives one
  await rehearsal.shell('test ! -e dave.key; rm approval.json carol.key; cp elsewhere/dave.key .');
  expect(await rehearsal.runStages('admins')).toMatchObject(saying(0, 'now need approval'));
});

test("retire deletes nothing until it gets the cluster's id", MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  for (const variables of [{}, { DELETE_CLUSTER: restored }]) {
    const outcome = await rehearsal.runStages('retire', variables);
    expect(outcome).toMatchObject(saying(2, 'Nothing was deleted.'));
    expect(outcome.output).toMatch(
      new RegExp(
        `Account \\d{12}, as arn:\\S+, in us-east-1, at http\\S+\\nCluster: ${old}.*${restored}`,
      ),
    );
  }
  const terminal = startAtTerminal(rehearsal, 'retire');
  await expect.poll(() => terminal.screen, { timeout: 60_000 }).toContain('Type its id');
  terminal.script.stdin.write(`${old}\n`);
  await terminal.ended;
  expect(terminal.screen).toContain(`No: keep ${old}.`);
});

test('admins approve with the printed openssl command alone', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const CLUSTER = await rehearsal.run('cluster create --initialize --admin-password-file PASSWORD');
  await rehearsal.shell('cp "$KEYSPAN_CA" customerCA.crt');
  const passwords = { PASSWORD_OF_CAROL: 'carol-signs', PASSWORD_OF_DAVE: 'dave-signs' };
  Object.assign(rehearsal.env, { CLUSTER, ADMINS: 'carol dave', STORE_NAME: 'shop', ...passwords });
  expect(await rehearsal.runStages('admins')).toMatchObject(saying(0, 'now need approval'));
  await rehearsal.shell('mkdir elsewhere; mv ./*.key elsewhere');

  const terminal = startAtTerminal(rehearsal, 'store');
  const { script, ended } = terminal;
  const awaitPrompt = (count: number) =>
    expect
      .poll(() => terminal.screen.split('Paste the line'), { timeout: 60_000 })
      .toHaveLength(count + 1);

  const sign = (name: string) => {
    const command = terminal.screen.match(/echo NAME .*\n.*/g).at(-1);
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
  expect({ code, output: terminal.screen }).toMatchObject(saying(0, `is connected to ${CLUSTER}`));
});
