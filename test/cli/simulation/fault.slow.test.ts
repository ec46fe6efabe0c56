import { expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';

const { run, text, json } = useCommands();

test('one fault is cleared, and the others stay', async () => {
  const { id } = await json('fault add --action kms:Sign --drop');
  await text('fault add --action kms:Verify --drop');
  for (const place of ['a', 'next', 'daemon'])
    await text(`fault add --hsm ${place} --nth 99999 --drop`);
  await text(`fault clear ${id}`);
  expect((await run(`fault clear ${id}`)).stderr).toContain(`There is no fault ${id}`);
  for (const place of ['daemon', 'next', 'a']) {
    const before = await json('fault list');
    await text(`fault clear ${before.at(place === 'a' ? -1 : 1).id} --hsm ${place}`);
    expect(await json('fault list')).toHaveLength(before.length - 1);
  }
  expect(await json('fault list')).toMatchObject([{ operation: 'kms:Verify' }]);
  await text('fault clear');
});

test('a wrong operation gets a short answer', async () => {
  const { stderr } = await run('fault add --hsm a --operation encrpt --drop');
  expect(stderr).toContain('Did you mean encrypt?');
  expect(stderr.length).toBeLessThan(300);
});

test.each([
  ['a --operation help', /--operation takes one of: .*encrypt/],
  ['next --operation encrpt', /Did you mean encrypt\?/],
  ['daemon --operation help', /--operation takes one of: .*create\.made/],
  ['daemon --operation create.made', /exactly one of --delay/],
  ['a --operation encrypt', /exactly one of --delay/],
])('--hsm %s has its operation checked before its missing effect', async (words, message) => {
  const { code, stderr } = await run(`fault add --hsm ${words}`);
  expect(stderr).toMatch(message);
  expect(code).toBe(252);
});
