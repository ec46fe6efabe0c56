// The Python kit as a platform wheel, which contains the unpacked archive.
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { write } from '../archive/runtime.mjs';
import { run } from '../archive/system-files.mjs';

/** Python writes 1.0.0-rc.1 as 1.0.0rc1. */
const VERSION = readVersion().replace(/-(\w+)\.?/, '$1');

const METADATA = `Metadata-Version: 2.1
Name: keyspan
Version: ${VERSION}
Summary: An emulator of AWS CloudHSM and KMS, with a pytest plugin
License: Apache-2.0
Requires-Python: >=3.9
Classifier: Framework :: Pytest
Classifier: Typing :: Typed
`;

const ENTRY_POINTS = `[console_scripts]
keyspan = keyspan.__main__:main
cloudhsm-cli = keyspan.__main__:cloudhsm_cli

[pytest11]
keyspan = keyspan.plugin
`;

/** The tag with which pip refuses a wheel on a system that is too old for the archive. */
export function formatPlatformTag({ platform, oldest }) {
  const [system, processor, libc] = platform.split('-');
  const [major, minor] = oldest.split('.');
  const machine = processor === 'x64' ? 'x86_64' : system === 'darwin' ? 'arm64' : 'aarch64';
  if (system === 'darwin') return `macosx_${major}_0_${machine}`;
  return libc === 'musl' ? `musllinux_1_2_${machine}` : `manylinux_${major}_${minor}_${machine}`;
}

function listRecords(folder) {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const files = paths.filter((path) => statSync(join(folder, path)).isFile()).sort();
  return files.map((path) => {
    const content = readFileSync(join(folder, path));
    const digest = createHash('sha256').update(content).digest('base64url');
    return `${path},sha256=${digest},${content.length}\n`;
  });
}

/** Moves the unpacked archive into `folder`, and returns the path of the wheel. */
export function buildWheel(archive, folder, out) {
  const filter = (path) => basename(path) !== '__pycache__';
  cpSync(packageFile('kits/python/src'), folder, { recursive: true, filter });
  renameSync(archive.root, join(folder, 'keyspan/archive'));
  const tag = `py3-none-${formatPlatformTag(archive)}`;
  const info = `keyspan-${VERSION}.dist-info`;
  const add = (name, content) => write(join(folder, info, name), content, 0o644);
  add('METADATA', METADATA);
  add('WHEEL', `Wheel-Version: 1.0\nGenerator: keyspan\nRoot-Is-Purelib: false\nTag: ${tag}\n`);
  add('entry_points.txt', ENTRY_POINTS);
  add('LICENSE', readFileSync(packageFile('LICENSE')));
  add('RECORD', `${listRecords(folder).join('')}${info}/RECORD,,\n`);
  const wheel = join(out, `keyspan-${VERSION}-${tag}.whl`);
  run('python3', ['-m', 'zipfile', '-c', wheel, 'keyspan', info], { cwd: folder });
  return wheel;
}
