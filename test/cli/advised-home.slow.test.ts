// Advice for one home must not act on another, where a copy's ids exist too.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { openScene } from '../support/daemon/recovery-scene.js';
import { step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const USERS_TEXT = 'To fix it, run: keyspan up, or `keyspan down`';

test('advice names the home that was given, unless the shell has that home anyway', async () => {
  const { home, up, text, createKey, save } = await openScene();
  const other = join(temporaryDirectory(), 'home');
  const say = async (words: readonly string[], shellHome = other): Promise<string> => {
    const args = [...words, '--home', home.root];
    const { stdout, stderr } = await quickKeyspan(args, { home: shellHome });
    return stdout.toString() + stderr;
  };
  const expectAdvice = async (command: string, advised: string): Promise<void> => {
    const said = await say(command.split(' '));
    expect.soft(said).toContain(`keyspan --home ${home.root} ${advised}`);
    expect.soft(said).not.toMatch(/keyspan [a-z](?![^`]*--help)/);
  };

  await step('everyday commands', async () => {
    await expectAdvice('key list', 'key create');
    await expectAdvice('key-store list', 'key-store create');
    await expectAdvice('token list', 'restart');
    await createKey('app');
    await expectAdvice('key delete app --days 7', 'key delete');
    expect(await say(['key-store', 'list'], home.root)).toContain('keyspan key-store create');
  });

  await step("the user's own text", async () => {
    await say(['key', 'create', '--alias', 'own', '--description', USERS_TEXT]);
    expect(await say(['key', 'show', 'own'])).toContain(USERS_TEXT);
    expect(await say(['key', 'list'])).toContain(USERS_TEXT);
  });

  await step('an old store', async () => {
    const putOldBack = await save('store');
    await createKey('newer');
    await putOldBack();
    await up();
    await expectAdvice('status', 'store adopt');
    expect(await say(['status', '--json'])).not.toContain('--home');
    await expectAdvice('store adopt', 'cluster discard-unknown');
    await expectAdvice('cluster check', 'cluster discard-unknown --all');
  });

  await step('a stopped installation', async () => {
    await text('down');
    await expectAdvice('status', 'up --detach');
  });
});
