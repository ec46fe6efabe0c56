// Asks the packing machine's package manager which package a file belongs to.
import { readFileSync } from 'node:fs';
import { PackageURL } from 'packageurl-js';
import { askPackageManager, findDebianPackage, run } from './system-files.mjs';

function readSystemField(name) {
  const release = readFileSync('/etc/os-release', 'utf8');
  return new RegExp(`^${name}="?([^"\\n]*)`, 'm').exec(release)?.[1];
}

/** Distributions fix vulnerabilities in old versions, so scanners must know the distribution. */
function formatPackageUrl(type, { name, version, ...qualifiers }) {
  const vendor = readSystemField('ID');
  const release = readSystemField('VERSION_ID') ?? readSystemField('VERSION_CODENAME');
  const distro = `${vendor}-${release}`;
  return new PackageURL(type, vendor, name, version, { ...qualifiers, distro }).toString();
}

/** Debian's and Ubuntu's advisories name source packages. */
function askDpkg(path) {
  const format = '--showformat=${source:Package} ${source:Version}\\n';
  const [name, version] = run('dpkg-query', ['--show', format, findDebianPackage(path)]).split(
    /\s/,
  );
  const isUbuntu = `${readSystemField('ID')} ${readSystemField('ID_LIKE')}`.includes('ubuntu');
  const source = isUbuntu
    ? `https://launchpad.net/ubuntu/+source/${name}/${version}`
    : `https://snapshot.debian.org/package/${name}/${version}/`;
  const purl = formatPackageUrl('deb', { name, version, arch: 'source' });
  return { name, version, purl, source };
}

function askRpm(path) {
  const format = '%{NAME}\n%{EVR}\n%{SOURCERPM}\n%{VENDOR}\n';
  const answer = run('rpm', ['--query', '--file', path, '--queryformat', format]);
  const [name, version, upstream, vendor] = answer.split('\n');
  const purl = formatPackageUrl('rpm', { name, version, upstream });
  return { name, version, purl, source: `${upstream} from ${vendor}` };
}

function askApk(path) {
  const owner = run('apk', ['info', '--who-owns', path]);
  const [, name, version] = /owned by (\S+)-([^-]+-r\d+)$/m.exec(owner);
  const [, upstream] = /\{(\S+)\}/.exec(run('apk', ['list', '--installed', name])) ?? [];
  const [release] = /^\d+\.\d+/.exec(readSystemField('VERSION_ID'));
  const tree = `https://gitlab.alpinelinux.org/alpine/aports/-/tree/${release}-stable`;
  const purl = formatPackageUrl('apk', { name, version, ...(upstream && { upstream }) });
  return { name, version, purl, source: `${tree} (${name}-${version})` };
}

/**
 * @returns {{ name: string, version: string, purl: string, source: string } | undefined} the
 *   package that has an installed file, and where the distribution keeps its source
 */
export const findSystemPackage = (path) =>
  askPackageManager(path, { 'dpkg-query': askDpkg, rpm: askRpm, apk: askApk });
