import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { useCommands } from '../support/daemon/everyday.js';
import { inShell } from '../support/daemon/shell.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const { home, path, text } = useCommands({ xksPort: 0 });
const run = (script: string): ReturnType<typeof inShell> =>
  inShell(script, { env: { KEYSPAN_HOME: home }, cwd: temporaryDirectory() });

beforeAll(async () => {
  await text('key create --alias k');
  const script = `echo hello | keyspan encrypt - --key k -o ${path('encrypted')}`;
  await inShell(script, { env: { KEYSPAN_HOME: home } });
});

// one command for the streaming writer, and one for the writer of short outputs
describe.each([
  [`decrypt ${path('encrypted')} -o`, 'hello'],
  ['pkcs11 config module --out', '# Keyspan[^]*sock'],
])('%s', (command, content) => {
  const between = (write: string, redirection: string, fd = 1): string =>
    `{ echo earlier >&${fd}; ${write}; echo later >&${fd}; } ${redirection} log; cat log`;

  test.each([
    ['/dev/stdout', between('OUT /dev/stdout --json', '>>')],
    ['/dev/stdout without appending', between('OUT /dev/stdout', '>')],
    ['/dev/stderr', between('OUT /dev/stderr', '2>', 2)],
    ['/dev/fd/3', between('OUT /dev/fd/3', '3>', 3)],
    ['a copy of standard output', between('OUT /dev/fd/3 --json 3>&1', '| cat >')],
    ["the shell's descriptor", between('OUT /proc/$$/fd/3', '3>>', 3)],
    ['a link to /dev/stdout', `ln -s /dev/stdout link; ${between('OUT link', '>')}`],
    ['a FIFO', 'mkfifo fifo; echo earlier; OUT fifo & cat fifo; test -p fifo && echo later'],
    [
      'a link to a file that does not exist yet',
      'mkdir a; ln -s ../b a/link; OUT a/link; echo earlier; cat b; test -L a/link && echo later',
    ],
  ])('writes through %s', async (_, script) => {
    const { stdout, stderr } = await run(script.replace('OUT', `keyspan ${command}`));
    expect(stderr).toBe('');
    expect(stdout).toMatch(new RegExp(`^earlier\n${content}\nlater\n$`));
  });
});

test('descriptors that the shell did not open are refused', async () => {
  const { stdout, stderr } = await run(
    'for fd in 3 4 5 6 7 99; do keyspan pkcs11 config module --out /dev/fd/$fd; done',
  );
  expect(stdout).toBe('');
  expect(stderr.match(/The file \/dev\/fd\/\d+ cannot be written/g)).toHaveLength(6);
});

test('a secret on standard output is not followed by a message, and changes no mode', async () => {
  const { stdout } = await run(`echo earlier > log; chmod 644 log
    keyspan xks credential create --out /dev/stdout >> log; stat -c %a log; cat log`);
  expect(stdout).toMatch(/^644\nearlier\n\{[^]*RawSecretAccessKey[^]*\}\n$/);
});

test('cert issue writes through a link, and makes the key private', async () => {
  const key = join('out', 'client.key');
  const { stdout } = await run(`mkdir out; echo old > real; ln -s ../real ${key}
    keyspan cert issue --principal arn:aws:iam::123456789012:user/alice --out out > /dev/null
    stat -c %a real; cat real`);
  expect(stdout).toMatch(/^600\n-----BEGIN PRIVATE KEY-----\n/);
});
