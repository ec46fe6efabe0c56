// Builds the native files for this machine into dist/native, after a build, and prints their paths.
// Files that are up to date stay, and so do those of other platforms.
//
//   node scripts/build/native.mjs [--strict] [NAME…]
//
// The names are those in src/native-files/artifacts.ts; the default is all.
// --strict also fails if an optional file cannot be built.
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { ARTIFACTS } from '../../dist/native-files/artifacts.js';
import {
  existsForPlatform,
  packagedRoot,
  provideArtifact,
} from '../../dist/native-files/lookup.js';

const { values, positionals } = parseArgs({
  options: { strict: { type: 'boolean' } },
  allowPositionals: true,
});
const all = Object.keys(ARTIFACTS);

async function build(name) {
  try {
    if (!all.includes(name)) throw new Error(`The name must be one of ${all.join(', ')}.`);
    process.stdout.write(`${await provideArtifact(name, [packagedRoot()])}\n`);
  } catch (error) {
    const isLeftOut = ARTIFACTS[name]?.isOptional && !values.strict;
    const outcome = isLeftOut ? 'leaving out' : 'cannot build';
    process.stderr.write(`keyspan: ${outcome} ${name}: ${error.message}
`);
    if (!isLeftOut) process.exitCode = 1;
  }
}

// each compiler has a time limit, so they must not compete for the processors
const waiting = positionals.length > 0 ? positionals : all.filter(existsForPlatform);
const work = async () => {
  while (waiting.length > 0) await build(waiting.shift());
};
await Promise.all(Array.from({ length: availableParallelism() }, work));
