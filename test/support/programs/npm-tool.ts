import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { inject } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { outputIn } from './installed-project.js';

const INSTALL = ['npm', 'install', '--prefer-offline', '--ignore-scripts', '--no-audit'];

/**
 * Returns a project that has a package which only one test needs. It stays in `node_modules/.cache`
 * for the next run.
 * @param spec the package and its version
 * @throws Error with what npm said, if it could not install it
 */
export async function installPackage(spec: string): Promise<string> {
  const place = packageFile(`node_modules/.cache/keyspan/${spec.replaceAll(/[@/]/g, '-')}`);
  if (existsSync(place)) return place;
  mkdirSync(dirname(place), { recursive: true });
  const unfinished = mkdtempSync(`${place}-`);
  try {
    writeFileSync(join(unfinished, 'package.json'), '{"private": true}');
    const NODE_EXTRA_CA_CERTS = inject('caCertificates');
    await outputIn(unfinished, [...INSTALL, '--no-fund', spec], { NODE_EXTRA_CA_CERTS });
    renameSync(unfinished, place);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return place;
}

/** Like `installPackage`, but returns the path of one of the package's programs. */
export const installTool = async (spec: string, command: string): Promise<string> =>
  join(await installPackage(spec), 'node_modules', '.bin', command);
