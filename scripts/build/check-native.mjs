// Usage: node scripts/build/check-native.mjs PLATFORM…
// Fails unless dist/native has every file for these platforms, built from the current sources.
import { join } from 'node:path';
import { ARTIFACTS } from '../../dist/native-files/artifacts.js';
import { hasValidDigest } from '../../dist/native-files/build.js';
import { packagedRoot } from '../../dist/native-files/lookup.js';

for (const platform of process.argv.slice(2)) {
  for (const artifact of Object.values(ARTIFACTS)) {
    if (artifact.isPortable || artifact.platforms?.test(platform) === false) continue;
    const file = join(platform, artifact.file);
    if (hasValidDigest(artifact, join(packagedRoot(), file))) continue;
    process.stderr.write(`${file} is missing, damaged, or built from other sources.\n`);
    process.exitCode = 1;
  }
}
