// Usage: node scripts/archive/check-symbols.mjs ARCHIVE
// Fails if a file of the archive needs newer libraries than Amazon Linux 2023 and RHEL 9 have.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { SPARE_FOLDER } from './runtime.mjs';
import { compareVersions, listBinaries, listNeededVersions } from './symbol-versions.mjs';
import { run } from './system-files.mjs';

/** The newest symbols of glibc 2.34, GCC 11 and OpenSSL 3.0. */
const NEWEST = {
  GLIBC: '2.34',
  GLIBCXX: '3.4.29',
  CXXABI: '1.3.13',
  GCC: '11.0',
  LIBATOMIC: '1.2',
  OPENSSL: '3.0.0',
};

const isAvailable = ({ family, version }) =>
  family in NEWEST && compareVersions(version, NEWEST[family]) <= 0;

function listProblems(root) {
  // those systems have their own copies of the spare libraries
  const files = listBinaries(root).filter((file) => !file.startsWith(join(root, SPARE_FOLDER)));
  if (files.length === 0) return ['The archive has no binaries for Linux.'];
  return files.flatMap((file) =>
    listNeededVersions(file)
      .filter((needed) => !isAvailable(needed))
      .map(({ family, version }) => `${relative(root, file)} needs ${family} ${version}`),
  );
}

const root = mkdtempSync(join(tmpdir(), 'keyspan-symbols-'));
try {
  run('tar', ['-xf', process.argv[2], '-C', root, '--strip-components', '1']);
  for (const problem of listProblems(root)) {
    process.stderr.write(`${problem}\n`);
    process.exitCode = 1;
  }
} finally {
  rmSync(root, { recursive: true, force: true });
}
