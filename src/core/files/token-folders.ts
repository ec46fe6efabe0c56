// Reads an HSM's folder (softhsm/README.md) without changing it.
import { createHash } from 'node:crypto';
import { lstat, mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';

const TOKENS = 'tokens';

/** Any other error, such as a missing permission, does not show that a file is gone. */
function ignoreIfAbsent(error: NodeJS.ErrnoException): undefined {
  if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return undefined;
  throw error;
}

/** @throws for a link whose target is gone, because its disk may only be unmounted */
async function isFolder(path: string): Promise<boolean> {
  const exists = (await lstat(path).catch(ignoreIfAbsent)) !== undefined;
  return exists && (await stat(path)).isDirectory();
}

/** Lists the paths of an HSM's tokens. It has one, unless someone has added or removed a folder. */
export async function listTokens(directory: string): Promise<string[]> {
  const parent = join(directory, TOKENS);
  if (!(await isFolder(directory)) || !(await isFolder(parent))) return [];
  const tokens: string[] = [];
  for (const name of await readdir(parent)) {
    if (await isFolder(join(parent, name))) tokens.push(join(parent, name));
  }
  return tokens;
}

/** Copies only the contents of the files, so that the copy has the right owner and modes. */
export async function copyToken(token: string, directory: string): Promise<void> {
  const copy = join(directory, TOKENS, basename(token));
  await mkdir(copy, { recursive: true, mode: 0o700 });
  for (const entry of await readdir(token, { withFileTypes: true })) {
    if (!entry.isFile() && !entry.isSymbolicLink()) continue;
    // an HSM that keeps trying to start may delete a file meanwhile
    const content = await readFile(join(token, entry.name)).catch(ignoreIfAbsent);
    if (content) await writeFile(join(copy, entry.name), content, { mode: 0o600 });
  }
}

/** Changes when a file of a token is added, removed or changed. */
export async function fingerprintTokens(directory: string): Promise<string> {
  const hash = createHash('sha256');
  for (const token of await listTokens(directory)) {
    for (const name of await readdir(token)) {
      const { size, ctimeMs } = await lstat(join(token, name));
      hash.update(`${name} ${size} ${ctimeMs}\n`);
    }
  }
  return hash.digest('hex');
}
