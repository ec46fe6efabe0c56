import { accessSync, constants, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { packageFile } from '../../core/package-file.js';
import { isOnPath, readVariable } from '../../core/processes/environment.js';
import type { Home } from '../../core/home-paths.js';
import { ownNode } from '../../core/processes/distribution.js';
import { quoteForScript } from '../../core/text/shell-words.js';
import { createTemporaryFolder } from '../../home/temporary-folder.js';
import { applicationSocket, formatSocketAddress } from '../../native-files/client-module.js';
import { applicationModule } from '../../native-files/own-module.js';

const PROGRAM = 'softhsm2-util';
/** The search path to use when PATH is not set. */
const DEFAULT_PATH = '/usr/bin:/bin';

/**
 * Creates a folder that the caller must keep for as long as its script runs: without the wrapper, a
 * shell finds the real tool. A logout may delete the runtime folder, and `keyspan down` the home.
 */
export function createWrapperFolder(): string {
  const place = resolve(tmpdir());
  // PATH has no way to escape its delimiter
  const isUsable = existsSync(place) && !place.includes(delimiter);
  return createTemporaryFolder(isUsable ? place : '/tmp');
}

/**
 * Sets up a `softhsm2-util` wrapper that acts on a running installation. The wrapper is a symlink
 * into the package, because temporary directories may be mounted with `noexec`.
 * @param root the result of `createWrapperFolder`
 * @returns a PATH value with the wrapper's folder first
 * @throws KeyspanError KeyspanConfig if there is no PKCS #11 module
 */
export async function wrapSofthsmUtil(home: Home, root: string): Promise<string> {
  const path = readVariable('PATH') ?? DEFAULT_PATH;
  const [folder, tokens] = [join(root, 'bin'), join(root, 'no-tokens')];
  const socket = applicationSocket(home);
  const variables = {
    real: findRealProgram(path) ?? '',
    module: (await applicationModule()).path,
    socket,
    address: formatSocketAddress(socket),
    configuration: join(root, 'softhsm2.conf'),
    node: ownNode(),
    delete_token: packageFile('dist/cli/delete-token.cjs'),
    home: home.root,
    daemon_record: home.daemonRecord,
  };
  const script = packageFile(`native-config/bin/${PROGRAM}`);
  // a shell would skip a non-executable wrapper and run the real tool, which would change the
  // machine's own tokens
  accessSync(script, constants.X_OK);
  for (const one of [folder, tokens]) mkdirSync(one);
  writeFileSync(variables.configuration, `directories.tokendir = ${tokens}\n`);
  const lines = Object.entries(variables).map(
    ([name, value]) => `${name}=${quoteForScript(value)}\n`,
  );
  writeFileSync(join(folder, `${PROGRAM}.conf`), lines.join(''));
  symlinkSync(script, join(folder, PROGRAM));
  return `${folder}${delimiter}${path}`;
}

/** Finds the real `softhsm2-util`, skipping the wrapper of any enclosing `keyspan run`. */
function findRealProgram(path: string): string | undefined {
  const isReal = (folder: string): boolean =>
    isOnPath(PROGRAM, { PATH: folder }) && !existsSync(join(folder, `${PROGRAM}.conf`));
  const found = path.split(delimiter).find(isReal);
  return found === undefined ? undefined : resolve(found, PROGRAM);
}
