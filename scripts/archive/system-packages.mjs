// Asks the packing machine's package manager which package a file belongs to.
import { readFileSync } from 'node:fs';
import { PackageURL } from 'packageurl-js';
import { askPackageManager, findDebianPackage, run } from './system-files.mjs';

function readSystemField(name) {
  const release = readFileSync('/etc/os-release', 'utf8');
  return new RegExp(`^${name}="?([^"\\n]*)`, 'm').exec(release)?.[1];
}

/** Distributions fix vulnerabilities in old versions, so scanners must know the distribution. */
function identifyPackage(type, { name, version, ...qualifiers }) {
  const system = {
    name: readSystemField('ID'),
    version: readSystemField('VERSION_ID') ?? readSystemField('VERSION_CODENAME'),
  };
  const distro = `${system.name}-${system.version}`;
  const purl = new PackageURL(type, system.name, name, version, { ...qualifiers, distro });
  return { name, version, purl: purl.toString(), system };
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
  return { ...identifyPackage('deb', { name, version, arch: 'source' }), source };
}

function askRpm(path) {
  const format = '%{NAME}\n%{EVR}\n%{SOURCERPM}\n%{VENDOR}\n';
  const answer = run('rpm', ['--query', '--file', path, '--queryformat', format]);
  const [name, version, upstream, vendor] = answer.split('\n');
  const identity = identifyPackage('rpm', { name, version, upstream });
  return { ...identity, source: `${upstream} from ${vendor}` };
}

function askApk(path) {
  const owner = run('apk', ['info', '--who-owns', path]);
  const [, name, version] = /owned by (\S+)-([^-]+-r\d+)$/m.exec(owner);
  const [, upstream] = /\{(\S+)\}/.exec(run('apk', ['list', '--installed', name])) ?? [];
  const [release] = /^\d+\.\d+/.exec(readSystemField('VERSION_ID'));
  const tree = `https://gitlab.alpinelinux.org/alpine/aports/-/tree/${release}-stable`;
  const identity = identifyPackage('apk', { name, version, ...(upstream && { upstream }) });
  return { ...identity, sourcePackage: upstream, source: `${tree} (${name}-${version})` };
}

/**
 * @returns {(Omit<import('../build/pack-sbom.mjs').Part, 'license'> & { source: string })
 *   | undefined}
 *   the package that has an installed file, and where the distribution keeps its source
 */
export const findSystemPackage = (path) =>
  askPackageManager(path, { 'dpkg-query': askDpkg, rpm: askRpm, apk: askApk });
