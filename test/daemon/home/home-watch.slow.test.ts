// A home is deleted, replaced or renamed while its daemon runs.
// @module-tag linux
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CreateAliasCommand, CreateKeyCommand, EncryptCommand } from '@aws-sdk/client-kms';
import { KMSClient } from '@aws-sdk/client-kms';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { findHome } from '../../../src/home/find-home.js';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { keyspan } from '../../support/daemon/command.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { Installation } from '../../support/daemon/installation.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';
import { sample } from '../../support/sample.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const UP = ['up', '--detach', '--port', '0', '--hsms', '2', '--json'];
const CHANGED = /home was deleted, replaced or renamed/;
const EXIT_MS = 40_000;

/** A stopped home whose only key has the alias `saved`. */
let saved: Installation;

beforeAll(async () => {
  saved = await Installation.up('--port', '0', '--hsms', '2');
  await saved.keyspan('key', 'create', '--alias', 'saved');
  await saved.keyspan('down');
});
afterAll(() => saved[Symbol.asyncDispose]());

async function run(home: string, ...words: string[]) {
  const { code, stdout, stderr } = await keyspan(words, { home });
  expect(code, stderr).toBe(0);
  return { stdout: stdout.toString(), stderr };
}

async function listAliases(home: string): Promise<string[]> {
  const { stdout } = await run(home, 'key', 'list');
  return [...stdout.matchAll(/alias\/(\w+)/g)].map(([, name]) => name!).sort();
}

/** Starts a copy of the saved home as `home`, and gives it a key and a bucket of its own. */
async function startCopy(...options: string[]) {
  const folder = temporaryDirectory();
  const [home, moved] = [join(folder, 'home'), join(folder, 'moved')];
  const shell = (script: string): string =>
    execFileSync('sh', ['-ec', script], {
      cwd: folder,
      env: { ...process.env, SAVED: saved.home },
      encoding: 'utf8',
    });
  onTestFinished(async () => {
    for (const path of [home, moved]) await keyspan(['down'], { home: path });
  });
  if (!options.includes('--ephemeral')) shell('cp -a "$SAVED" home');
  const { pid, endpoints, cluster } = JSON.parse((await run(home, ...UP, ...options)).stdout);
  const settings = {
    endpoint: endpoints.aws,
    region: 'us-east-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    maxAttempts: 1,
  };
  const kms = new KMSClient(settings);
  const s3 = new S3Client({ ...settings, forcePathStyle: true });
  const KeyId = (await kms.send(new CreateKeyCommand({}))).KeyMetadata!.KeyId!;
  const addAlias = (name: string) =>
    kms.send(new CreateAliasCommand({ AliasName: `alias/${name}`, TargetKeyId: KeyId }));
  const encrypt = () => kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('text') }));
  const putObject = () => s3.send(new PutObjectCommand({ Bucket: 'files', Key: 'a', Body: 'a' }));
  await addAlias('later');
  await encrypt();
  await s3.send(new CreateBucketCommand({ Bucket: 'files' }));
  const paths = findHome(home);
  await eventually(
    async () => (await callOperator(paths, 'PendingWork')).clusters.length === 0 || undefined,
    'an idle cluster',
  );
  await callOperator(paths, 'AuditHead');
  const hsms: number[] = cluster.hsms.map((hsm: { pid: number }) => hsm.pid);
  const describeFiles = (): string =>
    shell(
      'test -d home || exit 0; find home -type d | sort; ' +
        'find home -type f -exec sha1sum {} + | sort',
    );
  const createKey = () => kms.send(new CreateKeyCommand({}));
  const requests = { addAlias, encrypt, putObject, createKey };
  return { home, moved, pid: pid as number, hsms, shell, describeFiles, ...requests };
}

type Running = Awaited<ReturnType<typeof startCopy>>;

async function signal({ pid, hsms }: Running, name: NodeJS.Signals): Promise<void> {
  process.kill(pid, name);
  for (const each of [pid, ...hsms]) expect(await waitForExit(each, EXIT_MS)).toBe(true);
}

