// Finds the programs on the PATH that systems install in different ways.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The paths of the programs with these names, in the order of the names and then of the PATH. */
export function listOnPath(...names) {
  const folders = (process.env.PATH ?? '').split(delimiter);
  const paths = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  return paths.filter((path) => existsSync(path));
}

/** What a program prints for `--version`, or '' if that fails. */
export function readVersion(path) {
  const { status, stdout } = spawnSync(path, ['--version'], { encoding: 'utf8' });
  return status === 0 ? stdout : '';
}

/** On Ubuntu, `chromium-browser` may be only a script that tells the user to install a snap. */
export const findChrome = () =>
  listOnPath('google-chrome', 'google-chrome-stable', 'chromium', 'chromium-browser').find(
    (path) => readVersion(path) !== '',
  );

export const DEBIAN_AWS = '/usr/bin/aws';

/** The path of version 2 of the AWS CLI. Debian's comes first, because the tests can preload it. */
export const findAwsCli = () =>
  [DEBIAN_AWS, ...listOnPath('aws')].find((path) => readVersion(path).startsWith('aws-cli/2.'));

export const isDebianAwsCli = (path) =>
  path === DEBIAN_AWS && existsSync('/usr/lib/python3/dist-packages/awscli');
