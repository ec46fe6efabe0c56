// A daemon is left running while its program is moved or upgraded.
// @module-tag long
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ROOT = join(import.meta.dirname, '../../..');
const UP = ['up', '--detach', '--port', '0', '--hsms', '1'];

/** Starts a daemon from a copy of the build. */
function startCopy(version?: string, options: string[] = []) {
  const folder = temporaryDirectory();
  const [program, home] = [join(folder, 'program'), join(folder, 'home')];
  mkdirSync(program);
  for (const name of ['dist', 'native-config', 'softhsm']) {
    cpSync(join(ROOT, name), join(program, name), { recursive: true });
  }
  symlinkSync(join(ROOT, 'node_modules'), join(program, 'node_modules'));
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const changed = { ...manifest, version: version ?? manifest.version };
  writeFileSync(join(program, 'package.json'), JSON.stringify(changed));
  onTestFinished(async () => void (await keyspan(['down'], { home })));
  const command = [join(program, 'dist/cli/keyspan.cjs'), ...UP, ...options, '--home', home];
  execFileSync(process.execPath, command);
  return { program, home };
}

async function ask(home: string) {
  const commands = [UP, ['status'], ['doctor']];
  const outcomes = await Promise.all(commands.map((words) => keyspan(words, { home })));
  return {
    codes: outcomes.map(({ code }) => code),
    texts: outcomes.map(({ stdout, stderr }) => stdout.toString() + stderr),
  };
}

async function expectWarning(home: string, text: string, doctorCode: number): Promise<void> {
  const { codes, texts } = await ask(home);
  expect(codes).toEqual([0, 0, doctorCode]);
  for (const said of texts) expect(said).toMatch(new RegExp(`${text}[^]*keyspan restart`));
}

test('up, status and doctor notice changed program files', MANY_STEPS, async () => {
  const { program, home } = startCopy();
  const before = await ask(home);
  expect(before.texts.join()).not.toContain('keyspan restart');
  await step('a rebuild', async () => {
    writeFileSync(join(program, 'dist/daemon/program.cjs'), '\n', { flag: 'a' });
    await expectWarning(home, 'program files have changed', 0);
  });
  await step('a move', async () => {
    renameSync(program, `${program}.old`);
    await expectWarning(home, 'program files are gone', 1);
  });
  await step('the advised restart', async () => {
    expect((await keyspan(['restart'], { home })).code).toBe(0);
    expect((await ask(home)).texts.join()).not.toContain('keyspan restart');
  });
});

test(
  'another version is refused until one restart, which keeps the settings',
  MANY_STEPS,
  async () => {
    const { home } = startCopy('0.1.1', ['--enforce', '--token', 'test:1234']);
    const run = (words: string) => keyspan(words.split(' '), { home });
    const readSettings = async () =>
      JSON.parse(String((await run('status --json')).stdout)).settings;
    const before = await readSettings();
    await step('other commands', async () => {
      for (const words of ['up --detach', 'env', 'key list', 'hsm list', 'clock advance 1d']) {
        const { code, stderr } = await run(words);
        expect([words, code]).toEqual([words, 1]);
        expect(stderr).toMatch(/has version 0\.1\.1[^]*keyspan restart/);
      }
    });
    await step('the commands that work with any version', async () => {
      for (const words of ['status', 'doctor']) {
        expect(String((await run(words)).stdout)).toMatch(/version 0\.1\.1[^]*keyspan restart/);
      }
      expect((await run('logs --hsm a')).code).toBe(0);
    });
    await step('the restart', async () => {
      expect((await run('restart')).code).toBe(0);
      expect(await readSettings()).toEqual({
        ...before,
        port: expect.any(Number),
        hsms: expect.anything(),
      });
      expect(String((await run('env')).stdout)).toContain('1234');
    });
  },
);

test('up ends a daemon of another version if its home is gone', MANY_STEPS, async () => {
  const { home } = startCopy('0.1.1');
  // the daemon may write a file just as its folder is being removed
  await vi.waitFor(() => rmSync(home, { recursive: true }));
  const { stdout, stderr } = await keyspan(UP, { home });
  expect(stderr).toContain('Stopped the old daemon');
  expect(stdout.toString()).not.toContain('0.1.1');
});
