// Builds native files, and records what each was built from.
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { replaceAtomically } from '../core/files/atomic-file.js';
import { packageFile } from '../core/package-file.js';
import type { Artifact } from './artifacts.js';

/** Compiled libraries may be next to their sources. */
const OUTPUT = /\.so(?:\.\w+)?$/;

/**
 * Builds an artifact into `folder`, which is created if it is missing. Programs that have already
 * loaded an older file keep using it.
 * @returns the file's path
 * @throws KeyspanError KeyspanConfig if a tool is missing or fails
 */
export async function buildArtifact(artifact: Artifact, folder: string): Promise<string> {
  const { file, title, flags = [] } = artifact;
  const scratch = mkdtempSync(join(tmpdir(), 'keyspan-build-'));
  try {
    const output = join(scratch, file);
    await artifact.build({ output, title, flags, sources: listSources(artifact) });
    const path = join(folder, file);
    replaceFile(path, readFileSync(output));
    return path;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Records that the file at `path` is a build of the artifact's current sources. */
export function writeDigest(artifact: Artifact, path: string): void {
  replaceFile(`${path}.digest`, computeDigest(artifact, path), 0o644);
}

/**
 * Whether a file is intact and was built from the current sources. Timestamps cannot tell, because
 * package managers do not keep them.
 */
export function hasValidDigest(artifact: Artifact, path: string): boolean {
  try {
    return readFileSync(`${path}.digest`, 'utf8') === computeDigest(artifact, path);
  } catch {
    return false;
  }
}

function computeDigest(artifact: Artifact, path: string): string {
  const hash = createHash('sha256').update(JSON.stringify(artifact.flags ?? []));
  for (const file of [...listSources(artifact), path]) hash.update(readFileSync(file));
  return `${hash.digest('hex')}\n`;
}

const listSources = ({ sources }: Artifact): string[] =>
  sources.flatMap((source) => listFiles(resolve(packageFile('.'), source)));

function listFiles(path: string): string[] {
  if (!statSync(path).isDirectory()) return [path];
  const names = readdirSync(path).filter((name) => !name.startsWith('.') && !OUTPUT.test(name));
  return names.sort().flatMap((name) => listFiles(join(path, name)));
}

/** Replaces a file in one step, because other processes may be reading or writing it. */
export function replaceFile(path: string, content: string | Uint8Array, mode = 0o755): void {
  mkdirSync(dirname(path), { recursive: true });
  replaceAtomically(path, content, { mode, hasOtherWriters: true });
}
