import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Installation } from '../../support/daemon/installation.js';
import { MANY_STEPS } from '../../support/step.js';

const OTHER_OPTIONS = ['--hsms', '1', '--port', '0'];

/** The arguments of each command that a message names, apart from the help. */
const listCommands = (message: string): string[] =>
  [...message.matchAll(/`keyspan ([^`]+)(?<!--help)`/g)].map(([, command = '']) => command);

test('the advice to drop --no-cluster names commands that work', MANY_STEPS, async () => {
  await using installation = await Installation.up('--no-cluster', ...OTHER_OPTIONS);
  const seed = installation.path('seed.json');
  writeFileSync(seed, JSON.stringify({ keys: [{ aliases: ['orders'] }] }));
  const commands = [
    ['key', 'create'],
    ['up', '--detach', '--seed', seed],
  ];
  const advice: string[][] = [];
  for (const command of commands)
    advice.push(listCommands((await installation.keyspan(...command)).stderr));
  const { stderr } = await installation.keyspan('restart', '--cloudhsm');
  for (const named of [...advice, listCommands(stderr)]) expect(named).toEqual(['down', 'up']);

  expect((await installation.keyspan('down')).code).toBe(0);
  const started = await installation.keyspan('up', '--detach', '--cloudhsm', ...OTHER_OPTIONS);
  expect(started.code, started.stderr).toBe(0);
  for (const command of commands)
    expect(await installation.keyspan(...command)).toMatchObject({ code: 0 });
});