const TAR = 'tar -C "$SAVED" -cf - . | tar -C home -xf -';
const CHANGES = {
  'rm -rf': 'rm -rf home',
  'deleting its content': 'rm -rf home/*',
  'rm -rf and cp': 'rm -rf home; cp -a "$SAVED" home',
  'mv and cp': 'mv home moved; cp -a "$SAVED" home',
  tar: TAR,
  'cp over its files': 'cp -r "$SAVED"/. home',
};
type Change = keyof typeof CHANGES;
type Ending = 'up' | 'restart' | 'down' | 'SIGTERM';

const REGRESSIONS: [Change, Ending][] = [
  ['rm -rf', 'up'],
  ['rm -rf and cp', 'restart'],
  ['tar', 'down'],
  ['cp over its files', 'SIGTERM'],
];
const OTHERS = (Object.keys(CHANGES) as Change[])
  .flatMap((change) =>
    (['up', 'restart', 'down', 'SIGTERM'] as const).map((end): [Change, Ending] => [change, end]),
  )
  .filter((pair) => !REGRESSIONS.some((known) => known.join() === pair.join()));

test.each([...REGRESSIONS, ...sample(OTHERS, 1)])(
  'after %s the daemon changes nothing, until %s ends it',
  MANY_STEPS,
  async (change, ending) => {
    const running = await startCopy();
    const { home, pid, shell, describeFiles } = running;
    shell(CHANGES[change]);
    const kind = CHANGES[change].includes('SAVED') ? 'replaced' : 'deleted';
    const files = describeFiles();

    await step('changes are refused, and a key in memory still works', async () => {
      await expect(running.createKey()).rejects.toThrow(CHANGED);
      await expect(running.addAlias('refused')).rejects.toThrow(CHANGED);
      await expect(running.putObject()).rejects.toThrow(CHANGED);
      await running.encrypt();
    });
    await step('an HSM is not started again', async () => {
      process.kill(running.hsms[0]!, 'SIGKILL');
      const isExplained = async () => CHANGED.test((await run(home, 'status')).stdout) || undefined;
      await eventually(isExplained, "the HSM's reason");
      expect((await run(home, 'status')).stdout).not.toContain('Next step');
    });
    await step('status and doctor give the reason', async () => {
      const status = JSON.parse((await run(home, 'status', '--json')).stdout);
      expect(status).toMatchObject({ pid, state: 'DEGRADED', homeChange: kind });
      expect(status.warnings.join()).toContain(`${home} was ${kind}`);
      const doctor = await keyspan(['doctor'], { home });
      expect(doctor.stdout.toString()).toContain(`WRONG   ${home} was ${kind}`);
      expect(doctor.code).toBe(1);
      expect(describeFiles()).toBe(files);
    });
    await step('the daemon ends', async () => {
      if (ending === 'SIGTERM') return await signal(running, 'SIGTERM');
      const { stderr } = await run(home, ...(ending === 'up' ? UP : [ending]));
      expect(stderr).toContain(`the old daemon (process ${pid}), whose home had been ${kind}`);
      expect(await waitForExit(pid, 0)).toBe(true);
    });
    const isStopped = ending === 'down' || ending === 'SIGTERM';
    await step('only a new start writes', () => expect(describeFiles() === files).toBe(isStopped));
    if (isStopped) await run(home, ...UP);
    await step('what is in the folder now runs', async () => {
      expect(await listAliases(home)).toEqual(kind === 'replaced' ? ['saved'] : []);
      await run(home, 'key', 'create');
      await run(home, 'down', '--delete', '--yes');
      expect(existsSync(join(home, 'store'))).toBe(false);
    });
  },
);

test('a copy is noticed between any two commits, and can be repeated after a kill', async () => {
  const running = await startCopy();
  const { home, shell } = running;
  const copying = promisify(execFile)('cp', ['-a', `${saved.home}/.`, home]);
  const addUntilRefused = async (worker: string): Promise<void> => {
    for (let count = 0; count < 40; count += 1) await running.addAlias(`${worker}${count}`);
  };
  await Promise.allSettled([copying, addUntilRefused('a'), addUntilRefused('b')]);
  await expect(running.addAlias('refused')).rejects.toThrow(CHANGED);
  await signal(running, 'SIGKILL');
  shell('cp -a "$SAVED"/. home');
  await run(home, ...UP);
  expect(await listAliases(home)).toEqual(['saved']);
});

