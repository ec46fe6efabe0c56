// The Python kit as a platform wheel, which contains the unpacked archive.
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { write } from '../archive/runtime.mjs';
import { run } from '../archive/system-files.mjs';
import { SBOM_FILE } from '../build/pack-sbom.mjs';
import { groupByLicence, REPOSITORY } from './project.mjs';

/** Python writes 1.0.0-rc.1 as 1.0.0rc1. */
const VERSION = readVersion().replace(/-(\w+)\.?/, '$1');

const READ_PROJECT = `
import json, sys, tomllib
print(json.dumps(tomllib.load(sys.stdin.buffer)["project"]))`;

function readProject() {
  const input = readFileSync(packageFile('kits/python/pyproject.toml'));
  return JSON.parse(run('python3', ['-c', READ_PROJECT], { input }));
}

function formatMetadata(project, components, licenceFiles) {
  const groups = groupByLicence(components);
  return [
    'Metadata-Version: 2.4',
    `Name: ${project.name}`,
    `Version: ${VERSION}`,
    `Summary: ${project.description}`,
    `Keywords: ${project.keywords.join(',')}`,
    `Requires-Python: ${project['requires-python']}`,
    `License-Expression: ${groups.map(({ license }) => license).join(' AND ')}`,
    ...licenceFiles.map((name) => `License-File: ${name}`),
    ...project.classifiers.map((classifier) => `Classifier: ${classifier}`),
    ...(REPOSITORY ? [`Project-URL: Source, ${REPOSITORY.url}`] : []),
    'Description-Content-Type: text/markdown',
    '',
    `${project.description}. This wheel bundles the software below.`,
    'Its file `licenses/README.txt` says where to get the source of each part.',
    '',
    ...groups.map(({ license, names }) => `- ${license}: ${names}`),
    '',
  ].join('\n');
}

function formatEntryPoints(project) {
  const groups = Object.entries({ console_scripts: project.scripts, ...project['entry-points'] });
  const lines = groups.flatMap(([group, entries]) => [
    `[${group}]`,
    ...Object.entries(entries).map((entry) => entry.join(' = ')),
    '',
  ]);
  return lines.join('\n');
}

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
  const licences = join(folder, info, 'licenses');
  cpSync(join(folder, 'keyspan/archive/licenses'), licences, { recursive: true });
  cpSync(packageFile('LICENSE'), join(licences, 'LICENSE'));
  // where PEP 770 says that scanners look
  add(`sboms/${basename(SBOM_FILE)}`, readFileSync(join(folder, 'keyspan/archive', SBOM_FILE)));
  const project = readProject();
  add('METADATA', formatMetadata(project, archive.components, readdirSync(licences)));
  add('WHEEL', `Wheel-Version: 1.0\nGenerator: keyspan\nRoot-Is-Purelib: false\nTag: ${tag}\n`);
  add('entry_points.txt', formatEntryPoints(project));
  add('RECORD', `${listRecords(folder).join('')}${info}/RECORD,,\n`);
  const wheel = join(out, `keyspan-${VERSION}-${tag}.whl`);
  run('python3', ['-m', 'zipfile', '-c', wheel, 'keyspan', info], { cwd: folder });
  return wheel;
}
