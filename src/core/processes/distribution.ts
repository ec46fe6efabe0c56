// How this copy of Keyspan was installed. The archive is the npm package with a folder `runtime`,
// which holds Node.js and SoftHSM2 (scripts/archive/DESIGN.md).
import { existsSync } from 'node:fs';
import { packageFile } from '../package-file.js';

export type DistributionKind = 'archive' | 'tarball' | 'clone';

const START_NODE = 'runtime/start-node';
/** The variables that `start-node` changes for Keyspan, and how it names the caller's values. */
const CHANGED = ['NODE_OPTIONS', 'LD_LIBRARY_PATH'];
const SAVED = 'keyspan_caller_';

export const isArchive = (): boolean => existsSync(packageFile(START_NODE));

export function findDistributionKind(): DistributionKind {
  if (isArchive()) return 'archive';
  return existsSync(packageFile('tsconfig.json')) ? 'clone' : 'tarball';
}

/** The program with which every process of Keyspan is started. It takes Node.js's arguments. */
export const ownNode = (): string => (isArchive() ? packageFile(START_NODE) : process.execPath);

/** The executable of a command. Outside the archive, it needs `node` on the PATH. */
export const commandFile = (name: 'keyspan' | 'cloudhsm-cli'): string =>
  packageFile(isArchive() ? `bin/${name}` : `dist/cli/${name}.cjs`);

/** Undoes what the archive's scripts did to the environment, which the user's programs inherit. */
export function restoreCallerVariables(env: NodeJS.ProcessEnv = process.env): void {
  const take = (name: string): string | undefined => {
    const value = env[`${SAVED}${name}`];
    delete env[`${SAVED}${name}`];
    return value;
  };
  for (const name of CHANGED) {
    const value = take(name);
    if (value === '') delete env[name];
    else if (value !== undefined) env[name] = value;
  }
  const dropped = Buffer.from(take('dropped') ?? '', 'base64').toString();
  for (const [, name = '', value] of dropped.matchAll(/([^=\0]+)=([^\0]*)/g)) env[name] = value;
}
