import { join } from 'node:path';
import { expect } from 'vitest';
import { temporaryDirectory } from '../temporary-directory.js';
import { keyspan } from './command.js';

/** Runs `keyspan cert issue --out`, by default for the account's root, and returns the folder. */
export async function issueFolder(
  home: string,
  { principal = 'root', endpoint = '' } = {},
): Promise<string> {
  const folder = join(temporaryDirectory(), 'client');
  const words = ['--principal', `arn:aws:iam::123456789012:${principal}`, '--out', folder];
  if (endpoint) words.push('--endpoint', endpoint);
  const { code, stderr } = await keyspan(['cert', 'issue', ...words], { home });
  expect(code, stderr).toBe(0);
  return folder;
}
