import { currentPlatform } from '../native-files/platform.js';
import { packageFile, readVersion } from '../core/package-file.js';
import { findDistributionKind, type DistributionKind } from '../core/processes/distribution.js';
import { line } from '../core/text/printable-text.js';

const TITLES: Readonly<Record<DistributionKind, string>> = {
  archive: 'archive',
  tarball: 'npm tarball',
  clone: 'clone',
};

/** Which copy of Keyspan is running, for programs and for people. */
export function describeVersion(): { fields: Record<string, string>; text: string } {
  const [version, kind, platform] = [readVersion(), findDistributionKind(), currentPlatform()];
  const [node, path] = [process.versions.node, packageFile('.').replace(/\/$/, '')];
  return {
    fields: { version, kind, platform, node, path },
    text: line`${version} (${TITLES[kind]} in ${path}, ${platform}, Node.js ${node})`,
  };
}
