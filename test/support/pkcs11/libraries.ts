// PKCS #11 libraries for `--module`, each with a new token whose PIN is 12345678.
import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';

export interface TestLibrary {
  readonly path: string;
  readonly env?: NodeJS.ProcessEnv;
  /** the words that precede a command which uses it */
  readonly wrapper?: readonly string[];
}

const PIN = '12345678';

function findPackagedFile(name: string, pattern: RegExp): string {
  const files = execFileSync('dpkg', ['-L', name], { encoding: 'utf8' }).split('\n');
  return files.find((file) => pattern.test(file)) ?? '';
}

function withToken(library: TestLibrary): TestLibrary {
  const options = { env: { ...process.env, ...library.env }, stdio: 'pipe' } as const;
  for (const step of ['--init-token --label test', `--init-pin --login --new-pin ${PIN}`]) {
    const words = ['--module', library.path, '--so-pin', PIN, ...step.split(' ')];
    execFileSync('pkcs11-tool', words, options);
  }
  return library;
}

export function copySoftHsm(folder: string): TestLibrary {
  const [path, SOFTHSM2_CONF] = [join(folder, 'own.so'), join(folder, 'softhsm2.conf')];
  copyFileSync(findModuleLibrary(), path);
  writeFileSync(SOFTHSM2_CONF, `directories.tokendir = ${folder}\n`);
  return withToken({ path, env: { SOFTHSM2_CONF } });
}

export const findProxy = (): string => findPackagedFile('p11-kit-modules', /p11-kit-proxy\.so$/);

/** SoftHSM2 behind p11-kit's proxy, which also has the system's other registered modules. */
export function prepareProxy(folder: string): TestLibrary {
  return { ...copySoftHsm(folder), path: findProxy() };
}

export function prepareNss(folder: string): TestLibrary {
  writeFileSync(join(folder, 'pin'), PIN);
  execFileSync('certutil', ['-N', '-d', `sql:${folder}`, '-f', join(folder, 'pin')]);
  const env = { LIBRARY_PARAMETERS: `configdir='sql:${folder}'` };
  return { path: findPackagedFile('libnss3', /libsoftokn3\.so$/), env };
}

export function prepareOpencryptoki(): TestLibrary {
  const path = findPackagedFile('libopencryptoki0', /libopencryptoki\.so\.0$/);
  const unshare = 'unshare --map-root-user --mount --ipc --pid --kill-child --mount-proc';
  const script = packageFile('test/support/pkcs11/with-opencryptoki.sh');
  return { path, wrapper: [...unshare.split(' '), 'sh', script, path] };
}

/** Debian 12 has no package of Kryoptic, so it is tested only if this variable names a build. */
export const KRYOPTIC = process.env['TESTS_KRYOPTIC'];

export const prepareKryoptic = (folder: string): TestLibrary =>
  withToken({ path: KRYOPTIC ?? '', env: { KRYOPTIC_CONF: join(folder, 'token.sql') } });