test('a daemon that crashes does not write to an overwritten database', async () => {
  const preload = join(temporaryDirectory(), 'crash.cjs');
  writeFileSync(preload, "process.on('SIGUSR2', () => { throw new Error('a crash'); });");
  vi.stubEnv('NODE_OPTIONS', `${process.env['NODE_OPTIONS'] ?? ''} --require "${preload}"`);
  const running = await startCopy().finally(() => vi.unstubAllEnvs());
  running.shell(CHANGES['cp over its files']);
  await signal(running, 'SIGUSR2');
  running.shell('cmp "$SAVED/store/store.db" home/store/store.db');
  await run(running.home, ...UP);
  expect(await listAliases(running.home)).toEqual(['saved']);
});

test('a deleted journal or key is reported, and nothing is lost', async () => {
  const { home, shell, addAlias } = await startCopy();
  shell('mv home/secrets/installation.key key');
  expect((await run(home, 'status')).stdout).toContain('installation.key is missing');
  shell('mv key home/secrets/installation.key; rm home/store/store.db-journal');
  await expect(addAlias('refused')).rejects.toThrow(CHANGED);
  await run(home, ...UP);
  expect(await listAliases(home)).toEqual(['later', 'saved']);
});

test('deleted tokens are reported, and a start does not replace a missing key', async () => {
  const { home, shell } = await startCopy();
  shell('mv home/hsms hsms');
  expect((await run(home, 'status')).stdout).toContain('hsms is missing');
  expect((await keyspan(['doctor'], { home })).code).toBe(1);
  shell('mv hsms home/hsms');
  const [first, second] = readdirSync(findHome(home).hsms).map((id) => `home/hsms/${id}/tokens`);
  shell(`mv ${first} first`);
  expect((await run(home, 'status')).stdout).not.toContain('has a token');
  shell(`mv ${second} second`);
  expect((await run(home, 'status')).stdout).toMatch(/no HSM of cluster-\w+ has a token/i);
  expect((await keyspan(['doctor'], { home })).code).toBe(1);
  shell(`mv first ${first}; mv second ${second}`);
  await run(home, 'down');
  shell('mv home/secrets secrets');
  expect((await keyspan(UP, { home })).stderr).toMatch(
    /StoreCorrupt.*installation\.key is missing/,
  );
  expect(existsSync(findHome(home).installationKey)).toBe(false);
  shell('cp -an secrets home');
  await run(home, ...UP);
  expect(await listAliases(home)).toEqual(['later', 'saved']);
});

test('the advice for deleted tokens recovers the keys that a backup has', async () => {
  const { home, shell } = await startCopy();
  await run(home, 'backup', 'create');
  shell('rm -r home/hsms/*/tokens');
  const { stdout } = await run(home, 'status');
  expect(stdout).toMatch(/has a token[^]*`keyspan down[^]*`keyspan up --recover/);
  await run(home, 'down');
  await run(home, ...UP, '--recover');
  await run(home, 'call', 'GenerateDataKey', '{"KeyId":"alias/later","KeySpec":"AES_256"}');
  expect((await run(home, 'status')).stdout).not.toContain('has a token');
});

test('a home that gets its name back creates keys again', async () => {
  const { shell, createKey } = await startCopy();
  shell('mv home moved');
  await expect(createKey()).rejects.toThrow(CHANGED);
  shell('mv moved home');
  await eventually(() => createKey().catch(() => undefined), 'a new key');
  await expect(createKey()).resolves.toHaveProperty('KeyMetadata');
});

