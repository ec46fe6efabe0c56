import { isOnPath, type Environment } from '../processes/environment.js';

/** Supported package managers, in the order of detection (as in scripts/lib.sh). */
const MANAGERS = ['apt-get', 'dnf', 'apk', 'brew'] as const;
export type PackageManager = (typeof MANAGERS)[number];

const COMMANDS: Readonly<Record<PackageManager, readonly string[]>> = {
  'apt-get': ['apt-get', 'install', '-y'],
  dnf: ['dnf', 'install', '-y'],
  apk: ['apk', 'add'],
  brew: ['brew', 'install'],
};

export const findPackageManager = (env: Environment = process.env): PackageManager | undefined =>
  MANAGERS.find((name) => isOnPath(name, env));

export const needsSudo = (manager: PackageManager, isRoot = process.getuid?.() === 0): boolean =>
  manager !== 'brew' && !isRoot;

/** The commands that install a package, each as a list of words. */
export const listInstallSteps = (manager: PackageManager, name: string): string[][] => [
  ...(manager === 'apt-get' ? [['apt-get', 'update']] : []),
  [...COMMANDS[manager], name],
];

/** Returns "Run: …" with the command that installs a package on this system. */
export function installCommand(
  packages: Readonly<Record<PackageManager, string>>,
  env: Environment = process.env,
  isRoot?: boolean,
): string {
  const manager = findPackageManager(env);
  if (manager === undefined) return `Install the package ${packages['apt-get']}.`;
  const prefix = needsSudo(manager, isRoot) ? 'sudo ' : '';
  const steps = listInstallSteps(manager, packages[manager]);
  return `Run: ${steps.map((step) => prefix + step.join(' ')).join(' && ')}`;
}
