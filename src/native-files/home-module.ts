import { accessSync, constants, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { replaceAtomically } from '../core/files/atomic-file.js';
import { provideArtifact } from './lookup.js';
import { isEphemeral, type Home } from '../core/home-paths.js';
import { leaveToOwner } from '../home/home-owner.js';
import { applicationSocket } from './client-module.js';

/**
 * Returns the path of a module that leads to this installation, whatever the variables say: the
 * module recognizes this name (`connection/home.c`). It is a copy, because a process loads each
 * file only once, and may use two installations.
 * @param user names a further copy, which has a login of its own
 * @throws KeyspanError KeyspanConfig if this machine has no module
 */
export async function provideHomeModule(home: Home, user?: string): Promise<string> {
  const content = readFileSync(await provideArtifact('module'));
  const path = join(home.public, `libkeyspan_home${user ? `_${user}` : ''}.so`);
  if (tryOr(() => readFileSync(path).equals(content), false)) return path;
  replaceAtomically(path, content, {
    mode: 0o755,
    hasOtherWriters: true,
    flush: !isEphemeral(home),
  });
  leaveToOwner(path);
  return path;
}

/** Names the home's module in place of the shared one, wherever applications can load it. */
export async function homeModuleVariables(home: Home): Promise<Record<string, string>> {
  // the members of --pkcs11-group cannot enter the home
  if (applicationSocket(home) !== home.pkcs11Socket) return {};
  try {
    const path = await provideHomeModule(home);
    // this fails on a file system that is mounted with noexec
    accessSync(path, constants.X_OK);
    return { KEYSPAN_PKCS11_MODULE: path };
  } catch {
    return {};
  }
}
