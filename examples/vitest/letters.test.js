import { CreateKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { connectKeyspan } from 'keyspan/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { open, seal } from './letters.js';

let keyspan;
let kms;
let keyId;
beforeAll(async () => {
  keyspan = await connectKeyspan();
  // this file gets its own account, so other tests cannot see its keys
  kms = new KMSClient((await keyspan.account()).aws);
  keyId = (await kms.send(new CreateKeyCommand())).KeyMetadata.KeyId;
});
afterAll(() => keyspan.stop());

test('a letter decrypts for its recipient', async () => {
  const letter = await seal(kms, { keyId, to: 'carol', text: 'Come at eight.' });
  expect(await open(kms, letter)).toBe('Come at eight.');
  await expect(open(kms, { ...letter, to: 'mallory' })).rejects.toThrow();
});

test("the sender's role cannot read letters", async () => {
  await keyspan.seed('seed.yaml');
  const sender = new KMSClient((await keyspan.as('role/sender')).aws);
  const letter = await seal(sender, { keyId: 'alias/letters', to: 'carol', text: 'Hello.' });
  await expect(open(sender, letter)).rejects.toThrow('not authorized to perform: kms:Decrypt');
});

test('no letter is lost when an HSM dies mid-request', async () => {
  const hsm = keyspan.hsm('a');
  const { pid } = await hsm.status();
  // the HSM dies after it generates the third data key, but before it responds
  const nth = 3;
  await keyspan.fault({ hsm: 'a', operation: 'data-key', when: 'after', nth, crash: true });
  const texts = Array.from({ length: 20 }, (_, number) => `letter ${number}`);
  const letters = [];
  for (const text of texts) letters.push(await seal(kms, { keyId, to: 'carol', text }));
  expect(await Promise.all(letters.map((letter) => open(kms, letter)))).toEqual(texts);
  await hsm.start();
  expect((await hsm.status()).pid).not.toBe(pid);
});
