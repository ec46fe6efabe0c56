import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { temporaryDirectory } from '../temporary-directory.js';
import { condaPackages } from './installed-programs.js';

interface Report {
  readonly Metadata?: { readonly OS?: { readonly Family: string; readonly Name: string } };
  readonly Results: readonly { Class: string; Packages?: readonly { SrcName: string }[] }[];
}

/** A scan of licences lists the same packages as one of vulnerabilities, and needs no database. */
const OFFLINE = [
  '--scanners=license',
  '--offline-scan',
  '--skip-version-check',
  '--disable-telemetry',
];

/** The distribution and packages whose advisories Trivy looks up for a bill of materials. */
export function readWithTrivy(path: string): { system?: string; sourcePackages: string[] } {
  const trivy = join(condaPackages('trivy'), 'bin/trivy');
  const words = ['sbom', ...OFFLINE, '--quiet', '--format=json', '--list-all-pkgs', path];
  const cache = `--cache-dir=${temporaryDirectory()}`;
  const json = execFileSync(trivy, [...words, cache], { encoding: 'utf8' });
  const { Metadata, Results } = JSON.parse(json) as Report;
  const packages = Results.find(({ Class }) => Class === 'os-pkgs')?.Packages ?? [];
  return {
    ...(Metadata?.OS && { system: `${Metadata.OS.Family} ${Metadata.OS.Name}` }),
    sourcePackages: packages.map(({ SrcName }) => SrcName).toSorted(),
  };
}
