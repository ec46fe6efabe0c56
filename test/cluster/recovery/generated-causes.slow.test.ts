// Breaks a home with random sets of causes, and then does only what the messages say.
import {
  cpSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { openScene } from '../../support/daemon/recovery-scene.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { needsOneMachine, NO_RECOVERING_START } from '../../support/machines/follower.js';
import { sampleSize } from '../../support/sample.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const STARTS_MAX = 8;
const remove = (path: string): void => rmSync(path, { recursive: true, force: true });

/** What can happen to an HSM's folder. A harmless cause returns the function that removes it. */
const TOKEN_CAUSES = {
  untouched: () => undefined,
  deleted: (folder) => remove(folder),
  overwritten: (folder) => {
    const [token] = readdirSync(join(folder, 'tokens'));
    for (const name of ['token.object', 'token.copy']) {
      writeFileSync(join(folder, 'tokens', token, name), Buffer.alloc(320, 0xff));
    }
  },
  // as Keyspan 0.10.0 could do to a healthy token
  setAside: (folder) => renameSync(folder, `${folder}.damaged-1`),
  unmounted: (folder) => {
    const disk = join(temporaryDirectory(), 'disk');
    renameSync(folder, `${disk}-away`);
    symlinkSync(disk, folder);
    return () => renameSync(`${disk}-away`, disk);
  },
  strayFolder: (folder) => {
    mkdirSync(join(folder, 'tokens/lost+found'));
    return () => remove(join(folder, 'tokens/lost+found'));
  },
  // unlike a file's mode, this also stops root
  unwritable: (folder) => {
    remove(join(folder, 'torn'));
    writeFileSync(join(folder, 'torn'), '');
    return () => remove(join(folder, 'torn'));
  },
};
const isDestroyed = (cause: string): boolean => cause === 'deleted' || cause === 'overwritten';

const tokenCause = fc.constantFrom(...Object.keys(TOKEN_CAUSES));
const anyCauses = fc.record({
  tokens: fc.tuple(tokenCause, tokenCause),
  backups: fc.constantFrom('intact', 'damaged', 'deleted'),
  machine: fc.subarray(['library', 'setting', 'port']),
});
const REGRESSIONS = [
  { tokens: ['untouched', 'untouched'], backups: 'intact', machine: ['library'] },
  { tokens: ['setAside', 'overwritten'], backups: 'intact', machine: ['port'] },
  { tokens: ['setAside', 'deleted'], backups: 'damaged', machine: [] },
  { tokens: ['deleted', 'overwritten'], backups: 'deleted', machine: [] },
  { tokens: ['strayFolder', 'unmounted'], backups: 'intact', machine: [] },
];

/** A stopped home with an exported backup, a key that is newer than it, and one deleted since. */
async function prepareHome() {
  const scene = await openScene({ hsms: 2 });
  const { text, run, home, createKey } = scene;
  const folder = temporaryDirectory();
  const passphrase = join(folder, 'passphrase');
  writeFileSync(passphrase, 'a long passphrase');
  const exported = `${folder}/exported --passphrase-file ${passphrase}`;
  const saved = await createKey('saved');
  const deleted = await createKey('deleted');
  const backup = await text('backup create');
  await text(`backup export ${backup} -o ${exported}`);
  await text('key delete deleted --days 7');
  await text('clock advance 8d');
  await expect
    .poll(async () => (await run('key show deleted')).said)
    .toContain('NotFoundException');
  const late = await createKey('late');
  await scene.daemon.down();
  scene.damageAllBut(backup);
  cpSync(home.root, join(folder, 'home'), { recursive: true });

  const reset = (): void => {
    remove(home.root);
    cpSync(join(folder, 'home'), home.root, { recursive: true });
  };
  return { ...scene, exported, reset, keys: { saved, late, deleted } };
}

async function takePort(): Promise<string> {
  const server = createServer();
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return String(server.address().port);
}

/** @returns the start's variables, and each harmless cause with the words that must point to it */
async function breakHome({ home, damageAllBut }, { tokens, backups, machine }) {
  const env = {};
  const obstacles = readdirSync(home.hsms).flatMap((hsm, at) => {
    const fix = TOKEN_CAUSES[tokens[at]](join(home.hsms, hsm));
    return fix ? { hint: new RegExp(`The token of ${hsm} (is|may be) intact`), fix } : [];
  });
  const setVariable = (name: string, value: string, hint: string): void => {
    env[name] = value;
    obstacles.push({ hint: new RegExp(hint), fix: () => delete env[name] });
  };
  if (machine.includes('library')) setVariable('KEYSPAN_HSM_MODULE', '/bin/sh', 'HSM_MODULE');
  if (machine.includes('setting')) setVariable('KEYSPAN_PASSWORD_COST', 'x', 'PASSWORD_COST');
  if (machine.includes('port')) {
    const port = await takePort();
    setVariable('KEYSPAN_XKS_PORT', port, `\\b${port}\\b`);
  }
  if (backups === 'damaged') damageAllBut();
  if (backups === 'deleted') remove(home.backups);
  return { env, obstacles: new Set(obstacles) };
}

const listSetAside = ({ hsms }): string[] =>
  readdirSync(hsms).filter((name) => /\.damaged-\d{2}/.test(name));

/** Begins with `--recover`, as an impatient operator would. */
async function followMessages({ home, run, exported }, { env, obstacles }): Promise<void> {
  let command = 'up --recover';
  for (let starts = 0; starts < STARTS_MAX; starts += 1) {
    const before = listSetAside(home).length;
    const words = `${command} --detach --port 0`.split(' ');
    const { stderr } = await keyspan(words, { home: home.root, env });
    const said = stderr.replaceAll(/^The latest problems in .*\n( {2}.*\n)*/gm, '');
    if (listSetAside(home).length > before) expect(said).toContain('.damaged-');
    if ((await run('key list')).code === 0) return;

    const named = [...obstacles].filter(({ hint }) => hint.test(said));
    for (const obstacle of named) {
      obstacle.fix();
      obstacles.delete(obstacle);
    }
    const advised = /Next, run `keyspan (.*?)`/.exec(said)?.[1];
    expect(advised ?? named[0], said).toBeDefined();
    command = advised?.replace('FILE', exported) ?? 'up';
  }
  expect.unreachable('the messages lead in a circle');
}

test('whatever stops a start, following the messages loses no key', MANY_STEPS, async () => {
  needsOneMachine(NO_RECOVERING_START);
  const scene = await prepareHome();
  const { home, keys, run } = scene;
  const down = () => keyspan(['down'], { home: home.root });
  const property = fc.property(anyCauses, async (causes) => {
    scene.reset();
    try {
      await followMessages(scene, await breakHome(scene, causes));
      const advised = /keyspan (cluster recover-lost.*)/.exec((await run('status')).said)?.[1];
      if (advised) await run(advised);

      expect(await keys.saved()).toBe(true);
      expect(await keys.late()).toBe(!causes.tokens.every(isDestroyed));
      expect(await keys.deleted()).toBe(false);
      const { hsms } = JSON.parse((await run('cluster check --json')).stdout);
      expect(hsms).toMatchObject([{ unknown: 0 }, { unknown: 0 }]);
      const isAnyInPlace = causes.tokens.some(
        (cause) => !isDestroyed(cause) && cause !== 'setAside',
      );
      if (isAnyInPlace) expect(listSetAside(home)).toEqual([]);
    } finally {
      await down();
    }
  });
  const examples = REGRESSIONS.map((causes) => [causes]);
  const numRuns = examples.length + sampleSize(3, 20);
  await fc.assert(property, { seed: fuzzSeed(), examples, numRuns, endOnFailure: true });
});
