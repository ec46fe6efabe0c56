// The daemon reads and checks seeds. A test needs to know only two things about one in advance.
import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { LIMITS } from '../core/limits.js';
import { readInputFile } from '../core/text/input-file.js';
import { replacePolicyPaths } from '../protocol/seed-policy-paths.js';

/** the path of a seed file, or its content */
type GivenSeed = string | object | undefined;

export async function hasTokens(seed: GivenSeed): Promise<boolean> {
  const { tokens } = ((await readSeed(seed, /tokens/)) ?? {}) as { tokens?: unknown };
  return Array.isArray(tokens) && tokens.length > 0;
}

export async function listPolicyFiles(seed: GivenSeed): Promise<string[]> {
  const files: string[] = [];
  const content = structuredClone(await readSeed(seed, /polic|trust/));
  replacePolicyPaths(content, typeof seed === 'string' ? dirname(seed) : '.', (path) =>
    files.push(path),
  );
  return files;
}

/** Parses only a file that has one of the words. A pipe could not be read again. */
async function readSeed(seed: GivenSeed, words: RegExp): Promise<unknown> {
  if (typeof seed !== 'string') return seed;
  try {
    const text = statSync(seed).isFile() ? readInputFile(seed, LIMITS.seed_file_max_bytes) : '';
    if (!words.test(text)) return undefined;
    return await (await import('../core/text/input-yaml.js')).parseInputYaml(text);
  } catch {
    // the daemon reports what is wrong with the file
    return undefined;
  }
}
