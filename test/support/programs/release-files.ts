// The files of a release, packed once for all tests of packaging.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { TOOL_LINES } from '../../../scripts/testing/test-files.mjs';
import { currentPlatform } from '../../../src/native-files/platform.js';
import { packageFile, readVersion } from '../../../src/core/package-file.js';
import { outputIn } from './installed-project.js';
import { linkPrograms } from '../runner/declared-programs.js';

export const PACK_TIMEOUT_MS = 900_000;
const CACHE = packageFile('node_modules/.cache/keyspan/release');

/** What `docker build` sends. `.dockerignore` excludes everything, and then names these. */
function listBuildContext(): string[] {
  const [all, ...rules] = readFileSync(packageFile('.dockerignore'), 'utf8').match(/^[^#\n].*/gm)!;
  if (all === '*' && rules.every((rule) => /^![\w./-]+$/.test(rule))) {
    return rules.map((rule) => rule.slice(1));
  }
  throw new Error('.dockerignore has a kind of rule that the tests cannot follow');
}

/**
 * Does what the Containerfile's COPY of the entry points does, with `root` as `/opt/keyspan`.
 * @throws Error if one of them is not in the build context
 */
export function copyEntryPoints(root: string): void {
  const containerfile = readFileSync(packageFile('container/Containerfile'), 'utf8');
  const [, sources = ''] = /^COPY (.+) \/opt\/keyspan\/container\/$/m.exec(containerfile) ?? [];
  for (const source of sources.split(' ')) {
    if (!listBuildContext().includes(source)) throw new Error(`.dockerignore excludes ${source}`);
    cpSync(packageFile(source), join(root, 'container', basename(source)));
  }
}

/**
 * Runs `scripts/package` in a copy of the build context, as the Containerfile does. The copy gets
 * this checkout's packages and build, which is why its sources must look old.
 */
const PACK = `
  cache=$1 key=$2 checkout=$PWD
  shift 2
  [ ! -d "$cache/$key" ] || exit 0
  rm -rf "$cache"/*
  node scripts/build/native.mjs
  mkdir "$cache/context"
  # other tests may be writing files, which they rename when they are done
  tar -c --exclude dist/cache --exclude '*.[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]??' \\
    --mtime @0 "$@" dist | tar -x -C "$cache/context"
  cd "$cache/context"
  ln -s "$checkout/node_modules" .
  scripts/package out
  mv out "$cache/$key"
  rm -rf "$cache/context"`;

function hashSources(context: readonly string[]): string {
  const hash = createHash('sha256').update(process.version);
  for (const top of context.map(packageFile)) {
    const below = statSync(top).isDirectory() ? readdirSync(top, { recursive: true }) : [''];
    for (const path of below.map((name) => join(top, name.toString()))) {
      hash.update(`${path} ${statSync(path).mtimeMs}`);
    }
  }
  return hash.digest('hex').slice(0, 16);
}

/** The PATH for packing, which needs more programs than the test that happens to come first. */
export const linkPackingTools = (): string => linkPrograms(TOOL_LINES);

export interface ReleaseFiles {
  readonly folder: string;
  readonly tarball: string;
  readonly archive: string;
}

/**
 * Packs the files, unless another test has done so since the sources last changed. The test needs
 * the tag `release`.
 */
export async function packRelease(): Promise<ReleaseFiles> {
  const context = listBuildContext();
  const key = hashSources(context);
  const folder = join(CACHE, key);
  mkdirSync(CACHE, { recursive: true });
  const pack = ['flock', `${CACHE}.lock`, 'bash', '-ec', PACK, 'pack', CACHE, key, ...context];
  const env = { PATH: linkPackingTools() };
  if (!existsSync(folder)) await outputIn(packageFile('.'), pack, env);
  const name = join(folder, `keyspan-${readVersion()}`);
  return { folder, tarball: `${name}.tgz`, archive: `${name}-${currentPlatform()}.tar.gz` };
}

/** Unpacks the archive, so that `root` has the folder `bin`. */
export function unpackArchive({ archive }: ReleaseFiles, root: string): void {
  mkdirSync(root, { recursive: true });
  execFileSync('tar', ['-xzf', archive, '-C', root, '--strip-components', '1']);
}
