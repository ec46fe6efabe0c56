// @module-tag linux
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readAddresses } from '../../src/client/address-sources.js';
import { findRunning, isRunning } from '../../src/core/processes/process-identity.js';
import { findHome } from '../../src/home/find-home.js';
import { findDaemon } from '../../src/home/home-processes.js';
import { HomeLock } from '../../src/home/home-lock.js';
import { applicationModule } from '../../src/native-files/own-module.js';
import { keyspan } from '../support/daemon/command.js';
import { testedFile, testedNode } from '../support/daemon/tested-copy.js';
import { MANY_STEPS, step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const UP = ['up', '--detach', '--port', '0', '--hsms', '2'];

async function run(home: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await keyspan(words, { home });
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

/** Returns a function that names homes in one folder. They are stopped after the test. */
function openFolder(): (name: string) => string {
  const folder = temporaryDirectory();
  onTestFinished(async () => {
    await Promise.all(readdirSync(folder).map((name) => keyspan(['down'], { home: at(name) })));
  });
  const at = (name: string): string => join(folder, name);
  return at;
}

function copy(from: string, to: string): string {
  // a running daemon may remove a temporary file meanwhile
  spawnSync('cp', ['-a', from, to]);
  expect(existsSync(join(to, 'daemon.json'))).toBe(true);
  return to;
}

const listProcessFiles = (home: string): string[] => [
  join(home, 'daemon.json'),
  ...readdirSync(join(home, 'hsms')).map((hsm) => join(home, 'hsms', hsm, 'pid')),
];

const listProcesses = (home: string) => listProcessFiles(home).flatMap((f) => findRunning(f) ?? []);

async function isReachedByModule(home: string): Promise<boolean> {
  const { path } = await applicationModule();
  const env = { ...process.env, KEYSPAN_HOME: home };
  const { stdout } = spawnSync('pkcs11-tool', ['--module', path, '-L'], { env, encoding: 'utf8' });
  return stdout.includes('token label');
}

describe('beside a running home', () => {
  test('nothing that is done to a copy reaches the original', MANY_STEPS, async () => {
    const at = openFolder();
    const home = at('home');
    await run(home, ...UP);
    await run(home, 'key', 'create', '--alias', 'app');
    const processes = listProcesses(home);
    expect(processes).toHaveLength(3);

    await step('a copy is not running', async () => {
      using _lock = await HomeLock.take(findHome(home), 'restarting', { timeoutMs: 1_000 });
      const idle = copy(home, at('idle'));
      for (const words of [['key', 'delete', 'app', '--days', '7'], ['env']]) {
        expect((await keyspan(words, { home: idle })).stderr).toContain('no daemon is running');
      }
      expect(await readAddresses({ home: idle, awsEndpoint: '' }, hasHsms)).toBeUndefined();
      expect([await isReachedByModule(home), await isReachedByModule(idle)]).toEqual([true, false]);
      expect(await run(idle, 'down', '--timeout', '5')).toContain('Nothing was running');
      await run(idle, 'down', '--delete', '--yes');
    });

    await step('a copy runs beside it, and deletes its own key', async () => {
      const rehearsal = copy(home, at('rehearsal'));
      await run(rehearsal, 'restart');
      await run(rehearsal, 'key', 'delete', 'app', '--days', '7');
      await run(rehearsal, 'clock', 'advance', '8d');
      await run(rehearsal, 'down', '--delete', '--yes');
      expect(processes.filter(isRunning)).toEqual(processes);
      await run(home, 'call', 'Encrypt', '{"KeyId": "alias/app", "Plaintext": "aGk="}');
    });

    await step('a hung daemon is still only the original’s', async () => {
      const [{ pid }] = processes;
      process.kill(pid, 'SIGSTOP');
      try {
        const hung = copy(home, at('hung'));
        expect(await run(hung, 'down', '--timeout', '5')).toContain('Nothing was running');
        expect(findDaemon(findHome(home))?.pid).toBe(pid);
      } finally {
        process.kill(pid, 'SIGCONT');
      }
    });

    await step('a copy stays one when the original stops and starts', async () => {
      const [early, late] = [copy(home, at('early')), copy(home, at('late'))];
      await run(home, 'down');
      await run(early, ...UP);
      await run(home, ...UP);
      expect(await run(late, 'down')).toContain('Nothing was running');
      expect(listProcesses(home)).toHaveLength(3);
    });
  });

  test('a link and a moved home are the same home', MANY_STEPS, async () => {
    const at = openFolder();
    await run(at('home'), ...UP);
    symlinkSync(at('home'), at('link'));
    await run(at('link'), 'key', 'create');

    renameSync(at('home'), at('moved'));
    expect(await run(copy(at('moved'), at('copy')), 'down')).toContain('Nothing was running');
    const processes = listProcesses(at('moved'));
    await run(at('copy'), ...UP);
    expect(processes.filter(isRunning)).toHaveLength(3);
    expect(await run(at('moved'), 'down')).toContain('Stopped');
  });
});

const hasHsms = ({ hsms }: { hsms: readonly unknown[] }): boolean => hsms.length > 0;

test('a bind mount is the same home', async ({ skip }) => {
  skip(spawnSync('unshare', ['-rm', 'true']).status !== 0, 'this user cannot mount folders');
  const at = openFolder();
  await run(at('home'), ...UP);
  mkdirSync(at('mount'));
  const script = 'mount --bind "$0" "$1" && "$2" "$3" down --home "$1"';
  const words = [at('home'), at('mount'), testedNode(), testedFile('dist/cli/keyspan.cjs')];
  const said = execFileSync('unshare', ['-rm', 'sh', '-c', script, ...words], { encoding: 'utf8' });
  expect(said).toContain('Stopped');
});

test("a copy gets its own client of AWS's layout", MANY_STEPS, async () => {
  const at = openFolder();
  await run(at('home'), ...UP, '--cloudhsm');
  await run(copy(at('home'), at('copy')), ...UP, '--cloudhsm');
  const found = spawnSync('grep', ['-rlF', at('home'), at('copy/public'), at('copy/hsms')]);
  expect(found.stdout.toString()).toBe('');
  expect(await run(at('copy'), 'env')).toContain(at('copy/public/cloudhsm'));
});

test('a copy of an ephemeral home starts empty beside it', MANY_STEPS, async () => {
  const at = openFolder();
  await run(at('home'), ...UP, '--ephemeral');
  await run(copy(at('home'), at('copy')), ...UP, '--ephemeral');
  expect(listProcesses(at('home'))).toHaveLength(3);
});

test("a shell with the original's variables can work on a copy", MANY_STEPS, async () => {
  const at = openFolder();
  await run(at('home'), ...UP, '--cloudhsm', '--softhsm');
  const variables = await run(at('home'), 'env', '--tls');
  const inShell = (script: string) => {
    const program = `keyspan() { "$NODE" "$CLI" "$@"; }\n${variables}\n${script}`;
    const env = { ...process.env, NODE: testedNode(), CLI: testedFile('dist/cli/keyspan.cjs') };
    return spawnSync('bash', ['-ec', program], { env, cwd: at('.'), encoding: 'utf8' });
  };
  expect(inShell('cloudhsm-cli key list').status).toBe(0);
  copy(at('home'), at('copy'));

  await step('nothing falls back to the original while the copy is stopped', async () => {
    for (const [command, reason] of [
      ['copy/public/cloudhsm/bin/cloudhsm-cli key list', 'belongs to another home'],
      ['keyspan pkcs11 stdio --home copy', 'No daemon is listening'],
      ['keyspan pkcs11 forward --home copy --listen /none/socket', 'names another home'],
    ]) {
      expect(inShell(command).stderr).toContain(reason);
    }
    expect(inShell('keyspan pkcs11 show').stdout).toContain('cluster-');
    expect(inShell('keyspan pkcs11 show --home copy').stdout).not.toContain('cluster-');
  });

  await step("a temporary installation's command does not get the original's client", async () => {
    const { stdout } = inShell('keyspan run --hsms 1 -- env');
    expect(stdout).toContain('KEYSPAN_HOME=');
    expect(stdout).not.toContain(at('home/public/cloudhsm'));
    const { stderr } = inShell('keyspan run --hsms 1 -- configure-cli --help');
    expect(stderr).toMatch(/no program configure-cli on the PATH.* Add --cloudhsm/s);
  });

  await step("env removes the original's values, and keeps the user's", async () => {
    await run(at('copy'), ...UP);
    const own =
      'export HSM_USER=ann OPENSSL_ENGINES=/my/engines PATH=/my/public/cloudhsm/bin:$PATH';
    const { stdout } = inShell(`${own}; export KEYSPAN_HOME=copy; eval "$(keyspan env)"; env`);
    expect(stdout).not.toContain(at('home'));
    expect(stdout).not.toContain(findHome(at('home')).runtime);
    expect(stdout.split('\n')).toEqual(
      expect.arrayContaining([
        'HSM_USER=ann',
        'OPENSSL_ENGINES=/my/engines',
        `PATH=/my/public/cloudhsm/bin:${process.env['PATH']}`,
      ]),
    );
  });

  await step("a stopped home's client does not reach a copy at the same addresses", async () => {
    await run(at('home'), 'down');
    execFileSync('cp', ['-a', at('home'), at('successor')]);
    await run(at('successor'), ...UP);
    expect(inShell('cloudhsm-cli key list').status).toBe(1);
  });
});

test('down --delete refuses a home that is a link, and names the links inside one', async () => {
  const at = openFolder();
  await run(at('home'), ...UP);
  await run(at('home'), 'down');
  symlinkSync(at('home'), at('link'));
  const refused = await keyspan(['down', '--delete', '--yes'], { home: at('link') });
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining(at('home'))]);

  const tokens = join(at('home'), 'hsms', readdirSync(join(at('home'), 'hsms'))[0]!, 'tokens');
  renameSync(tokens, at('tokens'));
  symlinkSync(at('tokens'), tokens);
  const { stdout, stderr } = await keyspan(['down', '--delete', '--yes'], { home: at('home') });
  expect(String(stdout)).not.toContain('all its keys');
  expect(stderr).toContain(`${at('tokens')} was kept`);
  expect(readdirSync(at('tokens'))).toHaveLength(1);
});
