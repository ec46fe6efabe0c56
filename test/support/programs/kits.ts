// The kits for Python, Java and Go, packed once for all tests.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { currentPlatform } from '../../../src/native-files/platform.js';
import { packageFile, readVersion } from '../../../src/core/package-file.js';
import { outputIn } from './installed-project.js';
import { QUICK_START } from './java-scene.js';
import { linkPackingTools, packRelease } from './release-files.js';

export interface Kits {
  readonly wheel: string;
  /** a tar file with the folder `keyspan-maven` */
  readonly maven: string;
  /** a tar file with the folder `keyspan-go` */
  readonly go: string;
  /** for Go, whose kit does not contain it */
  readonly archive: string;
}

const PACK = '[ -d "$0" ] || { node scripts/kits/main.mjs "$0.new" "$1"; mv "$0.new" "$0"; }';

function hashSources(): string {
  const hash = createHash('sha256');
  const top = packageFile('kits');
  for (const name of readdirSync(top, { recursive: true, encoding: 'utf8' })) {
    const status = statSync(join(top, name));
    if (status.isFile() && !name.endsWith('.pyc')) hash.update(`${name} ${status.mtimeMs}`);
  }
  return hash.digest('hex').slice(0, 16);
}

/** `TESTS_KITS` names a folder that `scripts/package` has filled, which is then used instead. */
export async function provideKits(): Promise<Kits> {
  const name = `keyspan-${readVersion()}`;
  const platform = `${name}-${currentPlatform()}.tar.gz`;
  let folder = process.env['TESTS_KITS'] ?? '';
  let archive = join(folder, platform);
  if (folder === '') {
    const release = await packRelease();
    ({ archive } = release);
    folder = `${release.folder}-kits-${hashSources()}`;
    const pack = ['flock', `${folder}.lock`, 'bash', '-ec', PACK, folder, archive];
    const env = {
      GITHUB_REPOSITORY: 'owner/keyspan',
      JAVA_TOOL_OPTIONS: QUICK_START,
      PATH: linkPackingTools(),
    };
    if (!existsSync(folder)) await outputIn(packageFile('.'), pack, env);
  }
  const wheel = readdirSync(folder).find((file) => file.endsWith('.whl')) ?? '';
  return {
    wheel: join(folder, wheel),
    maven: join(folder, `maven-${platform}`),
    go: join(folder, `go-${name}.tar.gz`),
    archive,
  };
}
