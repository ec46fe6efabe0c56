import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { Installation } from '../daemon/installation.js';
import { quickKeyspan } from '../daemon/quick-command.js';
import { expectWalkthrough } from './walkthrough.js';

/** The commands in a page's text, outside its blocks, that stop or delete an installation. */
const listCleanUps = (page: string): string[] =>
  readFileSync(packageFile(page), 'utf8').match(/(?<=`)keyspan down[^`]*(?=`)/g) ?? [];

/**
 * Like `expectWalkthrough`, for a reader whose shell points at an everyday installation, as it does
 * after the README's examples. The tutorial and its clean-up must leave that installation alone.
 */
export async function expectTutorial(
  pages: readonly string[],
  run: (script: string) => Promise<string>,
): Promise<void> {
  await using everyday = await Installation.up('--hsms=1', '--port=0');
  const call = async (action: string, request: object = {}) => {
    const words = ['call', action, JSON.stringify(request)];
    const { code, stdout, stderr } = await quickKeyspan(words, { home: everyday.home });
    expect(code, stderr).toBe(0);
    return JSON.parse(String(stdout));
  };
  const { KeyId } = (await call('CreateKey')).KeyMetadata;
  const { CiphertextBlob } = await call('Encrypt', { KeyId, Plaintext: 'aGk=' });
  const keys = await call('ListKeys');

  const useEveryday = `eval "$(keyspan env --home '${everyday.home}')"`;
  // a reader may clean up later, in a shell that has lost the tutorial's variables
  const cleanUps = [...new Set(pages.flatMap(listCleanUps))].map(
    (command) => `(${useEveryday}; ${command} > /dev/null)`,
  );
  await expectWalkthrough(pages, (script) => run([useEveryday, script, ...cleanUps].join('\n')));

  expect((await call('Decrypt', { CiphertextBlob })).Plaintext).toBe('aGk=');
  expect(await call('ListKeys')).toEqual(keys);
}
