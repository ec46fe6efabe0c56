// Usage: node scripts/kits/main.mjs [--no-java] FOLDER ARCHIVE…
// Builds the kits for Python, Java and Go around the archives, and prints their paths.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { COMPONENTS_FILE } from '../archive/components.mjs';
import { run } from '../archive/system-files.mjs';
import { buildPortableJars, buildRepository } from './maven.mjs';
import { buildWheel } from './wheel.mjs';

const VERSION = readVersion();

function packFolder(scratch, name, file) {
  // otherwise macOS adds a file of attributes for each file
  const env = { ...process.env, COPYFILE_DISABLE: '1' };
  run('tar', ['-czf', file, '-C', scratch, name], { env });
  return file;
}

function packGo(scratch, out) {
  const filter = (path) => !path.endsWith('_test.go');
  cpSync(packageFile('kits/go'), join(scratch, 'keyspan-go'), { recursive: true, filter });
  cpSync(packageFile('LICENSE'), join(scratch, 'keyspan-go/LICENSE'));
  return packFolder(scratch, 'keyspan-go', join(out, `go-keyspan-${VERSION}.tar.gz`));
}

/** The archive may be that of another platform. */
function unpack(file, scratch) {
  const platform = basename(file, '.tar.gz').replace(`keyspan-${VERSION}-`, '');
  const work = join(scratch, platform);
  const root = join(work, 'archive');
  mkdirSync(root, { recursive: true });
  // -m: a zip file cannot hold every date
  run('tar', ['-xzmf', file, '-C', root, '--strip-components', '1']);
  const start = readFileSync(join(root, 'runtime/start-node'), 'utf8');
  const components = JSON.parse(readFileSync(join(root, COMPONENTS_FILE), 'utf8'));
  return { file, work, root, platform, components, oldest: /keyspan_oldest=(\S*)/.exec(start)[1] };
}

function packJava(archives, scratch, out) {
  const shared = {
    jars: buildPortableJars(join(scratch, 'jars')),
    components: archives.flatMap(({ components }) => components),
  };
  return archives.map((archive) => {
    const { work, platform } = archive;
    buildRepository(archive, shared, join(work, 'keyspan-maven'));
    const file = join(out, `maven-keyspan-${VERSION}-${platform}.tar.gz`);
    return packFolder(work, 'keyspan-maven', file);
  });
}

const { values, positionals } = parseArgs({
  options: { 'no-java': { type: 'boolean' } },
  allowPositionals: true,
});
const scratch = mkdtempSync(join(tmpdir(), 'keyspan-kits-'));
try {
  const [out, ...paths] = positionals.map((path) => resolve(path));
  mkdirSync(out, { recursive: true });
  const archives = paths.map((path) => unpack(path, scratch));
  const files = [
    ...(values['no-java'] ? [] : packJava(archives, scratch, out)),
    ...archives.map((archive) => buildWheel(archive, join(archive.work, 'wheel'), out)),
    packGo(scratch, out),
  ];
  process.stdout.write(`${files.join('\n')}\n`);
} catch (error) {
  process.stderr.write(`keyspan: cannot pack the kits: ${error.message}\n${error.stdout ?? ''}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
