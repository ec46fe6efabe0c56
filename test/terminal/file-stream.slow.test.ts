import { spawnSync } from 'node:child_process';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { useCommands } from '../support/daemon/everyday.js';
import { inShell } from '../support/daemon/shell.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const { home, path, text, json } = useCommands({ xksPort: 0 });
const run = (script: string): ReturnType<typeof inShell> =>
  inShell(script, { env: { KEYSPAN_HOME: home, BACKUP: backup }, cwd: temporaryDirectory() });
let backup = '';

beforeAll(async () => {
  await text('key create --alias k');
  await text('key create --alias s --spec ECC_NIST_P256 --usage SIGN_VERIFY');
  backup = (await json('backup create')).id;
  const script = `echo hello | keyspan encrypt - --key k -o ${path('encrypted')}
    echo 'a long enough passphrase' > ${path('phrase')}`;
  await inShell(script, { env: { KEYSPAN_HOME: home } });
});

describe('an input that is the output', () => {
  test.each([
    ['encrypt f --key k >> f', 'Nothing was written', 'same'],
    ['encrypt - --key k < f >> f', 'Nothing was written', 'same'],
    ['encrypt f --key k -o /dev/fd/3 3>> hard', 'Nothing was written', 'same'],
    ['encrypt f --key k > f', 'the shell empties', ''],
    ['encrypt f --key k -o other > f', 'the shell empties', ''],
    ['decrypt f 1<> f', 'Nothing was written', 'same'],
    ['sign f --key s >> f', 'Nothing was written', 'same'],
    ['sign f --key s -o hard', 'is also an input', 'same'],
  ])('is refused in %s', async (command, message, state) => {
    const { stdout, stderr } = await run(`cp ${path('encrypted')} f; ln f hard; ulimit -f 1000
      keyspan ${command}; echo $?; cmp -s f ${path('encrypted')} && echo same`);
    expect(stderr).toContain(message);
    expect(stdout.trim()).toBe(`252\n${state}`.trim());
  });

  test('may be the log that a script is writing, if -o names another file', async () => {
    const { stdout } = await run(`{ echo hello; keyspan encrypt log --key k -o sealed; } > log
      keyspan decrypt sealed`);
    expect(stdout).toBe('hello\n');
  });

  test('may be replaced with -o, and may be a device', async () => {
    const { stdout } = await run(`echo hello > f; chmod 640 f
      keyspan encrypt f --key k -o f && keyspan decrypt f -o f && cat f
      keyspan encrypt - --key k < /dev/null > /dev/null && echo device`);
    expect(stdout).toBe('hello\ndevice\n');
  });
});

describe('with a stalled FIFO as the input', { tags: 'linux' }, () => {
  const STALLED = 'mkfifo fifo; exec 3<> fifo; mkdir out';

  test.each([
    ['TERM', 143],
    ['QUIT', 131],
  ])('SIG%s ends the command, and removes the partial file', async (signal, code) => {
    const { stdout } = await run(`${STALLED}
      "$node" "$program" encrypt fifo --key k -o out/f &
      until [ -n "$(ls -A out)" ]; do sleep 0.05; done
      kill -${signal} $!; wait $!; echo $?; ls -A out`);
    expect(stdout).toBe(`${code}\n`);
  });

  test('a refusal ends the command', async () => {
    const { stdout } = await run(`${STALLED}; keyspan encrypt fifo --key none -o out/f; echo $?`);
    expect(stdout).toBe('254\n');
  });
});

test('a pipe is read to its end, even if its writer has gone', async () => {
  const { stdout } = await run(`exec 3< <(echo hello); wait $!
    keyspan decrypt <(keyspan encrypt /dev/fd/3 --key k)`);
  expect(stdout).toBe('hello\n');
});

describe.each([
  [`decrypt ${path('encrypted')} -o client.key`, '640'],
  [`backup export $BACKUP --passphrase-file ${path('phrase')} -o client.key`, '600'],
  ['xks credential create -o client.key', '600'],
  ['cert issue --principal arn:aws:iam::123456789012:user/alice --out .', '600'],
])('%s', (command, mode) => {
  beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can give a file away'));
  const OTHERS = 'echo old > client.key; chown 60001:60002 client.key; chmod 640 client.key';

  test('keeps the owner and the group', async () => {
    const { stdout } = await run(`${OTHERS}
      keyspan ${command} > /dev/null && stat -c '%u:%g %a' client.key`);
    expect(stdout).toBe(`60001:60002 ${mode}\n`);
  });

  test('refuses a planted file', async () => {
    const { stdout, stderr } = await run(`chmod 1777 .; ${OTHERS}
      keyspan ${command} || cat client.key`);
    expect(stderr).toContain('user 60001 has put it into a shared folder');
    expect(stdout).toBe('old\n');
  });
});

describe.each([
  `decrypt ${path('encrypted')} -o out/f`,
  'xks credential create -o out/f',
  'key public-key s -o out/f',
])('%s', { tags: 'linux' }, (command) => {
  beforeEach(({ skip }) => {
    skip(spawnSync('unshare', ['-rm', 'true']).status !== 0, 'it needs a mount namespace');
  });
  const OLD = 'echo old > out/f; chmod 640 out/f';

  test.each([
    ['a mounted file', `${OLD}; mount --bind out/f out/f`, 'Mount its folder'],
    [
      'a full disk',
      `mount -t tmpfs -o size=64k none out; ${OLD}; cat /dev/zero > out/rest`,
      'the disk is full',
    ],
  ])('leaves the old content on %s', async (_, setUp, message) => {
    const { stdout, stderr } = await run(`mkdir out; export node program; export -f keyspan
      unshare -rm bash -c '${setUp}; keyspan ${command} || cat out/f; ls -A out | grep partial'`);
    expect(stderr).toContain(message);
    expect(stdout).toBe('old\n');
  });
});
