import { isOnPath, type Environment } from './environment.js';

/** Supported package managers, in the order of detection (as in scripts/lib.sh). */
const MANAGERS = ['apt-get', 'dnf', 'apk', 'brew'] as const;
export type PackageManager = (typeof MANAGERS)[number];

const COMMANDS: Readonly<Record<PackageManager, readonly string[]>> = {
  'apt-get': ['apt-get update', 'apt-get install -y'],
  dnf: ['dnf install -y'],
  apk: ['apk add'],
  brew: ['brew install'],
};

/** Returns "Run: …" with the command that installs a package on this system. */
export function installCommand(
  packages: Readonly<Record<PackageManager, string>>,
  env: Environment = process.env,
  isRoot = process.getuid?.() === 0,
): string {
  const manager = MANAGERS.find((name) => isOnPath(name, env));
  if (manager === undefined) return `Install the package ${packages['apt-get']}.`;
  const prefix = manager === 'brew' || isRoot ? '' : 'sudo ';
  const steps = COMMANDS[manager].map((step) => `${prefix}${step}`);
  return `Run: ${steps.join(' && ')} ${packages[manager]}`;
}
