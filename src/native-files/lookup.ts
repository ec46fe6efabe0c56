// Finds a native file: packaged for this platform, or else compiled earlier, or else compiled now.
import { accessSync, constants, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isKeyspanError, KeyspanError } from '../core/errors.js';
import { errorWithRemedy } from '../core/errors/remedy.js';
import { packageFile, readVersion } from '../core/package-file.js';
import { isArchive } from '../core/processes/distribution.js';
import { readVariable } from '../core/processes/environment.js';
import { homeDirectory } from '../core/home-paths.js';
import { ARTIFACTS, MODULE_FOLDER, type Artifact, type ArtifactName } from './artifacts.js';
import { buildArtifact, hasValidDigest, replaceFile, writeDigest } from './build.js';
import { currentPlatform } from './platform.js';

/** The package's native files, in one folder for each platform. */
export const packagedRoot = (): string => packageFile('dist/native');

/** The package's folder, and the user's for when the package cannot be written to. */
function defaultRoots(): string[] {
  const home = homeDirectory();
  const data = readVariable('XDG_DATA_HOME') ?? (home && join(home, '.local/share'));
  return [packagedRoot(), ...(data ? [join(data, 'keyspan', readVersion())] : [])];
}

export const existsForPlatform = (name: ArtifactName): boolean =>
  ARTIFACTS[name].platforms?.test(currentPlatform()) ?? true;

const listFolders = ({ isPortable }: Artifact, roots: readonly string[]): string[] =>
  roots.map((root) => join(root, isPortable ? 'any' : currentPlatform()));

/** Finds a usable file without compiling one. */
export function findArtifact(name: ArtifactName, roots = defaultRoots()): string | undefined {
  const artifact = ARTIFACTS[name];
  return listFolders(artifact, roots)
    .map((folder) => join(folder, artifact.file))
    .find((path) => findProblem(artifact, path) === undefined);
}

/** Finds the package's file for another platform, which this process cannot try to load. */
export function findPackagedFor(name: ArtifactName, platform: string): string | undefined {
  const path = join(packagedRoot(), platform, ARTIFACTS[name].file);
  return hasValidDigest(ARTIFACTS[name], path) ? path : undefined;
}

/**
 * Returns the path of a usable file, compiling it if there is none.
 * @throws KeyspanError KeyspanConfig with the reason why none is usable, and advice
 */
export async function provideArtifact(name: ArtifactName, roots = defaultRoots()): Promise<string> {
  const artifact = ARTIFACTS[name];
  if (!existsForPlatform(name)) {
    const message = `Keyspan does not have ${artifact.title} for ${currentPlatform()}.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  const path = findArtifact(name, roots) ?? (await compile(artifact, listFolders(artifact, roots)));
  return artifact.hasStablePath ? copyToStablePath(artifact, path) : path;
}

async function compile(artifact: Artifact, folders: readonly string[]): Promise<string> {
  const problem = findProblem(artifact, join(folders[0] ?? '', artifact.file));
  try {
    const path = await buildArtifact(artifact, chooseWritable(folders));
    writeDigest(artifact, path);
    const remaining = findProblem(artifact, path);
    if (remaining === undefined) return path;
    throw new KeyspanError('KeyspanConfig', `After compiling: ${remaining}`);
  } catch (cause) {
    if (!isKeyspanError(cause)) throw cause;
    throw new KeyspanError('KeyspanConfig', `${problem} ${cause.message}`, { cause });
  }
}

function chooseWritable(folders: readonly string[]): string {
  for (const folder of folders) {
    try {
      mkdirSync(folder, { recursive: true });
      accessSync(folder, constants.W_OK);
      return folder;
    } catch {
      // it belongs to another user, or its file system is read-only
    }
  }
  const message = `It cannot be compiled into ${folders.join(' or ')}`;
  throw new KeyspanError('KeyspanConfig', `${message}: set XDG_DATA_HOME to a writable folder.`);
}

/** The digest is checked first, because loading a truncated library crashes the process. */
function findProblem(artifact: Artifact, path: string): string | undefined {
  if (!existsSync(path)) return `${path} is missing.`;
  if (!hasValidDigest(artifact, path)) return `${path} is damaged or out of date.`;
  if (artifact.isPortable || artifact.isForeign) return undefined;
  // the archive has checked the system, and the user's program may bring its own OpenSSL
  if (artifact.isOptional && isArchive()) return undefined;
  return findLoadProblem(path);
}

/** A library for another processor or a newer libc fails here, and not in the user's program. */
export function findLoadProblem(path: string): string | undefined {
  try {
    if (path.endsWith('.node')) createRequire(path)(path);
    else process.dlopen({ exports: {} }, path);
    return undefined;
  } catch (error) {
    const { message } = error as Error;
    // Node.js has loaded the library, and found that it is not an addon
    if (message.includes('did not self-register')) return undefined;
    return `${path} cannot be loaded on this system (${message.replaceAll(`${path}: `, '')}).`;
  }
}

/** @returns the stable path, or `path` if the file there differs and cannot be replaced */
function copyToStablePath({ file }: Artifact, path: string): string {
  const stable = packageFile(`${MODULE_FOLDER}/${file}`);
  try {
    const content = readFileSync(path);
    if (!existsSync(stable) || !readFileSync(stable).equals(content)) replaceFile(stable, content);
    return stable;
  } catch {
    return path;
  }
}

/**
 * Loads the native part of pkcs11js. The bundles call this in place of the package's own loader
 * (scripts/build/pack.mjs). Commands compile it before they start a process that needs it.
 * @throws KeyspanError KeyspanConfig if there is no usable file
 */
export function loadBinding(): unknown {
  const path = findArtifact('binding');
  if (path !== undefined) return createRequire(path)(path);
  const problem = `No build of ${ARTIFACTS.binding.title} fits this system.`;
  throw errorWithRemedy('KeyspanConfig', { problem, remedy: 'Run: keyspan up' });
}
