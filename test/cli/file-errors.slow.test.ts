import { writeFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { useCommands } from '../support/daemon/everyday.js';

const { path, run, text } = useCommands();
beforeAll(async () => {
  writeFileSync(path('file'), 'long enough');
  await text('key create --alias k');
});

/** FILE is an existing file, and NONE is a file in a folder that does not exist. */
test.each([
  ['call ListKeys file://NONE', 'there is no such file'],
  ['call ListKeys file://FOLDER', 'it is a folder'],
  ['call ListKeys file:///dev/null', 'it is empty'],
  ['call Encrypt {"Plaintext":"fileb://NONE"}', 'there is no such file'],
  ['encrypt NONE --key k -o /dev/null', 'there is no such file'],
  ['encrypt FILE --key k -o NONE', 'there is no such folder'],
  ['encrypt FILE --key k -o /dev/full', 'the disk is full'],
  ['decrypt FILE -o /dev/null', 'the file was not written by keyspan encrypt'],
  ['verify FILE --signature NONE --key k', 'there is no such file'],
  ['up --seed NONE', 'there is no such file'],
  [
    'cert issue --principal arn:aws:iam::123456789012:user/alice --out FILE/x',
    'a part of its path is not a folder',
  ],
  ['pkcs11 config nss --out NONE', 'there is no such folder'],
  ['backup import FILE --passphrase-file NONE', 'there is no such file'],
  ['backup export x -o x --passphrase-file FOLDER', 'it is a folder'],
])('%s names the file and the reason', async (command, why) => {
  const paths = {
    FILE: path('file'),
    FOLDER: path(''),
    NONE: path('none/x'),
  };
  const words = command
    .split(' ')
    .map((word) => word.replace(/FILE|FOLDER|NONE/, (name) => paths[name as 'FILE']));
  const { code, stderr } = await run(words);
  expect([1, 252]).toContain(code);
  const { error } = JSON.parse(stderr) as { error: { message: string } };
  expect(error.message).toContain(why);
  const named = [...Object.values(paths), '/dev/'].some((one) => error.message.includes(one));
  expect(named, error.message).toBe(true);
});

test('deeply nested input is refused without a stack overflow', async () => {
  const deep = `{"a":${'['.repeat(5_000)}${']'.repeat(5_000)}}`;
  const { code, stderr } = await run(['call', 'ListKeys', deep]);
  expect(code).toBe(252);
  expect(JSON.parse(stderr)).toMatchObject({
    error: { message: expect.stringContaining('nested more than 64 deep') as string },
  });
});
