// Builds the images on the engine that `docker` reaches.
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { packageFile } from '../../../src/core/package-file.js';
import { currentPython } from './current-python.js';
import { installOnce } from './installed-programs.js';
import { packRelease, type ReleaseFiles } from './release-files.js';

const REQUIREMENTS = packageFile('container/localstack/requirements.txt');
const DEBIAN_13_GLIBC_MINOR = 41;

export async function docker(...words: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('docker', words, { cwd: packageFile('.') });
  return stdout.trim();
}

function downloadWheels(): string {
  const hash = createHash('sha256').update(readFileSync(REQUIREMENTS)).digest('hex');
  return installOnce(`wheels-${hash.slice(0, 12)}`, (folder) => {
    const words = ['--no-deps', '--disable-pip-version-check', '-d', folder, '-r', REQUIREMENTS];
    execFileSync(currentPython(), ['-m', 'pip', 'download', '--quiet', ...words]);
  });
}

/** An archive needs the glibc that it was packed with. Otherwise the images compile their own. */
function fitsImages(): boolean {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  return Number(header.glibcVersionRuntime?.split('.')[1]) <= DEBIAN_13_GLIBC_MINOR;
}

export async function buildImages(): Promise<ReleaseFiles> {
  // first, so that a run without an engine prepares for one that has an engine but no network
  const wheels = downloadWheels();
  if (spawnSync('docker', ['info']).status !== 0)
    throw new Error('These tests need a container engine, but `docker info` fails.');
  const release = await packRelease();
  // the stage that would use Node.js is replaced, but the builder still looks for its image
  const packed = `release=${release.folder}`;
  const reuse = ['--build-context', packed, '--build-arg', 'NODE=debian:trixie-slim'];
  const build = ['build', '--quiet', '--file', 'container/Containerfile', '.'].concat(
    ['--build-context', `wheels=${wheels}`],
    fitsImages() ? reuse : [],
  );
  await docker(...build, '--tag', 'keyspan');
  for (const target of ['localstack', 'local-kms'])
    await docker(...build, '--tag', `keyspan-${target}`, '--target', target);
  return release;
}
