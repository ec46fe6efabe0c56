import { readFile } from 'node:fs/promises';
import type { FindDownload } from '../../aws/endpoint/public-files.js';
import { KeyspanError } from '../../core/errors.js';
import type { ArtifactName } from '../../native-files/artifacts.js';
import { findPackagedFor, provideArtifact } from '../../native-files/lookup.js';
import { currentPlatform } from '../../native-files/platform.js';
import type { DaemonContext } from '../context.js';

/** The processor is optional, and is spelled as `uname -m` prints it. */
const NAME = /^libkeyspan_pkcs11-(glibc|musl)(?:-(x86_64|aarch64))?\.so$/;
const PROCESSORS: Readonly<Record<string, string>> = { x86_64: 'x64', aarch64: 'arm64' };

/** Offers the PKCS #11 module to the applications that use the PKCS #11 port. */
export function offerModules({ config, log }: Pick<DaemonContext, 'config' | 'log'>): FindDownload {
  const read = async (platform: string): Promise<Buffer> => {
    const path = await provideModule(platform).catch((err: unknown) => {
      // the reason names local paths
      log.warn({ err, platform }, 'the PKCS #11 module cannot be built');
      throw new KeyspanError('KeyspanConfig', 'The module cannot be built: see `keyspan logs`.');
    });
    if (path !== undefined) return await readFile(path);
    throw new KeyspanError('KeyspanConfig', `This installation has no module for ${platform}.`);
  };
  // requests are not authenticated, so they share one compiler run
  const pending = new Map<string, Promise<Buffer>>();
  return async (name) => {
    const [, libc, processor = ''] = NAME.exec(name) ?? [];
    if (libc === undefined) return undefined;
    if (config.pkcs11Port === undefined) {
      throw new KeyspanError('KeyspanConfig', 'The module is served only with --pkcs11-port.');
    }
    const platform = `linux-${PROCESSORS[processor] ?? process.arch}-${libc}`;
    const content = pending.get(platform) ?? read(platform).finally(() => pending.delete(platform));
    pending.set(platform, content);
    return await content;
  };
}

/** A release has the files of all platforms. A clone compiles those that it can. */
async function provideModule(platform: string): Promise<string | undefined> {
  const builds: [ArtifactName, string][] = [['module', platform]];
  if (platform.endsWith('-musl')) builds.push(['muslModule', platform.replace(/musl$/, 'glibc')]);
  for (const [name, builtOn] of builds) {
    if (builtOn === currentPlatform()) return await provideArtifact(name);
    const path = findPackagedFor(name, builtOn);
    if (path !== undefined) return path;
  }
  return undefined;
}