test('a mistaken restart leaves the daemon of a deleted home running', async () => {
  const { home, pid, shell } = await startCopy();
  const { runtime, operatorSocket } = findHome(home);
  shell(CHANGES['rm -rf']);
  rmSync(runtime, { recursive: true });
  await eventually(async () => existsSync(operatorSocket) || undefined, 'the socket is back');
  const { stderr } = await keyspan(['restart', '--seed', join(home, 'missing')], { home });
  expect(stderr).toContain('ENOENT');
  expect(await waitForExit(pid, 0)).toBe(false);
  const { stdout } = await run(home, 'down', '--delete', '--yes', '--json');
  expect(JSON.parse(stdout)).toEqual({ state: 'STOPPED', deleted: true });
});

test('up does not replace the installation of a surrounding command', async () => {
  const script = 'rm -rf "$KEYSPAN_HOME"; "$0" "$1" up --detach';
  const program = [testedNode(), testedFile('dist/cli/keyspan.cjs')];
  const { stderr } = await keyspan(['run', '--hsms', '1', '--', 'sh', '-c', script, ...program]);
  expect(stderr).toContain('belongs to a command or a test that is still running');
});

test('a renamed home keeps its records, and its old path gets no files', MANY_STEPS, async () => {
  const running = await startCopy();
  const { home, moved, pid, shell } = running;
  shell('mv home moved');
  await running.addAlias('renamed');
  await running.encrypt();
  await expect(running.createKey()).rejects.toThrow(CHANGED);
  await expect(running.putObject()).rejects.toMatchObject({ $fault: 'server' });
  const underNewName = await run(moved, ...UP);
  expect(JSON.parse(underNewName.stdout)).toMatchObject({ pid, state: 'READY' });
  expect(underNewName.stdout).toContain(`keyspan restart --home ${moved}`);
  expect(existsSync(home)).toBe(false);

  expect((await run(home, ...UP)).stderr).toContain(`renamed to ${moved}`);
  expect(await listAliases(home)).toEqual([]);
  await run(moved, ...UP);
  expect(await listAliases(moved)).toEqual(['later', 'renamed', 'saved']);
  await run(moved, 'cluster', 'check');
});

test('an ephemeral daemon does not delete the home that has taken its place', async () => {
  const running = await startCopy('--ephemeral');
  running.shell(CHANGES['rm -rf and cp']);
  const files = running.describeFiles();
  await expect(running.createKey()).rejects.toThrow(CHANGED);
  await running.addAlias('remembered');
  await signal(running, 'SIGTERM');
  expect(running.describeFiles()).toBe(files);
});

test('reading, touching or linking the files is no change', async () => {
  const running = await startCopy();
  symlinkSync(running.home, running.moved);
  running.shell('find home -exec touch -c {} +; chmod -R go= home; cp -al home links || true');
  await running.createKey();
  const status = JSON.parse((await run(running.moved, 'status', '--json')).stdout);
  expect(status).not.toHaveProperty('homeChange');
});

test('on overlayfs and through a link, only a real change counts', MANY_STEPS, ({ skip }) => {
  const folder = temporaryDirectory();
  const mount = `mkdir -p lower upper work merged
    mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work,userxattr overlay merged`;
  const isolated = (script: string) =>
    spawnSync('unshare', ['-rm', 'sh', '-ec', script], {
      cwd: folder,
      env: { ...process.env, SAVED: saved.home, KEYSPAN_HOME: join(folder, 'link') },
      encoding: 'utf8',
    });
  skip(isolated(mount).status !== 0, 'this user cannot mount an overlay');
  const { stdout, stderr, status } = isolated(`cp -a "$SAVED" lower/home; ${mount}
    ln -s merged/home link
    keyspan() { "${testedNode()}" "${testedFile('dist/cli/keyspan.cjs')}" "$@"; }
    trap 'keyspan down' EXIT
    keyspan ${UP.join(' ')} >/dev/null
    keyspan key create --alias later >/dev/null
    (cd merged; ${TAR})
    if keyspan key create; then exit 1; fi
    keyspan ${UP.join(' ')} >/dev/null
    keyspan key list`);
  expect(status, stderr).toBe(0);
  expect(stderr).toMatch(CHANGED);
  expect(stdout.match(/alias\/\w+/g)).toEqual(['alias/saved']);
});
