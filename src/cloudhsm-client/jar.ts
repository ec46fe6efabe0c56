// The JCE provider's jar, whose file name has the version that a build expects of AWS's.
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { provideArtifact } from '../native-files/lookup.js';
import { CLOUDHSM_LIBRARY } from '../protocol/keyspan/cloudhsm-client.js';
import { usageError } from './cli/context.js';
import type { SharedOptions } from '../terminal/global-options.js';
import { writeOutputFile } from '../terminal/file-target.js';
import { printResult } from '../terminal/output.js';
import { createFolder, type ClientFiles } from './installed-files.js';

const DEFAULT_VERSION = `${CLOUDHSM_LIBRARY.major}.${CLOUDHSM_LIBRARY.minor}.0`;

function nameJar(version: string = DEFAULT_VERSION): string {
  if (!/^\d[\w.-]{0,63}$/.test(version))
    throw usageError(`--jce-version must be a version such as ${DEFAULT_VERSION}`);
  return `cloudhsm-jce-${version}.jar`;
}

export async function listJarFiles(version: string | undefined): Promise<ClientFiles> {
  const name = `java/${nameJar(version)}`;
  return { [name]: { content: readFileSync(await provideArtifact('jce')), mode: 0o644 } };
}

interface JarOptions extends SharedOptions {
  readonly copyTo?: string;
  readonly jceVersion?: string;
}

/** `keyspan cloudhsm-client jar` */
export async function printJar(options: JarOptions): Promise<number> {
  const { copyTo, jceVersion } = options;
  if (copyTo === undefined && jceVersion !== undefined)
    throw usageError('--jce-version names a copy, so it needs --copy-to');
  if (copyTo === '') throw usageError('--copy-to is empty');
  const name = nameJar(jceVersion);
  const original = await provideArtifact('jce');
  if (copyTo === undefined) return printResult(options, { path: original }, original);
  const path = join(resolve(copyTo), name);
  createFolder(resolve(copyTo), { flushes: true });
  writeOutputFile(path, readFileSync(original), { mode: 0o644 });
  return printResult(options, { path }, path);
}
